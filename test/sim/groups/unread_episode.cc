// SPDX-License-Identifier: Apache-2.0
#include "test/sim/groups/unread_episode.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::sim {
namespace {

constexpr char kBacklogTopic[] = "backlog";
constexpr char kAbsentGroup[] = "absent";

void CallEveryReplica(GroupCluster& cluster, ElectedGroup& group, int32_t code,
                      const std::string& body = {}) {
  for (BrokerNode* replica : group.replicas) (void)cluster.Call(*replica, net::BareRequest(code, body));
}

void LeaveBacklog(GroupCluster& cluster, ElectedGroup& group) {
  cluster.PutTopic(group, kBacklogTopic, 1);
  cluster.PutConsumerGroup(kAbsentGroup);
  const broker::BrokerOptions& options = group.master->options();
  const std::string body(options.max_message_size / 2, 'x');
  for (int64_t bytes = 0; bytes < 2 * options.mapped_file_size_commit_log; bytes += std::ssize(body))
    cluster.CallMaster(group, SendToFirstQueue(kBacklogTopic, body));
  proto::UpdateConsumerOffsetRequestHeader commit;
  commit.consumer_group = kAbsentGroup;
  commit.topic = kBacklogTopic;
  commit.commit_offset = 1;
  cluster.CallMaster(group, proto::MakeRequest(proto::RequestCode::kUpdateConsumerOffset, commit));
}

void ExpectBacklogEverywhere(GroupCluster& cluster, ElectedGroup& group, std::string_view when) {
  for (BrokerNode* replica : group.replicas) {
    if (cluster.QueueStart(*replica, {kBacklogTopic, 0}) > 1)
      cluster.Report("unread", StrCat(replica->name(), " has deleted unread messages ", when));
  }
}

void OccupyDisks(GroupCluster& cluster, ElectedGroup& group, int64_t percent_min, int64_t percent_max) {
  for (BrokerNode* replica : group.replicas)
    replica->host().disk.OccupyPercent(cluster.random().Between(percent_min, percent_max));
}

}  // namespace

void RunUnreadEpisode(GroupCluster& cluster, ElectedGroup& group) {
  using std::chrono::seconds;
  using Code = proto::RequestCode;
  LeaveBacklog(cluster, group);
  CallEveryReplica(cluster, group, Code::kUpdateBrokerConfig, "clockJumpDelay=3600000");
  cluster.AdvanceAllClocks(std::chrono::hours(12));
  OccupyDisks(cluster, group, 83, 88);
  cluster.RunFor(seconds(3));
  ExpectBacklogEverywhere(cluster, group, "just after its clock jumped");
  OccupyDisks(cluster, group, 0, 70);
  cluster.RunFor(seconds(2));
  CallEveryReplica(cluster, group, Code::kUpdateBrokerConfig, "clockJumpDelay=0");

  BrokerNode& victim = *group.replicas[cluster.random().Below(group.replicas.size())];
  victim.Kill(cluster.random().Chance(1, 2) ? SimEnv::Loss::kPower : SimEnv::Loss::kProcess);
  cluster.RunFor(cluster.time().Between(200, 4000));
  victim.Start();
  cluster.AwaitHealthy();
  CallEveryReplica(cluster, group, Code::kDeleteExpiredCommitlog);
  cluster.RunFor(seconds(12));
  ExpectBacklogEverywhere(cluster, group, "although its disk has room");

  OccupyDisks(cluster, group, 76, 88);
  const auto dropped = [&](BrokerNode* replica) {
    return cluster.QueueStart(*replica, {kBacklogTopic, 0}) > 1;
  };
  for (int second = 0; !cluster.failed() && !std::ranges::all_of(group.replicas, dropped); ++second) {
    if (second == 60)
      cluster.Report("unread", "a replica keeps unread messages on a disk that is short of space");
    cluster.CallMaster(group, SendToFirstQueue(kBacklogTopic, "more"));
    cluster.RunFor(seconds(1));
  }
}

}  // namespace orbitmq::sim
