// SPDX-License-Identifier: Apache-2.0
#include "test/sim/groups/group_simulation.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "common/message/message_properties.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "test/sim/groups/dedup_load.h"
#include "test/sim/groups/group_cluster.h"
#include "test/sim/groups/keyed_load.h"
#include "test/sim/groups/manual_commit_load.h"
#include "test/sim/groups/ordered_load.h"
#include "test/sim/groups/retention_load.h"
#include "test/sim/groups/unread_episode.h"
#include "test/sim/pop_cluster.h"

namespace orbitmq::sim {
namespace {

using std::chrono::hours;
using std::chrono::seconds;

class GroupRun final {
 public:
  explicit GroupRun(const SimulationOptions& options)
      : seed_(options.seed), cluster_(options, {.retention_written = !KeepsUnread()}) {}

  SimulationReport Run() {
    static constexpr Episode kEpisodes[] = {{"outage", &GroupRun::CauseOutage},
                                            {"stale-route", &GroupRun::StrandMasterWithNamesrv},
                                            {"raised-time", &GroupRun::RaiseReserveTimeWithoutSlave},
                                            {"skew", &GroupRun::SkewOneClock},
                                            {"one-disk", &GroupRun::FillOneDisk},
                                            {"all-disks", &GroupRun::FillAllDisks}};
    StartLoads();
    std::string summary = "groups";
    for (int i = 0; i < kEpisodesPerRun && !cluster_.failed(); ++i) {
      const Episode& episode = kEpisodes[(i == 0 ? seed_ : random().Next()) % std::size(kEpisodes)];
      Target& target = targets_[random().Below(targets_.size())];
      StrAppend(summary, " ", episode.name, "@", target.group.name);
      cluster_.world().log.Add(StrCat("episode ", episode.name, " strikes ", target.group.name));
      (this->*episode.run)(target);
      RecoverAndCheck();
    }
    if (KeepsUnread() && !cluster_.failed()) {
      summary += " unread@b0";
      targets_[0].retention.SetReserveTime(kShortReserveTime);
      RunUnreadEpisode(cluster_, targets_[0].group);
    }
    SimulationReport report = ReportOf(cluster_.world());
    report.summary = StrCat(
        summary, " retained ", targets_[0].retention.acked_count() + targets_[1].retention.acked_count(),
        " resent ", targets_[0].dedup.resend_count() + targets_[1].dedup.resend_count(), " keyed ",
        keyed_->acked_count(), " resumed ", ordered_->resume_count(), " commits ", commits_->commit_count(),
        " resets ", commits_->reset_count(), " steps ", cluster_.world().scheduler.steps());
    return report;
  }

 private:
  static constexpr int kEpisodesPerRun = 3;
  // A clock step exceeds both fileReservedTime and kShortReserveTime.
  static constexpr hours kClockStep{3};
  static constexpr hours kShortReserveTime{2};
  static constexpr hours kLongReserveTime{100};
  static_assert((kEpisodesPerRun + 2) * kClockStep < DedupLoad::kWindow);
  static constexpr char kReminderTopic[] = "reminders";
  static constexpr char kReminderGroup[] = "notifiers";

  // A replica group with its own workloads.
  struct Target {
    Target(GroupCluster& cluster, ElectedGroup& elected)
        : group(elected), retention(cluster, elected), dedup(cluster, elected) {}
    ElectedGroup& group;
    RetentionLoad retention;
    DedupLoad dedup;
  };
  struct Episode {
    const char* name;
    void (GroupRun::*run)(Target&);
  };

  // Independent of the first episode, which the seed also selects.
  bool KeepsUnread() const { return seed_ % 5 < 2; }
  Random& random() { return cluster_.random(); }
  template <class Kind>
  Kind& AnyOf(const std::vector<Kind*>& nodes) {
    return *nodes[random().Below(nodes.size())];
  }
  void Crash(Node& node) { node.Kill(random().Chance(1, 2) ? SimEnv::Loss::kPower : SimEnv::Loss::kProcess); }

  void StartLoads() {
    cluster_.AwaitHealthy();
    for (ElectedGroup& group : cluster_.groups()) {
      targets_.emplace_back(cluster_, group);
      cluster_.PutTopic(group, kReminderTopic, 1);
    }
    cluster_.PutConsumerGroup(kReminderGroup);
    cluster_.PutConsumerGroup(GroupCluster::kReaderGroup);
    keyed_.emplace(cluster_);
    ordered_.emplace(cluster_);
    commits_.emplace(cluster_, KeyedLoad::kTopic);
    SimpleConsumerOptions options;
    options.group = kReminderGroup;
    options.subscriptions = {{kReminderTopic}};
    options.consume_from = ConsumeFrom::kFirstOffset;
    notifier_ = &cluster_.AddClient<SimpleConsumerNode>("notifier", options);
    cluster_.RunFor(seconds(2));
  }

  void RecoverAndCheck() {
    cluster_.AwaitHealthy();
    for (Target& target : targets_) {
      keyed_->AwaitSendTo(target.group);
      target.retention.Check();
      target.dedup.Check();
    }
    ordered_->Check();
    commits_->Check();
    commits_->ResetRandomQueue();
    commits_->Check();
  }

  // Kills the master, and restarts it once its successor accepts sends.
  void FailOver(ElectedGroup& group) {
    BrokerNode& master = *group.master;
    Crash(master);
    cluster_.AwaitSuccessor(group, master);
    keyed_->AwaitSendTo(group);
    master.Start();
  }

  void CauseOutage(Target& target) {
    std::vector<Node*> victims = {target.group.master};
    if (random().Chance(1, 2)) victims.assign(target.group.replicas.begin(), target.group.replicas.end());
    if (random().Chance(1, 2)) victims.push_back(&AnyOf(cluster_.namesrvs()));
    for (Node* victim : victims) Crash(*victim);
    cluster_.RunFor(cluster_.time().Between(200, 4000));
    for (Node* victim : victims) victim->Start();
  }

  void StrandMasterWithNamesrv(Target& target) {
    // 10 s, after the stranded NameServer has stopped acting as the controllers' leader.
    static constexpr seconds kIsolatedWithin{15};
    BrokerNode& deposed = *target.group.master;
    NamesrvNode& stale = AnyOf(cluster_.namesrvs());
    std::vector<Node*> others(cluster_.namesrvs().begin(), cluster_.namesrvs().end());
    std::erase(others, &stale);
    for (BrokerNode* slave : target.group.Slaves()) others.push_back(slave);
    SimNetwork& network = cluster_.world().network;
    for (Node* other : others) {
      for (const std::string& ip : {deposed.host().ip, stale.host().ip}) {
        network.Block(ip, other->host().ip);
        network.Block(other->host().ip, ip);
      }
    }
    const MonoTime isolated_by = cluster_.now() + kIsolatedWithin;
    cluster_.AwaitSuccessor(target.group, deposed);
    keyed_->AwaitSendTo(target.group);
    cluster_.RunFor(isolated_by - cluster_.now());
    const proto::GetMaxOffsetRequestHeader query{KeyedLoad::kTopic};
    const auto reply = cluster_.Call(deposed, proto::MakeRequest(proto::RequestCode::kGetMaxOffset, query));
    if (!reply.ok() || reply->code != proto::ResponseCode::kServiceNotAvailable) {
      cluster_.Report("isolation", StrCat(deposed.name(), " does not reject clients ",
                                          kIsolatedWithin.count(), " s after it was cut off"));
    }
    keyed_->AwaitSendTo(target.group);
    network.RemoveAllFaults();
  }

  void RaiseReserveTimeWithoutSlave(Target& target) {
    target.retention.SetReserveTime(kShortReserveTime);
    cluster_.RunFor(cluster_.time().Between(1000, 6000));  // The slave may or may not save its topic table.
    BrokerNode& absent = AnyOf(target.group.Slaves());
    Crash(absent);
    target.retention.SetReserveTime(kLongReserveTime);
    cluster_.AdvanceAllClocks(kClockStep);
    cluster_.RunFor(cluster_.time().Between(0, 2000));
    absent.Start();
    cluster_.AwaitHealthy();
    if (random().Chance(1, 2)) FailOver(target.group);
  }

  void SkewOneClock(Target& target) {
    BrokerNode& replica = AnyOf(target.group.replicas);
    const hours skew = random().Chance(2, 3) ? kClockStep : -kClockStep;
    replica.host().skew += skew;
    target.retention.SetReserveTime(kShortReserveTime);
    cluster_.RunFor(cluster_.time().Between(3000, 12'000));  // A change of the time also starts a scan.
    target.retention.Check();
    if (random().Chance(1, 2)) FailOver(target.group);
    cluster_.AwaitHealthy();
    target.retention.Check();
    replica.host().skew -= skew;
  }

  // Leaves a segment that only reserve.time holds.
  void AgeLog(Target& target) {
    target.retention.SetReserveTime(kLongReserveTime);
    target.retention.FillSegment();
    cluster_.AdvanceAllClocks(kClockStep);
  }

  void FreeDisks(Target& target, const std::vector<BrokerNode*>& replicas) {
    for (BrokerNode* replica : replicas) replica->host().disk.OccupyPercent(0);
    cluster_.RunFor(
        seconds(2));  // The next disk check ends the deletions, and the one after trims the queues.
    cluster_.AwaitHealthy();
    for (BrokerNode* replica : replicas) target.retention.ExcuseDeletions(*replica);
  }

  void RestartWithForcedDeletion(BrokerNode& replica, bool forced) {
    replica.Kill(SimEnv::Loss::kProcess);
    replica.options_for_next_start().clean_file_forcibly_enable = forced;
    replica.Start();
    cluster_.RunFor(seconds(3));
    cluster_.AwaitHealthy();
  }

  void FillOneDisk(Target& target) {
    AgeLog(target);
    BrokerNode& replica = AnyOf(target.group.replicas);
    // Only forced deletion overrides reserve.time, and so leaves an incomplete replica.
    RestartWithForcedDeletion(replica, true);
    replica.host().disk.OccupyPercent(random().Between(86, 95));
    cluster_.RunFor(cluster_.time().Between(2000, 5000));
    FreeDisks(target, {&replica});
    RestartWithForcedDeletion(replica, false);
    const bool can_be_complete = target.retention.HasEligibleCompleteSlave();
    FailOver(target.group);
    if (can_be_complete) target.retention.CheckMasterIsComplete();
  }

  void FillAllDisks(Target& target) {
    if (random().Chance(1, 2)) AgeLog(target);
    const std::string body = StrCat("reminder ", cluster_.world().scheduler.steps());
    std::string properties;
    AppendProperty(properties, property::kTimerDelaySec, "3");
    cluster_.CallMaster(target.group, SendToFirstQueue(kReminderTopic, body, properties));
    for (BrokerNode* replica : target.group.replicas)
      replica->host().disk.OccupyPercent(random().Between(91, 95));
    cluster_.RunFor(seconds(4));
    if (const Status drained = PopAndAck(body); !drained.ok())
      cluster_.Report("liveness", StrCat("a consumer cannot drain full disks: ", drained.text()));
    proto::UpdateConsumerOffsetRequestHeader commit;
    commit.consumer_group = kReminderGroup;
    commit.topic = KeyedLoad::kTopic;
    commit.commit_offset = cluster_.QueueEnd(target.group, {KeyedLoad::kTopic, 0});
    cluster_.CallMaster(target.group, proto::MakeRequest(proto::RequestCode::kUpdateConsumerOffset, commit));
    FreeDisks(target, target.group.replicas);
  }

  // Retries, because the master hands over if it notices its full disk before a slave does.
  Status PopAndAck(const std::string& body) {
    client::SimpleConsumerCore& consumer = notifier_->consumer();
    Status error(StatusCode::kTimeout, "the timer message has not arrived");
    for (const MonoTime end = cluster_.now() + seconds(15); cluster_.now() < end && !cluster_.failed();
         cluster_.RunFor(Millis(200))) {
      const auto popped = cluster_.AwaitResult<std::vector<ReceivedMessage>>([&](auto done) {
        consumer.Receive({8, seconds(5), seconds(1)}, std::move(done));
      });
      if (!popped.ok()) error = popped.status();
      if (!popped.ok() || popped->empty()) continue;
      const auto acked =
          cluster_.AwaitResult<Done>([&](auto done) { consumer.Ack(*popped, std::move(done)); });
      if (!acked.ok()) error = acked.status();
      if (acked.ok() && std::ranges::count(*popped, body, &ReceivedMessage::body) > 0) return {};
    }
    return error;
  }

  const uint64_t seed_;
  GroupCluster cluster_;
  std::deque<Target> targets_;
  std::optional<KeyedLoad> keyed_;
  std::optional<OrderedLoad> ordered_;
  std::optional<ManualCommitLoad> commits_;
  SimpleConsumerNode* notifier_ = nullptr;
};

}  // namespace

SimulationReport RunGroupSimulation(const SimulationOptions& options) { return GroupRun(options).Run(); }

}  // namespace orbitmq::sim
