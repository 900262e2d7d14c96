// SPDX-License-Identifier: Apache-2.0
#include <chrono>
#include <cstdint>
#include <map>
#include <string>

#include <gtest/gtest.h>

#include "broker/stats/broker_stats.h"
#include "test/common/fake_clock.h"

namespace orbitmq::broker {
namespace {

TEST(BrokerStats, PutLatency_CoversOnlyTheLastMinute) {
  FakeClock clock;
  BrokerStats stats(clock, "cluster");
  const TopicEntry topic({.topic_name = "T"}, 1);
  const auto run = [&](int seconds, int latency_ms) {
    for (int i = 0; i < seconds; ++i) {
      if (latency_ms > 0) stats.RecordPut(topic, {.messages = 1}, std::chrono::milliseconds(latency_ms));
      clock.mono += std::chrono::seconds(1);
      stats.Sample();
    }
    return stats.RecentPutMillis(0.99);
  };
  EXPECT_NEAR(run(10, 500), 500, 10);
  EXPECT_NEAR(run(25, 2), 500, 10);
  EXPECT_NEAR(run(36, 2), 2, 0.1);
  EXPECT_EQ(run(61, 0), 0);
  EXPECT_EQ(stats.put_us().count(), 71u);
}

TEST(BrokerStats, DeadLetters_NamesThatClientsChoose_AreBounded) {
  FakeClock clock;
  BrokerStats stats(clock, "cluster");
  stats.RecordDeadLetter("%LMQ%a", "%LMQ%x");
  stats.RecordDeadLetter("%LMQ%b", "%LMQ%y");
  stats.RecordDeadLetter(std::string(30'000, 't'), "G");
  const std::map<std::string, int64_t> expected{{"%LMQ%@%LMQ%", 2}, {std::string(255, 't') + "@G", 1}};
  EXPECT_EQ(stats.TotalsByKey("DLQ_PUT_NUMS"), expected);
}

}  // namespace
}  // namespace orbitmq::broker
