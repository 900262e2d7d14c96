// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/metadata/table_copy.h"
#include "broker/metadata/table_version.h"
#include "common/base/completion.h"
#include "common/base/ids.h"

namespace orbitmq::broker {

// A table that every replica of a group holds. It travels in three ways: slaves poll their master
// (StandbySync), a master without controllers reads its slaves before it leads (StaticRole), and an elected
// master writes each change to the log (MetadataLog).
//
// Threads: any.
class ReplicatedTable {
 public:
  virtual ~ReplicatedTable() = default;

  // Called when the broker's role changes.
  virtual void SetFollower(bool follower) = 0;
  // Whether a promotion with fixed roles makes this table newer than the previous master's, whatever it
  // lacks.
  virtual bool outdates_previous_master() const { return false; }
  // Called when this broker is elected, before SetFollower. Makes its table newer than those of all earlier
  // masters.
  virtual void BeginEpoch(int64_t epoch) = 0;
  // Writes the table in a form that any broker can load. `done` may be empty.
  virtual void Flush(Completion<Done> done) = 0;
  // The requests that bring this table up to date with another broker's. The steps refer to this object.
  virtual std::vector<CopyStep> CopyFrom(const CopySource& source) = 0;

  // The remaining methods serve MetadataLog.
  // On a master, increases with each change. On a slave, the version of the last snapshot; Apply does not
  // change it.
  virtual proto::DataVersion version() const = 0;
  // The changes since the last call, oldest first. Only an elected master collects them.
  virtual std::vector<TableChange> TakeChanges() = 0;
  // Replays a master's change on a slave. kCorrupt: the operation is unknown or its body is invalid.
  virtual Status Apply(std::string_view operation, std::string_view body) = 0;
};

// A row of the list of all tables, which BrokerTables::Load builds.
struct TableRow {
  ReplicatedTable& table;
  // The queue of names::kMetadataTopic that holds its changes, if MetadataLog writes them. Part of the
  // format.
  std::optional<QueueId> log_queue;
};
using TableList = std::vector<TableRow>;

// The steps that copy all tables, in the order of the list.
inline std::vector<CopyStep> CopySteps(const TableList& tables, const CopySource& source) {
  std::vector<CopyStep> steps;
  for (const TableRow& row : tables) {
    for (CopyStep& step : row.table.CopyFrom(source)) steps.push_back(std::move(step));
  }
  return steps;
}

}  // namespace orbitmq::broker
