# SPDX-License-Identifier: Apache-2.0
add_library(orbitmq_fuzz_driver STATIC fuzz_driver.cc)
target_link_libraries(orbitmq_fuzz_driver PUBLIC orbitmq_flags orbitmq_common)

# orbitmq_fuzz(NAME record_fuzz SRCS record_fuzz.cc DEPS common [SECONDS 5])
# A fuzz program; ctest runs a short slice of it with the fixed seed.
function(orbitmq_fuzz)
  cmake_parse_arguments(F "" "NAME;SECONDS" "SRCS;DEPS" ${ARGN})
  if(NOT F_SECONDS)
    set(F_SECONDS 5)
  endif()
  add_executable(${F_NAME} ${F_SRCS})
  target_link_libraries(${F_NAME} PRIVATE orbitmq_flags orbitmq_fuzz_driver)
  foreach(dep IN LISTS F_DEPS)
    target_link_libraries(${F_NAME} PRIVATE orbitmq_${dep})
  endforeach()
  set_target_properties(${F_NAME} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/test-bin")
  orbitmq_script_test(NAME ${F_NAME} LABEL fuzz TARGETS ${F_NAME} TIMEOUT 180 PARALLEL
    COMMAND ${F_NAME} --seconds=${F_SECONDS})
endfunction()

orbitmq_fuzz(NAME record_fuzz SRCS record_fuzz.cc DEPS common golden)
orbitmq_fuzz(NAME properties_fuzz SRCS properties_fuzz.cc DEPS common)
orbitmq_fuzz(NAME frame_fuzz SRCS frame_fuzz.cc DEPS protocol golden)
orbitmq_fuzz(NAME command_fuzz SRCS command_fuzz.cc DEPS protocol golden)
orbitmq_fuzz(NAME bodies_fuzz SRCS bodies_fuzz.cc DEPS protocol golden)
orbitmq_fuzz(NAME recovery_fuzz SRCS recovery_fuzz.cc store_fields.cc DEPS store sim SECONDS 10)
target_link_libraries(recovery_fuzz PRIVATE GTest::gtest)
