// SPDX-License-Identifier: Apache-2.0
#include "broker/message/timer_messages.h"

#include <algorithm>
#include <set>
#include <utility>

#include "broker/message/message_identity.h"
#include "common/base/injected_bug.h"
#include "common/base/java_hash.h"
#include "common/base/java_int.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/messages/timer_bodies.h"

namespace orbitmq::broker {
namespace {

// Marks a recall that does not change the number of pending messages.
constexpr std::string_view kUncountedProperty = "ORBITMQ_UNCOUNTED";
// The ContentFingerprint of the message that a recall cancels.
constexpr std::string_view kRecalledContentProperty = "ORBITMQ_RECALLED_CONTENT";

// A time in the year 6429. Sums of such times do not overflow.
constexpr int64_t kTimeMsMax = int64_t{1} << 47;
constexpr int64_t kWindowMsMin = 4000;

int64_t RollCountOf(const MessageView& record) {
  return TimeProperty(record.properties, property::kTimerRollTimes).value_or(0);
}

bool IsRecall(const MessageView& record) {
  return FindProperty(record.properties, property::kTimerDelUniqueKey).has_value();
}

// nullopt: the recall cancels any content, as all of Apache's do.
std::optional<int64_t> RecalledContentOf(const MessageView& recall) {
  return ParseJavaInt<int64_t>(FindProperty(recall.properties, kRecalledContentProperty).value_or(""));
}

// Apache's broker accepts messages whose properties are already at the size limit.
void SetPropertyIfItFits(PutMessage& message, std::string_view name, int64_t value) {
  constexpr size_t kEntryBytesMax = 48;
  if (message.properties.size() + kEntryBytesMax > kPropertiesBytesMax) return;
  SetProperty(message.properties, name, StrCat(value));
}

}  // namespace

std::optional<int64_t> TimeProperty(std::string_view properties, std::string_view name) {
  const auto number = ParseJavaInt<int64_t>(FindProperty(properties, name).value_or(""));
  return number >= 0 && number <= kTimeMsMax ? number : std::nullopt;
}

QueueKey TimerQueue() { return {std::string(names::kWheelTimerTopic), 0}; }
QueueKey TimerProgressQueue() { return {std::string(names::kWheelTimerTopic), 1}; }

TimerWheel TimerWheel::Of(const BrokerOptions& options) {
  const int64_t precision = options.timer_precision_ms;
  return {precision, std::max(kWindowMsMin, precision * options.timer_roll_window_slot)};
}

Result<std::optional<int64_t>> DeliveryTimeOf(std::string_view properties, int64_t now_ms) {
  struct Form {
    std::string_view name;
    int64_t unit_ms;  // 0 for an absolute time.
  };
  // The first property that is present wins, as in Apache. The last is ons-client's, which Apache ignores.
  constexpr Form kForms[] = {{property::kTimerDelaySec, 1000},
                             {property::kTimerDelayMs, 1},
                             {property::kTimerDeliverMs, 0},
                             {property::kStartDeliverTime, 0}};
  for (const Form& form : kForms) {
    const auto text = FindProperty(properties, form.name);
    if (!text) continue;
    const auto value = TimeProperty(properties, form.name);
    if (!value) {
      return Status(StatusCode::kInvalidArgument,
                    StrCat("property ", form.name, " is '", Printable(*text, 64),
                           "', which is negative, too large or not an integer"));
    }
    if (form.unit_ms == 0) return value;
    // A message with TIMER_OUT_MS has already been delayed and is being forwarded by a consumer or broker.
    if (*value == 0 || FindProperty(properties, property::kTimerOutMs)) return std::optional(now_ms);
    return std::optional(now_ms + 1 + *value * form.unit_ms);  // +1: the current millisecond has begun.
  }
  return std::optional<int64_t>();
}

size_t TimerPropertiesBytesMax(std::string_view topic) {
  // Space for the properties that the broker adds to a timer message, excluding the topic name.
  constexpr size_t kAddedBytes = 256;
  return kPropertiesBytesMax - kAddedBytes - topic.size();
}

void MoveToTimerQueue(PutMessage& message, int64_t due_ms, const TimerWheel& wheel) {
  constexpr std::string_view kStale[] = {property::kTimerOutMs, kTimerDueProperty, property::kRealTopic,
                                         property::kRealQueueId, property::kTimerRollTimes};
  RemoveProperties(message.properties, kStale);
  AppendProperty(message.properties, property::kTimerOutMs, StrCat(wheel.SlotOf(due_ms)));
  AppendProperty(message.properties, kTimerDueProperty, StrCat(due_ms));
  AppendProperty(message.properties, property::kRealTopic, message.topic);
  AppendProperty(message.properties, property::kRealQueueId, StrCat(message.queue_id));
  message.topic = names::kWheelTimerTopic;
  message.queue_id = 0;
  message.due_ms = due_ms;
}

Result<RecallLookup> LookUpRecall(const RecallTarget& target, const TimerWheel& wheel,
                                  store::MessageStore& store) {
  std::set<uint32_t> sent;  // Content fingerprints.
  std::set<std::optional<int64_t>> recalled;
  std::string moved_to;  // Of the first move, which the search sees last.
  const auto visit = [&](const MessageView& record) {
    const auto entry = TimerEntryOf(record, wheel);
    if (!entry.ok() || entry->topic_hash != JavaStringHash(target.topic) ||
        wheel.SlotOf(entry->due().at_ms) != wheel.SlotOf(target.due_ms)) {
      return false;
    }
    if (!IsRecall(record)) {
      sent.insert(ContentFingerprint(record));
      return false;
    }
    recalled.insert(RecalledContentOf(record));
    if (FindProperty(record.properties, property::kRealTopic) == target.topic)
      moved_to =
          std::string(FindProperty(record.properties, proto::kTimerMovedToProperty).value_or(moved_to));
    return false;
  };
  const auto search = SearchUniqueKey(names::kWheelTimerTopic, target.unique_key, store, visit);
  if (!search.ok()) return search.status();
  // A search that has reached the message has seen every recall that followed it.
  if (*search == KeySearch::kTruncated && sent.empty()) return TooManyWithIdError();
  std::set<uint32_t> pending = sent;
  std::erase_if(pending, [&](uint32_t content) {
    return recalled.contains(std::nullopt) || recalled.contains(content);
  });
  RecallLookup lookup{.moved_to = std::move(moved_to)};
  if (pending.empty()) lookup.effect = recalled.empty() ? RecallEffect::kNoMatch : RecallEffect::kDuplicate;
  // This includes a message that is already recalled: its producer may be repeating the recall.
  // A moved message is still pending elsewhere, so it is ambiguous whatever the format of its id.
  lookup.ambiguous = !pending.empty() && sent.size() > 1 &&
                     (HasGeneratedFormat(target.unique_key) || !lookup.moved_to.empty());
  // A duplicate may name any message that is already recalled. A truncated search may have missed a message.
  if (pending.size() <= 1 && !sent.empty() && *search != KeySearch::kTruncated)
    lookup.content = *(pending.empty() ? sent : pending).begin();
  return lookup;
}

std::string WhyNotRecallable(const RecallTarget& target, const RecallLookup& lookup) {
  if (lookup.ambiguous)
    return "a different message has the same id and is due at the same time, and would be cancelled too";
  if (lookup.moved_to.empty()) return "";
  return StrCat("the message was moved to ", Printable(lookup.moved_to), "; its recall handle is now ",
                EncodeRecallHandle({target.topic, lookup.moved_to, target.due_ms, target.unique_key}));
}

PutMessage BuildRecallMessage(const RecallTarget& target, const RecallLookup& lookup,
                              const BrokerOptions& options) {
  PutMessage recall;
  recall.topic = target.topic;
  recall.body = "0";
  AppendProperty(recall.properties, property::kTags, "_RECALL_TAG_");
  // Only an effective recall gets a UNIQ_KEY, so that repeated recalls cannot crowd the message out of key
  // index results.
  AppendProperty(recall.properties,
                 lookup.effect == RecallEffect::kCancels ? property::kUniqueKey : kUncountedProperty,
                 target.unique_key);
  AppendProperty(recall.properties, property::kTimerDelUniqueKey,
                 options.append_topic_for_timer_delete_key ? StrCat(target.topic, "+", target.unique_key)
                                                           : target.unique_key);
  if (lookup.content) AppendProperty(recall.properties, kRecalledContentProperty, StrCat(*lookup.content));
  AppendProperty(recall.properties, property::kTimerDeliverMs, StrCat(target.due_ms));
  MoveToTimerQueue(recall, target.due_ms, TimerWheel::Of(options));
  return recall;
}

Result<TimerEntry> TimerEntryOf(const MessageView& record, const TimerWheel& wheel) {
  const auto slot = TimeProperty(record.properties, property::kTimerOutMs);
  const auto topic = FindProperty(record.properties, property::kRealTopic);
  if (!slot || !topic) {
    return Status(StatusCode::kCorrupt, "the timer message has no TIMER_OUT_MS or REAL_TOPIC");
  }
  const auto exact = TimeProperty(record.properties, kTimerDueProperty);
  TimerEntry entry{.at_ms = exact > slot ? *exact : *slot + wheel.precision_ms,
                   .offset = record.queue_offset.value,
                   .log_offset = record.log_offset,
                   .topic_hash = JavaStringHash(*topic),
                   .kind = IsRecall(record) ? TimerEntry::Kind::kRecall : TimerEntry::Kind::kMessage};
  if (BugInjected(Bug::kTimerAtSlotStart)) entry.at_ms = *slot + 1;
  // A recall stays pending until the end of its slot.
  if (entry.kind == TimerEntry::Kind::kRecall) {
    entry.at_ms = wheel.SlotOf(entry.at_ms) + wheel.precision_ms;
    if (FindProperty(record.properties, kUncountedProperty)) entry.topic_hash = 0;
  }
  // Apache's roll rule. An Apache slave expects the copy at the time when its own wheel would have rolled the
  // message.
  const int64_t stored = std::clamp<int64_t>(ToEpochMillis(record.store_time), 0, kTimeMsMax);
  const int64_t excess = wheel.SlotOf(entry.at_ms) - wheel.SlotOf(stored + 1) - wheel.window_ms;
  if (excess < 0) return entry;
  const int64_t roll_at = stored + (excess < wheel.window_ms / 3 ? wheel.window_ms / 2 : wheel.window_ms);
  entry.delay_after_roll_s =
      static_cast<int32_t>(std::clamp<int64_t>((entry.at_ms - roll_at + 999) / 1000, 0, INT32_MAX));
  entry.at_ms -= int64_t{entry.delay_after_roll_s} * 1000;
  return entry;
}

RecallKey RecallKeyOf(const MessageView& record) {
  const std::string topic = StrCat(FindProperty(record.properties, property::kRealTopic).value_or(""), "+");
  const std::string_view name = IsRecall(record) ? property::kTimerDelUniqueKey : property::kUniqueKey;
  std::string_view key = FindProperty(record.properties, name).value_or("");
  // A recall may be prefixed with the topic, depending on appendTopicForTimerDeleteKey when it was written.
  while (key.starts_with(topic)) key.remove_prefix(topic.size());
  return {topic, std::hash<std::string_view>()(key)};
}

void RecallSet::Add(const MessageView& recall) {
  recalls_.emplace(RecallKeyOf(recall), RecalledContentOf(recall));
}

bool RecallSet::Cancels(const MessageView& message) const {
  if (recalls_.empty()) return false;
  const RecallKey key = RecallKeyOf(message);
  const auto first = recalls_.lower_bound({key, std::nullopt});
  if (first == recalls_.end() || first->first != key) return false;
  return !first->second || recalls_.contains({key, ContentFingerprint(message)});
}

Result<TimerRecordStatus> LookUpTimerRecord(const MessageView& record, store::MessageStore& store) {
  RecallSet recalls;
  const auto is_later_copy = [&](const MessageView& other) {
    if (other.log_offset == record.log_offset) return false;
    const auto same = [&](std::string_view name) {
      return FindProperty(other.properties, name) == FindProperty(record.properties, name);
    };
    if (!same(property::kTimerOutMs) || RecallKeyOf(other) != RecallKeyOf(record)) return false;
    if (IsRecall(other) != IsRecall(record)) {
      if (IsRecall(other)) recalls.Add(other);
      return false;
    }
    // An application may send different messages with one UNIQ_KEY.
    return other.log_offset > record.log_offset && RollCountOf(other) > RollCountOf(record) &&
           other.born_time == record.born_time && other.body == record.body && same(property::kRealQueueId) &&
           same(property::kTags) && same(kTimerDueProperty);
  };
  const std::string_view id = FindProperty(record.properties, property::kUniqueKey).value_or("");
  const auto search = SearchUniqueKey(names::kWheelTimerTopic, id, store, is_later_copy);
  if (!search.ok()) return search.status();
  return TimerRecordStatus{.superseded = *search == KeySearch::kFound, .recalled = recalls.Cancels(record)};
}

PutMessage DeliveredCopy(const MessageView& record, QueueKey to, int64_t now_ms) {
  // Give consumers the same properties as Apache's broker does.
  PutMessage copy = CopyStoredMessage(record, std::move(to));
  RemoveProperty(copy.properties, kTimerDueProperty);
  SetPropertyIfItFits(copy, property::kTimerEnqueueMs, ToEpochMillis(record.store_time));
  SetPropertyIfItFits(copy, property::kTimerDequeueMs, now_ms);
  return copy;
}

PutMessage RolledCopy(const MessageView& record) {
  PutMessage copy = CopyStoredMessage(record, TimerQueue());
  SetPropertyIfItFits(copy, property::kTimerRollTimes, RollCountOf(record) + 1);
  return copy;
}

}  // namespace orbitmq::broker
