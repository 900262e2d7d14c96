// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "broker/metadata/table_version.h"
#include "common/base/endpoint.h"
#include "common/env/env.h"
#include "remoting/protocol/command.h"
#include "remoting/stubs/table_pages.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The broker of the same replica group from which a table is copied.
struct CopySource {
  enum class Kind : uint8_t {
    kMaster,  // This slave's master.
    kSlave,   // A slave of this starting master. Consumers may have committed offsets there.
    // The same, but this broker was promoted or had lost its log tail, so the other may also have newer
    // topics and groups.
    kSlaveThatMayBeAhead,
  };
  Kind kind = Kind::kMaster;
  Endpoint address;
  store::QueueReader& own_queues;  // Of the broker that copies.
  uint64_t master_generation =
      0;  // Counts a slave's changes of master, including those back to the same one.
};

// A request, or a series of requests, that TableFetch sends. Both functions run on the worker.
struct CopyStep {
  int32_t code = 0;         // The code of a request that has no header fields, unless `next` is set.
  std::string_view name{};  // Of the table, for logs.
  // Receives each reply regardless of its code. An error ends the step.
  std::function<Status(const proto::Command& reply)> apply{};
  // Returns the next request, or nullopt when the step is complete.
  std::function<std::optional<proto::Command>()> next{};
};

// How a broker applied another broker's table.
enum class SnapshotOutcome : uint8_t {
  kUnchanged,  // The broker already has this version.
  kReplaced,   // The broker replaced its table and version.
  kMerged,  // The master's table is older than the last copy: its entries were copied, but none were removed.
};
void LogTableCopied(Logger& log, const CopySource& source, std::string_view name);

// Copies a table that only OrbitMQ has. The request carries the local version, and the response is the
// other broker's table if that is newer. Apache's brokers count as having none.
struct SnapshotCopy {
  int32_t code = 0;
  std::string_view name;
  const TableVersion& version;
  // Returns whether it has replaced the table.
  std::function<Result<bool>(std::string_view snapshot)> install;
};
CopyStep CopySnapshot(Logger& log, const CopySource& source, SnapshotCopy copy);
// Whether such a table must be replaced with a snapshot of version `offered`.
bool SnapshotIsNewer(const proto::DataVersion& offered, const proto::DataVersion& own, size_t own_entries);

// Copies one of Apache's tables that arrive in pages. It remembers the last copy, so that a master can omit
// an unchanged table.
//
// Threads: Read on any thread; the step and the other methods on the worker.
template <class Table>
class PagedCopy final {
 public:
  using Pages = net::TablePages<Table>;
  PagedCopy(Logger& log, std::string_view name) : log_(log), name_(name) {}

  // The step calls `on_read` once it has all pages.
  CopyStep Read(const CopySource& source, std::function<void(Pages& pages)> on_read);
  // Call it after installing a table that Read has delivered.
  void Installed(const CopySource& source, SnapshotOutcome outcome, typename Pages::CachedTable table);

 private:
  Logger& log_;
  const std::string_view name_;
  std::optional<typename Pages::CachedTable> last_copy_;
  uint64_t last_master_generation_ = 0;
  bool merge_logged_ = false;
};
extern template class PagedCopy<proto::TopicConfigAndMappingSerializeWrapper>;
extern template class PagedCopy<proto::SubscriptionGroupWrapper>;

}  // namespace orbitmq::broker
