// SPDX-License-Identifier: Apache-2.0
// Replica groups that join a cluster, and queues that are added to a topic in use.
#include <set>
#include <string>

#include "broker/failover/initial_groups.h"
#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker {
namespace {

class NewGroupTest : public ControllerModeTest {
 protected:
  sim::BrokerNode& Join(const std::string& name, const std::string& cluster = "sim") {
    sim::BrokerNode& node =
        AddBroker(static_cast<int>(brokers_.size()) + 1, "10.0.0.1:9878", [&](BrokerOptions& options) {
          options.broker_name = name;
          options.broker_cluster_name = cluster;
        });
    node.Start();
    return node;
  }
  template <class Body>
  Body Read(const Endpoint& from, int32_t code) {
    return proto::DecodeBody<Body>(Call(from, net::BareRequest(code)).JoinedBody().view()).value();
  }
  bool IsRegisteredMaster(sim::BrokerNode& node) {
    auto cluster = Read<proto::ClusterInfo>(controller_.address(), Code::kGetBrokerClusterInfo);
    return cluster.broker_addr_table[node.options().broker_name].broker_addrs[0] == node.address().ToString();
  }
  proto::SubscriptionGroupWrapper Groups(sim::BrokerNode& at) {
    return Read<proto::SubscriptionGroupWrapper>(at.address(), Code::kGetAllSubscriptiongroupConfig);
  }
  bool HasGroup(sim::BrokerNode& at, const std::string& name) {
    return Groups(at).subscription_group_table.contains(name);
  }
  void CreateGroup(sim::BrokerNode& at, const std::string& name) {
    const proto::SubscriptionGroupConfig group{.group_name = name, .retry_max_times = 3};
    ASSERT_EQ(Call(at.address(),
                   net::BareRequest(Code::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(group)))
                  .code,
              0);
  }
  void BlockOldGroup(sim::BrokerNode& from) {
    for (size_t i = 0; i < 3; ++i) world_.network.Block(from.host().ip, brokers_[i]->host().ip);
  }
  int SetQueues(int32_t count, const proto::TopicConsumers& consumers = {}) {
    return SetQueuesAt(Master(), count, consumers);
  }
  int SetQueuesAt(sim::BrokerNode& at, int32_t count, const proto::TopicConsumers& consumers = {}) {
    const proto::TopicsWithConsumers body{
        consumers, {{.read_queue_nums = count, .topic_name = "T", .write_queue_nums = count}}};
    return Call(at.address(), net::BareRequest(Code::kUpdateAndCreateTopicList, proto::EncodeBody(body)))
        .code;
  }
  proto::QueueOffsetMap Offsets(const std::string& key) {
    return Read<proto::ConsumerOffsetSerializeWrapper>(Master().address(), Code::kGetAllConsumerOffset)
        .offset_table[key];
  }
};

TEST_F(NewGroupTest, Joins_CopiesSettingsBeforeItRegisters) {
  CreateGroup(Master(), "G");
  ASSERT_EQ(SetQueues(1), 0);
  const proto::SetMessageRequestModeRequestBody mode{"G", proto::MessageRequestMode::kPop, 2, "T"};
  ASSERT_EQ(
      Call(Master().address(), net::BareRequest(Code::kSetMessageRequestMode, proto::EncodeBody(mode))).code,
      0);
  ASSERT_EQ(CallForCode(Master().address(), Code::kUpdateAndGetGroupForbidden,
                        proto::UpdateGroupForbiddenRequestHeader{"G", "U", false}),
            0);
  sim::BrokerNode& added = Join("b1");
  BlockOldGroup(added);
  RunSeconds(15);
  EXPECT_FALSE(IsRegisteredMaster(added));
  world_.network.RemoveAllFaults();
  RunSeconds(8);
  EXPECT_TRUE(IsRegisteredMaster(added));
  EXPECT_EQ(Groups(added).subscription_group_table, Groups(Master()).subscription_group_table);
  EXPECT_EQ(Groups(added).forbidden_table, Groups(Master()).forbidden_table);
  auto modes =
      Read<proto::MessageRequestModeSerializeWrapper>(added.address(), Code::kGetAllMessageRequestMode);
  EXPECT_EQ(modes.message_request_mode_map["T"]["G"], mode);
}

TEST_F(NewGroupTest, OneOfTwoSourcesIsUnreachable_WaitsForIt) {
  sim::BrokerNode& reachable = Join("b1");
  RunSeconds(4);
  CreateGroup(reachable, "H");
  CreateGroup(Master(), "G");
  sim::BrokerNode& added = Join("b2");
  BlockOldGroup(added);
  RunSeconds(10);
  world_.network.RemoveAllFaults();
  RunSeconds(8);
  EXPECT_TRUE(HasGroup(added, "G") && HasGroup(added, "H"));
}

TEST_F(NewGroupTest, SourcesStayUnreachable_RegistersInTheEnd) {
  sim::BrokerNode& added = Join("b1");
  BlockOldGroup(added);
  RunSeconds(40);
  EXPECT_TRUE(IsRegisteredMaster(added));
}

TEST_F(NewGroupTest, FirstGroupsOfACluster_DoNotWaitOrCopyFromAnother) {
  CreateGroup(Master(), "G");
  sim::BrokerNode& first = Join("c0", "other");
  sim::BrokerNode& second = Join("c1", "other");
  RunSeconds(4);
  EXPECT_TRUE(IsRegisteredMaster(first) && IsRegisteredMaster(second));
  EXPECT_FALSE(HasGroup(first, "G"));
}

TEST_F(NewGroupTest, GroupDeletedLater_DoesNotComeBack) {
  CreateGroup(Master(), "G");
  sim::BrokerNode& added = Join("b1");
  RunSeconds(4);
  ASSERT_TRUE(HasGroup(added, "G"));
  ASSERT_EQ(CallForCode(added.address(), Code::kDeleteSubscriptiongroup,
                        proto::DeleteSubscriptionGroupRequestHeader{.group_name = "G"}),
            0);
  Kill(added);
  added.Start();
  RunSeconds(10);
  ASSERT_TRUE(IsRegisteredMaster(added));
  EXPECT_FALSE(HasGroup(added, "G"));
}

TEST_F(NewGroupTest, FailoverDuringTheCopy_NextMasterFinishesIt) {
  sim::BrokerNode& source = Join("b1");
  RunSeconds(4);
  for (const char* name : {"G", "H"}) CreateGroup(source, name);
  // These are the records that half a copy leaves in the log.
  const std::string marker(InitialGroups::kCopyMarker);
  CreateGroup(Master(), marker);
  CreateGroup(Master(), "G");
  Kill(Master());
  RunSeconds(10);
  EXPECT_TRUE(HasGroup(Master(), "H"));
  EXPECT_FALSE(HasGroup(Master(), marker));
}

TEST_F(NewGroupTest, NewTopic_StartOffsetsSurviveAFailover) {
  ASSERT_EQ(SetQueues(2, {{"T", {"G", "not a name"}}, {"U", {"G"}}}), 0);
  Kill(Master());
  RunSeconds(10);
  EXPECT_EQ(Offsets("T@G"), (proto::QueueOffsetMap{{0, 0}, {1, 0}}));
  EXPECT_TRUE(Offsets("T@not a name").empty());
  EXPECT_TRUE(Offsets("U@G").empty());
}

TEST_F(NewGroupTest, TopicGrows_KnownGroupsGetStartOffsetsOnlyInAddedQueues) {
  ASSERT_EQ(SetQueues(2), 0);
  ASSERT_EQ(Send(Master(), 3), 3);
  Commit(2);
  ASSERT_EQ(SetQueues(3, {{"T", {"H"}}}), 0);
  EXPECT_EQ(Offsets("T@G"), (proto::QueueOffsetMap{{0, 2}, {2, 0}}));
  EXPECT_EQ(Offsets("T@H"), (proto::QueueOffsetMap{{0, 0}, {1, 0}, {2, 0}}));
}

// Apache's tools send such requests.
TEST_F(NewGroupTest, RequestNamesNoGroups_TheBrokerAsksTheTopicsOtherReplicaGroups) {
  sim::BrokerNode& source = Join("b1");
  RunSeconds(4);
  ASSERT_EQ(SetQueuesAt(source, 1, {{"T", {"G"}}}), 0);
  RunSeconds(1);
  BlockOldGroup(source);
  EXPECT_EQ(SetQueues(2), proto::ResponseCode::kSystemError);
  world_.network.RemoveAllFaults();
  RunSeconds(10);
  ASSERT_EQ(SetQueues(2), 0);
  EXPECT_EQ(Offsets("T@G"), (proto::QueueOffsetMap{{0, 0}, {1, 0}}));
}

TEST_F(NewGroupTest, TopicsHolderIsDown_NoGroupCountsAsNewUntilItIsBack) {
  sim::BrokerNode& source = Join("b1");
  RunSeconds(4);
  ASSERT_EQ(SetQueuesAt(source, 1, {{"T", {"G"}}}), 0);
  RunSeconds(6);
  Kill(source);
  RunSeconds(10);
  ASSERT_EQ(SetQueues(2), 0);
  Kill(Master());
  RunSeconds(30);
  const auto has_start = [&](const char* group) {
    return CallForCode(Master().address(), Code::kQueryConsumerOffset,
                       proto::QueryConsumerOffsetRequestHeader{group, "T", 1, false}) == 0;
  };
  EXPECT_TRUE(has_start("G"));
  // This group is new, and has committed in only one of the queues.
  CreateGroup(Master(), "H");
  ASSERT_EQ(CallForCode(Master().address(), Code::kUpdateConsumerOffset,
                        proto::UpdateConsumerOffsetRequestHeader{"H", "T", 0, 0}),
            0);
  source.Start();
  RunSeconds(35);
  EXPECT_EQ(Offsets("T@G"), (proto::QueueOffsetMap{{0, 0}, {1, 0}}));
  EXPECT_TRUE(has_start("H"));
  EXPECT_FALSE(has_start("new"));
}

TEST(GroupSettingsTest, Merge_KeepsTheFirstConfigurationThatIsNotTheDefault) {
  net::GroupSettingsTable merged;
  const auto merge = [&](int32_t retries) {
    return net::MergeGroupSettings({{"G", {.config = {.group_name = "G", .retry_max_times = retries}}}},
                                   merged);
  };
  EXPECT_TRUE(merge(16).empty());
  EXPECT_EQ(merge(3), std::set<std::string>{"G"});
  EXPECT_EQ(merge(5), std::set<std::string>{"G"});
  EXPECT_EQ(merged.at("G").config.retry_max_times, 3);
}

}  // namespace
}  // namespace orbitmq::broker
