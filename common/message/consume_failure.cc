// SPDX-License-Identifier: Apache-2.0
#include "common/message/consume_failure.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/message/message_properties.h"

namespace orbitmq {
namespace {

constexpr std::string_view kFailureProperties[] = {property::kFailureReason, property::kFailureConsumer,
                                                   property::kFailureReconsumeTimes};
// Leaves any broker the room for what it adds to a retry.
constexpr size_t kPropertiesWithFailureBytesMax = 30'000;

std::string BoundedFailureText(std::string_view text, size_t bytes_max) {
  constexpr std::string_view kEllipsis = "...";
  std::string line(text.substr(0, bytes_max + 1));
  std::ranges::replace_if(
      line, [](char c) { return c == '\n' || c == '\r' || c == '\t'; }, ' ');
  std::string whole = Printable(line, bytes_max);
  return whole.size() <= bytes_max ? whole : Printable(line, bytes_max - kEllipsis.size());
}

}  // namespace

ConsumeFailure BoundedFailure(std::string_view reason, std::string_view consumer) {
  return {BoundedFailureText(reason, kFailureReasonBytesMax),
          BoundedFailureText(consumer, kFailureConsumerBytesMax)};
}

std::optional<RecordedFailure> FindFailure(std::string_view properties, int32_t reconsume_times) {
  const auto times = FindProperty(properties, property::kFailureReconsumeTimes);
  if (!times || ParseInt<int32_t>(*times) != reconsume_times) return std::nullopt;
  const auto consumer = FindProperty(properties, property::kFailureConsumer);
  if (!consumer) return std::nullopt;
  return RecordedFailure{FindProperty(properties, property::kFailureReason).value_or(""), *consumer};
}

void RemoveFailure(std::string& properties) {
  if (FindProperty(properties, property::kFailureReconsumeTimes))
    RemoveProperties(properties, kFailureProperties);
}

void ReplaceFailure(std::string& properties, int32_t reconsume_times, const ConsumeFailure& failure) {
  RemoveFailure(properties);
  const auto is_set = [&properties](std::string_view name) {
    return FindProperty(properties, name).has_value();
  };
  if (failure.consumer.empty() || std::ranges::any_of(kFailureProperties, is_set)) return;
  const size_t bytes_before = properties.size();
  if (!failure.reason.empty()) AppendProperty(properties, property::kFailureReason, failure.reason);
  AppendProperty(properties, property::kFailureConsumer, failure.consumer);
  AppendProperty(properties, property::kFailureReconsumeTimes, StrCat(reconsume_times));
  if (properties.size() > kPropertiesWithFailureBytesMax) properties.resize(bytes_before);
}

}  // namespace orbitmq
