// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/cluster/controller.h"
#include "test/sim/run_history.h"
#include "test/sim/store_image.h"

namespace orbitmq::sim {

// Checks the invariants of a replica group with an elected master, using only the servers' responses.
//
// - Each Raft term has at most one leader, and each epoch at most one master.
// - A send is not acknowledged in an epoch older than the newest one that any broker had accepted at send
//   time.
// - Once a message is acknowledged or read at a queue offset, that offset always holds that message.
// - A consumer offset that was acknowledged or returned to a consumer never decreases.
class FailoverChecker final {
 public:
  explicit FailoverChecker(Findings& findings) : findings_(findings) {}

  void OnControllerStatus(const proto::GetMetaDataResponseHeader& response);
  void OnMaster(int32_t epoch, const std::string& address);
  void OnBrokerEpochs(const std::string& address, const proto::EpochEntryCache& response);
  int32_t newest_epoch() const { return newest_epoch_; }

  struct Acknowledged {
    uint32_t number = 0;
    int64_t log_offset = 0;
    int32_t epoch_when_sent = 0;
  };
  void Acknowledge(const Acknowledged& send) { acknowledged_.push_back(send); }
  // `how`: "acknowledged", "read".
  void OnMessageAt(QueueId queue, int64_t offset, uint32_t number, std::string_view how);

  // The lowest offset that a query for the group may return from now on.
  int64_t floor(const std::string& group) { return floors_[group]; }
  void OnCommitted(const std::string& group, int64_t offset);
  void OnOffsetQueried(const std::string& group, int64_t floor_at_query, int64_t offset);

  // Takes the log and epochs of the final master. Delayed messages must have reached the topic too.
  void CheckFinalState(const StoreImage& image, const std::vector<proto::EpochEntry>& epochs,
                       const std::string& topic);

 private:
  Findings& findings_;
  std::map<int64_t, std::string> leaders_;  // By term.
  std::map<int32_t, std::string> masters_;  // By epoch.
  int32_t newest_epoch_ = 0;
  std::vector<Acknowledged> acknowledged_;
  struct Placement {
    uint32_t number = 0;
    std::string how;
  };
  std::map<std::pair<QueueId, int64_t>, Placement> placements_;
  std::map<std::string, int64_t> floors_;
};

}  // namespace orbitmq::sim
