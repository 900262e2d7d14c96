# SPDX-License-Identifier: Apache-2.0
# docs/CONFIG.md is generated; this test fails when it is stale.
add_executable(config_doc config_doc.cc)
target_link_libraries(config_doc PRIVATE orbitmq_flags orbitmq_broker orbitmq_controller orbitmq_namesrv)
orbitmq_script_test(NAME config_doc_test LABEL unit PARALLEL TARGETS config_doc
  COMMAND config_doc --check "${PROJECT_SOURCE_DIR}/docs/CONFIG.md")

find_package(Python3 REQUIRED COMPONENTS Interpreter)
orbitmq_script_test(NAME compatibility_doc LABEL lint PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/compatibility_doc_test.py")
orbitmq_script_test(NAME cookbook LABEL lint PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/cookbook_test.py")
