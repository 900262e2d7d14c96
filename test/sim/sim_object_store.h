// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/env/env.h"
#include "common/env/object_store.h"
#include "test/sim/sim_scheduler.h"

namespace orbitmq::sim {

enum class BucketOperation : uint8_t { kPut, kGet, kList, kDelete };

enum class BucketFault : uint8_t {
  kNone,
  kFail,          // Fails quickly, without effect.
  kHang,          // Fails at its deadline, without effect.
  kLoseResponse,  // Takes effect, but fails.
  kApplyLate,     // Fails, and takes effect later, even if its process has died by then.
};

struct BucketRequest {
  MonoTime at;
  std::string host;
  BucketOperation operation = BucketOperation::kGet;
  std::string key;    // The prefix of a listing.
  ByteRange range{};  // Of a Get or a Put.
  BucketFault fault = BucketFault::kNone;
};

// Changes apply to subsequent requests.
struct BucketBehavior {
  Millis latency_min{1};  // In each direction.
  Millis latency_max{10};
  Millis deadline{60'000};
  Millis lateness_max{90'000};  // Of kApplyLate, which takes at least a tenth of it.
  uint64_t fault_percent = 0;   // The share of requests with a random fault.
  size_t page_objects_max = 1000;
  bool short_pages = false;  // Pages have a random size.
  Millis listing_lag{0};     // Listings show the bucket as it was this long ago.
  // By host name: the fault of all its requests.
  std::map<std::string, BucketFault> outages{};
  // If set, chooses the fault of a request. With kNone, the settings above apply.
  std::function<BucketFault(const BucketRequest&)> fault_of{};
};

// An in-memory bucket that simulated hosts share. It does not use SimNetwork, so partitions do not affect it.
// It must outlive its clients. Threads: the simulator's.
class SimBucket final {
 public:
  explicit SimBucket(Scheduler& scheduler) : scheduler_(scheduler), random_(scheduler.seed() ^ 0xB0C4E7) {}
  SimBucket(const SimBucket&) = delete;
  SimBucket& operator=(const SimBucket&) = delete;

  // A client for the process of `env`.
  std::unique_ptr<ObjectStore> Open(Env& env) { return std::make_unique<Client>(*this, env); }
  // For BrokerOptions::open_bucket.
  auto opener() {
    return [this](Env& env) -> Result<std::unique_ptr<ObjectStore>> { return Open(env); };
  }

  BucketBehavior behavior;
  std::map<std::string, std::string> objects;  // Tests may read and change them.
  std::vector<BucketRequest> history;
  std::set<std::string> rewritten_keys;  // Violations: keys for which clients have sent different contents.

 private:
  class Client final : public ObjectStore {
   public:
    Client(SimBucket& bucket, Env& env)
        : bucket_(bucket), host_(env.identity().host_name), executor_(env.NewExecutor({.name = "bucket"})) {}
    ~Client() override {
      std::exchange(pending_, {}).clear();  // Delivers kCancelled.
      executor_->Stop();
    }

    void Put(std::string key, Bytes content, Completion<Done> done) override {
      Send(BucketOperation::kPut, key, {0, std::ssize(content)}, std::move(done),
           [key, text = std::string(content.view())](SimBucket& bucket) { return bucket.Put(key, text); });
    }
    void Get(std::string key, ByteRange range, Completion<Bytes> done) override {
      ORBITMQ_CHECK(range.offset >= 0 && range.bytes >= 1, "a range has at least one byte");
      Send(BucketOperation::kGet, key, range, std::move(done),
           [key, range](SimBucket& bucket) { return bucket.Get(key, range); });
    }
    void List(ObjectListing listing, Completion<ObjectPage> done) override {
      Send(BucketOperation::kList, listing.prefix, {}, std::move(done),
           [listing](SimBucket& bucket) { return bucket.List(listing); });
    }
    void Delete(std::string key, Completion<Done> done) override {
      Send(BucketOperation::kDelete, key, {}, std::move(done),
           [key](SimBucket& bucket) { return bucket.Delete(key); });
    }

   private:
    template <class T, class Apply>
    void Send(BucketOperation operation, const std::string& key, ByteRange range, Completion<T> done,
              Apply apply) {
      auto result = std::make_shared<Result<T>>(Status(StatusCode::kUnknown, "the bucket did not respond"));
      const uint64_t id = next_id_++;
      pending_[id] = [result, done = std::move(done)]() mutable { done(std::move(*result)); };
      if (!executor_->Post([] {})) return;  // A killed process sends nothing.

      const MonoTime now = bucket_.scheduler_.now();
      const BucketFault fault = bucket_.Record({now, host_, operation, key, range});
      const BucketBehavior& how = bucket_.behavior;
      MonoTime arrival = now + bucket_.Draw(how.latency_min, how.latency_max);
      MonoTime response = arrival + bucket_.Draw(how.latency_min, how.latency_max);
      if (fault == BucketFault::kApplyLate) arrival += bucket_.Draw(how.lateness_max / 10, how.lateness_max);
      if (fault == BucketFault::kFail) {
        *result = Status(StatusCode::kUnavailable, "the bucket is unavailable");
      } else if (fault == BucketFault::kHang) {
        response = now + how.deadline;
      } else {
        Task arrive = [&bucket = bucket_, apply = std::move(apply), result, fault] {
          Result<T> outcome = apply(bucket);
          if (fault == BucketFault::kNone) *result = std::move(outcome);
        };
        bucket_.arrivals_.push_back(bucket_.scheduler_.PostAt(nullptr, arrival, std::move(arrive)));
      }
      Task respond = [this, id] {
        if (auto entry = pending_.extract(id)) entry.mapped()();
      };
      executor_->PostAt(response, std::move(respond)).Detach();
    }

    SimBucket& bucket_;
    const std::string host_;
    const std::unique_ptr<Executor> executor_;
    std::map<uint64_t, Task> pending_;
    uint64_t next_id_ = 0;
  };

  struct Change {
    MonoTime at;
    std::string key;
    int64_t bytes_before = -1;  // Negative if the object did not exist.
  };

  Millis Draw(Millis low, Millis high) { return Millis(random_.Between(low.count(), high.count())); }

  // Chooses the request's fault.
  BucketFault Record(BucketRequest request) {
    if (behavior.fault_of) request.fault = behavior.fault_of(request);
    if (request.fault == BucketFault::kNone && behavior.outages.contains(request.host))
      request.fault = behavior.outages.at(request.host);
    if (request.fault == BucketFault::kNone && random_.Chance(behavior.fault_percent, 100))
      request.fault = static_cast<BucketFault>(random_.Between(1, 4));
    return history.emplace_back(std::move(request)).fault;
  }

  void NoteChange(const std::string& key) {
    const auto found = objects.find(key);
    changes_.push_back({scheduler_.now(), key, found == objects.end() ? -1 : std::ssize(found->second)});
  }

  Done Put(const std::string& key, const std::string& content) {
    const size_t digest = std::hash<std::string>()(content);
    if (digests_.try_emplace(key, digest).first->second != digest) rewritten_keys.insert(key);
    NoteChange(key);
    objects[key] = content;
    return {};
  }

  Result<Bytes> Get(const std::string& key, ByteRange range) const {
    const auto found = objects.find(key);
    if (found == objects.end()) return Status(StatusCode::kNotFound, "the object does not exist");
    if (range.offset >= std::ssize(found->second)) return Bytes();
    return Bytes(found->second.substr(static_cast<size_t>(range.offset), static_cast<size_t>(range.bytes)));
  }

  ObjectPage List(const ObjectListing& listing) {
    std::map<std::string_view, int64_t> sizes;
    for (auto it = objects.lower_bound(listing.prefix);
         it != objects.end() && it->first.starts_with(listing.prefix); ++it)
      sizes[it->first] = std::ssize(it->second);
    const MonoTime as_of = scheduler_.now() - behavior.listing_lag;
    for (auto it = changes_.rbegin(); it != changes_.rend() && it->at > as_of; ++it)
      sizes[it->key] = it->bytes_before;
    const size_t limit =
        behavior.short_pages ? 1 + random_.Below(behavior.page_objects_max) : behavior.page_objects_max;
    ObjectPage page;
    for (const auto& [key, bytes] : sizes) {
      if (bytes < 0 || key <= listing.after || !key.starts_with(listing.prefix)) continue;
      page.truncated = page.objects.size() == limit;
      if (page.truncated) break;
      page.objects.push_back({std::string(key), bytes});
    }
    return page;
  }

  Done Delete(const std::string& key) {
    NoteChange(key);
    objects.erase(key);
    return {};
  }

  Scheduler& scheduler_;
  Random random_;
  std::map<std::string, size_t> digests_;  // Includes deleted objects.
  std::vector<Change> changes_;
  std::vector<Timer> arrivals_;
};

}  // namespace orbitmq::sim
