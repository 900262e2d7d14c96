# SPDX-License-Identifier: Apache-2.0
# Hands stores from Apache's brokers to OrbitMQ and back. Separate from interop because it needs no clients or
# NameServer, and its chains run in parallel.
set(_peers "${PROJECT_BINARY_DIR}/peers")
if(DEFINED ENV{ORBITMQ_PEERS})
  set(_peers "$ENV{ORBITMQ_PEERS}")
endif()
# A single ctest test, because the chains share the machine. run.py counts the cases.
add_test(NAME dropin
  COMMAND "${Python3_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/run.py"
    --build "${PROJECT_BINARY_DIR}" --peers "${_peers}")
set_tests_properties(dropin PROPERTIES LABELS dropin TIMEOUT 600 RUN_SERIAL TRUE)
