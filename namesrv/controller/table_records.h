// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>

#include "common/base/bytes.h"
#include "namesrv/controller/group_records.h"
#include "remoting/protocol/bodies/security/cluster_tables.h"

namespace orbitmq::controller {

struct TableCommand {
  proto::ClusterTable contents{};  // An empty value deletes its entry.
  proto::ClusterTableId id{};
  std::string key_id{};  // Identifies the cluster key that has encrypted the entries.
  bool replace = false;  // Deletes all other entries.
  ORBITMQ_FIELDS(TableCommand, ORBITMQ_REQUIRED(contents), ORBITMQ_REQUIRED(id), ORBITMQ_OPTIONAL(key_id),
                 ORBITMQ_OPTIONAL(replace))
};

struct TableRecord {
  proto::ClusterTable contents;
  std::string key_id;
  Bytes encoded;  // `contents`, shared by all responses.
};

// Adds the cluster tables (decision 0159) to the state machine of the replica groups. It needs no cluster
// key, so all controllers reach the same state.
//
// Threads: the controller's executor. Format: a command is a TableCommand in JSON or a command of
// GroupRecords; a snapshot has one command per line.
class TableRecords final : public RaftEngine::StateMachine {
 public:
  TableRecords(Logger& log, GroupRecords& groups) : log_(log), groups_(groups) {}
  static std::string Command(const TableCommand& command);

  // Returns null if there is no such table. The pointer is valid until the next change.
  const TableRecord* Find(const proto::ClusterTableId& id) const;
  const std::map<proto::ClusterTableId, TableRecord>& all() const { return records_; }
  // Unless it replaces a table, `command` must have at most one entry of an existing one.
  // kResourceExhausted: the tables would exceed limits::kClusterTablesBytesMax.
  Status CheckRoomFor(const TableCommand& command) const;

  void Apply(std::string_view command) override;
  std::string Snapshot() const override;
  void Restore(std::string_view snapshot) override;

 private:
  Logger& log_;
  GroupRecords& groups_;
  std::map<proto::ClusterTableId, TableRecord> records_;
};

}  // namespace orbitmq::controller
