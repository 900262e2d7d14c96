// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/offset_carrier.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

// Moves an offset back over the copies whose originals the group is behind again, after a reset at the
// source.
int64_t OffsetAfterReset(const CopyMap& map, int64_t offset, const MirrorState& state,
                         const SourceCommits& commits) {
  for (const CopyRun* run = map.Find(offset - 1); run != nullptr && commits.contains(run->source);) {
    const auto position = state.queues.find(run->source);
    if (position == state.queues.end() || run->at.begin < position->second.trusted_from) break;
    const int64_t consumed_end = run->at.begin + commits.at(run->source) - run->source_offset;
    if (consumed_end > run->at.begin) return std::min(offset, consumed_end);
    offset = run->at.begin;
    const bool goes_further = consumed_end < offset;
    run = map.Find(offset - 1);
    if (run == nullptr && goes_further) return 0;
  }
  return offset;
}

// A broker that restarts may have lost the last commits.
constexpr Duration kOffsetComparisonInterval = std::chrono::seconds(5);

void RememberOffsets(CarriedOffsets& carried, const std::map<int32_t, int64_t>& actual) {
  constexpr size_t kEarlierMax = 8;
  for (const auto& [queue_id, offset] : actual) {
    std::vector<int64_t>& earlier = carried.earlier[queue_id];
    if (std::ranges::contains(earlier, offset)) continue;
    if (earlier.size() >= kEarlierMax) earlier.erase(earlier.begin());
    earlier.push_back(offset);
  }
}

}  // namespace

Status OffsetCarrier::Plan(GroupProgress progress, const std::vector<TargetGroup*>& targets) {
  VerifyCommits(progress, targets);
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

void OffsetCarrier::VerifyCommits(GroupProgress& progress, const std::vector<TargetGroup*>& targets) {
  std::vector<MirrorPosition> positions;
  for (TargetGroup* target : targets) {
    for (const auto& [key, position] : target->state().queues) {
      const auto groups = progress.by_topic.find(position.topic);
      if (groups != progress.by_topic.end() && groups->second != verified_[position.topic])
        positions.push_back(position);
    }
  }
  DropUnverifiedCommits(context_.source, positions, progress);
  verified_ = progress.by_topic;
}

Status OffsetCarrier::PlanFor(const Consumer& consumer, const std::vector<TargetGroup*>& targets) {
  std::vector<Move> moves;
  bool due = context_.Now() >= next_comparison_[consumer.key];
  for (TargetGroup* target : targets) {
    if (target->RangesOf(consumer.topic).empty()) continue;
    const CarriedOffsets& carried = target->state().groups[consumer.key];
    if (carried.local) return {};
    auto offsets = Translate(consumer, *target);
    if (!offsets.ok()) return offsets.status();
    due |= *offsets != carried.offsets;
    moves.push_back({target, consumer.topic, consumer.group, *std::move(offsets)});
  }
  if (!due || moves.empty()) return {};
  std::vector<Offsets> actual;
  for (const Move& move : moves) {
    const auto found = FetchCarried(consumer, *move.target);
    if (!found.ok()) return found.status();
    if (!*found) {
      for (const Move& other : moves) other.target->state().groups[consumer.key] = {.local = true};
      context_.target.cluster().observer().ReportStep(StrCat("group ", consumer.group, " consumes ",
                                                             consumer.topic,
                                                             " at the target, and keeps its own offsets"));
      return {};
    }
    actual.push_back(found->value_or(Offsets()));
    if (!actual.back().empty()) continue;
    const Status created =
        ProvideGroup(context_.source, context_.target.cluster(), move.target->master(), move.group);
    if (!created.ok()) return created;
  }
  for (size_t i = 0; i < moves.size(); ++i) {
    CarriedOffsets& carried = moves[i].target->state().groups[consumer.key];
    RememberOffsets(carried, actual[i]);
    carried.offsets = moves[i].offsets;
    std::erase_if(moves[i].offsets,
                  [&](const auto& entry) { return std::ranges::contains(actual[i], entry); });
    moves_.push_back(std::move(moves[i]));
  }
  next_comparison_[consumer.key] = context_.Now() + kOffsetComparisonInterval;
  return {};
}

// Covers every queue of the topic, because a consumer may start at the end of one in which it has no offset.
Result<OffsetCarrier::Offsets> OffsetCarrier::Translate(const Consumer& consumer, TargetGroup& target) {
  const CopyMap::Consumed consumed = ConsumedAtSource(target.state(), consumer.commits);
  Offsets offsets = target.state().groups[consumer.key].offsets;
  for (const auto& [queue_id, range] : target.RangesOf(consumer.topic)) {
    CopyMap& map = target.MapOf(consumer.topic, queue_id);
    int64_t& offset = offsets[queue_id];
    offset = offset > range.end ? 0 : OffsetAfterReset(map, offset, target.state(), consumer.commits);
    const ServedQueue queue{{.topic = consumer.topic, .queue_id = queue_id}, target.master()};
    const auto next = map.FirstUnconsumed(context_.target.cluster(), queue,
                                          {std::max(offset, range.begin), range.end}, consumed, deadline_);
    if (!next.ok()) return next.status();
    offset = *next;
  }
  return offsets;
}

Result<std::optional<OffsetCarrier::Offsets>> OffsetCarrier::FetchCarried(const Consumer& consumer,
                                                                          TargetGroup& target) {
  Cluster& cluster = context_.target.cluster();
  const auto has_members = HasMembersAt(cluster, target.master(), consumer.group, consumer.topic);
  if (!has_members.ok()) return has_members.status();
  if (*has_members) return std::optional<Offsets>();
  std::vector<std::pair<Endpoint, proto::QueryConsumerOffsetRequestHeader>> calls;
  const QueueRanges& ranges = target.RangesOf(consumer.topic);
  for (const auto& [queue_id, range] : ranges) {
    calls.emplace_back(target.master(),
                       CommittedOffsetQuery(consumer.group, {.topic = consumer.topic, .queue_id = queue_id}));
  }
  const auto committed = cluster.admin().CallEach(&net::BrokerStub::QueryConsumerOffset, calls);
  CarriedOffsets carried = target.state().groups[consumer.key];
  Offsets actual;
  for (size_t i = 0; i < calls.size(); ++i) {
    if (!committed[i].ok()) return committed[i].status();
    const int32_t queue_id = calls[i].second.queue_id;
    const int64_t offset = committed[i]->value_or(-1);
    if (offset < 0) continue;
    actual[queue_id] = offset;
    // Brokers set an offset at the start of a queue by themselves.
    const bool at_start = offset <= ranges.at(queue_id).begin && carried.offsets[queue_id] <= offset;
    if (!at_start && offset != carried.offsets[queue_id] &&
        !std::ranges::contains(carried.earlier[queue_id], offset))
      return std::optional<Offsets>();
  }
  return std::optional(std::move(actual));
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
    if (failed == end) continue;
    next_comparison_.erase(key);
    if (failed->status().code() == StatusCode::kFailedPrecondition) {
      move.target->state().groups[key] = {.local = true};  // An operator has reset the group at the target.
    } else if (failure.ok()) {
      failure = failed->status().Annotate(StrCat("group ", move.group));
    }
  }
  return failure;
}

}  // namespace orbitmq::tools
