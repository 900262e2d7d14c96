// SPDX-License-Identifier: Apache-2.0
// Controller-mode scenarios that random fault injection does not produce, mainly operator mistakes.
#include <algorithm>
#include <string>

#include "common/env/file_system.h"
#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

proto::Command PlainSend() {
  sim::SentMessage message;
  message.body_bytes = 100;
  return sim::NumberedSend(1, "T", message);
}

TEST_F(ControllerModeTest, Send_AtASlave_IsForwarded) { EXPECT_EQ(Send(At(Slave().broker_address), 3), 3); }

TEST_F(ControllerModeTest, Send_ThatWasForwardedOnce_IsNotForwardedAgain) {
  proto::Command send = PlainSend();
  send.flag = proto::kFlagForwarded;
  EXPECT_EQ(Call(At(Slave().broker_address).address(), send).code, proto::ResponseCode::kSystemBusy);
  EXPECT_EQ(Call(Master().address(), send).code, 0);
}

TEST_F(ControllerModeTest, Commit_AtASlave_IsForwarded_ButCannotMoveTheOffsetBack) {
  Send(Master(), 5);
  Commit(3);
  const Endpoint slave = At(Slave().broker_address).address();
  EXPECT_EQ(CallForCode(slave, Code::kUpdateConsumerOffset,
                        proto::UpdateConsumerOffsetRequestHeader{"G", "T", 0, 4}),
            0);
  EXPECT_NE(CallForCode(slave, Code::kUpdateConsumerOffset,
                        proto::UpdateConsumerOffsetRequestHeader{"G", "T", 0, 2}),
            0);
  EXPECT_EQ(CommittedOffset(), 4);
}

TEST_F(ControllerModeTest, OneWayRequests_AtASlave_AreForwarded_ExceptOffsetCommits) {
  Send(Master(), 5);
  Commit(3);
  const Endpoint slave = At(Slave().broker_address).address();
  ASSERT_TRUE(probe_
                  .Oneway(slave, proto::MakeRequest(Code::kUpdateConsumerOffset,
                                                    proto::UpdateConsumerOffsetRequestHeader{"G", "T", 0, 4}))
                  .ok());
  ASSERT_TRUE(probe_.Oneway(slave, PlainSend()).ok());
  RunSeconds(1);
  EXPECT_EQ(CommittedOffset(), 3);
  EXPECT_EQ(QueueEnd(Master()), 6);
}

// The slave needs several syncs before it follows. A new master that gave up sooner would hand over forever.
TEST_F(ControllerModeTest, Failover_EverySyncTakesASecond_TheFirstSuccessorServesSends) {
  Send(Master(), 5);
  const auto epoch = GroupState().master_epoch;
  sim::BrokerNode& old = Master();
  for (auto& broker : brokers_) broker->host().disk.SlowSyncs(Millis(1000));
  Kill(old);
  RunSeconds(40);
  EXPECT_EQ(GroupState().master_epoch, epoch + 1);
  EXPECT_EQ(Send(Master(), 1), 1);
}

TEST_F(ControllerModeTest, Handover_SendsToOldMasterSucceed) {
  sim::BrokerNode& old = Master();
  const proto::ReplicaIdentity next = Slave();
  probe_.Call(at_controller_, ElectMasterRequest(next.broker_id), [](const Result<proto::Command>&) {});
  EXPECT_EQ(Send(old, 200), 200);
  EXPECT_EQ(GroupState().master_broker_id, next.broker_id);
}

TEST_F(ControllerModeTest, Master_DiskIsFull_HandsOver) {
  sim::BrokerNode& old = Master();
  // The topic must exist, or no send would reach the log.
  ASSERT_EQ(Send(old, 1), 1);
  old.host().disk.SetQuota(old.host().disk.UsedBytes());
  for (int second = 0; second < 20 && &Master() == &old; ++second) {
    Send(old, 100);
    RunSeconds(1);
  }
  EXPECT_NE(&Master(), &old);
  EXPECT_EQ(Send(Master(), 3), 3);
}

TEST_F(ControllerModeTest, Master_DiskIsSlow_HandsOver) {
  sim::BrokerNode& old = Master();
  Send(old, 1);
  old.host().disk.SlowSyncs(Millis(1000));
  Send(old, 10);
  RunSeconds(3);
  EXPECT_NE(&Master(), &old);
  EXPECT_EQ(Send(Master(), 3), 3);
}

TEST_F(ControllerModeTest, WallClocksJump_SendsSucceedAndInSyncSetIsUnchanged) {
  const proto::ReplicasInfo before = GroupState();
  for (const int hours : {5, -5}) {
    controller_.host().skew = std::chrono::hours(hours);
    Master().host().skew = std::chrono::hours(-hours);
    RunSeconds(3);
    EXPECT_EQ(Send(Master(), 3), 3);
  }
  EXPECT_EQ(GroupState().sync_state_set_epoch, before.sync_state_set_epoch);
}

TEST_F(ControllerModeTest, Offset_CommittedJustBeforeMasterCrash_SurvivesFailover) {
  Send(Master(), 5);
  Commit(4);
  Kill(Master());
  RunSeconds(2);
  EXPECT_EQ(CommittedOffset(), 4);
}

TEST_F(ControllerModeTest, Offset_OfADeletedGroup_StaysDeletedAfterFailover) {
  Send(Master(), 5);
  Commit(4);
  const proto::DeleteSubscriptionGroupRequestHeader deletion{"G", true};
  ASSERT_EQ(CallForCode(Master().address(), Code::kDeleteSubscriptiongroup, deletion), 0);
  ASSERT_EQ(Call(at_controller_, ElectMasterRequest(Slave().broker_id)).code, 0);
  RunSeconds(1);
  EXPECT_EQ(CommittedOffset(), 0);
}

TEST_F(ControllerModeTest, MasterAndControllerRestartEmpty_NoElectionUntilAnOperatorChooses) {
  sim::BrokerNode& old = Master();
  Send(old, 5);
  const int64_t end = LogEnd(old);
  const BrokerId complete = Slave().broker_id;
  RestoreDisk(controller_, backup_);
  RestoreDisk(old, backup_);
  old.Start();
  controller_.Start();
  RunSeconds(5);
  const proto::ReplicasInfo group = GroupState();
  ASSERT_FALSE(group.master_broker_id);
  for (const proto::ReplicaIdentity& replica : group.not_in_sync_replicas) {
    if (&At(replica.broker_address) != &old) continue;
    EXPECT_NE(Call(at_controller_, ElectMasterRequest(replica.broker_id)).code, 0)
        << "an empty replica must not be elected";
  }
  ASSERT_EQ(Call(at_controller_, ElectMasterRequest(complete)).code, 0);
  RunSeconds(3);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 3U);
  EXPECT_GE(LogEnd(old), end);
}

TEST_F(ControllerModeTest, MasterRestoredFromStaleBackup_SlavesKeepLogsUntilUncleanElection) {
  sim::BrokerNode& stale = Master();
  const proto::ReplicaIdentity complete = Slave();
  Send(stale, 5);
  backup_.CloneFrom(stale.host().disk);
  Send(stale, 20);
  const int64_t end = LogEnd(stale);
  RunSeconds(6);
  KillAll();
  RestoreDisk(stale, backup_);
  controller_.Start();
  stale.Start();
  RunSeconds(6);
  for (auto& broker : brokers_) broker->Start();
  RunSeconds(5);
  ASSERT_EQ(&Master(), &stale);
  EXPECT_GE(LogEnd(At(complete.broker_address)), end);
  EXPECT_EQ(Send(stale, 1), 0) << "the stale master has no in-sync slave";
  AllowUncleanElection();
  ASSERT_EQ(Call(at_controller_, ElectMasterRequest(complete.broker_id)).code, 0);
  RunSeconds(5);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 3U);
  EXPECT_GE(LogEnd(stale), end);
}

TEST_F(ControllerModeTest, UncleanElection_OldReplicasTruncateAcknowledgedMessages) {
  sim::BrokerNode& behind = At(Slave().broker_address);
  Send(Master(), 5);
  Kill(behind);
  ASSERT_EQ(Send(Master(), 5), 5);
  RunSeconds(6);
  AllowUncleanElection();
  for (auto& broker : brokers_) Kill(*broker);
  behind.Start();
  RunSeconds(5);
  for (auto& broker : brokers_) broker->Start();
  RunSeconds(5);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 3U);
}

TEST_F(ControllerModeTest, UncleanElection_FencesOffsetsAtTheNextMasterToo) {
  sim::BrokerNode& behind = At(Slave().broker_address);
  Send(Master(), 5);
  Pull(Master(), 0);
  Commit(5);
  Kill(behind);
  ASSERT_EQ(Send(Master(), 5), 5);
  RunSeconds(6);
  AllowUncleanElection();
  for (auto& broker : brokers_) Kill(*broker);
  behind.Start();
  RunSeconds(5);
  for (auto& broker : brokers_) broker->Start();
  RunSeconds(5);
  ASSERT_EQ(Send(behind, 10), 10);
  EXPECT_EQ(*Pull(behind, 10).ext.Find("nextBeginOffset"), "5");
  Kill(behind);
  RunSeconds(5);
  EXPECT_EQ(*Pull(Master(), 10).ext.Find("nextBeginOffset"), "5");
}

TEST_F(ControllerModeTest, UncleanElection_CrashBeforeTheFencesAreSaved_StillFences) {
  sim::BrokerNode& behind = At(Slave().broker_address);
  Send(Master(), 5);
  Pull(Master(), 0);
  Commit(5);
  Kill(behind);
  ASSERT_EQ(Send(Master(), 5), 5);
  AllowUncleanElection();
  for (auto& broker : brokers_) Kill(*broker);
  behind.Start();
  bool began_epoch = false;
  behind.host().disk.SetObserver([&](const sim::SimDisk::Operation& operation) {
    began_epoch |= operation.path.find("epochFileCheckpoint") != std::string::npos;
  });
  ASSERT_TRUE(
      world_.scheduler.RunUntil(world_.scheduler.now() + Millis(20'000), [&] { return began_epoch; }));
  behind.host().disk.SetObserver({});
  Kill(behind);
  behind.Start();
  RunSeconds(5);
  for (auto& broker : brokers_) broker->Start();
  RunSeconds(5);
  ASSERT_EQ(Send(behind, 10), 10);
  EXPECT_EQ(*Pull(behind, 10).ext.Find("nextBeginOffset"), "5");
}

TEST_F(ControllerModeTest, RestoredReplicas_RestartBeforeTheElection_StillFence) {
  Send(Master(), 5);
  Pull(Master(), 0);
  Commit(5);
  KillAll();
  for (auto& broker : brokers_) {
    sim::SimEnv tool(world_.scheduler, world_.network, broker->host(), world_.log);
    ASSERT_TRUE(tool.files().Remove(StrCat(sim::kBrokerRoot, "/orbitmq/boot")).ok());
  }
  for (auto& broker : brokers_) broker->Start();
  RunSeconds(2);
  KillAll();
  controller_.Start();
  for (auto& broker : brokers_) broker->Start();
  RunSeconds(10);
  ASSERT_EQ(Send(Master(), 10), 10);
  EXPECT_EQ(*Pull(Master(), 10).ext.Find("nextBeginOffset"), "5");
}

TEST_F(ControllerModeTest, ControllerRestoredFromBackup_StillUpdatesTheInSyncSet) {
  backup_.CloneFrom(controller_.host().disk);
  sim::BrokerNode& slave = At(Slave().broker_address);
  Kill(slave);
  RunSeconds(1);
  slave.Start();
  RunSeconds(3);
  RestoreDisk(controller_, backup_);
  controller_.Start();
  RunSeconds(3);
  Kill(slave);
  EXPECT_EQ(Send(Master(), 2), 2);
}

TEST_F(ControllerModeTest, ReplicaRemovedFromControllerReturns_RejoinsInSyncSet) {
  Kill(At(Slave().broker_address));
  RunSeconds(1);
  const proto::ReplicaIdentity last = Slave();
  Kill(At(last.broker_address));
  RunSeconds(1);
  const proto::CleanControllerBrokerDataRequestHeader clean{"sim", "b0", StrCat(last.broker_id)};
  ASSERT_EQ(CallForCode(at_controller_, Code::kCleanBrokerData, clean), 0);
  At(last.broker_address).Start();
  RunSeconds(4);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 2U);
}

TEST_F(ControllerModeTest, MasterFromAnotherControllerCluster_DoesNotOverwriteRoute) {
  Send(Master(), 1);
  sim::NamesrvNode other(world_, {"other", "10.0.0.2", {}});
  other.EnableController({"g", "n0-10.0.0.2:9878", "n0", "/controller"});
  other.Start();
  AddBroker(4, "10.0.0.2:9878").Start();
  RunSeconds(4);
  const auto cluster = Call(controller_.address(), net::BareRequest(Code::kGetBrokerClusterInfo));
  const std::string master = StrCat("0:\"", Master().address().ToString());
  EXPECT_NE(cluster.JoinedBody().view().find(master), std::string::npos);
  Kill(other);
}

TEST_F(ControllerModeTest, NewReplicaIsElected_ExpiredQueueKeepsItsOffset) {
  Send(Master(), 12);
  Commit(12);
  FillSegments();
  for (auto& broker : brokers_) DeleteOldSegments(*broker);
  sim::BrokerNode& fresh = AddBroker(4, "10.0.0.1:9878");
  fresh.Start();
  RunSeconds(3);
  ASSERT_EQ(Call(at_controller_, ElectMasterRequest(4)).code, 0);
  RunSeconds(1);
  EXPECT_EQ(QueueEnd(fresh), 12);
  EXPECT_EQ(CommittedOffset(), 12);
  // Restart it alone, so that it cannot fetch the queue offsets from another replica again.
  KillAll();
  controller_.Start();
  fresh.Start();
  RunSeconds(5);
  EXPECT_EQ(QueueEnd(fresh), 12);
  brokers_[0]->Start();
  RunSeconds(3);
  ASSERT_EQ(Send(fresh, 1), 1);
  EXPECT_EQ(QueueEnd(fresh), 13);
}

TEST_F(ControllerModeTest, NewReplicaCopiesOnlyTheLastSegment_RecoversQueueEndOffsets) {
  Send(Master(), 12);
  FillSegments();
  sim::BrokerNode& fresh =
      AddBroker(4, "10.0.0.1:9878", [](BrokerOptions& options) { options.sync_from_last_file = true; });
  fresh.Start();
  RunSeconds(3);
  EXPECT_EQ(QueueEnd(fresh), 12);
}

TEST_F(ControllerModeTest, EpochsRestartAtOne_DeletionsStillReachTheSlaves) {
  Send(Master(), 3);
  for (int i = 0; i < 3; ++i) {
    ASSERT_EQ(Call(at_controller_, ElectMasterRequest(Slave().broker_id)).code, 0);
    RunSeconds(2);
  }
  sim::BrokerNode& master = Master();
  KillAll();
  RestoreDisk(controller_, backup_);
  controller_.Start();
  for (auto& broker : brokers_) {
    sim::SimEnv env(world_.scheduler, world_.network, broker->host(), world_.log);
    for (const char* name : {"/epochFileCheckpoint", "/epochFileCheckpoint.bak", "/brokerIdentity"}) {
      (void)env.files().Remove(broker->options().store_path_root_dir + name);
    }
  }
  master.Start();
  RunSeconds(3);
  for (auto& broker : brokers_) broker->Start();
  RunSeconds(3);
  ASSERT_EQ(GroupState().master_epoch, 1);
  ASSERT_EQ(CallForCode(master.address(), Code::kDeleteTopicInBroker, proto::DeleteTopicRequestHeader{"T"}),
            0);
  RunSeconds(6);
  EXPECT_EQ(QueueEnd(At(Slave().broker_address)), 0);
}

TEST_F(ControllerModeTest, SlaveDeletedOldSegmentsEarly_TheOtherSlaveIsElected) {
  FillSegments();
  const proto::ReplicasInfo group = GroupState();
  ASSERT_EQ(group.master_broker_id, 1);
  // Use the slave with the smaller id, which would otherwise win the election.
  sim::BrokerNode& incomplete = At(group.in_sync_replicas[1].broker_address);
  incomplete.host().skew = std::chrono::hours(100);
  ASSERT_EQ(Call(incomplete.address(), net::BareRequest(Code::kDeleteExpiredCommitlog)).code, 0);
  RunSeconds(12);
  Kill(incomplete);
  incomplete.host().skew = Duration(0);
  incomplete.Start();
  RunSeconds(3);
  EXPECT_NE(GroupState().in_sync_replicas[1].reason.value_or("").find("lacks"), std::string::npos);
  Kill(Master());
  RunSeconds(1);
  EXPECT_EQ(GroupState().master_broker_id, 3);
}

TEST_F(ControllerModeTest, NewMasterHaPortUnreachable_HandsOver) {
  Send(Master(), 5);
  const proto::ReplicaIdentity closed = Slave();
  world_.network.Reject({At(closed.broker_address).host().ip, 10912});
  ASSERT_EQ(Call(at_controller_, ElectMasterRequest(closed.broker_id)).code, 0);
  RunSeconds(5);
  EXPECT_NE(GroupState().master_broker_id, closed.broker_id);
  EXPECT_EQ(Send(Master(), 3), 3);
}

TEST_F(ControllerModeTest, InvalidClientsOnTheReplicationPort_DoNotFloodTheLog) {
  const Endpoint port{Master().host().ip, 10912};
  for (int i = 0; i < 100; ++i) Call(port, net::BareRequest(Code::kGetBrokerConfig));
  const auto is_close_line = [](const std::string& line) {
    return line.find("closing a slave connection") != line.npos;
  };
  const auto count = std::ranges::count_if(world_.log.lines(), is_close_line);
  EXPECT_GT(count, 0);
  EXPECT_LE(count, 20);
}

TEST_F(ControllerModeTest, LogEndsBelowConfirmedOffset_ElectionWaitsForOtherReplicas) {
  sim::BrokerNode& truncated = Master();
  for (auto& broker : brokers_) Kill(*broker);
  {
    sim::SimEnv env(world_.scheduler, world_.network, truncated.host(), world_.log);
    const std::string path = truncated.options().store_path_root_dir + "/orbitmq/confirmed";
    ASSERT_TRUE(WriteFileAtomically(env.files(), path, "100000").ok());
  }
  truncated.Start();
  RunSeconds(5);
  EXPECT_NE(GroupState().reason.value_or("").find("Start the other replicas"), std::string::npos);
}

TEST_F(ControllerModeTest, ControllersAreAdded_BrokersFindThem) {
  const std::string peers = "n0-10.0.0.1:9878;n1-10.0.0.2:9878;n2-10.0.0.3:9878";
  sim::NamesrvNode second(world_, {"n1", "10.0.0.2", {}});
  sim::NamesrvNode third(world_, {"n2", "10.0.0.3", {}});
  sim::BrokerNode& old = Master();
  sim::BrokerNode& slave = At(Slave().broker_address);
  Kill(controller_);
  for (sim::NamesrvNode* node : {&controller_, &second, &third}) {
    node->EnableController({"g", peers, node->host().name, "/controller"});
    node->Start();
  }
  RunSeconds(8);
  Kill(controller_);
  Kill(old);
  RunSeconds(5);
  EXPECT_EQ(Send(slave, 3), 3);
  Kill(second);
  Kill(third);
}

class ControllerModeAsyncFlushTest : public ControllerModeTest {
 protected:
  ControllerModeAsyncFlushTest() : ControllerModeTest(store::FlushMode::kAsync) {}
};

TEST_F(ControllerModeAsyncFlushTest, ReplicaLosesPowerAndStartsFirst_ElectionWaitsForOtherReplicas) {
  sim::BrokerNode& power_lost = At(Slave().broker_address);
  sim::BrokerNode& old = Master();
  ASSERT_EQ(Send(old, 20), 20);
  power_lost.Kill(sim::SimEnv::Loss::kPower);
  for (auto& broker : brokers_) Kill(*broker);
  power_lost.Start();
  RunSeconds(5);
  power_lost.Stop();  // A clean shutdown does not restore the lost data.
  RunSeconds(5);
  power_lost.Start();
  RunSeconds(5);
  EXPECT_NE(GroupState().reason.value_or("").find("lost power"), std::string::npos);
  old.Start();
  RunSeconds(5);
  EXPECT_EQ(QueueEnd(Master()), 20);
  // The broker has caught up by now, and a process crash loses no data.
  for (auto& broker : brokers_) Kill(*broker);
  power_lost.Start();
  RunSeconds(5);
  EXPECT_EQ(&Master(), &power_lost);
}

TEST_F(ControllerModeAsyncFlushTest, MachineRestartsAfterACleanStop_ItsBrokerIsElected) {
  sim::BrokerNode& first = Master();
  Kill(controller_);
  for (auto& broker : brokers_) broker->Stop();
  RunSeconds(20);
  ++first.host().boot_count;
  controller_.Start();
  first.Start();
  RunSeconds(5);
  EXPECT_FALSE(GroupState().reason);
}

}  // namespace
}  // namespace orbitmq::broker
