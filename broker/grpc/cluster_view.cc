// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/cluster_view.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "broker/grpc/grpc_errors.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/headers/admin.h"
#include "remoting/protocol/headers/grpc_endpoint.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::broker::grpc {
namespace {

constexpr Duration kLookupTimeout = std::chrono::seconds(2);
constexpr Duration kTemplateRouteAge = std::chrono::milliseconds(100);
constexpr Duration kAvoidanceTime = std::chrono::seconds(10);
// Brokers register with a restarted NameServer within a few seconds, but not at the same moment.
constexpr Duration kUnlistedMasterTime = std::chrono::seconds(10);
// The number of queues that remoting clients request for a new topic.
constexpr int32_t kNewTopicQueues = 4;

// Returns writable queue number `turn`, modulo their count, among those of the masters that `include`
// accepts.
template <class Include>
TopicQueue WritableQueue(const TopicLayout& layout, Include include, uint64_t turn) {
  int64_t count = 0;
  for (const TopicMaster& master : layout.masters) count += include(master) ? master.write_queues : 0;
  if (count == 0) return {};
  auto index = static_cast<int64_t>(turn % static_cast<uint64_t>(count));
  for (const TopicMaster& master : layout.masters) {
    if (!include(master)) continue;
    if (index < master.write_queues) return {&master, static_cast<QueueId>(index)};
    index -= master.write_queues;
  }
  return {};
}

pb::MessageType DeclaredType(const std::map<std::string, std::string>& attributes) {
  constexpr std::pair<std::string_view, pb::MessageType> kTypes[] = {
      {"NORMAL", pb::MessageType::kNormal}, {"FIFO", pb::MessageType::kFifo},
      {"DELAY", pb::MessageType::kDelay},   {"TRANSACTION", pb::MessageType::kTransaction},
      {"LITE", pb::MessageType::kLite},     {"PRIORITY", pb::MessageType::kPriority}};
  const auto declared = attributes.find("message.type");
  for (const auto& [name, type] : kTypes) {
    if (declared != attributes.end() && declared->second == name) return type;
  }
  return pb::MessageType::kUnspecified;
}

// An order configuration replaces the writable queues, as in Apache's proxy.
void ApplyOrderConfig(TopicLayout& layout) {
  for (TopicMaster& master : layout.masters) {
    const auto segment = std::ranges::find(layout.ring, master.name, &net::RingSegment::broker_name);
    master.write_queues = segment == layout.ring.end() ? 0 : segment->queue_count;
  }
}

// Every endpoint creates a topic on the same broker. Otherwise the topic would spread over further brokers
// during its first seconds, and its message groups would change queues.
TopicLayout ProvisionalLayout(const TopicLayout& template_topic) {
  const auto& masters = template_topic.masters;
  const auto first =
      std::ranges::find_if(masters, [](const auto& master) { return master.write_queues > 0; });
  if (first == masters.end()) return {};
  TopicMaster master = *first;
  master.read_queues = master.write_queues = std::min(master.write_queues, kNewTopicQueues);
  return {.masters = {master}, .ring = {{master.name, master.write_queues}}, .provisional = true};
}

GroupRef DefaultGroup() { return std::make_shared<const proto::SubscriptionGroupConfig>(); }

}  // namespace

Result<TopicQueue> QueueOfMessageGroup(const TopicLayout& layout, std::string_view message_group) {
  int64_t count = 0;
  for (const net::RingSegment& segment : layout.ring) count += segment.queue_count;
  if (count == 0) return TopicQueue();
  int64_t index = net::ConsistentRingIndex(message_group, count);
  auto segment = layout.ring.begin();
  for (; index >= segment->queue_count; ++segment) index -= segment->queue_count;
  const auto master = std::ranges::find(layout.masters, segment->broker_name, &TopicMaster::name);
  // An acting master has no writable queues.
  if (master != layout.masters.end() && index < master->write_queues)
    return TopicQueue{&*master, static_cast<QueueId>(index)};
  return GrpcError(pb::Code::kHaNotAvailable, "the message group or lite topic is on replica group ",
                   Printable(segment->broker_name), ", which has no master now; retry later");
}

ClusterView::ClusterView(const GrpcContext& context, Executor& io)
    : context_(context),
      io_(io),
      topics_(
          context.env.clock(), io, [](const TopicLayout& layout) { return layout.exists; },
          [this, &io](const std::string& topic, Completion<TopicLayoutRef> done) {
            Spawn(io, lifetime_.token(), FetchTopic(topic), std::move(done));
          }),
      groups_(
          context.env.clock(), io,
          [](const proto::SubscriptionGroupConfig& group) { return !group.group_name.empty(); },
          [this, &io](const std::string& key, Completion<GroupRef> done) {
            Spawn(io, lifetime_.token(), FetchGroup(key), std::move(done));
          }),
      random_(context.env.NewRandom("broker-grpc-queue")) {}

Async<TopicLayoutRef> ClusterView::FindTopic(std::string topic) {
  Result<TopicLayoutRef> layout =
      co_await Await<TopicLayoutRef>([&](auto done) { topics_.Find(topic, std::move(done)); });
  if (!layout.ok() || (*layout)->exists) co_return layout;
  Refresh(topic);
  if ((*layout)->provisional) co_return layout;
  co_return GrpcError(pb::Code::kTopicNotFound, "topic ", topic,
                      " does not exist or has no running broker; create it with mqadmin updateTopic");
}

Async<TopicMaster> ClusterView::FindMaster(std::string topic, std::string broker_name) {
  const Result<TopicLayoutRef> layout = co_await FindTopic(topic);
  if (!layout.ok()) co_return layout.status();
  for (const TopicMaster& master : (*layout)->masters) {
    if (master.name == broker_name) co_return master;
  }
  if ((*layout)->provisional)
    co_return GrpcError(pb::Code::kTopicNotFound, "topic ", topic, " does not exist");
  Refresh(topic);
  co_return GrpcError(pb::Code::kHaNotAvailable, "replica group ", Printable(broker_name),
                      " has no master that serves topic ", topic);
}

Async<std::vector<TopicMaster>> ClusterView::MastersOf(std::set<std::string> topics) {
  std::vector<TopicMaster> masters;
  for (const std::string& topic : topics) {
    auto lookup = FindTopic(topic);
    const Result<TopicLayoutRef> layout = co_await lookup;
    if (!layout.ok()) continue;
    for (const TopicMaster& master : (*layout)->masters) {
      if (std::ranges::count(masters, master.address, &TopicMaster::address) == 0)
        masters.insert(master.local ? masters.begin() : masters.end(), master);
    }
  }
  co_return masters;
}

Async<GroupRef> ClusterView::FindGroup(TopicMaster master, std::string group) {
  if (master.local) {
    const GroupRef config = context_.groups.Find(group);
    co_return config != nullptr ? config : DefaultGroup();
  }
  const std::string key = StrCat(master.address.ToString(), ' ', group);
  Result<GroupRef> config = co_await Await<GroupRef>([&](auto done) { groups_.Find(key, std::move(done)); });
  co_return config;
}

Async<GroupRef> ClusterView::FindConsumerGroup(std::string topic, TopicMaster master, std::string group) {
  auto lookup = FindGroup(master, group);
  Result<GroupRef> config = co_await lookup;
  const TopicLayoutRef layout = topics_.Peek(topic);
  if (!config.ok() || layout == nullptr || layout->type != pb::MessageType::kLite ||
      proto::LiteSettingsOf(**config))
    co_return config;
  for (const TopicMaster& other : layout->masters) {
    if (other.name == master.name) continue;
    auto other_lookup = FindGroup(other, group);
    Result<GroupRef> other_config = co_await other_lookup;
    if (other_config.ok() && proto::LiteSettingsOf(**other_config)) co_return other_config;
  }
  co_return config;
}

Async<GroupRef> ClusterView::FetchGroup(std::string key) {
  const size_t space = key.rfind(' ');
  const Result<Endpoint> address = ParseEndpoint(key.substr(0, space));
  if (!address.ok()) co_return address.status();
  const proto::GetSubscriptionGroupConfigRequestHeader header{.group = key.substr(space + 1)};
  auto config = co_await Await<proto::SubscriptionGroupConfig>([&](auto done) {
    net::Invoke(context_.server_rpc, *address,
                proto::MakeRequest(proto::RequestCode::kGetSubscriptiongroupConfig, header), kLookupTimeout,
                std::move(done));
  });
  if (config.ok()) co_return std::make_shared<const proto::SubscriptionGroupConfig>(*std::move(config));
  if (config.status().code() == StatusCode::kNotFound) co_return DefaultGroup();
  co_return config.status();
}

TopicLayout ClusterView::LayoutOf(const proto::TopicRouteData& route,
                                  const net::AwaitedQueues& awaited) const {
  TopicLayout layout{.ring = net::HashRingOf(route, awaited), .exists = !route.queue_datas.empty()};
  std::ranges::stable_sort(layout.ring, {}, &net::RingSegment::broker_name);
  for (net::RingSegment& segment : layout.ring)
    segment.queue_count = std::min(segment.queue_count, limits::kQueuesPerTopicMax);
  for (const auto& [name, queue_count] : awaited)
    layout.gone_at[name] = context_.env.clock().Monotonic() + proto::kLeaseOutageMax;
  for (const proto::QueueData& queues : route.queue_datas) {
    layout.gone_at[queues.broker_name] = kNever;
    const auto broker =
        std::ranges::find(route.broker_datas, queues.broker_name, &proto::BrokerData::broker_name);
    if (broker == route.broker_datas.end() || !broker->broker_addrs.contains(kMasterId)) continue;
    const std::string& address = broker->broker_addrs.at(kMasterId);
    const Result<Endpoint> endpoint = ParseEndpoint(address);
    if (!endpoint.ok()) continue;
    const auto count = [](bool allowed, int32_t declared) {
      return allowed ? std::clamp(declared, 0, limits::kQueuesPerTopicMax) : 0;
    };
    layout.masters.push_back({.name = queues.broker_name,
                              .address = *endpoint,
                              .local = queues.broker_name == context_.identity.name &&
                                       (address == context_.identity.address ||
                                        address == context_.options.Get()->readvertised_address),
                              .read_queues = count(perm::Readable(queues.perm), queues.read_queue_nums),
                              .write_queues = count(perm::Writable(queues.perm), queues.write_queue_nums)});
  }
  std::ranges::sort(layout.masters, {}, &TopicMaster::name);
  if (!route.order_topic_conf.value_or("").empty()) ApplyOrderConfig(layout);
  return layout;
}

// The route that this broker would register.
proto::TopicRouteData ClusterView::LocalRoute(std::string_view topic) const {
  const TopicRef entry = context_.topics.Find(topic);
  if (entry == nullptr) return {};
  const BrokerIdentity& self = context_.identity;
  const int64_t broker_id = context_.options.Get()->broker_id;
  return {.broker_datas = {{.broker_addrs = {{broker_id, self.address}}, .broker_name = self.name}},
          .queue_datas = {{.broker_name = self.name,
                           .perm = entry->config.perm,
                           .read_queue_nums = entry->config.read_queue_nums,
                           .write_queue_nums = entry->config.write_queue_nums}}};
}

Async<TopicLayout> ClusterView::FetchLayout(std::string topic, Duration age_max) {
  if (context_.options.Get()->namesrv_addr.empty()) co_return LayoutOf(LocalRoute(topic));
  const Result<RouteRef> route =
      co_await Await<RouteRef>([&](auto done) { context_.routes.Find(topic, age_max, std::move(done)); });
  if (!route.ok()) co_return route.status();
  co_return LayoutOf((*route)->route, (*route)->awaited);
}

Async<TopicLayoutRef> ClusterView::FetchTopic(std::string topic) {
  const MonoTime asked_at = context_.env.clock().Monotonic();
  Result<TopicLayout> layout = co_await FetchLayout(topic, Duration::zero());
  if (!layout.ok()) co_return layout.status();
  // A NameServer that has just restarted knows no topics. If the topic's brokers are down instead, sends
  // should fail rather than create the topic on another broker.
  const TopicLayoutRef previous = topics_.Peek(topic);
  if (IsKnown(topic) && !MayHaveBeenDeleted(topic, *previous)) {
    KeepUnlistedGroups(*previous, *layout);
    if (!layout->exists) {
      previous->gone_at = layout->gone_at;
      previous->asked_at = asked_at;
      co_return previous;
    }
    KeepUnlistedMasters(*previous, *layout);
  }
  // Clients can connect before this broker has registered its topics.
  if (!layout->exists) layout = LayoutOf(LocalRoute(topic));
  if (layout->exists) {
    const Result<pb::MessageType> type = co_await FetchType(topic, layout->masters);
    // The type only guards against mistakes, so an unreachable broker must not make the topic unusable.
    if (type.ok()) layout->type = *type;
  } else if (!topic.starts_with('%')) {
    const std::string template_name(names::kAutoCreateTopic);
    const Result<TopicLayout> template_topic = co_await FetchLayout(template_name, kTemplateRouteAge);
    if (!template_topic.ok()) co_return template_topic.status();
    layout = ProvisionalLayout(*template_topic);
  }
  const MonoTime now = context_.env.clock().Monotonic();
  layout->others_gone_at = previous != nullptr ? previous->others_gone_at : now + proto::kLeaseOutageMax;
  if (IsKnown(topic) && !layout->exists) layout->others_gone_at = now;  // The topic was deleted.
  layout->asked_at = asked_at;
  // Start anywhere, or a topic with few messages would always use its first queue after a refresh.
  layout->next_turn = random_.Next();
  co_return std::make_shared<const TopicLayout>(*std::move(layout));
}

Async<pb::MessageType> ClusterView::FetchType(std::string topic, std::vector<TopicMaster> masters) {
  // A slave's table is recent enough, and needs no request.
  const bool own_group = std::ranges::count(masters, context_.identity.name, &TopicMaster::name) > 0;
  if (const TopicRef own = context_.topics.Find(topic); own != nullptr && own_group)
    co_return DeclaredType(own->config.attributes);
  if (masters.empty()) co_return pb::MessageType::kUnspecified;
  const auto reachable =
      std::ranges::find_if_not(masters, [this](const auto& master) { return IsAvoided(master); });
  const TopicMaster& master = reachable == masters.end() ? masters.front() : *reachable;
  const proto::GetTopicConfigRequestHeader header{.topic = topic};
  const auto config = co_await Await<proto::TopicConfigAndQueueMapping>([&](auto done) {
    net::Invoke(context_.server_rpc, master.address,
                proto::MakeRequest(proto::RequestCode::kGetTopicConfig, header), kLookupTimeout,
                std::move(done));
  });
  if (!config.ok()) co_return config.status();
  co_return DeclaredType(config->attributes);
}

void ClusterView::ReportFailure(const std::string& topic, const TopicMaster& master) {
  context_.routes.MarkSuspect(master.address);
  Refresh(topic);
}

void ClusterView::ReportMissing(const std::string& topic) {
  if (const TopicLayoutRef layout = topics_.Peek(topic)) layout->reported_missing = true;
  Refresh(topic);
}

bool ClusterView::IsKnown(const std::string& topic) const {
  const TopicLayoutRef layout = topics_.Peek(topic);
  return layout != nullptr && layout->exists;
}

Async<bool> ClusterView::IsGone(std::string topic, std::string broker_name) {
  const MonoTime began = context_.env.clock().Monotonic();
  const auto is_absent = [&](const TopicLayoutRef& layout) {
    return layout != nullptr && !layout->gone_at.contains(broker_name) &&
           context_.env.clock().Monotonic() >= layout->others_gone_at;
  };
  // The group may be newer than the cached route. The first lookup may join one that began too early.
  for (int lookups = 0; lookups < 2 && is_absent(topics_.Peek(topic)); ++lookups) {
    const Duration until_refreshable = RefreshingCache<TopicLayout>::kSuspectAge + Millis(1);
    (void)co_await SleepUntil(io_, context_.env.clock().Monotonic() + until_refreshable);
    Refresh(topic);
    auto lookup = FindTopic(topic);
    (void)co_await lookup;
    const TopicLayoutRef layout = topics_.Peek(topic);
    if (is_absent(layout) && layout->asked_at >= began) co_return true;
  }
  co_return false;
}

void ClusterView::KeepUnlistedGroups(const TopicLayout& previous, TopicLayout& layout) const {
  const MonoTime now = context_.env.clock().Monotonic();
  for (const auto& [name, gone_at] : previous.gone_at) {
    const auto current = layout.gone_at.find(name);
    const bool listed = current != layout.gone_at.end() && current->second == kNever;
    if (!listed && gone_at > now) layout.gone_at[name] = std::min(gone_at, now + proto::kLeaseOutageMax);
  }
}

bool ClusterView::MayHaveBeenDeleted(const std::string& topic, const TopicLayout& previous) const {
  return previous.reported_missing || (std::ranges::any_of(previous.masters, &TopicMaster::local) &&
                                       context_.topics.Find(topic) == nullptr);
}

// The message groups of an unlisted master cannot go elsewhere, so one that still responds stays for a while.
void ClusterView::KeepUnlistedMasters(const TopicLayout& previous, TopicLayout& layout) const {
  const MonoTime now = context_.env.clock().Monotonic();
  for (TopicMaster master : previous.masters) {
    if (std::ranges::count(layout.masters, master.name, &TopicMaster::name) > 0) continue;
    master.kept_until = std::min(master.kept_until, now + kUnlistedMasterTime);
    if (master.kept_until > now && !IsAvoided(master)) layout.masters.push_back(std::move(master));
  }
  std::ranges::sort(layout.masters, {}, &TopicMaster::name);
}

void ClusterView::Avoid(const TopicMaster& master) {
  const MonoTime now = context_.env.clock().Monotonic();
  std::erase_if(avoided_until_, [now](const auto& entry) { return entry.second <= now; });
  avoided_until_[master.address] = now + kAvoidanceTime;
}

bool ClusterView::IsAvoided(const TopicMaster& master) const {
  const auto found = avoided_until_.find(master.address);
  return found != avoided_until_.end() && found->second > context_.env.clock().Monotonic();
}

TopicQueue ClusterView::NextQueue(const TopicLayout& layout) const {
  const uint64_t turn = layout.next_turn++;
  const auto is_healthy = [this](const TopicMaster& master) { return !IsAvoided(master); };
  if (const TopicQueue queue = WritableQueue(layout, is_healthy, turn); queue.master != nullptr) return queue;
  return WritableQueue(
      layout, [](const TopicMaster&) { return true; }, turn);
}

}  // namespace orbitmq::broker::grpc
