// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/text/json_value.h"

#include <cmath>

#include "common/base/strings.h"
#include "common/base/utf8.h"
#include "remoting/protocol/json/json.h"
#include "tools/admin/text/java_format.h"
#include "tools/admin/text/java_text.h"

namespace orbitmq::tools {

Json::Json(std::string_view text) : text_() {
  constexpr auto kRaw = proto::JsonWriter::NonAscii::kRaw;
  if (IsUtf8(text)) {
    proto::AppendJsonString(text, kRaw, text_);
  } else {
    proto::AppendJsonString(JavaString(text), kRaw, text_);
  }
}

Json::Json(bool value) : text_(StrCat(value)) {}

Json::Json(double value) : text_(std::isfinite(value) ? StrCat(value) : "null") {}

Json::Json(int64_t value) : text_(StrCat(value)) {}

Json Json::Object(const Members& members) {
  Json object;
  object.text_ = "{";
  for (const auto& [name, value] : members)
    StrAppend(object.text_, object.text_.size() > 1 ? "," : "", Json(name).text_, ":", value.text_);
  object.text_ += '}';
  return object;
}

Json Json::Array(const std::vector<Json>& elements) {
  Json array;
  array.text_ = "[";
  for (const Json& element : elements)
    StrAppend(array.text_, array.text_.size() > 1 ? "," : "", element.text_);
  array.text_ += ']';
  return array;
}

}  // namespace orbitmq::tools
