// SPDX-License-Identifier: Apache-2.0
// Registration of a broker with real NameServers: which of them have its routes, and how soon.
#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/route.h"
#include "test/broker/broker_fixture.h"
#include "test/broker/namesrv_process.h"

namespace orbitmq::broker {
namespace {

using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

class RegistrationTest : public BrokerFixture {
 protected:
  static constexpr char kFirst[] = "10.0.1.1";
  static constexpr char kSecond[] = "10.0.1.2";

  static BrokerOptions WithNameServers(const std::string& addresses) {
    BrokerOptions options = Options();
    options.namesrv_addr = addresses;
    return options;
  }
  // Queries the topic's route and returns the response code, or -1 if the NameServer is unreachable.
  int32_t Route(const std::string& nameserver, const std::string& topic) {
    proto::GetRouteInfoRequestHeader header;
    header.topic = topic;
    const proto::Command reply =
        tool_->CallAt({nameserver, 9876}, proto::MakeRequest(RequestCode::kGetRouteinfoByTopic, header));
    if (reply.code == ResponseCode::kSuccess) {
      const auto route = proto::DecodeBody<proto::TopicRouteData>(reply.JoinedBody().view());
      EXPECT_TRUE(route.ok() && route->broker_datas.size() == 1 &&
                  route->broker_datas[0].broker_addrs.at(0) == "10.0.0.1:10911");
    }
    return reply.code;
  }
  // Returns the topic's permission in the NameServer's route, or -1 if the route has no queues.
  int32_t Permission(const std::string& nameserver, const std::string& topic) {
    proto::GetRouteInfoRequestHeader header;
    header.topic = topic;
    const proto::Command reply =
        tool_->CallAt({nameserver, 9876}, proto::MakeRequest(RequestCode::kGetRouteinfoByTopic, header));
    const auto route = proto::DecodeBody<proto::TopicRouteData>(reply.JoinedBody().view());
    return route.ok() && !route->queue_datas.empty() ? route->queue_datas[0].perm : -1;
  }
  // Returns how long it takes until the NameServer has a route for the topic.
  Duration TimeUntilRouted(const std::string& nameserver, const std::string& topic) {
    const MonoTime start = scheduler_.now();
    while (Route(nameserver, topic) != ResponseCode::kSuccess && scheduler_.now() - start < seconds(60))
      Run(milliseconds(50));
    return scheduler_.now() - start;
  }

  proto::Command Update(std::string settings) {
    return caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, std::move(settings));
  }
  bool Routed(const std::string& nameserver) { return Route(nameserver, "TBW102") == ResponseCode::kSuccess; }

  std::unique_ptr<Caller> tool_ = NewCaller("tool", "10.0.0.9");
};

TEST_F(RegistrationTest, Start_RegistersAtEveryNameServer) {
  const NamesrvProcess first(scheduler_, network_, log_, kFirst);
  const NamesrvProcess second(scheduler_, network_, log_, kSecond);
  Start(WithNameServers("10.0.1.1:9876;10.0.1.2:9876"));
  EXPECT_LT(TimeUntilRouted(kFirst, "TBW102"), milliseconds(500));
  EXPECT_LT(TimeUntilRouted(kSecond, "TBW102"), milliseconds(500));
}

TEST_F(RegistrationTest, NewTopic_IsRegisteredImmediately) {
  const NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  Start(WithNameServers("10.0.1.1:9876"));
  ASSERT_LT(TimeUntilRouted(kFirst, "TBW102"), milliseconds(500));
  EXPECT_EQ(Route(kFirst, "Fresh"), ResponseCode::kTopicNotExist);
  ASSERT_EQ(CreateTopic("Fresh").code, ResponseCode::kSuccess);
  EXPECT_LT(TimeUntilRouted(kFirst, "Fresh"), milliseconds(500));
}

// A NameServer ignores a topic table whose data version it already has.
TEST_F(RegistrationTest, BrokerPermission_Changed_IsRegisteredAndEnforcedImmediately) {
  const NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  Start(WithNameServers("10.0.1.1:9876"));
  ASSERT_EQ(CreateTopic("Fresh").code, ResponseCode::kSuccess);
  ASSERT_LT(TimeUntilRouted(kFirst, "Fresh"), milliseconds(500));
  ASSERT_EQ(Permission(kFirst, "Fresh"), 6);
  for (const int32_t permission : {4, 2, 6}) {
    ASSERT_EQ(caller_
                  ->CallWithoutHeader(RequestCode::kUpdateBrokerConfig,
                                      StrCat("brokerPermission=", permission, "\n"))
                  .code,
              ResponseCode::kSuccess);
    Run(milliseconds(500));
    EXPECT_EQ(Permission(kFirst, "Fresh"), permission);
    EXPECT_EQ(Pull({.topic = "Fresh"}).code == ResponseCode::kNoPermission, permission == 2);
  }
}

TEST_F(RegistrationTest, TopicDeletedAtThisBrokerOnly_IsRemovedFromTheRoute) {
  const NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  Start(WithNameServers("10.0.1.1:9876"));
  ASSERT_EQ(CreateTopic("Old").code, ResponseCode::kSuccess);
  ASSERT_LT(TimeUntilRouted(kFirst, "Old"), milliseconds(500));
  proto::DeleteTopicRequestHeader header;
  header.topic = "Old";
  ASSERT_EQ(caller_->Call(RequestCode::kDeleteTopicInBroker, header).code, ResponseCode::kSuccess);
  Run(milliseconds(500));
  EXPECT_EQ(Route(kFirst, "Old"), ResponseCode::kTopicNotExist);
  EXPECT_EQ(Route(kFirst, "TBW102"), ResponseCode::kSuccess);
}

TEST_F(RegistrationTest, WritePermissionWiped_LastsUntilTheBrokerRestarts) {
  const NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  Start(WithNameServers("10.0.1.1:9876"));
  ASSERT_EQ(CreateTopic("Fresh").code, ResponseCode::kSuccess);
  ASSERT_LT(TimeUntilRouted(kFirst, "Fresh"), milliseconds(500));
  proto::WipeWritePermOfBrokerRequestHeader wipe;
  wipe.broker_name = "b0";
  tool_->CallAt({kFirst, 9876}, proto::MakeRequest(RequestCode::kWipeWritePermOfBroker, wipe));
  ASSERT_EQ(CreateTopic("%RETRY%Joined").code, ResponseCode::kSuccess);
  Run(seconds(21));
  EXPECT_EQ(Permission(kFirst, "Fresh"), 4);
  Crash();
  Run(seconds(1));
  Start(WithNameServers("10.0.1.1:9876"));
  ASSERT_LT(TimeUntilRouted(kFirst, "Fresh"), milliseconds(500));
  EXPECT_EQ(Permission(kFirst, "Fresh"), 6);
}

TEST_F(RegistrationTest, NameBelongsToAnotherCluster_IsLoggedAndNotRouted) {
  const NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  proto::RegisterBrokerRequestHeader holder;
  holder.broker_name = "b0";
  holder.broker_addr = "10.0.0.9:10911";
  holder.cluster_name = "Other";
  holder.ha_server_addr = "10.0.0.9:10912";
  ASSERT_EQ(tool_->CallAt({kFirst, 9876}, proto::MakeRequest(RequestCode::kRegisterBroker, holder)).code, 0);
  Start(WithNameServers("10.0.1.1:9876"));
  Run(seconds(15));
  EXPECT_EQ(Route(kFirst, "TBW102"), ResponseCode::kTopicNotExist);
  EXPECT_TRUE(Logged("the name b0 belongs to 10.0.0.9:10911 in cluster Other"));
  EXPECT_TRUE(Logged("change brokerName or namesrvAddr"));
}

TEST_F(RegistrationTest, Stop_UnregistersImmediately) {
  const NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  Start(WithNameServers("10.0.1.1:9876"));
  ASSERT_LT(TimeUntilRouted(kFirst, "TBW102"), milliseconds(500));
  Stop();
  EXPECT_EQ(Route(kFirst, "TBW102"), ResponseCode::kTopicNotExist);
}

TEST_F(RegistrationTest, NameServerStartsLate_BrokerRegistersPromptly) {
  Start(WithNameServers("10.0.1.1:9876"));
  Run(seconds(25));
  const NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  EXPECT_LT(TimeUntilRouted(kFirst, "TBW102"), milliseconds(2500));
}

TEST_F(RegistrationTest, NameServerRestarts_BrokerRegistersWellBeforeThePeriod) {
  NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  Start(WithNameServers("10.0.1.1:9876"));
  ASSERT_LT(TimeUntilRouted(kFirst, "TBW102"), milliseconds(500));
  // Restart the NameServer immediately, and after downtimes long enough for the backoff to grow.
  for (const Duration pause : {Duration(milliseconds(20)), Duration(seconds(1)), Duration(seconds(17))}) {
    nameserver.Kill();
    Run(pause);
    nameserver.Start();
    EXPECT_LT(TimeUntilRouted(kFirst, "TBW102"), milliseconds(2500))
        << std::chrono::duration_cast<milliseconds>(pause).count();
  }
}

TEST_F(RegistrationTest, PartitionEnds_BrokerRegistersWellBeforeThePeriod) {
  NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  Start(WithNameServers("10.0.1.1:9876"));
  for (int length = 11; length < 16; ++length) {
    network_.Block("10.0.0.1", kFirst);
    network_.Block(kFirst, "10.0.0.1");
    // The NameServer forgets the broker, as it does when it finds the old connection closed.
    nameserver.Kill();
    nameserver.Start();
    Run(seconds(length));
    network_.RemoveAllFaults();
    EXPECT_LT(TimeUntilRouted(kFirst, "TBW102"), milliseconds(4500)) << length;
  }
}

// A split brain is promised to end within two periods. Found by --standby seed 1701646.
TEST_F(RegistrationTest, PartitionEnds_ShortPeriod_BrokerRegistersWithinTwoPeriods) {
  NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  BrokerOptions options = WithNameServers("10.0.1.1:9876");
  options.register_name_server_period = milliseconds(1500);
  Start(options);
  for (Millis length{11'000}; length < seconds(15); length += milliseconds(130)) {
    network_.Block("10.0.0.1", kFirst);
    network_.Block(kFirst, "10.0.0.1");
    nameserver.Kill();
    nameserver.Start();
    Run(length);
    network_.RemoveAllFaults();
    EXPECT_LT(TimeUntilRouted(kFirst, "TBW102"), seconds(3)) << length.count();
  }
}

TEST_F(RegistrationTest, NameServerLostTheRegistration_BrokerRegistersWithinThePeriod) {
  const NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  Start(WithNameServers("10.0.1.1:9876"));
  ASSERT_LT(TimeUntilRouted(kFirst, "TBW102"), milliseconds(500));
  proto::UnRegisterBrokerRequestHeader unregister;
  unregister.broker_name = "b0";
  unregister.broker_addr = "10.0.0.1:10911";
  unregister.cluster_name = "DefaultCluster";
  unregister.broker_id = 0;
  tool_->CallAt({kFirst, 9876}, proto::MakeRequest(RequestCode::kUnregisterBroker, unregister));
  ASSERT_EQ(Route(kFirst, "TBW102"), ResponseCode::kTopicNotExist);
  EXPECT_LE(TimeUntilRouted(kFirst, "TBW102"), milliseconds(10'500)) << "Apache's brokers take 30 s";
}

TEST_F(RegistrationTest, NameServerIsDown_IsRetriedAboutOncePerSecond) {
  NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  Start(WithNameServers("10.0.1.1:9876"));
  ASSERT_LT(TimeUntilRouted(kFirst, "TBW102"), milliseconds(500));
  nameserver.Kill();
  Run(seconds(10));
  const uint64_t before = network_.counters().connects;
  Run(seconds(60));
  const uint64_t attempts = network_.counters().connects - before;
  EXPECT_LE(attempts, 80u);
  EXPECT_GE(attempts, 30u);
}

TEST_F(RegistrationTest, HostNameWithTwoAddresses_RegistersAtBoth) {
  const NamesrvProcess first(scheduler_, network_, log_, kFirst);
  const NamesrvProcess second(scheduler_, network_, log_, kSecond);
  network_.SetDnsRecords("ns", {kFirst, "fd00::1", kSecond});
  Start(WithNameServers("ns:9876"));
  Run(milliseconds(500));
  EXPECT_TRUE(Routed(kFirst) && Routed(kSecond));
  EXPECT_FALSE(Logged("fd00::1"));
  Stop();
  EXPECT_FALSE(Routed(kFirst) || Routed(kSecond));
}

TEST_F(RegistrationTest, HostNameGainsAnAddress_RegistersThereAndKeepsItsRoutes) {
  const NamesrvProcess first(scheduler_, network_, log_, kFirst);
  const NamesrvProcess second(scheduler_, network_, log_, kSecond);
  network_.SetDnsRecords("ns", {kFirst});
  Start(WithNameServers("ns:9876"));
  Run(seconds(1));
  network_.SetDnsRecords("ns", {kFirst, kSecond});
  for (int i = 0; i < 600; ++i, Run(milliseconds(20))) ASSERT_TRUE(Routed(kFirst)) << i;
  EXPECT_TRUE(Routed(kSecond));
}

TEST_F(RegistrationTest, AddressLeavesDns_IsUsedUntilItsNameServerStops) {
  const NamesrvProcess first(scheduler_, network_, log_, kFirst);
  NamesrvProcess second(scheduler_, network_, log_, kSecond);
  network_.SetDnsRecords("ns", {kFirst, kSecond});
  Start(WithNameServers("ns:9876"));
  Run(seconds(1));
  for (const auto& records : {std::vector<std::string>(), std::vector<std::string>{kFirst}}) {
    network_.SetDnsRecords("ns", records);
    Run(seconds(25));
    EXPECT_TRUE(Routed(kFirst) && Routed(kSecond));
  }
  second.Kill();
  Run(seconds(25));
  second.Start();
  Run(seconds(25));
  EXPECT_TRUE(Routed(kFirst));
  EXPECT_FALSE(Routed(kSecond));
}

TEST_F(RegistrationTest, NamesrvAddr_Changed_MovesTheRegistration) {
  const NamesrvProcess first(scheduler_, network_, log_, kFirst);
  NamesrvProcess second(scheduler_, network_, log_, kSecond);
  Start();
  for (const std::string listed : {kFirst, kSecond, kFirst, kSecond}) {
    ASSERT_EQ(Update(StrCat("namesrvAddr=", listed, ":9876")).code, ResponseCode::kSuccess);
    Run(seconds(2));
    EXPECT_EQ(Routed(kFirst), listed == kFirst);
    EXPECT_EQ(Routed(kSecond), listed == kSecond);
  }
  for (const char* invalid : {"namesrvAddr=", "namesrvAddr=nowhere"})
    EXPECT_EQ(Update(invalid).code, ResponseCode::kSystemError) << invalid;
  Run(seconds(200));
  EXPECT_TRUE(Routed(kSecond)) << "the registration must be renewed periodically";
}

TEST_F(RegistrationTest, NamesrvAddr_NewOneDoesNotRespond_KeepsTheFormerUntilItDoes) {
  const NamesrvProcess first(scheduler_, network_, log_, kFirst);
  Start(WithNameServers("10.0.1.1:9876"));
  Run(seconds(1));
  ASSERT_EQ(Update(StrCat("namesrvAddr=", kSecond, ":9876")).code, ResponseCode::kSuccess);
  Run(seconds(200));
  EXPECT_TRUE(Routed(kFirst));
  const NamesrvProcess second(scheduler_, network_, log_, kSecond);
  Run(seconds(30));
  EXPECT_TRUE(Routed(kSecond));
  EXPECT_FALSE(Routed(kFirst));
}

TEST_F(RegistrationTest, NamesrvAddr_ChangedOnAStandaloneBroker_KeepsItsOwnNameServer) {
  const NamesrvProcess first(scheduler_, network_, log_, kFirst);
  const NamesrvProcess second(scheduler_, network_, log_, kSecond);
  BrokerOptions options = Options();
  options.embedded_namesrv_addr = "10.0.1.1:9876";
  Start(options);
  Run(seconds(1));
  ASSERT_EQ(Update("namesrvAddr=10.0.1.2:9876").code, ResponseCode::kSuccess);
  Run(seconds(2));
  EXPECT_TRUE(Routed(kFirst) && Routed(kSecond));
}

TEST_F(RegistrationTest, AddressChanged_IsOnlyAdvertisedAndNotSaved) {
  const NamesrvProcess nameserver(scheduler_, network_, log_, kFirst);
  BrokerOptions options = WithNameServers("10.0.1.1:9876");
  options.config_file = "/etc/broker.conf";
  StartProcess();
  ASSERT_TRUE(broker_env_->files().CreateDirectories("/etc").ok());
  ASSERT_TRUE(WriteFileAtomically(broker_env_->files(), options.config_file, "").ok());
  ASSERT_TRUE(TryStart(options).ok());
  Run(seconds(1));
  for (const char* setting : {"brokerIP1=mapped", "listenPort=32768", "listenPort=32768"})
    ASSERT_EQ(Update(setting).code, ResponseCode::kSuccess) << setting;
  for (const char* invalid :
       {"listenPort=0", "brokerIP1=", "listenPort=1\nbrokerName=x", "brokerRole=SLAVE\nbrokerId=1"})
    EXPECT_EQ(Update(invalid).code, ResponseCode::kSystemError) << invalid;
  Run(seconds(1));
  const uint64_t connects = network_.counters().connects;
  for (int i = 0; i < 20; ++i, Run(seconds(10))) {
    proto::GetRouteInfoRequestHeader header;
    header.topic = "TBW102";
    const auto route = BodyOf<proto::TopicRouteData>(
        tool_->CallAt({kFirst, 9876}, proto::MakeRequest(RequestCode::kGetRouteinfoByTopic, header)));
    ASSERT_EQ(route.broker_datas.at(0).broker_addrs.at(0), "mapped:32768");
  }
  EXPECT_EQ(network_.counters().connects, connects + 1) << "only the tool connects";
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
  EXPECT_EQ(*ReadWholeFile(broker_env_->files(), options.config_file, 100), "");
}

TEST_F(RegistrationTest, AddressChanged_BrokerHasReplicas_IsRejected) {
  BrokerOptions options = Options();
  options.written.insert("brokerRole");
  Start(options);
  EXPECT_NE(Update("listenPort=32768").remark.find("cannot change while running"), std::string::npos);
  EXPECT_EQ(Update("listenPort=10911").code, ResponseCode::kSuccess);
}

}  // namespace
}  // namespace orbitmq::broker
