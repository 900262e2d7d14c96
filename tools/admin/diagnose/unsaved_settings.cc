// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/diagnose/unsaved_settings.h"

#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/unsaved_config.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::tools {
namespace {

constexpr size_t kUnsavedTextBytesMax = 512;  // Long enough for a path, or a parser's error message.

UnsavedSettingWarning DescribeUnsaved(size_t server, const std::string& file,
                                      const proto::UnsavedSetting& setting) {
  const std::string line = StrCat(Printable(setting.key), "=", Printable(setting.value));
  UnsavedSettingWarning warning{server,
                                StrCat(line, " was set at run time and will be lost: a restart sets it to '",
                                       Printable(setting.restart_value), "'"),
                                {}};
  const std::string path = Printable(file, kUnsavedTextBytesMax);
  if (!setting.overridden_by.empty()) {
    warning.overridden_key = setting.key;
    warning.remedy = StrCat("change the value in ", Printable(setting.overridden_by),
                            " where the server is started; it overrides the configuration file");
  } else if (file.empty()) {
    warning.remedy = StrCat("the server has no configuration file; start it with --set ",
                            ShellWord(StrCat(setting.key, "=", setting.value)),
                            ", or with -c and a file that has this line");
  } else {
    warning.remedy = StrCat("to keep it, set ", line, " in ", path,
                            "; the server could not write that file, or the file was edited afterwards");
  }
  return warning;
}

}  // namespace

std::vector<UnsavedSettingWarning> FindUnsavedSettings(Cluster& cluster,
                                                       const std::vector<Endpoint>& servers) {
  AdminConnection& admin = cluster.admin();
  std::vector<client::BlockingWait<proto::UnsavedConfig>> waits(servers.size());
  for (size_t i = 0; i < servers.size(); ++i) {
    net::Invoke<proto::UnsavedConfig>(admin.rpc(), servers[i],
                                      net::BareRequest(proto::RequestCode::kGetUnsavedConfig),
                                      admin.timeout(), waits[i].done());
  }
  std::vector<UnsavedSettingWarning> warnings;
  for (size_t i = 0; i < servers.size(); ++i) {
    const auto config = waits[i].Wait();
    if (!config.ok()) continue;
    if (!config->file_error.empty()) {
      warnings.push_back({i,
                          StrCat("the server cannot load its configuration file, and may fail to restart: ",
                                 Printable(config->file_error, kUnsavedTextBytesMax)),
                          StrCat("repair ", Printable(config->file, kUnsavedTextBytesMax))});
    }
    for (const proto::UnsavedSetting& setting : config->settings) {
      warnings.push_back(DescribeUnsaved(i, config->file, setting));
    }
  }
  return warnings;
}

void WarnIfOverridden(Cluster& cluster, const std::vector<Endpoint>& servers, std::string_view key) {
  for (const UnsavedSettingWarning& warning : FindUnsavedSettings(cluster, servers)) {
    if (warning.overridden_key.empty() || warning.overridden_key != key) continue;
    cluster.observer().Warn(
        StrCat(servers[warning.server].ToString(), ": ", warning.what, "; ", warning.remedy));
  }
}

}  // namespace orbitmq::tools
