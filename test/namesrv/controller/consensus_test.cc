// SPDX-License-Identifier: Apache-2.0
// Black-box tests of real controllers on simulated machines.
#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "namesrv/controller/consensus.h"
#include "namesrv/controller/controller.h"
#include "remoting/stubs/stub_call.h"
#include "test/sim/sim_env.h"

namespace orbitmq::controller {
namespace {

using proto::RequestCode;
using proto::ResponseCode;
using Loss = sim::SimEnv::Loss;

class ConsensusTest : public testing::TestWithParam<uint64_t> {
 protected:
  static constexpr int kMachines = 5;
  static constexpr int kNoLeader = -1;
  struct Machine {
    std::unique_ptr<sim::SimHost> host;
    sim::SimEnv* env = nullptr;
    std::unique_ptr<Controller> controller;
  };

  ConsensusTest() {
    for (int n = 0; n < kMachines; ++n) {
      machines_[n].host =
          std::make_unique<sim::SimHost>(StrCat("n", n), At(n).host, GetParam() + n, Millis(0));
    }
  }
  ~ConsensusTest() override {
    if (HasFailure()) ADD_FAILURE() << Join(std::vector(log_.lines().begin(), log_.lines().end()), "\n");
    for (int n = 0; n < kMachines; ++n) Kill(n);
    tool_env_.MarkKilled();
  }

  static Endpoint At(int n) { return {StrCat("10.0.0.", n + 1), 9878}; }
  // Starts controller `n` with the first `listed` machines as its peers.
  Status TryStartController(int n, int listed, const std::string& group) {
    Peers peers;
    for (int i = 0; i < listed; ++i) peers[StrCat("n", i)] = At(i);
    Machine& machine = machines_[n];
    machine.env =
        envs_.emplace_back(std::make_unique<sim::SimEnv>(scheduler_, network_, *machine.host, log_)).get();
    ControllerHost host;
    host.access.allow_anonymous = true;
    auto started = Controller::Start(*machine.env, {group, PeersText(peers), machine.host->name, "/c"}, host);
    if (!started.ok()) return started.status();
    machine.controller = *std::move(started);
    return {};
  }
  void Start(int n, int listed = 3) {
    const Status booted = TryStartController(n, listed, "g");
    EXPECT_TRUE(booted.ok()) << booted.ToString();
  }
  void Bootstrap(int count) {
    for (int n = 0; n < count; ++n) Start(n, count);
    EXPECT_TRUE(AllVote(count));
  }
  void Kill(int n, Loss loss = Loss::kPower) {
    sim::SimEnv* env = std::exchange(machines_[n].env, nullptr);
    if (env == nullptr) return;
    env->MarkKilled();
    machines_[n].controller.reset();
    env->FinishKill(loss);
  }
  void Wipe(int n) {
    Kill(n);
    disk(n).CloneFrom(sim::SimDisk(0));
  }
  sim::SimDisk& disk(int n) { return machines_[n].host->disk; }
  RaftState Stored(int n) { return **LoadRaftState(machines_[n].env->files(), "/c"); }

  void RunFor(Duration time) { scheduler_.RunUntil(scheduler_.now() + time); }
  bool Eventually(const std::function<bool()>& holds) {
    for (const MonoTime end = scheduler_.now() + Millis(20'000); scheduler_.now() < end; RunFor(Millis(50))) {
      if (holds()) return true;
    }
    return false;
  }
  // The returned code is -1 if there is no response.
  proto::Command Call(int n, proto::Command request) {
    std::optional<proto::Command> reply;
    rpc_->Call(At(n), std::move(request), Millis(2000),
               [&reply](Result<proto::Command> got) { reply = got.ok() ? *got : net::BareRequest(-1); });
    scheduler_.RunUntil(kNever, [&reply] { return reply.has_value(); });
    return *reply;
  }
  proto::GetMetaDataResponseHeader Metadata(int n) {
    const proto::Command reply = Call(n, net::BareRequest(RequestCode::kControllerGetMetadataInfo));
    return *proto::DecodeHeader<proto::GetMetaDataResponseHeader>(reply);
  }
  int LeaderNow() {
    for (int n = 0; n < kMachines; ++n) {
      if (machines_[n].controller && Metadata(n).is_leader) return n;
    }
    return kNoLeader;
  }
  int Leader() {
    int leader = kNoLeader;
    EXPECT_TRUE(Eventually([&] { return (leader = LeaderNow()) != kNoLeader; })) << "no leader was elected";
    return std::max(leader, 0);
  }
  // Returns whether the first `count` machines eventually agree that exactly they are the voters.
  bool AllVote(int count) {
    const std::string voters = std::string("n0;n1;n2;n3;n4").substr(0, 3 * count - 1);
    return Eventually([&] {
      for (int n = 0; n < count; ++n) {
        if (const auto metadata = Metadata(n); metadata.voters != voters || !metadata.problem.empty())
          return false;
      }
      return true;
    });
  }

  // Each change registers a new replica group. Returns the response code.
  int ChangeAt(int n) {
    const proto::ApplyBrokerIdRequestHeader header{"c", StrCat("b", changes_), 1, "10.0.1.1:10911;1"};
    const int code = Call(n, proto::MakeRequest(RequestCode::kControllerApplyBrokerId, header)).code;
    if (code == ResponseCode::kSuccess) ++changes_;
    return code;
  }
  void Change(int count = 1) {
    for (int i = 0; i < count; ++i) {
      ASSERT_TRUE(Eventually([this] { return ChangeAt(Leader()) == ResponseCode::kSuccess; }));
    }
  }
  // First commits one more change, to prove that the leader works.
  void ExpectAllChangesKept() {
    Change();
    const auto reply = Call(Leader(), net::BareRequest(RequestCode::kControllerGetSyncStateData, "[]"));
    const auto body = proto::DecodeBody<proto::BrokerReplicasInfo>(reply.JoinedBody().view());
    ASSERT_TRUE(body.ok()) << reply.remark;
    EXPECT_EQ(body->replicas_info_table.size(), changes_);
  }
  // Forces `n` to lead a cluster of three, by making it the only running controller with the last change.
  void ExpectAllChangesKeptBy(int n) {
    Kill((n + 1) % 3);
    Change();
    Kill((n + 2) % 3);
    Start((n + 1) % 3);
    RunFor(Millis(2000));
    EXPECT_EQ(Leader(), n);
    ExpectAllChangesKept();
  }

  sim::Scheduler scheduler_{GetParam()};
  sim::SimNetwork network_{scheduler_, {}};
  sim::SimLog log_;
  Machine machines_[kMachines];
  std::vector<std::unique_ptr<sim::SimEnv>> envs_;
  sim::SimHost tool_host_{"tool", "10.0.9.9", 0, {}};
  sim::SimEnv tool_env_{scheduler_, network_, tool_host_, log_};
  std::unique_ptr<Executor> loop_ = tool_env_.NewExecutor({"loop", ExecutorKind::kIo});
  std::unique_ptr<net::RpcClient> rpc_ = net::RpcClient::New(tool_env_, {.backoff_max = Millis(100)}, *loop_);
  size_t changes_ = 0;
};

TEST_P(ConsensusTest, FirstStart_NeedsAllControllers) {
  Start(0);
  Start(1);
  RunFor(Millis(5000));
  EXPECT_EQ(ChangeAt(0), ResponseCode::kControllerNotLeader);
  EXPECT_TRUE(log_.Has("the first startup requires all controllers", "no response from n2"));
  Start(2);
  EXPECT_TRUE(AllVote(3));
  EXPECT_EQ(ChangeAt((Leader() + 1) % 3), ResponseCode::kControllerNotLeader);
  ExpectAllChangesKept();
}

TEST_P(ConsensusTest, FirstStart_PowerLosses_BootstrapsOneCluster) {
  for (int n = 0; n < 3; ++n) Start(n);
  for (int round = 0; round < 20; ++round) {
    RunFor(Millis(scheduler_.random().Below(150)));
    const int n = static_cast<int>(scheduler_.random().Below(3));
    Kill(n);
    Start(n);
  }
  EXPECT_TRUE(AllVote(3));
  ExpectAllChangesKept();
}

TEST_P(ConsensusTest, FirstStart_ConflictingOptions_DoesNotBootstrapAndReportsProblem) {
  Start(0);
  Start(1);
  ASSERT_TRUE(TryStartController(2, 3, "other").ok());
  RunFor(Millis(2000));
  EXPECT_EQ(Stored(0).founder, 0u);
  EXPECT_NE(Metadata(0).problem.find("controllerDLegerGroup=other"), std::string::npos);
  Kill(2);
  EXPECT_EQ(TryStartController(2, 3, "g").code(), StatusCode::kInvalidArgument)
      << "the directory belongs to another group";
}

TEST_P(ConsensusTest, Leader_Killed_IsReplacedWhileAMajorityLives) {
  Bootstrap(3);
  Change(3);
  const int first = Leader();
  Kill(first, Loss::kProcess);
  ExpectAllChangesKept();
  const int second = Leader();
  Kill(3 - first - second);
  EXPECT_EQ(ChangeAt(second), ResponseCode::kControllerNotLeader);
  EXPECT_EQ(LeaderNow(), kNoLeader);
  Start(first);
  ExpectAllChangesKept();
}

TEST_P(ConsensusTest, SlowDisks_StillElect_AndAreNamed_AndForgottenOnceFast) {
  for (Machine& machine : machines_) machine.host->clock_counts_work = true;
  Bootstrap(3);
  for (const int slow_count : {1, 2}) {
    const int old = Leader();
    for (int n = 1; n <= slow_count; ++n) disk((old + n) % 3).SlowSyncs(Millis(1000));
    Kill(old);
    const int elected = Leader();
    const auto term = Metadata(elected).term;
    RunFor(Millis(10'000));
    EXPECT_TRUE(term && Metadata(elected).term == term);
    EXPECT_TRUE(log_.Has("is slow, which delays failovers", StrCat("controller=n", (old + 1) % 3)));
    for (int n = 0; n < 3; ++n) disk(n).SlowSyncs({});
    Start(old);
    RunFor(Millis(35'000));
  }
  Kill(Leader());
  const MonoTime killed = scheduler_.now();
  Leader();
  EXPECT_LT(scheduler_.now() - killed, Millis(2000));
}

TEST_P(ConsensusTest, Candidate_GetsNoVotes_StopsRaisingTheTerm) {
  Bootstrap(3);
  const int old = Leader();
  const int first = (old + 1) % 3;
  const int second = (old + 2) % 3;
  const uint64_t term = Stored(old).term;
  Kill(old);
  ASSERT_TRUE(scheduler_.RunUntil(scheduler_.now() + Millis(5000),
                                  [&] { return Stored(first).term > term || Stored(second).term > term; }));
  const int candidate = Stored(first).term > term ? first : second;
  Kill(first + second - candidate);
  RunFor(Millis(10'000));
  EXPECT_LE(Stored(candidate).term, term + 2);
}

TEST_P(ConsensusTest, Leader_Partitioned_CommitsNothingAndCatchesUpLater) {
  Bootstrap(3);
  const int old = Leader();
  for (int n = 0; n < 3; ++n) {
    network_.Block(At(old).host, At(n).host);
    network_.Block(At(n).host, At(old).host);
  }
  const proto::ApplyBrokerIdRequestHeader lost{"c", "lost", 1, "h:1;1"};
  EXPECT_EQ(Call(old, proto::MakeRequest(RequestCode::kControllerApplyBrokerId, lost)).code,
            ResponseCode::kControllerNotLeader);
  Change(2);
  network_.RemoveAllFaults();
  EXPECT_TRUE(AllVote(3));
  ExpectAllChangesKeptBy(old);
}

TEST_P(ConsensusTest, PowerLossOnAll_KeepsEveryAcknowledgedChange) {
  Bootstrap(3);
  for (const int changes : {1, 40, 3}) {
    Change(changes);
    for (int n = 0; n < 3; ++n) Kill(n);
    for (int n = 0; n < 3; ++n) Start(n);
    ExpectAllChangesKept();
  }
}

TEST_P(ConsensusTest, WipedDisk_OfEachInTurn_RejoinsAsNewMember) {
  Bootstrap(3);
  for (int n = 0; n < 3; ++n) {
    Change(15);
    const MemberId before = Stored(n).self;
    Wipe(n);
    Start(n);
    EXPECT_TRUE(AllVote(3)) << n;
    EXPECT_NE(Stored(n).self, before);
  }
  ExpectAllChangesKeptBy(2);
}

// If n0 voted, n2 would become leader without the change that only n1 still has.
TEST_P(ConsensusTest, WipedDisk_NeitherVotesNorBootstraps) {
  Bootstrap(3);
  Kill(2);
  Change();
  Kill(1);
  Wipe(0);
  Start(0);
  RunFor(Millis(5000));
  EXPECT_EQ(Stored(0).founder, 0u);
  Start(2);
  RunFor(Millis(5000));
  EXPECT_EQ(LeaderNow(), kNoLeader);
  EXPECT_EQ(Stored(0).founder, 0u);
  EXPECT_NE(Metadata(0).problem.find("controller cannot vote"), std::string::npos);
  Start(1);
  EXPECT_TRUE(AllVote(3));
  ExpectAllChangesKept();
}

TEST_P(ConsensusTest, Peers_GrowFromOneToThree) {
  Bootstrap(1);
  Change(3);
  Kill(0);
  Start(0);
  RunFor(Millis(3000));
  EXPECT_EQ(LeaderNow(), kNoLeader) << "one of three is not a majority";
  Start(1);
  Start(2);
  EXPECT_TRUE(AllVote(3));
  ExpectAllChangesKeptBy(2);
}

TEST_P(ConsensusTest, Peers_ShrinkFromFiveToThree) {
  Bootstrap(5);
  for (int n = 0; n < 3; ++n) {
    Change();
    Kill(n);
    Start(n);
    RunFor(Millis(2000));
  }
  EXPECT_TRUE(AllVote(3));
  Kill(3);
  Kill(4);
  ExpectAllChangesKeptBy(1);
}

TEST_P(ConsensusTest, ManyChanges_CompactLog_AndLaggingFollowerGetsSnapshot) {
  Bootstrap(3);
  Kill(2);
  Change(120);
  EXPECT_LT(Stored(0).entries.size(), 64u);
  Start(2);
  EXPECT_TRUE(Eventually([this] { return Stored(2).last_index() == Stored(0).last_index(); }));
  EXPECT_TRUE(Stored(2).snapshot.has_value());
  ExpectAllChangesKeptBy(2);
}

TEST_P(ConsensusTest, FullDisk_OnLeader_FailsOverAndRejoinsLater) {
  Bootstrap(3);
  const int full = Leader();
  disk(full).SetQuota(0);
  EXPECT_EQ(ChangeAt(full), ResponseCode::kControllerNotLeader);
  Change(2);
  EXPECT_NE(Metadata(full).problem.find("No space left"), std::string::npos);
  disk(full).SetQuota(1 << 30);
  EXPECT_TRUE(AllVote(3));
  ExpectAllChangesKeptBy(full);
}

TEST_P(ConsensusTest, FailedSyncs_OfTheOnlyController_LoseNoAcknowledgedChange) {
  Bootstrap(1);
  Change(40);
  disk(0).FailSyncs(3);
  EXPECT_EQ(ChangeAt(0), ResponseCode::kControllerNotLeader);
  ExpectAllChangesKept();
}

// A disk is wiped only while all three are voters, because losing two is unrecoverable.
TEST_P(ConsensusTest, RandomFaults_LoseNoAcknowledgedChange) {
  Bootstrap(3);
  Random random(GetParam());
  const auto revive = [this](int n) {
    while (!machines_[n].controller && !TryStartController(n, 3, "g").ok()) Kill(n);
  };
  for (int step = 0; step < 200; ++step) {
    const int n = static_cast<int>(random.Below(3));
    const uint64_t fault = random.Below(12);
    if (fault == 0) network_.Block(At(n).host, At(static_cast<int>(random.Below(3))).host);
    if (fault == 1) network_.RemoveAllFaults();
    if (fault == 2) network_.ResetRandomConnection();
    if (fault == 3) disk(n).FailSyncs(1);
    if (fault == 4 || fault == 5) Kill(n, fault == 4 ? Loss::kPower : Loss::kProcess);
    revive(n);
    if (step % 50 == 49) {
      network_.RemoveAllFaults();
      RunFor(Millis(3000));
      ASSERT_TRUE(AllVote(3)) << step;
      Wipe(n);
      revive(n);
    }
    if (const int leader = LeaderNow(); leader != kNoLeader) ChangeAt(leader);
    RunFor(Millis(random.Below(300)));
  }
  network_.RemoveAllFaults();
  RunFor(Millis(3000));
  EXPECT_TRUE(AllVote(3));
  ExpectAllChangesKept();
}

TEST_P(ConsensusTest, RaftRequests_GarbageOrOfAnotherGroup_ChangeNothing) {
  Bootstrap(3);
  const int leader = Leader();
  for (int n = 0; n < 3; ++n) {
    const RaftState before = Stored(n);
    const auto send = [&](std::string body) {
      return Call(n, net::BareRequest(RequestCode::kControllerRaft, std::move(body))).code;
    };
    RaftMessage message{RaftMessage::Kind::kAppend,
                        before.founder + 1,
                        1,
                        "n9",
                        before.self,
                        1000,
                        0,
                        0,
                        0,
                        0,
                        false,
                        false,
                        {},
                        {}};
    for (const std::string& garbage :
         {std::string(), std::string(999, '\1'), EncodeRaftMessage(message) + "x"}) {
      EXPECT_EQ(send(garbage), ResponseCode::kSystemError);
    }
    EXPECT_EQ(send(EncodeRaftMessage(message)), ResponseCode::kSuccess);
    message.founder = before.founder;
    ++message.to;
    EXPECT_EQ(send(EncodeRaftMessage(message)), ResponseCode::kSuccess);
    EXPECT_EQ(Stored(n).term, before.term);
  }
  EXPECT_EQ(ChangeAt(leader), ResponseCode::kSuccess);
}

// The message may have been delayed in an older connection. If C-Raft 0.15 receives it, it frees its log
// twice.
TEST_P(ConsensusTest, RaftRequests_FirstEntriesResentAfterSnapshot_ChangeNothing) {
  Bootstrap(3);
  const int leader = Leader();
  const int follower = (leader + 1) % 3;
  const RaftState early = Stored(leader);
  Change(40);
  ASSERT_TRUE(Eventually([&] { return Stored(follower).first_index > 1; }));
  const RaftMessage late{RaftMessage::Kind::kAppend,
                         early.founder,
                         early.self,
                         StrCat("n", leader),
                         Stored(follower).self,
                         Stored(follower).term,
                         0,
                         0,
                         0,
                         0,
                         false,
                         false,
                         early.entries,
                         {}};
  Call(follower, net::BareRequest(RequestCode::kControllerRaft, EncodeRaftMessage(late)));
  RunFor(Millis(2000));
  EXPECT_FALSE(log_.Has("restarted Raft from the state on disk"));
  ExpectAllChangesKeptBy(follower);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ConsensusTest, testing::Range<uint64_t>(1, 4));

}  // namespace
}  // namespace orbitmq::controller
