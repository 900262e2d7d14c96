// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace orbitmq::tools {

// An encoded JSON value, built from the inside out. The constructors are implicit, so that an object can be
// written as a list: Json::Object({{"name", topic}, {"queues", 8}}).
// Threads: a value.
class Json final {
 public:
  using Members = std::vector<std::pair<std::string, Json>>;

  Json() = default;                                                // Null.
  Json(std::string_view text);                                     // NOLINT: invalid UTF-8 becomes U+FFFD.
  Json(const std::string& text) : Json(std::string_view(text)) {}  // NOLINT
  Json(const char* text) : Json(std::string_view(text)) {}         // NOLINT
  Json(bool value);                                                // NOLINT
  Json(double value);                                              // NOLINT: NaN and infinities become null.
  Json(int64_t value);                                             // NOLINT
  template <std::integral T>
  Json(T value) : Json(static_cast<int64_t>(value)) {}  // NOLINT
  template <class T>
  Json(const std::optional<T>& value) : Json(value ? Json(*value) : Json()) {}  // NOLINT

  static Json Object(const Members& members);
  static Json Array(const std::vector<Json>& elements);
  // The array of convert(element) for each element of `range`.
  template <class Range, class Convert>
  static Json ArrayOf(const Range& range, Convert convert) {
    std::vector<Json> elements;
    for (const auto& element : range) elements.push_back(convert(element));
    return Array(elements);
  }
  template <class Range>
  static Json ArrayOf(const Range& range) {
    return Array(std::vector<Json>(range.begin(), range.end()));
  }
  // The object with the entries of a map that has strings as keys.
  template <class Map>
  static Json ObjectOf(const Map& map) {
    return Object(Members(map.begin(), map.end()));
  }
  // Epoch milliseconds, or null for an unknown time, which servers report as 0 or less.
  static Json Time(int64_t epoch_ms) { return epoch_ms > 0 ? Json(epoch_ms) : Json(); }

  const std::string& text() const { return text_; }

 private:
  std::string text_ = "null";
};

}  // namespace orbitmq::tools
