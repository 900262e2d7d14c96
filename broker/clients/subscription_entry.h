// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <memory>

#include "common/base/memory_budget.h"
#include "common/filter/message_filter.h"

namespace orbitmq::broker {

// A subscription with its filter; immutable.
struct SubscriptionEntry {
  SubscriptionData data;     // Its version may come from any of the members that share this entry.
  Result<FilterRef> filter;  // The compiled filter, or the compile error.
  MemoryBudget::Units reservation;
};
using SubscriptionRef = std::shared_ptr<const SubscriptionEntry>;

SubscriptionRef NewSubscriptionEntry(const SubscriptionData& data, MemoryBudget& budget);
// Compares everything except the version.
bool SameSubscription(const SubscriptionData& a, const SubscriptionData& b);
// The estimated memory of a subscription and its filter, which may be null.
size_t SubscriptionBytes(const SubscriptionData& data, const MessageFilter* filter);

}  // namespace orbitmq::broker
