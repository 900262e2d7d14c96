// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <optional>
#include <set>
#include <string>

#include "broker/config/broker_options.h"
#include "common/base/ids.h"
#include "common/env/env.h"

namespace orbitmq::broker {

// The file orbitmq/boot, which shows whether the log may have lost its tail, and the markers next to it.
//
// Format: docs/internals/store-format/replication.md.
// Threads: lost_tail and may_lack_records from any thread. The others may block, and are called one at a
// time.
class BootFile final {
 public:
  BootFile(Env& env, const BrokerOptions& options);

  // Call after the store has opened. `crashed`: it had not been closed.
  Status Load(bool crashed);

  // Whether the machine went down under ASYNC_FLUSH, or the log lost its tail in another way, since this
  // broker last had every acknowledged record.
  bool lost_tail() const { return lost_tail_.load(); }
  // Also true if nothing is known about a crash, as after a restore, and with --accept-missing. That must not
  // delay an election; without controllers, it counts as a lost tail.
  bool may_lack_records() const { return lost_tail() || unknown_.load(); }
  Status MarkLostTail();
  // A failed sync counts as a power loss. Repeat the call until it succeeds. Clear then leaves the mark
  // alone.
  Status MarkStoreFailed();
  // Records that messages from this log offset on may reuse queue offsets. Works on a full disk; logs errors.
  void MarkReuse(LogOffset from);
  // The lowest such offset since the last Clear, across restarts.
  std::optional<LogOffset> reused_from() const;
  // Call when the log has every acknowledged record again, or the offset fences are saved.
  Status Clear();
  // Call after the store is closed and synced. The store's own clean shutdown marker is not sufficient,
  // because a repair also sets it.
  Status SaveCleanShutdown();

 private:
  Status LoadMarkers();
  Status RemoveMarkers();
  Status WriteOrEmpty(std::string_view text);

  Env& env_;
  const std::string path_;
  const std::string marker_prefix_;
  const std::string contents_;  // While no records are missing.
  const bool elected_;
  std::atomic<bool> lost_tail_{false};
  std::atomic<bool> unknown_;
  bool store_failed_ = false;
  std::set<LogOffset> markers_;
};

}  // namespace orbitmq::broker
