# SPDX-License-Identifier: Apache-2.0
# The remoting protocol as values: frames, headers, bodies. No I/O.
orbitmq_module(NAME protocol
  SRCS
    admin_bodies.cc
    client_bodies.cc
    codes.cc
    command_codec.cc
    controller.cc
    data_version.cc
    frame_decoder.cc
    header_codec.cc
    heartbeat.cc
    json_document.cc
    json_header_reader.cc
    json_plain_header.cc
    json_writer.cc
    offset_bodies.cc
    transaction_bodies.cc
    register_broker.cc
    route.cc
    running_info.cc
    stats_bodies.cc
    subscription_group.cc
    topic_config.cc
    pop_codec.cc
    batch_topics.cc
  DEPS common)
# The name of this variable depends on the RapidJSON package.
target_include_directories(orbitmq_protocol SYSTEM PRIVATE
  ${RAPIDJSON_INCLUDE_DIRS} ${RapidJSON_INCLUDE_DIRS})
