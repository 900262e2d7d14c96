// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/groups/group_collector.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/filter_hold.h"
#include "remoting/protocol/codes.h"
#include "remoting/stubs/console_stub.h"
#include "tools/admin/diagnose/groups/member_reports.h"
#include "tools/admin/query/groups/group_view.h"
#include "tools/admin/query/messages/dead_letters.h"
#include "tools/admin/query/messages/message_view.h"
#include "tools/admin/query/messages/pending_timers.h"
#include "tools/admin/query/topics/topic_view.h"

namespace orbitmq::tools {
namespace {

std::vector<GroupQueue> QueuesOf(const std::string& group, const proto::ConsumeStats& stats) {
  std::vector<GroupQueue> queues;
  for (const auto& [queue, offset] : stats.offset_table) {
    GroupQueue progress{.queue = queue,
                        .end = offset.broker_offset,
                        .pulled_to = offset.pull_offset,
                        .committed = offset.consumer_offset > 0};
    progress.lag = std::max<int64_t>(offset.broker_offset - offset.consumer_offset, 0);
    progress.in_flight = std::max<int64_t>(offset.pull_offset - offset.consumer_offset, 0);
    progress.last_commit_ms = offset.last_timestamp;
    progress.acknowledged_later = offset.consumer_offset - offset.committed();
    progress.popped =
        stats.popped_topics && std::ranges::any_of(*stats.popped_topics, [&](const std::string& topic) {
          return PopCovers({topic, progress.queue.broker_name, -1}, group, progress.queue);
        });
    progress.popped |= queue.queue_id == proto::kAllLiteTopicsQueueId;
    queues.push_back(std::move(progress));
  }
  return queues;
}

// Fills in the age of the oldest unconsumed message of each lagging queue, as reported by the brokers.
// Returns the broker of each request that failed, by group.
std::multimap<std::string, Endpoint> AddMessageAges(Cluster& cluster, const std::vector<Endpoint>& brokers,
                                                    const SnapshotsByGroup& snapshots) {
  std::vector<std::pair<Endpoint, proto::QueryConsumeTimeSpanRequestHeader>> requests;
  for (const auto& [group, snapshot] : snapshots) {
    std::set<std::string> topics;
    for (const GroupQueue& queue : snapshot->queues) {
      if (queue.lag == 0 || !topics.insert(queue.queue.topic).second) continue;
      for (const Endpoint& broker : brokers)
        requests.push_back({broker, {.topic = queue.queue.topic, .group = group, .rpc = {}}});
    }
  }
  std::multimap<std::string, Endpoint> failures;
  const auto spans = cluster.admin().CallEach(&net::AdminStub::GetConsumeTimeSpan, requests);
  for (size_t i = 0; i < spans.size(); ++i) {
    const auto& [broker, header] = requests[i];
    if (!spans[i].ok()) {
      if (spans[i].status().wire_code() != proto::ResponseCode::kTopicNotExist)
        failures.emplace(header.group, broker);
      continue;
    }
    for (const proto::QueueTimeSpan& span : spans[i]->consume_time_span_set) {
      // If the group has no offset, Apache's broker reports the time since the epoch.
      const bool since_epoch = span.min_time_stamp > 0 && span.delay_time > span.min_time_stamp;
      const int64_t waited_ms = span.delay_time - (since_epoch ? span.min_time_stamp : 0);
      for (GroupQueue& queue : snapshots.at(header.group)->queues) {
        if (queue.queue == span.message_queue) queue.waited_ms = std::max<int64_t>(waited_ms, 0);
      }
    }
  }
  return failures;
}

// Fills in `lag_growth` where it matters. Needs the ages.
void AddLagGrowth(Cluster& cluster, const std::vector<Endpoint>& brokers, const SnapshotsByGroup& snapshots) {
  constexpr int64_t kEarlierMsMin = 20'000;
  std::vector<std::pair<Endpoint, net::HistoryQuery>> requests;
  for (const auto& [group, snapshot] : snapshots) {
    // Popped messages may stay in flight for long, and are no sign that the group is falling behind.
    const bool waits = std::ranges::any_of(snapshot->queues, [](const GroupQueue& queue) {
      return queue.waited_ms > kGrowingLagAgeMs && queue.lag > queue.acknowledged_later;
    });
    if (!waits) continue;
    for (const Endpoint& broker : brokers) requests.push_back({broker, {.group = group, .span_ms = kSlowMs}});
  }
  const auto histories = cluster.admin().CallEach(&net::ConsoleStub::GetHistory, requests);
  for (size_t i = 0; i < histories.size(); ++i) {
    GroupSnapshot& snapshot = *snapshots.at(requests[i].second.group);
    snapshot.lag_growth_unknown |= !histories[i].ok();
    if (!histories[i].ok()) continue;
    std::optional<int64_t> earlier, latest;
    for (const proto::HistorySample& sample : histories[i]->samples) {
      if (sample.age_ms >= kEarlierMsMin) earlier = std::max(earlier, sample.lag);
      latest = sample.lag;
    }
    if (earlier && latest) snapshot.lag_growth += *latest - *earlier;
    snapshot.lag_growth_unknown |= !latest;
  }
}

// An unresponsive broker has already been reported with the group's offsets.
void ReportRejection(Cluster& cluster, std::string_view what, const Endpoint& broker, const Status& error) {
  if (!AdminConnection::Unreachable(error)) ReportGap(cluster, what, broker, error);
}

// The maximum number of delayed messages to scan per broker.
constexpr int64_t kDelayedMax = 2000;

int64_t CountScheduledRetries(Cluster& cluster, const std::string& group, const Endpoint& broker,
                              const proto::KVTable& runtime) {
  const DelayedCount delayed = CountDelayedMessages(cluster, broker, runtime, RetryTopic(group), kDelayedMax);
  if (!delayed.failure.ok()) ReportGap(cluster, "scheduled retries", broker, delayed.failure);
  if (delayed.capped) {
    cluster.observer().ReportIncomplete(StrCat("the scheduled retries on ", broker.ToString(),
                                               " were counted among only ", kDelayedMax,
                                               " delayed messages; there may be more"));
  }
  return delayed.count;
}

// A retry waits as a timer message if the group's policy has a delay that is not a delay level.
int64_t CountTimedRetries(Cluster& cluster, const std::string& group, const Endpoint& broker,
                          const proto::KVTable& runtime) {
  const auto pending = runtime.table.find("timerCongestNum");
  if (pending == runtime.table.end() || pending->second == "0") return 0;
  const auto metrics = cluster.admin().Call(&net::AdminStub::GetTimerMetrics, broker);
  if (!metrics.ok()) {
    ReportGap(cluster, "scheduled retries", broker, metrics.status());
    return 0;
  }
  const auto retries = metrics->timing_count.find(RetryTopic(group));
  return retries == metrics->timing_count.end() ? 0
                                                : std::clamp<int64_t>(retries->second.count, 0, INT32_MAX);
}

void AddLiteTopics(Cluster& cluster, const std::string& group, const std::string& parent,
                   GroupSnapshot& snapshot) {
  constexpr int32_t kListedLiteTopics = 10;
  if (parent.empty()) return;
  if (auto view = ViewLiteGroup(cluster, parent, {.group = group, .top_k = kListedLiteTopics}); view.ok()) {
    snapshot.lite = *std::move(view);
  } else {
    cluster.observer().ReportIncomplete(StrCat("the lite topics are unknown: ", view.status().text()));
  }
}

// A broker that has not responded before has been reported then, and would cost another timeout.
std::vector<Endpoint> WithoutUnreachable(Cluster& cluster, std::vector<Endpoint> brokers) {
  std::erase_if(brokers, [&cluster](const Endpoint& broker) { return cluster.admin().unreachable(broker); });
  return brokers;
}

void AddRuntimeNotes(const std::string& group, const Endpoint& broker, const proto::KVTable& runtime,
                     GroupSnapshot& snapshot) {
  const auto expired = runtime.table.find(StrCat("popExpiredInBacklog@", group));
  if (expired != runtime.table.end())
    snapshot.expired_in_backlog += ParseInt<int32_t>(expired->second).value_or(INT32_MAX);
  // The broker also knows the members that did not respond, or that it expects to reconnect.
  const auto hold = runtime.table.find(StrCat(proto::kFilterHoldKeyPrefix, group));
  if (hold != runtime.table.end() && (!snapshot.same_subscriptions || TotalLag(snapshot) > 0)) {
    snapshot.same_subscriptions = false;
    snapshot.subscription_conflict = Printable(hold->second, 1024);
    snapshot.filter_hold = true;
  }
  const auto unreadable = runtime.table.find("storeReadFailure");
  if (unreadable != runtime.table.end())
    snapshot.read_failure = StrCat(broker.ToString(), " ", Printable(unreadable->second, 512));
  const auto oversized = runtime.table.find(StrCat("grpcOversized@", group));
  if (oversized != runtime.table.end()) snapshot.oversized_message = Printable(oversized->second, 512);
}

// Unresponsive brokers are skipped.
void AddDisabledBrokers(Cluster& cluster, const std::vector<Endpoint>& brokers,
                        const std::vector<GroupMembers>& groups, const SnapshotsByGroup& snapshots) {
  std::vector<std::pair<Endpoint, std::string>> requests;
  for (const GroupMembers& members : groups) {
    for (const Endpoint& broker : brokers) requests.emplace_back(broker, members.group);
  }
  const auto found = cluster.admin().CallEach(&net::AdminStub::FindGroup, requests);
  for (size_t i = 0; i < found.size(); ++i) {
    if (!found[i].ok() || !*found[i]) continue;
    const GroupMembers& members = groups[i / brokers.size()];
    GroupSnapshot& snapshot = *snapshots.at(members.group);
    const bool broadcasts = members.connection.message_model == proto::MessageModel::kBroadcasting;
    if (!(*found[i])->consume_enable) snapshot.disabled_brokers.push_back(requests[i].first.ToString());
    if (broadcasts && !(*found[i])->consume_broadcast_enable)
      snapshot.no_broadcast_brokers.push_back(requests[i].first.ToString());
  }
}

GroupSnapshot SnapshotOfOffsets(Cluster& cluster, const std::string& group, const proto::ConsumeStats& stats,
                                std::vector<std::string> unknown) {
  GroupSnapshot snapshot{.queues = QueuesOf(group, stats),
                         .popping = stats.popped_topics.has_value(),
                         .delivered_tps = stats.consume_tps,
                         .deleted_unread = stats.deleted_unread.value_or(0),
                         .unknown = std::move(unknown)};
  AddLiteTopics(cluster, group, LiteParentIn(stats), snapshot);
  return snapshot;
}

// For the groups that are offline or behind. It asks slaves too, whose gRPC endpoints may be the only ones
// that the clients have reached.
void AddDenials(Cluster& cluster, const proto::ClusterInfo& view, const SnapshotsByGroup& snapshots) {
  std::vector<Endpoint> brokers;
  for (const auto& [name, broker] : view.broker_addr_table) {
    for (const auto& [id, address] : broker.broker_addrs) {
      if (auto parsed = ParseEndpoint(address); parsed.ok()) brokers.push_back(*std::move(parsed));
    }
  }
  std::vector<std::pair<Endpoint, proto::GetConsumeStatsRequestHeader>> requests;
  for (const Endpoint& broker : WithoutUnreachable(cluster, std::move(brokers))) {
    for (const auto& [group, snapshot] : snapshots) {
      if (!IsOffline(*snapshot) && !IsBehind(*snapshot)) continue;
      requests.emplace_back(broker, proto::GetConsumeStatsRequestHeader()).second.consumer_group = group;
    }
  }
  // Failures are not reported: the masters' have been, and a slave that is down denies no client.
  const auto stats = cluster.admin().CallEach(&net::AdminStub::GetConsumeStats, requests);
  for (size_t i = 0; i < requests.size(); ++i) {
    if (stats[i].ok() && stats[i]->denied_consumer)
      snapshots.at(requests[i].second.consumer_group)->denial = Printable(*stats[i]->denied_consumer, 512);
  }
}

void AddFifoTopics(Cluster& cluster, const proto::ClusterInfo& view, const SnapshotsByGroup& snapshots) {
  std::map<std::string, Endpoint> brokers;  // One for each topic.
  for (const auto& [group, snapshot] : snapshots) {
    for (const GroupQueue& progress : snapshot->queues) {
      const auto broker = view.broker_addr_table.find(progress.queue.broker_name);
      if (snapshot->members == 0 || IsRetryTopic(progress.queue.topic) ||
          broker == view.broker_addr_table.end())
        continue;
      if (const auto address = SelectAddress(broker->second)) brokers.emplace(progress.queue.topic, *address);
    }
  }
  std::vector<std::pair<Endpoint, std::string>> requests;
  for (const auto& [topic, broker] : brokers) requests.emplace_back(broker, topic);
  std::set<std::string> fifo_topics;
  const auto configs = cluster.admin().CallEach(&net::AdminStub::FindTopic, requests);
  for (size_t i = 0; i < requests.size(); ++i) {
    if (!configs[i].ok()) ReportGap(cluster, "the topics' types", requests[i].first, configs[i].status());
    if (configs[i].ok() && *configs[i] && IsOrderedTopic(**configs[i]))
      fifo_topics.insert(requests[i].second);
  }
  for (const auto& [group, snapshot] : snapshots) {
    for (const GroupQueue& progress : snapshot->queues) {
      if (snapshot->members > 0 && fifo_topics.contains(progress.queue.topic))
        snapshot->fifo_topic = progress.queue.topic;
    }
  }
}

// Adds all that the offsets do not show. One group and a list of groups both pass through here, so that they
// get the same diagnosis.
void CompleteSnapshots(Cluster& cluster, const proto::ClusterInfo& view, const std::vector<Endpoint>& brokers,
                       const std::vector<GroupMembers>& groups, const SnapshotsByGroup& snapshots) {
  const std::vector<RunningInfos> infos = FetchRunningInfos(cluster, groups);
  const int64_t now_ms = cluster.env().clock().WallMillis();
  for (size_t i = 0; i < groups.size(); ++i)
    AddMemberReports(groups[i], infos[i], now_ms, *snapshots.at(groups[i].group));
  const std::vector<Endpoint> responsive = WithoutUnreachable(cluster, brokers);
  for (const auto& [group, broker] : AddMessageAges(cluster, responsive, snapshots)) {
    std::vector<std::string>& unknown = snapshots.at(group)->unknown;
    if (!std::ranges::contains(unknown, broker.ToString())) unknown.push_back(broker.ToString());
  }
  AddLagGrowth(cluster, brokers, snapshots);
  AddDenials(cluster, view, snapshots);
  AddDeadLetters(cluster, view, snapshots);
  AddFifoTopics(cluster, view, snapshots);
  AddDisabledBrokers(cluster, responsive, groups, snapshots);
  const auto runtimes = cluster.admin().CallAll(&net::AdminStub::GetRuntimeStats, responsive);
  for (size_t i = 0; i < responsive.size(); ++i) {
    if (!runtimes[i].ok()) continue;  // AddRetries reports this.
    for (const auto& [group, snapshot] : snapshots)
      AddRuntimeNotes(group, responsive[i], *runtimes[i], *snapshot);
  }
}

}  // namespace

std::set<std::string> UncommittedGroups(Cluster& cluster, const std::vector<Endpoint>& brokers) {
  std::set<std::string> groups;
  auto histories =
      cluster.admin().CallAll(&net::ConsoleStub::GetHistory, brokers, net::HistoryQuery{.span_ms = 0});
  for (size_t i = 0; i < brokers.size(); ++i) {
    if (histories[i].ok()) {
      groups.merge(histories[i]->uncommitted_groups);
    } else {
      ReportGap(cluster, "groups without offsets", brokers[i], histories[i].status());
    }
  }
  return groups;
}

void AddRetries(Cluster& cluster, const std::string& group, GroupSnapshot& snapshot) {
  const auto brokers = BrokersOfGroup(cluster, group, "");
  if (!brokers.ok()) return;
  for (const Endpoint& broker : *brokers) {
    const auto runtime = cluster.admin().Call(&net::AdminStub::GetRuntimeStats, broker);
    if (!runtime.ok()) {
      ReportRejection(cluster, "scheduled retries", broker, runtime.status());
      continue;
    }
    snapshot.scheduled_retries += CountScheduledRetries(cluster, group, broker, *runtime);
    snapshot.scheduled_retries += CountTimedRetries(cluster, group, broker, *runtime);
  }
}

std::vector<std::optional<GroupSnapshot>> SurveyGroups(Cluster& cluster,
                                                       const std::vector<std::string>& groups) {
  std::vector<std::optional<GroupSnapshot>> surveyed(groups.size());
  const auto view = cluster.View();
  if (!view.ok()) {
    cluster.observer().ReportServerFailure(view.status());
    return surveyed;
  }
  std::vector<std::optional<GroupTotals>> totals = SumUpGroups(cluster, groups);
  SnapshotsByGroup snapshots;
  std::vector<GroupMembers> members;
  for (size_t i = 0; i < groups.size(); ++i) {
    if (!totals[i]) continue;
    surveyed[i] = SnapshotOfOffsets(cluster, groups[i], totals[i]->stats, LostBrokers(*view));
    snapshots[groups[i]] = &*surveyed[i];
    members.push_back(std::move(totals[i]->members));
  }
  if (!snapshots.empty()) CompleteSnapshots(cluster, *view, OneReplicaOfEachGroup(*view), members, snapshots);
  return surveyed;
}

Result<GroupSnapshot> CollectGroupSnapshot(Cluster& cluster, const std::string& group) {
  const auto connection = ConsumersOfGroup(cluster, group);
  GroupMembers members{.group = group};
  if (connection.ok()) members.connection = *connection;
  const auto stats = ConsumeStatsToShow(
      cluster, {.group = group, .subscribed = SubscribedTopics(members), .whole_cluster = true});
  if (!stats.ok() && stats.status().code() != StatusCode::kNotFound) return stats.status();
  // In the other cases, the brokers that responded have no members, which is conclusive because members
  // register with every broker that they can reach.
  if (MembersAreUnknown(connection.status()) &&
      (!AdminConnection::Unreachable(connection.status()) || !stats.ok()))
    return connection.status();
  const auto view = cluster.View();
  if (!view.ok()) return view.status();
  const auto brokers = BrokersOfGroup(cluster, group, "");
  if (!brokers.ok()) return brokers.status();
  members.relay = FirstResponsive(cluster, *brokers);
  GroupSnapshot snapshot =
      stats.ok() ? SnapshotOfOffsets(cluster, group, stats->stats, stats->unknown) : GroupSnapshot();
  CompleteSnapshots(cluster, *view, stats.ok() ? stats->brokers : *brokers, {members}, {{group, &snapshot}});
  if (!stats.ok() && !connection.ok() && snapshot.denial.empty()) return stats.status();
  return snapshot;
}

void ReportGap(Cluster& cluster, std::string_view what, const Endpoint& broker, const Status& error) {
  if (error.wire_code() == proto::ResponseCode::kRequestCodeNotSupported) return;
  cluster.observer().ReportIncomplete(StrCat(what, " are unknown: ", AtServer(broker, error).text()));
}

void AddDeadLetters(Cluster& cluster, const proto::ClusterInfo& view, const SnapshotsByGroup& snapshots) {
  std::vector<std::string> groups;
  for (const auto& [group, snapshot] : snapshots) groups.push_back(group);
  // The clocks need to agree only within minutes.
  const int64_t now_ms = cluster.env().clock().WallMillis();
  const auto counts = CountDeadLetters(cluster, WithoutUnreachable(cluster, OneReplicaOfEachGroup(view)),
                                       groups, now_ms - kRecentDeadLettersMs);
  for (size_t i = 0; i < groups.size(); ++i) {
    GroupSnapshot& snapshot = *snapshots.at(groups[i]);
    if (!counts[i].ok()) {
      cluster.observer().ReportIncomplete(StrCat("dead letters are unknown: ", counts[i].status().text()));
      snapshot.dead_letters.reset();
      continue;
    }
    snapshot.dead_letters = counts[i]->pending;
    snapshot.recent_dead_letters = counts[i]->recent;
    snapshot.last_failure = counts[i]->latest_failure;
    if (counts[i]->recent > 0)
      snapshot.dead_letter_age_ms = std::max<int64_t>(now_ms - counts[i]->latest_ms, 0);
  }
}

}  // namespace orbitmq::tools
