// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/messages/json_lines.h"

#include <cstdint>
#include <optional>
#include <utility>

#include "client/message/copied_properties.h"
#include "common/base/base64.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/message_properties.h"
#include "common/message/priority.h"
#include "remoting/protocol/json/json.h"

namespace orbitmq::tools {
namespace {

template <class... Parts>
Status BadJsonLine(const Parts&... parts) {
  return {StatusCode::kFailedPrecondition, StrCat(parts...)};
}

Result<proto::JsonDocument> ParseObjectLine(std::string_view line) {
  auto document = proto::JsonDocument::Parse(line);
  if (document.ok() && document->root().is_object()) return document;
  return BadJsonLine("expected one JSON object per line, but found '", Printable(line, 40), "'",
                     document.ok() ? std::string() : StrCat(": ", document.status().text()));
}

Result<std::string> Base64MemberOf(proto::JsonRef object, std::string_view name) {
  const proto::JsonRef member = object[name];
  auto bytes = member.kind() == proto::JsonKind::kString ? FromBase64(*member.Text()) : std::nullopt;
  if (!bytes) return BadJsonLine("the member ", name, " is not valid Base64");
  return *std::move(bytes);
}

Result<std::string> DumpedBodyOf(proto::JsonRef object) {
  if (!object["compressedBodyBase64"].missing())
    return BadJsonLine("the body is corrupt or too large: the dump could not decompress it");
  const proto::JsonRef body = object["body"];
  if (!object["bodyBase64"].missing()) {
    if (!body.missing()) return BadJsonLine("the members body and bodyBase64 are mutually exclusive");
    return Base64MemberOf(object, "bodyBase64");
  }
  if (body.kind() == proto::JsonKind::kString) return std::string(*body.Text());
  if (!body.missing()) return BadJsonLine("the member body must be a string");
  return BadJsonLine(
      "no member body or bodyBase64; --dump reads the output of consume --json and deadLetters --json");
}

Result<PropertyMap> DumpedPropertiesOf(proto::JsonRef object) {
  if (!object["propertiesBase64"].missing()) {
    const auto exact = Base64MemberOf(object, "propertiesBase64");
    if (!exact.ok()) return exact.status();
    return PropertiesToMap(*exact);
  }
  const proto::JsonRef members = object["properties"];
  if (!members.missing() && !members.is_object())
    return BadJsonLine("the member properties must be an object");
  PropertyMap properties;
  for (const auto [key, value] : members.members()) {
    if (value.missing()) continue;
    const std::string_view name = key.Text().value_or("");
    if (!value.Text()) return BadJsonLine("the property '", Printable(name), "' must be a string");
    properties.insert_or_assign(std::string(name), std::string(*value.Text()));
  }
  return properties;
}

// A name with a dot may also be that of a single member.
proto::JsonRef NestedMemberOf(proto::JsonRef object, std::string_view path) {
  const proto::JsonRef member = object[path];
  const size_t dot = path.find('.');
  if (member.kind() != proto::JsonKind::kMissing || dot == std::string_view::npos) return member;
  return NestedMemberOf(object[path.substr(0, dot)], path.substr(dot + 1));
}

Result<std::string> FieldTextOf(proto::JsonRef object, std::string_view path) {
  const proto::JsonRef member = NestedMemberOf(object, path);
  if (member.kind() == proto::JsonKind::kNull) return std::string();
  if (const auto text = member.Text()) return std::string(*text);
  if (member.missing()) return BadJsonLine("the object has no field '", Printable(path), "'");
  return BadJsonLine("the field '", Printable(path), "' is an array or object, not a string or number");
}

}  // namespace

Result<Message> MessageOfDumpLine(std::string_view line) {
  const auto document = ParseObjectLine(line);
  if (!document.ok()) return document.status();
  const proto::JsonRef object = document->root();
  auto body = DumpedBodyOf(object);
  if (!body.ok()) return body.status();
  auto properties = DumpedPropertiesOf(object);
  if (!properties.ok()) return properties.status();
  const std::optional<int64_t> flag = object["flag"].missing() ? 0 : object["flag"].Int64();
  if (!flag || !std::in_range<int32_t>(*flag)) return BadJsonLine("the member flag must be a 32-bit integer");
  Message message{.body = *std::move(body), .flag = static_cast<int32_t>(*flag)};
  for (const auto& [name, value] : *properties) {
    if (name == property::kTags) message.tag = value;
    if (name == kLiteTopicProperty) message.lite_topic = value;
    if (name == kPriorityProperty) message.priority = ParsePriority(value);
    if (name != property::kKeys) continue;
    for (const std::string_view key : Split(value, property::kKeySeparator)) {
      if (!key.empty()) message.keys.emplace_back(key);
    }
  }
  message.properties = client::CopiedProperties(*std::move(properties));
  return message;
}

bool LooksLikeDumpLine(std::string_view line) {
  return line.starts_with(R"({"msgId":")") && line.contains(R"(","offsetMsgId":")");
}

Status ApplyJsonFields(const JsonFieldNames& names, Message& message) {
  const auto document = ParseObjectLine(message.body);
  if (!document.ok()) return document.status();
  if (!names.key.empty()) {
    auto key = FieldTextOf(document->root(), names.key);
    if (!key.ok()) return key.status();
    if (!key->empty()) message.keys = {*std::move(key)};
  }
  if (!names.tag.empty()) {
    auto tag = FieldTextOf(document->root(), names.tag);
    if (!tag.ok()) return tag.status();
    message.tag = *std::move(tag);
  }
  return {};
}

}  // namespace orbitmq::tools
