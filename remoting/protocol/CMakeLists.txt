# SPDX-License-Identifier: Apache-2.0
# Types and codecs of the remoting protocol: frames, headers and bodies. No I/O.
orbitmq_module(NAME protocol
  SRCS
    codes.cc
    command_codec.cc
    frame_decoder.cc
    header_codec.cc
    json_header_reader.cc
    json_plain_header.cc
    bodies/cluster/register_broker.cc
    bodies/cluster/route.cc
    bodies/data_version.cc
    bodies/groups/client_bodies.cc
    bodies/groups/heartbeat.cc
    bodies/groups/offset_bodies.cc
    bodies/groups/pop_codec.cc
    bodies/groups/redelivery.cc
    bodies/groups/subscription_group.cc
    bodies/topics/batch_topics.cc
    bodies/topics/dedup_window.cc
    bodies/topics/lite_topics.cc
    bodies/topics/topic_config.cc
    bodies/topics/topic_consumers.cc
    bodies/topics/topic_retention.cc
    bodies/topics/unsupported_topics.cc
    json/json_document.cc
    json/json_writer.cc
  COLD_SRCS
    bodies/cluster/admin_bodies.cc
    bodies/cluster/archive_bodies.cc
    bodies/cluster/broker_inspection.cc
    bodies/cluster/console_bodies.cc
    bodies/cluster/controller.cc
    bodies/cluster/lite_reports.cc
    bodies/cluster/stats_bodies.cc
    bodies/cluster/unsaved_config.cc
    bodies/groups/running_info.cc
    bodies/messages/timer_bodies.cc
    bodies/messages/transaction_bodies.cc
    bodies/security/auth_bodies.cc
    bodies/security/cluster_tables.cc
    bodies/security/quota_bodies.cc
    bodies/security/stored_users.cc
  DEPS common)
# The name of this variable depends on the RapidJSON package.
target_include_directories(orbitmq_protocol SYSTEM PRIVATE
  ${RAPIDJSON_INCLUDE_DIRS} ${RapidJSON_INCLUDE_DIRS})
