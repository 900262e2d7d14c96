// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/persisted_file.h"
#include "broker/replication/ha_service.h"
#include "broker/replication/log_relation.h"
#include "common/base/mutex.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::broker {

// Compares a starting master's log with its slaves' logs before the master leads (decision 0067). A slave may
// still have the log tail that the master lost in a power failure; the master then fetches that tail. A slave
// may also have an entirely different log, for example if the master's disk is new or not mounted. An
// operator must then choose between the logs. Otherwise producers would fill a new log here that hides the
// good one.
//
//   1. Query every slave for its log range.
//   2. Compare with each slave in turn, longest log first.
//   3. At the first slave with common records, fetch its tail if it has more, and lead.
//   4. If no slave has common records and at least one has a non-empty log, wait for an operator.
//
// A master that was just restored from a backup also waits if a slave has a longer log.
//
// A pending operator decision is persisted in <root>/orbitmq/undecided_log, so a master that restarts while
// that slave is unreachable keeps waiting.
//
// The check uses Apache's requests (28 and 26) and the HA protocol, so it also works with Apache slaves. A
// slave that does not respond within kRequestTimeout is ignored.
//
// Threads: everything, including `done`, runs on the RpcClient's loop. One check runs at a time.
class StartupLogCheck final {
 public:
  struct Dependencies {
    Env& env;
    Executor& loop;
    Executor& worker;  // Writes the file.
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    net::RpcClient& rpc;
    store::MessageStore& store;
    HaService& ha;
  };
  enum class Outcome : uint8_t {
    kLead,
    kLeadAfterRecovery,  // The lost log tail was recovered from a slave.
    // An operator must decide, and instructions have been logged; check again later. The outcome stays the
    // same until the decision is made, even if that slave becomes unreachable.
    kWaitForOperator,
  };
  // Reads the file. Blocks.
  explicit StartupLogCheck(Dependencies deps);

  void Check(const std::vector<Endpoint>& slaves, UniqueFunction<void(Outcome)> done);
  // Clears the pending decision, because this broker now leads or is a slave.
  void ClearPendingDecision() { SetPendingDecision(std::nullopt); }

 private:
  struct Round {
    size_t outstanding = 0;
    std::vector<PeerLog> logs;  // Not compared yet; the longest is last.
    std::vector<Endpoint> responded;
    std::optional<PeerLog> diverged;
    UniqueFunction<void(Outcome)> done;
  };
  using RoundPtr = std::shared_ptr<Round>;
  void OnRuntimeInfo(const RoundPtr& round, const Endpoint& slave,
                     const Result<proto::KVTable>& runtime_info);
  void CompareNext(const RoundPtr& round);
  void Compare(const RoundPtr& round, PeerLog log);
  void OnCompared(const RoundPtr& round, const PeerLog& log, const Result<LogRelation>& relation);
  void FetchTail(const RoundPtr& round, const PeerLog& log);
  // Determines the outcome when no slave's log has a record in common with the local log.
  void FinishWithoutMatch(const RoundPtr& round);
  void LogOperatorInstructions(const PeerLog& log);
  void SetPendingDecision(std::optional<PeerLog> log);
  // Wraps a completion from another executor: runs `step` on the loop if this object still exists.
  template <class F>
  auto OnLoop(F step) {
    return lifetime_.GuardOn(deps_.loop, std::move(step));
  }

  static constexpr Duration kRequestTimeout = std::chrono::seconds(2);
  static constexpr Duration kFetchIdleTimeout =
      std::chrono::seconds(30);  // While fetching the tail from a slave.
  Dependencies deps_;
  std::optional<PeerLog> pending_decision_;  // The slave's log that awaits an operator's decision.
  bool restored_ = false;                    // store::StoreFile::kRestored exists.
  Mutex mutex_;
  std::string file_text_ ORBITMQ_GUARDED_BY(mutex_);  // The contents of the file.
  PersistedFile file_;
  int64_t last_discarded_end_ =
      0;  // The value of discardedLogEnd at the last check that required a decision.
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
