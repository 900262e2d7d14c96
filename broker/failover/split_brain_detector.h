// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "broker/config/broker_identity.h"
#include "broker/failover/promotion_time.h"
#include "broker/standby/replica_group.h"
#include "broker/standby/role_view.h"
#include "common/base/snapshot_cell.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::broker {

// Another broker that responded as the master of this replica group. A value type.
struct OtherMaster {
  std::string address;
  // nullopt if the broker does not report it; Apache's brokers never do.
  std::optional<int64_t> leads_since_ms{};
  int64_t log_end = 0;
  bool stepped_down = false;      // The other broker stepped down for this one.
  std::string SinceText() const;  // For logs.
  // It has no promotion time, like a new broker that was given this group's name by mistake.
  bool never_led() const { return stepped_down && leads_since_ms == 0; }
  friend bool operator==(const OtherMaster&, const OtherMaster&) = default;
};

// Whether a response comes from a broker with this broker's name and cluster. Apache's brokers report
// neither, so they match if the NameServers list them as the group's master.
bool IsSameReplicaGroup(const proto::HARuntimeInfo& response, const BrokerIdentity& own,
                        bool listed_as_master);
// The other master that a response describes; nullopt if the responder is not a master, or is this broker
// under another address.
std::optional<OtherMaster> OtherMasterIn(const std::string& address, const proto::HARuntimeInfo& response,
                                         const BrokerIdentity& own);
// Whether this broker, master since `since_ms` (0 = unset), must step down for `other`. The later promotion
// time wins, and the greater address breaks a tie. A master that does not report one always wins, because it
// never steps down.
bool MustStepDownFor(const OtherMaster& other, int64_t since_ms, const BrokerIdentity& own);

// Detects split brain: finds other masters of the replica group while this broker leads. A NameServer stores
// only one master address per group, the one that registered last. Before each registration, this broker
// therefore fetches that address and probes the broker there. It also probes the broker that last responded
// as master, which may be its own former master.
//
// Each probe announces the sender's address and promotion time, so that a master that no NameServer lists
// also runs the check. Any peer can send an announcement, so its only effect is a probe in return.
//
// Threads: `other_master` and OnAnnouncement from any thread; everything else, including completions, on the
// RpcClient's loop.
class SplitBrainDetector final {
 public:
  struct Dependencies {
    Env& env;
    Executor& loop;
    const BrokerIdentity& identity;
    net::RpcClient& rpc;
    ReplicaGroup& replicas;
    const RoleView& role_view;
    PromotionTime& promotion_time;
  };
  explicit SplitBrainDetector(Dependencies deps) : deps_(deps) {}

  // `superseded` is called with the master for which this broker must step down. Set it before the first
  // CheckBeforeRegistration.
  void OnSuperseded(UniqueFunction<void(const OtherMaster&)> superseded) {
    on_superseded_ = std::move(superseded);
  }

  // Called before this broker registers with a NameServer. Completes with OK if it may register.
  // kFailedPrecondition means that it has stepped down; if the NameServer still lists it as master, it is
  // unregistered there. Any other error means that the NameServer did not respond. Waits for the other
  // master's response, unless the previous probe of that master failed. A slave may always register; it only
  // fetches its master's promotion time.
  void CheckBeforeRegistration(const Endpoint& nameserver, Completion<Done> done);
  struct ProbeTarget {
    std::string address;
    bool listed_as_master = false;  // NameServers list the address as the master of this replica group.
    bool announce = true;           // Include this broker's address and promotion time.
  };
  // Probes the broker at an address. kNotFound: that broker belongs to another replica group, or is an Apache
  // broker that is not listed.
  void Probe(const ProbeTarget& target, Completion<proto::HARuntimeInfo> done);
  // Records another master of this group, or one that stepped down for this broker. Logs it once.
  void RecordOtherMaster(const OtherMaster& other);
  // Forgets the other master, because this broker is now the only master or is a slave.
  void ClearOtherMaster();

  // Another broker has announced that it leads. Probes that broker to verify the announcement.
  void OnAnnouncement(const std::string& address, int64_t since_ms);
  // The most recently found other master, or nullopt. Both masters may still be serving, or one of them may
  // have stepped down.
  std::shared_ptr<const std::optional<OtherMaster>> other_master() const { return other_master_.Get(); }

 private:
  void OnMemberGroup(const Endpoint& nameserver, const proto::BrokerMemberGroup& group,
                     Completion<Done> done);
  void Unregister(const Endpoint& nameserver);
  // Probes in the background, unless a probe of that address is in flight.
  void ProbeInBackground(const ProbeTarget& target);
  // Validates a response. Returns kNotFound if it comes from a broker of another replica group.
  Result<proto::HARuntimeInfo> ValidateResponse(const ProbeTarget& target,
                                                Result<proto::HARuntimeInfo> response);
  void OnProbeResult(const std::string& address, const Result<proto::HARuntimeInfo>& response);
  void ClearSuspectedMaster(const std::string& address);
  // Called when a NameServer reports no other master. An unresponsive NameServer may know of one, so it does
  // not count.
  void OnNoOtherMaster();
  bool leads() const { return deps_.role_view.state() == RoleView::State::kMaster; }

  static constexpr Duration kRequestTimeout = std::chrono::seconds(2);
  // A restarted master refreshes its promotion time after it has been the only master for this long. A broker
  // that was promoted during the downtime would have appeared by then. If one appeared later with a newer
  // promotion time, this broker would have to step down and lose every message that it had stored since.
  static constexpr Duration kSoleMasterTimeBeforeRefresh = std::chrono::seconds(30);
  // At most this many announcements per kAnnouncementWindow trigger a probe, because each probe may leave a
  // connection open for several minutes. Also the limit on background probes in flight.
  static constexpr size_t kProbesMax = 8;
  static constexpr Duration kAnnouncementWindow = std::chrono::seconds(10);
  Dependencies deps_;
  UniqueFunction<void(const OtherMaster&)> on_superseded_;
  std::set<std::string> probes_in_flight_;  // Addresses with a background probe in flight.
  size_t announcement_count_ = 0;           // Since announcement_window_start_.
  MonoTime announcement_window_start_{};
  std::string unresponsive_address_;  // The last listed address that did not respond.
  std::string suspected_master_;  // The last broker that responded as master and has not since reported being
                                  // a slave.
  // No queried NameServer has reported another master since this time.
  std::optional<MonoTime> sole_master_since_;
  SnapshotCell<std::optional<OtherMaster>> other_master_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
