// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "broker/metadata/topic_table.h"
#include "common/base/task.h"
#include "common/env/env.h"
#include "common/env/fair_queue.h"
#include "common/env/log_throttle.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Appends the messages of a send, except those whose unique id is already stored within the topic's
// dedup.window (decision 0140). Ids that clients generate can collide, so with such an id a duplicate must
// also have the same body, tag and keys.
//
// The key index is the only record of stored ids. Every replica builds it from its log, so the window
// survives restarts and failovers and costs no memory. This class remembers only the ids that it has appended
// and that are not indexed yet; a send that repeats one of them waits until it is.
//
// Threads: Append on any executor; everything else on `executor`, which must be stopped before destruction.
// The store must have completed all appends by then.
// Invariants:
//   1. The sends of one client are appended in call order, except that a repeated send may wait while later
//      ones proceed. Clients take turns.
//   2. A send succeeds only when all of its messages, including the originals of duplicates, are as durable
//      as it requested.
class Deduplicator final {
 public:
  // What the producer was told about a message when it was first stored.
  struct Original {
    HostAddress store_host;
    LogOffset log_offset;
    QueueId queue_id = 0;
    QueueOffset queue_offset;
    int64_t due_ms = 0;           // Epoch ms for a timer message, otherwise 0.
    int32_t duplicate_bytes = 0;  // The size of the record that was not stored.
  };
  // One entry for each message of the send, set if it is a duplicate. Empty if none is.
  using Originals = std::vector<std::optional<Original>>;

  struct Send {
    uint64_t client = 0;          // The id of the connection.
    TopicRef topic;               // The topic that the producer named. Its window must not be zero.
    store::AppendRequest append;  // Without `done`.
    // Called once, on any thread. The result describes only the messages that were not duplicates. Errors:
    // those of AppendRequest::done, and kBusy if the ids could not be checked.
    UniqueFunction<void(store::AppendResult, Originals)> done;
  };

  Deduplicator(Env& env, Executor& executor, store::MessageStore& store)
      : env_(env), executor_(executor), turns_(executor, env.clock()), store_(store) {}

  // Never blocks.
  void Append(Send&& send);

 private:
  // One record of a send. The views point into its draft.
  struct Candidate {
    std::string_view record;
    std::string_view id;  // Empty if the message cannot be a duplicate.
    // The topic in which an earlier attempt may be waiting for its delivery time, or empty.
    std::string_view delay_topic;
    uint64_t id_hash = 0;
    bool is_half = false;
  };
  struct QueuedSend {
    Send send;
    MonoTime deadline;
    int64_t charged_bytes = 0;  // Its share of queued_bytes_.
    std::chrono::seconds window{};
    std::vector<Candidate> candidates{};
  };
  using QueuedPtr = std::unique_ptr<QueuedSend>;
  // An append whose ids may be missing from the key index.
  struct UnindexedAppend {
    static constexpr int64_t kInFlight = -1;
    static constexpr int64_t kEndUnknown = -2;  // It failed, but its records may be in the log.
    size_t id_count = 0;                        // Its entries in unindexed_hashes_.
    uint64_t log_generation = 0;
    // The value of Watermarks::dispatched from which the ids are indexed. Set by the append's completion.
    std::atomic<int64_t> indexed_at{kInFlight};
  };

  static std::vector<Candidate> CandidatesOf(const Send& send);
  void Enqueue(QueuedPtr queued);
  void Check(QueuedPtr queued);
  Result<std::optional<Original>> FindOriginal(const Candidate& candidate, const Send& send);
  Result<std::optional<Original>> OriginalOf(const MessageView& stored, const MessageView& message);
  void Store(QueuedPtr queued, Originals originals);
  void Reject(QueuedSend& queued, const Status& error);
  void ForgetIndexedAppends();
  void SchedulePoll();
  void Poll();

  Env& env_;
  Executor& executor_;
  FairQueue turns_;
  store::MessageStore& store_;
  std::atomic<int64_t> queued_bytes_{0};   // Of the sends that are posted or waiting.
  std::deque<UnindexedAppend> unindexed_;  // In append order.
  std::deque<uint64_t> unindexed_hashes_;  // The ids of unindexed_, in the same order.
  uint64_t first_serial_ = 0;              // The serial number of unindexed_.front().
  // From the hash of a topic and id to the serial number of its append. A collision only causes a wait.
  std::unordered_map<uint64_t, uint64_t> unindexed_ids_;
  std::multimap<uint64_t, QueuedPtr> waiting_;  // By the serial number of the append that each waits for.
  store::QueryRequest query_;  // Valid only during a lookup. Reused, so that its strings keep their memory.
  bool poll_scheduled_ = false;
  Timer poll_timer_;  // Runs while sends are waiting.
  LogThrottle reused_id_log_;
};

}  // namespace orbitmq::broker
