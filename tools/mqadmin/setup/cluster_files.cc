// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/setup/cluster_files.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/config/config.h"
#include "tools/admin/query/cluster/properties_view.h"
#include "tools/mqadmin/cli/credentials_file.h"
#include "tools/mqadmin/security/account_options.h"
#include "tools/mqadmin/security/initial_secrets.h"
#include "tools/mqadmin/setup/assets.h"

namespace orbitmq::tools::setup {
namespace {

constexpr int kNameServerPort = 9876;
constexpr int kControllerPort = 9878;
constexpr int kNameServerMetricsPort = 5558;
constexpr int kConsolePort = 8443;
// Those of the first group.
constexpr int kGrpcPort = 8081;
constexpr int kBrokerMetricsPort = 5557;

constexpr char kNameServerOptionsFile[] = "all-namesrvs.conf";
constexpr std::string_view kInstalledSecrets[] = {"ca.pem", "cluster.key", "server.key", "server.pem"};
constexpr char kBackupSettingsFile[] = "backup.env";
constexpr char kConsoleUnit[] = "orbitmq-console.service";
constexpr char kArchiveTimeKey[] = "tieredStoreFileReservedTime";

using Settings = std::map<std::string, std::string>;

std::string AssetText(std::string_view name) {
  const auto asset = std::ranges::find(Assets(), name, &Asset::name);
  ORBITMQ_CHECK(asset != Assets().end(), "the file is not embedded");
  return std::string(asset->content);
}

int MetricsPort(const ClusterLayout& layout, const std::string& server) {
  return server == "namesrv" ? kNameServerMetricsPort : kBrokerMetricsPort + layout.port_offsets.at(server);
}

std::string AddressOf(const std::string& host, int port) {
  return Endpoint{host, static_cast<uint16_t>(port)}.ToString();
}

std::string JoinAddresses(std::vector<std::string> hosts, int port) {
  for (std::string& host : hosts) host = AddressOf(host, port);
  return Join(hosts, ";");
}

Settings NameServerSettings(const ClusterLayout& layout, const std::string& host) {
  std::vector<std::string> peers;
  for (const std::string& peer : layout.controllers)
    peers.push_back(StrCat("n", peers.size(), "-", AddressOf(peer, kControllerPort)));
  const auto index = std::ranges::find(layout.controllers, host) - layout.controllers.begin();
  return {{"listenPort", StrCat(kNameServerPort)},
          {"kvConfigPath", "/var/lib/orbitmq/namesrv/kvConfig.json"},
          {"enableControllerInNamesrv", "true"},
          {"controllerDLegerGroup", "group1"},
          {"controllerDLegerPeers", Join(peers, ";")},
          {"controllerDLegerSelfId", StrCat("n", index)},
          {"controllerStorePath", "/var/lib/orbitmq/namesrv/controller"}};
}

struct PlacedServer {
  const std::string& host;
  const std::string& name;
  const std::optional<ClusterBucket>& bucket;
};

Settings BrokerSettings(const ClusterLayout& layout, const PlacedServer& broker) {
  const int offset = layout.port_offsets.at(broker.name);
  const std::string& joined = layout.joined_name_servers;
  return {{"brokerName", broker.name},
          {"brokerIP1", broker.host},
          {"listenPort", StrCat(kFirstBrokerPort + offset)},
          {"grpcServerPort", StrCat(kGrpcPort + offset)},
          {"storePathRootDir", StrCat("/var/lib/orbitmq/", broker.name)},
          {"namesrvAddr", StrCat(NameServerList(layout), joined.empty() ? "" : ";", joined)},
          {"enableControllerMode", "true"},
          {"controllerAddr", JoinAddresses(layout.controllers, kControllerPort)}};
}

// Combines the options that follow from the layout with those of the files that the operator may edit.
Result<std::string> ConfigurationOf(const SecurityDirectory& directory, const ClusterLayout& layout,
                                    const PlacedServer& server) {
  const bool is_namesrv = server.name == "namesrv";
  const char* const options_file = is_namesrv ? kNameServerOptionsFile : kBrokerOptionsFile;
  Settings placed = is_namesrv ? NameServerSettings(layout, server.host) : BrokerSettings(layout, server);
  placed["metricsPromExporterPort"] = StrCat(MetricsPort(layout, server.name));
  if (server.bucket && !is_namesrv)
    placed["tieredStoreUrl"] = StrCat(server.bucket->location, "/archive", server.bucket->query);
  Settings settings = placed;
  settings["metricsExporterType"] = "PROM";
  if (server.host.find(':') != std::string::npos) settings["bindAddress"] = "::";
  for (const char* file : {"server.conf", options_file}) {
    const auto text = directory.Read(file);
    const auto entries = text.ok() ? orbitmq::ParseProperties(*text, directory.PathOf(file)) : text.status();
    if (!entries.ok()) return entries.status();
    for (const ConfigEntry& entry : *entries) {
      if (placed.contains(entry.key))
        return UsageError(
            StrCat(entry.origin, ": initCluster sets ", entry.key, " itself; remove this line"));
      if (!is_namesrv && entry.key == "minInSyncReplicas" &&
          ParseInt<int64_t>(entry.value) >= std::ssize(layout.groups.at(server.name)))
        return UsageError(StrCat(entry.origin,
                                 ": minInSyncReplicas must be less than the number of replicas of ",
                                 server.name, ", or every restart stops all sends"));
      const auto value = ValueForHosts(directory, entry.key, entry.value);
      if (!value.ok()) return value.status().Annotate(entry.origin);
      settings[entry.key] = *value;
    }
  }
  // server.conf names the secrets where they were created, which need not be where the directory is now.
  const std::string origin = DirectoryOf(settings["clusterKeyFile"]);
  std::string text =
      StrCat("# Generated by mqadmin initCluster from server.conf and ", options_file, "; edit those.\n");
  for (const auto& [key, value] : settings) {
    const bool is_installed = value.starts_with(origin + "/");
    if (is_installed && std::ranges::count(kInstalledSecrets, FileNameOf(value)) == 0)
      return UsageError(StrCat(key, ": deploy.sh does not copy ", value,
                               "; copy it to the hosts yourself, and give its path there"));
    text += RenderSetting(key, is_installed ? StrCat("/etc/orbitmq/", FileNameOf(value)) : value);
  }
  return text;
}

bool NeedsFile(const std::optional<ClusterBucket>& bucket, std::string_view name) {
  return bucket && std::ranges::count(bucket->files, name) > 0;
}

std::string CredentialsVariable() {
  return StrCat("AWS_SHARED_CREDENTIALS_FILE=/etc/orbitmq/", kBucketCredentialsFile, "\n");
}

// Only one host may write a group's backups, so its first host takes them.
std::string BackupSettings(const ClusterLayout& layout, const ClusterBucket& bucket,
                           const std::string& host) {
  std::vector<std::string> scheduled;
  for (const auto& [group, hosts] : layout.groups) {
    if (hosts.front() == host) scheduled.push_back(group);
  }
  // A valid address contains no quote.
  return StrCat("# Generated by mqadmin initCluster for backup.sh and restore.sh.\nbackups='",
                bucket.location, "/backups'\nquery='", bucket.query, "'\nscheduled='", Join(scheduled, " "),
                "'\n", NeedsFile(bucket, kBucketCredentialsFile) ? "export " + CredentialsVariable() : "");
}

// Called only when the bucket is new, so that the operator may remove the line.
Status AddArchiveDefaults(SecurityDirectory& directory) {
  const auto text = directory.Read(kBrokerOptionsFile);
  if (!text.ok() || text->find(kArchiveTimeKey) != std::string::npos) return text.status();
  return directory.Update(kBrokerOptionsFile,
                          StrCat(*text, "\n# Keep messages in the bucket for this many hours (30 days).\n",
                                 RenderSetting(kArchiveTimeKey, "720")));
}

// The servers restart one at a time, and the first would reject the connections of all others.
Status CheckTlsIsNotSkipped(const Result<std::string>& before, const Result<std::string>& after) {
  if (!before.ok() || !after.ok()) return {};
  Settings old = ParseProperties(*before);
  if (old["tls.server.mode"] == "enforcing" || old["tls.enable"] == "true" ||
      ParseProperties(*after)["tls.server.mode"] != "enforcing")
    return {};
  return UsageError(
      "the servers still connect to each other in plaintext; before tls.server.mode=enforcing, deploy "
      "tls.enable=true and restart them");
}

std::vector<std::string> NamesOfHost(const ClusterLayout& layout, const std::string& host) {
  if (layout.shared_name.empty()) return {host};
  return {host, layout.shared_name};
}

// The console has its own certificate, because a server's may carry rights (trustedServerNames).
Status ProvideConsole(Session& session, SecurityDirectory& directory, const ClusterLayout& layout,
                      const std::string& host) {
  const auto shared = directory.Read("server.conf");
  if (!shared.ok()) return shared.status();
  if (!ParseBool(ParseProperties(*shared)["authenticationEnabled"]).value_or(false))
    return UsageError("the console needs authenticationEnabled=true in server.conf for its logins");
  const std::vector<std::string> names = NamesOfHost(layout, host);
  if (Status s = ProvideServerCertificate(session, directory, HostFile(host, "console"), names); !s.ok())
    return s;
  const char* const any_address = host.find(':') == std::string::npos ? "0.0.0.0" : "::";
  return directory.Update(
      HostFile(host, kConsoleUnit),
      StrCat(AssetText(kConsoleUnit), "Environment=\"NAME_SERVERS=", NameServerList(layout),
             "\" LISTEN=", AddressOf(any_address, kConsolePort), " NAMES=", Join(names, ","), "\n"));
}

Status ProvideHost(Session& session, SecurityDirectory& directory, const ClusterLayout& layout,
                   const std::optional<ClusterBucket>& bucket, const std::string& host) {
  Status status = directory.CheckNotLost("cluster.key", HostFile(host, "cluster.key"));
  if (status.ok())
    status =
        ProvideServerCertificate(session, directory, HostFile(host, "server"), NamesOfHost(layout, host));
  if (status.ok() && std::ranges::count(layout.consoles, host) > 0)
    status = ProvideConsole(session, directory, layout, host);
  const auto update = [&](std::string_view name, Result<std::string> content) {
    if (status.ok()) status = directory.Update(HostFile(host, name), std::move(content));
  };
  for (const char* name : {"ca.pem", "cluster.key"}) update(name, directory.Read(name));
  for (const std::string& server : layout.ServersOf(host)) {
    const char* const unit_prefix = server == "namesrv" ? "orbitmq-" : "orbitmq-broker@";
    std::string drop_in = AssetText("drop-in.conf");
    if (server != "namesrv" && NeedsFile(bucket, kBucketCredentialsFile))
      StrAppend(drop_in, "Environment=", CredentialsVariable());
    update(StrCat(unit_prefix, server, ".service.d/cluster.conf"), std::move(drop_in));
    auto conf = ConfigurationOf(directory, layout, {.host = host, .name = server, .bucket = bucket});
    if (status.ok()) status = CheckTlsIsNotSkipped(directory.Read(HostFile(host, server + ".conf")), conf);
    update(server + ".conf", std::move(conf));
  }
  if (bucket && layout.ServersOf(host).back() != "namesrv") {
    for (const std::string& name : bucket->files) update(name, directory.Read(name));
    for (const char* name : {"backup.sh", "orbitmq-backup@.service", "orbitmq-backup@.timer"})
      update(name, AssetText(name));
    update(kBackupSettingsFile, BackupSettings(layout, *bucket, host));
  }
  for (const char* name : {"unit-state.sh", "install.sh"}) update(name, AssetText(name));
  return status;
}

// deploy.sh would keep installing what the operator has removed, or what was lost by accident.
Status CheckBucketFiles(const SecurityDirectory& directory, const ClusterLayout& layout,
                        const std::optional<ClusterBucket>& bucket) {
  Status status;
  for (const std::string& host : layout.hosts) {
    if (status.ok() && !bucket)
      status = directory.CheckNotLost(kBucketFile, HostFile(host, kBackupSettingsFile));
    if (status.ok() && !NeedsFile(bucket, kBucketCredentialsFile))
      status = directory.CheckNotLost(kBucketCredentialsFile, HostFile(host, kBucketCredentialsFile));
  }
  return status;
}

// deploy.sh would start a server that was removed from the layout, or send secrets to a removed host.
Status CheckNothingIsObsolete(const SecurityDirectory& directory, const ClusterLayout& layout) {
  const auto hosts = directory.Hosts();
  if (!hosts.ok()) return hosts.status();
  std::vector<std::string> obsolete;
  for (const std::string& host : *hosts) {
    const std::vector<std::string> servers = layout.ServersOf(host);
    if (servers.empty()) {
      obsolete.push_back(directory.PathOf(HostFile(host, "")));
      continue;
    }
    const auto files = directory.List(HostFile(host, "."));
    if (!files.ok()) return files.status();
    for (const DirEntry& file : *files) {
      const std::string stem = file.name.substr(0, file.name.rfind('.'));
      const bool is_console =
          file.name == kConsoleUnit || file.name == "console.pem" || file.name == "console.key";
      if (is_console ? std::ranges::count(layout.consoles, host) == 0
                     : file.name.ends_with(".conf") && std::ranges::count(servers, stem) == 0)
        obsolete.push_back(directory.PathOf(HostFile(host, file.name)));
    }
  }
  if (obsolete.empty()) return {};
  return {StatusCode::kFailedPrecondition,
          StrCat("some servers are no longer in ", kLayoutFile, "; disable their services, and delete ",
                 Join(obsolete, " "))};
}

std::string PrometheusConfiguration(const ClusterLayout& layout) {
  std::string text =
      "# Generated by mqadmin initCluster.\n"
      "global:\n"
      "  evaluation_interval: 15s\n"
      "rule_files: [alerts.yaml]\n"
      "scrape_configs:\n"
      "  - job_name: orbitmq\n"
      "    scrape_interval: 15s\n"
      "    static_configs:\n"
      "      - targets:\n";
  for (const std::string& host : layout.hosts) {
    for (const std::string& server : layout.ServersOf(host))
      StrAppend(text, "          - \"", AddressOf(host, MetricsPort(layout, server)), "\"  # ", server, "\n");
  }
  return text;
}

}  // namespace

std::string NameServerList(const ClusterLayout& layout) {
  return JoinAddresses(layout.controllers, kNameServerPort);
}

std::vector<std::string> ConsoleUrls(const ClusterLayout& layout) {
  std::vector<std::string> urls;
  for (const std::string& host : layout.consoles) urls.push_back("https://" + AddressOf(host, kConsolePort));
  return urls;
}

std::string GrpcAddressAdvice(const ClusterLayout& layout) {
  if (layout.shared_name.empty())
    return "For gRPC clients, add --shared-name NAME, so that they have an address that survives a host.";
  const auto& [group, offset] =
      *std::ranges::min_element(layout.port_offsets, {}, [](const auto& entry) { return entry.second; });
  return StrCat("gRPC clients connect to ", AddressOf(layout.shared_name, kGrpcPort + offset),
                ". Make that name lead to ", Join(layout.groups.at(group), ", "), ".");
}

// The number of brokers is written only once, so that adding a group changes no NameServer's file.
std::string DefaultOptions(std::string_view file, const ClusterLayout& layout) {
  // Groups that join Apache's are no new cluster, and must stay at the level that Apache's brokers can read.
  if (file != kNameServerOptionsFile || !layout.joined_name_servers.empty()) return AssetText(file);
  size_t brokers = 0;
  for (const auto& [group, hosts] : layout.groups) brokers += hosts.size();
  return StrCat(
      AssetText(file),
      "# At the first installation, the format level is raised once this many new brokers have started.\n",
      RenderSetting("newClusterBrokers", StrCat(brokers)));
}

Status ProvideClusterFiles(Session& session, SecurityDirectory& directory, const ClusterLayout& layout,
                           const std::optional<ClusterBucket>& bucket) {
  Status status = CheckNothingIsObsolete(directory, layout);
  if (status.ok()) status = CheckBucketFiles(directory, layout, bucket);
  if (status.ok()) status = directory.Update(kLayoutFile, layout.Render());
  for (const char* name : {kBrokerOptionsFile, kNameServerOptionsFile}) {
    // The defaults could shorten the retention time.
    if (status.ok()) status = directory.CheckNotLost(name, "deploy.sh");
    if (status.ok() && !directory.Has(name)) status = directory.Add(name, DefaultOptions(name, layout));
  }
  const auto admin = ReadCredentialsFile(session.env().files(), directory.PathOf("admin.credentials"));
  if (status.ok() && admin.ok())  // A new directory has not saved the file yet.
    status = UpdateAdminOption(directory, kBrokerOptionsFile, net::kInnerCredentialsOption, *admin);
  if (status.ok() && bucket && !directory.Exists("restore.sh")) status = AddArchiveDefaults(directory);
  for (const std::string& host : layout.hosts) {
    if (status.ok() && !layout.ServersOf(host).empty())
      status = ProvideHost(session, directory, layout, bucket, host);
  }
  if (status.ok() && bucket) status = directory.Update("restore.sh", AssetText("restore.sh"));
  if (status.ok()) status = directory.Update("prometheus/alerts.yaml", AssetText("alerts.yaml"));
  if (status.ok()) status = directory.Update("prometheus/prometheus.yml", PrometheusConfiguration(layout));
  // deploy.sh comes last, because it marks a complete directory.
  for (const char* script :
       {"lib/common.sh", "lib/install-release.sh", "restart.sh", "rotate.sh", "deploy.sh"}) {
    if (status.ok()) status = directory.Update(script, AssetText(FileNameOf(script)));
  }
  return status;
}

}  // namespace orbitmq::tools::setup
