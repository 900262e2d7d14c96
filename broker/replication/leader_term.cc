// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/leader_term.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "broker/replication/record_assembler.h"
#include "common/base/injected_bug.h"
#include "store/api/self_repair.h"

namespace orbitmq::broker {

std::optional<LogOffset> OffsetOfEnoughSlaves(std::vector<LogOffset> acks, const BrokerOptions& options) {
  std::sort(acks.begin(), acks.end(), std::greater<>());
  auto at = static_cast<size_t>(std::max(1, InSyncReplicas(options) - 1));
  if (options.enable_auto_in_sync_replicas && !acks.empty()) at = std::min(at, acks.size());
  if (options.all_ack_in_sync_state_set) at = std::max(at, acks.size());
  if (BugInjected(Bug::kAckOneReplicaShort)) at = std::max<size_t>(1, at - 1);
  return acks.size() >= at ? std::optional(acks[at - 1]) : std::nullopt;
}

LeaderTerm::LeaderTerm(Dependencies deps, Options options)
    : deps_(std::move(deps)),
      term_options_(std::move(options)),
      in_sync_(term_options_.self, term_options_.in_sync, SampleLogEnd()) {
  deps_.store.replication().Confirm(term_options_.confirmed);
}

InSyncSet::LogEndSample LeaderTerm::SampleLogEnd() const {
  return {deps_.store.replication().ackable(), deps_.env.clock().Monotonic()};
}

bool LeaderTerm::ShipsUnflushedTo(const SlaveHandshake& slave) const {
  return slave.accepts_unflushed && !term_options_.apache_controllers &&
         deps_.options.Get()->all_ack_in_sync_state_set;
}

std::string LeaderTerm::FrameHeader(LogOffset offset, int32_t body_bytes) const {
  return EncodeEpochFrame(
      EpochChunkHeader{offset, body_bytes, history().At(offset).epoch, deps_.store.watermarks().confirmed});
}

void LeaderTerm::Connected(const SlaveHandshake& slave, LogOffset offset) {
  using Kind = InSyncSet::Kind;
  in_sync_.Connected(slave.id, slave.learner ? Kind::kLearner : Kind::kReplica, offset, SampleLogEnd());
  // A slave that has rejected a corrupt record can say so only by coming back for the same chunk.
  deps_.store.self_repair().CheckLog(offset, offset + kReplicaChunkBytes);
}

void LeaderTerm::Acked(BrokerId slave, LogOffset offset) {
  if (in_sync_.Acked(slave, offset, SampleLogEnd())) ReviewMembership();
}

void LeaderTerm::Disconnected(BrokerId slave) {
  in_sync_.Disconnected(slave);
  ReviewMembership();
}

MonoTime LeaderTerm::LastContact() const {
  const InSyncSet::Contact contact = in_sync_.LastContact(deps_.env.clock().Monotonic());
  return deps_.options.Get()->access.enforced() ? contact.every : contact.any;
}

void LeaderTerm::ReviewMembership() {
  CHECK_ON(deps_.loop);
  const auto options = deps_.options.Get();
  // The options learn of a second replica a moment after it has joined, and it must not leave in between.
  const bool has_joined = in_sync_.controller_lists_slave() && !term_options_.apache_controllers &&
                          !SetsMinInSyncReplicas(*options);
  const InSyncSet::Rules rules{
      .min_replicas = std::max(ToAckPolicy(*options).in_sync_min, has_joined ? 2 : 1),
      .stall_max = options->controller_heartbeat_timeout,
      .lag_max = options->ha_max_time_slave_not_catchup,
      // The other half is reserved for the controllers' decision.
      .wait_max = options->slave_timeout / 2,
      .slow_replica = term_options_.slow_replica()};
  auto proposal = in_sync_.ReviewMembership(rules, SampleLogEnd());
  if (!proposal) return;
  auto on_response =
      [this, wanted = proto::IdsText(proposal->sync_state_set)](const Result<proto::SyncStateSet>& agreed) {
        if (agreed.ok()) {
          in_sync_.OnProposalAccepted(*agreed);
          deps_.env.log().Info("the in-sync replicas have changed",
                               {{"in_sync", proto::IdsText(agreed->sync_state_set)}});
        } else {
          in_sync_.OnProposalFailed(agreed.status(), deps_.env.clock().Monotonic());
        }
        if (!agreed.ok() && rejection_throttle_.Allows(deps_.env.clock())) {
          deps_.env.log().Warn(
              "failed to change the in-sync replicas, so sends still wait for all current members; retrying",
              {{"proposed", wanted}, {"error", agreed.status().ToString()}});
        }
        ReviewMembership();
        deps_.on_change();
      };
  term_options_.propose(*std::move(proposal), lifetime_.GuardOn(deps_.loop, std::move(on_response)));
}

LeaderTerm::Confirmed LeaderTerm::Confirm() {
  const auto options = deps_.options.Get();
  const LogOffset own_end = BugInjected(Bug::kAckBeforeOwnFlush) ? deps_.store.watermarks().appended
                                                                 : deps_.store.replication().ackable();
  const LogOffset confirmed = in_sync_.Confirm(own_end);
  deps_.store.replication().Confirm(confirmed);
  // With too few replicas the log may stay unconfirmed for a long time, and consumers should not have to
  // wait.
  if (term_options_.on_ready &&
      (in_sync_.inherited_log_confirmed() || in_sync_.working_count() < ToAckPolicy(*options).in_sync_min)) {
    std::exchange(term_options_.on_ready, {})();
  }
  const LogOffset replicated = options->all_ack_in_sync_state_set
                                   ? confirmed
                                   : in_sync_.OffsetHeldBy(InSyncReplicas(*options), own_end);
  return {.progress = {.in_sync = in_sync_.working_count(), .replicated = replicated}, .end = confirmed};
}

}  // namespace orbitmq::broker
