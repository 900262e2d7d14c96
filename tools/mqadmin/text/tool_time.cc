// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/text/tool_time.h"

#include <cstdio>
#include <ctime>
#include <string>

#include "common/base/strings.h"
#include "common/base/time_text.h"
#include "common/env/real_file_system.h"
#include "common/env/time_zone.h"
#include "tools/admin/text/durations.h"

namespace orbitmq::tools {
namespace {

// Rewrites "2026-1-31#13:45:10:0" for ParseTimeText. Returns any other text unchanged.
std::string FromApacheFormat(const std::string& text) {
  std::tm at{};
  int millis = 0;
  int read = 0;
  const int fields = std::sscanf(text.c_str(), "%4d-%2d-%2d#%2d:%2d:%2d:%3d%n", &at.tm_year, &at.tm_mon,
                                 &at.tm_mday, &at.tm_hour, &at.tm_min, &at.tm_sec, &millis, &read);
  if (fields != 7 || static_cast<size_t>(read) != text.size()) return text;
  char iso[96];
  std::snprintf(iso, sizeof(iso), "%04d-%02d-%02dT%02d:%02d:%02d.%03d", at.tm_year, at.tm_mon, at.tm_mday,
                at.tm_hour, at.tm_min, at.tm_sec, millis);
  return iso;
}

}  // namespace

Result<int64_t> ParseToolTime(std::string_view text, int64_t now_ms) {
  if (text == "now") return now_ms;
  if (const auto millis = ParseInt<int64_t>(text)) {
    const Status plausible = CheckEpochMillis(*millis);
    return plausible.ok() ? Result<int64_t>(*millis) : plausible;
  }
  if (text.starts_with('-') || text.starts_with('+')) {
    if (const auto span = ParseToolDuration(text.substr(1)))
      return text[0] == '-' ? now_ms - span->count() : now_ms + span->count();
  }
  if (ParseToolDuration(text)) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat("'", text, "' is a duration; write -", text, " for a time in the past, or +", text,
                         " for one in the future"));
  }
  const std::string iso = FromApacheFormat(std::string(text));
  if (!ParseTimeText(iso, DefaultZone::kUtc).ok()) {
    return Status(
        StatusCode::kInvalidArgument,
        StrCat("'", Printable(text),
               "' is not a valid time; use now, a relative time (-10m, -7d, +2h), epoch milliseconds, "
               "a local time (2026-01-31, 2026-01-31 13:45, 2026-01-31T13:45:10 or Apache's "
               "2026-01-31#13:45:10:000), or a time with a zone (2026-01-31T13:45:10+02:00)"));
  }
  const bool local = ParseTimeText(iso + "Z", DefaultZone::kUtc).ok();
  const Status zone = local ? CheckTimeZone(*NewRealFileSystem()) : Status();
  return zone.ok() ? ParseTimeText(iso, DefaultZone::kLocal) : zone;
}

}  // namespace orbitmq::tools
