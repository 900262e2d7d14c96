// SPDX-License-Identifier: Apache-2.0
// Role changes at run time: planned switchovers, promotion after a crash, and changes that must be rejected.
#include <algorithm>

#include "remoting/protocol/bodies/messages/transaction_bodies.h"
#include "test/broker/failover/role_change_fixture.h"
#include "test/broker/transaction/half_message.h"

namespace orbitmq::broker {
namespace {

TEST_F(RoleChangeTest, Switch_PreservesQueuesOffsetsAndRoutes) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_NO_FATAL_FAILURE(SwitchToSlave());
  EXPECT_TRUE(Eventually([&] {
    const auto route = RouteOf("T");
    return route.size() == 2 && route.at(0) == kSlave.ToString() && route.at(1) == kMaster.ToString();
  }));
  EXPECT_TRUE(HaStatusAt(kSlave).master);
  EXPECT_FALSE(HaStatusAt(kMaster).master);
  // Queue offsets continue without a gap, and the old master replicates from the new one.
  ASSERT_EQ(SendAt(kSlave), ResponseCode::kSuccess);
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 11);
  EXPECT_TRUE(Eventually([&] { return MaxOffsetAt(kMaster, 0) == 11; }));
  ASSERT_EQ(CallSlave(CommitRequest(9)).code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return CommittedOffset("T") == 9; }));
  // Switch back.
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kMaster); }));
  ASSERT_EQ(UpdateConfig(kSlave, kBecomeSlave).code, ResponseCode::kSuccess);
  ASSERT_TRUE(
      Eventually([&] { return UpdateConfig(kMaster, kBecomeMaster).code == ResponseCode::kSuccess; }));
  ASSERT_EQ(SendAt(kMaster), ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 12; }));
  EXPECT_EQ(CommittedOffset("T"), 9);
  EXPECT_FALSE(Logged("truncating it to the last common record"));
}

TEST_F(RoleChangeTest, Switch_LastMomentChanges_ReachTheNewMaster) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  Run(seconds(6));  // The slave has just finished a periodic table sync.
  ASSERT_EQ(CreateTopic("Last").code, ResponseCode::kSuccess);
  ASSERT_EQ(CommitOffset("T", 8).code, ResponseCode::kSuccess);
  ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
  ASSERT_TRUE(PromoteSlave());
  EXPECT_EQ(OffsetAtSlave(), 8);
  EXPECT_EQ(SendAt(kSlave, {.topic = "Last", .default_topic = "none"}), ResponseCode::kSuccess);
}

// The message is stored, and flushed under SYNC_FLUSH. Only its replication is unconfirmed.
TEST_F(RoleChangeTest, Demote_SendWaitingForTheSlave_HasAnUnknownOutcome) {
  for (const auto flush : {store::FlushMode::kSync, store::FlushMode::kAsync}) {
    BrokerOptions options = Master();
    options.broker_role = BrokerRole::kSyncMaster;
    options.in_sync_replicas = 2;
    options.flush_disk_type = flush;
    options.slave_timeout = seconds(60);
    Start(options);
    StartSlave();
    ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
    ASSERT_TRUE(Eventually([&] { return Send().code == ResponseCode::kSuccess; }));
    network_.Block(kSlaveIp, kBrokerIp);
    const auto waiting = caller_->CallAsync(SendRequest({.body = "open"}), seconds(10));
    Run(milliseconds(300));
    ASSERT_FALSE(waiting->has_value());
    ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
    ASSERT_TRUE(waiting->has_value());
    EXPECT_EQ((*waiting)->code, ResponseCode::kSystemError) << (*waiting)->remark;
    EXPECT_EQ(BodiesAt(kMaster, "T").back(), "open");
    network_.RemoveAllFaults();
    StopSlave();
    Stop();
  }
}

TEST_F(RoleChangeTest, Switch_DelayedMessages_AreDeliveredOnce) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  StartSlave();
  for (int i = 0; i < 20; ++i) {
    SendArguments delayed;
    delayed.properties = StrCat("DELAY\x01", 1 + i % 2, "\x02");
    ASSERT_EQ(Send(delayed).code, ResponseCode::kSuccess);
    Run(milliseconds(200));
  }
  ASSERT_NO_FATAL_FAILURE(SwitchToSlave());
  Run(seconds(12));
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 20);
}

// Found by seed 2512 of the master services model test.
TEST_F(RoleChangeTest, Switch_ClockWasSetBackInAnEarlierTerm_ADelayedMessageIsNotEarly) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  StartSlave();
  ASSERT_EQ(SendAt(kMaster, Delayed(1)), ResponseCode::kSuccess);
  slave_host_.skew = broker_host_.skew -= std::chrono::hours(24);
  Run(seconds(25));
  ASSERT_NO_FATAL_FAILURE(SwitchToSlave());
  ASSERT_EQ(MaxOffsetAt(kSlave, 0), 1);
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kMaster); }));
  ASSERT_EQ(SendAt(kSlave, Delayed(1)), ResponseCode::kSuccess);
  slave_host_.skew = broker_host_.skew -= std::chrono::hours(1);
  ASSERT_EQ(UpdateConfig(kSlave, "brokerRole=SLAVE\nbrokerId=1\n").code, ResponseCode::kSuccess);
  ASSERT_EQ(UpdateConfig(kMaster, "brokerRole=ASYNC_MASTER\nbrokerId=0\n").code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  EXPECT_EQ(MaxOffsetAt(kMaster, 0), 1);
  Run(seconds(2));
  EXPECT_EQ(MaxOffsetAt(kMaster, 0), 2);
}

TEST_F(RoleChangeTest, Promote_SlaveIsFarBehind_DelayedMessageIsNotSkipped) {
  ASSERT_NO_FATAL_FAILURE(StartSlaveLaggingBehindDelayedDelivery());
  Crash();
  ASSERT_TRUE(PromoteSlave());
  Run(seconds(15));
  EXPECT_EQ(BodiesAt(kSlave, "T"), (std::vector<std::string>{"delayed"}));
}

TEST_F(RoleChangeTest, Promote_OldMasterIsFarAhead_DelayedMessageIsNotSkipped) {
  ASSERT_NO_FATAL_FAILURE(StartSlaveLaggingBehindDelayedDelivery());
  ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
  ASSERT_TRUE(PromoteSlave());
  Run(seconds(15));
  EXPECT_EQ(BodiesAt(kSlave, "T"), (std::vector<std::string>{"delayed"}));
}

TEST_F(RoleChangeTest, Promote_DeliveryWasReplicated_DelayedMessageIsNotDuplicated) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  ASSERT_EQ(SendAt(kMaster, Delayed(3)), ResponseCode::kSuccess);
  // Due after 10 s, visible in the delay offsets within another 10 s; the slave syncs every 5 s.
  Run(seconds(30));
  ASSERT_EQ(DelayOffsetAt(kSlave, 3), 1);
  Crash();
  ASSERT_TRUE(PromoteSlave());
  Run(seconds(15));
  EXPECT_EQ(BodiesAt(kSlave, "T"), (std::vector<std::string>{"delayed"}));
}

// The slave applies a fetched set of delay offsets once its log catches up with that set, even if newer sets
// arrive meanwhile.
TEST_F(RoleChangeTest, Slave_IsAlwaysBehind_DelayOffsetsStillAdvance) {
  BrokerOptions master = Master();
  master.ha_flow_control_enable = true;
  master.max_ha_transfer_byte_in_second = 65'536;
  Start(master);
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  const std::string filler(20'000, 'x');
  for (int second = 0; second < 60; ++second) {
    ASSERT_EQ(SendAt(kMaster, Delayed(1)), ResponseCode::kSuccess);
    for (int i = 0; i < 10; ++i) {
      ASSERT_EQ(SendAt(kMaster, {.topic = "Other", .body = filler}), ResponseCode::kSuccess);
    }
    Run(seconds(1));
  }
  EXPECT_GT(MaxOffsetAt(kMaster, 0), MaxOffsetAt(kSlave, 0) + 5) << "the slave should be behind";
  EXPECT_GT(DelayOffsetAt(kSlave, 1), 10);
  EXPECT_LE(DelayOffsetAt(kSlave, 1), MaxOffsetAt(kSlave, 0));
}

TEST_F(RoleChangeTest, Promote_MasterIsAlive_IsRejectedAndNothingChanges) {
  Start(Master());
  ASSERT_TRUE(Eventually([&] { return Send().code == ResponseCode::kSuccess; }));
  StartSlaveWithFile("brokerRole=SLAVE\nbrokerId=1\n");
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  const auto rejected = UpdateConfig(kSlave, kBecomeMaster);
  EXPECT_EQ(rejected.code, ResponseCode::kSystemError);
  EXPECT_NE(rejected.remark.find("this slave's master is alive"), std::string::npos) << rejected.remark;
  EXPECT_EQ(proto::ReasonOf(rejected), orbitmq::Reason::kMasterAlive);
  EXPECT_NE(rejected.remark.find("mqadmin switchMaster"), std::string::npos) << rejected.remark;
  EXPECT_FALSE(HaStatusAt(kSlave).master);
  EXPECT_EQ(SlaveConfigFile(), "brokerRole=SLAVE\nbrokerId=1\n");
  // A role change without the required brokerId is also rejected.
  const auto incomplete = UpdateConfig(kMaster, "brokerRole=SLAVE\n");
  EXPECT_NE(incomplete.code, ResponseCode::kSuccess);
  EXPECT_NE(incomplete.remark.find("brokerId"), std::string::npos) << incomplete.remark;
  EXPECT_TRUE(HaStatusAt(kMaster).master);
}

// The master is alive, but the slave cannot reach its replication port.
TEST_F(RoleChangeTest, Promote_MasterIsAliveButDisconnected_RollsBackAndReconnects) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  network_.Reject({kBrokerIp, static_cast<uint16_t>(kMaster.port + 1)});
  network_.Block(kBrokerIp, kSlaveIp);
  ASSERT_TRUE(Eventually([&] { return !IsReplicating(kSlave); }));
  // Requests reach the master again; replication does not.
  network_.Unblock(kBrokerIp, kSlaveIp);
  Run(seconds(5));
  ASSERT_FALSE(IsReplicating(kSlave));
  const proto::Command rejected = UpdateConfig(kSlave, kBecomeMaster);
  EXPECT_EQ(rejected.code, ResponseCode::kSystemError);
  EXPECT_NE(rejected.remark.find("this slave has lost its connection"), std::string::npos) << rejected.remark;
  network_.RemoveAllFaults();
  EXPECT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  EXPECT_EQ(SendAt(kSlave), ResponseCode::kSystemBusy);
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 11; }));
  EXPECT_EQ(RouteOf("T").at(0), kMaster.ToString());
}

// The master's connections stay open, but it sends nothing.
TEST_F(RoleChangeTest, Promote_MasterHangs_SlaveBecomesMasterWithinSeconds) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave) && MaxOffsetAt(kSlave, 0) == 10; }));
  network_.Block(kBrokerIp, kSlaveIp);
  const MonoTime hung = scheduler_.now();
  ASSERT_TRUE(PromoteSlave());
  EXPECT_LT(scheduler_.now() - hung, seconds(10));
  ASSERT_EQ(SendAt(kSlave), ResponseCode::kSuccess);
}

// Each promotion attempt probes the idle master, which responds every time.
TEST_F(RoleChangeTest, Promote_MasterIsIdle_IsRejected) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  for (int i = 0; i < 7; ++i) {
    Run(milliseconds(1300));
    const auto rejected = UpdateConfig(kSlave, kBecomeMaster);
    ASSERT_NE(rejected.remark.find("this slave's master is alive"), std::string::npos) << rejected.remark;
  }
  EXPECT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  EXPECT_FALSE(HaStatusAt(kSlave).master);
}

TEST_F(RoleChangeTest, Promote_MasterIsDown_SlaveServesAndUpdatesItsConfigFile) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  StopSlave();
  StartSlaveWithFile("# kept\nbrokerRole=SLAVE\nbrokerId=1\n");
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 10; }));
  Crash();
  ASSERT_TRUE(PromoteSlave());
  EXPECT_EQ(SlaveConfigFile(), "# kept\nbrokerRole=ASYNC_MASTER\nbrokerId=0\n");
  ASSERT_EQ(SendAt(kSlave), ResponseCode::kSuccess);
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 11);
  EXPECT_EQ(OffsetAtSlave(), 3);
}

TEST_F(RoleChangeTest, Promote_MasterIsDown_JustCreatedTopicIsKnown) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  Run(seconds(6));  // The slave has just finished a periodic table sync.
  ASSERT_EQ(CreateTopic("Last", 1).code, ResponseCode::kSuccess);
  ASSERT_EQ(Send({.topic = "Last"}).code, ResponseCode::kSuccess);
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0, "Last") == 1; }));
  Run(milliseconds(500));
  Crash();
  ASSERT_TRUE(PromoteSlave());
  // The topic keeps its one queue instead of being re-created from the default topic.
  EXPECT_EQ(SendAt(kSlave, {.topic = "Last", .queue_id = 3}), ResponseCode::kInvalidParameter);
  EXPECT_EQ(SendAt(kSlave, {.topic = "Last", .default_topic = "none"}), ResponseCode::kSuccess);
  EXPECT_EQ(MaxOffsetAt(kSlave, 0, "Last"), 2);
}

TEST_F(RoleChangeTest, Slave_ManyUnknownTopics_TableSyncsAreCoalesced) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  Run(seconds(6));
  const auto table_copies = [this] {
    return std::count_if(log_.lines().begin(), log_.lines().end(), [](const std::string& line) {
      return line.find("copied a table from the master") != std::string::npos;
    });
  };
  const auto before = table_copies();
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(CreateTopic(StrCat("Many", i), 1).code, ResponseCode::kSuccess);
    ASSERT_EQ(Send({.topic = StrCat("Many", i)}).code, ResponseCode::kSuccess);
  }
  Run(seconds(1));
  EXPECT_EQ(MaxOffsetAt(kSlave, 0, "Many99"), 1);
  EXPECT_GT(table_copies(), before);
  EXPECT_LE(table_copies(), before + 10);
}

// An operator promoted the slave while the master was down, and the old master is still configured as a
// master.
TEST_F(RoleChangeTest, OldMasterReturns_NewMasterExists_RejectsRequestsUntilDemoted) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave) && MaxOffsetAt(kSlave, 0) == 10; }));
  // Store a message that the slave does not receive.
  network_.Block(kBrokerIp, kSlaveIp);
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(milliseconds(50));
  Crash();
  network_.RemoveAllFaults();
  ASSERT_TRUE(PromoteSlave());
  for (int i = 0; i < 3; ++i) ASSERT_EQ(SendAt(kSlave, {.body = "newer"}), ResponseCode::kSuccess);
  Start(Master());
  ASSERT_TRUE(Eventually([&] { return Logged("this replica group has another master; rejecting"); }));
  EXPECT_EQ(Send().code, ResponseCode::kServiceNotAvailable);
  PullArguments pull;
  EXPECT_EQ(Pull(pull).code, ResponseCode::kServiceNotAvailable);
  ASSERT_EQ(CreateTopic("Changed").code, ResponseCode::kSuccess);  // Would normally trigger a registration.
  Run(seconds(12));
  EXPECT_EQ(RouteOf("T").at(0), kSlave.ToString());
  const auto rejected = UpdateConfig(kMaster, "brokerRole=SYNC_MASTER\n");
  EXPECT_NE(rejected.remark.find("can only become a slave"), std::string::npos) << rejected.remark;
  ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kMaster); }));
  EXPECT_TRUE(Eventually([&] { return MaxOffsetAt(kMaster, 0) == 13; }));
  EXPECT_TRUE(Logged("truncating it to the last common record"));
  EXPECT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
}

// Otherwise it would skip the new master's delayed messages if it were promoted before its first table sync.
TEST_F(RoleChangeTest, OldMasterTruncatesItsLog_LowersItsDelayOffsets) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave) && MaxOffsetAt(kSlave, 0) == 10; }));
  network_.Block(kBrokerIp, kSlaveIp);
  ASSERT_EQ(SendAt(kMaster, Delayed(3)), ResponseCode::kSuccess);
  ASSERT_TRUE(Eventually([&] { return DelayOffsetAt(kMaster, 3) == 1; }));
  Run(seconds(11));  // Until the offset is saved.
  Crash();
  network_.RemoveAllFaults();
  ASSERT_TRUE(PromoteSlave());
  for (int i = 0; i < 5; ++i) ASSERT_EQ(SendAt(kSlave, Delayed(3)), ResponseCode::kSuccess);
  network_.Reject(kSlave);  // Prevents table syncs, but not replication.
  BrokerOptions demoted = Slave();
  demoted.broker_ip1 = kBrokerIp;
  Start(demoted);
  ASSERT_TRUE(Eventually([&] { return Logged("truncating it to the last common record"); }));
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kMaster, 2, "SCHEDULE_TOPIC_XXXX") == 5; }));
  Crash();
  Start(demoted);
  EXPECT_EQ(DelayOffsetAt(kMaster, 3), 0);
}

TEST_F(RoleChangeTest, OldMasterReturns_OtherMasterStops_ResumesServing) {
  Start(Master());
  ASSERT_TRUE(Eventually([&] { return Send().code == ResponseCode::kSuccess; }));
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  Crash();
  ASSERT_TRUE(PromoteSlave());
  Start(Master());
  ASSERT_TRUE(Eventually([&] { return Logged("this replica group has another master; rejecting"); }));
  StopSlave();
  EXPECT_TRUE(Eventually([&] { return Send().code == ResponseCode::kSuccess; }));
  EXPECT_TRUE(Eventually([&] { return RouteOf("T").size() == 1 && RouteOf("T").begin()->first == 0; }));
}

TEST_F(RoleChangeTest, Handover_ConsumersWithStaleRoutes_KeepReading) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  const auto waiting =
      caller_->CallAsync(PullRequest({.offset = 10, .wait = seconds(15)}), seconds(30), kMaster);
  ASSERT_NO_FATAL_FAILURE(SwitchToSlave());
  EXPECT_TRUE(Eventually([&] { return waiting->has_value(); }));
  // Pulls succeed for a while, even though slaveReadEnable is false and the group has a master.
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kMaster); }));
  Run(seconds(3));
  EXPECT_EQ(MessagesAt(kMaster, "T").size(), 10u);
  Run(seconds(70));
  EXPECT_EQ(Pull({}).code, ResponseCode::kSystemBusy);
}

// Producers refresh routes only every 30 s. Until then, their sends are delayed but do not fail.
TEST_F(RoleChangeTest, Handover_SendsToTheOldMaster_AreForwarded) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
  std::vector<std::shared_ptr<std::optional<proto::Command>>> responses;
  for (int i = 0; i < 20; ++i) {
    responses.push_back(caller_->CallAsync(SendRequest({}), seconds(5), kMaster));
    Run(milliseconds(40));
  }
  EXPECT_FALSE(responses.front()->has_value()) << "the group has no master yet";
  ASSERT_TRUE(PromoteSlave());
  Run(seconds(2));
  for (const auto& response : responses) {
    ASSERT_TRUE(response->has_value());
    EXPECT_EQ((*response)->code, ResponseCode::kSuccess) << (*response)->remark;
  }
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 30);
  // Sends are now forwarded immediately, and so are send-backs.
  EXPECT_EQ(SendAt(kMaster), ResponseCode::kSuccess);
  const auto stored = MessagesAt(kSlave, "T");
  ASSERT_FALSE(stored.empty());
  EXPECT_EQ(SendBack(stored[0].log_offset, 1).code, ResponseCode::kSuccess);
  // Forwarding stops after a grace period.
  Run(seconds(70));
  EXPECT_EQ(SendAt(kMaster), ResponseCode::kSystemBusy);
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 31);
}

TEST_F(RoleChangeTest, Handover_NewMasterNeedsTwoCopies_SendsWaitForTheOldMasterToFollow) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
  std::vector<std::shared_ptr<std::optional<proto::Command>>> responses;
  for (int i = 0; i < 20; ++i) {
    responses.push_back(caller_->CallAsync(SendRequest({}), seconds(5), kMaster));
    Run(milliseconds(1));
  }
  ASSERT_TRUE(Eventually(
      [&] { return UpdateConfig(kSlave, "brokerRole=SYNC_MASTER\n").code == ResponseCode::kSuccess; }));
  Run(seconds(3));
  for (const auto& response : responses) {
    ASSERT_TRUE(response->has_value());
    EXPECT_EQ((*response)->code, ResponseCode::kSuccess) << (*response)->remark;
  }
  EXPECT_EQ(MaxOffsetAt(kMaster, 0), 30);
}

TEST_F(RoleChangeTest, Handover_NoMaster_SendsAreRejectedBeforeTheClientTimeout) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
  const auto response = caller_->CallAsync(SendRequest({}), seconds(5), kMaster);
  Run(milliseconds(2900));  // Producers time out after 3 s.
  ASSERT_TRUE(response->has_value());
  EXPECT_EQ((*response)->code, ResponseCode::kSystemBusy);
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 10);
}

TEST_F(RoleChangeTest, SyncMaster_ReplicaRequirementsChangeAtRunTime) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  // No slave is connected.
  ASSERT_EQ(UpdateConfig(kMaster, "brokerRole=SYNC_MASTER\n").code, ResponseCode::kSuccess);
  EXPECT_EQ(Send().code, ResponseCode::kSuccess) << "the group has never had a slave";
  ASSERT_EQ(UpdateConfig(kMaster, "inSyncReplicas=1\n").code, ResponseCode::kSuccess);
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
  ASSERT_EQ(UpdateConfig(kMaster, "inSyncReplicas=2\n").code, ResponseCode::kSuccess);
  EXPECT_TRUE(Send().remark.ends_with("lower inSyncReplicas"));
  ASSERT_EQ(UpdateConfig(kMaster, "minInSyncReplicas=2\n").code, ResponseCode::kSuccess);
  EXPECT_TRUE(Send().remark.ends_with("lower minInSyncReplicas"));
  ASSERT_EQ(UpdateConfig(kMaster, "minInSyncReplicas=1\nbrokerRole=ASYNC_MASTER\n").code,
            ResponseCode::kSuccess);
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
  const auto impossible =
      UpdateConfig(kMaster, "brokerRole=SYNC_MASTER\ntotalReplicas=2\ninSyncReplicas=3\n");
  EXPECT_NE(impossible.code, ResponseCode::kSuccess);
  EXPECT_NE(impossible.remark.find("inSyncReplicas"), std::string::npos) << impossible.remark;
}

TEST_F(RoleChangeTest, Stop_DuringARoleChange_ShutsDownCleanly) {
  ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
  for (const int64_t after : {0, 1, 2, 5, 20, 100}) {
    proto::Command request;
    request.code = RequestCode::kUpdateBrokerConfig;
    request.body.emplace_back(std::string(kBecomeSlave));
    const auto response = caller_->CallAsync(std::move(request), seconds(20), kMaster);
    Run(milliseconds(after));
    Stop();
    Start(Master());
    ASSERT_TRUE(Eventually([&] { return Send().code == ResponseCode::kSuccess; })) << after;
  }
}

TEST_F(RoleChangeTest, OpenTransactions_ContinueOnTheNewMaster) {
  Start(Master());
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  StartSlaveWithFile("");
  const auto producer = NewCaller("producer", "10.0.0.7");
  const auto checks = producer->RecordRequests(RequestCode::kCheckTransactionState, std::nullopt);
  ASSERT_EQ(producer->CallAt(kMaster, ProducerHeartbeat()).code, ResponseCode::kSuccess);
  const HalfMessage open = HalfMessageOf("open", Send(HalfArguments("open")));
  const HalfMessage ended = HalfMessageOf("ended", Send(HalfArguments("ended")));
  Run(seconds(7));
  ASSERT_EQ(checks->size(), 2u);
  ASSERT_EQ(caller_->Call(RequestCode::kEndTransaction, EndHeader(ended, kCommit)).code,
            ResponseCode::kSuccess);
  ASSERT_NO_FATAL_FAILURE(SwitchToSlave());
  const auto list =
      BodyOf<proto::OpenTransactionList>(CallSlaveWithoutHeader(RequestCode::kGetOpenTransactions));
  ASSERT_EQ(list.count, 1);
  EXPECT_EQ(list.transactions[0].msg_id, "open");
  EXPECT_EQ(list.transactions[0].check_count, 0) << "the switch interrupted the old master's check";
  // The producer has not learned of the new master yet.
  const auto end = proto::MakeRequest(RequestCode::kEndTransaction, EndHeader(open, kCommit));
  EXPECT_EQ(caller_->CallAt(kMaster, end).code, ResponseCode::kSlaveNotAvailable);
  EXPECT_EQ(CallSlave(end).code, ResponseCode::kSuccess);
  Run(seconds(60));
  EXPECT_EQ(BodiesAt(kSlave, "T"), (std::vector<std::string>{"ended", "open"}));
}

}  // namespace
}  // namespace orbitmq::broker
