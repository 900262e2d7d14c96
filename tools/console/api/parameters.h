// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/json/json.h"
#include "tools/console/http/web_server.h"

namespace orbitmq::tools::console {

// Declares a parameter of a route. GET and DELETE take theirs in the query, and other methods in a JSON
// object.
struct Parameter {
  enum class Type : uint8_t { kText, kTextOrEmpty, kInteger, kBool, kChoice, kTextList, kObject };
  std::string_view name;
  Type type = Type::kText;
  bool required = false;
  int64_t low = 0;  // The range of a kInteger.
  int64_t high = 0;
  std::string_view choices{};  // For kChoice: separated by '|'.
};
inline Parameter TextParameter(std::string_view name) { return {name}; }
inline Parameter BoolParameter(std::string_view name) { return {name, Parameter::Type::kBool}; }
inline Parameter IntParameter(std::string_view name, int64_t low = 0, int64_t high = INT64_MAX) {
  return {name, Parameter::Type::kInteger, false, low, high};
}
inline Parameter ChoiceParameter(std::string_view name, std::string_view choices) {
  return {name, Parameter::Type::kChoice, false, 0, 0, choices};
}
inline Parameter Required(Parameter parameter) {
  parameter.required = true;
  return parameter;
}

// The validated parameters of one request, including those in its path.
// Threads: a value.
class Parameters final {
 public:
  // Returns a usage error for a parameter that is unknown, repeated, missing or invalid. A mistyped or empty
  // filter must not widen a change to all messages.
  static Result<Parameters> Parse(std::span<const Parameter> declared, const WebRequest& request);
  void Set(std::string_view name, std::string value) { values_[std::string(name)] = std::move(value); }

  // Whether a page repeats a request on its own, which it tells with the header X-Refresh.
  bool is_refresh() const { return is_refresh_; }

  bool Has(std::string_view name) const { return values_.contains(name); }
  std::string Text(std::string_view name, std::string_view fallback = {}) const;
  std::optional<int64_t> Integer(std::string_view name) const;
  std::optional<int32_t> Int32(std::string_view name) const;  // The declared range must fit.
  std::optional<bool> Bool(std::string_view name) const;
  std::vector<std::string> TextList(std::string_view name) const;
  proto::JsonRef Object(std::string_view name) const { return body_->document->root()[name]; }

 private:
  struct Body {
    std::string text;
    std::optional<proto::JsonDocument> document{};  // Refers to `text`.
  };
  Status Add(std::span<const Parameter> declared, std::string_view name,
             std::optional<std::string_view> text);

  std::map<std::string, std::string, std::less<>> values_;
  std::shared_ptr<const Body> body_;
  bool is_refresh_ = false;
};

}  // namespace orbitmq::tools::console
