// SPDX-License-Identifier: Apache-2.0
// Only an installation that is new as a whole raises its format level by itself.
#include <functional>
#include <string>

#include "common/base/release.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

// The fixture's cluster has been running at level 1.
class NewClusterLevelTest : public ControllerModeTest {
 protected:
  NewClusterLevelTest()
      : ControllerModeTest(store::FlushMode::kSync, {}, {},
                           [](BrokerOptions& options) { options.lmq_follows_level = true; }) {
    KillAll();
    for (auto& broker : brokers_)
      broker->options_for_next_start().initial_format_level = BrokerOptions().initial_format_level;
    ExpectBrokers(3);
  }

  void ExpectBrokers(int32_t count) {
    controller::ControllerOptions options{"g", "n0-10.0.0.1:9878", "n0", "/controller"};
    options.new_cluster_brokers = count;
    controller_.EnableController(options);
  }

  static void ReplaceDisk(Node& node) { node.host().disk.CloneFrom(sim::SimDisk(1)); }
  void ReplaceAllDisks() {
    ReplaceDisk(controller_);
    for (auto& broker : brokers_) ReplaceDisk(*broker);
  }
  void StartAll() {
    controller_.Start();
    for (auto& broker : brokers_) broker->Start();
    RunSeconds(15);
  }
  int32_t LevelAt(const Endpoint& at) {
    probe_.CloseConnection(at);
    const auto reply = Call(at, net::BareRequest(Code::kGetServerVersion));
    return proto::DecodeHeader<proto::ServerVersionHeader>(reply).value().format_level;
  }
  void ExpectLevel(int32_t level) {
    EXPECT_EQ(LevelAt(at_controller_), level);
    for (auto& broker : brokers_) EXPECT_EQ(LevelAt(broker->address()), level) << broker->name();
  }
  proto::Command CreateLiteParent() {
    proto::CreateTopicRequestHeader header;
    header.topic = "chat";
    header.read_queue_nums = header.write_queue_nums = 1;
    header.perm = 6;
    header.topic_filter_type = "SINGLE_TAG";
    header.attributes = "+message.type=LITE";
    return Call(Master().address(), proto::MakeRequest(Code::kUpdateAndCreateTopic, header));
  }
};

TEST_F(NewClusterLevelTest, EverythingIsNew_RaisesOnceAllBrokersHaveStarted) {
  ReplaceAllDisks();
  controller_.Start();
  brokers_[0]->Start();
  brokers_[1]->Start();
  RunSeconds(15);
  EXPECT_EQ(LevelAt(at_controller_), 1);
  brokers_[2]->Start();
  RunSeconds(2);
  ExpectLevel(3);
  const proto::Command created = CreateLiteParent();
  EXPECT_EQ(created.code, 0) << created.remark;
}

TEST_F(NewClusterLevelTest, EverythingIsNew_DefaultOptions_RaisesAtTheFirstBroker) {
  ExpectBrokers(controller::ControllerOptions().new_cluster_brokers);
  ReplaceAllDisks();
  StartAll();
  ExpectLevel(3);
}

TEST_F(NewClusterLevelTest, UpgradedFiles_RaiseNothing_AndTheErrorNamesTheOnlyStep) {
  StartAll();
  ExpectLevel(1);
  EXPECT_TRUE(CreateLiteParent().remark.ends_with("run mqadmin raiseFormatLevel --level 2"));
  ASSERT_EQ(CallForCode(at_controller_, Code::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2}), 0);
  RunSeconds(1);
  EXPECT_EQ(CreateLiteParent().code, 0);
}

TEST_F(NewClusterLevelTest, NewGroup_JoinsBrokersWithFixedRoles_TakesTheirLevel) {
  ExpectBrokers(0);
  ReplaceAllDisks();
  controller_.Start();
  AddBroker(4, "", [](BrokerOptions& options) {
    options.broker_name = "fixed";
    options.enable_controller_mode = false;
  }).Start();
  RunSeconds(2);
  for (size_t i = 0; i < 3; ++i) brokers_[i]->Start();
  RunSeconds(15);
  ExpectLevel(1);
}

TEST_F(NewClusterLevelTest, ReplacedDisks_RaiseNothing) {
  for (auto& broker : brokers_) ReplaceDisk(*broker);
  StartAll();
  ExpectLevel(1);
}

TEST_F(NewClusterLevelTest, ResetControllers_RaiseNothing) {
  ReplaceDisk(controller_);
  StartAll();
  ExpectLevel(1);
}

TEST_F(NewClusterLevelTest, ResetControllers_BrokersHaveRunSinceTheyWereEmpty_RaiseNothing) {
  for (auto& broker : brokers_) ReplaceDisk(*broker);
  StartAll();
  Kill(controller_);
  ReplaceDisk(controller_);
  controller_.Start();
  RunSeconds(20);
  ExpectLevel(1);
  EXPECT_EQ(GroupState().in_sync_replicas.size() + GroupState().not_in_sync_replicas.size(), 3u);
}

TEST_F(NewClusterLevelTest, OneBrokerHasData_RaisesNothing) {
  ReplaceDisk(controller_);
  ReplaceDisk(*brokers_[0]);
  ReplaceDisk(*brokers_[1]);
  // Neither a store of Apache's broker nor a backup of one has a level file.
  sim::SimEnv env{world_.scheduler, world_.network, brokers_[2]->host(), world_.log};
  ASSERT_TRUE(env.files().Remove("/broker/orbitmq/format_level").ok());
  StartAll();
  ExpectLevel(1);
}

TEST_F(NewClusterLevelTest, OneBrokerAsksForLevelOne_RaisesNothing) {
  ReplaceAllDisks();
  brokers_[1]->options_for_next_start().initial_format_level = 1;
  StartAll();
  ExpectLevel(1);
}

}  // namespace
}  // namespace orbitmq::broker
