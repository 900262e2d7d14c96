// SPDX-License-Identifier: Apache-2.0
#include "broker/message/admission.h"

#include <algorithm>

#include "broker/config/limits.h"
#include "broker/message/copy_properties.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "common/message/recall_handle.h"
#include "remoting/access/limits.h"

namespace orbitmq::broker {
namespace {

// The room for a property that is set after a producer has sent the message.
struct Allowance {
  std::string_view name;
  size_t value_bytes = 0;

  constexpr size_t entry_bytes() const { return name.size() + value_bytes + 2; }
};

constexpr size_t kNumberBytes = 20;
constexpr size_t kBooleanBytes = 5;
constexpr size_t kGeneratedIdBytes = 56;  // With an IPv6 address.
constexpr size_t kLightQueueOffsetBytes = 14;

// Add a row for every property that a copy of a message can gain.
constexpr Allowance kAllowances[] = {
    // Sends.
    {property::kUniqueKey, kGeneratedIdBytes},
    {property::kCluster, limits::kTopicBytesMax},
    {property::kMsgRegion, limits::kTopicBytesMax},
    {property::kTraceSwitch, kBooleanBytes},
    {property::kWaitStoreMsgOk, kBooleanBytes},
    {property::kCrc32, kNumberBytes},
    {property::kInnerNum, kNumberBytes},
    {property::kInnerBase, kNumberBytes},
    // Delays, timers and transactions.
    {property::kDelayTimeLevel, kNumberBytes},
    {property::kRealTopic, limits::kRetryTopicBytesMax},
    {property::kRealQueueId, kNumberBytes},
    {property::kTimerDeliverMs, kNumberBytes},
    {property::kTimerOutMs, kNumberBytes},
    {kTimerDueProperty, kNumberBytes},
    {property::kTimerEnqueueMs, kNumberBytes},
    {property::kTimerDequeueMs, kNumberBytes},
    {property::kTimerRollTimes, kNumberBytes},
    {property::kTransactionCheckTimes, kNumberBytes},
    {kTransactionOwnerProperty, limits::kUserNameBytesMax},
    {kTransactionMovedProperty, 3 * kNumberBytes},
    // Retries and dead letters.
    {property::kRetryTopic, limits::kRetryTopicBytesMax},
    {property::kFirstPopTime, kNumberBytes},
    {property::kPopCk, limits::kTopicBytesMax + 4 * kNumberBytes},  // Five of its numbers are short.
    {kPopOriginProperty, limits::kRetryTopicBytesMax + 3 * kNumberBytes},
    {kOriginGroupProperty, limits::kGroupBytesMax},
    {kResentProperty, 4 * kNumberBytes},
    // Apache's consumers, when they send a message to their retry topic.
    {property::kMinOffset, kNumberBytes},
    {property::kMaxOffset, kNumberBytes},
    {property::kConsumeStartTime, kNumberBytes},
    {property::kReconsumeTime, kNumberBytes},
    {property::kMaxReconsumeTimes, kNumberBytes},
    {property::kInstanceId, limits::kGroupBytesMax},
};
// These two grow with the message, which is charged for the difference.
constexpr Allowance kOriginIdAllowance{property::kOriginMessageId, kGeneratedIdBytes};
constexpr Allowance kOffsetsAllowance{property::kInnerMultiQueueOffset, 0};

constexpr size_t AllowedBytes() {
  size_t bytes = kOriginIdAllowance.entry_bytes() + kOffsetsAllowance.entry_bytes();
  for (const Allowance& allowance : kAllowances) bytes += allowance.entry_bytes();
  return bytes;
}
static_assert(limits::kBinaryPropertiesBytesMax + AllowedBytes() <= kPropertiesBytesMax);

// Above that limit, only this much of the allowances may be in use at the send. The rest of the record holds
// what a retry adds even with the longest names, but not the sum of all allowances.
constexpr size_t kAllowedAtSendBytes = 560;

// How much of its allowance a property uses. The rest of a longer value, and any repetition, is charged.
size_t UsedBytes(std::string_view properties, const Allowance& allowance, size_t extra_bytes = 0) {
  const auto value = FindProperty(properties, allowance.name);
  if (!value) return 0;
  return std::min(Allowance{allowance.name, value->size()}.entry_bytes(),
                  allowance.entry_bytes() + extra_bytes);
}

// An upper bound of ProducerPropertiesBytes that needs few lookups.
size_t BytesBeforeFixedAllowances(std::string_view properties) {
  // The Java client copies the id to ORIGIN_MESSAGE_ID.
  const size_t id_bytes = FindProperty(properties, property::kUniqueKey).value_or("").size();
  const size_t origin_bytes = id_bytes - std::min(id_bytes, kGeneratedIdBytes);
  const auto queues = FindProperty(properties, property::kInnerMultiDispatch);
  const size_t offsets_bytes = queues ? (std::ranges::count(*queues, ',') + 1) * kLightQueueOffsetBytes : 0;
  const size_t terminator_bytes = properties.ends_with(kPropertyEnd) ? 0 : 1;
  return properties.size() + terminator_bytes + origin_bytes + offsets_bytes -
         UsedBytes(properties, kOriginIdAllowance, origin_bytes) -
         UsedBytes(properties, kOffsetsAllowance, offsets_bytes);
}

bool HasRoomForAllAllowances(std::string_view properties) {
  constexpr size_t kLimit = limits::kBinaryPropertiesBytesMax;
  // No byte costs more than a comma between light queues.
  if (properties.size() < kLimit / (1 + kLightQueueOffsetBytes)) return true;
  return BytesBeforeFixedAllowances(properties) <= kLimit || ProducerPropertiesBytes(properties) <= kLimit;
}

bool HasNul(std::string_view properties) { return properties.find('\0') != std::string_view::npos; }

}  // namespace

size_t ProducerPropertiesBytes(std::string_view properties) {
  size_t bytes = BytesBeforeFixedAllowances(properties);
  for (const Allowance& allowance : kAllowances) bytes -= UsedBytes(properties, allowance);
  return bytes;
}

Status AdmitProperties(std::string_view properties, RecordCrc crc) {
  if (crc == RecordCrc::kNone && HasNul(properties)) {
    return {StatusCode::kInvalidArgument,
            "the properties contain a NUL byte, which a broker with enabledAppendPropCRC=false cannot store "
            "safely; encode the value as text, or move it to the body"};
  }
  if (HasRoomForAllAllowances(properties)) return {};
  const bool binary = HasNul(properties);
  const size_t limit = binary ? limits::kBinaryPropertiesBytesMax : limits::kProducerPropertiesBytesMax;
  const size_t bytes = std::max(ProducerPropertiesBytes(properties),
                                binary ? 0 : BytesBeforeFixedAllowances(properties) - kAllowedAtSendBytes);
  if (bytes <= limit) return {};
  const bool has_light_queues = FindProperty(properties, property::kInnerMultiDispatch).has_value();
  return {StatusCode::kInvalidArgument,
          StrCat("the message is illegal: its properties need ", bytes, " bytes, but the limit is ", limit,
                 binary ? " if they contain a NUL byte" : "", "; move large values to the body",
                 has_light_queues ? ", or split the light queues across several messages" : "")};
}

Status AdmitEntries(std::span<const BatchEntry> entries, RecordCrc crc) {
  for (size_t i = 0; i < entries.size(); ++i) {
    if (Status s = AdmitProperties(entries[i].properties, crc); !s.ok())
      return s.Annotate(StrCat("batch entry ", i));
  }
  return {};
}

Status AdmitMessage(const PutMessage& message, std::string_view sent_to, RecordCrc crc) {
  const bool is_retry = (IsRetryTopic(sent_to) || IsDlqTopic(sent_to)) &&
                        message.topic != names::kTransHalfTopic && message.topic != names::kWheelTimerTopic;
  if (is_retry && message.properties.size() + kRecordCrcBytes < kPropertiesBytesMax &&
      !HasNul(message.properties))
    return {};
  return AdmitProperties(message.properties, crc);
}

void AdmitFailure(PutMessage& copy, const ConsumeFailure& failure) {
  ReplaceFailure(copy.properties, copy.reconsume_times, failure);
  if (!HasRoomForAllAllowances(copy.properties)) RemoveFailure(copy.properties);
}

}  // namespace orbitmq::broker
