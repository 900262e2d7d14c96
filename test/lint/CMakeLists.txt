# SPDX-License-Identifier: Apache-2.0
orbitmq_script_test(NAME tidy LABEL lint PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/tidy_test.py")
orbitmq_script_test(NAME counts LABEL lint PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/counts_test.py")
orbitmq_script_test(NAME shell_scripts LABEL format PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/shell_test.py")
orbitmq_script_test(NAME new_code LABEL format PARALLEL TIMEOUT 900
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/new_code_test.py")
orbitmq_script_test(NAME format LABEL format PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/format_test.py")
