// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"

namespace orbitmq::sim {

// Identifies a queue on a specific broker.
struct QueueLocation {
  std::string broker;
  QueueKey queue;
  friend auto operator<=>(const QueueLocation&, const QueueLocation&) = default;
  std::string ToString() const;
};

// The result of a send, as reported to the producer.
enum class SendOutcome : uint8_t {
  kPending,
  kAcked,      // The broker acknowledged the message.
  kUnknown,    // A one-way send, or a failure after which the message may still be stored.
  kNotStored,  // A failure that guarantees that the message is not stored.
};

struct SentMessage {
  uint32_t number = 0;  // Index in RunHistory::messages.
  std::string topic;
  std::string tag;
  std::vector<std::string> keys;
  size_t body_bytes = 0;
  int32_t delay_level = 0;
  SendOutcome outcome = SendOutcome::kPending;
  // Set on acknowledgement. The topic is empty for delayed messages, whose final queue is not yet known.
  QueueLocation location;
  int64_t queue_offset = -1;
  int64_t log_offset = -1;
  std::string message_id;
  // May be lost legitimately: a broker with asynchronous flush lost power before the message was on disk, or
  // a store went back.
  bool may_be_lost = false;
};

// A consumer group of the workload.
struct GroupSpec {
  std::string name;
  // Maps each topic to its tags. An empty set matches all messages.
  std::map<std::string, std::set<std::string>> subscriptions;
  int members = 1;
  int32_t reconsume_times_max = 3;
  // Messages per thousand for which the listener fails on the first delivery, and on every delivery.
  uint64_t fail_once_per_mille = 0;
  uint64_t fail_always_per_mille = 0;
  // Tags added at run time, each with the number of the first message sent after all brokers knew the tag.
  std::map<std::string, uint32_t> added_tags{};
  // The number of the first message that the group's start covers. It may also receive earlier ones.
  uint32_t start = 0;

  bool SubscribesTo(const SentMessage& message) const;
  bool Covers(const SentMessage& message) const { return message.number >= start && SubscribesTo(message); }
  // Also true for messages that were sent with an added tag before it took effect. Their delivery is
  // optional.
  bool MayReceive(const SentMessage& message) const {
    return SubscribesTo(message) ||
           (subscriptions.contains(message.topic) && added_tags.contains(message.tag));
  }
};

// Invariant violations reported by the checkers. Only the first few texts are kept.
class Findings final {
 public:
  void Add(std::string_view checker, std::string text);
  bool empty() const { return count_ == 0; }
  uint64_t count() const { return count_; }
  const std::vector<std::string>& texts() const { return texts_; }
  // The checker that reported the first violation.
  const std::string& first_checker() const { return first_checker_; }

 private:
  uint64_t count_ = 0;
  std::vector<std::string> texts_;
  std::string first_checker_;
};

// The operations that the simulation performed. The checkers verify the system against this history.
struct RunHistory {
  uint64_t seed = 0;
  std::vector<SentMessage> messages;
  std::vector<GroupSpec> groups;
  Findings findings;
};

// Returns a body that is a function of seed, number and size, so that a receiver can identify the message and
// verify every byte. `bytes` must be at least kBodyBytesMin.
inline constexpr size_t kBodyBytesMin = 18;
std::string MakeBody(uint64_t seed, uint32_t number, size_t bytes);
// Returns the message number if `body` is an unmodified result of MakeBody.
std::optional<uint32_t> ReadBody(uint64_t seed, std::string_view body);

// Returns a pseudo-random value that depends only on the arguments, not on the order of calls.
uint64_t StableDraw(uint64_t seed, uint32_t number, std::string_view purpose);

}  // namespace orbitmq::sim
