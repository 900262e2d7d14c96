# SPDX-License-Identifier: Apache-2.0
# Tests that download their servers cannot use OWN_NETWORK.
set(backup_test Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/backup_test.py" "${PROJECT_BINARY_DIR}/bin")
set(programs mqstore mqbroker mqnamesrv)
orbitmq_script_test(NAME s3_backup LABEL s3 COMMAND ${backup_test} garage TARGETS ${programs})
foreach(server IN ITEMS garage seaweedfs)
  orbitmq_script_test(NAME s3_backup_${server} LABEL s3-servers
    COMMAND ${backup_test} ${server} --full TARGETS ${programs})
  orbitmq_script_test(NAME s3_tiered_${server} LABEL s3-servers TIMEOUT 900 TARGETS ${programs} mqadmin
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/tiered_cluster_test.py"
      "${PROJECT_BINARY_DIR}/bin" ${server})
endforeach()
orbitmq_script_test(NAME s3_archive_admin LABEL s3-servers TIMEOUT 300 TARGETS ${programs} mqadmin
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/archive_admin_test.py"
    "${PROJECT_BINARY_DIR}/bin")
orbitmq_script_test(NAME s3_tiered LABEL s3 TARGETS mqbroker mqnamesrv mqadmin
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/tiered_test.py" "${PROJECT_BINARY_DIR}/bin")
orbitmq_script_test(NAME s3_providers LABEL s3 OWN_NETWORK TARGETS ${programs}
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/providers_test.py" "${PROJECT_BINARY_DIR}/bin")

set(peers "${PROJECT_BINARY_DIR}/peers")
if(DEFINED ENV{ORBITMQ_PEERS})
  set(peers "$ENV{ORBITMQ_PEERS}")
endif()
orbitmq_script_test(NAME s3_tiered_clients LABEL s3-servers TIMEOUT 1500 TARGETS mqbroker mqnamesrv mqadmin
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/tiered_clients_test.py"
    "${PROJECT_BINARY_DIR}/bin" "${peers}")
