// SPDX-License-Identifier: Apache-2.0
#include "broker/timer/timer_delivery.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>

#include "broker/service/set_aside.h"
#include "broker/timer/limits.h"
#include "common/base/check.h"
#include "common/base/injected_bug.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/env/wake_batch.h"
#include "common/message/names.h"

namespace orbitmq::broker {
namespace {

// Producers' sends queue behind a batch, so keep batches small unless each one costs a sync.
constexpr size_t kBatchMax = 32;
constexpr size_t kSyncedBatchMax = 1024;
constexpr size_t kBatchBytesMax = size_t{1} << 20;
constexpr int64_t kReappendScanMax = 4096;
// These two limit the duplicate deliveries after a crash.
constexpr Duration kProgressWriteDelay = std::chrono::milliseconds(100);
constexpr size_t kEntriesPerProgressWriteMax = 4096;
constexpr Duration kRaiseFloorInterval = std::chrono::seconds(10);
constexpr Duration kTimerAppendRetryDelay = std::chrono::milliseconds(100);
constexpr int64_t kPostponeMs = 5000;
// Skip the free-space query if the disk usage sampled in the last second was below this ratio.
constexpr double kLowDiskUsageRatio = 0.5;
// Also skip it for this long after finding this much spare space, because batches can be far more frequent.
constexpr uint64_t kAmpleFreeBytes = uint64_t{256} << 20;
constexpr Duration kFreeSpaceCacheTime = std::chrono::milliseconds(10);

// Collects a batch's receipts from any thread, so that only the last one wakes the executor.
struct BatchReceipts {
  using All = std::vector<Result<store::AppendReceipt>>;
  All all;
  std::atomic<size_t> outstanding{1};
  UniqueFunction<void(All)> done;
  void OnReceipt() {
    if (outstanding.fetch_sub(1, std::memory_order_acq_rel) == 1) done(std::move(all));
  }
};

}  // namespace

TimerDelivery::TimerDelivery(Dependencies deps)
    : deps_(deps),
      wheel_(TimerWheel::Of(*deps.service.options.Get())),
      batch_max_(deps.service.options.Get()->flush_disk_type == store::FlushMode::kSync ? kSyncedBatchMax
                                                                                        : kBatchMax),
      required_index_end_(deps.store.Range(TimerQueue()).value_or(store::OffsetRange{}).max.value) {}

bool TimerDelivery::batch_full() const {
  return batch_.size() >= batch_max_ || batch_bytes_ >= kBatchBytesMax;
}

Status TimerDelivery::AbandonBatch(Status error) {
  batch_.clear();
  floor_raised_at_ = kNever;  // The index has returned entries that will not be finished.
  return error;
}

// Deliveries must leave enough of the disk reserve for Reappend, which lets retention free space.
Status TimerDelivery::CheckFreeSpace() {
  const MonoTime now = deps_.service.env.clock().Monotonic();
  if (now < skip_space_check_until_) return {};
  if (role() != Role::kMaster) return {};
  const store::MessageStore::Stats stats = deps_.store.stats();
  if (stats.disk_limited_ratio < kLowDiskUsageRatio) return {};
  const auto options = deps_.service.options.Get();
  const auto space = deps_.service.env.files().Space(CommitLogDirectory(*options));
  if (!space.ok()) return {};
  const uint64_t percent = space->Last(options->disk_ratio_base_bytes).total_bytes / 100;
  const auto reserve = static_cast<uint64_t>(stats.disk_reserve_bytes);
  const uint64_t for_reappend =
      3 * percent + static_cast<uint64_t>(options->mapped_file_size_commit_log) + kBatchBytesMax;
  const uint64_t needed = std::min(reserve, for_reappend);
  if (space->free_bytes >= needed + kAmpleFreeBytes) skip_space_check_until_ = now + kFreeSpaceCacheTime;
  if (space->free_bytes >= needed) return {};
  return {StatusCode::kResourceExhausted, StrCat("the disk is full: ", CommitLogDirectory(*options), " has ",
                                                 space->free_bytes, " bytes free")};
}

Result<Progress> TimerDelivery::Deliver(int64_t until_ms, size_t count_max) {
  CHECK_ON(deps_.service.executor);
  if (const Status space = next_ms().value_or(INT64_MAX) <= until_ms ? CheckFreeSpace() : Status();
      !space.ok()) {
    deps_.metrics.SetError(space);
    return Progress::kIdle;
  }
  batch_range_ = {};
  const size_t limit = batch_max_ == kSyncedBatchMax ? kSyncedBatchMax : count_max;
  while (!batch_full() && batch_.size() < limit) {
    const auto front = deps_.index.Front(until_ms);
    if (!front.ok()) return AbandonBatch(front.status());
    if (*front == nullptr || (*front)->at_ms > until_ms) break;
    const TimerEntry entry = **front;
    // A rolled copy may be due before this entry, or may recall it, so it must be indexed first.
    if (!entry.rolls() && busy() && batch_.back().entry.rolls()) break;
    const Action roll = role() == Role::kMaster ? Action::kReappend : Action::kPostpone;
    if (Status s = AddJob(entry, entry.rolls() ? roll : Action::kDeliver); !s.ok()) return AbandonBatch(s);
    deps_.index.Pop();
    batch_range_ = {deps_.index.end(), {entry.at_ms, entry.offset + 1}};
  }
  while (!batch_full() && !postponed_.empty() && postponed_.begin()->first <= until_ms) {
    if (Status s = AddJob(postponed_.begin()->second, Action::kDeliver); !s.ok()) return AbandonBatch(s);
    postponed_.erase(postponed_.begin());
  }
  if (!busy()) return Progress::kIdle;
  AppendCopies();
  return Progress::kMore;
}

Result<TimerDelivery::ReappendResult> TimerDelivery::Reappend(LogOffset end) {
  TimerIndex& index = deps_.index;
  if (role() != Role::kMaster && !postponed_due_.empty()) return ReappendResult::kDeferred;
  const bool blocked = !CheckFreeSpace().ok();
  const int64_t from = index.progress().floor();
  int64_t offset = from;
  ReappendResult result = ReappendResult::kSome;
  for (; !batch_full() && offset < from + kReappendScanMax; ++offset) {
    const auto entry = offset < index.end() ? index.At(offset) : TimerEntry{.log_offset = end};
    if (!entry.ok()) return AbandonBatch(entry.status());
    if (entry->log_offset >= end) {
      result = ReappendResult::kAll;
      break;
    }
    if (index.progress().Covers(*entry)) continue;
    if (Status s = AddJob(*entry, Action::kReappend); !s.ok()) return AbandonBatch(s);
    // On a disk too full for deliveries, one that replaces the copy takes no more space. Otherwise a disk
    // that is full of timers would carry them forward forever.
    if (Job& job = batch_.back(); blocked && job.message && entry->kind != TimerEntry::Kind::kRecall &&
                                  entry->due().at_ms <= deps_.service.env.clock().WallMillis()) {
      const auto lookup = LookUpTimerRecord(job.message->view, deps_.store);
      if (!lookup.ok()) return AbandonBatch(lookup.status());
      if (!lookup->recalled) job.action = Action::kDeliver;
    }
    if (role() == Role::kMaster) continue;
    const bool pending = batch_.back().action != Action::kNone;
    batch_.clear();
    batch_bytes_ = 0;
    if (pending) {
      result = ReappendResult::kDeferred;
      break;
    }
  }
  batch_range_ = {offset, kLastTimerKey};
  if (!busy()) {
    index.progress().Add(batch_range_);
    return result;
  }
  for (const Job& job : batch_) reappended_bytes_ += job.message ? job.message->view.total_bytes : 0;
  AppendCopies();
  return ReappendResult::kSome;
}

int64_t TimerDelivery::TakeReappendedBytes() { return std::exchange(reappended_bytes_, 0); }

Result<bool> TimerDelivery::IsObsolete(const TimerEntry& entry, const MessageView& record,
                                       Action action) const {
  const bool delivery = action == Action::kDeliver;
  if (delivery && deps_.index.IsRecalled(record)) return true;
  // Consult the key index in two more cases: Apache's broker may have rolled a message that is just inside
  // OrbitMQ's window, and recalls that an acting master could not roll are missing from their slots.
  const bool long_delay = entry.due().at_ms - wheel_.window_ms * 3 / 4 > ToEpochMillis(record.store_time);
  if (delivery && !long_delay && role() == Role::kMaster) return false;
  const auto lookup = LookUpTimerRecord(record, deps_.store);
  if (!lookup.ok()) return lookup.status();
  return lookup->superseded || (delivery && lookup->recalled && !BugInjected(Bug::kIgnoreRecall));
}

// Adds a job to the batch. Its action is kNone if no copy is needed or possible.
Status TimerDelivery::AddJob(const TimerEntry& entry, Action action) {
  Job& job = batch_.emplace_back(Job{.entry = entry});
  if (action == Action::kPostpone) job.action = action;
  if (action == Action::kPostpone ||
      (action == Action::kDeliver && entry.kind == TimerEntry::Kind::kRecall)) {
    return {};
  }
  auto message = ReadQueuedMessage(deps_.store, TimerQueue(), entry.offset, entry.log_offset);
  auto to =
      message.ok() ? CurrentDestination(message->view, deps_.store, deps_.service.topics) : message.status();
  if (!to.ok()) {
    if (!IsPermanentReadError(to.status())) return to.status();
    // Messages for a deleted topic are dropped without being counted as lost.
    if (to.status().reason() != Reason::kTopicDeleted)
      deps_.metrics.RecordLost(entry.log_offset, to.status());
    return {};
  }
  batch_bytes_ += message->record.size();
  const auto obsolete = IsObsolete(entry, message->view, action);
  if (!obsolete.ok()) return obsolete.status();
  if (!*obsolete) job = {entry, action, *std::move(message), *std::move(to)};
  return {};
}

void TimerDelivery::AppendCopies() {
  CHECK_ON(deps_.service.executor);
  const auto receipts = std::make_shared<BatchReceipts>();
  receipts->all.resize(batch_.size(), store::AppendReceipt{});
  receipts->done = lifetime_.GuardOn(deps_.service.executor,
                                     [this](BatchReceipts::All all) { OnCopiesAppended(std::move(all)); });
  const int64_t now_ms = deps_.service.env.clock().WallMillis();
  const RecordCrc crc = RecordCrcOf(*deps_.service.options.Get());
  std::vector<store::AppendRequest> appends;
  for (size_t i = 0; i < batch_.size(); ++i) {
    const Job& job = batch_[i];
    if (!job.message) continue;
    const MessageView& record = job.message->view;
    auto done = [receipts, i](Result<store::AppendReceipt> receipt) {
      receipts->all[i] = std::move(receipt);
      receipts->OnReceipt();
    };
    if (job.action == Action::kSetAside) {
      ++receipts->outstanding;
      SetAside(deps_.service, deps_.store, {record.log_offset, job.rejection}, std::move(done));
      continue;
    }
    auto append = MakeAppend(
        job.action == Action::kDeliver ? DeliveredCopy(record, job.to, now_ms) : RolledCopy(record), crc);
    if (!append.ok()) {
      receipts->all[i] = append.status();
      continue;
    }
    append->durability = store::Durability::kAppended;
    append->disk_budget = store::DiskBudget::kIncludeReserve;
    append->done = std::move(done);
    appends.push_back(*std::move(append));
  }
  receipts->outstanding += appends.size();
  {
    const WakeBatch one_write;
    for (store::AppendRequest& append : appends) deps_.copies.Append(std::move(append));
  }
  receipts->OnReceipt();
}

void TimerDelivery::OnCopiesAppended(std::vector<Result<store::AppendReceipt>> receipts) {
  CHECK_ON(deps_.service.executor);
  Status error;
  for (size_t i = 0; i < batch_.size(); ++i) {
    Job& job = batch_[i];
    if (!job.message) continue;
    const Result<store::AppendReceipt>& receipt = receipts[i];
    if (receipt.ok()) {
      if (job.action == Action::kReappend)
        required_index_end_ = std::max(required_index_end_, receipt->queue_offset.value + 1);
    } else if (role() == Role::kActingMaster) {
      // A topic that no other broker serves must not block other topics.
      deps_.metrics.SetError(receipt.status());
      job.action = Action::kRetryLater;
    } else if (BugInjected(Bug::kTimerDoneIfRejected)) {
      job.action = Action::kNone;
    } else {
      error = receipt.status();
      if (IsInvalidCopy(error)) {
        job.action = Action::kSetAside;
        job.rejection = error;
      }
      continue;
    }
    job.message.reset();
  }
  if (error.ok()) return FinishBatch();
  deps_.metrics.SetError(error);
  retry_ = deps_.service.executor.PostAt(deps_.service.env.clock().Monotonic() + kTimerAppendRetryDelay,
                                         [this] { AppendCopies(); });
}

void TimerDelivery::Postpone(const TimerEntry& entry, int64_t until_ms) {
  postponed_due_.insert(entry.due());
  if (postponed_.size() < limits::kTimersPostponedMax) {
    postponed_.emplace(until_ms, entry);
    return;
  }
  // Leave the entry to the master. Tracking only the earliest such entry is enough to hold back the progress.
  postponed_due_.erase(std::max(first_left_to_master_, entry.due()));
  first_left_to_master_ = std::min(first_left_to_master_, entry.due());
}

void TimerDelivery::FinishBatch() {
  const int64_t now_ms = deps_.service.env.clock().WallMillis();
  for (const Job& job : batch_) {
    const TimerKey due = job.entry.due();
    if (job.action == Action::kPostpone || job.action == Action::kRetryLater) {
      Postpone(job.entry, job.action == Action::kPostpone ? due.at_ms : now_ms + kPostponeMs);
      continue;
    }
    postponed_due_.erase(due);
    finished_end_ = std::max(finished_end_, TimerKey{due.at_ms, due.offset + 1});
    deps_.metrics.RecordFinished(job.entry, job.action == Action::kDeliver
                                                ? std::optional(std::max<int64_t>(0, now_ms - due.at_ms))
                                                : std::nullopt);
  }
  if (postponed_due_.empty() || postponed_due_.begin()->at_ms > now_ms) deps_.metrics.SetError({});
  deps_.index.progress().Add(batch_range_);
  if (entries_since_progress_write_ == 0) ScheduleProgressWrite();
  entries_since_progress_write_ += batch_.size();
  batch_.clear();
  batch_bytes_ = 0;
  if (role() == Role::kActingMaster) {
    // Progress ends at the first entry that is postponed or still in the index.
    TimerKey before =
        std::min(finished_end_,
                 std::max(batch_range_.key_end, TimerKey{deps_.index.next_ms().value_or(INT64_MAX), 0}));
    if (!postponed_due_.empty()) before = std::min(before, *postponed_due_.begin());
    TimerProgress delivered;
    delivered.Add({deps_.index.end(), before, TimerProgress::Scope::kDeliveries});
    deps_.checkpoint.AddUnloggedProgress(delivered);
  }
  if (entries_since_progress_write_ + batch_max_ > kEntriesPerProgressWriteMax) WriteProgress();
  deps_.wake.Signal();
}

void TimerDelivery::ScheduleProgressWrite() {
  progress_timer_ = deps_.service.executor.PostAt(deps_.service.env.clock().Monotonic() + kProgressWriteDelay,
                                                  [this] { WriteProgress(); });
}

void TimerDelivery::WriteProgress() {
  CHECK_ON(deps_.service.executor);
  if (std::exchange(entries_since_progress_write_, 0) == 0) return;
  progress_timer_.Cancel();
  if (role() != Role::kMaster) return deps_.checkpoint.Save({});
  const Clock& clock = deps_.service.env.clock();
  if (!busy() && clock.Monotonic() - kRaiseFloorInterval >= floor_raised_at_) {
    floor_raised_at_ = clock.Monotonic();
    deps_.index.RaiseFloor();
  }
  const std::string body = deps_.index.progress().Encode();
  auto append =
      MakeAppend(TimerProgressMessage(body, wheel_, deps_.service.identity.store_host, clock.Wall()),
                 RecordCrcOf(*deps_.service.options.Get()));
  ORBITMQ_CHECK(append.ok(), "timer progress must fit in one record");
  append->durability = store::Durability::kAppended;
  append->disk_budget = store::DiskBudget::kIncludeReserve;
  append->done =
      lifetime_.GuardOn(deps_.service.executor, [this](const Result<store::AppendReceipt>& receipt) {
        if (!receipt.ok() && entries_since_progress_write_++ == 0) ScheduleProgressWrite();
      });
  deps_.copies.Append(*std::move(append));
}

std::optional<int64_t> TimerDelivery::next_ms() const {
  if (postponed_.empty()) return deps_.index.next_ms();
  return std::min(postponed_.begin()->first, deps_.index.next_ms().value_or(INT64_MAX));
}

std::optional<int64_t> TimerDelivery::oldest_ms() const {
  if (postponed_due_.empty()) return deps_.index.next_ms();
  return std::min(postponed_due_.begin()->at_ms, deps_.index.next_ms().value_or(INT64_MAX));
}

}  // namespace orbitmq::broker
