// SPDX-License-Identifier: Apache-2.0
// What a send can rely on when no option is set.
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using DefaultFlushTest = BrokerFixture;

TEST_F(DefaultFlushTest, PowerLoss_KeepsEveryAcknowledgedMessage) {
  Start();
  size_t acknowledged = 0;
  for (const char* properties : {"", "WAIT\001false\002"}) {
    broker_host_.disk.SlowSyncs(Millis(5));
    for (int i = 0; i < 15; ++i, ++acknowledged) ASSERT_EQ(Send({.properties = properties}).code, 0);
    Crash(sim::SimEnv::Loss::kPower);
    Start();
    EXPECT_EQ(PullAll("T").size(), acknowledged) << properties;
  }
}

class SlowDiskTest : public BrokerFixture, public testing::WithParamInterface<size_t> {};
INSTANTIATE_TEST_SUITE_P(InFlightPerSender, SlowDiskTest, testing::Values(1, 300));

TEST_P(SlowDiskTest, SyncsOf50Milliseconds_Slow64SendersDown_AndRejectNone) {
  Start();
  broker_host_.disk.SlowSyncs(Millis(50));
  std::vector<std::shared_ptr<std::optional<proto::Command>>> in_flight(64 * GetParam());
  const proto::Command request = SendRequest({.body = std::string(10'000 / GetParam(), 'x')});
  // Enough to fill a segment, because the next one needs syncs of its own.
  for (size_t acknowledged = 0; acknowledged < 2000 + 2 * in_flight.size(); Run(Millis(5))) {
    for (auto& reply : in_flight) {
      if (reply != nullptr && !reply->has_value()) continue;
      if (reply != nullptr) {
        ASSERT_EQ((*reply)->code, 0) << (*reply)->remark;
        ++acknowledged;
      }
      reply = caller_->CallAsync(request, std::chrono::seconds(3));
    }
  }
}

}  // namespace
}  // namespace orbitmq::broker
