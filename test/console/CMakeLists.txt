# SPDX-License-Identifier: Apache-2.0
# The first line of each script selects Debian's Python, which has Selenium, YAML and JSON Schema.
orbitmq_script_test(NAME console_api LABEL e2e-long OWN_NETWORK
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/api_test.py" "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqbroker orbitmq_demo)
orbitmq_script_test(NAME console_child LABEL e2e-long OWN_NETWORK
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/child_test.py" "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqbroker)
orbitmq_script_test(NAME console_browser LABEL console PARALLEL TIMEOUT 800
  COMMAND "${CMAKE_CURRENT_SOURCE_DIR}/browser_test.py" "${PROJECT_BINARY_DIR}/bin"
  TARGETS mqadmin mqbroker mqnamesrv orbitmq_demo)
