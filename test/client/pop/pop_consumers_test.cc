// SPDX-License-Identifier: Apache-2.0
// The SDK consumers that use pop, against real brokers in virtual time.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "test/client/pop/pop_consumers_fixture.h"

namespace orbitmq::sim {
namespace {

TEST_F(PopTest, Receive_SomeAcknowledged_OnlyOthersAreRedelivered) {
  auto& node = StartSimpleConsumer();
  Send("abc");
  const Messages first = Receive(node);
  ASSERT_EQ(Bodies(first), "abc");
  EXPECT_TRUE(Ack(node, {first[2], first[0]}).ok());
  EXPECT_EQ(Bodies(Receive(node, 16, seconds(2))), "");
  const Messages redelivered = Receive(node, 16, seconds(2));
  ASSERT_EQ(Bodies(redelivered), "b");
  EXPECT_EQ(redelivered[0].topic(), "T");
  EXPECT_EQ(redelivered[0].queue().topic, "%RETRY%g_T");
  EXPECT_EQ(redelivered[0].reconsume_times(), 1);
  EXPECT_TRUE(Ack(node, redelivered).ok());
  EXPECT_EQ(Bodies(Receive(node, 16, seconds(5))), "");
}

TEST_F(PopTest, ChangeInvisibleTime_LongerOrShorter_MovesTheNextDelivery) {
  auto& node = StartSimpleConsumer();
  Send("ab");
  const Messages first = Receive(node);
  const ReceivedMessage longer = ChangeInvisibleTime(node, first.at(0), seconds(7)).value();
  EXPECT_TRUE(ChangeInvisibleTime(node, first.at(1), Millis(0)).ok());
  const Messages redelivered = Receive(node);
  EXPECT_EQ(Bodies(redelivered), "b");
  EXPECT_TRUE(Ack(node, {ChangeInvisibleTime(node, redelivered.at(0), seconds(1)).value()}).ok());
  EXPECT_EQ(Bodies(Receive(node, 16, seconds(5))), "");
  EXPECT_TRUE(Ack(node, {longer}).ok());
  EXPECT_EQ(Bodies(Receive(node, 16, seconds(4))), "");
  EXPECT_EQ(ChangeInvisibleTime(node, longer, seconds(1)).status().code(), StatusCode::kNotFound);
}

TEST_F(PopTest, Receive_BacklogAtOneSource_DoesNotStarveTheOthers) {
  BrokerNode& other = AddBroker("b1");
  cluster_.CreateTopic(broker_, "U", 1);
  auto& node = StartSimpleConsumer({{"T"}, {"U"}});
  EXPECT_EQ(Bodies(Receive(node)), "");
  Send(std::string(20, 'a'));
  Send("b", {.broker = &other});
  Send("c", {.topic = "U"});
  cluster_.RunFor(Millis(200));
  Messages all;
  for (int i = 0; i < 3; ++i) all.push_back(Receive(node, 1).at(0));
  EXPECT_TRUE(std::ranges::is_permutation(Bodies(all), std::string("abc"))) << Bodies(all);
  EXPECT_TRUE(Ack(node, all).ok());
  EXPECT_TRUE(node.consumer().Unsubscribe("T").ok());
  EXPECT_EQ(Bodies(Receive(node, 16, seconds(4))), "");
}

TEST_F(PopTest, Receive_AfterCallReturned_PopsNothingMore) {
  auto& idle = StartSimpleConsumer();
  auto& busy = StartSimpleConsumer();
  EXPECT_EQ(Bodies(Receive(idle)), "");
  Send("a");
  cluster_.RunFor(Millis(200));
  EXPECT_EQ(Bodies(Receive(busy, 16, Millis(0))), "a");
}

TEST_F(PopTest, Receive_WithoutWait_ReturnsMessagesSinceLastCall) {
  auto& node = StartSimpleConsumer();
  for (const char* letter : {"a", "b", "c"}) {
    Send(letter);
    cluster_.RunFor(Millis(200));
    EXPECT_EQ(Bodies(Receive(node, 16, Millis(0))), letter);
  }
}

TEST_F(PopTest, Receive_WithoutAWaitBeforeTheRouteIsKnown_FindsTheBacklog) {
  cluster_.CreateTopic(broker_, "U", 1);
  Send("a", {.topic = "U"});
  auto& node = StartSimpleConsumer();
  EXPECT_TRUE(node.consumer().Unsubscribe("T").ok());
  EXPECT_TRUE(node.consumer().Subscribe({"U"}).ok());
  EXPECT_EQ(Bodies(Receive(node, 16, Millis(0))), "a");
}

TEST_F(PopTest, Receive_Backlog_CombinesSeveralPopResponses) {
  auto& node = StartSimpleConsumer();
  Send(std::string(110, 'a'));
  EXPECT_EQ(Receive(node, 70).size(), 32u);
  EXPECT_EQ(Receive(node, 70).size(), 70u);
}

TEST_F(PopTest, Receive_OneBrokerUnresponsive_ContinuesWithOther) {
  BrokerNode& other = AddBroker("b1");
  auto& node = StartSimpleConsumer();
  world_.network.Block(node.host().ip, broker_.host().ip);
  EXPECT_EQ(Bodies(Receive(node, 1, seconds(3))), "");
  for (int i = 0; i < 4; ++i) {
    Send("b", {.broker = &other});
    const Messages got = Receive(node, 1, Millis(300));
    EXPECT_EQ(Bodies(got), "b");
    EXPECT_TRUE(Ack(node, got).ok());
    cluster_.RunFor(Millis(700));
  }
}

TEST_F(PopTest, Receive_NoTopicOrNoBroker_ReturnsErrorAndRecovers) {
  auto& node = StartSimpleConsumer({{"U"}});
  EXPECT_EQ(TryReceive(node, {.wait = seconds(1)}).status().code(), StatusCode::kNotFound);
  cluster_.CreateTopic(broker_, "U", 1);
  Send("a", {.topic = "U"});
  const Messages got = Receive(node, 1, seconds(3));
  ASSERT_EQ(Bodies(got), "a");
  Stop(broker_);
  EXPECT_EQ(TryReceive(node, {.wait = seconds(1)}).status().code(), StatusCode::kUnavailable);
  EXPECT_FALSE(Ack(node, got).ok());
  broker_.Start();
  EXPECT_EQ(Bodies(Receive(node, 1, seconds(10))), "a");
}

TEST_F(PopTest, Receive_Filters_DistinguishTagsWithSameHashCode) {
  auto& tags = StartSimpleConsumer({{"T", "Aa"}});
  auto& sql = StartSimpleConsumer({{"T", "TAGS = 'BB'", ExpressionType::kSql92}}, "h");
  Send("b", {.tag = "BB"});
  Send("a", {.tag = "Aa"});
  EXPECT_EQ(Bodies(Receive(tags)), "a");
  EXPECT_EQ(Bodies(Receive(sql)), "b");
}

TEST_F(PopTest, Receive_UndecompressibleBody_BlocksOnlyFifoQueue) {
  Send("a");
  Send("x", {.sys_flag = sys_flag::kCompressed});
  Send("b");
  EXPECT_EQ(Bodies(Receive(StartSimpleConsumer())), "ab");
  EXPECT_TRUE(world_.log.Has("cannot decompress a message"));
  EXPECT_EQ(Bodies(Receive(StartSimpleConsumer({{"T"}}, "fifo"))), "a");
}

TEST_F(PopTest, Decode_CorruptRecordOrOffsetList_KeepsOtherMessages) {
  Send("abc");
  const Messages intact = Receive(StartSimpleConsumer());
  const MessageView& first = client::ReceivedRep::Of(intact.at(0)).view;
  const std::string_view records(first.properties.end() - first.total_bytes,
                                 client::ReceivedRep::Of(intact.at(2)).view.properties.end());
  std::string corrupt(records);
  corrupt[static_cast<size_t>(intact[1].body().data() - records.data())] = '!';
  net::PopReply reply{{.start_offset_info = "0 0 0", .msg_offset_info = "0 0 0,1,2"},
                      Bytes(std::move(corrupt))};
  const auto decode = [&reply] {
    const client::PoppedRecords decoded = client::DecodePopped(reply, {"T", "b0", -1}, {"g", "T"});
    EXPECT_EQ(decoded.corruption.code(), StatusCode::kCorrupt);
    return decoded.messages;
  };
  EXPECT_EQ(Bodies(decode()), "ac");
  EXPECT_EQ(client::ReceiptHandleOf(decode().at(1)), "0 0 0 0 0 b0 0 2");
  reply.header.revive_qid = proto::kOrderedReviveQueue;
  EXPECT_EQ(Bodies(decode()), "a");
  reply.body = Bytes::Copy(records);
  reply.header.msg_offset_info = "0 0 0,1";
  EXPECT_EQ(Bodies(decode()), "ab");
}

TEST_F(PopTest, Ack_OffsetOutsideBitSet_IsSentIndividually) {
  auto& node = StartSimpleConsumer();
  Send("a");
  const ReceivedMessage message = Receive(node).at(0);
  client::ReceivedRep rep = client::ReceivedRep::Of(message);
  const auto receipt = std::make_shared<client::PopReceipt>(*rep.receipt);
  receipt->ack.start_offset = 1;
  rep.receipt = receipt;
  EXPECT_TRUE(Ack(node, {client::ReceivedRep::Derive(message, rep)}).ok());
  EXPECT_EQ(Bodies(Receive(node, 1, seconds(4))), "");
}

TEST_F(PopTest, Fifo_MessageNotAcknowledged_IsRedeliveredBeforeNext) {
  auto& one = StartSimpleConsumer({{"T"}}, "fifo");
  auto& two = StartSimpleConsumer({{"T"}}, "fifo");
  Send("ab");
  EXPECT_EQ(Bodies(Receive(one, 1)), "a");
  EXPECT_EQ(Bodies(Receive(two, 1)), "");
  const Messages redelivered = Receive(two, 1, seconds(3));
  ASSERT_EQ(Bodies(redelivered), "a");
  EXPECT_EQ(redelivered[0].reconsume_times(), 1);
  EXPECT_TRUE(two.consumer().AckInBackground(redelivered).ok());
  EXPECT_EQ(Bodies(Receive(one, 1)), "b");
}

TEST_F(PopTest, Fifo_ReplyLost_DoesNotWaitForTheInvisibleTime) {
  auto& node = StartSimpleConsumer({{"T"}}, "fifo");
  Send("a");
  world_.network.Block(broker_.host().ip, node.host().ip);
  EXPECT_FALSE(TryReceive(node, {1, seconds(600), Millis(0)}).ok());
  world_.network.RemoveAllFaults();
  EXPECT_EQ(Bodies(Receive(node, 1, seconds(3))), "a");
}

TEST_F(PopTest, Shutdown_RequestsInFlight_SendsAcksAndReleasesUndeliveredMessages) {
  auto& node = StartSimpleConsumer();
  auto& next = StartSimpleConsumer();
  Send("ab");
  EXPECT_TRUE(node.consumer().AckInBackground(Receive(node, 1)).ok());
  world_.network.Block(broker_.host().ip, node.host().ip);
  Status receive_status;
  node.consumer().Receive({},
                          [&receive_status](const Result<Messages>& got) { receive_status = got.status(); });
  cluster_.RunFor(Millis(2));
  node.Stop();
  cluster_.RunFor(Millis(200));
  world_.network.RemoveAllFaults();
  Stop(node);
  EXPECT_EQ(receive_status.code(), StatusCode::kFailedPrecondition);
  const Messages rest = Receive(next);
  ASSERT_EQ(Bodies(rest), "b");
  EXPECT_EQ(rest[0].queue().topic, "%RETRY%g_T");
  EXPECT_EQ(rest[0].reconsume_times(), 0);
  EXPECT_TRUE(Ack(next, rest).ok());
  EXPECT_EQ(Bodies(Receive(next, 16, seconds(4))), "");
}

TEST_F(PopTest, AckInBackground_NoFurtherCall_IsStillSent) {
  auto& node = StartSimpleConsumer();
  for (const char* letter : {"a", "b"}) {
    Send(letter);
    const Messages got = Receive(node);
    EXPECT_EQ(Bodies(got), letter);
    EXPECT_TRUE(node.consumer().AckInBackground(got).ok());
    cluster_.RunFor(seconds(4));
  }
  EXPECT_EQ(Bodies(Receive(node)), "");
}

TEST_F(PopTest, Ack_LongAfterALightQueueWasUnsubscribed_FindsItsBroker) {
  auto& node = StartSimpleConsumer({{.topic = kLmqName, .parent_topic = "T"}});
  Send("a", {.dispatch_to_lmq = true});
  const Messages got = TryReceive(node, {1, seconds(600)}).value();
  ASSERT_EQ(Bodies(got), "a");
  EXPECT_TRUE(node.consumer().Unsubscribe(kLmqName).ok());
  cluster_.RunFor(seconds(65));
  EXPECT_EQ(Ack(node, {ChangeInvisibleTime(node, got[0], seconds(9)).value()}).ToString(),
            Status().ToString());
}

TEST_F(PopTest, Push_LightQueueAtTwoBrokers_PopsFromBothBrokers) {
  BrokerNode& second = AddBroker("b1");
  cluster_.SetMode(second, kLmqName, "g", Mode::kPop);
  Send("a", {.dispatch_to_lmq = true});
  Send("b", {.broker = &second, .dispatch_to_lmq = true});
  StartPushConsumer(1, {.topic = kLmqName, .parent_topic = "T"});
  ASSERT_TRUE(AwaitDeliveries(2));
  for (const ReceivedMessage& message : delivered_) EXPECT_NE(client::ReceiptOf(message), nullptr);
}

TEST_F(PopTest, Arguments_Invalid_AreRejected) {
  auto& node = StartSimpleConsumer();
  Send("a");
  const Messages own = Receive(node);
  for (const Status& status : {TryReceive(node, {.messages_max = 0}).status(),
                               TryReceive(node, {.invisible_time = Millis::max()}).status(),
                               TryReceive(node, {.wait = Millis(-1)}).status(),
                               Ack(node, {ReceivedMessage()}), Ack(StartSimpleConsumer({{"T"}}, "h"), own),
                               ChangeInvisibleTime(node, own.at(0), Millis(-1)).status()}) {
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument) << status.text();
  }
  EXPECT_TRUE(Ack(node, {}).ok());
}

TEST_F(PopTest, Push_ListenerFails_RetriesThenDeadLettersOnce) {
  Send("ax");
  StartPushConsumer();
  EXPECT_FALSE(AwaitDeliveries(5, seconds(12)));
  EXPECT_EQ(Bodies(delivered_), "axxx");
  for (const ReceivedMessage& message : delivered_) EXPECT_NE(client::ReceiptOf(message), nullptr);
  const Messages dead = Receive(StartSimpleConsumer({{"%DLQ%g"}}, "h"));
  ASSERT_EQ(Bodies(dead), "x");
  EXPECT_EQ(dead[0].topic(), "T");
}

TEST_F(PopTest, Push_GroupHasRetrySettings_FollowsThem) {
  const proto::SubscriptionGroupConfig group{.group_name = "g",
                                             .group_retry_policy = {.customized_retry_policy = {{{2000}}}},
                                             .retry_max_times = 18};
  proto::Command update;
  update.code = proto::RequestCode::kUpdateAndCreateSubscriptiongroup;
  update.body.emplace_back(proto::EncodeBody(group));
  cluster_.CallUntilSuccess(broker_, update);
  cluster_.SetMode(broker_, "T", "g", Mode::kPop);
  Send("x");
  cluster_.AddPushConsumer({.group = "g", .subscriptions = {{"T"}}},
                           [this](std::span<const ReceivedMessage> messages, ConsumeContext&) {
                             delivered_.push_back(messages.front());
                             return ConsumeResult::kReconsumeLater;
                           });
  EXPECT_FALSE(AwaitDeliveries(20, seconds(120)));
  EXPECT_EQ(delivered_.size(), 19u);
  EXPECT_EQ(Bodies(Receive(StartSimpleConsumer({{"%DLQ%g"}}, "h"))), "x");
}

TEST_F(PopTest, Push_Hooks_WrapEachDeliveryAndGetItsOutcome) {
  const auto events = std::make_shared<std::string>();
  hooks_.emplace_back([events](const ReceivedMessage& message) -> AfterConsume {
    EXPECT_NE(client::ReceiptOf(message), nullptr);
    StrAppend(*events, message.topic(), ":", message.body(), message.reconsume_times());
    return [events](ConsumeOutcome outcome) {
      if (outcome == ConsumeOutcome::kSuccess) *events += "done; ";
      if (outcome == ConsumeOutcome::kSentBack) *events += "back; ";
    };
  });
  on_delivery_ = [events] { *events += " delivered "; };
  Send("ay");
  StartPushConsumer();
  EXPECT_FALSE(AwaitDeliveries(4, seconds(12)));
  EXPECT_EQ(*events, "T:a0 delivered done; T:y0 delivered back; T:y1 delivered done; ");
}

TEST_F(PopTest, Push_ModeChanges_SwitchesModeWithoutLosingRetries) {
  ConsumerNode& node = StartPushConsumer(/*delay_level=*/2);
  Send("ay");
  ASSERT_TRUE(AwaitDeliveries(2));
  EXPECT_EQ(node.consumer().Assignment(), (std::vector<MessageQueue>{{"T", "b0", -1}}));
  // While the consumer is stopped, the broker copies "y" to the pop retry topic.
  Stop(node);
  cluster_.RunFor(seconds(6));
  cluster_.SetMode(broker_, "T", "g", Mode::kPull);
  node.Start();
  ASSERT_TRUE(RunUntil(seconds(15), [&] { return delivered_.back().queue().topic == "%RETRY%g_T"; }));
  EXPECT_EQ(delivered_.back().topic(), "T");
  EXPECT_EQ(client::ReceiptOf(delivered_.back()), nullptr);
  EXPECT_EQ(node.consumer().Assignment(), (std::vector<MessageQueue>{{"T", "b0", 0}}));
  cluster_.RunFor(seconds(6));
  delivered_.clear();
  Send("b");
  ASSERT_TRUE(AwaitDeliveries(1));
  cluster_.SetMode(broker_, "T", "g", Mode::kPop);
  cluster_.RunFor(seconds(3));
  Send("c");
  cluster_.RunFor(seconds(1));
  cluster_.SetMode(broker_, "T", "g", Mode::kPull);
  cluster_.RunFor(seconds(3));
  Send("d");
  cluster_.RunFor(seconds(1));
  ASSERT_EQ(Bodies(delivered_), "bcd");
  EXPECT_EQ(client::ReceiptOf(delivered_[2]), nullptr);
  EXPECT_EQ(client::ReceiptOf(delivered_[0]), nullptr);
  EXPECT_NE(client::ReceiptOf(delivered_[1]), nullptr);
}

TEST_F(PopTest, Push_SlowListeners_ShareOneQueueWithoutDuplicates) {
  on_delivery_ = [this] { world_.scheduler.SimulateWork(seconds(1)); };
  Send("abcdefghijkl");
  StartPushConsumer();
  StartPushConsumer();
  StartPushConsumer();
  EXPECT_TRUE(AwaitDeliveries(12, seconds(8)));
  EXPECT_FALSE(AwaitDeliveries(13, seconds(5)));
}

TEST_F(PopTest, Push_ListenerSlowerThanTheInvisibleTime_GetsEachMessageOnce) {
  on_delivery_ = [this] { world_.scheduler.SimulateWork(seconds(6)); };
  Send("abcd");
  StartPushConsumer();
  EXPECT_FALSE(AwaitDeliveries(5, seconds(40)));
  EXPECT_EQ(Bodies(delivered_), "abcd");
  for (const ReceivedMessage& message : delivered_) EXPECT_EQ(message.reconsume_times(), 0);
}

TEST_F(PopTest, Push_ListenerReturnsDuringARenewal_AcknowledgesWithTheNewReceipt) {
  auto& other = StartSimpleConsumer();
  ConsumerNode& node = StartPushConsumerWithDeferredListenerCall();
  cluster_.RunFor(Millis(1500));
  world_.network.Block(broker_.host().ip, node.host().ip);
  cluster_.RunFor(Millis(700));
  RunDeferredListenerCall();
  node.consumer().Pause();
  cluster_.RunFor(Millis(100));
  world_.network.RemoveAllFaults();
  EXPECT_EQ(Bodies(delivered_), "a");
  EXPECT_EQ(Bodies(Receive(other, 1, seconds(10))), "");
}

TEST_F(PopTest, Push_ListenerCallIsDelayed_ExtendsInvisibleTimeUntilConsumeTimeout) {
  auto& other = StartSimpleConsumer();
  StartPushConsumerWithDeferredListenerCall();
  EXPECT_EQ(Bodies(Receive(other, 1, seconds(18))), "");
  const Messages got = Receive(other, 1, seconds(10));
  EXPECT_EQ(Bodies(got), "a");
  EXPECT_TRUE(Ack(other, got).ok());
  RunDeferredListenerCall();
  EXPECT_EQ(Bodies(delivered_), "");
}

TEST_F(PopTest, Push_SuspendedOrUnsubscribed_LeavesMessagesToOthers) {
  ConsumerNode& node = StartPushConsumer();
  auto& other = StartSimpleConsumer();
  Send("a");
  ASSERT_TRUE(AwaitDeliveries(1));
  node.consumer().Pause();
  Send("bc");
  cluster_.RunFor(Millis(300));
  const Messages got = Receive(other, 1);
  EXPECT_EQ(Bodies(got), "b");
  EXPECT_TRUE(Ack(other, got).ok());
  node.consumer().Resume();
  ASSERT_TRUE(AwaitDeliveries(2));
  EXPECT_TRUE(node.consumer().Unsubscribe("T").ok());
  Send("d");
  cluster_.RunFor(Millis(300));
  EXPECT_EQ(Bodies(Receive(other)), "d");
  EXPECT_TRUE(node.consumer().Assignment().empty());
}

TEST_F(PopTest, Push_ShutdownDuringBacklog_NeitherDuplicatesNorDelaysMessages) {
  auto& next = StartSimpleConsumer();
  Send(std::string(60, 'a'));
  ConsumerNode& node = StartPushConsumer();
  on_delivery_ = [&] {
    if (delivered_.size() == 20) node.consumer().Pause();
  };
  ASSERT_TRUE(AwaitDeliveries(20));
  Stop(node);
  size_t count = 0;
  for (Messages got; !(got = Receive(next)).empty(); count += got.size()) EXPECT_TRUE(Ack(next, got).ok());
  EXPECT_EQ(count, 40u);
  EXPECT_EQ(Bodies(Receive(next, 16, seconds(5))), "");
}

TEST_F(PopTest, Push_CallOutlastsShutdown_KeepsMessageInvisibleThenAcks) {
  Send("a");
  ConsumerNode* node = nullptr;
  SimpleConsumerNode* other = nullptr;
  on_delivery_ = [&] {
    node->consumer().Shutdown(Millis(10), [](Result<Done>) {});
    other = &StartSimpleConsumer();
    EXPECT_EQ(Bodies(Receive(*other, 1, seconds(12))), "");
  };
  node = &StartPushConsumer();
  ASSERT_TRUE(AwaitDeliveries(1));
  EXPECT_EQ(Bodies(Receive(*other, 1, seconds(20))), "");
}

}  // namespace
}  // namespace orbitmq::sim
