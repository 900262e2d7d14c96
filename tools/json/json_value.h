// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "remoting/protocol/bodies/body_codec.h"

namespace orbitmq::tools {

// Decodes UTF-8 like Java: invalid bytes become U+FFFD.
std::string ReplaceInvalidUtf8(std::string_view bytes);

// An encoded JSON value, built from the inside out. All JSON that the tools write is made of these, and none
// can be invalid (decision 0009). The constructors are implicit, so that an object can be written as a list:
// Json::Object({{"name", topic}, {"queues", 8}}).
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
  Json(uint64_t value);                                            // NOLINT
  template <std::integral T>
  Json(T value)
      : Json(static_cast<std::conditional_t<std::is_signed_v<T>, int64_t, uint64_t>>(value)) {}  // NOLINT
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
  // The elements are values that a constructor accepts, or structs with a function `Members ToJson(...)`.
  template <class Range>
  static Json ArrayOf(const Range& range) {
    return ArrayOf(range, []<class T>(const T& element) {
      if constexpr (std::is_convertible_v<T, Json>) {
        return Json(element);
      } else {
        return Object(ToJson(element));
      }
    });
  }
  // The object with the entries of a map that has strings as keys.
  template <class Map>
  static Json ObjectOf(const Map& map) {
    return Object(Members(map.begin(), map.end()));
  }
  // A body of the wire protocol, with Apache's names. A key that is an object becomes the text of that
  // object.
  template <class Body>
  static Json OfBody(const Body& body) {
    return FromWire(proto::EncodeBody(body, proto::JsonStyle::kStandard));
  }
  // Null for empty text.
  static Json TextOrNull(std::string_view text) { return text.empty() ? Json() : Json(text); }
  // Epoch milliseconds, or null for an unknown time, which servers report as 0 or less.
  static Json Time(int64_t epoch_ms) { return epoch_ms > 0 ? Json(epoch_ms) : Json(); }

  const std::string& text() const { return text_; }
  friend bool operator==(const Json&, const Json&) = default;

 private:
  static Json FromWire(std::string_view body);

  std::string text_ = "null";
};

}  // namespace orbitmq::tools
