// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/mutex.h"
#include "common/env/async.h"
#include "common/env/log_throttle.h"
#include "store/api/archive.h"
#include "store/archive/archive_format.h"

namespace orbitmq::store {

// The result of an operation that has already started, so that a coroutine can run several concurrently.
// Copies share the result. Threads: any.
template <class T>
class Pending final {
 public:
  // Call it once.
  Completion<T> completion() const {
    return [state = state_](Result<T> result) {
      std::vector<Completion<T>> waiters;
      {
        const MutexLock lock(state->mutex);
        state->result = result;
        waiters.swap(state->waiters);
      }
      for (Completion<T>& waiter : waiters) waiter(result);
    };
  }
  // For co_await.
  auto Wait() const {
    return Await<T>([state = state_.get()](Completion<T> done) {
      std::optional<Result<T>> result;
      {
        const MutexLock lock(state->mutex);
        if (!state->result) return state->waiters.push_back(std::move(done));
        result = state->result;
      }
      done(*std::move(result));
    });
  }

 private:
  struct State {
    Mutex mutex;
    std::optional<Result<T>> result ORBITMQ_GUARDED_BY(mutex);
    std::vector<Completion<T>> waiters ORBITMQ_GUARDED_BY(mutex);
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

// Counts and logs the failures of one kind of work. Threads: any.
class ArchiveErrorLog final {
 public:
  // `message` must have static storage.
  ArchiveErrorLog(Env& env, std::string_view message) : env_(env), message_(message) {}
  // A success clears the current error.
  void Record(const Status& outcome);
  // Omits a current error that is older than `age_max`.
  ArchiveErrors Get(Duration age_max = Duration::max()) const;

 private:
  Env& env_;
  const std::string_view message_;
  mutable Mutex mutex_;
  ArchiveErrors errors_ ORBITMQ_GUARDED_BY(mutex_);
  MonoTime failed_at_ ORBITMQ_GUARDED_BY(mutex_);
  LogThrottle throttle_ ORBITMQ_GUARDED_BY(mutex_);
};

// Whether the bucket has responded, and the object is missing or corrupt. Retrying does not help.
inline bool IsMissingOrCorrupt(const Status& error) {
  return error.code() == StatusCode::kNotFound || error.code() == StatusCode::kCorrupt;
}

using ManifestRef = std::shared_ptr<const Manifest>;

// An ObjectStore for coroutines. It counts the bytes, and its errors name the key.
// Threads: any; Close after all other calls.
class ArchiveBucket final {
 public:
  // With a null `store`, every operation fails.
  explicit ArchiveBucket(std::unique_ptr<ObjectStore> store)
      : configured_(store != nullptr), store_(std::move(store)) {}
  void Close() { store_.reset(); }
  bool configured() const { return configured_; }

  Pending<Done> Put(const std::string& key, Bytes content);
  Pending<Bytes> Get(const std::string& key, ByteRange range);
  Pending<ObjectPage> List(const std::string& prefix, const std::string& after);
  Pending<Done> Delete(const std::string& key);
  Async<ManifestRef> GetManifest(ArchivedSegment segment);

  int64_t uploaded_bytes() const { return uploaded_bytes_.load(); }
  int64_t downloaded_bytes() const { return downloaded_bytes_.load(); }

 private:
  template <class T, class Begin>
  Pending<T> Run(const std::string& key, int64_t sent_bytes, Begin begin);

  std::atomic<int64_t> uploaded_bytes_{0};
  std::atomic<int64_t> downloaded_bytes_{0};
  const bool configured_;
  std::unique_ptr<ObjectStore> store_;
};

}  // namespace orbitmq::store
