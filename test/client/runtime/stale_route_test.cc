// SPDX-License-Identifier: Apache-2.0
// A producer with two NameServers, one of which hangs or is stale. The fake brokers a and b form one replica
// group.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/route_epochs.h"
#include "remoting/protocol/codes.h"
#include "test/client/sim_client_fixture.h"

namespace orbitmq::client {
namespace {

class StaleRouteTest : public SimClientTest {
 protected:
  static constexpr int32_t kGetRoute = proto::RequestCode::kGetRouteinfoByTopic;
  static constexpr int32_t kSend = proto::RequestCode::kSendMessageV2;

  struct RouteSpec {
    SimServer* master = nullptr;
    std::optional<int64_t> epoch{};  // Apache's NameServer sends no epoch.
    int32_t perm = 6;
  };
  static void Advertise(SimServer& namesrv, const RouteSpec& spec) {
    proto::TopicRouteData route;
    proto::BrokerData& group = route.broker_datas.emplace_back();
    group.broker_addrs[kMasterId] = spec.master->fake.address().ToString();
    proto::QueueData& queues = route.queue_datas.emplace_back();
    queues.broker_name = group.broker_name = "group";
    queues.perm = spec.perm;
    queues.read_queue_nums = queues.write_queue_nums = 1;
    namesrv.fake.Override(kGetRoute, [route, epoch = spec.epoch](const proto::CommandView&) {
      net::Response response;
      response.body.push_back(Bytes(proto::EncodeBody(route, proto::JsonStyle::kStandard)));
      if (epoch) response.ext.Set(StrCat(proto::kMasterEpochKeyPrefix, "group"), StrCat(*epoch));
      return response;
    });
  }
  // Gives both NameServers the same route and lets the producer fetch it. Returns the one that was not
  // queried.
  SimServer& StartWith(const RouteSpec& spec) {
    Advertise(*ns_, spec);
    Advertise(second_, spec);
    ProducerOptions options = Options();
    options.client.namesrv_addr = "10.0.0.1:10911;10.0.0.4:10911";
    StartProducer(options);
    producer_->PublishQueues(kTopic, [](const auto&) {});
    Run(milliseconds(200));
    return ns_->fake.RequestCount(kGetRoute) == 0 ? *ns_ : second_;
  }
  void RejectSendsAtA(const std::string& remark) {
    a_->fake.Override(kSend, [remark](const proto::CommandView&) {
      return FakeReply(proto::ResponseCode::kSystemError, remark);
    });
  }

  SimServer second_{scheduler_, network_, log_, "10.0.0.4", "ns2"};
};

TEST_F(StaleRouteTest, FirstSends_PreferredNameServerHangs_UseOtherNameServer) {
  SimServer& other = StartWith({a_.get()});
  (&other == &second_ ? *ns_ : second_).fake.NeverRespondTo(kGetRoute);
  std::vector<std::shared_ptr<Sent>> sends;
  for (int i = 0; i < 8; ++i) sends.push_back(SendAsync(NewMessage("x", StrCat("T", i))));
  Run(milliseconds(600));
  for (const auto& sent : sends) EXPECT_TRUE(sent->done() && sent->status().ok());
  const auto next = SendAsync(NewMessage("x", "U"));
  EXPECT_TRUE(RunUntil(milliseconds(250), [&] { return next->done(); })) << "the other one is preferred now";
}

TEST_F(StaleRouteTest, Send_MasterHangsAndOnlyOtherNameServerKnowsSuccessor_UsesSuccessor) {
  Advertise(StartWith({a_.get(), 1}), {b_.get(), 2});
  a_->fake.NeverRespondTo(kSend);
  EXPECT_TRUE(Send(NewMessage("x")).ok());
  EXPECT_EQ(b_->fake.StoredBodies(kTopic).size(), 1u);
}

TEST_F(StaleRouteTest, Send_ReplicationTimesOutAndNameServersReportNoEpochs_GoesToTheOtherMaster) {
  Advertise(StartWith({a_.get()}), {b_.get()});
  RejectSendsAtA("replication timed out");
  EXPECT_TRUE(Send(NewMessage("x")).ok());
  EXPECT_EQ(b_->fake.StoredBodies(kTopic).size(), 1u);
}

TEST_F(StaleRouteTest, Send_NewMasterIsSlow_DoesNotReturnToDeposedMaster) {
  SimServer& stale = StartWith({b_.get(), 2});
  Advertise(stale, {a_.get(), 1});
  b_->fake.NeverRespondTo(kSend);
  EXPECT_FALSE(Send(NewMessage("x")).ok());
  (&stale == &second_ ? *ns_ : second_).fake.NeverRespondTo(kGetRoute);
  EXPECT_FALSE(Send(NewMessage("x")).ok());
  EXPECT_EQ(a_->fake.RequestCount(kSend), 0u);
}

TEST_F(StaleRouteTest, Send_EpochsHaveRestarted_AcceptsLowerEpochAfterAMinute) {
  StartWith({b_.get(), 7});
  for (SimServer* namesrv : {ns_.get(), &second_}) Advertise(*namesrv, {a_.get(), 1});
  Run(seconds(95));
  EXPECT_TRUE(Send(NewMessage("x")).ok());
  EXPECT_EQ(a_->fake.StoredBodies(kTopic).size(), 1u);
}

TEST_F(StaleRouteTest, SendByKey_TooFewInSyncReplicas_WaitsForTheNextMaster) {
  SimServer& other = StartWith({a_.get(), 1});
  RejectSendsAtA("in-sync replicas not enough");
  SendOptions by_key;
  by_key.sharding_key = "k";
  const Status failure = Send(NewMessage("x"), by_key).status();
  EXPECT_EQ(failure.persisted(), Persisted::kNo) << failure.ToString();
  const auto sent = SendAsync(NewMessage("x"), by_key);
  Run(seconds(1));
  Advertise(other, {b_.get(), 2});
  ASSERT_TRUE(RunUntil(seconds(3), [&] { return sent->done(); }));
  EXPECT_TRUE(sent->status().ok()) << sent->status().ToString();
}

TEST_F(StaleRouteTest, Send_CachedRouteHasNoWritableQueue_RefreshesItFirst) {
  Advertise(StartWith({.master = a_.get(), .perm = 4}), {a_.get()});
  EXPECT_TRUE(Send(NewMessage("x")).ok());
}

}  // namespace
}  // namespace orbitmq::client
