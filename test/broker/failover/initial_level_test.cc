// SPDX-License-Identifier: Apache-2.0
// The format level of a new broker with a fixed role.
#include <chrono>
#include <memory>
#include <string>

#include "common/base/release.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "test/broker/failover/elected_group_fixture.h"
#include "test/sim/apache4_server.h"

namespace orbitmq::broker {
namespace {

constexpr Release kLevelTwoRelease{.name = "0.2.0", .level_max = 2};

// Only the fixture's NameServer runs, and it knows no broker.
class InitialLevelTest : public ControllerModeTest {
 protected:
  InitialLevelTest() {
    KillAll();
    controller_.Start();
  }

  sim::BrokerNode& Add(const std::string& name, BrokerId id = kMasterId) {
    return AddBroker(static_cast<int>(brokers_.size()) + 1, "", [&](BrokerOptions& options) {
      options.broker_name = name;
      options.enable_controller_mode = false;
      options.initial_format_level = BrokerOptions().initial_format_level;
      options.broker_id = id;
      if (id != kMasterId) options.broker_role = BrokerRole::kSlave;
    });
  }
  int32_t LevelOf(sim::BrokerNode& broker) {
    probe_.CloseConnection(broker.address());
    const auto reply = Call(broker.address(), net::BareRequest(Code::kGetServerVersion));
    return proto::DecodeHeader<proto::ServerVersionHeader>(reply).value().format_level;
  }
  int32_t Start(sim::BrokerNode& broker) {
    broker.Start();
    RunSeconds(12);
    return LevelOf(broker);
  }
};

TEST_F(InitialLevelTest, NewInstallation_AllBrokersHaveTheNewestLevel) {
  sim::BrokerNode& slave = Add("a", 1);
  EXPECT_EQ(Start(slave), 1);
  EXPECT_EQ(Start(Add("b")), ThisRelease().level_max);
  EXPECT_EQ(Start(Add("a")), ThisRelease().level_max);
  EXPECT_EQ(LevelOf(slave), ThisRelease().level_max);
}

TEST_F(InitialLevelTest, FirstRegistration_ComesAfterTheRaise) {
  sim::BrokerNode& broker = Add("a");
  broker.Start();
  const auto listed = [&] {
    const auto reply = Call(controller_.address(), net::BareRequest(Code::kGetBrokerClusterInfo));
    return reply.JoinedBody().view().contains(broker.address().ToString());
  };
  for (int attempt = 0; !listed(); ++attempt) ASSERT_LT(attempt, 10'000);
  EXPECT_EQ(LevelOf(broker), 3);
}

TEST_F(InitialLevelTest, OlderNameServer_GivesItsLevel) {
  Kill(controller_);
  controller_.host().release = kLevelTwoRelease;
  controller_.Start();
  EXPECT_EQ(Start(Add("a")), 2);
}

TEST_F(InitialLevelTest, UpgradedBrokerThatWasNotRaised_GivesItsLevel) {
  sim::BrokerNode& older = Add("a");
  older.host().release = kLevelTwoRelease;
  ASSERT_EQ(Start(older), 2);
  Kill(older);
  older.host().release = ThisRelease();
  EXPECT_EQ(Start(older), 2);
  EXPECT_EQ(Start(Add("b")), 2);
}

TEST_F(InitialLevelTest, SlaveThatAsksForLevelOne_HoldsItsMasterThere) {
  sim::BrokerNode& slave = Add("a", 1);
  slave.options_for_next_start().initial_format_level = 1;
  Start(slave);
  EXPECT_EQ(Start(Add("a")), 1);
}

TEST_F(InitialLevelTest, UnreachableNameServer_DelaysTheRaiseButNotTheRegistration) {
  sim::NamesrvNode late(world_, {"late", "10.0.0.2", {}});
  sim::BrokerNode& broker = Add("a");
  broker.options_for_next_start().namesrv_addr += ";10.0.0.2:9876";
  EXPECT_EQ(Start(broker), 1);
  const auto cluster = Call(controller_.address(), net::BareRequest(Code::kGetBrokerClusterInfo));
  EXPECT_TRUE(cluster.JoinedBody().view().contains(broker.address().ToString()));
  late.Start();
  RunSeconds(12);
  EXPECT_EQ(LevelOf(broker), 3);
  Kill(late);
}

TEST_F(InitialLevelTest, PausedNeighbour_OnlyDelaysTheRaise) {
  sim::BrokerNode& neighbour = Add("a");
  ASSERT_EQ(Start(neighbour), 3);
  neighbour.Pause(std::chrono::seconds(5));
  sim::BrokerNode& broker = Add("b");
  Start(broker);
  RunSeconds(12);
  EXPECT_EQ(LevelOf(broker), 3);
}

TEST_F(InitialLevelTest, Apache4NameServer_KeepsLevelOneAfterItIsReplaced) {
  sim::NamesrvNode second(world_, {"second", "10.0.0.2", {}});
  sim::BrokerNode& broker = Add("a");
  broker.options_for_next_start().namesrv_addr += ";10.0.0.2:9876";
  {
    sim::SimEnv env{world_.scheduler, world_.network, second.host(), world_.log};
    const sim::Apache4Server apache(env, second.address(), {});
    EXPECT_EQ(Start(broker), 1);
    RunSeconds(200);
  }
  second.Start();
  RunSeconds(30);
  EXPECT_EQ(LevelOf(broker), 1);
  Kill(second);
}

}  // namespace
}  // namespace orbitmq::broker
