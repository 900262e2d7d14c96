// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>
#include <string>

#include "namesrv/controller/group_records.h"
#include "namesrv/controller/heartbeats.h"
#include "remoting/protocol/bodies/cluster/controller.h"

// The decisions that the controller leader makes about a replica group, as pure functions. A rejection is a
// Status whose wire code is Apache's response code. A returned record is the one to propose.
namespace orbitmq::controller {

struct GroupState {
  const GroupRecord& record;
  const GroupHeartbeats& heartbeats;
  bool allow_unclean_election = false;  // enableElectUncleanMaster.
};

// --- elections

struct Election {
  enum class Step : uint8_t {
    kNone,
    kHandover,  // The master is alive but unfit: let it step down, then elect.
    kElect,
  };
  Step step = Step::kNone;
  BrokerId successor = kNoBroker;
  std::string reason;  // With kNone: why the group has no working master; empty if it has one.
};
// Decides whether the master must be replaced, and by which replica.
//
// The master is replaced if it has resigned, if its connection has closed, or if its heartbeat has timed out.
// Half the timeout suffices if the in-sync slaves have also lost contact with it. It hands over if it is
// unfit, if it was elected without old messages that a healthy in-sync replica has, or if it cannot upload to
// an archive that such a replica reaches.
//
// The successor is an in-sync replica. In order of preference: one that was not restarted, because a machine
// that lost power may have lost its log tail; one that is fit to lead; one that has not deleted messages
// early; the one with the longest log. If every running candidate is known to have lost power, the election
// waits for the others. A master that has not resigned is not a candidate, even if it still counts as alive.
Election DecideElection(const GroupState& group);

// Whether an operator may designate `id` as the next master.
Status CheckDesignatedMaster(const GroupState& group, BrokerId id);

// Returns the group's record for the next epoch. The other in-sync replicas stay in the set if they are
// healthy, so that the new master's first message is stored on as many machines as the old master's last one.
// If that would leave fewer than minInSyncReplicas, all of them stay and remain eligible (decision 0106).
// Fails if the epoch numbers are exhausted.
Result<GroupRecord> Elect(const GroupState& group, BrokerId master);

// --- requests; `record` is null for a new group

Result<GroupRecord> AssignId(const GroupRecord* record, const proto::ApplyBrokerIdRequestHeader& request);
// A broker registers once after each startup. If it was the master, the group becomes masterless: the broker
// may have lost its log tail, so it must not continue writing in the same epoch.
Result<GroupRecord> Register(const GroupState& group,
                             const proto::RegisterBrokerToControllerRequestHeader& request);
Result<GroupRecord> AlterInSync(const GroupState& group, const proto::AlterSyncStateSetRequestHeader& request,
                                const proto::SyncStateSet& wanted);
Result<GroupRecord> RemoveBrokers(const GroupState& group,
                                  const proto::CleanControllerBrokerDataRequestHeader& request);

// --- responses

proto::ElectedMasterHeader MasterOf(const GroupRecord& record);
proto::ReplicasInfo ReplicasOf(const GroupState& group);
Status Rejection(int32_t code, std::string_view text);

}  // namespace orbitmq::controller
