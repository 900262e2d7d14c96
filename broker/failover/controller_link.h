// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/replication/election_files.h"
#include "common/env/coalesced_task.h"
#include "common/env/format_level.h"
#include "common/env/lifetime.h"
#include "common/env/log_throttle.h"
#include "remoting/protocol/bodies/cluster/controller.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::broker {

// The controllers' current decisions about this broker's replica group. A value type.
struct ControllerView {
  BrokerId own_id = 0;  // 0 = not assigned yet.
  BrokerId master = 0;  // 0 = no master.
  std::string master_address;
  int32_t epoch = 0;
  proto::SyncStateSet in_sync;
  bool hand_over = false;  // The master must step down.
  // The last epoch that began with an unclean election. Apache's controllers do not report it.
  int32_t unclean_epoch = 0;
  // Two replicas have been in sync. Apache's controllers do not record that, so with them it means that two
  // are in sync now.
  bool needs_two_copies = false;
  bool apache_controllers = false;
  BrokerId slow_replica = 0;  // Its disk is much slower than its peers'; 0 = none.
  LogOffset master_log_begin{};
  LogOffset master_archived_end{};
  friend bool operator==(const ControllerView&, const ControllerView&) = default;
};

// Whether an epoch began between two consecutive views while this broker may have been outside the in-sync
// set. Apache's controllers advance the set's epoch by one with each change and each election.
bool MayHaveBeenOutOfSync(const ControllerView& before, const ControllerView& after);

// The state that a broker reports to the controllers in each heartbeat. A value type.
struct HeartbeatState {
  int32_t epoch = 0;  // The epoch at the end of the log.
  LogOffset log_end;
  LogOffset confirmed;
  proto::BrokerStatusHeader details;
};

// A broker's connections to the controllers, which may be OrbitMQ's or Apache's. The link obtains a broker
// id, registers, sends heartbeats to every controller, and polls every controller for the current master;
// only their leader responds successfully. OrbitMQ controllers also report peers that controllerAddr omits,
// because any of them may become the leader.
//
// Threads: runs on a dedicated executor, `bk-vote`, so that a busy broker is not declared dead. All methods
// may be called from any thread. The callbacks and completions are called on that executor.
// Invariant: each view is at least as new as the previous one.
class ControllerLink final {
 public:
  struct Dependencies {
    Env& env;
    Executor& disk;
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    ElectionFiles& files;
    FormatLevel& format_level;
    std::shared_ptr<net::TlsContext> tls;
    std::function<HeartbeatState()> state;
    std::function<void(const ControllerView&)> on_view;
    std::function<void(const Endpoint&)> on_leader;
  };
  explicit ControllerLink(Dependencies deps);
  ~ControllerLink() { StopExecutor(); }

  void Start();
  // Closes the connections permanently. If this broker is the master, the controllers then elect another.
  void Disconnect();
  // Stops the executor and waits for it.
  void StopExecutor() { loop_->Stop(); }
  void HeartbeatNow() { heartbeat_now_.Signal(); }
  void PollNow() { poll_now_.Signal(); }
  // When a leader last responded; MonoTime{} if none has.
  MonoTime leader_seen_at() const { return leader_seen_at_.load(); }

  // Proposes a new in-sync set. Fails with kFailedPrecondition and no wire code if the controllers have no
  // leader; nothing was sent in that case.
  void Propose(int32_t epoch, proto::SyncStateSet proposed, Completion<proto::SyncStateSet> done);

 private:
  struct Controller {
    Endpoint endpoint;
    bool poll_in_flight = false;
    bool poll_again = false;
    Status last_poll_status;  // The result of the last poll.
    std::string name;         // Self-reported; empty while the controller does not respond.
    std::string peers;
  };
  enum class Stage : uint8_t { kNeedsId, kNeedsRegistration, kRegistered };

  void Tick();
  void SendHeartbeats();
  void PollControllers();
  void DiscoverControllers();
  void AddUnlistedControllers(const std::string& peers);
  void PollController(size_t index);
  void OnPollResponse(size_t index, const Result<proto::Command>& reply);
  void UpdateView(const proto::Command& reply);
  void FollowFormatLevel(int32_t level);
  void WarnThrottled(std::string_view what, const Status& why);
  // Sends a request to the leader, unless one is in flight. `then` receives a successful reply or an error.
  template <class F>
  void CallLeader(proto::Command request, F then);
  void AdvanceRegistration();
  void RequestId(BrokerId id);
  void Register();
  void RequestApacheElection(const HeartbeatState& state);
  bool SuppressesHeartbeats(const HeartbeatState& state) const;

  Dependencies deps_;
  std::unique_ptr<Executor> loop_;
  std::unique_ptr<net::RpcClient> rpc_;
  std::vector<Controller> controllers_;
  std::optional<size_t> leader_;
  bool apache_controllers_ = false;  // The controllers are Apache's.
  Stage stage_;
  BrokerId id_;
  bool request_previous_id_ = true;  // If the controllers do not know id_, request that id first.
  const std::string check_code_nonce_;
  std::optional<MonoTime> id_in_use_since_;
  bool leader_call_in_flight_ = false;
  bool running_ = false;
  bool saving_level_ = false;
  bool was_forgotten_ = false;  // The controllers have lost this process's registration.
  ControllerView view_;
  MonoTime started_at_;
  MonoTime next_heartbeat_;
  MonoTime next_poll_;
  MonoTime next_leader_call_;
  MonoTime next_discovery_;
  std::atomic<MonoTime> leader_seen_at_{};
  LogThrottle warning_throttle_;
  Timer tick_;
  Lifetime lifetime_;
  CoalescedTask heartbeat_now_;
  CoalescedTask poll_now_;
};

}  // namespace orbitmq::broker
