// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "broker/config/broker_options.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "common/base/snapshot_cell.h"
#include "remoting/access/acl.h"

namespace orbitmq::broker {

// The right to perform one of `actions` on a resource.
struct Right {
  net::ResourceType type = net::ResourceType::kCluster;
  std::string name;
  net::ActionSet actions = 0;
  // The resource holds other users' data or the broker's own state, so no ACL entry grants this right.
  bool super_user_only = false;
  // The request does not name the resource, but uses a retry topic whose name is ambiguous.
  bool shares_retry_topic = false;
  // The request reads only statistics. Despite super_user_only, a user then has this right if they have it on
  // every resource of the type.
  bool statistics = false;

  net::Resource resource() const { return {type, name}; }
};
using Rights = std::vector<Right>;

// Derives the rights that a request needs from the data that it will touch. A user needs all of them.
//
// Threads: any.
class RequiredRights final {
 public:
  RequiredRights(const SnapshotCell<BrokerOptions>& options, const GroupTable& groups,
                 const ConsumerOffsets& offsets)
      : options_(options),
        cluster_(options.Get()->broker_cluster_name),
        startup_options_(options.Get()),
        groups_(groups),
        offsets_(offsets) {}

  // Fails if the request's body cannot be decoded.
  Result<Rights> OfRequest(const net::RequestKind& kind, const proto::CommandView& request) const;
  // The part of OfRequest that depends only on the request's kind, topics and groups.
  Rights OfSubjects(const net::RequestKind& kind, const net::Subjects& subjects) const;
  // The ways in which a user can be entitled to a record: through its topic, which comes first, or through
  // one of its light queues. `group` is the consumer group that asks, if any.
  std::vector<Rights> OfRecord(net::ActionSet actions, const MessageView& record,
                               std::string_view group) const;
  Rights OfTopic(net::ActionSet actions, std::string_view topic) const;

 private:
  void AddTopic(net::ActionSet actions, std::string_view topic, const net::Subjects::Names& groups,
                Rights& rights) const;
  void AddPopRetryCollisions(net::ActionSet actions, const net::Subjects& subjects, Rights& rights) const;
  void AddPopRetryOwners(net::ActionSet actions, std::string_view name, Rights& rights) const;
  bool UsesAmbiguousRetryTopics() const;
  void AddLightQueues(const proto::CommandView& send, Rights& rights) const;

  const SnapshotCell<BrokerOptions>& options_;
  const std::string cluster_;
  const std::shared_ptr<const BrokerOptions> startup_options_;  // Saves a lock for each send.
  const GroupTable& groups_;
  const ConsumerOffsets& offsets_;
};

}  // namespace orbitmq::broker
