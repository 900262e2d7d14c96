// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "common/base/clock.h"
#include "namesrv/controller/group_records.h"
#include "remoting/protocol/bodies/cluster/controller.h"
#include "remoting/protocol/headers/namesrv.h"

namespace orbitmq::controller {

// A broker's state according to its last heartbeat. A value type.
struct BrokerHeartbeat {
  Duration timeout{};   // The heartbeat timeout that the broker requested.
  Duration idle_for{};  // The time since that heartbeat.
  Duration
      in_contact_for{};  // How long this controller has been receiving the broker's heartbeats without a gap.
  std::optional<Duration> disconnected_for{};  // The time since that heartbeat's connection closed.
  int32_t epoch = 0;                           // The epoch at the end of the broker's log.
  int64_t log_end = 0;
  int32_t priority = INT32_MAX;  // A smaller value is preferred.
  proto::BrokerStatusHeader state{};

  bool alive() const { return !disconnected_for && idle_for < timeout; }
  bool is_orbitmq() const { return state.resigned_epoch.has_value(); }
  bool ResignedFrom(int32_t led) const { return state.resigned_epoch.value_or(0) >= led; }
  // The newest epoch that the broker has written in or resigned from.
  int32_t known_epoch() const { return std::max(epoch, state.resigned_epoch.value_or(0)); }
};
// The brokers of one group that have ever sent a heartbeat, by id.
using GroupHeartbeats = std::map<BrokerId, BrokerHeartbeat>;

// Tracks broker heartbeats. They are not replicated; every controller receives them directly, so that a new
// leader can act immediately.
//
// Threads: the controller's executor.
// Invariant: time in which the controller itself was not running, because it was paused or blocked on its
// disk, does not count towards any broker's timeout.
class Heartbeats final {
 public:
  explicit Heartbeats(const GroupRecords& records) : records_(records) {}

  // Call before the other methods, and at least every RaftEngine::kTickEvery.
  void Advance(MonoTime now);
  // Ignores brokers that are not registered under that id and address, so unknown peers cannot fill the
  // table.
  void Record(const proto::BrokerHeartbeatRequestHeader& header, proto::BrokerStatusHeader state,
              uint64_t connection);
  void Closed(uint64_t connection);
  // Discards the previous heartbeats of a broker that has restarted.
  void Forget(const std::string& name, BrokerId id) { entries_.erase({name, id}); }
  void ForgetUnregistered();

  GroupHeartbeats Of(const GroupRecord& group) const;

 private:
  struct Entry {
    BrokerHeartbeat heartbeat;
    std::string address;
    uint64_t connection = 0;
    Duration last_heartbeat_at{};  // These times are values of run_time_.
    Duration in_contact_since{};
    std::optional<Duration> closed_at;
  };
  bool IsRegistered(const std::string& name, BrokerId id, const std::string& address) const;

  const GroupRecords& records_;
  std::map<std::pair<std::string, BrokerId>, Entry> entries_;
  Duration run_time_{0};
  MonoTime advanced_at_;
};

}  // namespace orbitmq::controller
