# SPDX-License-Identifier: Apache-2.0
orbitmq_script_test(NAME stable_baseline LABEL lint PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/baseline_test.py")
orbitmq_script_test(NAME stable_names LABEL lint PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/names_test.py")
orbitmq_script_test(NAME stable_mqadmin_json LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mqadmin_json_test.py" "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqnamesrv mqbroker e2e_client)

# The first line of these scripts selects Debian's Python, which has the YAML and Clang modules.
orbitmq_script_test(NAME stable_console_api LABEL e2e-long PARALLEL
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/console_api_test.py")
if(TARGET orbitmq)
  orbitmq_script_test(NAME stable_sdk LABEL format PARALLEL TARGETS sdk orbitmq_testing rocketmq
    COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/sdk_test.py" "${PROJECT_BINARY_DIR}/lib")
endif()
