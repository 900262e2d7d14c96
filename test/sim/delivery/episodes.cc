// SPDX-License-Identifier: Apache-2.0
#include "test/sim/delivery/episodes.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "remoting/protocol/headers/headers.h"

namespace orbitmq::sim {
namespace {

using Loss = SimEnv::Loss;
using std::chrono::hours;
using std::chrono::seconds;

constexpr int32_t kQueueCount = 3;

GroupKind DrawClusteringKind(DeliveryCluster& cluster) {
  constexpr GroupKind kKinds[] = {GroupKind::kPush, GroupKind::kPush, GroupKind::kOrdered, GroupKind::kPop};
  return kKinds[cluster.random().Below(std::size(kKinds))];
}

void PutTopicEverywhere(DeliveryCluster& cluster) {
  for (ElectedGroup& broker : cluster.base().groups()) cluster.PutTopic(broker, kQueueCount);
}

void AddMembers(DeliveryCluster& cluster, ConsumerGroup& group) {
  for (int64_t count = cluster.random().Between(1, 2); count > 0; --count) cluster.AddMember(group);
}

// Afterwards, a new group would start at the end of every queue that has messages.
void PassOneDay(DeliveryCluster& cluster) { cluster.base().AdvanceAllClocks(hours(25)); }

// Gives the group offsets in the topic. On most seeds, its members then stop.
void ConsumeAndMaybeStop(DeliveryCluster& cluster, ConsumerGroup& group) {
  AddMembers(cluster, group);
  cluster.Send(24, seconds(1));
  cluster.AwaitDelivery();
  if (cluster.random().Chance(1, 3)) return;
  while (!group.members.empty()) cluster.RemoveMember(group);
  cluster.Note("stopped");
}

// Sends to the topic's new route, and lets a stopped group return a day later.
void SendAfterGrowth(DeliveryCluster& cluster, ConsumerGroup& group) {
  cluster.RestartProducer();
  cluster.Send(24, seconds(1));
  cluster.SendUnderFaults();
  if (!group.members.empty()) return;
  PassOneDay(cluster);
  AddMembers(cluster, group);
}

// A rolling deployment widens a filter. The subscription covers what a live member wants.
void RollOutFilter(DeliveryCluster& cluster, GroupKind kind) {
  ConsumerGroup& group = cluster.AddGroup(kind);
  cluster.SpecOf(group).subscriptions[cluster.topic()] = {"paid"};
  cluster.SpecOf(group).added_tags["refunded"] = UINT32_MAX;
  PutTopicEverywhere(cluster);
  const bool sql = cluster.random().Chance(1, 3);
  const auto add_member = [&](const char* tags, const char* condition) {
    cluster.AddMember(group, sql ? condition : tags, sql ? ExpressionType::kSql92 : ExpressionType::kTags);
    cluster.base().RunFor(seconds(2));
  };
  cluster.Note(sql ? "SQL92" : "tags");
  for (int i = 0; i < 2; ++i) add_member("paid", "TAGS = 'paid'");
  cluster.SendUnderFaults();
  cluster.AwaitDelivery();
  for (int i = 0; i < 2; ++i) {
    add_member("paid || refunded", "TAGS IN ('paid', 'refunded')");
    uint32_t& first = cluster.SpecOf(group).added_tags["refunded"];
    first = std::min(first, cluster.next_number());
    cluster.Send(12, cluster.base().time().Between(500, 8000), 4);
    if (cluster.random().Chance(1, 4)) {
      cluster.Crash({cluster.masters()[cluster.random().Below(2)]}, Loss::kProcess);
      cluster.Note("broker killed");
      cluster.Send(12, seconds(4), 4);
    }
    cluster.RemoveMember(group);
  }
  const auto refund = [](const SentMessage& sent) { return sent.tag == "refunded"; };
  cluster.Note(StrCat("disputed ", cluster.CountAcked(cluster.SpecOf(group).added_tags["refunded"], refund)));
  cluster.SendUnderFaults();
}

void RollOutPullFilter(DeliveryCluster& cluster) {
  RollOutFilter(cluster, cluster.random().Chance(1, 4) ? GroupKind::kOrdered : GroupKind::kPush);
}

void RollOutPopFilter(DeliveryCluster& cluster) { RollOutFilter(cluster, GroupKind::kPop); }

// A group with offsets in a topic reads added queues from their start, also after `updateTopic -w` alone.
void AddQueues(DeliveryCluster& cluster) {
  ConsumerGroup& group = cluster.AddGroup(DrawClusteringKind(cluster));
  PutTopicEverywhere(cluster);
  ConsumeAndMaybeStop(cluster, group);
  const bool write_only = cluster.random().Chance(2, 3);
  const proto::CreateTopicRequestHeader header{
      cluster.topic(), "TBW102", write_only ? kQueueCount : 2 * kQueueCount, 2 * kQueueCount, 6};
  for (ElectedGroup& broker : cluster.base().groups())
    cluster.base().CallMaster(broker, proto::MakeRequest(proto::RequestCode::kUpdateAndCreateTopic, header));
  cluster.base().RunFor(seconds(1));
  SendAfterGrowth(cluster, group);
  const auto added = [&](const SentMessage& sent) {
    return sent.topic == cluster.topic() && sent.location.queue.queue_id >= kQueueCount;
  };
  cluster.Note(StrCat(write_only ? "-w alone, " : "", "in added queues ", cluster.CountAcked(0, added)));
}

// The same holds for another broker, to which Apache's tools add the topic.
void AddBroker(DeliveryCluster& cluster) {
  GroupCluster& base = cluster.base();
  ConsumerGroup& group = cluster.AddGroup(DrawClusteringKind(cluster));
  cluster.PutTopic(base.groups().front(), kQueueCount);
  ConsumeAndMaybeStop(cluster, group);
  ElectedGroup& broker = cluster.random().Chance(1, 2) ? base.StartAnotherGroup() : base.groups().back();
  base.AwaitHealthy();
  cluster.PutTopic(broker, kQueueCount);
  SendAfterGrowth(cluster, group);
  const auto added = [&](const SentMessage& sent) {
    return sent.topic == cluster.topic() && sent.location.broker == broker.name;
  };
  cluster.Note(StrCat("on ", broker.name, " ", cluster.CountAcked(0, added)));
}

// A group that an operator has created receives everything that was stored since then.
void StartConsumersLate(DeliveryCluster& cluster) {
  ConsumerGroup& group = cluster.AddGroup(DrawClusteringKind(cluster));
  const bool group_first = cluster.random().Chance(1, 3);
  if (group_first) cluster.CreateGroup(group);
  PutTopicEverywhere(cluster);
  cluster.Send(12, seconds(1));
  if (!group_first) cluster.CreateGroup(group);
  cluster.Send(12, seconds(1));
  // The manual makes no promise if a clock is set back to before the creation.
  cluster.base().AdvanceAllClocks(std::chrono::minutes(1));
  cluster.SendUnderFaults();
  PassOneDay(cluster);
  cluster.Note(StrCat("waiting ", cluster.UnfinishedCount(group)));
  AddMembers(cluster, group);
  if (cluster.random().Chance(1, 2)) cluster.SendUnderFaults();
}

// A new group receives every message that is sent after PushConsumer::Start has returned.
void KillAfterFirstOffset(DeliveryCluster& cluster) {
  GroupCluster& base = cluster.base();
  ConsumerGroup& group =
      cluster.AddGroup(cluster.random().Chance(1, 4) ? GroupKind::kOrdered : GroupKind::kPush);
  PutTopicEverywhere(cluster);
  cluster.Send(18, seconds(1));
  PassOneDay(cluster);
  ConsumerNode& member = cluster.AddMember(group);
  const auto started = base.AwaitResult<Done>(
      [&](Completion<Done> done) { member.consumer().WhenStartOffsetsResolved(std::move(done)); });
  if (!started.ok()) return base.Report("start", started.status().ToString());
  cluster.SpecOf(group).start = cluster.next_number();
  base.RunFor(base.time().Between(0, cluster.random().Chance(1, 2) ? 5 : 2000));
  member.Kill(Loss::kProcess);
  const bool power_lost = cluster.random().Chance(1, 3);
  cluster.Crash(cluster.masters(), power_lost ? Loss::kPower : Loss::kProcess);
  cluster.Send(24, seconds(1));
  cluster.Note(StrCat(power_lost ? "power lost" : "killed", ", waiting ", cluster.UnfinishedCount(group)));
  member.Start();
  cluster.SendUnderFaults();
}

// A commit counts as the acknowledgement, also if a check has rolled the transaction back before.
void CommitSlowly(DeliveryCluster& cluster) {
  ConsumerGroup& group = cluster.AddGroup(DrawClusteringKind(cluster));
  PutTopicEverywhere(cluster);
  AddMembers(cluster, group);
  constexpr Duration kWorkMax = seconds(45);
  Transactions& transactions = cluster.StartTransactions(std::chrono::duration_cast<Millis>(kWorkMax));
  cluster.base().RunFor(seconds(5));
  transactions.StopSending();
  for (const MonoTime end = cluster.base().now() + kWorkMax;
       cluster.base().now() < end && !cluster.base().failed();)
    cluster.SendUnderFaults();
  transactions.Finish();
  cluster.Note(Trim(transactions.Summary()));
}

enum class Restore : uint8_t { kEmptyDirectory, kSnapshot };

// Running consumers receive every message that is acknowledged after a store has gone back.
void TakeStoreBack(DeliveryCluster& cluster, Restore restore) {
  GroupCluster& base = cluster.base();
  std::vector<ConsumerGroup*> groups = {&cluster.AddGroup(DrawClusteringKind(cluster))};
  groups.push_back(
      &cluster.AddGroup(cluster.random().Chance(1, 2) ? GroupKind::kBroadcasting : GroupKind::kPush));
  PutTopicEverywhere(cluster);
  std::vector<ConsumerNode*> members;
  for (ConsumerGroup* group : groups) members.push_back(&cluster.AddMember(*group));
  base.RunFor(seconds(2));
  cluster.Send(12, seconds(1));
  base.RunFor(base.time().Between(0, 11'000));
  ElectedGroup& victim = base.groups()[cluster.random().Below(2)];
  BrokerNode& broker = *victim.master;
  SimDisk earlier(0);
  if (restore == Restore::kSnapshot) earlier.CloneFrom(broker.host().disk);
  const uint32_t first_lost = cluster.next_number();
  cluster.Send(24, seconds(1));
  cluster.AwaitDelivery();

  const bool reboot = cluster.random().Chance(1, 2);
  broker.Kill(reboot ? Loss::kPower : Loss::kProcess);
  broker.host().disk.CloneFrom(earlier);
  for (SentMessage& sent : cluster.history().messages) sent.may_be_lost = true;
  // New messages may reach the old positions before the consumers return.
  const bool cut_off = cluster.random().Chance(2, 3);
  for (ConsumerNode* member : members) {
    if (cut_off) base.world().network.Block(member->host().ip, broker.host().ip);
  }
  base.RunFor(base.time().Between(0, 3000));
  broker.Start();
  if (restore == Restore::kEmptyDirectory) cluster.PutTopic(victim, kQueueCount);
  base.RunFor(Millis(300));
  cluster.RestartProducer();  // It would avoid the broker for a while.
  const uint32_t first_new = cluster.next_number();
  cluster.Send(static_cast<int>(cluster.random().Between(10, 120)), base.time().Between(100, 2000));
  base.world().network.RemoveAllFaults();
  const auto on_victim = [&](const SentMessage& sent) { return sent.location.broker == victim.name; };
  const int64_t new_count = cluster.CountAcked(first_new, on_victim);
  cluster.Note(StrCat(reboot ? "rebooted, " : "", cut_off ? "cut off, " : "", "went back by at least ",
                      cluster.CountAcked(first_lost, on_victim) - new_count, ", new ", new_count));
  if (cluster.random().Chance(1, 2)) cluster.AwaitDelivery();
  cluster.SendUnderFaults();
}

void EmptyStore(DeliveryCluster& cluster) { TakeStoreBack(cluster, Restore::kEmptyDirectory); }

void RestoreSnapshot(DeliveryCluster& cluster) { TakeStoreBack(cluster, Restore::kSnapshot); }

// Expired messages are deleted for space while one group is still working on them, and another is stopped or
// has never run. The broker keeps running, because it counts from its start.
void OvertakeConsumer(DeliveryCluster& cluster) {
  GroupCluster& base = cluster.base();
  ConsumerGroup& slow = cluster.AddGroup(DrawClusteringKind(cluster));
  ConsumerGroup& stopped =
      cluster.AddGroup(cluster.random().Chance(1, 2) ? GroupKind::kPop : GroupKind::kPush);
  // Retention would delete retries and dead letters too, which the checker cannot follow.
  for (ConsumerGroup* group : {&slow, &stopped})
    cluster.SpecOf(*group).fail_once_per_mille = cluster.SpecOf(*group).fail_always_per_mille = 0;
  ElectedGroup& broker = base.groups().front();
  cluster.PutTopic(broker, 1);
  cluster.AddMember(slow);
  const bool has_run = cluster.random().Chance(2, 3);
  if (has_run) cluster.AddMember(stopped);
  cluster.Send(4, seconds(1));
  if (has_run) {
    cluster.AwaitDelivery();
    cluster.RemoveMember(stopped);
  } else {
    cluster.CreateGroup(stopped);
    cluster.Note("never run");
  }
  slow.work = seconds(1);
  cluster.Send(40, seconds(2), 50);  // A consumer buffers 1,000 messages of a queue.
  base.RunFor(base.time().Between(0, 10'000));
  base.AdvanceAllClocks(hours(73));
  SimDisk& disk = broker.master->host().disk;
  disk.OccupyPercent(80);
  for (int second = 0; !base.failed() && base.QueueStart(*broker.master, {cluster.topic(), 0}) <= 4;
       ++second) {
    if (second == 60)
      base.Report("liveness", "the broker keeps expired messages on a disk that is short of space");
    base.RunFor(seconds(1));
  }
  slow.work = {};
  base.RunFor(base.time().Between(1000, 5000));
  disk.OccupyPercent(0);
  cluster.AddMember(stopped);
  cluster.Send(10, seconds(1));
  cluster.AwaitDelivery();
  for (const ConsumerGroup* group : {&slow, &stopped})
    cluster.Note(
        StrCat("skipped ", cluster.UnfinishedCount(*group), " counted ", cluster.DeletedUnread(*group)));
}

constexpr DeliveryEpisode kEpisodes[] = {
    {"retention", "backlog", OvertakeConsumer, true}, {"pull-rollout", "payments", RollOutPullFilter},
    {"pop-rollout", "jobs", RollOutPopFilter},        {"added-queues", "parcels", AddQueues},
    {"added-broker", "shipments", AddBroker},         {"late-consumers", "invoices", StartConsumersLate},
    {"first-offset", "visits", KillAfterFirstOffset}, {"slow-transactions", kOrdersTopic, CommitSlowly, true},
    {"empty-store", "events", EmptyStore, true},      {"snapshot", "changes", RestoreSnapshot, true},
};

}  // namespace

std::span<const DeliveryEpisode> DeliveryEpisodes() { return kEpisodes; }

}  // namespace orbitmq::sim
