// SPDX-License-Identifier: Apache-2.0
// Size limits of the tables that any client can grow: groups, group members and queue locks.
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "broker/clients/client_table.h"
#include "broker/clients/queue_locks.h"
#include "broker/metadata/group_table.h"
#include "common/base/strings.h"
#include "common/limits/limit_registry.h"
#include "test/common/fake_clock.h"
#include "test/sim/sim_env.h"

namespace orbitmq::broker {
namespace {

using std::chrono::seconds;

class FakePeer final : public net::Peer {
 public:
  explicit FakePeer(uint64_t id) : id_(id) {}
  uint64_t id() const override { return id_; }
  const Endpoint& remote() const override { return endpoint_; }
  const std::string& address() const override { return address_; }
  const HostAddress& remote_host() const override { return host_; }
  const Endpoint& local() const override { return endpoint_; }
  bool closed() const override { return false; }
  void Call(proto::Command, Duration, Completion<proto::Command>) override {}
  void Oneway(proto::Command) override {}
  void Close() override {}

 private:
  const uint64_t id_;
  const Endpoint endpoint_{"10.0.0.9", 1};
  const std::string address_ = StrCat("10.0.0.9:", id_);
  const HostAddress host_{};
};

class ClientTableTest : public testing::Test {
 protected:
  ClientTableTest() { limits_[Limit::kClientMemory].set_capacity(1 << 20); }

  ClientEntry Client(uint64_t peer) {
    auto& fake = peers_[peer];
    if (fake == nullptr) fake = std::make_shared<FakePeer>(peer);
    return {.peer = fake,
            .client_id = StrCat("c", peer),
            .last_heartbeat = clock_.mono,
            .last_heartbeat_wall = clock_.wall};
  }
  void Consume(uint64_t peer, const std::string& group, size_t topics = 1, size_t topic_bytes = 10) {
    proto::ConsumerData data;
    data.group_name = group;
    for (size_t i = 0; i < topics; ++i) {
      data.subscription_data_set.emplace_back().topic = StrCat(i, std::string(topic_bytes, 't'));
    }
    table_.RegisterConsumer(data, Client(peer), 0);
  }

  FakeClock clock_;
  std::map<uint64_t, std::shared_ptr<FakePeer>> peers_;
  LimitRegistry limits_{LimitScope::kBroker};
  ClientTable table_{clock_, limits_[Limit::kClientMemory]};
};

TEST_F(ClientTableTest, ClosedConnection_LeavesEveryGroup) {
  Consume(1, "A");
  Consume(1, "B");
  Consume(2, "B");
  table_.RegisterProducer("A", Client(1));
  table_.RegisterProducer("P", Client(1));
  EXPECT_TRUE(table_.RemoveConsumer("A", 1));
  EXPECT_TRUE(table_.RemoveProducer("P", 1));
  EXPECT_EQ(table_.Producers("A").size(), 1u);
  EXPECT_EQ(table_.RemovePeer(1), std::vector<std::string>{"B"});
  EXPECT_TRUE(table_.Producers("A").empty());
  EXPECT_EQ(table_.ClientIds("B"), std::vector<std::string>{"c2"});
  EXPECT_TRUE(table_.RemovePeer(1).empty());
}

TEST_F(ClientTableTest, OverTheLimit_EvictsTheLargestClients) {
  for (uint64_t peer = 1; peer <= 20; ++peer) Consume(peer, "G");
  EXPECT_TRUE(table_.EvictLargestClients().peers.empty());
  for (int i = 0; i < 3000; ++i) table_.RegisterProducer(StrCat("many", i), Client(30));
  // One member of a well-behaved group has huge subscriptions. Evicting that member must free them.
  Consume(31, "G", 100, 10'000);
  const ClientTable::Eviction eviction = table_.EvictLargestClients();
  ASSERT_EQ(eviction.peers.size(), 2u);
  EXPECT_EQ(eviction.peers[0]->id() + eviction.peers[1]->id(), 61u);
  EXPECT_EQ(eviction.changed_groups, std::vector<std::string>{"G"});
  EXPECT_EQ(table_.ClientIds("G").size(), 20u);
  EXPECT_TRUE(table_.Producers("many7").empty());
  EXPECT_EQ(limits_[Limit::kClientMemory].rejections(), 2);
  EXPECT_TRUE(table_.EvictLargestClients().peers.empty());
}

// Every member fetches the list after each change, so encoding it per request would cost members squared.
TEST_F(ClientTableTest, MemberList_IsEncodedOncePerChange) {
  for (uint64_t peer = 1; peer <= 20; ++peer) Consume(peer, "G");
  const Bytes first = table_.EncodedClientIds("G");
  Consume(7, "G");
  EXPECT_EQ(table_.EncodedClientIds("G").view().data(), first.view().data());
  EXPECT_NE(first.view().find("\"c7\""), std::string_view::npos);
  table_.RemovePeer(7);
  EXPECT_EQ(table_.EncodedClientIds("G").view().find("\"c7\""), std::string_view::npos);
}

TEST(QueueLocksTest, LongClientIds_MemoryIsBoundedAndLocksStillRenew) {
  FakeClock clock;
  clock.mono += seconds(100);
  const LimitRegistry limits(LimitScope::kBroker);
  QueueLocks locks(clock, limits[Limit::kQueueLockMemory]);
  std::set<MessageQueue> queues;
  for (int32_t i = 0; i < 100; ++i) queues.insert({"T", "b0", i});
  const std::string client(1'000'000, 'c');
  const auto locked = locks.Lock("G", client, queues, {"greedy"});
  EXPECT_GT(locked.size(), 50u);
  EXPECT_LT(locked.size(), 70u);
  EXPECT_TRUE(locks.Lock("H", client, queues, {"greedy"}).empty());
  EXPECT_EQ(locks.Lock("G", client, locked, {"greedy"}), locked);
  EXPECT_EQ(locks.Lock("H", "short", queues, {"newcomer"}).size(), 100u);
  locks.Unlock("G", client, locked, {});
  EXPECT_GT(locks.Lock("H", client, {{"U", "b0", 0}}, {"greedy"}).size(), 0u);
}

class GroupTableTest : public testing::Test {
 protected:
  ~GroupTableTest() override { scheduler_.RunUntil(scheduler_.now() + seconds(1)); }  // Flushes the file.

  sim::Scheduler scheduler_{5};
  sim::SimNetwork network_{scheduler_, {}};
  sim::SimLog log_;
  sim::SimHost host_{"b0", "10.0.0.1", 1, {}};
  sim::SimEnv env_{scheduler_, network_, host_, log_};
  std::unique_ptr<Executor> disk_ = env_.NewExecutor({"disk", ExecutorKind::kCpu});
  const SnapshotCell<BrokerOptions> options_{BrokerOptions{}};
  LimitRegistry limits_{LimitScope::kBroker};
  GroupTable groups_{
      {env_, *disk_, options_, limits_[Limit::kConsumerGroups], "/config/groups.json", "/config/modes.json"}};
};

// A file over the size limit could not be loaded at the next startup.
TEST_F(GroupTableTest, Update_ExceedsLoadableFileSize_IsRejected) {
  proto::SubscriptionGroupConfig config;
  config.group_name = "G";
  EXPECT_TRUE(groups_.Update(config).ok());
  config.group_retry_policy.customized_retry_policy.emplace().next.assign(4'100'000, 1);
  const Status rejected = groups_.Update(config);
  EXPECT_EQ(rejected.code(), StatusCode::kResourceExhausted) << rejected.ToString();
  EXPECT_FALSE(groups_.Find("G")->group_retry_policy.customized_retry_policy.has_value());
}

TEST_F(GroupTableTest, OversizedNames_AreRejected) {
  const std::string name(1'000'000, 'n');
  EXPECT_FALSE(groups_.SetReadable(name, "T", false).ok());
  EXPECT_FALSE(groups_.SetReadable("G", name, false).ok());
  EXPECT_TRUE(groups_.All().forbidden_table.empty());
  EXPECT_TRUE(groups_.SetReadable("G", "T", false).ok());
  EXPECT_FALSE(groups_.Readable("G", "T"));
  EXPECT_TRUE(groups_.SetReadable("G", "T", true).ok());
  EXPECT_TRUE(groups_.Readable("G", "T"));
}

// After a restart, the metadata log replays only the changes above the version in the groups file.
TEST_F(GroupTableTest, ModesFileCannotBeWritten_SavedVersionDoesNotCoverTheMode) {
  ASSERT_TRUE(env_.files().CreateDirectories("/config").ok());
  host_.disk.DenyCreate("/config/modes.json");
  ASSERT_TRUE(groups_.SetMode({"G", proto::MessageRequestMode::kPop, 0, "T"}).ok());
  scheduler_.RunUntil(scheduler_.now() + seconds(3));
  EXPECT_FALSE(env_.files().Exists("/config/groups.json"));

  host_.disk.DenyCreate("/nothing");
  scheduler_.RunUntil(scheduler_.now() + seconds(3));
  EXPECT_TRUE(env_.files().Exists("/config/modes.json"));
  EXPECT_TRUE(env_.files().Exists("/config/groups.json"));
}

}  // namespace
}  // namespace orbitmq::broker
