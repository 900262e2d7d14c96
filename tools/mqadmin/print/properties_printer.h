// SPDX-License-Identifier: Apache-2.0
// Prints the configuration of servers and the results of changing it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/strings.h"
#include "tools/admin/actions/config_change.h"
#include "tools/mqadmin/session/session.h"

namespace orbitmq::tools {

// Prints the properties as sorted lines like Apache's mqadmin, or as a JSON object keyed by the server.
void PrintProperties(Output& out, std::string_view server, std::string_view properties);

// Returns the error for an update that `servers` acknowledged without recognizing the key; OK if the list is
// empty.
Status UnknownKeyError(Session& session, std::string_view key, const std::vector<Endpoint>& servers);

// Prints the configuration of each NameServer or controller. Returns the first failure.
template <class Method>
Status ShowConfigs(Session& session, Method get, const std::vector<Endpoint>& servers) {
  const auto configs = session.admin().CallAll(get, servers);
  Status failure;
  for (size_t i = 0; i < servers.size(); ++i) {
    if (!configs[i].ok()) {
      if (!failure.ok()) session.Warn(configs[i].status());
      if (failure.ok()) failure = configs[i].status();
      continue;
    }
    session.out().Line(StrCat("============", servers[i].ToString(), "============"));
    PrintProperties(session.out(), servers[i].ToString(), *configs[i]);
  }
  return failure;
}

// Applies --key and --value to each NameServer or controller. `kind` is the name of these servers in Apache's
// success message.
template <class Method>
Status UpdateConfigs(Session& session, Method update, const std::vector<Endpoint>& servers,
                     std::string_view kind) {
  const std::string key = session.args().Text("key");
  const std::string value = session.args().Text("value");
  const auto on_updated = [&](const Endpoint& server, const net::ConfigReply& reply) {
    session.ReportRemark(server, reply.remark);
  };
  const ConfigChange change = ChangeConfig(session.cluster(), update, servers, {key, value}, on_updated);
  if (Status changed = change.outcomes.status(); !changed.ok()) return changed;
  std::string list;
  for (const Endpoint& server : servers) StrAppend(list, list.empty() ? "" : ", ", server.ToString());
  session.ReportSuccess(StrCat("update ", kind, " config success![", list, "]\n", key, " : ", value));
  return UnknownKeyError(session, key, change.servers_without_key);
}

}  // namespace orbitmq::tools
