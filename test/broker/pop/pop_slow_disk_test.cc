// SPDX-License-Identifier: Apache-2.0
// Pop with messages that are only on the disk. Group G consumes them from topic T.
#include <string>
#include <string_view>
#include <vector>

#include "broker/broker_executors.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

class PopSlowDiskTest : public PopServiceTest {
 protected:
  // A request must have reached the broker when CallAsync returns.
  PopSlowDiskTest() { network_.SetFaults({.clog_one_in = 0}); }

  // After a restart, all earlier messages are read from the disk.
  void MakeCold() {
    Stop();
    caller_ = NewCaller("client", "10.0.0.2");
    Start(Options());
    ExpectOtherGroupIsServed();
  }
  void StartCold(std::string_view letters) {
    StartWith(letters);
    MakeCold();
  }
  // A thread that reads the disk during `action` stays blocked for the rest of the test.
  template <class Action>
  void WithHangingDisk(Action action) {
    broker_host_.disk.SlowReads(hours(1));
    action();
    broker_host_.disk.SlowReads({});
  }
  void ExpectOtherGroupIsServed() {
    ASSERT_EQ(Send({.topic = "Live", .body = "x"}).code, ResponseCode::kSuccess);
    const auto popped = Pop({.group = "H", .topic = "Live", .wait = seconds(1)});
    ASSERT_EQ(FormatDeliveries(popped), "x0");
    Ack(popped[0]);
  }
  void ExpectDelaysNoOtherGroup(const Command& request) {
    WithHangingDisk([&] { CallAsync(request); });
    ExpectOtherGroupIsServed();
  }
  void StallReads(Duration span) {
    for (size_t i = 0; i < BrokerExecutors::kReadCount; ++i) broker_env_->Stall(StrCat("bk-read", i), span);
  }
  Pending StartStalledPop(const PopArguments& arguments = {}) {
    StallReads(seconds(1));
    Pending pending = CallAsync(PopRequest(arguments));
    EXPECT_EQ(ResultOf(pending), "pending");
    return pending;
  }
  // Returns a pop that has read queue 0, and waits for its read of queue 1, or the other way round.
  Pending StartHalfReadPop() {
    StartWith("ab");
    SendLetters("cd", 1);
    MakeCold();
    // Two reads of another group leave one executor, which the pop's first read then occupies.
    WithHangingDisk([&] {
      for (size_t i = 1; i < BrokerExecutors::kReadCount; ++i) CallAsync(PullRequest({.group = "other"}));
    });
    broker_host_.disk.SlowReads(seconds(1));
    Pending pending = CallAsync(PopRequest({}));
    broker_host_.disk.SlowReads({});
    EXPECT_EQ(ResultOf(pending), "pending");
    return pending;
  }
  std::string Finish(const Pending& pending) {
    EXPECT_TRUE(Eventually([&] { return pending->has_value(); }));
    return ResultOf(pending);
  }
  static Command Peek() {
    return proto::MakeRequest(
        RequestCode::kPeekMessage,
        proto::PeekMessageRequestHeader{.consumer_group = "G", .topic = "T", .max_msg_nums = 5});
  }
  static Command Notification(const std::string& tag) {
    return proto::MakeRequest(
        RequestCode::kNotification,
        proto::NotificationRequestHeader{.consumer_group = "G", .topic = "T", .exp = tag});
  }
};

TEST_F(PopSlowDiskTest, Pop_DelaysNoOtherGroup) {
  StartCold("ab");
  ExpectDelaysNoOtherGroup(PopRequest({}));
}

TEST_F(PopSlowDiskTest, Peek_DelaysNoOtherGroup) {
  StartCold("ab");
  ExpectDelaysNoOtherGroup(Peek());
}

TEST_F(PopSlowDiskTest, FilteredNotification_DelaysNoOtherGroup) {
  StartCold("ab");
  ExpectDelaysNoOtherGroup(Notification("b"));
}

TEST_F(PopSlowDiskTest, OrderedRedelivery_DelaysNoOtherGroup) {
  StartWith("ab");
  Pop({.ordered = true});
  MakeCold();
  Run(seconds(11));
  ExpectDelaysNoOtherGroup(PopRequest({.ordered = true}));
}

TEST_F(PopSlowDiskTest, Expiry_DelaysNoOtherGroup) {
  StartCold("ab");
  Pop({.invisible = seconds(1)});
  WithHangingDisk([&] { Run(seconds(2)); });
  ExpectOtherGroupIsServed();
}

TEST_F(PopSlowDiskTest, InFlightListing_DelaysNoOtherGroup) {
  StartCold("ab");
  Pop();
  ExpectDelaysNoOtherGroup(proto::MakeRequest(RequestCode::kGetInFlightMessages,
                                              proto::GetInFlightRequestHeader{.consumer_group = "G"}));
}

TEST_F(PopSlowDiskTest, ManyReadsOfOneGroup_LeaveAnExecutorForOtherGroups) {
  StartWith("ab");
  SendLetters("cd", 1);
  MakeCold();
  WithHangingDisk([&] {
    for (int32_t i = 0; i < 8; ++i) {
      CallAsync(PullRequest({.group = "G", .queue_id = i % 2}));
      CallAsync(PopRequest({.max = 1}));
    }
  });
  EXPECT_EQ(Pop({.group = "H"}).size(), 4u);
  EXPECT_EQ(Decode(Pull({.group = "other"})).size(), 2u);
}

TEST_F(PopSlowDiskTest, PollsWithoutWaitTime_WaitForTheDisk) {
  StartCold("ab");
  EXPECT_EQ(FormatDeliveries(Decode(CallLeader(Peek()))), "a0 b0");
  for (const std::string tag : {"b", "z"}) {
    const Command reply = CallLeader(Notification(tag));
    EXPECT_EQ(proto::DecodeHeader<proto::NotificationResponseHeader>(reply).value().has_msg, tag == "b");
  }
  EXPECT_EQ(Finish(StartStalledPop({.invisible = milliseconds(900)})), "a0 b0");
  EXPECT_EQ(PopAsText(), "") << "the invisible time starts after the read";
}

TEST_F(PopSlowDiskTest, ReadOutlastsTheClientsTimeout_PopTakesNothing) {
  StartCold("ab");
  StallReads(seconds(4));
  const Pending late = CallAsync(PopRequest({}));
  Run(seconds(5));
  EXPECT_EQ(late->value().code, ResponseCode::kPollingFull);
  EXPECT_EQ(PopAsText(), "a0 b0");
}

TEST_F(PopSlowDiskTest, ConcurrentPops_GetDistinctMessagesInArrivalOrder) {
  StartCold("abc");
  const std::vector pops{StartStalledPop({.max = 2}), StartStalledPop(), StartStalledPop()};
  EXPECT_EQ(Finish(pops[0]), "a0 b0");
  EXPECT_EQ(Finish(pops[1]), "c0");
  EXPECT_EQ(Finish(pops[2]), "");
}

TEST_F(PopSlowDiskTest, MoreGroupsThanTurns_AllAreServed) {
  StartCold("a");
  std::vector<Pending> pops;
  for (int i = 0; i < 40; ++i) pops.push_back(StartStalledPop({.group = StrCat("G", i)}));
  for (const Pending& pop : pops) EXPECT_EQ(Finish(pop), "a0");
}

TEST_F(PopSlowDiskTest, LongPoll_NoMatchOnTheDisk_KeepsWaiting) {
  StartCold("a");
  const Pending matches = StartLongPoll({.expression = "b"});
  const Pending times_out = StartStalledPop({.group = "K", .wait = seconds(2), .expression = "z"});
  SendLetters("b");
  EXPECT_EQ(Finish(matches), "b0");
  EXPECT_EQ(Finish(times_out), "");
}

TEST_F(PopSlowDiskTest, OffsetResetDuringARead_PopStartsAtTheNewOffset) {
  StartCold("abc");
  const Pending pop = StartStalledPop();
  ResetTo(2);
  EXPECT_EQ(Finish(pop), "c0");
}

TEST_F(PopSlowDiskTest, TopicRecreatedAfterARead_OldMessagesAreNotDelivered) {
  const Pending pop = StartHalfReadPop();
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  ASSERT_EQ(CreateTopic("T", 2).code, ResponseCode::kSuccess);
  SendLetters("xx");
  SendLetters("xx", 1);
  EXPECT_EQ(Finish(pop), "x0 x0 x0 x0");
}

TEST_F(PopSlowDiskTest, TopicPurgedAfterARead_NothingIsDelivered) {
  const Pending pop = StartHalfReadPop();
  ASSERT_EQ(caller_->Call(RequestCode::kPurgeTopic, proto::DeleteTopicRequestHeader{"T"}).code,
            ResponseCode::kSuccess);
  EXPECT_EQ(Finish(pop), "");
}

TEST_F(PopSlowDiskTest, ShutdownDuringARead_PopFailsAndTakesNothing) {
  const Pending pop = StartHalfReadPop();
  Stop();
  Run(milliseconds(50));
  EXPECT_EQ(pop->value().code, ResponseCode::kServiceNotAvailable);
  Start(Options());
  EXPECT_EQ(Pop().size(), 4u);
}

TEST_F(PopSlowDiskTest, AckAndRenewalDuringAnExpiryRead_PreventTheCopy) {
  StartCold("abc");
  auto popped = Pop({.invisible = seconds(1)});
  StallReads(seconds(3));
  Run(seconds(2));
  Ack(popped.at(0));
  EXPECT_EQ(ChangeInvisibleTime(popped.at(1), seconds(5)), ResponseCode::kSuccess);
  EXPECT_EQ(CommittedOffset("T"), 1);
  Run(seconds(2));
  EXPECT_EQ(PopAsText(), "c1");
  Run(seconds(4));
  EXPECT_EQ(PopAsText(), "b1");
}

TEST_F(PopSlowDiskTest, ReadErrors_LoseNothing) {
  StartCold("ab");
  Pop({.max = 1, .invisible = seconds(1)});
  broker_host_.disk.FailReads(true);
  Run(seconds(3));
  EXPECT_EQ(PopAsText(), "");
  broker_host_.disk.FailReads(false);
  Run(seconds(2));
  EXPECT_EQ(Pop().size(), 2u);
}

TEST_F(PopSlowDiskTest, Retention_WaitsForTheCopiesOfMessagesInFlight) {
  StartCold("ab");
  Pop({.invisible = hours(5)});
  StallReads(seconds(2));
  ExpireLog();
  EXPECT_EQ(PopAsText(), "a0 b0");
}

}  // namespace
}  // namespace orbitmq::broker
