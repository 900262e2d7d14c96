// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/actions/drain_broker.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/stubs/archive_stub.h"
#include "tools/admin/diagnose/unsaved_settings.h"
#include "tools/admin/query/cluster/replica_groups.h"
#include "tools/admin/query/messages/pending_timers.h"
#include "tools/admin/query/topics/topic_view.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {
namespace {

constexpr Duration kDrainPollInterval = std::chrono::seconds(1);
// How soon timers that arrived late, or could not be moved, get another attempt.
constexpr Duration kDrainMoveInterval = std::chrono::seconds(30);

bool WritesAreResumed(Cluster& cluster, const std::string& broker_name) {
  const auto target = FindDrainTarget(cluster, broker_name);
  if (!target.ok() || !target->master) return false;
  const auto permission = FetchBrokerPermission(cluster, *target->master);
  return permission.ok() && (*permission & proto::kPermWrite) != 0;
}

// Returns false if the user interrupts, or if writes are resumed, which it records in `result`.
bool PauseDrain(Cluster& cluster, const std::string& broker_name, Duration span, std::string_view progress,
                DrainResult& result) {
  const Clock& clock = cluster.env().clock();
  const MonoTime end = clock.Monotonic() + span;
  for (MonoTime next_check{}; !cluster.observer().Interrupted();) {
    const bool over = clock.Monotonic() >= end;
    if (over || clock.Monotonic() >= next_check) {
      next_check = clock.Monotonic() + kDrainPollInterval;
      result.resumed = WritesAreResumed(cluster, broker_name);
    }
    if (result.resumed)
      result.status.obstacles = {"the master accepts writes again, which has ended this drain"};
    if (over || result.resumed) return !result.resumed;
    cluster.observer().ReportProgress(progress);
    cluster.admin().Pause(Millis(100));
  }
  return false;
}

std::string DescribeDrainWait(const DrainStatus& status) {
  std::map<std::string, int64_t> by_kind;
  for (const DrainItem& item : status.items) {
    if (item.blocks) by_kind[item.kind] += item.count;
  }
  std::vector<std::string> parts;
  for (const auto& [kind, count] : by_kind) parts.push_back(StrCat(kind, ": ", count));
  if (!status.obstacles.empty()) parts.push_back(status.obstacles.front());
  return StrCat("waiting; ", Join(parts, ", "));
}

void MoveTimersOfDrain(Cluster& cluster, const DrainOptions& options, MovedTimers& total) {
  const auto target = FindDrainTarget(cluster, options.broker_name);
  MovedTimers moved = target.ok() ? MoveTimers(cluster, *target, *options.move_timers_after)
                                  : MovedTimers{.error = target.status()};
  for (const auto& [name, count] : total.by_destination) moved.by_destination[name] += count;
  for (const auto& [topic, left] : moved.left_by_topic) {
    if (total.left_by_topic.contains(topic)) continue;
    cluster.observer().Warn(
        StrCat("cannot move ", left.count, " of the timer messages of ", topic, ": ", left.first_error));
  }
  if (!moved.error.ok() && total.error.ok())
    cluster.observer().Warn(StrCat("stopped moving timer messages: ", moved.error.text()));
  total = std::move(moved);
}

Status CountTimersOfDrain(Cluster& cluster, Duration after, DrainPlan& plan) {
  std::map<std::string, int64_t> by_topic;
  int64_t found = 0;
  const int64_t from_ms = cluster.env().clock().WallMillis() + after / Millis(1);
  const Status listed = ForEachTimerPage(
      cluster, *plan.target.master, {.from_ms = from_ms}, [&](const proto::PendingTimerPage& page) {
        for (const proto::PendingTimer& timer : page.timers) ++by_topic[timer.topic];
        found += std::ssize(page.timers);
        cluster.observer().ReportProgress(StrCat("found ", found, " timer messages"));
        return true;
      });
  if (!listed.ok()) return listed;
  for (const auto& [topic, count] : by_topic) {
    const auto destinations = FindTimerDestinations(cluster, plan.target, topic);
    const bool movable = destinations.ok() && !destinations->empty();
    (movable ? plan.timers_to_move : plan.timers_without_destination) += count;
  }
  return {};
}

}  // namespace

Result<DrainPlan> PlanDrain(Cluster& cluster, const DrainOptions& options) {
  auto target = FindDrainTarget(cluster, options.broker_name);
  if (!target.ok()) return target.status();
  if (!target->master) {
    return Status(
        StatusCode::kUnavailable,
        StrCat(options.broker_name, " has no master; start or promote one, and run the command again"));
  }
  DrainPlan plan{.target = *std::move(target)};
  const Endpoint& master = *plan.target.master;
  const auto topics = cluster.admin().Call(&net::AdminStub::GetAllTopics, master);
  if (!topics.ok()) return topics.status();
  proto::BrokerData broker;
  broker.cluster = plan.target.cluster;
  broker.broker_name = plan.target.name;
  for (const auto& [topic, config] : topics->topic_config_table) {
    if (!IsApplicationTopic(topic, broker)) continue;
    cluster.observer().ReportProgress(StrCat("checking the route of ", topic));
    const auto route = cluster.Route(topic);
    if (!route.ok() && AdminConnection::Unreachable(route.status())) return route.status();
    const auto accepts_sends = [&plan](const proto::QueueData& queues) {
      return queues.broker_name != plan.target.name && AcceptsSends(queues);
    };
    if (!route.ok() || std::ranges::none_of(route->queue_datas, accepts_sends))
      plan.sole_topics.push_back(topic);
    if (IsOrderedTopic(config)) plan.ordered_topics.push_back(topic);
    if (proto::IsLiteParent(config)) plan.lite_parents.push_back(topic);
  }
  const auto archive =
      cluster.admin().Call(&net::ArchiveStub::GetReport, master, proto::GetArchiveReportRequestHeader{});
  if (!archive.ok()) return archive.status();
  plan.archive = *archive;
  const auto runtime = cluster.admin().Call(&net::AdminStub::GetRuntimeStats, master);
  if (!runtime.ok()) return runtime.status();
  plan.is_apache = IsApacheBroker(runtime->table);
  if (!options.move_timers_after || plan.is_apache) return plan;
  if (Status counted = CountTimersOfDrain(cluster, *options.move_timers_after, plan); !counted.ok())
    return counted;
  return plan;
}

std::string DescribeDrain(const DrainPlan& plan) {
  std::string what = StrCat("revoke the write permission of ", plan.target.name, " on ",
                            Pluralize(std::ssize(plan.target.replicas), "replica"));
  if (plan.timers_to_move > 0) {
    StrAppend(what, " and move ", Pluralize(plan.timers_to_move, "timer message"),
              " to other replica groups, which changes their recall handles");
  }
  return what;
}

std::vector<std::string> DrainWarnings(const DrainPlan& plan) {
  std::vector<std::string> warnings;
  for (const std::string& topic : plan.sole_topics) {
    warnings.push_back(StrCat("no other replica group accepts messages for ", topic,
                              ", so sends to it will fail; create it on another group with updateTopic"));
  }
  for (const std::string& topic : plan.ordered_topics) {
    warnings.push_back(StrCat(topic,
                              " is ordered: its sharding keys will map to other queues, so new messages can ",
                              "overtake older ones"));
  }
  for (const std::string& topic : plan.lite_parents) {
    warnings.push_back(StrCat("the lite topics of ", topic,
                              " will move to other replica groups, so new messages can overtake older ones"));
  }
  const auto per_topic = std::ssize(warnings);
  if (plan.timers_without_destination > 0) {
    warnings.push_back(StrCat(Pluralize(plan.timers_without_destination, "timer message"), " will stay on ",
                              plan.target.name, ", because no other replica group can take them"));
  }
  if (HasArchive(plan.archive.state)) {
    warnings.push_back(StrCat(
        "only ", plan.target.name, " can serve its archive of ", FormatByteCount(plan.archive.bytes),
        ": once the group is stopped, no consumer can replay those messages, and their objects never expire; "
        "keep the group until they have expired, or delete the objects in ",
        plan.archive.directory, " yourself"));
  }
  // A front end may show only the first few.
  std::rotate(warnings.begin(), warnings.begin() + per_topic, warnings.end());
  return warnings;
}

Status SetWritePermission(Cluster& cluster, const DrainTarget& target, WritePermission permission) {
  const auto set = [&](const Endpoint& replica) -> Status {
    const auto old = FetchBrokerPermission(cluster, replica);
    if (!old.ok()) return old.status();
    const int32_t mask =
        permission == WritePermission::kGranted ? *old | proto::kPermWrite : *old & ~proto::kPermWrite;
    const auto reply =
        cluster.admin().Call(&net::AdminStub::UpdateConfig, replica, StrCat("brokerPermission=", mask, "\n"));
    if (reply.ok() && !reply->remark.empty())
      cluster.observer().Warn(StrCat(replica.ToString(), ": brokerPermission=", mask, ": ", reply->remark));
    if (reply.ok()) WarnIfOverridden(cluster, {replica}, "brokerPermission");
    return reply.status();
  };
  Status first_failure;
  const std::string what = StrCat(permission == WritePermission::kGranted ? "restore" : "revoke",
                                  " the write permission of ", target.name);
  for (const Endpoint& replica : target.replicas) {
    const Status status = cluster.Apply(what, replica, [&] { return set(replica); });
    if (first_failure.ok()) first_failure = status;
  }
  auto controlled = ControlledGroups(cluster, {.broker_name = target.name});
  for (const ReplicaState& replica : ReplicasOf(controlled[target.name])) {
    if (std::ranges::count(target.replicas, replica.address, &Endpoint::ToString) > 0) continue;
    cluster.observer().ReportIncomplete(StrCat(Printable(replica.address),
                                               " is down, and keeps its permission even if it ",
                                               "becomes the master; repeat this when it has returned"));
  }
  return first_failure;
}

DrainResult AwaitDrained(Cluster& cluster, const DrainOptions& options) {
  const Clock& clock = cluster.env().clock();
  DrainResult result;
  for (MonoTime next_move = clock.Monotonic();;) {
    if (options.move_timers_after && clock.Monotonic() >= next_move) {
      MoveTimersOfDrain(cluster, options, result.moved);
      next_move = clock.Monotonic() + kDrainMoveInterval;
    }
    const MonoTime began = clock.Monotonic();
    result.status = InspectDrain(cluster, options.broker_name);
    // An inspection reads every timer, so keep it to a fraction of the broker's time.
    const Duration pause = std::max(kDrainPollInterval, (clock.Monotonic() - began) * 4);
    if (result.status.clear()) {
      const std::string marker = result.status.write_marker;
      if (!PauseDrain(cluster, options.broker_name, options.quiet_period,
                      "nothing is left; checking that no producer still sends", result)) {
        if (!result.resumed)
          result.status.obstacles.emplace_back("interrupted before the quiet period ended");
        return result;
      }
      result.status = InspectDrain(cluster, options.broker_name);
      if (result.status.clear() && result.status.write_marker != marker)
        result.status.obstacles.emplace_back(
            "messages arrived, or the master changed, during the quiet period");
      result.safe_to_stop = result.status.clear();
    }
    if (result.safe_to_stop || !options.wait ||
        !PauseDrain(cluster, options.broker_name, pause, DescribeDrainWait(result.status), result))
      return result;
  }
}

}  // namespace orbitmq::tools
