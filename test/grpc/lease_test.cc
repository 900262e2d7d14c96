// SPDX-License-Identifier: Apache-2.0
#include <chrono>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "common/message/compression.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "remoting/protocol/headers/grpc_endpoint.h"
#include "test/grpc/grpc_fixture.h"

namespace orbitmq::broker::grpc {
namespace {

// b0 has one message. `here_` and `there_` are the same client at the endpoints of b0 and b1.
class GrpcLeaseTest : public GrpcFixture {
 protected:
  static constexpr char kAppIp[] = "10.0.8.1";

  void SetUp() override {
    StartWithTopic(first_options_, 1);
    StartSlave(SecondBroker());
    Send();
    here_ = NewApp({}, kAppIp);
    there_ = NewApp({kSecondEndpoint});
  }
  static pb::Message Push(App& app) { return app.Receive(PushReceiveRequest()).messages.at(0); }
  // The attempt number with which another consumer gets the message, or 0.
  int32_t AttemptOfRival() {
    const Received received = NewApp({.metadata = {{"x-mq-client-id", "rival"}}})->Receive();
    return received.messages.empty() ? 0 : *received.messages[0].system_properties.delivery_attempt;
  }
  proto::InFlightDeliveryList InFlight() {
    return BodyOf<proto::InFlightDeliveryList>(caller_->CallAt(
        kMaster,
        proto::MakeRequest(RequestCode::kGetInFlightMessages,
                           proto::GetInFlightRequestHeader{.consumer_group = "G", .max_count = 10})));
  }
  template <class Header>
  void CallWithDeliveries(int32_t code, const Header& header) {
    proto::Command request = proto::MakeRequest(code, header);
    request.body.emplace_back(proto::EncodeBody(InFlight()));
    ASSERT_EQ(caller_->CallAt(kMaster, std::move(request)).code, 0);
  }

  BrokerOptions first_options_ = WithGrpc();
  std::unique_ptr<App> here_;
  std::unique_ptr<App> there_;
};

TEST_F(GrpcLeaseTest, HeartbeatsAtAnotherEndpoint_ExtendIt_UntilTheyStop) {
  Push(*here_);
  here_->Disconnect();
  there_->Idle(seconds(200));
  EXPECT_EQ(AttemptOfRival(), 0);
  Run(seconds(52));
  EXPECT_EQ(AttemptOfRival(), 2);
}

TEST_F(GrpcLeaseTest, GroupWithoutARetryTopic_IsFoundThroughItsAssignment) {
  PutGroup({.retry_queue_nums = 0});
  Push(*here_);
  there_->Call("QueryAssignment", pb::QueryAssignmentRequest{Named("T"), Named("G")});
  there_->Idle(seconds(100));
  EXPECT_EQ(AttemptOfRival(), 0);
}

TEST_F(GrpcLeaseTest, FailureAtAnotherEndpoint_EndsIt_AndALateBeginDoesNotReviveIt) {
  ASSERT_EQ(there_->Change(Push(*here_), 45'000).status.code, Code::kOk);
  CallWithDeliveries(
      RequestCode::kUpdateLease,
      proto::UpdateLeaseRequestHeader{"G", "client", static_cast<int32_t>(proto::LeaseAction::kBegin)});
  here_->Idle(seconds(43));
  EXPECT_EQ(AttemptOfRival(), 0);
  here_->Idle(seconds(3));
  EXPECT_EQ(AttemptOfRival(), 2);
}

TEST_F(GrpcLeaseTest, TerminationAtAnotherEndpoint_ReturnsTheMessage) {
  Push(*here_);
  pb::ReceiveMessageRequest next = PushReceiveRequest();
  next.long_polling_timeout = pb::DurationOf(20'000);
  here_->Begin("ReceiveMessage", pb::Encode(next));
  Run(seconds(2));
  there_->Call("NotifyClientTermination", pb::NotifyClientTerminationRequest{Named("G")});
  EXPECT_EQ(AttemptOfRival(), 1);
}

TEST_F(GrpcLeaseTest, Operator_SeesTheHolder_AndCanReleaseTheMessage) {
  Push(*here_);
  there_->Idle(seconds(100));
  EXPECT_EQ(InFlight().messages.at(0).client_id, "client");
  CallWithDeliveries(RequestCode::kReleaseInFlightMessages, proto::ReleaseInFlightRequestHeader{"G", "T"});
  EXPECT_EQ(AttemptOfRival(), 1);
}

TEST_F(GrpcLeaseTest, LongRestartRightAfterTheDelivery_KeepsIt) {
  here_->Announce(ConsumerSettings());
  network_.SetLatency(kAppIp, milliseconds(200));
  const pb::Message message = Push(*here_);
  Stop();
  there_->Idle(seconds(100));
  Start(WithGrpc());
  there_->Idle(seconds(100));
  EXPECT_EQ(AttemptOfRival(), 0);
  EXPECT_EQ(there_->Ack(message), Code::kOk);
  EXPECT_EQ(InFlight().total, 0);
}

TEST_F(GrpcLeaseTest, EndpointStops_ItsPollsAtOtherMastersEndFirst) {
  there_->Ack(Push(*there_));
  pb::ReceiveMessageRequest request = PushReceiveRequest();
  request.long_polling_timeout = pb::DurationOf(20'000);
  const App::Stream poll = there_->Begin("ReceiveMessage", pb::Encode(request));
  Run(seconds(1));
  StopSlave();
  EXPECT_EQ(there_->FinishReceive(poll).status.code, Code::kMessageNotFound);
}

TEST_F(GrpcLeaseTest, CrashThatMayHaveLostAcks_ShortensItToFiveMinutes) {
  BrokerOptions options = WithGrpc();
  options.flush_disk_type = store::FlushMode::kAsync;
  Push(*here_);
  there_->Idle(seconds(20));
  Crash();
  Start(options);
  there_->Idle(seconds(290));
  EXPECT_EQ(AttemptOfRival(), 0);
  there_->Idle(seconds(15));
  EXPECT_EQ(AttemptOfRival(), 2);
}

TEST_F(GrpcLeaseTest, ReplicaGroupIsNewerThanTheCachedRoute_AcksDoNotGet40013) {
  here_->Route();
  here_->Idle(seconds(310));
  here_->Route();
  CreateTopicAtSecond(1);
  EXPECT_EQ(here_->AckHandle("0 1 60000 0 0 b1 0 0 0 R"), Code::kHaNotAvailable);
}

TEST_F(GrpcLeaseTest, ThreeHours_EndIt_AlsoAcrossARestart) {
  Push(*here_);
  StopSlave();
  here_->Idle(proto::kLeaseTimeMax - seconds(150));
  Stop();
  Start(WithGrpc());
  here_->Reconnect();
  here_->Idle(seconds(130));
  EXPECT_EQ(AttemptOfRival(), 0);
  here_->Idle(seconds(22));
  EXPECT_EQ(AttemptOfRival(), 2);
}

TEST_F(GrpcLeaseTest, DiskIsTooFullForSends_ItBeginsIsExtendedAndEnds) {
  broker_host_.disk.OccupyPercent(95);
  Run(seconds(20));
  ASSERT_NE(Send().code, 0);
  const pb::Message message = Push(*here_);
  there_->Idle(seconds(200));
  EXPECT_EQ(AttemptOfRival(), 0);
  EXPECT_EQ(there_->Ack(message), Code::kOk);
  EXPECT_EQ(InFlight().total, 0);
}

class GrpcLeaseRetentionTest : public GrpcLeaseTest {
 protected:
  GrpcLeaseRetentionTest() {
    first_options_.max_message_size = 32 << 10;
    first_options_.mapped_file_size_commit_log = 112 << 10;
    first_options_.file_reserved_time = 1;
    first_options_.written.emplace("fileReservedTime");
  }
};

TEST_F(GrpcLeaseRetentionTest, RetentionDeletesTheMessage_ItIsCopiedAndDeliveredAgain) {
  Push(*here_);
  there_->Idle(seconds(100));
  for (int i = 0; i < 8; ++i) Send({.topic = "Other", .body = std::string(16'000, 'x')});
  broker_host_.skew += std::chrono::hours(2);
  ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kDeleteExpiredCommitlog).code, 0);
  there_->Idle(seconds(30));
  ASSERT_EQ(Pull({.group = "other"}).code, ResponseCode::kPullOffsetMoved);
  EXPECT_EQ(AttemptOfRival(), 1);
}

TEST_F(GrpcLeaseTest, ResponseIsLostOnADirectConnection_TheMessageReturns) {
  here_->Announce(ConsumerSettings());
  network_.Block(kBrokerIp, kAppIp);
  here_->Begin("ReceiveMessage", pb::Encode(PushReceiveRequest()));
  there_->Idle(seconds(62));
  EXPECT_EQ(AttemptOfRival(), 2);
  network_.RemoveAllFaults();
}

TEST_F(GrpcLeaseTest, CancellationCrossesTheResponse_TheMessageReturns) {
  here_->Announce(ConsumerSettings());
  network_.SetLatency(kAppIp, seconds(1));
  const App::Stream receive = here_->Begin("ReceiveMessage", pb::Encode(PushReceiveRequest()));
  Run(milliseconds(1500));
  here_->With([&](GrpcClient* client) { client->Cancel(receive.id); });
  there_->Idle(seconds(62));
  EXPECT_EQ(AttemptOfRival(), 2);
}

TEST_F(GrpcLeaseTest, ResponseIsNotFullyWritten_TheMessageReturns) {
  here_ = NewApp({.reads_responses = false});
  here_->Begin("ReceiveMessage", pb::Encode(PushReceiveRequest()));
  there_->Idle(seconds(62));
  EXPECT_EQ(AttemptOfRival(), 2);
}

TEST_F(GrpcLeaseTest, ReplicaGroupIsGone_AcksGet40013_AndTheLeaseEndsIfItReturns) {
  const pb::Message message = Push(*there_);
  Run(seconds(1));
  Stop();
  for (int i = 0; i < 3; ++i) {
    there_->Idle(seconds(90));
    EXPECT_GE(there_->Ack(message), Code::kInternalServerError);
  }
  there_->Idle(seconds(70));
  EXPECT_EQ(there_->Ack(message), Code::kInvalidReceiptHandle);
  Start(WithGrpc());
  there_->Idle(seconds(10));
  EXPECT_EQ(AttemptOfRival(), 2);
}

TEST_F(GrpcLeaseTest, OnlyReplicaGroupRestarts_AnEndpointThatHasNoRouteDoesNotAnswer40013) {
  const pb::Message message = Push(*here_);
  Stop();
  EXPECT_EQ(there_->Ack(message), Code::kHaNotAvailable);
}

TEST_F(GrpcLeaseTest, MasterRestartsWithoutANameServer_ItsOwnEndpointExtendsIt) {
  Push(*here_);
  Stop();
  network_.Block(kNamesrvIp, kBrokerIp);
  Start(WithGrpc());
  here_->Reconnect();
  here_->Idle(seconds(100));
  EXPECT_EQ(InFlight().total, 1);
  network_.RemoveAllFaults();
}

TEST_F(GrpcLeaseTest, OrderedReceiveIsRepeatedAfterAReconnect_TheFirstDoesNotReturnItsMessage) {
  PutGroup({.consume_message_orderly = true});
  here_->Ack(Push(*here_));
  pb::ReceiveMessageRequest request = PushReceiveRequest();
  request.attempt_id = "attempt";
  request.long_polling_timeout = pb::DurationOf(20'000);
  here_->Begin("ReceiveMessage", pb::Encode(request));
  Run(seconds(1));
  here_->Reconnect();
  const App::Stream repeated = here_->Begin("ReceiveMessage", pb::Encode(request));
  Run(seconds(1));
  Send();
  ASSERT_EQ(here_->FinishReceive(repeated).messages.size(), 1u);
  here_->Idle(seconds(100));
  EXPECT_EQ(AttemptOfRival(), 0);
}

TEST_F(GrpcLeaseTest, OrderedConsumerKeepsRejectingAnOversizedMessage_ItBecomesADeadLetter) {
  PutGroup({.consume_message_orderly = true, .retry_max_times = 1});
  here_->Ack(Push(*here_));
  Send({.body = Compress(std::string(4 << 20, 'x'), Compression::kZstd, 1).value(),
        .sys_flag = WithCompression(0, Compression::kZstd)});
  Send({.body = "next"});
  pb::ReceiveMessageRequest request = PushReceiveRequest();
  request.attempt_id = "attempt";
  const auto rejecting = NewApp({.reads_responses = false});
  for (int i = 0; i < 2; ++i) {
    const App::Stream receive = rejecting->Begin("ReceiveMessage", pb::Encode(request));
    Run(seconds(1));
    rejecting->With([&](GrpcClient* client) { client->Cancel(receive.id); });
    Run(seconds(1));
  }
  const pb::Message next = here_->Receive(request).messages.at(0);
  EXPECT_TRUE(next.body.view() == "next");
  EXPECT_EQ(next.system_properties.delivery_attempt, 1);
  EXPECT_EQ(PullAll("%DLQ%G").size(), 1u);
}

TEST_F(GrpcLeaseTest, SlowMember_LeavesTheBacklogToAnother_AndGetsMoreAsItFinishes) {
  SendTo(0, 99);
  const std::vector<pb::Message> held = here_->Receive(PushReceiveRequest()).messages;
  ASSERT_EQ(held.size(), 32u);
  EXPECT_TRUE(there_->Receive(PushReceiveRequest()).messages.empty());
  const auto rival = NewApp({.metadata = {{"x-mq-client-id", "rival"}}});
  EXPECT_EQ(rival->Receive(PushReceiveRequest()).messages.size(), 32u);
  pb::ReceiveMessageRequest waiting = PushReceiveRequest();
  waiting.long_polling_timeout = pb::DurationOf(20'000);
  const App::Stream next = here_->Begin("ReceiveMessage", pb::Encode(waiting));
  for (size_t i = 0; i < 8; ++i) ASSERT_EQ(here_->Ack(held[i]), Code::kOk);
  EXPECT_EQ(here_->FinishReceive(next).messages.size(), 8u);
}

}  // namespace
}  // namespace orbitmq::broker::grpc
