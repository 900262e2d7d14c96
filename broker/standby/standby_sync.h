// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/topic_table.h"
#include "broker/replication/ha_service.h"
#include "broker/service/master_services.h"
#include "broker/standby/table_fetch.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::broker {

// Copies a master's tables to its slave: each ReplicatedTable, and the tables of the master services
// (MasterServices::tables). A round runs as soon as a master is known and every kSyncInterval after that.
// Offsets that consumers committed to this slave while the master was down are committed to the master (15)
// before its smaller offsets are accepted, unless the master has reached them by then (14). The request codes
// are those of Apache's SlaveSynchronize, so either side may be an Apache broker.
//
// After startup and after a truncation, a slave whose log does not begin at 0 also requests the end offsets
// of the queues that have no message left in the log (900220). Apache masters do not support that request.
//
// Nothing is copied until the two logs are known to have records in common. Otherwise a master that lost its
// disk would delete topics, groups and offsets from the only remaining copy.
//
// While this slave's log catches up, the tables are ahead of it. This matters for master services: a message
// that the master re-appended may exist only in the master's log (MasterService::SyncFromMaster).
//
// If the master no longer has a topic, this slave deletes the topic's queues, but only up to the offset where
// its log ended when it queried the master. Records below that offset were stored before the master reported
// the topic as deleted, so they cannot belong to a new topic of the same name. A lagging slave may still
// receive more messages of the old topic; a later round deletes them.
//
// An OrbitMQ master also sends its tombstones, which cover re-created topics and what it deleted before it
// had controllers. Each is applied once the local log reaches it, and at the latest before a promotion.
//
// Threads: SetMaster and Stop on the RpcClient's loop. Tables are read and written on `worker`, because
// decoding a large table is slow.
// Invariants:
//   1. One round runs at a time.
//   2. A table that a round failed to fetch is left unchanged.
//   3. Nothing is applied from a broker that is no longer this slave's master.
class StandbySync final {
 public:
  struct Dependencies {
    Env& env;
    Executor& loop;
    Executor& worker;  // May block.
    net::RpcClient& rpc;
    const TableList& tables;
    TopicTable& topics;
    ConsumerOffsets& offsets;
    MasterServices& services;
    store::MessageStore& store;
    const HaService& ha;
  };
  explicit StandbySync(Dependencies deps);

  // The master's "ip:port" for clients; empty = no master.
  void SetMaster(const std::string& address);
  // Copies the tables immediately because the master has changes, but at most once per kSyncIntervalMin,
  // however many new topics arrive in the log.
  void SyncNow();
  void Stop();
  // `listener` is called on the loop after each round, even if the round fetched only some of the tables.
  void OnRound(Task listener) { on_round_ = std::move(listener); }
  // The log generation at the last round that fetched all tables; 0 = no such round yet. Threads: any.
  uint64_t copied_generation() const { return copied_generation_.load(); }

 private:
  // How far this slave's log was known to match the master's when the master was queried.
  struct LogSnapshot {
    bool following = false;    // False: nothing is known.
    int64_t follow_count = 0;  // See HaSlaveStatus.
    LogOffset end;
    uint64_t generation = 0;
    uint64_t master_generation = 0;
  };
  void StartRound();
  void ScheduleRound(MonoTime when);
  CopyStep CopyServiceTable(const ServiceTable& table);
  CopyStep CopyExpiredQueues();
  void EndRound(const Status& status, std::string_view table);
  // Applies and removes those of pending_tombstones_ that the local log has reached.
  void ApplyTombstones();

  // Called on the worker, like the next three methods.
  void OnTopicsCopied(TopicTable::Copy::Pages& pages, SnapshotOutcome outcome);
  // Passes the master's tombstones that this store lacks to the loop.
  void PostMissingTombstones(const proto::TopicConfigAndMappingSerializeWrapper& table);
  void DropDeletedTopics();
  void ForwardOffsets(const std::vector<ConsumerOffsets::OffsetAheadOfMaster>& ahead);
  // An offset that is being committed to the master.
  struct ForwardedCommit {
    Endpoint master;
    proto::UpdateConsumerOffsetRequestHeader header;
    std::optional<int64_t> clamped_to;  // The end of the master's queue, if the local offset is beyond it.
  };
  void CommitAtMaster(const Endpoint& master, const ConsumerOffsets::OffsetAheadOfMaster& ahead);
  void CommitUnlessMasterIsAhead(const std::shared_ptr<const ForwardedCommit>& commit);
  void Commit(const std::shared_ptr<const ForwardedCommit>& commit);
  void EndCommit(const ForwardedCommit& commit, const Status& status);
  static bool IsRejection(const Status& status);
  bool IsCurrentMaster(const Endpoint& master) const { return has_master_ && master == master_; }

  static constexpr Duration kSyncInterval = std::chrono::seconds(5);
  static constexpr Duration kSyncIntervalMin = std::chrono::milliseconds(200);
  static constexpr Duration kTimeout = std::chrono::seconds(10);
  Dependencies deps_;
  // Owned by the loop.
  Endpoint master_;
  bool has_master_ = false;
  uint64_t master_generation_ = 0;  // Counts master changes, including changes back to the same master.
  TableFetch fetch_;
  Timer timer_;
  MonoTime round_started_at_{};  // When the last round began.
  bool in_flight_ = false;       // A round is in progress.
  bool sync_again_ = false;
  bool failing_ = false;
  bool stopped_ = false;
  Task on_round_ = [] {};
  std::atomic<uint64_t> copied_generation_{0};
  store::TombstoneOffsets pending_tombstones_;
  LogSnapshot tombstones_log_snapshot_;  // Of the round that fetched them.
  Timer tombstone_timer_;
  // Owned by the worker.
  Endpoint applying_from_;
  LogSnapshot applying_log_snapshot_;
  std::set<std::string, std::less<>> masters_topics_;  // As of the last copy that was not merged.
  std::string unsupported_topics_;                     // As last logged.
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
