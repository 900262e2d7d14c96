// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/setup/cluster_layout.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "common/config/config.h"
#include "tools/admin/client/usage_error.h"
#include "tools/mqadmin/security/certificates.h"

namespace orbitmq::tools::setup {
namespace {

constexpr int kReplicaCount = 3;
constexpr int kGroupCountMax = 26;

// A host becomes a directory name, an argument of ssh and part of the configuration.
Status CheckHosts(const std::vector<std::string>& hosts) {
  for (const std::string& host : hosts) {
    const bool is_wildcard = host.find_first_not_of("0.:") == std::string::npos;
    if (!IsCertificateHost(host) || is_wildcard || host.starts_with('-') ||
        host.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.:") != std::string::npos) {
      return UsageError(
          StrCat("'", Printable(host), "' is not the name or IP address of a host, without a port"));
    }
    if (std::ranges::count(hosts, host) > 1) return UsageError(StrCat(host, " occurs twice"));
  }
  return {};
}

bool IsGroupName(std::string_view name) {
  return name.substr(0, name.size() - 1) == "broker-" && name.back() >= 'a' && name.back() <= 'z';
}

Status ParseLayoutEntry(const ConfigEntry& entry, ClusterLayout& layout) {
  std::vector<std::string> hosts;
  for (const std::string_view host : Split(entry.value, ',')) hosts.push_back(AsciiLower(Trim(host)));
  if (Status valid = CheckHosts(hosts); !valid.ok()) return valid;
  if (hosts.size() < kReplicaCount) return UsageError("list at least three hosts");
  if (entry.key == "hosts" && layout.hosts.empty()) {
    layout.hosts = std::move(hosts);
    return {};
  }
  for (const std::string& host : hosts) {
    if (std::ranges::count(layout.hosts, host) == 0)
      return UsageError(StrCat("add ", host, " to the line 'hosts', which must come first"));
  }
  if (entry.key == "controllers" && layout.controllers.empty()) {
    if (hosts.size() % 2 == 0 || hosts.size() > 7) return UsageError("list 3, 5 or 7 controllers");
    layout.controllers = std::move(hosts);
  } else if (!IsGroupName(entry.key) || !layout.groups.emplace(entry.key, std::move(hosts)).second) {
    return UsageError("expected hosts, controllers, or broker-a to broker-z, each at most once");
  }
  return {};
}

}  // namespace

Result<ClusterLayout> ClusterLayout::Parse(std::string_view text, std::string_view path) {
  const auto entries = orbitmq::ParseProperties(text, path);
  if (!entries.ok()) return entries.status();
  ClusterLayout layout;
  for (const ConfigEntry& entry : *entries) {
    if (Status parsed = ParseLayoutEntry(entry, layout); !parsed.ok()) return parsed.Annotate(entry.origin);
  }
  if (layout.controllers.empty() || layout.groups.empty())
    return UsageError(StrCat(path, " lacks the controllers or the replica groups; restore it"));
  return layout;
}

std::string ClusterLayout::Render() const {
  std::string text =
      StrCat("# Where the servers run. Keep the order of the controllers, which determines their names.\n",
             "hosts=", Join(hosts, ","), "\ncontrollers=", Join(controllers, ","), "\n");
  for (const auto& [name, replicas] : groups) StrAppend(text, name, "=", Join(replicas, ","), "\n");
  return text;
}

Status ClusterLayout::Extend(std::vector<std::string> more_hosts, int64_t group_count) {
  for (std::string& host : more_hosts) host = AsciiLower(host);
  if (Status valid = CheckHosts(more_hosts); !valid.ok()) return valid.Annotate("option --host");
  for (const std::string& host : more_hosts) {
    if (std::ranges::count(hosts, host) == 0) hosts.push_back(host);
  }
  if (hosts.size() < kReplicaCount)
    return UsageError(
        "option --host: a new cluster needs at least three hosts; on one machine, use mqcluster");
  if (group_count < 1 || group_count > kGroupCountMax)
    return UsageError(StrCat("option --groups: ", group_count, " not in range 1..", kGroupCountMax));
  if (group_count < std::ssize(groups)) {
    return UsageError(StrCat("option --groups: the cluster already has ", groups.size(),
                             "; to remove one, drain it and delete its line from ", kLayoutFile));
  }
  if (controllers.empty()) controllers.assign(hosts.begin(), hosts.begin() + kReplicaCount);
  for (char letter = 'a'; std::ssize(groups) < group_count; ++letter) {
    std::vector<std::string> replicas = hosts;
    // A NameServer needs little, so it only breaks ties.
    std::ranges::stable_sort(replicas, {}, [this](const std::string& host) {
      const auto name_server_count = std::ranges::count(controllers, host);
      return std::pair(std::ssize(ServersOf(host)) - name_server_count, name_server_count);
    });
    replicas.resize(kReplicaCount);
    groups.try_emplace(std::string("broker-") + letter, std::move(replicas));
  }
  return {};
}

std::vector<std::string> ClusterLayout::ServersOf(const std::string& host) const {
  std::vector<std::string> servers;
  if (std::ranges::count(controllers, host) > 0) servers.emplace_back("namesrv");
  for (const auto& [name, replicas] : groups) {
    if (std::ranges::count(replicas, host) > 0) servers.push_back(name);
  }
  return servers;
}

}  // namespace orbitmq::tools::setup
