// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/env/log.h"
#include "namesrv/controller/raft_engine.h"
#include "remoting/protocol/field_table.h"

namespace orbitmq::controller {

inline constexpr BrokerId kNoBroker = 0;

struct ReplicaRecord {
  std::string address{};
  std::string check_code{};  // From the request that claimed the id.
  ORBITMQ_FIELDS(ReplicaRecord, ORBITMQ_REQUIRED(address), ORBITMQ_REQUIRED(check_code))
};

// The replicated state of one replica group.
// Invariants: (1) the master is in sync; (2) every member of `in_sync` has all acknowledged messages; (3) no
// epoch has two masters.
struct GroupRecord {
  std::string cluster{};
  int32_t epoch = 0;  // Increases with each master change; 0 = there has never been a master.
  std::set<BrokerId> in_sync{};
  int32_t in_sync_epoch = 0;  // Increases with each decision about `in_sync`.
  BrokerId master = kNoBroker;
  std::string name{};
  BrokerId next_id = 1;
  std::map<BrokerId, ReplicaRecord> replicas{};
  int32_t unclean_epoch = 0;  // The last epoch whose master was allowed to lack acknowledged messages.
  // Two replicas have been in sync, and the second has not been removed. Raises the default of
  // minInSyncReplicas to 2, which is also what the stored name has always meant.
  bool needs_two_copies = false;
  ORBITMQ_FIELDS(GroupRecord, ORBITMQ_REQUIRED(cluster), ORBITMQ_REQUIRED(epoch), ORBITMQ_REQUIRED(in_sync),
                 ORBITMQ_REQUIRED(in_sync_epoch), ORBITMQ_REQUIRED(master), ORBITMQ_REQUIRED(name),
                 ORBITMQ_REQUIRED(next_id), ORBITMQ_REQUIRED(replicas), ORBITMQ_OPTIONAL(unclean_epoch),
                 ORBITMQ_OPTIONAL_AS(needs_two_copies, "hadThreeInSync"))
};

// The state machine that the controllers replicate. A command is a list of records, each of which replaces
// the record with the same name; a record without replicas removes its group. The leader decides based on the
// latest state and proposes one command at a time, so applying a command involves no further logic.
//
// Threads: the controller's executor. Format: a JSON list of records, for commands and snapshots alike.
class GroupRecords final : public RaftEngine::StateMachine {
 public:
  explicit GroupRecords(Logger& log) : log_(log) {}
  static std::string Command(const std::vector<GroupRecord>& records);

  // Returns null if the group is unknown. The pointer is valid until the next change.
  const GroupRecord* Find(const std::string& name) const;
  const std::map<std::string, GroupRecord>& all() const { return records_; }

  void Apply(std::string_view command) override;
  std::string Snapshot() const override;
  void Restore(std::string_view snapshot) override;

 private:
  Logger& log_;
  std::map<std::string, GroupRecord> records_;
};

}  // namespace orbitmq::controller
