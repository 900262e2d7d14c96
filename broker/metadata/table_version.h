// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/config/broker_options.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "orbitmq/status.h"
#include "remoting/protocol/bodies/data_version.h"

namespace orbitmq::broker {

// Returns a negative, zero or positive value if `a` is older than, equal to or newer than `b`, in Apache's
// order.
int CompareVersions(const proto::DataVersion& a, const proto::DataVersion& b);
// The stateVersion of a table when its broker becomes master. This is normally the epoch, but it never
// decreases, because slaves would mistake that for a lost disk. Epochs restart when a replica group returns
// to controller mode.
int64_t StateVersionForEpoch(int64_t epoch, int64_t before);

// One change to a table. It carries the complete new value of an entry, so applying it is idempotent.
struct TableChange {
  proto::DataVersion version;  // The table's version immediately after the change.
  std::string operation;       // Defined by the table: "put", "delete", ...
  std::string body;
};

// A change must fit into the smallest segment. A table rejects a larger change before applying it.
inline constexpr size_t kTableChangeBytesMax = 32 * 1024;
// kInvalidArgument: `body` is too large for a TableChange.
Status CheckTableChange(std::string_view body);
// The kCorrupt error for a TableChange that the table cannot apply.
Status UnknownOperationError(std::string_view operation);

// The version of a ReplicatedTable, and the changes that its elected master has yet to write to the log.
//
// Threads: any; one leaf lock. A table calls Record and Set under its own lock, so that a snapshot's version
// matches its entries.
class TableVersion final {
 public:
  enum class Counter : uint8_t {
    kChanges,  // As in Apache's tables.
    // With static roles, the later of two masters' changes wins, even if that master has made fewer of them.
    kWallClock,
  };
  TableVersion(const Clock& clock, const BrokerOptions& options, Counter counter);

  proto::DataVersion Get() const;
  void Set(const proto::DataVersion& version);
  bool follower() const;
  bool logs_changes() const;  // True on an elected master.

  struct Step {
    proto::DataVersion before;
    proto::DataVersion after;
  };
  // Raises the version for a change, and keeps the change for TakeChanges if logs_changes(). Only then is
  // `body` called; if it is empty, there is nothing to log. Returns nullopt on a slave, whose version stays
  // that of its last snapshot: otherwise it would never match the master's again.
  std::optional<Step> Record(std::string_view operation = {}, const std::function<std::string()>& body = {});

  // These implement the ReplicatedTable methods. SetFollower returns true if it has raised the version.
  bool SetFollower(bool follower);
  void BeginEpoch(int64_t epoch);
  std::vector<TableChange> TakeChanges();

 private:
  void Raise() ORBITMQ_REQUIRES(mutex_);

  const Clock& clock_;
  const Counter counter_;
  const bool controller_mode_;
  mutable Mutex mutex_;
  bool follower_ ORBITMQ_GUARDED_BY(mutex_);
  proto::DataVersion version_ ORBITMQ_GUARDED_BY(mutex_);
  std::vector<TableChange> changes_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
