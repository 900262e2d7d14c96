// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/routing/remote_consumers.h"
#include "common/env/format_level.h"
#include "remoting/stubs/scale_out_stub.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// A new group starts at the first message of an untrimmed queue, unless that message is this old.
inline constexpr Millis kReplayAgeMax = std::chrono::hours(24);
// Whether the queue's first message is too old for a new group to start there. Blocks.
bool HasOldHistory(store::MessageStore& store, const QueueKey& queue, WallTime now);

// Gives the groups that consume a topic at other replica groups an offset at the start of its queues here,
// however the topic came to this broker (decision 0197). It works in the background, so that neither a send
// nor Apache's tools wait for other servers, and repeats the lookup for the young topics whenever a replica
// group appears. That covers groups that were down, and a restart or failover of this broker.
//
// Threads: Poll from any thread; the rest on the loop, or on the worker if it blocks. Destroy it after both
// have stopped.
class ConsumerDiscovery final {
 public:
  struct Dependencies {
    Env& env;
    Executor& worker;
    const FormatLevel& format_level;
    TopicTable& topics;
    GroupTable& groups;
    ConsumerOffsets& offsets;
    store::MessageStore& store;
    RemoteConsumers::Dependencies cluster;
    std::function<bool()> is_master;
  };
  explicit ConsumerDiscovery(Dependencies deps);

  // Call it periodically.
  void Poll();

 private:
  struct Neighbours {
    std::map<std::string, Endpoint> brokers{};  // By replica group; the master if there is one.
    bool any_lost = false;
  };
  void StartRound();
  Async<Done> RunRound(std::set<std::string> created);
  Async<Neighbours> FindNeighbours();
  Async<Done> AdoptStarts(Neighbours neighbours);
  std::vector<std::string> YoungTopics() const;
  // Returns false if an offset was rejected.
  bool CommitStarts(const std::string& topic, std::set<std::string> groups, QueueId first_queue);

  const Dependencies deps_;
  RemoteConsumers remote_consumers_;
  std::set<std::string> created_;  // The topics that have been created since the last round began.
  std::set<std::string> visited_;  // The replica groups that were present in the last complete round.
  bool running_ = false;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
