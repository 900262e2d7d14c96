// SPDX-License-Identifier: Apache-2.0
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "tools/admin/diagnose/unsafe_settings.h"

namespace orbitmq::tools {
namespace {

using SettingLines = std::vector<std::string>;

// The lines that the findings ask to delete.
SettingLines LinesToDelete(const FindingList& findings) {
  SettingLines lines;
  for (const Finding& finding : findings) {
    lines.push_back(finding.what.substr(0, finding.what.find(' ')));
    EXPECT_NE(finding.remedy.find("delete the line " + lines.back()), std::string::npos) << finding.remedy;
  }
  return lines;
}

SettingLines UnsafeLinesOf(const std::map<std::string, std::string>& written) {
  return LinesToDelete(UnsafeSettings(written, "broker.conf"));
}

TEST(UnsafeSettings, FileThatApacheHasRewritten_HasEachOfItsUnsafeDefaultsNamed) {
  EXPECT_EQ(
      UnsafeLinesOf({{"flushDiskType", "ASYNC_FLUSH"},
                     {"brokerRole", "ASYNC_MASTER"},
                     {"inSyncReplicas", "1"},
                     {"minInSyncReplicas", "1"},
                     {"enableAutoInSyncReplicas", "false"},
                     {"allAckInSyncStateSet", "false"},
                     {"cleanFileForciblyEnable", "TRUE "},
                     {"diskSpaceCleanForciblyRatio", "85"},
                     {"fileReservedTime", "72"},
                     {"transactionCheckMax", "15"},
                     {"listenPort", "10911"}}),
      (SettingLines{"flushDiskType=ASYNC_FLUSH", "brokerRole=ASYNC_MASTER", "inSyncReplicas=1",
                    "minInSyncReplicas=1", "cleanFileForciblyEnable=TRUE", "diskSpaceCleanForciblyRatio=85",
                    "fileReservedTime=72", "transactionCheckMax=15"}));
}

TEST(UnsafeSettings, SafeValues_AndSettingsWithoutEffect_AreNotNamed) {
  EXPECT_EQ(UnsafeLinesOf({{"flushDiskType", "SYNC_FLUSH"},
                           {"minInSyncReplicas", "2"},
                           {"retentionBytes", "0"},
                           {"transactionCheckMax", "0"},
                           {"cleanFileForciblyEnable", "false"},
                           {"diskSpaceCleanForciblyRatio", "85"}}),
            SettingLines{});
  EXPECT_EQ(UnsafeLinesOf({{"enableControllerMode", "true"},
                           {"brokerRole", "ASYNC_MASTER"},
                           {"allAckInSyncStateSet", "false"}}),
            SettingLines{"allAckInSyncStateSet=false"});
}

TEST(UnsafeSettings, ValueOfTheReplicaGroup_HasNoLineToDelete) {
  const FindingList findings =
      UnsafeSettings({{"fileReservedTime", "24"}, {"fileReservedTime.configured", "72"}}, "broker-a");
  ASSERT_EQ(findings.size(), 1U);
  EXPECT_TRUE(findings[0].remedy.ends_with("-k fileReservedTime -v ''")) << findings[0].remedy;
}

TEST(UnsafeSettings, RunningServers_AreJudgedOnlyByWhatIsWritten) {
  ClusterSnapshot snapshot;
  snapshot.name_servers.push_back({.address = "n:9876", .config = {{"tls.client.authServer", "false"}}});
  snapshot.brokers.push_back({.cluster = "c",
                              .name = "a",
                              .address = "a:10911",
                              .config = {{"minInSyncReplicas", "1"},
                                         {"fileReservedTime", "72"},
                                         {"sendWithoutWaitEnable", "true"},
                                         {"orbitmqWrittenOptions", "listenPort,sendWithoutWaitEnable"}}});
  snapshot.brokers.push_back(
      {.cluster = "c", .name = "apache", .address = "b:10911", .config = {{"flushDiskType", "ASYNC_FLUSH"}}});
  FindingList findings;
  ExamineUnsafeSettings(snapshot, findings);
  EXPECT_EQ(LinesToDelete(findings),
            (SettingLines{"tls.client.authServer=false", "sendWithoutWaitEnable=true"}));
}

TEST(UnsafeSettings, RunningAsyncMaster_IsChangedAtRunTime) {
  ClusterSnapshot snapshot;
  snapshot.brokers.push_back(
      {.cluster = "c",
       .name = "a",
       .address = "a:10911",
       .config = {{"brokerRole", "ASYNC_MASTER"}, {"orbitmqWrittenOptions", "brokerRole"}}});
  FindingList findings;
  ExamineUnsafeSettings(snapshot, findings);
  ASSERT_EQ(findings.size(), 1U);
  EXPECT_TRUE(findings[0].remedy.ends_with("updateBrokerConfig -b a:10911 -k brokerRole -v SYNC_MASTER"))
      << findings[0].remedy;
}

}  // namespace
}  // namespace orbitmq::tools
