// SPDX-License-Identifier: Apache-2.0
#include "tools/console/state/workspace.h"

#include <algorithm>
#include <chrono>

#include "tools/console/http/limits.h"

namespace orbitmq::tools::console {
namespace {

// Each client has a thread and a connection to every server.
constexpr size_t kIdleClientsMax = 4;
constexpr Duration kCacheTimeMin = std::chrono::seconds(1);
constexpr Duration kCacheTimeMax = std::chrono::seconds(30);

}  // namespace

Workspace::Lease::Lease(Workspace& workspace) : workspace_(workspace) {
  const MutexLock lock(workspace.mutex_);
  if (workspace.idle_clients_.empty()) {
    admin_ = std::make_unique<AdminConnection>(workspace.env_, workspace.options_);
  } else {
    admin_ = std::move(workspace.idle_clients_.back());
    workspace.idle_clients_.pop_back();
  }
  admin_->set_timeout(workspace.options_.timeout);
  admin_->CacheUnreachableServers();
  admin_->set_replay_denials(false);
}

Workspace::Lease::~Lease() {
  const MutexLock lock(workspace_.mutex_);
  if (workspace_.idle_clients_.size() < kIdleClientsMax)
    workspace_.idle_clients_.push_back(std::move(admin_));
}

Workspace::CacheEntry Workspace::Lookup(const std::string& key) const {
  const MonoTime now = env_.clock().Monotonic();
  const MutexLock lock(mutex_);
  const auto found = cache_.find(key);
  return found != cache_.end() && now < found->second.expires ? found->second : CacheEntry{.requested = now};
}

void Workspace::Store(const std::string& key, CacheEntry entry) {
  const MonoTime now = env_.clock().Monotonic();
  entry.expires = now + std::clamp<Duration>(20 * (now - entry.requested), kCacheTimeMin, kCacheTimeMax);
  const MutexLock lock(mutex_);
  if (entry.requested > cache_cleared_) std::swap(cache_[key], entry);
}

void Workspace::ClearCache() {
  std::map<std::string, CacheEntry> dropped;  // Large lists are freed without the lock.
  const MutexLock lock(mutex_);
  cache_.swap(dropped);
  cache_cleared_ = env_.clock().Monotonic();
}

void Workspace::DropExpiredCacheEntries() {
  const MonoTime now = env_.clock().Monotonic();
  const MutexLock lock(mutex_);
  std::erase_if(cache_, [now](const auto& entry) { return entry.second.expires <= now; });
}

Result<int64_t> Workspace::AddJob(std::string path, std::shared_ptr<Report> report) {
  const int64_t now_ms = env_.clock().WallMillis();
  const MutexLock lock(mutex_);
  if (jobs_.size() >= limits::kConsoleJobsPerUserMax) {
    const auto oldest =
        std::ranges::find_if(jobs_, [](const auto& other) { return other.second.report->finished(); });
    if (oldest == jobs_.end())
      return Status(StatusCode::kBusy, "too many jobs are running; wait for one to finish");
    jobs_.erase(oldest);
  }
  jobs_[++last_job_id_] = {std::move(path), now_ms, std::move(report)};
  return last_job_id_;
}

std::shared_ptr<Report> Workspace::FindJob(int64_t id) const {
  const MutexLock lock(mutex_);
  const auto found = jobs_.find(id);
  return found == jobs_.end() ? nullptr : found->second.report;
}

std::map<int64_t, Workspace::Job> Workspace::Jobs() const {
  const MutexLock lock(mutex_);
  return jobs_;
}

void Workspace::CancelJobs(std::string_view path) {
  for (const auto& [id, job] : Jobs()) {
    if (job.path == path) job.report->Cancel();
  }
}

}  // namespace orbitmq::tools::console
