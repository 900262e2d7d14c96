// SPDX-License-Identifier: Apache-2.0
#include "tools/json/json_value.h"

#include <cmath>

// RapidJSON 1.1 adds an offset to a null pointer to find that its stack must be allocated.
#ifdef __clang__
#pragma clang attribute push(__attribute__((no_sanitize("pointer-overflow"))), apply_to = function)
#endif
#include <rapidjson/writer.h>
#ifdef __clang__
#pragma clang attribute pop
#endif

#include "common/base/strings.h"
#include "common/base/utf8.h"
#include "remoting/protocol/json/json.h"

namespace orbitmq::tools {
namespace {

// A RapidJSON writer that appends to a string.
class StringWriter final {
 public:
  explicit StringWriter(std::string& text) : stream_{text} { text.clear(); }

  auto* operator->() { return &writer_; }

  void String(std::string_view text) {
    // RapidJSON would copy invalid bytes or give up.
    if (!IsUtf8(text)) return String(ReplaceInvalidUtf8(text));
    writer_.String(text.empty() ? "" : text.data(), static_cast<rapidjson::SizeType>(text.size()));
  }

  // The writer adds only the separator, because it would copy the value byte by byte at each level.
  void Value(const Json& value) {
    writer_.RawValue("", 0, rapidjson::kObjectType);
    stream_.text += value.text();
  }

 private:
  struct Stream {
    using Ch = char;
    void Put(char c) { text += c; }
    void Flush() {}
    std::string& text;
  };
  Stream stream_;
  rapidjson::Writer<Stream> writer_{stream_};
};

Json FromWireValue(proto::JsonRef value) {
  if (value.is_array()) return Json::ArrayOf(value.elements(), FromWireValue);
  if (value.is_object()) {
    Json::Members members;
    for (const auto [key, member] : value.members()) {
      members.emplace_back(key.is_object() ? FromWireValue(key).text() : std::string(key.Text().value_or("")),
                           FromWireValue(member));
    }
    return Json::Object(members);
  }
  if (value.kind() == proto::JsonKind::kString) return value.Text();
  if (value.kind() != proto::JsonKind::kNumber) return value.Bool();
  const auto integer = ParseInt<int64_t>(value.Text().value_or(""));
  return integer ? Json(*integer) : Json(value.Double());
}

}  // namespace

std::string ReplaceInvalidUtf8(std::string_view bytes) {
  std::string out;
  out.reserve(bytes.size());
  while (!bytes.empty()) {
    const Utf8Char step = DecodeUtf8(bytes);
    AppendUtf8(out, step.code_point);
    bytes.remove_prefix(step.bytes);
  }
  return out;
}

Json::Json(std::string_view text) { StringWriter(text_).String(text); }

Json::Json(bool value) { StringWriter(text_)->Bool(value); }

Json::Json(double value) {
  if (std::isfinite(value)) StringWriter(text_)->Double(value);
}

Json::Json(int64_t value) { StringWriter(text_)->Int64(value); }

Json::Json(uint64_t value) { StringWriter(text_)->Uint64(value); }

Json Json::Object(const Members& members) {
  Json object;
  StringWriter writer(object.text_);
  writer->StartObject();
  for (const auto& [name, value] : members) {
    writer.String(name);
    writer.Value(value);
  }
  writer->EndObject();
  return object;
}

Json Json::Array(const std::vector<Json>& elements) {
  Json array;
  StringWriter writer(array.text_);
  writer->StartArray();
  for (const Json& element : elements) writer.Value(element);
  writer->EndArray();
  return array;
}

Json Json::FromWire(std::string_view body) {
  const auto document = proto::JsonDocument::Parse(body);
  return document.ok() ? FromWireValue(document->root()) : Object({{"error", document.status().text()}});
}

}  // namespace orbitmq::tools
