// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/clock.h"
#include "common/base/ids.h"

namespace orbitmq::broker {

// The master's view of one slave.
struct HaReplica {
  uint64_t connection = 0;  // The connection's sequence number within this process.
  std::string address;      // The slave's remote "ip:port".
  LogOffset requested;      // The start offset that the slave requested.
  LogOffset sent;           // The log has been written to the connection up to here.
  LogOffset acked;          // The slave has acknowledged everything below.
  int64_t lag_bytes = 0;    // From `acked` to the end of the master's log.
  int64_t lag_ms = 0;       // The age of the oldest log end that the slave has not reached; 0 = no lag.
  int64_t bytes_per_second = 0;
  // Counts for SYNC_MASTER: less than haMaxGapNotInSync bytes behind, for any duration.
  bool in_sync = false;
  bool ack_required = false;  // allAckInSyncStateSet waits for this slave.
};

// A slave's replication state.
enum class HaSlaveState : uint8_t {
  kWaitingForAddress,  // Neither haMasterAddress nor a NameServer provides the master's address.
  kConnecting,
  kComparing,  // Comparing the local log tail with the master's log.
  kResyncing,  // Discarding records that the master lacks.
  kFollowing,  // Appending incoming records.
  kDiverged,   // No record in common with the master's log. The slave keeps its log and checks again later.
};

inline std::string_view NameOf(HaSlaveState state) {
  switch (state) {
    case HaSlaveState::kWaitingForAddress:
      return "waiting for an address";
    case HaSlaveState::kConnecting:
      return "connecting";
    case HaSlaveState::kComparing:
      return "comparing";
    case HaSlaveState::kResyncing:
      return "resyncing";
    case HaSlaveState::kFollowing:
      return "following";
    case HaSlaveState::kDiverged:
      return "diverged";
  }
  return "";
}

// The result of a slave's liveness probe of its master.
enum class MasterLiveness : uint8_t { kAlive, kUnresponsive };

struct HaSlaveStatus {
  HaSlaveState state = HaSlaveState::kWaitingForAddress;
  // On this connection, the overlapping part of the two logs was found to be equal.
  bool overlap_matches = false;
  std::string master;  // "ip:port" of the master's haListenPort; empty = unknown.
  LogOffset reported;  // The last offset reported to the master.
  int64_t bytes_per_second = 0;
  WallTime last_read;
  WallTime last_write;
  int64_t follow_count = 0;  // How often the state has become kFollowing.
  int64_t resync_count = 0;  // How often this process has truncated or discarded its log.
  // The end of the log that was discarded through discardedLogEnd, while the option has that value; otherwise
  // 0.
  LogOffset discarded_end;
  // Only under a controller:
  std::string activity;                // A description for operators, unless the slave is simply following.
  std::optional<MonoTime> last_heard;  // When data last arrived from the master; nullopt = not connected.
  bool reached_master_end =
      false;  // The slave has reached a master's log end since startup or its last truncation.
};

// The replication state for runtime info, GET_BROKER_HA_STATUS and metrics. A value type.
struct HaStatus {
  bool master = true;
  // Only under a controller: the newest epoch of the log, and whether this master serves slaves in it.
  std::optional<int32_t> epoch;
  bool leads_epoch = false;
  // Of an elected master: see LeaderTerm::LastContact.
  MonoTime in_sync_contact_at{};
  LogOffset log_end;
  LogOffset replicated;             // Enough slaves have everything below. Meaningless on a slave.
  int32_t in_sync_count = 1;        // Brokers that count for SYNC_MASTER, including the master.
  std::vector<HaReplica> replicas;  // Set on a master.
  HaSlaveStatus slave;              // Set on a slave.
};

}  // namespace orbitmq::broker
