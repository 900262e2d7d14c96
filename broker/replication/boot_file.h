// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <string>

#include "broker/config/broker_options.h"
#include "common/env/env.h"

namespace orbitmq::broker {

// The file orbitmq/boot, which shows whether the log may have lost its tail.
//
// Format: docs/internals/store-format/replication.md.
// Threads: the const methods from any thread. The others block, and are called one at a time.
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
  // Call when the log has every acknowledged record again, or this broker has led without them.
  Status Clear();
  // Call after the store is closed and synced. The store's own clean shutdown marker is not sufficient,
  // because a repair also sets it.
  Status SaveCleanShutdown();

 private:
  Status WriteOrEmpty(std::string_view text);

  Env& env_;
  const std::string path_;
  const std::string contents_;  // While no records are missing.
  const bool elected_;
  std::atomic<bool> lost_tail_{false};
  std::atomic<bool> unknown_;
};

}  // namespace orbitmq::broker
