# SPDX-License-Identifier: Apache-2.0
orbitmq_script_test(NAME platforms LABEL platforms TIMEOUT 3000
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/run.py" --servers $<TARGET_FILE_DIR:mqbroker>
  TARGETS mqnamesrv mqbroker)
