# SPDX-License-Identifier: Apache-2.0
orbitmq_test(NAME client_test
  SRCS
    fake_broker.cc
    group/consumer_options_test.cc
    group/group_diagnostics_test.cc
    message/message_test.cc
    producer/batching_test.cc
    producer/masterless_test.cc
    producer/outage_test.cc
    producer/producer_test.cc
    producer/transaction_test.cc
    producer/waiting_sends_test.cc
    pull/pull_consumer_core_test.cc
    push/consumer_start_offset_test.cc
    push/consumer_commit_test.cc
    push/consumer_corruption_test.cc
    push/consumer_partial_failure_test.cc
    push/consumer_request_test.cc
    push/consumer_suspend_test.cc
    push/consumer_test.cc
    runtime/credentials_test.cc
    runtime/master_watch_test.cc
    runtime/name_space_test.cc
    runtime/stale_route_test.cc
    runtime/routing_test.cc
  DEPS client sim)

# Real threads and sockets.
orbitmq_test(NAME client_threads_test
  SRCS
    fake_broker.cc
    threads_test.cc
    group/offset_directory_test.cc
    producer/back_pressure_test.cc
    producer/transaction_threads_test.cc
    pull/pull_threads_test.cc
    push/listener_stress_test.cc
    push/ordered_threads_test.cc
    push/recent_ids_test.cc
    runtime/certificate_renewal_test.cc
    runtime/shutdown_wait_test.cc
  DEPS temp_directory client
  LABEL unit tsan)

# With the real broker, in virtual time.
orbitmq_test(NAME served_client_test
  SRCS
    failover_test.cc
    ../broker/broker_fixture.cc
    group/batch_linger_test.cc
    group/gap_events_test.cc
    group/memory_budget_test.cc
    group/offset_reset_test.cc
    group/slow_link_test.cc
    group/store_life_test.cc
    message/packed_messages_test.cc
    pop/lite_topics_test.cc
    pop/pop_consumers_test.cc
    pop/pop_prefetch_test.cc
    producer/accumulator_test.cc
    producer/exactly_once_test.cc
    producer/request_test.cc
    producer/sharding_key_test.cc
    push/broadcast_test.cc
    push/failure_reason_test.cc
    push/handover_test.cc
    push/ordered_test.cc
    push/queue_turns_test.cc
    push/send_back_quota_test.cc
    runtime/light_queue_test.cc
    runtime/observability_test.cc
  DEPS sim_nodes client broker namesrv sim)

# With the real broker and real threads.
orbitmq_test(NAME public_api_test
  SRCS
    public_api_test.cc
    pop/simple_consumer_test.cc
  LIBS OrbitMQ::testing
  LABEL e2e tsan)
add_dependencies(public_api_test mqbroker)

# These tests fork, which ThreadSanitizer does not support.
orbitmq_test(NAME client_process_test
  SRCS
    fake_broker.cc
    runtime/dns_test.cc
    runtime/callback_threads_test.cc
    runtime/process_test.cc
    runtime/stderr_log_test.cc
  DEPS client)

# Loads and unloads the shared library, as a plugin host does.
orbitmq_test(NAME client_library_test SRCS library_test.cc LIBS ${CMAKE_DL_LIBS})
target_compile_definitions(client_library_test PRIVATE "ORBITMQ_LIBRARY=\"$<TARGET_FILE:orbitmq>\"")
add_dependencies(client_library_test orbitmq)

# Tests that start a broker through orbitmq/testing.h.
orbitmq_test(NAME test_broker_test
  SRCS
    admin/admin_client_test.cc
    config/options_test.cc
    pull/pull_consumer_test.cc
    testing/test_broker_test.cc
    testing/test_controls_test.cc
    testing/test_message_test.cc
  DEPS temp_directory LIBS OrbitMQ::testing
  LABEL e2e)
target_compile_definitions(test_broker_test PRIVATE "ORBITMQ_MQADMIN=\"$<TARGET_FILE:mqadmin>\"")
orbitmq_label_test(test_broker_test e2e "mqbroker;mqadmin")

# librocketmq, from C99, C++17 and C++11. The interop suite c-api runs these programs on Apache's servers.
add_executable(c_api_cases c/argument_cases.c c/broker_cases.c c/cxx_cases.cc)
set_target_properties(c_api_cases PROPERTIES C_STANDARD 99 C_EXTENSIONS OFF CXX_STANDARD 17)
add_executable(cpp_api_cases cpp/cpp_api_cases.cc)
set_target_properties(cpp_api_cases PROPERTIES CXX_STANDARD 11)
foreach(program IN ITEMS c_api_cases cpp_api_cases)
  target_link_libraries(${program} PRIVATE orbitmq_flags rocketmq ${CMAKE_DL_LIBS})
  target_compile_options(${program} PRIVATE ${ORBITMQ_TEST_OPTIONS})
  set_target_properties(${program} PROPERTIES RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/test-bin")
endforeach()
orbitmq_script_test(NAME c_api LABEL unit PARALLEL TARGETS c_api_cases cpp_api_cases mqbroker mqnamesrv
  COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/c/c_api_test.py" "${PROJECT_BINARY_DIR}"
    "${CMAKE_C_COMPILER}")
orbitmq_test(NAME c_api_files_test SRCS c/apache_offsets_test.cc c/burst_limiter_test.cc
  c/client_settings_test.cc c/log_file_test.cc DEPS temp_directory c_api)
target_include_directories(c_api_files_test PRIVATE "${PROJECT_SOURCE_DIR}/client/c/include")
