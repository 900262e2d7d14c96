// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/config/broker_options.h"
#include "broker/metadata/persisted_file.h"
#include "broker/metadata/replicated_table.h"
#include "common/base/mutex.h"
#include "common/env/coalesced_task.h"
#include "common/env/format_level.h"

namespace orbitmq::broker {

// The run-time changes of proto::kRetentionOptions, which belong to the replica group and override each
// replica's configuration (decision 0153). A replica that was restarted with an edited value that retains
// more passes it to the group when it becomes master, unless the group's value has changed in the meantime.
//
// Threads: the worker, except for the methods that ReplicatedTable allows on any thread.
// Invariant: the options never take a value that a later record of the same replay replaces, because a
// short retention deletes messages even if it lasts only a moment.
// Format: docs/internals/store-format/replication.md "Retention table".
class RetentionTable final : public ReplicatedTable {
 public:
  using Values = std::map<std::string, std::string>;  // By option name.
  struct Dependencies {
    Env& env;
    Executor& disk;
    Executor& worker;  // The only executor that changes `options`.
    SnapshotCell<BrokerOptions>& options;
    const FormatLevel& format_level;
    store::MessageStore& store;
    std::string path;
  };
  // Puts the saved values into effect. Call it before the store may delete segments. Fails if the file is
  // corrupt. Blocks.
  static Result<std::unique_ptr<RetentionTable>> Load(Dependencies deps);
  explicit RetentionTable(Dependencies deps);

  // Whether a change of this option goes to the table instead of the configuration file.
  bool Covers(std::string_view key) const;
  // Whether the entries only withdraw values of the group, which an empty value does.
  bool OnlyWithdraw(std::span<const ConfigEntry> entries) const;
  // Takes effect immediately, also on a full disk. The table must cover the entries, and they must be valid
  // or empty. After a withdrawal, each replica goes by its own configuration again.
  // On a slave, the change lasts until it next copies its master's table.
  void Change(std::span<const ConfigEntry> entries);
  // Brings the options up to date with the records that were applied. This soon happens by itself.
  void TakeEffect();
  // What this replica was configured with, for each option that the table overrides.
  Values Overridden() const;
  std::string Snapshot() const;
  bool follower() const { return version_.follower(); }

  void SetFollower(bool follower) override;
  bool outdates_previous_master() const override { return true; }
  void BeginEpoch(int64_t epoch) override;
  void Flush(Completion<Done> done) override;
  std::vector<CopyStep> CopyFrom(const CopySource& source) override;
  proto::DataVersion version() const override { return version_.Get(); }
  std::vector<TableChange> TakeChanges() override { return version_.TakeChanges(); }
  Status Apply(std::string_view operation, std::string_view body) override;

 private:
  Status Read(std::string_view file);
  // Returns whether the values have changed.
  Result<bool> Install(CopySource::Kind source, std::string_view snapshot);
  bool Replace(Values values);
  Values values() const;
  // Makes the group's value of `key` the later decision than this replica's configuration.
  void SupersedeEdit(const std::string& key);
  void AdoptEdits();

  Dependencies deps_;
  TableVersion version_;
  const Values at_startup_;  // All four options, without the table.
  Values own_;               // The same with later local changes, as of when the table overrode each.
  std::set<std::string> own_omitted_;  // The keys of `own_` that are not written.
  Values in_effect_;
  mutable Mutex mutex_;
  Values values_ ORBITMQ_GUARDED_BY(mutex_);
  // The configured value that each of `values_` has superseded. Another value at startup is an edit.
  Values superseded_ ORBITMQ_GUARDED_BY(mutex_);
  bool used_ ORBITMQ_GUARDED_BY(mutex_) = false;  // Otherwise the store needs no file.
  PersistedFile file_;
  CoalescedTask effect_task_;
};

// Whether some retention option of `after` keeps messages that `before` would delete.
bool RetainsMore(const BrokerOptions& after, const BrokerOptions& before);

}  // namespace orbitmq::broker
