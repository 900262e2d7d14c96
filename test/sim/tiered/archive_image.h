// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "store/archive/archive_format.h"
#include "test/sim/node.h"

// Reads the state of tiered storage from a broker's disk, without involving the broker.
namespace orbitmq::sim {

// The log offset of a segment's file; nullopt for other files.
std::optional<int64_t> SegmentOfPath(std::string_view path);
// The paths of the segments, by log offset.
std::map<int64_t, std::string> LocalSegments(BrokerNode& broker);

struct ArchiveImage {
  store::Catalog catalog;    // The newest one, which may be unconfirmed.
  int64_t last_segment = 0;  // The newest one that has a record.
};
ArchiveImage ReadArchiveImage(BrokerNode& broker);

}  // namespace orbitmq::sim
