// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <vector>

#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "orbitmq/simple_consumer.h"

namespace orbitmq::client {

// Buffers the messages that a simple consumer has prefetched for later Receive calls, and estimates how many
// to prefetch (decision 0097).
//
// Threads: thread-safe, so a Receive served from the buffer needs no thread switch. Does not read the clock.
// Invariant: no message is returned more than kBufferTimeMax after its pop was sent. The pop extends the
// invisible time by kBufferTimeMax, so the application always gets the full invisible time.
class PopPrefetch final {
 public:
  using Messages = std::vector<ReceivedMessage>;
  static constexpr Millis kBufferTimeMax{500};
  // Unused messages must be released within their invisible time, or they use up a delivery attempt.
  static constexpr Millis kInvisibleTimeMin{2000};

  // Returns buffered messages, or none if they were popped with a different invisible time.
  Messages Take(const ReceiveOptions& options, MonoTime now);
  // Records that a Receive call got `count` messages directly from a broker.
  void RecordConsumed(int64_t count, MonoTime now);
  // The number of messages to prefetch: about as many as were recently consumed, or 0 while any are buffered.
  int64_t SuggestedCount(MonoTime now);
  // Buffers the messages of a pop sent at `sent_at`. Call at most once per non-zero SuggestedCount.
  void Store(std::span<ReceivedMessage> messages, Millis invisible_time, MonoTime sent_at);
  // The memory that the buffered messages count for.
  size_t MemoryBytes();
  // Removes the messages that are stale at `now` (all of them for kNever). The caller must release them.
  Messages TakeStale(MonoTime now);

 private:
  void RecordConsumedLocked(int64_t count, MonoTime now) ORBITMQ_REQUIRES(mutex_);

  Mutex mutex_;
  std::deque<ReceivedMessage> buffered_ ORBITMQ_GUARDED_BY(mutex_);
  Millis invisible_time_ ORBITMQ_GUARDED_BY(mutex_){0};
  MonoTime stale_at_ ORBITMQ_GUARDED_BY(mutex_){};
  // Messages consumed in the current and the previous time window.
  MonoTime window_begin_ ORBITMQ_GUARDED_BY(mutex_){};
  int64_t consumed_current_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  int64_t consumed_previous_ ORBITMQ_GUARDED_BY(mutex_) = 0;
};

}  // namespace orbitmq::client
