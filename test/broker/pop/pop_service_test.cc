// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <utility>
#include <vector>

#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

TEST_F(PopServiceTest, Pop_AllQueues_DeliversEachMessageOncePerGroup) {
  StartWith("abc");
  SendLetters("d", 1);
  const Command reply = CallLeader(PopRequest({.queue_id = 0, .max = 2}));
  const auto header = proto::DecodeHeader<proto::PopMessageResponseHeader>(reply).value();
  EXPECT_EQ(header.start_offset_info, "0 0 0");
  EXPECT_EQ(header.msg_offset_info, "0 0 0,1");
  EXPECT_EQ(header.rest_num, 1);
  EXPECT_EQ(Pop().size(), 2u);
  EXPECT_EQ(PopAsText(), "");
  EXPECT_EQ(Pop({.group = "H"}).size(), 4u);
}

TEST_F(PopServiceTest, Expiry_UnacknowledgedMessage_IsRedeliveredWithin200Ms) {
  StartWith("abc");
  const MonoTime due = scheduler_.now() + seconds(10);
  const auto first = Pop();
  EXPECT_EQ(CallLeader(BatchAckRequest({first.at(0), first.at(2)})).code, ResponseCode::kSuccess);
  const Pending waiting = StartLongPoll();
  scheduler_.RunUntil(due);
  EXPECT_EQ(ResultOf(waiting), "pending");
  Run(milliseconds(200));
  ASSERT_EQ(ResultOf(waiting), "b1");
  const PoppedMessage redelivered = DecodePopped(**waiting).at(0);
  EXPECT_EQ(redelivered.topic, "T");
  EXPECT_EQ(redelivered.handle.source, proto::PopSource::kRetryV1);
  EXPECT_EQ(FindProperty(redelivered.properties, property::kFirstPopTime),
            StrCat(first[1].handle.pop_time_ms));
  Ack(redelivered);
  Run(seconds(11));
  EXPECT_EQ(PopAsText(), "");
}

TEST_F(PopServiceTest, Expiry_RetryTopicV2_IsWrittenAndV1StillRead) {
  StartWith("ab");
  Pop({.max = 1, .invisible = seconds(1)});
  Pop();
  Run(seconds(2));
  ASSERT_EQ(UpdateConfig(kMaster, "enableRetryTopicV2=true\n").code, ResponseCode::kSuccess);
  Run(seconds(9));
  CrashAndStart();
  const auto redelivered = Pop();
  ASSERT_EQ(FormatDeliveries(redelivered), "a1 b1");
  EXPECT_EQ(redelivered[1].handle.source, proto::PopSource::kRetryV2);
  Ack(redelivered[1]);
  EXPECT_EQ(CommittedOffset("%RETRY%G+T"), 1);
  EXPECT_EQ(CommittedOffset("%RETRY%G_T"), 0);
}

TEST_F(PopServiceTest, Pop_RetryTopicV1Disabled_GetsNoRetriesOfAnotherGroup) {
  BrokerOptions options = Options();
  options.enable_retry_topic_v2 = true;
  options.retrieve_message_from_pop_retry_topic_v1 = false;
  StartWith("a", options);
  const proto::ConsumerSendMsgBackRequestHeader send_back{
      .offset = PullAll("Other").at(0).log_offset, .group = "G_T", .delay_level = 1};
  ASSERT_EQ(caller_->Call(RequestCode::kConsumerSendMsgBack, send_back).code, ResponseCode::kSuccess);
  Run(seconds(2));
  ASSERT_EQ(Decode(Pull({.group = "G_T", .topic = "%RETRY%G_T"})).size(), 1u);
  EXPECT_EQ(PopAsText({.invisible = seconds(1)}), "a0");
  Run(seconds(2));
  EXPECT_EQ(PopAsText(), "a1");
}

TEST_F(PopServiceTest, Expiry_LastDelivery_CreatesOneDeadLetter) {
  StartWith("a");
  for (const bool ordered : {false, true}) {
    const std::string group = ordered ? "O" : "G";
    SetRetriesMax(group, 2);
    for (const char* expected : {"a0", "a1", "a2", "", ""}) {
      EXPECT_EQ(PopAsText({.group = group, .invisible = seconds(1), .ordered = ordered}), expected);
      Run(seconds(2));
    }
    const auto dead = PullAll(DlqTopic(group));
    ASSERT_EQ(FormatDeliveries(dead), "a3");
    EXPECT_EQ(FindProperty(dead[0].properties, property::kRetryTopic), "T");
    EXPECT_EQ(CommittedOffset("T", 0, group), 1);
  }
}

TEST_F(PopServiceTest, Expiry_PropertiesAtSizeLimit_IsStillRedelivered) {
  StartWith("");
  size_t bytes = kPropertiesBytesMax;
  while (Send({.body = "a", .properties = TagProperty(std::string(bytes, 'x'))}).code !=
         ResponseCode::kSuccess)
    bytes -= 16;
  EXPECT_EQ(PopAsText({.invisible = seconds(1), .wait = seconds(2)}), "a0");
  Ack(Pop({.wait = seconds(2)}).at(0));
  EXPECT_EQ(CommittedOffset("%RETRY%G_T"), 1);
}

TEST_F(PopServiceTest, Expiry_ClockSteps_ChangeNothing) {
  StartWith("a");
  Pop();
  broker_host_.skew += hours(1);
  Run(seconds(9));
  EXPECT_EQ(PopAsText(), "");
  broker_host_.skew -= hours(5);
  Run(milliseconds(1200));
  EXPECT_EQ(PopAsText(), "a1");
}

TEST_F(PopServiceTest, Ack_OutOfOrder_LeavesTheOffsetAtTheOldestUnackedMessage) {
  StartWith("abc");
  const auto popped = Pop();
  Ack(popped.at(2));
  EXPECT_EQ(CommittedOffset("T"), 0);
  Ack(popped[0]);
  Ack(popped[0]);
  EXPECT_EQ(CommittedOffset("T"), 1);
  Ack(popped[1]);
  EXPECT_EQ(CommittedOffset("T"), 3);
}

TEST_F(PopServiceTest, Ack_RangeWithRenewedAndAckedMessages_AffectsOnlyListedOffsets) {
  StartWith("abcdefgh");
  const auto popped = Pop();
  PoppedMessage renewed = popped.at(2);
  EXPECT_EQ(ChangeInvisibleTime(renewed, seconds(5)), ResponseCode::kSuccess);
  Ack(popped.at(4));
  EXPECT_EQ(CallLeader(BatchAckRequest({popped.begin() + 1, popped.begin() + 6})).code,
            ResponseCode::kSuccess);
  Ack(popped.at(7));
  Run(seconds(11));
  EXPECT_EQ(PopAsText(), "a1 g1");
}

TEST_F(PopServiceTest, Ack_AfterTheInvisibleTime_StopsTheRetry) {
  StartWith("abc");
  const auto first = Pop({.invisible = seconds(1)});
  Run(seconds(2));
  ASSERT_EQ(PopAsText({.max = 1}), "a1");
  Ack(first.at(0));
  Ack(first.at(2));
  CrashAndStart();
  Run(seconds(11));
  EXPECT_EQ(PopAsText(), "b1");
}

TEST_F(PopServiceTest, Ack_Concurrent_ShareJournalWrites) {
  BrokerOptions options = Options();
  options.flush_disk_type = store::FlushMode::kSync;
  StartWith(std::string(32, 'a'), options);
  const auto popped = Pop();
  Run(milliseconds(50));
  broker_host_.disk.SlowSyncs(milliseconds(20));
  const int64_t before = JournalRecords();
  for (const PoppedMessage& message : popped) caller_->CallAsync(AckRequest(message), seconds(3));
  Run(seconds(1));
  EXPECT_EQ(CommittedOffset("T"), 32);
  // A simulated sync only delays later writes, so the remaining acks queue up behind the second record.
  EXPECT_LE(JournalRecords() - before, 3);
}

TEST_F(PopServiceTest, ChangeInvisibleTime_LongerShorterOrSuspended_MovesTheExpiry) {
  StartWith("abcd");
  auto popped = Pop();
  Run(seconds(5));
  const PoppedMessage old_handle = popped.at(3);
  EXPECT_EQ(ChangeInvisibleTime(popped[0], seconds(20)), ResponseCode::kSuccess);
  EXPECT_EQ(ChangeInvisibleTime(popped[1], seconds(0)), ResponseCode::kSuccess);
  EXPECT_EQ(ChangeInvisibleTime(popped[2], seconds(0), true), ResponseCode::kSuccess);
  EXPECT_EQ(ChangeInvisibleTime(popped[3], seconds(1)), ResponseCode::kSuccess);
  Ack(old_handle);
  Run(milliseconds(200));
  EXPECT_EQ(PopAsText({.invisible = hours(1)}), "b1 c0");
  EXPECT_EQ(ChangeInvisibleTime(popped[1], seconds(1)), ResponseCode::kNoMessage);
  EXPECT_EQ(ChangeInvisibleTime(popped[3], seconds(1)), ResponseCode::kNoMessage);
  Run(seconds(19));
  EXPECT_EQ(PopAsText(), "");
  Run(seconds(1));
  EXPECT_EQ(PopAsText(), "a1");
}

TEST_F(PopServiceTest, LongPoll_OneMessage_GoesToTheOldestConnectedPop) {
  StartWith("");
  const auto leaver = NewCaller("leaver", "10.0.0.7");
  leaver->CallAsync(PopRequest({.wait = seconds(30)}), seconds(60));
  Run(milliseconds(20));
  const Pending first = StartLongPoll({.invisible = hours(1)});
  const Pending second = StartLongPoll();
  const Command info = caller_->Call(RequestCode::kPollingInfo,
                                     proto::PollingInfoRequestHeader{.consumer_group = "G", .topic = "T"});
  EXPECT_EQ(proto::DecodeHeader<proto::PollingInfoResponseHeader>(info).value().polling_num, 3);
  leaver->Disconnect();
  SendLetters("a", 1);
  EXPECT_EQ(ResultOf(first), "a0");
  Run(seconds(29));
  EXPECT_EQ(ResultOf(second), "pending");
  Run(seconds(1));
  EXPECT_EQ(ResultOf(second), "");
}

TEST_F(PopServiceTest, LongPoll_BrokerStops_ReturnsEmpty) {
  StartWith("");
  const Pending waiting = StartLongPoll();
  Stop();
  Run(milliseconds(20));
  EXPECT_EQ(ResultOf(waiting), "");
}

TEST_F(PopServiceTest, Filter_LongRunOfOtherTags_IsSkippedWithoutDelay) {
  StartWith("");
  for (int i = 0; i < 300; ++i) SendTaggedBatch(100, "x");
  SendLetters("axb");
  Run(seconds(1));
  const Pending waiting = StartLongPoll({.expression = "a || b"});
  Run(milliseconds(200));
  EXPECT_EQ(ResultOf(waiting), "a0 b0");
  EXPECT_EQ(CommittedOffset("T"), 30'000);
}

TEST_F(PopServiceTest, Filter_Sql_AppliesToParkedPopsAndRetries) {
  StartWith("");
  const PopArguments sql{.expression = "TAGS <> 'x'", .expression_type = "SQL92"};
  const Pending waiting = StartLongPoll(sql);
  SendLetters("x");
  EXPECT_EQ(ResultOf(waiting), "pending");
  SendLetters("ax");
  EXPECT_EQ(ResultOf(waiting), "a0");
  Run(seconds(11));
  EXPECT_EQ(PopAsText(sql), "a1");
}

TEST_F(PopServiceTest, PeekAndNotification_DoNotConsume) {
  StartWith("");
  const proto::PeekMessageRequestHeader peek{.consumer_group = "G", .topic = "T", .max_msg_nums = 5};
  const Pending notification = CallAsync(proto::MakeRequest(
      RequestCode::kNotification, proto::NotificationRequestHeader{
                                      .consumer_group = "G", .topic = "T", .poll_time = 30'000, .exp = "b"}));
  SendLetters("a");
  EXPECT_FALSE(notification->has_value());
  SendLetters("b");
  EXPECT_TRUE(proto::DecodeHeader<proto::NotificationResponseHeader>(notification->value()).value().has_msg);
  EXPECT_EQ(FormatDeliveries(Decode(caller_->Call(RequestCode::kPeekMessage, peek))), "a0 b0");
  EXPECT_EQ(PopAsText(), "a0 b0");
  EXPECT_EQ(caller_->Call(RequestCode::kPeekMessage, peek).code, ResponseCode::kPullNotFound);
}

TEST_F(PopServiceTest, Ordered_QueueIsBlocked_UntilAllIsAcknowledgedOrExpired) {
  StartWith("abcd");
  const auto first = Pop({.max = 2, .ordered = true});
  EXPECT_EQ(first.at(0).handle.revive_queue, proto::kOrderedReviveQueue);
  Ack(first.at(1));
  CrashAndStart();
  const Pending second = StartLongPoll({.max = 2, .ordered = true});
  Run(seconds(9));
  EXPECT_EQ(ResultOf(second), "pending");
  Run(milliseconds(1100));
  ASSERT_EQ(ResultOf(second), "a1 c0") << "the batch is filled up";
  const Pending third = StartLongPoll({.ordered = true});
  Ack(first[0]);  // Stale handle: another consumer holds the message now.
  Run(milliseconds(20));
  EXPECT_EQ(ResultOf(third), "pending");
  for (const PoppedMessage& message : DecodePopped(**second)) Ack(message);
  Run(milliseconds(20));
  EXPECT_EQ(ResultOf(third), "d0");
}

TEST_F(PopServiceTest, Ordered_SameAttemptId_ReturnsTheSameMessagesWithoutCountingARetry) {
  StartWith("abc");
  const PopArguments attempt{.max = 2, .ordered = true, .attempt = "1"};
  EXPECT_EQ(PopAsText(attempt), "a0 b0");
  SendLetters("de", 1);
  CrashAndStart();
  for (int i = 0; i < 8; ++i) EXPECT_EQ(PopAsText(attempt), "a0 b0");
  EXPECT_EQ(PopAsText({.ordered = true, .attempt = "2"}), "d0 e0");
}

TEST_F(PopServiceTest, Ordered_GroupSwitchesToUnordered_LosesNothing) {
  StartWith("a");
  Pop({.ordered = true});
  Run(seconds(11));
  EXPECT_EQ(PopAsText({.wait = seconds(1)}), "a1");
}

TEST_F(PopServiceTest, Rejection_InvalidRequests_ReturnApacheCodes) {
  StartWith("a");
  CreateTopic("WriteOnly", 1, 2);
  const auto code = [this](const PopArguments& arguments) { return CallLeader(PopRequest(arguments)).code; };
  EXPECT_EQ(code({.topic = "None"}), ResponseCode::kTopicNotExist);
  EXPECT_EQ(code({.topic = "WriteOnly"}), ResponseCode::kNoPermission);
  EXPECT_EQ(code({.group = "a@b"}), ResponseCode::kSubscriptionGroupNotExist);
  EXPECT_EQ(code({.expression = "a >", .expression_type = "SQL92"}), ResponseCode::kSubscriptionParseFailed);
  for (const PopArguments& bad : std::vector<PopArguments>{{.queue_id = 2},
                                                           {.max = 33},
                                                           {.max = 0},
                                                           {.invisible = Millis(-1)},
                                                           {.invisible = Millis::max()},
                                                           {.attempt = std::string(257, 'x')}}) {
    EXPECT_EQ(code(bad), ResponseCode::kInvalidParameter);
  }
  auto ack = HeaderFor<proto::AckMessageRequestHeader>(Pop().at(0));
  ack.extra_info = "1 2";
  EXPECT_EQ(caller_->Call(RequestCode::kAckMessage, ack).code, ResponseCode::kSystemError);
  ack.offset = 7;
  EXPECT_EQ(caller_->Call(RequestCode::kAckMessage, ack).code, ResponseCode::kNoMessage);
  ack.queue_id = 2;
  EXPECT_EQ(caller_->Call(RequestCode::kAckMessage, ack).code, ResponseCode::kMessageIllegal);
  ack.topic = "None";
  EXPECT_EQ(caller_->Call(RequestCode::kAckMessage, ack).code, ResponseCode::kTopicNotExist);
  EXPECT_EQ(CallLeader(BatchAckRequest({})).code, ResponseCode::kNoMessage);
  EXPECT_EQ(Send({.topic = std::string(names::kPopJournalTopic)}).code, ResponseCode::kNoPermission);
}

TEST_F(PopServiceTest, Rejection_TooManyInFlight_AffectsOnlyThatGroup) {
  BrokerOptions options = Options();
  options.pop_in_flight_per_group_max = 2;
  StartWith("abcd", options);
  const auto popped = Pop();
  EXPECT_EQ(CallLeader(PopRequest({})).code, ResponseCode::kPollingFull);
  EXPECT_EQ(PopAsText({.group = "H"}), "a0 b0");
  Ack(popped.at(1));
  EXPECT_EQ(PopAsText(), "c0");
}

TEST_F(PopServiceTest, Rejection_WhileTheLogIsUnwritable_LosesNothing) {
  BrokerOptions options = Master();
  options.broker_role = BrokerRole::kSyncMaster;
  options.total_replicas = options.in_sync_replicas = options.min_in_sync_replicas = 2;
  StartSlave();
  StartWith("ab", options);
  const auto popped = Pop();
  StopSlave();
  Run(seconds(1));
  EXPECT_EQ(CallLeader(AckRequest(popped.at(1))).code, ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(CallLeader(PopRequest({})).code, ResponseCode::kServiceNotAvailable);
  Run(seconds(15));
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return CallLeader(AckRequest(popped[1])).code == ResponseCode::kSuccess; }));
  EXPECT_EQ(PopAsText({.wait = seconds(1)}), "a1");
}

TEST_F(PopServiceTest, Reset_Backward_RedeliversImmediatelyAndInvalidatesOldHandles) {
  StartWith("abc");
  const auto old = Pop();
  Ack(old.at(0));
  Ack(old.at(1));
  const Pending waiting = StartLongPoll();
  ResetTo(1);
  EXPECT_EQ(ResultOf(waiting), "b0 c0");
  Ack(old.at(2));
  CrashAndStart();
  Run(seconds(11));
  EXPECT_EQ(PopAsText(), "b1 c1");
}

TEST_F(PopServiceTest, Reset_ForwardOrPullCommit_DropsEarlierInFlightMessages) {
  StartWith("abcd");
  Pop({.max = 1});
  ResetTo(2);
  EXPECT_EQ(PopAsText(), "c0 d0");
  CommitOffset("T", 3);
  Run(seconds(11));
  EXPECT_EQ(PopAsText(), "d1");
}

TEST_F(PopServiceTest, Delete_Topic_DropsItsRetriesAndInFlightMessages) {
  StartWith("ab");
  Pop({.max = 1, .invisible = seconds(1)});
  Pop();
  const Pending waiting = StartLongPoll({.group = "H", .queue_id = 1});
  Run(seconds(2));
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  EXPECT_EQ(waiting->value().code, ResponseCode::kTopicNotExist);
  SendLetters("xyz");
  const auto popped = Pop();
  ASSERT_EQ(FormatDeliveries(popped), "x0 y0 z0");
  Ack(popped[1]);
  CrashAndStart();
  Run(seconds(11));
  EXPECT_EQ(PopAsText(), "x1 z1");
}

TEST_F(PopServiceTest, Delete_GroupWithItsOffsets_StartsFromScratch) {
  StartWith("ab");
  Ack(Pop().at(0));
  proto::DeleteSubscriptionGroupRequestHeader header;
  header.group_name = "G";
  header.clean_offset = true;
  ASSERT_EQ(caller_->Call(RequestCode::kDeleteSubscriptiongroup, header).code, ResponseCode::kSuccess);
  Run(milliseconds(50));
  CrashAndStart();
  Run(seconds(11));
  EXPECT_EQ(CommittedOffset("T"), std::nullopt);
  EXPECT_EQ(PopAsText(), "a0 b0");
}

TEST_F(PopServiceTest, Retention_SegmentWithInFlightMessages_IsDeletedAfterTheyAreCopied) {
  StartWith("abc");
  const auto popped = Pop({.invisible = hours(12)});
  Ack(popped.at(1));
  ExpireLog();
  Ack(popped.at(2));
  CrashAndStart();
  EXPECT_EQ(PopAsText(), "a0");
  EXPECT_FALSE(Logged("pop journal is incomplete"));
}

TEST_F(PopServiceTest, Pop_NewGroupFromLast_SkipsOnlyIfTheQueueHeadHasExpired) {
  StartWith("ab");
  EXPECT_EQ(PopAsText({.init_mode = proto::kPopFromLast}), "a0 b0");
  ExpireLog();
  SendLetters("cde");
  EXPECT_EQ(PopAsText({.group = "Last", .init_mode = proto::kPopFromLast}), "e0");
  EXPECT_EQ(PopAsText({.group = "First"}), "c0 d0 e0");
}

TEST_F(PopServiceTest, Slave_RejectsPop_AndResumesWhenPromoted) {
  StartWith("abc", Master());
  StartSlave();
  ASSERT_TRUE(Eventually([&] { return SlaveHasTopic("T") && IsReplicating(kSlave); }));
  const auto popped = Pop({.invisible = seconds(60)});
  Ack(popped.at(1));
  EXPECT_EQ(CallSlave(PopRequest({})).code, ResponseCode::kServiceNotAvailable);
  SwitchToSlave();
  EXPECT_EQ(CallLeader(AckRequest(popped[0])).code, ResponseCode::kServiceNotAvailable);
  leader_ = kSlave;
  EXPECT_EQ(PopAsText(), "");
  Ack(popped.at(2));
  Run(seconds(60));
  EXPECT_EQ(PopAsText(), "a1");
}

TEST_F(PopServiceTest, Metrics_MatchTheWorkload) {
  BrokerOptions options = Options();
  options.metrics.exporter = net::MetricsExporter::kProm;
  StartWith("abcdef", options);
  const auto popped = Pop({.invisible = seconds(1)});
  CallLeader(BatchAckRequest({popped.at(0), popped.at(1)}));
  Run(seconds(2));
  Ack(popped.at(2));
  Pop();
  StartLongPoll();
  sim::SimHost host{"scraper", "10.0.0.9", 99, {}};
  sim::SimEnv scraper{scheduler_, network_, host, log_};
  const auto io = scraper.NewExecutor({"io", ExecutorKind::kIo});
  sim::RawClient client(scheduler_, scraper, *io, {kBrokerIp, 5557});
  client.Send("GET /metrics HTTP/1.0\r\n\r\n");
  const std::string page = client.TakeReceived();
  for (const auto& [name, value] : {std::pair{"inflight_messages", 3},
                                    {"waiting_requests", 1},
                                    {"acks_total", 2},
                                    {"late_acks_total", 1},
                                    {"expired_messages_total", 4},
                                    {"lost_messages_total", 0}}) {
    const std::string line = StrCat(
        "rocketmq_pop_", name, R"({cluster="DefaultCluster",node_type="broker",node_id="b0"} )", value, "\n");
    EXPECT_NE(page.find(line), std::string::npos) << line;
  }
}

TEST_F(PopServiceTest, Delete_RetryTopicWhileARetryExpires_LateAckSucceeds) {
  StartWith("a");
  for (int i = 0; i < 100; ++i) {
    const std::string group = StrCat("G", i);
    const PoppedMessage first = Pop({.group = group, .invisible = Millis(0)}).at(0);
    ASSERT_EQ(PopAsText({.group = group, .invisible = Millis(20), .wait = seconds(2)}), "a1");
    Run(std::chrono::microseconds(250 * i));
    ASSERT_EQ(DeleteTopic(PopRetryTopic("T", group)).code, ResponseCode::kSuccess);
    Ack(first);
  }
}

}  // namespace
}  // namespace orbitmq::broker
