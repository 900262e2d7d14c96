// SPDX-License-Identifier: Apache-2.0
// What the replicas of an elected group report on their metrics port under faults.
#include <memory>
#include <set>
#include <string>

#include "test/broker/failover/elected_group_fixture.h"
#include "test/sim/raw_client.h"

namespace orbitmq::broker {
namespace {

class ReadinessTest : public ControllerModeTest {
 protected:
  static constexpr char kNotReplicating[] = "not replicating from a master\n";

  ReadinessTest() {
    for (auto& broker : brokers_) {
      Kill(*broker);
      broker->options_for_next_start().metrics.exporter = net::MetricsExporter::kProm;
      broker->Start();
    }
    RunSeconds(10);
  }
  ~ReadinessTest() override { prober_io_->Stop(); }

  std::string Get(Node& replica, const std::string& path = "/readyz") {
    sim::RawClient client(world_.scheduler, prober_, *prober_io_, {replica.host().ip, 5557});
    client.Send(StrCat("GET ", path, " HTTP/1.0\r\n\r\n"), Duration(0));
    world_.scheduler.RunUntil(kNever, [&client] { return client.closed(); });
    return client.received().substr(client.received().find("\r\n\r\n") + 4);
  }
  int Metric(Node& replica, const std::string& name) {
    const std::string page = Get(replica, "/metrics");
    return std::stoi(page.substr(page.find("} ", page.find(StrCat("\nrocketmq_", name, "{"))) + 2));
  }
  // Checks every second that exactly these running replicas are not ready.
  void ExpectUnreadyFor(int seconds, const std::set<Node*>& unready) {
    for (int second = 0; second < seconds; ++second) {
      for (auto& broker : brokers_) {
        if (!broker->up()) continue;
        const std::string answer = Get(*broker);
        ASSERT_EQ(answer != "ok\n", unready.contains(broker.get()))
            << second << " s, " << broker->name() << ": " << answer;
      }
      RunSeconds(1);
    }
  }
  // The slave loses its connection, and no slave can open another. It still reaches the master's other ports.
  void BreakReplicationOf(Node& slave) {
    const std::string master = Master().host().ip;
    for (auto& broker : brokers_) world_.network.Reject({broker->host().ip, 10912});
    world_.network.Block(master, slave.host().ip);
    RunSeconds(4);
    world_.network.Unblock(master, slave.host().ip);
  }

  sim::SimHost prober_host_{"prober", "10.0.7.7", 77, {}};
  sim::SimEnv prober_{world_.scheduler, world_.network, prober_host_, world_.log};
  std::unique_ptr<Executor> prober_io_ = prober_.NewExecutor({"io", ExecutorKind::kIo});
};

TEST_F(ReadinessTest, IdleSlaveCannotReplicate_IsUnreadyUntilItRejoins) {
  Node& slave = At(Slave().broker_address);
  BreakReplicationOf(slave);
  RunSeconds(7);
  EXPECT_EQ(Get(slave), kNotReplicating);
  Kill(controller_);
  ExpectUnreadyFor(15, {&slave});
  controller_.Start();
  world_.network.RemoveAllFaults();
  RunSeconds(8);
  ExpectUnreadyFor(3, {});
}

TEST_F(ReadinessTest, SlaveCannotReachItsMasterAtAll_IsUnready) {
  Node& slave = At(Slave().broker_address);
  world_.network.Block(Master().host().ip, slave.host().ip);
  RunSeconds(11);
  ExpectUnreadyFor(20, {&slave});
}

TEST_F(ReadinessTest, SlaveThatTheMinimumKeepsInTheSet_IsUnready_AndSendsCountAsFailed) {
  Kill(At(Slave().broker_address));
  RunSeconds(2);
  BreakReplicationOf(At(Slave().broker_address));
  RunSeconds(40);  // Between two handovers, which do not help.
  ASSERT_EQ(GroupState().in_sync_replicas.size(), 2u);
  sim::BrokerNode& slave = At(Slave().broker_address);
  ExpectUnreadyFor(3, {&slave});
  EXPECT_EQ(Metric(Master(), "ha_in_sync_replicas"), 1);
  EXPECT_EQ(Metric(Master(), "ha_required_replicas"), 2);
  ASSERT_EQ(Send(slave, 2), 0);
  EXPECT_EQ(Metric(Master(), "broker_send_failures_total"), 2);
  EXPECT_EQ(Metric(slave, "broker_send_failures_total"), 0) << "a forwarded send counts once";
}

TEST_F(ReadinessTest, HandoverAndFailover_HealthyReplicasStayReady) {
  ASSERT_EQ(Send(Master(), 3), 3);
  ASSERT_EQ(Call(at_controller_, ElectMasterRequest(Slave().broker_id)).code, 0);
  ExpectUnreadyFor(10, {});
  Node& master = Master();
  CutOff(master);
  Kill(master);
  ExpectUnreadyFor(15, {});
}

TEST_F(ReadinessTest, ControllersAndThenTheMasterFail_SlavesAreReadyUntilIsolated) {
  Node& master = Master();
  sim::BrokerNode& slave = At(Slave().broker_address);
  Kill(controller_);
  ExpectUnreadyFor(20, {});
  Kill(master);
  ASSERT_EQ(Send(slave, 1), 0);
  ExpectUnreadyFor(6, {});
  EXPECT_EQ(Metric(slave, "broker_send_failures_total"), 1);
  RunSeconds(5);
  EXPECT_EQ(Get(slave), "isolated from its replica group\n");
  ASSERT_EQ(Send(slave, 1), 0);
  EXPECT_EQ(Metric(slave, "broker_send_failures_total"), 2);
}

TEST_F(ReadinessTest, Learner_IsReadyWhileItReplicates) {
  Node& learner = AddBroker(4, "10.0.0.1:9878", [](BrokerOptions& options) {
    options.async_learner = true;
    options.metrics.exporter = net::MetricsExporter::kProm;
  });
  learner.Start();
  RunSeconds(3);
  ExpectUnreadyFor(10, {});
  BreakReplicationOf(learner);
  RunSeconds(7);
  EXPECT_EQ(Get(learner), kNotReplicating);
}

}  // namespace
}  // namespace orbitmq::broker
