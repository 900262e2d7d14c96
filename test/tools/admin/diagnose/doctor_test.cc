// SPDX-License-Identifier: Apache-2.0
#include <string>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "tools/admin/diagnose/cluster_findings.h"

namespace orbitmq::tools {
namespace {

// A healthy cluster of two NameServers, a master and a slave.
ClusterSnapshot HealthyCluster() {
  ClusterSnapshot snapshot;
  for (const char* address : {"10.0.0.9:9876", "10.0.0.8:9876"}) {
    snapshot.name_servers.push_back({.address = address});
    NameServerSnapshot& server = snapshot.name_servers.back();
    server.brokers = {{{"a", 0}, "10.0.0.1:10911"}, {{"a", 1}, "10.0.0.2:10911"}};
    server.config = {{"orderMessageEnable", "false"}, {"listenPort", "9876"}};
  }
  snapshot.brokers = {{.cluster = "c", .name = "a", .id = 0, .address = "10.0.0.1:10911"},
                      {.cluster = "c", .name = "a", .id = 1, .address = "10.0.0.2:10911"}};
  for (BrokerSnapshot& broker : snapshot.brokers) {
    broker.runtime = {{"brokerVersionDesc", "V5_5_0"}, {"commitLogDiskRatio", "0.5"}};
    broker.topics["T"].topic_name = "T";
    broker.clock_ahead_ms = 300;
  }
  snapshot.brokers[0].config["brokerRole"] = "SYNC_MASTER";
  proto::HARuntimeInfo replication;
  replication.ha_connection_info.emplace_back();
  replication.ha_connection_info[0].in_sync = true;
  snapshot.brokers[0].replication = replication;
  snapshot.routes = {{.topic = "T", .broker_names = {"a"}}};
  return snapshot;
}

void Configure(ClusterSnapshot& snapshot, const std::string& key, const std::string& master,
               const std::string& slave) {
  snapshot.brokers[0].config[key] = master;
  snapshot.brokers[1].config[key] = slave;
}

// Formats the findings as "E where: what" or "W where: what". Checks that each has a remedy.
std::string FindingsText(const ClusterSnapshot& snapshot) {
  std::string text;
  for (const Finding& finding : ExamineCluster(snapshot)) {
    EXPECT_FALSE(finding.remedy.empty()) << finding.what;
    StrAppend(text, finding.severity == Severity::kError ? "E " : "W ", finding.where, ": ", finding.what,
              "\n");
  }
  return text;
}

TEST(Doctor, HealthyCluster_HasNoFindings) { EXPECT_EQ(FindingsText(HealthyCluster()), ""); }

TEST(Doctor, OpenServerBeyondLoopback_IsAWarning) {
  ClusterSnapshot snapshot = HealthyCluster();
  Configure(snapshot, "bindAddress", "0.0.0.0", "10.0.0.2");
  EXPECT_EQ(FindingsText(snapshot), "") << "Apache's servers do not report authenticationEnabled";
  Configure(snapshot, "authenticationEnabled", "true", "true");
  EXPECT_EQ(FindingsText(snapshot), "");
  Configure(snapshot, "authenticationEnabled", "false", "true");
  Configure(snapshot, "accessControlDryRun", "false", "true");
  snapshot.controller_configs["10.0.0.7:9878"] = {{"authenticationEnabled", "false"}, {"bindAddress", "::"}};
  snapshot.name_servers[0].config.insert({{"authenticationEnabled", "false"}, {"bindAddress", "0.0.0.0"}});
  constexpr std::string_view kOpen = " without access control, so anyone who can connect has full access\n";
  EXPECT_EQ(FindingsText(snapshot),
            StrCat("W 10.0.0.7:9878: listens on ::", kOpen, "W 10.0.0.9:9876: listens on 0.0.0.0", kOpen,
                   "W a 10.0.0.1:10911: listens on 0.0.0.0", kOpen,
                   "W a 10.0.0.2:10911: listens on 10.0.0.2 with access control in dry-run mode, so it only ",
                   "logs what it would deny\n"));
}

TEST(Doctor, BrokerThatIgnoresAcls_IsAWarning) {
  ClusterSnapshot snapshot = HealthyCluster();
  Configure(snapshot, "bindAddress", "0.0.0.0", "0.0.0.0");
  Configure(snapshot, "authenticationEnabled", "true", "true");
  Configure(snapshot, "authorizationEnabled", "false", "true");
  EXPECT_EQ(FindingsText(snapshot),
            "W a 10.0.0.1:10911: listens on 0.0.0.0 and ignores ACLs, so every user can use every topic and "
            "group\n");
}

TEST(Doctor, RequiredClientCertificates_ProtectAServerUnlessItReplicatesInPlainText) {
  ClusterSnapshot snapshot = HealthyCluster();
  Configure(snapshot, "bindAddress", "0.0.0.0", "0.0.0.0");
  Configure(snapshot, "authenticationEnabled", "false", "false");
  Configure(snapshot, "orbitmqRequiresClientCertificates", "true", "true");
  Configure(snapshot, "haPlainTextEnable", "false", "true");
  EXPECT_EQ(FindingsText(snapshot),
            "W a 10.0.0.2:10911: listens on 0.0.0.0 without access control, so anyone who can connect has "
            "full access\n");
}

TEST(Doctor, PlaintextClients_AreOneHintPerList) {
  ClusterSnapshot snapshot = HealthyCluster();
  Configure(snapshot, "plaintextClientAddresses", "10.0.5.0/24", "10.0.6.1");
  snapshot.name_servers[0].config["plaintextClientAddresses"] = "10.0.5.0/24";
  constexpr std::string_view kRisk =
      ", so anyone who sees their traffic can read their messages and replay their requests\n";
  EXPECT_EQ(FindingsText(snapshot),
            StrCat("W 10.0.0.9:9876 and 1 more: accepts clients without TLS from 10.0.5.0/24", kRisk,
                   "W a 10.0.0.2:10911: accepts clients without TLS from 10.0.6.1", kRisk));
  for (const Finding& finding : ExamineCluster(snapshot)) EXPECT_EQ(finding.severity, Severity::kHint);
}

TEST(Doctor, OpenServerOnLoopback_HasNoFindings) {
  ClusterSnapshot snapshot = HealthyCluster();
  Configure(snapshot, "bindAddress", "127.0.0.2", "::1");
  Configure(snapshot, "authenticationEnabled", "false", "false");
  EXPECT_EQ(FindingsText(snapshot), "");
}

TEST(Doctor, LimitWithAWarning_NamesItsLargestConsumers) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.limits["a 10.0.0.1:10911"].limits = {{.capacity = 100, .name = "topics", .used = 79},
                                                {.capacity = 1000,
                                                 .largest = {{"G", 700}, {"H", 90}},
                                                 .name = "consumer_offsets",
                                                 .used = 800,
                                                 .warning = true}};
  EXPECT_EQ(FindingsText(snapshot),
            "W a 10.0.0.1:10911: the limit consumer_offsets is 80% used (800 of 1000); largest consumers: "
            "G (700), H (90)\n");
}

TEST(Doctor, NameThatTwoGrpcNamespacesUse_IsAWarning) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].runtime["grpcSharedNames"] = "topic T in 'test' and 'prod'";
  EXPECT_EQ(FindingsText(snapshot),
            "W a 10.0.0.1:10911: gRPC clients in different namespaces use the same names: topic T in "
            "'test' and 'prod'\n");
}

TEST(Doctor, UnresponsiveServers_AreErrors) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.name_servers[1].probe_status = {StatusCode::kUnavailable, "refused"};
  for (BrokerSnapshot& broker : snapshot.brokers) broker.probe_status = {StatusCode::kUnavailable, "down"};
  EXPECT_EQ(FindingsText(snapshot),
            "E 10.0.0.8:9876: NameServer is not responding: refused\n"
            "E a: replica group is down but still in the routes of 1 topic, including T\n"
            "E a 10.0.0.1:10911: broker is not responding at its advertised address: down\n"
            "E a 10.0.0.2:10911: broker is not responding at its advertised address: down\n");
  EXPECT_EQ(FindingsText({}), "E brokers: no broker is registered\n");
}

TEST(Doctor, ServersThatDenyAccess_AreNotReportedAsDown) {
  ClusterSnapshot snapshot = HealthyCluster();
  const Status denied(StatusCode::kPermissionDenied, "no");
  snapshot.name_servers[1].probe_status = denied;
  for (BrokerSnapshot& broker : snapshot.brokers) broker.probe_status = denied;
  snapshot.quorums.push_back({.controllers = ParsePeers("n0:k:1")});
  snapshot.quorums[0].controllers[0].probe_status = denied;
  constexpr std::string_view kDenied = ": not checked, because access is denied: no\n";
  EXPECT_EQ(FindingsText(snapshot), StrCat("E 10.0.0.8:9876", kDenied, "E a 10.0.0.1:10911", kDenied,
                                           "E a 10.0.0.2:10911", kDenied, "E controller k:1", kDenied));
}

TEST(Doctor, BrokersThatRespondWithAnError_AreNotReportedAsDown) {
  ClusterSnapshot snapshot = HealthyCluster();
  for (BrokerSnapshot& broker : snapshot.brokers)
    broker.probe_status =
        Status(StatusCode::kInternal, "early").WithWireCode(proto::ResponseCode::kSystemError);
  EXPECT_EQ(FindingsText(snapshot),
            "E a 10.0.0.1:10911: not checked, because it responded: early\n"
            "E a 10.0.0.2:10911: not checked, because it responded: early\n");
}

TEST(Doctor, NameServersThatDisagree_AreReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.name_servers[1].brokers.erase({"a", 1});
  snapshot.name_servers[1].config = {{"orderMessageEnable", "true"}, {"listenPort", "1"}};
  EXPECT_EQ(FindingsText(snapshot),
            "E 10.0.0.8:9876: broker list differs from that of 10.0.0.9:9876: a:1\n"
            "W 10.0.0.8:9876: orderMessageEnable is true here and false at 10.0.0.9:9876\n");
}

TEST(Doctor, DiskClockAndVersionProblems_AreReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].runtime["commitLogDiskRatio"] = "0.86";
  snapshot.brokers[0].clock_ahead_ms = -7000;
  snapshot.brokers[1].runtime["consumeQueueDiskRatio"] = "0.91";
  snapshot.brokers[1].runtime["brokerVersionDesc"] = "V4_9_7";
  EXPECT_EQ(FindingsText(snapshot),
            "E a 10.0.0.2:10911: disk usage is 91%\n"
            "W a 10.0.0.1:10911: disk usage is 86%; segments are deleted before they expire\n"
            "W a 10.0.0.1:10911: clock is 7 s behind the local clock\n"
            "W brokers: different versions: V4_9_7 (a 10.0.0.2:10911), V5_5_0 (a 10.0.0.1:10911)\n");
  snapshot = HealthyCluster();
  snapshot.brokers[0].runtime["storeWritable"] = "false";
  snapshot.brokers[0].runtime["storeWriteRejection"] = "fsync failed";
  EXPECT_EQ(FindingsText(snapshot), "E a 10.0.0.1:10911: rejecting writes: fsync failed\n");
  snapshot = HealthyCluster();
  snapshot.brokers[1].runtime["storeReadFailure"] = "cannot read offset 4";
  EXPECT_EQ(FindingsText(snapshot), "E a 10.0.0.2:10911: cannot read offset 4\n");
  snapshot = HealthyCluster();
  snapshot.brokers[1].runtime["recentRepair_record"] = "replaced a record";
  EXPECT_EQ(FindingsText(snapshot), "W a 10.0.0.2:10911: automatic repair: replaced a record\n");
}

TEST(Doctor, DuplicateClientIds_AreReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].runtime["equalClientIds"] = "billing: 172.17.0.2@1 at 10.0.0.3:5 and 10.0.0.4:6";
  EXPECT_EQ(FindingsText(snapshot),
            "E a 10.0.0.1:10911: members of a consumer group share a client id, so they consume the same "
            "queues and leave other queues unassigned: billing: 172.17.0.2@1 at 10.0.0.3:5 and 10.0.0.4:6\n");
}

TEST(Doctor, TransactionsWithoutProducer_AreReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].runtime["transactionsWithoutProducer"] = "0";
  EXPECT_EQ(FindingsText(snapshot), "");
  snapshot.brokers[0].runtime["transactionsWithoutProducer"] = "7";
  EXPECT_EQ(FindingsText(snapshot),
            "W a 10.0.0.1:10911: 7 open transactions have no connected producer to resolve them\n");
}

TEST(Doctor, TimersFarBehind_AreReportedIfAnyArePending) {
  ClusterSnapshot snapshot = HealthyCluster();
  auto& runtime = snapshot.brokers[0].runtime;
  runtime["timerCongestNum"] = "5";
  runtime["timerReadBehind"] = "2";
  EXPECT_EQ(FindingsText(snapshot), "");
  runtime["timerReadBehind"] = "45";
  EXPECT_EQ(FindingsText(snapshot), "W a 10.0.0.1:10911: timer message delivery is 45 s behind\n");
  runtime["timerCongestNum"] = "0";
  EXPECT_EQ(FindingsText(snapshot), "");
}

TEST(Doctor, OverdueDelayLevel_IsReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].runtime["delayLagMs"] = "2000";
  EXPECT_EQ(FindingsText(snapshot), "");
  snapshot.brokers[0].runtime["delayLagMs"] = "45000";
  EXPECT_EQ(FindingsText(snapshot),
            "W a 10.0.0.1:10911: retries and messages with a delay level are 45 s overdue\n");
}

TEST(Doctor, MessagesSetAside_AreReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].topics["%DLQ%CID_RMQ_SYS_ORBITMQ_UNDELIVERABLE"] = {};
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "W a 10.0.0.1:10911: delayed or transactional messages could not",
                      FindingsText(snapshot));
}

TEST(Doctor, UndeliverableTimers_ReportsCauseInsteadOfLateness) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].runtime.insert(
      {{"timerCongestNum", "5"}, {"timerLagMs", "45000"}, {"timerError", "the disk is full"}});
  EXPECT_EQ(FindingsText(snapshot), "E a 10.0.0.1:10911: cannot deliver timer messages: the disk is full\n");
}

TEST(Doctor, ThrottledBurst_IsReportedAsCauseOfLateness) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].runtime.insert(
      {{"timerCongestNum", "5"}, {"timerLagMs", "2500"}, {"timersRateLimit", "100"}});
  EXPECT_EQ(FindingsText(snapshot),
            "W a 10.0.0.1:10911: throttling a burst of timer messages to 100 per second to protect "
            "producers; delivery is 2 s behind\n");
}

TEST(Doctor, LostTimers_AreReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].runtime["timersLost"] = "2";
  EXPECT_EQ(FindingsText(snapshot), "W a 10.0.0.1:10911: lost 2 timer messages since startup\n");
}

TEST(Doctor, StoreRejectsWrites_RemedyMatchesCause) {
  ClusterSnapshot snapshot = HealthyCluster();
  auto& runtime = snapshot.brokers[0].runtime;
  runtime["storeWritable"] = "false";
  const std::pair<const char*, const char*> remedies[] = {{"DISK_FULL", "free disk space"},
                                                          {"NO_FILE_DESCRIPTORS", "LimitNOFILE"},
                                                          {"NO_MEMORY", "more memory"},
                                                          {"", "restart the broker"}};
  for (const auto& [rejection, remedy] : remedies) {
    runtime["storeWriteRejectionReason"] = rejection;
    const auto findings = ExamineCluster(snapshot);
    ASSERT_EQ(findings.size(), 1u);
    EXPECT_NE(findings[0].remedy.find(remedy), std::string::npos) << rejection << ": " << findings[0].remedy;
  }
}

TEST(Doctor, FullDisk_NamesTheMostWrittenTopics) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].runtime["commitLogDiskRatio"] = "0.87";
  snapshot.brokers[0].runtime["mostWrittenTopics"] = "%DLQ%g (1.0 GiB)";
  EXPECT_PRED_FORMAT2(testing::IsSubstring, " are %DLQ%g (1.0 GiB)", ExamineCluster(snapshot).at(0).remedy);
}

TEST(Doctor, ReplicationProblems_AreReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].replication->ha_connection_info.clear();
  snapshot.brokers[1].topics["T"].perm = 4;
  EXPECT_EQ(FindingsText(snapshot),
            "E a 10.0.0.1:10911: 0 of 1 slaves are connected\n"
            "W a 10.0.0.2:10911: 1 topic differs from the master's configuration, including T\n");
  snapshot = HealthyCluster();
  proto::HAConnectionRuntimeInfo& slave = snapshot.brokers[0].replication->ha_connection_info[0];
  slave.addr = "10.0.0.2:4";
  slave.diff = 100;
  slave.in_sync = false;
  EXPECT_EQ(FindingsText(snapshot),
            "W a 10.0.0.1:10911: slave 10.0.0.2:4 has not caught up: 100 bytes behind\n");
  slave.in_sync = true;
  EXPECT_EQ(FindingsText(snapshot), "");
  slave.lag_millis = 3102;
  EXPECT_EQ(FindingsText(snapshot),
            "W a 10.0.0.1:10911: slave 10.0.0.2:4 has not caught up: 100 bytes and 3102 ms behind\n");
  snapshot.brokers.erase(snapshot.brokers.begin());
  EXPECT_EQ(FindingsText(snapshot),
            "E a: no master is registered: the replica group cannot accept messages\n");
}

TEST(Doctor, TruncatedOrDivergedSlaveLog_IsReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[1].runtime["haTailBackup_4096"] = "/data/orbitmq/cut/17-4096-8192";
  const auto backup = ExamineCluster(snapshot);
  ASSERT_EQ(backup.size(), 1u);
  EXPECT_EQ(backup[0].severity, Severity::kWarning);
  EXPECT_NE(backup[0].remedy.find("mqstore dump /data/orbitmq/cut/17-4096-8192 --from-offset 4096 --text"),
            std::string::npos)
      << backup[0].remedy;
  snapshot = HealthyCluster();
  snapshot.brokers[1].runtime["haState"] = "diverged";
  snapshot.brokers[1].runtime["commitLogMaxOffset"] = "8192";
  const auto diverged = ExamineCluster(snapshot);
  ASSERT_EQ(diverged.size(), 1u);
  EXPECT_EQ(diverged[0].severity, Severity::kError);
  for (const char* command : {"mqadmin switchMaster -b a --force",
                              "mqadmin updateBrokerConfig -b 10.0.0.2:10911 -k discardedLogEnd -v 8192"}) {
    EXPECT_NE(diverged[0].remedy.find(command), std::string::npos) << diverged[0].remedy;
  }
}

TEST(Doctor, SlaveAheadOfMaster_IsReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].runtime["commitLogMaxOffset"] = "0";
  snapshot.brokers[1].runtime["commitLogMaxOffset"] = "8192";
  snapshot.brokers[1].runtime["haState"] = "following";
  EXPECT_EQ(FindingsText(snapshot), "") << "the slave may have advanced since the master was queried";
  snapshot.brokers[1].runtime["haState"] = "comparing";
  EXPECT_EQ(FindingsText(snapshot),
            "E a 10.0.0.2:10911: the slave's log ends at 8192, but the master's ends at 0: messages that "
            "exist only on this slave cannot be consumed\n");
  snapshot.brokers[0].runtime["commitLogMaxOffset"] = "8192";
  EXPECT_EQ(FindingsText(snapshot), "W a 10.0.0.2:10911: its replication state is comparing\n");
}

TEST(Doctor, ReplicaGroupDown_IsReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.lost = {{"a", "10.0.0.1:10911"}, {"b", "10.0.0.3:10911"}};
  EXPECT_EQ(FindingsText(snapshot),
            "E b: all brokers of this replica group are down; last seen at 10.0.0.3:10911\n")
      << "a is registered at another NameServer";
}

TEST(Doctor, BrokerNameOfAnotherCluster_IsReportedOnce) {
  ClusterSnapshot snapshot = HealthyCluster();
  for (NameServerSnapshot& server : snapshot.name_servers)
    server.name_conflicts = {{{{0, "10.0.0.7:10911"}}, "a", "Other"}};
  EXPECT_EQ(FindingsText(snapshot),
            "E a 10.0.0.7:10911: this broker of cluster Other cannot register with 10.0.0.9:9876, because a "
            "broker of another cluster has its name\n");
}

TEST(Doctor, WipedWritePermission_IsReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  for (NameServerSnapshot& server : snapshot.name_servers) server.write_wiped = {"a"};
  EXPECT_EQ(
      FindingsText(snapshot),
      "W a: producers do not send to this replica group: its write permission was revoked at 10.0.0.9:9876, "
      "10.0.0.8:9876\n");
}

TEST(Doctor, DrainedGroupAndUnwritableTopic_AreReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  Configure(snapshot, "brokerPermission", "6", "6");
  EXPECT_EQ(FindingsText(snapshot), "");
  Configure(snapshot, "brokerPermission", "4", "4");
  snapshot.routes[0].rejects_producers = true;
  EXPECT_EQ(FindingsText(snapshot),
            "W a: producers do not send to this replica group: it is drained (brokerPermission=4)\n"
            "W topics: no broker accepts messages for 1 topic: T\n");
}

TEST(Doctor, DedupWindowOnSomeBrokers_IsReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.routes[0].partly_deduplicates = true;
  EXPECT_EQ(FindingsText(snapshot), "W topics: only some brokers apply the dedup.window of 1 topic: T\n");
}

// A SYNC_MASTER without a slave.
ClusterSnapshot WithoutSlave(std::map<std::string, std::string> config) {
  ClusterSnapshot snapshot = HealthyCluster();
  for (NameServerSnapshot& server : snapshot.name_servers) server.brokers.erase({"a", 1});
  snapshot.brokers.pop_back();
  snapshot.brokers[0].config = std::move(config);
  snapshot.brokers[0].config["brokerRole"] = "SYNC_MASTER";
  snapshot.brokers[0].replication->ha_connection_info.clear();
  return snapshot;
}

TEST(Doctor, SyncMasterWithoutSlave_IsAnErrorOnlyIfItWaitsForOne) {
  const std::string expected =
      "E a 10.0.0.1:10911: a send needs 2 replicas, but the master has no slave: sends fail\n";
  EXPECT_EQ(FindingsText(WithoutSlave({{"inSyncReplicas", "0"}})), expected) << "OrbitMQ's default";
  EXPECT_EQ(FindingsText(WithoutSlave({{"inSyncReplicas", "2"}})), expected);
  EXPECT_EQ(FindingsText(WithoutSlave({{"inSyncReplicas", "1"}})), "") << "Apache's default";
  EXPECT_EQ(FindingsText(WithoutSlave({})), "");
  EXPECT_EQ(FindingsText(WithoutSlave({{"inSyncReplicas", "2"}, {"enableAutoInSyncReplicas", "true"}})), "");
}

TEST(Doctor, MasterThatNeverHadASlave_IsAWarningOnlyIfItsRoleIsWritten) {
  ClusterSnapshot snapshot = WithoutSlave({{"inSyncReplicas", "0"}, {"orbitmqWrittenOptions", ""}});
  snapshot.brokers[0].replication->in_sync_replicas_wanted = 1;
  EXPECT_EQ(FindingsText(snapshot), "");
  snapshot.brokers[0].config["orbitmqWrittenOptions"] = "brokerRole";
  EXPECT_EQ(FindingsText(snapshot),
            "W a 10.0.0.1:10911: this SYNC_MASTER has no slave: new messages have one copy\n");
}

TEST(Doctor, UnsatisfiableReplicaCounts_AreReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].config["inSyncReplicas"] = "3";
  EXPECT_EQ(FindingsText(snapshot),
            "E a 10.0.0.1:10911: inSyncReplicas is 3, but only 2 brokers are registered: no send "
            "succeeds\n");
  snapshot.brokers[0].config["inSyncReplicas"] = "2";
  snapshot.brokers[0].config["minInSyncReplicas"] = "3";
  EXPECT_EQ(FindingsText(snapshot),
            "E a 10.0.0.1:10911: minInSyncReplicas is 3, but only 2 brokers are registered: the master "
            "rejects sends\n");
  snapshot.brokers[0].config["brokerRole"] = "ASYNC_MASTER";
  EXPECT_EQ(FindingsText(snapshot), "");
}

TEST(Doctor, SplitBrain_IsReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[0].replication->master = true;
  snapshot.brokers[0].replication->other_master = "10.0.0.7:10911";
  EXPECT_EQ(FindingsText(snapshot),
            "W a 10.0.0.1:10911: split brain: another master of a, 10.0.0.7:10911, stopped serving when it "
            "detected this one; messages that exist only there cannot be consumed\n");
}

TEST(Doctor, ReplicaConfigMismatch_IsReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  Configure(snapshot, "mappedFileSizeCommitLog", "1073741824", "65536");
  Configure(snapshot, "messageDelayLevel", "1s 5s", "1s 6s");
  Configure(snapshot, "flushDiskType", "SYNC_FLUSH", "ASYNC_FLUSH");
  Configure(snapshot, "fileReservedTime", "72", "48");
  EXPECT_EQ(FindingsText(snapshot),
            "W a 10.0.0.2:10911: mappedFileSizeCommitLog is 65536 here and 1073741824 on the master: their "
            "segments do not align, and replication may stop\n"
            "W a 10.0.0.2:10911: messageDelayLevel is 1s 6s here and 1s 5s on the master: delayed messages "
            "are delivered at different times while the slave is the acting master\n"
            "W a 10.0.0.2:10911: flushDiskType is ASYNC_FLUSH here and SYNC_FLUSH on the master: sends are "
            "acknowledged before the slave has flushed them\n"
            "W a 10.0.0.2:10911: fileReservedTime is 48 here and 72 on the master: after a failover, "
            "consumers may skip messages\n");
  snapshot = HealthyCluster();
  Configure(snapshot, "flushDiskType", "ASYNC_FLUSH", "SYNC_FLUSH");
  EXPECT_EQ(FindingsText(snapshot), "");
}

TEST(Doctor, RegistrationMismatch_IsReported) {
  ClusterSnapshot snapshot = HealthyCluster();
  Configure(snapshot, "brokerId", "0", "0");
  snapshot.brokers[1].config["brokerRole"] = "ASYNC_MASTER";
  EXPECT_EQ(FindingsText(snapshot),
            "E a: 2 brokers claim to be the master: 10.0.0.1:10911, 10.0.0.2:10911\n"
            "E a 10.0.0.2:10911: registered with id 1, but its brokerId is 0\n");
  snapshot = HealthyCluster();
  snapshot.brokers[1].config["brokerName"] = "b";
  EXPECT_EQ(FindingsText(snapshot), "E a 10.0.0.2:10911: the broker at this address is named b\n");
}

TEST(Doctor, ActingMaster_NeedsNameServerSupport) {
  ClusterSnapshot snapshot = HealthyCluster();
  snapshot.brokers[1].config["enableSlaveActingMaster"] = "true";
  snapshot.name_servers[0].config["supportActingMaster"] = "true";
  EXPECT_EQ(FindingsText(snapshot),
            "W 10.0.0.8:9876: supportActingMaster is false here, but enableSlaveActingMaster is true on 1 "
            "broker, including a 10.0.0.2:10911: no slave can become an acting master\n");
  snapshot.name_servers[1].config["supportActingMaster"] = "true";
  EXPECT_EQ(FindingsText(snapshot), "");
}

TEST(Doctor, BrokerClock_IsBootTimePlusUptime) {
  const std::string runtime = "[ 1 days, 2 hours, 3 minutes, 4 seconds ]";
  EXPECT_EQ(BrokerClock({{"bootTimestamp", "1000"}, {"runtime", runtime}}), 1000 + 93'784'000);
  EXPECT_EQ(BrokerClock({{"runtime", runtime}}), std::nullopt);
  EXPECT_EQ(BrokerClock({{"bootTimestamp", "1000"}, {"runtime", "[ 1 days ]"}}), std::nullopt);
}

TEST(Doctor, ClockAhead_ExcludesRoundTripTime) {
  EXPECT_EQ(MinClockSkewMs(9'000, 10'000, 10'100), -1);
  EXPECT_EQ(MinClockSkewMs(9'500, 10'000, 10'100), 0);
  EXPECT_EQ(MinClockSkewMs(10'050, 10'000, 10'100), 0);
  EXPECT_EQ(MinClockSkewMs(17'100, 10'000, 10'100), 7'000);
  // A slow response from another server must not make this clock look wrong.
  EXPECT_EQ(MinClockSkewMs(10'000, 10'000, 18'000), 0);
  EXPECT_EQ(MinClockSkewMs(1'001, 10'000, 18'000), -8'000);
}

}  // namespace
}  // namespace orbitmq::tools
