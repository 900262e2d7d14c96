// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/message/received_rep.h"
#include "common/base/clock.h"
#include "orbitmq/message_listener.h"

namespace orbitmq::client {

// The delay level of a message's first retry, as in the Java client.
inline constexpr int32_t kFirstRetryLevel = 3;

// The origin of a batch's messages.
struct ConsumeSource {
  MessageQueue queue;
  // Identifies the ConsumerQueue. 0 denotes a direct call by an admin tool (request code 309).
  uint64_t queue_serial = 0;
  // Becomes true when the member loses the queue. Calls that have not started are then skipped.
  std::shared_ptr<const std::atomic<bool>> dropped{};
  // If set, the batch is an ordered run (see OrderedDelivery): one thread makes its calls sequentially, and
  // no call starts at or after this time.
  std::shared_ptr<const std::atomic<MonoTime>> ordered_run_deadline{};
};

// One listener call: its input and its outcome.
struct ConsumeTask {
  const ConsumeSource* source = nullptr;
  std::span<const ReceivedMessage> messages;
  // Clock::Monotonic time at which the listener was called, or 0 if it has not been. Written by the worker.
  std::atomic<int64_t> started_ns{0};

  // The worker writes the remaining members before it returns the task.
  enum class Outcome : uint8_t { kSkipped, kReturned, kThrew, kUnreadable };
  Outcome outcome = Outcome::kSkipped;
  ConsumeResult result = ConsumeResult::kReconsumeLater;
  int32_t delay_level = 0;
  Millis pause{0};
  size_t acked_count = 0;
  std::vector<int64_t> sent_back{};
  Duration took{0};
  std::string error;  // The listener's exception, or the reason that a message is unreadable.
  std::string failure_reason{};
  std::map<int64_t, std::string> failure_reasons{};

  // Whether the listener processed the message at `index`. If not, the message is redelivered.
  bool Succeeded(size_t index) const {
    return result == ConsumeResult::kSuccess && index < acked_count &&
           std::ranges::find(sent_back, messages[index].queue_offset()) == sent_back.end();
  }
  bool AllSucceeded() const {
    return result == ConsumeResult::kSuccess && acked_count >= messages.size() && sent_back.empty();
  }
  // Returns `message`, which is one of `messages` or a copy of one, with the reason that it failed.
  ReceivedMessage AsFailed(const ReceivedMessage& message, std::string_view client_id) const {
    const auto own = failure_reasons.find(message.queue_offset());
    const std::string& common = outcome == Outcome::kThrew ? error : failure_reason;
    return WithFailure(message,
                       BoundedFailure(own != failure_reasons.end() ? own->second : common, client_id));
  }
};
// Keeps the entire batch alive.
using ConsumeTaskPtr = std::shared_ptr<ConsumeTask>;

// Messages from one queue, split into listener calls. Threads claim the calls without locking.
//
// Threads: Claim and ClaimRest are thread-safe; call everything else before the batch is submitted.
class ConsumeBatch final {
 public:
  ConsumeBatch(ConsumeSource source, std::vector<ReceivedMessage> messages, size_t messages_per_call)
      : source_(std::move(source)),
        messages_(std::move(messages)),
        count_((messages_.size() + messages_per_call - 1) / messages_per_call),
        tasks_(std::make_unique<ConsumeTask[]>(count_)) {
    std::span<const ReceivedMessage> rest = messages_;
    for (ConsumeTask& task : tasks()) {
      task.source = &source_;
      task.messages = rest.first(std::min(messages_per_call, rest.size()));
      rest = rest.subspan(task.messages.size());
    }
  }
  ConsumeBatch(const ConsumeBatch&) = delete;
  ConsumeBatch& operator=(const ConsumeBatch&) = delete;

  std::span<ConsumeTask> tasks() { return {tasks_.get(), count_}; }
  const ConsumeSource& source() const { return source_; }
  // The thread that claims the first call of an ordered run makes all of its calls.
  size_t claim_count() const { return source_.ordered_run_deadline ? 1 : count_; }
  // Returns the next unclaimed call, or null if none is left.
  ConsumeTask* Claim() {
    if (next_.load(std::memory_order_relaxed) >= claim_count()) return nullptr;
    const size_t claimed = next_.fetch_add(1, std::memory_order_relaxed);
    return claimed < claim_count() ? &tasks_[claimed] : nullptr;
  }
  // Claims all unclaimed calls atomically, so that no call after them can start.
  std::span<ConsumeTask> ClaimRest() {
    const size_t first = std::min(next_.exchange(claim_count(), std::memory_order_relaxed), claim_count());
    return tasks().subspan(first, claim_count() - first);
  }

 private:
  const ConsumeSource source_;
  const std::vector<ReceivedMessage> messages_;
  const size_t count_;
  const std::unique_ptr<ConsumeTask[]> tasks_;
  std::atomic<size_t> next_{0};
};
using ConsumeBatchPtr = std::shared_ptr<ConsumeBatch>;

}  // namespace orbitmq::client
