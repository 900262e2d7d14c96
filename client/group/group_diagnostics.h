// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/runtime/client_instance.h"
#include "common/filter/subscription.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/running_info.h"

namespace orbitmq::client {

// Detects two misconfigurations that make a group duplicate or lose messages even though no member fails, and
// warns about each once:
//   1. Another process uses this member's client id, so both consume the same queues.
//   2. Members subscribe to different topics or tags, so a message is not delivered while the owner of its
//      queue does not subscribe to it.
//
// Threads: owned by the loop.
class GroupDiagnostics final {
 public:
  using Subscriptions = std::map<std::string, SubscriptionData>;  // Keyed by topic; no retry topic.

  // `instance` and `log` must outlive this object.
  GroupDiagnostics(ClientInstance& instance, ClientLog& log, std::string group)
      : instance_(instance), log_(log), group_(std::move(group)) {}

  // Call after each rebalance. Fetches the member list from a broker and the subscriptions of one other
  // member, subject to a rate limit. `self` points to this object and shares ownership of the GroupMember.
  void Check(std::weak_ptr<GroupDiagnostics> self, const Endpoint& broker, const Subscriptions& local);

 private:
  void OnMembers(const Endpoint& broker, const Subscriptions& local,
                 const proto::ConsumerConnection& members);
  void DetectDuplicateId(const Endpoint& broker, const proto::ConsumerConnection& members);
  void QueryMember(const Endpoint& broker, const Subscriptions& local, const std::set<std::string>& others);
  void CompareSubscriptions(const std::string& member, const Subscriptions& local,
                            const std::vector<SubscriptionData>& remote);

  ClientInstance& instance_;
  ClientLog& log_;
  const std::string group_;
  std::weak_ptr<GroupDiagnostics> self_;
  MonoTime next_check_{};

  // The connections with this client id, as last reported by `reported_by_`.
  std::set<std::string> same_id_connections_;
  Endpoint reported_by_;
  uint64_t closed_connection_count_ =
      0;  // ClientInstance::closed_connection_count() at the time of that report.
  MonoTime duplicated_since_ = kNever;
  bool duplicate_id_logged_ = false;

  std::string last_queried_member_;
  std::string mismatched_member_;  // The member whose subscriptions differed at its last query.
  bool mismatch_logged_ = false;
};

}  // namespace orbitmq::client
