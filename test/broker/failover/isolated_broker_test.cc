// SPDX-License-Identifier: Apache-2.0
// Brokers that lose touch with the controllers, their replica group, or both.
#include <string>

#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

class IsolatedBrokerTest : public ControllerModeTest {
 protected:
  bool ServesClients(sim::BrokerNode& replica) {
    const proto::Command reply = Call(replica.address(), net::BareRequest(Code::kGetAllTopicConfig));
    EXPECT_EQ(reply.code != 0, reply.remark.find("isolated") != std::string::npos) << reply.remark;
    return reply.code == 0;
  }
};

TEST_F(IsolatedBrokerTest, CutOff_ServesOnlyDiagnostics_AndRecovers) {
  ASSERT_EQ(Send(Master(), 3), 3);
  for (const bool master : {true, false}) {
    sim::BrokerNode& replica = master ? Master() : At(Slave().broker_address);
    CutOff(replica);
    RunSeconds(8);
    EXPECT_TRUE(ServesClients(replica));
    RunSeconds(4);
    EXPECT_FALSE(ServesClients(replica));
    EXPECT_EQ(Pull(replica, 0).code, proto::ResponseCode::kServiceNotAvailable);
    EXPECT_NE(UpdateConfig(replica, "fileReservedTime=71"), 0);
    const proto::Command stats = Call(replica.address(), net::BareRequest(Code::kGetBrokerRuntimeInfo));
    EXPECT_NE(stats.JoinedBody().view().find("haIsolated"), std::string::npos);
    world_.network.RemoveAllFaults();
    RunSeconds(8);
    EXPECT_TRUE(ServesClients(replica));
    EXPECT_EQ(Send(replica, 1), 1);
  }
}

TEST_F(IsolatedBrokerTest, StartsWhileCutOff_NeverServesClients) {
  sim::BrokerNode& replica = At(Slave().broker_address);
  Kill(replica);
  CutOff(replica);
  replica.Start();
  RunSeconds(2);
  EXPECT_EQ(UpdateConfig(replica, "fileReservedTime=71"), proto::ResponseCode::kServiceNotAvailable);
  world_.network.RemoveAllFaults();
  RunSeconds(8);
  EXPECT_TRUE(ServesClients(replica));
}

TEST_F(IsolatedBrokerTest, SlaveOutsideTheInSyncSet_FollowsItsMasterIntoIsolation) {
  sim::BrokerNode& master = Master();
  sim::BrokerNode& learner =
      AddBroker(4, "10.0.0.1:9878", [](BrokerOptions& options) { options.async_learner = true; });
  learner.Start();
  RunSeconds(3);
  CutOff(master);
  CutOff(learner);
  world_.network.Unblock(master.host().ip, learner.host().ip);
  world_.network.Unblock(learner.host().ip, master.host().ip);
  RunSeconds(15);
  EXPECT_TRUE(ServesClients(learner));
  RunSeconds(9);
  EXPECT_FALSE(ServesClients(learner));
}

TEST_F(IsolatedBrokerTest, ControllersAreDown_HealthyGroupKeepsServing) {
  sim::BrokerNode& master = Master();
  sim::BrokerNode& slave = At(Slave().broker_address);
  ASSERT_EQ(Send(master, 1), 1);
  Kill(controller_);
  RunSeconds(25);
  for (auto& broker : brokers_) EXPECT_TRUE(ServesClients(*broker));
  EXPECT_EQ(Send(master, 1), 1);
  Kill(slave);
  RunSeconds(25);
  EXPECT_TRUE(ServesClients(master));
}

TEST_F(IsolatedBrokerTest, OtherReplicasAreDown_ControllersSuffice) {
  sim::BrokerNode& master = Master();
  for (auto& broker : brokers_) {
    if (broker.get() != &master) Kill(*broker);
  }
  RunSeconds(25);
  EXPECT_TRUE(ServesClients(master));
}

TEST_F(IsolatedBrokerTest, OnlyInSyncReplica_IsNeverIsolated) {
  sim::BrokerNode& master = Master();
  ASSERT_EQ(UpdateConfig(master, "minInSyncReplicas=1"), 0);
  for (auto& broker : brokers_) {
    if (broker.get() != &master) Kill(*broker);
  }
  RunSeconds(4);
  ASSERT_EQ(GroupState().in_sync_replicas.size(), 1u);
  Kill(controller_);
  RunSeconds(25);
  EXPECT_TRUE(ServesClients(master));
}

TEST_F(IsolatedBrokerTest, AllReplicationPortsBlocked_HandoversBackOff) {
  const int32_t first_epoch = GroupState().master_epoch;
  for (auto& broker : brokers_) world_.network.Reject({broker->host().ip, 10912});
  ASSERT_EQ(Call(at_controller_, ElectMasterRequest(Slave().broker_id)).code, 0);
  RunSeconds(90);
  EXPECT_GE(GroupState().master_epoch - first_epoch, 3) << "each replica must have been tried";
  EXPECT_LE(GroupState().master_epoch - first_epoch, 6);
  world_.network.RemoveAllFaults();
  RunSeconds(5);
  EXPECT_EQ(Send(Master(), 3), 3);
}

}  // namespace
}  // namespace orbitmq::broker
