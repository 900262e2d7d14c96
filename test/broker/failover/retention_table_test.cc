// SPDX-License-Identifier: Apache-2.0
// The retention options belong to the replica group: no restart, failover or new disk undoes a change.
#include <string>
#include <string_view>

#include "common/config/config.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

class RetentionTableTest : public ControllerModeTest {
 protected:
  RetentionTableTest()
      : ControllerModeTest(store::FlushMode::kSync, {}, {},
                           [](BrokerOptions& options) { options.clean_file_forcibly_enable = false; }) {}
  void RaiseLevel() {
    ASSERT_EQ(CallForCode(at_controller_, Code::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2}),
              0);
    RunSeconds(2);
  }
  std::string Option(sim::BrokerNode& replica, std::string_view key = "fileReservedTime") {
    const Bytes text = Call(replica.address(), net::BareRequest(Code::kGetBrokerConfig)).JoinedBody();
    const auto entries = ParseProperties(text.view(), "config");
    for (const ConfigEntry& entry : entries.value()) {
      if (entry.key == key) return entry.value;
    }
    return "absent";
  }
  std::string Everywhere(std::string_view key = "fileReservedTime") {
    return StrCat(Option(*brokers_[0], key), " ", Option(*brokers_[1], key), " ", Option(*brokers_[2], key));
  }
  int64_t LogBegin(sim::BrokerNode& replica) {
    const auto reply = Call(replica.address(), net::BareRequest(Code::kGetBrokerRuntimeInfo));
    return *ParseInt<int64_t>(
        proto::DecodeBody<proto::KVTable>(reply.JoinedBody().view())->table.at("commitLogMinOffset"));
  }
  void Restart(sim::BrokerNode& replica) {
    Kill(replica);
    replica.Start();
    RunSeconds(8);
  }
  void Elect(sim::BrokerNode& replica) {
    for (const auto& member : GroupState().in_sync_replicas) {
      if (&At(member.broker_address) == &replica) Call(at_controller_, ElectMasterRequest(member.broker_id));
    }
    RunSeconds(2);
    ASSERT_EQ(&Master(), &replica);
  }
};

TEST_F(RetentionTableTest, LevelOne_ChangesOneReplica) {
  sim::BrokerNode& slave = At(Slave().broker_address);
  ASSERT_EQ(UpdateConfig(Master(), "fileReservedTime=168"), 0);
  RunSeconds(6);
  EXPECT_EQ(Option(Master()), "168");
  EXPECT_EQ(Option(slave), "72");
}

TEST_F(RetentionTableTest, Change_SurvivesAnImmediateFailoverAndAPowerLoss) {
  RaiseLevel();
  sim::BrokerNode& former = Master();
  ASSERT_EQ(UpdateConfig(former,
                         "fileReservedTime=168\nretentionBytes=900000000\n"
                         "tieredStoreFileReservedTime=500\ncleanFileForciblyEnable=true\ntraceOn=false"),
            0);
  Kill(former);
  RunSeconds(3);
  EXPECT_EQ(Option(Master()), "168");
  EXPECT_EQ(Option(Master(), "fileReservedTime.configured"), "72");
  EXPECT_EQ(Option(Master(), "traceOn"), "true") << "other options stay local";
  for (auto& broker : brokers_) broker->Kill(sim::SimEnv::Loss::kPower);
  for (auto& broker : brokers_) broker->Start();
  RunSeconds(8);
  EXPECT_EQ(Everywhere(), "168 168 168");
  EXPECT_EQ(Everywhere("retentionBytes"), "900000000 900000000 900000000");
  EXPECT_EQ(Everywhere("tieredStoreFileReservedTime"), "500 500 500");
  EXPECT_EQ(Everywhere("cleanFileForciblyEnable"), "true true true");
}

TEST_F(RetentionTableTest, ReplicaThatWasDownOrIsNew_DeletesNothingByAnOlderValue) {
  RaiseLevel();
  sim::BrokerNode& absent = At(Slave().broker_address);
  FillSegments();
  Kill(absent);
  RunSeconds(3);
  ASSERT_EQ(UpdateConfig(Master(), "retentionBytes=900000000\nfileReservedTime=90"), 0);
  ASSERT_EQ(UpdateConfig(Master(), "fileReservedTime=168"), 0);
  for (auto& broker : brokers_) broker->host().skew += std::chrono::hours(100);
  absent.host().disk.OccupyPercent(80);  // Expired segments are now deleted at any hour.
  absent.Start();
  sim::BrokerNode& added = AddBroker(4, "10.0.0.1:9878");
  added.Start();
  RunSeconds(30);
  EXPECT_EQ(Option(absent), "168");
  EXPECT_EQ(LogBegin(absent), 0);
  EXPECT_EQ(Option(added), "168");
}

TEST_F(RetentionTableTest, ChangeAtASlave_GoesToTheGroup) {
  RaiseLevel();
  ASSERT_EQ(UpdateConfig(At(Slave().broker_address), "fileReservedTime=168"), 0);
  RunSeconds(1);
  EXPECT_EQ(Everywhere(), "168 168 168");
  EXPECT_NE(UpdateConfig(Master(), "fileReservedTime=week"), 0);
  EXPECT_EQ(Everywhere(), "168 168 168");
}

TEST_F(RetentionTableTest, EmptyValue_ReturnsEveryReplicaToItsDefault) {
  RaiseLevel();
  ASSERT_EQ(UpdateConfig(Master(), "fileReservedTime=24\nretentionBytes=900000000"), 0);
  RunSeconds(1);
  ASSERT_EQ(UpdateConfig(At(Slave().broker_address), "fileReservedTime="), 0);
  for (const bool restarted : {false, true}) {
    if (restarted) Restart(Master());
    RunSeconds(1);
    EXPECT_EQ(Everywhere(), "72 72 72");
    EXPECT_EQ(Everywhere("orbitmqWrittenOptions").find("fileReservedTime"), std::string::npos);
    EXPECT_EQ(Everywhere("retentionBytes"), "900000000 900000000 900000000");
  }
}

TEST_F(RetentionTableTest, SlaveWithoutItsMaster_ReportsALongerTime_AndLaterTakesTheGroups) {
  RaiseLevel();
  sim::BrokerNode& slave = At(Slave().broker_address);
  CutOff(slave);
  EXPECT_NE(UpdateConfig(slave, "fileReservedTime=168"), 0);
  EXPECT_NE(UpdateConfig(slave, "fileReservedTime=168"), 0) << "it is still not replicated";
  world_.network.RemoveAllFaults();
  RunSeconds(20);
  EXPECT_EQ(Everywhere(), "72 72 72");
}

TEST_F(RetentionTableTest, TooFewReplicas_OnlyAShorterRetentionSucceeds) {
  RaiseLevel();
  sim::BrokerNode& master = Master();
  for (auto& broker : brokers_) {
    if (broker.get() != &master) Kill(*broker);
  }
  RunSeconds(3);
  EXPECT_EQ(UpdateConfig(master, "fileReservedTime=24"), 0);
  EXPECT_NE(UpdateConfig(master, "fileReservedTime=168"), 0);
  EXPECT_NE(UpdateConfig(master, "fileReservedTime=100"), 0);
  EXPECT_EQ(UpdateConfig(master, "fileReservedTime=24"), 0);
}

TEST_F(RetentionTableTest, FullDisks_AShorterRetentionFreesThem) {
  RaiseLevel();
  FillSegments();
  RunSeconds(6);
  for (auto& broker : brokers_) broker->host().disk.SetSpaceLimit(broker->host().disk.UsedBytes());
  RunSeconds(3);
  ASSERT_EQ(Send(Master(), 1), 0);
  EXPECT_EQ(UpdateConfig(Master(), "retentionBytes=1"), 0);
  RunSeconds(45);
  for (auto& broker : brokers_) EXPECT_GT(LogBegin(*broker), 0) << broker->host().name;
  EXPECT_EQ(Send(Master(), 1), 1);
}

TEST_F(RetentionTableTest, EditedConfiguration_TakesEffectWhenThatReplicaLeads) {
  RaiseLevel();
  ASSERT_EQ(UpdateConfig(Master(), "fileReservedTime=168"), 0);
  RunSeconds(1);
  sim::BrokerNode& slave = At(Slave().broker_address);
  Restart(slave);
  sim::BrokerNode& first = Master();
  Elect(slave);
  EXPECT_EQ(Everywhere(), "168 168 168") << "its configuration has not changed";

  first.options_for_next_start().file_reserved_time = 200;
  Restart(first);
  Restart(first);
  EXPECT_EQ(Everywhere(), "168 168 168");
  Elect(first);
  EXPECT_EQ(Everywhere(), "200 200 200");
  Elect(slave);
  EXPECT_EQ(Everywhere(), "200 200 200");
}

TEST_F(RetentionTableTest, EditedConfiguration_DoesNotUndoALaterChange) {
  RaiseLevel();
  ASSERT_EQ(UpdateConfig(Master(), "fileReservedTime=168"), 0);
  RunSeconds(1);
  sim::BrokerNode& slave = At(Slave().broker_address);
  slave.options_for_next_start().file_reserved_time = 500;
  Restart(slave);
  ASSERT_EQ(UpdateConfig(Master(), "fileReservedTime=300"), 0);
  RunSeconds(1);
  Restart(slave);
  Elect(slave);
  EXPECT_EQ(Everywhere(), "300 300 300");

  // This edit may have been in the file since before the change.
  sim::BrokerNode& other = At(Slave().broker_address);
  other.options_for_next_start().file_reserved_time = 168;
  Restart(other);
  Elect(other);
  EXPECT_EQ(Everywhere(), "300 300 300");
}

TEST_F(RetentionTableTest, IncompleteReplicaWasElected_TheRoleReturnsToACompleteOne) {
  ASSERT_EQ(Send(Master(), 5), 5);
  FillSegments();
  sim::BrokerNode& complete = Master();
  for (auto& broker : brokers_) {
    if (broker.get() != &complete) DeleteOldSegments(*broker);
  }
  Kill(complete);
  RunSeconds(3);
  ASSERT_GT(LogBegin(Master()), 0);
  complete.Start();
  RunSeconds(8);
  EXPECT_EQ(&Master(), &complete);
  EXPECT_EQ(Pull(complete, 0).code, 0);
}

TEST_F(RetentionTableTest, MasterDeletesFirst_KeepsItsRole) {
  FillSegments();
  const auto epoch = GroupState().master_epoch;
  DeleteOldSegments(Master());
  ASSERT_GT(LogBegin(Master()), 0);
  EXPECT_EQ(GroupState().master_epoch, epoch);
}

}  // namespace
}  // namespace orbitmq::broker
