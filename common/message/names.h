// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>

#include "orbitmq/result.h"

namespace orbitmq {

// Names of topics and groups with a special meaning in Apache (source: TopicValidator, MixAll, KeyBuilder).
namespace names {
inline constexpr std::string_view kRetryPrefix = "%RETRY%";
inline constexpr std::string_view kDlqPrefix = "%DLQ%";
inline constexpr std::string_view kLmqPrefix = "%LMQ%";
inline constexpr std::string_view kSystemTopicPrefix = "rmq_sys_";
inline constexpr std::string_view kSystemGroupPrefix = "CID_RMQ_SYS_";

inline constexpr std::string_view kAutoCreateTopic = "TBW102";
inline constexpr std::string_view kScheduleTopic = "SCHEDULE_TOPIC_XXXX";
inline constexpr std::string_view kBenchmarkTopic = "BenchmarkTest";
inline constexpr std::string_view kTransHalfTopic = "RMQ_SYS_TRANS_HALF_TOPIC";
inline constexpr std::string_view kTransOpHalfTopic = "RMQ_SYS_TRANS_OP_HALF_TOPIC";
inline constexpr std::string_view kTransCheckMaxTimeTopic = "TRANS_CHECK_MAX_TIME_TOPIC";
inline constexpr std::string_view kTraceProducerGroup = "_INNER_TRACE_PRODUCER";  // A prefix.
inline constexpr std::string_view kTraceTopic = "RMQ_SYS_TRACE_TOPIC";
inline constexpr std::string_view kSelfTestTopic = "SELF_TEST_TOPIC";
inline constexpr std::string_view kOffsetMovedTopic = "OFFSET_MOVED_EVENT";
inline constexpr std::string_view kCheckpointTopic = "CHECKPOINT_TOPIC";
inline constexpr std::string_view kWheelTimerTopic = "rmq_sys_wheel_timer";
inline constexpr std::string_view kPopJournalTopic = "rmq_sys_ORBITMQ_POP";  // OrbitMQ only.
// OrbitMQ only: the consumer offset journal, and the group that tracks its position.
inline constexpr std::string_view kOffsetJournalTopic = "rmq_sys_ORBITMQ_OFFSETS";
inline constexpr std::string_view kOffsetJournalGroup = "CID_RMQ_SYS_ORBITMQ_OFFSETS";
// Holds start offsets for the groups that may consume a topic at a replica group that is down (decision
// 0161).
inline constexpr std::string_view kUnknownGroups = "CID_RMQ_SYS_ORBITMQ_UNKNOWN_GROUPS";
// OrbitMQ only: records topic and group changes in controller mode.
inline constexpr std::string_view kMetadataTopic = "rmq_sys_ORBITMQ_METADATA";
// OrbitMQ only: records which dead letters have been discarded.
inline constexpr std::string_view kDiscardsTopic = "rmq_sys_ORBITMQ_DISCARDS";
// Apache's clients write their traces to topics with this prefix if their access channel is CLOUD.
inline constexpr std::string_view kCloudTracePrefix = "rmq_sys_TRACE_DATA_";
inline constexpr std::string_view kReviveTopicPrefix = "rmq_sys_REVIVE_LOG_";
inline constexpr std::string_view kSyncBrokerMemberPrefix = "rmq_sys_SYNC_BROKER_MEMBER_";
inline constexpr std::string_view kReplyTopicSuffix = "_REPLY_TOPIC";

inline constexpr std::string_view kDefaultProducerGroup = "DEFAULT_PRODUCER";
inline constexpr std::string_view kDefaultConsumerGroup = "DEFAULT_CONSUMER";
inline constexpr std::string_view kToolsConsumerGroup = "TOOLS_CONSUMER";
inline constexpr std::string_view kScheduleConsumerGroup = "SCHEDULE_CONSUMER";
inline constexpr std::string_view kFilterServerGroup = "FILTERSRV_CONSUMER";
inline constexpr std::string_view kMonitorConsumerGroup = "__MONITOR_CONSUMER";
inline constexpr std::string_view kClientInnerProducerGroup = "CLIENT_INNER_PRODUCER";
inline constexpr std::string_view kSelfTestProducerGroup = "SELF_TEST_P_GROUP";
inline constexpr std::string_view kSelfTestConsumerGroup = "SELF_TEST_C_GROUP";
inline constexpr std::string_view kOnsHttpProxyGroup = "CID_ONS-HTTP-PROXY";
inline constexpr std::string_view kOnsApiPermissionGroup = "CID_ONSAPI_PERMISSION";
inline constexpr std::string_view kOnsApiOwnerGroup = "CID_ONSAPI_OWNER";
inline constexpr std::string_view kOnsApiPullGroup = "CID_ONSAPI_PULL";
// This group's offset is that of the last pop checkpoint that Apache's broker completed, not the next one.
inline constexpr std::string_view kReviveGroup = "CID_RMQ_SYS_REVIVE_GROUP";
// This group's offset records how far OrbitMQ has imported those checkpoints.
inline constexpr std::string_view kReviveTakeoverGroup = "CID_RMQ_SYS_ORBITMQ_REVIVE";
inline constexpr std::string_view kTransConsumerGroup = "CID_RMQ_SYS_TRANS";
// OrbitMQ only: its dead letters are the delayed, timer and transactional messages that cannot be delivered.
inline constexpr std::string_view kUndeliverableGroup = "CID_RMQ_SYS_ORBITMQ_UNDELIVERABLE";

inline constexpr std::string_view kDefaultCluster = "DefaultCluster";
inline constexpr std::string_view kDefaultRegion = "DefaultRegion";
inline constexpr std::string_view kOrderTopicNamespace =
    "ORDER_TOPIC_CONFIG";  // A namespace in the NameServer's KV table.
}  // namespace names

// Checks that a name matches [%|a-zA-Z0-9_-]+ and has at most 127 characters for a topic (255 for retry and
// DLQ topics) or 120 for a group. Otherwise returns kInvalidArgument with the exact remark of Apache's
// broker, because tools match on that text.
Status CheckTopicName(std::string_view topic);
Status CheckGroupName(std::string_view group);

// Topics that the broker creates for itself, except those named after a broker or cluster.
bool IsSystemTopic(std::string_view topic);
// Whether clients are forbidden to send to the topic (code 16). True for all system topics except those meant
// for clients: traces, BenchmarkTest and the template TBW102. Apache forbids only six system topics, by name.
bool IsSendForbiddenTopic(std::string_view topic);
// Groups that start with CID_RMQ_SYS_.
bool IsSystemGroup(std::string_view group);
// Groups that exist without being created. mqadmin hides them; brokers always allow them.
bool IsPredefinedGroup(std::string_view group);

// True for the groups that only track Apache's pop checkpoints. They have no consumers.
inline bool IsReviveGroup(std::string_view group) {
  return group == names::kReviveGroup || group == names::kReviveTakeoverGroup;
}
inline bool IsRetryTopic(std::string_view topic) { return topic.starts_with(names::kRetryPrefix); }
inline bool IsDlqTopic(std::string_view topic) { return topic.starts_with(names::kDlqPrefix); }
// Light message queues and the groups that read them are identified by a name prefix.
inline bool IsLightQueue(std::string_view name) { return name.starts_with(names::kLmqPrefix); }
std::string RetryTopic(std::string_view group);
std::string DlqTopic(std::string_view group);
std::string ReplyTopic(std::string_view cluster);
// Returns "%RETRY%group_topic"; V2 returns "%RETRY%group+topic".
std::string PopRetryTopic(std::string_view topic, std::string_view group);
std::string PopRetryTopicV2(std::string_view topic, std::string_view group);
// The part after %RETRY% or %DLQ%; empty for other topics.
std::string_view GroupOfRetryOrDlqTopic(std::string_view topic);

}  // namespace orbitmq
