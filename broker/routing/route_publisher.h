// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/topic_table.h"
#include "common/env/coalesced_task.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"
#include "remoting/protocol/headers/namesrv.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::broker {

// The addresses of the replica group's master, as a NameServer reports them to a slave.
struct MasterAddresses {
  std::string remoting;  // "ip:port" of its listenPort, for metadata requests.
  std::string ha;        // "ip:port" of its haListenPort, for log replication.
};

// Registers this broker and its topics with every NameServer: at startup, periodically, immediately after a
// change, and shortly after a disconnect, because a restarted NameServer has lost its state. Unregisters the
// broker on shutdown.
//
// Threads: Start, Publish, Unregister and the destructor on the given loop (or after it has stopped);
// RegisterSoon and TopicsChanged from any thread. Invariants: (1) at most one registration per NameServer is
// in flight; a change during that time triggers another one afterwards, so the latest topic table wins; (2)
// the topic table is read when the request is built, never earlier; (3) nothing is registered before Start.
//
// If the topics do not fit into one frame, they are sent sequentially in parts. Apache's NameServers treat
// each part as a set of changed topics, and process it only if its version differs from that of the previous
// request. Each part of a new table therefore gets a distinct version, and the last part carries the table's
// real version. After a master has sent a multi-part table, it does not resend it periodically, but queries
// whether the NameServer still has it (322).
class RoutePublisher final {
 public:
  struct Dependencies {
    Env& env;
    Executor& loop;  // The RpcClient's executor.
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    const TopicTable& topics;
    net::RpcClient& rpc;
    std::vector<Endpoint> nameservers;
    // Reports the master's addresses to a slave. Called on `loop` for every registration response; both
    // addresses are empty while no master is registered.
    UniqueFunction<void(const MasterAddresses&)> on_master{};
    // Called before each registration to check whether it is allowed. kFailedPrecondition means that clients
    // must not discover this broker right now; any other error counts as a failed registration. Called on
    // `loop`, and must complete there.
    UniqueFunction<void(const Endpoint& nameserver, Completion<Done> allowed)> may_register{};
  };
  explicit RoutePublisher(Dependencies deps);

  // Calls `first` once the first registration has succeeded or failed on every NameServer.
  void Start(Completion<Done> first);
  void RegisterSoon() { step_task_.Signal(); }
  // Like RegisterSoon, but a large table is registered at most about every 50 ms per thousand topics, because
  // each registration carries all of them.
  void TopicsChanged() { topics_changed_task_.Signal(); }
  // Registers again, or starts registering if Start has not been called. Calls `done` on the loop once the
  // registration has succeeded or failed on every NameServer.
  void Publish(Completion<Done> done);
  // Replaces the NameServers; the list must not be empty. A former one drops the broker when its connection
  // is closed. That happens only after a new one has accepted a registration, because it may be the same
  // NameServer under another address. Threads: the loop.
  void SetNameservers(std::vector<Endpoint> nameservers);
  // Whether the last registration with this NameServer succeeded. Threads: the loop.
  bool IsRegisteredWith(const Endpoint& nameserver) const;
  // Stops registering and unregisters the broker. Calls `done` once every NameServer has responded or
  // `timeout` has elapsed.
  void Unregister(Duration timeout, Completion<Done> done);
  // Whether a NameServer has accepted a registration, or none is configured. Threads: the loop.
  bool registered() const { return targets_.empty() || std::ranges::any_of(targets_, &Target::registered); }

 private:
  // One round of registrations with all NameServers. Completes with the last response.
  struct Round {
    size_t responses_left = 0;
    Completion<Done> done;
  };
  struct Target {
    Endpoint endpoint;
    // Armed while a retry is scheduled ahead of the next period. The backoff grows with each failure.
    Timer retry;
    bool retry_scheduled = false;
    Duration retry_backoff{0};
    bool removed = false;  // Callbacks hold indexes, so the element stays until it is reused.
    bool in_flight = false;
    bool register_again = false;
    bool registered = false;
    bool last_attempt_failed = false;
    bool name_in_use = false;  // The NameServer has reported this, and has accepted no registration since.
    // The version of the topic table that was last sent completely on this connection.
    std::optional<proto::DataVersion> sent_version{};
    bool sent_in_parts = false;
    std::string sent_address{};                          // This broker's address in the last registration.
    std::vector<std::shared_ptr<Round>> next_rounds;     // Rounds waiting for the next registration.
    std::vector<std::shared_ptr<Round>> current_rounds;  // Rounds waiting for the registration in flight.
  };
  void AddTarget(const Endpoint& endpoint);
  void RemoveUnlistedTargets();
  void RemoveTargetIfUnlisted(size_t index);
  static void EndRounds(const std::vector<std::shared_ptr<Round>>& rounds);
  bool AddRound(Completion<Done> done);
  void RegisterAll();
  Progress RegisterChangedTopics();
  void Register(size_t index);
  void OnRegistrationCheck(size_t index, const Result<Done>& allowed);
  // One registration: a single request, or several if the topics do not fit into one frame.
  struct Registration {
    proto::RegisterBrokerRequestHeader header;
    proto::DataVersion version;
    bool version_already_sent = false;  // The NameServer has this version.
    std::vector<std::map<std::string, proto::TopicConfig>> parts;
    size_t next = 0;
  };
  void Send(size_t index);
  std::string OwnAddress() const;
  void ReplaceAddress(size_t index);
  void QueryVersion(size_t index);
  static proto::Command NextRequest(Registration& registration);
  void SendNext(size_t index, const std::shared_ptr<Registration>& registration);
  void OnRegistrationResponse(size_t index, Result<proto::Command> reply);
  void RegistrationEnded(size_t index);
  void ReportMasterAddresses(const proto::Command& reply);
  void RetrySoon(size_t index);
  void ConnectionClosed(const Endpoint& endpoint);
  Registration MakeRegistration(const Target& target) const;
  void Tick();
  void Heartbeat();

  Dependencies deps_;
  const int64_t running_since_ms_;  // Distinguishes this process from earlier ones.
  std::vector<Target> targets_;
  bool started_ = false;
  bool unregistering_ = false;
  Timer tick_;
  Timer heartbeat_;
  CoalescedTask step_task_;
  MonoTime next_topic_registration_{};
  Timer topic_registration_;
  CoalescedTask topics_changed_task_;
  Lifetime list_lifetime_;  // Renewed by SetNameservers.
  // Cancels the callbacks of calls that outlive this object.
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
