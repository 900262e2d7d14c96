// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "common/base/snapshot_cell.h"
#include "common/env/file_system.h"
#include "common/env/log.h"

namespace orbitmq::namesrv {

// Its keys are topics.
inline constexpr char kOrderTopicNamespace[] = "ORDER_TOPIC_CONFIG";

// Key/value pairs that operators store in the NameServer, grouped by namespace. The file is Apache's
// kvConfig.json: {"configTable":{"ns":{"k":"v"}}}. `ORDER_TOPIC_CONFIG` configures ordered topics.
//
// Threads: Put and Delete on the NameServer's `disk` executor only; Find and List from any thread.
class KvConfig final {
 public:
  using Table = std::map<std::string, std::map<std::string, std::string>>;

  // A missing file is treated as an empty table. Returns kCorrupt if both the file and its .bak are corrupt.
  // Logs which of them was loaded (common/env/file_with_backup.h).
  static Result<std::unique_ptr<KvConfig>> Load(FileSystem& files, Logger& log, std::string path);

  // Both functions write the file before they return. After an error the table is unchanged.
  Status Put(const std::string& ns, const std::string& key, const std::string& value);
  Status Delete(const std::string& ns, const std::string& key);

  std::optional<std::string> Find(const std::string& ns, const std::string& key) const;
  // Returns nullopt if the namespace does not exist.
  std::optional<std::map<std::string, std::string>> List(const std::string& ns) const;
  const std::string& path() const { return path_; }

 private:
  KvConfig(FileSystem& files, std::string path, Table table);
  Status Replace(Table next);

  FileSystem& files_;
  const std::string path_;
  SnapshotCell<Table> table_;
};

}  // namespace orbitmq::namesrv
