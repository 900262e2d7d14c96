// SPDX-License-Identifier: Apache-2.0
#include "tools/console/api/paging.h"

#include <algorithm>
#include <cstddef>
#include <span>
#include <utility>

#include "common/base/strings.h"

namespace orbitmq::tools::console {
namespace {

constexpr char kIncompleteMark = '-';

bool Descending(const Parameters& parameters) { return parameters.Text("order") == "desc"; }

std::string_view MemberText(const Row& row, std::string_view name) {
  const auto found = std::ranges::find(row, name, &Row::value_type::first);
  return found == row.end() ? std::string_view("null") : found->second.text();
}

// The place of a row in its list, from the JSON texts of "internal", the sorted member and the identity.
class SortKey final {
 public:
  explicit SortKey(const std::vector<std::string_view>& texts) {
    for (const std::string_view text : texts) values_.emplace_back(ParseDouble(text).value_or(0), text);
  }
  // What belongs to the user's applications comes first, and unknown values last, in both directions.
  bool Precedes(const SortKey& other, bool descending) const {
    if (rank() != other.rank()) return rank() < other.rank();
    if (values_[1] != other.values_[1]) return descending == (other.values_[1] < values_[1]);
    return std::ranges::lexicographical_compare(std::span(values_).subspan(2),
                                                std::span(other.values_).subspan(2));
  }
  std::string cursor() const {
    std::vector<std::string> texts;
    for (const auto& [number, text] : values_) texts.emplace_back(text);
    return CursorOf(texts);
  }

 private:
  std::pair<bool, bool> rank() const { return {values_[0].second == "true", values_[1].second == "null"}; }

  std::vector<std::pair<double, std::string_view>> values_;
};

// `first` is the index at which the cursor points. cursor_at(i) points at the i-th entry of `all`.
template <class T, class CursorAt, class Items>
Json::Members PageFrom(const Parameters& parameters, std::span<const T> all, size_t first, CursorAt cursor_at,
                       Items items) {
  const auto limit = static_cast<size_t>(parameters.Integer("limit").value_or(50));
  first += std::min(static_cast<size_t>(parameters.Integer("offset").value_or(0)), all.size() - first);
  const size_t end = std::min(first + limit, all.size());
  return {{"items", items(all.subspan(first, end - first))},
          {"total", all.size()},
          {"offset", first},
          {"cursor", end < all.size() ? cursor_at(all[end]) : Json()},
          {"previous", first > limit ? cursor_at(all[first - limit]) : Json()}};
}

}  // namespace

std::string CursorOf(const std::vector<std::string>& values) { return ToHex(Join(values, "\n")); }

Status InvalidCursor() { return UsageError("cursor must be that of an earlier response"); }

Json NextCursor(ApiCall& call, const std::string& cursor) {
  if (call.parameters().Text("cursor").ends_with(kIncompleteMark))
    call.report().Warn("an earlier page was incomplete; start again from the first page");
  if (cursor.empty()) return {};
  return call.report().warnings().empty() ? cursor : cursor + kIncompleteMark;
}

std::string CursorText(const Parameters& parameters) {
  std::string text = parameters.Text("cursor");
  if (text.ends_with(kIncompleteMark)) text.pop_back();
  return text;
}

Result<std::vector<std::string>> CursorValues(const Parameters& parameters, size_t count) {
  if (!parameters.Has("cursor")) return std::vector<std::string>();
  const auto text = FromHex(CursorText(parameters));
  if (!text) return InvalidCursor();
  const std::vector<std::string_view> values = Split(*text, '\n');
  if (values.size() != count) return InvalidCursor();
  return std::vector<std::string>(values.begin(), values.end());
}

std::vector<Parameter> ListParameters(std::string_view sort_keys, std::vector<Parameter> others) {
  others.insert(others.end(),
                {TextParameter("q"), ChoiceParameter("sort", sort_keys), ChoiceParameter("order", "asc|desc"),
                 TextParameter("cursor"), IntParameter("offset"), IntParameter("limit", 1, 500)});
  return others;
}

ApiResult PageOf(const Parameters& parameters, const std::vector<Row>& rows,
                 std::initializer_list<std::string_view> identity) {
  const auto cursor = CursorValues(parameters, 2 + identity.size());
  if (!cursor.ok()) return cursor.status();
  // Both sides are escaped in the same way.
  const std::string quoted = AsciiLower(Json(parameters.Text("q")).text());
  const std::string wanted = quoted.substr(1, quoted.size() - 2);
  const auto matches = [&wanted](const Row::value_type& member) {
    const std::string& text = member.second.text();
    return text.starts_with('"') && AsciiLower(text).find(wanted) != std::string::npos;
  };
  using Entry = std::pair<SortKey, const Row*>;
  const std::string sort = parameters.Text("sort");
  std::vector<Entry> selected;
  for (const Row& row : rows) {
    if (!wanted.empty() && std::ranges::none_of(row, matches)) continue;
    std::vector<std::string_view> texts = {MemberText(row, "internal"), MemberText(row, sort)};
    for (const std::string_view name : identity) texts.push_back(MemberText(row, name));
    selected.emplace_back(SortKey(texts), &row);
  }
  const auto precedes = [descending = Descending(parameters)](const SortKey& a, const SortKey& b) {
    return a.Precedes(b, descending);
  };
  std::ranges::stable_sort(selected, precedes, &Entry::first);
  const auto first = cursor->empty()
                         ? selected.begin()
                         : std::ranges::lower_bound(selected, SortKey({cursor->begin(), cursor->end()}),
                                                    precedes, &Entry::first);
  return PageFrom<Entry>(
      parameters, selected, static_cast<size_t>(first - selected.begin()),
      [](const Entry& entry) { return Json(entry.first.cursor()); },
      [](auto page) {
        return Json::ArrayOf(page, [](const Entry& one) { return Json::Object(*one.second); });
      });
}

ApiResult PageOfNames(ApiCall& call, const std::string& key, const std::vector<std::string>& names,
                      const DescribeNames& describe) {
  const Parameters& parameters = call.parameters();
  if (parameters.Text("sort", "name") != "name") {
    if (NamesOnly(parameters)) return UsageError("namesOnly needs sort=name");
    const auto rows =
        call.workspace().Cached<std::vector<Row>>(key, call.report(), [&] { return describe(names); });
    return PageOf(parameters, **rows, {"name"});
  }
  const auto cursor = CursorValues(parameters, 1);
  if (!cursor.ok()) return cursor.status();
  const std::string wanted = AsciiLower(parameters.Text("q"));
  std::vector<std::string_view> selected;
  for (const std::string& name : names) {
    if (wanted.empty() || AsciiLower(name).find(wanted) != std::string::npos) selected.push_back(name);
  }
  const bool descending = Descending(parameters);
  if (descending) std::ranges::reverse(selected);
  const auto first = std::ranges::partition_point(selected, [&](std::string_view name) {
    return !cursor->empty() && (descending ? name > cursor->front() : name < cursor->front());
  });
  return PageFrom<std::string_view>(
      parameters, selected, static_cast<size_t>(first - selected.begin()),
      [](std::string_view name) { return Json(CursorOf({std::string(name)})); },
      [&](auto page) {
        return Json::ArrayOf(describe({page.begin(), page.end()}), Json::Object);
      });
}

}  // namespace orbitmq::tools::console
