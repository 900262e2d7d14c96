// SPDX-License-Identifier: Apache-2.0
// Recovery of in-flight pop state after a broker restart.
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

TEST_F(PopServiceTest, Restart_CrashAtEachStepOfAnExpiry_CreatesOneRetry) {
  StartWith("");
  for (int steps = 0; steps < 30; ++steps) {
    SendLetters("a");
    PoppedMessage message = Pop().at(0);
    auto header = HeaderFor<proto::ChangeInvisibleTimeRequestHeader>(message);
    caller_->CallAsync(proto::MakeRequest(RequestCode::kChangeMessageInvisibletime, header), seconds(3));
    const uint64_t until = scheduler_.steps() + static_cast<uint64_t>(steps);
    scheduler_.RunUntil(scheduler_.now() + seconds(1), [&] { return scheduler_.steps() >= until; });
    CrashAndStart();
    Run(seconds(11));
    const auto redelivered = Pop();
    ASSERT_EQ(FormatDeliveries(redelivered), "a1") << steps;
    Ack(redelivered[0]);
  }
}

TEST_F(PopServiceTest, Restart_AfterALongHistory_ReadsOnlyTheLastSnapshot) {
  StartWith("");
  for (int i = 0; i < 10; ++i) SendTaggedBatch(128, "a");
  for (int i = 0; i < 40; ++i) Ack(Pop({.invisible = minutes(12)}).at(31));
  Run(minutes(11));
  CrashAndStart();
  EXPECT_EQ(PopAsText(), "");
  EXPECT_TRUE(log_.Has("pop service started", "in_flight=1240 records_replayed=3"));
  Run(minutes(1) + milliseconds(200));
  EXPECT_EQ(MaxOffsetAt(kMaster, 0, "%RETRY%G_T"), 1240);
}

TEST_F(PopServiceTest, Restart_SlowDisk_JournalIsReadInBatches) {
  StartWith("");
  SendTaggedBatch(101, "a");
  for (int i = 0; i < 100; ++i) Ack(Pop({.max = 1}).at(0));
  Run(seconds(6));
  Crash();
  broker_host_.disk.SlowReads(milliseconds(20));
  Start(Options());
  const MonoTime started = scheduler_.now();
  const Pending pending = CallAsync(PopRequest({}));
  ASSERT_TRUE(Eventually([&] { return pending->has_value(); }));
  EXPECT_EQ(ResultOf(pending), "a0");
  EXPECT_LT(scheduler_.now() - started, seconds(2)) << "100 separate reads would take 2 s of virtual time";
}

TEST_F(PopServiceTest, Restart_LowerOffsetIsCommitted_RewindsBeforeAndAfterRecovery) {
  StartWith("abc");
  CallLeader(BatchAckRequest(Pop()));
  for (const bool before_recovery : {false, true}) {
    Run(seconds(1));
    CrashAndStart();
    before_recovery ? broker_env_->Stall("bk-pop", seconds(1)) : Run(seconds(1));
    ASSERT_EQ(CommitOffset("T", 2).code, ResponseCode::kSuccess);
    const auto popped = Pop();
    ASSERT_EQ(FormatDeliveries(popped), "c0") << before_recovery;
    Ack(popped[0]);
  }
}

TEST_F(PopServiceTest, Restart_RightAfterALowerOffsetWasCommitted_JournalDoesNotUndoIt) {
  StartWith("abc");
  CallLeader(BatchAckRequest(Pop()));
  ASSERT_EQ(CommitOffset("T", 0).code, ResponseCode::kSuccess);
  CrashAndStart();
  EXPECT_EQ(PopAsText(), "a0 b0 c0");
}

TEST_F(PopServiceTest, Restart_OffsetsAreCloned_GroupRewinds) {
  StartWith("abc");
  CallLeader(BatchAckRequest(Pop()));
  CallLeader(BatchAckRequest(Pop({.group = "H", .max = 1})));
  CrashAndStart();
  proto::CloneGroupOffsetRequestHeader clone;
  clone.src_group = "H";
  clone.dest_group = "G";
  clone.topic = "T";
  Pop({.group = "H", .queue_id = 1});  // Waits for the recovery.
  ASSERT_EQ(caller_->Call(RequestCode::kCloneGroupOffset, clone).code, ResponseCode::kSuccess);
  EXPECT_EQ(PopAsText(), "b0 c0");
}

TEST_F(PopServiceTest, Restart_GroupIsDeletedBeforeRecovery_JournalDoesNotRestoreItsOffsets) {
  StartWith("ab");
  CallLeader(BatchAckRequest(Pop()));
  CrashAndStart();
  broker_env_->Stall("bk-pop", seconds(1));
  proto::DeleteSubscriptionGroupRequestHeader deletion;
  deletion.group_name = "G";
  deletion.clean_offset = true;
  ASSERT_EQ(caller_->Call(RequestCode::kDeleteSubscriptiongroup, deletion).code, ResponseCode::kSuccess);
  EXPECT_EQ(PopAsText(), "a0 b0");
}

// A slave returns the offsets that a restarted master's table has lost. The journal is more recent.
TEST_F(PopServiceTest, Restart_SlaveReturnsAnOlderOffset_GroupDoesNotRewind) {
  StartWith("abc");
  CallLeader(BatchAckRequest(Pop()));
  CrashAndStart();
  Command commit = CommitRequest(2);
  commit.flag = proto::kFlagForwarded;
  EXPECT_EQ(CallLeader(commit).code, ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(PopAsText(), "");
}

TEST_F(PopServiceTest, Restart_CorruptJournal_RedeliversFromTheCommittedOffset) {
  StartWith("abc");
  const auto popped = Pop();
  Ack(popped.at(0));
  Ack(popped.at(2));
  SendLetters("d");
  const int64_t after_journal = PullAll("T").at(3).log_offset;
  Stop();
  constexpr int64_t kIntoTheBody = 50;
  broker_host_.disk.FlipBit("/data/commitlog/00000000000000000000",
                            static_cast<uint64_t>(after_journal - kIntoTheBody), 0);
  caller_ = NewCaller("client", "10.0.0.2");
  Start(Options());
  EXPECT_EQ(PopAsText(), "b0 c0 d0");
  EXPECT_TRUE(Logged("pop journal is incomplete"));
  CrashAndStart();
  EXPECT_EQ(PopAsText(), "");
}

TEST_F(PopServiceTest, CorruptMessageInFlight_IsRedeliveredOnceItIsRestored) {
  StartWith("ab");
  ASSERT_EQ(PopAsText(), "a0 b0");
  const auto flip = [this, at = static_cast<uint64_t>(PullAll("T").at(0).log_offset)] {
    constexpr uint64_t kBodyPosition = 88;
    broker_host_.disk.FlipBit("/data/commitlog/00000000000000000000", at + kBodyPosition, 0);
  };
  flip();
  Run(seconds(100));
  const auto others = Pop();
  ASSERT_EQ(others.size(), 1u);
  Ack(others[0]);
  flip();
  Run(seconds(10));
  EXPECT_EQ(PopAsText(), "a1");
}

}  // namespace
}  // namespace orbitmq::broker
