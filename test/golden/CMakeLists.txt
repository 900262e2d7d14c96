# SPDX-License-Identifier: Apache-2.0
# Tests in other directories get golden.h with DEPS golden.
add_library(orbitmq_golden INTERFACE)
target_compile_definitions(orbitmq_golden INTERFACE ORBITMQ_GOLDEN_DIR="${CMAKE_CURRENT_SOURCE_DIR}")

set(_peers "${PROJECT_BINARY_DIR}/peers")
if(DEFINED ENV{ORBITMQ_PEERS})
  set(_peers "$ENV{ORBITMQ_PEERS}")
endif()
add_test(NAME golden_capture
  COMMAND "${Python3_EXECUTABLE}" "${CMAKE_CURRENT_SOURCE_DIR}/golden_test.py" --peers "${_peers}")
set_tests_properties(golden_capture PROPERTIES LABELS golden TIMEOUT 1500 RUN_SERIAL TRUE)
