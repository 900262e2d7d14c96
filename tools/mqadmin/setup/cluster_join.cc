// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/setup/cluster_join.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/config/config.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/mqadmin/cli/credentials_file.h"
#include "tools/mqadmin/security/account_options.h"
#include "tools/mqadmin/setup/cluster_files.h"

namespace orbitmq::tools::setup {
namespace {

// The options whose effect applications see.
constexpr const char* kAdoptedOptions[] = {
    "autoCreateSubscriptionGroup", "autoCreateTopicEnable", "brokerClusterName",
    "defaultTopicQueueNums",       "fileReservedTime",      "maxMessageSize",
    "messageDelayLevel",           "msgTraceTopicName",     "traceTopicEnable",
    "transactionCheckInterval",    "transactionCheckMax",   "transactionTimeOut"};

Status CheckNoAddressIsTaken(const ClusterLayout& layout, const std::vector<std::string>& new_groups,
                             const proto::ClusterInfo& view) {
  std::vector<std::string> own;
  const std::string name_servers = NameServerList(layout);
  for (const std::string_view address : Split(name_servers, ';')) own.emplace_back(address);
  for (const std::string& group : new_groups) {
    const auto port = static_cast<uint16_t>(kFirstBrokerPort + layout.port_offsets.at(group));
    for (const std::string& host : layout.groups.at(group)) own.push_back(Endpoint{host, port}.ToString());
  }
  std::vector<std::string_view> taken = Split(layout.joined_name_servers, ';');
  for (const auto& [name, broker] : view.broker_addr_table) {
    for (const auto& [id, address] : broker.broker_addrs) taken.emplace_back(address);
  }
  const auto clash = std::ranges::find_first_of(own, taken);
  if (clash == own.end()) return {};
  return UsageError(StrCat("option --host: the existing cluster uses ", *clash, "; choose other hosts"));
}

}  // namespace

Result<JoinedCluster> ReadJoinedCluster(Session& session) {
  auto config = session.ReadConfigFile("join");
  if (!config.ok()) return config.status();
  const bool has_access_control = ParseBool((*config)["aclEnable"]).value_or(false) ||
                                  ParseBool((*config)["authenticationEnabled"]).value_or(false);
  const auto servers = ParseEndpoints(session.args().Text("namesrvAddr", (*config)["namesrvAddr"]));
  if (!servers.ok()) {
    return UsageError(
        StrCat("option --join: give the existing NameServers with -n, or as namesrvAddr in the file: ",
               servers.status().text()));
  }
  JoinedCluster joined{.config = *std::move(config)};
  for (const Endpoint& server : *servers)
    StrAppend(joined.name_servers, joined.name_servers.empty() ? "" : ";", server.ToString());
  if (!has_access_control) return joined;
  if (!session.args().Has("credentials") || session.args().Has("username")) {
    return UsageError(
        "option --join: the cluster has access control, so pass one of its administrators with --credentials "
        "FILE, and omit --username; that account becomes the first super user");
  }
  auto admin = ReadCredentialsFile(session.env().files(), session.args().Text("credentials"));
  if (!admin.ok()) return admin.status();
  joined.admin = *std::move(admin);
  return joined;
}

Status CheckAgainstJoinedCluster(Session& session, const SecurityDirectory& directory,
                                 const ClusterLayout& previous, const ClusterLayout& layout) {
  std::vector<std::string> new_groups;
  for (const auto& [name, hosts] : layout.groups) {
    if (!previous.groups.contains(name)) new_groups.push_back(name);
  }
  if (layout.joined_name_servers.empty() || new_groups.empty()) return {};
  const auto servers = ParseEndpoints(layout.joined_name_servers);
  const auto view =
      servers.ok() ? AdminConnection(session.env(), {*servers}).FetchCluster() : servers.status();
  if (!view.ok()) return view.status().Annotate("cannot ask the existing NameServers which names are in use");
  for (const std::string& name : new_groups) {
    if (view->broker_addr_table.contains(name))
      return UsageError(
          StrCat("option --groups: the existing cluster has a group ", name, "; choose another name"));
  }
  const auto options = directory.Read(kBrokerOptionsFile);
  if (!options.ok()) return options.status();
  const std::string cluster = ParseProperties(*options)["brokerClusterName"];
  if (!view->cluster_addr_table.contains(cluster)) {
    return {StatusCode::kFailedPrecondition,
            StrCat("the existing NameServers know no broker of the cluster ", Printable(cluster),
                   "; check their addresses and brokerClusterName")};
  }
  return CheckNoAddressIsTaken(layout, new_groups, *view);
}

Status AdoptJoinedOptions(SecurityDirectory& directory, const ClusterLayout& layout,
                          const JoinedCluster& joined) {
  // Applications may rely on Apache's default, which the generated options change.
  std::vector<ConfigEntry> adopted = {{"autoCreateTopicEnable", "true", ""}};
  for (const char* key : kAdoptedOptions) {
    if (const auto found = joined.config.find(key); found != joined.config.end())
      adopted.push_back({key, found->second, ""});
  }
  std::string options = EditProperties(DefaultOptions(kBrokerOptionsFile, layout), adopted);
  auto shared = directory.Read("server.conf");
  if (!shared.ok()) return shared.status();
  std::vector<ConfigEntry> shared_changes = {{"tls.server.mode", "permissive", ""}};
  if (joined.admin.access_key.empty()) {
    // The existing clients and tools have no credentials.
    shared_changes.insert(shared_changes.end(),
                          {{"authenticationEnabled", "false", ""}, {"allowAnonymous", "true", ""}});
    // A written "false" would keep ACLs off once the operator turns authentication on.
    const std::string acls = RenderSetting("authorizationEnabled", "true");
    if (const size_t at = shared->find(acls); at != std::string::npos) shared->erase(at, acls.size());
  } else {
    const auto admin = AccountValue(directory, net::kInnerCredentialsOption, joined.admin);
    if (!admin.ok()) return admin.status();
    StrAppend(options, "# For reading from Apache's brokers. Delete this line once they are gone.\n",
              RenderSetting(net::kInnerCredentialsOption.key, *admin));
  }
  if (Status added = directory.Add(kBrokerOptionsFile, options); !added.ok()) return added;
  return directory.Update("server.conf", EditProperties(*shared, shared_changes));
}

}  // namespace orbitmq::tools::setup
