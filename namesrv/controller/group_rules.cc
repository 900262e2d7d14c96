// SPDX-License-Identifier: Apache-2.0
#include "namesrv/controller/group_rules.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <vector>

#include "common/base/endpoint.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/names.h"
#include "namesrv/controller/limits.h"
#include "remoting/protocol/bodies/cluster/unfit_reasons.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::controller {
namespace {

using proto::ResponseCode;

// A master whose connection has closed has this long to reconnect, unless its slaves have also lost it.
constexpr Duration kMasterReconnectGrace = std::chrono::milliseconds(300);
constexpr int32_t kEpochMax = INT32_MAX - 1;
// Controllers that have lost their disks must hear from the running brokers before they elect an empty one.
constexpr Duration kFirstElectionAfter = std::chrono::milliseconds(700);

int64_t InMillis(Duration span) { return std::chrono::duration_cast<Millis>(span).count(); }

// Null unless the broker is alive.
const BrokerHeartbeat* FindAlive(const GroupState& group, BrokerId id) {
  const auto found = group.heartbeats.find(id);
  return found != group.heartbeats.end() && found->second.alive() ? &found->second : nullptr;
}

bool IsHealthy(const BrokerHeartbeat& heartbeat) {
  return !heartbeat.state.possibly_behind && heartbeat.state.ineligible_reason.empty();
}

// Returns a live in-sync replica that has needed messages below the start of this broker's log, or kNoBroker.
// The replica that has the messages judges whether they have expired, because the one that deleted them may
// have had a wrong clock or an outdated topic table.
BrokerId MoreCompleteReplica(const GroupState& group, const BrokerHeartbeat& heartbeat) {
  if (BugInjected(Bug::kElectIncomplete)) return kNoBroker;
  for (const BrokerId id : group.record.in_sync) {
    const BrokerHeartbeat* other = FindAlive(group, id);
    if (other == nullptr || !other->is_orbitmq()) continue;
    if (other->state.retained_from.value_or(INT64_MAX) < heartbeat.state.log_begin ||
        other->state.log_begin < heartbeat.state.lacks_below) {
      return id;
    }
  }
  return kNoBroker;
}

// A higher rank means a better master. Among replicas that may lack acknowledged messages, the longest log
// wins regardless of disk health. Among the others, old messages count more than health, because consumers
// would skip them for good.
auto Rank(const GroupState& group, BrokerId id) {
  const BrokerHeartbeat& heartbeat = group.heartbeats.at(id);
  const proto::BrokerStatusHeader& state = heartbeat.state;
  const bool complete = MoreCompleteReplica(group, heartbeat) == kNoBroker;
  const int64_t lacks_below = complete ? 0 : state.log_begin;
  return std::tuple(!state.possibly_behind, state.possibly_behind ? 0 : -lacks_below, IsHealthy(heartbeat),
                    heartbeat.epoch, heartbeat.log_end, -lacks_below, -int64_t{heartbeat.priority}, -id);
}

bool MayLead(const BrokerHeartbeat& heartbeat) {
  return heartbeat.alive() && heartbeat.state.ineligible_reason != proto::kIneligibleShuttingDown;
}

template <class Eligible>
BrokerId BestCandidate(const GroupState& group, Eligible eligible) {
  BrokerId best = kNoBroker;
  for (const auto& [id, heartbeat] : group.heartbeats) {
    if (!MayLead(heartbeat) || !eligible(id)) continue;
    if (best == kNoBroker || Rank(group, id) > Rank(group, best)) best = id;
  }
  return best;
}

// Whether a broker knows of an epoch that these controllers did not assign.
bool HasUnknownEpoch(const GroupRecord& record, const BrokerHeartbeat& heartbeat) {
  return heartbeat.known_epoch() > record.epoch;
}

// Whether there are live in-sync slaves and none of them has heard from the master for `millis`.
bool SlavesLostContactWithMaster(const GroupState& group, int64_t millis) {
  bool any = false;
  for (const BrokerId id : group.record.in_sync) {
    const BrokerHeartbeat* heartbeat = FindAlive(group, id);
    if (id == group.record.master || heartbeat == nullptr) continue;
    if (heartbeat->state.master_contact_age_millis.value_or(0) < millis) return false;
    any = true;
  }
  return any;
}

// Returns the reason why the master is considered down, or an empty string. Missed heartbeats count only
// while this controller has been receiving the successor's heartbeats; otherwise the controller itself may be
// the one that is partitioned.
std::string WhyMasterIsDown(const GroupState& group, const BrokerHeartbeat& successor) {
  if (group.record.master == kNoBroker) return "the group has no master";
  const auto found = group.heartbeats.find(group.record.master);
  if (found == group.heartbeats.end()) {
    return successor.in_contact_for >= successor.timeout ? "the master has not sent a heartbeat" : "";
  }
  const BrokerHeartbeat& master = found->second;
  if (master.ResignedFrom(group.record.epoch)) return "the master has stepped down";
  if (master.disconnected_for &&
      (SlavesLostContactWithMaster(group, proto::kMasterLost) ||
       std::min(*master.disconnected_for, successor.in_contact_for) >= kMasterReconnectGrace)) {
    return "the master's connection has closed";
  }
  if (successor.idle_for >= successor.timeout / 2) return "";
  const Duration idle = std::min(master.idle_for, successor.in_contact_for);
  if (idle >= master.timeout ||
      (idle >= master.timeout / 2 && SlavesLostContactWithMaster(group, InMillis(master.timeout) / 3))) {
    return StrCat("the master has sent no heartbeat for ", InMillis(master.idle_for), " ms");
  }
  return "";
}

Election NoElection(std::string reason = {}) { return {Election::Step::kNone, kNoBroker, std::move(reason)}; }

Election DecideFirstElection(const GroupState& group) {
  for (const auto& [id, heartbeat] : group.heartbeats) {
    if (!HasUnknownEpoch(group.record, heartbeat)) continue;
    return NoElection(
        "the group's brokers have epochs that these controllers have no record of. Start all of them, then "
        "use mqadmin electMaster to elect the one with the newest epoch and the longest log (see mqadmin "
        "getBrokerEpoch)");
  }
  const BrokerId best = BestCandidate(group, [](BrokerId) { return true; });
  if (best == kNoBroker) return NoElection("none of the group's brokers is alive");
  if (group.heartbeats.at(best).in_contact_for < kFirstElectionAfter) {
    return NoElection("waiting briefly for the group's other brokers");
  }
  return {Election::Step::kElect, best, "first election of the group"};
}

std::string DescribeBrokers(const GroupRecord& record, const std::set<BrokerId>& ids) {
  std::vector<std::string> names;
  for (const BrokerId id : ids) names.push_back(StrCat(id, " (", record.replicas.at(id).address, ")"));
  return names.empty() ? "none" : Join(names, ", ");
}

Election NoCandidate(const GroupState& group) {
  const GroupRecord& record = group.record;
  std::string reason = "no in-sync replica is alive.";
  if (!record.in_sync.empty()) {
    StrAppend(reason, " Start one of them and make sure that it can reach the controllers: ",
              DescribeBrokers(record, record.in_sync), ".");
  }
  for (const auto& [id, replica] : record.replicas) {
    const auto same_address = [&record, &address = replica.address](BrokerId old) {
      return record.replicas.at(old).address == address;
    };
    if (record.in_sync.contains(id) || std::ranges::none_of(record.in_sync, same_address)) continue;
    StrAppend(reason, " The broker at ", replica.address, " has lost its disk or its id and is now broker ",
              id, ".");
  }
  return NoElection(
      StrCat(reason,
             " If they are permanently lost, set enableElectUncleanMaster=true to elect another "
             "broker; messages that only they had are then lost"));
}

// Whether the replica takes part in a clean election. A master does only after it has resigned.
bool IsCandidate(const GroupState& group, BrokerId id) {
  const BrokerHeartbeat* heartbeat = FindAlive(group, id);
  return heartbeat != nullptr && MayLead(*heartbeat) &&
         (group.record.in_sync.contains(id) || BugInjected(Bug::kElectUnclean)) &&
         (id != group.record.master || heartbeat->ResignedFrom(group.record.epoch));
}

// A successor that has lost power has every acknowledged message if it outranks a replica that has not.
// Otherwise this returns the in-sync replicas that it was not compared with, which may have a longer log.
std::set<BrokerId> ReplicasToAwaitAfterPowerLoss(const GroupState& group, const BrokerHeartbeat& successor) {
  if (!successor.state.lost_power || BugInjected(Bug::kElectAfterPowerLoss)) return {};
  std::set<BrokerId> unavailable;
  for (const BrokerId id : group.record.in_sync) {
    // A heartbeat from before the successor's return may understate the log.
    if (!IsCandidate(group, id) || group.heartbeats.at(id).idle_for > successor.in_contact_for) {
      unavailable.insert(id);
    } else if (!group.heartbeats.at(id).state.lost_power) {
      return {};
    }
  }
  return unavailable;
}

// Empty unless an in-sync replica has old messages that this broker deleted early or never copied.
std::string WhyLogIsShort(const GroupState& group, const BrokerHeartbeat& heartbeat) {
  const BrokerId other = MoreCompleteReplica(group, heartbeat);
  if (other == kNoBroker) return "";
  return StrCat(
      "lacks the messages below log offset ", heartbeat.state.log_begin,
      " (a full disk, a shorter retention, or syncFromLastFile), which broker ", other,
      " has. To copy them, restart this one with an empty store and syncFromLastFile=false while that "
      "broker is the master");
}

// Whether `successor` has needed messages that the master already lacked when it was elected. Later deletions
// do not count, because equal replicas make them at slightly different times.
bool CompletesMaster(const GroupState& group, const BrokerHeartbeat& successor,
                     const BrokerHeartbeat& master) {
  if (BugInjected(Bug::kElectIncomplete)) return false;
  const int64_t lacked_below = master.state.log_begin_at_election;
  return MoreCompleteReplica(group, successor) == kNoBroker &&
         (successor.state.retained_from.value_or(INT64_MAX) < lacked_below ||
          (successor.is_orbitmq() &&
           successor.state.log_begin < std::min(master.state.lacks_below, lacked_below)));
}

// `best` is the best of the other replicas, and is healthy.
Election DecideForFitMaster(const GroupState& group, const BrokerHeartbeat& master, BrokerId best) {
  if (CompletesMaster(group, group.heartbeats.at(best), master))
    return {Election::Step::kHandover, best, "the master lacks old messages that an in-sync replica has"};
  // This does not make the master unfit, or an outage of the bucket would leave no replica to hand over to.
  if (!master.state.cannot_upload) return NoElection();
  const BrokerId uploader = BestCandidate(group, [&group](BrokerId id) {
    const BrokerHeartbeat& other = group.heartbeats.at(id);
    return IsCandidate(group, id) && IsHealthy(other) && other.state.reaches_archive &&
           MoreCompleteReplica(group, other) == kNoBroker;
  });
  if (uploader == kNoBroker) return NoElection();
  return {Election::Step::kHandover, uploader, "the master cannot upload to tiered storage"};
}

bool NeedsTwoCopies(const GroupRecord& record) {
  return record.needs_two_copies || record.in_sync.size() > 1;
}

// The effective minInSyncReplicas of a broker.
int32_t MinInSync(const GroupRecord& record, const BrokerHeartbeat& heartbeat) {
  return heartbeat.state.min_in_sync_replicas.value_or(NeedsTwoCopies(record) ? 2 : 1);
}

// Removes the ids that the broker had before it lost its disk, unless they are still in the in-sync set.
void ForgetFormerIds(GroupRecord& record, BrokerId id) {
  const std::string address = record.replicas.at(id).address;
  std::erase_if(record.replicas, [&](const auto& other) {
    return other.first != id && other.second.address == address && !record.in_sync.contains(other.first);
  });
}

Status CheckAddress(std::string_view address) {
  if (address.size() <= limits::kControllerTextBytesMax && Printable(address, address.size()) == address &&
      ParseEndpoint(address).ok()) {
    return {};
  }
  return Rejection(ResponseCode::kControllerInvalidRequest,
                   StrCat("'", Printable(address), "' is not a valid broker address"));
}

Status CheckCluster(const GroupRecord& record, std::string_view cluster) {
  if (cluster == record.cluster) return {};
  return Rejection(ResponseCode::kControllerInvalidRequest,
                   StrCat("replica group ", record.name, " belongs to cluster ", record.cluster, ", not ",
                          Printable(cluster), "; correct brokerClusterName, or choose another brokerName"));
}

std::string WhyNotInSync(const GroupState& group, BrokerId id) {
  const auto found = group.heartbeats.find(id);
  if (found == group.heartbeats.end()) return "this controller has received no heartbeat from it";
  const BrokerHeartbeat& heartbeat = found->second;
  if (heartbeat.disconnected_for)
    return StrCat("its connection closed ", InMillis(*heartbeat.disconnected_for) / 1000, " s ago");
  if (!heartbeat.alive()) return StrCat("no heartbeat for ", InMillis(heartbeat.idle_for) / 1000, " s");
  if (!heartbeat.state.ineligible_reason.empty()) return heartbeat.state.ineligible_reason;
  if (group.record.in_sync.contains(id)) {
    if (!heartbeat.state.possibly_behind || id == group.record.master) return WhyLogIsShort(group, heartbeat);
    return heartbeat.state.lost_power ? "lost power or its log tail and has not caught up yet"
                                      : "has not copied the master's tables yet";
  }
  if (!heartbeat.state.activity.empty()) return heartbeat.state.activity;
  const BrokerHeartbeat* master = FindAlive(group, group.record.master);
  if (master == nullptr) return "no master to catch up with";
  if (master->log_end > heartbeat.log_end)
    return StrCat(master->log_end - heartbeat.log_end, " bytes behind the master");
  return "has reached the master's log end and is waiting to be added to the in-sync set";
}

}  // namespace

Status Rejection(int32_t code, std::string_view text) {
  return Status(StatusCode::kFailedPrecondition, text).WithWireCode(code);
}

// --- elections

Election DecideElection(const GroupState& group) {
  const GroupRecord& record = group.record;
  if (record.epoch == 0) return DecideFirstElection(group);
  const BrokerHeartbeat* master = FindAlive(group, record.master);
  const bool resigned = master != nullptr && master->ResignedFrom(record.epoch);
  const bool master_active = master != nullptr && !resigned;
  BrokerId best = BestCandidate(group, [&group](BrokerId id) { return IsCandidate(group, id); });
  const bool clean = best != kNoBroker;
  if (!clean && group.allow_unclean_election && !master_active)
    best = BestCandidate(group, [](BrokerId) { return true; });
  if (best == kNoBroker) return master_active ? NoElection() : NoCandidate(group);
  const BrokerHeartbeat& successor = group.heartbeats.at(best);
  std::string reason = WhyMasterIsDown(group, successor);
  if (reason.empty()) {
    if (!master_active) return NoElection("the master is unresponsive and will be replaced shortly");
    if (!IsHealthy(successor)) return NoElection();
    if (master->state.ineligible_reason.empty()) return DecideForFitMaster(group, *master, best);
    // Apache's slave takes seconds to follow a new master, and as the master it would acknowledge alone.
    if (master->state.ineligible_reason == proto::kUnfitTooFewReplicas && !successor.is_orbitmq())
      return NoElection();
    // The master would only win the election again.
    if (const std::string lack = WhyLogIsShort(group, successor); !lack.empty() && MayLead(*master))
      return NoElection(StrCat("the master is unfit, but the next best replica ", lack));
    return {Election::Step::kHandover, best, master->state.ineligible_reason};
  }
  // Ten heartbeats arrive per timeout, so the successor has missed one. If it is also dead, electing it might
  // leave the group dependent on that broker alone.
  if (successor.idle_for > successor.timeout / 6) {
    return NoElection("waiting for a heartbeat from the next master");
  }
  if (const auto awaited = ReplicasToAwaitAfterPowerLoss(group, successor);
      !awaited.empty() && !group.allow_unclean_election) {
    return NoElection(
        StrCat("the running in-sync replicas lost power under ASYNC_FLUSH or lost their log tails, and may "
               "lack the last acknowledged messages. Start the other replicas: ",
               DescribeBrokers(record, awaited),
               ". If they are permanently lost, set enableElectUncleanMaster=true to elect without them"));
  }
  // A replica with a better log may also be starting.
  const bool all_alive =
      std::ranges::all_of(record.in_sync, [&](BrokerId id) { return FindAlive(group, id); });
  if ((successor.state.possibly_behind || !clean) && !all_alive &&
      successor.in_contact_for < successor.timeout) {
    return NoElection("waiting briefly for the other in-sync replicas");
  }
  return {Election::Step::kElect, best, std::move(reason)};
}

Status CheckDesignatedMaster(const GroupState& group, BrokerId id) {
  const GroupRecord& record = group.record;
  const auto reject = [&](std::string_view reason) {
    return Rejection(ResponseCode::kControllerElectMasterFailed,
                     StrCat("broker ", id, " of ", record.name, reason));
  };
  if (!record.replicas.contains(id)) {
    std::set<BrokerId> all;
    for (const auto& [known, replica] : record.replicas) all.insert(known);
    return reject(StrCat(" does not exist; known brokers: ", DescribeBrokers(record, all)));
  }
  const BrokerHeartbeat* heartbeat = FindAlive(group, id);
  if (heartbeat == nullptr) return reject(StrCat(" is not alive: ", WhyNotInSync(group, id)));
  if (group.allow_unclean_election) return {};
  if (record.in_sync.contains(id)) {
    const std::string reason =
        heartbeat->state.lost_power ? WhyNotInSync(group, id) : WhyLogIsShort(group, *heartbeat);
    return reason.empty() ? Status() : reject(StrCat(" might lose acknowledged messages: ", reason));
  }
  // The controllers have lost their state, so decide based on the logs.
  if (record.epoch == 0 || HasUnknownEpoch(record, *heartbeat)) {
    for (const auto& [other, other_heartbeat] : group.heartbeats) {
      if (std::tie(other_heartbeat.epoch, other_heartbeat.log_end) <=
          std::tie(heartbeat->epoch, heartbeat->log_end))
        continue;
      return reject(StrCat(" has a shorter or older log than broker ", DescribeBrokers(record, {other}),
                           "; elect that one"));
    }
    return {};
  }
  return reject(StrCat(" is not in sync, and would lose acknowledged messages: ", WhyNotInSync(group, id)));
}

Result<GroupRecord> Elect(const GroupState& group, BrokerId master) {
  GroupRecord next = group.record;
  // If the controllers have lost their disks, the new epoch must exceed every epoch that a broker has seen.
  for (const auto& [id, heartbeat] : group.heartbeats) {
    next.epoch = std::max(next.epoch, heartbeat.known_epoch());
  }
  if (next.epoch >= kEpochMax || next.in_sync_epoch >= kEpochMax) {
    return Rejection(ResponseCode::kControllerElectMasterFailed,
                     "a broker reports the highest possible epoch");
  }
  ++next.epoch;
  ++next.in_sync_epoch;
  next.master = master;
  if (group.allow_unclean_election &&
      (!next.in_sync.contains(master) ||
       !ReplicasToAwaitAfterPowerLoss(group, group.heartbeats.at(master)).empty())) {
    next.unclean_epoch = next.epoch;
  }
  // Apache's brokers take seconds to connect to a new master, and all sends would be blocked until then.
  const bool keeps_others = next.in_sync.contains(master) && group.heartbeats.at(master).is_orbitmq();
  std::erase_if(next.in_sync, [&](BrokerId id) {
    const BrokerHeartbeat* heartbeat = FindAlive(group, id);
    const bool unresponsive_master =
        id == group.record.master && heartbeat != nullptr && !heartbeat->ResignedFrom(group.record.epoch);
    return !keeps_others || heartbeat == nullptr || !heartbeat->is_orbitmq() || !IsHealthy(*heartbeat) ||
           unresponsive_master;
  });
  next.in_sync.insert(master);
  // The new master could not accept sends anyway. While it waits for these replicas it acknowledges nothing
  // else either, so they keep every acknowledged message.
  if (keeps_others && next.unclean_epoch != next.epoch &&
      std::ssize(next.in_sync) < MinInSync(group.record, group.heartbeats.at(master))) {
    next.in_sync = group.record.in_sync;
  }
  next.needs_two_copies = NeedsTwoCopies(group.record);
  return next;
}

// --- requests

Result<GroupRecord> AssignId(const GroupRecord* record, const proto::ApplyBrokerIdRequestHeader& request) {
  for (const std::string& name : {request.broker_name, request.cluster_name}) {
    if (Status s = CheckTopicName(name); !s.ok()) {
      return Rejection(ResponseCode::kControllerInvalidRequest,
                       StrCat("invalid broker or cluster name: ", s.text()));
    }
  }
  const std::string& code = request.register_check_code;
  const std::string address = code.substr(0, code.find(';'));
  if (Status s = CheckAddress(address); !s.ok()) return s;
  GroupRecord next = record != nullptr ? *record : GroupRecord{.cluster = request.cluster_name};
  next.name = request.broker_name;
  if (Status s = CheckCluster(next, request.cluster_name); !s.ok()) return s;
  const BrokerId id = request.applied_broker_id;
  const ReplicaRecord replica{address, Printable(code, limits::kControllerTextBytesMax)};
  const auto [holder, is_new] = next.replicas.try_emplace(id, replica);
  if (id <= kNoBroker || id >= INT32_MAX || (!is_new && holder->second.check_code != replica.check_code)) {
    return Rejection(ResponseCode::kControllerBrokerIdInvalid, StrCat("the id ", id, " is not available"));
  }
  ForgetFormerIds(next, id);
  if (next.replicas.size() > limits::kReplicasPerGroupMax) {
    return Rejection(ResponseCode::kControllerInvalidRequest,
                     StrCat(next.name, " has ", limits::kReplicasPerGroupMax,
                            " brokers; remove decommissioned ones with mqadmin cleanBrokerMetadata"));
  }
  next.next_id = std::max(next.next_id, id + 1);
  return next;
}

Result<GroupRecord> Register(const GroupState& group,
                             const proto::RegisterBrokerToControllerRequestHeader& request) {
  GroupRecord next = group.record;
  const BrokerId id = request.broker_id;
  if (Status s = CheckAddress(request.broker_address); !s.ok()) return s;
  if (Status s = CheckCluster(next, request.cluster_name); !s.ok()) return s;
  const auto replica = next.replicas.find(id);
  if (replica == next.replicas.end()) {
    return Rejection(ResponseCode::kControllerBrokerNeedToBeRegistered,
                     StrCat(next.name, " has no broker with the id ", id));
  }
  if (replica->second.address != request.broker_address && FindAlive(group, id) != nullptr) {
    return Rejection(ResponseCode::kControllerBrokerIdInvalid,
                     StrCat("the id ", id, " belongs to the broker at ", replica->second.address,
                            ", which is alive; check whether this store was copied from that broker"));
  }
  replica->second.address = request.broker_address;
  if (next.master == id && next.epoch < kEpochMax) {
    next.master = kNoBroker;
    ++next.epoch;
  }
  return next;
}

Result<GroupRecord> AlterInSync(const GroupState& group, const proto::AlterSyncStateSetRequestHeader& request,
                                const proto::SyncStateSet& wanted) {
  GroupRecord next = group.record;
  const bool checked = !BugInjected(Bug::kDeposedAltersSet);
  if (checked && (next.master == kNoBroker || request.master_broker_id != next.master)) {
    return Rejection(ResponseCode::kControllerInvalidMaster,
                     StrCat("broker ", request.master_broker_id, " is not the master"));
  }
  if (checked && request.master_epoch != next.epoch) {
    return Rejection(ResponseCode::kControllerFencedMasterEpoch,
                     StrCat("the epoch is ", next.epoch, ", not ", request.master_epoch));
  }
  // The master has a newer set if the controllers were restored from a backup.
  next.in_sync_epoch = std::max(next.in_sync_epoch, std::min(wanted.sync_state_set_epoch, kEpochMax / 2));
  if (checked && (wanted.sync_state_set_epoch != next.in_sync_epoch || next.in_sync_epoch >= kEpochMax)) {
    return Rejection(
        ResponseCode::kControllerFencedSyncStateSetEpoch,
        StrCat("the in-sync set epoch is ", next.in_sync_epoch, ", not ", wanted.sync_state_set_epoch));
  }
  if (!wanted.sync_state_set.contains(request.master_broker_id)) {
    return Rejection(ResponseCode::kControllerInvalidReplicas, "the master must be in sync");
  }
  for (const BrokerId id : wanted.sync_state_set) {
    if (!next.replicas.contains(id)) {
      return Rejection(ResponseCode::kControllerInvalidReplicas,
                       StrCat("there is no broker with the id ", id));
    }
    if (!next.in_sync.contains(id) && FindAlive(group, id) == nullptr) {
      return Rejection(ResponseCode::kControllerBrokerNotAlive, StrCat("broker ", id, " is not alive"));
    }
  }
  // Unlike Apache's controller, this one accepts an unchanged set. The new set epoch assures the master that
  // none of its earlier requests can still succeed.
  next.in_sync = wanted.sync_state_set;
  next.needs_two_copies = NeedsTwoCopies(group.record) || NeedsTwoCopies(next);
  if (!checked && next.master != kNoBroker) next.in_sync.insert(next.master);
  for (const BrokerId id : next.in_sync) {
    if (FindAlive(group, id) != nullptr) ForgetFormerIds(next, id);
  }
  ++next.in_sync_epoch;
  return next;
}

Result<GroupRecord> RemoveBrokers(const GroupState& group,
                                  const proto::CleanControllerBrokerDataRequestHeader& request) {
  const auto reject = [](std::string_view reason) {
    return Rejection(ResponseCode::kControllerInvalidCleanBrokerMetadata, reason);
  };
  GroupRecord next = group.record;
  std::set<BrokerId> ids;
  if (IsBlank(request.broker_controller_ids_to_clean)) {
    for (const auto& [id, replica] : next.replicas) ids.insert(id);
  }
  for (const std::string_view piece : Split(request.broker_controller_ids_to_clean, ';')) {
    if (IsBlank(piece)) continue;
    const auto id = ParseInt<BrokerId>(Trim(piece));
    if (!id || !next.replicas.contains(*id)) {
      return reject(StrCat(next.name, " has no broker with the id '", Printable(piece), "'"));
    }
    ids.insert(*id);
  }
  for (const BrokerId id : ids) {
    if (!request.is_clean_living_broker && FindAlive(group, id) != nullptr) {
      return reject(StrCat("broker ", DescribeBrokers(next, {id}), " is still alive; stop it first"));
    }
    next.replicas.erase(id);
    // Keep the set epoch, because the master could not distinguish this change from one that it proposed.
    next.in_sync.erase(id);
  }
  next.needs_two_copies = NeedsTwoCopies(group.record) && next.replicas.size() > 1;
  if (ids.contains(next.master) && next.epoch < kEpochMax) ++next.epoch;
  if (ids.contains(next.master)) next.master = kNoBroker;
  return next;
}

// --- responses

proto::ElectedMasterHeader MasterOf(const GroupRecord& record) {
  proto::ElectedMasterHeader header{.master_epoch = record.epoch,
                                    .sync_state_set_epoch = record.in_sync_epoch};
  if (record.master == kNoBroker) return header;
  header.master_broker_id = record.master;
  header.master_address = record.replicas.at(record.master).address;
  return header;
}

proto::ReplicasInfo ReplicasOf(const GroupState& group) {
  const GroupRecord& record = group.record;
  proto::ReplicasInfo info{.master_epoch = record.epoch, .sync_state_set_epoch = record.in_sync_epoch};
  if (record.master != kNoBroker) {
    info.master_broker_id = record.master;
    info.master_address = record.replicas.at(record.master).address;
  }
  if (Election election = DecideElection(group); !election.reason.empty())
    info.reason = std::move(election.reason);
  for (const auto& [id, replica] : record.replicas) {
    auto& list = record.in_sync.contains(id) ? info.in_sync_replicas : info.not_in_sync_replicas;
    proto::ReplicaIdentity& shown = list.emplace_back(
        proto::ReplicaIdentity{FindAlive(group, id) != nullptr, replica.address, id, record.name});
    if (group.heartbeats.contains(id)) shown.max_offset = group.heartbeats.at(id).log_end;
    if (std::string reason = WhyNotInSync(group, id); !reason.empty()) shown.reason = std::move(reason);
  }
  return info;
}

}  // namespace orbitmq::controller
