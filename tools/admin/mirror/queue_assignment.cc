// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/queue_assignment.h"

#include <algorithm>

#include "common/base/strings.h"
#include "tools/admin/mirror/copy_format.h"

namespace orbitmq::tools {

std::map<MessageQueue, MessageQueue> QueueAssignment::Assigned(const std::string& topic) const {
  std::map<MessageQueue, MessageQueue> assigned;
  for (auto& [name, target] : targets_) {
    const auto& queues = target.state().queues;
    for (auto at = queues.lower_bound(topic + "/"); at != queues.end() && at->second.topic == topic; ++at)
      assigned.emplace(at->second.source(), MessageQueue{topic, name, at->second.target_queue});
  }
  return assigned;
}

Status QueueAssignment::Assign(const TopicQueues& source, Result<TopicQueues> target) {
  const std::string& topic = source.readable.front().topic;
  auto assigned = Assigned(topic);
  const auto is_new = [&assigned](const MessageQueue& queue) { return !assigned.contains(queue); };
  // A topic that was there before the mirror keeps its queues, unless the source gains some, or it loses one
  // that the mirror writes to.
  const auto is_removed = [&target](const auto& entry) {
    return !target->ring.empty() && !std::ranges::contains(target->ring, entry.second);
  };
  const bool must_grow =
      target.ok() && !assigned.empty() &&
      (std::ranges::any_of(source.readable, is_new) || std::ranges::any_of(assigned, is_removed));
  if (target.ok() ? must_grow && target->ring.size() < source.readable.size()
                  : target.status().code() == StatusCode::kNotFound)
    target = ProvideTargetQueues(context_.source, context_.target, source.readable);
  if (!target.ok()) return target.status().Annotate("target");
  for (size_t i = 0; i < source.readable.size(); ++i) {
    const MessageQueue& from = source.readable[i];
    if (!is_new(from)) continue;
    if (target->ring.empty()) return {StatusCode::kFailedPrecondition, "the target has no writable queue"};
    const auto in_ring = std::ranges::find(source.ring, from);
    const size_t index =
        in_ring == source.ring.end() ? i : static_cast<size_t>(in_ring - source.ring.begin());
    const MessageQueue& to = target->ring[index % target->ring.size()];
    if (Status added = AddPosition(from, to); !added.ok()) return added;
    assigned.emplace(from, to);
  }
  const auto target_of = [&assigned](const MessageQueue& from) { return assigned[from]; };
  if (!source.ring.empty() && !std::ranges::equal(source.ring, target->ring, {}, target_of) &&
      rehashed_topics_.insert(topic).second) {
    context_.target.cluster().observer().Warn(
        StrCat("keys of ", topic, " hash to other queues at the target (", target->ring.size(),
               " queues) than at the source (", source.ring.size(),
               "); to keep their order, let the groups drain before the producers switch"));
  }
  return {};
}

Status QueueAssignment::AddPosition(const MessageQueue& from, const MessageQueue& to) {
  const auto origin = context_.source.MasterOf(from.broker_name);
  if (!origin.ok()) return origin.status();
  TargetGroup& target = targets_.at(to.broker_name);
  AdminConnection& source = context_.source.cluster().admin();
  const auto begin = source.Call(&net::BrokerStub::GetMinOffset, *origin, from.topic, from.queue_id);
  if (!begin.ok()) return begin.status();
  MirrorPosition position{from.topic, from.broker_name, from.queue_id, to.queue_id, *begin};
  // The mirror has been stopped for longer than the target keeps messages. Its offset at the source has
  // advanced only past acknowledged copies, and does not expire.
  if (target.state_expired()) {
    const auto query = CommittedOffsetQuery(MirrorObjectName(context_.name), from);
    const auto committed = source.Call(&net::BrokerStub::QueryConsumerOffset, *origin, query);
    if (!committed.ok()) return committed.status();
    position.next = committed->value_or(*begin);
  }
  if (position.next > *begin) {
    const auto last =
        source.Call(&net::BrokerStub::Pull, *origin, PagePullHeader(from, position.next - 1, 1));
    if (!last.ok()) return last.status();
    position.last_stored_ms = StoreTimeAt(position.next - 1, *last);
  }
  const auto end = context_.target.cluster().admin().Call(&net::BrokerStub::GetMaxOffset, target.master(),
                                                          to.topic, to.queue_id);
  if (!end.ok()) return end.status();
  position.scan_from = *end;
  // If the state has been deleted, the newest copy still tells where to continue.
  constexpr int64_t kSearchedMessages = 256;
  const Status searched = ForEachStoredMessage(
      context_.target.cluster(), {to, target.master()},
      {std::max<int64_t>(*end - kSearchedMessages, 0), *end}, [&](const MessageView& stored) {
        const auto hop = LastHopBy(context_.name, stored);
        if (!hop || hop->broker_name != from.broker_name || hop->queue_id != from.queue_id) return;
        if (target.state_expired() && hop->offset < position.next - 1) return;
        position.next = hop->offset + 1;
        position.last_stored_ms = hop->stored_ms;
      });
  if (!searched.ok()) return searched;
  target.state().queues[MirrorQueueText(from)] = std::move(position);
  return {};
}

}  // namespace orbitmq::tools
