// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>

#include "test/sim/groups/group_cluster.h"

namespace orbitmq::sim {

// A producer with a 10 s timeout, and a consumer group that starts at the end of each queue in which it has
// no offset. Both sign as a normal user. No send may fail until TolerateFailures.
//
// Threads: the simulator's. The methods advance virtual time.
class ApplicationLoad final {
 public:
  explicit ApplicationLoad(GroupCluster& cluster);

  // Sends the requests of `mqadmin extendTopics`, and waits until the new group acknowledges a send.
  void ExtendTo(ElectedGroup& group);
  // The two halves of a password rotation. In between, both passwords are valid.
  void AddPassword();
  void DropOldPassword();
  // Waits for the sends so far, and lets later ones fail.
  void TolerateFailures();
  // Stops sending. Reports a finding unless every acknowledged message arrives.
  void Finish();
  size_t acked_count() const { return acked_.size(); }

 private:
  struct Login;
  void Send();
  void CallFirstMaster(const proto::Command& request) {
    cluster_.CallMaster(cluster_.groups().front(), request);
  }

  GroupCluster& cluster_;
  std::shared_ptr<Login> login_;
  ProducerNode* producer_ = nullptr;
  int64_t sent_count_ = 0;
  int64_t required_count_ = 0;  // Outstanding sends that must succeed.
  bool tolerates_failures_ = false;
  std::set<std::string> acked_;  // Message bodies.
  std::set<std::string> received_;
  std::set<std::string> used_groups_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::sim
