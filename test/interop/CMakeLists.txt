# SPDX-License-Identifier: Apache-2.0
orbitmq_program(NAME sdk_peer
  SRCS
    sdk_admin.cc
    sdk_allocate.cc
    sdk_command.cc
    sdk_consume.cc
    sdk_load.cc
    sdk_peer.cc
    sdk_replies.cc
    sdk_send.cc
    sdk_transaction.cc
  LIBS OrbitMQ::client ZLIB::ZLIB)

orbitmq_test_program(NAME sql_verdicts SRCS sql_verdicts.cc DEPS common)
add_dependencies(sdk_peer sql_verdicts c_api_cases cpp_api_cases)

set(_peers "${PROJECT_BINARY_DIR}/peers")
if(DEFINED ENV{ORBITMQ_PEERS})
  set(_peers "$ENV{ORBITMQ_PEERS}")
endif()
# One ctest test per stage, so that servers and JVMs start only once. run.py counts the cases.
foreach(stage IN ITEMS interop mixed-groups)
  add_test(NAME ${stage}
    COMMAND "${Python3_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/run.py"
      --build "${PROJECT_BINARY_DIR}" --peers "${_peers}" --stage ${stage})
  set_tests_properties(${stage} PROPERTIES LABELS ${stage} TIMEOUT 2400 RUN_SERIAL TRUE)
endforeach()
orbitmq_script_test(NAME migration_routes LABEL mixed-groups TIMEOUT 1500
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/migration_routes.py"
          "${PROJECT_BINARY_DIR}" "${_peers}"
  TARGETS mqadmin mqnamesrv mqbroker mqstore)
