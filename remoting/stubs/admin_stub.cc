// SPDX-License-Identifier: Apache-2.0
#include "remoting/stubs/admin_stub.h"

#include <utility>

#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "remoting/protocol/bodies/messages/key_query.h"
#include "remoting/stubs/stub_call.h"
#include "remoting/stubs/table_pages.h"

namespace orbitmq::net {
namespace {

using proto::EncodeBody;
using proto::MakeRequest;
using proto::RequestCode;

Completion<proto::Command> ExpectBytes(Completion<Bytes> done) {
  return ExpectReply<Bytes>(std::move(done),
                            [](const proto::Command& reply) { return Result<Bytes>(reply.JoinedBody()); });
}

Result<Capped<Bytes>> ParseKeyMatches(const proto::Command& reply, int32_t full_count) {
  Bytes records = reply.JoinedBody();
  int32_t count = 0;
  for (std::string_view rest = records.view(); !rest.empty(); ++count) {
    const auto peek = PeekRecord(rest);
    // The caller reports invalid records when it decodes them.
    if (!peek.ok() || peek->total_bytes <= 0 || std::cmp_greater(peek->total_bytes, rest.size())) break;
    rest.remove_prefix(static_cast<size_t>(peek->total_bytes));
  }
  Status incomplete;
  if (count >= full_count || reply.ext.Find(proto::kQueryTruncatedField) != nullptr) {
    incomplete = {StatusCode::kResourceExhausted,
                  StrCat("returned only the newest ", count,
                         " matches, and there may be more; query a narrower time range, "
                         "or run mqstore dump --key on the broker's host")};
  }
  return Capped<Bytes>(std::move(records), incomplete);
}

Result<AdminStub::Election> ParseElection(const proto::Command& reply) {
  AdminStub::Election election{.was_master = reply.code == proto::ResponseCode::kControllerMasterStillExist};
  const Status status = proto::StatusFromResponse(reply);
  if (!status.ok() && !election.was_master) return status;
  auto header = proto::DecodeHeader<proto::ElectedMasterHeader>(reply);
  if (!header.ok()) return Status(StatusCode::kCorrupt, header.status().text()).Annotate("response");
  election.header = *std::move(header);
  const Bytes bytes = reply.JoinedBody();
  if (bytes.view().empty()) return election;
  auto body = proto::DecodeBody<proto::ElectMasterResponseBody>(bytes.view());
  if (!body.ok()) return body.status();
  election.body = *std::move(body);
  return election;
}

// Adapts `done` to the delivery of a table, from which it receives the entry `name`.
template <class Table, class Entries, class Entry>
Completion<Table> EntryOf(Entries Table::*entries, std::string name, Completion<std::optional<Entry>> done) {
  return [entries, name = std::move(name), done = std::move(done)](Result<Table> table) mutable {
    if (!table.ok()) return done(table.status());
    const auto found = ((*table).*entries).find(name);
    done(found == ((*table).*entries).end() ? std::nullopt : std::optional<Entry>(std::move(found->second)));
  };
}

}  // namespace

void AdminStub::DeleteTopic(const Endpoint& to, const std::string& topic, Duration timeout,
                            Completion<Done> done) {
  Invoke(rpc_, to,
         NameRequest(RequestCode::kDeleteTopicInBroker, &proto::DeleteTopicRequestHeader::topic, topic),
         timeout, std::move(done));
}

void AdminStub::PurgeTopic(const Endpoint& to, const std::string& topic, Duration timeout,
                           Completion<Done> done) {
  Invoke(rpc_, to, NameRequest(RequestCode::kPurgeTopic, &proto::DeleteTopicRequestHeader::topic, topic),
         timeout, std::move(done));
}

void AdminStub::GetOpenTransactions(const Endpoint& to, const proto::OpenTransactionsRequestHeader& header,
                                    Duration timeout, Completion<proto::OpenTransactionList> done) {
  Invoke(rpc_, to, proto::MakeRequest(RequestCode::kGetOpenTransactions, header), timeout, std::move(done));
}

void AdminStub::EndTransaction(const Endpoint& to, const proto::EndTransactionRequestHeader& header,
                               Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, ByOperator(MakeRequest(RequestCode::kEndTransaction, header)), timeout, std::move(done));
}

void AdminStub::SetConsumerOffset(const Endpoint& to, const proto::UpdateConsumerOffsetRequestHeader& header,
                                  Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, ByOperator(MakeRequest(RequestCode::kUpdateConsumerOffset, header)), timeout,
         std::move(done));
}

void AdminStub::RecallMessage(const Endpoint& to, const proto::RecallMessageRequestHeader& header,
                              Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, ByOperator(MakeRequest(RequestCode::kRecallMessage, header)), timeout, std::move(done));
}

void AdminStub::ResumeTransaction(const Endpoint& to,
                                  const proto::ResumeCheckHalfMessageRequestHeader& header, Duration timeout,
                                  Completion<Done> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kResumeCheckHalfMessage, header), timeout, std::move(done));
}

void AdminStub::GetTopic(const Endpoint& to, const std::string& topic, Duration timeout,
                         Completion<proto::TopicConfigAndQueueMapping> done) {
  Invoke(rpc_, to,
         NameRequest(RequestCode::kGetTopicConfig, &proto::GetTopicConfigRequestHeader::topic, topic),
         timeout, std::move(done));
}

void AdminStub::FindTopic(const Endpoint& to, const std::string& topic, Duration timeout,
                          Completion<std::optional<proto::TopicConfig>> done) {
  using Table = proto::TopicConfigAndMappingSerializeWrapper;
  auto on_reply = [&rpc = rpc_, to, topic, timeout,
                   then = std::move(done)](Result<proto::TopicConfig> found) mutable {
    if (found.ok()) return then(std::optional(*std::move(found)));
    const int32_t code = found.status().wire_code();
    if (code == proto::ResponseCode::kTopicNotExist) return then(std::optional<proto::TopicConfig>());
    // Older brokers lack the request, or report a missing topic as a system error.
    if (code != proto::ResponseCode::kRequestCodeNotSupported && code != proto::ResponseCode::kSystemError)
      return then(found.status());
    FetchTable<Table>(rpc, to, timeout, EntryOf(&Table::topic_config_table, topic, std::move(then)));
  };
  Invoke<proto::TopicConfig>(
      rpc_, to, NameRequest(RequestCode::kGetTopicConfig, &proto::GetTopicConfigRequestHeader::topic, topic),
      timeout, std::move(on_reply));
}

void AdminStub::GetAllTopics(const Endpoint& to, Duration timeout,
                             Completion<proto::TopicConfigAndMappingSerializeWrapper> done) {
  FetchTable<proto::TopicConfigAndMappingSerializeWrapper>(rpc_, to, timeout, std::move(done));
}

void AdminStub::GetTopicRetention(const Endpoint& to, const std::string& after_topic, Duration timeout,
                                  Completion<proto::TopicRetentionBody> done) {
  const proto::GetTopicRetentionRequestHeader header{after_topic};
  Invoke(rpc_, to, MakeRequest(RequestCode::kGetTopicRetention, header), timeout, std::move(done));
}

void AdminStub::GetSystemTopics(const Endpoint& to, Duration timeout, Completion<proto::TopicList> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kGetSystemTopicListFromBroker), timeout, std::move(done));
}

void AdminStub::GetTopicStats(const Endpoint& to, const std::string& topic, Duration timeout,
                              Completion<proto::TopicStatsTable> done) {
  Invoke(rpc_, to,
         NameRequest(RequestCode::kGetTopicStatsInfo, &proto::GetTopicStatsInfoRequestHeader::topic, topic),
         timeout, std::move(done));
}

void AdminStub::GetGroupsOfTopic(const Endpoint& to, const std::string& topic, Duration timeout,
                                 Completion<proto::GroupList> done) {
  Invoke(rpc_, to,
         AllowMultiFrameResponse(NameRequest(RequestCode::kQueryTopicConsumeByWho,
                                             &proto::QueryTopicConsumeByWhoRequestHeader::topic, topic)),
         timeout, std::move(done));
}

void AdminStub::QueryConsumeQueue(const Endpoint& to, const proto::QueryConsumeQueueRequestHeader& header,
                                  Duration timeout, Completion<proto::QueryConsumeQueueResponseBody> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kQueryConsumeQueue, header), timeout, std::move(done));
}

void AdminStub::UpdateGroup(const Endpoint& to, const proto::SubscriptionGroupConfig& body, Duration timeout,
                            Completion<Done> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kUpdateAndCreateSubscriptiongroup, EncodeBody(body)), timeout,
         std::move(done));
}

void AdminStub::UpdateGroups(const Endpoint& to, const proto::SubscriptionGroupList& body, Duration timeout,
                             Completion<Done> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kUpdateAndCreateSubscriptiongroupList, EncodeBody(body)), timeout,
         std::move(done));
}

void AdminStub::DeleteGroup(const Endpoint& to, const proto::DeleteSubscriptionGroupRequestHeader& header,
                            Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kDeleteSubscriptiongroup, header), timeout, std::move(done));
}

void AdminStub::FindGroup(const Endpoint& to, const std::string& group, Duration timeout,
                          Completion<std::optional<proto::SubscriptionGroupConfig>> done) {
  using Table = proto::SubscriptionGroupWrapper;
  auto pages = std::make_shared<TablePages<Table>>();
  pages->LimitToGroup(group);
  FetchTable<Table>(rpc_, to, timeout, EntryOf(&Table::subscription_group_table, group, std::move(done)),
                    std::move(pages));
}

void AdminStub::GetAllGroups(const Endpoint& to, Duration timeout,
                             Completion<proto::SubscriptionGroupWrapper> done) {
  FetchTable<proto::SubscriptionGroupWrapper>(rpc_, to, timeout, std::move(done));
}

void AdminStub::GetConsumers(const Endpoint& to, const std::string& group, Duration timeout,
                             Completion<proto::ConsumerConnection> done) {
  Invoke(rpc_, to,
         AllowMultiFrameResponse(NameRequest(RequestCode::kGetConsumerConnectionList,
                                             &proto::GetConsumerConnectionListRequestHeader::consumer_group,
                                             group)),
         timeout, std::move(done));
}

void AdminStub::GetProducers(const Endpoint& to, const std::string& group, Duration timeout,
                             Completion<proto::ProducerConnection> done) {
  Invoke(rpc_, to,
         AllowMultiFrameResponse(NameRequest(RequestCode::kGetProducerConnectionList,
                                             &proto::GetProducerConnectionListRequestHeader::producer_group,
                                             group)),
         timeout, std::move(done));
}

void AdminStub::GetAllProducers(const Endpoint& to, Duration timeout,
                                Completion<proto::ProducerTableInfo> done) {
  Invoke(rpc_, to, AllowMultiFrameResponse(BareRequest(RequestCode::kGetAllProducerInfo)), timeout,
         std::move(done));
}

void AdminStub::GetRunningInfo(const Endpoint& to, const proto::GetConsumerRunningInfoRequestHeader& header,
                               Duration timeout, Completion<proto::ConsumerRunningInfo> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kGetConsumerRunningInfo, header), timeout, std::move(done));
}

void AdminStub::ConsumeDirectly(const Endpoint& to,
                                const proto::ConsumeMessageDirectlyResultRequestHeader& header,
                                Duration timeout, Completion<proto::ConsumeMessageDirectlyResult> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kConsumeMessageDirectly, header), timeout, std::move(done));
}

void AdminStub::GetRequestModes(const Endpoint& to, Duration timeout,
                                Completion<proto::MessageRequestModeSerializeWrapper> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kGetAllMessageRequestMode), timeout, std::move(done));
}

void AdminStub::SetRequestMode(const Endpoint& to, const proto::SetMessageRequestModeRequestBody& body,
                               Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kSetMessageRequestMode, EncodeBody(body)), timeout,
         std::move(done));
}

void AdminStub::GetConsumeStats(const Endpoint& to, const proto::GetConsumeStatsRequestHeader& header,
                                Duration timeout, Completion<proto::ConsumeStats> done) {
  Invoke(rpc_, to, AllowMultiFrameResponse(MakeRequest(RequestCode::kGetConsumeStats, header)), timeout,
         std::move(done));
}

void AdminStub::GetConsumeTimeSpan(const Endpoint& to, const proto::QueryConsumeTimeSpanRequestHeader& header,
                                   Duration timeout, Completion<proto::QueryConsumeTimeSpanBody> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kQueryConsumeTimeSpan, header), timeout, std::move(done));
}

void AdminStub::GetAllConsumerOffsets(const Endpoint& to, Duration timeout,
                                      Completion<proto::ConsumerOffsetSerializeWrapper> done) {
  Invoke(rpc_, to, AllowMultiFrameResponse(BareRequest(RequestCode::kGetAllConsumerOffset)), timeout,
         std::move(done));
}

void AdminStub::GetAllConsumeStats(const Endpoint& to, const proto::GetConsumeStatsInBrokerHeader& header,
                                   Duration timeout, Completion<proto::ConsumeStatsList> done) {
  Invoke(rpc_, to, AllowMultiFrameResponse(MakeRequest(RequestCode::kGetBrokerConsumeStats, header)), timeout,
         std::move(done));
}

void AdminStub::ResetOffset(const Endpoint& to, const proto::ResetOffsetRequestHeader& header,
                            Duration timeout, Completion<proto::ResetOffsetBody> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kInvokeBrokerToResetOffset, header), timeout, std::move(done));
}

void AdminStub::QueryMessages(const Endpoint& to, const proto::QueryMessageRequestHeader& header,
                              Duration timeout, Completion<Capped<Bytes>> done) {
  auto parse = [full = proto::FullKeyQueryCount(header)](const proto::Command& reply) {
    return ParseKeyMatches(reply, full);
  };
  rpc_.Call(to, MakeRequest(RequestCode::kQueryMessage, header), timeout,
            ExpectReply<Capped<Bytes>>(std::move(done), parse));
}

void AdminStub::ViewMessage(const Endpoint& to, const proto::ViewMessageRequestHeader& header,
                            Duration timeout, Completion<Bytes> done) {
  rpc_.Call(to, MakeRequest(RequestCode::kViewMessageById, header), timeout, ExpectBytes(std::move(done)));
}

void AdminStub::GetRuntimeStats(const Endpoint& to, Duration timeout, Completion<proto::KVTable> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kGetBrokerRuntimeInfo), timeout, std::move(done));
}

void AdminStub::GetVersion(const Endpoint& to, Duration timeout,
                           Completion<proto::ServerVersionHeader> done) {
  using Version = proto::ServerVersionHeader;
  rpc_.Call(to, BareRequest(RequestCode::kGetServerVersion), timeout,
            ExpectHeader<Version>([done = std::move(done)](Result<Version> version) mutable {
              if (version.status().wire_code() == proto::ResponseCode::kRequestCodeNotSupported)
                return done(Version());
              done(std::move(version));
            }));
}

void AdminStub::RaiseFormatLevel(const Endpoint& to, int32_t level, Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{level}),
         timeout, std::move(done));
}

void AdminStub::GetLimits(const Endpoint& to, Duration timeout, Completion<proto::LimitList> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kGetLimits), timeout, std::move(done));
}

void AdminStub::GetUserLimits(const Endpoint& to, const std::string& user, Duration timeout,
                              Completion<proto::LimitList> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kGetLimits, proto::LimitsRequestHeader{user}), timeout,
         std::move(done));
}

void AdminStub::ReleaseUserLimits(const Endpoint& to, const std::string& user, Duration timeout,
                                  Completion<Done> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kReleaseUserLimits, proto::LimitsRequestHeader{user}), timeout,
         std::move(done));
}

void AdminStub::GetTimerMetrics(const Endpoint& to, Duration timeout,
                                Completion<proto::TimerMetricsSerializeWrapper> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kGetTimerMetrics), timeout, std::move(done));
}

void AdminStub::ViewStats(const Endpoint& to, const proto::ViewBrokerStatsDataRequestHeader& header,
                          Duration timeout, Completion<proto::BrokerStatsData> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kViewBrokerStatsData, header), timeout, std::move(done));
}

void AdminStub::GetConfig(const Endpoint& to, Duration timeout, Completion<std::string> done) {
  rpc_.Call(to, BareRequest(RequestCode::kGetBrokerConfig), timeout, ExpectText(std::move(done)));
}

void AdminStub::UpdateConfig(const Endpoint& to, const std::string& properties, Duration timeout,
                             Completion<ConfigReply> done) {
  rpc_.Call(to, BareRequest(RequestCode::kUpdateBrokerConfig, properties), timeout,
            ExpectConfigReply(std::move(done)));
}

void AdminStub::CleanExpiredQueues(const Endpoint& to, Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kCleanExpiredConsumequeue), timeout, std::move(done));
}

void AdminStub::CleanUnusedTopics(const Endpoint& to, Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kCleanUnusedTopic), timeout, std::move(done));
}

void AdminStub::DeleteExpiredLogs(const Endpoint& to, Duration timeout, Completion<Done> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kDeleteExpiredCommitlog), timeout, std::move(done));
}

void AdminStub::GetHaStatus(const Endpoint& to, Duration timeout, Completion<proto::HARuntimeInfo> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kGetBrokerHaStatus), timeout, std::move(done));
}

void AdminStub::ResetMasterFlushOffset(const Endpoint& to, int64_t offset, Duration timeout,
                                       Completion<Done> done) {
  Invoke(rpc_, to,
         MakeRequest(RequestCode::kResetMasterFlushOffset, proto::ResetMasterFlushOffsetHeader{offset}),
         timeout, std::move(done));
}

void AdminStub::GetEpochs(const Endpoint& to, Duration timeout, Completion<proto::EpochEntryCache> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kGetBrokerEpochCache), timeout, std::move(done));
}

void AdminStub::GetControllerMetadata(const Endpoint& to, Duration timeout,
                                      Completion<proto::GetMetaDataResponseHeader> done) {
  rpc_.Call(to, BareRequest(RequestCode::kControllerGetMetadataInfo), timeout, ExpectHeader(std::move(done)));
}

void AdminStub::GetControllerConfig(const Endpoint& to, Duration timeout, Completion<std::string> done) {
  rpc_.Call(to, BareRequest(RequestCode::kGetControllerConfig), timeout, ExpectText(std::move(done)));
}

void AdminStub::UpdateControllerConfig(const Endpoint& to, const std::string& properties, Duration timeout,
                                       Completion<ConfigReply> done) {
  rpc_.Call(to, BareRequest(RequestCode::kUpdateControllerConfig, properties), timeout,
            ExpectConfigReply(std::move(done)));
}

void AdminStub::GetSyncStateData(const Endpoint& to, const proto::BrokerNames& names, Duration timeout,
                                 Completion<proto::BrokerReplicasInfo> done) {
  Invoke(rpc_, to, BareRequest(RequestCode::kControllerGetSyncStateData, EncodeBody(names)), timeout,
         std::move(done));
}

void AdminStub::ElectMaster(const Endpoint& to, const proto::ElectMasterRequestHeader& header,
                            Duration timeout, Completion<Election> done) {
  rpc_.Call(to, MakeRequest(RequestCode::kControllerElectMaster, header), timeout,
            [done = std::move(done)](Result<proto::Command> reply) mutable {
              if (!reply.ok()) return done(reply.status());
              done(ParseElection(*reply));
            });
}

void AdminStub::CleanBrokerData(const Endpoint& to,
                                const proto::CleanControllerBrokerDataRequestHeader& header, Duration timeout,
                                Completion<Done> done) {
  Invoke(rpc_, to, MakeRequest(RequestCode::kCleanBrokerData, header), timeout, std::move(done));
}

}  // namespace orbitmq::net
