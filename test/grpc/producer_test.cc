// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "broker/grpc/cluster_view.h"
#include "test/grpc/grpc_fixture.h"

namespace orbitmq::broker::grpc {
namespace {

using Resolution = pb::TransactionResolution;
using GrpcProducerTest = GrpcFixture;

pb::Message HalfMessage(std::string body) {
  return NewMessage(std::move(body), {.message_type = pb::MessageType::kTransaction});
}

TEST_F(GrpcProducerTest, Start_StandardPortInUse_Warns_AndAnotherPortFails) {
  StartProcess();
  const auto io = broker_env_->NewExecutor({"other", ExecutorKind::kIo});
  const auto ignore = std::make_shared<UniqueFunction<void(std::unique_ptr<Connection>)>>([](auto) {});
  const auto standard = broker_env_->network().Listen({{"", kStandardGrpcPort}, {io.get()}}, ignore);
  const auto other = broker_env_->network().Listen({{"", 9000}, {io.get()}}, ignore);
  BrokerOptions options = WithGrpc();
  options.grpc_server_port = 9000;
  EXPECT_NE(TryStart(options).text().find("grpcServerPort"), std::string::npos);
  ASSERT_TRUE(TryStart(WithGrpc()).ok());
  EXPECT_TRUE(Logged("the gRPC endpoint is not available"));
  EXPECT_FALSE(broker_->grpc_address());
}

TEST_F(GrpcProducerTest, Route_EchoesTheClientsHostAndPort) {
  StartWithTopic(WithGrpc(), 3, "+message.type=FIFO");
  const auto route = NewApp()->Route("T", {pb::AddressScheme::kDomainName, {{"lb.example", 443}}});
  ASSERT_EQ(route.message_queues.size(), 3u) << route.status.message;
  const pb::MessageQueue& queue = route.message_queues[2];
  EXPECT_EQ(queue.id, 2);
  EXPECT_EQ(queue.permission, pb::Permission::kReadWrite);
  EXPECT_EQ(queue.accept_message_types, std::vector{pb::MessageType::kFifo});
  EXPECT_EQ(queue.broker.name, "b0");
  EXPECT_EQ(queue.broker.endpoints.addresses.at(0).host, "lb.example");
  EXPECT_EQ(queue.broker.endpoints.addresses.at(0).port, 443);
}

TEST_F(GrpcProducerTest, UnknownTopic_IsCreatedByTheFirstSend_NotByItsRoute) {
  Start(WithGrpc());
  Run(seconds(1));
  const auto app = NewApp();
  EXPECT_EQ(app->Route().message_queues.size(), 4u);
  EXPECT_TRUE(RouteOf("T").empty());
  pb::ReceiveMessageRequest early = ReceiveRequest();
  early.long_polling_timeout = pb::DurationOf(10'000);
  const App::Stream waiting = app->Begin("ReceiveMessage", pb::Encode(early));
  Run(seconds(2));
  EXPECT_EQ(app->Send(NewMessage("first")), Code::kOk);
  EXPECT_EQ(app->FinishReceive(waiting).messages.size(), 1u);
  EXPECT_EQ(app->Route().message_queues.size(), 4u);
}

TEST_F(GrpcProducerTest, UnknownTopic_WithoutAutoCreation_IsNotFound_UntilItIsCreated) {
  BrokerOptions options = WithGrpc();
  options.auto_create_topic_enable = false;
  Start(options);
  const auto app = NewApp();
  EXPECT_EQ(app->Route().status.code, Code::kTopicNotFound);
  EXPECT_EQ(app->Send(NewMessage("m")), Code::kTopicNotFound);
  CreateTopic("T");
  Run(seconds(1));
  EXPECT_EQ(app->Send(NewMessage("m")), Code::kOk);
  DeleteTopic("T");
  EXPECT_EQ(app->Send(NewMessage("m")), Code::kTopicNotFound);
}

TEST_F(GrpcProducerTest, Broker_WithoutNameServers_ServesItsOwnTopics) {
  StartWithTopic(WithGrpc(Options()));
  const auto app = NewApp();
  EXPECT_EQ(app->Send(NewMessage("m")), Code::kOk);
  EXPECT_EQ(app->Receive().messages.size(), 1u);
}

TEST_F(GrpcProducerTest, Send_IsReadByARemotingConsumerWithAllAttributes) {
  StartWithTopic(WithGrpc(), 1);
  pb::Message message = NewMessage("hello", {.tag = "tag",
                                             .keys = {"k1", "k2"},
                                             .message_id = "ID",
                                             .born_host = "app",
                                             .message_group = "g",
                                             .trace_context = "trace"});
  message.user_properties = {{"colour", "蓝"}};
  ASSERT_EQ(NewApp()->Send(message), Code::kOk);
  const auto pulled = PullAll("T");
  ASSERT_EQ(pulled.size(), 1u);
  EXPECT_EQ(pulled[0].body, "hello");
  const PropertyMap expected = {{"TAGS", "tag"},       {"KEYS", "k1 k2"},      {"UNIQ_KEY", "ID"},
                                {"__BORNHOST", "app"}, {"__SHARDINGKEY", "g"}, {"TRACE_CONTEXT", "trace"},
                                {"colour", "蓝"},      {"PGROUP", "T"}};
  for (const auto& [name, value] : expected)
    EXPECT_EQ(FindProperty(pulled[0].properties, name), value) << name;
}

TEST_F(GrpcProducerTest, Send_GzipBody_IsStoredSoThatRemotingConsumersCanReadIt) {
  StartWithTopic(WithGrpc(), 1);
  const std::string gzip = FromHex("1F8B0800000000000003CB48CDC9C9070086A6103605000000").value();
  const auto app = NewApp();
  ASSERT_EQ(app->Send(NewMessage(gzip, {.body_encoding = pb::Encoding::kGzip})), Code::kOk);
  EXPECT_TRUE(PullAll("T").at(0).body.starts_with('\x78')) << "expected a zlib header";
  EXPECT_EQ(app->Receive().messages.at(0).body.view(), "hello");
  EXPECT_EQ(app->Send(NewMessage(gzip.substr(0, 15), {.body_encoding = pb::Encoding::kGzip})),
            Code::kMessageCorrupted);
}

TEST_F(GrpcProducerTest, Send_InvalidMessage_GetsTheProxysCode) {
  StartWithTopic();
  const auto with_property = [](std::string name, std::string value) {
    pb::Message message = NewMessage("m");
    message.user_properties = {{std::move(name), std::move(value)}};
    return message;
  };
  const std::pair<pb::Message, Code> cases[] = {
      {NewMessage(""), Code::kMessageBodyEmpty},
      {NewMessage(std::string((1 << 20) + 1, 'x')), Code::kMessageBodyTooLarge},
      {NewMessage("m", {}, "no spaces"), Code::kIllegalTopic},
      {NewMessage("m", {}, "RMQ_SYS_TRANS_HALF_TOPIC"), Code::kIllegalTopic},
      {NewMessage("m", {.tag = "a|b"}), Code::kIllegalMessageTag},
      {NewMessage("m", {.keys = {" "}}), Code::kIllegalMessageKey},
      {NewMessage("m", {.message_id = "a\2DELAY\0013"}), Code::kIllegalMessageId},
      {NewMessage("m", {.born_host = "a\2DELAY\0013"}), Code::kBadRequest},
      {NewMessage("m", {.delivery_timestamp = pb::Timestamp{INT64_MAX}}), Code::kIllegalDeliveryTime},
      {NewMessage("m", {.message_group = std::string(64, 'g')}), Code::kIllegalMessageGroup},
      {NewMessage("m", {.lite_topic = "a$b"}), Code::kIllegalLiteTopic},
      {NewMessage("m", {.priority = -1}), Code::kBadRequest},
      {with_property("REAL_TOPIC", "other"), Code::kIllegalMessagePropertyKey},
      {with_property("INNER_MULTI_DISPATCH", "%LMQ%a"), Code::kIllegalMessagePropertyKey},
      {with_property("a", "b\2DELAY\0013"), Code::kIllegalMessagePropertyKey},
      {with_property("a", std::string(16 << 10, 'v')), Code::kMessagePropertiesTooLarge}};
  const auto app = NewApp();
  for (const auto& [message, code] : cases) EXPECT_EQ(app->Send(message), code) << static_cast<int>(code);
  EXPECT_EQ(app->SendAll({}).status.code, Code::kMessageCorrupted);
  EXPECT_EQ(app->SendAll({NewMessage("a"), NewMessage("b", {}, "U")}).status.code, Code::kMessageCorrupted);
  EXPECT_TRUE(app->Receive().messages.empty());
}

TEST_F(GrpcProducerTest, Send_ToATopicWithAType_AcceptsOnlyThatType) {
  StartWithTopic(WithGrpc(), 4, "+message.type=FIFO");
  const auto app = NewApp();
  EXPECT_EQ(app->Send(NewMessage("m")), Code::kMessagePropertyConflictWithType);
  EXPECT_EQ(app->Send(NewMessage("m", {.message_group = "g"})), Code::kOk);
}

// The expected queues were recorded from Apache's proxy 5.5.0.
TEST(GrpcQueueTest, MessageGroup_MapsToTheSameQueueAsInApachesProxy) {
  const TopicLayout layout{.masters = {{.name = "a", .write_queues = 3}, {.name = "b", .write_queues = 5}},
                           .ring = {{"a", 3}, {"b", 5}}};
  for (const auto& [group, index] :
       {std::pair{"a", 0}, {"order-1", 3}, {"order-2", 2}, {"user42", 1}, {"k7", 7}, {"订单", 7}}) {
    const TopicQueue queue = QueueOfMessageGroup(layout, group).value();
    EXPECT_EQ((queue.master->name == "b" ? 3 : 0) + queue.id, index) << group;
  }
}

TEST_F(GrpcProducerTest, Batch_GetsOneEntryPerMessage_AndKeepsGroupsInTheirQueues) {
  StartWithTopic(WithGrpc(), 8);
  const auto app = NewApp();
  const auto plain =
      app->SendAll({NewMessage("a", {.message_id = "A"}), NewMessage("b", {.message_id = "B"})});
  ASSERT_EQ(plain.entries.size(), 2u) << plain.status.message;
  EXPECT_EQ(plain.entries[1].message_id, "B");
  EXPECT_EQ(plain.entries[1].offset, 1);
  EXPECT_EQ(app->Receive().messages.size(), 2u);
  const auto grouped =
      app->SendAll({NewMessage("c", {.message_group = "order-1"}), NewMessage("d", {.message_group = "k7"})});
  EXPECT_EQ(grouped.status.code, Code::kOk);
  EXPECT_EQ(PullAll("T", 3).back().body, "c");
  EXPECT_EQ(PullAll("T", 7).back().body, "d");
}

TEST_F(GrpcProducerTest, Batch_ToABatchQueueTopic_IsReceivedAsSingleMessages) {
  StartWithTopic(WithGrpc(), 1, "+queue.type=BatchCQ");
  std::string batch;
  for (const char* body : {"a", "b"}) AppendBatchEntry({.body = body, .properties = ""}, batch);
  ASSERT_EQ(BrokerFixture::Send({.body = batch, .properties = "UNIQ_KEY\1batch\2", .batch = true}).code, 0);
  const auto app = NewApp();
  ASSERT_EQ(app->SendAll({NewMessage("c"), NewMessage("d")}).status.code, Code::kOk);
  const Received received = app->Receive();
  ASSERT_EQ(received.messages.size(), 4u) << received.status.message;
  EXPECT_EQ(received.messages[1].body.view(), "b");
}

TEST_F(GrpcProducerTest, DelayedMessage_ArrivesOnTime_UnlessItIsRecalled) {
  StartWithTopic();
  const auto app = NewApp();
  const pb::Timestamp due = TimeIn(5000);
  ASSERT_EQ(app->Send(NewMessage("kept", {.delivery_timestamp = due})), Code::kOk);
  const pb::SendResultEntry sent =
      app->SendAll({NewMessage("recalled", {.delivery_timestamp = due})}).entries.at(0);
  const auto recalled = app->Call<pb::RecallMessageResponse>(
      "RecallMessage", pb::RecallMessageRequest{Named("T"), sent.recall_handle});
  EXPECT_EQ(recalled.message_id, sent.message_id) << recalled.status.message;
  EXPECT_EQ(app->Call("RecallMessage", pb::RecallMessageRequest{Named("T"), "x"}).status.code,
            Code::kBadRequest);
  EXPECT_TRUE(app->Receive().messages.empty());
  Run(seconds(6));
  const Received received = app->Receive();
  ASSERT_EQ(received.messages.size(), 1u);
  EXPECT_EQ(received.messages[0].system_properties.message_type, pb::MessageType::kDelay);
  EXPECT_EQ(pb::MillisOf(received.messages[0].system_properties.delivery_timestamp.value()),
            pb::MillisOf(due));
}

TEST_F(GrpcProducerTest, Transaction_EndsAfter30Seconds_AndAfterARestart_AndStaysEndedAfterACrash) {
  StartWithTopic();
  auto app = NewApp();
  const pb::SendResultEntry committed = app->SendAll({HalfMessage("committed")}).entries.at(0);
  const pb::SendResultEntry rolled_back = app->SendAll({HalfMessage("rolled back")}).entries.at(0);
  EXPECT_TRUE(app->Receive().messages.empty());
  Run(seconds(31));
  Stop();
  Start(WithGrpc());
  Run(seconds(1));
  app = NewApp();
  EXPECT_EQ(app->End(committed, Resolution::kCommit), Code::kOk);
  EXPECT_EQ(app->End(rolled_back, Resolution::kRollback), Code::kOk);
  Crash();
  Start(WithGrpc());
  Run(seconds(1));
  app = NewApp();
  EXPECT_EQ(app->End(rolled_back, Resolution::kCommit), Code::kPreconditionFailed);
  const Received received = app->Receive();
  ASSERT_EQ(received.messages.size(), 1u);
  EXPECT_EQ(received.messages[0].body.view(), "committed");
}

TEST_F(GrpcProducerTest, EndTransaction_WithAWrongIdOrResolution_CommitsNothing) {
  StartWithTopic();
  const auto app = NewApp();
  const pb::SendResultEntry half = app->SendAll({HalfMessage("half")}).entries.at(0);
  EXPECT_EQ(app->End(half, Resolution::kUnspecified), Code::kBadRequest);
  EXPECT_EQ(app->End({.message_id = half.message_id, .transaction_id = "x"}, Resolution::kCommit),
            Code::kInvalidTransactionId);
  EXPECT_EQ(app->End({.transaction_id = half.transaction_id}, Resolution::kCommit), Code::kIllegalMessageId);
  EXPECT_NE(app->End({.message_id = std::string(34, 'B'), .transaction_id = half.transaction_id},
                     Resolution::kCommit),
            Code::kOk);
  EXPECT_TRUE(app->Receive().messages.empty());
}

TEST_F(GrpcProducerTest, OrphanedTransaction_IsCheckedWithAnotherProducer) {
  StartWithTopic();
  ASSERT_EQ(NewApp()->Send(HalfMessage("orphan")), Code::kOk);
  const auto app = NewApp();
  const App::Stream telemetry = app->Announce(ProducerSettings());
  EXPECT_EQ(telemetry.commands->at(0).settings->publishing->max_body_size, 1 << 20);
  app->Idle(seconds(45));
  ASSERT_EQ(telemetry.commands->size(), 2u);
  const auto check = telemetry.commands->back().recover_orphaned_transaction_command.value();
  EXPECT_EQ(check.message.topic.name, "T");
  EXPECT_EQ(check.message.body.view(), "orphan");
  EXPECT_EQ(
      app->End({{}, check.message.system_properties.message_id, check.transaction_id}, Resolution::kCommit),
      Code::kOk);
  EXPECT_EQ(app->Receive().messages.size(), 1u);
}

// Like the Go client, this one does not say that it is responding to a check.
TEST_F(GrpcProducerTest, Commit_AfterTheRollbackOfACheck_IsDelivered) {
  StartWithTopic();
  const auto app = NewApp();
  const App::Stream telemetry = app->Announce(ProducerSettings());
  const pb::SendResultEntry half = app->SendAll({HalfMessage("slow")}).entries.at(0);
  app->Idle(seconds(45));
  const auto check = telemetry.commands->back().recover_orphaned_transaction_command.value();
  EXPECT_EQ(app->End({{}, half.message_id, check.transaction_id}, Resolution::kRollback), Code::kOk);
  EXPECT_EQ(app->End(half, Resolution::kCommit), Code::kOk);
  EXPECT_EQ(app->Receive().messages.size(), 1u);
}

// This is the state of the Python client after a broker restart.
TEST_F(GrpcProducerTest, ProducerWithoutATelemetryStream_DoesNotUseUpTheChecks) {
  BrokerOptions options = WithGrpc();
  options.transaction_check_max = 3;
  StartWithTopic(options);
  const auto app = NewApp();
  ASSERT_EQ(app->Send(HalfMessage("open")), Code::kOk);
  app->Idle(seconds(600));
  const App::Stream telemetry = app->Announce(ProducerSettings());
  app->Idle(seconds(5));
  EXPECT_EQ(telemetry.commands->back().recover_orphaned_transaction_command.value().message.body.view(),
            "open");
}

TEST_F(GrpcProducerTest, Send_WithoutASynchronousSlave_IsNotReportedAsASuccess) {
  BrokerOptions options = WithGrpc();
  options.broker_role = BrokerRole::kSyncMaster;
  options.in_sync_replicas = 2;
  StartWithTopic(options);
  EXPECT_EQ(NewApp()->Send(NewMessage("m")), Code::kInternalServerError);
}

}  // namespace
}  // namespace orbitmq::broker::grpc
