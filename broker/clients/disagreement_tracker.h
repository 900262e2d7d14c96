// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/clients/client_table.h"
#include "broker/clients/filter_disagreements.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/persisted_file.h"
#include "common/base/memory_budget.h"
#include "common/base/mutex.h"
#include "common/env/env.h"
#include "common/env/format_level.h"

namespace orbitmq::broker {

// The format level at which disagreements survive a restart of the broker.
inline constexpr int32_t kDisagreementsFormatLevel = 3;

// Derives ClientTable::disagreements() from the groups' members, and logs their beginning and end.
//
// A member that loses its connection is probably still running, and the others would skip its messages before
// it is back. Its side of a disagreement therefore counts for kReconnectTime, or kReturnTime after a restart.
//
// Threads: any. Its lock orders the updates, and only leaf locks are taken under it. Destroy it after `disk`
// has stopped.
// Format: docs/internals/store-format/README.md "Filter disagreements".
class DisagreementTracker final {
 public:
  struct Dependencies {
    Env& env;
    Executor& disk;
    std::string path;
    const FormatLevel& format_level;
    const GroupTable& groups;
    ClientTable& clients;
  };
  // Reads the file, and therefore blocks.
  explicit DisagreementTracker(Dependencies deps);

  // Call after each change of a group's members or subscriptions. `unregistered` is the connection of a
  // member that has said that it leaves.
  void GroupChanged(const std::string& group, uint64_t unregistered = 0);
  // Forgets the members that have not reconnected. Call every few seconds.
  void Sweep();

  // Java 4.x clients register again only with their periodic heartbeat, every 30 s.
  static constexpr Duration kReconnectTime = std::chrono::seconds(35);
  // After a restart, they may first need their periodic route update, which takes as long.
  static constexpr Duration kReturnTime = 2 * kReconnectTime;

 private:
  // The memory for the filters of absent members. Beyond it, they are forgotten immediately.
  static constexpr size_t kAbsentBytesMax = size_t{16} << 20;
  bool MarkAbsent(MemberFilter& member, Duration wait);
  void SaveIfAllowed() ORBITMQ_REQUIRES(mutex_);
  // Returns whether the filters differ.
  bool LogChanges(const std::string& group, const FilterDisagreements::ByTopic& before,
                  const FilterDisagreements::ByTopic& after) const;
  std::string Render() const;
  Status Restore(std::string_view text);

  const Dependencies deps_;
  MemoryBudget absent_budget_{kAbsentBytesMax};
  Mutex mutex_;
  bool unsaved_ ORBITMQ_GUARDED_BY(mutex_) = false;
  PersistedFile file_;
};

}  // namespace orbitmq::broker
