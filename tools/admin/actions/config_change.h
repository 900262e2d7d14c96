// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "common/base/strings.h"
#include "tools/admin/client/cluster.h"
#include "tools/admin/diagnose/unsaved_settings.h"
#include "tools/admin/query/cluster/properties_view.h"

namespace orbitmq::tools {

struct ConfigSetting {
  std::string key;
  std::string value;
};

struct ConfigChange {
  ChangeOutcomes outcomes{};
  std::vector<Endpoint> servers_without_key{};  // They acknowledged the request, but changed nothing.
};

// Changes a setting of brokers, NameServers or controllers; `update` is the stub method for their kind. Calls
// on_updated(server, reply) after each server that returns no error.
template <class Method, class OnUpdated>
ConfigChange ChangeConfig(Cluster& cluster, Method update, const std::vector<Endpoint>& servers,
                          const ConfigSetting& setting, OnUpdated on_updated) {
  ConfigChange change;
  std::vector<Endpoint> updated;
  const auto done = [&](const Endpoint& server, const net::ConfigReply& reply) {
    on_updated(server, reply);
    (reply.unknown_key ? change.servers_without_key : updated).push_back(server);
  };
  // A user may have put credentials in the URL.
  const std::string shown = setting.key == "tieredStoreUrl" ? "" : StrCat(" to ", setting.value);
  change.outcomes = cluster.ChangeAll(StrCat("set ", setting.key, shown), servers, done, update,
                                      PropertyLine(setting.key, setting.value));
  if (!cluster.dry_run()) WarnIfOverridden(cluster, updated, setting.key);
  return change;
}

}  // namespace orbitmq::tools
