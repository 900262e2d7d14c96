# SPDX-License-Identifier: Apache-2.0

orbitmq_module(NAME store_load SRCS store_load.cc thread_times.cc DEPS store)
orbitmq_program(NAME commit_log_bench SRCS commit_log_bench.cc disk_limits.cc
  DEPS store_load remoting LIBS gflags)
orbitmq_server_allocator(commit_log_bench)
orbitmq_module(NAME bench_load SRCS pull_load.cc send_load.cc DEPS load stubs)
orbitmq_program(NAME mqperf SRCS mqperf.cc DEPS bench_load client command_line LIBS gflags INSTALL)
target_compile_definitions(mqperf PRIVATE ORBITMQ_VERSION="${PROJECT_VERSION}")
orbitmq_program(NAME store_bench SRCS store_bench.cc DEPS store_load remoting LIBS gflags)
orbitmq_program(NAME rebalance_bench SRCS rebalance_bench.cc LIBS OrbitMQ::testing gflags)
orbitmq_program(NAME lite_load SRCS lite_load.cc LIBS OrbitMQ::client gflags)
orbitmq_module(NAME load_commands SRCS kafka/load.cc kafka/messages.cc)
orbitmq_program(NAME sdk_load SRCS kafka/sdk_load.cc DEPS load_commands LIBS OrbitMQ::client)
orbitmq_program(NAME c_api_load SRCS kafka/c_api_load.cc DEPS load_commands LIBS OrbitMQ::rocketmq)
# Builds what compare_kafka runs, except rdkafka_load: the script compiles it after downloading librdkafka.
add_custom_target(compare_kafka_programs SOURCES kafka/rdkafka_load.cc)
set(compare_kafka_programs mqbroker mqnamesrv mqadmin sdk_load c_api_load commit_log_bench)
add_dependencies(compare_kafka_programs ${compare_kafka_programs})

if(NOT ORBITMQ_BUILD_TESTS)
  # Only mqperf is part of the product.
  set_target_properties(orbitmq_store_load commit_log_bench store_bench rebalance_bench sdk_load
    orbitmq_load_commands c_api_load lite_load PROPERTIES EXCLUDE_FROM_ALL ON)
else()
  enable_testing()
  orbitmq_script_test(NAME bench_smoke LABEL bench-smoke
    TARGETS mqbroker mqnamesrv mqperf
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/measure.py"
            --build "${PROJECT_BINARY_DIR}" --smoke)
  orbitmq_script_test(NAME commit_log_smoke LABEL bench-smoke TARGETS commit_log_bench
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/commit_log_smoke.py"
            --build "${PROJECT_BINARY_DIR}")
  orbitmq_script_test(NAME compare_kafka_smoke LABEL bench-smoke TARGETS ${compare_kafka_programs}
    COMMAND Python3::Interpreter "${PROJECT_SOURCE_DIR}/test/bench/compare_kafka_test.py"
            "${PROJECT_BINARY_DIR}")
  orbitmq_script_test(NAME rebalance_smoke LABEL bench-smoke TARGETS mqbroker rebalance_bench
    COMMAND sh -c [["$0" --members=4 --queues=16 && echo "1 passed, 0 failed"]]
      $<TARGET_FILE:rebalance_bench>)
  orbitmq_script_test(NAME replication_smoke LABEL bench-smoke TARGETS mqbroker mqcontroller mqadmin mqperf
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/replication.py"
            --build "${PROJECT_BINARY_DIR}" --smoke)
  foreach(script scale namesrv_load)
    orbitmq_script_test(NAME ${script}_smoke LABEL bench-smoke TARGETS mqbroker mqnamesrv
      COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/${script}.py"
              --build "${PROJECT_BINARY_DIR}" --smoke)
  endforeach()
  orbitmq_script_test(NAME security_smoke LABEL bench-smoke TARGETS mqbroker mqadmin mqperf
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/security.py"
            --build "${PROJECT_BINARY_DIR}" --smoke)
  orbitmq_script_test(NAME console_smoke LABEL bench-smoke TARGETS mqbroker mqadmin mqperf
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/console.py"
            --build "${PROJECT_BINARY_DIR}" --smoke)
  orbitmq_script_test(NAME timers_smoke LABEL bench-smoke TARGETS mqbroker mqperf
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/timers.py"
            --build "${PROJECT_BINARY_DIR}" --smoke)
  orbitmq_script_test(NAME mirror_smoke LABEL bench-smoke TARGETS mqbroker mqnamesrv mqadmin sdk_load
    COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/mirror.py"
            --build "${PROJECT_BINARY_DIR}" --smoke)
endif()
