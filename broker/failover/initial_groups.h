// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <string_view>

#include "broker/elected_durability/metadata_log.h"
#include "broker/failover/replica_context.h"
#include "broker/metadata/group_table.h"
#include "common/env/async.h"
#include "common/env/lifetime.h"
#include "remoting/stubs/scale_out_stub.h"

namespace orbitmq::broker {

// Gives the elected master of a new replica group the consumer groups of its cluster (decision 0161). The
// master must not register while pending(), because clients would create the groups with default settings.
//
// Threads: the loop.
// Invariant: a replica group copies only while it has never had a consumer group or a message, or to finish
// an interrupted copy. So a group that is deleted later does not come back.
class InitialGroups final {
 public:
  // This group exists from the first change of a copy to the last. As an entry of the table, it reaches the
  // file, the log and the slaves in order with those changes.
  static constexpr std::string_view kCopyMarker = "CID_RMQ_SYS_ORBITMQ_COPYING";
  // How long to wait for unreachable replica groups, which may be gone for good.
  static constexpr Duration kSourceWaitMax = std::chrono::seconds(30);

  // The arguments must outlive this object.
  InitialGroups(ReplicaContext& context, GroupTable& groups, MetadataLog& metadata)
      : context_(context), deps_(context.deps), groups_(groups), metadata_(metadata) {}

  // Call it each time the broker has become the master. Calls `on_attempt` inline if no copy is needed, and
  // otherwise after each attempt, until one succeeds or the broker is no longer the master.
  void Begin(Task on_attempt);
  bool pending() const { return pending_ && leads(); }

 private:
  bool leads() const { return context_.role.state() == RoleState::kMaster && !context_.role.stopping(); }
  bool NeedsCopy() const;
  Async<Done> Run(Task on_attempt);
  // Fails if a replica group is unreachable. `merged` then has the consumer groups of the others.
  Async<Done> Fetch(proto::ClusterInfo cluster, net::GroupSettingsTable& merged);
  // Runs on the worker. Keeps what an administrator has set here in the meantime.
  Status Install(const net::GroupSettingsTable& table);

  ReplicaContext& context_;
  const ReplicaDependencies& deps_;
  GroupTable& groups_;
  MetadataLog& metadata_;
  bool pending_ = false;
  LogThrottle failure_throttle_;
  Lifetime term_lifetime_;
};

}  // namespace orbitmq::broker
