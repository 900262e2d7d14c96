// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/env/format_level.h"
#include "common/env/lifetime.h"
#include "common/env/log_throttle.h"
#include "namesrv/controller/controller_options.h"
#include "namesrv/controller/raft_engine.h"
#include "remoting/protocol/bodies/cluster/controller.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::controller {

// A controller's response to a peer's probe (CONTROLLER_HELLO).
struct Hello {
  std::string group{};
  std::string name{};
  std::string peers{};  // In the format of PeersText.
  int64_t id = 0;
  int64_t founder = 0;
  int64_t last_index = 0;  // The last index of its Raft log.
  int32_t format_level = kBaseFormatLevel;
  int32_t format_level_max = kBaseFormatLevel;
  int64_t save_ms = 0;  // How long its last save of the Raft state took, if that was recently.
  ORBITMQ_FIELDS(Hello, ORBITMQ_REQUIRED(group), ORBITMQ_REQUIRED(name), ORBITMQ_REQUIRED(peers),
                 ORBITMQ_REQUIRED(id), ORBITMQ_REQUIRED(founder), ORBITMQ_REQUIRED(last_index),
                 ORBITMQ_OPTIONAL(format_level), ORBITMQ_OPTIONAL(format_level_max),
                 ORBITMQ_OPTIONAL(save_ms))
};

// Forms and maintains one Raft group from the controllers in controllerDLegerPeers. The controllers probe
// each other continuously and compare their options.
//
// The controller whose name sorts first bootstraps the group, once all others have reported that they belong
// to none. The leader then adds the others. A controller that restarts with an empty disk has a new member
// id: the leader removes the old id and adds the new one, each by a majority decision. Until then that
// controller cannot vote.
//
// Threads: Open and the destructor while `executor` is not running this object; everything else on
// `executor`, which may block.
// Invariant: no decision about brokers is made unless a majority of the configured controllers are voters.
// Every decision is therefore stored on such a majority, and no second group is bootstrapped while one of
// those disks exists.
class Consensus final {
 public:
  struct Dependencies {
    Env& env;
    Executor& executor;
    net::RpcClient& rpc;
    std::string group;
    std::string name;
    Peers peers;
    std::string directory;
    FormatLevel& format_level;  // Loaded by Open.
    RaftEngine::StateMachine& machine;
    // Called after anything that may have changed leads() or ready(), and at least every tick.
    Task on_progress;
  };
  explicit Consensus(Dependencies deps);

  // Locks the directory and loads the state. kAlreadyExists: another process has locked the directory.
  // kInvalidArgument: the directory belongs to another controller. Blocks.
  Status Open();
  // `probed` is called once the first probe of every peer has succeeded or failed. It receives
  // kInvalidArgument if this controller has not joined a group yet and a peer's options conflict with its
  // own.
  void Start(Completion<Done> probed);

  Hello hello() const;
  void Receive(RaftMessage message);

  // Whether this controller is the leader and may make decisions about brokers.
  bool leads() const;
  int64_t term() const { return static_cast<int64_t>(engine_->state().term); }
  // Whether this controller leads and no change is in flight.
  bool ready() const { return leads() && engine_->ready() && !on_proposal_done_; }
  // Requires ready(). `done` is called after the state machine has applied the command. kUnknown: this
  // controller lost its leadership, and the next leader may still commit the command.
  void Propose(std::string_view command, Completion<Done> done);

  proto::GetMetaDataResponseHeader Describe() const;
  // Describes each other controller that did not report support for `level` in its last probe.
  std::vector<std::string> PeersWithout(int32_t level) const;

 private:
  struct Peer {
    Endpoint endpoint;
    std::optional<Hello>
        last_hello;        // The last response, if it is consistent with this controller's options.
    std::string conflict;  // Why the last response was inconsistent.
    bool probe_in_flight = false;
    bool probed_once = false;
    MonoTime next_probe_at;
    RaftEngine::Save reported_save;  // Outlasts failed probes, which a slow save causes.
  };
  Status StartEngine(RaftState state);
  void Tick();
  void ProcessEngineState();
  void ReplaceEngine();
  void ProbePeer(const std::string& name);
  void OnProbeResponse(const std::string& name, const Result<Hello>& hello);
  std::string FindConflict(const std::string& name, const Hello& hello) const;
  void FinishFirstProbeRound();
  void BootstrapIfFirst();
  // Makes at most one membership change.
  void ReconcileMembers();
  bool ReconcileMember(const std::string& name, const Hello& hello);
  bool HasMajority() const;
  // The controller with the slowest recent save, and how long that took.
  std::pair<std::string, Duration> SlowestSave() const;
  void AdaptToDisks();
  std::string DescribeProblem() const;

  Dependencies deps_;
  Random random_;
  std::unique_ptr<FileLock> lock_;
  std::unique_ptr<RaftEngine> engine_;
  std::map<std::string, Peer> peers_;  // Excludes this controller.
  Completion<Done> on_first_probes_done_;
  Completion<Done> on_proposal_done_;
  MonoTime next_engine_restart_;  // When to next try to replace a failed engine.
  std::string last_logged_leader_;
  MonoTime healthy_at_;  // When this controller was last healthy.
  LogThrottle problem_throttle_;
  LogThrottle slow_disk_throttle_;
  Timer tick_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::controller
