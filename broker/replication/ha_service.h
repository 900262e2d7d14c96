// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "broker/config/broker_options.h"
#include "broker/replication/epoch_handshake.h"
#include "broker/replication/ha_master.h"
#include "broker/replication/ha_status.h"
#include "broker/replication/log_relation.h"
#include "broker/replication/offset_handshake.h"
#include "common/env/env.h"
#include "common/env/executor.h"
#include "remoting/transport/tls_network.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The TLS policy for connections between a master and its slaves, from the broker's options.
Result<net::TlsPolicy> ReplicationTls(const BrokerOptions& options);

// A broker's replication service. A master serves its log to slaves, a slave follows its master's log, and
// the role may change at run time. This class does not choose the role: either an operator does (StaticRole),
// or a controller does (ElectedRole), which uses a different wire protocol. The store
// (store/api/replicated_log.h) sees only watermarks, appends, truncations and its role.
//
// Threads: Start is called once; the other methods may be called from any thread. The service owns two
// executors: `bk-ha` for the connections and `bk-ha-read` for blocking disk access.
class HaService final {
 public:
  struct Dependencies {
    Env& env;
    const SnapshotCell<BrokerOptions>& options;
    store::MessageStore& store;
    FormatLevel& format_level;
    // Runs ClampProgressToLog. Called on bk-ha.
    UniqueFunction<void(Completion<Done>)> clamp_progress;
    Task on_second_copy;             // See HaMaster::Dependencies. Called on bk-ha.
    net::TlsPolicy tls{};            // For connections between brokers.
    ElectionFiles* files = nullptr;  // Null without a controller.
  };
  explicit HaService(Dependencies deps);
  ~HaService();
  HaService(const HaService&) = delete;
  HaService& operator=(const HaService&) = delete;

  // Starts listening, but rejects slaves until Lead. A slave also starts following. `port` 0 = any free port.
  // A port in use is an error only if the options imply slaves (haListenPort or ExpectsSlaves); otherwise it
  // is logged and the broker cannot have slaves.
  Status Start(const std::string& bind_address, uint16_t port);
  // Starts accepting slaves on a master.
  void Lead();
  // For a master before it leads: compares its log with a slave's. Fails with kTimeout if there is no result
  // within `timeout`. `done` is called on bk-ha.
  void CompareWithPeer(PeerLog peer, Duration timeout, Completion<LogRelation> done);
  // For a master before it leads: fetches the missing tail from a slave whose log extends the local log.
  // Stops if no data arrives for `timeout`, and keeps the records received so far. The store accepts no
  // appends in the meantime. `done` is called on bk-ha.
  void FetchTail(PeerLog peer, Duration timeout, Completion<Done> done);
  // 0 if the service is not listening.
  uint16_t port() const;
  // Sets the address of the master's haListenPort as reported by a NameServer ("host:port"; empty = no
  // master). Ignored on a master.
  void SetMaster(std::string address);
  // `lost` is called on bk-ha whenever the master closes this slave's connection, which may mean that the
  // master is down.
  void OnMasterLost(UniqueFunction<void()> lost);
  // For a slave: checks whether its master is alive; see OffsetHandshake::ProbeMaster. `done` is called on
  // bk-ha.
  void ProbeMaster(Duration timeout, Completion<MasterLiveness> done);
  // Changes the role. Before a demotion the caller must have stopped all appends. The broker waits up to
  // `timeout` for every in-sync slave to have the entire log, then follows the master given to SetMaster. On
  // promotion it stops replicating from the old master. If the store cannot change its role, nothing changes.
  // `done` is called on bk-ha.
  void ChangeRole(store::LogRole role, Duration timeout, Completion<Done> done);
  // Call before the store closes. A slave stops replicating. A master waits up to `timeout` for every in-sync
  // slave to have the entire log. Then `done` is called.
  void BeginStop(Duration timeout, Completion<Done> done);

  // Under a controller, only Follow and Lead start replication; Start and ChangeRole do not.
  void Follow(EpochHandshake::Master master);
  // Persists the start of a new epoch at the end of the log. The store must be the leader. `done` is called
  // on bk-ha-read.
  void BeginEpoch(int32_t epoch, Completion<Done> done);
  void Lead(LeaderTerm::Options term);
  void UpdateInSyncSet(int32_t epoch, proto::SyncStateSet in_sync);
  // Runs `task` on bk-ha, once the earlier calls have taken effect.
  void AfterUpdates(Task task) { loop_->Post(std::move(task)); }
  // See HaMaster. `done` is called on bk-ha.
  void AwaitSlaves(Duration timeout, Completion<Done> done) {
    master_->AwaitSlaves(timeout, std::move(done));
  }
  void SetIsolated(bool isolated) { master_->SetIsolated(isolated); }
  // Stops the replication that Follow or Lead started.
  void StopReplicating();

  HaStatus status() const;
  // Stops the executors; nothing runs afterwards. Call it before the store is destroyed, and destroy this
  // object after the store.
  void Stop();

 private:
  bool leads() const { return role_.load() == store::LogRole::kLeader; }
  void ChangeStoreRole(store::LogRole role, Completion<Done> done);
  void StartReplication();

  Dependencies deps_;
  std::unique_ptr<Network> tls_network_;
  std::unique_ptr<Network> network_;
  std::unique_ptr<Executor> loop_;
  std::unique_ptr<Executor> reader_;
  // Only one of them replicates at a time.
  std::unique_ptr<HaMaster> master_;
  ReplicaSession session_;
  // The session has exactly one of these handshakes.
  std::optional<OffsetHandshake> offset_handshake_;
  std::optional<EpochHandshake> epoch_handshake_;
  std::atomic<store::LogRole> role_;
};

}  // namespace orbitmq::broker
