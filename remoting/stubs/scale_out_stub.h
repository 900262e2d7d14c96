// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <set>
#include <string>

#include "common/base/completion.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/bodies/topics/topic_consumers.h"
#include "remoting/protocol/headers/admin.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::net {

// Everything that an administrator can set for one consumer group on one replica group.
struct GroupSettings {
  proto::SubscriptionGroupConfig config{};
  std::set<std::string> forbidden_topics{};
  std::map<std::string, proto::SetMessageRequestModeRequestBody> modes{};  // By topic.
  friend bool operator==(const GroupSettings&, const GroupSettings&) = default;
};
using GroupSettingsTable = std::map<std::string, GroupSettings>;  // By consumer group.

// Adds the groups, modes and forbidden topics of `more` that `merged` lacks. Where both have a value,
// `merged` keeps its own, except for a default configuration, which a broker may have created on first use.
// Returns the groups whose configurations or modes conflict.
std::set<std::string> MergeGroupSettings(const GroupSettingsTable& more, GroupSettingsTable& merged);

// The requests that prepare a broker for the consumers of other replica groups (decision 0161). Errors,
// threads and ownership are as for AdminStub.
class ScaleOutStub final {
 public:
  explicit ScaleOutStub(RpcClient& rpc) : rpc_(rpc) {}

  // Omits the system's own groups. `timeout` applies to each of several requests.
  void GetGroupSettings(const Endpoint& to, Duration timeout, Completion<GroupSettingsTable> done);
  // The groups that have a GroupStart. Apache's brokers return all groups, and none has one.
  void GetGroupStarts(const Endpoint& to, Duration timeout, Completion<proto::SubscriptionGroupWrapper> done);
  void SetForbidden(const Endpoint& to, const proto::UpdateGroupForbiddenRequestHeader& header,
                    Duration timeout, Completion<Done> done);
  // Unlike AdminStub::SetRequestMode, does not require the topic to exist on an OrbitMQ broker.
  void PresetMode(const Endpoint& to, const proto::SetMessageRequestModeRequestBody& body, Duration timeout,
                  Completion<Done> done);

  // The clustering groups that have offsets in the topic or subscribe to it. Apache's brokers also list the
  // broadcasting groups that are online.
  void GetClusteringGroups(const Endpoint& to, const std::string& topic, Duration timeout,
                           Completion<proto::GroupList> done);
  // Both create or update topics. The given groups start at the first message of each added queue.
  void UpdateTopic(const Endpoint& to, const proto::CreateTopicRequestHeader& header,
                   const std::set<std::string>& groups, Duration timeout, Completion<Done> done);
  void UpdateTopics(const Endpoint& to, const proto::TopicsWithConsumers& body, Duration timeout,
                    Completion<Done> done);

 private:
  RpcClient& rpc_;
};

}  // namespace orbitmq::net
