// SPDX-License-Identifier: Apache-2.0
#include "common/base/time_text.h"

#include <ctime>
#include <optional>
#include <set>
#include <string>

#include "common/base/strings.h"
#include "common/base/system/c_library.h"

namespace orbitmq {
namespace {

Status InvalidTime(std::string_view text) {
  return {StatusCode::kInvalidArgument, StrCat("'", Printable(text), "' is not a valid time")};
}

bool IsDigit(char c) { return c >= '0' && c <= '9'; }

// Reads a number with exactly this many digits.
std::optional<int> ConsumeNumber(std::string_view& text, size_t digits) {
  if (text.size() < digits) return std::nullopt;
  int number = 0;
  for (size_t i = 0; i < digits; ++i) {
    if (!IsDigit(text[i])) return std::nullopt;
    number = number * 10 + (text[i] - '0');
  }
  text.remove_prefix(digits);
  return number;
}

bool ConsumeChar(std::string_view& text, char c) {
  if (text.empty() || text.front() != c) return false;
  text.remove_prefix(1);
  return true;
}

// "2026-01-31".
bool ConsumeDate(std::string_view& text, std::tm& parts) {
  const auto year = ConsumeNumber(text, 4);
  const bool first = ConsumeChar(text, '-');
  const auto month = ConsumeNumber(text, 2);
  const bool second = ConsumeChar(text, '-');
  const auto day = ConsumeNumber(text, 2);
  if (!year || !first || !month || !second || !day) return false;
  parts.tm_year = *year - 1900;
  parts.tm_mon = *month - 1;
  parts.tm_mday = *day;
  return true;
}

// "13:45", "13:45:10", "13:45:10.123".
bool ConsumeTimeOfDay(std::string_view& text, std::tm& parts, int& millis) {
  const auto hour = ConsumeNumber(text, 2);
  const bool colon = ConsumeChar(text, ':');
  const auto minute = ConsumeNumber(text, 2);
  if (!hour || !colon || !minute || *hour > 23 || *minute > 59) return false;
  parts.tm_hour = *hour;
  parts.tm_min = *minute;
  if (!ConsumeChar(text, ':')) return true;
  const auto second = ConsumeNumber(text, 2);
  if (!second || *second > 59) return false;
  parts.tm_sec = *second;
  if (!ConsumeChar(text, '.') && !ConsumeChar(text, ',')) return true;
  const auto fraction = ConsumeNumber(text, 3);
  millis = fraction.value_or(0);
  return fraction.has_value();
}

// Reads "Z", "+02:00" or "-0330". Returns the offset from UTC in minutes.
std::optional<int> ConsumeUtcOffset(std::string_view& text) {
  if (ConsumeChar(text, 'Z')) return 0;
  const bool negative = text.starts_with('-');
  if (!negative && !text.starts_with('+')) return std::nullopt;
  text.remove_prefix(1);
  const auto hours = ConsumeNumber(text, 2);
  (void)ConsumeChar(text, ':');
  const auto minutes = ConsumeNumber(text, 2);
  if (!hours || !minutes || *hours > 14 || *minutes > 59) return std::nullopt;
  return (*hours * 60 + *minutes) * (negative ? -1 : 1);
}

}  // namespace

Result<int64_t> ParseTimeText(std::string_view text, DefaultZone default_zone) {
  std::string_view rest = text;
  std::tm parts{};
  int millis = 0;
  if (!ConsumeDate(rest, parts)) return InvalidTime(text);
  if (!rest.empty() && (rest.front() == ' ' || rest.front() == 'T')) {
    rest.remove_prefix(1);
    if (!ConsumeTimeOfDay(rest, parts, millis)) return InvalidTime(text);
  }
  std::optional<int> utc_offset;
  if (!rest.empty() && !(utc_offset = ConsumeUtcOffset(rest))) return InvalidTime(text);
  if (!rest.empty()) return InvalidTime(text);
  // Reject dates such as February 30, which timegm normalizes into the next month.
  std::tm utc = parts;
  const auto utc_seconds = static_cast<int64_t>(FromUtcParts(utc));
  if (utc.tm_mday != parts.tm_mday || utc.tm_mon != parts.tm_mon) return InvalidTime(text);
  if (utc_offset || default_zone == DefaultZone::kUtc)
    return (utc_seconds - utc_offset.value_or(0) * 60) * 1000 + millis;
  std::set<int64_t> readings;
  for (const int summer : {0, 1}) {
    std::tm local = parts;
    local.tm_isdst = summer;
    const int64_t seconds = std::mktime(&local);
    if (local.tm_hour == parts.tm_hour && local.tm_min == parts.tm_min) readings.insert(seconds);
  }
  if (readings.size() == 1) return *readings.begin() * 1000 + millis;
  return Status(StatusCode::kInvalidArgument,
                StrCat("'", text, readings.empty() ? "' does not occur" : "' occurs twice",
                       " in the local time zone, because its clocks change; add an offset such as +01:00"));
}

Status CheckEpochMillis(int64_t number) {
  const std::string digits = StrCat(number);
  if (number == 0 || number == -1 || number == INT64_MAX || (number > 0 && digits.size() == 13)) return {};
  std::string hint = "write 13 digits, or a date such as 2026-01-31T13:45";
  if (number < 0) {
    hint = StrCat("a time in the past needs a unit, as in ", number, "s");
  } else if (digits.size() == 10) {
    hint = StrCat("if it is in seconds, write ", number, "000");
  } else if (digits.size() == 16 || digits.size() == 19) {
    hint = StrCat("if it is in ", digits.size() == 16 ? "micro" : "nano", "seconds, write ",
                  digits.substr(0, 13));
  } else if (digits.starts_with("20") && (digits.size() == 8 || digits.size() == 12 || digits.size() == 14)) {
    hint = StrCat("if it is a date, write ", digits.substr(0, 4), "-", digits.substr(4, 2), "-",
                  digits.substr(6, 2));
    for (size_t at = 8; at < digits.size(); at += 2)
      StrAppend(hint, at == 8 ? "T" : ":", digits.substr(at, 2));
  }
  return {StatusCode::kInvalidArgument, StrCat(number, " is not a time in epoch milliseconds; ", hint)};
}

}  // namespace orbitmq
