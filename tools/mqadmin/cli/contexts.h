// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "common/env/file_system.h"
#include "orbitmq/result.h"
#include "tools/mqadmin/cli/tls_choice.h"

namespace orbitmq::tools {

// Adds the NameServer's standard port to each host in a list such as "a;b:1;[::1]" that has none. Leaves
// invalid entries for ParseEndpoints to report.
std::string WithNameServerPorts(std::string_view addresses);

// A context is a named list of NameServer addresses with optional TLS settings and credentials.
//
// Format: one line "NAME = host:port;host:port" per context. '#' starts a comment. The line "current = NAME"
// selects the context to use when neither -n nor NAMESRV_ADDR is set. Names consist of letters, digits, '-',
// '_' and '.'. Lines "NAME SETTING = VALUE" hold the TLS settings (see tls_choice.h), and the line
// "NAME credentials = PATH" names a credentials file.
struct Contexts {
  std::map<std::string, std::string> name_servers;
  std::map<std::string, TlsSettings> tls{};          // By context name; only contexts with TLS settings.
  std::map<std::string, std::string> credentials{};  // Paths by context name.
  std::string current;                               // Empty if no context is selected.

  // A missing file yields no contexts. Returns kCorrupt with the line number if a line is invalid.
  static Result<Contexts> Load(FileSystem& files, const std::string& path);
  Status Save(FileSystem& files, const std::string& path) const;
  // Returns the context's addresses, or kNotFound with a list of the available contexts.
  Result<std::string> Find(const std::string& name) const;
  TlsSettings TlsOf(const std::string& name) const;
  // Returns the path of the context's credentials file, or an empty string.
  std::string CredentialsOf(const std::string& name) const;
};

// Returns kInvalidArgument, listing the allowed characters, if `name` is invalid.
Status CheckContextName(std::string_view name);

}  // namespace orbitmq::tools
