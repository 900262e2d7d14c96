// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/metadata/persisted_file.h"
#include "broker/timer/timer_progress.h"
#include "common/base/mutex.h"
#include "common/env/env.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Timer progress that cannot be exchanged through progress records in the log:
//
// - Apache brokers do not read OrbitMQ's progress records. They get a Position instead, in config/timercheck
//   and in the reply to GET_TIMER_CHECK_POINT.
// - Apache brokers and acting masters do not write progress records. Their deliveries are tracked here as
//   unlogged_progress().
//
// Threads: any. Format: docs/internals/store-format/timers.md.
class TimerCheckpoint final {
 public:
  // Every record below `offset` whose slot starts before `slot_ms` is finished.
  struct Position {
    int64_t slot_ms = 0;
    int64_t offset = 0;
    friend bool operator==(const Position&, const Position&) = default;
  };
  // The extent of this broker's log. Progress reported by another broker is clamped to it.
  struct LogBounds {
    int64_t queue_end = 0;
    int64_t time_ms = 0;  // Applies only to progress from an Apache broker.
  };
  TimerCheckpoint(Env& env, Executor& disk, std::string path);

  // Reads the file and removes Apache's `timerwheel` under `root`, which would not match OrbitMQ's timerlog.
  // Errors: disk errors. Blocks.
  Status Load(const std::string& root);
  // Writes the file if anything has changed. `done` may be empty.
  void Save(Completion<Done> done);
  // Like Save, on the threads that PersistedFile::SaveNow allows.
  Status SaveNow();

  void SetPosition(const Position& position);
  TimerProgress unlogged_progress() const;
  // Returns whether the progress changed.
  bool AddUnloggedProgress(const TimerProgress& more);
  // Discards progress for offsets from `queue_end` on, because new records will reuse them.
  void TruncateAt(int64_t queue_end);

  void Reply(net::ServerRequest& request) const;
  // Merges another broker's checkpoint. Returns whether the progress changed, or an error if the reply is
  // malformed.
  Result<bool> MergeReply(const proto::Command& reply, const LogBounds& bounds);

 private:
  std::string Serialize() const;

  Env& env_;
  const std::string path_;
  mutable Mutex mutex_;
  Position position_ ORBITMQ_GUARDED_BY(mutex_);
  TimerProgress unlogged_progress_ ORBITMQ_GUARDED_BY(mutex_);
  bool dirty_ ORBITMQ_GUARDED_BY(mutex_) = false;
  int64_t version_ ORBITMQ_GUARDED_BY(mutex_) = 0;  // Incremented by the first Save after a change.
  std::atomic<int64_t> written_version_{0};
  PersistedFile file_;
};

}  // namespace orbitmq::broker
