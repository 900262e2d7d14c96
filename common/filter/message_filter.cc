// SPDX-License-Identifier: Apache-2.0
#include "common/filter/message_filter.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/filter/sql_filter.h"
#include "common/filter/tag_filter.h"

namespace orbitmq {
namespace {

Status CheckType(std::string_view expression_type) {
  if (IsTagExpression(expression_type) || expression_type == kExpressionTypeSql92) return {};
  return {StatusCode::kNotSupported,
          StrCat("unsupported filter expression type ", Printable(expression_type))};
}

}  // namespace

bool MessageFilter::MatchesCode(int64_t tags_code) const noexcept {
  const std::vector<int32_t>* wanted = codes();
  return wanted == nullptr || std::ranges::binary_search(*wanted, static_cast<int32_t>(tags_code));
}

Result<FilterRef> NewFilter(SubscriptionData subscription) {
  if (Status known = CheckType(subscription.expression_type); !known.ok()) return known;
  if (subscription.expression_type == kExpressionTypeSql92) {
    auto condition = ParseSql(subscription.sub_string);
    if (condition.ok()) return FilterRef(std::make_shared<const SqlFilter>(*std::move(condition)));
    return condition.status().Annotate(StrCat("SQL92 condition \"", Printable(subscription.sub_string), "\"",
                                              subscription.topic.empty() ? "" : " of topic ",
                                              Printable(subscription.topic)));
  }
  auto filter = std::make_shared<const TagFilter>(std::move(subscription));
  return filter->matches_all() ? FilterRef() : FilterRef(std::move(filter));
}

Result<FilterRef> NewFilter(std::string_view topic, std::string_view expression,
                            std::string_view expression_type) {
  if (Status known = CheckType(expression_type); !known.ok()) return known;
  if (expression == kSubscribeAll && IsTagExpression(expression_type)) return FilterRef();
  auto subscription = BuildSubscription(topic, expression, expression_type);
  if (!subscription.ok()) return subscription.status();
  return NewFilter(*std::move(subscription));
}

}  // namespace orbitmq
