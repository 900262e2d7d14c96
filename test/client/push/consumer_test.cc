// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <map>
#include <set>

#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "orbitmq/push_consumer.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/bodies/groups/running_info.h"
#include "remoting/protocol/codes.h"
#include "test/client/push/consumer_fixture.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

TEST_F(ConsumerTest, Consume_AllQueues_EveryMessageOnceAndCommitted) {
  RouteToA(4);
  for (int32_t queue = 0; queue < 4; ++queue) StoreMany(queue, 50);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntilSeen(200));
  for (const auto& [body, count] : seen_) EXPECT_EQ(count, 1) << body;
  Run(seconds(10));
  for (int32_t queue = 0; queue < 4; ++queue) EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(queue)), 50);
  EXPECT_EQ(consumer_->Assignment().size(), 4u);
}

TEST_F(ConsumerTest, Consume_TopicAppearsLater_IsFoundWithinSeconds) {
  StartConsumer(ConsumerOptions(), RecordingListener());
  Run(seconds(5));
  RouteToA(1);
  StoreMany(0, 3);
  EXPECT_TRUE(RunUntilSeen(3, seconds(4)));
}

TEST_F(ConsumerTest, Consume_ResumesAtCommittedOffset) {
  RouteToA(1);
  StoreMany(0, 10);
  a_->fake.SetCommittedOffset(kGroup, Queue(0), 7);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntilSeen(3));
  Run(seconds(1));
  EXPECT_EQ(seen_.size(), 3u);
  EXPECT_TRUE(seen_.contains("q0-7"));
}

TEST_F(ConsumerTest, StartOffset_NewGroup_IsChosenByConsumeFrom) {
  RouteToA(1);
  StoreMany(0, 5);
  const std::pair<ConsumeFrom, size_t> cases[] = {
      {ConsumeFrom::kFirstOffset, 5}, {ConsumeFrom::kLastOffset, 0}, {ConsumeFrom::kTimestamp, 3}};
  int number = 0;
  for (const auto& [from, expected] : cases) {
    seen_.clear();
    PushConsumerOptions options = ConsumerOptions();
    options.group = "g" + std::to_string(++number);
    options.consume_from = from;
    StartConsumer(options, RecordingListener());
    Run(seconds(5));
    EXPECT_EQ(seen_.size(), expected) << "case " << number;
    EXPECT_TRUE(Shutdown(*consumer_, seconds(1))->ok());
    consumer_.reset();
  }
}

// A consumer with kLastOffset receives every message that is sent after its start has returned.
class LastOffsetTest : public ConsumerTest {
 protected:
  void StartAtLastOffset(MessageModel model) {
    PushConsumerOptions options = ConsumerOptions();
    options.model = model;
    options.consume_from = ConsumeFrom::kLastOffset;
    StartConsumer(options, RecordingListener());
    bool positioned = false;
    consumer_->WhenStartOffsetsResolved([&positioned](const Result<Done>&) { positioned = true; });
    const MonoTime began = scheduler_.now();
    ASSERT_TRUE(RunUntil(seconds(10), [&positioned] { return positioned; }));
    start_duration_ = scheduler_.now() - began;
  }
  Duration start_duration_{};
};

TEST_F(LastOffsetTest, SentRightAfterTheStart_IsDelivered) {
  RouteToA(2);
  for (const MessageModel model : {MessageModel::kBroadcasting, MessageModel::kClustering}) {
    StoreMany(0, 5);
    seen_.clear();
    StartAtLastOffset(model);
    EXPECT_LT(start_duration_, seconds(1));
    a_->fake.Store(Queue(0), "new-0");
    a_->fake.Store(Queue(1), "new-1");
    EXPECT_TRUE(RunUntilSeen(2));
    Run(seconds(1));
    EXPECT_EQ(seen_, (std::map<std::string, int>{{"new-0", 1}, {"new-1", 1}}));
    EXPECT_TRUE(Shutdown(*consumer_, seconds(1))->ok());
    consumer_.reset();
  }
}

TEST_F(LastOffsetTest, QueuesCreatedAfterTheStart_AreReadFromTheirFirstMessage) {
  StartAtLastOffset(MessageModel::kBroadcasting);
  EXPECT_LT(start_duration_, seconds(1)) << "a missing topic must not delay the start";
  RouteToA(1);
  StoreMany(0, 3);
  EXPECT_TRUE(RunUntilSeen(3));
  // Add a queue and fill it before the consumer refreshes the route.
  RouteToA(2);
  StoreMany(1, 3);
  EXPECT_TRUE(RunUntilSeen(6, seconds(60)));
}

TEST_F(LastOffsetTest, QueueTemporarilyUnrouted_ResumesAtSameOffset) {
  RouteToA(1);
  StoreMany(0, 5);
  StartAtLastOffset(MessageModel::kBroadcasting);
  a_->fake.Store(Queue(0), "before");
  ASSERT_TRUE(RunUntilSeen(1));
  ns_->fake.SetRoute(kTopic, {&b_->fake}, 1);
  ASSERT_TRUE(RunUntil(seconds(60), [&] {
    const auto assigned = consumer_->Assignment();
    return !assigned.empty() && assigned.front().broker_name == "b";
  }));
  a_->fake.Store(Queue(0), "meanwhile");
  RouteToA(1);
  ASSERT_TRUE(RunUntilSeen(2, seconds(60)));
  Run(seconds(5));
  EXPECT_EQ(seen_, (std::map<std::string, int>{{"before", 1}, {"meanwhile", 1}}));
}

TEST_F(LastOffsetTest, UnresponsiveServers_DelayStartByAtMostOneRequestTimeout) {
  RouteToA(1);
  StoreMany(0, 5);
  a_->fake.NeverRespondTo(RequestCode::kGetMaxOffset);
  StartAtLastOffset(MessageModel::kBroadcasting);
  EXPECT_GE(start_duration_, ClientOptions().request_timeout);
  EXPECT_LT(start_duration_, ClientOptions().request_timeout + milliseconds(10));
  // The consumer falls back to its start time. The fake broker reports three of the five messages as newer.
  EXPECT_TRUE(RunUntilSeen(3));
}

TEST_F(ConsumerTest, StartOffset_QueryFails_IsNotTreatedAsNoOffset) {
  RouteToA(1);
  StoreMany(0, 5);
  a_->fake.SetCommittedOffset(kGroup, Queue(0), 2);
  a_->fake.Override(RequestCode::kQueryConsumerOffset, [](const proto::CommandView&) {
    return FakeReply(ResponseCode::kSystemError, "not ready");
  });
  PushConsumerOptions options = ConsumerOptions();
  options.consume_from = ConsumeFrom::kLastOffset;
  StartConsumer(options, RecordingListener());
  Run(seconds(5));
  EXPECT_TRUE(seen_.empty());
  a_->fake.RestoreDefaultHandler(RequestCode::kQueryConsumerOffset);
  EXPECT_TRUE(RunUntilSeen(3));
  EXPECT_TRUE(seen_.contains("q0-2"));
}

TEST_F(ConsumerTest, Consume_TagSubscription_RechecksTheTagItself) {
  RouteToA(1);
  std::string paid, other;
  AppendProperty(paid, property::kTags, "paid");
  AppendProperty(other, property::kTags, "lost");
  a_->fake.Store(Queue(0), "yes", paid);
  a_->fake.Store(Queue(0), "no", other);
  a_->fake.Store(Queue(0), "none");
  PushConsumerOptions options = ConsumerOptions();
  options.subscriptions = {{kTopic, "paid || shipped"}};
  StartConsumer(options, RecordingListener());
  ASSERT_TRUE(RunUntilSeen(1));
  Run(seconds(12));
  EXPECT_EQ(seen_, (std::map<std::string, int>{{"yes", 1}}));
  // Filtered messages count as consumed.
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), 3);
}

TEST_F(ConsumerTest, Commit_NeverAdvancesPastUnfinishedMessage) {
  RouteToA(1);
  StoreMany(0, 20);
  // The listener always fails offset 5, and the broker rejects the send-back.
  a_->fake.Override(RequestCode::kConsumerSendMsgBack,
                    [](const proto::CommandView&) { return FakeReply(ResponseCode::kSystemError); });
  StartConsumer(ConsumerOptions(), RecordingListener([](const ReceivedMessage& message, ConsumeContext&) {
                  return message.queue_offset() == 5 ? ConsumeResult::kReconsumeLater
                                                     : ConsumeResult::kSuccess;
                }));
  ASSERT_TRUE(RunUntilSeen(20));
  Run(seconds(60));
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), 5);
  EXPECT_GT(seen_["q0-5"], 3);  // The consumer retries it locally.
  // Once the broker accepts the send-back, the offset advances.
  a_->fake.RestoreDefaultHandler(RequestCode::kConsumerSendMsgBack);
  Run(seconds(20));
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), 20);
  for (const int64_t commit : a_->fake.CommitHistory(Queue(0)))
    EXPECT_TRUE(commit <= 5 || commit == 20) << commit;
}

TEST_F(ConsumerTest, Reconsume_IsSentBackAndRedeliveredUnderOriginalTopic) {
  RouteToA(1);
  AddRetryTopicRoute();
  StoreMany(0, 3);
  std::map<int64_t, int> attempts;
  StartConsumer(ConsumerOptions(),
                RecordingListener([](const ReceivedMessage& message, ConsumeContext& context) {
                  if (message.body() != "q0-1" || message.reconsume_times() > 0)
                    return ConsumeResult::kSuccess;
                  context.delay_level = 2;
                  return ConsumeResult::kReconsumeLater;
                }));
  ASSERT_TRUE(RunUntil(seconds(30), [&] { return seen_["q0-1"] == 2; }));
  EXPECT_EQ(topics_, (std::set<std::string>{kTopic}));
  ASSERT_EQ(a_->fake.send_backs().size(), 1u);
  const auto back = a_->fake.send_backs()[0];
  EXPECT_EQ(back.group, kGroup);
  EXPECT_EQ(back.origin_topic, kTopic);
  EXPECT_EQ(back.delay_level, 2);
  EXPECT_EQ(back.max_reconsume_times, 16);
  Run(seconds(12));
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), 3);
}

TEST_F(ConsumerTest, Reconsume_BrokerRejectsSendBack_PublishesToTheRetryTopic) {
  RouteToA(1);
  AddRetryTopicRoute();
  StoreMany(0, 1);
  a_->fake.Override(RequestCode::kConsumerSendMsgBack,
                    [](const proto::CommandView&) { return FakeReply(ResponseCode::kSystemError); });
  StartConsumer(ConsumerOptions(), RecordingListener([](const ReceivedMessage& message, ConsumeContext&) {
                  return message.reconsume_times() == 0 ? ConsumeResult::kReconsumeLater
                                                        : ConsumeResult::kSuccess;
                }));
  ASSERT_TRUE(RunUntil(seconds(30), [&] { return seen_["q0-0"] == 2; }));
  ASSERT_EQ(a_->fake.sends().size(), 1u);
  const auto header = a_->fake.sends()[0];
  EXPECT_EQ(header.topic, RetryTopic(kGroup));
  EXPECT_EQ(header.producer_group, "CLIENT_INNER_PRODUCER");
  EXPECT_EQ(header.reconsume_times, 1);
  EXPECT_EQ(header.max_reconsume_times, 16);
  EXPECT_EQ(FindProperty(header.properties, property::kRetryTopic), kTopic);
  EXPECT_EQ(FindProperty(header.properties, property::kDelayTimeLevel), "3");
}

TEST_F(ConsumerTest, Consume_ListenerThrows_CountsAsReconsumeLater) {
  RouteToA(1);
  StoreMany(0, 1);
  StartConsumer(ConsumerOptions(),
                [](std::span<const ReceivedMessage>, ConsumeContext&) -> ConsumeResult { throw 1; });
  EXPECT_TRUE(RunUntil(seconds(10), [&] { return a_->fake.send_backs().size() == 1; }));
}

TEST_F(ConsumerTest, Consume_PartlyAcked_OnlyRestIsSentBack) {
  RouteToA(1);
  StoreMany(0, 4);
  PushConsumerOptions options = ConsumerOptions();
  options.consume_batch_size = 4;
  StartConsumer(options, RecordingListener([](const ReceivedMessage&, ConsumeContext& context) {
                  context.acked_count = 3;
                  return ConsumeResult::kSuccess;
                }));
  ASSERT_TRUE(RunUntil(seconds(10), [&] { return !a_->fake.send_backs().empty(); }));
  Run(seconds(6));
  EXPECT_EQ(a_->fake.send_backs().size(), 1u);
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), 4);
}

TEST_F(ConsumerTest, Rebalance_MembersJoinAndLeave_ReassignsQueues) {
  RouteToA(4);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntil(seconds(10), [&] { return consumer_->Assignment().size() == 4; }));
  a_->fake.AddMember("zzz@other");
  proto::Command notice = proto::MakeRequest(RequestCode::kNotifyConsumerIdsChanged,
                                             proto::NotifyConsumerIdsChangedRequestHeader{kGroup, {}});
  a_->fake.Notify(notice);
  ASSERT_TRUE(RunUntil(seconds(3), [&] { return consumer_->Assignment().size() == 2; }));
  EXPECT_EQ(consumer_->Assignment(), (std::vector<MessageQueue>{Queue(0), Queue(1)}));
  a_->fake.RemoveMember("zzz@other");
  // Without a notification, the periodic rebalance detects the change.
  EXPECT_TRUE(RunUntil(seconds(25), [&] { return consumer_->Assignment().size() == 4; }));
}

TEST_F(ConsumerTest, Rebalance_MemberListUnavailable_KeepsTheQueues) {
  RouteToA(2);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntil(seconds(10), [&] { return consumer_->Assignment().size() == 2; }));
  a_->fake.Override(RequestCode::kGetConsumerListByGroup,
                    [](const proto::CommandView&) { return FakeReply(ResponseCode::kSystemError); });
  Run(seconds(60));
  EXPECT_EQ(consumer_->Assignment().size(), 2u);
}

TEST_F(ConsumerTest, Rebalance_QueueRevokedDuringListenerCall_DoesNotOvercommit) {
  RouteToA(2);
  StoreMany(1, 1);
  StartConsumer(
      ConsumerOptions(), RecordingListener([this](const ReceivedMessage&, ConsumeContext&) {
        // The queue moves to another member while the listener runs.
        a_->fake.AddMember("zzz@other");
        a_->fake.Notify(proto::MakeRequest(RequestCode::kNotifyConsumerIdsChanged,
                                           proto::NotifyConsumerIdsChangedRequestHeader{kGroup, {}}));
        scheduler_.SimulateWork(seconds(3));
        return ConsumeResult::kSuccess;
      }));
  ASSERT_TRUE(RunUntilSeen(1));
  ASSERT_TRUE(RunUntil(seconds(3), [&] { return consumer_->Assignment().size() == 1; }));
  Run(seconds(20));
  // The new owner starts at this member's committed offset. The simulated listener returns immediately and
  // only its completion is delayed, so its result may still have been committed in time.
  for (const int64_t commit : a_->fake.CommitHistory(Queue(1))) EXPECT_LE(commit, 1);
}

TEST_F(ConsumerTest, OffsetMoved_TooSmall_ResumesAtOldestMessage) {
  RouteToA(1);
  StoreMany(0, 10);
  a_->fake.SetMinOffset(Queue(0), 6);
  a_->fake.SetCommittedOffset(kGroup, Queue(0), 2);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntilSeen(4));
  Run(seconds(10));
  EXPECT_EQ(seen_.size(), 4u);
  EXPECT_TRUE(seen_.contains("q0-6"));
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), 10);
}

TEST_F(ConsumerTest, Pull_CorruptRecord_IsPulledAgainNotSkipped) {
  RouteToA(1);
  StoreMany(0, 3);
  bool broken = true;
  a_->fake.Override(RequestCode::kPullMessage,
                    [&](const proto::CommandView& request) -> std::optional<net::Response> {
                      if (!broken || request.Ext("topic") != kTopic) return std::nullopt;
                      net::Response response = FakeReply(ResponseCode::kSuccess);
                      proto::PullMessageResponseHeader header;
                      header.next_begin_offset = 3;
                      header.max_offset = 3;
                      proto::EncodeHeader(header, response.ext);
                      response.body.push_back(Bytes(std::string("this is not a record")));
                      return response;
                    });
  StartConsumer(ConsumerOptions(), RecordingListener());
  Run(seconds(10));
  EXPECT_TRUE(seen_.empty());
  broken = false;
  EXPECT_TRUE(RunUntilSeen(3));
}

TEST_F(ConsumerTest, Pull_FlowControl_StopsAtLimit) {
  RouteToA(1);
  StoreMany(0, 500);
  PushConsumerOptions options = ConsumerOptions();
  options.queue_messages_max = 64;
  options.consume_threads = 1;
  size_t highest_offset = 0;
  StartConsumer(options, RecordingListener([&](const ReceivedMessage& message, ConsumeContext&) {
                  scheduler_.SimulateWork(milliseconds(20));
                  highest_offset = std::max(highest_offset, static_cast<size_t>(message.queue_offset()));
                  return ConsumeResult::kSuccess;
                }));
  ASSERT_TRUE(RunUntilSeen(20));
  // The limit of 64, plus the batch of 32 that was in flight when the limit was reached.
  EXPECT_LE(a_->fake.RequestCount(RequestCode::kPullMessage), 6u);
  EXPECT_TRUE(RunUntilSeen(500, seconds(60)));
}

TEST_F(ConsumerTest, Broadcast_ReadsEveryQueueAndCommitsNothing) {
  RouteToA(3);
  for (int32_t queue = 0; queue < 3; ++queue) StoreMany(queue, 5);
  a_->fake.AddMember("zzz@other");
  PushConsumerOptions options = ConsumerOptions();
  options.model = MessageModel::kBroadcasting;
  StartConsumer(options, RecordingListener([](const ReceivedMessage& message, ConsumeContext&) {
                  return message.queue_offset() == 0 ? ConsumeResult::kReconsumeLater
                                                     : ConsumeResult::kSuccess;
                }));
  ASSERT_TRUE(RunUntilSeen(15));
  Run(seconds(15));
  EXPECT_TRUE(a_->fake.send_backs().empty());
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), std::nullopt);
  EXPECT_EQ(consumer_->Assignment().size(), 3u);
}

TEST_F(ConsumerTest, Subscribe_WhileRunning_AddsAndRemovesTopics) {
  RouteToA(1);
  ns_->fake.SetRoute("U", {&a_->fake}, 1);
  a_->fake.Store({"U", "a", 0}, "u");
  StartConsumer(ConsumerOptions(), RecordingListener());
  Run(seconds(2));
  ASSERT_TRUE(consumer_->Subscribe({"U", "*"}).ok());
  ASSERT_TRUE(RunUntilSeen(1, seconds(5)));
  EXPECT_EQ(consumer_->Assignment().size(), 2u);
  ASSERT_TRUE(consumer_->Unsubscribe("U").ok());
  Run(seconds(1));
  EXPECT_EQ(consumer_->Assignment().size(), 1u);
  EXPECT_EQ(consumer_->Subscribe({"bad topic", "*"}).code(), StatusCode::kInvalidArgument);
}

TEST_F(ConsumerTest, Heartbeat_CarriesTheSubscriptions) {
  RouteToA(1);
  PushConsumerOptions options = ConsumerOptions();
  options.subscriptions = {{kTopic, "TagA || TagB"}};
  StartConsumer(options, RecordingListener());
  ASSERT_TRUE(RunUntil(seconds(5), [&] { return a_->fake.last_heartbeat().has_value(); }));
  const auto heartbeat = *a_->fake.last_heartbeat();
  ASSERT_EQ(heartbeat.consumer_data_set.size(), 1u);
  const auto& consumer = heartbeat.consumer_data_set[0];
  EXPECT_EQ(consumer.group_name, kGroup);
  EXPECT_EQ(consumer.consume_from_where, proto::ConsumeFromWhere::kConsumeFromFirstOffset);
  ASSERT_EQ(consumer.subscription_data_set.size(), 2u);
  EXPECT_EQ(consumer.subscription_data_set[0].topic, RetryTopic(kGroup));
  EXPECT_EQ(consumer.subscription_data_set[1].code_set, (std::set<int32_t>{2598919, 2598920}));
  EXPECT_GT(consumer.subscription_data_set[1].sub_version, 0);
}

TEST_F(ConsumerTest, BrokerForgetsTheClient_HeartbeatRegistersItAgain) {
  RouteToA(1);
  StoreMany(0, 1);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntilSeen(1));
  network_.ResetRandomConnection();
  network_.ResetRandomConnection();
  a_->fake.Store(Queue(0), "after");
  EXPECT_TRUE(RunUntilSeen(2, seconds(10)));
}

TEST_F(ConsumerTest, Shutdown_CommitsFinishedMessagesAndLeavesGroup) {
  RouteToA(1);
  StoreMany(0, 10);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntilSeen(10));
  Run(milliseconds(20));
  EXPECT_TRUE(Shutdown(*consumer_, seconds(1))->ok());
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), 10);
  EXPECT_TRUE(a_->fake.Members(kGroup).empty());
  a_->fake.Store(Queue(0), "late");
  Run(seconds(30));
  EXPECT_FALSE(seen_.contains("late"));
  EXPECT_TRUE(Shutdown(*consumer_, seconds(1))->ok());
}

TEST_F(ConsumerTest, Shutdown_FromTheListener_Completes) {
  RouteToA(1);
  StoreMany(0, 1);
  bool completed = false;
  StartConsumer(ConsumerOptions(), RecordingListener([&](const ReceivedMessage&, ConsumeContext&) {
                  consumer_->Shutdown(seconds(1), [&](Result<Done>) { completed = true; });
                  return ConsumeResult::kSuccess;
                }));
  EXPECT_TRUE(RunUntil(seconds(10), [&] { return completed; }));
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), 1);
}

TEST_F(ConsumerTest, Kill_WhileShuttingDown_LeaksNothing) {
  RouteToA(1);
  StoreMany(0, 5);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntilSeen(5));
  consumer_->Shutdown(seconds(5), [](Result<Done>) {});
  const std::weak_ptr<PushConsumerCore> core = consumer_;
  consumer_.reset();
  runtime_->Abandon();
  Run(seconds(1));
  EXPECT_TRUE(core.expired());
}

TEST_F(ConsumerTest, Start_BadOptions_NamesTheOption) {
  const auto rejected = [this](auto change) {
    PushConsumerOptions options = ConsumerOptions();
    change(options);
    const auto core = PushConsumerCore::Start(runtime_, options, RecordingListener());
    EXPECT_EQ(core.status().code(), StatusCode::kInvalidArgument);
    return core.status().ToString();
  };
  EXPECT_NE(rejected([](auto& o) { o.group = "a b"; }).find("group"), std::string::npos);
  EXPECT_NE(rejected([](auto& o) { o.subscriptions.clear(); }).find("subscriptions"), std::string::npos);
  EXPECT_NE(rejected([](auto& o) { o.subscriptions = {{"T", "||"}}; }).find("expression"), std::string::npos);
  EXPECT_NE(rejected([](auto& o) { o.consume_threads = 0; }).find("consume_threads"), std::string::npos);
  EXPECT_NE(rejected([](auto& o) { o.pull_batch_size = 1025; }).find("pull_batch_size"), std::string::npos);
  EXPECT_EQ(PushConsumerCore::Start(runtime_, ConsumerOptions(), {}).status().code(),
            StatusCode::kInvalidArgument);
}

}  // namespace
}  // namespace orbitmq::client
