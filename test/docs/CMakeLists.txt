# SPDX-License-Identifier: Apache-2.0
# The target "reference" regenerates the pages of docs/reference; the test fails when one is stale.
add_executable(option_dump option_dump.cc)
target_link_libraries(option_dump PRIVATE orbitmq_flags orbitmq_broker orbitmq_controller orbitmq_namesrv)
set(generate_reference Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/generate_reference.py"
  $<TARGET_FILE:option_dump> $<TARGET_FILE:mqadmin>)
add_custom_target(reference COMMAND ${generate_reference} DEPENDS option_dump mqadmin VERBATIM)
orbitmq_script_test(NAME reference_pages LABEL unit PARALLEL TARGETS option_dump mqadmin
  COMMAND ${generate_reference} --check)

orbitmq_script_test(NAME compatibility_doc LABEL lint PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/compatibility_doc_test.py")
orbitmq_script_test(NAME example_excerpts LABEL lint PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/examples_test.py")
orbitmq_script_test(NAME readme_translation LABEL lint PARALLEL
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/translation_test.py")
