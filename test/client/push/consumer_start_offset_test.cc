// SPDX-License-Identifier: Apache-2.0
// The start offset of a new group in a queue that still has its first message.
#include <optional>
#include <string>

#include "remoting/protocol/codes.h"
#include "test/client/push/consumer_fixture.h"

namespace orbitmq::client {
namespace {

class UntrimmedQueueTest : public ConsumerTest {
 protected:
  // Like a real broker, returns offset 0 unless the client sets setZeroIfNotFound=false.
  UntrimmedQueueTest() {
    a_->fake.Override(proto::RequestCode::kQueryConsumerOffset,
                      [](const proto::CommandView& request) -> std::optional<net::Response> {
                        if (request.Ext("setZeroIfNotFound") == "false") return std::nullopt;
                        net::Response zero;
                        proto::EncodeHeader(proto::QueryConsumerOffsetResponseHeader{.offset = 0}, zero.ext);
                        return zero;
                      });
  }
};

TEST_F(UntrimmedQueueTest, NewGroup_StartsAtFirstMessageUnlessDisabledOrGivenATime) {
  RouteToA(1);
  StoreMany(0, 5);
  struct Case {
    bool from_first;
    ConsumeFrom from;
    size_t expected;  // Includes one retry message, which is never skipped.
  };
  int number = 0;
  for (const Case& each :
       {Case{true, ConsumeFrom::kLastOffset, 6}, Case{true, ConsumeFrom::kTimestamp, 4},
        Case{false, ConsumeFrom::kLastOffset, 1}, Case{false, ConsumeFrom::kTimestamp, 4}}) {
    seen_.clear();
    PushConsumerOptions options = ConsumerOptions();
    options.group = "g" + std::to_string(++number);
    options.consume_from = each.from;
    options.untrimmed_queues_from_first = each.from_first;
    ns_->fake.SetRoute(RetryTopic(options.group), {&a_->fake}, 1);
    a_->fake.Store({RetryTopic(options.group), "a", 0}, "retry");
    StartConsumer(options, RecordingListener());
    Run(seconds(5));
    EXPECT_EQ(seen_.size(), each.expected) << "case " << number;
    EXPECT_TRUE(seen_.contains("retry")) << "case " << number;
    EXPECT_TRUE(Shutdown(*consumer_, seconds(1))->ok());
    consumer_.reset();
  }
}

// The broker stops reporting 0 when the queue's first message is a day old.
TEST_F(UntrimmedQueueTest, NewGroup_StopsBeforeAnyMessage_HasCommittedItsStart) {
  RouteToA(1);
  PushConsumerOptions options = ConsumerOptions();
  options.consume_from = ConsumeFrom::kLastOffset;
  StartConsumer(options, RecordingListener());
  Run(seconds(2));
  EXPECT_TRUE(Shutdown(*consumer_, seconds(1))->ok());
  EXPECT_EQ(a_->fake.CommittedOffset(options.group, {options.subscriptions.front().topic, "a", 0}), 0);
}

TEST_F(ConsumerTest, RetryQueueWithoutAnOffset_IsNotSkippedWithATimestamp) {
  RouteToA(1);
  PushConsumerOptions options = ConsumerOptions();
  options.consume_from = ConsumeFrom::kTimestamp;
  ns_->fake.SetRoute(RetryTopic(options.group), {&a_->fake}, 1);
  a_->fake.Store({RetryTopic(options.group), "a", 0}, "retry");
  StartConsumer(options, RecordingListener());
  Run(seconds(5));
  EXPECT_TRUE(seen_.contains("retry"));
}

}  // namespace
}  // namespace orbitmq::client
