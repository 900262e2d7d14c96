// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <limits>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "common/base/reason.h"
#include "orbitmq/result.h"
#include "orbitmq/time.h"

namespace orbitmq {

// Option tables. Each process describes its options once, in a table that points to the members of a plain
// struct. The table drives parsing (errors include file, line, key and range), the GET_BROKER_CONFIG
// response, and the configuration reference. The defaults are the struct's member initializers.
//
//   struct BrokerOptions { int32_t listen_port = 10911; std::string broker_name; FlushType flush = ...; };
//   inline constexpr std::string_view kFlushTypes[] = {"ASYNC_FLUSH", "SYNC_FLUSH"};  // In enumerator order.
//   const OptionTable<BrokerOptions>& BrokerOptionTable() {
//     static const OptionTable<BrokerOptions> table({
//         IntOption<&BrokerOptions::listen_port>("listenPort", {0, 65535}, Reload::kNo, "The port ..."),
//         TextOption<&BrokerOptions::broker_name>("brokerName", Reload::kNo, "Default: the host name."),
//         ChoiceOption<&BrokerOptions::flush>("flushDiskType", kFlushTypes, Reload::kNo, "When ..."),
//     }, kIgnoredKeys);
//     return table;
//   }
//   ConfigReport report = ApplyConfig({BrokerOptionTable().Bind(broker), StoreOptionTable().Bind(store)},
//                                     entries, ApplyMode::kStart);
//
// Several tables may share one file, as in Apache's broker. A key that appears in two tables sets both
// options.

enum class OptionType : uint8_t { kBool, kInt32, kInt64, kMillis, kText, kChoice };
enum class Reload : uint8_t { kNo /* read at start only */, kYes /* may change while running */ };

// A kChoice option holds the index of the selected choice.
using OptionValue = std::variant<bool, int64_t, std::string>;

struct IntRange {
  int64_t low = std::numeric_limits<int64_t>::min();
  int64_t high = std::numeric_limits<int64_t>::max();
};

// One row of a table, built by the functions below.
struct OptionSpec {
  std::string_view name;
  OptionType type = OptionType::kText;
  Reload reload = Reload::kNo;
  bool secret = false;   // The value is never rendered.
  std::string_view doc;  // One sentence, with the unit if there is one.
  int64_t low = std::numeric_limits<int64_t>::min();
  int64_t high = std::numeric_limits<int64_t>::max();
  std::optional<IntRange> apache_range;  // See ClampedAsInApache.
  std::span<const std::string_view> choices;
  OptionValue (*get)(const void* object) = nullptr;
  void (*set)(void* object, OptionValue value) = nullptr;
};

template <class S>
struct OptionOf {
  OptionSpec spec;
};

namespace config_internal {
template <class M>
struct MemberOf;
template <class S, class V>
struct MemberOf<V S::*> {
  using Struct = S;
  using Value = V;
};
template <auto kMember>
using StructOf = typename MemberOf<decltype(kMember)>::Struct;
template <auto kMember>
using ValueOf = typename MemberOf<decltype(kMember)>::Value;

// Converts between a member of type V and the type in OptionValue that represents it.
template <class V>
OptionValue ToOption(const V& value) {
  if constexpr (std::is_same_v<V, Millis>) {
    return static_cast<int64_t>(value.count());
  } else if constexpr (std::is_enum_v<V> || (std::is_integral_v<V> && !std::is_same_v<V, bool>)) {
    return static_cast<int64_t>(value);
  } else {
    return value;
  }
}
template <class V>
void FromOption(OptionValue&& from, V& to) {
  if constexpr (std::is_same_v<V, Millis>) {
    to = Millis(std::get<int64_t>(from));
  } else if constexpr (std::is_enum_v<V> || (std::is_integral_v<V> && !std::is_same_v<V, bool>)) {
    to = static_cast<V>(std::get<int64_t>(from));
  } else {
    to = std::get<V>(std::move(from));
  }
}

template <auto kMember>
OptionOf<StructOf<kMember>> Make(std::string_view name, OptionType type, Reload reload,
                                 std::string_view doc) {
  using S = StructOf<kMember>;
  using V = ValueOf<kMember>;
  OptionSpec spec;
  spec.name = name;
  spec.type = type;
  spec.reload = reload;
  spec.doc = doc;
  spec.get = [](const void* object) { return ToOption<V>(static_cast<const S*>(object)->*kMember); };
  spec.set = [](void* object, OptionValue value) {
    FromOption<V>(std::move(value), static_cast<S*>(object)->*kMember);
  };
  return {spec};
}
}  // namespace config_internal

// A bool: "true" or "false", case-insensitive.
template <auto kMember>
auto BoolOption(std::string_view name, Reload reload, std::string_view doc) {
  static_assert(std::is_same_v<config_internal::ValueOf<kMember>, bool>);
  return config_internal::Make<kMember>(name, OptionType::kBool, reload, doc);
}
// A std::optional<bool> whose default depends on other options. It reports `kInEffect`, a function of the
// struct, so that printed options are as safe as the file that omits the key.
template <auto kMember, auto kInEffect>
auto DerivedBoolOption(std::string_view name, std::string_view doc) {
  using S = config_internal::StructOf<kMember>;
  OptionSpec spec;
  spec.name = name;
  spec.type = OptionType::kBool;
  spec.doc = doc;
  spec.get = [](const void* object) -> OptionValue {
    return std::invoke(kInEffect, *static_cast<const S*>(object));
  };
  spec.set = [](void* object, OptionValue value) {
    static_cast<S*>(object)->*kMember = std::get<bool>(value);
  };
  return OptionOf<S>{spec};
}
// An int32_t or int64_t. The range is inclusive and limited to that of the type.
template <auto kMember>
auto IntOption(std::string_view name, IntRange range, Reload reload, std::string_view doc) {
  using V = config_internal::ValueOf<kMember>;
  static_assert(std::is_same_v<V, int32_t> || std::is_same_v<V, int64_t>);
  const bool narrow = std::is_same_v<V, int32_t>;
  auto option =
      config_internal::Make<kMember>(name, narrow ? OptionType::kInt32 : OptionType::kInt64, reload, doc);
  option.spec.low = std::max<int64_t>(range.low, std::numeric_limits<V>::min());
  option.spec.high = std::min<int64_t>(range.high, std::numeric_limits<V>::max());
  return option;
}
// A Millis. As in Apache, the value in the file is a plain number of milliseconds.
template <auto kMember>
auto MillisOption(std::string_view name, IntRange range, Reload reload, std::string_view doc) {
  static_assert(std::is_same_v<config_internal::ValueOf<kMember>, Millis>);
  auto option = config_internal::Make<kMember>(name, OptionType::kMillis, reload, doc);
  option.spec.low = range.low;
  option.spec.high = range.high;
  return option;
}
// For a number that Apache clamps to `apache_range`, which must lie within the option's range. A value
// outside the option's range is not an error: it gets a warning, and the effect that it has in Apache. The
// same holds at startup for a decimal fraction, which Apache ignores.
template <class S>
OptionOf<S> ClampedAsInApache(IntRange apache_range, OptionOf<S> option) {
  option.spec.apache_range = apache_range;
  return option;
}
template <auto kMember>
auto TextOption(std::string_view name, Reload reload, std::string_view doc) {
  static_assert(std::is_same_v<config_internal::ValueOf<kMember>, std::string>);
  return config_internal::Make<kMember>(name, OptionType::kText, reload, doc);
}
// A password or key. It can be set only at startup, and its value is never rendered.
template <auto kMember>
auto SecretOption(std::string_view name, std::string_view doc) {
  auto option = TextOption<kMember>(name, Reload::kNo, doc);
  option.spec.secret = true;
  return option;
}
// An enum with values starting at 0. `choices` lists their names in order and must have static lifetime.
template <auto kMember>
auto ChoiceOption(std::string_view name, std::span<const std::string_view> choices, Reload reload,
                  std::string_view doc) {
  static_assert(std::is_enum_v<config_internal::ValueOf<kMember>>);
  auto option = config_internal::Make<kMember>(name, OptionType::kChoice, reload, doc);
  option.spec.choices = choices;
  return option;
}

// An Apache key for a feature that OrbitMQ lacks, where ignoring the key would be unsafe (access control) or
// would silently change behaviour. Any value other than `harmless` is an error.
struct RejectedKey {
  std::string_view key;
  std::string_view harmless;  // Apache's default.
  std::string_view why;       // Explains what is unsupported and how to proceed.
};

// The rows of one table, plus the Apache keys that OrbitMQ ignores or rejects.
struct OptionRows {
  std::vector<OptionSpec> options;
  std::vector<std::string_view> ignored;
  std::vector<RejectedKey> rejected;
};

// The options that were given a value, even one that equals the default. An options struct that has a member
// `written` of this type can tell an operator's choice from an omitted key.
using WrittenKeys = std::set<std::string, std::less<>>;

// A table together with the object whose options it reads and sets.
struct OptionBinding {
  const OptionRows* rows = nullptr;
  void* object = nullptr;
  WrittenKeys* written = nullptr;  // May be null.
};

// Immutable after construction. Create one static instance per struct.
template <class S>
class OptionTable final {
 public:
  // Two options with the same name are a programming error.
  explicit OptionTable(std::vector<OptionOf<S>> options, std::span<const std::string_view> ignored = {},
                       std::span<const RejectedKey> rejected = {}) {
    for (OptionOf<S>& option : options) rows_.options.push_back(option.spec);
    rows_.ignored.assign(ignored.begin(), ignored.end());
    rows_.rejected.assign(rejected.begin(), rejected.end());
  }
  OptionBinding Bind(S& object) const {
    if constexpr (requires { object.written; }) return {&rows_, &object, &object.written};
    return {&rows_, &object};
  }
  const OptionRows& rows() const noexcept { return rows_; }

 private:
  OptionRows rows_;
};

// A key and its value. `origin` identifies the source in diagnostics: "broker.conf:12" or "--set".
struct ConfigEntry {
  std::string key;
  std::string value;
  std::string origin;
};

// Parses a Java .properties file: '#' and '!' comments; '=', ':' or whitespace as the separator; backslash
// escapes (\uXXXX becomes UTF-8); and line continuation with a trailing backslash. Unlike Java, it reads the
// input as UTF-8 and strips trailing whitespace from values. Returns kInvalidArgument ("file:line: ...") for
// a bad \u escape, an empty key, control characters or invalid UTF-8.
Result<std::vector<ConfigEntry>> ParseProperties(std::string_view text, std::string_view file_name);

// Returns `text` with `settings` applied. Lines for existing keys are replaced and new keys are appended;
// everything else, including comments, is preserved. If a key occurs twice in `settings`, the last value
// wins.
std::string EditProperties(std::string_view text, std::span<const ConfigEntry> settings);

// Parses "key=value" from a command line. kInvalidArgument if '=' is missing.
Result<ConfigEntry> ParseSetting(std::string_view text, std::string_view origin);

struct ConfigReport {
  std::vector<std::string> errors;        // "broker.conf:12: listenPort: 70000 not in range 0..65535"
  std::vector<std::string> warnings;      // Unknown keys (with a suggestion), duplicate keys, clamped values.
  std::vector<std::string> notes;         // Apache keys that OrbitMQ ignores.
  std::vector<std::string> changed;       // Names of the options whose value changed.
  Reason warning_reason = Reason::kNone;  // kUnknownConfigKey if any key was unknown.
  // Returns OK, or kInvalidArgument listing all errors.
  Status status() const;
};

enum class ApplyMode : uint8_t {
  kStart,
  kStrictStart,  // An unknown key is an error.
  kReload,       // Changing an option that is not reloadable is an error.
};

// Applies the entries. Later entries override earlier ones, so put the file before the command line. If there
// is any error, no object is changed.
ConfigReport ApplyConfig(std::span<const OptionBinding> bindings, std::span<const ConfigEntry> entries,
                         ApplyMode mode);
inline ConfigReport ApplyConfig(std::initializer_list<OptionBinding> bindings,
                                std::span<const ConfigEntry> entries, ApplyMode mode) {
  return ApplyConfig(std::span(bindings.begin(), bindings.size()), entries, mode);
}

// Returns the value as it would be written in a file, or an empty string for a secret.
std::string RenderOption(const OptionSpec& spec, const void* object);

// Returns "key=value\n", escaped so that ParseProperties and Java can read it.
std::string RenderSetting(std::string_view key, std::string_view value);

// Returns the option like RenderSetting. A secret that is set becomes a comment, so that the output never
// assigns a placeholder when it is used as a configuration file.
std::string RenderProperty(const OptionSpec& spec, const void* object);

// Returns every option in the order of the tables, like RenderProperty.
std::string RenderProperties(std::span<const OptionBinding> bindings);
inline std::string RenderProperties(std::initializer_list<OptionBinding> bindings) {
  return RenderProperties(std::span(bindings.begin(), bindings.size()));
}

}  // namespace orbitmq
