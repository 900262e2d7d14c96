// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/print/properties_printer.h"

#include "common/base/strings.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/admin/text/java_format.h"

namespace orbitmq::tools {

void PrintProperties(Output& out, std::string_view server, std::string_view text) {
  const auto properties = ParseProperties(text);
  for (const auto& [key, value] : properties) {
    const std::string arguments[] = {key, value};
    out.Text(JavaFormat("%-50s=  %s%n", arguments));
  }
  out.JsonField(server, Json::ObjectOf(properties));
}

Status UnknownKeyError(Session& session, std::string_view key, const std::vector<Endpoint>& servers) {
  if (servers.empty()) return {};
  std::vector<std::string> names;
  for (const Endpoint& server : servers) {
    session.out().Append("notApplied", server.ToString());
    names.push_back(server.ToString());
  }
  return {StatusCode::kFailedPrecondition,
          StrCat("key ", Printable(key), " is unknown on ", Join(names, ", "), ": nothing was set there")};
}

}  // namespace orbitmq::tools
