// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

struct UnsavedSettingWarning {
  size_t server = 0;  // An index into the list that was queried.
  std::string what;
  std::string remedy;
  std::string overridden_key{};  // Set if the command line or the environment overrides this option.
};

// Returns a warning for each option that was changed at run time on one of these brokers, NameServers or
// controllers, and that a restart would change back. A server that fails the request is omitted. Apache's
// servers do not support it.
std::vector<UnsavedSettingWarning> FindUnsavedSettings(Cluster& cluster,
                                                       const std::vector<Endpoint>& servers);

// Call after changing `key` on `servers`. Warns where the command line or the environment sets another value,
// which a server's response to the change does not mention.
void WarnIfOverridden(Cluster& cluster, const std::vector<Endpoint>& servers, std::string_view key);

}  // namespace orbitmq::tools
