// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>

#include "orbitmq/result.h"
#include "remoting/protocol/command.h"
#include "remoting/protocol/command_codec.h"
#include "remoting/protocol/enum_names.h"
#include "remoting/protocol/field_table.h"

namespace orbitmq::proto {

// The form of the wire names: short in the V2 send header, long everywhere else.
enum class NameForm : uint8_t { kLong, kShort };

// Like Java's parseBoolean, "true" in upper or lower case is true and other text is false, except for "1",
// with which rocketmq-client-cpp marks a batch.
bool ParseHeaderBool(std::string_view text);

namespace header_detail {

template <class T>
struct IsOptional : std::false_type {};
template <class T>
struct IsOptional<std::optional<T>> : std::true_type {};

// Accepts decimal digits with an optional sign, like Java's parseInt and parseLong.
std::optional<int32_t> ParseInt32(std::string_view text);
std::optional<int64_t> ParseInt64(std::string_view text);

Status MissingField(std::string_view name);
Status BadField(std::string_view name, std::string_view text, std::string_view expected);

// Formats a number without allocating.
class NumberText final {
 public:
  explicit NumberText(int64_t value);
  std::string_view view() const { return {text_, size_}; }

 private:
  char text_[24];
  size_t size_;
};

// The state of one scan of a header's fields. Each key is looked up once.
struct ExtWalk {
  size_t next = 0;   // Where the next key is expected: after the last one found.
  size_t found = 0;  // Once every entry has been found, the remaining keys are absent.
};

inline std::optional<std::string_view> FindExt(const CommandView& view, std::string_view key, ExtWalk& walk) {
  if (walk.found == view.ext.size()) return std::nullopt;
  const size_t at = view.Find(key, walk.next);
  if (at == view.ext.size()) return std::nullopt;
  walk.next = at + 1;
  ++walk.found;
  return view.ext[at].second;
}
inline std::optional<std::string_view> FindExt(const ExtFields& ext, std::string_view key, ExtWalk&) {
  const std::string* value = ext.Find(key);
  if (value == nullptr) return std::nullopt;
  return *value;
}
inline std::optional<std::string_view> FindExt(const Command& command, std::string_view key, ExtWalk& walk) {
  return FindExt(command.ext, key, walk);
}

// Returns the value. On failure it sets `failure` and returns nullopt.
template <class T>
std::optional<T> ParseValue(std::string_view name, std::string_view text, Status& failure) {
  if constexpr (std::is_same_v<T, std::string> || std::is_same_v<T, std::string_view>) {
    return T(text);
  } else if constexpr (std::is_same_v<T, bool>) {
    return ParseHeaderBool(text);
  } else if constexpr (std::is_same_v<T, int32_t>) {
    auto value = ParseInt32(text);
    if (!value) failure = BadField(name, text, "a 32-bit decimal integer");
    return value;
  } else {
    static_assert(std::is_same_v<T, int64_t>, "a header field is a string, bool, int32, int64 or named enum");
    auto value = ParseInt64(text);
    if (!value) failure = BadField(name, text, "a 64-bit decimal integer");
    return value;
  }
}

template <class Entry>
std::string_view WireName(const Entry& entry, NameForm form) {
  if (form == NameForm::kShort && entry.short_name != 0) return {&entry.short_name, 1};
  return entry.name.view();
}

template <class Sink, class Value>
void WriteValue(Sink& sink, std::string_view name, Presence presence, const Value& value) {
  if constexpr (IsOptional<Value>::value) {
    if (value) WriteValue(sink, name, Presence::kRequired, *value);
  } else if constexpr (std::is_same_v<Value, std::string> || std::is_same_v<Value, std::string_view>) {
    if (presence == Presence::kRequired || !value.empty()) sink.Field(name, value);
  } else if constexpr (std::is_same_v<Value, bool>) {
    sink.Field(name, value ? "true" : "false");
  } else if constexpr (NamedEnum<Value>) {
    sink.Field(name, EnumName(value));
  } else {
    sink.Field(name, NumberText(value).view());
  }
}

// Parses `text` into one member. Fails if the text is invalid or a required field is missing.
template <class Entry, class Member>
Status ReadValue(const Entry& entry, Member& member, std::string_view name,
                 std::optional<std::string_view> text) {
  if (!text) return entry.presence == Presence::kRequired ? MissingField(name) : Status();
  if constexpr (IsOptional<Member>::value) {
    using Inner = typename Member::value_type;
    // For a nullable number an empty text means null, as in binary headers.
    if (!std::is_same_v<Inner, std::string> && text->empty()) return {};
    Status failure;
    member = ParseValue<Inner>(name, *text, failure);
    return failure;
  } else if constexpr (NamedEnum<Member>) {
    member = EnumFromName<Member>(*text).value_or(member);
    return {};
  } else {
    Status failure;
    auto value = ParseValue<Member>(name, *text, failure);
    if (value) member = *std::move(value);
    return failure;
  }
}

struct ExtFieldsSink {
  ExtFields& ext;
  void Field(std::string_view name, std::string_view value) { ext.Set(name, std::string(value)); }
};

}  // namespace header_detail

// Decodes the typed header H from the extFields of `source` (a CommandView, a Command or ExtFields). Unknown
// keys are ignored. Fails with kInvalidArgument, naming the missing or invalid field; the text is suitable as
// the remark of an error response. The header's string_view members point into `source`.
template <class H, class Source>
Result<H> DecodeHeader(const Source& source, NameForm form = NameForm::kLong) {
  H header;
  Status failure;
  header_detail::ExtWalk walk;
  ForEachField(header, [&](const auto& entry, auto& member) {
    const std::string_view name = header_detail::WireName(entry, form);
    failure = header_detail::ReadValue(entry, member, name, header_detail::FindExt(source, name, walk));
    return failure.ok();
  });
  if (!failure.ok()) return failure;
  return header;
}

// Adds the fields of `header` to `ext`. Required fields are always added, optional strings unless empty,
// optional numbers unless nullopt.
template <class H>
void EncodeHeader(const H& header, ExtFields& ext, NameForm form = NameForm::kLong) {
  header_detail::ExtFieldsSink sink{ext};
  ForEachField(header, [&](const auto& entry, const auto& member) {
    header_detail::WriteValue(sink, header_detail::WireName(entry, form), entry.presence, member);
    return true;
  });
}

// Like EncodeFrameHead, but writes the typed header without ExtFields. The fields of command.ext follow it.
template <class H>
Result<std::string> EncodeFrameHead(const Command& command, const H& header, SerializeType serialize,
                                    NameForm form = NameForm::kLong) {
  FrameHeadWriter writer(command, serialize);
  ForEachField(header, [&](const auto& entry, const auto& member) {
    header_detail::WriteValue(writer, header_detail::WireName(entry, form), entry.presence, member);
    return true;
  });
  writer.Fields(command.ext);
  return writer.Finish();
}

// Builds a request from a code and a typed header.
template <class H>
Command MakeRequest(int32_t code, const H& header, NameForm form = NameForm::kLong) {
  Command command;
  command.code = code;
  EncodeHeader(header, command.ext, form);
  return command;
}

}  // namespace orbitmq::proto
