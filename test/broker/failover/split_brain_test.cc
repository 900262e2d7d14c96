// SPDX-License-Identifier: Apache-2.0
// Split brain: two masters in one replica group, after a slave was promoted during a partition. Also tests
// which peers count as another master.
#include <limits>

#include "broker/failover/promotion_time.h"
#include "broker/failover/split_brain_detector.h"
#include "remoting/protocol/bodies/cluster/register_broker.h"
#include "remoting/rpc/rpc_server.h"
#include "test/broker/failover/role_change_fixture.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kTwoIntervals = 2 * seconds(10);
constexpr char kSecondNamesrvIp[] = "10.0.1.2";
constexpr char kSteppingDownLog[] = "was promoted more recently; stepping down";
constexpr char kKeepsLeadingLog[] = "has another master, which was promoted earlier";

class SplitBrainTest : public RoleChangeTest {
 protected:
  void Partition(const char* a, const char* other) {
    network_.Block(a, other);
    network_.Block(other, a);
  }
  void Reconnect(const char* a, const char* other) {
    network_.Unblock(a, other);
    network_.Unblock(other, a);
  }
  // Partitions the old master from the NameServer and the slave, and promotes the slave. Both masters then
  // accept messages.
  void SplitAndPromote() {
    ASSERT_NO_FATAL_FAILURE(StartPair());
    Partition(kBrokerIp, kNamesrvIp);
    Partition(kBrokerIp, kSlaveIp);
    ASSERT_NO_FATAL_FAILURE(PromoteAndDiverge());
  }
  void StartPair() {
    Start(WithNamesrvs(Master()));
    ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
    for (int i = 0; i < 10; ++i) ASSERT_EQ(Send().code, ResponseCode::kSuccess);
    StartSlaveWithFile(kBecomeSlave, WithNamesrvs(Slave()));
    ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave) && MaxOffsetAt(kSlave, 0) == 10; }));
    Run(seconds(21));  // The slave fetches its master's promotion time at each registration.
  }
  BrokerOptions WithNamesrvs(BrokerOptions options) {
    if (second_namesrv_) options.namesrv_addr += StrCat(";", kSecondNamesrvIp, ":9876");
    return options;
  }
  // Runs SplitAndPromote, then ends the partition and waits until the old master has stepped down.
  void SplitAndReunite() {
    ASSERT_NO_FATAL_FAILURE(SplitAndPromote());
    network_.RemoveAllFaults();
    Run(kTwoIntervals);
    ASSERT_NO_FATAL_FAILURE(ExpectOnlyTheSlaveServes());
  }
  void PromoteAndDiverge() {
    ASSERT_TRUE(PromoteSlave());
    ASSERT_EQ(Send({.body = "lost"}).code, ResponseCode::kSuccess);
    for (int i = 0; i < 3; ++i) ASSERT_EQ(SendAt(kSlave, {.body = "newer"}), ResponseCode::kSuccess);
  }
  // The slave's options as its configuration file has them after the promotion.
  BrokerOptions PromotedSlave() {
    BrokerOptions options = Slave();
    options.config_file = kConfigFile;
    options.broker_role = BrokerRole::kAsyncMaster;
    options.broker_id = 0;
    return options;
  }
  void ExpectOnlyTheSlaveServes() {
    EXPECT_EQ(Send().code, ResponseCode::kServiceNotAvailable);
    EXPECT_EQ(Pull({}).code, ResponseCode::kServiceNotAvailable);
    EXPECT_FALSE(HaStatusAt(kMaster).master);
    EXPECT_TRUE(HaStatusAt(kSlave).master);
    EXPECT_EQ(SendAt(kSlave), ResponseCode::kSuccess);
    EXPECT_EQ(RouteOf("T").at(0), kSlave.ToString());
  }

  std::unique_ptr<NamesrvProcess> second_namesrv_;
};

TEST_F(SplitBrainTest, PartitionEnds_MostRecentlyPromotedMasterWins) {
  ASSERT_NO_FATAL_FAILURE(SplitAndPromote());
  EXPECT_FALSE(Logged(kSteppingDownLog));
  network_.RemoveAllFaults();
  Run(kTwoIntervals);
  ExpectOnlyTheSlaveServes();
  EXPECT_TRUE(Logged(kSteppingDownLog));
  // The new master must reconnect before it can probe, and the old one may have stepped down by then.
  EXPECT_TRUE(Logged(kKeepsLeadingLog) || Logged("the other master of this replica group stepped down"));
  EXPECT_EQ(HaStatusAt(kMaster).other_master, kSlave.ToString());
  EXPECT_EQ(HaStatusAt(kSlave).other_master, kMaster.ToString());
  // The old master stays out of the routes. Once demoted, it replicates the new master's messages.
  ASSERT_EQ(CreateTopic("Changed").code, ResponseCode::kSuccess);
  Run(kTwoIntervals);
  EXPECT_EQ(RouteOf("T").at(0), kSlave.ToString());
  ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
  ASSERT_TRUE(Eventually([&] { return IsReplicating(kMaster) && MaxOffsetAt(kMaster, 0) == 14; }));
  EXPECT_TRUE(Eventually([&] { return RouteOf("T").size() == 2; }));
  EXPECT_TRUE(Eventually([&] { return !HaStatusAt(kSlave).other_master; }))
      << "the demoted broker is no longer reported";
  EXPECT_FALSE(HaStatusAt(kMaster).other_master);
}

TEST_F(SplitBrainTest, BothMastersReachTheNameServer_OneStepsDownAfterThePartition) {
  ASSERT_NO_FATAL_FAILURE(StartPair());
  Partition(kBrokerIp, kSlaveIp);
  ASSERT_NO_FATAL_FAILURE(PromoteAndDiverge());
  Run(kTwoIntervals);
  EXPECT_FALSE(Logged(kSteppingDownLog)) << "neither master can probe the other";
  network_.RemoveAllFaults();
  Run(kTwoIntervals);
  ExpectOnlyTheSlaveServes();
}

// Clients may still be able to reach the old master.
TEST_F(SplitBrainTest, OldMasterReachesNoNameServer_FormerSlaveStillFindsIt) {
  ASSERT_NO_FATAL_FAILURE(SplitAndPromote());
  Reconnect(kBrokerIp, kSlaveIp);
  Run(kTwoIntervals);
  ExpectOnlyTheSlaveServes();
}

TEST_F(SplitBrainTest, OldMasterRestartsDuringPartition_KeepsItsPromotionTime) {
  ASSERT_NO_FATAL_FAILURE(SplitAndPromote());
  Crash();
  Run(seconds(2));
  Start(Master());
  ASSERT_TRUE(Eventually([&] { return Send().code == ResponseCode::kSuccess; }));
  network_.RemoveAllFaults();
  Run(kTwoIntervals);
  ExpectOnlyTheSlaveServes();
}

// The old master is in no route, so operators would not notice it unless the new master reported it.
TEST_F(SplitBrainTest, OldMasterRestartsAfterACrash_NewMasterReportsTheStepDown) {
  ASSERT_NO_FATAL_FAILURE(StartPair());
  Crash();
  ASSERT_TRUE(PromoteSlave());
  Start(Master());
  Run(kTwoIntervals);
  ExpectOnlyTheSlaveServes();
  EXPECT_EQ(HaStatusAt(kSlave).other_master, kMaster.ToString());
  EXPECT_TRUE(Logged("stepped down for this broker"));
  StopSlave();
  StartSlave(PromotedSlave());
  Run(kTwoIntervals);
  EXPECT_EQ(HaStatusAt(kSlave).other_master, kMaster.ToString());
  ASSERT_EQ(UpdateConfig(kMaster, kBecomeSlave).code, ResponseCode::kSuccess);
  EXPECT_TRUE(Eventually([&] { return !HaStatusAt(kSlave).other_master; }));
}

TEST_F(SplitBrainTest, NewMasterRestartsWhileTheOldOneServes_NewMasterWins) {
  ASSERT_NO_FATAL_FAILURE(SplitAndPromote());
  StopSlave();
  network_.RemoveAllFaults();
  Run(seconds(15));
  ASSERT_EQ(RouteOf("T").at(0), kMaster.ToString());
  StartSlave(PromotedSlave());
  Run(kTwoIntervals);
  ExpectOnlyTheSlaveServes();
}

TEST_F(SplitBrainTest, NewMasterClockIsAnHourBehind_ItsPromotionTimeIsStillLater) {
  slave_host_.skew = -std::chrono::hours(1);
  ASSERT_NO_FATAL_FAILURE(SplitAndPromote());
  network_.RemoveAllFaults();
  Run(kTwoIntervals);
  ExpectOnlyTheSlaveServes();
  EXPECT_GT(HaStatusAt(kSlave).leads_since.value_or(0), 0);
}

TEST_F(SplitBrainTest, MasterRestarts_SteppedDownBrokerDoesNotTakeOver) {
  ASSERT_NO_FATAL_FAILURE(SplitAndPromote());
  network_.RemoveAllFaults();
  Run(kTwoIntervals);
  StopSlave();
  Run(seconds(10));
  EXPECT_EQ(Send().code, ResponseCode::kServiceNotAvailable);
  StartSlave(PromotedSlave());
  Run(kTwoIntervals);
  ExpectOnlyTheSlaveServes();
  // If the new master is down permanently, the old one must take over.
  StopSlave();
  EXPECT_TRUE(Eventually([&] { return Send().code == ResponseCode::kSuccess; }));
  EXPECT_TRUE(
      Eventually([&] { return RouteOf("T").contains(0) && RouteOf("T").at(0) == kMaster.ToString(); }));
}

// A flapping network. If the old master led again with a newer promotion time, the other master would lose
// the messages that it accepted in the meantime.
TEST_F(SplitBrainTest, SteppedDownBroker_PartitionedAgain_DoesNotServe) {
  ASSERT_NO_FATAL_FAILURE(SplitAndReunite());
  Partition(kBrokerIp, kNamesrvIp);
  Partition(kBrokerIp, kSlaveIp);
  Run(seconds(60));
  EXPECT_EQ(Send().code, ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(SendAt(kSlave), ResponseCode::kSuccess);
  network_.RemoveAllFaults();
  Run(kTwoIntervals);
  ExpectOnlyTheSlaveServes();
}

TEST_F(SplitBrainTest, SteppedDownBroker_NameServerStillListsOtherMaster_DoesNotServe) {
  ASSERT_NO_FATAL_FAILURE(SplitAndReunite());
  Partition(kBrokerIp, kSlaveIp);
  Run(seconds(60));
  EXPECT_EQ(Send().code, ResponseCode::kServiceNotAvailable);
  network_.RemoveAllFaults();
  Run(kTwoIntervals);
  ExpectOnlyTheSlaveServes();
}

// The partition also separates the two NameServers, so the response of one of them does not prove that the
// group has no other master.
TEST_F(SplitBrainTest, OldMasterRestartsWithOneReachableNameServer_KeepsItsPromotionTime) {
  second_namesrv_ = std::make_unique<NamesrvProcess>(scheduler_, network_, log_, kSecondNamesrvIp);
  ASSERT_NO_FATAL_FAILURE(StartPair());
  Partition(kBrokerIp, kNamesrvIp);
  Partition(kBrokerIp, kSlaveIp);
  Partition(kSlaveIp, kSecondNamesrvIp);
  ASSERT_NO_FATAL_FAILURE(PromoteAndDiverge());
  Crash();
  Run(seconds(2));
  Start(WithNamesrvs(Master()));
  ASSERT_TRUE(Eventually([&] { return Send().code == ResponseCode::kSuccess; }));
  Run(seconds(90));
  network_.RemoveAllFaults();
  Run(kTwoIntervals);
  ExpectOnlyTheSlaveServes();
}

TEST_F(SplitBrainTest, DemotionFails_CanBeRetried) {
  ASSERT_NO_FATAL_FAILURE(SplitAndReunite());
  broker_host_.disk.SetQuota(0);
  const auto failed = UpdateConfig(kMaster, kBecomeSlave);
  EXPECT_NE(failed.code, ResponseCode::kSuccess);
  EXPECT_NE(failed.remark, "") << "expected a response, not a timeout";
  broker_host_.disk.SetQuota(uint64_t{1} << 40);
  Run(seconds(2));
  ExpectOnlyTheSlaveServes();
  const auto changed = UpdateConfig(kMaster, kBecomeSlave);
  ASSERT_EQ(changed.code, ResponseCode::kSuccess) << changed.remark;
  EXPECT_TRUE(Eventually([&] { return IsReplicating(kMaster); }));
}

// For example, the whole cluster is killed and restarted after one master stepped down for the other.
TEST_F(SplitBrainTest, BothRestart_SteppedDownBrokerStartsFirst_MasterIsUnchanged) {
  ASSERT_NO_FATAL_FAILURE(SplitAndPromote());
  network_.RemoveAllFaults();
  Run(kTwoIntervals);
  Crash();
  StopSlave();
  Start(Master());
  ASSERT_TRUE(Eventually([&] { return Send().code == ResponseCode::kSuccess; }));
  Run(seconds(5));
  StartSlave(PromotedSlave());
  Run(kTwoIntervals);
  ExpectOnlyTheSlaveServes();
}

// The messages that it has accepted since outweigh a promotion whose master stayed down.
TEST_F(SplitBrainTest, BothRestart_SteppedDownBrokerServesAloneForAMinute_StaysMaster) {
  ASSERT_NO_FATAL_FAILURE(SplitAndPromote());
  network_.RemoveAllFaults();
  Run(kTwoIntervals);
  Crash();
  StopSlave();
  Start(Master());
  Run(seconds(60));
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  StartSlave(PromotedSlave());
  Run(kTwoIntervals);
  EXPECT_TRUE(HaStatusAt(kMaster).master);
  EXPECT_FALSE(HaStatusAt(kSlave).master);
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
  EXPECT_EQ(RouteOf("T").at(0), kMaster.ToString());
}

TEST_F(SplitBrainTest, NoSplitBrain_PromotionTimeSurvivesRestartAndChangesOnPromotion) {
  ASSERT_NO_FATAL_FAILURE(StartPair());
  const int64_t first = HaStatusAt(kMaster).leads_since.value_or(0);
  EXPECT_GT(first, 0);
  Run(seconds(60));
  EXPECT_EQ(HaStatusAt(kMaster).leads_since, first);
  EXPECT_FALSE(HaStatusAt(kSlave).leads_since);
  Stop();
  Start(Master());
  ASSERT_TRUE(Eventually([&] { return Send().code == ResponseCode::kSuccess; }));
  EXPECT_EQ(HaStatusAt(kMaster).leads_since, first);
  ASSERT_NO_FATAL_FAILURE(SwitchToSlave());
  EXPECT_GT(HaStatusAt(kSlave).leads_since.value_or(0), first);
  EXPECT_FALSE(HaStatusAt(kSlave).other_master);
  EXPECT_FALSE(Logged(kKeepsLeadingLog));
}

// A fake master whose promotion time is one hour in the future. Counts the probes that it receives.
class FakeMaster final {
 public:
  FakeMaster(sim::Scheduler& scheduler, sim::SimNetwork& network, sim::SimHost& host, sim::SimLog& log,
             const std::string& name, const std::string& cluster)
      : scheduler_(scheduler),
        env_(scheduler, network, host, log),
        loop_(env_.NewExecutor({"io", ExecutorKind::kIo})),
        server_(net::RpcServer::New(env_, {.listen = {{host.ip, kBrokerPort}}, .name = "fake-master"},
                                    {loop_.get()})) {
    body_.master = true;
    body_.leads_since = ToEpochMillis(env_.clock().Wall()) + 3'600'000;
    if (!name.empty()) body_.broker_name = name;
    if (!cluster.empty()) body_.cluster_name = cluster;
    server_->Handle({RequestCode::kGetBrokerHaStatus}, nullptr, [this](net::ServerRequest request) {
      ++probes_;
      if (unsolicited_) request.peer()->Oneway(*unsolicited_);
      net::Response response;
      response.body.emplace_back(proto::EncodeBody(body_));
      request.Reply(std::move(response));
    });
    EXPECT_TRUE(server_->Start().ok());
  }
  ~FakeMaster() {
    server_->Shutdown([](Result<Done>) {});
    scheduler_.RunUntil(scheduler_.now() + std::chrono::milliseconds(100));
  }
  FakeMaster(const FakeMaster&) = delete;
  FakeMaster& operator=(const FakeMaster&) = delete;
  int probes() const { return probes_; }
  // Sends `command` to the caller before every response.
  void SendBeforeResponses(proto::Command command) { unsolicited_ = std::move(command); }

 private:
  sim::Scheduler& scheduler_;
  sim::SimEnv env_;
  std::unique_ptr<Executor> loop_;
  std::unique_ptr<net::RpcServer> server_;
  proto::HARuntimeInfo body_;
  std::optional<proto::Command> unsolicited_;
  int probes_ = 0;
};

// Any peer can send a status request that announces a master.
class MasterAnnouncementTest : public SplitBrainTest {
 protected:
  static constexpr char kFakeMasterIp[] = "10.0.7.1";
  void Start(const std::string& name, const std::string& cluster) {
    fake_master_ = std::make_unique<FakeMaster>(scheduler_, network_, fake_master_host_, log_, name, cluster);
    SplitBrainTest::Start(Master());
    ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
    Run(seconds(1));
  }
  void Announce(const std::string& address) {
    proto::GetBrokerHaStatusRequestHeader header;
    header.requester_address = address;
    header.requester_leads_since = 1;
    EXPECT_EQ(caller_->Call(RequestCode::kGetBrokerHaStatus, header).code, ResponseCode::kSuccess);
    Run(seconds(1));
  }
  // Registers the fake master with the NameServer as the master of b0.
  void RegisterFakeMaster() {
    proto::RegisterBrokerRequestHeader header;
    header.broker_name = "b0";
    header.cluster_name = "DefaultCluster";
    header.broker_addr = StrCat(kFakeMasterIp, ":", kBrokerPort);
    proto::RegisterBrokerBody body;
    for (const char* topic : {"T", "U"}) {
      body.topic_config_serialize_wrapper.topic_config_table[topic].topic_name = topic;
    }
    auto request = proto::MakeRequest(RequestCode::kRegisterBroker, header);
    request.body.emplace_back(proto::EncodeBody(body));
    ASSERT_EQ(caller_->CallAt({kNamesrvIp, 9876}, std::move(request)).code, ResponseCode::kSuccess);
  }

  sim::SimHost fake_master_host_{"fake-master", kFakeMasterIp, 8, {}};
  std::unique_ptr<FakeMaster> fake_master_;
  const std::string fake_master_address_ = StrCat(kFakeMasterIp, ":", kBrokerPort);
};

TEST_F(MasterAnnouncementTest, MasterOfAnotherGroup_IsProbedOnceAndIgnored) {
  for (const auto& [name, cluster] : std::initializer_list<std::pair<const char*, const char*>>{
           {"b1", "DefaultCluster"}, {"b0", "Other"}, {"b0", ""}, {"", ""}}) {
    ASSERT_NO_FATAL_FAILURE(Start(name, cluster));
    Announce(fake_master_address_);
    EXPECT_EQ(fake_master_->probes(), 1);
    Run(kTwoIntervals);
    EXPECT_EQ(Send().code, ResponseCode::kSuccess) << name << "@" << cluster;
    EXPECT_EQ(fake_master_->probes(), 1) << "a broker of another group is not probed again";
    EXPECT_FALSE(HaStatusAt(kMaster).other_master);
    EXPECT_LT(HaStatusAt(kMaster).leads_since.value_or(0), ToEpochMillis(broker_env_->clock().Wall()));
    Stop();
    fake_master_.reset();
  }
}

// Regression test: a single frame could make two brokers of a cluster probe each other endlessly.
TEST_F(MasterAnnouncementTest, RealBrokerOfAnotherGroup_BothServeAndStopProbing) {
  SplitBrainTest::Start(Master());
  BrokerOptions other = Master();
  other.broker_name = "b1";
  other.broker_ip1 = kSlaveIp;
  StartSlave(other);
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  Run(seconds(1));
  Announce(kSlave.ToString());
  const uint64_t before = network_.counters().chunks;
  Run(seconds(5));
  EXPECT_LT(network_.counters().chunks - before, 100u) << "the brokers probe each other endlessly";
  Run(kTwoIntervals);
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
  EXPECT_TRUE(HaStatusAt(kSlave).master);
}

TEST_F(MasterAnnouncementTest, MasterOfTheSameGroupAndCluster_CausesStepDown) {
  ASSERT_NO_FATAL_FAILURE(Start("b0", "DefaultCluster"));
  Announce(fake_master_address_);
  EXPECT_EQ(Send().code, ResponseCode::kServiceNotAvailable);
}

// Apache's brokers do not report their name.
TEST_F(MasterAnnouncementTest, MasterWithoutBrokerName_BlocksSendsUntilGracePeriodEnds) {
  ASSERT_NO_FATAL_FAILURE(Start("", ""));
  RegisterFakeMaster();
  Run(seconds(11));
  EXPECT_EQ(Send().code, ResponseCode::kServiceNotAvailable);
  // The NameServer loses the registration, but the master still responds and may register again.
  namesrv_.Kill();
  namesrv_.Start();
  Run(seconds(80));
  EXPECT_EQ(Send().code, ResponseCode::kServiceNotAvailable);
  // It would have registered by now, so the address must have been reused by an unrelated broker.
  EXPECT_TRUE(Eventually([&] { return Send().code == ResponseCode::kSuccess; }));
  Run(kTwoIntervals);
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
}

TEST_F(MasterAnnouncementTest, ListedMasterOfAnotherGroup_IsReplacedByTheNextRegistration) {
  ASSERT_NO_FATAL_FAILURE(Start("b1", "DefaultCluster"));
  RegisterFakeMaster();
  Run(kTwoIntervals);
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
  EXPECT_EQ(RouteOf("T").at(0), kMaster.ToString());
}

TEST_F(MasterAnnouncementTest, ManyAnnouncements_ProbesAreRateLimited) {
  ASSERT_NO_FATAL_FAILURE(Start("b1", "DefaultCluster"));
  const uint64_t before = network_.counters().connects;
  proto::GetBrokerHaStatusRequestHeader header;
  header.requester_leads_since = 1;
  for (int i = 0; i < 50; ++i) {
    header.requester_address = StrCat("10.0.7.", i + 2, ":10911");
    caller_->Call(RequestCode::kGetBrokerHaStatus, header);
  }
  Run(seconds(4));
  EXPECT_LE(network_.counters().connects - before, 10u);
}

// Only a NameServer may send NOTIFY_MIN_BROKER_ID_CHANGE.
TEST_F(MasterAnnouncementTest, MinBrokerIdNoticeFromABroker_IsIgnored) {
  fake_master_ =
      std::make_unique<FakeMaster>(scheduler_, network_, fake_master_host_, log_, "b0", "DefaultCluster");
  proto::NotifyMinBrokerIdChangeRequestHeader notice;
  notice.min_broker_id = 1;
  notice.broker_name = "b0";
  notice.min_broker_addr = kSlave.ToString();
  fake_master_->SendBeforeResponses(proto::MakeRequest(RequestCode::kNotifyMinBrokerIdChange, notice));
  RegisterFakeMaster();
  StartSlave();
  Run(seconds(15));
  EXPECT_GT(fake_master_->probes(), 0);
  EXPECT_FALSE(Logged("old_min_id=0 new_min_id=1"));
}

TEST(OtherMasterTest, MustStepDownFor_ComparesPromotionTimesThenAddresses) {
  BrokerIdentity own;
  own.address = "10.0.0.2:10911";
  EXPECT_TRUE(MustStepDownFor({.address = "10.0.0.1:10911", .leads_since_ms = 6}, 5, own));
  EXPECT_FALSE(MustStepDownFor({.address = "10.0.0.3:10911", .leads_since_ms = 4}, 5, own));
  // With equal promotion times, exactly one of the two steps down.
  EXPECT_FALSE(MustStepDownFor({.address = "10.0.0.1:10911", .leads_since_ms = 5}, 5, own));
  EXPECT_TRUE(MustStepDownFor({.address = "10.0.0.3:10911", .leads_since_ms = 5}, 5, own));
  // An Apache master reports no promotion time and never steps down.
  EXPECT_TRUE(MustStepDownFor({.address = "10.0.0.1:10911"}, 5, own));
}

TEST(OtherMasterTest, OtherMasterIn_IgnoresSlavesAndItself) {
  BrokerIdentity own;
  own.address = "10.0.0.2:10911";
  proto::HARuntimeInfo response;
  EXPECT_FALSE(OtherMasterIn("10.0.0.1:10911", response, own)) << "a slave";
  response.master = true;
  response.leads_since = 7;
  response.master_commit_log_max_offset = 100;
  EXPECT_EQ(OtherMasterIn("10.0.0.1:10911", response, own), (OtherMaster{"10.0.0.1:10911", 7, 100}));
  response.broker_address = "10.0.0.2:10911";
  EXPECT_FALSE(OtherMasterIn("192.168.0.1:10911", response, own)) << "this broker under its previous address";
}

class PromotionTimeTest : public BrokerFixture {
 protected:
  static constexpr char kPath[] = "/store/leader_claim";
  PromotionTimeTest()
      : env_(scheduler_, network_, host_, log_), disk_(env_.NewExecutor({"disk", ExecutorKind::kMayBlock})) {}
  std::unique_ptr<PromotionTime> Load() {
    auto promotion_time = PromotionTime::Load({env_, *disk_, kPath});
    EXPECT_TRUE(promotion_time.ok()) << promotion_time.status().ToString();
    return promotion_time.ok() ? *std::move(promotion_time) : nullptr;
  }
  std::unique_ptr<PromotionTime> Reload(std::unique_ptr<PromotionTime> promotion_time) {
    Run(seconds(1));
    promotion_time.reset();
    return Load();
  }

  sim::SimHost host_{"h", "10.0.9.1", 5, {}};
  sim::SimEnv env_;
  std::unique_ptr<Executor> disk_;
};

TEST_F(PromotionTimeTest, PromotionTime_SurvivesRestartAndAlwaysIncreases) {
  auto promotion_time = Load();
  EXPECT_EQ(promotion_time->since_ms(), 0);
  promotion_time->RecordIfUnset();
  const int64_t first = promotion_time->since_ms();
  EXPECT_EQ(first, ToEpochMillis(env_.clock().Wall()));
  promotion_time = Reload(std::move(promotion_time));
  EXPECT_EQ(promotion_time->since_ms(), first);
  promotion_time->RecordIfUnset();
  EXPECT_EQ(promotion_time->since_ms(), first);
  host_.skew = -seconds(100);
  promotion_time->Clear();
  promotion_time = Reload(std::move(promotion_time));
  EXPECT_EQ(promotion_time->since_ms(), 0);
  promotion_time->RecordIfUnset();
  EXPECT_EQ(promotion_time->since_ms(), first + 1);
}

TEST_F(PromotionTimeTest, RefreshOnceAfterRestart_ReplacesOnlyATimeLoadedFromDisk) {
  auto promotion_time = Load();
  promotion_time->RecordIfUnset();
  const int64_t first = promotion_time->since_ms();
  Run(seconds(1));
  promotion_time->RefreshOnceAfterRestart();
  EXPECT_EQ(promotion_time->since_ms(), first) << "a time from the current run is not refreshed";
  promotion_time = Reload(std::move(promotion_time));
  promotion_time->RefreshOnceAfterRestart();
  const int64_t second = promotion_time->since_ms();
  EXPECT_GT(second, first);
  Run(seconds(1));
  promotion_time->RefreshOnceAfterRestart();
  EXPECT_EQ(promotion_time->since_ms(), second);
}

TEST_F(PromotionTimeTest, PromotionTime_IsLaterThanThoseOfPeers_EvenAfterRestart) {
  auto promotion_time = Load();
  const int64_t other = ToEpochMillis(env_.clock().Wall()) + 3'600'000;
  promotion_time->ObservePeer(other);
  promotion_time->ObservePeer(5);
  promotion_time->ObservePeer(std::numeric_limits<int64_t>::max());
  promotion_time = Reload(std::move(promotion_time));
  promotion_time->RecordIfUnset();
  EXPECT_EQ(promotion_time->since_ms(), other + 1);
}

TEST_F(PromotionTimeTest, CorruptFile_LeavesTheTimeUnset) {
  auto promotion_time = Load();
  promotion_time->RecordIfUnset();
  Run(seconds(1));
  const std::string good = *ReadWholeFile(env_.files(), kPath, 1000);
  for (size_t i = 0; i < good.size(); ++i) {
    for (const std::string& bad : {good.substr(0, i), good.substr(0, i) + "7" + good.substr(i + 1)}) {
      if (bad == good || Trim(bad) == Trim(good)) continue;
      ASSERT_TRUE(WriteFileAtomically(env_.files(), kPath, bad).ok());
      ASSERT_TRUE(WriteFileAtomically(env_.files(), kPath, bad).ok());  // Also corrupts the backup.
      promotion_time = Load();
      ASSERT_NE(promotion_time, nullptr);
      EXPECT_EQ(promotion_time->since_ms(), 0) << bad;
    }
  }
}

}  // namespace
}  // namespace orbitmq::broker
