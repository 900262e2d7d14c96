// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <functional>
#include <memory>

#include "broker/config/broker_options.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/quota_table.h"
#include "broker/metadata/retention_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/metadata/user_table.h"
#include "broker/quota/quota_ledger.h"
#include "broker/replication/boot_file.h"
#include "broker/service/master_services.h"
#include "common/base/completion.h"
#include "common/env/env.h"
#include "common/env/format_level.h"
#include "common/limits/limit_registry.h"

namespace orbitmq::broker {

// The broker's metadata tables, persisted as files under config/. Load lists them.
//
// Threads: see the individual tables. Only Load modifies the pointers.
struct BrokerTables final {
  struct Dependencies {
    Env& env;
    Executor& disk;  // Writes the files.
    Executor& worker;
    SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    const ClientTable& clients;
    BrokerStats& stats;
    LimitRegistry& limits;
    ReadPool& read_pool;
    store::MessageStore& store;
    LogOffset confirmed;  // Under a controller, the log had reached this offset.
  };
  // Checks that the broker can serve the data directory, and creates config/ in a new one. Call it before
  // opening the store: the store creates the first segment, and a log without config/ means that the tables
  // were lost. Errors: kNotFound in that case, kNotSupported if Apache's broker used features there that
  // OrbitMQ lacks, or the file system's error. Blocks.
  static Status PrepareDataDirectory(FileSystem& files, const BrokerOptions& options);

  // Loads all tables. An error names the file that cannot be read. Blocks.
  Status Load(const Dependencies& deps);
  // Writes all tables. Errors are combined into one status.
  void Save(Completion<Done> done);

  std::shared_ptr<FormatLevel> format_level{};  // Set it before Load, which loads it.
  std::unique_ptr<BootFile> boot{};

  std::unique_ptr<TopicTable> topics{};
  std::unique_ptr<GroupTable> groups{};
  std::unique_ptr<UserTable> users{};
  std::shared_ptr<QuotaLedger> quota_ledger{};  // Follows `quotas`. Shared with the requests in flight.
  std::unique_ptr<QuotaTable> quotas{};
  std::unique_ptr<RetentionTable> retention{};
  std::unique_ptr<ConsumerOffsets> offsets{};
  TableList all{};  // The tables above.
  std::unique_ptr<MasterServices> services{};

  // Returns the predicate for StoreOptions::is_batch_topic. The store opens before Load, so until then the
  // predicate uses the contents of the topics file. It may be called from any thread while this object is
  // alive.
  std::function<bool(std::string_view)> BatchTopicPredicate(FileSystem& files,
                                                            const BrokerOptions& options) const;

 private:
  std::atomic<bool> topics_loaded_{false};
};

}  // namespace orbitmq::broker
