// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "orbitmq/result.h"
#include "tools/mqadmin/cli/command_table.h"

namespace orbitmq::tools {

// The parsed options of one command line, validated against the CommandSpec: required options are present,
// and every value is valid for its kind. Values are trimmed, as in Apache's mqadmin.
class Arguments final {
 public:
  // `words` are the arguments after the command name. Accepts the same forms as commons-cli: -t v, -tv, -t=v,
  // -topic v, --topic v, --topic=v, a unique prefix of a long name, and several flags after one '-'. If a
  // command option and a global option share a short name, the command option takes precedence. Returns
  // kInvalidArgument with a message for the user.
  static Result<Arguments> Parse(const CommandSpec& command, std::span<const std::string> words);

  // The positional arguments, for commands that declare CommandSpec::words.
  const std::vector<std::string>& words() const { return words_; }
  bool Has(std::string_view name) const { return values_.contains(name); }
  // The getters return the option's value, or `fallback` if the option is absent.
  std::string Text(std::string_view name, std::string_view fallback = {}) const;
  int64_t Number(std::string_view name, int64_t fallback) const;
  bool Bool(std::string_view name, bool fallback) const;
  // Return nullopt if the option is not given.
  std::optional<bool> OptionalBool(std::string_view name) const {
    return Has(name) ? std::optional(Bool(name, false)) : std::nullopt;
  }
  template <class T>
  std::optional<T> OptionalNumber(std::string_view name) const {
    return Has(name) ? std::optional(static_cast<T>(Number(name, 0))) : std::nullopt;
  }
  // Milliseconds since the Unix epoch. A relative time counts from the one given to set_now.
  int64_t Time(std::string_view name, int64_t fallback) const;
  void set_now(int64_t epoch_ms) { now_ms_ = epoch_ms; }

  // True if the command needs a cluster and was given none; see DefaultsToOnlyCluster. The caller of Parse
  // must then supply it.
  bool omits_cluster() const { return !omitted_cluster_.empty(); }
  void SupplyCluster(std::string name) { values_.emplace(omitted_cluster_, std::move(name)); }

 private:
  std::map<std::string, std::string, std::less<>> values_;
  std::vector<std::string> words_;
  std::string_view omitted_cluster_;  // The option's name.
  int64_t now_ms_ = 0;
};

// Moves the command name to the front. Global options that preceded it are placed after it in the form
// --name=value. Returns an empty list if there is no command. Fails like Parse.
Result<std::vector<std::string>> MoveCommandToFront(std::span<const std::string> words);

// An incomplete command line, parsed for shell completion. Errors are ignored.
struct PartialCommandLine {
  std::vector<std::string> words{};      // Positional arguments; the first is the command name.
  const CommandSpec* command = nullptr;  // Null if the line names no known command.
  // The option whose value is the last word; null if the last word is not an option value.
  const CliOption* option = nullptr;
  std::vector<std::string> connection_options{};  // Connection options, as --name=value.
};
// Returns null if no command has this name.
using CommandLookup = const CommandSpec* (*)(std::string_view name);
PartialCommandLine ParsePartial(std::span<const std::string> words, CommandLookup find_command);

// The placeholder for an option's value in help texts: "<topic>".
std::string_view ValueName(ValueKind kind);

}  // namespace orbitmq::tools
