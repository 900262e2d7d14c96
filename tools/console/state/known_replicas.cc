// SPDX-License-Identifier: Apache-2.0
#include "tools/console/state/known_replicas.h"

#include "tools/console/http/limits.h"

namespace orbitmq::tools::console {

std::map<std::string, std::string> KnownReplicas::Refresh(Cluster& cluster) {
  const auto view = cluster.View();
  const MonoTime now = cluster.env().clock().Monotonic();
  const MutexLock lock(mutex_);
  std::erase_if(replicas_,
                [now](const auto& old) { return now - old.second.at > limits::kConsoleReplicaMemory; });
  if (view.ok()) {
    for (const auto& [name, broker] : view->broker_addr_table) {
      for (const auto& [id, address] : broker.broker_addrs) Record(address, {name, id, now});
    }
  }
  std::map<std::string, std::string> names;
  for (const auto& [address, seen] : replicas_) names[address] = seen.broker_name;
  return names;
}

void KnownReplicas::Record(const std::string& address, const Sighting& seen) {
  if (!replicas_.contains(address)) {
    // A new address with a known id belongs to a broker that has moved or been replaced.
    std::erase_if(replicas_, [&seen](const auto& old) {
      return old.second.broker_name == seen.broker_name && old.second.id == seen.id;
    });
    if (replicas_.size() >= limits::kConsoleKnownReplicasMax) return;
  }
  replicas_[address] = seen;
}

}  // namespace orbitmq::tools::console
