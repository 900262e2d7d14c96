// SPDX-License-Identifier: Apache-2.0
#include <cstdint>
#include <string>

#include <gtest/gtest.h>

#include "common/base/strings.h"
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

TEST(RetentionFindingsTest, RetentionOptionsDiffer_ReportsReplicasAndGroupsOfOneCluster) {
  ClusterSnapshot snapshot;
  const auto add = [&](const char* cluster, const char* name, BrokerId id, const char* hours) {
    snapshot.brokers.push_back({.cluster = cluster, .name = name, .id = id, .address = StrCat("host:", id)});
    snapshot.brokers.back().config = {{"fileReservedTime", hours}};
  };
  add("c", "a", 0, "168");
  add("c", "a", 1, "168");
  add("c", "a", 2, "72");
  add("c", "b", 0, "24");
  add("other", "x", 0, "1");
  snapshot.brokers.back().config["fileReservedTime.configured"] = "72";
  FindingList findings;
  ExamineRetentionOptions(snapshot, findings);
  ASSERT_EQ(findings.size(), 3u);
  EXPECT_EQ(findings[0].where, "a host:2");
  EXPECT_TRUE(findings[0].what.starts_with("fileReservedTime is 72 here and 168 on the master"));
  EXPECT_TRUE(findings[1].what.starts_with("fileReservedTime is 24 here and 168 on a"));
  EXPECT_EQ(findings[2].severity, Severity::kHint);
}

TEST(RetentionFindingsTest, UnreadMessagesDeadLettersAndAClockJump_AreWarnings) {
  BrokerSnapshot broker{.cluster = "c", .name = "a", .id = 0, .address = "host:1"};
  broker.runtime = {{"unreadHolder_0", "billing orders 80 53687091200"},
                    {"unreadHolder_1", "audit %DLQ%audit 49 100"},
                    {"clockJumpMinutes", "6000"},
                    {"clockJumpWaitMinutes", "59"}};
  FindingList findings;
  ExamineLogHolder(broker, findings);
  ASSERT_EQ(findings.size(), 3u);
  for (const Finding& finding : findings) EXPECT_EQ(finding.severity, Severity::kWarning);
  EXPECT_TRUE(findings[0].what.starts_with(
      "group billing has unread messages in topic orders that are up to 80 hours old; they keep 50 GiB"));
  EXPECT_TRUE(findings[0].remedy.ends_with("mqadmin deleteSubGroup -c c -g billing -r true"));
  EXPECT_TRUE(findings[1].what.starts_with("group audit has dead letters"));
  EXPECT_TRUE(findings[2].what.starts_with("the clock has jumped forward by 100 hours"));
}

TEST(RetentionFindingsTest, RetentionTimeSetOnOneReplica_IsReportedAlthoughTheValuesAreEqual) {
  ClusterSnapshot snapshot;
  for (const BrokerId id : {0, 1}) {
    snapshot.brokers.push_back({.cluster = "c", .name = "a", .id = id, .address = StrCat("host:", id)});
    snapshot.brokers.back().config = {{"fileReservedTime", "72"}};
    snapshot.brokers.back().runtime = {{"keepsUnread", id == 0 ? "true" : "false"}};
  }
  FindingList findings;
  ExamineRetentionOptions(snapshot, findings);
  ASSERT_EQ(findings.size(), 1u);
  EXPECT_TRUE(findings[0].what.starts_with("a retention time is set only here"));
}

TEST(RetentionFindingsTest, TieredTopic_NeedsNoDiskSpace) {
  auto broker = BrokerWithSpaceFor200Hours();
  broker.topics = {{.oldest_age_ms = 1, .reserve_hours = 999, .tiered = true, .topic = "long"}};
  EXPECT_TRUE(ExamineTopicRetention(broker).empty());
}

TEST(RetentionFindingsTest, LiteTopicsWithTieredStorage_NeedDiskSpaceForTheirExpiration) {
  BrokerSnapshot broker{.cluster = "c", .name = "a", .id = 0, .address = "host:1"};
  broker.archive.emplace().state = proto::ArchiveState::kOn;
  auto& attributes = broker.topics["chat"].attributes;
  attributes = {{"message.type", "LITE"}, {"reserve.time", "999"}, {"lite.topic.expiration", "12000"}};
  FindingList findings;
  ExamineLiteExpiration(broker, BrokerWithSpaceFor200Hours(), findings);
  EXPECT_TRUE(findings.empty());
  attributes["lite.topic.expiration"] = "12060";
  ExamineLiteExpiration(broker, BrokerWithSpaceFor200Hours(), findings);
  broker.runtime["commitLogHeldBy"] = "a message";
  ExamineLogHolder(broker, findings);
  ASSERT_EQ(findings.size(), 2u);
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "chat keep the log on the local disk for at least 12060",
                      findings[0].what);
  EXPECT_TRUE(findings[1].what.ends_with("is kept for a message"));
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
