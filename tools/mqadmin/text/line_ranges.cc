// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/text/line_ranges.h"

#include <algorithm>
#include <iterator>
#include <optional>

#include "common/base/strings.h"

namespace orbitmq::tools {

Result<LineRanges> LineRanges::Parse(std::string_view text) {
  LineRanges ranges;
  for (const std::string_view piece : Split(text, ',')) {
    const size_t dash = piece.find('-');
    const auto first = ParseInt<int64_t>(Trim(piece.substr(0, dash)));
    const std::string_view to = Trim(dash == std::string_view::npos ? piece : piece.substr(dash + 1));
    const auto last = to.empty() ? std::optional(kEnd) : ParseInt<int64_t>(to);
    if (!first || !last || *first <= ranges.last() || *last < *first) {
      return Status(
          StatusCode::kInvalidArgument,
          StrCat("'", Printable(piece), "' is invalid; expected ascending line numbers such as 3,7-9,20-"));
    }
    ranges.Append(*first, *last);
  }
  if (ranges.empty()) return Status(StatusCode::kInvalidArgument, "no line is selected");
  return ranges;
}

void LineRanges::Append(int64_t first, int64_t last) {
  if (!empty() && this->last() == first - 1) {
    last_by_first_.rbegin()->second = last;
  } else {
    last_by_first_.emplace(first, last);
  }
}

void LineRanges::AppendAfter(int64_t line, const LineRanges& other) {
  for (const auto& [first, last] : other.last_by_first_) {
    if (last > line) Append(std::max(first, line + 1), last);
  }
}

bool LineRanges::Contains(int64_t line) const {
  const auto next = last_by_first_.upper_bound(line);
  return next != last_by_first_.begin() && line <= std::prev(next)->second;
}

std::string LineRanges::ToString(std::string_view separator) const {
  std::string text;
  for (const auto& [first, last] : last_by_first_) {
    StrAppend(text, text.empty() ? std::string_view() : separator, first);
    if (last != first) StrAppend(text, "-", last == kEnd ? std::string() : StrCat(last));
  }
  return text;
}

}  // namespace orbitmq::tools
