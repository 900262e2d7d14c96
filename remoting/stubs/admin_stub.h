// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/capped.h"
#include "common/base/completion.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/controller.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/cluster/stats_bodies.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/bodies/groups/running_info.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/bodies/messages/transaction_bodies.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "remoting/protocol/bodies/topics/topic_retention.h"
#include "remoting/protocol/headers/admin.h"
#include "remoting/protocol/headers/client.h"
#include "remoting/protocol/headers/message.h"
#include "remoting/protocol/headers/offset.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/stubs/broker_stub.h"
#include "remoting/stubs/config_reply.h"

namespace orbitmq::net {

// Administrative requests to a broker or controller. Calls complete like RpcClient::Call, except that an
// error code becomes a Status with that wire_code. Threads: any; completions run on the RpcClient's loop. The
// client must outlive the stub.
class AdminStub final {
 public:
  explicit AdminStub(RpcClient& rpc) : rpc_(rpc) {}

  // ---- topics; ScaleOutStub creates and updates them
  void DeleteTopic(const Endpoint& to, const std::string& topic, Duration timeout, Completion<Done> done);
  // Supported only by OrbitMQ brokers; others respond with REQUEST_CODE_NOT_SUPPORTED.
  void PurgeTopic(const Endpoint& to, const std::string& topic, Duration timeout, Completion<Done> done);
  void GetTopic(const Endpoint& to, const std::string& topic, Duration timeout,
                Completion<proto::TopicConfigAndQueueMapping> done);
  // Like GetTopic, but delivers nullopt if the broker lacks the topic, and also works before Apache 5.0.
  void FindTopic(const Endpoint& to, const std::string& topic, Duration timeout,
                 Completion<std::optional<proto::TopicConfig>> done);
  void GetAllTopics(const Endpoint& to, Duration timeout,
                    Completion<proto::TopicConfigAndMappingSerializeWrapper> done);
  void GetTopicStats(const Endpoint& to, const std::string& topic, Duration timeout,
                     Completion<proto::TopicStatsTable> done);
  // Returns the page that follows `after_topic`. Supported only by OrbitMQ brokers.
  void GetTopicRetention(const Endpoint& to, const std::string& after_topic, Duration timeout,
                         Completion<proto::TopicRetentionBody> done);
  // Returns the broker's internal topics.
  void GetSystemTopics(const Endpoint& to, Duration timeout, Completion<proto::TopicList> done);
  // The groups that have offsets in the topic.
  void GetGroupsOfTopic(const Endpoint& to, const std::string& topic, Duration timeout,
                        Completion<proto::GroupList> done);
  void QueryConsumeQueue(const Endpoint& to, const proto::QueryConsumeQueueRequestHeader& header,
                         Duration timeout, Completion<proto::QueryConsumeQueueResponseBody> done);

  // ---- transactions
  // Returns the oldest open transactions. Supported only by OrbitMQ brokers.
  void GetOpenTransactions(const Endpoint& to, const proto::OpenTransactionsRequestHeader& header,
                           Duration timeout, Completion<proto::OpenTransactionList> done);
  // Commits or rolls back. The broker does not respond to a request that does neither.
  void EndTransaction(const Endpoint& to, const proto::EndTransactionRequestHeader& header, Duration timeout,
                      Completion<Done> done);
  // Like EndTransaction, these two differ from their counterparts in BrokerStub in that the broker audits
  // them.
  void SetConsumerOffset(const Endpoint& to, const proto::UpdateConsumerOffsetRequestHeader& header,
                         Duration timeout, Completion<Done> done);
  void RecallMessage(const Endpoint& to, const proto::RecallMessageRequestHeader& header, Duration timeout,
                     Completion<Done> done);
  // Reopens a transaction that the broker has stopped checking.
  void ResumeTransaction(const Endpoint& to, const proto::ResumeCheckHalfMessageRequestHeader& header,
                         Duration timeout, Completion<Done> done);

  // ---- groups
  void UpdateGroup(const Endpoint& to, const proto::SubscriptionGroupConfig& body, Duration timeout,
                   Completion<Done> done);
  void UpdateGroups(const Endpoint& to, const proto::SubscriptionGroupList& body, Duration timeout,
                    Completion<Done> done);
  void DeleteGroup(const Endpoint& to, const proto::DeleteSubscriptionGroupRequestHeader& header,
                   Duration timeout, Completion<Done> done);
  // Delivers nullopt if the broker lacks the group, and does not create it. Apache's brokers send their
  // entire table for this, which needs a right on the cluster.
  void FindGroup(const Endpoint& to, const std::string& group, Duration timeout,
                 Completion<std::optional<proto::SubscriptionGroupConfig>> done);
  void GetAllGroups(const Endpoint& to, Duration timeout, Completion<proto::SubscriptionGroupWrapper> done);
  // kNotFound with CONSUMER_NOT_ONLINE if no member of the group is connected to this broker.
  void GetConsumers(const Endpoint& to, const std::string& group, Duration timeout,
                    Completion<proto::ConsumerConnection> done);
  void GetProducers(const Endpoint& to, const std::string& group, Duration timeout,
                    Completion<proto::ProducerConnection> done);
  void GetAllProducers(const Endpoint& to, Duration timeout, Completion<proto::ProducerTableInfo> done);
  // The broker forwards the next two requests to a member of the group.
  void GetRunningInfo(const Endpoint& to, const proto::GetConsumerRunningInfoRequestHeader& header,
                      Duration timeout, Completion<proto::ConsumerRunningInfo> done);
  void ConsumeDirectly(const Endpoint& to, const proto::ConsumeMessageDirectlyResultRequestHeader& header,
                       Duration timeout, Completion<proto::ConsumeMessageDirectlyResult> done);
  void GetRequestModes(const Endpoint& to, Duration timeout,
                       Completion<proto::MessageRequestModeSerializeWrapper> done);
  void SetRequestMode(const Endpoint& to, const proto::SetMessageRequestModeRequestBody& body,
                      Duration timeout, Completion<Done> done);

  // ---- offsets
  void GetConsumeStats(const Endpoint& to, const proto::GetConsumeStatsRequestHeader& header,
                       Duration timeout, Completion<proto::ConsumeStats> done);
  // Returns how long the group's next message in each queue has been waiting, by the broker's clock.
  void GetConsumeTimeSpan(const Endpoint& to, const proto::QueryConsumeTimeSpanRequestHeader& header,
                          Duration timeout, Completion<proto::QueryConsumeTimeSpanBody> done);
  // The offsets of all groups on the broker, by "topic@group".
  void GetAllConsumerOffsets(const Endpoint& to, Duration timeout,
                             Completion<proto::ConsumerOffsetSerializeWrapper> done);
  // The statistics of all groups on the broker.
  void GetAllConsumeStats(const Endpoint& to, const proto::GetConsumeStatsInBrokerHeader& header,
                          Duration timeout, Completion<proto::ConsumeStatsList> done);
  void ResetOffset(const Endpoint& to, const proto::ResetOffsetRequestHeader& header, Duration timeout,
                   Completion<proto::ResetOffsetBody> done);

  // ---- messages
  // Returns concatenated records (common/message/message_codec.h), or kNotFound if there are none. They are
  // the newest matches, and incomplete if the broker may have older ones.
  void QueryMessages(const Endpoint& to, const proto::QueryMessageRequestHeader& header, Duration timeout,
                     Completion<Capped<Bytes>> done);
  void ViewMessage(const Endpoint& to, const proto::ViewMessageRequestHeader& header, Duration timeout,
                   Completion<Bytes> done);

  // ---- broker
  void GetRuntimeStats(const Endpoint& to, Duration timeout, Completion<proto::KVTable> done);
  // Works with brokers, NameServers and controllers. Apache's servers yield the default value.
  void GetVersion(const Endpoint& to, Duration timeout, Completion<proto::ServerVersionHeader> done);
  // `to` is the controllers' leader, or a master without controllers.
  void RaiseFormatLevel(const Endpoint& to, int32_t level, Duration timeout, Completion<Done> done);
  // Works with brokers, NameServers and controllers. Apache's servers do not support it.
  void GetLimits(const Endpoint& to, Duration timeout, Completion<proto::LimitList> done);
  // Also reports what `user` holds.
  void GetUserLimits(const Endpoint& to, const std::string& user, Duration timeout,
                     Completion<proto::LimitList> done);
  // Only OrbitMQ's brokers. The broker responds before it has released everything.
  void ReleaseUserLimits(const Endpoint& to, const std::string& user, Duration timeout,
                         Completion<Done> done);
  void GetTimerMetrics(const Endpoint& to, Duration timeout,
                       Completion<proto::TimerMetricsSerializeWrapper> done);
  void ViewStats(const Endpoint& to, const proto::ViewBrokerStatsDataRequestHeader& header, Duration timeout,
                 Completion<proto::BrokerStatsData> done);
  // Returns the text of a properties file.
  void GetConfig(const Endpoint& to, Duration timeout, Completion<std::string> done);
  // `done` receives the broker's remark, which is usually empty. It may warn, for example, that the
  // configuration file could not be written.
  void UpdateConfig(const Endpoint& to, const std::string& properties, Duration timeout,
                    Completion<ConfigReply> done);
  void CleanExpiredQueues(const Endpoint& to, Duration timeout, Completion<Done> done);
  void CleanUnusedTopics(const Endpoint& to, Duration timeout, Completion<Done> done);
  void DeleteExpiredLogs(const Endpoint& to, Duration timeout, Completion<Done> done);
  void GetHaStatus(const Endpoint& to, Duration timeout, Completion<proto::HARuntimeInfo> done);
  void ResetMasterFlushOffset(const Endpoint& to, int64_t offset, Duration timeout, Completion<Done> done);
  // Only brokers in controller mode have epochs.
  void GetEpochs(const Endpoint& to, Duration timeout, Completion<proto::EpochEntryCache> done);

  // ---- any controller
  void GetControllerMetadata(const Endpoint& to, Duration timeout,
                             Completion<proto::GetMetaDataResponseHeader> done);
  // The controller equivalents of GetConfig and UpdateConfig.
  void GetControllerConfig(const Endpoint& to, Duration timeout, Completion<std::string> done);
  void UpdateControllerConfig(const Endpoint& to, const std::string& properties, Duration timeout,
                              Completion<ConfigReply> done);

  // ---- controller leader (followers respond with CONTROLLER_NOT_LEADER)
  // Unknown replica groups are omitted from the response.
  void GetSyncStateData(const Endpoint& to, const proto::BrokerNames& names, Duration timeout,
                        Completion<proto::BrokerReplicasInfo> done);
  struct Election {
    proto::ElectedMasterHeader header{};
    proto::ElectMasterResponseBody body{};
    bool was_master = false;  // The response was CONTROLLER_MASTER_STILL_EXIST, which is treated as success.
  };
  void ElectMaster(const Endpoint& to, const proto::ElectMasterRequestHeader& header, Duration timeout,
                   Completion<Election> done);
  void CleanBrokerData(const Endpoint& to, const proto::CleanControllerBrokerDataRequestHeader& header,
                       Duration timeout, Completion<Done> done);

 private:
  RpcClient& rpc_;
};

}  // namespace orbitmq::net
