// SPDX-License-Identifier: Apache-2.0
#include "tools/console/api/api_call.h"

#include <algorithm>

#include "common/base/strings.h"
#include "common/base/terminal_text.h"
#include "tools/admin/client/extension_call.h"

namespace orbitmq::tools::console {

ApiCall::ApiCall(Workspace& workspace, Report& report, Parameters parameters)
    : workspace_(workspace),
      report_(report),
      parameters_(std::move(parameters)),
      lease_(workspace),
      cluster_(lease_.admin(), report,
               parameters_.Bool("dryRun").value_or(false) ? ChangeMode::kDryRun : ChangeMode::kApply) {}

void ApiCall::AddCommand(std::string_view name, const CommandOptions& options) {
  StrAppend(command_, command_.empty() ? "" : " &&\n", "mqadmin ", name);
  for (const auto& [option, value] : options) {
    if (!value) continue;
    if (option.empty()) {
      StrAppend(command_, " --", *value);
    } else {
      StrAppend(command_, " --", option, value->starts_with('-') ? "=" : " ", ShellWord(*value));
    }
  }
  std::vector<std::string> servers;
  for (const Endpoint& server : admin().options().name_servers) servers.push_back(server.ToString());
  StrAppend(command_, " --namesrvAddr ", ShellWord(Join(servers, ";")));
}

std::optional<std::string> ApiCall::Given(std::string_view name) const {
  return parameters_.Has(name) ? std::optional(parameters_.Text(name)) : std::nullopt;
}

Result<std::string> ApiCall::ClusterName() {
  if (parameters_.Has("cluster")) return parameters_.Text("cluster");
  const auto view = cluster_.View();
  if (!view.ok()) return view.status();
  if (view->cluster_addr_table.size() == 1) return view->cluster_addr_table.begin()->first;
  if (view->cluster_addr_table.empty()) return Status(StatusCode::kUnavailable, "no broker is registered");
  return UsageError("cluster is required, because the NameServers know several");
}

Result<Endpoint> ApiCall::RegisteredBroker() {
  const std::string wanted = parameters_.Text("broker");
  const auto view = cluster_.View();
  if (!view.ok()) return view.status();
  for (const auto& [name, broker] : view->broker_addr_table) {
    for (const auto& [id, address] : broker.broker_addrs) {
      if (address == wanted) return ParseEndpoint(address);
    }
  }
  return Status(StatusCode::kNotFound, StrCat("no broker is registered at '", Printable(wanted), "'"));
}

Result<FilterRef> ApiCall::Filter() const {
  const bool sql = parameters_.Has("sql");
  if (sql && parameters_.Has("tag")) return UsageError("filter either by tags or with SQL92, but not both");
  auto filter = NewFilter("", sql ? parameters_.Text("sql") : parameters_.Text("tag", "*"),
                          sql ? kExpressionTypeSql92 : kExpressionTypeTag);
  if (!filter.ok()) return UsageError(StrCat("invalid filter: ", filter.status().text()));
  return filter;
}

}  // namespace orbitmq::tools::console
