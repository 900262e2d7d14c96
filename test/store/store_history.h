// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "test/store/store_fixture.h"

namespace orbitmq::store {

// Returns message `number`. Everything except the queue is derived from the number, so that a reader can
// verify any record.
TestMessage MessageOf(int64_t number, const QueueKey& queue);
// Returns the number in a body from MessageOf, or -1 for any other body.
int64_t NumberOf(std::string_view body);

enum class Outcome : uint8_t {
  kPending,   // Not completed. Stays so if the process died.
  kAcked,     // Completed with a receipt.
  kRejected,  // Failed and guaranteed not to be stored.
  kUnknown,   // Failed, but may be stored.
};

struct Sent {
  int64_t first = 0;  // Number of the first record; the rest are consecutive.
  int32_t count = 1;  // Records in the batch. A crash may keep only a prefix of them.
  QueueKey queue;
  bool in_queue = true;      // False for a prepared transaction record.
  bool durable_ack = false;  // An acknowledgement guarantees that the records are on disk.
  Outcome outcome = Outcome::kPending;
  Status error{};  // Set for kRejected and kUnknown.
  AppendReceipt receipt{};
  int32_t kept = 1;  // Length of the surviving prefix. The other records were legitimately lost in a crash.
};

struct Deletion {
  std::string topic;
  int64_t before = 0;          // Messages with lower numbers predate the deletion.
  PendingStatus completion{};  // The store's response; null after the process died.
  bool confirmed = false;      // The store confirmed the deletion, so no crash may undo it.
  // A crash preceded confirmation. The deletion may have applied to all, some or no queues.
  bool interrupted = false;
};

// The requests sent to a store and their results, in request order, which is also log order. This is the
// reference model that stores are compared with. Copy it to check a crash image taken at this moment.
class StoreHistory final {
 public:
  // One append of `count` records. More than one record makes it a batch, and most batches are packed.
  struct AppendSpec {
    QueueKey queue;
    int32_t count = 1;
    Durability durability = Durability::kStoreDefault;
    bool prepared = false;
  };
  void Send(StoreHarness& harness, const AppendSpec& spec);
  // Records the results that have arrived since the last call.
  void CollectResults();
  // Waits for all pending requests. Returns false on timeout, which indicates a hang.
  bool AwaitAll(StoreHarness& harness, Duration limit = std::chrono::seconds(20));
  Status DeleteTopic(StoreHarness& harness, const std::string& topic);
  // Call after a crash. Pending requests will never complete.
  void ProcessDied();
  // Advances the offset known to be on disk. Call after every event.
  void NoteFlushed(const StoreHarness& harness);

  std::vector<Sent>& sent() { return sent_; }
  const std::vector<Sent>& sent() const { return sent_; }
  std::vector<Deletion>& deletions() { return deletions_; }
  const std::vector<Deletion>& deletions() const { return deletions_; }
  // Returns the request that contains record `number`, or null if it was never sent.
  const Sent* Find(int64_t number) const;
  LogOffset flushed() const { return flushed_; }
  size_t acked_records() const;

 private:
  std::vector<Sent> sent_;
  std::vector<Deletion> deletions_;
  std::map<size_t, Pending> open_;  // By index in sent_.
  LogOffset flushed_{0};
  int64_t next_number_ = 0;
};

}  // namespace orbitmq::store
