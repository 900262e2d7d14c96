// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>

#include "common/base/clock.h"
#include "common/base/ids.h"
#include "orbitmq/status.h"
#include "remoting/protocol/bodies/cluster/controller.h"

namespace orbitmq::broker {

// Sends wait for a joining slave, so it must not lag by more than this.
inline constexpr Duration kJoinLagMax = std::chrono::milliseconds(300);

// Tracks which slaves an elected master waits for in its epoch, and which changes to the in-sync set it
// proposes to the controller. Performs no I/O: the caller reports each event with the current time.
//
// This class implements fencing. The controller elects the next master from the in-sync set, and that replica
// accepts nothing more from this master. A deposed master therefore cannot confirm anything, even if it does
// not know that it was deposed.
//
// Invariants:
//   1. `confirmed` passes an offset only when every replica that the controller may consider in sync has it.
//      That includes the agreed set and the members of proposals with an unknown outcome.
//   2. A slave is proposed only when it has every confirmed record and every record from earlier masters.
//   3. No proposal shrinks the set below Rules::min_replicas, and none removes a replica while fewer than
//      that many are working (decision 0106).
class InSyncSet final {
 public:
  struct Rules {
    int32_t min_replicas = 1;  // minInSyncReplicas.
    Duration stall_max{};      // A slave is removed if it is behind and acknowledges nothing for this long,
    Duration lag_max{};        // or if it has been missing a record for this long.
    // A slave is removed sooner if a record has waited this long for it, provided that `min_replicas`
    // replicas keep up.
    Duration wait_max = Duration::max();
    // A slave with a slow disk, or 0. It stays outside the set while at least two other replicas, and
    // `min_replicas`, are working.
    BrokerId slow_replica = 0;
  };
  // The end of the log that the master itself can acknowledge, at a point in time. A slave may be ahead of
  // it.
  struct LogEndSample {
    LogOffset end;
    MonoTime time;
  };
  InSyncSet(BrokerId self, proto::SyncStateSet agreed, const LogEndSample& now);

  // Connected: a slave has requested the log from `offset`. A learner never joins the set.
  enum class Kind : uint8_t { kReplica, kLearner };
  void Connected(BrokerId id, Kind kind, LogOffset offset, const LogEndSample& now);
  // Returns true if the acknowledgement may require a proposal.
  bool Acked(BrokerId id, LogOffset offset, const LogEndSample& now);
  void Disconnected(BrokerId id);
  // A slave has sent a frame, which shows that it still takes this broker for its master.
  void Heard(BrokerId id, MonoTime now);

  // Advances and returns the offset up to which all in-sync replicas have the log.
  LogOffset Confirm(LogOffset own_end);
  // The offset up to which `count` in-sync replicas, including the master, have the log. If the set is
  // smaller, all of its members count.
  LogOffset OffsetHeldBy(int32_t count, LogOffset own_end) const;
  // Whether the in-sync replicas have every record that the log held when the epoch began.
  bool inherited_log_confirmed() const { return confirmed_ >= inherited_log_end_; }
  bool Contains(BrokerId id) const { return agreed_set_.sync_state_set.contains(id); }
  bool controller_lists_slave() const { return set_at_controller_.size() > 1; }
  // When the master last heard from any, and from every, slave that the controller may consider in sync. Both
  // are `now` if there is no such slave.
  struct Contact {
    MonoTime any;
    MonoTime every;
  };
  Contact LastContact(MonoTime now) const;
  // The number of working in-sync replicas, including the master.
  int32_t working_count() const;

  // Checks for slaves that are slow or ready to join. Returns the set to propose if it has changed and no
  // proposal is in flight. Each proposal must be followed by OnProposalAccepted or OnProposalFailed.
  std::optional<proto::SyncStateSet> ReviewMembership(const Rules& rules, const LogEndSample& now);
  void OnProposalAccepted(const proto::SyncStateSet& set);
  // kFailedPrecondition without a wire code: the proposal was not sent.
  void OnProposalFailed(const Status& why, MonoTime now);
  // Applies a set that the controller reported outside of a proposal. An older set is ignored.
  void UpdateInSyncSet(const proto::SyncStateSet& set);

 private:
  struct Slave {
    bool connected = false;
    Kind kind = Kind::kReplica;
    bool in_connect_grace =
        false;  // The slave was in sync when the epoch began and still has time to connect.
    bool slow = false;
    // The slave is close to the log end, and sends wait for it so that it can close the gap.
    bool joining = false;
    LogOffset acked;
    MonoTime progress_at;
    // The log end at `catch_up_target_time`. Until the slave reaches it, its lag is measured from that time.
    LogOffset catch_up_target;
    MonoTime catch_up_target_time;
    MonoTime excluded_until;  // The slave cannot join before this time.
    MonoTime heard_at;
  };
  bool IsWorking(const Slave& slave) const;
  bool MustWaitFor(BrokerId id, const Slave& slave) const;
  void OnReachedTarget(BrokerId id, Slave& slave, const LogEndSample& now);
  void TrackOverdue(const Rules& rules, const LogEndSample& now);
  int32_t CountKeepingUp() const;
  void CheckLag(BrokerId id, Slave& slave, const Rules& rules, const LogEndSample& now);
  void SetAsideSlowReplica(const Rules& rules);
  std::set<BrokerId> DesiredSet(const Rules& rules) const;

  const BrokerId self_;
  const LogOffset inherited_log_end_;
  const MonoTime epoch_start_time_;
  proto::SyncStateSet agreed_set_;
  // agreed_set_ without the replicas that an operator has removed at the controller.
  std::set<BrokerId> set_at_controller_ = agreed_set_.sync_state_set;
  std::set<BrokerId>
      maybe_added_;  // Not in agreed_set_, but the controller may have added them or may still do so.
  std::optional<std::set<BrokerId>> maybe_added_before_proposal_;  // Set while a proposal is in flight.
  std::set<BrokerId> last_proposal_;                               // The last proposal.
  MonoTime next_proposal_;
  std::map<BrokerId, Slave> slaves_;
  BrokerId set_aside_ = 0;  // Rules::slow_replica, unless the group needs it.
  LogOffset confirmed_;
  std::deque<LogEndSample> recent_ends_;  // Samples from the last Rules::wait_max, oldest first.
  LogOffset overdue_below_;               // Records below this offset are older than Rules::wait_max.
};

}  // namespace orbitmq::broker
