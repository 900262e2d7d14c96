// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <deque>
#include <map>
#include <string>

#include "common/base/snapshot_cell.h"
#include "namesrv/controller/consensus.h"
#include "namesrv/controller/table_records.h"
#include "remoting/access/cluster_access.h"

namespace orbitmq::controller {

// Tells NameServers and controllers which clusters exist, and access control which cluster a request concerns
// (decision 0159).
//
// Threads: the controller's executor, except TargetOf.
class ClusterDirectory final {
 public:
  struct Dependencies {
    const Clock& clock;
    const GroupRecords& groups;
    const TableRecords& tables;
    const Consensus& consensus;
  };
  explicit ClusterDirectory(Dependencies deps) : deps_(deps) {}

  // Must be called whenever the consensus has made progress.
  void Work();
  void Poll(net::ServerRequest request);
  net::RequestTarget TargetOf(const proto::CommandView& request) const;

 private:
  struct HeldPoll {
    net::ServerRequest request;
    MonoTime until;
  };
  void PublishGroups();
  proto::ClusterList List() const;

  Dependencies deps_;
  SnapshotCell<std::map<std::string, std::string>> cluster_of_group_;
  proto::ClusterList list_;
  std::deque<HeldPoll> polls_;  // Their senders have list_.
};

}  // namespace orbitmq::controller
