// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/bodies/data_version.h"
#include "remoting/protocol/enum_names.h"
#include "remoting/protocol/field_table.h"

namespace orbitmq::proto {

enum class TopicFilterType : uint8_t { kSingleTag, kMultiTag };
template <>
struct EnumNames<TopicFilterType> {
  static constexpr std::pair<TopicFilterType, std::string_view> kNames[] = {
      {TopicFilterType::kSingleTag, "SINGLE_TAG"},
      {TopicFilterType::kMultiTag, "MULTI_TAG"},
  };
};

// Permission bits of topics, queues and brokers.
inline constexpr int32_t kPermRead = 4;
inline constexpr int32_t kPermWrite = 2;
inline constexpr int32_t kPermInherit = 1;

struct TopicConfig {
  std::map<std::string, std::string> attributes{};  // Names without the leading '+'; since 5.0.
  // OrbitMQ extension, usually absent: queues with this id or higher are removed once they have been
  // consumed.
  std::optional<int32_t> kept_queue_nums{};
  bool order = false;
  int32_t perm = kPermRead | kPermWrite;
  int32_t read_queue_nums = 16;
  TopicFilterType topic_filter_type = TopicFilterType::kSingleTag;
  std::string topic_name{};
  int32_t topic_sys_flag = 0;
  int32_t write_queue_nums = 16;
  ORBITMQ_FIELDS(TopicConfig, ORBITMQ_OPTIONAL(attributes), ORBITMQ_OPTIONAL(kept_queue_nums),
                 ORBITMQ_OPTIONAL(order), ORBITMQ_OPTIONAL(perm), ORBITMQ_OPTIONAL(read_queue_nums),
                 ORBITMQ_OPTIONAL(topic_filter_type), ORBITMQ_OPTIONAL(topic_name),
                 ORBITMQ_OPTIONAL(topic_sys_flag), ORBITMQ_OPTIONAL(write_queue_nums))
};

// Static topic mappings are forwarded unchanged in registrations and routes.
struct TopicQueueMappingInfo {
  std::string bname{};
  std::map<int32_t, int32_t> curr_id_map{};
  bool dirty = false;
  int64_t epoch = 0;
  std::optional<std::string> scope{};
  std::string topic{};
  int32_t total_queues = 0;
  ORBITMQ_FIELDS(TopicQueueMappingInfo, ORBITMQ_OPTIONAL(bname), ORBITMQ_OPTIONAL(curr_id_map),
                 ORBITMQ_OPTIONAL(dirty), ORBITMQ_OPTIONAL(epoch), ORBITMQ_OPTIONAL(scope),
                 ORBITMQ_OPTIONAL(topic), ORBITMQ_OPTIONAL(total_queues))
};

struct LogicQueueMappingItem {
  std::string bname{};
  int64_t end_offset = -1;
  int32_t gen = 0;
  int64_t logic_offset = 0;
  int32_t queue_id = 0;
  int64_t start_offset = 0;
  int64_t time_of_end = -1;
  int64_t time_of_start = -1;
  ORBITMQ_FIELDS(LogicQueueMappingItem, ORBITMQ_OPTIONAL(bname), ORBITMQ_OPTIONAL(end_offset),
                 ORBITMQ_OPTIONAL(gen), ORBITMQ_OPTIONAL(logic_offset), ORBITMQ_OPTIONAL(queue_id),
                 ORBITMQ_OPTIONAL(start_offset), ORBITMQ_OPTIONAL(time_of_end),
                 ORBITMQ_OPTIONAL(time_of_start))
};

struct TopicQueueMappingDetail {
  std::string bname{};
  std::map<int32_t, int32_t> curr_id_map{};
  bool dirty = false;
  int64_t epoch = 0;
  std::map<int32_t, std::vector<LogicQueueMappingItem>> hosted_queues{};
  std::optional<std::string> scope{};
  std::string topic{};
  int32_t total_queues = 0;
  ORBITMQ_FIELDS(TopicQueueMappingDetail, ORBITMQ_OPTIONAL(bname), ORBITMQ_OPTIONAL(curr_id_map),
                 ORBITMQ_OPTIONAL(dirty), ORBITMQ_OPTIONAL(epoch), ORBITMQ_OPTIONAL(hosted_queues),
                 ORBITMQ_OPTIONAL(scope), ORBITMQ_OPTIONAL(topic), ORBITMQ_OPTIONAL(total_queues))
};

// The response to GET_TOPIC_CONFIG (351): a TopicConfig together with its queue mapping.
struct TopicConfigAndQueueMapping {
  std::map<std::string, std::string> attributes{};
  std::optional<int32_t> kept_queue_nums{};
  std::optional<TopicQueueMappingDetail> mapping_detail{};
  bool order = false;
  int32_t perm = kPermRead | kPermWrite;
  int32_t read_queue_nums = 16;
  TopicFilterType topic_filter_type = TopicFilterType::kSingleTag;
  std::string topic_name{};
  int32_t topic_sys_flag = 0;
  int32_t write_queue_nums = 16;
  ORBITMQ_FIELDS(TopicConfigAndQueueMapping, ORBITMQ_OPTIONAL(attributes), ORBITMQ_OPTIONAL(kept_queue_nums),
                 ORBITMQ_OPTIONAL(mapping_detail), ORBITMQ_OPTIONAL(order), ORBITMQ_OPTIONAL(perm),
                 ORBITMQ_OPTIONAL(read_queue_nums), ORBITMQ_OPTIONAL(topic_filter_type),
                 ORBITMQ_OPTIONAL(topic_name), ORBITMQ_OPTIONAL(topic_sys_flag),
                 ORBITMQ_OPTIONAL(write_queue_nums))
};

// The file topics.json, and the registration of 4.x brokers.
struct TopicConfigSerializeWrapper {
  DataVersion data_version{};
  std::map<std::string, TopicConfig> topic_config_table{};
  ORBITMQ_FIELDS(TopicConfigSerializeWrapper, ORBITMQ_OPTIONAL(data_version),
                 ORBITMQ_OPTIONAL(topic_config_table))
};

// The response to GET_ALL_TOPIC_CONFIG (21), and the topics in a registration. `deleted_topics` and
// `purged_topics` are OrbitMQ extensions for slaves, omitted when empty: by topic, the log offset below which
// its messages were deleted or purged.
struct TopicConfigAndMappingSerializeWrapper {
  DataVersion data_version{};
  std::optional<std::map<std::string, int64_t>> deleted_topics{};
  DataVersion mapping_data_version{};
  std::optional<std::map<std::string, int64_t>> purged_topics{};
  std::map<std::string, TopicConfig> topic_config_table{};
  std::map<std::string, TopicQueueMappingDetail> topic_queue_mapping_detail_map{};
  std::map<std::string, TopicQueueMappingInfo> topic_queue_mapping_info_map{};
  ORBITMQ_FIELDS(TopicConfigAndMappingSerializeWrapper, ORBITMQ_OPTIONAL(data_version),
                 ORBITMQ_OPTIONAL(deleted_topics), ORBITMQ_OPTIONAL(mapping_data_version),
                 ORBITMQ_OPTIONAL(purged_topics), ORBITMQ_OPTIONAL(topic_config_table),
                 ORBITMQ_OPTIONAL(topic_queue_mapping_detail_map),
                 ORBITMQ_OPTIONAL(topic_queue_mapping_info_map))
};

// GET_EXPIRED_QUEUES (900220), an OrbitMQ extension: lists the queues that have no messages left in the log.
// A slave that has copied only the retained log uses it to learn their next offsets.
struct GetExpiredQueuesRequestHeader {
  std::string after_topic{};  // The last topic of the previous page.
  int64_t log_begin = 0;      // The start of the slave's log. Earlier messages are treated as expired.
  ORBITMQ_FIELDS(GetExpiredQueuesRequestHeader, ORBITMQ_OPTIONAL(after_topic), ORBITMQ_OPTIONAL(log_begin))
};
struct ExpiredQueuesBody {
  int64_t log_begin = 0;
  // The next queue offset, by topic and queue id. Empty after the last page.
  std::map<std::string, std::map<int32_t, int64_t>> ends{};
  ORBITMQ_FIELDS(ExpiredQueuesBody, ORBITMQ_OPTIONAL(log_begin), ORBITMQ_OPTIONAL(ends))
};

// UPDATE_AND_CREATE_TOPIC_LIST (18).
struct CreateTopicListRequestBody {
  std::vector<TopicConfig> topic_config_list{};
  ORBITMQ_FIELDS(CreateTopicListRequestBody, ORBITMQ_OPTIONAL(topic_config_list))
};

}  // namespace orbitmq::proto
