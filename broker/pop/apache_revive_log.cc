// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/apache_revive_log.h"

#include <algorithm>
#include <bit>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/message/put_message.h"
#include "broker/message/queue_scan.h"
#include "broker/message/timer_messages.h"
#include "broker/pop/limits.h"
#include "common/base/java_hash.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/json/json.h"

namespace orbitmq::broker {
namespace {

// Apache uses 8 revive queues by default, and reserves this queue id to mark ordered pops.
constexpr QueueId kReviveQueuesMax = 999;

// Returns nullopt unless the value is a non-negative integer small enough that sums cannot overflow.
std::optional<int64_t> ParseReviveNumber(proto::JsonRef value) {
  const auto number = value.Int64();
  return number && *number >= 0 && *number < int64_t{1} << 61 ? number : std::nullopt;
}

// The fields that link an ack to its checkpoint.
struct CheckpointKey {
  int64_t pop_ms = 0;
  int64_t start = 0;
  QueueId queue_id = 0;
  std::string topic;
  std::string group;
  friend auto operator<=>(const CheckpointKey&, const CheckpointKey&) = default;

  static std::optional<CheckpointKey> Of(proto::JsonRef body) {
    const auto time = ParseReviveNumber(body["pt"]);
    const auto first = ParseReviveNumber(body["so"]);
    const auto id = ParseReviveNumber(body["q"]);
    const auto topic_name = body["t"].Text();
    const auto group_name = body["c"].Text();
    if (!time || !first || !id || *id >= limits::kQueuesPerTopicMax || !topic_name || !group_name)
      return std::nullopt;
    return CheckpointKey{*time, *first, static_cast<QueueId>(*id), std::string(*topic_name),
                         std::string(*group_name)};
  }
};

struct ReviveCheckpoint {
  LogOffset written_at;
  int64_t invisible_ms = 0;
  bool suspended = false;
  std::vector<int64_t> unacked{};
};

// Iterates over the consume queue entries of one queue.
struct ReviveCursor {
  QueueKey queue;
  int64_t next = 0;
  int64_t end = 0;
  int64_t revived_through = -1;                // The committed offset of kReviveGroup.
  std::vector<store::QueueUnit> prefetched{};  // In reverse order: back() is the entry at `next`.

  // Leaves `prefetched` empty only at the end of the queue.
  Status Prefetch(store::MessageStore& store) {
    if (!prefetched.empty() || next >= end) return {};
    const auto scanned = ScanQueue(store, queue, next, 1024);
    if (!scanned.ok()) return scanned.status();
    next = scanned->first;
    const int64_t count = std::clamp<int64_t>(end - next, 0, std::ssize(scanned->units));
    prefetched.assign(scanned->units.rend() - count, scanned->units.rend());
    return {};
  }
};

struct ReviveLogState {
  std::map<CheckpointKey, ReviveCheckpoint> open_checkpoints;  // Ordered by pop time.
  std::vector<ReviveCursor> queues;                            // Positioned at the first offset to scan.
  bool found_any_record = false;
  uint64_t unreadable_count = 0;  // Records that are corrupt or malformed.
};

// Reads the revive log in two passes. The first reads checkpoints in log order, so memory holds only those
// that were open at the same time. The second reads the far more numerous acks, starting at the oldest open
// checkpoint.
class ReviveLogReader final {
 public:
  ReviveLogReader(store::MessageStore& store, std::string topic, const std::atomic<bool>& keep_running)
      : store_(store), topic_(std::move(topic)), keep_running_(keep_running) {}

  Result<ReviveLogState> Run(const ConsumerOffsets& offsets) {
    AddQueue(TimerQueue(), offsets);
    for (QueueId id = 0; id < kReviveQueuesMax; ++id) AddQueue({topic_, id}, offsets);
    if (Status read = ForEachRecord({TagsCode("ck")}, {}, &ReviveLogReader::ApplyCheckpoint); !read.ok())
      return read;
    if (!state_.open_checkpoints.empty()) {
      LogOffset oldest = state_.open_checkpoints.begin()->second.written_at;
      for (const auto& [key, checkpoint] : state_.open_checkpoints)
        oldest = std::min(oldest, checkpoint.written_at);
      const Status read =
          ForEachRecord({TagsCode("ack"), TagsCode("bAck")}, oldest, &ReviveLogReader::ApplyAck);
      if (!read.ok()) return read;
    }
    return std::move(state_);
  }

 private:
  struct Record {
    CheckpointKey key;
    proto::JsonRef body;
    const MessageView& message;
    bool revived = false;
  };
  // Returns false if the record is malformed.
  using RecordHandler = bool (ReviveLogReader::*)(const Record& record);

  void AddQueue(const QueueKey& queue, const ConsumerOffsets& offsets) {
    const auto range = store_.Range(queue);
    if (!range) return;
    const int64_t imported_to =
        offsets.Query({names::kReviveTakeoverGroup, queue.topic, queue.queue_id}).value_or(0);
    state_.queues.push_back({queue, std::max(imported_to, range->min.value), range->max.value,
                             offsets.Query({names::kReviveGroup, queue.topic, queue.queue_id}).value_or(-1)});
  }

  Status ForEachRecord(const std::vector<int64_t>& tags_codes, LogOffset from, RecordHandler handler) {
    std::vector<ReviveCursor> cursors = state_.queues;
    const LogOffset log_end = store_.watermarks().appended;
    while (keep_running_.load()) {
      ReviveCursor* first = nullptr;
      for (ReviveCursor& cursor : cursors) {
        if (Status read = cursor.Prefetch(store_); !read.ok()) return read;
        if (cursor.prefetched.empty()) continue;
        if (first == nullptr || cursor.prefetched.back().log_offset < first->prefetched.back().log_offset)
          first = &cursor;
      }
      if (first == nullptr) return {};
      const store::QueueUnit unit = first->prefetched.back();
      first->prefetched.pop_back();
      const int64_t offset = first->next++;
      // The unit may be corrupt, so the record decides.
      const bool may_match = unit.log_offset >= log_end || std::ranges::any_of(tags_codes, [&](int64_t code) {
                               return std::popcount(static_cast<uint32_t>(code ^ unit.tags_code)) <= 1;
                             });
      if (unit.log_offset < from || !may_match) continue;
      const auto message = ReadQueuedMessage(store_, first->queue, offset, unit.log_offset);
      if (message.ok()) {
        const auto tag = FindProperty(message->view.properties, property::kTags).value_or("");
        if (std::ranges::count(tags_codes, TagsCode(tag)) > 0) Decode(message->view, *first, handler);
      } else if (IsPermanentReadError(message.status())) {
        ++state_.unreadable_count;
      } else {
        return message.status().Annotate(StrCat(first->queue.topic, ", message ", offset));
      }
    }
    return {StatusCode::kCancelled, "the broker is no longer serving pops"};
  }

  void Decode(const MessageView& message, const ReviveCursor& cursor, RecordHandler handler) {
    // An application's timer message may have the same tag.
    if (message.topic != topic_ && FindProperty(message.properties, property::kRealTopic) != topic_) return;
    state_.found_any_record = true;
    const auto json = proto::JsonDocument::Parse(message.body);
    const auto key = json.ok() ? CheckpointKey::Of(json->root()) : std::nullopt;
    const bool revived = message.queue_offset.value <= cursor.revived_through;
    if (!key || !(this->*handler)({*key, json->root(), message, revived})) ++state_.unreadable_count;
  }

  bool ApplyCheckpoint(const Record& record) {
    const auto invisible_ms = ParseReviveNumber(record.body["it"]);
    if (!invisible_ms) return false;
    if (record.revived) {
      // If Apache fails to revive a checkpoint's messages, it rewrites it with a longer invisible time.
      const auto known = state_.open_checkpoints.find(record.key);
      if (known != state_.open_checkpoints.end() && known->second.invisible_ms == *invisible_ms)
        state_.open_checkpoints.erase(known);
      return true;
    }
    // The timer service (Apache's or OrbitMQ's) keeps copying checkpoints that were imported long ago. Ignore
    // the copies: the original is newer than its messages, so retention cannot delete it before them.
    const auto copy_property =
        record.message.topic == topic_ ? property::kTimerOutMs : property::kTimerRollTimes;
    if (FindProperty(record.message.properties, copy_property)) return true;
    ReviveCheckpoint checkpoint{record.message.log_offset, *invisible_ms,
                                record.body["sp"].Bool().value_or(false)};
    for (const proto::JsonRef element : record.body["d"].elements()) {
      const auto distance = ParseReviveNumber(element);
      if (!distance) return false;
      checkpoint.unacked.push_back(record.key.start + *distance);
    }
    if (checkpoint.unacked.empty()) return record.body["n"].Int64() == 0;
    state_.open_checkpoints[record.key] = std::move(checkpoint);
    return true;
  }

  bool ApplyAck(const Record& record) {
    const auto known = state_.open_checkpoints.find(record.key);
    if (known == state_.open_checkpoints.end()) return true;
    std::vector<int64_t>& unacked = known->second.unacked;
    // A batch ack also has an "ao" field, but its value is meaningless.
    const proto::JsonRef batch = record.body["aol"];
    if (batch.missing()) std::erase(unacked, record.body["ao"].Int64().value_or(-1));
    for (const proto::JsonRef offset : batch.elements()) std::erase(unacked, offset.Int64().value_or(-1));
    return true;
  }

  store::MessageStore& store_;
  const std::string topic_;
  const std::atomic<bool>& keep_running_;
  ReviveLogState state_;
};

// Returns the number of messages added to the tracker.
uint64_t ImportCheckpoint(const PopContext& context, PopTracker& tracker, const CheckpointKey& key,
                          const ReviveCheckpoint& checkpoint) {
  const MasterService::Dependencies& service = context.service;
  const auto range = context.store.Range({key.topic, key.queue_id});
  if (checkpoint.unacked.empty() || !range || service.groups.Find(key.group) == nullptr) return 0;
  const OffsetKey where{key.group, key.topic, key.queue_id};
  // The Apache broker was killed before it saved this offset for the first time.
  if (!service.offsets.Query(where)) (void)service.offsets.Commit(where, key.start);
  const Result<PopQueue*> found = tracker.FindOrCreate(where, PopStart::kFirst, kPrivileged);
  if (!found.ok()) return 0;
  PopQueue* queue = *found;
  const int64_t left_ms = key.pop_ms + checkpoint.invisible_ms - service.env.clock().WallMillis();
  const InFlightMessage message{.pop_ms = key.pop_ms,
                                .renewed_ms = key.pop_ms,
                                .due = service.env.clock().Monotonic() +
                                       Millis(std::clamp<int64_t>(left_ms, 0, limits::kPopInvisibleMsMax)),
                                .skip_retry_count = checkpoint.suspended,
                                .message_group = MessageGroup::kUnknown};
  uint64_t imported = 0;
  for (const int64_t offset : checkpoint.unacked) {
    // Messages beyond the saved offset will be redelivered anyway.
    if (offset < range->min.value || offset >= queue->next) continue;
    const InFlightMessage* known = tracker.Find(PopMessageRef{queue->id, offset});
    if (known != nullptr && known->renewed_ms >= key.pop_ms) continue;
    tracker.Put(*queue, offset, message);
    ++imported;
  }
  return imported;
}

// Saves the groups' rewound offsets before it records that the revive log was imported. A restart with
// Apache's offsets would treat the imported messages as consumed.
void SaveImportProgress(ConsumerOffsets& offsets, std::vector<ReviveCursor> queues) {
  offsets.Flush([&offsets, read = std::move(queues)](const Result<Done>& saved) {
    if (!saved.ok()) return;
    for (const ReviveCursor& cursor : read)
      (void)offsets.Commit({names::kReviveTakeoverGroup, cursor.queue.topic, cursor.queue.queue_id},
                           cursor.end);
    offsets.Flush({});
  });
}

}  // namespace

Status ImportApachePops(const PopContext& context, PopTracker& tracker, PopJournal& journal,
                        const std::atomic<bool>& keep_running) {
  const MasterService::Dependencies& service = context.service;
  const std::string topic = StrCat(names::kReviveTopicPrefix, service.identity.cluster);
  auto found = ReviveLogReader(context.store, topic, keep_running).Run(service.offsets);
  if (!found.ok()) return found.status();
  if (found->unreadable_count > 0) {
    service.env.log().Warn(
        "cannot read some records of the Apache revive log; if a group misses messages, reset its offset",
        {{"topic", topic}, {"records", found->unreadable_count}});
  }
  if (!found->found_any_record) return {};
  uint64_t imported = 0;
  for (const auto& [key, checkpoint] : found->open_checkpoints)
    imported += ImportCheckpoint(context, tracker, key, checkpoint);
  tracker.CommitOffsets();
  if (imported > 0)
    service.env.log().Info("imported in-flight pop state from an Apache broker", {{"messages", imported}});
  journal.WhenWritten([&offsets = service.offsets, queues = std::move(found->queues)](const Status& written) {
    if (written.ok()) SaveImportProgress(offsets, queues);
  });
  return {};
}

}  // namespace orbitmq::broker
