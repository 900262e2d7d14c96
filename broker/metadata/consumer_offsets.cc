// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/consumer_offsets.h"

#include <algorithm>
#include <map>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "remoting/protocol/json/json.h"

namespace orbitmq::broker {
namespace {

// Apache increments the table version once per this many commits (consumerOffsetUpdateVersionStep).
constexpr uint64_t kCommitsPerVersion = 500;
// Bounds the memory of ClampToQueueEnds, because there may be a million lite topics.
constexpr size_t kTopicsWithKnownEndsMax = 50'000;

}  // namespace

ConsumerOffsets::ConsumerOffsets(Dependencies deps)
    : deps_(std::move(deps)),
      table_(deps_.limit),
      fences_(deps_.env, table_, [this](const OffsetKey& key) { MarkChanged(key); }),
      copies_(table_, fences_, [this](OffsetChange change) { CountChange(change); }),
      file_(deps_.env, deps_.disk, deps_.path, [this] { return Encode(proto::JsonStyle::kPretty); }) {}

Result<std::unique_ptr<ConsumerOffsets>> ConsumerOffsets::Load(Dependencies deps) {
  auto offsets = std::make_unique<ConsumerOffsets>(std::move(deps));
  const Status read = PersistedFile::Load(
      offsets->deps_.env, offsets->deps_.path,
      [&offsets](std::string_view text) { return offsets->Read(text); }, limits::kOffsetsFileBytesMax);
  if (!read.ok()) return read;
  proto::DataVersion any;
  const Status replayed = offsets->file_.journal().Replay(any, [&offsets](std::string_view json) {
    const auto entry = proto::JsonDocument::Parse(json);
    if (entry.ok()) offsets->RemoveTopic(entry->root()["deleted"].Text().value_or(""), {});
    return entry.ok();
  });
  if (!replayed.ok()) return replayed;
  return offsets;
}

Status ConsumerOffsets::Read(std::string_view text) {
  auto wrapper = proto::DecodeBody<proto::ConsumerOffsetSerializeWrapper>(text);
  if (!wrapper.ok()) return wrapper.status();
  if (wrapper->data_version) SetVersion(*wrapper->data_version);
  copies_.Load(*std::move(wrapper));
  return {};
}

std::string ConsumerOffsets::Encode(proto::JsonStyle style, bool with_fences) const {
  return copies_.Encode(version(), style, with_fences);
}

proto::DataVersion ConsumerOffsets::version() const {
  return {.counter = version_counter_.load(),
          .state_version = state_version_.load(),
          .timestamp = version_time_.load()};
}

void ConsumerOffsets::SetVersion(const proto::DataVersion& version) {
  version_counter_ = version.counter;
  state_version_ = version.state_version;
  version_time_ = version.timestamp;
}

void ConsumerOffsets::BumpVersion() {
  version_counter_.fetch_add(1, std::memory_order_relaxed);
  version_time_.store(deps_.env.clock().WallMillis(), std::memory_order_relaxed);
}

uint64_t ConsumerOffsets::CountChange(OffsetChange change) {
  if (change != OffsetChange::kAdvance) lowering_count_.fetch_add(1);
  return change_count_.fetch_add(1, std::memory_order_relaxed) + 1;
}

void ConsumerOffsets::MarkChanged(const OffsetKey& key) {
  CountChange();
  if (on_commit_) on_commit_(key);
}

void ConsumerOffsets::MarkSaved(uint64_t changes, uint64_t lowerings) {
  saved_lowering_count_.store(lowerings);
  saved_change_count_.store(changes, std::memory_order_relaxed);
  if (on_fences_saved_ && on_fences_saved_().ok()) on_fences_saved_ = {};
}

Status ConsumerOffsets::Commit(const OffsetKey& key, int64_t offset, Holder creator) {
  fences_.Inherit(key, creator);
  const bool follower = follower_.load(std::memory_order_relaxed);
  OptionalOffset previous = offset;
  const Status admitted = table_.Update(key, creator, [&](QueuePosition& queue) {
    if (queue.topic_deleted) return;  // Ignore an offset from the deleted topic.
    previous = std::exchange(queue.committed, BugInjected(Bug::kOffsetsRunAhead) ? offset + 1 : offset);
    queue.committed_on_slave = queue.committed_on_slave || (follower && previous != offset);
  });
  if (!admitted.ok() || previous == offset) return admitted;
  gaps_.OnMoved(key.group, {std::string(key.topic), key.queue_id}, previous.get(), offset);
  if (on_commit_) on_commit_(key);
  const uint64_t change = CountChange(previous.get() < offset ? OffsetChange::kAdvance : OffsetChange::kAny);
  // A returning master compares timestamps to find out whether a slave has newer commits.
  if (follower) version_time_.store(deps_.env.clock().WallMillis(), std::memory_order_relaxed);
  if (change % kCommitsPerVersion == 1) BumpVersion();
  if (previous && *previous > offset) {
    deps_.env.log().Debug("consumer offset moved back", {{"group", key.group},
                                                         {"topic", key.topic},
                                                         {"queue", key.queue_id},
                                                         {"from", *previous},
                                                         {"to", offset}});
  }
  return {};
}

Status ConsumerOffsets::CommitWithinQueue(const OffsetKey& key, int64_t offset, Holder creator,
                                          store::QueueReader& queues) {
  if (follower_.load(std::memory_order_relaxed)) return Commit(key, offset, creator);
  const auto range = queues.Range({std::string(key.topic), key.queue_id}).value_or(store::OffsetRange{});
  if (offset <= range.max.value) return Commit(key, offset, creator);
  return {StatusCode::kUnavailable,
          StrCat("cannot commit offset ", offset, " because the queue ends at ", range.max.value,
                 ", as it can after a failover; continue to consume and commit again")};
}

void ConsumerOffsets::Request(RequestedChange change) {
  if (intercept_ && intercept_(change)) return;
  const Status applied = change.apply();
  change.done(ToResult(applied));
}

std::optional<int64_t> ConsumerOffsets::Query(const OffsetKey& key) const {
  const QueuePosition queue = Position(key);
  // If a reset is pending, the group will resume from there.
  return (queue.pending_reset ? queue.pending_reset : queue.committed).get();
}

proto::QueueOffsetMap ConsumerOffsets::QueryTopic(std::string_view group, std::string_view topic) const {
  proto::QueueOffsetMap offsets;
  const TopicPositions positions = table_.Find(group, topic).value_or(TopicPositions{});
  for (const QueuePosition& queue : positions.queues) {
    if (queue.committed) offsets.emplace(queue.id, *queue.committed);
  }
  return offsets;
}

void ConsumerOffsets::RecordPull(const OffsetKey& key, int64_t from, int64_t next, Holder creator) {
  (void)table_.Update(key, creator, [from, next](QueuePosition& queue) {
    queue.next_pull = next;
    queue.pop_in_flight = QueuePosition::kNotPopped;
    if (!queue.first_pull) queue.first_pull = from;
  });
}

std::optional<std::string> ConsumerOffsets::RecordGaps(const OffsetKey& key, const store::QueueSlice& slice,
                                                       int64_t from, Holder creator) {
  if (store::GapsOf(slice, {from}).empty()) return std::nullopt;
  QueuePosition position;
  // The limit on positions also bounds the ledger.
  const Status admitted =
      table_.Update(key, creator, [&position](QueuePosition& queue) { position = queue; });
  int64_t count_from = admitted.ok() ? position.committed.get().value_or(from) : INT64_MAX;
  // Apache's clients ask for the first message with offset 0, whatever has been deleted before they came.
  if (!position.committed && from == 0 && position.next_pull != 0)
    count_from = std::max(count_from, slice.min.value);
  return gaps_.CountPull({std::string(key.group), {std::string(key.topic), key.queue_id}}, slice, {from},
                         {count_from});
}

void ConsumerOffsets::RecordPop(const OffsetKey& key, int64_t next, int32_t in_flight) {
  (void)table_.Update(key, kPrivileged, [next, in_flight](QueuePosition& queue) {
    queue.next_pull = next;
    queue.pop_in_flight = in_flight;
    queue.fence = {};
  });
}

void ConsumerOffsets::ClearPop(const OffsetKey& key) {
  if (Position(key).pop_in_flight == QueuePosition::kNotPopped) return;
  table_.ForceUpdate(key, [](QueuePosition& queue) {
    queue.pop_in_flight = QueuePosition::kNotPopped;
    queue.next_pull = {};
  });
}

void ConsumerOffsets::RecordPopRequest(std::string_view group, std::string_view topic) {
  table_.SetLastPop(group, topic, deps_.env.clock().Monotonic());
}

bool ConsumerOffsets::PoppedRecently(std::string_view group, std::string_view topic) const {
  const auto positions = table_.Find(group, topic);
  return positions && positions->last_pop &&
         deps_.env.clock().Monotonic() - *positions->last_pop < kRecentPop;
}

Status ConsumerOffsets::Reset(const OffsetKey& key, int64_t offset, Holder creator) {
  fences_.Inherit(key, creator);
  OptionalOffset previous;
  const Status admitted = table_.Update(key, creator, [offset, &previous](QueuePosition& queue) {
    previous = queue.committed;
    queue.committed = queue.next_pull = queue.pending_reset = offset;
    queue.pop_in_flight = QueuePosition::kNotPopped;
    queue.topic_deleted = false;
    queue.reset_reports = 0;
  });
  if (!admitted.ok()) return admitted;
  if (previous != offset)
    gaps_.OnMoved(key.group, {std::string(key.topic), key.queue_id}, previous.get(), offset);
  CountChange();
  // Bump the version so that the slaves' existing copies are considered older.
  BumpVersion();
  if (on_commit_) on_commit_(key);
  on_admin_change_();
  return {};
}

std::optional<int64_t> ConsumerOffsets::ReportReset(const OffsetKey& key, int64_t pulled_from,
                                                    std::optional<int64_t> commit) {
  const QueuePosition position = Position(key);
  if (!position.pending_reset || follower_.load(std::memory_order_relaxed)) return std::nullopt;
  if (position.topic_deleted) return TakePendingReset(key, pulled_from);
  std::optional<int64_t> reset;
  bool ended = false;
  table_.ForceUpdate(key, [&](QueuePosition& queue) {
    reset = queue.pending_reset.get();
    if (!reset || queue.topic_deleted) return;
    // A consumer that has prefetched up to the new offset also pulls from there, but commits an older one.
    const bool followed = queue.reset_reports > 0 && reset == pulled_from && reset == commit.value_or(*reset);
    if (followed) reset.reset();
    ended = followed || ++queue.reset_reports >= kResetReportsMax;
    if (!ended) return;
    queue.pending_reset = {};
    queue.reset_reports = 0;
  });
  if (!ended) return reset;
  MarkChanged(key);
  return reset;
}

std::optional<int64_t> ConsumerOffsets::TakePendingReset(const OffsetKey& key, int64_t pulled_from) {
  if (!ResetPending(key)) return std::nullopt;
  std::optional<int64_t> reset;
  table_.ForceUpdate(key, [&](QueuePosition& queue) {
    reset = queue.pending_reset.get();
    // A response may be lost, so repeat the reset of a deleted topic until the consumer pulls from that
    // offset.
    if (queue.topic_deleted && reset != pulled_from) return;
    queue.pending_reset = {};
    if (std::exchange(queue.topic_deleted, false)) reset.reset();
  });
  MarkChanged(key);
  return reset;
}

bool ConsumerOffsets::ResetPending(const OffsetKey& key) const {
  // Only the master knows whether the consumer has received the reset.
  return !follower_.load(std::memory_order_relaxed) && Position(key).pending_reset;
}

Result<size_t> ConsumerOffsets::ClampToQueueEnds(store::QueueReader& queues) {
  if (BugInjected(Bug::kNoOffsetClamp)) return size_t{0};
  size_t clamped = 0;
  // Sends wait for this pass, and many groups share a queue. A known end is a lower bound, 0 at first.
  NameMap<std::map<QueueId, int64_t>> known_ends;
  table_.UpdateAll([&](std::string_view group, std::string_view topic, TopicPositions& positions) {
    if (known_ends.size() >= kTopicsWithKnownEndsMax) known_ends.clear();
    auto ends = known_ends.find(topic);
    if (ends == known_ends.end()) ends = known_ends.try_emplace(std::string(topic)).first;
    for (QueuePosition& queue : positions.queues) {
      int64_t& end = ends->second[queue.id];
      if (!queue.committed || *queue.committed <= end) continue;
      end = queues.Range({std::string(topic), queue.id}).value_or(store::OffsetRange{}).max.value;
      if (*queue.committed <= end) continue;
      deps_.env.log().Warn(
          "consumer offset is past the recovered end of its queue; lowering it",
          {{"group", group}, {"topic", topic}, {"queue", queue.id}, {"from", *queue.committed}, {"to", end}});
      queue.committed = end;
      if (queue.pending_reset.get() > end) queue.pending_reset = end;
      ++clamped;
    }
  });
  if (clamped > 0) CountChange();
  const uint64_t changes = change_count_.load(std::memory_order_relaxed);
  const uint64_t lowerings = lowering_count_.load();
  if (lowerings == saved_lowering_count_.load()) return clamped;
  if (const Status saved = file_.SaveNow(); !saved.ok()) return saved.Annotate("save the consumer offsets");
  MarkSaved(changes, lowerings);
  return clamped;
}

Status ConsumerOffsets::Fence(store::MessageStore& store, LogOffset reused_from,
                              std::function<Status()> on_saved) {
  fences_.Set(store, reused_from);
  on_fences_saved_ = std::move(on_saved);
  CountChange();
  return ClampToQueueEnds(store).status();
}

void ConsumerOffsets::RemoveGroup(std::string_view group) {
  table_.RemoveGroup(group);
  gaps_.ForgetGroup(group);
  CountChange();
  BumpVersion();
  on_admin_change_();
  if (on_commit_) on_commit_({group, {}, 0});
}

bool ConsumerOffsets::RemoveTopic(std::string_view topic, const std::set<std::string>& subscribers) {
  constexpr size_t kUncheckedResetsMax = kDeletedQueueResetsMax / 10;
  const bool light = IsLightQueue(topic);
  bool found = false;
  bool in_flight = false;
  ChangedQueues changed;
  table_.UpdateRanges(
      {OffsetTable::Only(topic)}, [&](std::string_view group, std::string_view, TopicPositions& positions) {
        found = true;
        const bool subscribed = subscribers.contains(std::string(group));
        for (QueuePosition& queue : positions.queues) {
          in_flight |= queue.pop_in_flight > 0;
          if (!(queue.committed || queue.topic_deleted || (queue.next_pull && subscribed))) continue;
          queue = {.id = queue.id, .pending_reset = 0, .topic_deleted = true};
          changed.emplace_back(group, queue.id);
        }
        std::erase_if(positions.queues, [](const QueuePosition& queue) { return !queue.topic_deleted; });
      });
  fences_.RemoveTopic(topic);
  gaps_.ForgetTopic(topic);
  if (light && !found) return false;
  if (!light) RemoveLiteQueuesOf(topic);
  if (!light || (unchecked_resets_ += changed.size()) > kUncheckedResetsMax) {
    unchecked_resets_ = 0;
    size_t count = 0;
    table_.UpdateAll([&count](std::string_view, std::string_view, TopicPositions& positions) {
      std::erase_if(positions.queues, [&count](const QueuePosition& queue) {
        return queue.topic_deleted && ++count > kDeletedQueueResetsMax;
      });
    });
  }
  CountChange();
  // Bump the version so that the slaves' existing copies are considered older and cannot restore the offsets.
  BumpVersion();
  Notify(topic, changed);
  // This costs a pass over the pop state. Without it, the next pop of the queue notices the change.
  if (!light || in_flight) on_admin_change_();
  return true;
}

// Commits change the version without a journal entry, so the entry has none. Applying it too often can only
// cause duplicates.
void ConsumerOffsets::SaveRemoval(std::string_view topic, Completion<Done> done) {
  if (!IsLightQueue(topic) || std::cmp_less(table_.size(), TableJournal::kTableSizeMin))
    return Flush(std::move(done));
  proto::JsonWriter json;
  json.BeginObject();
  json.Key("deleted");
  json.String(topic);
  json.EndObject();
  file_.journal().Add({}, {}, json.Take());
  file_.Save(std::move(done));
}

void ConsumerOffsets::RemoveLiteQueuesOf(std::string_view parent) {
  table_.UpdateRanges({OffsetTable::LiteRangeOf(parent)},
                      [this](std::string_view, std::string_view, TopicPositions& positions) {
                        positions.queues.clear();
                        CountChange();
                      });
}

ConsumerOffsets::GroupsAndTopics ConsumerOffsets::RemoveLiteQueues(const std::vector<std::string>& names) {
  std::vector<OffsetTable::TopicRange> ranges;
  for (const std::string& name : names) ranges.push_back(OffsetTable::Only(name));
  GroupsAndTopics removed;
  std::vector<std::pair<GapLedger::Reader, int64_t>> offsets;
  table_.UpdateRanges(ranges, [&](std::string_view group, std::string_view topic, TopicPositions& positions) {
    if (const OptionalOffset committed = positions.queues.front().committed)
      offsets.emplace_back(GapLedger::Reader{std::string(group), {std::string(topic), 0}}, *committed);
    positions.queues.clear();
    removed.emplace_back(group, topic);
  });
  for (const auto& [reader, committed] : offsets) gaps_.CountPoppedToStart(reader, committed);
  for (const std::string& name : names) gaps_.ForgetTopic(name);
  if (!removed.empty()) CountChange();
  for (const auto& [group, topic] : removed) Notify(topic, {{group, 0}});
  return removed;
}

void ConsumerOffsets::SkipPurgedMessages(std::string_view topic, store::QueueReader& queues) {
  struct Loss {
    GapLedger::Reader reader;
    store::OffsetRange gap;
    bool popped = false;
  };
  std::vector<Loss> losses;
  ChangedQueues changed;
  const auto skip = [&](std::string_view group, std::string_view name, TopicPositions& positions) {
    for (QueuePosition& queue : positions.queues) {
      const auto range = queues.Range(QueueKey{std::string(name), queue.id});
      if (!range || !queue.committed || *queue.committed >= range->min.value) continue;
      const bool popped = queue.pop_in_flight != QueuePosition::kNotPopped;
      losses.push_back(
          {{std::string(group), {std::string(name), queue.id}}, {{*queue.committed}, range->min}, popped});
      if (!popped) continue;
      queue.committed = range->min.value;
      if (name == topic) changed.emplace_back(group, queue.id);
    }
  };
  table_.UpdateRanges({OffsetTable::Only(topic)}, skip);
  table_.UpdateRanges({OffsetTable::LiteRangeOf(topic)}, skip);
  for (const Loss& loss : losses) {
    if (loss.popped) {
      gaps_.CountPopped(loss.reader, loss.gap, GapLedger::Cause::kPurge);
    } else {
      gaps_.Count(loss.reader, loss.gap, GapLedger::Cause::kPurge);
    }
  }
  Notify(topic, changed);
  CountChange();
  BumpVersion();
  on_admin_change_();
}

void ConsumerOffsets::Notify(std::string_view topic, const ChangedQueues& changed) const {
  if (!on_commit_) return;
  for (const auto& [group, queue_id] : changed) on_commit_({group, topic, queue_id});
}

Status ConsumerOffsets::Clone(std::string_view from_group, std::string_view to_group, std::string_view topic,
                              Holder creator) {
  Status status;
  for (const auto& [name, positions] : table_.Find(from_group)) {
    if (!topic.empty() && name != topic) continue;
    for (const QueuePosition& queue : positions.queues) {
      if (queue.committed && status.ok())
        status = Commit({to_group, name, queue.id}, *queue.committed, creator);
    }
  }
  on_admin_change_();
  return status;
}

std::set<std::string> ConsumerOffsets::TopicsOf(std::string_view group) const {
  std::set<std::string> topics;
  const auto add = [&topics](std::string_view, std::string_view topic, const TopicPositions& positions) {
    if (HasCommitted(positions)) topics.emplace(topic);
  };
  table_.ForEachOf(group, add, OffsetTable::LiteQueues::kSkip);
  return topics;
}

std::set<std::string> ConsumerOffsets::GroupsOf(std::string_view topic) const {
  const std::vector<std::string> groups = table_.GroupsOf(topic);
  return {groups.begin(), groups.end()};
}

void ConsumerOffsets::SetFollower(bool follower) {
  follower_.store(follower, std::memory_order_relaxed);
  fences_.ForgetConnections();
  table_.UpdateAll([follower](std::string_view, std::string_view, TopicPositions& positions) {
    for (QueuePosition& queue : positions.queues) {
      queue.committed_on_slave = false;
      if (follower) queue.pop_in_flight = QueuePosition::kNotPopped;
    }
  });
}

std::vector<CopyStep> ConsumerOffsets::CopyFrom(const CopySource& source) {
  const auto apply = [this, source](const proto::Command& reply) -> Status {
    if (Status rejected = proto::StatusFromResponse(reply); !rejected.ok()) return rejected;
    const auto table = proto::DecodeBody<proto::ConsumerOffsetSerializeWrapper>(reply.JoinedBody().view());
    if (!table.ok()) return table.status();
    if (source.kind == CopySource::Kind::kMaster) {
      SyncFromMaster(*table);
    } else if (MergeFromSlave(*table, source.own_queues) > 0) {
      LogTableCopied(deps_.env.log(), source, "consumer offsets");
    }
    return {};
  };
  return {{proto::RequestCode::kGetAllConsumerOffset, "consumer offsets", apply}};
}

void ConsumerOffsets::SyncFromMaster(const OffsetCopies::Copy& master) {
  const proto::DataVersion remote_version = master.data_version.value_or(proto::DataVersion{});
  const auto order = CompareVersions(remote_version, version());
  const auto ahead = copies_.SyncFromMaster(master, order < 0);
  if (ahead.empty()) {
    SetVersion(remote_version);
    if (order != 0) CountChange(OffsetChange::kAdvance);
  }
  on_ahead_(ahead);
}

size_t ConsumerOffsets::MergeFromSlave(const OffsetCopies::Copy& slave, store::QueueReader& queues) {
  const proto::DataVersion remote_version = slave.data_version.value_or(proto::DataVersion{});
  if (remote_version.timestamp < version_time_.load() || BugInjected(Bug::kForgetStandbyOffsets)) return 0;
  version_time_ = remote_version.timestamp;
  version_counter_ = std::max(version_counter_.load(), remote_version.counter) + 1;
  return copies_.MergeFromSlave(slave, queues);
}

void ConsumerOffsets::Flush(Completion<Done> done) {
  const uint64_t changes = change_count_.load(std::memory_order_relaxed);
  if (changes == saved_change_count_.load(std::memory_order_relaxed)) {
    if (!done) return;
    // Post to the disk executor anyway, so that `done` never runs inside Flush.
    deps_.disk.Post([done = std::move(done)]() mutable { done(Done{}); });
    return;
  }
  file_.journal().RequireRewrite();
  file_.Save([this, changes, lowerings = lowering_count_.load(),
              done = std::move(done)](Result<Done> result) mutable {
    if (result.ok()) MarkSaved(changes, lowerings);
    if (done) done(std::move(result));
  });
}

}  // namespace orbitmq::broker
