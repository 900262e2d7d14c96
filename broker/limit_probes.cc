// SPDX-License-Identifier: Apache-2.0
#include "broker/limit_probes.h"

#include "common/message/lite_topic.h"

namespace orbitmq::broker {
namespace {

// The name up to its first digit, such as "orders-*". Applications that leak topics or groups usually put an
// id in the name, so the prefix identifies the application.
std::string NamePrefix(std::string_view name) {
  const size_t digit = name.find_first_of("0123456789");
  return digit == name.npos ? std::string(name) : std::string(name.substr(0, digit)) + '*';
}

}  // namespace

void SetLimitProbes(const LimitedComponents& broker, LimitRegistry& limits) {
  const TopicTable& topics = *broker.tables.topics;
  const auto topics_by_prefix = [&topics] {
    LimitUsage usage;
    for (const TopicRef& topic : topics.List()) ++usage[NamePrefix(topic->config.topic_name)];
    return usage;
  };
  limits.SetProbe(Limit::kTopics,
                  {[&topics] { return static_cast<int64_t>(topics.size()); }, topics_by_prefix});

  const GroupTable& groups = *broker.tables.groups;
  const auto groups_by_prefix = [&groups] {
    LimitUsage usage;
    for (const GroupRef& group : groups.List()) ++usage[NamePrefix(group->group_name)];
    return usage;
  };
  limits.SetProbe(Limit::kConsumerGroups,
                  {[&groups] { return static_cast<int64_t>(groups.size()); }, groups_by_prefix});

  const OffsetTable& offsets = broker.tables.offsets->table();
  const auto offsets_by_group_prefix = [&offsets] {
    LimitUsage usage;
    for (const auto& [group, size] : offsets.SizeByGroup()) usage[NamePrefix(group)] += size;
    return usage;
  };
  limits.SetProbe(Limit::kConsumerOffsets, {[&offsets] { return offsets.size(); }, offsets_by_group_prefix});

  const ClientTable& clients = broker.clients;
  limits.SetProbe(Limit::kClientMemory, {[&clients] { return clients.memory_bytes(); },
                                         [&clients] { return clients.MemoryByPeer(); },
                                         [&clients] { return clients.MemoryByUser(); }});

  store::MessageStore& store = broker.store;
  const auto queues_by_prefix = [&store] {
    LimitUsage usage;
    const auto names = store.Topics();
    for (const auto& name : names) ++usage[NamePrefix(*name)];
    // The rest are lite queues, which are too many to visit.
    const int64_t rest = store.stats().topics_and_light_queues - std::ssize(names);
    if (rest > 0 && !store.LiteQueuesAfter({}, 1).empty()) usage[std::string(kLiteQueuePrefix)] += rest;
    return usage;
  };
  limits.SetProbe(Limit::kLightQueues,
                  {[&store] { return store.stats().topics_and_light_queues; }, queues_by_prefix});
  // A queued send is a request in progress, so the same connections are the largest holders of both limits.
  limits.SetProbe(Limit::kAppendQueue, {[&store] { return store.stats().append_queue_bytes; },
                                        [&limits] { return limits.UsageByHolder(Limit::kRequestMemory); },
                                        [&limits] { return limits.UsageByUser(Limit::kRequestMemory); },
                                        [&store] { return store.stats().append_rejected_full; }});

  limits.OnRelease([&locks = broker.locks, &parked = broker.parked_requests](const std::string& user) {
    locks.Release(user);
    parked.ExpireAllOf(user);
  });
}

}  // namespace orbitmq::broker
