// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/snapshot_cell.h"
#include "common/metrics/exposition.h"
#include "namesrv/controller/consensus.h"
#include "namesrv/controller/group_rules.h"
#include "namesrv/controller/level_guard.h"
#include "namesrv/controller/slow_disk_detector.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::controller {

// Monitors the replica groups and serves requests about them. On the controller leader, it turns the
// decisions of group_rules.h into Raft commands and notifies the brokers once they are committed.
//
// Threads: the controller's executor.
// Invariants:
//   1. Each decision is based on a state that includes all earlier decisions.
//   2. No decision is announced before a majority has stored it.
//   3. Elections take priority over requests.
class Supervisor final {
 public:
  struct Dependencies {
    Env& env;
    net::RpcClient& rpc;
    const SnapshotCell<ControllerOptions>& options;
    const GroupRecords& records;
    Consensus& consensus;
    FormatLevel& format_level;
  };
  explicit Supervisor(Dependencies deps)
      : deps_(deps),
        heartbeats_(deps_.records),
        levels_({deps.env, deps.options, deps.records, heartbeats_, deps.consensus, deps.format_level}) {}

  // Must be called whenever the consensus has made progress.
  void Work();
  void PeerClosed(uint64_t connection);
  LevelGuard& levels() { return levels_; }

  void Heartbeat(net::ServerRequest request);
  void NextId(net::ServerRequest request);
  void ApplyId(net::ServerRequest request);
  void RegisterBroker(net::ServerRequest request);
  void ReplicaInfo(net::ServerRequest request);
  void SyncStateData(net::ServerRequest request);
  void AlterSet(net::ServerRequest request);
  void ElectMaster(net::ServerRequest request);
  void CleanBrokers(net::ServerRequest request);
  // The other controllers take the level from the next Raft message. The brokers are told to poll for it.
  void RaiseFormatLevel(net::ServerRequest request);

  // Whether the group's master is Apache's, or lacks the cluster key that the table needs.
  bool MasterLacksTable(const std::string& name, std::string_view table) const;
  void AddMetrics(Exposition& scrape) const;

 private:
  // A request that changes a group. `decide` receives null for an unknown group.
  struct Change {
    net::ServerRequest request;
    std::string name;
    UniqueFunction<Result<GroupRecord>(const GroupState* group)> decide;
    UniqueFunction<net::Response(const GroupRecord& decided)> reply;
  };
  // A master that was asked to step down.
  struct Handover {
    int32_t epoch = 0;
    BrokerId successor = kNoBroker;
    MonoTime until;  // After this deadline the master is replaced regardless.
    std::string reason;
  };
  // Consecutive handovers for one reason, none of which has helped.
  struct HandoverSeries {
    std::string reason;
    int count = 0;
    int32_t epoch = 0;  // The last epoch whose handover was counted.
    MonoTime next_allowed{};
    MonoTime last_wanted{};  // When the master was last unfit for that reason.
  };
  // An election request that waits until its group has a master, optionally a designated one.
  struct ElectionRequest {
    net::ServerRequest request;
    std::string name;
    BrokerId designated = kNoBroker;
    MonoTime until;
  };
  // If this controller is not the leader, rejects the request and returns false.
  bool CheckLeaderOrReject(net::ServerRequest& request);
  template <class F>
  auto WithGroupState(const GroupRecord& record, F use) const {
    const GroupHeartbeats heartbeats = heartbeats_.Of(record);
    return use(GroupState{record, heartbeats, deps_.options.Get()->elect_unclean_master});
  }
  void EnqueueChange(Change change);
  void StepDown();
  bool RunElections();
  Election DecideNextStep(const GroupState& group);
  // Counts the handover if it is allowed now.
  bool AllowsHandover(const GroupRecord& record, const std::string& reason);
  void BeginHandover(const GroupRecord& record, BrokerId successor, std::string reason);
  void OnElected(const GroupRecord& before, const GroupRecord& now, const std::string& reason);
  void ProposeChange(Change change);
  void CompleteElectionRequests();
  std::optional<net::Response> TryComplete(const ElectionRequest& pending, bool timed_out) const;
  void Notify(const GroupRecord& record, BrokerId id);
  void NotifyAll();

  Dependencies deps_;
  Heartbeats heartbeats_;
  LevelGuard levels_;
  std::deque<Change> changes_;
  std::map<std::string, Handover> handovers_;              // By group.
  std::map<std::string, HandoverSeries> handover_series_;  // By group.
  std::map<std::string, SlowDiskDetector> slow_disks_;     // By group.
  std::vector<ElectionRequest> election_requests_;
  struct DelayedNotification {
    std::string name;
    BrokerId id = kNoBroker;
    MonoTime at;
  };
  std::deque<DelayedNotification> delayed_notifications_;
  std::map<std::string, std::string> masterless_reasons_;  // The last logged reason, by group.
  MonoTime next_scan_;
  int64_t election_count_ = 0;
  std::map<std::string, int64_t> failover_counts_;  // Unplanned elections, by group.
};

}  // namespace orbitmq::controller
