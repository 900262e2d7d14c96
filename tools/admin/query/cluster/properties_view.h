// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>
#include <string_view>

namespace orbitmq::tools {

// Parses the properties in a server's reply: lines "key=value" with Java's escapes.
std::map<std::string, std::string> ParseProperties(std::string_view text);
// Formats one escaped "key=value" line.
std::string PropertyLine(std::string_view key, std::string_view value);
// Returns true if a broker with this configuration runs in controller mode.
bool InControllerMode(const std::map<std::string, std::string>& config);

}  // namespace orbitmq::tools
