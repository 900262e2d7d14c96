// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/cluster/archive_bodies.h"
#include "tools/admin/actions/move_timers.h"
#include "tools/admin/diagnose/drain_status.h"

namespace orbitmq::tools {

struct DrainOptions {
  std::string broker_name{};
  // Timer messages that are due later than this are moved; nullopt moves none.
  std::optional<Duration> move_timers_after = std::chrono::minutes(10);
  // How long no message may arrive. Must exceed the producers' route refresh interval, 30 s by default.
  Duration quiet_period = std::chrono::seconds(35);
  bool wait = false;  // Whether AwaitDrained continues until it is safe to stop.
};

struct DrainPlan {
  DrainTarget target{};
  std::vector<std::string> sole_topics{};     // No other replica group accepts sends to these.
  std::vector<std::string> ordered_topics{};  // Created with order=true, or with message.type=FIFO.
  std::vector<std::string> lite_parents{};
  int64_t timers_to_move = 0;  // A destination can still reject some of them.
  int64_t timers_without_destination = 0;
  proto::ArchiveReportBody archive{};
  bool is_apache = false;  // Its timer messages cannot be moved.
};
// Changes nothing. Fails if the replica group has no reachable master.
Result<DrainPlan> PlanDrain(Cluster& cluster, const DrainOptions& options);

// Completes the sentence "This will ...".
std::string DescribeDrain(const DrainPlan& plan);
// The consequences that an operator should know before confirming.
std::vector<std::string> DrainWarnings(const DrainPlan& plan);

enum class WritePermission : uint8_t { kRevoked, kGranted };
// Sets the write bit of brokerPermission on every registered replica, continuing after failures, and returns
// the first failure. Warns if a replica could not save the change.
Status SetWritePermission(Cluster& cluster, const DrainTarget& target, WritePermission permission);

struct DrainResult {
  MovedTimers moved{};
  DrainStatus status{};  // The last inspection.
  bool safe_to_stop = false;
  bool resumed = false;  // Someone has restored the write permission, which ends a drain.
};
// Call after revoking the write permission. Moves timers and inspects the replica group. It is safe to stop
// if two inspections, a quiet period apart, find nothing left and no write in between. Returns early if the
// user interrupts, or if writes are resumed.
DrainResult AwaitDrained(Cluster& cluster, const DrainOptions& options);

}  // namespace orbitmq::tools
