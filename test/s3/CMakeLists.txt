# SPDX-License-Identifier: Apache-2.0
# These tests download their servers, so they cannot use OWN_NETWORK.
set(backup_test Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/backup_test.py" "${PROJECT_BINARY_DIR}/bin")
set(programs mqstore mqbroker mqnamesrv)
orbitmq_script_test(NAME s3_backup LABEL s3 COMMAND ${backup_test} garage TARGETS ${programs})
foreach(server IN ITEMS garage seaweedfs)
  orbitmq_script_test(NAME s3_backup_${server} LABEL s3-servers
    COMMAND ${backup_test} ${server} --full TARGETS ${programs})
endforeach()
