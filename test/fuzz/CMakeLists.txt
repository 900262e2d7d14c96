# SPDX-License-Identifier: Apache-2.0
if(NOT ORBITMQ_FUZZERS)
  return()
endif()

# Coverage feedback for the code under test. Only the protocol library traces comparisons, because the
# simulations in this build also use the other libraries and would slow down.
set(_feedback -fsanitize-coverage=inline-8bit-counters,pc-table)
target_compile_options(orbitmq_common PRIVATE ${_feedback})
target_compile_options(orbitmq_store PRIVATE ${_feedback})
target_compile_options(orbitmq_protocol PRIVATE ${_feedback},trace-cmp)
target_compile_options(orbitmq_remoting PRIVATE ${_feedback})
target_compile_options(orbitmq_grpc PRIVATE ${_feedback})

add_library(orbitmq_fuzz_driver OBJECT fuzz_driver.cc)
target_link_libraries(orbitmq_fuzz_driver PUBLIC orbitmq_flags orbitmq_common)

# orbitmq_fuzz(NAME record_fuzz SRCS record_fuzz.cc DEPS common [RUNS 50000])
# A libFuzzer target. Its test replays the seeds and corpus/<name>, then mutates up to RUNS inputs.
function(orbitmq_fuzz)
  cmake_parse_arguments(F "" "NAME;RUNS" "SRCS;DEPS" ${ARGN})
  if(NOT F_RUNS)
    set(F_RUNS 50000)
  endif()
  add_executable(${F_NAME} ${F_SRCS})
  target_compile_options(${F_NAME} PRIVATE -fsanitize=fuzzer-no-link)
  target_link_options(${F_NAME} PRIVATE -fsanitize=fuzzer)
  target_link_libraries(${F_NAME} PRIVATE orbitmq_flags orbitmq_fuzz_driver)
  foreach(dep IN LISTS F_DEPS)
    target_link_libraries(${F_NAME} PRIVATE orbitmq_${dep})
  endforeach()
  set_target_properties(${F_NAME} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/test-bin")
  orbitmq_script_test(NAME ${F_NAME} LABEL fuzz TARGETS ${F_NAME} TIMEOUT 300 PARALLEL
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/run_fuzzer.py" $<TARGET_FILE:${F_NAME}>
      --runs ${F_RUNS})
endfunction()

orbitmq_fuzz(NAME record_fuzz SRCS record_fuzz.cc DEPS store common golden)
orbitmq_fuzz(NAME properties_fuzz SRCS properties_fuzz.cc DEPS common)
orbitmq_fuzz(NAME frame_fuzz SRCS frame_fuzz.cc DEPS protocol golden)
orbitmq_fuzz(NAME command_fuzz SRCS command_fuzz.cc DEPS remoting protocol golden RUNS 20000)
orbitmq_fuzz(NAME bodies_fuzz SRCS bodies_fuzz.cc DEPS protocol golden RUNS 5000)
orbitmq_fuzz(NAME protobuf_fuzz SRCS protobuf_fuzz.cc DEPS broker grpc RUNS 20000)
orbitmq_fuzz(NAME http2_fuzz SRCS http2_fuzz.cc DEPS grpc sim RUNS 3000)
orbitmq_fuzz(NAME server_fuzz SRCS server_fuzz.cc DEPS grpc sim RUNS 500)
orbitmq_fuzz(NAME recovery_fuzz SRCS recovery_fuzz.cc store_fields.cc DEPS store sim RUNS 500)
target_link_libraries(recovery_fuzz PRIVATE GTest::gtest)
