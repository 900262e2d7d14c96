// SPDX-License-Identifier: Apache-2.0
// Commits that a broker acknowledges and then loses. Apache's broker drops one of two concurrent first
// commits of a group, and an Apache slave overwrites its offset table with its master's.
#include <map>
#include <utility>

#include <gtest/gtest.h>

#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"
#include "test/client/push/consumer_fixture.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

class ConsumerCommitTest : public ConsumerTest {
 protected:
  static constexpr int kQueues = 4;
  static constexpr int kEach = 5;

  ~ConsumerCommitTest() override { a_->fake.ClearOverrides(); }

  void StartWithMessages() {
    RouteToA(kQueues);
    for (int queue = 0; queue < kQueues; ++queue) StoreMany(queue, kEach);
    a_->fake.SetCommitOffsetOnPull(false);  // Commits in pulls would mask the lost commits.
    StartConsumer(ConsumerOptions(), RecordingListener());
    ASSERT_TRUE(RunUntilSeen(kQueues * kEach));
  }
  // The broker acknowledges each queue's first commit but does not store it.
  void LoseFirstCommits() {
    a_->fake.Override(RequestCode::kUpdateConsumerOffset,
                      [this](const proto::CommandView& request) -> std::optional<net::Response> {
                        const auto header =
                            proto::DecodeHeader<proto::UpdateConsumerOffsetRequestHeader>(request);
                        if (++commits_[header->queue_id] > 1) return std::nullopt;
                        return net::Response();
                      });
  }
  std::optional<int64_t> CommittedOffset(int32_t queue) const {
    return a_->fake.CommittedOffset(kGroup, Queue(queue));
  }
  bool AllCommitted() const {
    for (int queue = 0; queue < kQueues; ++queue) {
      if (CommittedOffset(queue) != kEach) return false;
    }
    return true;
  }

  std::map<int32_t, int> commits_;
};

TEST_F(ConsumerCommitTest, LostCommit_IsResentAtNextInterval) {
  LoseFirstCommits();
  StartWithMessages();
  const Duration interval = ConsumerOptions().client.offset_persist_interval;
  EXPECT_TRUE(RunUntil(2 * interval + seconds(1), [&] { return AllCommitted(); }));
}

TEST_F(ConsumerCommitTest, LostCommit_IsResentAtShutdown) {
  LoseFirstCommits();
  StartWithMessages();
  Run(milliseconds(20));
  EXPECT_TRUE(Shutdown(*consumer_, seconds(1))->ok());
  EXPECT_TRUE(AllCommitted());
}

// Under AddressSanitizer, this finds queues that outlive their consumer.
TEST_F(ConsumerCommitTest, LastCommit_IsAnsweredAfterTheConsumerIsGone_IsIgnored) {
  StartProducer(Options());  // Keeps the shared connections open.
  StartWithMessages();
  Run(milliseconds(20));
  network_.SetLatency("10.0.0.2", seconds(2));
  ASSERT_TRUE(Shutdown(*consumer_, seconds(1)).has_value());
  const std::weak_ptr<PushConsumerCore> watched = std::exchange(consumer_, {});
  Run(seconds(5));
  EXPECT_TRUE(watched.expired());
  EXPECT_TRUE(AllCommitted());
}

TEST_F(ConsumerCommitTest, BrokerOffsetTableReplaced_RecommitsWithinHalfAMinute) {
  StartWithMessages();
  Run(seconds(20));
  ASSERT_TRUE(AllCommitted());
  for (int queue = 0; queue < kQueues; ++queue) a_->fake.SetCommittedOffset(kGroup, Queue(queue), 1);
  EXPECT_TRUE(RunUntil(seconds(36), [&] { return AllCommitted(); }));
}

TEST_F(ConsumerCommitTest, UnchangedOffset_IsRarelyRecommitted) {
  StartWithMessages();
  Run(seconds(20));
  const size_t before = a_->fake.CommitHistory(Queue(0)).size();
  Run(std::chrono::minutes(5));
  // The Java client commits 60 times in this period.
  EXPECT_LE(a_->fake.CommitHistory(Queue(0)).size() - before, 10u);
}

}  // namespace
}  // namespace orbitmq::client
