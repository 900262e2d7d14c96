// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/query/cluster/properties_view.h"

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

// Java's Properties.store escapes ':', '=', '#', '!', spaces and backslashes with a backslash.
std::string Unescaped(std::string_view text) {
  std::string out;
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] != '\\' || at + 1 == text.size()) {
      out += text[at];
      continue;
    }
    const char c = text[++at];
    out += c == 'n' ? '\n' : c == 't' ? '\t' : c == 'r' ? '\r' : c;
  }
  return out;
}

std::string Escaped(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (c == '\\' || c == '=' || c == ':' || c == '#' || c == '!') out += '\\';
    out += c == '\n' ? std::string("\\n") : std::string(1, c);
  }
  return out;
}

}  // namespace

std::map<std::string, std::string> ParseProperties(std::string_view text) {
  std::map<std::string, std::string> properties;
  for (std::string_view line : Split(text, '\n')) {
    line = Trim(line);
    if (line.empty() || line[0] == '#' || line[0] == '!') continue;
    size_t equals = 0;
    while (equals < line.size() && line[equals] != '=' && line[equals] != ':') {
      equals += line[equals] == '\\' ? 2 : 1;
    }
    const std::string key = Unescaped(Trim(line.substr(0, equals)));
    properties[key] = equals < line.size() ? Unescaped(Trim(line.substr(equals + 1))) : std::string();
  }
  return properties;
}

std::string PropertyLine(std::string_view key, std::string_view value) {
  return StrCat(Escaped(key), "=", Escaped(value), "\n");
}

bool InControllerMode(const std::map<std::string, std::string>& config) {
  const auto mode = config.find("enableControllerMode");
  return mode != config.end() && mode->second == "true";
}

}  // namespace orbitmq::tools
