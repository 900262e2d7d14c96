// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "tools/json/json_value.h"
#include "tools/mqadmin/cli/command_table.h"

namespace orbitmq::tools {

// Help texts and man pages, generated from the command table.

// Lists the everyday commands, each as an example.
std::string EverydayHelp();
// Returns a complete command line: that of the everyday list if the command is in it.
std::string SimplestExample(const CommandSpec& command);
// Lists all commands by category, one per line as in Apache's mqadmin.
std::string HelpList();
// The help page of one command: usage, options and an example.
std::string HelpPage(const CommandSpec& command);

// The same texts as JSON.
Json HelpListJson();
Json HelpPageJson(const CommandSpec& command);

// The man pages in troff: mqadmin(1) with all commands, or the page of one command.
std::string ManPage(std::string_view version);
std::string ManPage(const CommandSpec& command, std::string_view version);

// Returns the completion script for "bash", "zsh" or "fish", or an empty string for other shells. The script
// calls `mqadmin __complete WORDS`, which prints the result of Completions.
std::string_view CompletionScript(std::string_view shell);

// Runs an mqadmin command line and returns its output.
using CommandRunner = std::function<std::string(std::span<const std::string> words)>;
// Returns the completion candidates for the last word, one per line, each followed by a tab and a
// description. `words` is the command line without "mqadmin". The shell filters the candidates by the typed
// prefix. Returns nullopt if the word is a path, which the shell completes itself. Topic, group and other
// names are fetched from the servers that the command line specifies.
std::optional<std::string> Completions(std::span<const std::string> words, const CommandRunner& run);

}  // namespace orbitmq::tools
