// SPDX-License-Identifier: Apache-2.0
#include "tools/console/api/parameters.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "tools/admin/client/usage_error.h"

namespace orbitmq::tools::console {
namespace {

using Type = Parameter::Type;

// Returns what the value must be, or an empty string if it is valid. `node` is missing for a query parameter.
std::string Requirement(const Parameter& parameter, std::optional<std::string_view> text,
                        proto::JsonRef node) {
  switch (parameter.type) {
    case Type::kText:
      return text && !IsBlank(*text) ? "" : "text that is not empty";
    case Type::kTextOrEmpty:
      return text ? "" : "text";
    case Type::kInteger: {
      const auto value = ParseInt<int64_t>(text.value_or(""));
      if (value && *value >= parameter.low && *value <= parameter.high) return "";
      return parameter.high == INT64_MAX ? StrCat("an integer of at least ", parameter.low)
                                         : StrCat("an integer from ", parameter.low, " to ", parameter.high);
    }
    case Type::kBool:
      return ParseBool(text.value_or("")) ? "" : "true or false";
    case Type::kChoice: {
      const std::vector<std::string_view> choices = Split(parameter.choices, '|');
      return std::ranges::count(choices, text.value_or("")) > 0 ? "" : StrCat("one of ", Join(choices, ", "));
    }
    case Type::kTextList: {
      bool valid = node.is_array() && node.size() > 0;
      for (const proto::JsonRef element : node.elements())
        valid = valid && !IsBlank(element.Text().value_or(""));
      return valid ? "" : "an array of at least one string";
    }
    case Type::kObject:
      break;
  }
  return node.is_object() ? "" : "an object";
}

}  // namespace

Status Parameters::Add(std::span<const Parameter> declared, std::string_view name,
                       std::optional<std::string_view> text) {
  const auto parameter = std::ranges::find(declared, name, &Parameter::name);
  if (parameter == declared.end()) {
    std::vector<std::string_view> known;
    for (const Parameter& other : declared) known.push_back(other.name);
    return UsageError(StrCat("unknown parameter '", Printable(name), "'; this request takes ",
                             known.empty() ? "none" : Join(known, ", ")));
  }
  const std::string requirement =
      Requirement(*parameter, text, body_ == nullptr ? proto::JsonRef() : Object(name));
  if (!requirement.empty()) return UsageError(StrCat(name, " must be ", requirement));
  if (!values_.emplace(name, text.value_or("")).second) return UsageError(StrCat(name, " is given twice"));
  return {};
}

Result<Parameters> Parameters::Parse(std::span<const Parameter> declared, const WebRequest& request) {
  Parameters parameters;
  parameters.is_refresh_ = !request.Header("x-refresh").empty();
  if (request.method == "GET" || request.method == "DELETE") {
    if (!request.body.empty())
      return UsageError("this request takes its parameters in the query, not in a body");
    for (const auto& [name, value] : request.query) {
      if (Status added = parameters.Add(declared, name, value); !added.ok()) return added;
    }
  } else {
    if (!request.query.empty())
      return UsageError("this request takes its parameters in the body, not in a query");
    const auto body = std::make_shared<Body>(Body{request.body.empty() ? "{}" : request.body});
    auto document = proto::JsonDocument::Parse(body->text);
    if (!document.ok()) return UsageError(StrCat("the body is not JSON: ", document.status().text()));
    const proto::JsonRef root = body->document.emplace(*std::move(document)).root();
    if (!root.is_object()) return UsageError("the body must be a JSON object");
    parameters.body_ = body;
    for (const auto& [name, value] : root.members()) {
      if (Status added = parameters.Add(declared, name.Text().value_or(""), value.Text()); !added.ok())
        return added;
    }
  }
  for (const Parameter& parameter : declared) {
    if (parameter.required && !parameters.Has(parameter.name))
      return UsageError(StrCat(parameter.name, " is required"));
  }
  return parameters;
}

std::string Parameters::Text(std::string_view name, std::string_view fallback) const {
  const auto found = values_.find(name);
  return found == values_.end() ? std::string(fallback) : found->second;
}

std::optional<int64_t> Parameters::Integer(std::string_view name) const {
  return ParseInt<int64_t>(Text(name));
}

std::optional<int32_t> Parameters::Int32(std::string_view name) const {
  return ParseInt<int32_t>(Text(name));
}

std::optional<bool> Parameters::Bool(std::string_view name) const { return ParseBool(Text(name)); }

std::vector<std::string> Parameters::TextList(std::string_view name) const {
  std::vector<std::string> list;
  if (!Has(name)) return list;
  for (const proto::JsonRef element : Object(name).elements()) list.emplace_back(*element.Text());
  return list;
}

}  // namespace orbitmq::tools::console
