// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "orbitmq/result.h"

namespace orbitmq::tools {

// A set of line numbers, written as for cut(1): "3,7-9,20-".
class LineRanges final {
 public:
  static constexpr int64_t kEnd = INT64_MAX;

  // The ranges must ascend, because lines are read in order. Returns kInvalidArgument otherwise.
  static Result<LineRanges> Parse(std::string_view text);

  // Adds the lines from `first` to `last`, which must follow all that the set has.
  void Append(int64_t first, int64_t last);
  // Appends those lines of `other` that follow `line`.
  void AppendAfter(int64_t line, const LineRanges& other);

  bool Contains(int64_t line) const;
  bool empty() const { return last_by_first_.empty(); }
  int64_t last() const { return empty() ? 0 : last_by_first_.rbegin()->second; }
  std::string ToString(std::string_view separator = ",") const;

 private:
  std::map<int64_t, int64_t> last_by_first_;
};

}  // namespace orbitmq::tools
