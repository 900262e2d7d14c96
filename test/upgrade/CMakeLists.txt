# SPDX-License-Identifier: Apache-2.0
# The programs of an imaginary next release, in test-bin/next. They reuse the objects of the real ones.
function(orbitmq_next_release program)
  orbitmq_program(NAME next_${program} SRCS next_release.cc ${ARGN} LIBS gflags)
  target_sources(next_${program} PRIVATE $<TARGET_OBJECTS:${program}>)
  set_target_properties(next_${program} PROPERTIES
    OUTPUT_NAME ${program} RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/test-bin/next")
endfunction()
orbitmq_next_release(mqbroker DEPS broker namesrv process)
orbitmq_next_release(mqnamesrv DEPS namesrv process restart)
orbitmq_next_release(mqstore DEPS mqstore_parts remoting command_line)

orbitmq_script_test(NAME e2e_format_levels LABEL e2e-long OWN_NETWORK
  TARGETS mqbroker mqnamesrv mqadmin mqstore next_mqbroker next_mqnamesrv next_mqstore
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/format_levels.py" "${PROJECT_BINARY_DIR}/bin")
orbitmq_script_test(NAME e2e_release_data LABEL e2e-long OWN_NETWORK
  TARGETS mqbroker mqnamesrv mqadmin mqstore
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/release_data.py" "${PROJECT_BINARY_DIR}/bin")
