// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include "common/base/strings.h"
#include "common/filter/subscription.h"

namespace orbitmq {

// Subscriptions with the same key select the same messages. The order and spacing of tags do not matter.
// SQL92 conditions are compared as text.
inline std::string FilterKey(const SubscriptionData& subscription) {
  if (!IsTagExpression(subscription.expression_type))
    return StrCat(subscription.expression_type, ":", subscription.sub_string);
  std::string key = "TAG:";
  if (subscription.sub_string == kSubscribeAll) return key;
  for (const std::string& tag : subscription.tags_set) StrAppend(key, tag, "||");
  return key;
}

}  // namespace orbitmq
