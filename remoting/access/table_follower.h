// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <optional>
#include <set>
#include <string>

#include "common/base/mutex.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"
#include "common/env/log_throttle.h"
#include "common/metrics/exposition.h"
#include "remoting/access/cluster_key.h"
#include "remoting/protocol/bodies/security/cluster_tables.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::net {

// The longest that the leader holds a poll.
inline constexpr Duration kTablePollHoldMax = std::chrono::seconds(2);

// Convert entries to and from the form in which they leave a process. With a null `key`, they change nothing.
// An empty value stays empty. Errors: those of ClusterKey::Decrypt.
std::string EncryptEntry(const ClusterKey* key, const std::string& value);
proto::TableEntries EncryptEntries(const ClusterKey* key, proto::TableEntries entries);
Result<proto::TableEntries> DecryptEntries(const ClusterKey* key, proto::TableEntries entries);

// A server's copy of a cluster table. Entries are plaintext. Threads: the TableFollower's executor.
class TableCopy {
 public:
  virtual ~TableCopy() = default;
  virtual proto::RevisionHistory history() const = 0;
  virtual bool joined() const = 0;  // Whether the contents came from the controllers.
  virtual proto::TableEntries Export() const = 0;
  // Replaces the contents. After an error nothing has changed.
  virtual Status Import(const proto::ClusterTable& table) = 0;
};

// Keeps a TableCopy up to date by long-polling the controllers' leader, and gives the leader the copy if that
// is newer (decision 0159).
//
// Threads: `executor`, except status() and replica_groups(). Destroy it there, or after that has stopped.
// Invariant: the copy is replaced only by a revision that includes it. The exception is a slave that has
// never joined: its master's table counts for the group.
class TableFollower final {
 public:
  struct Dependencies {
    Env& env;
    Executor& executor;
    RpcClient& rpc;  // Must sign with the cluster key, if there is one.
    TableCopy& copy;
    proto::ClusterTableId id;
    const ClusterKey* key = nullptr;  // Only for the users.
    std::string server{};
    std::string broker_name{};
    // Called after each poll. Its argument is whether the controllers lack the request, as Apache's do.
    UniqueFunction<void(bool unsupported)> on_polled{};
    bool restored = false;  // The server has started from a backup.
  };
  explicit TableFollower(Dependencies deps);

  // Both start a new poll. There is none before the first SetLeader.
  void SetLeader(const Endpoint& leader);
  void SetMaster(bool master);
  proto::TableCopyStatus status() const;
  std::set<std::string> replica_groups() const;  // From the last response.

 private:
  void Poll();
  void OnResponse(const proto::Revision& sent, const Result<proto::Command>& reply);
  // Returns the copy's new state.
  Result<std::string> Process(const proto::Revision& sent, const proto::Command& reply);
  void RecordOutcome(const Result<std::string>& state);

  Dependencies deps_;
  std::optional<Endpoint> leader_;
  bool master_ = false;
  std::string last_response_;  // Empty if the next response must not be delayed.
  LogThrottle warning_throttle_;
  mutable Mutex mutex_;
  proto::TableCopyStatus status_ ORBITMQ_GUARDED_BY(mutex_);
  std::string replica_groups_ ORBITMQ_GUARDED_BY(mutex_);
  MonoTime confirmed_at_ ORBITMQ_GUARDED_BY(mutex_);
  Timer retry_;
  Lifetime poll_lifetime_;
};

// `node` are the labels of all of a broker's series, which include its cluster.
void AddTableCopyMetrics(const proto::TableCopies& tables, Exposition& scrape, const MetricLabels& node = {});

}  // namespace orbitmq::net
