// SPDX-License-Identifier: Apache-2.0
// Consumers that pull corrupt records, or are destroyed with requests in flight.
#include <optional>
#include <utility>

#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/codes.h"
#include "test/client/push/consumer_fixture.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;

TEST_F(ConsumerTest, Pull_MalformedBatch_IsSkippedAndLoggedOnce) {
  RouteToA(1);
  for (int i = 0; i < 6; ++i)
    a_->fake.Store(Queue(0), StrCat("q0-", i), {},
                   i == 2 ? sys_flag::kInnerBatch | sys_flag::kNeedUnwrap : 0);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntilSeen(2));
  Run(seconds(25));
  EXPECT_EQ(seen_.size(), 2u) << "the record is pulled again first, in case the connection corrupted it";
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), 2);
  ASSERT_TRUE(RunUntilSeen(5, seconds(10)));
  EXPECT_FALSE(seen_.contains("q0-2"));
  for (const auto& [body, count] : seen_) EXPECT_EQ(count, 1) << body;
  Run(seconds(10));
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), 6);
  size_t skip_logs = 0;
  for (const std::string& line : log_.lines()) {
    if (line.find("skipping a message") == std::string::npos) continue;
    ++skip_logs;
    EXPECT_NE(line.find("queue=T/a/0 offset=2"), std::string::npos) << line;
  }
  EXPECT_EQ(skip_logs, 1u);
}

TEST_F(ConsumerTest, Pull_CorruptRecord_IsDeliveredOnceItIsRestored) {
  RouteToA(1);
  StoreMany(0, 3);
  a_->fake.CorruptBody(Queue(0), 1);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(RunUntilSeen(1));
  Run(seconds(100));
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), 1);
  a_->fake.CorruptBody(Queue(0), 1);  // Flip the bit back to repair the record.
  ASSERT_TRUE(RunUntilSeen(3, seconds(3)));
  EXPECT_EQ(seen_["q0-1"], 1);
}

// Regression test from the simulation: after a failover, a replica rejected an offset beyond its log while
// earlier messages were waiting for a local retry.
TEST_F(ConsumerTest, OffsetMoved_TooLarge_DoesNotSkipUnfinishedMessages) {
  RouteToA(1);
  StoreMany(0, 5);
  a_->fake.NeverRespondTo(RequestCode::kConsumerSendMsgBack);
  bool rejected = false;
  a_->fake.Override(RequestCode::kPullMessage,
                    [&](const proto::CommandView& request) -> std::optional<net::Response> {
                      if (request.Ext("queueOffset") != "5" || std::exchange(rejected, true))
                        return std::nullopt;
                      net::Response response = FakeReply(proto::ResponseCode::kPullOffsetMoved);
                      proto::PullMessageResponseHeader header;
                      header.next_begin_offset = header.max_offset = 4;
                      proto::EncodeHeader(header, response.ext);
                      return response;
                    });
  StartConsumer(ConsumerOptions(), [](auto&&...) { return ConsumeResult::kReconsumeLater; });
  Run(seconds(3));
  ASSERT_TRUE(rejected);
  EXPECT_EQ(a_->fake.CommittedOffset(kGroup, Queue(0)), 0);
}

TEST_F(ConsumerTest, Broadcast_BrokerRejectsEveryOffset_IsNotFlooded) {
  RouteToA(1);
  a_->fake.Override(RequestCode::kPullMessage, [](const proto::CommandView&) {
    net::Response response = FakeReply(proto::ResponseCode::kPullOffsetMoved);
    proto::EncodeHeader(proto::PullMessageResponseHeader{}, response.ext);
    return response;
  });
  PushConsumerOptions options = ConsumerOptions();
  options.model = MessageModel::kBroadcasting;
  StartConsumer(options, RecordingListener());
  Run(seconds(5));
  EXPECT_GT(a_->fake.RequestCount(RequestCode::kPullMessage), 1u);
  EXPECT_LT(a_->fake.RequestCount(RequestCode::kPullMessage), 20u);
}

// Regression test from the simulation: closing the connections of a dropped instance failed its in-flight
// calls, whose completions used stubs that were already destroyed.
TEST_F(ConsumerTest, Drop_WithCallsInFlight_HasNoUseAfterFree) {
  RouteToA(2);
  StoreMany(0, 3);
  a_->fake.NeverRespondTo(RequestCode::kQueryConsumerOffset);
  StartConsumer(ConsumerOptions(), RecordingListener());
  ASSERT_TRUE(
      RunUntil(seconds(5), [&] { return a_->fake.RequestCount(RequestCode::kQueryConsumerOffset) > 0; }));
  // The first consumer has offset queries in flight; the second has pulls, heartbeats and route queries.
  for (const bool pulls : {false, true}) {
    if (pulls) {
      a_->fake.RestoreDefaultHandler(RequestCode::kQueryConsumerOffset);
      StartConsumer(ConsumerOptions(), RecordingListener());
      ASSERT_TRUE(
          RunUntil(seconds(10), [&] { return a_->fake.RequestCount(RequestCode::kPullMessage) > 2; }));
      ns_->fake.NeverRespondTo(RequestCode::kGetRouteinfoByTopic);
      a_->fake.NeverRespondTo(RequestCode::kHeartBeat);
      Run(seconds(32));
    }
    const std::weak_ptr<PushConsumerCore> core = consumer_;
    consumer_.reset();
    runtime_->Abandon();
    EXPECT_TRUE(core.expired());
    Run(seconds(1));
  }
}

}  // namespace
}  // namespace orbitmq::client
