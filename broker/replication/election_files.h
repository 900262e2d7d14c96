// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "broker/config/broker_options.h"
#include "broker/replication/epoch_history.h"
#include "common/base/mutex.h"
#include "common/base/snapshot_cell.h"
#include "common/env/env.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The files that a broker under a controller keeps alongside its log. Two use Apache's formats: the broker id
// that the controller assigned, and the log's epoch history. The confirmed offset is specific to OrbitMQ.
// Format: docs/internals/store-format/replication.md.
//
// Threads: history() and Confirmed from any thread. The other methods block; SaveHistory and
// SaveId must each be called from one thread at a time.
// Invariant: the history is written before the id. An id without a history therefore means that the store was
// lost, and the controller must not treat this broker as the same replica.
class ElectionFiles final {
 public:
  // Returns kInvalidArgument if the store requires enableControllerMode. Modifies nothing.
  static Status CheckMode(Env& env, const BrokerOptions& options);
  // Returns null without enableControllerMode, and kInvalidArgument if the store belongs to another group.
  static Result<std::unique_ptr<ElectionFiles>> Load(Env& env, const BrokerOptions& options);
  ElectionFiles(Env& env, const BrokerOptions& options);

  BrokerId loaded_id() const { return loaded_id_; }  // 0 = no id was stored.
  Status SaveId(BrokerId id);

  std::shared_ptr<const EpochHistory> history() const { return history_.Get(); }
  Status SaveHistory(EpochHistory history);

  // The offset up to which the log is known to be confirmed, including before the last restart.
  LogOffset Confirmed(const store::MessageStore& store) const;
  LogOffset saved_confirmed() const { return {saved_confirmed_.load()}; }
  Status SaveConfirmed(const store::MessageStore& store);
  // Saves the offset only if a truncation has lowered it. Must be called before the log grows again.
  Status LowerConfirmed(const store::MessageStore& store);

 private:
  Status LoadId();
  Status LoadConfirmed();
  Status ForgetId(std::string_view why);

  Env& env_;
  const std::string id_path_;
  const std::string history_path_;
  const std::string confirmed_path_;
  const std::string id_prefix_;  // "cluster#name#"
  BrokerId loaded_id_ = 0;
  SnapshotCell<EpochHistory> history_;
  Mutex saving_confirmed_;
  std::atomic<int64_t> saved_confirmed_{0};
};

}  // namespace orbitmq::broker
