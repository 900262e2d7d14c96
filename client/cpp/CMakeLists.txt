# SPDX-License-Identifier: Apache-2.0
# The C++ classes of rocketmq-client-cpp. client/c links them into librocketmq.
orbitmq_module(NAME cpp_api
  SRCS
    bridge.cc
    mq_client.cc
    mq_producers.cc
    mq_pull_consumer.cc
    mq_push_consumer.cc
    mq_values.cc
  DEPS c_api)
target_include_directories(orbitmq_cpp_api PRIVATE include ../c/include)
