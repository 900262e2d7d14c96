// SPDX-License-Identifier: Apache-2.0
// In controller mode, no request succeeds until the in-sync replicas have its change.
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/handler_table.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/cluster/archive_bodies.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "remoting/protocol/bodies/messages/timer_bodies.h"
#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/headers/grpc_endpoint.h"
#include "remoting/protocol/headers/pop.h"
#include "test/broker/access/access_requests.h"
#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::MakeRequest;
using proto::ResponseCode;

class AckGateTest : public ControllerModeTest {
 protected:
  AckGateTest() : ControllerModeTest(store::FlushMode::kSync, access::WithUserTable(), {}, EnableLmq) {}
  static void EnableLmq(BrokerOptions& options) { options.enable_lmq = options.enable_multi_dispatch = true; }
  void SetUp() override {
    master_ = &Master();
    caller_ = std::make_unique<sim::Probe>(world_, "10.0.9.7", std::chrono::seconds(10));
    ASSERT_EQ(Send(*master_, 3), 3);
    Commit(0);
  }

  proto::Command CallOk(proto::Command request) {
    proto::Command reply = Call(master_->address(), std::move(request));
    EXPECT_EQ(reply.code, 0) << reply.remark;
    return reply;
  }
  static proto::Command SendRequest(int32_t code, std::string properties = {}, int32_t sys_flag = 0) {
    proto::SendMessageRequestHeader header;
    header.producer_group = "P";
    header.topic = "T";
    header.default_topic = "TBW102";
    header.sys_flag = sys_flag;
    header.properties = std::move(properties);
    header.batch = code == Code::kSendBatchMessage;
    std::string body = "body";
    if (*header.batch) AppendBatchEntry({.flag = 0, .body = "body", .properties = {}}, body = {});
    proto::Command request = MakeRequest(code, header, proto::SendNameForm(code));
    request.body.emplace_back(std::move(body));
    return request;
  }
  proto::SendMessageResponseHeader Stored(std::string properties, int32_t sys_flag = 0) {
    const auto reply = CallOk(SendRequest(Code::kSendMessage, std::move(properties), sys_flag));
    return *proto::DecodeHeader<proto::SendMessageResponseHeader>(reply);
  }
  proto::SendMessageResponseHeader Half(const std::string& id) {
    std::string properties;
    AppendProperty(properties, property::kTransactionPrepared, "true");
    AppendProperty(properties, property::kProducerGroup, "P");
    AppendProperty(properties, property::kUniqueKey, id);
    return Stored(properties, static_cast<int32_t>(TransactionType::kPrepared));
  }
  proto::Command EndRequest(const std::string& id, TransactionType type) {
    const auto half = Half(id);
    return MakeRequest(Code::kEndTransaction,
                       proto::EndTransactionRequestHeader{
                           .topic = "T",
                           .producer_group = "P",
                           .tran_state_table_offset = half.queue_offset,
                           .commit_log_offset = DecodeOffsetMessageId(half.msg_id)->log_offset.value,
                           .commit_or_rollback = static_cast<int32_t>(type),
                           .msg_id = id});
  }
  static proto::Command PopRequest() {
    return MakeRequest(Code::kPopMessage,
                       proto::PopMessageRequestHeader{
                           .consumer_group = "G", .topic = "T", .max_msg_nums = 1, .invisible_time = 60'000});
  }
  // Pops the first message and returns its handle.
  proto::PopHandle Popped() {
    const auto header = *proto::DecodeHeader<proto::PopMessageResponseHeader>(CallOk(PopRequest()));
    return {0, header.pop_time, header.invisible_time, header.revive_qid, proto::PopSource::kTopic, "b0", 0,
            0};
  }
  proto::Command AckRequest() {
    return MakeRequest(Code::kAckMessage,
                       proto::AckMessageRequestHeader{"G", "T", 0, EncodePopHandle(Popped())});
  }
  template <class Body>
  static proto::Command WithBody(int32_t code, const Body& body) {
    return net::BareRequest(code, proto::EncodeBody(body));
  }

  // Builds a request that succeeds on a healthy master, and creates the state that it needs on the master.
  std::optional<proto::Command> MessageRequest(int32_t code) {
    switch (code) {
      case Code::kSendMessage:
      case Code::kSendMessageV2:
      case Code::kSendBatchMessage:
        return SendRequest(code);
      case Code::kUpdateConsumerOffset: {
        proto::UpdateConsumerOffsetRequestHeader header;
        header.consumer_group = "G";
        header.topic = "T";
        header.commit_offset = 1;
        return MakeRequest(code, header);
      }
      case Code::kConsumerSendMsgBack:
        return MakeRequest(code, proto::ConsumerSendMsgBackRequestHeader{
                                     DecodeOffsetMessageId(Stored({}).msg_id)->log_offset.value, "G"});
      case Code::kEndTransaction:
        return EndRequest("id", TransactionType::kCommit);
      case Code::kResumeCheckHalfMessage:
        return MakeRequest(code, proto::ResumeCheckHalfMessageRequestHeader{"T", Half("id").msg_id});
      case Code::kRecallMessage:
        return MakeRequest(code, proto::RecallMessageRequestHeader{"P", "T",
                                                                   Stored("TIMER_DELAY_SEC\001"
                                                                          "600\002")
                                                                       .recall_handle});
      case Code::kResendDeadLetters: {
        const int64_t log_offset = DecodeOffsetMessageId(Stored({}).msg_id)->log_offset.value;
        CallOk(MakeRequest(Code::kConsumerSendMsgBack,
                           proto::ConsumerSendMsgBackRequestHeader{log_offset, "G", -1}));
        proto::Command request = MakeRequest(code, proto::DeadLettersRequestHeader{"G", "%DLQ%G"});
        request.body.emplace_back(proto::EncodeBody(proto::ResendDeadLettersBody{}));
        return request;
      }
      case Code::kReleaseInFlightMessages: {
        const proto::InFlightDelivery delivery{.pop_time = Popped().pop_time_ms, .topic = "T"};
        proto::Command request = MakeRequest(code, proto::ReleaseInFlightRequestHeader{"G", "T"});
        request.body.emplace_back(proto::EncodeBody(proto::InFlightDeliveryList{{delivery}}));
        return request;
      }
      case Code::kUpdateLease: {
        proto::Command pop = PopRequest();
        pop.ext.Set(proto::kLeaseHolderKey, "client");
        CallOk(std::move(pop));
        return MakeRequest(code, proto::UpdateLeaseRequestHeader{
                                     "G", "client", static_cast<int32_t>(proto::LeaseAction::kRelease)});
      }
      case Code::kMoveTimers:
        return MakeRequest(code,
                           proto::MoveTimersRequestHeader{
                               "T", Stored(StrCat("TIMER_DELAY_SEC\001", 600, "\002")).recall_handle, "b1"});
      case Code::kPopMessage:
        return PopRequest();
      case Code::kAckMessage:
        return AckRequest();
      case Code::kChangeMessageInvisibletime:
        return MakeRequest(
            code, proto::ChangeInvisibleTimeRequestHeader{"G", "T", 0, EncodePopHandle(Popped()), 0, 30'000});
      case Code::kBatchAckMessage: {
        const proto::PopHandle handle = Popped();
        const proto::BatchAck ack{
            "G", "T", handle.source, 0, 0, handle.pop_time_ms, handle.invisible_ms, handle.revive_queue, {0}};
        return net::BareRequest(code, proto::EncodeBatchAcks({"b0", {ack}}));
      }
      default:
        return std::nullopt;
    }
  }
  std::optional<proto::Command> LiteRequest(int32_t code) {
    if (code != Code::kLiteSubscriptionCtl && code != Code::kPopLiteMessage) return std::nullopt;
    EXPECT_EQ(CallForCode(at_controller_, Code::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2}),
              0);
    RunSeconds(6);
    proto::CreateTopicRequestHeader topic{"T", "TBW102", 4, 4, 6};
    topic.attributes = "+message.type=LITE";
    CallOk(MakeRequest(Code::kUpdateAndCreateTopic, topic));
    proto::SubscriptionGroupConfig group;
    group.group_name = "G";
    group.attributes["+lite.bind.topic"] = "T";
    CallOk(WithBody(Code::kUpdateAndCreateSubscriptiongroup, group));
    const proto::Command subscribe =
        WithBody(Code::kLiteSubscriptionCtl,
                 proto::LiteSubscriptionChanges{{{"PARTIAL_ADD", "client", "G", {"x", "y"}, {}, "T"}}});
    if (code == subscribe.code) return subscribe;
    for (const char* name : {"x", "y"}) Stored(StrCat(kLiteTopicProperty, '\1', name, '\2'));
    CallOk(subscribe);
    return MakeRequest(code, proto::PopLiteMessageRequestHeader{"client", "G", "T", 1, 60'000});
  }
  std::optional<proto::Command> UserRequest(int32_t code) {
    if (KindOfRequest(code).scope != net::Scope::kSuperUser) return std::nullopt;
    if (code == Code::kChangeArchive)
      return access::As("admin", MakeRequest(code, proto::ChangeArchiveRequestHeader{"discard"}));
    CallOk(access::As("admin", access::PutUser("alice")));
    proto::Command request = access::PutUser("alice");
    if (code >= Code::kAuthCreateAcl) request = access::PutAcl("alice", {access::Allow("Topic:T", "Pub")});
    request.code = code;
    return access::As("admin", std::move(request));
  }
  static std::optional<proto::Command> AdminRequest(int32_t code) {
    proto::TopicConfig topic;
    topic.topic_name = "New";
    proto::SubscriptionGroupConfig group;
    group.group_name = "New";
    switch (code) {
      case Code::kUpdateAndCreateTopic:
        return MakeRequest(code, proto::CreateTopicRequestHeader{"New", "TBW102", 2, 2, 6});
      case Code::kUpdateAndCreateTopicList:
        return WithBody(code, proto::CreateTopicListRequestBody{{topic}});
      case Code::kUpdateAndCreateSubscriptiongroup:
        return WithBody(code, group);
      case Code::kUpdateAndCreateSubscriptiongroupList:
        return WithBody(code, proto::SubscriptionGroupList{{group}});
      case Code::kDeleteSubscriptiongroup:
        return MakeRequest(code, proto::DeleteSubscriptionGroupRequestHeader{"G", true});
      case Code::kDeleteTopicInBroker:
      case Code::kPurgeTopic:
        return MakeRequest(code, proto::DeleteTopicRequestHeader{"T"});
      case Code::kInvokeBrokerToResetOffset:
        return MakeRequest(code, proto::ResetOffsetRequestHeader{"T", "G", 0, 1});
      case Code::kCloneGroupOffset:
        return MakeRequest(code, proto::CloneGroupOffsetRequestHeader{"G", "New", "T"});
      case Code::kUpdateQuota:
        return MakeRequest(code, proto::UpdateQuotaRequestHeader{"topic", "New", 10});
      case Code::kCleanUnusedTopic:
        return net::BareRequest(code);
      case Code::kUpdateAndGetGroupForbidden:
        return MakeRequest(code, proto::UpdateGroupForbiddenRequestHeader{"G", "T", false});
      case Code::kSetMessageRequestMode:
        return WithBody(
            code, proto::SetMessageRequestModeRequestBody{"G", proto::MessageRequestMode::kPop, 0, "T"});
      default:
        return std::nullopt;
    }
  }

  // Partitions the master from the controller and the slaves. Clients can still reach it, and it does not
  // learn of the election.
  void Depose() {
    std::vector<std::string> others{controller_.host().ip};
    for (auto& broker : brokers_) others.push_back(broker->host().ip);
    for (const std::string& other : others) {
      if (other == master_->host().ip) continue;
      world_.network.Block(master_->host().ip, other);
      world_.network.Block(other, master_->host().ip);
    }
    RunSeconds(2);
    ASSERT_NE(&Master(), master_);
  }
  void ForEachSlave(void (*action)(Node&)) {
    for (auto& broker : brokers_) {
      if (broker.get() != master_) action(*broker);
    }
  }
  // Waits for longer than the replication timeout.
  proto::Command CallOldMaster(proto::Command request) {
    std::optional<Result<proto::Command>> reply;
    caller_->Call(master_->address(), std::move(request),
                  [&reply](Result<proto::Command> result) { reply = std::move(result); });
    world_.scheduler.RunUntil(kNever, [&reply] { return reply.has_value(); });
    EXPECT_TRUE(reply->ok()) << reply->status().ToString();
    return reply->ok() ? **reply : proto::Command();
  }

  sim::BrokerNode* master_ = nullptr;
  std::unique_ptr<sim::Probe> caller_;
};

std::vector<int32_t> GatedCodes() {
  std::vector<int32_t> codes;
  for (const HandlerRow& row : HandlerTable()) {
    if (IsGated(row.ack)) codes.push_back(row.request.code);
  }
  return codes;
}

class GatedRequestTest : public AckGateTest, public testing::WithParamInterface<int32_t> {
 protected:
  proto::Command Request() {
    auto request = AdminRequest(GetParam());
    if (!request) request = MessageRequest(GetParam());
    if (!request) request = LiteRequest(GetParam());
    if (!request) request = UserRequest(GetParam());
    EXPECT_TRUE(request) << "a new gated request needs a sample in this file";
    return request.value_or(proto::Command());
  }
};
INSTANTIATE_TEST_SUITE_P(HandlerTable, GatedRequestTest, testing::ValuesIn(GatedCodes()),
                         [](const auto& code) { return std::string(proto::RequestCodeName(code.param)); });

// Otherwise the next test could pass because the request is invalid.
TEST_P(GatedRequestTest, HealthyMaster_Succeeds) { CallOk(Request()); }

TEST_P(GatedRequestTest, DeposedMaster_ReturnsRetriableError) {
  const proto::Command request = Request();
  Depose();
  // On the second attempt, the change has already been applied locally.
  for (int attempt = 0; attempt < 2; ++attempt) {
    const proto::Command reply = CallOldMaster(request);
    EXPECT_TRUE(reply.code == ResponseCode::kSystemError || reply.code == ResponseCode::kServiceNotAvailable)
        << reply.code << " " << reply.remark;
  }
}

TEST_F(AckGateTest, ExemptRequests_AreOnlyTheDocumentedOnes) {
  std::vector<int32_t> exempt;
  for (const HandlerRow& row : HandlerTable()) {
    if (row.ack == AckRule::kExempt) exempt.push_back(row.request.code);
  }
  EXPECT_EQ(exempt,
            (std::vector<int32_t>{
                Code::kPullMessage, Code::kUpdateBrokerConfig, Code::kHeartBeat, Code::kUnregisterClient,
                Code::kLockBatchMq, Code::kUnlockBatchMq, Code::kCleanExpiredConsumequeue,
                Code::kConsumeMessageDirectly, Code::kSendReplyMessage, Code::kSendReplyMessageV2,
                Code::kDeleteExpiredCommitlog, Code::kGetSubscriptiongroupConfig, Code::kLitePullMessage,
                Code::kExchangeBrokerHaInfo, Code::kNotifyBrokerRoleChanged, Code::kReleaseUserLimits,
                Code::kRaiseFormatLevel}));
}

// With minInSyncReplicas=1 the master keeps appending, so the request waits for the whole timeout.
TEST_F(AckGateTest, Send_ReplicationTimesOut_IsRetriableAndMaybePersisted) {
  CallOk(net::BareRequest(Code::kUpdateBrokerConfig, "minInSyncReplicas=1"));
  Depose();
  const proto::Command reply = CallOldMaster(SendRequest(Code::kSendMessage));
  EXPECT_NE(reply.remark.find("replication timed out"), std::string::npos) << reply.remark;
  const Status status = proto::StatusFromResponse(reply.code, reply.remark);
  EXPECT_TRUE(status.retriable());
  EXPECT_EQ(status.persisted(), Persisted::kMaybe);
}

TEST_F(AckGateTest, Send_WithWaitFalse_DoesNotWaitForReplication) {
  Depose();
  EXPECT_EQ(CallOldMaster(SendRequest(Code::kSendMessage, "WAIT\001false\002")).code, 0);
}

// Clients send to the retry topic when a send-back fails. The broker sets WAIT=false on retried messages.
TEST_F(AckGateTest, SendToARetryTopic_IgnoresWaitFalse) {
  proto::Command retry = SendRequest(Code::kSendMessage, "WAIT\001false\002");
  retry.ext.Set("topic", "%RETRY%G");
  CallOk(retry);
  Depose();
  EXPECT_EQ(CallOldMaster(retry).code, ResponseCode::kSystemError);
}

TEST_F(AckGateTest, Rollback_AtADeposedMaster_Fails) {
  const proto::Command rollback = EndRequest("id", TransactionType::kRollback);
  Depose();
  EXPECT_EQ(CallOldMaster(rollback).code, ResponseCode::kSystemError);
}

// The deposed master writes no record for this ack, but the message is in flight on the new master.
TEST_F(AckGateTest, Ack_MessageUnknownToTheDeposedMaster_Fails) {
  CallOk(net::BareRequest(Code::kUpdateBrokerConfig, "minInSyncReplicas=1"));
  Depose();
  sim::BrokerNode* old = std::exchange(master_, &Master());
  const proto::Command ack = AckRequest();
  master_ = old;
  EXPECT_EQ(CallOldMaster(ack).code, ResponseCode::kSystemError);
}

TEST_F(AckGateTest, Commit_RewindsAPopGroupRightBeforeAnElection_NewMasterKeepsIt) {
  CallOk(AckRequest());
  Commit(0);
  Depose();
  EXPECT_EQ(CommittedOffset(), 0);
}

TEST_F(AckGateTest, Pop_FailsForLackOfReplicas_UsesNoRetry) {
  ForEachSlave(Kill);
  ASSERT_NE(CallOldMaster(PopRequest()).code, 0);
  ForEachSlave([](Node& slave) { slave.Start(); });
  RunSeconds(61);
  for (int i = 0; i < 3; ++i) {
    const Bytes record = CallOk(PopRequest()).JoinedBody();
    EXPECT_EQ(DecodeMessage(record.view(), BodyCheck::kTrust).value().reconsume_times, 0);
  }
}

TEST_F(AckGateTest, TransactionChecks_WithoutReplicas_DoNotCount) {
  CallOk(net::BareRequest(Code::kUpdateBrokerConfig,
                          "transactionTimeOut=1000\ntransactionCheckInterval=1000\ntransactionCheckMax=3"));
  CallOk(WithBody(Code::kHeartBeat,
                  proto::HeartbeatData{.client_id = "producer", .producer_data_set = {{"P"}}}));
  const auto open_count = [this] {
    const proto::Command reply = CallOk(net::BareRequest(Code::kGetOpenTransactions));
    return proto::DecodeBody<proto::OpenTransactionList>(reply.JoinedBody().view()).value().count;
  };
  Half("id");
  ForEachSlave(Kill);
  RunSeconds(30);
  EXPECT_EQ(open_count(), 1);
  ForEachSlave([](Node& slave) { slave.Start(); });
  RunSeconds(20);
  EXPECT_EQ(open_count(), 0);
}

TEST_F(AckGateTest, DeleteTopic_AtADeposedMaster_FailsAndKeepsMessages) {
  Depose();
  EXPECT_NE(CallOldMaster(*AdminRequest(Code::kDeleteTopicInBroker)).code, 0);
  EXPECT_EQ(QueueEnd(*master_), 3);
}

TEST_F(AckGateTest, Deletion_AtASlave_IsForwardedToTheMaster) {
  for (const int32_t code : {Code::kDeleteTopicInBroker, Code::kDeleteSubscriptiongroup}) {
    EXPECT_EQ(Call(At(Slave().broker_address).address(), *AdminRequest(code)).code, 0);
  }
  EXPECT_EQ(QueueEnd(*master_), 0);
  const auto groups = CallOk(net::BareRequest(Code::kGetAllSubscriptiongroupConfig));
  EXPECT_EQ(groups.JoinedBody().view().find("\"G\""), std::string::npos);
}

// The master admits some of these requests, which then reach their handlers after it has stepped down.
TEST_F(AckGateTest, TableChange_DuringAHandover_SucceedsOnlyIfItTakesEffect) {
  const auto create = [](const std::string& topic) {
    return MakeRequest(Code::kUpdateAndCreateTopic,
                       proto::CreateTopicRequestHeader{topic, "TBW102", 1, 1, 6});
  };
  for (const bool creates : {false, true}) {
    std::map<std::string, proto::Command> changes;  // By topic.
    for (int i = 0; i < 30; ++i) {
      const std::string topic = StrCat(creates ? "new" : "old", i);
      if (!creates) CallOk(create(topic));
      changes[topic] = creates
                           ? create(topic)
                           : MakeRequest(Code::kDeleteTopicInBroker, proto::DeleteTopicRequestHeader{topic});
    }
    const Endpoint old_master = master_->address();
    const proto::Command election = ElectMasterRequest(Slave().broker_id);
    std::vector<std::string> changed;
    int sent = 0;
    for (const auto& change : changes) {
      // Begin the handover with the first success, so that it cannot overtake every change.
      if (sent++ == 10) {
        world_.scheduler.RunUntil(world_.scheduler.now() + Millis(5000), [&] { return !changed.empty(); });
        probe_.Call(at_controller_, election, [](const Result<proto::Command>&) {});
      }
      caller_->Call(old_master, change.second, [&changed, &change](const Result<proto::Command>& reply) {
        if (reply.ok() && reply->code == 0) changed.push_back(change.first);
      });
      world_.scheduler.RunUntil(world_.scheduler.now() + std::chrono::microseconds(200));
    }
    RunSeconds(11);
    master_ = &Master();
    ASSERT_NE(master_->address(), old_master);
    ASSERT_FALSE(changed.empty());
    for (const std::string& topic : changed) {
      EXPECT_EQ(CallForCode(master_->address(), Code::kGetTopicConfig,
                            proto::GetTopicConfigRequestHeader{.topic = topic}),
                creates ? ResponseCode::kSuccess : ResponseCode::kTopicNotExist)
          << topic;
    }
  }
}

// The recall waits for the key index while the master hands over and is elected again. If it were appended
// during that promotion, the new term would not know of it and would deliver the message.
TEST_F(AckGateTest, Recall_WaitingAcrossAReelection_IsRejected) {
  const auto run = [this](int ms) { world_.scheduler.RunUntil(world_.scheduler.now() + Millis(ms)); };
  const auto ignore = [](const Result<proto::Command>&) {};
  const proto::ReplicaIdentity successor = Slave();
  std::vector<Node*> slaves;
  for (const auto& broker : brokers_) {
    if (broker.get() != master_) slaves.push_back(broker.get());
  }
  const std::string handle = Stored(StrCat("TIMER_DELAY_MS\001", 1200, "\002")).recall_handle;
  for (Node* slave : slaves) slave->Pause(Millis(560));
  probe_.Call(master_->address(), SendRequest(Code::kSendMessage), ignore);
  run(10);
  std::optional<int32_t> code;
  caller_->Call(master_->address(),
                MakeRequest(Code::kRecallMessage, proto::RecallMessageRequestHeader{"P", "T", handle}),
                [&code](const Result<proto::Command>& reply) { code = reply.ok() ? reply->code : -1; });
  run(10);
  probe_.Call(at_controller_, ElectMasterRequest(successor.broker_id), ignore);
  run(630);
  for (Node* slave : slaves) Kill(*slave);
  run(1200);
  for (Node* slave : slaves) slave->Start();
  RunSeconds(5);
  EXPECT_EQ(code, ResponseCode::kSlaveNotAvailable);
  EXPECT_EQ(QueueEnd(Master()), 5) << "the message that was not recalled is delivered";
}

// The master dies right after it responds. A transaction left open would be checked with the producer again.
TEST_F(AckGateTest, EndedTransactions_StayEndedAfterFailover) {
  const std::vector ends{EndRequest("a", TransactionType::kCommit),
                         EndRequest("b", TransactionType::kRollback),
                         EndRequest("c", TransactionType::kRollback)};
  int succeeded = 0;
  for (const proto::Command& end : ends) {
    probe_.Call(master_->address(), end,
                [&](const Result<proto::Command>& reply) { succeeded += reply->code == 0; });
  }
  ASSERT_TRUE(
      world_.scheduler.RunUntil(world_.scheduler.now() + Millis(1000), [&] { return succeeded == 3; }));
  Kill(*master_);
  RunSeconds(2);
  master_ = &Master();
  const auto open = CallOk(net::BareRequest(Code::kGetOpenTransactions));
  EXPECT_EQ(open.JoinedBody().view().find("msgId"), std::string::npos) << open.JoinedBody().view();
  EXPECT_EQ(QueueEnd(*master_), 4);
}

}  // namespace
}  // namespace orbitmq::broker
