// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/config/broker_options.h"
#include "broker/metadata/persisted_file.h"
#include "broker/metadata/replicated_table.h"
#include "common/base/mutex.h"
#include "remoting/protocol/bodies/security/quota_bodies.h"

namespace orbitmq::broker {

// The configured quotas (decision 0137). A quota belongs to a
// name, so it outlives the topic, group or user.
//
// Threads: any; one leaf lock. Only one thread at a time may change the table.
// Format: docs/internals/wire-format/quotas.md "Quota table".
class QuotaTable final : public ReplicatedTable {
 public:
  // Keeps the table and its usage within one frame. Update rejects further quotas.
  static constexpr size_t kQuotasMax = 5000;

  struct Dependencies {
    Env& env;
    Executor& disk;
    const SnapshotCell<BrokerOptions>& options;
    std::string path;
    // Called with each quota that is loaded or changed. The limits of a deleted quota are all 0.
    UniqueFunction<void(const proto::Quota&)> on_change;
  };
  // Fails if the file is corrupt. Blocks.
  static Result<std::unique_ptr<QuotaTable>> Load(Dependencies deps);
  explicit QuotaTable(Dependencies deps);

  // Errors: those of proto::CheckQuota; kResourceExhausted if the table is full.
  Status Update(const proto::UpdateQuotaRequestHeader& update);

  // The encoded table, or an empty string unless it is newer than `known`.
  std::string SnapshotIfNewerThan(const proto::DataVersion& known) const;

  void SetFollower(bool follower) override;
  void BeginEpoch(int64_t epoch) override;
  void Flush(Completion<Done> done) override;
  std::vector<CopyStep> CopyFrom(const CopySource& source) override;
  proto::DataVersion version() const override { return version_.Get(); }
  std::vector<TableChange> TakeChanges() override { return version_.TakeChanges(); }
  Status Apply(std::string_view operation, std::string_view body) override;

 private:
  using Entries = std::map<std::pair<std::string, std::string>, proto::QuotaValues>;  // By kind and name.
  std::string Snapshot() const;
  // Replaces the table if `snapshot` is newer, and returns whether it was.
  Result<bool> Install(std::string_view snapshot);
  Status Put(const proto::Quota& quota);

  Dependencies deps_;
  TableVersion version_{deps_.env.clock(), *deps_.options.Get(), TableVersion::Counter::kWallClock};
  mutable Mutex mutex_;
  Entries entries_ ORBITMQ_GUARDED_BY(mutex_);
  bool used_ ORBITMQ_GUARDED_BY(mutex_) = false;  // The table has held a quota, or has a file.
  PersistedFile file_;
};

}  // namespace orbitmq::broker
