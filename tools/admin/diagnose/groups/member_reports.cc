// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/groups/member_reports.h"

#include <algorithm>
#include <map>
#include <vector>

#include "common/base/strings.h"
#include "common/filter/suspicious_tag.h"
#include "common/message/names.h"
#include "remoting/restart/filter_survey.h"
#include "tools/admin/text/running_info_text.h"

namespace orbitmq::tools {
namespace {

GroupQueue& QueueNamed(const MessageQueue& queue, GroupSnapshot& snapshot) {
  const auto found = std::ranges::find(snapshot.queues, queue, &GroupQueue::queue);
  if (found != snapshot.queues.end()) return *found;
  return snapshot.queues.emplace_back(GroupQueue{.queue = queue, .committed = false});
}

// Java's ordered consumer counts the messages of the current call separately.
int64_t HeldCount(const proto::ProcessQueueInfo& state) {
  return int64_t{state.cached_msg_count} + state.transaction_msg_count;
}

int64_t FirstHeld(const proto::ProcessQueueInfo& state) {
  return state.transaction_msg_count > 0 ? state.transaction_msg_min_offset : state.cached_msg_min_offset;
}

double MeanCallMs(const proto::ConsumerRunningInfo& info) {
  double mean_ms = 0;
  for (const auto& [topic, status] : info.status_table) {
    // Fast calls round to 0.
    if (status.consume_ok_tps > 0) mean_ms = std::max({mean_ms, status.consume_rt, 1.0});
  }
  return mean_ms;
}

void AddLongestCall(const std::string& client, const proto::ConsumerRunningInfo& info,
                    GroupSnapshot& snapshot) {
  if (!info.longest_call) return;
  const proto::RunningCall& call = *info.longest_call;
  const auto queue = std::ranges::find(snapshot.queues, call.message_queue, &GroupQueue::queue);
  if (queue == snapshot.queues.end() || call.running_ms <= queue->call_ms) return;
  queue->owner = client;
  queue->held_offset = call.offset;
  queue->held_id = call.msg_id;
  queue->call_ms = call.running_ms;
  queue->mean_call_ms = MeanCallMs(info);
}

// Derives the lag of a queue that has no committed offset from the position of its owner, which may have
// started at the end of the queue. With several owners, as in broadcasting mode, uses the one furthest
// behind.
void ApplyOwnerPosition(const proto::ProcessQueueInfo& owner, GroupQueue& queue) {
  const int64_t position = owner.cached_msg_count > 0 ? owner.cached_msg_min_offset
                                                      : std::max(owner.commit_offset, queue.pulled_to);
  const int64_t lag = std::max<int64_t>(queue.end - position, 0);
  queue.lag = queue.owner.empty() ? lag : std::max(queue.lag, lag);
  queue.in_flight = std::min<int64_t>(owner.cached_msg_count, queue.lag);
}

std::vector<std::string> DuplicateIds(const proto::ConsumerConnection& members) {
  std::map<std::string, int> counts;
  for (const proto::Connection& member : members.connection_set) ++counts[member.client_id];
  std::vector<std::string> duplicates;
  for (const auto& [id, count] : counts) {
    if (count > 1) duplicates.push_back(Printable(id));
  }
  return duplicates;
}

bool IsOrdered(const proto::ConsumerRunningInfo& info) {
  return EqualsIgnoreCase(Property(info, "PROP_CONSUMEORDERLY"), "true");
}

// OrbitMQ's SDK reports the strategy's name; the Java client reports "package.Class@hash".
std::string StrategyOf(const proto::ConsumerRunningInfo& info) {
  const std::string reported = Property(info, "allocateMessageQueueStrategy");
  const std::string name = reported.substr(0, reported.find('@'));
  if (name.ends_with(".AllocateMessageQueueAveragely")) return "AVG";
  if (name.ends_with(".AllocateMessageQueueAveragelyByCircle")) return "AVG_BY_CIRCLE";
  if (name.ends_with(".AllocateMessageQueueConsistentHash")) return "CONSISTENT_HASH";
  return Printable(name);
}

// A pull consumer reports nothing, because its application decides about the order.
void RecordConcurrency(const std::string& client, const proto::ConsumerRunningInfo& info,
                       GroupSnapshot& snapshot) {
  if (!EqualsIgnoreCase(Property(info, "PROP_CONSUMEORDERLY"), "false")) return;
  // The broker gives a gRPC client the messages of one message group one at a time.
  if (Property(info, "protocol") != "gRPC") snapshot.concurrent_member = Printable(client);
}

void RecordMemberKind(const std::string& client, const proto::ConsumerRunningInfo& info,
                      GroupSnapshot& snapshot) {
  // A push consumer may pop one topic and pull another, and always pulls its retry topic.
  const bool pulls =
      std::ranges::any_of(info.mq_table, [](const auto& entry) { return !IsRetryTopic(entry.first.topic); });
  const bool pops = !info.mq_pop_table.empty() || Property(info, "PROP_CONSUME_TYPE") == "CONSUME_POP";
  if (pops != pulls) (pops ? snapshot.popping_member : snapshot.pulling_member) = client;
  (IsOrdered(info) ? snapshot.ordered_member : snapshot.unordered_member) = client;
  if (const std::string name = StrategyOf(info); !pops && !name.empty()) snapshot.strategies.insert(name);
}

void AddFilters(const proto::ConsumerConnection& members, GroupSnapshot& snapshot) {
  for (const auto& [topic, subscription] : members.subscription_table) {
    if (subscription.sub_string == kSubscribeAll || subscription.sub_string.empty()) continue;
    snapshot.filters.push_back(StrCat(Printable(topic), ": ", Printable(subscription.sub_string)));
    if (!IsTagExpression(subscription.expression_type)) continue;
    if (const auto suspicious = FindSuspiciousTag(subscription.tags_set)) {
      snapshot.filter_warning =
          StrCat("the subscription to ", Printable(topic), " matches only the tag \"",
                 Printable(suspicious->tag), "\", which looks like ", suspicious->looks_like);
    }
  }
}

// A deployment passes through different topics too, but skips nothing then. SameSubscriptions has decided
// whether that has lasted too long.
void AddSubscriptionConflict(const RunningInfos& infos, GroupSnapshot& snapshot) {
  snapshot.subscription_conflict = net::DescribeFilterConflict(infos);
  if (!snapshot.subscription_conflict.empty()) snapshot.same_subscriptions = false;
  if (snapshot.same_subscriptions || !snapshot.subscription_conflict.empty()) return;
  std::map<std::string, std::string> subscribers;  // One for each topic.
  for (const auto& [client, info] : infos) {
    for (const SubscriptionData& own : info.subscription_set)
      subscribers.try_emplace(own.topic, proto::DescribeSubscriber(client, own));
  }
  for (const auto& [client, info] : infos) {
    for (const auto& [topic, subscriber] : subscribers) {
      if (std::ranges::count(info.subscription_set, topic, &SubscriptionData::topic) > 0) continue;
      snapshot.subscription_conflict = StrCat(subscriber, ", but ", Printable(client),
                                              " does not, so its share of the queues stays unread");
      return;
    }
  }
}

}  // namespace

void AddMemberReports(const GroupMembers& members, const RunningInfos& infos, int64_t now_ms,
                      GroupSnapshot& snapshot) {
  snapshot.members = members.connection.connection_set.size();
  snapshot.responding_members = infos.size();
  snapshot.duplicate_ids = DuplicateIds(members.connection);
  AddFilters(members.connection, snapshot);
  snapshot.same_subscriptions = SameSubscriptions(infos, now_ms);
  if (members.connection.message_model != proto::MessageModel::kBroadcasting)
    AddSubscriptionConflict(infos, snapshot);
  AddMembers(members.group, infos, snapshot);
}

void AddMembers(const std::string& group, const RunningInfos& infos, GroupSnapshot& snapshot) {
  for (const auto& [client, info] : infos) {
    const int64_t clock_ms = EstimateMemberClock(info, 0);
    const bool shares = Property(info, "messageModel") != "BROADCASTING";
    RecordConcurrency(client, info, snapshot);
    if (shares) RecordMemberKind(Printable(client), info, snapshot);
    for (const auto& [queue, state] : info.mq_table) {
      GroupQueue* at = &QueueNamed(queue, snapshot);
      at->awaits_lock = shares && IsOrdered(info) && !state.locked;
      // An owner without the lock has not started; any delivered messages went to a previous owner.
      if (!at->committed && !at->awaits_lock) ApplyOwnerPosition(state, *at);
      // Of several owners, the one that is furthest behind stands for the queue.
      if (at->cached > 0 && (HeldCount(state) == 0 || FirstHeld(state) > at->held_offset)) continue;
      at->owner = client;
      at->last_pull_ms = state.last_pull_timestamp;
      at->idle_ms = state.last_consume_timestamp > 0 ? clock_ms - state.last_consume_timestamp : 0;
      at->cached = HeldCount(state);
      at->held_offset = FirstHeld(state);
      // The broker's position may be that of another broadcasting member.
      const int64_t fetched_to = std::max(shares ? at->pulled_to : 0, state.cached_msg_max_offset + 1);
      at->finished_later = at->cached > 0 && !IsOrdered(info) ? fetched_to - at->held_offset - at->cached : 0;
      at->mean_call_ms = MeanCallMs(info);
    }
    for (const auto& [queue, state] : info.mq_pop_table) {
      for (GroupQueue& progress : snapshot.queues) {
        if (!PopCovers(queue, group, progress.queue)) continue;
        progress.owner = client;
        progress.popped = true;
        progress.last_pull_ms = std::max(progress.last_pull_ms, state.last_pop_timestamp);
      }
    }
    for (const auto& [topic, status] : info.status_table) {
      snapshot.ok_tps += status.consume_ok_tps;
      snapshot.failed_tps += status.consume_failed_tps;
    }
  }
  for (const auto& [client, info] : infos) AddLongestCall(client, info, snapshot);
}

}  // namespace orbitmq::tools
