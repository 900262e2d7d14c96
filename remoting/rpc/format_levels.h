// SPDX-License-Identifier: Apache-2.0
// What all servers share to report their format levels. Threads: any.
#pragma once

#include "common/env/format_level.h"
#include "common/metrics/exposition.h"
#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::net {

proto::ServerVersionHeader VersionOf(const FormatLevel& level);
// For a server without a data directory.
proto::ServerVersionHeader VersionOf(const Release& release);

// Returns a signer that adds a SenderLevelsHeader and then calls `sign`, which may be null. `level` is null
// for a server without a data directory, and otherwise must outlive the signer.
RequestSigner WithSenderLevels(const Release& release, const FormatLevel* level, RequestSigner sign);

void AddReleaseMetrics(const Release& release, Exposition& scrape, const MetricLabels& labels = {});
void AddActiveLevelMetric(const FormatLevel& level, Exposition& scrape, const MetricLabels& labels = {});

}  // namespace orbitmq::net
