// SPDX-License-Identifier: Apache-2.0
#include "common/filter/subscription.h"

#include "common/base/java_hash.h"
#include "common/base/strings.h"
#include "common/filter/limits.h"

namespace orbitmq {
namespace {

constexpr std::string_view kTagSeparator = "||";

Status InvalidSubscription(std::string_view topic, std::string_view expression, std::string_view why) {
  return {StatusCode::kInvalidArgument,
          StrCat(topic.empty() ? "subscription" : "subscription of topic ", Printable(topic),
                 ", expression \"", Printable(expression), "\": ", why)};
}

}  // namespace

bool CanBeSubscribed(std::string_view tag) {
  return !tag.empty() && JavaTrim(tag).size() == tag.size() &&
         tag.find(kTagSeparator) == std::string_view::npos;
}

Result<SubscriptionData> BuildSubscription(std::string_view topic, std::string_view expression) {
  SubscriptionData out;
  out.topic = topic;
  if (expression.empty() || expression == kSubscribeAll) return out;
  if (expression.size() > limits::kExpressionBytesMax)
    return InvalidSubscription(topic, expression, "longer than 64 KiB");
  out.sub_string = expression;
  bool only_separators = true;
  for (const std::string_view piece : Split(expression, kTagSeparator)) {
    only_separators = only_separators && piece.empty();
    const std::string_view tag = JavaTrim(piece);
    if (tag.empty()) continue;
    if (out.tags_set.size() == limits::kTagsPerSubscriptionMax)
      return InvalidSubscription(topic, expression, "more than 1024 tags");
    out.tags_set.emplace(tag);
    out.code_set.insert(JavaStringHash(tag));
  }
  if (only_separators)
    return InvalidSubscription(topic, expression,
                               "contains only separators; expected \"tagA || tagB\" or \"*\"");
  return out;
}

Result<SubscriptionData> BuildSubscription(std::string_view topic, std::string_view expression,
                                           std::string_view expression_type) {
  if (IsTagExpression(expression_type)) return BuildSubscription(topic, expression);
  if (expression.empty()) {
    return InvalidSubscription(
        topic, expression, StrCat("empty, but type ", Printable(expression_type), " needs an expression"));
  }
  if (expression.size() > limits::kExpressionBytesMax)
    return InvalidSubscription(topic, expression, "longer than 64 KiB");
  SubscriptionData out;
  out.topic = topic;
  out.sub_string = expression;
  out.expression_type = expression_type;
  return out;
}

}  // namespace orbitmq
