// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "tools/admin/client/cluster.h"

namespace orbitmq::tools {

struct UnsavedSettingWarning {
  size_t server = 0;  // An index into the list that was queried.
  std::string what;
  std::string remedy;
};

// Returns a warning for each option that was changed at run time on one of these brokers, NameServers or
// controllers, and that a restart would change back. A server that fails the request is omitted. Apache's
// servers do not support it.
std::vector<UnsavedSettingWarning> FindUnsavedSettings(Cluster& cluster,
                                                       const std::vector<Endpoint>& servers);

}  // namespace orbitmq::tools
