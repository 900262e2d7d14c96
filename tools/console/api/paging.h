// SPDX-License-Identifier: Apache-2.0
// Filters, sorts and pages a list according to the parameters q, sort, order, offset and limit.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/console/api/api_call.h"

namespace orbitmq::tools::console {

using Row = Json::Members;

// `sort_keys` are names of members of the rows, separated by '|'. Appends the parameters in `others`.
std::vector<Parameter> ListParameters(std::string_view sort_keys, std::vector<Parameter> others = {});

// Returns `items` and `total`. q matches any string in a row, ignoring case. Without sort, the rows keep
// their order.
Json::Members PageOf(const Parameters& parameters, const std::vector<Row>& rows);

// Like PageOf, for a list whose rows need requests to the cluster. `describe` returns a row for each of the
// names that it is given, and gets only those of the page unless the list is sorted by another member than
// "name". q matches the name. `names` must be sorted, and `key` identifies them in the cache.
using DescribeNames = std::function<std::vector<Row>(const std::vector<std::string>& names)>;
Json::Members PageOfNames(ApiCall& call, const std::string& key, const std::vector<std::string>& names,
                          const DescribeNames& describe);

}  // namespace orbitmq::tools::console
