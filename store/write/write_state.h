// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/task.h"
#include "common/env/log.h"
#include "orbitmq/status.h"
#include "store/api/message_store.h"

namespace orbitmq::store {

// Tracks whether the store accepts writes and, if not, why: it is out of disk space, descriptors or memory
// (Pause), has failed (Fail), or is closing. Logs pauses and failures.
//
// Threads: any. Invariant: after Fail the store never accepts writes again, and the first reason is kept.
class WriteState final {
 public:
  // `describe_disk` describes the disk: path, usage and limit. It is called on the writing thread when a
  // write fails because the disk is full.
  explicit WriteState(Logger& log = NullLogger(), UniqueFunction<std::string()> describe_disk = {})
      : log_(log), describe_disk_(std::move(describe_disk)) {}

  // Returns OK if writable, at the cost of one atomic load.
  Status Check(DiskBudget disk_budget = DiskBudget::kNormal) const;

  // Call when a sync or write has failed. The state of the disk is then unknown, so the store stops
  // acknowledging writes (fail-stop).
  void Fail(const Status& why);
  bool failed() const { return (bits_.load(std::memory_order_acquire) & kFailed) != 0; }
  Status failure() const;

  // Rejects writes until Resume, for lack of disk space, descriptors or memory. With kRejectedBySystem, `why`
  // is a system call error, and Pause adds the exhausted resource and a remedy. With kAboveLimit, `why` comes
  // from Retention's disk check and already includes them.
  enum class Cause : uint8_t { kRejectedBySystem, kAboveLimit };
  void Pause(const Status& why, Cause cause = Cause::kRejectedBySystem);
  // The error with which Pause rejects writes after the system call error `why`.
  Status DescribeExhaustion(const Status& why);
  void Resume();
  // Whether the last cause of the pause was kRejectedBySystem.
  bool rejected_by_system() const { return (bits_.load(std::memory_order_acquire) & kBySystem) != 0; }
  bool paused() const { return (bits_.load(std::memory_order_acquire) & kPaused) != 0; }

  void SetClosing();
  bool closing() const { return (bits_.load(std::memory_order_acquire) & kClosing) != 0; }

 private:
  static constexpr uint32_t kFailed = 1;
  static constexpr uint32_t kPaused = 2;
  static constexpr uint32_t kClosing = 4;
  static constexpr uint32_t kBySystem = 8;  // Only with kPaused.

  Logger& log_;
  UniqueFunction<std::string()> describe_disk_;
  std::atomic<uint32_t> bits_{0};
  mutable Mutex mutex_;
  Status failure_ ORBITMQ_GUARDED_BY(mutex_);
  Status pause_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::store
