// SPDX-License-Identifier: Apache-2.0
// Changes to topics, groups and offsets are replicated through the commit log, so an acknowledged change
// survives any failover.
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/message/names.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::MakeRequest;

class MetadataLogTest : public ControllerModeTest {
 protected:
  void SetUp() override { Refresh(); }
  void Refresh() { master_ = &Master(); }
  std::string CallMaster(proto::Command request) {
    const proto::Command reply = Call(master_->address(), std::move(request));
    EXPECT_EQ(reply.code, 0) << reply.remark;
    return std::string(reply.JoinedBody().view());
  }
  void CreateTopic(const std::string& topic, int32_t queues) {
    CallMaster(MakeRequest(Code::kUpdateAndCreateTopic,
                           proto::CreateTopicRequestHeader{topic, "TBW102", queues, queues, 6}));
  }
  static proto::Command SendTo(const std::string& topic) {
    sim::SentMessage message;
    message.body_bytes = 100;
    return sim::NumberedSend(1, topic, message);
  }
  static proto::Command Deletion() {
    return MakeRequest(Code::kDeleteTopicInBroker, proto::DeleteTopicRequestHeader{"T"});
  }
  void PutGroup(const std::string& name, int32_t retries) {
    proto::SubscriptionGroupConfig group;
    group.group_name = name;
    group.retry_max_times = retries;
    CallMaster(net::BareRequest(Code::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(group)));
  }
  // Fails over well before the slaves' next periodic copy of the tables.
  void FailOver() {
    sim::BrokerNode& old = *master_;
    Kill(old);
    RunSeconds(2);
    Refresh();
    old.Start();
    RunSeconds(2);
  }
  sim::BrokerNode& ElectNewReplica() {
    sim::BrokerNode& fresh = AddBroker(4, "10.0.0.1:9878");
    fresh.Start();
    RunSeconds(3);
    EXPECT_EQ(Call(at_controller_, ElectMasterRequest(4)).code, 0);
    RunSeconds(1);
    Refresh();
    EXPECT_EQ(master_, &fresh);
    return fresh;
  }

  // Queues and Retries return -1 if the topic or group does not exist.
  int32_t Queues(sim::BrokerNode& at, const std::string& topic) {
    const auto reply =
        Call(at.address(), MakeRequest(Code::kGetTopicConfig, proto::GetTopicConfigRequestHeader{topic}));
    return reply.code == 0
               ? proto::DecodeBody<proto::TopicConfig>(reply.JoinedBody().view())->write_queue_nums
               : -1;
  }
  int32_t Retries(const std::string& group) {
    const auto all = *proto::DecodeBody<proto::SubscriptionGroupWrapper>(
        CallMaster(net::BareRequest(Code::kGetAllSubscriptiongroupConfig)));
    const auto found = all.subscription_group_table.find(group);
    return found == all.subscription_group_table.end() ? -1 : found->second.retry_max_times;
  }
  int64_t QueueBegin(sim::BrokerNode& at) {
    proto::GetMinOffsetRequestHeader header;
    header.topic = "T";
    return proto::DecodeHeader<proto::GetMinOffsetResponseHeader>(
               Call(at.address(), MakeRequest(Code::kGetMinOffset, header)))
        ->offset;
  }

  sim::BrokerNode* master_ = nullptr;
};

TEST_F(MetadataLogTest, Changes_RightBeforeTheMasterDies_SurviveFailover) {
  CreateTopic("T", 1);
  PutGroup("doomed", 1);
  RunSeconds(6);
  CreateTopic("new", 16);
  PutGroup("new", 3);
  CallMaster(net::BareRequest(Code::kSetMessageRequestMode,
                              proto::EncodeBody(proto::SetMessageRequestModeRequestBody{
                                  "new", proto::MessageRequestMode::kPop, 0, "new"})));
  CallMaster(MakeRequest(Code::kUpdateAndGetGroupForbidden,
                         proto::UpdateGroupForbiddenRequestHeader{"new", "new", false}));
  CallMaster(MakeRequest(Code::kDeleteSubscriptiongroup,
                         proto::DeleteSubscriptionGroupRequestHeader{"doomed", true}));
  CallMaster(Deletion());
  FailOver();
  EXPECT_EQ(Queues(*master_, "new"), 16);
  EXPECT_EQ(Queues(*master_, "T"), -1);
  EXPECT_EQ(Retries("new"), 3);
  EXPECT_EQ(Retries("doomed"), -1);
  EXPECT_NE(CallMaster(net::BareRequest(Code::kGetAllMessageRequestMode)).find("POP"), std::string::npos);
  const auto rule = CallMaster(
      MakeRequest(Code::kUpdateAndGetGroupForbidden, proto::UpdateGroupForbiddenRequestHeader{"new", "new"}));
  EXPECT_FALSE(proto::DecodeBody<proto::GroupForbidden>(rule)->readable);
}

TEST_F(MetadataLogTest, Slaves_ApplyChangesInLogOrder_WithoutASnapshot) {
  sim::BrokerNode& slave = At(Slave().broker_address);
  for (int32_t queues = 1; queues <= 5; ++queues) {
    CallMaster(Deletion());
    CreateTopic("T", queues);
    world_.scheduler.RunUntil(world_.scheduler.now() + Millis(600));
    EXPECT_EQ(Queues(slave, "T"), queues);
  }
}

TEST_F(MetadataLogTest, AllBrokersLosePower_MetadataIsRestoredFromTheLog) {
  CreateTopic("new", 7);
  sim::BrokerNode* old = master_;
  for (auto& broker : brokers_) broker->Kill(sim::SimEnv::Loss::kPower);
  for (auto& broker : brokers_) {
    if (broker.get() != old) broker->Start();
  }
  RunSeconds(6);
  Refresh();
  EXPECT_EQ(Queues(*master_, "new"), 7);
}

TEST_F(MetadataLogTest, ElectedReplica_CannotReadTheChanges_Resigns) {
  CreateTopic("new", 7);
  RunSeconds(12);  // The slaves write the metadata queue to its file.
  const proto::ReplicaIdentity slave = Slave();
  sim::BrokerNode& faulty = At(slave.broker_address);
  faulty.host().disk.FailReads(true);
  ASSERT_EQ(Call(at_controller_, ElectMasterRequest(slave.broker_id)).code, 0);
  RunSeconds(8);
  Refresh();
  EXPECT_NE(master_, &faulty);
  EXPECT_EQ(Queues(*master_, "new"), 7);
  EXPECT_EQ(Send(*master_, 1), 1);
}

// The consumer has not pulled since the reset, so it commits its old offset to the new master.
TEST_F(MetadataLogTest, OffsetReset_IsStillPendingAtTheNextMaster) {
  Send(*master_, 5);
  Commit(5);
  CallMaster(MakeRequest(Code::kInvokeBrokerToResetOffset, proto::ResetOffsetRequestHeader{"T", "G", 0, 1}));
  for (const int wait_for_snapshots : {0, 12}) {
    RunSeconds(wait_for_snapshots);
    FailOver();
    Commit(5);
    EXPECT_EQ(CommittedOffset(), 1);
  }
}

TEST_F(MetadataLogTest, RecreatedTopic_ItsGroupsStartAtZeroAtTheNextMaster) {
  Send(*master_, 5);
  Commit(5);
  RunSeconds(6);
  CallMaster(Deletion());
  Send(*master_, 2);
  FailOver();
  EXPECT_EQ(QueueEnd(*master_), 2);
  EXPECT_EQ(CommittedOffset(), 0);
}

TEST_F(MetadataLogTest, NewReplica_HasNeitherMessagesNorTimersOfADeletedTopic) {
  Send(*master_, 5);
  proto::Command timer = SendTo("T");
  timer.ext.Set("properties",
                "TIMER_DELAY_SEC\001"
                "15\002");
  CallMaster(timer);
  CallMaster(Deletion());
  CreateTopic("T", 1);
  sim::BrokerNode& fresh = ElectNewReplica();
  RunSeconds(15);
  EXPECT_EQ(QueueEnd(fresh), 0);
  ASSERT_EQ(Send(fresh, 1), 1);
  RunSeconds(1);
  for (auto& broker : brokers_) EXPECT_EQ(QueueEnd(*broker), 1);
}

TEST_F(MetadataLogTest, Purge_RightBeforeTheMasterDies_SurvivesFailover) {
  Send(*master_, 5);
  CallMaster(MakeRequest(Code::kPurgeTopic, proto::DeleteTopicRequestHeader{"T"}));
  FailOver();
  EXPECT_EQ(QueueBegin(*master_), 5);
  EXPECT_EQ(QueueEnd(*master_), 5);
}

TEST_F(MetadataLogTest, NewReplica_JoinsAfterTheRecordsHaveExpired_HasOldAndNewChanges) {
  CreateTopic("old", 3);
  FillSegments();
  for (auto& broker : brokers_) DeleteOldSegments(*broker);
  CreateTopic("new", 5);
  sim::BrokerNode& fresh = ElectNewReplica();
  EXPECT_EQ(Queues(fresh, "old"), 3);
  EXPECT_EQ(Queues(fresh, "new"), 5);
}

TEST_F(MetadataLogTest, SendToInternalTopics_IsForbidden) {
  for (const std::string_view topic :
       {names::kMetadataTopic, names::kOffsetJournalTopic, std::string_view("rmq_sys_future")}) {
    EXPECT_EQ(Call(master_->address(), SendTo(std::string(topic))).code, proto::ResponseCode::kNoPermission);
  }
}

TEST_F(MetadataLogTest, DisksOfAllBrokersAreFull_TopicsCanBePurgedAndDeleted) {
  Send(*master_, 5);
  for (auto& broker : brokers_) broker->host().disk.SetSpaceLimit(broker->host().disk.UsedBytes() * 100 / 92);
  RunSeconds(5);
  Refresh();
  ASSERT_EQ(Send(*master_, 1), 0);
  CallMaster(MakeRequest(Code::kPurgeTopic, proto::DeleteTopicRequestHeader{"T"}));
  EXPECT_EQ(QueueBegin(*master_), 5);
  CallMaster(Deletion());
  EXPECT_EQ(Queues(*master_, "T"), -1);
}

TEST_F(MetadataLogTest, OffsetQuery_WithoutATopic_DoesNotRemoveTheGroupAtTheNextMaster) {
  Send(*master_, 5);
  Commit(5);
  CallMaster(MakeRequest(Code::kQueryConsumerOffset, proto::QueryConsumerOffsetRequestHeader{"G", ""}));
  FailOver();
  EXPECT_EQ(CommittedOffset(), 5);
}

TEST_F(MetadataLogTest, NamesLongerThanASegment_AreNotWritten_AndLaterChangesSucceed) {
  Send(*master_, 5);
  Commit(4);
  const std::string name(2 << 20, 'x');
  CallMaster(MakeRequest(Code::kQueryConsumerOffset, proto::QueryConsumerOffsetRequestHeader{name, "T"}));
  for (auto& request :
       {MakeRequest(Code::kCloneGroupOffset, proto::CloneGroupOffsetRequestHeader{"G", name}),
        MakeRequest(Code::kDeleteSubscriptiongroup, proto::DeleteSubscriptionGroupRequestHeader{name, true}),
        MakeRequest(Code::kDeleteTopicInBroker, proto::DeleteTopicRequestHeader{name})}) {
    EXPECT_EQ(Call(master_->address(), request).code, proto::ResponseCode::kInvalidParameter) << request.code;
  }
  Commit(5);
  CreateTopic("new", 1);
}

TEST_F(MetadataLogTest, GroupTooLargeForARecord_IsRejected_AndChangesNothing) {
  PutGroup("big", 1);
  proto::SubscriptionGroupConfig group;
  group.group_name = "big";
  group.subscription_data_set.emplace().push_back({.expression = std::string(40000, 'x')});
  const proto::Command reply =
      Call(master_->address(),
           net::BareRequest(Code::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(group)));
  EXPECT_EQ(reply.code, proto::ResponseCode::kInvalidParameter);
  EXPECT_EQ(Retries("big"), 1);
}

// The parameter is a request that empties a topic. Without controllers, it leaves no record in the log.
class ConvertedBrokerTest : public MetadataLogTest, public testing::WithParamInterface<int32_t> {};
INSTANTIATE_TEST_SUITE_P(Requests, ConvertedBrokerTest,
                         testing::Values(proto::RequestCode::kDeleteTopicInBroker,
                                         proto::RequestCode::kPurgeTopic));

TEST_P(ConvertedBrokerTest, NewReplica_ElectedAsSoonAsItIsInSync_HasNoRemovedMessages) {
  const auto rename = [](BrokerOptions& options) { options.broker_name = "converted"; };
  master_ = &AddBroker(4, "10.0.0.1:9878", rename);
  master_->options_for_next_start().enable_controller_mode = false;
  master_->Start();
  RunSeconds(4);
  ASSERT_EQ(Send(*master_, 20, "T", 20'000), 20);
  CallMaster(MakeRequest(GetParam(), proto::DeleteTopicRequestHeader{"T"}));
  CreateTopic("T", 1);
  Kill(*master_);
  master_->options_for_next_start().enable_controller_mode = true;
  master_->Start();
  RunSeconds(4);

  sim::BrokerNode& fresh = AddBroker(5, "10.0.0.1:9878", rename);
  world_.network.SetBandwidth(fresh.host().ip, 200'000);  // The tables arrive before most of the log.
  fresh.Start();
  const proto::ElectMasterRequestHeader election{"sim", "converted", 2, true};
  for (int attempt = 0; CallForCode(at_controller_, Code::kControllerElectMaster, election) != 0; ++attempt) {
    ASSERT_LT(attempt, 5000);
    world_.scheduler.RunUntil(world_.scheduler.now() + Millis(2));
  }
  RunSeconds(8);
  EXPECT_EQ(QueueBegin(fresh), QueueEnd(fresh));
  ASSERT_EQ(Send(fresh, 1), 1);
  RunSeconds(6);
  for (sim::BrokerNode* replica : {master_, &fresh}) EXPECT_EQ(QueueEnd(*replica) - QueueBegin(*replica), 1);
}

// The parameter is the number of simulator steps that the deletion runs before the master is isolated.
class InterruptedDeletionTest : public MetadataLogTest, public testing::WithParamInterface<int> {};
INSTANTIATE_TEST_SUITE_P(Steps, InterruptedDeletionTest, testing::Range(0, 400, 20));

TEST_P(InterruptedDeletionTest, AllReplicasAgreeOnTheOutcome) {
  Send(*master_, 5);
  sim::BrokerNode& old = *master_;
  const auto succeeded = std::make_shared<bool>(false);
  probe_.Call(old.address(), Deletion(), [succeeded](const Result<proto::Command>& reply) {
    *succeeded = reply.ok() && reply->code == 0;
  });
  const auto until = world_.scheduler.steps() + GetParam();
  world_.scheduler.RunUntil(kNever, [&] { return world_.scheduler.steps() >= until; });
  world_.network.Block(old.host().ip, controller_.host().ip);
  for (auto& broker : brokers_) world_.network.Block(old.host().ip, broker->host().ip);
  RunSeconds(3);
  Kill(old);
  world_.network.RemoveAllFaults();
  old.Start();
  RunSeconds(4);
  Refresh();
  const int64_t end = QueueEnd(*master_);
  EXPECT_TRUE(end == 0 || (end == 5 && !*succeeded)) << end;
  for (auto& broker : brokers_) EXPECT_EQ(QueueEnd(*broker), end) << broker->name();
}

}  // namespace
}  // namespace orbitmq::broker
