// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>

#include "common/base/clock.h"
#include "common/base/ids.h"
#include "orbitmq/status.h"

namespace orbitmq::broker {

// Decides from periodic samples whether a broker is fit to be master. An unfit master hands over its role if
// an in-sync replica is fit. Load alone never makes a broker unfit, because a busy log keeps advancing.
// Performs no I/O.
class MasterHealth final {
 public:
  struct Sample {
    MonoTime time;
    Status writable{};
    Status readable{};
    LogOffset written;              // The end of the log that is as durable locally as sends require.
    bool appends_pending = false;   // Some appends have arrived but are not written yet.
    int64_t appends_rejected = 0;   // Appends rejected since startup because they waited too long.
    bool too_few_replicas = false;  // The master has fewer working in-sync replicas than minInSyncReplicas.
    Duration save_time{};           // How long this broker took to save a small file at its promotion.
    MonoTime request_threads_alive_at;  // When the request threads were last seen running.
    bool is_master = false;
    bool lacks_unarchived = false;  // See store::Archive::LacksUnarchivedSegments.
    bool slow_disk = false;         // The controllers have found it much slower than its peers.
  };
  // Processes a sample; expects about ten per second. Returns the reason why the broker is unfit, or an empty
  // string if it is fit.
  std::string Evaluate(const Sample& sample);
  // Makes Evaluate report this reason for a while.
  void MarkUnfit(std::string why, MonoTime now);

 private:
  Sample last_sample_;
  // Grows while appends are pending and the log does not advance; otherwise decays slowly.
  Duration stall_time_{0};
  MonoTime enough_replicas_at_;
  MonoTime had_unarchived_at_;
  MonoTime full_since_;
  MonoTime full_until_;  // Bridges the moments in which the store tries a full disk again.
  // A broker that has handed over cannot detect whether the cause persists. It stays unfit for a while, so
  // that brokers with the same problem do not keep passing the role back and forth.
  std::string unfit_reason_;
  MonoTime unfit_until_;
};

}  // namespace orbitmq::broker
