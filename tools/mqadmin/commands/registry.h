// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "tools/mqadmin/cli/command_table.h"

namespace orbitmq::tools {

// All commands, grouped by category.
const std::vector<const CommandSpec*>& AllCommands();

// Case-insensitive. Returns null if there is no such command.
const CommandSpec* FindCommand(std::string_view name);
// The command that the user probably meant by a misspelled name, or by a phrase such as "topic create"; null
// if there is none. `words` is the command line, and must not be empty.
const CommandSpec* IntendedCommand(std::span<const std::string> words);

}  // namespace orbitmq::tools
