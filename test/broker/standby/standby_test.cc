// SPDX-License-Identifier: Apache-2.0
// A master, its slave and a NameServer: which state the slave copies, which requests it serves, and which
// state a returning master recovers from it.
#include <algorithm>
#include <map>
#include <set>

#include "broker/standby/standby_rules.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "test/broker/standby/standby_fixture.h"

namespace orbitmq::broker {
namespace {

TEST_F(StandbyTest, Slave_FindsItsMasterViaTheNameServer_AndCopiesItsTables) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T", 3).code, ResponseCode::kSuccess);
  for (int i = 0; i < 5; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  PullAll("T");  // Creates the group.
  ASSERT_EQ(CommitOffset("T", 4).code, ResponseCode::kSuccess);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return OffsetAtSlave() == 4; }));
  const auto topics = proto::DecodeBody<proto::TopicConfigAndMappingSerializeWrapper>(
      CallSlaveWithoutHeader(RequestCode::kGetAllTopicConfig).JoinedBody().view());
  const auto at_master = proto::DecodeBody<proto::TopicConfigAndMappingSerializeWrapper>(
      caller_->CallWithoutHeader(RequestCode::kGetAllTopicConfig).JoinedBody().view());
  ASSERT_TRUE(topics.ok() && at_master.ok());
  EXPECT_EQ(topics->topic_config_table.at("T").read_queue_nums, 3);
  EXPECT_EQ(topics->data_version, at_master->data_version);
  EXPECT_EQ(topics->topic_config_table, at_master->topic_config_table);
  const auto groups = proto::DecodeBody<proto::SubscriptionGroupWrapper>(
      CallSlaveWithoutHeader(RequestCode::kGetAllSubscriptiongroupConfig).JoinedBody().view());
  ASSERT_TRUE(groups.ok());
  EXPECT_TRUE(groups->subscription_group_table.contains("G"));
  // Later changes are also copied, including an offset that an operator moved back.
  ASSERT_EQ(CreateTopic("Later").code, ResponseCode::kSuccess);
  ASSERT_EQ(CommitOffset("T", 1).code, ResponseCode::kSuccess);
  const MonoTime changed = scheduler_.now();
  EXPECT_TRUE(Eventually([&] { return OffsetAtSlave() == 1; }));
  EXPECT_LT(scheduler_.now() - changed, seconds(6)) << "an Apache slave syncs only every 60 s";
  EXPECT_TRUE(Eventually([&] {
    const auto now = proto::DecodeBody<proto::TopicConfigAndMappingSerializeWrapper>(
        CallSlaveWithoutHeader(RequestCode::kGetAllTopicConfig).JoinedBody().view());
    return now.ok() && now->topic_config_table.contains("Later");
  }));
}

// The empty master makes more changes than the slave has seen, so its tables appear to be newer.
TEST_F(StandbyTest, MasterWithAnEmptyDisk_SlaveKeepsItsTopicsAndOffsets) {
  StartBothWithOffset3Of10();
  StopSlave();
  Stop();
  BrokerOptions replaced = Master();
  replaced.store_path_root_dir = "/replaced";
  Start(replaced);
  for (int i = 0; i < 30; ++i) ASSERT_EQ(CreateTopic(StrCat("New", i)).code, ResponseCode::kSuccess);
  ASSERT_TRUE(Eventually([&] { return Send({.topic = "New0"}).code == ResponseCode::kSuccess; }));
  StartSlave();
  Run(seconds(20));
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 10);
  EXPECT_EQ(OffsetAtSlave(), 3);
  EXPECT_TRUE(SlaveHasTopic("T"));
  EXPECT_FALSE(SlaveHasTopic("New0"));
}

TEST_F(StandbyTest, Slave_RejectsMasterOnlyRequests_WithApacheCodesAndRemarks) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  const proto::Command sent = CallSlave(SendRequest({}));
  EXPECT_EQ(sent.code, ResponseCode::kSystemBusy);
  EXPECT_EQ(sent.remark, "[REJECTREQUEST]system busy, start flow control for a while");
  EXPECT_EQ(CallSlave(PullRequest({})).code, ResponseCode::kSystemBusy) << "slaveReadEnable is false";
  proto::CreateTopicRequestHeader topic;
  topic.topic = "New";
  topic.default_topic = "TBW102";
  topic.read_queue_nums = topic.write_queue_nums = 4;
  topic.perm = 6;
  topic.topic_filter_type = "SINGLE_TAG";
  const proto::Command created = CallSlave(RequestCode::kUpdateAndCreateTopic, topic);
  EXPECT_EQ(created.code, ResponseCode::kSystemError);
  EXPECT_EQ(created.remark,
            "Can't modify topic or subscription group from slave broker, please execute it from master "
            "broker.");
  // Succeeds, as in Apache: tools send a group deletion to every broker, and the master's table is
  // authoritative.
  proto::DeleteSubscriptionGroupRequestHeader group;
  group.group_name = "G";
  EXPECT_EQ(CallSlave(RequestCode::kDeleteSubscriptiongroup, group).code, ResponseCode::kSuccess);
}

TEST_F(StandbyTest, Pull_OffsetBeyondTheSlavesQueue_DoesNotMoveTheConsumer) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  const auto begin_pull = [&] {
    return caller_->CallAsync(PullRequest({.offset = 99, .wait = seconds(3)}), seconds(10), kSlave);
  };
  for (const bool check : {false, true}) {
    StopSlave();
    BrokerOptions slave = Slave();
    slave.slave_read_enable = true;
    slave.offset_check_in_slave = check;
    StartSlave(slave);
    ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2 && MaxOffsetAt(kSlave, 0) == 10; }));
    const auto redirected = begin_pull();
    ASSERT_TRUE(Eventually([&] { return redirected->has_value(); }));
    EXPECT_EQ((*redirected)->code, ResponseCode::kPullRetryImmediately);
    EXPECT_EQ(*(*redirected)->ext.Find("suggestWhichBrokerId"), "0")
        << "only the master knows the valid offset range";
    EXPECT_EQ(*(*redirected)->ext.Find("nextBeginOffset"), "99");
    Crash();
    ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 1; }));
    Run(seconds(3));
    const auto masterless = begin_pull();
    Run(seconds(1));
    EXPECT_EQ(masterless->has_value(), check) << "the pull is parked unless offsetCheckInSlave is set";
    ASSERT_TRUE(Eventually([&] { return masterless->has_value(); }));
    EXPECT_EQ((*masterless)->code,
              check ? ResponseCode::kPullOffsetMoved : ResponseCode::kPullRetryImmediately);
    EXPECT_EQ(*(*masterless)->ext.Find("nextBeginOffset"), check ? "3" : "99") << "3 is the committed offset";
    Start(Master());
  }
}

TEST_F(StandbyTest, Pull_HeldBeforeARedirect_IsNotWokenByOldMessages) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  StopSlave();
  BrokerOptions slave = Slave();
  slave.slave_read_enable = true;
  StartSlave(slave);
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2 && MaxOffsetAt(kSlave, 0) == 10; }));
  const auto held = caller_->CallAsync(PullRequest({.offset = -1, .wait = seconds(3)}), seconds(10), kSlave);
  const uint64_t steps_max = scheduler_.steps() + 2000;
  scheduler_.RunUntil(kNever, [&] { return held->has_value() || scheduler_.steps() > steps_max; });
  ASSERT_TRUE(held->has_value());
  EXPECT_EQ((*held)->code, ResponseCode::kPullRetryImmediately);
}

TEST_F(StandbyTest, Slave_RejectsEveryMasterOnlyRequestCode) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  const std::map<int32_t, std::vector<int32_t>> rejected = {
      {ResponseCode::kSystemBusy,
       {RequestCode::kSendMessage, RequestCode::kSendMessageV2, RequestCode::kSendBatchMessage,
        RequestCode::kConsumerSendMsgBack, RequestCode::kPullMessage, RequestCode::kLitePullMessage}},
      {ResponseCode::kSystemError,
       {RequestCode::kUpdateAndCreateTopic, RequestCode::kUpdateAndCreateTopicList,
        RequestCode::kUpdateAndCreateSubscriptiongroup, RequestCode::kUpdateAndCreateSubscriptiongroupList,
        RequestCode::kInvokeBrokerToResetOffset, RequestCode::kCloneGroupOffset}}};
  const std::set<std::string> prefixes = {"[REJECTREQUEST]", "Can't modify topic", "Can not reset offset"};
  for (const auto& [code, requests] : rejected) {
    for (const int32_t request : requests) {
      const proto::Command reply = CallSlaveWithoutHeader(request);
      EXPECT_EQ(reply.code, code) << request;
      EXPECT_TRUE(std::any_of(prefixes.begin(), prefixes.end(),
                              [&](const std::string& text) { return reply.remark.starts_with(text); }))
          << request << ": " << reply.remark;
    }
  }
  EXPECT_EQ(CallSlaveWithoutHeader(RequestCode::kGetAllTopicConfig).code, ResponseCode::kSuccess);
}

TEST_F(StandbyTest, Slave_MasterIsKilled_StaysInTheRouteAndParksPulls) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  ASSERT_TRUE(Eventually([&] {
    const auto now = proto::DecodeBody<proto::TopicConfigAndMappingSerializeWrapper>(
        CallSlaveWithoutHeader(RequestCode::kGetAllTopicConfig).JoinedBody().view());
    return now.ok() && now->topic_config_table.contains("T");
  }));
  Crash();
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 1; }));
  EXPECT_EQ(RouteOf("T").begin()->first, 1);
  Run(seconds(2));
  // Apache returns PULL_RETRY_IMMEDIATELY here, which makes the consumer poll in a busy loop.
  const auto held = caller_->CallAsync(PullRequest({.wait = seconds(15)}), seconds(30), kSlave);
  Run(seconds(5));
  EXPECT_FALSE(held->has_value()) << (*held)->code;
  // When the master returns, the consumer is redirected to it.
  Start(Master());
  ASSERT_TRUE(Eventually([&] { return held->has_value(); }));
  EXPECT_EQ((*held)->code, ResponseCode::kPullRetryImmediately);
  EXPECT_EQ(*(*held)->ext.Find("suggestWhichBrokerId"), "0");
  EXPECT_LT(scheduler_.now().time_since_epoch(), seconds(60));
}

TEST_F(StandbyTest, Slave_MasterIsKilled_ServesPullsBeforeItsNextPoll) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 10; }));
  for (int round = 0; round < 5; ++round) {
    EXPECT_EQ(CallSlave(PullRequest({})).code, ResponseCode::kSystemBusy) << "slaveReadEnable is false";
    Run(milliseconds(round * 150));
    Crash();
    Run(milliseconds(200));
    EXPECT_EQ(CallSlave(PullRequest({})).code, ResponseCode::kSuccess) << round;
    Start(Master());
    ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
    Run(seconds(4));
  }
}

// Clients can learn from a NameServer that the master is down before its slave does.
TEST_F(StandbyTest, Slave_MasterIsDownButNotYetReported_StillServesPulls) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 10; }));
  Run(seconds(2));
  ASSERT_EQ(CallSlave(PullRequest({})).code, ResponseCode::kSystemBusy) << "slaveReadEnable is false";
  network_.Block(kNamesrvIp, kSlaveIp);
  Crash();
  std::vector<std::shared_ptr<std::optional<proto::Command>>> pulls;
  for (int i = 0; i < 3; ++i) pulls.push_back(caller_->CallAsync(PullRequest({}), seconds(3), kSlave));
  Run(seconds(3));
  for (const auto& pull : pulls) {
    ASSERT_TRUE(pull->has_value());
    EXPECT_EQ((*pull)->code, ResponseCode::kSuccess) << (*pull)->remark;
  }
}

TEST_F(StandbyTest, Slave_MasterIsUnresponsive_ServesPullsBeforeClientsTimeOut) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 10; }));
  Run(seconds(2));
  network_.Block(kSlaveIp, kBrokerIp);
  network_.Block(kBrokerIp, kSlaveIp);
  const auto pull = caller_->CallAsync(PullRequest({}), seconds(3), kSlave);
  Run(seconds(3));
  ASSERT_TRUE(pull->has_value());
  EXPECT_EQ((*pull)->code, ResponseCode::kSuccess) << (*pull)->remark;
}

TEST_F(StandbyTest, OffsetsCommittedToTheSlave_MasterRecoversThemBeforeRegistering) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  Run(seconds(10));  // Lets the master persist the offset.
  Crash();
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 1; }));
  ASSERT_EQ(CallSlave(CommitRequest(8)).code, ResponseCode::kSuccess);
  Start(Master());
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  EXPECT_EQ(CommittedOffset("T"), 8);
  EXPECT_TRUE(Logged("recovered a table from a slave"));
  // The slave has fetched the master's table since then, and its offset has not moved back.
  Run(seconds(12));
  EXPECT_EQ(OffsetAtSlave(), 8);
}

TEST_F(StandbyTest, OffsetsCommittedToTheSlave_AreForwardedToARunningMaster) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  // The master does not fetch its slave's offsets here. The same applies to an Apache master, and to one that
  // started before the slave had any offsets.
  ASSERT_EQ(CallSlave(CommitRequest(7)).code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return CommittedOffset("T") == 7; }));
  EXPECT_EQ(OffsetAtSlave(), 7);
  // A forwarded offset is clamped to the end of the master's queue, because later messages do not exist yet.
  ASSERT_EQ(CallSlave(CommitRequest(99)).code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return CommittedOffset("T") == 10; }));
  EXPECT_TRUE(Eventually([&] { return OffsetAtSlave() == 10; }));
}

TEST_F(StandbyTest, Reset_WhileTheSlaveHasTheOldOffset_SurvivesARestart) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  for (int i = 0; i < 10; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  PullAll("T");
  ASSERT_EQ(CommitOffset("T", 9).code, ResponseCode::kSuccess);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return OffsetAtSlave() == 9; }));
  proto::ResetOffsetRequestHeader reset;
  reset.topic = "T";
  reset.group = "G";
  reset.queue_id = 0;
  reset.offset = 2;
  reset.timestamp = -1;
  ASSERT_EQ(caller_->Call(RequestCode::kInvokeBrokerToResetOffset, reset).code, ResponseCode::kSuccess);
  Stop();
  Start(Master());
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  EXPECT_EQ(CommittedOffset("T"), 2);
}

TEST_F(StandbyTest, MasterWithoutItsDisk_NothingIsDeletedAtTheSlave) {
  Start(Master());
  for (int i = 0; i < 8; ++i) ASSERT_EQ(CreateTopic(StrCat("T", i)).code, ResponseCode::kSuccess);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return SlaveHasTopic("T7"); }));
  Crash();
  Run(seconds(3));
  BrokerOptions empty = Master();
  empty.store_path_root_dir = "/another";
  Start(empty);
  ASSERT_EQ(CreateTopic("Young").code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return SlaveHasTopic("Young"); }));
  EXPECT_TRUE(SlaveHasTopic("T7"));
  EXPECT_TRUE(Logged("older than this slave's copy"));
}

TEST_F(StandbyTest, MasterWithoutItsTopicTable_TheSlaveKeepsItsQueues) {
  Start(Master());
  for (int i = 0; i < 8; ++i) ASSERT_EQ(CreateTopic(StrCat("T", i)).code, ResponseCode::kSuccess);
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  SendTo(0, 10);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 10; }));
  ASSERT_TRUE(Eventually([&] { return Logged("copied a table from the master"); }));
  Stop();
  StartProcess();
  for (const char* file : {"/config/topics.json", "/config/topics.json.bak"}) {
    ASSERT_TRUE(broker_env_->files().Remove(Options().store_path_root_dir + file).ok()) << file;
  }
  ASSERT_TRUE(TryStart(Master()).ok());
  Run(seconds(12));  // Covers two table syncs, during which the slave keeps replicating the log.
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 10);
  EXPECT_TRUE(Logged("older than this slave's copy"));
}

TEST_F(StandbyTest, Master_StopsWhileQueryingItsSlaves_DoesNotRegister) {
  Start(Master());
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return RouteOf("SELF_TEST_TOPIC").size() == 2; }));
  Stop();
  // Keeps the master's request to its slave pending.
  network_.Block(kSlaveIp, kBrokerIp);
  Start(Master());
  Run(milliseconds(500));
  Stop();
  Run(seconds(1));
  EXPECT_EQ(RouteOf("SELF_TEST_TOPIC").count(0), 0u);
  Start(Master());
  Run(milliseconds(500));
  Crash();
  network_.RemoveAllFaults();
}

TEST_F(StandbyTest, Topic_DeletedAtTheMaster_SlaveDeletesQueuesAndOffsets) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 10; }));
  ASSERT_EQ(DeleteTopicAt(kMaster, "T").code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) <= 0; }));
  EXPECT_TRUE(Eventually([&] { return !OffsetAtSlave().has_value(); }));
  EXPECT_TRUE(Logged("deleted the queues of a topic that the master deleted"));
  // The deletion survives a restart.
  StopSlave();
  StartSlave();
  Run(seconds(2));
  EXPECT_LE(MaxOffsetAt(kSlave, 0), 0);
}

TEST_F(StandbyTest, Topic_DeletedAndRecreatedQuickly_SlaveHasOnlyNewMessages) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  SendTo(0, 10);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 10; }));
  // Ten rounds with different delays, so that the slave's table sync falls before, between and after the two
  // requests.
  for (int round = 0; round < 10; ++round) {
    ASSERT_EQ(DeleteTopicAt(kMaster, "T").code, ResponseCode::kSuccess);
    Run(milliseconds(round * 170));
    ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
    SendTo(0, 3 + round);
    Run(milliseconds(700));
    ASSERT_EQ(MaxOffsetAt(kMaster, 0), 3 + round);
    EXPECT_EQ(MaxOffsetAt(kSlave, 0), 3 + round) << round;
  }
  Run(seconds(12));
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 12);
}

TEST_F(StandbyTest, Topic_RecreatedBetweenTwoCopies_SlaveDropsOnlyTheOldMessages) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  SendTo(1, 10);
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 1) == 10; }));
  StopSlave();
  ASSERT_EQ(DeleteTopicAt(kMaster, "T").code, ResponseCode::kSuccess);
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  SendTo(1, 2);
  StartSlave();
  EXPECT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) <= 0 && MaxOffsetAt(kSlave, 1) == 2; }));
  SendTo(0, 1);
  Run(seconds(12));
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 1);
  EXPECT_EQ(MaxOffsetAt(kSlave, 1), 2);
}

TEST_F(StandbyTest, LightQueue_DeletedAtTheMaster_IsDeletedOnTheSlave) {
  BrokerOptions master = Master();
  BrokerOptions slave = Slave();
  for (BrokerOptions* options : {&master, &slave})
    options->enable_lmq = options->enable_multi_dispatch = true;
  Start(master);
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  SendTo(0, 1);
  ASSERT_EQ(Send({.properties = "INNER_MULTI_DISPATCH\1%LMQ%a\2"}).code, ResponseCode::kSuccess);
  StartSlave(slave);
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0, "%LMQ%a") == 1; }));
  ASSERT_EQ(DeleteTopicAt(kMaster, "%LMQ%a").code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0, "%LMQ%a") <= 0; }));
}

TEST_F(StandbyTest, Topic_PurgedAtTheMaster_IsEmptyOnTheSlave) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 10; }));
  proto::DeleteTopicRequestHeader header;
  header.topic = "T";
  ASSERT_EQ(caller_->Call(RequestCode::kPurgeTopic, header).code, ResponseCode::kSuccess);
  SendTo(0, 1);
  const auto begin = [&] {
    proto::GetMinOffsetRequestHeader min;
    min.topic = "T";
    const auto reply = CallSlave(RequestCode::kGetMinOffset, min);
    const auto decoded = proto::DecodeHeader<proto::GetMinOffsetResponseHeader>(reply);
    return decoded.ok() ? decoded->offset : -1;
  };
  EXPECT_TRUE(Eventually([&] { return begin() == 10; }));
  EXPECT_EQ(OffsetAtSlave(), 3) << "the consumer finds the gap from its old offset";
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 11);
}

TEST_F(StandbyTest, Topic_DeletedBeforeTheSlaveCopiesIt_IsDeletedOnTheSlave) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  ASSERT_EQ(CreateTopic("Other").code, ResponseCode::kSuccess);
  SendTo(0, 10);
  ASSERT_EQ(DeleteTopicAt(kMaster, "T").code, ResponseCode::kSuccess);
  // An empty slave copies the whole log, including messages of topics that were deleted long ago.
  StartSlave();
  for (int i = 0; i < 5; ++i) ASSERT_EQ(Send({.topic = "Other"}).code, ResponseCode::kSuccess);
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0, "Other") == 5; }));
  EXPECT_TRUE(Eventually([&] { return Logged("deleted the queues of a topic that the master deleted"); }));
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  SendTo(0, 2);
  EXPECT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 2; }));
}

TEST_F(StandbyTest, Topic_DeletionSentToTheSlave_MastersTableWins) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  SendTo(0, 4);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 4; }));
  // No effect, because the master still has the topic.
  EXPECT_EQ(DeleteTopicAt(kSlave, "T").code, ResponseCode::kSuccess);
  Run(seconds(8));
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 4);
  // mqadmin sends the deletion to both brokers, which makes the slave sync immediately.
  ASSERT_EQ(DeleteTopicAt(kMaster, "T").code, ResponseCode::kSuccess);
  ASSERT_EQ(DeleteTopicAt(kSlave, "T").code, ResponseCode::kSuccess);
  Run(milliseconds(500));
  EXPECT_LE(MaxOffsetAt(kSlave, 0), 0);
  // Deletion fails without a master.
  Crash();
  ASSERT_TRUE(Eventually([&] { return RouteOf("SELF_TEST_TOPIC").size() == 1; }));
  Run(seconds(3));
  const auto rejected = DeleteTopicAt(kSlave, "T");
  EXPECT_EQ(rejected.code, ResponseCode::kSystemError);
  EXPECT_NE(rejected.remark.find("no master is alive"), std::string::npos) << rejected.remark;
}

TEST_F(StandbyTest, ActingMaster_MasterIsDown_RunsServicesUntilItReturns) {
  BrokerOptions master = Master();
  BrokerOptions slave = Slave();
  master.enable_slave_acting_master = slave.enable_slave_acting_master = true;
  Start(master);
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  StartSlave(slave);
  ASSERT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  Run(seconds(6));
  EXPECT_FALSE(Logged("is the acting master"));
  const auto active = [&](const Endpoint& at) {
    proto::Command request;
    request.code = RequestCode::kGetBrokerRuntimeInfo;
    const Bytes body = caller_->CallAt(at, std::move(request)).JoinedBody();
    const auto info = proto::DecodeBody<proto::KVTable>(body.view());
    return info.ok() ? info->table.at("brokerActive") : info.status().ToString();
  };
  EXPECT_EQ(active(kMaster), "true");
  EXPECT_EQ(active(kSlave), "false");
  Crash();
  EXPECT_TRUE(Eventually([&] { return Logged("the master is down; this slave is the acting master"); }));
  EXPECT_TRUE(Eventually([&] { return active(kSlave) == "true"; }));
  // The route lists the slave under the master's id for consumers, but not for producers.
  EXPECT_EQ(RouteOf("T").at(0), kSlave.ToString());
  Start(master);
  EXPECT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  EXPECT_EQ(RouteOf("T").at(0), (Endpoint{kBrokerIp, kBrokerPort}.ToString()));
  EXPECT_TRUE(Eventually([&] { return active(kSlave) == "false" && active(kMaster) == "true"; }));
}

TEST_F(StandbyTest, ActingMaster_MasterIsUnregisteredButAlive_DoesNotTakeOver) {
  BrokerOptions master = Master();
  BrokerOptions slave = Slave();
  master.enable_slave_acting_master = slave.enable_slave_acting_master = true;
  // The NameServer loses the master's registration but keeps the slave's.
  Start(master);
  StartSlave(slave);
  ASSERT_TRUE(Eventually([&] { return RouteOf("SELF_TEST_TOPIC").size() == 2; }));
  Run(seconds(2));
  proto::UnRegisterBrokerRequestHeader unregister;
  unregister.broker_name = "b0";
  unregister.broker_addr = Endpoint{kBrokerIp, kBrokerPort}.ToString();
  unregister.cluster_name = "DefaultCluster";
  unregister.broker_id = 0;
  caller_->CallAt({kNamesrvIp, 9876}, proto::MakeRequest(RequestCode::kUnregisterBroker, unregister));
  Run(seconds(5));
  EXPECT_FALSE(Logged("is the acting master"));
}

TEST(PullAdviceTest, FarBehind_SlaveReadEnabled_SuggestsTheGroupsSlave) {
  BrokerOptions options;
  const ReplicaView group;
  PullProgress far{.found = true,
                   .bytes_behind = 101,
                   .bytes_behind_max = 100,
                   .default_broker = 0,
                   .broker_when_slow = 2};
  EXPECT_EQ(AdvisePull(options, group, far).broker, 0);
  options.slave_read_enable = true;
  EXPECT_EQ(AdvisePull(options, group, far).broker, 2);
  far.bytes_behind = 100;
  EXPECT_EQ(AdvisePull(options, group, far).broker, 0);
  far.default_broker = 3;
  EXPECT_EQ(AdvisePull(options, group, far).broker, 3);
  // A slave redirects a consumer that is not far behind to the master, immediately if it has no messages.
  options.broker_id = 2;
  PullAdvice advice = AdvisePull(options, group, {.found = false, .bytes_behind = 0});
  EXPECT_EQ(advice.broker, 0);
  EXPECT_TRUE(advice.redirect_now);
  EXPECT_FALSE(AdvisePull(options, group, {.found = true, .bytes_behind = 0}).redirect_now);
  ReplicaView masterless;
  masterless.min_id = 2;
  EXPECT_FALSE(AdvisePull(options, masterless, {.found = false}).redirect_now);
}

}  // namespace
}  // namespace orbitmq::broker
