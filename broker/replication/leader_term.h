// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/config/broker_options.h"
#include "broker/replication/epoch_frames.h"
#include "broker/replication/in_sync_set.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"
#include "common/env/log_throttle.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The offset that as many of the slaves' `acks` have reached as a SYNC_MASTER without a controller needs for
// an OK; nullopt if there are too few slaves.
std::optional<LogOffset> OffsetOfEnoughSlaves(std::vector<LogOffset> acks, const BrokerOptions& options);

// One epoch of an elected master: tracks the in-sync replicas, proposes changes of that set to the
// controller, and confirms the part of the log that all of them have.
//
// Threads: the loop.
class LeaderTerm final {
 public:
  struct Dependencies {
    Env& env;
    Executor& loop;
    store::MessageStore& store;
    const SnapshotCell<BrokerOptions>& options;
    Task on_change;  // Called when the controller has responded to a proposal.
  };
  struct Options {
    BrokerId self = 0;
    proto::SyncStateSet in_sync;
    std::shared_ptr<const EpochHistory> history;
    // Proposes a new in-sync set to the controller; see ControllerLink::Propose.
    std::function<void(proto::SyncStateSet, Completion<proto::SyncStateSet>)> propose;
    // Called on the loop once the in-sync replicas have every record that the log held at the start of the
    // term, or once fewer than minInSyncReplicas of them are working.
    Task on_ready;
    LogOffset confirmed{};  // The offset up to which earlier masters are known to have confirmed the log.
    bool apache_controllers = false;
    std::function<BrokerId()> slow_replica = [] { return 0; };  // See InSyncSet::Rules.
  };
  LeaderTerm(Dependencies deps, Options options);

  BrokerId self() const { return term_options_.self; }
  const EpochHistory& history() const { return *term_options_.history; }
  bool InSync(BrokerId slave) const { return in_sync_.Contains(slave); }
  // The last sign that this master has not been replaced. Any in-sync slave counts. With access control it
  // takes all of them, because one that is silent may be the new master, and may have deleted users.
  MonoTime LastContact() const;
  // Whether `slave` is sent a record while this master still syncs it, so that their syncs overlap (decision
  // 0106).
  bool ShipsUnflushedTo(const SlaveHandshake& slave) const;
  // The header of a frame with `body_bytes` of the log at `offset`.
  std::string FrameHeader(LogOffset offset, int32_t body_bytes) const;

  // Applies the controller's view of the in-sync set.
  void UpdateInSyncSet(const proto::SyncStateSet& in_sync) { in_sync_.UpdateInSyncSet(in_sync); }
  // A slave has started following and has the log below `offset`. Call ReviewMembership next.
  void Connected(const SlaveHandshake& slave, LogOffset offset);
  void Acked(BrokerId slave, LogOffset offset);
  void Disconnected(BrokerId slave);
  void Heard(BrokerId slave, MonoTime now) { in_sync_.Heard(slave, now); }
  // Proposes a new in-sync set if one is needed.
  void ReviewMembership();

  struct Confirmed {
    store::ReplicaProgress progress;
    LogOffset end;  // All in-sync replicas have the log up to here.
  };
  // Advances the store's `confirmed` watermark as far as the acknowledgements allow, and never past the
  // offset that this master could itself acknowledge.
  Confirmed Confirm();

 private:
  InSyncSet::LogEndSample SampleLogEnd() const;

  Dependencies deps_;
  Options term_options_;
  InSyncSet in_sync_;
  LogThrottle rejection_throttle_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
