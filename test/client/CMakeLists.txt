# SPDX-License-Identifier: Apache-2.0
orbitmq_test(NAME client_test
  SRCS
    batching_test.cc
    consumer_begin_test.cc
    consumer_commit_test.cc
    consumer_damage_test.cc
    consumer_partly_test.cc
    consumer_suspend_test.cc
    consumer_options_test.cc
    consumer_test.cc
    fake_broker.cc
    group_watch_test.cc
    masterless_test.cc
    message_test.cc
    outage_test.cc
    producer_test.cc
    routing_test.cc
    transaction_test.cc
  DEPS client sim)

# Real threads and sockets.
orbitmq_test(NAME client_threads_test
  SRCS
    back_pressure_test.cc
    fake_broker.cc
    listener_attack_test.cc
    patience_test.cc
    threads_test.cc
    transaction_threads_test.cc
  DEPS client
  LABEL unit tsan)

orbitmq_test(NAME pull_consumer_core_test SRCS fake_broker.cc pull_consumer_core_test.cc DEPS client sim)
orbitmq_test(NAME pull_threads_test SRCS fake_broker.cc pull_threads_test.cc recent_ids_test.cc DEPS client
  LABEL unit tsan)
orbitmq_test(NAME pull_consumer_test SRCS pull_consumer_test.cc DEPS temp_directory LIBS OrbitMQ::testing
  LABEL e2e)
orbitmq_label_test(pull_consumer_test e2e mqbroker)

# With our broker, in virtual time.
orbitmq_test(NAME client_ordered_test SRCS ordered_test.cc
  DEPS sim_nodes sim broker client namesrv store stubs remoting protocol common)

orbitmq_test(NAME client_ordered_threads_test SRCS fake_broker.cc ordered_threads_test.cc
  DEPS client temp_directory
  LABEL unit tsan)

# With the real broker, in virtual time.
orbitmq_test(NAME served_client_test
  SRCS ../broker/broker_fixture.cc observing_test.cc request_test.cc
  DEPS client broker namesrv sim)

# Consumers that pop, with real brokers: in virtual time, and with real threads.
orbitmq_test(NAME pop_consumers_test
  SRCS pop_consumers_test.cc
  DEPS sim_nodes sim broker client namesrv store stubs remoting protocol common)
orbitmq_test(NAME simple_consumer_test SRCS simple_consumer_test.cc LIBS OrbitMQ::testing LABEL e2e tsan)
add_dependencies(simple_consumer_test mqbroker)

# Forks, which the thread sanitizer does not follow.
orbitmq_test(NAME client_process_test
  SRCS
    fake_broker.cc
    process_test.cc
  DEPS client)

# The shared library as a plugin's host sees it.
orbitmq_test(NAME client_library_test SRCS library_test.cc LIBS ${CMAKE_DL_LIBS})
target_compile_definitions(client_library_test PRIVATE "ORBITMQ_LIBRARY=\"$<TARGET_FILE:orbitmq>\"")
add_dependencies(client_library_test orbitmq)

# orbitmq/testing.h with the broker that it starts.
orbitmq_test(NAME test_broker_test SRCS test_broker_test.cc DEPS temp_directory LIBS OrbitMQ::testing
  LABEL e2e)
orbitmq_label_test(test_broker_test e2e mqbroker)
