// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/header_codec.h"

#include <charconv>

#include "common/base/java_int.h"
#include "common/base/strings.h"

namespace orbitmq::proto {

bool ParseHeaderBool(std::string_view text) { return text == "1" || EqualsIgnoreCase(text, "true"); }

namespace header_detail {

std::optional<int32_t> ParseInt32(std::string_view text) { return ParseJavaInt<int32_t>(text); }
std::optional<int64_t> ParseInt64(std::string_view text) { return ParseJavaInt<int64_t>(text); }

Status MissingField(std::string_view name) {
  return {StatusCode::kInvalidArgument, StrCat("header field '", name, "' is missing")};
}

Status BadField(std::string_view name, std::string_view text, std::string_view expected) {
  return {StatusCode::kInvalidArgument,
          StrCat("header field '", name, "' is '", Printable(text, 64), "', not ", expected)};
}

NumberText::NumberText(int64_t value)
    : size_(static_cast<size_t>(std::to_chars(text_, text_ + sizeof(text_), value).ptr - text_)) {}

}  // namespace header_detail
}  // namespace orbitmq::proto
