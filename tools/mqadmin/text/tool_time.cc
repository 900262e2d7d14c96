// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/text/tool_time.h"

#include <cstdio>
#include <ctime>
#include <string>

#include "common/base/strings.h"
#include "common/base/time_text.h"
#include "tools/admin/text/durations.h"

namespace orbitmq::tools {

Result<int64_t> ParseToolTime(std::string_view text, int64_t now_ms) {
  if (text == "now") return now_ms;
  if (const auto millis = ParseInt<int64_t>(text)) return *millis;
  if (text.starts_with('-') || text.starts_with('+')) {
    if (const auto span = ParseToolDuration(text.substr(1)))
      return text[0] == '-' ? now_ms - span->count() : now_ms + span->count();
  }
  if (ParseToolDuration(text)) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("'", text, "' is a duration; write -", text, " for a time in the past, or +", text,
                         " for one in the future"));
  }
  if (const auto time = ParseTimeText(text, DefaultZone::kLocal); time.ok()) return *time;
  const std::string copy(text);
  std::tm local{};
  int millis = 0;
  int read = 0;
  const int fields =
      std::sscanf(copy.c_str(), "%4d-%2d-%2d#%2d:%2d:%2d:%3d%n", &local.tm_year, &local.tm_mon,
                  &local.tm_mday, &local.tm_hour, &local.tm_min, &local.tm_sec, &millis, &read);
  const bool valid = fields == 7 && static_cast<size_t>(read) == text.size() && local.tm_mon >= 1 &&
                     local.tm_mon <= 12 && local.tm_mday >= 1 && local.tm_mday <= 31 && local.tm_hour < 24 &&
                     local.tm_min < 60 && local.tm_sec < 60;
  if (!valid) {
    return Status(
        StatusCode::kInvalidArgument,
        StrCat("'", Printable(text),
               "' is not a valid time; use now, a relative time (-10m, -7d, +2h), epoch milliseconds, "
               "a local time (2026-01-31, 2026-01-31 13:45, 2026-01-31T13:45:10 or Apache's "
               "2026-01-31#13:45:10:000), or a time with a zone (2026-01-31T13:45:10+02:00)"));
  }
  local.tm_year -= 1900;
  local.tm_mon -= 1;
  local.tm_isdst = -1;
  return static_cast<int64_t>(std::mktime(&local)) * 1000 + millis;
}

}  // namespace orbitmq::tools
