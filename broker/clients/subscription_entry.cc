// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/subscription_entry.h"

#include <string>
#include <utility>

namespace orbitmq::broker {

SubscriptionRef NewSubscriptionEntry(const SubscriptionData& data, MemoryBudget& budget) {
  auto filter = NewFilter(data);
  const size_t bytes = SubscriptionBytes(data, filter.ok() ? filter->get() : nullptr);
  return std::make_shared<const SubscriptionEntry>(
      SubscriptionEntry{data, std::move(filter), budget.ForceTake(bytes)});
}

bool SameSubscription(const SubscriptionData& a, const SubscriptionData& b) {
  return a.topic == b.topic && a.sub_string == b.sub_string && a.expression_type == b.expression_type &&
         a.class_filter_mode == b.class_filter_mode && a.tags_set == b.tags_set && a.code_set == b.code_set;
}

size_t SubscriptionBytes(const SubscriptionData& data, const MessageFilter* filter) {
  constexpr size_t kEntry = 400;  // Includes the filter.
  constexpr size_t kTag = 200;    // A tag is stored in two sets and in the filter.
  size_t bytes = kEntry + (2 * (data.topic.size() + data.sub_string.size())) + data.expression_type.size();
  for (const std::string& tag : data.tags_set) bytes += kTag + (2 * tag.size());
  return bytes + (kTag * data.code_set.size()) + (filter == nullptr ? 0 : filter->cost().bytes);
}

}  // namespace orbitmq::broker
