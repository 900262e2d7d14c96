// SPDX-License-Identifier: Apache-2.0
// Parsing of broker.conf: which of Apache's keys the broker accepts, ignores or rejects.
#include <gtest/gtest.h>

#include "broker/config/broker_options.h"

namespace orbitmq::broker {
namespace {

TEST(BrokerOptionsTest, Apply_BrokerConf_AcceptsApacheKeysAndWarnsOnUnknownKeys) {
  const auto entries = ParseProperties(
      "brokerClusterName = C\nbrokerName=b-a\nbrokerId=0\ndeleteWhen=04\nfileReservedTime=48\n"
      "brokerRole=ASYNC_MASTER\ncleanFileForciblyEnable=false\nflushDiskType=SYNC_FLUSH\n"
      "sendMessageThreadPoolNums=4\nbrokrName=x\n",
      "broker.conf");
  ASSERT_TRUE(entries.ok());
  BrokerOptions options;
  const auto bindings = BindBrokerOptions(options);
  const ConfigReport report = ApplyConfig(bindings, *entries, ApplyMode::kStart);
  EXPECT_TRUE(report.status().ok());
  EXPECT_EQ(options.broker_cluster_name, "C");
  EXPECT_EQ(options.flush_disk_type, store::FlushMode::kSync);
  EXPECT_FALSE(ToStoreOptions(options).delete_unexpired);
  ASSERT_EQ(report.warnings.size(), 1u);
  EXPECT_NE(report.warnings[0].find("brokerName"), std::string::npos) << report.warnings[0];
  EXPECT_EQ(report.notes.size(), 1u);
}

// An operator who configured access control or Raft must not silently get an open, unreplicated broker.
TEST(BrokerOptionsTest, Apply_UnsupportedFeatures_FailStartup) {
  BrokerOptions options;
  const auto bindings = BindBrokerOptions(options);
  const auto apply = [&](const std::string& text) {
    const auto entries = ParseProperties(text, "broker.conf");
    return ApplyConfig(bindings, *entries, ApplyMode::kStart);
  };
  const ConfigReport acl = apply("brokerName=b\naclEnable=true\n");
  ASSERT_EQ(acl.errors.size(), 1u);
  EXPECT_NE(acl.errors[0].find("broker.conf:2: aclEnable: true is not supported"), std::string::npos)
      << acl.errors[0];
  EXPECT_NE(acl.errors[0].find("does not read plain_acl.yml"), std::string::npos) << acl.errors[0];
  for (const char* line :
       {"migrateAuthFromV1Enabled=TRUE", "authorizationProvider=x.Y", "storeType=defaultRocksDB",
        "fetchControllerAddrByDnsLookup=true", "enableDLegerCommitLog=true", "messageStorePlugIn=x.Y",
        "configManagerVersion=v2", "fetchNameSrvAddrByDnsLookup=true", "fetchNamesrvAddrByAddressServer=true",
        "lockInStrictMode=true", "rejectPullConsumerEnable=true", "disableConsumeIfConsumerReadSlowly=true",
        "useStaticSubscription=true", "allowRecallWhenBrokerNotWriteable=false",
        "clearRetryTopicWhenDeleteTopic=false", "duplicationEnable=true", "enableCreateSysGroup=false",
        "replicasPerDiskPartition=2", "useTLS=true"}) {
    EXPECT_FALSE(apply(line).status().ok()) << line;
  }
  const ConfigReport harmless = apply(
      "aclEnable=false\nauthenticationEnabled=False\nstoreType=default\nenableControllerMode=false\n"
      "enableDLegerCommitLog=false\nmessageStorePlugIn=\nenableLmq=false\nconfigManagerVersion=v1\n"
      "defaultMessageRequestMode=PULL\nfetchNamesrvAddrByAddressServer=false\n");
  EXPECT_TRUE(harmless.status().ok());
  EXPECT_TRUE(harmless.warnings.empty());
  EXPECT_TRUE(apply("popConsumerKVServiceInit=true\npopConsumerKVServiceEnable=true\n").status().ok());
}

ConfigReport ApplyBrokerConf(BrokerOptions& options, std::string_view text,
                             ApplyMode mode = ApplyMode::kStart) {
  return ApplyConfig(BindBrokerOptions(options), ParseProperties(text, "f").value(), mode);
}

TEST(BrokerOptionsTest, Apply_KeysOfApache4_AreKnown) {
  BrokerOptions options;
  const ConfigReport report = ApplyBrokerConf(
      options,
      "mapedFileSizeConsumeQueue=300000\nhaSlaveFallbehindMax=1\nclientWorkerThreads=4\nuseTLS=false",
      ApplyMode::kStrictStart);
  EXPECT_TRUE(report.status().ok()) << report.status().ToString();
  EXPECT_EQ(options.mapped_file_size_consume_queue, BrokerOptions().mapped_file_size_consume_queue);
}

TEST(BrokerOptionsTest, Apply_ValuesThatApacheClamps_AreClampedWithAWarning) {
  BrokerOptions options;
  const ConfigReport report =
      ApplyBrokerConf(options,
                      "diskMaxUsedSpaceRatio=99\ndiskSpaceCleanForciblyRatio=0\n"
                      "diskSpaceWarningLevelRatio=95\nregisterNameServerPeriod=90000");
  ASSERT_EQ(report.warnings.size(), 3u) << report.status().ToString();
  EXPECT_EQ(report.warnings[0],
            "f:1: diskMaxUsedSpaceRatio: 99 is not in range 10..95; using 95, as Apache does");
  EXPECT_EQ(options.disk_max_used_space_ratio, 95);
  EXPECT_EQ(options.disk_space_clean_forcibly_ratio, 30);
  EXPECT_EQ(options.disk_space_warning_level_ratio, 95);
  EXPECT_EQ(options.register_name_server_period, Millis(60'000));
}

TEST(BrokerOptionsTest, Apply_RatioAsAFraction_IsIgnoredAtStartupOnly) {
  BrokerOptions options;
  EXPECT_EQ(ApplyBrokerConf(options, "diskSpaceWarningLevelRatio=0.98").warnings.size(), 1u);
  EXPECT_EQ(options.disk_space_warning_level_ratio, 90);
  EXPECT_FALSE(ApplyBrokerConf(options, "diskMaxUsedSpaceRatio=0.8", ApplyMode::kReload).status().ok());
}

TEST(BrokerOptionsTest, Apply_CommentAfterAValue_IsAnError) {
  BrokerOptions options;
  for (const char* line : {"fileReservedTime=48 # hours", "diskMaxUsedSpaceRatio=88 # percent"})
    EXPECT_TRUE(ApplyBrokerConf(options, line).status().text().ends_with("a comment needs its own line"))
        << line;
}

TEST(BrokerOptionsTest, Apply_CorrectedKeyWouldFail_IsNotSimplySuggested) {
  BrokerOptions options;
  for (const auto& [line, hint] :
       {std::pair("mappedFileSizeConsumerQueue=300000", "mappedFileSizeConsumeQueue, which must match"),
        {"flushDiskTyp=SYNC", "flushDiskType, for which this value is not valid"},
        {"mappedFileSizeConsumeQueueExts=1",
         "mappedFileSizeConsumeQueueExt, which OrbitMQ does not support"}}) {
    const ConfigReport report = ApplyBrokerConf(options, line);
    ASSERT_EQ(report.warnings.size(), 1u) << line;
    EXPECT_NE(report.warnings[0].find(hint), std::string::npos) << report.warnings[0];
  }
}

TEST(BrokerOptionsTest, ResolveDefaults_HostNameWithUnderscore_IsAccepted) {
  BrokerOptions options;
  options.broker_ip1 = "mq_broker";
  EXPECT_TRUE(ResolveDefaults({.host_name = "h", .ip = "10.0.0.1"}, options).ok());
}

TEST(BrokerOptionsTest, ResolveDefaults_AppliesOrbitmqSpecificValues) {
  BrokerOptions options;
  options.broker_role = BrokerRole::kSyncMaster;
  ASSERT_TRUE(ResolveDefaults({.host_name = "h", .ip = "10.0.0.1"}, options).ok());
  EXPECT_EQ(options.store_path_root_dir, "./data");
  EXPECT_EQ(options.register_name_server_period, Millis(10'000));
  EXPECT_EQ(InSyncReplicas(options), 1);
  options.second_copy = SecondCopy::kKnownToBroker;
  EXPECT_EQ(InSyncReplicas(options), 2);
  options.in_sync_replicas = 1;
  EXPECT_EQ(InSyncReplicas(options), 1);
}

TEST(BrokerOptionsTest, MultipleLogDirectories_AreRejected) {
  BrokerOptions options;
  options.store_path_commit_log = "/a,/b";
  const Status rejected = ResolveDefaults({.host_name = "h", .ip = "10.0.0.1"}, options);
  ASSERT_FALSE(rejected.ok());
  EXPECT_NE(rejected.text().find("storePathCommitLog"), std::string::npos) << rejected.ToString();
}

TEST(BrokerOptionsTest, ConflictingRoleAndId_AreRejected) {
  const auto resolves = [](BrokerRole role, int64_t id) {
    BrokerOptions options;
    options.broker_role = role;
    options.broker_id = id;
    return ResolveDefaults({.host_name = "h", .ip = "10.0.0.1"}, options).ok();
  };
  EXPECT_TRUE(resolves(BrokerRole::kAsyncMaster, 0));
  EXPECT_TRUE(resolves(BrokerRole::kSlave, 1));
  EXPECT_FALSE(resolves(BrokerRole::kAsyncMaster, 1));
  EXPECT_FALSE(resolves(BrokerRole::kSyncMaster, 1));
  EXPECT_FALSE(resolves(BrokerRole::kSlave, 0));
  EXPECT_FALSE(resolves(BrokerRole::kSlave, -1));
  EXPECT_FALSE(resolves(BrokerRole::kAsyncMaster, -1));
}

TEST(BrokerOptionsTest, ControllerMode_RequiresControllersAndDefaultsToAllAck) {
  BrokerOptions options;
  const auto resolves = [&options](const std::string& extra) {
    options = {};
    const auto entries = ParseProperties("enableControllerMode=true\nbrokerId=-1\n" + extra, "broker.conf");
    return ApplyConfig(BindBrokerOptions(options), *entries, ApplyMode::kStart).status().ok() &&
           ResolveDefaults({.host_name = "h", .ip = "10.0.0.1"}, options).ok();
  };
  for (const char* extra : {"", "controllerAddr=a", "controllerAddr=a:1\nhaMasterAddress=m:1",
                            "controllerAddr=a:1\nfetchControllerAddrByDnsLookup=true"}) {
    EXPECT_FALSE(resolves(extra)) << extra;
  }
  EXPECT_TRUE(resolves("controllerAddr=a:1;b:1;c:1\nbrokerRole=SYNC_MASTER\nminInSyncReplicas=3"));
  EXPECT_EQ(options.broker_role, BrokerRole::kSlave);
  EXPECT_TRUE(options.all_ack_in_sync_state_set);
  EXPECT_EQ(options.controller_heartbeat_timeout, Millis(1500));
  EXPECT_EQ(options.sync_broker_metadata_period, Millis(1000));
  EXPECT_TRUE(
      resolves("controllerAddr=a:1\ncontrollerHeartBeatTimeoutMills=10000\nsyncBrokerMetadataPeriod=5000"));
  EXPECT_EQ(options.controller_heartbeat_timeout, Millis(10'000));
  EXPECT_EQ(options.sync_broker_metadata_period, Millis(5000));
  EXPECT_TRUE(resolves("controllerAddr=a:1\nallAckInSyncStateSet=false"));
  EXPECT_FALSE(options.all_ack_in_sync_state_set);
}

}  // namespace
}  // namespace orbitmq::broker
