// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "tools/admin/client/admin_connection.h"
#include "tools/console/state/history.h"
#include "tools/console/state/known_replicas.h"
#include "tools/console/state/report.h"

namespace orbitmq::tools::console {

// Everything that the console holds for one user: connections, cached lists, history and jobs.
//
// Threads: any. The destructor waits for the clients' threads.
// Invariant: all of it is public or was fetched with this user's credentials, so no user sees data through
// another's rights.
class Workspace final {
 public:
  Workspace(Env& env, AdminConnection::Options options, std::shared_ptr<KnownReplicas> replicas)
      : env_(env), options_(std::move(options)), replicas_(std::move(replicas)) {}

  // The exclusive use of an AdminConnection. The workspace must outlive it.
  class Lease final {
   public:
    explicit Lease(Workspace& workspace);
    ~Lease();
    AdminConnection& admin() { return *admin_; }

   private:
    Workspace& workspace_;
    std::unique_ptr<AdminConnection> admin_;
  };

  const AdminConnection::Options& options() const { return options_; }
  History& history() { return history_; }
  KnownReplicas& known_replicas() { return *replicas_; }
  // Remembered, because the NameServers would treat repeated attempts as password guessing.
  std::atomic<bool>& denied_by_name_servers() { return denied_by_name_servers_; }

  // Returns the recent result of `load` for this key, or calls it. A result is kept for twenty times as long
  // as it took to load, so that pages that refresh themselves put little load on a large cluster.
  template <class T, class Load>
  Result<std::shared_ptr<const T>> Cached(const std::string& key, Report& report, Load load) {
    CacheEntry entry = Lookup(key);
    if (entry.value == nullptr) {
      Result<T> loaded = load();
      if (!loaded.ok()) return loaded.status();
      entry.value = std::make_shared<const T>(*std::move(loaded));
      entry.warnings = report.warnings();
      Store(key, entry);
    }
    for (const std::string& warning : entry.warnings) report.Warn(warning);
    return std::static_pointer_cast<const T>(entry.value);
  }
  // Call after a change. Loads that are in progress are not cached either.
  void ClearCache();
  void DropExpiredCacheEntries();

  struct Job {
    std::string path;  // Of its request, below /api/v1.
    int64_t started_ms = 0;
    std::shared_ptr<Report> report;
  };
  // Returns the job's id, or kBusy if too many jobs are running.
  Result<int64_t> AddJob(std::string path, std::shared_ptr<Report> report);
  std::map<int64_t, Job> Jobs() const;
  void CancelJobs(std::string_view path);
  // Null if the job is unknown.
  std::shared_ptr<Report> FindJob(int64_t id) const;

 private:
  struct CacheEntry {
    std::shared_ptr<const void> value{};
    std::vector<std::string> warnings{};
    MonoTime requested{};
    MonoTime expires{};
  };
  CacheEntry Lookup(const std::string& key) const;
  void Store(const std::string& key, CacheEntry entry);

  Env& env_;
  const AdminConnection::Options options_;
  const std::shared_ptr<KnownReplicas> replicas_;
  History history_;
  std::atomic<bool> denied_by_name_servers_{false};
  mutable Mutex mutex_;
  std::vector<std::unique_ptr<AdminConnection>> idle_clients_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<std::string, CacheEntry> cache_ ORBITMQ_GUARDED_BY(mutex_);
  MonoTime cache_cleared_ ORBITMQ_GUARDED_BY(mutex_){};
  std::map<int64_t, Job> jobs_ ORBITMQ_GUARDED_BY(mutex_);
  int64_t last_job_id_ ORBITMQ_GUARDED_BY(mutex_) = 0;
};

}  // namespace orbitmq::tools::console
