// SPDX-License-Identifier: Apache-2.0
// Filters, sorts and pages a list according to the parameters q, sort, order, cursor, offset and limit.
#pragma once

#include <functional>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include "tools/console/api/api_call.h"

namespace orbitmq::tools::console {

using Row = Json::Members;

// A cursor holds the values by which a list is ordered, so rows that come and go before it shift no page.
// No value may contain a line feed.
std::string CursorOf(const std::vector<std::string>& values);
// Decodes the parameter "cursor" into `count` values. Returns none if the request lacks it.
Result<std::vector<std::string>> CursorValues(const Parameters& parameters, size_t count);
Status InvalidCursor();
// For a list that is merged from several servers. A page passes the rows of a server that fails, so the
// cursors carry a mark from then on, and each later page warns too. `cursor` is empty on the last page.
Json NextCursor(ApiCall& call, const std::string& cursor);
// The parameter "cursor" without that mark.
std::string CursorText(const Parameters& parameters);

// `sort_keys` are names of members of the rows, separated by '|'. Appends the parameters in `others`.
std::vector<Parameter> ListParameters(std::string_view sort_keys, std::vector<Parameter> others = {});

// Returns `items`, `total`, `offset`, and the cursors of the next and the previous page. q matches any string
// in a row, ignoring case. The members in `identity` tell the rows apart, and order them after `sort`.
ApiResult PageOf(const Parameters& parameters, const std::vector<Row>& rows,
                 std::initializer_list<std::string_view> identity);

// Whether the rows may leave all but their names unknown, which saves the requests for them.
inline bool NamesOnly(const Parameters& parameters) { return parameters.Bool("namesOnly").value_or(false); }

// Like PageOf, for a list whose rows need requests to the cluster. `describe` returns a row for each of the
// names that it is given, and gets only those of the page unless the list is sorted by another member than
// "name". q matches the name. `names` must be sorted, and `key` identifies
// them in the cache.
using DescribeNames = std::function<std::vector<Row>(const std::vector<std::string>& names)>;
ApiResult PageOfNames(ApiCall& call, const std::string& key, const std::vector<std::string>& names,
                      const DescribeNames& describe);

}  // namespace orbitmq::tools::console
