// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/message/compression.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/running_info.h"
#include "test/grpc/grpc_fixture.h"

namespace orbitmq::broker::grpc {
namespace {

class GrpcConsumerTest : public GrpcFixture {
 protected:
  void SetUp() override {
    StartWithTopic(WithGrpc(), 1);
    app_ = NewApp();
  }
  pb::Message SendAndReceive(const pb::ReceiveMessageRequest& request = ReceiveRequest()) {
    EXPECT_EQ(app_->Send(NewMessage("m")), Code::kOk);
    return app_->Receive(request).messages.at(0);
  }
  void SendCompressed(const std::string& plain, Compression compression) {
    ASSERT_EQ(
        Send({.body = Compress(plain, compression, 1).value(), .sys_flag = WithCompression(0, compression)})
            .code,
        0);
  }

  std::unique_ptr<App> app_;
};

TEST_F(GrpcConsumerTest, ReceiveAndAck_AnotherGroupWaitsForTheDisk_AreServed) {
  ASSERT_EQ(app_->Ack(SendAndReceive()), Code::kOk);
  Stop();
  Start(WithGrpc());
  Run(seconds(2));
  app_ = NewApp();
  pb::ReceiveMessageRequest backlog = ReceiveRequest();
  backlog.group = Named("Backlog");
  broker_host_.disk.SlowReads(std::chrono::hours(1));
  app_->Begin("ReceiveMessage", pb::Encode(backlog));
  Run(seconds(1));
  broker_host_.disk.SlowReads({});
  EXPECT_EQ(app_->Ack(SendAndReceive()), Code::kOk);
}

TEST_F(GrpcConsumerTest, Receive_MessageOfARemotingProducer_HasAllAttributes) {
  ASSERT_EQ(
      Send({.properties = "TAGS\1tag\2KEYS\1k1 k2\2UNIQ_KEY\1ID\2__SHARDINGKEY\1g\2latin1\1caf\xe9\2"}).code,
      0);
  const pb::Message message = app_->Receive().messages.at(0);
  const pb::SystemProperties& system = message.system_properties;
  EXPECT_EQ(message.body.view(), "hello");
  EXPECT_EQ(system.tag, "tag");
  EXPECT_EQ(system.keys, (std::vector<std::string>{"k1", "k2"}));
  EXPECT_EQ(system.message_id, "ID");
  EXPECT_EQ(system.message_group, "g");
  EXPECT_EQ(system.delivery_attempt, 1);
  EXPECT_EQ(system.body_digest->checksum, "5D41402ABC4B2A76B9719D911017C592");
  EXPECT_EQ(message.user_properties, (pb::StringMap{{"__SHARDINGKEY", "g"}, {"latin1", "caf\xef\xbf\xbd"}}));
}

TEST_F(GrpcConsumerTest, Receive_CompressedBodies_ArriveDecompressed) {
  for (const auto compression : {Compression::kZlib, Compression::kLz4, Compression::kZstd})
    SendCompressed(std::string(1 << 20, 'x'), compression);
  const Received received = app_->Receive();
  ASSERT_EQ(received.messages.size(), 3u);
  for (const pb::Message& message : received.messages) {
    EXPECT_EQ(message.system_properties.body_encoding, pb::Encoding::kIdentity);
    EXPECT_TRUE(message.body.view() == std::string(1 << 20, 'x'));
  }
}

TEST_F(GrpcConsumerTest, Receive_DecompressionBomb_IsSkipped_AndBecomesADeadLetter) {
  PutGroup({.retry_max_times = 0});
  SendCompressed(std::string(16 << 20, 'x'), Compression::kZstd);
  Send();
  const Received received = app_->Receive();
  ASSERT_EQ(received.messages.size(), 1u);
  EXPECT_EQ(app_->Ack(received.messages[0]), Code::kOk);
  EXPECT_TRUE(Logged("cannot deliver a message to a gRPC consumer"));
  Run(seconds(12));
  EXPECT_EQ(PullAll("%DLQ%G").size(), 1u);
}

TEST_F(GrpcConsumerTest, Receive_UndeliverableMessageInAnOrderedGroup_BlocksOnlyItsQueue) {
  ASSERT_EQ(CreateTopic("T", 3).code, 0);
  PutGroup({.consume_message_orderly = true});
  const int32_t compressed = WithCompression(0, Compression::kZstd);
  for (const QueueId queue : {0, 1, 2}) {
    Send({.body = StrCat("first in ", queue), .queue_id = queue});
    Send({.body = "corrupt", .queue_id = queue, .sys_flag = compressed});
    Send({.body = "blocked", .queue_id = queue});
  }
  const Received received = app_->Receive();
  EXPECT_EQ(received.messages.size(), 3u);
  for (const pb::Message& message : received.messages) EXPECT_TRUE(message.body.view().starts_with("first"));
}

TEST_F(GrpcConsumerTest, Ack_OfManyMessages_HasOneResultForEach) {
  pb::AckMessageRequest request{Named("G"), Named("T")};
  for (int i = 0; i < 50; ++i) {
    request.entries.push_back({"good", *SendAndReceive().system_properties.receipt_handle});
    request.entries.push_back({"bad", "garbage"});
  }
  request.entries.pop_back();
  const auto response = app_->Call<pb::AckMessageResponse>("AckMessage", request);
  EXPECT_EQ(response.entries.size(), 99u);
  for (const auto& entry : response.entries)
    EXPECT_EQ(entry.status.code == Code::kOk, entry.message_id == "good");
}

TEST_F(GrpcConsumerTest, Receive_TagWithTheSameHash_IsNotDelivered) {
  for (const char* tag : {"Aa", "BB"}) app_->Send(NewMessage(tag, {.tag = tag}));
  pb::ReceiveMessageRequest request = ReceiveRequest();
  request.filter_expression = {pb::FilterType::kTag, "BB"};
  const Received received = app_->Receive(request);
  ASSERT_EQ(received.messages.size(), 1u);
  EXPECT_EQ(received.messages[0].body.view(), "BB");
  app_->Ack(received.messages[0]);
  Run(seconds(12));
  EXPECT_EQ(app_->Receive().status.code, Code::kMessageNotFound);
}

TEST_F(GrpcConsumerTest, Receive_AnotherMemberWantsTheMessage_WaitsUntilThatMemberNarrowsItsFilter) {
  const auto wide = NewApp({.metadata = {{"x-mq-client-id", "wide"}}});
  const auto telemetry = wide->Announce(ConsumerSettings());
  pb::ReceiveMessageRequest request = ReceiveRequest();
  request.filter_expression = {pb::FilterType::kTag, "paid"};
  EXPECT_EQ(app_->Receive(request).status.code, Code::kMessageNotFound);
  for (const char* tag : {"refunded", "paid"}) app_->Send(NewMessage(tag, {.tag = tag}));
  EXPECT_EQ(app_->Receive(request).status.code, Code::kMessageNotFound);
  EXPECT_EQ(wide->Receive(request).messages.at(0).body.view(), "paid");
}

TEST_F(GrpcConsumerTest, Receive_InvalidRequest_GetsTheProxysCode) {
  const auto code_with = [this](auto change) {
    pb::ReceiveMessageRequest request = ReceiveRequest();
    change(request);
    return app_->Receive(request).status.code;
  };
  EXPECT_EQ(code_with([](auto& r) { r.invisible_duration.reset(); }), Code::kIllegalInvisibleTime);
  EXPECT_EQ(code_with([](auto& r) { r.batch_size = 0; }), Code::kBadRequest);
  EXPECT_EQ(code_with([](auto& r) { r.group.name = ""; }), Code::kIllegalConsumerGroup);
  EXPECT_EQ(code_with([](auto& r) { r.filter_expression.expression = "||"; }),
            Code::kIllegalFilterExpression);
  EXPECT_EQ(code_with([](auto& r) { r.long_polling_timeout = {{-1}}; }), Code::kIllegalPollingTime);
  EXPECT_EQ(code_with([](auto& r) { r.message_queue.broker.name = "gone"; }), Code::kHaNotAvailable);
}

TEST_F(GrpcConsumerTest, Receive_LongPoll_EndsBeforeTheDeadline) {
  pb::ReceiveMessageRequest request = ReceiveRequest();
  request.long_polling_timeout = pb::DurationOf(3'600'000);
  const App::Stream stream = app_->Open("ReceiveMessage", seconds(3));
  app_->With([&](GrpcClient* client) {
    client->Send(stream.id, pb::Encode(request));
    client->EndRequest(stream.id);
  });
  EXPECT_EQ(app_->FinishReceive(stream).status.code, Code::kMessageNotFound);
}

TEST_F(GrpcConsumerTest, Receive_Cancelled_DoesNotHideTheNextMessage) {
  pb::ReceiveMessageRequest request = ReceiveRequest();
  request.long_polling_timeout = pb::DurationOf(20'000);
  const App::Stream cancelled = app_->Begin("ReceiveMessage", pb::Encode(request));
  Run(seconds(1));
  app_->With([&](GrpcClient* client) { client->Cancel(cancelled.id); });
  Run(seconds(1));
  EXPECT_EQ(SendAndReceive().system_properties.delivery_attempt, 1);
}

TEST_F(GrpcConsumerTest, DeadHandles_Get40013) {
  const pb::Message acked = SendAndReceive();
  EXPECT_EQ(app_->Ack(acked), Code::kOk);
  EXPECT_EQ(app_->Ack(acked), Code::kOk);
  EXPECT_EQ(app_->Change(acked, 1000).status.code, Code::kInvalidReceiptHandle);
  const pb::Message expired = SendAndReceive();
  Run(seconds(11));
  EXPECT_EQ(app_->Ack(expired), Code::kInvalidReceiptHandle);
  for (const char* garbage : {"", "garbage", "0 9 9 0 0 b0 0", "0 -9223372036854775808 0 0 0 b0 0 0 0",
                              "0 9999999999999 1 0 0 b0 77 0 0", "0 9999999999999 1 0 0 b0 0 77 0"}) {
    EXPECT_EQ(app_->AckHandle(garbage), Code::kInvalidReceiptHandle) << garbage;
  }
  const pb::Message again = app_->Receive().messages.at(0);
  EXPECT_EQ(again.system_properties.delivery_attempt, 2);
  EXPECT_EQ(again.topic.name, "T");
  const auto mixed = app_->Call<pb::AckMessageResponse>(
      "AckMessage",
      pb::AckMessageRequest{
          Named("G"), Named("T"), {{"a", "x"}, {"b", *again.system_properties.receipt_handle}}});
  EXPECT_EQ(mixed.status.code, Code::kMultipleResults);
  EXPECT_EQ(mixed.entries.at(1).status.code, Code::kOk);
  Run(seconds(12));
  EXPECT_TRUE(app_->Receive().messages.empty());
}

TEST_F(GrpcConsumerTest, ChangeInvisibleDuration_ReturnsAHandleThatOutlivesTheFirst) {
  const auto changed = app_->Change(SendAndReceive(), 60'000);
  Run(seconds(30));
  EXPECT_TRUE(app_->Receive().messages.empty());
  EXPECT_EQ(app_->AckHandle(changed.receipt_handle), Code::kOk);
  Run(seconds(40));
  EXPECT_TRUE(app_->Receive().messages.empty());
}

TEST_F(GrpcConsumerTest, PushConsumer_KeepsItsMessageAcrossAReconnect_AndAcksWithItsFirstHandle) {
  const pb::Message message = SendAndReceive(PushReceiveRequest());
  app_->Idle(seconds(25));
  app_->Reconnect();
  app_->Idle(seconds(200));
  EXPECT_TRUE(app_->Receive().messages.empty());
  EXPECT_EQ(app_->Ack(message), Code::kOk);
  app_->Idle(seconds(70));
  EXPECT_TRUE(app_->Receive().messages.empty());
}

TEST_F(GrpcConsumerTest, PushConsumer_RetryDelay_IsNotOverriddenByARenewal) {
  ASSERT_EQ(app_->Change(SendAndReceive(PushReceiveRequest()), 45'000).status.code, Code::kOk);
  app_->Idle(seconds(46));
  EXPECT_EQ(app_->Receive().messages.at(0).system_properties.delivery_attempt, 2);
}

TEST_F(GrpcConsumerTest, PushConsumer_ThatTerminates_ReturnsItsMessagesAndLeavesTheGroup) {
  app_->Announce(ConsumerSettings());
  SendAndReceive(PushReceiveRequest());
  EXPECT_EQ(app_->Call("NotifyClientTermination", pb::NotifyClientTerminationRequest{Named("G")}).status.code,
            Code::kOk);
  Run(milliseconds(100));
  EXPECT_TRUE(Members().empty());
  EXPECT_EQ(NewApp()->Receive().messages.at(0).system_properties.delivery_attempt, 1);
}

TEST_F(GrpcConsumerTest, PushConsumer_ThatDies_LosesItsMessages) {
  app_->Announce(ConsumerSettings());
  SendAndReceive(PushReceiveRequest());
  app_->Disconnect();
  Run(seconds(95));
  EXPECT_TRUE(Members().empty());
  EXPECT_EQ(NewApp()->Receive().messages.size(), 1u);
}

TEST_F(GrpcConsumerTest, OversizedMessage_TravelsAlone_WithoutCostingTheOthersAnAttempt) {
  for (const bool ordered : {false, true}) {
    PutGroup({.consume_message_orderly = ordered});
    Send({.body = "a"});
    SendCompressed(std::string(4 << 20, 'x'), Compression::kZstd);
    Send({.body = "b"});
    std::string responses;
    for (int i = 0; i < 3; ++i, responses += '|') {
      for (const pb::Message& message : app_->Receive().messages) {
        EXPECT_EQ(message.system_properties.delivery_attempt, 1);
        responses += message.body.view().front();
        app_->Ack(message);
      }
    }
    EXPECT_EQ(responses, ordered ? "a|x|b|" : "ab|x||");
  }
}

TEST_F(GrpcConsumerTest, OversizedMessage_ThatTheClientRejects_IsReported) {
  SendCompressed(std::string(4 << 20, 'x'), Compression::kZstd);
  app_->Ack(app_->Receive().messages.at(0));
  EXPECT_EQ(RuntimeValue("grpcOversized@G"), "");
  SendCompressed(std::string(4 << 20, 'x'), Compression::kZstd);
  app_ = NewApp({.reads_responses = false});
  const App::Stream receive = app_->Begin("ReceiveMessage", pb::Encode(ReceiveRequest()));
  Run(seconds(1));
  app_->With([&](GrpcClient* client) { client->Cancel(receive.id); });
  Run(seconds(1));
  EXPECT_NE(RuntimeValue("grpcOversized@G").find(" of topic T has 419"), std::string::npos);
}

TEST_F(GrpcConsumerTest, ConcurrentLargeReceives_AreSentAsFastAsTheClientReads) {
  for (int i = 0; i < 8; ++i) SendCompressed(std::string(10 << 20, 'x'), Compression::kZstd);
  pb::ReceiveMessageRequest request = ReceiveRequest();
  request.batch_size = 1;
  request.long_polling_timeout = pb::DurationOf(20'000);
  std::vector<App::Stream> streams;
  for (int i = 0; i < 8; ++i) streams.push_back(app_->Begin("ReceiveMessage", pb::Encode(request)));
  for (const App::Stream& stream : streams) EXPECT_EQ(app_->FinishReceive(stream).messages.size(), 1u);
}

TEST_F(GrpcConsumerTest, ConsumerWithoutSettings_IsAMember_AndReportsItsRates) {
  for (int i = 0; i < 3; ++i) Send();
  const Received received = app_->Receive(PushReceiveRequest());
  app_->Change(received.messages.at(0), 60'000);
  app_->Ack(received.messages.at(1));
  app_->Ack(received.messages.at(2));
  app_->Idle(seconds(11));
  EXPECT_EQ(Members().size(), 1u);
  const auto info = BodyOf<proto::ConsumerRunningInfo>(caller_->CallAt(
      kMaster, proto::MakeRequest(RequestCode::kGetConsumerRunningInfo,
                                  proto::GetConsumerRunningInfoRequestHeader{"G", "client"})));
  EXPECT_EQ(info.subscription_set.at(0).topic, "T");
  EXPECT_NEAR(info.status_table.at("T").consume_ok_tps, 0.2, 0.01);
  EXPECT_NEAR(info.status_table.at("T").consume_failed_tps, 0.1, 0.01);
}

TEST_F(GrpcConsumerTest, SimpleConsumerDoesNotAcknowledge_EachRedeliveryCountsAsAFailure) {
  Send();
  pb::ReceiveMessageRequest request = ReceiveRequest();
  request.invisible_duration = pb::DurationOf(10'000);
  ASSERT_EQ(app_->Receive(request).messages.size(), 1u);
  app_->Idle(seconds(15));
  ASSERT_EQ(app_->Receive(request).messages.size(), 1u);
  app_->Idle(seconds(8));
  const auto info = BodyOf<proto::ConsumerRunningInfo>(caller_->CallAt(
      kMaster, proto::MakeRequest(RequestCode::kGetConsumerRunningInfo,
                                  proto::GetConsumerRunningInfoRequestHeader{"G", "client"})));
  EXPECT_NEAR(info.status_table.at("T").consume_failed_tps, 0.1, 0.01);
}

TEST_F(GrpcConsumerTest, OrderedGroup_BlocksItsQueue_UntilTheMessageIsADeadLetter) {
  PutGroup({.consume_message_orderly = true, .retry_max_times = 2});
  const pb::Settings settings = app_->Announce(ConsumerSettings()).commands->at(0).settings.value();
  EXPECT_EQ(settings.subscription->fifo, true);
  EXPECT_EQ(settings.backoff_policy->max_attempts, 3);
  EXPECT_EQ(settings.backoff_policy->customized_backoff->next.size(), 18u);
  pb::ReceiveMessageRequest request = PushReceiveRequest();
  request.attempt_id = "first";
  SendAndReceive(request);
  app_->Send(NewMessage("next"));
  const Received repeated = app_->Receive(request);
  ASSERT_EQ(repeated.messages.size(), 1u);
  request.attempt_id = "second";
  app_->Idle(seconds(100));
  EXPECT_TRUE(app_->Receive(request).messages.empty());
  const pb::SystemProperties& failed = repeated.messages[0].system_properties;
  const pb::ForwardMessageToDeadLetterQueueRequest forward{Named("G"), Named("T"), *failed.receipt_handle,
                                                           failed.message_id};
  EXPECT_EQ(app_->Call("ForwardMessageToDeadLetterQueue", forward).status.code, Code::kOk);
  EXPECT_EQ(app_->Receive(request).messages.at(0).body.view(), "next");
  Run(seconds(1));
  request = ReceiveRequest();
  request.group = Named("operators");
  request.message_queue.topic = Named("%DLQ%G");
  const auto origin = app_->Receive(request).messages.at(0).system_properties.dead_letter_queue.value();
  EXPECT_EQ(origin.topic, "T");
  EXPECT_EQ(origin.message_id, failed.message_id);
}

TEST_F(GrpcConsumerTest, Consumer_IsVisibleToAdminTools_WhileItIsConnected) {
  app_ =
      NewApp({.metadata = {
                  {"x-mq-client-id", "c1"}, {"x-mq-language", "PYTHON"}, {"x-mq-client-version", "5.1.2"}}});
  const App::Stream telemetry = app_->Announce(ConsumerSettings());
  app_->Idle(seconds(200));
  app_->Receive();
  const proto::Connection member = Members().at(0);
  EXPECT_EQ(member.client_id, "c1");
  EXPECT_EQ(member.language, proto::Language::kPython);
  EXPECT_EQ(proto::VersionName(member.version), "V5_1_2");
  EXPECT_TRUE(member.client_addr.starts_with("10.0.7."));
  const auto reply =
      caller_->CallAsync(proto::MakeRequest(RequestCode::kGetConsumerRunningInfo,
                                            proto::GetConsumerRunningInfoRequestHeader{"G", "c1", true}),
                         seconds(5));
  Run(seconds(1));
  app_->Tell(telemetry, {.thread_stack_trace = {
                             {telemetry.commands->back().print_thread_stack_trace_command->nonce, "stack"}}});
  const auto info = BodyOf<proto::ConsumerRunningInfo>(reply->value());
  EXPECT_EQ(info.jstack, "stack");
  EXPECT_EQ(info.mq_pop_table.size(), 1u);
  EXPECT_EQ(info.subscription_set.at(0).topic, "T");
  app_->Disconnect();
  Run(seconds(5));
  EXPECT_TRUE(Members().empty());
}

TEST_F(GrpcConsumerTest, ConsumeMessageDirectly_ReachesTheClient) {
  const App::Stream telemetry = app_->Announce(ConsumerSettings());
  const std::string id = proto::DecodeHeader<proto::SendMessageResponseHeader>(Send())->msg_id;
  const auto reply = caller_->CallAsync(
      proto::MakeRequest(RequestCode::kConsumeMessageDirectly,
                         proto::ConsumeMessageDirectlyResultRequestHeader{"G", "client", id}),
      seconds(5));
  Run(seconds(1));
  const pb::VerifyMessageCommand verify = telemetry.commands->back().verify_message_command.value();
  EXPECT_EQ(verify.message.body.view(), "hello");
  app_->Tell(telemetry, {.status = {{Code::kOk}}, .verify_message_result = {{verify.nonce}}});
  EXPECT_EQ(BodyOf<proto::ConsumeMessageDirectlyResult>(reply->value()).consume_result,
            proto::CMResult::kCrSuccess);
}

TEST_F(GrpcConsumerTest, PlannedStop_TellsClientsToReconnect_AndEndsTheirPolls) {
  const App::Stream telemetry = app_->Announce(ConsumerSettings());
  pb::ReceiveMessageRequest request = ReceiveRequest();
  request.long_polling_timeout = pb::DurationOf(20'000);
  const App::Stream poll = app_->Begin("ReceiveMessage", pb::Encode(request));
  Run(seconds(1));
  Stop();
  EXPECT_EQ(app_->FinishReceive(poll).status.code, Code::kMessageNotFound);
  EXPECT_TRUE(telemetry.commands->back().reconnect_endpoints_command);
  EXPECT_EQ(app_->Finish(telemetry).status, 0);
  EXPECT_TRUE(app_->client().told_to_go_away());
}

}  // namespace
}  // namespace orbitmq::broker::grpc
