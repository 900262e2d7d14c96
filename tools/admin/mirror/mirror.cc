// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/mirror.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/mirror/copy_format.h"

namespace orbitmq::tools {
namespace {

constexpr Duration kDiscoveryInterval = std::chrono::seconds(6);

int64_t HoursSinceEpoch(MirrorSite& site) {
  return Millis(site.cluster().env().clock().WallMillis()) / std::chrono::hours(1);
}

std::string NewMirrorInstance(Env& env) {
  return StrCat(env.identity().host_name, "#", env.identity().pid, "#", env.clock().WallMillis());
}

// A broker ignores a group's commits after a reset or the deletion of its topic, until the group has pulled.
Status FollowReset(Cluster& source, const Endpoint& master,
                   const proto::UpdateConsumerOffsetRequestHeader& commit) {
  auto pull = PagePullHeader({.topic = commit.topic, .queue_id = commit.queue_id}, commit.commit_offset, 1);
  pull.consumer_group = commit.consumer_group;
  const auto reset = source.admin().Call(&net::BrokerStub::Pull, master, pull);
  if (!reset.ok()) return reset.status();
  pull.queue_offset = reset->header.next_begin_offset;
  return source.admin().Call(&net::BrokerStub::Pull, master, pull).status();
}

}  // namespace

Status CheckMirrorSites(const MirrorSite& source, const MirrorSite& target) {
  if (target.spans_clusters()) return UsageError("the target has several clusters; choose one with -c");
  for (const std::string& name : source.replica_groups()) {
    const auto from = source.MasterOf(name);
    const auto to = target.MasterOf(name);
    if (from.ok() && to.ok() && *from == *to)
      return UsageError(
          StrCat("the source and the target are the same: both have the broker ", from->ToString()));
  }
  return {};
}

Status CheckSourceIsWhole(MirrorSite& source, const MirrorState& state) {
  constexpr int64_t kRememberedHours = 24;
  for (const auto& [name, hour] : state.source_hours) {
    if (HoursSinceEpoch(source) - hour <= kRememberedHours &&
        !std::ranges::contains(source.replica_groups(), name))
      return {StatusCode::kUnavailable, StrCat(name, " is not running, and may hold uncopied messages")};
  }
  return {};
}

Mirror::Mirror(Cluster& source, Cluster& target, MirrorOptions options)
    : options_(std::move(options)),
      loop_(source.env().NewExecutor({.name = "mirror"})),
      source_(source),
      target_(target, options_.target_cluster),
      context_{options_.name,   NewMirrorInstance(source.env()),
               source_,         target_,
               *loop_,          std::make_shared<CopyBudget>(options_.bytes_per_second),
               options_.skipped},
      assignment_(context_, targets_),
      carrier_(context_),
      status_{.name = options_.name} {}

// No copier may run once the sites are gone.
Mirror::~Mirror() {
  targets_.clear();
  loop_->Stop();
}

void Mirror::Note(const std::string& subject, const Status& status) {
  if (!status.ok()) status_.problems.try_emplace(subject, status);
}

std::vector<TargetGroup*> Mirror::Held() {
  std::vector<TargetGroup*> held;
  for (auto& [name, target] : targets_) {
    if (target.held()) held.push_back(&target);
  }
  return held;
}

Status Mirror::RunRound() {
  status_.problems.clear();
  // Each server that is down delays a round only once, or the leases would run out.
  source_.cluster().admin().CacheUnreachableServers();
  target_.cluster().admin().CacheUnreachableServers();
  Note("source", source_.Refresh());
  Note("target", target_.Refresh());
  if (Status valid = CheckMirrorSites(source_, target_); !valid.ok()) return valid;
  CollectReports();
  AcquireTargets();
  if (!status_.active) return {};
  if (context_.Now() >= next_discovery_ || !discovery_problems_.empty()) Discover();
  status_.problems.insert(discovery_problems_.begin(), discovery_problems_.end());
  std::vector<MessageQueue> queues;
  for (const auto& [topic, of_topic] : queues_) queues.append_range(of_topic);
  const GroupProgress progress = FetchGroupProgress(source_, queues);
  Note("offsets at the source", progress.failure);
  Note("offsets at the target", carrier_.Plan(progress, Held()));
  for (auto& [name, target] : targets_) {
    if (!target.held()) continue;
    for (const MessageQueue& queue : queues) {
      if (source_.MasterOf(queue.broker_name).ok())
        target.state().source_hours[queue.broker_name] = HoursSinceEpoch(source_);
    }
    Note("source", CheckSourceIsWhole(source_, target.state()));
    Note(StrCat("target ", name), target.Save());
  }
  StartCopiers();
  Note("offsets at the target", carrier_.Commit());
  CommitAtSource();
  return {};
}

// Two instances that hold different replica groups would wait for each other, so the first group decides.
void Mirror::AcquireTargets() {
  for (const std::string& name : target_.replica_groups()) targets_.try_emplace(name, context_, name);
  std::string other_owner;
  bool holds_earlier = false;
  for (auto& [name, target] : targets_) {
    const std::string subject = StrCat("target ", name);
    if (!other_owner.empty()) {
      Note(subject, target.Release());
      Note(subject, target.Acquire(TargetGroup::Intent::kWatch));
      continue;
    }
    const bool was_held = target.held();
    if (target.HasDeparted()) continue;
    Note(subject, target.Acquire(TargetGroup::Intent::kTake));
    if (target.held() && !was_held) next_discovery_ = {};
    holds_earlier |= target.held();
    if (target.other_owner().empty()) continue;
    if (!holds_earlier) other_owner = target.other_owner();
    if (holds_earlier)
      Note(subject, {StatusCode::kUnavailable, StrCat(target.other_owner(), " holds the lease")});
  }
  const bool was_active = std::exchange(status_.active, holds_earlier);
  AdminObserver& observer = target_.cluster().observer();
  if (status_.active && !was_active) observer.ReportStep("this instance is copying");
  if (!other_owner.empty() && other_owner != standby_of_)
    observer.ReportStep(StrCat("standing by, because ", other_owner, " holds the lease"));
  standby_of_ = other_owner;
}

void Mirror::Discover() {
  next_discovery_ = context_.Now() + kDiscoveryInterval;
  discovery_problems_.clear();
  const auto topics = SelectTopics(source_.cluster(), options_.topics);
  if (!topics.ok()) {
    discovery_problems_.emplace("topics at the source", topics.status());
    return;
  }
  const bool source_is_whole = std::ranges::all_of(
      source_.replica_groups(), [this](const std::string& name) { return source_.MasterOf(name).ok(); });
  if (!source_is_whole)
    discovery_problems_.emplace("source", Status(StatusCode::kUnavailable, "a replica group has no master"));
  if (source_is_whole) ForgetDeletedTopics(*topics);
  const bool holds_all = std::ranges::all_of(
      targets_, [](const auto& entry) { return entry.second.held() || entry.second.HasDeparted(); });
  if (!holds_all) next_discovery_ = {};
  const auto found = FindTopicQueues(source_, *topics);
  const auto at_target = FindTopicQueues(target_, *topics);
  for (size_t i = 0; i < found.size(); ++i) {
    const std::string& topic = (*topics)[i];
    Status status = found[i].status().Annotate("source");
    if (found[i].ok()) {
      queues_[topic] = found[i]->readable;
      status = holds_all ? assignment_.Assign(*found[i], at_target[i]) : Status();
    }
    if (!status.ok()) discovery_problems_.emplace(StrCat("topic ", topic), status);
  }
}

void Mirror::ForgetDeletedTopics(const std::vector<std::string>& selected) {
  std::erase_if(queues_, [&](const auto& entry) {
    if (std::ranges::binary_search(selected, entry.first)) return false;
    MirrorStatus::Topic& metrics = status_.topics[entry.first];
    metrics.counts.lost += metrics.lag;
    source_.cluster().observer().Warn(
        StrCat(entry.first, " was deleted at the source with a lag of ", std::exchange(metrics.lag, 0)));
    return true;
  });
}

void Mirror::CollectReports() {
  for (auto& [topic, metrics] : status_.topics) metrics.lag = metrics.rejected_queues = 0;
  for (TargetGroup* target : Held()) {
    bool stopped = false;
    for (const QueueCopier::Report& report : target->Collect()) {
      const MirrorPosition& position = report.position;
      MirrorStatus::Topic& metrics = status_.topics[position.topic];
      metrics.counts += report.counts;
      metrics.lag += std::max<int64_t>(report.end - position.next, 0);
      metrics.rejected_queues += report.rejected ? 1 : 0;
      for (const std::string& notice : report.notices) source_.cluster().observer().Warn(notice);
      Note(report.rejected ? StrCat("queue ", MirrorQueueText(position.source()))
                           : StrCat("topic ", position.topic, " on ", position.source_broker),
           report.problem);
      stopped |= report.stopped;
    }
    if (stopped) target->Drop();
  }
}

void Mirror::StartCopiers() {
  std::set<std::string> wanted;
  for (const auto& [topic, queues] : queues_) {
    if (!queues.empty()) status_.topics.try_emplace(topic);
    for (const MessageQueue& queue : queues) wanted.insert(MirrorQueueText(queue));
  }
  for (auto& [name, target] : targets_) {
    if (target.held()) target.Copy(wanted);
    // A queue may have been assigned twice while no NameServer knew its first replica group.
    for (const auto& [key, position] : target.state().queues) wanted.erase(key);
  }
}

void Mirror::CommitAtSource() {
  constexpr char kSubject[] = "the mirror's offsets at the source";
  const std::string group = MirrorObjectName(options_.name);
  std::vector<std::pair<Endpoint, proto::UpdateConsumerOffsetRequestHeader>> calls;
  std::vector<MessageQueue> queues;
  for (TargetGroup* target : Held()) {
    for (const auto& [key, position] : target->state().queues) {
      const auto master = source_.MasterOf(position.source_broker);
      const auto known = committed_.find(position.source());
      if (!master.ok() || !target->IsCopying(key) ||
          (known != committed_.end() && known->second == position.next))
        continue;
      calls.push_back({*master, {group, position.topic, position.source_queue, position.next}});
      queues.push_back(position.source());
    }
  }
  Cluster& source = source_.cluster();
  const auto results = source.admin().CallEach(&net::BrokerStub::UpdateConsumerOffset, calls);
  for (size_t i = 0; i < calls.size(); ++i) {
    const auto& [master, commit] = calls[i];
    Status status = results[i].status();
    const bool lacks_group = status.wire_code() == proto::ResponseCode::kSubscriptionGroupNotExist;
    if (lacks_group || status.code() == StatusCode::kFailedPrecondition) {
      status =
          lacks_group ? ProvideGroup(source_, source, master, group) : FollowReset(source, master, commit);
      if (status.ok())
        status = source.admin().Call(&net::BrokerStub::UpdateConsumerOffset, master, commit).status();
    }
    if (status.ok()) committed_[queues[i]] = commit.commit_offset;
    Note(kSubject, status);
  }
}

bool Mirror::CaughtUp() const {
  return status_.active &&
         std::ranges::all_of(targets_, [](const auto& entry) { return entry.second.ReachedFirstEnds(); });
}

Status Mirror::Stop() {
  CollectReports();
  CommitAtSource();
  Status failure;
  for (auto& [name, target] : targets_) {
    if (Status released = target.Release(); failure.ok()) failure = released;
  }
  return failure;
}

}  // namespace orbitmq::tools
