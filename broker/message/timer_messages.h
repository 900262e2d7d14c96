// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "broker/config/broker_options.h"
#include "broker/message/put_message.h"
#include "common/message/recall_handle.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The records of the timer topic, and the messages derived from them. Times are epoch milliseconds.
// Format: docs/internals/store-format/timers.md.

// Timer messages and recalls wait in the first queue. The second queue, which Apache's broker does not read,
// records which of them are finished.
QueueKey TimerQueue();
QueueKey TimerProgressQueue();

// The dimensions of Apache's timer wheel, which OrbitMQ's files also follow.
struct TimerWheel {
  int64_t precision_ms = 0;  // The width of a slot.
  int64_t window_ms = 0;     // Messages due further ahead than this are rolled.

  static TimerWheel Of(const BrokerOptions& options);
  // Returns the start of the slot that contains `at_ms`. A slot covers the interval (start, end].
  int64_t SlotOf(int64_t at_ms) const { return (at_ms - 1) / precision_ms * precision_ms; }
};

// The order in which records are processed.
struct TimerKey {
  int64_t at_ms = 0;
  int64_t offset = 0;
  friend auto operator<=>(const TimerKey&, const TimerKey&) = default;
};
inline constexpr TimerKey kLastTimerKey{std::numeric_limits<int64_t>::max(), 0};

// The action to take for one record of the timer queue, and its time.
struct TimerEntry {
  enum class Kind : uint8_t {
    kMessage,
    kRecall,   // Cancels a message that is due in the same slot.
    kInvalid,  // The record has expired or is corrupt.
  };
  int64_t at_ms = 0;
  int64_t offset = 0;
  LogOffset log_offset{};
  int32_t topic_hash = 0;  // Java hash code of the destination topic.
  // If positive, the message is due this many seconds after at_ms, and at at_ms it is only re-appended
  // ("rolled").
  int32_t delay_after_roll_s = 0;
  Kind kind = Kind::kInvalid;

  TimerKey key() const { return {at_ms, offset}; }
  TimerKey due() const { return {at_ms + int64_t{delay_after_roll_s} * 1000, offset}; }
  bool rolls() const { return delay_after_roll_s > 0; }
  // This entry's contribution to the number of pending messages.
  int64_t pending_count_delta() const { return kind == Kind::kRecall ? -1 : 1; }
  friend bool operator==(const TimerEntry&, const TimerEntry&) = default;
};

// A time or duration property; nullopt if it is missing, not a number or out of range.
std::optional<int64_t> TimeProperty(std::string_view properties, std::string_view name);

// The requested delivery time, or nullopt if there is none. A kInvalidArgument error names the property that
// is non-numeric, negative or too large.
Result<std::optional<int64_t>> DeliveryTimeOf(std::string_view properties, int64_t now_ms);
// The maximum size of the properties of a timer message for `topic`, leaving space for those that the broker
// adds.
size_t TimerPropertiesBytesMax(std::string_view topic);
// Moves the message to the timer queue and saves its destination and delivery time in its properties.
void MoveToTimerQueue(PutMessage& message, int64_t due_ms, const TimerWheel& wheel);

enum class RecallEffect : uint8_t { kCancels, kDuplicate, kNoMatch };
struct RecallLookup {
  RecallEffect effect = RecallEffect::kCancels;
  std::string moved_to{};  // The replica group to which an earlier recall moved the message, if any.
  bool ambiguous = false;  // The recall would cancel different messages whose generated ids collide.
  std::optional<uint32_t> content{};  // The ContentFingerprint to which the recall can be restricted.
};
// Consults the key index. Errors: those of SearchUniqueKey, and TooManyWithIdError. Blocks.
Result<RecallLookup> LookUpRecall(const RecallTarget& target, const TimerWheel& wheel,
                                  store::MessageStore& store);
// Explains to the client why its recall must be rejected; empty if it need not be.
std::string WhyNotRecallable(const RecallTarget& target, const RecallLookup& lookup);
// Builds the record that recalls a message. The caller sets its hosts and born time.
PutMessage BuildRecallMessage(const RecallTarget& target, const RecallLookup& lookup,
                              const BrokerOptions& options);

// Depends only on the record and the wheel, so all replicas agree. kCorrupt if the record has no delivery
// time.
Result<TimerEntry> TimerEntryOf(const MessageView& record, const TimerWheel& wheel);
// The topic and a hash of the unique key. The topic is not hashed, because a producer could then construct a
// collision to recall another topic's message.
using RecallKey = std::pair<std::string, uint64_t>;
// Equal for a message and its recall.
RecallKey RecallKeyOf(const MessageView& record);

// The recalls of one slot. A recall cancels the messages with its key and, if it names a content, only those
// with that content: a different message with the same id may be sent after it. The order of the records
// cannot decide this, because rolling changes it. Not thread-safe.
class RecallSet final {
 public:
  void Add(const MessageView& recall);
  bool Cancels(const MessageView& message) const;

 private:
  std::set<std::pair<RecallKey, std::optional<int64_t>>> recalls_;  // With the content, if any.
};

// The status of a timer record according to the key index.
struct TimerRecordStatus {
  bool superseded = false;  // Superseded by a later copy.
  bool recalled = false;
};
// Blocks. Without the key index (messageIndexEnable) it finds nothing. A record that a truncated search
// leaves in doubt counts as pending, because an extra delivery is better than a lost message or a blocked
// timer queue. `recalled` is not determined for a superseded record. Errors: those of SearchUniqueKey.
Result<TimerRecordStatus> LookUpTimerRecord(const MessageView& record, store::MessageStore& store);

// Both point into `record`.
PutMessage DeliveredCopy(const MessageView& record, QueueKey to, int64_t now_ms);
PutMessage RolledCopy(const MessageView& record);

}  // namespace orbitmq::broker
