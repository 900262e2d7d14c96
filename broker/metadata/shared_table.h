// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/config/broker_options.h"
#include "broker/metadata/replicated_table.h"
#include "common/base/mutex.h"
#include "remoting/access/table_follower.h"

namespace orbitmq::broker {

// The new state of one of proto::TableEntries.
struct EntryChange {
  std::string name{};   // Empty if there is nothing to change.
  std::string value{};  // Empty deletes the entry.
};

// A replicated table that, with OrbitMQ's controllers, is a copy of the cluster's (decision 0159). Otherwise
// it is local: the replica group changes it by itself.
//
// Threads: any; one leaf lock. Only one thread at a time may change the table.
// Invariant: unless the table is local, a copy of the cluster's is replaced only by a revision that includes
// it. Neither old metadata records nor a master that is behind can bring back an entry.
class SharedTable : public ReplicatedTable, public net::TableCopy {
 public:
  std::string_view name() const { return name_; }
  // The key that encrypts the table, or null.
  const net::ClusterKey* key() const { return key_ ? &*key_ : nullptr; }
  bool local() const { return local_.load(); }
  void SetLocal(bool local) { local_.store(local); }
  // Whether the broker has neither the cluster's table nor its replica group's, and must wait for one.
  bool lacks_copy() const;
  // Whether the contents are from a backup, and the controllers have neither confirmed nor replaced them.
  bool restored() const { return restored_.load() && !local(); }
  void SetRestored(bool restored) { restored_.store(restored); }
  // Restored users may have been deleted since, so they are neither authenticated nor copied to slaves.
  bool withheld() const { return grants_access_ && restored(); }
  bool unusable() const { return withheld() || lacks_copy(); }

  // Changes a local table, and starts to save it. kCorrupt: the value is invalid.
  virtual Status Change(const EntryChange& change) = 0;
  // The encoded table, or an empty string if it is withheld or not newer than `known`.
  std::string SnapshotIfNewerThan(const proto::DataVersion& known) const;

  proto::RevisionHistory history() const final;
  bool joined() const final;

  void SetFollower(bool follower) final;
  bool outdates_previous_master() const final { return true; }
  void BeginEpoch(int64_t epoch) final;
  std::vector<CopyStep> CopyFrom(const CopySource& source) override;
  proto::DataVersion version() const final { return version_.Get(); }
  std::vector<TableChange> TakeChanges() final { return version_.TakeChanges(); }
  Status Apply(std::string_view operation, std::string_view body) final;

 protected:
  // `copy_code` is the request that returns another broker's snapshot.
  SharedTable(Env& env, const BrokerOptions& options, std::string_view name, int32_t copy_code);

  // Where new contents come from.
  struct Source {
    proto::TableOrigin origin;
    std::optional<proto::DataVersion> version{};  // Of a snapshot; nullopt for the controllers.
  };
  // Returns whether the caller must replace its `own_entries` with the `new_entries` of `source`.
  bool Accept(const Source& source, size_t own_entries, size_t new_entries) ORBITMQ_REQUIRES(mutex_);
  bool LacksCopy() const ORBITMQ_REQUIRES(mutex_);

  virtual std::string Snapshot() const = 0;
  // Replaces the table if `snapshot` is newer, and returns whether it was.
  virtual Result<bool> Install(std::string_view snapshot) = 0;
  virtual Status ApplyRecord(std::string_view operation, std::string_view body) = 0;

  TableVersion version_;
  mutable Mutex mutex_;
  proto::TableOrigin origin_ ORBITMQ_GUARDED_BY(mutex_);

 private:
  Logger& log_;
  const std::string_view name_;
  const std::string replica_group_;
  const int32_t copy_code_;
  const std::optional<net::ClusterKey> key_;
  const bool grants_access_;
  std::atomic<bool> local_;
  std::atomic<bool> restored_{false};
};

}  // namespace orbitmq::broker
