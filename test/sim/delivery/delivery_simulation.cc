// SPDX-License-Identifier: Apache-2.0
#include "test/sim/delivery/delivery_simulation.h"

#include <cstddef>

#include "test/sim/delivery/delivery_cluster.h"
#include "test/sim/delivery/episodes.h"

namespace orbitmq::sim {

SimulationReport RunDeliverySimulation(const SimulationOptions& options) {
  const auto episodes = DeliveryEpisodes();
  const size_t first = options.seed % episodes.size();
  const size_t second =
      (first + 1 + StableDraw(options.seed, 0, "episode") % (episodes.size() - 1)) % episodes.size();
  // A run with controllers takes several times as long.
  const bool replicated = options.seed % 7 == 0 && !episodes[first].needs_single_brokers &&
                          !episodes[second].needs_single_brokers;
  using Replication = DeliveryCluster::Replication;
  DeliveryCluster cluster(options, replicated ? Replication::kControllers : Replication::kNone);
  for (const size_t index : {first, second}) {
    if (cluster.base().failed()) break;
    cluster.BeginEpisode(episodes[index].name, episodes[index].topic);
    episodes[index].run(cluster);
    cluster.EndEpisode();
  }
  SimulationReport report = ReportOf(cluster.base().world());
  report.summary = cluster.Summary();
  return report;
}

}  // namespace orbitmq::sim
