// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/filter/subscription.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/field_table.h"
#include "remoting/protocol/shared_tables.h"

namespace orbitmq::proto {

// The response to GET_BROKER_RUNTIME_INFO (28), REGISTER_BROKER (103: order topics) and
// GET_KVLIST_BY_NAMESPACE (219).
struct KVTable {
  std::map<std::string, std::string> table{};
  ORBITMQ_FIELDS(KVTable, ORBITMQ_OPTIONAL(table))
};

// The response to the topic list requests: 206, 224, 304, 305, 311..313 and 343.
struct TopicList {
  std::optional<std::string> broker_addr{};
  std::vector<std::string> topic_list{};
  ORBITMQ_FIELDS(TopicList, ORBITMQ_OPTIONAL(broker_addr), ORBITMQ_OPTIONAL(topic_list))
};

// The header of GET_LIMITS (900221) and RELEASE_USER_LIMITS (900236), which are OrbitMQ extensions.
struct LimitsRequestHeader {
  std::optional<std::string> username{};
  ORBITMQ_FIELDS(LimitsRequestHeader, ORBITMQ_OPTIONAL(username))
};
// The response to GET_LIMITS (900221), an OrbitMQ extension. See LimitReport for the members.
struct LimitHolder {
  std::string name{};
  int64_t used = 0;
  ORBITMQ_FIELDS(LimitHolder, ORBITMQ_OPTIONAL(name), ORBITMQ_OPTIONAL(used))
};
struct LimitStatus {
  int64_t capacity = 0;
  std::vector<LimitHolder> largest{};
  std::string name{};
  std::string option{};
  int64_t rejections = 0;
  std::string remedy{};
  int64_t used = 0;
  std::optional<int64_t> used_by_user{};  // Only if the request names a user.
  bool warning = false;
  ORBITMQ_FIELDS(LimitStatus, ORBITMQ_OPTIONAL(capacity), ORBITMQ_OPTIONAL(largest), ORBITMQ_OPTIONAL(name),
                 ORBITMQ_OPTIONAL(option), ORBITMQ_OPTIONAL(rejections), ORBITMQ_OPTIONAL(remedy),
                 ORBITMQ_OPTIONAL(used), ORBITMQ_OPTIONAL(used_by_user), ORBITMQ_OPTIONAL(warning))
};
struct LimitList {
  std::vector<LimitStatus> limits{};
  ORBITMQ_FIELDS(LimitList, ORBITMQ_OPTIONAL(limits))
};

// The response to QUERY_TOPIC_CONSUME_BY_WHO (300).
struct GroupList {
  std::vector<std::string> group_list{};
  ORBITMQ_FIELDS(GroupList, ORBITMQ_OPTIONAL(group_list))
};

// The response to UPDATE_AND_GET_GROUP_FORBIDDEN (353).
struct GroupForbidden {
  std::string group{};
  bool readable = true;
  std::string topic{};
  ORBITMQ_FIELDS(GroupForbidden, ORBITMQ_OPTIONAL(group), ORBITMQ_OPTIONAL(readable), ORBITMQ_OPTIONAL(topic))
};

// The response to QUERY_SUBSCRIPTION_BY_CONSUMER (345).
struct QuerySubscriptionResponseBody {
  std::string group{};
  std::optional<SubscriptionData> subscription_data{};
  std::string topic{};
  ORBITMQ_FIELDS(QuerySubscriptionResponseBody, ORBITMQ_OPTIONAL(group), ORBITMQ_OPTIONAL(subscription_data),
                 ORBITMQ_OPTIONAL(topic))
};

struct ConsumeQueueData {
  std::optional<std::string> bit_map{};
  bool eval = false;
  std::optional<std::string> extend_data_json{};
  std::optional<std::string> msg{};
  int64_t physic_offset = 0;
  int32_t physic_size = 0;
  int64_t tags_code = 0;
  ORBITMQ_FIELDS(ConsumeQueueData, ORBITMQ_OPTIONAL(bit_map), ORBITMQ_OPTIONAL(eval),
                 ORBITMQ_OPTIONAL(extend_data_json), ORBITMQ_OPTIONAL(msg), ORBITMQ_OPTIONAL(physic_offset),
                 ORBITMQ_OPTIONAL(physic_size), ORBITMQ_OPTIONAL(tags_code))
};

// The response to QUERY_CONSUME_QUEUE (321).
struct QueryConsumeQueueResponseBody {
  std::optional<std::string> filter_data{};
  int64_t max_queue_index = 0;
  int64_t min_queue_index = 0;
  std::vector<ConsumeQueueData> queue_data{};
  std::optional<SubscriptionData> subscription_data{};
  ORBITMQ_FIELDS(QueryConsumeQueueResponseBody, ORBITMQ_OPTIONAL(filter_data),
                 ORBITMQ_OPTIONAL(max_queue_index), ORBITMQ_OPTIONAL(min_queue_index),
                 ORBITMQ_OPTIONAL(queue_data), ORBITMQ_OPTIONAL(subscription_data))
};

struct HAConnectionRuntimeInfo {
  std::string addr{};
  int64_t diff = 0;
  bool in_sync = false;
  int64_t slave_ack_offset = 0;
  int64_t transfer_from_where = 0;
  int64_t transferred_byte_in_second = 0;
  // OrbitMQ extension: the slave's replication lag, as the time since it last held the master's entire log. 0
  // if it has caught up.
  std::optional<int64_t> lag_millis{};
  // OrbitMQ extension: allAckInSyncStateSet waits for this slave, even if it is lagging temporarily.
  std::optional<bool> ack_required{};
  std::optional<bool> caught_up{};  // OrbitMQ extension: the result of CaughtUp.
  ORBITMQ_FIELDS(HAConnectionRuntimeInfo, ORBITMQ_OPTIONAL(addr), ORBITMQ_OPTIONAL(diff),
                 ORBITMQ_OPTIONAL(in_sync), ORBITMQ_OPTIONAL(slave_ack_offset),
                 ORBITMQ_OPTIONAL(transfer_from_where), ORBITMQ_OPTIONAL(transferred_byte_in_second),
                 ORBITMQ_OPTIONAL(lag_millis), ORBITMQ_OPTIONAL(ack_required), ORBITMQ_OPTIONAL(caught_up))
};

// Defines "caught up" for every command that displays it (haStatus, brokerStatus, doctor, switchMaster). A
// slave is caught up if it is in_sync, which checks only haMaxGapNotInSync, and its current lag is small in
// both bytes and time. Apache's masters do not report the lag in time.
inline constexpr int64_t kCaughtUpBytesMax = int64_t{16} << 20;
inline constexpr int64_t kCaughtUpMillisMax = 2000;
inline bool CaughtUp(const HAConnectionRuntimeInfo& slave) {
  return slave.in_sync && slave.diff <= kCaughtUpBytesMax &&
         slave.lag_millis.value_or(0) <= kCaughtUpMillisMax;
}

struct HAClientRuntimeInfo {
  std::optional<bool> activated{};
  int64_t last_read_timestamp = 0;
  int64_t last_write_timestamp = 0;
  std::optional<std::string> master_addr{};
  int64_t master_flush_offset = 0;
  int64_t max_offset = 0;
  int64_t transferred_byte_in_second = 0;
  // OrbitMQ extensions: the slave's replication state; whether the offsets it reports are on disk ("flushed")
  // or only written ("appended"); and how many times it has truncated or discarded its log.
  std::optional<std::string> state{};
  std::optional<std::string> reports{};
  std::optional<int64_t> resync_count{};
  ORBITMQ_FIELDS(HAClientRuntimeInfo, ORBITMQ_OPTIONAL(activated), ORBITMQ_OPTIONAL(last_read_timestamp),
                 ORBITMQ_OPTIONAL(last_write_timestamp), ORBITMQ_OPTIONAL(master_addr),
                 ORBITMQ_OPTIONAL(master_flush_offset), ORBITMQ_OPTIONAL(max_offset),
                 ORBITMQ_OPTIONAL(transferred_byte_in_second), ORBITMQ_OPTIONAL(state),
                 ORBITMQ_OPTIONAL(reports), ORBITMQ_OPTIONAL(resync_count))
};

// The response to GET_BROKER_HA_STATUS (907).
struct HARuntimeInfo {
  HAClientRuntimeInfo ha_client_runtime_info{};
  std::vector<HAConnectionRuntimeInfo> ha_connection_info{};
  int32_t in_sync_slave_nums = 0;
  bool master = false;
  int64_t master_commit_log_max_offset = 0;
  // OrbitMQ extensions: the number of replicas, including this broker, that must hold a message before it is
  // acknowledged, and the offset up to which that many replicas hold the log.
  std::optional<int32_t> in_sync_replicas_wanted{};
  std::optional<int64_t> replicated_offset{};
  // OrbitMQ extensions: the name and cluster of the responding broker, so that the caller can verify that
  // both brokers belong to the same replica group.
  std::optional<std::string> broker_name{};
  std::optional<std::string> cluster_name{};
  // OrbitMQ extensions: the broker's address and when it became master (epoch milliseconds; 0 if it is not
  // the master).
  std::optional<std::string> broker_address{};
  std::optional<int64_t> leads_since{};
  // OrbitMQ extension: the other master in this replica group, if one was detected (split brain). If the
  // responding broker is not a master, it stepped down in favour of that one.
  std::optional<std::string> other_master{};
  std::optional<bool> other_master_never_led{};  // It found this master when it started, and is waiting.
  // OrbitMQ extension, only with enableControllerMode: the latest epoch in this broker's log, or 0 if there
  // is none yet.
  std::optional<int32_t> epoch{};
  ORBITMQ_FIELDS(HARuntimeInfo, ORBITMQ_OPTIONAL(ha_client_runtime_info),
                 ORBITMQ_OPTIONAL(ha_connection_info), ORBITMQ_OPTIONAL(in_sync_slave_nums),
                 ORBITMQ_OPTIONAL(master), ORBITMQ_OPTIONAL(master_commit_log_max_offset),
                 ORBITMQ_OPTIONAL(in_sync_replicas_wanted), ORBITMQ_OPTIONAL(replicated_offset),
                 ORBITMQ_OPTIONAL(broker_name), ORBITMQ_OPTIONAL(cluster_name),
                 ORBITMQ_OPTIONAL(broker_address), ORBITMQ_OPTIONAL(leads_since),
                 ORBITMQ_OPTIONAL(other_master), ORBITMQ_OPTIONAL(other_master_never_led),
                 ORBITMQ_OPTIONAL(epoch))
};

}  // namespace orbitmq::proto
