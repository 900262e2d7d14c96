// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/setup/cluster_layout.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/endpoint.h"
#include "common/base/strings.h"
#include "common/config/config.h"
#include "tools/admin/client/usage_error.h"
#include "tools/mqadmin/security/certificates.h"

namespace orbitmq::tools::setup {
namespace {

constexpr int kReplicaCount = 3;
constexpr int kGroupCountMax = 26;
constexpr size_t kGroupNameBytesMax = 64;
constexpr std::string_view kPortSuffix = ".port";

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

// A name becomes a key of the layout, a file name and the instance of a systemd unit.
Status CheckReplicaGroupName(const std::string& name) {
  constexpr std::string_view kReserved[] = {"hosts",   "controllers", "join",      "shared-name",
                                            "console", "namesrv",     "controller"};
  const std::string lower = AsciiLower(name);
  if (!name.empty() && name.size() <= kGroupNameBytesMax && lower.front() >= 'a' && lower.front() <= 'z' &&
      lower.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string::npos &&
      std::ranges::count(kReserved, name) == 0)
    return {};
  return UsageError(
      StrCat("'", Printable(name), "' cannot name a replica group; use a letter followed by at most ",
             kGroupNameBytesMax - 1, " letters, digits, '-' and '_', other than ", Join(kReserved, ", ")));
}

// The groups broker-a to broker-z need no line for their ports.
std::optional<int> UsualPortOffset(std::string_view name) {
  if (name.substr(0, name.size() - 1) != "broker-" || name.back() < 'a' || name.back() > 'z')
    return std::nullopt;
  return (name.back() - 'a') * kPortsPerGroup;
}

bool IsPortOffsetFree(const ClusterLayout& layout, int offset) {
  return std::ranges::none_of(layout.port_offsets,
                              [offset](const auto& used) { return used.second == offset; });
}

// Gives ports to the groups that have none. Those with a usual name come first, so that they keep theirs.
void AssignPortOffsets(ClusterLayout& layout) {
  for (const auto& [name, hosts] : layout.groups) {
    if (const auto usual = UsualPortOffset(name); usual && IsPortOffsetFree(layout, *usual))
      layout.port_offsets.try_emplace(name, *usual);
  }
  for (const auto& [name, hosts] : layout.groups) {
    int offset = 0;
    while (!IsPortOffsetFree(layout, offset)) offset += kPortsPerGroup;
    layout.port_offsets.try_emplace(name, offset);
  }
}

Status ParsePortEntry(const ConfigEntry& entry, ClusterLayout& layout) {
  const std::string group = entry.key.substr(0, entry.key.size() - kPortSuffix.size());
  if (!layout.groups.contains(group))
    return UsageError(StrCat("delete this line, or put the hosts of ", Printable(group), " before it"));
  const int offset = ParseInt<uint16_t>(entry.value).value_or(0) - kFirstBrokerPort;
  if (offset < 0 || offset >= kGroupCountMax * kPortsPerGroup || offset % kPortsPerGroup != 0 ||
      !IsPortOffsetFree(layout, offset) || !layout.port_offsets.emplace(group, offset).second) {
    return UsageError(StrCat("expected one port that no other group has: ", kFirstBrokerPort, ", ",
                             kFirstBrokerPort + kPortsPerGroup, " and so on up to ",
                             kFirstBrokerPort + (kGroupCountMax - 1) * kPortsPerGroup));
  }
  return {};
}

// Returns the names of the groups to add.
Result<std::vector<std::string>> NewGroupNames(const ClusterLayout& layout, std::vector<std::string> wanted) {
  const int64_t existing = std::ssize(layout.groups);
  const std::optional<int64_t> total = wanted.empty()       ? std::max<int64_t>(existing, 1)
                                       : wanted.size() == 1 ? ParseInt<int64_t>(wanted.front())
                                                            : std::nullopt;
  if (!total) {
    for (const std::string& name : wanted) {
      if (Status valid = CheckReplicaGroupName(name); !valid.ok()) return valid;
      if (std::ranges::count(wanted, name) > 1) return UsageError(StrCat(name, " occurs twice"));
    }
    std::erase_if(wanted, [&layout](const std::string& name) { return layout.groups.contains(name); });
    if (existing + std::ssize(wanted) > kGroupCountMax)
      return UsageError(StrCat("a cluster has at most ", kGroupCountMax, " groups"));
    return wanted;
  }
  if (*total < 1 || *total > kGroupCountMax)
    return UsageError(StrCat(*total, " not in range 1..", kGroupCountMax));
  if (*total < existing) {
    return UsageError(StrCat("the cluster already has ", existing,
                             "; to remove one, drain it and delete its line from ", kLayoutFile));
  }
  // A group that is down is not registered, so the NameServers cannot show that a usual name is free.
  if (*total > existing && !layout.joined_name_servers.empty())
    return UsageError(
        "name the new groups, with names that the existing cluster does not use, such as orbit-a");
  std::vector<std::string> names;
  for (char letter = 'a'; existing + std::ssize(names) < *total; ++letter) {
    if (const std::string name = std::string("broker-") + letter; !layout.groups.contains(name))
      names.push_back(name);
  }
  return names;
}

Status ParseLayoutEntry(const ConfigEntry& entry, ClusterLayout& layout) {
  if (entry.key.ends_with(kPortSuffix)) return ParsePortEntry(entry, layout);
  if (entry.key == "join" && layout.joined_name_servers.empty()) {
    layout.joined_name_servers = entry.value;
    return ParseEndpoints(entry.value).status();
  }
  if (entry.key == "shared-name" && layout.shared_name.empty()) return layout.SetSharedName(entry.value);
  std::vector<std::string> hosts;
  for (const std::string_view host : Split(entry.value, ',')) hosts.push_back(AsciiLower(Trim(host)));
  if (entry.key == "console" && layout.consoles.empty()) {
    layout.consoles = std::move(hosts);  // Parse checks them once it knows the servers.
    return {};
  }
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
  } else if (!CheckReplicaGroupName(entry.key).ok() ||
             !layout.groups.emplace(entry.key, std::move(hosts)).second) {
    return UsageError(
        "expected hosts, controllers, join, shared-name, console, or a replica group's name, each at most "
        "once");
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
  if (layout.groups.size() > kGroupCountMax)
    return UsageError(StrCat(path, " has more than ", kGroupCountMax, " replica groups"));
  if (Status valid = layout.SetConsoles(layout.consoles); !valid.ok())
    return valid.Annotate(StrCat(path, ": console"));
  AssignPortOffsets(layout);
  return layout;
}

std::string ClusterLayout::Render() const {
  std::string text =
      StrCat("# Where the servers run. Keep the order of the controllers, which determines their names.\n",
             "hosts=", Join(hosts, ","), "\ncontrollers=", Join(controllers, ","), "\n");
  for (const auto& [name, replicas] : groups) {
    StrAppend(text, name, "=", Join(replicas, ","), "\n");
    if (const int offset = port_offsets.at(name); offset != UsualPortOffset(name))
      StrAppend(text, name, kPortSuffix, "=", kFirstBrokerPort + offset, "\n");
  }
  if (!shared_name.empty()) StrAppend(text, "shared-name=", shared_name, "\n");
  if (!consoles.empty()) StrAppend(text, "console=", Join(consoles, ","), "\n");
  if (!joined_name_servers.empty()) {
    StrAppend(
        text,
        "# The brokers also register with these NameServers. Delete the line once no client uses them.\n",
        "join=", joined_name_servers, "\n");
  }
  return text;
}

Status ClusterLayout::Extend(std::vector<std::string> more_hosts,
                             const std::vector<std::string>& wanted_groups) {
  for (std::string& host : more_hosts) host = AsciiLower(host);
  if (Status valid = CheckHosts(more_hosts); !valid.ok()) return valid.Annotate("option --host");
  for (const std::string& host : more_hosts) {
    if (std::ranges::count(hosts, host) == 0) hosts.push_back(host);
  }
  if (hosts.size() < kReplicaCount)
    return UsageError(
        "option --host: a new cluster needs at least three hosts; on one machine, use mqcluster");
  const auto names = NewGroupNames(*this, wanted_groups);
  if (!names.ok()) return names.status().Annotate("option --groups");
  if (controllers.empty()) controllers.assign(hosts.begin(), hosts.begin() + kReplicaCount);
  for (const std::string& name : *names) {
    std::vector<std::string> replicas = hosts;
    // A NameServer needs little, so it only breaks ties.
    std::ranges::stable_sort(replicas, {}, [this](const std::string& host) {
      const auto name_server_count = std::ranges::count(controllers, host);
      return std::pair(std::ssize(ServersOf(host)) - name_server_count, name_server_count);
    });
    replicas.resize(kReplicaCount);
    groups.emplace(name, std::move(replicas));
  }
  AssignPortOffsets(*this);
  return {};
}

Status ClusterLayout::SetSharedName(std::string_view name) {
  std::string lower = AsciiLower(name);
  if (Status valid = CheckHosts({lower}); !valid.ok()) return valid;
  if (std::ranges::count(hosts, lower) > 0)
    return UsageError(StrCat(lower, " is one of the hosts; choose a name that leads to several of them"));
  shared_name = std::move(lower);
  return {};
}

Status ClusterLayout::SetConsoles(std::vector<std::string> console_hosts) {
  for (std::string& host : console_hosts) {
    host = AsciiLower(host);
    if (ServersOf(host).empty())
      return UsageError(
          StrCat("'", Printable(host), "' is not a host that runs one of the cluster's servers"));
  }
  if (Status valid = CheckHosts(console_hosts); !valid.ok()) return valid;
  consoles = std::move(console_hosts);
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
