// SPDX-License-Identifier: Apache-2.0
#include "broker/routing/consumer_discovery.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/message/names.h"
#include "store/api/archive.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kDiscoveryTimeout = std::chrono::seconds(3);

// The offsets in a retry topic determine which group owns it, and the other topics are local to a broker.
bool IsSharedTopic(std::string_view topic) {
  return !IsRetryTopic(topic) && !IsDlqTopic(topic) && !IsSystemTopic(topic);
}

}  // namespace

// Apache's broker tests whether the message is likely to be in memory. The store time is in the record, so
// replicas agree on it. If the record cannot be read, replaying is safer than skipping.
bool HasOldHistory(store::MessageStore& store, const QueueKey& queue, WallTime now) {
  const auto stored = store.StoreTimeAt(queue, QueueOffset{0});
  return stored && *stored <= now - kReplayAgeMax;
}

ConsumerDiscovery::ConsumerDiscovery(Dependencies deps)
    : deps_(std::move(deps)), remote_consumers_(deps_.cluster) {
  deps_.topics.OnCreated([this](const std::string& topic) {
    if (!IsSharedTopic(topic)) return;
    (void)deps_.cluster.loop.Post([this, topic] {
      created_.insert(topic);
      StartRound();
    });
  });
}

void ConsumerDiscovery::Poll() {
  (void)deps_.cluster.loop.Post([this] { StartRound(); });
}

void ConsumerDiscovery::StartRound() {
  CHECK_ON(deps_.cluster.loop);
  if (running_) return;
  if (!deps_.is_master()) return visited_.clear();
  running_ = true;
  Spawn(deps_.cluster.loop, lifetime_.token(), RunRound(std::exchange(created_, {})),
        Completion<Done>([this](const Result<Done>& outcome) {
          if (outcome.status().code() == StatusCode::kCancelled) return;
          running_ = false;
          if (!created_.empty()) Poll();
        }));
}

Async<ConsumerDiscovery::Neighbours> ConsumerDiscovery::FindNeighbours() {
  Neighbours neighbours;
  if (deps_.cluster.resolver.namesrvs().empty()) co_return neighbours;
  const Result<proto::ClusterInfo> cluster = co_await Await<proto::ClusterInfo>(
      [&](auto done) { deps_.cluster.resolver.FetchCluster(kDiscoveryTimeout, std::move(done)); });
  if (!cluster.ok()) co_return cluster.status();
  const auto is_neighbour = [&self = deps_.cluster.identity](const auto& entry) {
    return entry.second.cluster == self.cluster && entry.first != self.name;
  };
  for (const auto& entry : cluster->broker_addr_table) {
    if (!is_neighbour(entry) || entry.second.broker_addrs.empty()) continue;
    if (const auto address = ParseEndpoint(entry.second.broker_addrs.begin()->second); address.ok())
      neighbours.brokers.emplace(entry.first, *address);
  }
  neighbours.any_lost =
      cluster->lost_broker_table && std::ranges::any_of(*cluster->lost_broker_table, is_neighbour);
  co_return neighbours;
}

Async<Done> ConsumerDiscovery::RunRound(std::set<std::string> created) {
  Async<Neighbours> find = FindNeighbours();
  const Result<Neighbours> neighbours = co_await find;
  if (!neighbours.ok()) {
    visited_.clear();  // While this broker is cut off, operators change only the other replica groups.
    for (const std::string& topic : created) deps_.topics.SetUnknownConsumers(topic, 0);
    co_return neighbours.status();
  }
  std::erase_if(visited_, [&](const std::string& name) { return !neighbours->brokers.contains(name); });
  const bool appeared = visited_.size() < neighbours->brokers.size();
  std::set<std::string> topics = created;
  // Only the return of a lost replica group can settle these.
  const std::map<std::string, QueueId> unknown = deps_.topics.TopicsWithUnknownConsumers();
  if (appeared || !neighbours->any_lost) {
    for (const auto& [topic, first_queue] : unknown) topics.insert(topic);
  }
  Result<Done> adopted = Done{};
  if (appeared) {
    Async<Done> adopt = AdoptStarts(*neighbours);
    adopted = co_await adopt;
    (void)co_await RunOn(deps_.worker, [&] {
      for (std::string& topic : YoungTopics()) topics.insert(std::move(topic));
      return Status();
    });
  }
  Result<RemoteConsumers::Found> found = RemoteConsumers::Found{};
  if (!topics.empty() && !neighbours->brokers.empty()) {
    found = co_await Await<RemoteConsumers::Found>([&](auto done) {
      remote_consumers_.Find({topics.begin(), topics.end()}, std::move(done));
    });
  }
  if (found.ok() && adopted.ok()) {
    for (const auto& [name, address] : neighbours->brokers) visited_.insert(name);
  }
  if (topics.empty()) co_return Done{};
  const bool complete = found.ok() && found->complete && !neighbours->any_lost;
  co_return co_await RunOn(deps_.worker, [&] {
    // Roles change on the worker too.
    if (!deps_.is_master()) return Status();
    for (const std::string& topic : topics) {
      const auto entry = unknown.find(topic);
      const QueueId first_queue = entry == unknown.end() ? 0 : entry->second;
      const bool committed = found.ok() && CommitStarts(topic, found->consumers[topic], first_queue);
      if (complete && committed) {
        deps_.topics.SetUnknownConsumers(topic, std::nullopt);
      } else if (created.contains(topic)) {
        deps_.topics.SetUnknownConsumers(topic, 0);
        deps_.env.log().Warn(
            "cannot list all consumer groups of a new topic; every group starts at its "
            "first message until the other replica groups respond",
            {{"topic", topic}, {"error", found.ok() ? "a replica group is down" : found.status().text()}});
      }
    }
    return Status();
  });
}

bool ConsumerDiscovery::CommitStarts(const std::string& topic, std::set<std::string> groups,
                                     QueueId first_queue) {
  const TopicRef entry = deps_.topics.Find(topic);
  if (entry == nullptr || BugInjected(Bug::kIgnoreGroupStart)) return true;
  // The topic was here before, and only these queues are new to its groups.
  if (first_queue > 0) groups.merge(deps_.offsets.GroupsOf(topic));
  bool changed = false;
  bool accepted = true;
  for (const std::string& group : groups) {
    if (!CheckGroupName(group).ok() || IsPredefinedGroup(group)) continue;
    for (QueueId id = first_queue; id < entry->config.read_queue_nums; ++id) {
      const OffsetKey key{group, topic, id};
      if (deps_.offsets.Query(key)) continue;
      const int64_t start = deps_.store.Range({topic, id}).value_or(store::OffsetRange{}).min.value;
      accepted &= deps_.offsets.Commit(key, start).ok();
      changed = true;
    }
  }
  if (changed) deps_.offsets.Flush({});
  return accepted;
}

// A group would start at the first message of these topics anyway, so it does not matter which came first.
std::vector<std::string> ConsumerDiscovery::YoungTopics() const {
  const WallTime now = deps_.env.clock().Wall();
  std::vector<std::string> young;
  for (const TopicRef& topic : deps_.topics.List()) {
    QueueKey queue{topic->config.topic_name, 0};
    // The broker's own topics have the INHERIT permission.
    bool replayed = IsSharedTopic(queue.topic) && !perm::Inherited(topic->config.perm);
    for (; replayed && queue.queue_id < topic->config.read_queue_nums; ++queue.queue_id) {
      replayed = deps_.store.archive().TiersOf(queue).local_min.value <= 0 &&
                 !HasOldHistory(deps_.store, queue, now);
    }
    if (replayed) young.push_back(queue.topic);
  }
  return young;
}

// A group that has not consumed yet has no offsets by which a broker that joins later could find it.
Async<Done> ConsumerDiscovery::AdoptStarts(Neighbours neighbours) {
  if (deps_.format_level.active() < proto::kGroupStartFormatLevel) co_return Done{};
  Status failure;
  for (const auto& neighbour : neighbours.brokers) {
    const auto table = co_await Await<proto::SubscriptionGroupWrapper>([&](auto done) {
      net::ScaleOutStub(deps_.cluster.rpc)
          .GetGroupStarts(neighbour.second, kDiscoveryTimeout, std::move(done));
    });
    if (!table.ok()) {
      failure = table.status();
      continue;
    }
    (void)co_await RunOn(deps_.worker, [&] {
      for (const auto& [name, group] : table->subscription_group_table) {
        if (group.orbitmq_start && deps_.is_master()) deps_.groups.AdoptStart(name, *group.orbitmq_start);
      }
      return Status();
    });
  }
  co_return ToResult(failure);
}

}  // namespace orbitmq::broker
