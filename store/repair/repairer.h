// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/mutex.h"
#include "common/env/async.h"
#include "common/env/lifetime.h"
#include "store/api/self_repair.h"
#include "store/api/store_options.h"
#include "store/read/store_reader.h"
#include "store/repair/queue_rebuild.h"
#include "store/repair/record_walk.h"
#include "store/repair/repair_history.h"
#include "store/write/dispatcher.h"
#include "store/write/write_state.h"

namespace orbitmq::store {

// The SelfRepair implementation. It reads the log only after someone has stumbled over a fault, in steps that
// let the disk executor do its other work.
//
// Threads: the disk executor, except as stated in SelfRepair.
// Invariant: corrupt_record() was reached by a walk from a known record, so a record starts there on every
// replica.
class Repairer final : public SelfRepair {
 public:
  struct Dependencies {
    Env& env;
    Executor& disk_executor;
    Executor& dispatch_executor;
    CommitLog& commit_log;
    const QueueTable& queues;
    KeyIndex& index;
    Dispatcher& dispatcher;
    StoreReader& reader;
    RepairHistory& history;
    WriteState& write_state;
    const StoreOptions& options;
    std::function<uint64_t()> generation;                   // See ReplicatedLog::generation.
    std::function<LogOffset(std::string_view)> emptied_at;  // See TopicCleaner::EmptiedAt.
  };
  explicit Repairer(Dependencies deps) : deps_(std::move(deps)) {}

  // Call it after recovery. Threads: any.
  void Start();
  // Call it repeatedly while the message is unreadable.
  void OnUnreadable(const QueueKey& queue, QueueOffset at);
  // Rebuilds that file of the key index and all later ones from the log. Threads: any.
  void OnIndexUnreadable(const std::string& path);
  // For MessageStore::readable. Threads: any.
  Status log_health() const;

  void CheckLog(LogOffset from, LogOffset to) override;
  std::optional<LogOffset> corrupt_record() const override;
  void ReplaceRecords(ReplicaChunk chunk, Completion<Done> done) override;
  void Record(RepairKind kind, std::string detail) override { deps_.history.Record(kind, std::move(detail)); }
  RepairSummaries summaries() const override { return deps_.history.summaries(); }

 private:
  using Visitor = std::function<Result<Progress>(const MessageView&)>;
  struct Corruption {
    LogOffset at;
    uint64_t generation = 0;
  };
  RecordWalk NewWalk(LogOffset from, LogOffset to) const;
  // Passes the records to `visit`, which may be empty, until it returns kIdle. Notes a corrupt record.
  Async<Progress> Walk(LogOffset from, LogOffset to, Visitor visit);
  Async<Done> CheckRange(LogOffset from, LogOffset to);
  Async<Done> RepairQueue(std::shared_ptr<ConsumeQueue> queue, QueueOffset at);
  Status WriteUnits(const QueueRebuild& rebuild, uint64_t generation);
  Async<Done> RepairIndex(std::string path);
  Status AdoptIndex(KeyIndex& replacement, LogOffset from, uint64_t generation);
  Status Overwrite(const ReplicaChunk& chunk);
  void SetCorruption(std::optional<Corruption> corruption);
  void Recheck();

  Dependencies deps_;
  std::set<LogOffset> segments_in_check_;
  bool repairing_queue_ = false;
  // The last message for which a repair did not help. Another attempt may read the entire log.
  std::optional<std::pair<QueueKey, QueueOffset>> attempted_;
  MonoTime next_attempt_{};
  MonoTime next_index_repair_{};  // kNever during one.
  Timer recheck_;
  mutable Mutex mutex_;
  std::optional<Corruption> corruption_ ORBITMQ_GUARDED_BY(mutex_);
  Lifetime lifetime_;
};

}  // namespace orbitmq::store
