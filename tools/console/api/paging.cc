// SPDX-License-Identifier: Apache-2.0
#include "tools/console/api/paging.h"

#include <algorithm>
#include <cstddef>
#include <span>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools::console {
namespace {

bool Descending(const Parameters& parameters) { return parameters.Text("order") == "desc"; }

template <class T>
std::span<const T> Window(const Parameters& parameters, const std::vector<T>& all) {
  const size_t offset = std::min(static_cast<size_t>(parameters.Integer("offset").value_or(0)), all.size());
  const auto limit = static_cast<size_t>(parameters.Integer("limit").value_or(50));
  return std::span(all).subspan(offset, std::min(limit, all.size() - offset));
}

// Unknown values come last in both directions.
void SortRows(const Parameters& parameters, std::vector<const Row*>& rows) {
  struct Keyed {
    bool unknown;
    std::pair<double, std::string_view> key;
    const Row* row;
  };
  const std::string member = parameters.Text("sort");
  std::vector<Keyed> keyed;
  for (const Row* row : rows) {
    const auto found = std::ranges::find(*row, member, &Row::value_type::first);
    const std::string_view text = found == row->end() ? std::string_view("null") : found->second.text();
    keyed.push_back({text == "null", {ParseDouble(text).value_or(0), text}, row});
  }
  std::ranges::stable_sort(keyed, [descending = Descending(parameters)](const Keyed& a, const Keyed& b) {
    if (a.unknown != b.unknown) return b.unknown;
    return descending ? b.key < a.key : a.key < b.key;
  });
  for (size_t i = 0; i < rows.size(); ++i) rows[i] = keyed[i].row;
}

}  // namespace

std::vector<Parameter> ListParameters(std::string_view sort_keys, std::vector<Parameter> others) {
  others.insert(others.end(),
                {TextParameter("q"), ChoiceParameter("sort", sort_keys), ChoiceParameter("order", "asc|desc"),
                 IntParameter("offset"), IntParameter("limit", 1, 500)});
  return others;
}

Json::Members PageOf(const Parameters& parameters, const std::vector<Row>& rows) {
  // Both sides are escaped in the same way.
  const std::string quoted = AsciiLower(Json(parameters.Text("q")).text());
  const std::string wanted = quoted.substr(1, quoted.size() - 2);
  const auto matches = [&wanted](const Row::value_type& member) {
    const std::string& text = member.second.text();
    return text.starts_with('"') && AsciiLower(text).find(wanted) != std::string::npos;
  };
  std::vector<const Row*> selected;
  for (const Row& row : rows) {
    if (wanted.empty() || std::ranges::any_of(row, matches)) selected.push_back(&row);
  }
  if (parameters.Has("sort")) SortRows(parameters, selected);
  // What belongs to the user's applications comes first, in any order.
  std::stable_partition(selected.begin(), selected.end(), [](const Row* row) {
    const auto internal = std::ranges::find(*row, "internal", &Row::value_type::first);
    return internal == row->end() || internal->second.text() != "true";
  });
  return {{"items",
           Json::ArrayOf(Window(parameters, selected), [](const Row* row) { return Json::Object(*row); })},
          {"total", selected.size()}};
}

Json::Members PageOfNames(ApiCall& call, const std::string& key, const std::vector<std::string>& names,
                          const DescribeNames& describe) {
  const Parameters& parameters = call.parameters();
  if (parameters.Text("sort", "name") != "name") {
    const auto rows =
        call.workspace().Cached<std::vector<Row>>(key, call.report(), [&] { return describe(names); });
    return PageOf(parameters, **rows);
  }
  const std::string wanted = AsciiLower(parameters.Text("q"));
  std::vector<std::string_view> selected;
  for (const std::string& name : names) {
    if (wanted.empty() || AsciiLower(name).find(wanted) != std::string::npos) selected.push_back(name);
  }
  if (Descending(parameters)) std::ranges::reverse(selected);
  const auto page = Window(parameters, selected);
  return {{"items", Json::ArrayOf(describe({page.begin(), page.end()}), Json::Object)},
          {"total", selected.size()}};
}

}  // namespace orbitmq::tools::console
