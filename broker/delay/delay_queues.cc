// SPDX-License-Identifier: Apache-2.0
#include "broker/delay/delay_queues.h"

#include <algorithm>
#include <utility>

#include "broker/message/put_message.h"
#include "broker/message/timer_messages.h"
#include "broker/service/set_aside.h"
#include "common/base/injected_bug.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {
namespace {

QueueKey LevelQueue(int32_t level) { return QueueKey{std::string(names::kScheduleTopic), level - 1}; }

constexpr ServiceTable kDelayTables[] = {{proto::RequestCode::kGetAllDelayOffset, "delay offsets"}};

}  // namespace

DelayQueues::DelayQueues(Dependencies deps)
    : deps_(std::move(deps)), file_(deps_.env, deps_.disk, deps_.path, [this] {
        return proto::EncodeBody(Snapshot(), proto::JsonStyle::kPretty);
      }) {
  if (auto delays = ParseDelayLevels(deps_.options.Get()->message_delay_level); delays.ok()) {
    delays_ = *std::move(delays);
  }
  for (int32_t number = 1; number <= level_max(); ++number) {
    auto level = std::make_unique<Level>();
    level->number = number;
    level->step_task =
        std::make_unique<CoalescedTask>(deps_.executor, [this, raw = level.get()] { return Step(*raw); });
    levels_.push_back(std::move(level));
  }
}

Result<std::unique_ptr<DelayQueues>> DelayQueues::Load(Dependencies deps) {
  auto queues = std::make_unique<DelayQueues>(std::move(deps));
  const Status read =
      PersistedFile::Load(queues->deps_.env, queues->deps_.path, [&queues](std::string_view text) -> Status {
        auto table = proto::DecodeBody<proto::DelayOffsetSerializeWrapper>(text);
        if (!table.ok()) return table.status();
        MutexLock lock(queues->mutex_);
        if (table->data_version) queues->version_counter_ = table->data_version->counter;
        for (const auto& [level, offset] : table->offset_table) queues->durable_offsets_[level] = offset;
        return {};
      });
  if (!read.ok()) return read;
  return queues;
}

void DelayQueues::Attach(store::MessageStore& store, store::LogAppender& copies) {
  store_ = &store;
  copy_appender_ = &copies;
  // The copies of all messages that the file records as delivered were flushed before it was written.
  const LogOffset synced = store.watermarks().flushed;
  MutexLock lock(mutex_);
  copies_end_ = synced;
}

// For each level, the first message whose copy may come after the log's newest delayed message.
std::map<int32_t, int64_t> DelayQueues::OffsetsOfRecentCopies(store::MessageStore& store) const {
  WallTime newest{};
  for (int32_t level = 1; level <= level_max(); ++level) {
    const auto range = store.Range(LevelQueue(level));
    if (range)
      newest = std::max(newest, store.StoreTimeAt(LevelQueue(level), range->max - 1).value_or(newest));
  }
  std::map<int32_t, int64_t> offsets;
  for (int32_t level = 1; level <= level_max(); ++level) {
    const WallTime stored = newest - kDeliveryLagMax - delays_[static_cast<size_t>(level) - 1];
    offsets[level] = store.OffsetAtTime(LevelQueue(level), stored, store::TimeBoundary::kLower).value;
  }
  return offsets;
}

Status DelayQueues::ClampToLog(store::MessageStore& store) {
  bool copies_lost = false;
  {
    MutexLock lock(mutex_);
    const LogOffset log_end = store.watermarks().appended;
    // Under controllers, offsets cover only confirmed copies, which no truncation removes.
    copies_lost = copies_end_ > log_end && !deps_.options.Get()->enable_controller_mode;
    copies_end_ = std::min(copies_end_, log_end);
  }
  // It is unknown whose copies were truncated, so the recent ones count as lost until the next table sync.
  const auto limits = copies_lost ? OffsetsOfRecentCopies(store) : std::map<int32_t, int64_t>();
  bool dirty = false;
  {
    MutexLock lock(mutex_);
    dirty = std::exchange(dirty_, false);
    for (auto& [level, offset] : durable_offsets_) {
      const auto range = store.Range(LevelQueue(level)).value_or(store::OffsetRange{});
      const int64_t end = limits.contains(level) ? limits.at(level) : range.max.value;
      if (offset <= end) continue;
      deps_.env.log().Warn("delay offset is ahead of the log; lowering it",
                           {{"level", level}, {"from", offset}, {"to", end}});
      offset = end;
      dirty = true;
    }
    if (dirty) ++version_counter_;
  }
  return file_.SaveNowIfStale(dirty);
}

void DelayQueues::Begin() {
  deps_.executor.Post([this, term = deps_.terms.latest()] { BeginLevels(term); });
}

void DelayQueues::End() {
  deps_.executor.Post([this] { EndLevels(); });
}

void DelayQueues::BeginLevels(std::shared_ptr<const MasterTerm> term) {
  CHECK_ON(deps_.executor);
  if (!term->active()) return;
  term_ = std::move(term);
  relocate_below_ = {};
  term_lifetime_.Renew();
  generation_ = store_->replication().generation();
  ApplyPendingOffsets();
  DropPendingOffsets();
  for (auto& level : levels_) {
    const int32_t number = level->number;
    const auto range = store_->Range(LevelQueue(number));
    const int64_t min = range ? range->min.value : 0;
    const int64_t max = range ? range->max.value : 0;
    level->deliveries.clear();
    level->unflushed_copies.clear();
    level->clock_setback_ms = 0;
    MutexLock lock(mutex_);
    const int64_t stored = durable_offsets_[number];
    level->next_offset = std::clamp(stored, min, max);
    durable_offsets_[number] = current_offsets_[number] = level->next_offset;
    if (level->next_offset == stored) continue;
    dirty_ = true;
    deps_.env.log().Warn("delay offset was outside its queue's range; clamped",
                         {{"level", number}, {"from", stored}, {"to", level->next_offset}});
  }
  SignalLevels();
}

void DelayQueues::DropPendingOffsets() {
  std::optional<PendingOffsets> dropped;
  {
    MutexLock lock(mutex_);
    dropped = std::exchange(pending_offsets_, std::nullopt);
  }
  if (!dropped) return;
  deps_.env.log().Info(
      "delayed messages delivered by the master were not replicated to this broker; redelivering them",
      {{"copies_end", dropped->copies_end.value}, {"log_end", DispatchedAndFlushedEnd().value}});
}

void DelayQueues::SignalLevels() {
  CHECK_ON(deps_.executor);
  for (auto& level : levels_) level->step_task->Signal();
}

void DelayQueues::EndLevels() {
  CHECK_ON(deps_.executor);
  for (auto& level : levels_) level->timer.Cancel();
}

SegmentUse DelayQueues::PrepareSegmentDeletion(const SegmentRange& file) {
  CHECK_ON(deps_.executor);
  const bool active = term_->active();
  if (!active) ApplyPendingOffsets();
  if (active && !term_->acting() && std::exchange(relocate_below_, file.end) != file.end) SignalLevels();
  SegmentUse use = SegmentUse::kUnused;
  for (const auto& level : levels_) {
    const QueueKey queue = LevelQueue(level->number);
    if (!HasMessageBelow(*store_, queue, 0, file.end)) continue;
    int64_t next_offset = level->next_offset;
    if (!active) {
      MutexLock lock(mutex_);
      next_offset = durable_offsets_[level->number];
    }
    if (HasMessageBelow(*store_, queue, next_offset, file.end)) return SegmentUse::kPending;
    use = SegmentUse::kSuperseded;
  }
  return use;
}

void DelayQueues::Arrived(const store::Arrival& arrival) {
  if (arrival.queue.topic != names::kScheduleTopic) return;
  const auto index = static_cast<size_t>(arrival.queue.queue_id);
  // No wake-up is needed before Begin, which scans the queues itself.
  if (!deps_.terms.active() || index >= levels_.size()) return;
  levels_[index]->step_task->Signal();
}

Progress DelayQueues::Step(Level& level) {
  if (!term_->active()) return Progress::kIdle;
  const bool more = CollectDueMessages(level);
  level.oldest_due_ms.store(level.deliveries.empty() ? INT64_MAX : level.deliveries.front().unit.tags_code);
  for (size_t i = 0; i < level.deliveries.size(); ++i) {
    Delivery& delivery = level.deliveries[i];
    if (delivery.stored || delivery.in_flight) continue;
    // The offset cannot pass an unreadable message, so each restart would deliver the later ones again.
    if (!Deliver(level, level.next_offset + static_cast<int64_t>(i))) {
      WakeLevelAt(level, kRetryDelay);
      return Progress::kIdle;
    }
  }
  return more ? Progress::kMore : Progress::kIdle;
}

// Appends the next due messages to `level.deliveries`. Returns false if the rest must wait for a timer or
// signal.
bool DelayQueues::CollectDueMessages(Level& level) {
  if (level.deliveries.size() >= kDeliveriesMax) return false;
  const int64_t from = level.next_offset + static_cast<int64_t>(level.deliveries.size());
  const auto units = store_->ReadUnits(LevelQueue(level.number), QueueOffset{from},
                                       kDeliveriesMax - level.deliveries.size());
  if (units.empty() && level.deliveries.empty() && SkipExpired(level)) return true;
  if (units.empty() &&
      from < store_->Range(LevelQueue(level.number)).value_or(store::OffsetRange{}).max.value) {
    WakeLevelAt(level, kRetryDelay);  // The read failed, and no further message may arrive to wake the level.
    return false;
  }
  const int64_t now = deps_.env.clock().WallMillis();
  const int64_t delay = delays_[static_cast<size_t>(level.number) - 1].count();
  if (units.empty()) level.clock_setback_ms = 0;  // The correction does not apply to future messages.
  for (const store::QueueUnit& unit : units) {
    // A delivery time beyond now plus the level's delay means that the configuration changed or the clock was
    // set back. The first such message waits for the level's full delay again, and later messages keep their
    // spacing relative to it.
    const int64_t stored_due = std::max<int64_t>(0, unit.tags_code);  // A corrupt one must not overflow.
    const int64_t excess_ms = stored_due - now - delay;
    level.clock_setback_ms = excess_ms > 0 ? std::max(level.clock_setback_ms, excess_ms) : 0;
    const int64_t due = stored_due - level.clock_setback_ms;
    if (due > now && unit.log_offset >= relocate_below_) {
      WakeLevelAt(level, Millis(due - now));
      return false;
    }
    level.deliveries.push_back(
        Delivery{.unit = unit, .due_ms = due > now ? std::optional(due) : std::nullopt});
    if (BugInjected(Bug::kDelayOffsetFirst)) {
      MutexLock lock(mutex_);
      durable_offsets_[level.number] = level.next_offset + static_cast<int64_t>(level.deliveries.size());
      dirty_ = true;
    }
  }
  return !units.empty() && level.deliveries.size() < kDeliveriesMax;
}

// Skips messages whose segment has been deleted. Returns false if there are none.
bool DelayQueues::SkipExpired(Level& level) {
  const int64_t min = store_->Range(LevelQueue(level.number)).value_or(store::OffsetRange{}).min.value;
  if (level.next_offset >= min) return false;
  deps_.env.log().Error(
      "skipping delayed messages that were deleted with their segment",
      {{"level", level.number}, {"from", level.next_offset}, {"count", min - level.next_offset}});
  level.next_offset = min;
  level.unflushed_copies.emplace_back(min, LogOffset{});
  AdvanceDurableOffset(level);
  return true;
}

void DelayQueues::WakeLevelAt(Level& level, Duration from_now) {
  Level* raw = &level;
  level.timer =
      deps_.executor.PostAt(deps_.env.clock().Monotonic() + from_now, [raw] { raw->step_task->Signal(); });
}

Result<store::AppendRequest> DelayQueues::BuildCopy(const Level& level, int64_t offset,
                                                    const Delivery& delivery) const {
  const auto message = ReadQueuedMessage(*store_, LevelQueue(level.number), offset, delivery.unit.log_offset);
  if (!message.ok()) return message.status();
  auto to = CurrentDestination(message->view, *store_, deps_.topics);
  if (!to.ok()) return to.status();
  // Like Apache's broker, keep the DELAY, REAL_TOPIC and REAL_QID properties.
  PutMessage copy = CopyStoredMessage(message->view, *std::move(to));
  SetNoWait(copy);
  const auto options = deps_.options.Get();
  // If the timer properties do not fit, deliver early rather than lose the message.
  if (delivery.due_ms && copy.properties.size() <= TimerPropertiesBytesMax(copy.topic)) {
    MoveToTimerQueue(copy, *delivery.due_ms, TimerWheel::Of(*options));
  }
  auto append = MakeAppend(std::move(copy), RecordCrcOf(*options));
  if (append.ok() && delivery.unit.log_offset < relocate_below_) {
    append->disk_budget = store::DiskBudget::kIncludeReserve;
    append->durability = store::Durability::kAppended;  // RetentionHold waits for the flush and the replicas.
  }
  return append;
}

bool DelayQueues::Deliver(Level& level, int64_t offset) {
  Delivery& delivery = level.deliveries[static_cast<size_t>(offset - level.next_offset)];
  auto append = BuildCopy(level, offset, delivery);
  if (!append.ok() && !IsInvalidCopy(append.status())) {
    LogCopyFailure(level, offset, append.status());
    if (!IsPermanentReadError(append.status())) return false;
    delivery.in_flight = true;
    OnCopyAppended(level.number, offset, store::AppendReceipt{});
    return true;
  }
  delivery.in_flight = true;
  if (append.ok()) {
    append->done = CopyCompletion(level.number, offset);
    copy_appender_->Append(*std::move(append));
  } else {
    OnCopyAppended(level.number, offset, append.status());
  }
  return true;
}

void DelayQueues::LogCopyFailure(const Level& level, int64_t offset, const Status& error) {
  if (error.reason() == Reason::kTopicDeleted) {
    if (std::exchange(last_drop_reason_, error.text()) == error.text()) return;
    return deps_.env.log().Info("dropping delayed messages", {{"reason", error.text()}});
  }
  if (!IsPermanentReadError(error) && !retry_log_throttle_.Allows(deps_.env.clock())) return;
  deps_.env.log().Error(IsPermanentReadError(error) ? "cannot read a delayed message; skipping it"
                                                    : "cannot read a delayed message; retrying",
                        {{"level", level.number}, {"queue_offset", offset}, {"error", error.ToString()}});
}

store::AppendCompletion DelayQueues::CopyCompletion(int32_t level_number, int64_t offset) {
  return term_lifetime_.GuardOn(deps_.executor,
                                [this, level_number, offset](const store::AppendResult& result) {
                                  OnCopyAppended(level_number, offset, result.ReceiptIgnoringReplicas());
                                });
}

void DelayQueues::OnCopyAppended(int32_t level_number, int64_t offset, Result<store::AppendReceipt> receipt) {
  CHECK_ON(deps_.executor);
  ORBITMQ_CHECK(level_number >= 1 && level_number <= std::ssize(levels_), "delay level out of range");
  Level& level = *levels_[static_cast<size_t>(level_number) - 1];
  const auto index = static_cast<size_t>(offset - level.next_offset);
  ORBITMQ_CHECK(index < level.deliveries.size(), "a level must not pass a message before its copy is stored");
  if (IsInvalidCopy(receipt.status()) && term_->active()) {
    return SetAside(deps_, *store_, {level.deliveries[index].unit.log_offset, receipt.status()},
                    CopyCompletion(level_number, offset));
  }
  if (!receipt.ok()) {
    if (term_->active() && retry_log_throttle_.Allows(deps_.env.clock())) {
      deps_.env.log().Warn("cannot deliver delayed messages; retrying",
                           {{"level", level_number}, {"error", receipt.status().ToString()}});
    }
    // Retry even on kUnknown, where the copy may have been stored: a duplicate is better than a loss.
    level.deliveries[index].in_flight = false;
    if (term_->active()) WakeLevelAt(level, kRetryDelay);
    return;
  }
  level.deliveries[index].stored = true;
  const LogOffset copy = receipt->log_offsets.empty() ? LogOffset{0} : receipt->log_offsets.back();
  level.unflushed_copies.emplace_back(offset + 1, copy + 1);
  while (!level.deliveries.empty() && level.deliveries.front().stored) {
    level.deliveries.pop_front();
    ++level.next_offset;
  }
  AdvanceDurableOffset(level);
  if (term_->active()) level.step_task->Signal();
}

// Advances the persistable offset up to the first message whose copy is not yet stored and durable.
void DelayQueues::AdvanceDurableOffset(Level& level) {
  const LogOffset durable = store_->watermarks().durable();
  // After a truncation, the copies' log offsets refer to other records.
  if (store_->replication().generation() != generation_) level.unflushed_copies.clear();
  // Copies may be stored out of queue order.
  std::sort(level.unflushed_copies.begin(), level.unflushed_copies.end());
  int64_t durable_offset = -1;
  LogOffset copies_end;
  while (!level.unflushed_copies.empty() && level.unflushed_copies.front().first <= level.next_offset &&
         level.unflushed_copies.front().second <= durable) {
    durable_offset = level.unflushed_copies.front().first;
    copies_end = std::max(copies_end, level.unflushed_copies.front().second);
    level.unflushed_copies.pop_front();
  }
  MutexLock lock(mutex_);
  current_offsets_[level.number] = level.next_offset;
  copies_end_ = std::max(copies_end_, copies_end);
  if (durable_offset > durable_offsets_[level.number]) {
    durable_offsets_[level.number] = durable_offset;
    dirty_ = true;
  }
}

// Records that start below this offset are complete, dispatched and flushed.
LogOffset DelayQueues::DispatchedAndFlushedEnd() const {
  const store::Watermarks watermarks = store_->watermarks();
  return std::min(watermarks.dispatched, watermarks.flushed);
}

LogOffset DelayQueues::CopiesEndFromHeader(const proto::GetAllDelayOffsetResponseHeader& header) const {
  return header.copies_end ? LogOffset{*header.copies_end} : store_->watermarks().appended;
}

std::span<const ServiceTable> DelayQueues::tables() const { return kDelayTables; }

// The only request that this service handles is the query for its table.
void DelayQueues::Serve(net::ServerRequest request) {
  std::string offsets = proto::EncodeBody(Snapshot());
  // Read this after the offsets, so that it covers every copy they report as delivered.
  const proto::GetAllDelayOffsetResponseHeader header{.copies_end = CopiesEnd().value};
  net::ReplyHeader(request, header, std::move(offsets));
}

Result<DelayQueues::ReplicaOffsets> DelayQueues::DecodeTable(const proto::Command& reply) {
  auto offsets = proto::DecodeBody<proto::DelayOffsetSerializeWrapper>(reply.JoinedBody().view());
  if (!offsets.ok()) return offsets.status();
  const auto header = proto::DecodeHeader<proto::GetAllDelayOffsetResponseHeader>(reply);
  if (!header.ok()) return header.status();
  return ReplicaOffsets{*std::move(offsets), *header};
}

Status DelayQueues::SyncFromMaster(int32_t /*code*/, const proto::Command& reply) {
  const auto table = DecodeTable(reply);
  if (table.ok()) SyncFromMaster(table->offsets, table->header);
  return table.status();
}

size_t DelayQueues::MergeFromSlave(int32_t /*code*/, const proto::Command& reply) {
  const auto table = DecodeTable(reply);
  return table.ok() ? MergeFromSlave(table->offsets, table->header) : 0;
}

void DelayQueues::SyncFromMaster(const proto::DelayOffsetSerializeWrapper& master,
                                 const proto::GetAllDelayOffsetResponseHeader& header) {
  if (deps_.terms.active()) return;
  ApplyPendingOffsets();
  const uint64_t generation = store_->replication().generation();
  const LogOffset copies_end = CopiesEndFromHeader(header);
  const bool has_all_copies = copies_end <= DispatchedAndFlushedEnd();
  MutexLock lock(mutex_);
  for (const auto& [level, offset] : master.offset_table) {
    int64_t& local_offset = durable_offsets_[level];
    if (offset == local_offset || (offset > local_offset && !has_all_copies)) continue;
    local_offset = offset;
    dirty_ = true;
  }
  if (has_all_copies) {
    copies_end_ = std::max(copies_end_, copies_end);
    pending_offsets_.reset();
  } else if (!pending_offsets_ || copies_end < pending_offsets_->copies_end) {
    pending_offsets_ = PendingOffsets{master.offset_table, copies_end, generation};
  }
}

void DelayQueues::ApplyPendingOffsets() {
  const LogOffset end = DispatchedAndFlushedEnd();
  const uint64_t generation = store_->replication().generation();
  MutexLock lock(mutex_);
  if (pending_offsets_ && pending_offsets_->generation != generation) pending_offsets_.reset();
  if (!pending_offsets_ || pending_offsets_->copies_end > end) return;
  ApplyLargerOffsets(pending_offsets_->offsets, pending_offsets_->copies_end);
  pending_offsets_.reset();
}

size_t DelayQueues::ApplyLargerOffsets(const std::map<int32_t, int64_t>& offsets, LogOffset copies_end) {
  size_t applied = 0;
  for (const auto& [level, offset] : offsets) {
    int64_t& local_offset = durable_offsets_[level];
    if (offset <= local_offset) continue;
    local_offset = offset;
    dirty_ = true;
    ++applied;
  }
  copies_end_ = std::max(copies_end_, copies_end);
  return applied;
}

void DelayQueues::OnMasterChanged() {
  MutexLock lock(mutex_);
  pending_offsets_.reset();
}

size_t DelayQueues::MergeFromSlave(const proto::DelayOffsetSerializeWrapper& other,
                                   const proto::GetAllDelayOffsetResponseHeader& header) {
  const LogOffset copies_end = CopiesEndFromHeader(header);
  if (const LogOffset end = DispatchedAndFlushedEnd(); copies_end > end) {
    deps_.env.log().Info(
        "delayed messages delivered by another replica were not replicated to this broker; redelivering them",
        {{"copies_end", copies_end.value}, {"log_end", end.value}});
    return 0;
  }
  std::map<int32_t, int64_t> offsets = other.offset_table;
  for (auto& [level, offset] : offsets)
    offset = std::min(offset, store_->Range(LevelQueue(level)).value_or(store::OffsetRange{}).max.value);
  MutexLock lock(mutex_);
  return ApplyLargerOffsets(offsets, copies_end);
}

void DelayQueues::Save(Completion<Done> done) {
  deps_.executor.Post([this, done = std::move(done)]() mutable {
    for (auto& level : levels_) AdvanceDurableOffset(*level);
    if (!term_->active()) ApplyPendingOffsets();
    bool dirty = false;
    {
      MutexLock lock(mutex_);
      dirty = std::exchange(dirty_, false);
      if (dirty) ++version_counter_;
    }
    if (!dirty) {
      if (done) done(Done{});
      return;
    }
    file_.Save([this, done = std::move(done)](Result<Done> saved) mutable {
      if (!saved.ok()) {
        MutexLock lock(mutex_);
        dirty_ = true;
      }
      if (done) done(std::move(saved));
    });
  });
}

proto::DelayOffsetSerializeWrapper DelayQueues::Snapshot() const {
  proto::DelayOffsetSerializeWrapper all;
  MutexLock lock(mutex_);
  all.data_version = proto::DataVersion{
      .counter = version_counter_, .state_version = 0, .timestamp = deps_.env.clock().WallMillis()};
  for (const auto& [level, offset] : durable_offsets_) all.offset_table[level] = offset;
  return all;
}

LogOffset DelayQueues::CopiesEnd() const {
  LogOffset end;
  {
    MutexLock lock(mutex_);
    end = copies_end_;
  }
  // The log may have been truncated since, so clamp to its current end.
  return std::min(end, store_->watermarks().appended);
}

Millis DelayQueues::DeliveryLag() const {
  if (!deps_.terms.active()) return {};
  const int64_t now_ms = deps_.env.clock().WallMillis();
  int64_t oldest_ms = now_ms;
  for (const auto& level : levels_) oldest_ms = std::min(oldest_ms, level->oldest_due_ms.load());
  return Millis(now_ms - std::max<int64_t>(0, oldest_ms));
}

void DelayQueues::AddMetrics(Exposition& scrape, const MetricLabels& node) const {
  scrape.Family(
      "rocketmq_delay_dequeue_latency_milliseconds", Exposition::Type::kGauge,
      "Time by which the earliest retry or message with a delay level is overdue, in milliseconds.");
  scrape.Sample(node, DeliveryLag().count());
}

std::map<std::string, std::string> DelayQueues::RuntimeInfo() const {
  std::map<std::string, std::string> info;
  if (!deps_.terms.active()) return info;
  std::map<int32_t, int64_t> current;
  {
    MutexLock lock(mutex_);
    current = current_offsets_;
  }
  for (const auto& [level, offset] : current) {
    const auto range = store_->Range(LevelQueue(level));
    info[StrCat("scheduleMessageOffset_", level)] = StrCat(offset, ",", range ? range->max.value : 0);
  }
  // Apache's tools do not expect extra keys, so add this one only when there is something to report.
  if (const Millis lag = DeliveryLag(); lag >= std::chrono::seconds(1))
    info["delayLagMs"] = StrCat(lag.count());
  return info;
}

}  // namespace orbitmq::broker
