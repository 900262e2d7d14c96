// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>

#include "common/base/mutex.h"
#include "tools/admin/client/cluster.h"

namespace orbitmq::tools::console {

// Remembers the registered brokers, because without controllers no server remembers a slave that has died.
// All users share it, since the NameServers show their list of brokers to anyone.
//
// Threads: any.
class KnownReplicas final {
 public:
  // Adds those that are registered now, and returns the broker names of all by address. Blocks.
  std::map<std::string, std::string> Refresh(Cluster& cluster);

 private:
  struct Sighting {
    std::string broker_name;
    BrokerId id = 0;
    MonoTime at;
  };
  void Record(const std::string& address, const Sighting& seen) ORBITMQ_REQUIRES(mutex_);

  Mutex mutex_;
  std::map<std::string, Sighting> replicas_ ORBITMQ_GUARDED_BY(mutex_);  // By address.
};

}  // namespace orbitmq::tools::console
