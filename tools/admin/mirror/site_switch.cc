// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/mirror/site_switch.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <set>
#include <utility>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "tools/admin/mirror/copy_format.h"

namespace orbitmq::tools {
namespace {

// Both sites, the source's queues and the mirror's state, all of which must be readable.
struct SwitchView {
  MirrorSite source;
  MirrorSite target;
  std::vector<MessageQueue> queues{};
  std::map<std::string, MirrorState> states{};  // By the target's replica group.
  GroupProgress progress{};

  Status Read(const MirrorOptions& options);
  Status ReadStates(const std::string& mirror);
};

Status SwitchView::Read(const MirrorOptions& options) {
  if (Status s = source.Refresh(); !s.ok()) return s.Annotate("source");
  if (Status s = target.Refresh(); !s.ok()) return s.Annotate("target");
  if (Status s = CheckMirrorSites(source, target); !s.ok()) return s;
  for (const std::string& name : source.replica_groups()) {
    if (const auto master = source.MasterOf(name); !master.ok()) return master.status().Annotate("source");
  }
  const auto topics = SelectTopics(source.cluster(), options.topics);
  if (!topics.ok()) return topics.status().Annotate("source");
  if (topics->empty()) return {StatusCode::kNotFound, "no topic of the source matches -t"};
  for (const auto& found : FindTopicQueues(source, *topics)) {
    if (!found.ok()) return found.status().Annotate("source");
    queues.append_range(found->readable);
  }
  progress = FetchGroupProgress(source, queues);
  if (!progress.failure.ok()) return progress.failure.Annotate("source");
  if (Status s = ReadStates(options.name); !s.ok()) return s.Annotate("target");
  for (const auto& [name, state] : states)
    DropUnverifiedCommits(source, {std::from_range, std::views::values(state.queues)}, progress);
  return {};
}

Status SwitchView::ReadStates(const std::string& mirror) {
  for (const std::string& name : target.replica_groups()) {
    const auto master = target.MasterOf(name);
    if (!master.ok()) return master.status();
    auto tail = StateLog(target.cluster(), *master, mirror).Read(StateLog::Extent::kState);
    if (!tail.ok()) return tail.status();
    if (!tail->state.queues.empty()) states.emplace(name, std::move(tail->state));
  }
  if (!states.empty()) return {};
  return {StatusCode::kNotFound,
          StrCat("it has no state of a mirror named ", mirror, "; run the mirror first")};
}

// Reads the places where messages wait first, so that one that moves on in between is counted as uncopied.
void AddWaitingMessages(SwitchView& view, DrainStatus& status) {
  std::set<std::string> replica_groups;
  std::set<std::string> topics;
  std::set<std::string> groups;
  for (const MessageQueue& queue : view.queues) {
    replica_groups.insert(queue.broker_name);
    topics.insert(queue.topic);
    for (const auto& [group, commits] : view.progress.by_topic[queue.topic]) groups.insert(group);
  }
  for (const std::string& name : replica_groups) {
    const DrainStatus found = InspectMaster(view.source.cluster(), *view.source.MasterOf(name));
    status.obstacles.append_range(found.obstacles);
    for (DrainItem item : found.items) {
      if (item.kind == "unread" || item.kind == "no group" || item.kind == "discarded transactions") continue;
      if (item.group.empty() && IsRetryTopic(item.topic)) item.group = GroupOfRetryOrDlqTopic(item.topic);
      const bool whole_broker = item.topic.empty() && item.group.empty();
      if (!whole_broker && !topics.contains(item.topic) && !groups.contains(item.group)) continue;
      item.blocks = true;
      status.items.push_back(std::move(item));
    }
  }
}

Result<int64_t> CountUncopied(SwitchView& view, const MessageQueue& queue) {
  const auto served = view.source.Serve(queue);
  if (!served.ok()) return served.status();
  AdminConnection& admin = view.source.cluster().admin();
  const auto begin = admin.Call(&net::BrokerStub::GetMinOffset, served->broker, queue.topic, queue.queue_id);
  const auto end = admin.Call(&net::BrokerStub::GetMaxOffset, served->broker, queue.topic, queue.queue_id);
  if (!begin.ok() || !end.ok()) return begin.ok() ? end : begin;
  for (const auto& [name, state] : view.states) {
    const auto found = state.queues.find(MirrorQueueText(queue));
    if (found == state.queues.end()) continue;
    const MirrorPosition& position = found->second;
    // The position means nothing if the queue has been recreated since, at either site.
    const auto copies = FetchQueueRanges(view.target.cluster(), *view.target.MasterOf(name), queue.topic);
    if (!copies.ok()) return copies.status();
    if (!copies->contains(position.target_queue) ||
        copies->at(position.target_queue).end < position.scan_from)
      continue;
    if (position.next == 0) return *end;
    const auto last =
        admin.Call(&net::BrokerStub::Pull, served->broker, PagePullHeader(queue, position.next - 1, 1));
    if (!last.ok()) return last.status();
    if (IsSameSourceQueue(position, *last)) return std::max<int64_t>(*end - position.next, 0);
  }
  return *end - *begin;
}

// Finds the newest copy of a message of `origin`, a target queue, that a group has consumed in `queue`.
// Returns the offset that follows its original, or 0. Mirrors keep the order, so it has consumed all earlier
// ones.
Result<int64_t> ConsumedThroughCopies(SwitchView& view, const MessageQueue& queue, int64_t committed,
                                      const ServedQueue& origin) {
  constexpr int64_t kStep = 1024;
  const auto served = view.source.Serve(queue);
  if (!served.ok()) return served.status();
  Cluster& source = view.source.cluster();
  const auto begin =
      source.admin().Call(&net::BrokerStub::GetMinOffset, served->broker, queue.topic, queue.queue_id);
  if (!begin.ok()) return begin;
  for (int64_t end = committed; end > *begin; end -= kStep) {
    source.observer().ReportProgress(StrCat("searching ", MirrorQueueText(queue), " at offset ", end));
    MirrorHop newest{.offset = -1};
    const auto visit = [&](const MessageView& message) {
      const std::vector<MirrorHop> hops = HopsOf(message);
      if (!hops.empty() && hops.back().broker_name == origin.queue.broker_name &&
          hops.back().queue_id == origin.queue.queue_id)
        newest = {.offset = hops.back().offset, .stored_ms = hops.back().stored_ms};
    };
    if (Status s = ForEachStoredMessage(source, *served, {std::max(*begin, end - kStep), end}, visit);
        !s.ok())
      return s;
    if (newest.offset < 0) continue;
    const auto original = ReadQueuePage(view.target.cluster(), origin, newest.offset, 1);
    if (!original.ok()) return original.status();
    if (!original->messages.empty() &&
        ToEpochMillis(original->messages.front().store_time) == newest.stored_ms)
      return newest.offset + 1;
  }
  return int64_t{0};
}

struct GroupAtQueue {
  const std::string& mirror;
  const std::string& group;
  const SourceCommits& commits;
  const MirrorState& state;
  ServedQueue queue;
  OffsetSpan range;
};

Result<MovedOffset> PlanGroupMove(SwitchView& view, const GroupAtQueue& at) {
  Cluster& target = view.target.cluster();
  const MessageQueue& queue = at.queue.queue;
  const auto query = CommittedOffsetQuery(at.group, queue);
  const auto committed = target.admin().Call(&net::BrokerStub::QueryConsumerOffset, at.queue.broker, query);
  if (!committed.ok()) return committed.status();
  const int64_t before = std::clamp(committed->value_or(0), at.range.begin, at.range.end);
  CopyMap map(at.mirror);
  const CopyMap::Consumed copies = ConsumedAtSource(at.state, at.commits);
  auto after = map.FirstUnconsumed(target, at.queue, {before, at.range.end}, copies, kNever);
  if (!after.ok()) return after.status();
  if (const CopyRun* obstacle = map.Find(*after); obstacle != nullptr && obstacle->source.empty()) {
    int64_t own_end = 0;
    for (const auto& [key, position] : at.state.queues) {
      if (position.topic != queue.topic || position.target_queue != queue.queue_id ||
          !at.commits.contains(key))
        continue;
      const auto found = ConsumedThroughCopies(view, position.source(), at.commits.at(key), at.queue);
      if (!found.ok()) return found.status();
      own_end = std::max(own_end, *found);
    }
    const auto consumed = [&](const CopyRun& run) {
      return run.source.empty() ? own_end - run.at.begin : copies(run);
    };
    after = map.FirstUnconsumed(target, at.queue, {*after, at.range.end}, consumed, kNever);
    if (!after.ok()) return after.status();
  }
  return MovedOffset{queue, committed->has_value() ? std::optional(before) : std::nullopt, *after,
                     at.range.end};
}

// kFailedPrecondition if the group has members at the target.
Result<std::vector<MovedOffset>> PlanTopicMove(SwitchView& view, const std::string& mirror,
                                               const std::string& topic, const std::string& group) {
  Cluster& target = view.target.cluster();
  std::vector<MovedOffset> moved;
  for (const auto& [name, state] : view.states) {
    const Endpoint master = *view.target.MasterOf(name);
    const auto has_members = HasMembersAt(target, master, group, topic);
    if (!has_members.ok()) return has_members.status();
    if (*has_members)
      return Status(StatusCode::kFailedPrecondition,
                    StrCat("stop the members of ", group, " at the target first"));
    const auto ranges = FetchQueueRanges(target, master, topic);
    if (!ranges.ok()) return ranges.status();
    for (const auto& [queue_id, range] : *ranges) {
      auto planned = PlanGroupMove(view, {mirror,
                                          group,
                                          view.progress.by_topic.at(topic).at(group),
                                          state,
                                          {{topic, name, queue_id}, master},
                                          range});
      if (!planned.ok()) return planned.status();
      moved.push_back(*std::move(planned));
    }
  }
  return moved;
}

// Counts the messages that a group would repeat at the target, or skip because it has no offset there.
Status AddGroupsBehind(SwitchView& view, const std::string& mirror, DrainStatus& status) {
  for (const auto& [topic, groups] : view.progress.by_topic) {
    for (const auto& [group, commits] : groups) {
      const auto moves = PlanTopicMove(view, mirror, topic, group);
      if (moves.status().code() == StatusCode::kFailedPrecondition) continue;
      if (!moves.ok()) return moves.status();
      int64_t count = 0;
      for (const MovedOffset& move : *moves) count += move.before ? move.after - *move.before : move.end;
      if (count > 0) status.items.push_back({"offsets", topic, group, count});
    }
  }
  return {};
}

// Lets the mirror carry the offsets again. A running one finds the record, and reads its state again.
Status HandBack(StateLog log, const std::string& group, const std::vector<MovedOffset>& moved) {
  constexpr int kAttempts = 5;
  Status status;
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    auto tail = log.Read(StateLog::Extent::kState);
    if (!tail.ok()) return tail.status();
    for (const MovedOffset& offset : moved) {
      CarriedOffsets& carried = tail->state.groups[StrCat(offset.queue.topic, "@", group)];
      carried.local = false;
      carried.offsets[offset.queue.queue_id] = offset.after;
    }
    status = log.Append(tail->owner, tail->state);
    if (status.code() != StatusCode::kFailedPrecondition) break;
  }
  return status;
}

Status SetMovedOffsets(SwitchView& view, const std::string& group, const std::vector<MovedOffset>& moved) {
  Cluster& target = view.target.cluster();
  std::set<Endpoint> provided;
  for (const MovedOffset& offset : moved) {
    const auto master = view.target.MasterOf(offset.queue.broker_name);
    if (!master.ok()) return master.status();
    if (provided.insert(*master).second) {
      if (Status s = ProvideGroup(view.source, target, *master, group); !s.ok()) return s;
    }
    const proto::UpdateConsumerOffsetRequestHeader commit{group, offset.queue.topic, offset.queue.queue_id,
                                                          offset.after};
    if (const auto set = target.admin().Call(&net::AdminStub::SetConsumerOffset, *master, commit); !set.ok())
      return set.status();
  }
  return {};
}

}  // namespace

Result<DrainStatus> InspectSwitch(Cluster& source, Cluster& target, const MirrorOptions& options) {
  SwitchView view{MirrorSite(source), MirrorSite(target, options.target_cluster)};
  if (Status read = view.Read(options); !read.ok()) return read;
  DrainStatus status;
  AddWaitingMessages(view, status);
  std::map<std::string, int64_t> uncopied;
  for (const MessageQueue& queue : view.queues) {
    const auto count = CountUncopied(view, queue);
    if (!count.ok()) return count.status().Annotate("source");
    if (*count > 0) uncopied[queue.topic] += *count;
  }
  for (const auto& [topic, count] : uncopied)
    status.items.push_back({.kind = "uncopied", .topic = topic, .count = count});
  if (Status added = AddGroupsBehind(view, options.name, status); !added.ok())
    return added.Annotate("target");
  if (Status whole = CheckSourceIsWhole(view.source, view.states.begin()->second); !whole.ok())
    status.obstacles.emplace_back(whole.text());
  return status;
}

Result<std::vector<MovedOffset>> MoveGroupToTarget(Cluster& source, Cluster& target,
                                                   const MirrorOptions& options, const std::string& group) {
  SwitchView view{MirrorSite(source), MirrorSite(target, options.target_cluster)};
  if (Status read = view.Read(options); !read.ok()) return read;
  std::vector<MovedOffset> moved;
  for (const auto& [topic, groups] : view.progress.by_topic) {
    if (!groups.contains(group)) continue;
    const auto planned = PlanTopicMove(view, options.name, topic, group);
    if (!planned.ok()) return planned;
    moved.append_range(*planned);
  }
  if (moved.empty())
    return Status(StatusCode::kNotFound,
                  StrCat("group ", group, " has no offsets in the mirrored topics at the source"));
  if (target.dry_run()) return moved;
  if (Status set = SetMovedOffsets(view, group, moved); !set.ok()) return set;
  for (const auto& [name, state] : view.states) {
    std::vector<MovedOffset> there = moved;
    std::erase_if(there, [&](const MovedOffset& offset) { return offset.queue.broker_name != name; });
    if (Status s = HandBack({target, *view.target.MasterOf(name), options.name}, group, there); !s.ok())
      return s;
  }
  return moved;
}

}  // namespace orbitmq::tools
