// SPDX-License-Identifier: Apache-2.0
// A poll loop with concurrent calls from another thread, for ThreadSanitizer.
#include <thread>

#include "orbitmq/pull_consumer.h"
#include "test/client/real_client_fixture.h"

namespace orbitmq::client {
namespace {

using PullThreadsTest = RealClientTest;

TEST_F(PullThreadsTest, ConcurrentCalls_PreserveOrderAndCommits) {
  constexpr int64_t kCount = 300;
  const MessageQueue steady{"T", "a", 0};
  const MessageQueue rewound{"T", "a", 1};
  for (int64_t i = 0; i < kCount; ++i) fake_->Store(steady, "body");
  fake_->Store(rewound, "body");
  PullConsumerOptions options;
  options.client = ConsumerOptions().client;
  options.group = "g";
  options.consume_from = ConsumeFrom::kFirstOffset;
  options.pull_batch_size = options.queue_messages_max = 4;
  PullConsumer consumer = PullConsumer::Start(options).value();
  ASSERT_TRUE(consumer.Assign({steady}).ok());
  std::thread other([&] {
    for (bool last = false; !last;) {
      last = consumer.Position(steady).value() == kCount;
      for (const Status& status :
           {consumer.Pause({steady}), consumer.Assign({steady, rewound}), consumer.Resume({steady}),
            consumer.SeekToBegin(rewound), consumer.Commit(), consumer.Assign({steady})}) {
        EXPECT_TRUE(status.ok()) << status.ToString();
      }
    }
    EXPECT_TRUE(consumer.Shutdown().ok());
  });
  int64_t next = 0;
  for (Result<PollResult> polled = PollResult(); polled.ok(); polled = consumer.Poll(Millis::max(), 3)) {
    for (const ReceivedMessage& message : polled->messages) {
      EXPECT_EQ(message.queue_offset(), message.queue() == steady ? next++ : 0);
    }
  }
  other.join();
  EXPECT_EQ(next, kCount);
  EXPECT_EQ(fake_->CommittedOffset("g", steady), kCount);
}

TEST_F(PullThreadsTest, BlockedPoll_WithLinger_WakesForAFullBatchAndAtTheEndOfTheWait) {
  const MessageQueue queue{"T", "a", 0};
  for (int i = 0; i < 5; ++i) fake_->Store(queue, "body");
  PullConsumer consumer = PullConsumer::Start({.client = ConsumerOptions().client,
                                               .group = "g",
                                               .consume_from = ConsumeFrom::kFirstOffset,
                                               .batch_linger = Millis(50)})
                              .value();
  ASSERT_TRUE(consumer.Assign({queue}).ok());
  EXPECT_EQ(consumer.Poll(Millis::max(), 3).value().messages.size(), 3u);
  EXPECT_EQ(consumer.Poll(Millis::max(), 3).value().messages.size(), 2u);
}

}  // namespace
}  // namespace orbitmq::client
