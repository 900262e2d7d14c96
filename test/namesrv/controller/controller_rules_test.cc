// SPDX-License-Identifier: Apache-2.0
// The parts of a controller that need no network: election rules, heartbeats, options and formats.
#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "namesrv/controller/controller_options.h"
#include "namesrv/controller/group_rules.h"
#include "namesrv/controller/limits.h"
#include "namesrv/controller/raft_types.h"
#include "remoting/protocol/codes.h"
#include "test/sim/sim_env.h"

namespace orbitmq::controller {
namespace {

using proto::ResponseCode;
using Ids = std::set<BrokerId>;

std::string BrokerAt(BrokerId id) { return StrCat("10.0.1.", id, ":10911"); }

// Broker 1 is master in epoch 5. Brokers 2 and 3 are in sync, and broker 4 is not.
GroupRecord FourBrokers() {
  GroupRecord record{"c", 5, {1, 2, 3}, 7, 1, "b", 5};
  for (const BrokerId id : {1, 2, 3, 4}) record.replicas[id] = {BrokerAt(id), BrokerAt(id) + ";1"};
  return record;
}

class GroupRulesTest : public testing::Test {
 protected:
  GroupRulesTest() {
    for (const BrokerId id : {1, 2, 3, 4}) {
      beats_[id] = {.timeout = Millis(1500), .in_contact_for = Millis(60'000), .epoch = 5, .log_end = 100};
      beats_[id].state = {.resigned_epoch = 4, .master_contact_age_millis = 0};
    }
  }
  GroupState group() const { return {record_, beats_, unclean_}; }
  void Expire(BrokerId id) { beats_[id].idle_for = Millis(1500); }
  void SlavesMissMasterFor(int64_t millis) {
    for (const BrokerId id : {2, 3}) beats_[id].state.master_contact_age_millis = millis;
  }
  void ForgetAllEpochs() {
    record_.epoch = record_.in_sync_epoch = 0;
    record_.master = kNoBroker;
    record_.in_sync.clear();
  }
  std::string Decision() const {
    const Election election = DecideElection(group());
    if (election.step == Election::Step::kNone) return election.reason.empty() ? "stay" : "wait";
    return StrCat(election.step == Election::Step::kElect ? "elect " : "hand over ", election.successor);
  }
  int AlterCode(BrokerId master, int32_t epoch, const proto::SyncStateSet& wanted) const {
    return AlterInSync(group(), {"b", master, epoch}, wanted).status().wire_code();
  }

  GroupRecord record_ = FourBrokers();
  GroupHeartbeats beats_;
  bool unclean_ = false;
};

TEST_F(GroupRulesTest, DecideElection_HealthyMaster_IsKept) {
  EXPECT_EQ(Decision(), "stay");
  SlavesMissMasterFor(proto::kMasterLost);
  EXPECT_EQ(Decision(), "stay") << "reports from slaves alone are not enough";
  Expire(2);
  Expire(3);
  unclean_ = true;
  EXPECT_EQ(Decision(), "stay");
}

TEST_F(GroupRulesTest, DecideElection_MasterUnresponsive_IsReplacedAfterFullOrHalfTimeout) {
  beats_[1].idle_for = Millis(1499);
  EXPECT_EQ(Decision(), "stay");
  beats_[2].state.master_contact_age_millis = 500;
  EXPECT_EQ(Decision(), "stay") << "broker 3 still has contact with the master";
  SlavesMissMasterFor(500);
  EXPECT_EQ(Decision(), "elect 2");
  beats_[1].idle_for = Millis(749);
  EXPECT_EQ(Decision(), "stay");
  SlavesMissMasterFor(0);
  Expire(1);
  EXPECT_EQ(Decision(), "elect 2");
}

TEST_F(GroupRulesTest, DecideElection_MasterDisconnects_MayReconnectUnlessSlavesLostIt) {
  beats_[1].disconnected_for = Millis(299);
  EXPECT_EQ(Decision(), "wait");
  SlavesMissMasterFor(proto::kMasterLost);
  EXPECT_EQ(Decision(), "elect 2");
  SlavesMissMasterFor(0);
  beats_[1].disconnected_for = Millis(300);
  EXPECT_EQ(Decision(), "elect 2");
}

TEST_F(GroupRulesTest, DecideElection_ControllerJustStartedListening_WaitsForMasterTimeout) {
  Expire(1);
  beats_[2].in_contact_for = Millis(1499);
  EXPECT_EQ(Decision(), "wait");
  beats_.erase(1);
  EXPECT_EQ(Decision(), "wait");
  beats_[2].in_contact_for = Millis(1500);
  EXPECT_EQ(Decision(), "elect 2");
}

// A slave's last heartbeat merely arrived slightly later than the master's.
TEST_F(GroupRulesTest, DecideElection_ControllerPartitionedFromAllBrokers_DoesNotElect) {
  for (auto& [id, beat] : beats_) beat.idle_for = Millis(1400);
  Expire(1);
  EXPECT_EQ(Decision(), "wait");
}

TEST_F(GroupRulesTest, DecideElection_Successors_AreRankedByDurabilityHealthLogPriorityAndId) {
  Expire(1);
  beats_[4].log_end = 900;
  EXPECT_EQ(Decision(), "elect 2");
  beats_[3].priority = 1;
  EXPECT_EQ(Decision(), "elect 3");
  beats_[2].log_end = 101;
  EXPECT_EQ(Decision(), "elect 2");
  beats_[2].epoch = 4;
  EXPECT_EQ(Decision(), "elect 3");
  beats_[3].state.ineligible_reason = "slow";
  EXPECT_EQ(Decision(), "elect 2");
  beats_[2].state.possibly_behind = true;
  EXPECT_EQ(Decision(), "elect 3");
}

TEST_F(GroupRulesTest, DecideElection_MasterIneligible_HandsOverOnlyToHealthyReplica) {
  beats_[1].state.ineligible_reason = "slow";
  EXPECT_EQ(Decision(), "hand over 2");
  beats_[2].state.possibly_behind = true;
  beats_[3].state.ineligible_reason = "full";
  EXPECT_EQ(Decision(), "stay");
}

TEST_F(GroupRulesTest, DecideElection_MasterResigned_IsACandidateLikeTheOthers) {
  beats_[1].state.resigned_epoch = 5;
  EXPECT_EQ(Decision(), "elect 1");
  beats_[1].state.ineligible_reason = "broker is shutting down";
  EXPECT_EQ(Decision(), "elect 2");
}

TEST_F(GroupRulesTest, DecideElection_AllWereRestarted_WaitsBrieflyForLongestLog) {
  record_.master = kNoBroker;
  for (auto& [id, beat] : beats_) {
    beat.state.possibly_behind = true;
    beat.in_contact_for = Millis(100);
  }
  beats_[3].log_end = 101;
  beats_[3].state.ineligible_reason = "slow";
  EXPECT_EQ(Decision(), "elect 3");
  beats_.erase(3);
  EXPECT_EQ(Decision(), "wait");
  beats_[1].in_contact_for = Millis(1500);
  EXPECT_EQ(Decision(), "elect 1");
}

TEST_F(GroupRulesTest, DecideElection_SuccessorHasMissedAHeartbeat_IsNotElectedYet) {
  beats_[1].disconnected_for = Millis(300);
  beats_[2].idle_for = Millis(300);
  EXPECT_EQ(Decision(), "wait");
  beats_[2].idle_for = Millis(160);
  EXPECT_EQ(Decision(), "elect 2");
}

TEST_F(GroupRulesTest, DecideElection_AllRunningReplicasLostPower_WaitsForOthers) {
  for (auto& [id, beat] : beats_) beat.state.possibly_behind = beat.state.lost_power = true;
  record_.master = kNoBroker;
  beats_[3].log_end = 101;
  EXPECT_EQ(Decision(), "elect 3") << "all replicas are running";
  beats_[1].state.ineligible_reason = proto::kIneligibleShuttingDown;
  EXPECT_EQ(Decision(), "wait");
  Expire(1);
  EXPECT_NE(DecideElection(group()).reason.find("1 (10.0.1.1:10911)"), std::string::npos);
  EXPECT_FALSE(CheckDesignatedMaster(group(), 3).ok());
  unclean_ = true;
  EXPECT_EQ(Decision(), "elect 3");
  EXPECT_EQ(Elect(group(), 3)->unclean_epoch, 6) << "the others must truncate their logs";
  unclean_ = false;
  beats_[2].state.lost_power = false;
  EXPECT_EQ(Decision(), "elect 3") << "its log is not behind that of an intact replica";
}

TEST_F(GroupRulesTest, ReplicaDeletedSegments_IsElectedLastWhileAnotherRetainsThem) {
  beats_[2].state.retained_from = beats_[2].state.log_begin = 50;
  beats_[3].state.retained_from = 0;
  Expire(1);
  EXPECT_EQ(Decision(), "elect 3");
  beats_[3].state.retained_from = 50;
  EXPECT_EQ(Decision(), "elect 2") << "broker 3 has the segments, but they have expired";
}

TEST_F(GroupRulesTest, ReplicaThatLacksOldMessages_IsShown_AndElectedLast) {
  beats_[2].state.log_begin = beats_[2].state.lacks_below = 50;
  beats_[2].log_end = 101;
  EXPECT_NE(ReplicasOf(group()).in_sync_replicas[1].reason.value_or("").find("below log offset 50"),
            std::string::npos);
  EXPECT_FALSE(CheckDesignatedMaster(group(), 2).ok());
  beats_[1].state.log_begin = beats_[1].state.lacks_below = 50;
  EXPECT_TRUE(ReplicasOf(group()).in_sync_replicas[0].reason) << "the master lacks them, too";
  beats_[3].state.log_begin = 50;
  EXPECT_TRUE(CheckDesignatedMaster(group(), 2).ok()) << "no replica has them";
  beats_[3].state.log_begin = 0;
  Expire(1);
  EXPECT_EQ(Decision(), "elect 3");
  Expire(3);
  EXPECT_EQ(Decision(), "elect 2");
}

TEST_F(GroupRulesTest, OnlyHealthyReplicaLacksOldMessages_ACompleteOneLeads) {
  beats_[2].state.log_begin = beats_[2].state.lacks_below = 50;
  beats_[1].state.ineligible_reason = beats_[3].state.ineligible_reason = "full";
  EXPECT_EQ(Decision(), "stay");
  Expire(3);
  EXPECT_EQ(DecideElection(group()).step, Election::Step::kNone);
  beats_[1].state.resigned_epoch = 5;
  EXPECT_EQ(Decision(), "elect 1");
  beats_[1].state.resigned_epoch = 0;
  beats_[1].state.ineligible_reason = proto::kIneligibleShuttingDown;
  EXPECT_EQ(Decision(), "hand over 2");
}

TEST_F(GroupRulesTest, DecideElection_LastInSyncReplicaAddressHasNewId_ReportsIt) {
  for (const BrokerId id : {1, 2, 3}) Expire(id);
  record_.replicas[4].address = BrokerAt(2);
  EXPECT_NE(DecideElection(group()).reason.find("is now broker 4"), std::string::npos);
}

TEST_F(GroupRulesTest, DecideElection_NoInSyncReplicaLives_ElectsAnotherOnlyIfAllowed) {
  for (const BrokerId id : {1, 2, 3}) Expire(id);
  EXPECT_EQ(Decision(), "wait");
  EXPECT_NE(DecideElection(group()).reason.find("3 (10.0.1.3:10911)"), std::string::npos);
  unclean_ = true;
  EXPECT_EQ(Decision(), "elect 4");
  beats_[4].in_contact_for = Millis(100);
  EXPECT_EQ(Decision(), "wait");
}

// Otherwise a single connection reset would lose acknowledged messages.
TEST_F(GroupRulesTest, DecideElection_UncleanAndLoneMasterDisconnects_LetsItReconnect) {
  record_.in_sync = {1};
  unclean_ = true;
  beats_[1].disconnected_for = Millis(10);
  EXPECT_EQ(Decision(), "wait");
}

TEST_F(GroupRulesTest, DecideElection_NewGroup_ElectsUnlessABrokerKnowsEarlierEpochs) {
  ForgetAllEpochs();
  EXPECT_EQ(Decision(), "wait");
  EXPECT_TRUE(CheckDesignatedMaster(group(), 4).ok());
  beats_.clear();
  EXPECT_EQ(Decision(), "wait");
  beats_[3] = {.timeout = Millis(1500)};
  EXPECT_EQ(Decision(), "wait") << "brokers with later epochs may still register";
  beats_[3].in_contact_for = Millis(1000);
  EXPECT_EQ(Decision(), "elect 3");
  EXPECT_EQ(Elect(group(), 3)->epoch, 1);
  beats_[3].state.resigned_epoch = 1;
  EXPECT_EQ(Decision(), "wait");
}

TEST_F(GroupRulesTest, ManualElection_AllowsOnlyLiveBrokerWithoutDataLoss) {
  EXPECT_TRUE(CheckDesignatedMaster(group(), 2).ok());
  Expire(3);
  for (const BrokerId id : {-1, 0, 3, 4, 9}) {
    EXPECT_EQ(CheckDesignatedMaster(group(), id).wire_code(), ResponseCode::kControllerElectMasterFailed)
        << id;
  }
  EXPECT_TRUE(CheckDesignatedMaster({record_, beats_, true}, 4).ok());
  beats_[4].epoch = 6;
  EXPECT_TRUE(CheckDesignatedMaster(group(), 4).ok());
  beats_[2].epoch = 7;
  EXPECT_FALSE(CheckDesignatedMaster(group(), 4).ok()) << "another broker has more of the log";
}

TEST_F(GroupRulesTest, Elect_KeepsInSyncOnlyReplicasThatCanFollowImmediately) {
  GroupRecord expected = record_;
  expected.epoch = 6;
  expected.in_sync_epoch = 8;
  expected.master = 2;
  expected.in_sync = {2, 3};
  expected.needs_two_copies = true;
  EXPECT_TRUE(*Elect(group(), 2) == expected) << "the old master may not have resigned";
  beats_[1].state.resigned_epoch = 5;
  EXPECT_EQ(Elect(group(), 2)->in_sync, (Ids{1, 2, 3}));
  EXPECT_EQ(Elect(group(), 4)->in_sync, Ids{4}) << "the others must truncate their logs";
  beats_[3].state.resigned_epoch.reset();
  EXPECT_EQ(Elect(group(), 2)->in_sync, (Ids{1, 2})) << "broker 3 is Apache's";
  EXPECT_EQ(Elect(group(), 3)->in_sync, Ids{3});
  beats_[1].state.possibly_behind = true;
  EXPECT_EQ(Elect(group(), 2)->in_sync, (Ids{1, 2, 3})) << "below minInSyncReplicas all stay eligible";
  beats_[2].state.min_in_sync_replicas = 1;
  EXPECT_EQ(Elect(group(), 2)->in_sync, Ids{2});
}

TEST_F(GroupRulesTest, Elect_ControllersLostTheirDisks_ExceedsEveryEpochKnownToBrokers) {
  ForgetAllEpochs();
  beats_[3].epoch = 7;
  EXPECT_EQ(Elect(group(), 2)->epoch, 8);
  beats_[2].state.resigned_epoch = 8;
  EXPECT_EQ(Elect(group(), 2)->epoch, 9);
  beats_[4].state.resigned_epoch = 10;
  EXPECT_EQ(Elect(group(), 2)->epoch, 11) << "broker 4 knows an epoch that is not in its log yet";
}

TEST_F(GroupRulesTest, Elect_EpochsExhausted_IsRejected) {
  beats_[2].epoch = INT32_MAX;
  EXPECT_EQ(Elect(group(), 2).status().wire_code(), ResponseCode::kControllerElectMasterFailed);
}

TEST_F(GroupRulesTest, AssignId_FreeOrRepeated_Succeeds) {
  const auto first = AssignId(nullptr, {"c", "b", 1, "h:1;7"});
  ASSERT_TRUE(first.ok()) << first.status().ToString();
  EXPECT_TRUE(*first == (GroupRecord{"c", 0, {}, 0, kNoBroker, "b", 2, {{1, {"h:1", "h:1;7"}}}}));
  EXPECT_TRUE(*AssignId(&*first, {"c", "b", 1, "h:1;7"}) == *first);
  EXPECT_FALSE(AssignId(&record_, {"c", "b", 5, BrokerAt(4) + ";2"})->replicas.contains(4));
  EXPECT_TRUE(AssignId(&record_, {"c", "b", 5, BrokerAt(3) + ";2"})->replicas.contains(3)) << "it is in sync";
}

TEST_F(GroupRulesTest, AssignId_TakenOrInvalid_IsRejected) {
  for (const BrokerId id : std::vector<BrokerId>{1, 0, -1, INT32_MAX, INT64_MAX}) {
    EXPECT_EQ(AssignId(&record_, {"c", "b", id, "h:1;7"}).status().wire_code(),
              ResponseCode::kControllerBrokerIdInvalid);
  }
  for (const auto& request :
       std::vector<proto::ApplyBrokerIdRequestHeader>{{"other", "b", 5, "h:1;7"},
                                                      {"c", "", 5, "h:1;7"},
                                                      {"c", "b\n", 5, "h:1;7"},
                                                      {"c", "b", 5, ""},
                                                      {"c", "b", 5, "h\xff:1;7"},
                                                      {"c", "b", 5, std::string(400, 'h') + ":1;7"}}) {
    EXPECT_EQ(AssignId(&record_, request).status().wire_code(), ResponseCode::kControllerInvalidRequest);
  }
  const auto next = [this] {
    return AssignId(&record_, {"c", "b", record_.next_id, BrokerAt(record_.next_id)});
  };
  while (record_.next_id < 100 && next().ok()) record_ = *next();
  EXPECT_EQ(record_.replicas.size(), limits::kReplicasPerGroupMax);
}

TEST_F(GroupRulesTest, Register_ByCurrentMaster_EndsItsEpoch) {
  EXPECT_TRUE(*Register(group(), {"c", "b", 2, BrokerAt(2)}) == record_);
  record_ = *Register(group(), {"c", "b", 1, BrokerAt(1)});
  EXPECT_EQ(record_.master, kNoBroker);
  EXPECT_EQ(record_.epoch, 6);
  EXPECT_EQ(record_.in_sync, (Ids{1, 2, 3}));
  EXPECT_FALSE(MasterOf(record_).master_broker_id.has_value());
}

TEST_F(GroupRulesTest, Register_IdAtNewAddress_RequiresPreviousBrokerToBeDead) {
  const auto code = [this](const proto::RegisterBrokerToControllerRequestHeader& request) {
    return Register(group(), request).status().wire_code();
  };
  EXPECT_EQ(code({"c", "b", 2, "h:1"}), ResponseCode::kControllerBrokerIdInvalid);
  EXPECT_EQ(code({"c", "b", 9, "h:1"}), ResponseCode::kControllerBrokerNeedToBeRegistered);
  Expire(2);
  EXPECT_EQ(code({"d", "b", 2, "h:1"}), ResponseCode::kControllerInvalidRequest);
  EXPECT_EQ(code({"c", "b", 2, "h"}), ResponseCode::kControllerInvalidRequest);
  EXPECT_EQ(Register(group(), {"c", "b", 2, "h:1"})->replicas.at(2).address, "h:1");
}

TEST_F(GroupRulesTest, AlterInSync_NewIdAtSameAddress_ReplacesOldId) {
  record_.replicas[4].address = BrokerAt(3);
  Expire(3);
  EXPECT_EQ(AlterInSync(group(), {"b", 1, 5}, {{1, 3}, 7})->replicas.size(), 4U);
  EXPECT_FALSE(AlterInSync(group(), {"b", 1, 5}, {{1, 4}, 7})->replicas.contains(3));
}

TEST_F(GroupRulesTest, AlterInSync_RequiresCurrentMasterAndCurrentEpochs) {
  EXPECT_EQ(AlterCode(2, 5, {{2}, 7}), ResponseCode::kControllerInvalidMaster);
  EXPECT_EQ(AlterCode(1, 4, {{1}, 7}), ResponseCode::kControllerFencedMasterEpoch);
  EXPECT_EQ(AlterCode(1, 5, {{1}, 6}), ResponseCode::kControllerFencedSyncStateSetEpoch);
  EXPECT_EQ(AlterCode(1, 5, {{2}, 7}), ResponseCode::kControllerInvalidReplicas);
  EXPECT_EQ(AlterCode(1, 5, {{1, 9}, 7}), ResponseCode::kControllerInvalidReplicas);
  EXPECT_EQ(AlterInSync(group(), {"b", 1, 5}, {{1, 4}, 7})->in_sync, (Ids{1, 4}));
  EXPECT_EQ(AlterInSync(group(), {"b", 1, 5}, {{1}, 9})->in_sync_epoch, 10) << "controllers from a backup";
  Expire(3);
  Expire(4);
  EXPECT_EQ(AlterCode(1, 5, {{1, 4}, 7}), ResponseCode::kControllerBrokerNotAlive);
  EXPECT_EQ(AlterInSync(group(), {"b", 1, 5}, {{1, 2, 3}, 7})->in_sync_epoch, 8);
  record_.master = kNoBroker;
  EXPECT_EQ(AlterCode(kNoBroker, 5, {{kNoBroker}, 7}), ResponseCode::kControllerInvalidMaster);
}

TEST_F(GroupRulesTest, Clean_RemovesOnlyDeadBrokersUnlessForced) {
  Expire(3);
  for (const char* ids : {"", "2", "3;2", "3;9", "3;x", "3,4"}) {
    EXPECT_EQ(RemoveBrokers(group(), {"c", "b", ids}).status().wire_code(),
              ResponseCode::kControllerInvalidCleanBrokerMetadata);
  }
  EXPECT_TRUE(RemoveBrokers(group(), {"c", "b", "", true})->replicas.empty());
  record_ = *RemoveBrokers(group(), {"c", "b", " 3 ;"});
  EXPECT_EQ(record_.in_sync, (Ids{1, 2}));
  EXPECT_EQ(record_.epoch, 5);
  EXPECT_TRUE(RemoveBrokers(group(), {"c", "b", "2", true})->needs_two_copies) << "broker 4 can catch up";
  EXPECT_FALSE(RemoveBrokers(group(), {"c", "b", "2;4", true})->needs_two_copies);
  record_ = *RemoveBrokers(group(), {"c", "b", "1", true});
  EXPECT_EQ(record_.master, kNoBroker);
  EXPECT_EQ(record_.epoch, 6);
  EXPECT_EQ(record_.next_id, 5) << "no id is offered twice";
}

class ControllerPartsTest : public testing::Test {
 protected:
  ControllerPartsTest() {
    records_.Apply(GroupRecords::Command({FourBrokers()}));
    EXPECT_TRUE(CreateDirectoriesDurably(env_.files(), "/c").ok());
  }
  void Tick(int ticks) {
    for (int i = 0; i < ticks; ++i) heartbeats_.Advance(now_ += RaftEngine::kTickEvery);
  }
  void Beat(uint64_t connection, int64_t log_end = 0) {
    heartbeats_.Record({"c", BrokerAt(1), "b", 1, 5, log_end, 0, 1500}, {}, connection);
  }
  GroupHeartbeats All() const { return heartbeats_.Of(*records_.Find("b")); }
  BrokerHeartbeat First() const { return All().at(1); }

  sim::Scheduler scheduler_{1};
  sim::SimNetwork network_{scheduler_, {}};
  sim::SimHost host_{"n0", "10.0.0.1", 1, {}};
  sim::SimLog log_;
  sim::SimEnv env_{scheduler_, network_, host_, log_};
  GroupRecords records_{env_.log()};
  Heartbeats heartbeats_{records_};
  MonoTime now_;
};

TEST_F(ControllerPartsTest, Heartbeats_Timeout_MarksDeadAndResetsContactTime) {
  Beat(1);
  Tick(10);
  Beat(1);
  Tick(29);
  EXPECT_TRUE(First().alive());
  EXPECT_EQ(First().in_contact_for, Millis(1950));
  Tick(1);
  EXPECT_FALSE(First().alive());
  Beat(1);
  EXPECT_TRUE(First().alive());
  EXPECT_EQ(First().in_contact_for, Millis(0));
}

TEST_F(ControllerPartsTest, Heartbeats_ControllerStalls_DoesNotCountAsIdleTime) {
  Beat(1);
  heartbeats_.Advance(now_ += Millis(60'000));
  EXPECT_EQ(First().idle_for, 2 * RaftEngine::kTickEvery);
}

TEST_F(ControllerPartsTest, Heartbeats_OlderConnection_IsIgnored) {
  Beat(2, 200);
  Beat(1, 100);
  heartbeats_.Closed(1);
  EXPECT_TRUE(First().alive());
  EXPECT_EQ(First().log_end, 200);
  heartbeats_.Closed(2);
  Tick(2);
  EXPECT_FALSE(First().alive());
  EXPECT_EQ(First().disconnected_for, Millis(100));
  Beat(3);
  EXPECT_TRUE(First().alive());
}

TEST_F(ControllerPartsTest, Heartbeats_OfUnknownOrFormerBrokers_AreNotKept) {
  heartbeats_.Record({"c", BrokerAt(1), "other", 1}, {}, 1);
  heartbeats_.Record({"c", BrokerAt(1), "b", 9}, {}, 1);
  heartbeats_.Record({"c", BrokerAt(2), "b", 1}, {}, 1);
  heartbeats_.Record({"c", BrokerAt(1), "b"}, {}, 1);
  EXPECT_TRUE(All().empty());
  Beat(1);
  heartbeats_.Forget("b", 1);
  EXPECT_TRUE(All().empty());
  Beat(1);
  GroupRecord moved = FourBrokers();
  moved.replicas[1].address = "h:1";
  records_.Apply(GroupRecords::Command({moved}));
  EXPECT_TRUE(All().empty());
  heartbeats_.ForgetUnregistered();
  EXPECT_TRUE(heartbeats_.Of(FourBrokers()).empty());
}

TEST_F(ControllerPartsTest, Heartbeats_ExtremeValues_AreClamped) {
  heartbeats_.Record({"c", BrokerAt(1), "b", 1, -1, -1, 0, INT64_MAX},
                     {.ineligible_reason = std::string(9999, '\n')}, 1);
  EXPECT_EQ(First().timeout, std::chrono::hours(1));
  EXPECT_EQ(First().epoch + First().log_end, 0);
  EXPECT_LT(First().state.ineligible_reason.size(), 2000u);
  EXPECT_EQ(First().state.ineligible_reason.find('\n'), std::string::npos);
}

TEST_F(ControllerPartsTest, Records_InvalidCommand_IsSkippedEntirely) {
  const std::string before = records_.Snapshot();
  GroupRecord invalid = FourBrokers();
  invalid.master = 4;
  records_.Apply(GroupRecords::Command({{.name = "b"}, invalid}));
  records_.Apply("[{");
  EXPECT_EQ(records_.Snapshot(), before);
  records_.Apply(GroupRecords::Command({{.name = "b"}}));
  EXPECT_TRUE(records_.all().empty());
  records_.Restore(before);
  EXPECT_TRUE(*records_.Find("b") == FourBrokers());
}

RaftState SampleState() {
  using Role = RaftMember::Role;
  const RaftSnapshot snapshot{8, 2, {{1, "n0", Role::kVoter}, {3, "n1", Role::kStandby}}, 5, "[]"};
  return {"g/n0", 1,        3, 4,
          3,      snapshot, 9, {{3, RaftEntry::Kind::kBarrier, "x"}, {4, RaftEntry::Kind::kCommand, "[]"}}};
}

// One message of each kind.
std::vector<RaftMessage> SampleMessages() {
  std::vector<RaftMessage> messages;
  for (int kind = 1; kind <= 5; ++kind) {
    messages.push_back(
        {static_cast<RaftMessage::Kind>(kind), 7, 1, "n0", 3, 4, 8, 2, 6, 5, true, false, {}, {}});
  }
  messages.front().entries = SampleState().entries;
  messages.back().snapshot = *SampleState().snapshot;
  return messages;
}

TEST(RaftTypesTest, Message_RoundTrips_AndTruncatedOrPaddedIsRejected) {
  for (const RaftMessage& message : SampleMessages()) {
    const std::string bytes = EncodeRaftMessage(message);
    const auto decoded = DecodeRaftMessage(bytes);
    EXPECT_TRUE(decoded.ok() && *decoded == message);
    EXPECT_FALSE(DecodeRaftMessage(bytes + '\0').ok());
    for (size_t size = 0; size < bytes.size(); ++size) {
      EXPECT_EQ(DecodeRaftMessage(bytes.substr(0, size)).status().code(), StatusCode::kCorrupt) << size;
    }
  }
}

TEST(RaftTypesTest, Message_AnyBitFlipped_IsRejectedOrStillValid) {
  for (const RaftMessage& message : SampleMessages()) {
    const std::string intact = EncodeRaftMessage(message);
    for (size_t bit = 0; bit < 8 * intact.size(); ++bit) {
      std::string bytes = intact;
      bytes[bit / 8] ^= static_cast<char>(1 << bit % 8);
      const auto read = DecodeRaftMessage(bytes);
      if (!read.ok()) continue;
      EXPECT_EQ(EncodeRaftMessage(*read), bytes) << bit;
      EXPECT_TRUE(read->from != 0 && read->to != 0 && read->from != read->to) << bit;
      uint64_t term = std::max(read->log_term, read->snapshot.term);
      for (const RaftEntry& entry : read->entries) EXPECT_LE(std::exchange(term, entry.term), entry.term);
      EXPECT_TRUE(term <= read->term && read->term < INT64_MAX) << bit;
      const auto& members = read->snapshot.members;
      EXPECT_TRUE(members.empty() || (members[0].id != members[1].id && members[0].name != members[1].name));
    }
  }
}

TEST_F(ControllerPartsTest, RaftState_RoundTrips_AndAnyCorruptionIsRejected) {
  FileSystem& files = env_.files();
  EXPECT_FALSE(LoadRaftState(files, "/c")->has_value());
  for (const RaftState& state : {SampleState(), RaftState{}, SampleState()}) {
    ASSERT_TRUE(SaveRaftState(files, "/c", state).ok());
    EXPECT_TRUE(*LoadRaftState(files, "/c") == state);
  }
  const std::string intact = *ReadWholeFile(files, "/c/raft_state", 4096);
  for (size_t bit = 0; bit < 8 * intact.size(); ++bit) {
    host_.disk.FlipBit("/c/raft_state", bit / 8, static_cast<int>(bit % 8));
    EXPECT_EQ(LoadRaftState(files, "/c").status().code(), StatusCode::kCorrupt) << bit;
    host_.disk.FlipBit("/c/raft_state", bit / 8, static_cast<int>(bit % 8));
  }
  for (size_t size = intact.size(); size-- > 0;) {
    ASSERT_TRUE((*files.Open("/c/raft_state", OpenMode::kCreate))->Truncate(size).ok());
    EXPECT_EQ(LoadRaftState(files, "/c").status().code(), StatusCode::kCorrupt) << size;
  }
}

TEST_F(ControllerPartsTest, RaftState_PowerLossAtAnyStep_IsTheOldOrTheNewOne) {
  RaftState old = SampleState();
  old.vote = 0;
  ASSERT_TRUE(SaveRaftState(env_.files(), "/c", old).ok());
  std::optional<RaftState> found;
  host_.disk.SetObserver([&](const sim::SimDisk::Operation&) {
    for (uint64_t seed = 0; seed < 8; ++seed) {
      sim::SimDisk crashed(seed);
      crashed.CloneFrom(host_.disk);
      crashed.Crash();
      const auto view = crashed.NewView([](int64_t) {});
      const auto state = LoadRaftState(sim::SimDisk::FilesOf(*view), "/c");
      ASSERT_TRUE(state.ok()) << state.status().ToString();
      found = *state;
      EXPECT_TRUE(found == old || found == SampleState());
    }
  });
  ASSERT_TRUE(SaveRaftState(env_.files(), "/c", SampleState()).ok());
  host_.disk.SetObserver({});
  EXPECT_TRUE(found == SampleState());
}

}  // namespace
}  // namespace orbitmq::controller
