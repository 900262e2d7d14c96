// SPDX-License-Identifier: Apache-2.0
// Push consumers whose send-backs exceed their user's send quota, against a real broker in virtual time.
#include <string>
#include <vector>

#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "test/broker/access/access_requests.h"
#include "test/client/pop/pop_consumers_fixture.h"

namespace orbitmq::sim {
namespace {

enum class Delivery : uint8_t { kConcurrent, kOrdered, kPop };

class SendBackQuotaTest : public PopTest, public testing::WithParamInterface<Delivery> {
 protected:
  void SetUp() override {
    using proto::RequestCode;
    Stop(broker_);
    net::AccessOptions& access = broker_.options_for_next_start().access;
    access = broker::access::WithUserTable();
    access.authentication_enabled = true;
    access.authorization = false;
    // The fixture does not sign its own requests.
    access.authentication_whitelist =
        StrCat(int{RequestCode::kSendMessage}, ",", int{RequestCode::kSetMessageRequestMode}, ",",
               int{RequestCode::kGetMaxOffset});
    broker_.Start();
  }
  // 0 removes the quota.
  void SetSendQuota(int64_t bytes) {
    const proto::UpdateQuotaRequestHeader quota{.kind = "user", .name = "admin", .send_bytes = bytes};
    cluster_.CallUntilSuccess(
        broker_, broker::access::As("admin", proto::MakeRequest(proto::RequestCode::kUpdateQuota, quota)));
  }
  // Its listener sends every message straight to the dead-letter queue.
  void StartConsumer() {
    if (GetParam() == Delivery::kPop) cluster_.SetMode(broker_, "T", "g", Mode::kPop);
    PushConsumerOptions options;
    options.group = "g";
    options.subscriptions = {{"T"}};
    options.consume_from = ConsumeFrom::kFirstOffset;
    options.ordered = GetParam() == Delivery::kOrdered;
    options.consume_threads = 1;
    options.pop_invisible_time = seconds(4);
    options.client.credentials = {"admin", broker::access::PasswordOf("admin")};
    options.client.allow_plaintext_credentials = true;
    cluster_.AddPushConsumer(options,
                             [this](std::span<const ReceivedMessage> messages, ConsumeContext& context) {
                               delivered_.push_back(messages.front());
                               context.delay_level = -1;
                               return ConsumeResult::kReconsumeLater;
                             });
  }
  std::string DeadLetterCount() {
    const auto reply = cluster_.Await<proto::Command>([this](auto done) {
      const proto::GetMaxOffsetRequestHeader header{.topic = "%DLQ%g"};
      cluster_.probe().Call(broker_.address(), proto::MakeRequest(proto::RequestCode::kGetMaxOffset, header),
                            std::move(done));
    });
    return StrCat(proto::DecodeHeader<proto::GetMaxOffsetResponseHeader>(reply.value()).value().offset);
  }
};
INSTANTIATE_TEST_SUITE_P(Push, SendBackQuotaTest,
                         testing::Values(Delivery::kConcurrent, Delivery::kOrdered, Delivery::kPop));

TEST_P(SendBackQuotaTest, RejectedSendBack_IsRepeatedWithoutAnotherDelivery) {
  SetSendQuota(1);
  Send("ab");
  StartConsumer();
  ASSERT_TRUE(AwaitDeliveries(2, seconds(40)));
  cluster_.RunFor(seconds(60));
  EXPECT_EQ(DeadLetterCount(), "1");
  SetSendQuota(0);
  cluster_.RunFor(seconds(45));
  EXPECT_EQ(DeadLetterCount(), "2");
  EXPECT_EQ(Bodies(delivered_), "ab");
}

}  // namespace
}  // namespace orbitmq::sim
