// SPDX-License-Identifier: Apache-2.0
// How unordered consumers hand a queue over, against the real broker in virtual time.
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"
#include "test/sim/order_cluster.h"

namespace orbitmq::sim {
namespace {

// The topic has one queue, with three messages. With two members, it is assigned to "a". Each member makes
// one listener call at a time.
class HandoverTest : public testing::Test {
 protected:
  using Names = std::vector<std::string>;

  HandoverTest() {
    for (int i = 0; i < 3; ++i) cluster_.Send(0);
  }
  void TearDown() override { EXPECT_EQ(cluster_.world().history.findings.texts(), Names()); }

  // Each listener call is recorded as the member's name and the offset.
  ConsumerNode& AddMember(const std::string& name) {
    PushConsumerOptions options = cluster_.MemberOptions();
    options.ordered = false;
    options.consume_threads = 1;
    return cluster_.AddMember(options, [this, name](std::span<const ReceivedMessage> in, ConsumeContext&) {
      calls_.push_back(StrCat(name, in.front().queue_offset()));
      if (calls_.back() == slow_call_) during_slow_call_();
      return ConsumeResult::kSuccess;
    });
  }
  // Calls `cause`, and runs `act` inside the listener call named `call`.
  void During(std::string call, const std::function<void()>& cause, const std::function<void()>& act) {
    bool done = false;
    slow_call_ = std::move(call);
    during_slow_call_ = [&] {
      act();
      done = true;
    };
    cause();
    ASSERT_TRUE(cluster_.Await(std::chrono::seconds(100), [&done] { return done; }));
  }
  // Starts "b", and runs `act` inside its call for the second message.
  void DuringSecondCall(const std::function<void()>& act) {
    During(
        "b1", [this] { b_.Start(); }, act);
  }
  Names CallsAfter(Millis time) {
    cluster_.RunFor(time);
    return calls_;
  }
  int64_t CommittedOffset() {
    const proto::QueryConsumerOffsetRequestHeader header{.consumer_group = "G", .topic = "T"};
    const auto reply = cluster_.Call(cluster_.master().address(),
                                     proto::MakeRequest(proto::RequestCode::kQueryConsumerOffset, header));
    return proto::DecodeHeader<proto::QueryConsumerOffsetResponseHeader>(reply.value()).value().offset;
  }

  Names calls_;
  std::string slow_call_;
  std::function<void()> during_slow_call_;
  OrderCluster cluster_{1, 1};
  ConsumerNode& a_ = AddMember("a");
  ConsumerNode& b_ = AddMember("b");
};

TEST_F(HandoverTest, RunningCall_IsAwaitedAndNotRepeated) {
  DuringSecondCall([this] {
    a_.Start();
    EXPECT_EQ(CallsAfter(Millis(3000)), (Names{"b0", "b1"}));
    EXPECT_EQ(CommittedOffset(), 1) << "for a next owner that does not wait";
  });
  EXPECT_EQ(CallsAfter(Millis(300)), (Names{"b0", "b1", "a2"}));
}

TEST_F(HandoverTest, IdleOwner_ReleasesItsClaimImmediately) {
  b_.Start();
  cluster_.RunFor(Millis(2000));
  a_.Start();
  cluster_.RunFor(Millis(300));
  cluster_.Send(0);
  EXPECT_EQ(CallsAfter(Millis(1000)), (Names{"b0", "b1", "b2", "a3"}));
}

TEST_F(HandoverTest, OwnerThatIsShuttingDown_IsAwaited) {
  DuringSecondCall([this] {
    b_.consumer().Shutdown(Millis(10'000), [](const Result<Done>&) {});
    a_.Start();
    cluster_.RunFor(Millis(3000));
  });
  EXPECT_EQ(CallsAfter(Millis(300)), (Names{"b0", "b1", "a2"}));
}

TEST_F(HandoverTest, ShutdownDuringHandover_CommitsTheRunningCall) {
  DuringSecondCall([this] {
    a_.Start();
    cluster_.RunFor(Millis(2000));
    b_.consumer().Shutdown(Millis(10'000), [](const Result<Done>&) {});
    cluster_.RunFor(Millis(1000));
  });
  EXPECT_EQ(CallsAfter(Millis(300)), (Names{"b0", "b1", "a2"}));
}

TEST_F(HandoverTest, StuckCall_IsRepeatedAfterFiveSeconds_AndDoesNotRewindTheOffset) {
  DuringSecondCall([this] {
    a_.Start();
    EXPECT_EQ(CallsAfter(Millis(5800)), (Names{"b0", "b1", "a1", "a2"}));
    cluster_.RunFor(Millis(6000));
  });
  cluster_.RunFor(Millis(100));
  EXPECT_EQ(CommittedOffset(), 3);
  EXPECT_TRUE(cluster_.world().log.Has("still being processed"));
}

TEST_F(HandoverTest, OwnerThatDoesNotRebalance_LosesItsClaim) {
  b_.Start();
  cluster_.RunFor(Millis(7000));
  b_.consumer().Pause();
  cluster_.Send(0);
  a_.Start();
  EXPECT_EQ(CallsAfter(Millis(6000)), (Names{"b0", "b1", "b2"}));
  EXPECT_EQ(CallsAfter(Millis(1500)), (Names{"b0", "b1", "b2", "a3"}));
}

TEST_F(HandoverTest, CrashedOwner_IsNotAwaited) {
  b_.Start();
  cluster_.RunFor(Millis(7000));
  b_.consumer().Pause();
  cluster_.Send(0);
  a_.Start();
  cluster_.RunFor(Millis(2000));
  b_.Kill(SimEnv::Loss::kProcess);
  EXPECT_EQ(CallsAfter(Millis(300)), (Names{"b0", "b1", "b2", "a3"}));
}

TEST_F(HandoverTest, RestartedBroker_LearnsTheClaimAgain) {
  b_.Start();
  cluster_.RunFor(Millis(12'000));
  cluster_.master().Kill(SimEnv::Loss::kProcess);
  cluster_.master().Start();
  cluster_.RunFor(Millis(10'000));
  const auto send = [this] { cluster_.Send(0); };
  During("b3", send, [&] {
    a_.Start();
    cluster_.RunFor(Millis(3000));
    send();
  });
  EXPECT_EQ(CallsAfter(Millis(300)), (Names{"b0", "b1", "b2", "b3", "a4"}));
}

// An Apache client commits like this, without a claim.
TEST_F(HandoverTest, NextOwnerWithoutClaim_IsNotRewound) {
  DuringSecondCall([this] {
    a_.Start();
    cluster_.RunFor(Millis(1000));
    const proto::UpdateConsumerOffsetRequestHeader header{
        .consumer_group = "G", .topic = "T", .commit_offset = 3};
    EXPECT_TRUE(cluster_
                    .Call(cluster_.master().address(),
                          proto::MakeRequest(proto::RequestCode::kUpdateConsumerOffset, header))
                    .ok());
  });
  EXPECT_EQ(CallsAfter(Millis(300)), (Names{"b0", "b1"}));
  EXPECT_EQ(CommittedOffset(), 3);
}

}  // namespace
}  // namespace orbitmq::sim
