// SPDX-License-Identifier: Apache-2.0
// In controller mode, no request succeeds until the in-sync replicas have its change.
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "remoting/protocol/bodies/messages/transaction_bodies.h"
#include "test/broker/elected_durability/ack_gate_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::MakeRequest;
using proto::ResponseCode;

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

TEST_F(AckGateTest, Send_WithWaitFalse_WaitsForReplication) {
  Depose();
  EXPECT_NE(CallOldMaster(SendRequest(Code::kSendMessage, "WAIT\001false\002")).code, 0);
}

TEST_F(AckGateTest, Send_WithWaitFalseAndTheOption_DoesNotWaitForReplication) {
  CallOk(net::BareRequest(Code::kUpdateBrokerConfig, "sendWithoutWaitEnable=true"));
  Depose();
  EXPECT_EQ(CallOldMaster(SendRequest(Code::kSendMessage, "WAIT\001false\002")).code, 0);
}

TEST_F(AckGateTest, Trace_WithWaitFalse_DoesNotWaitForReplication) {
  proto::Command trace = SendRequest(Code::kSendMessage, "WAIT\001false\002");
  trace.ext.Set("producerGroup", "_INNER_TRACE_PRODUCER-shop-PRODUCE-1");
  Depose();
  EXPECT_EQ(CallOldMaster(trace).code, 0);
}

// Clients send to the retry topic when a send-back fails. The broker sets WAIT=false on retried messages.
TEST_F(AckGateTest, SendToARetryTopic_IgnoresWaitFalse) {
  proto::Command retry = SendRequest(Code::kSendMessage, "WAIT\001false\002");
  retry.ext.Set("topic", "%RETRY%G");
  CallOk(net::BareRequest(Code::kUpdateBrokerConfig, "sendWithoutWaitEnable=true"));
  CallOk(retry);
  Depose();
  EXPECT_NE(CallOldMaster(retry).code, 0);
}

TEST_F(AckGateTest, Commit_ReplicationTimesOut_StoresOneCopy) {
  const proto::Command commit = EndRequest("id", TransactionType::kCommit);
  ForEachSlave([](Node& slave) { slave.Pause(Millis(8000)); });
  EXPECT_EQ(CallOldMaster(commit).code, ResponseCode::kSystemError);
  RunSeconds(20);
  master_ = &Master();
  CallOk(commit);
  RunSeconds(1);
  EXPECT_EQ(QueueEnd(*master_), 4);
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

TEST_F(AckGateTest, Commit_AfterTheRollbackOfACheckAndAFailover_IsDeliveredOnce) {
  const proto::Command commit = EndRequest("a", TransactionType::kCommit);
  auto rollback = proto::DecodeHeader<proto::EndTransactionRequestHeader>(commit).value();
  rollback.commit_or_rollback = static_cast<int32_t>(TransactionType::kRollback);
  rollback.from_transaction_check = true;
  CallOk(MakeRequest(Code::kEndTransaction, rollback));
  for (int failover = 0; failover < 2; ++failover) {
    Node& old_master = *master_;
    Kill(old_master);
    RunSeconds(2);
    master_ = &Master();
    CallOk(commit);
    old_master.Start();
    RunSeconds(20);
    EXPECT_EQ(QueueEnd(*master_), 4);
  }
}

TEST_F(AckGateTest, Commit_AfterACheckRolledBackACopyAndAFailover_IsDeliveredOnce) {
  const proto::Command commit = EndRequest("a", TransactionType::kCommit);
  for (int i = 0; i < 550; ++i) CallOk(EndRequest("other", TransactionType::kRollback));
  RunSeconds(340);
  const proto::Command open = CallOk(net::BareRequest(Code::kGetOpenTransactions));
  const auto list = proto::DecodeBody<proto::OpenTransactionList>(open.JoinedBody().view()).value();
  auto rollback = proto::DecodeHeader<proto::EndTransactionRequestHeader>(commit).value();
  ASSERT_GT(list.transactions.at(0).commit_log_offset, rollback.commit_log_offset);
  rollback.tran_state_table_offset = list.transactions[0].queue_offset;
  rollback.commit_log_offset = list.transactions[0].commit_log_offset;
  rollback.commit_or_rollback = static_cast<int32_t>(TransactionType::kRollback);
  rollback.from_transaction_check = true;
  CallOk(MakeRequest(Code::kEndTransaction, rollback));
  Kill(*master_);
  RunSeconds(2);
  master_ = &Master();
  for (int repeat = 0; repeat < 2; ++repeat) CallOk(commit);
  EXPECT_EQ(QueueEnd(*master_), 4);
}

}  // namespace
}  // namespace orbitmq::broker
