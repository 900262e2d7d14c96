# SPDX-License-Identifier: Apache-2.0
# Scripts and sample configurations, laid out as in Apache's distribution: PREFIX/share/orbitmq has bin/ and
# conf/. The two scripts that are not launchers are also linked into PREFIX/bin (decision 0043).
set(home "${CMAKE_INSTALL_DATADIR}/orbitmq")
install(PROGRAMS bin/cluster.sh bin/mqbroker bin/mqcontroller bin/mqnamesrv bin/mqshutdown
  DESTINATION "${home}/bin" COMPONENT server)
install(PROGRAMS bin/mqadmin DESTINATION "${home}/bin" COMPONENT tools)
install(FILES bin/cluster_controllers.sh bin/cluster_members.sh bin/cluster_report.sh bin/cluster_security.sh
  bin/programs.sh DESTINATION "${home}/bin" COMPONENT server)
install(DIRECTORY conf monitoring DESTINATION "${home}" COMPONENT server)
install(FILES systemd/orbitmq-broker@.service systemd/orbitmq-controller.service
  systemd/orbitmq-mirror@.service systemd/orbitmq-namesrv.service
  DESTINATION lib/systemd/system COMPONENT server)
install(FILES systemd/sysusers.conf DESTINATION lib/sysusers.d RENAME orbitmq.conf COMPONENT server)
foreach(pair IN ITEMS mqcluster:cluster.sh mqshutdown:mqshutdown)
  string(REPLACE ":" ";" pair "${pair}")
  list(GET pair 0 name)
  list(GET pair 1 script)
  file(MAKE_DIRECTORY "${PROJECT_BINARY_DIR}/package")
  file(CREATE_LINK "../share/orbitmq/bin/${script}" "${PROJECT_BINARY_DIR}/package/${name}" SYMBOLIC)
  install(FILES "${PROJECT_BINARY_DIR}/package/${name}" DESTINATION "${CMAKE_INSTALL_BINDIR}"
    COMPONENT server)
endforeach()

# Only the container image has it, so it belongs to no install component.
orbitmq_program(NAME orbitmq-entrypoint SRCS container/entrypoint.cc)
add_dependencies(server orbitmq-entrypoint)
