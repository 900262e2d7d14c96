// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "broker/grpc/limits.h"
#include "common/base/completion.h"
#include "common/env/executor.h"
#include "common/env/lifetime.h"

namespace orbitmq::broker::grpc {

// Caches values that are fetched from other servers, with one fetch in flight per key. A value is refreshed
// in the background while it is in use, and stays valid if the refresh fails, so an outage of those servers
// does not stop the callers.
//
// Threads: one executor. Destroy the cache there or after it has stopped.
template <class T>
class RefreshingCache final {
 public:
  using Value = std::shared_ptr<const T>;
  // Must call the completion on the executor.
  using Fetch = std::function<void(const std::string& key, Completion<Value>)>;

  // Whether a value describes something that exists. A full cache drops the other values first, because a
  // client can invent any number of names.
  using Exists = bool (*)(const T&);

  RefreshingCache(const Clock& clock, Executor& executor, Exists exists, Fetch fetch)
      : clock_(clock), executor_(executor), exists_(exists), fetch_(std::move(fetch)) {}

  // May call `done` before it returns. Fails only if the key has no value: with the error of its fetch, or
  // with kBusy if too many other fetches are in flight.
  void Find(const std::string& key, Completion<Value> done) {
    if (fetches_ >= limits::kGrpcLookupsMax) {
      if (Value cached = Peek(key)) return done(std::move(cached));
      return done(
          Status(StatusCode::kBusy, "the broker is looking up too many topics or groups; retry later"));
    }
    if (entries_.size() >= limits::kGrpcCacheEntriesMax && !entries_.contains(key)) Evict();
    Entry& entry = entries_[key];
    const Duration age = clock_.Monotonic() - entry.fetched_at;
    const bool outdated = entry.value == nullptr || age > (entry.suspect ? kSuspectAge : kWaitAge);
    if (outdated && !entry.overdue) {
      entry.waiters.push_back(std::move(done));
    } else {
      done(entry.value);
    }
    if (!entry.fetching && (outdated || age > kRefreshAge)) Refresh(key, entry);
  }

  // Returns the cached value, however old, or null.
  Value Peek(const std::string& key) const {
    const auto found = entries_.find(key);
    return found == entries_.end() ? nullptr : found->second.value;
  }

  // Makes the next Find wait for a refresh, unless the value is more recent than this.
  static constexpr Duration kSuspectAge = std::chrono::milliseconds(100);
  void Suspect(const std::string& key) {
    if (const auto found = entries_.find(key); found != entries_.end()) found->second.suspect = true;
  }

 private:
  static constexpr Duration kRefreshAge = std::chrono::seconds(3);
  static constexpr Duration kWaitAge = std::chrono::seconds(10);
  // How long callers wait for a refresh before they get the previous value.
  static constexpr Duration kWaitMax = std::chrono::milliseconds(500);

  struct Entry {
    Value value;
    MonoTime fetched_at{};
    bool suspect = false;
    bool fetching = false;
    bool overdue = false;
    std::vector<Completion<Value>> waiters;
    Timer wait_timer;
  };

  void Evict() {
    std::erase_if(entries_, [this](const auto& item) {
      const Entry& entry = item.second;
      return !entry.fetching && (entry.value == nullptr || !exists_(*entry.value));
    });
    if (entries_.size() > limits::kGrpcCacheEntriesMax / 10 * 9)
      std::erase_if(entries_, [](const auto& item) { return !item.second.fetching; });
  }

  void Refresh(const std::string& key, Entry& entry) {
    entry.fetching = true;
    ++fetches_;
    if (entry.value != nullptr) {
      entry.wait_timer = executor_.PostAt(clock_.Monotonic() + kWaitMax, [&entry] {
        entry.overdue = true;
        for (auto& done : std::exchange(entry.waiters, {})) done(entry.value);
      });
    }
    fetch_(key, lifetime_.Guard([this, &entry](Result<Value> fetched) {
      --fetches_;
      entry.wait_timer.Cancel();
      entry.fetching = entry.overdue = entry.suspect = false;
      entry.fetched_at = clock_.Monotonic();
      if (fetched.ok()) entry.value = *fetched;
      if (entry.value != nullptr) fetched = entry.value;
      for (auto& done : std::exchange(entry.waiters, {})) done(fetched);
    }));
  }

  const Clock& clock_;
  Executor& executor_;
  const Exists exists_;
  const Fetch fetch_;
  std::map<std::string, Entry> entries_;  // An entry is not erased while it is being fetched.
  size_t fetches_ = 0;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker::grpc
