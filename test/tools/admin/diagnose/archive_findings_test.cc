// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "tools/admin/diagnose/retention_findings.h"

namespace orbitmq::tools {
namespace {

class ArchiveFindingsTest : public testing::Test {
 protected:
  using State = proto::ArchiveState;

  static BrokerSnapshot Replica(BrokerId id, const std::string& address) {
    return {.cluster = "c",
            .name = "a",
            .id = id,
            .address = address,
            .config = {{"enableControllerMode", "true"}},
            .archive = proto::ArchiveReportBody{.master = id == 0, .state = State::kOn}};
  }
  FindingList Examine() const {
    FindingList findings;
    ExamineArchives(snapshot_, findings);
    return findings;
  }
  void ExpectOnly(std::string_view where, std::string_view text, Severity severity = Severity::kWarning) {
    const FindingList findings = Examine();
    ASSERT_EQ(findings.size(), 1u) << text;
    EXPECT_EQ(findings[0].where, where);
    EXPECT_EQ(findings[0].severity, severity);
    EXPECT_NE((findings[0].what + findings[0].remedy).find(text), std::string::npos) << findings[0].what;
  }

  ClusterSnapshot snapshot_{.brokers = {Replica(0, "m:1"), Replica(1, "s:1")}, .collected_ms = 1'000'000'000};
  proto::ArchiveReportBody& master_ = *snapshot_.brokers[0].archive;
  proto::ArchiveReportBody& slave_ = *snapshot_.brokers[1].archive;
};

TEST_F(ArchiveFindingsTest, OffOrUnknown_ReportsNothing) {
  master_.state = slave_.state = State::kOff;
  EXPECT_TRUE(Examine().empty());
  master_.state = State::kOn;
  snapshot_.brokers[1].archive.reset();
  EXPECT_TRUE(Examine().empty());
}

TEST_F(ArchiveFindingsTest, Lag_IsReportedOncePerGroupWithItsCause) {
  master_.lag_ms = slave_.lag_ms = 900'000;
  EXPECT_TRUE(Examine().empty());
  master_.lag_ms = slave_.lag_ms = 960'000;
  ExpectOnly("a", "16 minutes behind");
  master_.state = slave_.state = State::kPaused;
  ExpectOnly("a", "--resume -b m:1");
  master_.state = slave_.state = State::kWaitingForFormatLevel;
  master_.errors = {{9, "needs format level 2", "catalog"}};
  ExpectOnly("a", "raiseFormatLevel --level 2");
}

TEST_F(ArchiveFindingsTest, Error_IsReportedUntilResolved) {
  slave_.errors = {{2, "denied", "access"}};
  ExpectOnly("a s:1", "2 access errors, most recently: denied");
  master_.errors = slave_.errors;
  slave_.errors[0].current.clear();
  ExpectOnly("a m:1", "credentials", Severity::kError);
}

TEST_F(ArchiveFindingsTest, Gap_IsReportedForOneDay) {
  master_.gap_bytes = 4096;
  master_.last_gap_ms = snapshot_.collected_ms - 86'399'999;
  ExpectOnly("a", "4096 bytes");
  ++snapshot_.collected_ms;
  EXPECT_TRUE(Examine().empty());
}

TEST_F(ArchiveFindingsTest, ReplicaWithoutBucket_IsNamed) {
  slave_.state = State::kNoUrl;
  ExpectOnly("a s:1", "no tieredStoreUrl");
  master_.state = State::kOff;
  slave_.state = State::kStarting;
  ExpectOnly("a m:1", "unlike s:1");
}

TEST_F(ArchiveFindingsTest, Slaves_NeedControllers) {
  snapshot_.brokers[0].replication.emplace().ha_connection_info.resize(1);
  EXPECT_TRUE(Examine().empty());
  snapshot_.brokers[0].config["enableControllerMode"] = "false";
  ExpectOnly("a m:1", "no controllers");
}

}  // namespace
}  // namespace orbitmq::tools
