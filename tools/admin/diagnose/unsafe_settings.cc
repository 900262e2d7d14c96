// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/unsafe_settings.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/unsaved_config.h"
#include "remoting/protocol/bodies/topics/topic_retention.h"
#include "tools/admin/diagnose/replica_findings.h"

namespace orbitmq::tools {
namespace {

using SettingMap = std::map<std::string, std::string>;

constexpr char kVerifiesServerKey[] = "tls.client.authServer";

struct UnsafeSetting {
  const char* key;
  std::string_view value;  // Empty: any value.
  std::string_view risk;
  // Another written setting with which this one is harmless, as "key=value".
  std::string_view unless{};
  // A retention is a legitimate choice, so it must not make a healthy cluster look degraded.
  Severity severity = Severity::kWarning;
};

constexpr std::string_view kOneCopy = "acknowledges messages that exist on only one disk";
constexpr std::string_view kForcedCleaning = "deletes unexpired messages when the disk fills up";

constexpr UnsafeSetting kUnsafeSettings[] = {
    {"flushDiskType", "ASYNC_FLUSH", "acknowledges messages that a power loss can remove"},
    {"sendWithoutWaitEnable", "true",
     "acknowledges messages with WAIT=false before they are flushed and replicated"},
    {"enabledAppendPropCRC", "false", "lets a record that a power loss has torn pass for an intact one"},
    {"brokerRole", "ASYNC_MASTER", kOneCopy, "enableControllerMode=true"},
    {"inSyncReplicas", "1", kOneCopy},
    {"minInSyncReplicas", "1", kOneCopy},
    {"enableAutoInSyncReplicas", "true", kOneCopy},
    {"syncFromLastFile", "true", "leaves a new replica without the older messages"},
    {"cleanFileForciblyEnable", "true", kForcedCleaning},
    {"diskSpaceCleanForciblyRatio", "", kForcedCleaning, "cleanFileForciblyEnable=false"},
    {"fileReservedTime",
     "",
     "also deletes dead letters and unread messages at that age",
     {},
     Severity::kHint},
    {"retentionBytes", "", "deletes unread messages beyond that size", "retentionBytes=0", Severity::kHint},
    {"transactionCheckMax", "", "discards transactions that may have committed", "transactionCheckMax=0"},
    {"allowAnonymous", "true", "gives full access to anyone who can connect", "authenticationEnabled=true"},
    {"haPlainTextEnable", "true", "lets the log cross the network without TLS"},
    {kVerifiesServerKey, "false", "lets any server pose as a member of the cluster"},
};

// Without controllers, false is the default and is safe.
constexpr UnsafeSetting kUnsafeUnderControllers = {"allAckInSyncStateSet", "false",
                                                   "acknowledges messages that the next master may lack"};

bool HasLine(const SettingMap& written, std::string_view line) {
  const size_t equals = line.find('=');
  const auto found = written.find(std::string(line.substr(0, equals)));
  return found != written.end() && EqualsIgnoreCase(Trim(found->second), line.substr(equals + 1));
}

void AddIfWritten(const UnsafeSetting& setting, const SettingMap& written, const std::string& where,
                  FindingList& findings) {
  const auto found = written.find(setting.key);
  if (found == written.end() || HasLine(written, setting.unless)) return;
  const std::string_view value = Trim(found->second);
  if (!setting.value.empty() && !EqualsIgnoreCase(value, setting.value)) return;
  const std::string line = StrCat(setting.key, "=", Printable(value));
  const std::string remedy =
      written.contains(StrCat(setting.key, proto::kConfiguredSuffix))
          ? StrCat("withdraw the replica group's value: mqadmin updateBrokerConfig -c CLUSTER -k ",
                   ShellWord(setting.key), " -v ''")
          : StrCat("delete the line ", line, "; this takes effect at the next start");
  findings.push_back(
      {setting.severity, where, StrCat(line, " ", setting.risk), StrCat("unless you want that, ", remedy)});
}

// Every kind of server reports this setting, and only if it is written. ExamineAccess names allowAnonymous.
SettingMap WrittenTlsSettings(const SettingMap& config) {
  const auto found = config.find(kVerifiesServerKey);
  return found == config.end() ? SettingMap() : SettingMap{*found};
}

}  // namespace

SettingMap WrittenSettings(const BrokerSnapshot& broker) {
  const auto keys = broker.config.find(std::string(proto::kWrittenOptionsKey));
  if (keys == broker.config.end()) return {};
  SettingMap written = WrittenTlsSettings(broker.config);
  for (const std::string_view key : Split(keys->second, ',')) {
    for (const std::string& name : {std::string(key), StrCat(key, proto::kConfiguredSuffix)}) {
      if (const auto found = broker.config.find(name); found != broker.config.end()) written.insert(*found);
    }
  }
  return written;
}

FindingList UnsafeSettings(const SettingMap& written, const std::string& where) {
  FindingList findings;
  for (const UnsafeSetting& setting : kUnsafeSettings) AddIfWritten(setting, written, where, findings);
  if (HasLine(written, "enableControllerMode=true"))
    AddIfWritten(kUnsafeUnderControllers, written, where, findings);
  return findings;
}

void ExamineUnsafeSettings(const ClusterSnapshot& snapshot, FindingList& findings) {
  const auto add = [&findings](const SettingMap& written, const std::string& where) {
    std::ranges::move(UnsafeSettings(written, where), std::back_inserter(findings));
  };
  for (const NameServerSnapshot& server : snapshot.name_servers)
    add(WrittenTlsSettings(server.config), server.address);
  for (const auto& [address, config] : snapshot.controller_configs)
    add(WrittenTlsSettings(config), StrCat("controller ", address));
  for (const BrokerSnapshot& broker : snapshot.brokers) {
    for (Finding& finding : UnsafeSettings(WrittenSettings(broker), LocationOf(broker))) {
      // A deleted line would return, because the switch before a restart passes on the running role.
      if (finding.what.starts_with("brokerRole=")) {
        finding.remedy = StrCat("unless you want that, run mqadmin updateBrokerConfig -b ",
                                ShellWord(broker.address), " -k brokerRole -v SYNC_MASTER");
      }
      findings.push_back(std::move(finding));
    }
  }
}

}  // namespace orbitmq::tools
