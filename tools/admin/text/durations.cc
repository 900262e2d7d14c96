// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/text/durations.h"

#include "common/base/strings.h"
#include "common/message/delay_levels.h"

namespace orbitmq::tools {
namespace {

constexpr Millis kDurationMax = std::chrono::days(3650);  // As for the other units.

}  // namespace

std::optional<Millis> ParseToolDuration(std::string_view text) {
  if (text.ends_with("ms")) {
    const auto count = ParseInt<int64_t>(text.substr(0, text.size() - 2));
    return count && *count >= 0 && Millis(*count) <= kDurationMax ? std::optional(Millis(*count))
                                                                  : std::nullopt;
  }
  const auto levels = ParseDelayLevels(text);
  return levels.ok() && levels->size() == 1 ? std::optional(levels->front()) : std::nullopt;
}

Result<int64_t> ParseDurationIn(DurationUnit unit, std::string_view text) {
  if (const auto count = ParseInt<int64_t>(text)) return *count;
  const auto span = ParseToolDuration(text);
  if (span && *span % unit.length == Millis(0)) return *span / unit.length;
  return Status(StatusCode::kInvalidArgument,
                StrCat("'", Printable(text), "' is not a whole number of ", unit.plural,
                       span ? "" : " or a duration such as 2h or 7d"));
}

}  // namespace orbitmq::tools
