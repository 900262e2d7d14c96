// SPDX-License-Identifier: Apache-2.0
// Ordered consumers against the real broker, in virtual time.
#include <functional>
#include <set>
#include <stdexcept>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "client/group/consumer_options.h"
#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"
#include "test/client/push/ordered_fixture.h"

namespace orbitmq::sim {
namespace {

TEST_F(OrderedTest, FailedMessage_BlocksQueueForPause) {
  options_.ordered_pause = seconds(5);
  Fails({"a1"});
  Send(3);
  Started("a");
  EXPECT_EQ(CallsWithin(4), (Calls{"a0", "a1"}));
  EXPECT_EQ(CallsWithin(3), (Calls{"a1'", "a2"}));
}

TEST_F(OrderedTest, Listener_SetsPauseAndThrows_IsRetriedAfterPause) {
  During("a0", [](ConsumeContext& context) {
    context.pause = seconds(5);
    throw std::runtime_error("no database");
  });
  Send(2);
  Started("a");
  EXPECT_EQ(CallsWithin(4), (Calls{"a0"}));
  EXPECT_EQ(CallsWithin(3), (Calls{"a0'", "a1"}));
  EXPECT_TRUE(Logged("no database"));
}

TEST_F(OrderedTest, Attempts_ByDefault_AreUnlimited) {
  options_.ordered_pause = Millis(10);
  succeeds_ = [this](auto&, auto&) { return calls_.size() == 40; };
  Send(1);
  Started("a");
  EXPECT_EQ(CallsWithin(3).size(), 40u);
  EXPECT_EQ(DeadLetterCount(), 0);
}

TEST_F(OrderedTest, LastAttempt_Fails_DeadLettersBatchAndContinues) {
  options_.reconsume_times_max = 1;
  options_.consume_batch_size = 2;
  Fails({"a01", "a0'1'"});
  Send(3);
  Started("a");
  EXPECT_EQ(CallsWithin(5), (Calls{"a01", "a0'1'", "a2"}));
  EXPECT_EQ(DeadLetterCount(), 2);
}

TEST_F(OrderedTest, Listener_DeadLettersOneOfBatch_LaterMessagesAreRedelivered) {
  options_.consume_batch_size = 3;
  During("a012", [](ConsumeContext& context) {
    context.acked_count = 1;
    context.delay_level = -1;
  });
  Send(3);
  Started("a");
  EXPECT_EQ(CallsWithin(3), (Calls{"a012", "a2"}));
  EXPECT_EQ(DeadLetterCount(), 1);
}

class BatchCorruptionTest : public OrderedTest, public ::testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(Ordered, BatchCorruptionTest, ::testing::Bool());

TEST_P(BatchCorruptionTest, OneBodyDoesNotDecompress_OnlyThatMessageIsDeadLettered) {
  options_.ordered = GetParam();
  options_.reconsume_times_max = 0;
  options_.consume_batch_size = 3;
  Send(1);
  proto::SendMessageRequestHeader header;
  header.producer_group = "P";
  header.topic = "T";
  header.default_topic = "TBW102";
  header.sys_flag = sys_flag::kCompressed;
  ASSERT_EQ(CallMaster(RequestCode::kSendMessage, header, "no zlib").code, 0);
  Send(1);
  Started("a");
  EXPECT_EQ(CallsWithin(5), (options_.ordered ? Calls{"a0", "a2"} : Calls{"a02"}));
  EXPECT_EQ(DeadLetterCount(), 1);
}

TEST_F(OrderedTest, DeadLetter_RejectedByBroker_IsNotSkipped) {
  options_.reconsume_times_max = 0;
  Fails({"a0"});
  Send(2);
  proto::Command read_only;
  read_only.code = RequestCode::kUpdateBrokerConfig;
  read_only.body.emplace_back(std::string("brokerPermission=4\n"));
  ASSERT_EQ(cluster_.Call(cluster_.master().address(), read_only)->code, 0);
  Started("a");
  EXPECT_EQ(CallsWithin(5), (Calls{"a0", "a0'", "a1"}));
}

TEST_F(OrderedTest, Lock_IsRenewed_AndReleasedAtShutdown) {
  ConsumerNode& a = Started("a");
  cluster_.RunFor(seconds(70));
  EXPECT_FALSE(OtherClientGetsLock());
  EXPECT_FALSE(Logged("may have been lost"));
  a.Stop();
  cluster_.RunFor(seconds(1));
  EXPECT_TRUE(OtherClientGetsLock());
}

TEST_F(OrderedTest, Unsubscribe_ReleasesLock) {
  ConsumerNode& a = Started("a");
  cluster_.RunFor(seconds(2));
  EXPECT_FALSE(OtherClientGetsLock());
  ASSERT_TRUE(a.consumer().Unsubscribe("T").ok());
  cluster_.RunFor(seconds(1));
  EXPECT_TRUE(OtherClientGetsLock());
}

TEST_F(OrderedTest, Rebalance_DuringCallLongerThanLockLease_WaitsWithoutDuplicates) {
  options_.consume_timeout = seconds(5);
  ConsumerNode& a = Member("a");
  During("b1", [&](ConsumeContext&) {
    a.Start();
    EXPECT_EQ(CallsWithin(70), (Calls{"b0", "b1"}));
  });
  Send(3);
  Started("b");
  EXPECT_EQ(CallsWithin(74), (Calls{"a2"}));
  EXPECT_TRUE(Logged("exceeded consume_timeout"));
}

// The call outlasts both the shutdown timeout and the broker's 60 s lease.
TEST_F(OrderedTest, Shutdown_CallStillRunning_RenewsLockThenCommitsAndUnlocks) {
  ConsumerNode& a = Member("a");
  ConsumerNode& b = Member("b");
  Status outcome;
  During("a1", [&](ConsumeContext&) {
    a.consumer().Shutdown(Millis(10), [&outcome](Result<Done> result) { outcome = result.status(); });
    b.Start();
    EXPECT_EQ(CallsWithin(2), (Calls{"a0", "a1"}));
    EXPECT_EQ(outcome.code(), StatusCode::kTimeout);
    EXPECT_EQ(CallsWithin(88), Calls());
  });
  Send(3);
  a.Start();
  EXPECT_EQ(CallsWithin(94), (Calls{"b2"}));
}

TEST_F(OrderedTest, Shutdown_CallStillRunning_HandsOverOtherQueuesImmediately) {
  OrderCluster cluster(1, 2);
  std::vector<int32_t> taken_over;
  ConsumerNode& b = cluster.AddMember(cluster.MemberOptions(), [&](Messages messages, ConsumeContext&) {
    taken_over.push_back(messages.front().queue().queue_id);
    return ConsumeResult::kSuccess;
  });
  ConsumerNode* a = nullptr;
  a = &cluster.AddMember(cluster.MemberOptions(), [&](Messages, ConsumeContext&) {
    a->consumer().Shutdown(Millis(10), [](Result<Done>) {});
    cluster.RunFor(seconds(1));
    b.Start();
    cluster.Send(0);
    cluster.Send(1);
    cluster.RunFor(seconds(5));
    EXPECT_EQ(taken_over, std::vector<int32_t>{1});
    return ConsumeResult::kSuccess;
  });
  a->Start();
  cluster.RunFor(seconds(3));
  cluster.Send(0);
  cluster.RunFor(seconds(10));
  EXPECT_EQ(taken_over, (std::vector<int32_t>{1, 0}));
}

TEST_F(OrderedTest, Shutdown_UnorderedCallStillRunning_IsCommittedWhenItReturns) {
  options_.ordered = false;
  ConsumerNode& a = Member("a");
  During("a0", [&](ConsumeContext&) {
    a.consumer().Shutdown(Millis(10), [](Result<Done>) {});
    cluster_.RunFor(seconds(5));
  });
  Send(1);
  a.Start();
  EXPECT_EQ(CallsWithin(10), (Calls{"a0"}));
  Started("b");
  EXPECT_EQ(CallsWithin(5), Calls());
}

TEST_F(OrderedTest, Shutdown_UnorderedCallStillRunning_DoesNotRewindNextOwner) {
  options_.ordered = false;
  ConsumerNode& a = Member("a");
  During("a0", [&](ConsumeContext&) {
    a.consumer().Shutdown(Millis(10), [](Result<Done>) {});
    ConsumerNode& b = Started("b");
    Send(1);
    cluster_.RunFor(seconds(5));
    b.consumer().Shutdown(seconds(1), [](Result<Done>) {});
    cluster_.RunFor(seconds(2));
  });
  Send(1);
  a.Start();
  EXPECT_EQ(CallsWithin(12).size(), 3u);
  Started("c");
  EXPECT_EQ(CallsWithin(5), Calls());
}

// Member "a" has finished three messages, and the broker has crashed before saving a commit.
class OrderedCrashTest : public OrderedTest {
 protected:
  void CrashAfterThreeMessages() {
    Started("a");
    cluster_.RunFor(seconds(3));
    Send(3);
    ASSERT_TRUE(cluster_.Await(seconds(1), [this] { return calls_.size() == 3; }));
    cluster_.RunFor(Millis(5));
    calls_.clear();
    cluster_.master().Kill(SimEnv::Loss::kProcess);
  }
  // Starts the broker and keeps the member away from it.
  void RestartUnseen() {
    cluster_.world().network.Block("10.0.3.1", cluster_.master().address().host);
    cluster_.master().Start();
    cluster_.RunFor(seconds(1));
  }
};

TEST_F(OrderedCrashTest, NoOtherHolder_SkipsFinishedMessages) {
  CrashAfterThreeMessages();
  cluster_.master().Start();
  Send(1);
  EXPECT_EQ(CallsWithin(8), (Calls{"a3"}));
}

TEST_F(OrderedCrashTest, OtherClientHeldLockInBetween_RestartsAtCommittedOffset) {
  CrashAfterThreeMessages();
  RestartUnseen();
  ASSERT_TRUE(OtherClientGetsLock());
  const proto::UnlockBatchRequestBody body{
      .client_id = "other-client", .consumer_group = "G", .mq_set = {queue_}};
  CallMaster(RequestCode::kUnlockBatchMq, proto::UnlockBatchMqRequestHeader{}, proto::EncodeBody(body));
  cluster_.world().network.RemoveAllFaults();
  EXPECT_EQ(CallsWithin(15), (Calls{"a0", "a1", "a2"}));
}

TEST_F(OrderedCrashTest, SecondRestartInBetween_RestartsAtCommittedOffset) {
  CrashAfterThreeMessages();
  RestartUnseen();
  cluster_.master().Kill(SimEnv::Loss::kProcess);
  cluster_.master().Start();
  cluster_.world().network.RemoveAllFaults();
  EXPECT_EQ(CallsWithin(15), (Calls{"a0", "a1", "a2"}));
}

TEST_F(OrderedCrashTest, OutageOutlastsLease_RestartsAtCommittedOffset) {
  CrashAfterThreeMessages();
  cluster_.RunFor(seconds(61));
  cluster_.master().Start();
  EXPECT_EQ(CallsWithin(15), (Calls{"a0", "a1", "a2"}));
}

TEST_F(OrderedCrashTest, OtherMessagesAtTheFinishedOffsets_AreDelivered) {
  CrashAfterThreeMessages();
  RestartUnseen();
  ASSERT_EQ(CallMaster(RequestCode::kDeleteTopicInBroker, proto::DeleteTopicRequestHeader{.topic = "T"}).code,
            0);
  const proto::CreateTopicRequestHeader topic{.topic = "T",
                                              .default_topic = "TBW102",
                                              .read_queue_nums = 1,
                                              .write_queue_nums = 1,
                                              .perm = proto::kPermRead | proto::kPermWrite};
  ASSERT_EQ(CallMaster(RequestCode::kUpdateAndCreateTopic, topic).code, 0);
  Send(3);
  cluster_.world().network.RemoveAllFaults();
  EXPECT_EQ(CallsWithin(15), (Calls{"a0", "a1", "a2"}));
}

TEST_F(OrderedTest, Crash_AnotherMemberResumesAfterLockExpires) {
  ConsumerNode& a = Started("a");
  Send(1);
  EXPECT_EQ(CallsWithin(3), (Calls{"a0"}));
  a.Kill(SimEnv::Loss::kProcess);
  Started("b");
  Send(1);
  EXPECT_EQ(CallsWithin(50), Calls());
  EXPECT_TRUE(Logged("waiting for a queue lock"));
  EXPECT_EQ(CallsWithin(12), (Calls{"b1"}));
}

TEST_F(OrderedTest, Crash_RestartUnderTheSameClientId_ResumesImmediately) {
  options_.client.instance_name = "fixed";
  ConsumerNode& a = Started("a");
  Send(1);
  EXPECT_EQ(CallsWithin(3), (Calls{"a0"}));
  a.Kill(SimEnv::Loss::kProcess);
  Send(1);
  a.Start();
  EXPECT_EQ(CallsWithin(3), (Calls{"a1"}));
}

TEST_F(OrderedTest, BrokerRestart_LosesLock_MemberPausesUntilReacquired) {
  options_.ordered_pause = seconds(4);
  Fails({"a0"});
  Send(2);
  Started("a");
  EXPECT_EQ(CallsWithin(2), (Calls{"a0"}));
  Fails({});
  cluster_.master().Kill(SimEnv::Loss::kProcess);
  EXPECT_EQ(CallsWithin(6), Calls());
  cluster_.master().Start();
  EXPECT_EQ(CallsWithin(8), (Calls{"a0", "a1"}));
  EXPECT_FALSE(OtherClientGetsLock());
}

TEST_F(OrderedTest, NewMaster_LockTakenByOtherClient_MemberStopsConsumingQueue) {
  Started("a");
  Send(1);
  EXPECT_EQ(CallsWithin(3), (Calls{"a0"}));
  cluster_.SwitchMaster();
  ASSERT_TRUE(OtherClientGetsLock());
  cluster_.RunFor(seconds(6));
  Send(1);
  EXPECT_EQ(CallsWithin(45), Calls());
  EXPECT_EQ(CallsWithin(15), (Calls{"a1"}));
}

TEST_F(OrderedTest, Suspend_InsideACall_NoFurtherCallBegins) {
  Send(2);
  ConsumerNode& a = Started("a");
  During("a0", [&a](ConsumeContext&) { a.consumer().Pause(); });
  EXPECT_EQ(CallsWithin(3), (Calls{"a0"}));
  a.consumer().Resume();
  EXPECT_EQ(CallsWithin(1), (Calls{"a1"}));
}

TEST_F(OrderedTest, OffsetReset_RedeliversQueueInOrder) {
  Send(2);
  Started("a");
  EXPECT_EQ(CallsWithin(3), (Calls{"a0", "a1"}));
  proto::ResetOffsetRequestHeader reset;
  reset.topic = "T";
  reset.group = "G";
  reset.timestamp = 1;
  reset.force = true;
  ASSERT_EQ(CallMaster(RequestCode::kInvokeBrokerToResetOffset, reset).code, 0);
  EXPECT_EQ(CallsWithin(20), (Calls{"a0", "a1"}));
}

TEST_F(OrderedTest, CustomAllocation_IsUsed_AndMayThrow) {
  bool broken = true;
  options_.allocation = Allocation::Custom("LAST", [&broken](const AllocationInput& input) {
    if (broken) throw std::runtime_error("no plan");
    return input.client_id == input.client_ids.back() ? input.queues : std::vector<MessageQueue>();
  });
  Send(1);
  Started("a");
  Started("b");
  EXPECT_EQ(CallsWithin(3), Calls());
  EXPECT_TRUE(Logged("LAST threw: no plan"));
  broken = false;
  EXPECT_EQ(CallsWithin(3), (Calls{"b0"}));
}

TEST_F(OrderedTest, InvalidOptions_ErrorNamesOption) {
  const auto rejected = [this](std::string_view name) {
    const Status status = client::CheckConsumerOptions(std::exchange(options_, cluster_.MemberOptions()));
    return status.text().find(name) != std::string_view::npos;
  };
  options_.ordered_pause = Millis(0);
  EXPECT_TRUE(rejected("ordered_pause"));
  options_.offset_file = "/offsets.json";
  EXPECT_TRUE(rejected("offset_file"));
  options_.allocation = Allocation::Named("avg");
  EXPECT_TRUE(rejected("allocation"));
}

}  // namespace
}  // namespace orbitmq::sim
