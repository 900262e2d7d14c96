// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "common/env/lifetime.h"
#include "test/sim/groups/group_cluster.h"

namespace orbitmq::sim {

// Sends to a topic with dedup.window on one replica group. It resends recent messages, whatever their outcome
// was, and gives some different messages the same id, in the format that clients generate.
//
// - A message is stored once, unless retention has deleted its earlier copy.
// - Every acknowledged message is stored at the offset of its acknowledgement, even if its id is not unique.
//
// Threads: see GroupCluster.
class DedupLoad final {
 public:
  // The wall clocks of a run must span less than this.
  static constexpr std::chrono::seconds kWindow = std::chrono::hours(24);

  // Creates the topic and starts sending.
  DedupLoad(GroupCluster& cluster, ElectedGroup& group);

  // Call it while the group is healthy.
  void Check();

  int64_t resend_count() const { return resend_count_; }

 private:
  void Send();
  void OnStored(uint32_t number, int64_t offset);

  GroupCluster& cluster_;
  ElectedGroup& group_;
  std::vector<uint32_t> ids_;                      // By message number.
  std::map<int64_t, uint32_t> numbers_;            // By queue offset.
  std::map<uint32_t, std::set<int64_t>> offsets_;  // By message number.
  int64_t read_to_ = 0;
  int64_t resend_count_ = 0;
  Lifetime lifetime_;
};

}  // namespace orbitmq::sim
