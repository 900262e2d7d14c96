// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/offset_carrier.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

// Whether the group is now behind the original of the copy before `offset`, which it has consumed earlier.
bool WasReset(const CopyRun* before, int64_t offset, const MirrorState& state, const SourceCommits& commits) {
  if (before == nullptr || !commits.contains(before->source)) return false;
  const auto position = state.queues.find(before->source);
  return position != state.queues.end() && before->at.begin >= position->second.trusted_from &&
         commits.at(before->source) < before->source_offset + offset - before->at.begin;
}

}  // namespace

Status OffsetCarrier::Plan(const GroupProgress& progress, const std::vector<TargetGroup*>& targets) {
  deadline_ = context_.Now() + std::chrono::seconds(1);
  moves_.clear();
  Status failure;
  for (const auto& [topic, groups] : progress.by_topic) {
    for (const auto& [group, commits] : groups) {
      const Status planned = PlanFor({topic, group, commits, StrCat(topic, "@", group)}, targets);
      if (failure.ok() && !planned.ok()) failure = planned.Annotate(StrCat("group ", group));
    }
  }
  behind_ = context_.Now() >= deadline_;
  return failure;
}

Status OffsetCarrier::PlanFor(const Consumer& consumer, const std::vector<TargetGroup*>& targets) {
  std::vector<Move> moves;
  bool changes = false;
  for (TargetGroup* target : targets) {
    if (target->RangesOf(consumer.topic).empty()) continue;
    const CarriedOffsets& carried = target->state().groups[consumer.key];
    if (carried.local) return {};
    auto offsets = Translate(consumer, *target);
    if (!offsets.ok()) return offsets.status();
    changes |= *offsets != carried.offsets || !IsConfirmed(*target, consumer.key);
    moves.push_back({target, consumer.topic, consumer.group, *std::move(offsets)});
  }
  if (!changes) return {};
  for (const Move& move : moves) {
    const auto local = ConsumesAt(consumer, *move.target);
    if (!local.ok()) return local.status();
    if (!*local) continue;
    for (const Move& other : moves) other.target->state().groups[consumer.key] = {.local = true};
    context_.target.cluster().observer().ReportStep(StrCat(
        "group ", consumer.group, " consumes ", consumer.topic, " at the target, and keeps its own offsets"));
    return {};
  }
  for (Move& move : moves) {
    Offsets& recorded = move.target->state().groups[consumer.key].offsets;
    const Offsets before = std::exchange(recorded, move.offsets);
    if (IsConfirmed(*move.target, consumer.key)) {
      std::erase_if(move.offsets,
                    [&before](const auto& entry) { return std::ranges::contains(before, entry); });
    } else if (Status s = ProvideGroup(context_.source, context_.target.cluster(), move.target->master(),
                                       move.group);
               !s.ok()) {
      return s;
    }
    confirmed_.erase({move.target, consumer.key});
    moves_.push_back(std::move(move));
  }
  return {};
}

bool OffsetCarrier::IsConfirmed(const TargetGroup& target, const std::string& key) const {
  const auto found = confirmed_.find({&target, key});
  return found != confirmed_.end() && found->second == target.fence();
}

// Covers every queue of the topic, because a consumer may start at the end of one in which it has no offset.
Result<OffsetCarrier::Offsets> OffsetCarrier::Translate(const Consumer& consumer, TargetGroup& target) {
  const CopyMap::Consumed consumed = ConsumedAtSource(target.state(), consumer.commits);
  Offsets offsets = target.state().groups[consumer.key].offsets;
  for (const auto& [queue_id, range] : target.RangesOf(consumer.topic)) {
    CopyMap& map = target.MapOf(consumer.topic, queue_id);
    int64_t& offset = offsets[queue_id];
    // Start again if the target's topic was recreated, or the group was reset at the source.
    if (offset > range.end || WasReset(map.Find(offset - 1), offset, target.state(), consumer.commits))
      offset = 0;
    const ServedQueue queue{{.topic = consumer.topic, .queue_id = queue_id}, target.master()};
    const auto next = map.FirstUnconsumed(context_.target.cluster(), queue,
                                          {std::max(offset, range.begin), range.end}, consumed, deadline_);
    if (!next.ok()) return next.status();
    offset = *next;
  }
  return offsets;
}

Result<bool> OffsetCarrier::ConsumesAt(const Consumer& consumer, TargetGroup& target) {
  Cluster& cluster = context_.target.cluster();
  const auto has_members = HasMembersAt(cluster, target.master(), consumer.group, consumer.topic);
  if (!has_members.ok() || *has_members) return has_members;
  std::vector<std::pair<Endpoint, proto::QueryConsumerOffsetRequestHeader>> calls;
  const QueueRanges& ranges = target.RangesOf(consumer.topic);
  for (const auto& [queue_id, range] : ranges) {
    calls.push_back({target.master(),
                     {.consumer_group = consumer.group,
                      .topic = consumer.topic,
                      .queue_id = queue_id,
                      .set_zero_if_not_found = false}});
  }
  const auto committed = cluster.admin().CallEach(&net::BrokerStub::QueryConsumerOffset, calls);
  Offsets recorded = target.state().groups[consumer.key].offsets;
  for (size_t i = 0; i < calls.size(); ++i) {
    if (!committed[i].ok()) return committed[i].status();
    const int32_t queue_id = calls[i].second.queue_id;
    const int64_t offset = committed[i]->value_or(-1);
    if (offset > std::max(recorded[queue_id], ranges.at(queue_id).begin)) return true;
    // A lower offset is an operator's reset, unless the mirror's own commit may have been lost.
    if (offset >= 0 && offset < recorded[queue_id] && IsConfirmed(target, consumer.key)) return true;
  }
  return false;
}

Status OffsetCarrier::Commit() {
  std::erase_if(moves_, [](const Move& move) { return !move.target->held(); });
  std::vector<std::pair<Endpoint, proto::UpdateConsumerOffsetRequestHeader>> calls;
  for (const Move& move : moves_) {
    for (const auto& [queue_id, offset] : move.offsets)
      calls.push_back({move.target->master(), {move.group, move.topic, queue_id, offset}});
  }
  const auto results =
      context_.target.cluster().admin().CallEach(&net::BrokerStub::UpdateConsumerOffset, calls);
  Status failure;
  auto result = results.begin();
  for (const Move& move : std::exchange(moves_, {})) {
    const std::string key = StrCat(move.topic, "@", move.group);
    const auto end = result + std::ssize(move.offsets);
    const auto failed =
        std::find_if(std::exchange(result, end), end, [](const auto& one) { return !one.ok(); });
    if (failed == end) {
      confirmed_[{move.target, key}] = move.target->fence();
    } else if (failed->status().code() == StatusCode::kFailedPrecondition) {
      move.target->state().groups[key] = {.local = true};  // An operator has reset the group at the target.
    } else if (failure.ok()) {
      failure = failed->status().Annotate(StrCat("group ", move.group));
    }
  }
  return failure;
}

}  // namespace orbitmq::tools
