// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "broker/grpc/cluster_view.h"
#include "common/filter/subscription.h"

namespace orbitmq::broker::grpc {

class ClientSession;

// Lets the receives of a simple consumer wait at all masters of a topic. Parking a pop at each would hide the
// messages of all but the first to respond, so it parks a NOTIFICATION instead. That cannot be cancelled, and
// therefore outlives its receive and serves the next one.
//
// Threads: the session's executor.
class MasterWatches final {
 public:
  // What is known about one master's messages for one subscription.
  struct Watch {
    bool worth_a_pop = true;
    bool parked = false;
    Status error{};      // Of the last request.
    int empty_pops = 0;  // In a row.
    MonoTime used_at{};
    MonoTime lite_pop_at{};

    // `outcome` is OK if the pop has returned messages.
    void RecordPop(const Status& outcome);
  };
  explicit MasterWatches(ClientSession& session) : session_(session) {}

  // Whether the client has so many subscriptions that further receives must wait at a single master.
  bool full() const;
  // Also parks a notification if the master is not worth a pop.
  std::shared_ptr<Watch> Find(const TopicMaster& master, const std::string& group,
                              const SubscriptionData& subscription);
  // Completes when any watch has changed, or at `until`.
  void AwaitChange(MonoTime until, Completion<Done> done);
  void WakeReceives();
  // Call every few seconds.
  void Prune();

 private:
  Async<Done> Park(std::shared_ptr<Watch> watch, TopicMaster master, std::string group,
                   SubscriptionData subscription);

  ClientSession& session_;
  std::map<std::string, std::shared_ptr<Watch>> watches_;
  std::vector<Completion<Done>> waiters_;
  MonoTime wake_at_ = kNever;
  Timer timer_;
};

}  // namespace orbitmq::broker::grpc
