// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "broker/lite/lite_lag.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Handles the admin requests about lite topics (200074 to 200079, and 900255). Those that depend on
// subscriptions fail on a broker that does not serve pops. Threads: the admin executor.
class LiteAdmin final {
 public:
  struct Dependencies {
    const SnapshotCell<BrokerOptions>& options;
    const TopicTable& topics;
    const GroupTable& groups;
    const ConsumerOffsets& offsets;
    store::MessageStore& store;
    MasterServices& services;
    const LimitRegistry& limits;
    LiteLag& lag;
    // Whether the sender of the request may list the group's members.
    std::function<bool(const net::ServerRequest&, const std::string& group)> may_see_members;
  };
  explicit LiteAdmin(Dependencies deps) : deps_(std::move(deps)) {}

  void GetBroker(net::ServerRequest request);
  void GetParent(net::ServerRequest request);
  void GetTopic(net::ServerRequest request);
  void ListTopics(net::ServerRequest request);
  void GetClient(net::ServerRequest request);
  void GetGroup(net::ServerRequest request);
  // Apache's broker repairs lost wake-ups with it. Here it only validates the group.
  void TriggerDispatch(net::ServerRequest request);

 private:
  // Both return null after replying with an error.
  TopicRef ParentOrReply(net::ServerRequest& request, const std::string& topic) const;
  GroupRef LiteGroupOrReply(net::ServerRequest& request, const std::string& group) const;
  void GetProgress(net::ServerRequest request, const GroupRef& group, const std::string& lite_topic);
  int64_t StoredMs(const QueueKey& queue, int64_t offset) const;

  const Dependencies deps_;
};

}  // namespace orbitmq::broker
