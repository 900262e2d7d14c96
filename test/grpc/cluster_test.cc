// SPDX-License-Identifier: Apache-2.0
// Tests an endpoint that forwards to other brokers.
#include <string>

#include <gtest/gtest.h>

#include "broker/grpc/limits.h"
#include "broker/grpc/refreshing_cache.h"
#include "test/grpc/grpc_fixture.h"
#include "test/sim/raw_client.h"

namespace orbitmq::broker::grpc {
namespace {

class GrpcClusterTest : public GrpcFixture {
 protected:
  // Only b1 has the topic; clients connect to b0 unless they say otherwise.
  void StartWithTopicAtSecond(const std::string& attributes = {}) {
    Start(WithGrpc());
    StartSlave(SecondBroker());
    CreateTopicAtSecond(1, attributes);
  }
  // b1 has failed. In the ring of eight queues, the group "order-1" has queue 3 of b0 and "k7" one of b1.
  void ExpectMessageGroupsToStay() {
    const auto app = NewApp();
    EXPECT_EQ(app->Send(NewMessage("m", {.message_group = "k7"})), Code::kHaNotAvailable);
    EXPECT_EQ(app->Send(NewMessage("m", {.message_group = "order-1"})), Code::kOk);
    EXPECT_EQ(app->Receive(ReceiveRequest("b0")).messages.at(0).system_properties.queue_id, 3);
    const auto queues = app->Route().message_queues;
    ASSERT_EQ(queues.size(), 8u);
    EXPECT_NE(queues.back().permission, pb::Permission::kRead);
    for (int i = 0; i < 8; ++i) EXPECT_EQ(app->Send(NewMessage("without a group")), Code::kOk);
  }
};

TEST_F(GrpcClusterTest, TopicOfAnotherBroker_UsesThatBrokersTypeAndGroupSettings) {
  StartWithTopicAtSecond("+message.type=FIFO");
  PutGroup({.consume_message_orderly = true}, kSlave);
  const auto app = NewApp();
  EXPECT_EQ(app->Announce(ConsumerSettings()).commands->at(0).settings->subscription->fifo, true);
  EXPECT_EQ(Members(kSlave).size(), 1u);
  const auto assigned = app->Call<pb::QueryAssignmentResponse>(
      "QueryAssignment", pb::QueryAssignmentRequest{Named("T"), Named("G")});
  EXPECT_EQ(assigned.assignments.at(0).message_queue.id, 0);
  EXPECT_EQ(app->Send(NewMessage("m")), Code::kMessagePropertyConflictWithType);
  EXPECT_EQ(app->Send(NewMessage("1", {.message_group = "g"})), Code::kOk);
  const pb::Message first = app->Receive(PushReceiveRequest("b1")).messages.at(0);
  EXPECT_EQ(app->Send(NewMessage("2", {.message_group = "g"})), Code::kOk);
  app->Idle(seconds(100));
  EXPECT_TRUE(app->Receive(ReceiveRequest("b1")).messages.empty());
  EXPECT_EQ(NewApp({kSecondEndpoint})->Ack(first), Code::kOk);
  EXPECT_EQ(app->Receive(ReceiveRequest("b1")).messages.at(0).body.view(), "2");
}

TEST_F(GrpcClusterTest, Transaction_IsCheckedThroughOneEndpoint_AndCommittedAtAnother) {
  StartWithTopicAtSecond();
  const auto app = NewApp();
  // The settings do not name the topic, so the send must register the producer.
  const App::Stream telemetry = app->Announce({.publishing = pb::Publishing()});
  const auto half =
      app->SendAll({NewMessage("m", {.message_type = pb::MessageType::kTransaction})}).entries.at(0);
  app->Idle(seconds(45));
  EXPECT_EQ(telemetry.commands->back().recover_orphaned_transaction_command.value().transaction_id,
            "0" + half.transaction_id);
  EXPECT_EQ(NewApp({kSecondEndpoint})->End(half, pb::TransactionResolution::kCommit), Code::kOk);
  EXPECT_EQ(app->Receive(ReceiveRequest("b1")).messages.size(), 1u);
}

TEST_F(GrpcClusterTest, IsolatedBroker_SendsClientsAway_AndReopensItsPort) {
  sim::SimHost controller_host{"controller", "10.0.0.77", 77, {}};
  sim::SimEnv controller_env(scheduler_, network_, controller_host, log_);
  BrokerOptions options = WithGrpc();
  options.enable_controller_mode = true;
  options.controller_addr = "10.0.0.77:9878";
  Start(options);
  const auto app = NewApp();
  const App::Stream telemetry = app->Open("Telemetry", Duration::zero());
  app->Tell(telemetry, {.settings = pb::Settings{.publishing = pb::Publishing()}});
  Run(seconds(12));
  EXPECT_TRUE(app->client().told_to_go_away());
  EXPECT_TRUE(telemetry.end->has_value());
  app->Reconnect();
  Run(seconds(1));
  EXPECT_TRUE(app->client().closed());

  namesrv::NamesrvOptions controller;
  controller.kv_config_path = "/namesrv/kvConfig.json";
  controller.tls.mode = net::TlsMode::kDisabled;
  controller.access.allow_anonymous = true;
  controller.enable_controller = true;
  controller.controller = {"g", "n0-10.0.0.77:9878", "n0", "/controller"};
  auto server = namesrv::Namesrv::Start(controller_env, std::move(controller));
  ASSERT_TRUE(server.ok()) << server.status().ToString();
  Run(seconds(5));
  app->Reconnect();
  EXPECT_EQ(app->Call("Heartbeat", pb::HeartbeatRequest{}).status.code, Code::kOk);
  controller_env.MarkKilled();
  server->reset();
  controller_env.FinishKill(sim::SimEnv::Loss::kProcess);
}

TEST_F(GrpcClusterTest, EndpointOfASlave_ServesTheMastersTopics) {
  StartWithTopic();
  StartSlave(WithGrpc(Slave()));
  const auto app = NewApp({kSecondEndpoint});
  EXPECT_EQ(app->Send(NewMessage("m")), Code::kOk);
  EXPECT_EQ(app->Ack(app->Receive().messages.at(0)), Code::kOk);
}

TEST_F(GrpcClusterTest, Sends_SpreadOverAllBrokers_AndAvoidOneThatHangs) {
  StartWithTopic();
  StartSlave(SecondBroker());
  CreateTopicAtSecond();
  const auto app = NewApp();
  for (int i = 0; i < 8; ++i) ASSERT_EQ(app->Send(NewMessage("m")), Code::kOk);
  EXPECT_EQ(app->Receive(ReceiveRequest("b0")).messages.size(), 4u);
  EXPECT_EQ(app->Receive(ReceiveRequest("b1")).messages.size(), 4u);
  network_.Block(kSlaveIp, kBrokerIp);
  int failures = 0;
  for (int i = 0; i < 20; ++i) {
    const auto response =
        app->Finish(app->Begin("SendMessage", pb::Encode(pb::SendMessageRequest{{NewMessage("m")}})));
    failures += response.status != 0 ||
                pb::Decode<pb::StatusResponse>(response.messages.at(0))->status.code != Code::kOk;
  }
  EXPECT_EQ(failures, 1);
  network_.RemoveAllFaults();
}

TEST_F(GrpcClusterTest, SendToAnUnreachableMaster_CountsAsAFailure_ButAnInvalidOneDoesNot) {
  BrokerOptions options = WithGrpc();
  options.metrics.exporter = net::MetricsExporter::kProm;
  Start(options);
  StartSlave(SecondBroker());
  CreateTopicAtSecond(1, "+message.type=NORMAL");
  const auto app = NewApp();
  network_.Reject(kSlave);
  EXPECT_NE(app->Send(NewMessage("")), Code::kOk);
  EXPECT_NE(app->Send(NewMessage("m")), Code::kOk);
  sim::SimHost host{"scraper", "10.0.0.78", 78, {}};
  sim::SimEnv env(scheduler_, network_, host, log_);
  const auto io = env.NewExecutor({"io", ExecutorKind::kIo});
  {
    sim::RawClient scraper(scheduler_, env, *io, {kBrokerIp, 5557});
    scraper.Send("GET /metrics HTTP/1.0\r\n\r\n");
    const std::string& page = scraper.received();
    EXPECT_EQ(page.substr(page.find('}', page.find("send_failures_total{")), 4), "} 1\n");
  }
  io->Stop();
}

TEST_F(GrpcClusterTest, NameServerHangs_KnownTopicsKeepWorking) {
  StartWithTopic();
  const auto app = NewApp();
  ASSERT_EQ(app->Send(NewMessage("m")), Code::kOk);
  network_.Block(kNamesrvIp, kBrokerIp);
  for (int i = 0; i < 5; ++i) {
    Run(seconds(11));
    const MonoTime start = scheduler_.now();
    EXPECT_EQ(app->Send(NewMessage("m")), Code::kOk);
    EXPECT_LT(scheduler_.now() - start, seconds(1));
  }
  EXPECT_EQ(app->Route().status.code, Code::kOk);
  EXPECT_EQ(app->Route("other").status.code, Code::kInternalServerError);
  network_.RemoveAllFaults();
}

TEST_F(GrpcClusterTest, NameServerRestarts_TopicKeepsItsQueuesAndItsType) {
  StartWithTopic(WithGrpc(), 8, "+message.type=FIFO");
  const auto app = NewApp();
  ASSERT_EQ(app->Route().message_queues.size(), 8u);
  namesrv_.Kill();
  namesrv_.Start();
  for (int i = 0; i < 10; ++i) {
    Run(milliseconds(200));
    EXPECT_EQ(app->Route().message_queues.size(), 8u);
    EXPECT_EQ(app->Send(NewMessage("m")), Code::kMessagePropertyConflictWithType);
  }
}

TEST_F(GrpcClusterTest, NameServerRestarts_AndOneBrokerRegistersLater_MessageGroupsDoNotMove) {
  StartWithTopic();
  StartSlave(SecondBroker());
  CreateTopicAtSecond();
  const auto app = NewApp();
  ASSERT_EQ(app->Route().message_queues.size(), 8u);
  network_.Block(kSlaveIp, kNamesrvIp);
  namesrv_.Kill();
  namesrv_.Start();
  Run(seconds(5));
  ASSERT_EQ(RouteOf("T").size(), 1u);
  EXPECT_EQ(app->Route().message_queues.size(), 8u);
  Run(seconds(11));
  EXPECT_EQ(app->Route().message_queues.size(), 4u);
  network_.RemoveAllFaults();
}

TEST_F(GrpcClusterTest, ReplicaGroupStopsBeforeTheFirstLookup_MessageGroupsDoNotMove) {
  StartWithTopic();
  StartSlave(SecondBroker());
  CreateTopicAtSecond();
  StopSlave();
  Run(seconds(60));
  ExpectMessageGroupsToStay();
}

TEST_F(GrpcClusterTest, ReplicaGroupHasOnlyASlave_MessageGroupsDoNotMove) {
  StartWithTopic();
  StartSlave(SecondBroker());
  CreateTopicAtSecond();
  StopSlave();
  StartSlave(SecondBroker(WithGrpc(Slave())));
  Run(seconds(15));
  ExpectMessageGroupsToStay();
}

TEST_F(GrpcClusterTest, FirstNameServerDoesNotKnowTheMaster_SendsSucceed) {
  const NamesrvProcess stale(scheduler_, network_, log_, "10.0.1.9");
  BrokerOptions options = WithGrpc();
  options.namesrv_addr = "10.0.1.9:9876;" + options.namesrv_addr;
  Start(options);
  StartSlave(SecondBroker());
  CreateTopicAtSecond();
  const auto app = NewApp();
  ASSERT_EQ(app->Send(NewMessage("m")), Code::kOk);
  EXPECT_EQ(app->Receive(ReceiveRequest("b1")).messages.size(), 1u);
  Stop();
}

TEST_F(GrpcClusterTest, BrokerThatIsNotRegisteredYet_ServesItsOwnTopics) {
  StartWithTopic(WithGrpc(), 8);
  namesrv_.Kill();
  namesrv_.Start();
  const auto app = NewApp();
  const pb::QueryRouteResponse route = app->Route();
  ASSERT_TRUE(RouteOf("T").empty());
  EXPECT_EQ(route.message_queues.size(), 8u);
}

TEST_F(GrpcClusterTest, SlaveOfAnUnregisteredMaster_DoesNotReportItsTopicsAsMissing) {
  StartWithTopic();
  StartSlave(WithGrpc(Slave()));
  Run(seconds(15));
  network_.Block(kBrokerIp, kNamesrvIp);
  namesrv_.Kill();
  namesrv_.Start();
  EXPECT_EQ(NewApp({kSecondEndpoint})->Send(NewMessage("m")), Code::kHaNotAvailable);
  EXPECT_TRUE(RouteOf("T").empty());
  network_.RemoveAllFaults();
}

TEST_F(GrpcClusterTest, Ack_AfterTheTopicWasDeleted_Gets40013) {
  StartWithTopicAtSecond();
  const auto app = NewApp();
  ASSERT_EQ(app->Send(NewMessage("m")), Code::kOk);
  const pb::Message message = app->Receive(PushReceiveRequest("b1")).messages.at(0);
  ASSERT_EQ(CallSlave(RequestCode::kDeleteTopicInBroker, proto::DeleteTopicRequestHeader{"T"}).code, 0);
  namesrv_.Kill();
  namesrv_.Start();
  for (int i = 0; i < 4; ++i) {
    Run(seconds(4));
    EXPECT_EQ(app->Ack(message), Code::kInvalidReceiptHandle);
  }
}

TEST_F(GrpcClusterTest, FullCache_KeepsWhatExists) {
  const auto app = NewApp();
  int fetches_of_existing = 0;
  app->With([&](GrpcClient*) {
    RefreshingCache<bool> cache(
        app->env().clock(), app->io(), [](const bool& exists) { return exists; },
        [&](const std::string& key, Completion<std::shared_ptr<const bool>> done) {
          fetches_of_existing += key == "T";
          done(std::make_shared<const bool>(key == "T"));
        });
    const auto find = [&cache](const std::string& key) {
      cache.Find(key, [](const Result<std::shared_ptr<const bool>>&) {});
    };
    find("T");
    for (size_t i = 0; i < limits::kGrpcCacheEntriesMax; ++i) find(StrCat(i));
    EXPECT_EQ(cache.Peek("0"), nullptr);
    find("T");
  });
  EXPECT_EQ(fetches_of_existing, 1);
}

TEST_F(GrpcClusterTest, LookupsOfManyUnknownTopics_AreLimited_AndDoNotAffectKnownOnes) {
  StartWithTopic();
  const auto app = NewApp();
  ASSERT_EQ(app->Send(NewMessage("m")), Code::kOk);
  network_.Block(kNamesrvIp, kBrokerIp);
  for (size_t i = 0; i < limits::kGrpcLookupsMax; ++i)
    app->Begin("QueryRoute", pb::Encode(pb::QueryRouteRequest{Named(StrCat("t", i))}));
  EXPECT_EQ(app->Route("another").status.code, Code::kTooManyRequests);
  EXPECT_EQ(app->Send(NewMessage("m")), Code::kOk);
  network_.RemoveAllFaults();
}

TEST_F(GrpcClusterTest, Crash_WithCallsInFlight_ReleasesEverything) {
  StartWithTopicAtSecond();
  const auto app = NewApp();
  const App::Stream telemetry = app->Announce(ConsumerSettings());
  pb::ReceiveMessageRequest request = PushReceiveRequest("b1");
  request.long_polling_timeout = pb::DurationOf(20'000);
  const App::Stream poll = app->Begin("ReceiveMessage", pb::Encode(request));
  Run(seconds(1));
  Crash();
  EXPECT_NE(app->Finish(poll).status, 0);
  Run(seconds(1));
  EXPECT_TRUE(Members(kSlave).empty());
}

}  // namespace
}  // namespace orbitmq::broker::grpc
