// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <span>

#include "test/sim/delivery/delivery_cluster.h"

namespace orbitmq::sim {

// A situation in which a group could skip messages. An episode states which messages the manual promises to
// its groups, in their GroupSpec, and the cluster checks that promise when the episode has returned.
struct DeliveryEpisode {
  const char* name;
  const char* topic;
  void (*run)(DeliveryCluster& cluster);
  bool needs_single_brokers = false;
};

std::span<const DeliveryEpisode> DeliveryEpisodes();

}  // namespace orbitmq::sim
