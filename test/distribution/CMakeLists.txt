# SPDX-License-Identifier: Apache-2.0
orbitmq_script_test(NAME distribution_scripts LABEL e2e-long OWN_NETWORK TIMEOUT 500
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/scripts_test.py"
    "${PROJECT_SOURCE_DIR}/distribution" $<TARGET_FILE:mqnamesrv> $<TARGET_FILE:mqbroker>
    $<TARGET_FILE:mqcontroller>
  TARGETS mqnamesrv mqbroker mqcontroller)
orbitmq_script_test(NAME distribution_samples LABEL e2e-long OWN_NETWORK TIMEOUT 500
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/samples_test.py"
    "${PROJECT_SOURCE_DIR}/distribution" $<TARGET_FILE:mqnamesrv> $<TARGET_FILE:mqbroker>
    $<TARGET_FILE:mqcontroller> $<TARGET_FILE:e2e_client>
  TARGETS mqnamesrv mqbroker mqcontroller e2e_client)
orbitmq_script_test(NAME distribution_secure LABEL e2e-long OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/secure_test.py"
    "${PROJECT_SOURCE_DIR}/distribution" $<TARGET_FILE:mqnamesrv> $<TARGET_FILE:mqbroker>
    $<TARGET_FILE:mqadmin>
  TARGETS mqnamesrv mqbroker mqadmin)
orbitmq_script_test(NAME distribution_first_start LABEL e2e OWN_NETWORK
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/first_start_test.py"
    "${PROJECT_SOURCE_DIR}/distribution" $<TARGET_FILE:mqnamesrv> $<TARGET_FILE:mqbroker>
    $<TARGET_FILE:mqadmin> $<TARGET_FILE:mqstore>
  TARGETS mqnamesrv mqbroker mqadmin mqstore)
orbitmq_script_test(NAME distribution_restart_check LABEL e2e-long
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/restart_check_test.py"
    "${PROJECT_SOURCE_DIR}/distribution" $<TARGET_FILE_DIR:mqbroker>
  TARGETS mqnamesrv mqbroker mqcontroller mqadmin)
