// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/limit_findings.h"

#include <algorithm>

#include "common/base/strings.h"
#include "tools/admin/text/plural.h"

namespace orbitmq::tools {

int64_t PercentUsed(const proto::LimitStatus& limit) {
  if (limit.capacity <= 0) return 0;
  const double percent = static_cast<double>(limit.used) * 100 / static_cast<double>(limit.capacity);
  return static_cast<int64_t>(std::clamp(percent, 0.0, 1e9));
}

std::string LargestHoldersText(const proto::LimitStatus& limit) {
  std::vector<std::string> holders;
  for (const proto::LimitHolder& holder : limit.largest)
    holders.push_back(StrCat(Printable(holder.name), " (", holder.used, ")"));
  return Join(holders, ", ");
}

std::vector<Finding> ExamineLimits(const proto::LimitList& list, const std::string& where) {
  std::vector<Finding> findings;
  for (const proto::LimitStatus& limit : list.limits) {
    if (!limit.warning) continue;
    std::string what = StrCat("the limit ", Printable(limit.name), " is ", PercentUsed(limit), "% used (",
                              limit.used, " of ", limit.capacity, ")");
    // Below 80 %, only a recent rejection causes a warning.
    if (PercentUsed(limit) < 80) StrAppend(what, ", but was reached in the last five minutes");
    if (limit.rejections > 0)
      StrAppend(what, "; ", Pluralize(limit.rejections, "rejection"), " since startup");
    if (!limit.largest.empty()) StrAppend(what, "; largest consumers: ", LargestHoldersText(limit));
    findings.push_back({Severity::kWarning, where, std::move(what),
                        StrCat(Printable(limit.remedy), "; the limit is set by ", Printable(limit.option))});
  }
  return findings;
}

Json::Members ToJson(std::string_view server, const proto::LimitStatus& limit) {
  const auto holder_to_json = [](const proto::LimitHolder& holder) {
    return Json::Object({{"name", holder.name}, {"used", holder.used}});
  };
  return {{"name", limit.name},
          {"where", server},
          {"used", limit.used},
          {"capacity", limit.capacity},
          {"percent", PercentUsed(limit)},
          {"warning", limit.warning},
          {"rejected", limit.rejections},
          {"option", limit.option},
          {"largestHolders", Json::ArrayOf(limit.largest, holder_to_json)}};
}

}  // namespace orbitmq::tools
