// SPDX-License-Identifier: Apache-2.0
// A consumer that has read lost messages must not skip the new messages at their offsets.
#include "broker/failover/carried_fences.h"
#include "broker/failover/controller_link.h"
#include "broker/metadata/offset_fences.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "test/broker/failover/role_change_fixture.h"

namespace orbitmq::broker {
namespace {

class OffsetFenceTest : public RoleChangeTest {
 protected:
  // Under SYNC_FLUSH, a power loss takes nothing that consumers have seen.
  static BrokerOptions Options() {
    BrokerOptions options = BrokerFixture::Options();
    options.flush_disk_type = store::FlushMode::kAsync;
    return options;
  }
  void Start(BrokerOptions options = Options()) { BrokerFixture::Start(std::move(options)); }
  Status TryStart(BrokerOptions options = Options()) { return BrokerFixture::TryStart(std::move(options)); }

  // The queue has 10 messages at the crash, and G has committed 3. It has 20 when the consumers return.
  void CrashAndGrow(sim::SimEnv::Loss loss = sim::SimEnv::Loss::kPower,
                    const std::function<void()>& while_down = {}) {
    Start();
    SendTo(0, 10);
    Pull();
    ASSERT_EQ(CommitOffset("T", 3).code, 0);
    Run(seconds(11));
    Crash(loss);
    StartProcess();
    if (while_down) while_down();
    ASSERT_TRUE(TryStart().ok());
    Run(seconds(1));  // Until it leads.
    broker_host_.disk.DenyCreate({});
    SendTo(0, 10);
    Run(seconds(1));
  }
  // The offset from which a consumer at `offset` gets its next message.
  int64_t ResumesAt(int64_t offset, const std::string& group = "G") {
    proto::Command pull = PullRequest({.group = group, .offset = offset, .wait = Millis(100), .max = 1});
    pull.language = proto::Language::kJava;
    last_ = CallLeader(std::move(pull));
    return last_.code == 0 ? offset
                           : proto::DecodeHeader<proto::PullMessageResponseHeader>(last_)->next_begin_offset;
  }
  void CommitAsConsumer(int64_t offset, const std::string& group = "G") {
    proto::Command request = CommitRequest(offset);
    request.ext.Set("consumerGroup", group);
    caller_->Oneway(std::move(request), leader_);
    Run(Millis(100));
  }
  void BecomeAnotherClient() {
    caller_ = NewCaller(StrCat("client", hosts_.size()), StrCat("10.0.9.", hosts_.size()));
  }
  void StartBothInSync() {
    ASSERT_NO_FATAL_FAILURE(StartBothWithOffset3Of10());
    ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 10 && OffsetAtSlave() == 3; }));
  }
  void GrowAtSlave() {
    leader_ = kSlave;
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(Eventually([&] { return SendAt(kSlave) == 0; }));
    Run(seconds(1));
  }

  proto::Command last_;
};

TEST_F(OffsetFenceTest, PowerLoss_ConsumerGoesBack_AndMayThenSeek) {
  CrashAndGrow();
  EXPECT_EQ(ResumesAt(15), 3);
  EXPECT_EQ(last_.code, ResponseCode::kPullOffsetMoved);
  EXPECT_EQ(*last_.ext.Find("maxOffset"), "10");
  EXPECT_EQ(ResumesAt(15), 3) << "the first response may have been lost";
  EXPECT_EQ(ResumesAt(3), 3);
  EXPECT_EQ(ResumesAt(15), 15);
}

TEST_F(OffsetFenceTest, PowerLoss_CommitStopsAtTheFence) {
  CrashAndGrow();
  Heartbeat(*caller_, "client", "unsaved", "T");
  for (const char* group : {"G", "unsaved"}) {
    CommitAsConsumer(15, group);
    EXPECT_EQ(CommittedOffset("T", 0, group), 10);
    EXPECT_EQ(ResumesAt(15, group), 10);
    EXPECT_EQ(ResumesAt(10, group), 10);
    CommitAsConsumer(15, group);
    EXPECT_EQ(CommittedOffset("T", 0, group), 15);
  }
}

TEST_F(OffsetFenceTest, AnotherMember_IsFencedUntilTheGroupsPeriodEnds) {
  CrashAndGrow();
  EXPECT_EQ(ResumesAt(3), 3);
  BecomeAnotherClient();
  Heartbeat(*caller_, "stale", "G", "T");
  EXPECT_EQ(CommitOffset("T", 15).code, ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(ResumesAt(15), 10);
  Run(OffsetFences::kReturnPeriod + seconds(1));
  EXPECT_EQ(ResumesAt(15), 15);
  Run(seconds(11));
  EXPECT_EQ(
      ReadWholeFile(broker_env_->files(), "/data/config/consumerOffset.json", 10'000)->find("fenceTable"),
      std::string::npos);
}

TEST_F(OffsetFenceTest, Slave_EnforcesItsMastersFence) {
  StartBothInSync();
  Run(seconds(11));
  Crash(sim::SimEnv::Loss::kPower);
  Start(Master());
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Eventually([&] { return SendAt(kMaster) == 0; }));
  Run(seconds(20));
  const proto::Command for_apache = caller_->CallWithoutHeader(RequestCode::kGetAllConsumerOffset);
  EXPECT_FALSE(BodyOf<proto::ConsumerOffsetSerializeWrapper>(for_apache).fence_table);
  EXPECT_FALSE(BodyOf<proto::ConsumerOffsetSerializeWrapper>(for_apache).queue_fence_table);
  Stop();
  Run(seconds(3));
  leader_ = kSlave;
  CommitAsConsumer(15);
  EXPECT_EQ(OffsetAtSlave(), 10);
  EXPECT_EQ(ResumesAt(15, "broadcast"), 10);
  EXPECT_EQ(ResumesAt(15), 10);
}

TEST_F(OffsetFenceTest, Slave_SendsASlowConsumerToTheMasterToPassItsFence) {
  Start();
  SendTo(0, 20);
  Pull();
  Pull({.group = "Other"});
  ASSERT_EQ(CommitOffset("T", 3).code, 0);
  Run(seconds(11));
  Crash(sim::SimEnv::Loss::kPower);
  Start(Master());
  BrokerOptions options = Slave();
  options.slave_read_enable = true;
  options.access_message_in_memory_max_ratio = 0;
  StartSlave(options);
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0) == 20 && OffsetAtSlave() == 3; }));
  leader_ = kSlave;
  const auto suggested_to = [this](const std::string& group) {
    EXPECT_EQ(ResumesAt(3, group), 3);
    return proto::DecodeHeader<proto::PullMessageResponseHeader>(last_)->suggest_which_broker_id;
  };
  EXPECT_EQ(suggested_to("G"), kMasterId);
  EXPECT_NE(suggested_to("Other"), kMasterId);
}

TEST_F(OffsetFenceTest, Broadcasting_IgnoresAnOldCommittedOffset) {
  CrashAndGrow();
  proto::HeartbeatData heartbeat;
  heartbeat.client_id = "member";
  proto::ConsumerData& consumer = heartbeat.consumer_data_set.emplace_back();
  consumer.group_name = "G";
  consumer.message_model = proto::MessageModel::kBroadcasting;
  ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kHeartBeat, proto::EncodeBody(heartbeat)).code, 0);
  EXPECT_EQ(ResumesAt(15), 10);
}

TEST_F(OffsetFenceTest, KillOrCleanRestart_SetsNoFence) {
  CrashAndGrow(sim::SimEnv::Loss::kProcess);
  EXPECT_EQ(ResumesAt(15), 15);
  Stop();
  Start();
  EXPECT_FALSE(Logged("fencing"));
}

TEST_F(OffsetFenceTest, Fence_OutlastsAnotherPowerLossAndTheReturnPeriod) {
  CrashAndGrow();
  Crash(sim::SimEnv::Loss::kPower);
  Start();
  EXPECT_EQ(ResumesAt(15, "broadcast"), 10);
  Run(OffsetFences::kReturnPeriod + seconds(1));
  EXPECT_EQ(ResumesAt(15), 3);
}

TEST_F(OffsetFenceTest, RestoredStoreOnAnUnwritableDisk_StartsWithFences) {
  CrashAndGrow(sim::SimEnv::Loss::kProcess, [this] {
    ASSERT_TRUE(broker_env_->files().Remove("/data/orbitmq/boot").ok());
    broker_host_.disk.DenyCreate("/data/config/");
  });
  EXPECT_EQ(ResumesAt(15), 3);
}

TEST_F(OffsetFenceTest, KilledBeforeTheFencesAreSaved_SetsTheSameOnes) {
  CrashAndGrow(sim::SimEnv::Loss::kPower, [this] { broker_host_.disk.DenyCreate("/data/config/"); });
  Crash();
  Start();
  EXPECT_EQ(ResumesAt(15), 3);
  EXPECT_EQ(ResumesAt(15, "broadcast"), 10);
}

TEST_F(OffsetFenceTest, StartedAsASlaveInBetween_SetsFences) {
  CrashAndGrow(sim::SimEnv::Loss::kPower, [this] {
    BrokerOptions options = Options();
    options.broker_role = BrokerRole::kSlave;
    options.broker_id = 1;
    ASSERT_TRUE(TryStart(options).ok());
    Run(seconds(5));
    Crash();
    StartProcess();
    ASSERT_TRUE(broker_env_->files().Remove("/data/orbitmq/second_copy").ok()) << "it has no other replica";
  });
  EXPECT_EQ(ResumesAt(15), 3);
}

TEST_F(OffsetFenceTest, ReplicaStartedAsASlaveBeforeTheFencesAreSaved_SetsTheSameOnes) {
  CrashAndGrow(sim::SimEnv::Loss::kPower, [this] { broker_host_.disk.DenyCreate("/data/config/"); });
  ASSERT_TRUE(broker_env_->files().Open("/data/orbitmq/replicated", OpenMode::kCreate).ok());
  Crash();
  BrokerOptions options = Options();
  options.broker_role = BrokerRole::kSlave;
  options.broker_id = 1;
  Start(options);
  Run(seconds(5));
  Crash();
  Start();
  Run(seconds(1));
  EXPECT_EQ(ResumesAt(15), 3);
}

TEST_F(OffsetFenceTest, FencesSavedLate_AreNotSetAgain) {
  CrashAndGrow(sim::SimEnv::Loss::kPower, [this] { broker_host_.disk.DenyCreate("/data/config/"); });
  Run(OffsetFences::kReturnPeriod);
  Crash();
  Start();
  SendTo(0, 10);
  Run(seconds(1));
  EXPECT_EQ(ResumesAt(25, "broadcast"), 25);
}

TEST_F(OffsetFenceTest, FirstOffsetFromATool_KeepsTheQueuesFence) {
  CrashAndGrow();
  Pull({.group = "H", .offset = 15});
  proto::Command commit = CommitRequest(2);
  commit.ext.Set("consumerGroup", "H");
  ASSERT_EQ(CallLeader(std::move(commit)).code, 0);
  EXPECT_EQ(ResumesAt(15, "H"), 2);
}

TEST_F(OffsetFenceTest, FirstOffsetFromTheSlave_KeepsTheQueuesFence) {
  StartBothInSync();
  Pull({.group = "H"});
  Run(seconds(11));
  Crash(sim::SimEnv::Loss::kPower);
  Run(seconds(3));
  leader_ = kSlave;
  CommitAsConsumer(2, "H");
  leader_ = kMaster;
  Start(Master());
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Eventually([&] { return SendAt(kMaster) == 0; }));
  Run(seconds(1));
  EXPECT_EQ(ResumesAt(15, "H"), 2);
}

TEST_F(OffsetFenceTest, ConnectionThatPassedAnEarlierFence_IsFencedAgain) {
  StartBothInSync();
  Run(seconds(11));
  Crash(sim::SimEnv::Loss::kPower);
  leader_ = kSlave;
  auto consumer = NewCaller("consumer", "10.0.9.1");
  for (const int64_t end : {10, 20}) {
    Start(Master());
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(Eventually([&] { return SendAt(kMaster) == 0; }));
    Run(seconds(20));
    Crash(sim::SimEnv::Loss::kPower);
    Run(seconds(3));
    caller_.swap(consumer);
    EXPECT_EQ(ResumesAt(end + 5), 3);
    EXPECT_EQ(ResumesAt(3), 3);
    caller_.swap(consumer);
  }
}

TEST_F(OffsetFenceTest, FencesOfQueues_SurviveARestart_InStandardJson) {
  CrashAndGrow();
  Stop();
  Start(Master());
  Run(seconds(1));
  EXPECT_EQ(ResumesAt(15, "broadcast"), 10);
  const auto file = ReadWholeFile(broker_env_->files(), "/data/config/consumerOffset.json", 10'000);
  EXPECT_PRED_FORMAT2(testing::IsSubstring, R"("queueFenceTable":{"T":{"0":10)", *file);
}

TEST_F(OffsetFenceTest, ApplicationThatInsists_IsServed) {
  CrashAndGrow();
  for (const char* group : {"G", "broadcast"}) {
    for (int i = 0; i < OffsetFences::kReportsMax; ++i) EXPECT_LT(ResumesAt(15, group), 15);
    EXPECT_EQ(ResumesAt(15, group), 15);
  }
}

TEST_F(OffsetFenceTest, Tools_AreNotFenced) {
  CrashAndGrow();
  EXPECT_EQ(Pull({.group = "browser", .offset = 15}).code, 0);
  ASSERT_EQ(CommitOffset("T", 15).code, 0);
  EXPECT_EQ(ResumesAt(15), 15);
}

TEST_F(OffsetFenceTest, Broadcasting_EachMemberGoesBackDuringTheReturnPeriod) {
  CrashAndGrow();
  for (int member = 0; member < 2; ++member) {
    EXPECT_EQ(ResumesAt(15, "broadcast"), 10);
    EXPECT_EQ(last_.code, ResponseCode::kPullRetryImmediately);
    EXPECT_EQ(ResumesAt(10, "broadcast"), 10);
    EXPECT_EQ(ResumesAt(15, "broadcast"), 15);
    BecomeAnotherClient();
  }
  Run(OffsetFences::kReturnPeriod);
  EXPECT_EQ(ResumesAt(15, "broadcast"), 15);
}

TEST_F(OffsetFenceTest, ForcedSwitch_SetsFences) {
  StartBothInSync();
  Crash();
  ASSERT_TRUE(PromoteSlave());
  GrowAtSlave();
  EXPECT_EQ(ResumesAt(15), 3);
}

TEST_F(OffsetFenceTest, SlaveRestartedAsMaster_SetsFences) {
  StartBothInSync();
  Crash();
  StopSlave();
  BrokerOptions options = Slave();
  options.broker_role = BrokerRole::kAsyncMaster;
  options.broker_id = kMasterId;
  StartSlave(options);
  GrowAtSlave();
  EXPECT_EQ(ResumesAt(15), 3);
}

TEST_F(OffsetFenceTest, PlannedSwitch_SetsNoFence) {
  StartBothInSync();
  SwitchToSlave();
  GrowAtSlave();
  EXPECT_EQ(ResumesAt(15), 15);
}

// Nothing shows the broker that its store has gone back. The consumers behave like Java's push consumer.
class ProvisionalFenceTest : public OffsetFenceTest {
 protected:
  // The queue has 20 messages, of which the store had `kept` when the broker started.
  void StartWith(int kept) {
    Start();
    if (kept > 0) {
      SendTo(0, kept);
      Crash();
      Start();
    }
    Run(seconds(1));  // Until it leads.
    SendTo(0, 20 - kept);
    Run(seconds(1));
  }
  void RestartAtLevel3() {
    BrokerOptions options = Master();
    options.initial_format_level = CarriedFences::kFormatLevel;
    if (broker_ != nullptr) Crash();
    Start(options);
    Run(seconds(3));  // Until it leads, and has found its level.
  }
  void Join(const std::string& client_id, proto::MessageModel model = proto::MessageModel::kClustering) {
    proto::HeartbeatData heartbeat;
    heartbeat.client_id = client_id;
    proto::ConsumerData& consumer = heartbeat.consumer_data_set.emplace_back();
    consumer.group_name = "G";
    consumer.message_model = model;
    consumer.subscription_data_set.push_back(*BuildSubscription("T", "*", "TAG"));
    ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kHeartBeat, proto::EncodeBody(heartbeat)).code, 0);
  }
  void JoinBroadcast(const std::string& client_id) { Join(client_id, proto::MessageModel::kBroadcasting); }
  // Like ResumesAt. A pull from the end of the queue gets no message.
  int64_t PushedFrom(int64_t offset, std::optional<int64_t> commit = {}, int32_t count = 1) {
    proto::Command pull = PullRequest({.offset = offset,
                                       .wait = Millis(100),
                                       .max = count,
                                       .extra_flags = commit ? pull_flag::kCommitOffset : 0,
                                       .with_subscription = false,
                                       .language = proto::Language::kJava});
    pull.ext.Set("commitOffset", StrCat(commit.value_or(0)));
    last_ = CallLeader(std::move(pull));
    return last_.code == 0 ? offset
                           : proto::DecodeHeader<proto::PullMessageResponseHeader>(last_)->next_begin_offset;
  }
};

TEST_F(ProvisionalFenceTest, EmptyDirectory_ConsumerGoesBack_HoweverLate) {
  StartWith(0);
  Run(2 * OffsetFences::kReturnPeriod);
  EXPECT_EQ(PushedFrom(15, 15), 0) << "before its heartbeat";
  EXPECT_EQ(last_.code, ResponseCode::kPullOffsetMoved);
  Join("stale");
  EXPECT_EQ(PushedFrom(15, 15), 0);
  EXPECT_EQ(PushedFrom(25, 25), 0);
  EXPECT_EQ(CommittedOffset("T"), 0);
  EXPECT_TRUE(Logged("this store never gave out"));
  EXPECT_EQ(PushedFrom(0), 0);
  EXPECT_EQ(PushedFrom(15, 15), 15);
  EXPECT_EQ(CommittedOffset("T"), 15);
}

TEST_F(ProvisionalFenceTest, Snapshot_CommitBeforeThePull_StopsAtTheFence) {
  StartWith(10);
  Join("stale");
  CommitAsConsumer(15);
  EXPECT_EQ(CommittedOffset("T"), 10);
  EXPECT_EQ(PushedFrom(15), 10);
}

TEST_F(ProvisionalFenceTest, EmptyDirectory_RestartsBeforeTheConsumerIsBack_ItStillGoesBack) {
  for (int run = 0; run < 2; ++run) {
    RestartAtLevel3();
    SendTo(0, 10);
  }
  RestartAtLevel3();
  EXPECT_EQ(PushedFrom(15, 15), 0);
  EXPECT_EQ(CommittedOffset("T"), 0);
}

TEST_F(ProvisionalFenceTest, EmptyDirectory_RestartsAfterTheGroupHasRead_RepeatsNothing) {
  RestartAtLevel3();
  SendTo(0, 20);
  Run(seconds(1));
  JoinBroadcast("member");
  EXPECT_EQ(PushedFrom(0, {}, 15), 0);
  Run(Millis(100));
  RestartAtLevel3();
  SendTo(0, 10);
  RestartAtLevel3();
  EXPECT_EQ(PushedFrom(25), 20) << "the file of fences may have come back with a snapshot";
  EXPECT_EQ(PushedFrom(15), 15);
}

TEST_F(ProvisionalFenceTest, EmptyDirectory_RestartsBetweenTwoMembers_TheLateOneStillGoesBack) {
  RestartAtLevel3();
  SendTo(0, 20);
  Run(seconds(1));
  JoinBroadcast("early");
  EXPECT_EQ(PushedFrom(5), 0);
  EXPECT_EQ(PushedFrom(0, {}, 20), 0);
  Run(Millis(100));
  RestartAtLevel3();
  JoinBroadcast("late");
  EXPECT_EQ(PushedFrom(5), 0);
}

TEST_F(ProvisionalFenceTest, Restart_LongAfterTheFencesWereTaken_TakesNewOnes) {
  RestartAtLevel3();
  SendTo(0, 20);
  Run(CarriedFences::kPeriod);
  RestartAtLevel3();
  EXPECT_EQ(PushedFrom(15), 15);
}

TEST_F(ProvisionalFenceTest, ClientHasAskedForTheEnd_ItsOlderOffsetGoesBack) {
  StartWith(10);
  ASSERT_EQ(MaxOffsetAt(kMaster, 0), 20);
  EXPECT_EQ(PushedFrom(15, 15), 10);
}

TEST_F(ProvisionalFenceTest, PushConsumerThatSendsItsSubscription_GoesBack) {
  StartWith(10);
  for (const auto& [flags, version] : {std::pair{pull_flag::kCommitOffset, "0"}, {0, "1700000000000"}}) {
    BecomeAnotherClient();
    proto::Command pull = PullRequest({.offset = 15, .wait = Millis(100), .extra_flags = flags});
    pull.ext.Set("subVersion", version);
    EXPECT_EQ(CallLeader(std::move(pull)).code, ResponseCode::kPullOffsetMoved) << version;
  }
}

TEST_F(ProvisionalFenceTest, ChosenOffset_GoesBackOnlyWithEvidence) {
  StartWith(10);
  EXPECT_EQ(ResumesAt(15, "seeks"), 15);
  EXPECT_EQ(ResumesAt(25, "beyond-the-end"), 10);
  EXPECT_EQ(PushedFrom(15), 10);
  EXPECT_EQ(ResumesAt(15, "stale"), 10);
  EXPECT_EQ(Pull({.group = "browser", .offset = 15}).code, 0);
  Run(OffsetFences::kReturnPeriod + seconds(2));
  EXPECT_EQ(ResumesAt(15, "seeks-later"), 15);
}

TEST_F(ProvisionalFenceTest, LitePullConsumer_GoesBack_ButMaySeek) {
  StartWith(10);
  const PullArguments pull{.offset = 15, .wait = Millis(100), .extra_flags = pull_flag::kLitePull};
  EXPECT_EQ(Pull(pull).code, ResponseCode::kPullOffsetMoved);
  ASSERT_EQ(caller_->Call(RequestCode::kGetMinOffset, proto::GetMinOffsetRequestHeader{.topic = "T"}).code,
            0);
  ASSERT_EQ(MaxOffsetAt(kMaster, 0), 20);
  EXPECT_EQ(Pull(pull).code, 0);
}

TEST_F(ProvisionalFenceTest, NewConsumer_StartsAtTheEnd_WhichHelpsNoOtherConnection) {
  StartWith(0);
  ASSERT_EQ(MaxOffsetAt(kMaster, 0), 20);
  auto asker = std::exchange(caller_, NewCaller("stale", "10.0.8.1"));
  JoinBroadcast("stale");
  EXPECT_EQ(PushedFrom(20), 0);
  caller_.swap(asker);
  JoinBroadcast("new");
  EXPECT_EQ(PushedFrom(20), 20);
}

TEST_F(ProvisionalFenceTest, Broadcasting_LateMemberGoesBack_ReconnectedOneDoesNot) {
  StartWith(0);
  JoinBroadcast("early");
  EXPECT_EQ(PushedFrom(5), 0);
  EXPECT_EQ(PushedFrom(0, {}, 18), 0);
  BecomeAnotherClient();
  EXPECT_EQ(PushedFrom(18), 18);
  JoinBroadcast("early");
  EXPECT_EQ(PushedFrom(19), 19);
  BecomeAnotherClient();
  JoinBroadcast("late");
  EXPECT_EQ(PushedFrom(5), 0);
}

TEST_F(ProvisionalFenceTest, Broadcasting_NewMemberStartsAtTheEnd_LateOneStillGoesBack) {
  StartWith(0);
  JoinBroadcast("new");
  EXPECT_EQ(PushedFrom(MaxOffsetAt(kMaster, 0)), 20);
  BecomeAnotherClient();
  EXPECT_EQ(PushedFrom(5), 0) << "before its heartbeat";
}

TEST_F(ProvisionalFenceTest, NewProcessWithAnOffsetOfItsGroup_IsServed) {
  StartWith(0);
  JoinBroadcast("first");
  EXPECT_EQ(PushedFrom(0, {}, 18), 0);
  BecomeAnotherClient();
  JoinBroadcast("second");
  EXPECT_EQ(PushedFrom(12), 12);
}

TEST_F(ProvisionalFenceTest, OrdinaryRestart_RepeatsNothing) {
  StartWith(10);
  Join("member");
  EXPECT_EQ(PushedFrom(10, 3, 10), 10);
  Crash();
  Start();
  Run(seconds(1));
  SendTo(0, 10);
  Run(seconds(1));
  EXPECT_EQ(PushedFrom(20, 20), 20);
  EXPECT_EQ(CommittedOffset("T"), 20);
  EXPECT_FALSE(Logged("this store never gave out"));
}

TEST_F(ProvisionalFenceTest, ConsumerThatInsists_IsServed) {
  StartWith(0);
  for (int i = 0; i < OffsetFences::kReportsMax; ++i) EXPECT_EQ(PushedFrom(15), 0);
  EXPECT_EQ(PushedFrom(15), 15);
}

TEST_F(ProvisionalFenceTest, PlannedSwitch_TakesNone) {
  StartBothInSync();
  SwitchToSlave();
  GrowAtSlave();
  EXPECT_EQ(PushedFrom(15), 15);
}

TEST_F(ProvisionalFenceTest, RestartOfAReplica_AcceptsOffsetsFromItsSlave) {
  StartBothInSync();
  Crash();
  Start(Master());
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(Eventually([&] { return SendAt(kMaster) == 0; }));
  Run(seconds(1));
  EXPECT_EQ(PushedFrom(15), 15);
}

TEST_F(ProvisionalFenceTest, PowerLoss_BroadcastingMemberGoesBackAfterTheReturnPeriod) {
  CrashAndGrow();
  Run(2 * OffsetFences::kReturnPeriod);
  JoinBroadcast("late");
  EXPECT_EQ(PushedFrom(15), 10);
}

TEST(ControllerViewTest, ElectionIsCleanOnlyAfterTheLastSetWasSeen) {
  const auto view = [](int32_t epoch, proto::SyncStateSet in_sync) {
    return ControllerView{.own_id = 2, .master_address = {}, .epoch = epoch, .in_sync = std::move(in_sync)};
  };
  const ControllerView elected = view(4, {{2}, 8});
  EXPECT_FALSE(MayHaveBeenOutOfSync(view(3, {{1, 2}, 7}), elected));
  EXPECT_TRUE(MayHaveBeenOutOfSync(view(3, {{1}, 7}), elected));
  EXPECT_TRUE(MayHaveBeenOutOfSync(view(3, {{1, 2}, 6}), elected)) << "it missed a change";
  EXPECT_TRUE(MayHaveBeenOutOfSync({}, elected)) << "it has just started";
  EXPECT_FALSE(MayHaveBeenOutOfSync({}, view(1, {{2}, 1}))) << "a new group";
  EXPECT_FALSE(MayHaveBeenOutOfSync(elected, view(4, {{1, 2, 3}, 10}))) << "no election";
}

}  // namespace
}  // namespace orbitmq::broker
