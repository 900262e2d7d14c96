// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/target_group.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/mirror/copy_format.h"

namespace orbitmq::tools {
namespace {

Result<QueueRanges> QueueRangesOf(const Result<proto::TopicStatsTable>& stats) {
  if (stats.status().wire_code() == proto::ResponseCode::kTopicNotExist) return QueueRanges();
  if (!stats.ok()) return stats.status();
  QueueRanges ranges;
  for (const auto& [queue, range] : stats->offset_table)
    ranges[queue.queue_id] = {std::max<int64_t>(range.min_offset, 0), range.max_offset};
  return ranges;
}

}  // namespace

Result<QueueRanges> FetchQueueRanges(Cluster& cluster, const Endpoint& master, const std::string& topic) {
  return QueueRangesOf(cluster.admin().Call(&net::AdminStub::GetTopicStats, master, topic));
}

Status TargetGroup::Acquire(Intent intent) {
  const auto master = context_.target.MasterOf(name_);
  if (held_ && master.ok() && *master == log_->master()) return {};
  Drop();
  other_owner_.clear();
  if (!master.ok()) return master.status();
  log_.emplace(context_.target.cluster(), *master, context_.name);
  if (Status created = log_->CreateTopicIfMissing(); !created.ok()) return created;
  auto tail = log_->Read(StateLog::Extent::kOwner);
  if (!tail.ok()) return tail.status();
  const int64_t judged = tail->last_at;
  if (!tail->owner.empty() && tail->owner != context_.instance) {
    if (std::exchange(seen_record_, judged) != judged) seen_since_ = context_.Now();
    if (context_.Now() - seen_since_ < kLease) {
      other_owner_ = tail->owner;
      return {};
    }
  }
  if (intent == Intent::kWatch) return {};
  tail = log_->Read(StateLog::Extent::kState);
  if (!tail.ok()) return tail.status();
  if (tail->last_at != judged) return {StatusCode::kUnavailable, "another instance is taking the lease"};
  state_ = std::move(tail->state);
  state_expired_ |= tail->expired;
  if (Status claimed = Claim(); !claimed.ok()) return claimed;
  held_ = true;
  return {};
}

// A copy that has passed the old fence is in the log before the second record, so the scan sees it.
Status TargetGroup::Claim() {
  if (Status s = Save(); !s.ok()) return s;
  const auto fence = log_->RaiseFence();
  if (!fence.ok()) return fence.status();
  fence_ = *fence;
  if (Status s = Save(); !s.ok()) return s;
  if (Status s = log_->AwaitVisible(); !s.ok()) return s;
  if (Status s = RecoverPositions(); !s.ok()) return s;
  return Save();
}

Status TargetGroup::RecoverPositions() {
  Cluster& cluster = context_.target.cluster();
  std::map<std::string, std::map<int32_t, std::vector<MirrorPosition*>>> by_queue;
  for (auto& [key, position] : state_.queues)
    by_queue[position.topic][position.target_queue].push_back(&position);
  for (const auto& [topic, queues] : by_queue) {
    const auto fetched = FetchQueueRanges(cluster, master(), topic);
    if (!fetched.ok()) return fetched.status();
    QueueRanges ranges = *fetched;
    const auto has_shrunk = [&ranges](const auto& queue) {
      const auto range = ranges.find(queue.first);
      return range != ranges.end() &&
             std::ranges::any_of(queue.second, [&range](const MirrorPosition* position) {
               return position->scan_from > range->second.end;
             });
    };
    if (ranges.empty() || std::ranges::any_of(queues, has_shrunk)) {
      ForgetTopic(topic);
      continue;
    }
    for (const auto& [queue_id, positions] : queues) {
      OffsetSpan unknown{ranges[queue_id].end, ranges[queue_id].end};
      for (const MirrorPosition* position : positions)
        unknown.begin = std::min(unknown.begin, position->scan_from);
      const Status scanned = ForEachStoredMessage(cluster, {{topic, name_, queue_id}, master()}, unknown,
                                                  [this](const MessageView& stored) { Recover(stored); });
      if (!scanned.ok()) return scanned;
      for (MirrorPosition* position : positions) position->scan_from = unknown.end;
    }
    if (context_.Now() - saved_at_ < kLease / 3) continue;
    if (Status renewed = Save(); !renewed.ok()) return renewed;
  }
  return {};
}

void TargetGroup::ForgetTopic(const std::string& topic) {
  context_.target.cluster().observer().Warn(
      StrCat(topic, " was deleted at the target's ", name_, "; copying it again"));
  std::erase_if(state_.queues, [&topic](const auto& entry) { return entry.second.topic == topic; });
  std::erase_if(state_.groups, [&topic](const auto& entry) { return entry.first.starts_with(topic + "@"); });
  state_expired_ = false;
}

void TargetGroup::Recover(const MessageView& stored) {
  const auto hop = LastHopBy(context_.name, stored);
  if (!hop) return;
  const auto found = state_.queues.find(
      MirrorQueueText({std::string(stored.topic), std::string(hop->broker_name), hop->queue_id}));
  if (found == state_.queues.end()) return;
  MirrorPosition& position = found->second;
  if (position.target_queue != stored.queue_id || stored.queue_offset.value < position.scan_from) return;
  if (hop->offset < position.next) {
    // Either a repeat, or a newer message at a reused offset.
    if (hop->stored_ms <= position.last_stored_ms) return;
    position.trusted_from = stored.queue_offset.value;
  }
  position.next = hop->offset + 1;
  position.last_stored_ms = hop->stored_ms;
}

void TargetGroup::Drop() {
  for (const auto& [key, copier] : copiers_) copier->Stop();
  copiers_.clear();
  maps_.clear();
  ranges_.clear();
  held_ = false;
}

Status TargetGroup::Release() {
  const bool was_held = held_;
  Drop();
  const bool may_own = std::exchange(saved_at_, {}) != MonoTime{};
  if (!may_own || (was_held && log_->Append({}, state_).ok())) return {};
  // A late record of a replaced instance fails the next append, but does not take the lease.
  const auto tail = log_->Read(StateLog::Extent::kState);
  if (!tail.ok() || tail->owner != context_.instance) return tail.status();
  return log_->Append({}, tail->state);
}

Status TargetGroup::Save() {
  const MonoTime began = context_.Now();
  if (Status saved = log_->Append(context_.instance, state_); !saved.ok()) {
    Drop();
    return saved;
  }
  saved_at_ = began;
  for (const auto& [key, copier] : copiers_) copier->AllowSendsUntil(saved_at_ + kLease);
  return {};
}

void TargetGroup::Copy(const std::set<std::string>& wanted) {
  // A stopped copier may have a send in flight, so only a new fence makes it safe to start it again.
  if (std::ranges::any_of(copiers_, [&wanted](const auto& entry) { return !wanted.contains(entry.first); })) {
    Drop();
    return;
  }
  for (const auto& [key, position] : state_.queues) {
    if (!wanted.contains(key) || copiers_.contains(key)) continue;
    auto copier = std::make_shared<QueueCopier>(
        context_, position, QueueCopier::Destination{master(), fence_, log_->is_orbitmq()});
    copier->AllowSendsUntil(saved_at_ + kLease);
    copier->Start();
    copiers_.emplace(key, std::move(copier));
  }
}

std::vector<QueueCopier::Report> TargetGroup::Collect() {
  std::vector<std::pair<Endpoint, std::string>> calls;
  ranges_.clear();
  for (const auto& [key, copier] : copiers_) {
    const std::string& topic = state_.queues.at(key).topic;
    if (ranges_.try_emplace(topic).second) calls.emplace_back(master(), topic);
  }
  std::set<std::string> deleted;
  const auto stats = context_.target.cluster().admin().CallEach(&net::AdminStub::GetTopicStats, calls);
  for (size_t i = 0; i < calls.size(); ++i) {
    if (auto ranges = QueueRangesOf(stats[i]); ranges.ok()) ranges_[calls[i].second] = *std::move(ranges);
    if (stats[i].status().wire_code() == proto::ResponseCode::kTopicNotExist) deleted.insert(calls[i].second);
  }
  std::vector<QueueCopier::Report> reports;
  for (const auto& [key, copier] : copiers_) {
    MirrorPosition& position = state_.queues.at(key);
    const QueueRanges& ranges = ranges_[position.topic];
    const auto range = ranges.find(position.target_queue);
    QueueCopier::Report report = copier->TakeReport(range == ranges.end() ? 0 : range->second.end);
    position = report.position;
    report.stopped |= deleted.contains(position.topic);
    for (CopyRun& run : std::exchange(report.runs, {}))
      MapOf(position.topic, position.target_queue).Add(std::move(run));
    reports.push_back(std::move(report));
  }
  return reports;
}

// A replica group that knows queues may come back with them.
bool TargetGroup::HasDeparted() const {
  return !held_ && state_.queues.empty() &&
         context_.target.MasterOf(name_).status().code() == StatusCode::kNotFound;
}

bool TargetGroup::ReachedFirstEnds() const {
  return std::ranges::all_of(copiers_, [](const auto& entry) { return entry.second->ReachedFirstEnd(); });
}

CopyMap& TargetGroup::MapOf(const std::string& topic, int32_t queue_id) {
  return maps_.try_emplace({topic, queue_id}, context_.name).first->second;
}

}  // namespace orbitmq::tools
