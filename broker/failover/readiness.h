// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "broker/failover/elected_role.h"
#include "broker/failover/replica_context.h"

namespace orbitmq::broker {

// Decides whether the broker is ready, for /readyz.
//
// A broker becomes ready when it has joined the cluster: it has a role, is registered, and as a slave has
// caught up. It stays ready when a NameServer, a controller or its master fails. Such a failure affects every
// replica, and they can still serve clients. It is not ready while it is isolated, or while it is a slave
// that stays out of sync although its group has a master: a disruption budget must not count on it (decision
// 0166).
//
// Threads: the loop. Destroy it after the loop has stopped.
class Readiness final {
 public:
  // `elected` is null without controllers.
  Readiness(ReplicaContext& context, const ElectedRole* elected) : context_(context), elected_(elected) {}

  // Starts the periodic checks, which make the result independent of when probes arrive.
  void Poll();
  // Returns a string literal, which is empty if the broker is ready.
  std::string_view WhyNotReady();

 private:
  std::string_view WhyNotJoined() const;
  std::string_view WhyNotInSync() const;
  void QueryMasterLogEnd();
  void ReviewReplication(MonoTime now);
  void QueryMasterStatus();

  // What a slave that has joined knows about one term of its master.
  struct MasterWatch {
    std::string address{};
    int32_t epoch = 0;
    bool denies_role = false;  // It last responded that it is not the master, as it does during a promotion.
    std::array<LogOffset, 2> log_ends{};  // From its last two responses, the older one first.
    std::optional<MonoTime> behind_since{};
  };

  ReplicaContext& context_;
  const ElectedRole* const elected_;
  bool joined_ = false;
  // The offset that a slave without controllers must reach. Its replication protocol does not carry it.
  std::optional<LogOffset> master_log_end_;
  bool query_in_flight_ = false;
  MasterWatch master_;
  MonoTime master_seen_at_;  // When a master or the controllers last showed that the group has a master.
  std::string_view out_of_sync_reason_;
  Timer poll_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
