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
#include "broker/metadata/shared_table.h"
#include "common/base/mutex.h"
#include "remoting/protocol/bodies/security/quota_bodies.h"

namespace orbitmq::broker {

// The configured quotas (decision 0137). A quota belongs to a
// name, so it outlives the topic, group or user.
//
// Threads: any; one leaf lock. Only one thread at a time may change the table.
// Format: docs/internals/wire-format/quotas.md "Quota table".
class QuotaTable final : public SharedTable {
 public:
  // Keeps the table and its usage within one frame. PlanUpdate rejects further quotas.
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
  Result<EntryChange> PlanUpdate(const proto::UpdateQuotaRequestHeader& update) const;

  Status Change(const EntryChange& change) override;
  proto::TableEntries Export() const override;
  Status Import(const proto::ClusterTable& table) override;
  void Flush(Completion<Done> done) override;

 private:
  using Entries = std::map<std::pair<std::string, std::string>, proto::QuotaValues>;  // By kind and name.
  std::string Snapshot() const override;
  Result<bool> Install(std::string_view snapshot) override;
  Status ApplyRecord(std::string_view operation, std::string_view body) override;
  Result<bool> Replace(const std::vector<proto::Quota>& quotas, const Source& source);
  Status Put(const proto::Quota& quota);

  Dependencies deps_;
  Entries entries_ ORBITMQ_GUARDED_BY(mutex_);
  bool used_ ORBITMQ_GUARDED_BY(mutex_) = false;  // Earlier contents needed a file.
  PersistedFile file_;
};

}  // namespace orbitmq::broker
