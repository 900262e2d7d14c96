// SPDX-License-Identifier: Apache-2.0
#include <cstdint>
#include <string>

#include <gtest/gtest.h>

#include "tools/admin/diagnose/retention_findings.h"

namespace orbitmq::tools {
namespace {

// The log grows by 1 GiB per hour, and has space for 200 hours.
proto::TopicRetentionBody BrokerWithSpaceFor200Hours() {
  return {.file_reserved_hours = 72,
          .limit_option = "diskSpaceCleanForciblyRatio",
          .log_age_ms = int64_t{100} * 3'600'000,
          .log_bytes = int64_t{100} << 30,
          .log_bytes_max = int64_t{200} << 30};
}

TEST(RetentionFindingsTest, TimeExceedsTheDisk_WarnsBeforeTheLimitIsReached) {
  auto broker = BrokerWithSpaceFor200Hours();
  broker.topics = {
      {.held_bytes = int64_t{28} << 30, .oldest_age_ms = 1, .reserve_hours = 200, .topic = "fits"},
      {.oldest_age_ms = 1, .reserve_hours = 201, .topic = "long"},
      {.reserve_hours = 999, .topic = "empty"}};
  const auto findings = ExamineTopicRetention(broker);
  ASSERT_EQ(findings.size(), 2u);
  EXPECT_TRUE(findings[0].at_risk);
  EXPECT_EQ(findings[0].what,
            "topic long needs 201 GiB of commit log for reserve.time=201 at 1024 MiB per hour, but "
            "diskSpaceCleanForciblyRatio deletes its messages when the log reaches 200 GiB; it has 100 GiB");
  EXPECT_FALSE(findings[1].at_risk);
  EXPECT_TRUE(findings[1].what.starts_with("topic fits holds 28 GiB")) << findings[1].what;
}

TEST(RetentionFindingsTest, TieredTopic_NeedsNoDiskSpace) {
  auto broker = BrokerWithSpaceFor200Hours();
  broker.topics = {{.oldest_age_ms = 1, .reserve_hours = 999, .tiered = true, .topic = "long"}};
  EXPECT_TRUE(ExamineTopicRetention(broker).empty());
}

TEST(RetentionFindingsTest, ManyTopics_NamesTheLargestFive) {
  auto broker = BrokerWithSpaceFor200Hours();
  for (int i = 1; i <= 8; ++i)
    broker.topics.push_back({.held_bytes = i, .reserve_hours = 100, .topic = std::to_string(i)});
  const auto findings = ExamineTopicRetention(broker);
  ASSERT_EQ(findings.size(), 5u);
  EXPECT_TRUE(findings.front().what.starts_with("topic 8 ")) << findings.front().what;
  EXPECT_NE(findings.back().what.find("3 more"), std::string::npos) << findings.back().what;
}

}  // namespace
}  // namespace orbitmq::tools
