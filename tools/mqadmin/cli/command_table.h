// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string_view>
#include <vector>

#include "orbitmq/status.h"

namespace orbitmq::tools {

class Session;

// The type of an option's value. It determines validation, the placeholder in help texts, and shell
// completion.
enum class ValueKind : uint8_t {
  kFlag,         // The option has no value.
  kText,         // Any text.
  kTopic,        // A topic's name.
  kGroup,        // A consumer group's name.
  kCluster,      // A cluster's name.
  kBroker,       // A broker's name.
  kAddress,      // "host:port".
  kServers,      // "host:port;host:port".
  kNameServers,  // Like kServers, but the ports are optional.
  kInt,          // 32 bits.
  kLong,         // 64 bits.
  kBool,         // true or false.
  kTime,         // Any format that ParseToolTime accepts.
  kSeconds,      // A number of seconds (32 bits), or a duration with a unit.
  kMillis,       // The same for milliseconds.
  kPerm,         // 0 to 7: the sum of 4 (read), 2 (write) and 1 (inherit).
  kPath,         // A file or directory.
  kChoice,       // One of CliOption::choices.
  kCommand,      // A command's name.
  kContext,      // The name of a context.
};

enum class Need : uint8_t {
  kOptional,
  kRequired,
  kOneOf,  // Exactly one of the command's kOneOf options (-b and -c) is required.
  // At least one of the command's kAnyOf options (-b and -c) is required. If both are given, the broker takes
  // precedence over the cluster, as in Apache's mqadmin.
  kAnyOf,
};

struct CliOption {
  std::string_view letters;  // Without '-'. Usually one letter; empty for long-only options.
  std::string_view name;     // Without "--". Spaces in Apache's option names are omitted.
  ValueKind kind = ValueKind::kText;
  Need need = Need::kOptional;
  std::string_view text;       // A lower-case phrase without a full stop.
  std::string_view choices{};  // For kChoice: separated by '|'.
};

// Whether the only cluster is the option's default. That holds for each cluster option that is required,
// alone or as an alternative; omitting an optional one has another meaning, such as "all clusters".
constexpr bool DefaultsToOnlyCluster(const CliOption& option) {
  return option.kind == ValueKind::kCluster && option.need != Need::kOptional;
}

// Describes a positional argument for shell completion.
struct WordSpec {
  ValueKind kind = ValueKind::kText;
  std::string_view choices{};  // For kChoice: separated by '|'.
};

// Which servers a command needs.
enum class ServerRequirement : uint8_t {
  kNoServer,            // The command runs locally.
  kNameServerOptional,  // The command contacts servers, but can work without a NameServer.
  kNameServer,
};

// Describes one command. Parsing, help, man pages, completion and "did you mean" all derive from it.
struct CommandSpec {
  std::string_view name;
  std::string_view category;  // The heading in help: "Topics", "Brokers", ...
  std::string_view description;
  std::span<const CliOption> options;
  std::string_view example;  // A complete command line.
  ServerRequirement needs = ServerRequirement::kNameServer;
  Status (*run)(Session& session) = nullptr;
  std::string_view words{};                 // Synopsis of the positional arguments; empty if there are none.
  std::span<const WordSpec> word_values{};  // One entry per positional argument, in order.
};

// The options that every command accepts.
std::span<const CliOption> GlobalOptions();

}  // namespace orbitmq::tools
