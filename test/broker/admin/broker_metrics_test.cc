// SPDX-License-Identifier: Apache-2.0
// The /metrics endpoint: it uses Apache's metric names where they exist, reports values that match the
// workload, and is off unless enabled.
#include "common/base/strings.h"
#include "test/broker/broker_fixture.h"
#include "test/broker/namesrv_process.h"
#include "test/broker/transaction/half_message.h"
#include "test/sim/raw_client.h"

namespace orbitmq::broker {
namespace {

using proto::ResponseCode;
using std::chrono::seconds;

class BrokerMetricsTest : public BrokerFixture {
 protected:
  static BrokerOptions WithExporter() {
    BrokerOptions options = Options();
    options.metrics.exporter = net::MetricsExporter::kProm;
    return options;
  }
  ~BrokerMetricsTest() override { scraper_io_->Stop(); }
  std::string Get(const std::string& path = "/metrics", uint16_t port = 5557, const char* ip = kBrokerIp) {
    sim::RawClient client(scheduler_, scraper_, *scraper_io_, {ip, port});
    client.Send(StrCat("GET ", path, " HTTP/1.0\r\n\r\n"));
    return client.TakeReceived();
  }
  // Returns the status code and the body, as in "200 ok\n".
  std::string Probe(const std::string& path, const char* ip = kBrokerIp) {
    const std::string response = Get(path, 5557, ip);
    if (response.empty()) return "no response";
    return response.substr(response.find(' ') + 1, 4) + response.substr(response.find("\r\n\r\n") + 4);
  }
  // Returns the value of one series as text.
  static std::string Value(const std::string& page, std::string_view series) {
    const std::string line = StrCat("\n", series, " ");
    const size_t at = page.find(line);
    if (at == std::string::npos) return "none";
    const size_t begin = at + line.size();
    return page.substr(begin, page.find('\n', begin) - begin);
  }
  static std::string Series(std::string_view name, std::string_view labels = {}) {
    return StrCat(name, "{cluster=\"DefaultCluster\",node_type=\"broker\",node_id=\"b0\"",
                  labels.empty() ? "" : ",", labels, "}");
  }

  sim::SimHost scraper_host_{"scraper", "10.0.0.9", 99, {}};
  sim::SimEnv scraper_{scheduler_, network_, scraper_host_, log_};
  std::unique_ptr<Executor> scraper_io_ = scraper_.NewExecutor({"io", ExecutorKind::kIo});
};

TEST_F(BrokerMetricsTest, OldUnreadMessages_NameTheirGroupAndTopic) {
  Start(WithExporter());
  for (int i = 0; i < 2; ++i) ASSERT_EQ(Send().code, 0);
  ASSERT_EQ(Pull().code, 0);
  ASSERT_EQ(CommitOffset("T", 1).code, 0);
  const auto held = [this] {
    Run(std::chrono::seconds(11));
    return Value(Get(),
                 Series("rocketmq_unread_held_bytes", R"(topic="T",consumer_group="G",is_system="false")"));
  };
  EXPECT_EQ(held(), "none");
  broker_host_.skew += std::chrono::hours(49);
  EXPECT_GT(ParseInt<int64_t>(held()).value_or(0), 0);
}

TEST_F(BrokerMetricsTest, FullDisk_DelayedMessagesAndTimersAreOverdueUntilTheyAreDelivered) {
  Start(WithExporter());
  const auto overdue_s = [this](std::string_view name, std::string_view labels = {}) {
    return ParseInt<int64_t>(Value(Get(), Series(name, labels))).value() / 1000;
  };
  const auto delays = [&] { return overdue_s("rocketmq_delay_dequeue_latency_milliseconds"); };
  const auto timers = [&] {
    return overdue_s("rocketmq_timer_dequeue_latency_milliseconds",
                     R"(storage_type="local",storage_medium="disk")");
  };
  for (const char* properties : {"DELAY\0013\002", "TIMER_DELAY_SEC\00110\002"})
    ASSERT_EQ(Send({.properties = properties}).code, ResponseCode::kSuccess);
  EXPECT_EQ(delays() + timers(), 0);
  broker_host_.disk.OccupyPercent(99);
  Run(std::chrono::seconds(41));
  EXPECT_GE(delays(), 30);
  EXPECT_GE(timers(), 30);
  broker_host_.disk.OccupyPercent(0);
  Run(std::chrono::seconds(15));
  EXPECT_EQ(delays() + timers(), 0);
  EXPECT_EQ(PullAll("T").size(), 2u);
}

TEST_F(BrokerMetricsTest, Duplicates_AreCountedApartFromStoredMessages) {
  Start(WithExporter());
  ASSERT_EQ(CreateTopic("T", 1, 6, "+dedup.window=60").code, ResponseCode::kSuccess);
  for (int i = 0; i < 3; ++i)
    ASSERT_EQ(Send({.properties = "UNIQ_KEY\001u\002"}).code, ResponseCode::kSuccess);
  const std::string page = Get();
  EXPECT_EQ(Value(page, Series("rocketmq_messages_deduplicated_total", "topic=\"T\"")), "2");
  EXPECT_EQ(Value(page, Series("rocketmq_messages_in_total",
                               "topic=\"T\",message_type=\"normal\",is_system=\"false\"")),
            "1");
}

TEST_F(BrokerMetricsTest, Scrape_ValuesMatchTheWorkload) {
  Start(WithExporter());
  for (int i = 0; i < 5; ++i) ASSERT_EQ(Send({.body = "12345"}).code, ResponseCode::kSuccess);
  ASSERT_EQ(Heartbeat(*caller_, "c1", "G", "T").code, ResponseCode::kSuccess);
  Run(seconds(1));
  ASSERT_EQ(Decode(Pull({.max = 3})).size(), 3u);
  ASSERT_EQ(CommitOffset("T", 2).code, ResponseCode::kSuccess);
  Run(seconds(12));
  const std::string page = Get();
  EXPECT_TRUE(page.starts_with("HTTP/1.1 200 OK\r\nContent-Type: text/plain; version=0.0.4"))
      << page.substr(0, 200);
  EXPECT_EQ(Value(page, Series("rocketmq_messages_in_total",
                               "topic=\"T\",message_type=\"normal\",is_system=\"false\"")),
            "5");
  const std::string group = "topic=\"T\",consumer_group=\"G\",is_system=\"false\"";
  EXPECT_EQ(Value(page, Series("rocketmq_messages_out_total", group)), "3");
  const std::string lag = group + ",is_retry=\"false\"";
  EXPECT_EQ(Value(page, Series("rocketmq_consumer_lag_messages", lag)), "3");
  EXPECT_EQ(Value(page, Series("rocketmq_consumer_ready_messages", lag)), "2");
  EXPECT_EQ(Value(page, Series("rocketmq_consumer_inflight_messages", lag)), "1");
  EXPECT_NE(Value(page, Series("rocketmq_consumer_lag_latency_milliseconds", lag)), "0");
  EXPECT_NE(Value(page, Series("rocketmq_consumer_queueing_latency_milliseconds", lag)), "0");
  EXPECT_EQ(Value(page, Series("rocketmq_producer_connections",
                               "language=\"cpp\",version=\"v5_5_0\",protocol_type=\"remoting\"")),
            "1");
  EXPECT_EQ(
      Value(page, Series("rocketmq_consumer_connections",
                         "consumer_group=\"G\",language=\"cpp\",version=\"v5_5_0\",consume_mode=\"push\","
                         "protocol_type=\"remoting\",is_system=\"false\"")),
      "1")
      << page;
  EXPECT_EQ(Value(page, Series("rocketmq_store_writable")), "1");
  EXPECT_EQ(Value(page, Series("rocketmq_store_failed")), "0");
  EXPECT_EQ(Value(page, Series("rocketmq_broker_put_latency_microseconds_count")), "5");
  EXPECT_EQ(Value(page, Series("rocketmq_broker_permission")), "6");
  EXPECT_GT(std::stoi(Value(page, Series("rocketmq_store_stage_microseconds_count", "stage=\"write\""))), 0);
  EXPECT_EQ(Value(page, Series("rocketmq_store_stage_microseconds_count", "stage=\"dispatch\"")), "0");
  EXPECT_EQ(Value(page, Series("rocketmq_storage_dispatch_behind_bytes",
                               "storage_type=\"local\",storage_medium=\"disk\"")),
            "0");
  EXPECT_EQ(Value(page, Series("rocketmq_store_watermark_offset", "watermark=\"appended\"")),
            Value(page, Series("rocketmq_store_watermark_offset", "watermark=\"flushed\"")));
  EXPECT_EQ(Value(page, Series("rocketmq_metrics_omitted_series")), "0");
  // Every line is a comment or a sample.
  const std::string_view body = std::string_view(page).substr(page.find("\r\n\r\n") + 4);
  for (const std::string_view line : Split(body, '\n')) {
    if (line.empty() || line.starts_with("# ")) continue;
    EXPECT_TRUE(line.starts_with("rocketmq_")) << line;
    EXPECT_NE(line.rfind(' '), std::string_view::npos) << line;
  }
  EXPECT_TRUE(Get("/").starts_with("HTTP/1.1 404 "));
}

// This happens, for example, when the group's listeners hang.
TEST_F(BrokerMetricsTest, GroupThatNeverCommitted_HasLag) {
  Start(WithExporter());
  for (int i = 0; i < 5; ++i) ASSERT_EQ(Send({}).code, ResponseCode::kSuccess);
  ASSERT_EQ(Heartbeat(*caller_, "c1", "G", "T").code, ResponseCode::kSuccess);
  ASSERT_EQ(Decode(Pull({.offset = 1, .max = 3})).size(), 3u);
  const std::string page = Get();
  const std::string lag = "topic=\"T\",consumer_group=\"G\",is_system=\"false\",is_retry=\"false\"";
  EXPECT_EQ(Value(page, Series("rocketmq_consumer_lag_messages", lag)), "4");
  EXPECT_EQ(Value(page, Series("rocketmq_consumer_inflight_messages", lag)), "3");
}

TEST_F(BrokerMetricsTest, Replication_MasterReportsEachSlave_SlaveReportsItself) {
  constexpr char kSlaveIp[] = "10.0.0.2";
  BrokerOptions options = WithExporter();
  Start(options);
  EXPECT_EQ(Value(Get(), Series("rocketmq_ha_in_sync_replicas")), "1");
  sim::SimHost host("b0-slave", kSlaveIp, 2, {});
  sim::SimEnv env(scheduler_, network_, host, log_);
  options.broker_ip1 = kSlaveIp;
  options.broker_id = 1;
  options.broker_role = BrokerRole::kSlave;
  options.ha_master_address = StrCat(kBrokerIp, ":", kBrokerPort + 1);
  auto slave = Broker::Start(env, options);
  ASSERT_TRUE(slave.ok()) << slave.status().ToString();
  Run(seconds(1));
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  Run(seconds(1));
  const std::string page = Get();
  EXPECT_EQ(Value(page, Series("rocketmq_ha_in_sync_replicas")), "2");
  const std::string end = Value(page, Series("rocketmq_store_watermark_offset", "watermark=\"appended\""));
  EXPECT_EQ(Value(page, Series("rocketmq_ha_replicated_offset")), end);
  EXPECT_EQ(Value(page, Series("rocketmq_ha_required_replicas")), "2");
  const std::string replica = "replica=\"10.0.0.2\"";
  EXPECT_EQ(Value(page, Series("rocketmq_ha_replica_acked_offset", replica)), end);
  EXPECT_EQ(Value(page, Series("rocketmq_ha_replica_lag_bytes", replica)), "0");
  EXPECT_EQ(Value(page, Series("rocketmq_ha_replica_lag_milliseconds", replica)), "0");
  EXPECT_EQ(Value(page, Series("rocketmq_ha_replica_in_sync", replica)), "1");
  const std::string slave_page = Get("/metrics", 5557, kSlaveIp);
  EXPECT_EQ(
      Value(slave_page, Series("rocketmq_ha_slave_state", "state=\"following\",master=\"10.0.0.1:10912\"")),
      "1")
      << slave_page;
  EXPECT_EQ(Value(slave_page, Series("rocketmq_ha_slave_reported_offset")), end);
  EXPECT_EQ(Value(slave_page, Series("rocketmq_ha_slave_resyncs_total")), "0");
  env.MarkKilled();
  slave->reset();
  env.FinishKill(sim::SimEnv::Loss::kProcess);
}

TEST_F(BrokerMetricsTest, Readiness_WithoutNameServer_GivesUnlistedAddressesOnlyTheReason) {
  BrokerOptions options = WithExporter();
  options.namesrv_addr = "10.0.0.77:9876";
  options.access.metrics_allowed_addresses = "127.0.0.1";
  Start(options);
  Run(seconds(30));
  EXPECT_EQ(Probe("/healthz"), "200 ok\n");
  EXPECT_EQ(Probe("/readyz"), "503 not registered with a NameServer\n");
  EXPECT_TRUE(Probe("/metrics").starts_with("403 Forbidden: add "));
}

// The metrics port has no TLS.
TEST_F(BrokerMetricsTest, Metrics_OnlyClientCertificatesRequired_AreForLoopback) {
  StartProcess();
  net::TlsServerSettings tls;
  tls.mode = net::TlsMode::kEnforcing;
  tls.need_client_certificate = true;
  net::AccessOptions access;
  ASSERT_TRUE(net::ResolveAccessOptions(broker_env_->files(), tls, access).ok());
  ASSERT_TRUE(access.metrics_clients.has_value());
  EXPECT_TRUE(access.metrics_clients->Contains(Endpoint{"127.0.0.1", 1}));
  EXPECT_FALSE(access.metrics_clients->Contains(Endpoint{"10.0.0.9", 1}));
}

TEST_F(BrokerMetricsTest, Readiness_LaggingSlaveAndStoppingMaster_AreNotReady) {
  constexpr char kLaggingIp[] = "10.0.0.3";
  NamesrvProcess namesrv(scheduler_, network_, log_, "10.0.1.1");
  BrokerOptions options = WithExporter();
  options.namesrv_addr = "10.0.1.1:9876";
  options.broker_role = BrokerRole::kAsyncMaster;
  options.ha_flow_control_enable = true;
  options.max_ha_transfer_byte_in_second = 65'536;
  Start(options);
  Run(seconds(10));  // A master with a NameServer first checks that its group has no other master.
  const std::string filler(50'000, 'x');
  for (int i = 0; i < 40; ++i) ASSERT_EQ(Send({.body = filler}).code, ResponseCode::kSuccess);
  sim::SimHost host("b0-slave", kLaggingIp, 40, {});
  sim::SimEnv env(scheduler_, network_, host, log_);
  options.broker_ip1 = kLaggingIp;
  options.broker_id = 1;
  options.broker_role = BrokerRole::kSlave;
  auto slave = Broker::Start(env, options);
  ASSERT_TRUE(slave.ok()) << slave.status().ToString();
  Run(seconds(15));
  EXPECT_EQ(Probe("/readyz", kLaggingIp), "503 catching up with the master\n");
  Run(seconds(60));
  EXPECT_EQ(Probe("/readyz", kLaggingIp), "200 ok\n");

  // The master now waits for its lagging slave before it closes its ports.
  for (int i = 0; i < 40; ++i) ASSERT_EQ(Send({.body = filler}).code, ResponseCode::kSuccess);
  EXPECT_EQ(Probe("/readyz", kLaggingIp), "200 ok\n") << "a brief lag is normal";
  Run(seconds(8));
  EXPECT_EQ(Probe("/readyz", kLaggingIp), "503 catching up with the master\n");
  EXPECT_EQ(Probe("/readyz"), "200 ok\n");
  broker_->Shutdown(seconds(10), [](const Result<Done>&) {});
  EXPECT_EQ(Probe("/readyz"), "503 shutting down\n");
  Run(seconds(20));
  EXPECT_EQ(Probe("/readyz", kLaggingIp), "200 ok\n") << "without a master, the slave serves the consumers";
  env.MarkKilled();
  slave->reset();
  env.FinishKill(sim::SimEnv::Loss::kProcess);
  Crash();
}

TEST_F(BrokerMetricsTest, DeletedTopic_SeriesAreRemoved) {
  Start(WithExporter());
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  EXPECT_NE(Get().find("topic=\"T\""), std::string::npos);
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  EXPECT_EQ(Get().find("topic=\"T\""), std::string::npos);
}

TEST_F(BrokerMetricsTest, ConflictingEndsOfTransactions_AreCounted) {
  Start(WithExporter());
  for (const int32_t outcome : {kCommit, kRollback}) {
    const HalfMessage half = HalfMessageOf(StrCat(outcome), Send(HalfArguments(StrCat(outcome))));
    caller_->Call(RollbackByCheck(half));
    caller_->Call(proto::RequestCode::kEndTransaction, EndHeader(half, outcome));
    caller_->Call(proto::RequestCode::kEndTransaction, EndHeader(half, kCommit));
  }
  const std::string page = Get();
  const auto value = [&page](std::string_view name) { return Value(page, Series(name, "topic=\"T\"")); };
  EXPECT_EQ(value("rocketmq_transaction_conflicts_total"), "2") << "one commit won, and one was rejected";
  EXPECT_EQ(value("rocketmq_rollback_messages_total"), "2");
  EXPECT_EQ(value("rocketmq_commit_messages_total"), "1");
  EXPECT_EQ(value("rocketmq_half_messages"), "0");
}

TEST_F(BrokerMetricsTest, DeletedTopic_SeriesOfTimersTransactionsAndLossesAreRemoved) {
  BrokerOptions options = WithExporter();
  options.mapped_file_size_commit_log = 128 * 1024;
  options.max_message_size = 32 * 1024;
  options.retention_bytes = 256 * 1024;
  Start(options);
  ASSERT_EQ(Send({.properties = "TIMER_DELAY_SEC\0012\002"}).code, ResponseCode::kSuccess);
  const HalfMessage half = HalfMessageOf("key", Send(HalfArguments("key")));
  ASSERT_EQ(caller_->Call(proto::RequestCode::kEndTransaction, EndHeader(half, kCommit)).code,
            ResponseCode::kSuccess);
  Run(seconds(5));
  ASSERT_EQ(Pull().code, ResponseCode::kSuccess);
  ASSERT_EQ(CommitOffset("T", 0).code, ResponseCode::kSuccess);
  for (int i = 0; i < 50; ++i)
    ASSERT_EQ(Send({.topic = "Filler", .body = std::string(10'000, 'x')}).code, ResponseCode::kSuccess);
  const auto series_after_ten_minutes = [&] {
    Run(seconds(600));
    const std::string page = Get();
    std::string series;
    for (const std::string_view line : Split(page, '\n')) {
      if (line.find("topic=\"T\"") != line.npos) StrAppend(series, line, '\n');
    }
    return series;
  };
  const std::string kept = series_after_ten_minutes();
  for (const char* name : {"timer_dequeue_total", "commit_messages_total", "deleted_unread_messages_total",
                           "messages_out_total"})
    EXPECT_NE(kept.find(name), kept.npos) << name;

  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  EXPECT_EQ(series_after_ten_minutes(), "");
}

TEST_F(BrokerMetricsTest, DeadLettersOfAnotherBrokersTopic_AreCountedUntilIdleForAnHour) {
  Start(WithExporter());
  const std::string series = Series("rocketmq_send_to_dlq_messages_total",
                                    "topic=\"Elsewhere\",consumer_group=\"G\",is_system=\"false\"");
  const SendArguments exhausted{.topic = "%RETRY%G",
                                .properties = "RETRY_TOPIC\001Elsewhere\002",
                                .reconsume_times = 3,
                                .max_reconsume_times = 1};
  for (const char* count : {"1", "2"}) {
    ASSERT_EQ(Send(exhausted).code, ResponseCode::kSuccess);
    EXPECT_EQ(Value(Get(), series), count);
    Run(seconds(3000));
    EXPECT_EQ(Value(Get(), series), count);
  }
  Run(seconds(1200));
  EXPECT_EQ(Value(Get(), series), "none");
}

TEST_F(BrokerMetricsTest, SeriesOverTheLimit_KeepsTheLargestAndTheTotals) {
  BrokerOptions options = WithExporter();
  options.metrics.series_max = 4;
  options.metrics.port = 7000;
  Start(options);
  // Topic i gets i messages. T1 lags longest, and T9 and T10 lag most.
  for (int i = 1; i <= 10; ++i) {
    const std::string topic = StrCat("T", i);
    for (int n = 0; n < i; ++n) ASSERT_EQ(Send({.topic = topic}).code, ResponseCode::kSuccess);
    ASSERT_EQ(Pull({.topic = topic}).code, ResponseCode::kSuccess);
    ASSERT_EQ(CommitOffset(topic, 0).code, ResponseCode::kSuccess);
    Run(seconds(1));
  }
  const std::string page = Get("/metrics", 7000);
  const auto lag_of = [&](std::string_view topic) {
    return Value(page, Series("rocketmq_consumer_lag_messages",
                              StrCat("topic=\"", topic,
                                     "\",consumer_group=\"G\",is_system=\"false\",is_retry=\"false\"")));
  };
  for (const int i : {1, 2, 9, 10}) EXPECT_EQ(lag_of(StrCat("T", i)), StrCat(i));
  EXPECT_EQ(lag_of("T5"), "none");
  constexpr char kOverflow[] = "otel_metric_overflow=\"true\"";
  EXPECT_EQ(Value(page, Series("rocketmq_consumer_lag_messages", kOverflow)), StrCat(3 + 4 + 5 + 6 + 7 + 8));
  EXPECT_GE(std::stoi(Value(page, Series("rocketmq_consumer_lag_latency_milliseconds", kOverflow))), 8000);
  EXPECT_EQ(Value(page, Series("rocketmq_messages_in_total", kOverflow)), StrCat(1 + 2 + 3 + 4 + 5 + 6));
  EXPECT_NE(Value(page, Series("rocketmq_metrics_omitted_series")), "0");
  EXPECT_EQ(Value(page, Series("rocketmq_limit_used", "limit=\"consumer_offsets\"")), "10");
}

TEST_F(BrokerMetricsTest, ThousandsOfLaggingQueues_NoAgeIsZero) {
  Start(WithExporter());
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  constexpr int kGroups = 1200;
  for (int i = 0; i < kGroups; ++i) {
    ASSERT_EQ(Pull({.group = StrCat("G", i)}).code, ResponseCode::kSuccess);
    ASSERT_EQ(CommitOffset("T", 0, StrCat("G", i)).code, ResponseCode::kSuccess);
  }
  Run(seconds(60));
  const std::string page = Get();
  int aged = 0;
  for (const std::string_view line : Split(page, '\n')) {
    if (!line.starts_with("rocketmq_consumer_lag_latency_milliseconds{")) continue;
    aged += ParseInt<int64_t>(line.substr(line.rfind(' ') + 1)) >= 60'000 ? 1 : 0;
  }
  EXPECT_EQ(aged, kGroups);
}

TEST_F(BrokerMetricsTest, FailedSync_ShowsInMetrics) {
  BrokerOptions options = WithExporter();
  options.flush_disk_type = store::FlushMode::kSync;
  Start(options);
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  broker_host_.disk.FailSyncs(1);
  EXPECT_NE(Send().code, ResponseCode::kSuccess);
  const std::string page = Get();
  EXPECT_EQ(Value(page, Series("rocketmq_store_writable")), "0");
  EXPECT_EQ(Value(page, Series("rocketmq_store_failed")), "1");
  EXPECT_EQ(Value(page, Series("rocketmq_broker_put_failed_total")), "1");
  EXPECT_EQ(Value(page, Series("rocketmq_broker_send_failures_total")), "1");
  EXPECT_EQ(Probe("/healthz"), "200 ok\n");
  EXPECT_EQ(Probe("/readyz"), "200 ok\n") << "the broker still serves consumers";
  Crash();
}

TEST_F(BrokerMetricsTest, SendFailures_CountUnconfirmedSends_ButNotAClientsMistakes) {
  BrokerOptions options = WithExporter();
  options.in_sync_replicas = 2;
  Start(options);
  ASSERT_EQ(Send({.body = ""}).code, ResponseCode::kSystemError);
  ASSERT_EQ(Send({.topic = "not valid"}).code, ResponseCode::kInvalidParameter);
  EXPECT_EQ(Value(Get(), Series("rocketmq_broker_send_failures_total")), "0");
  ASSERT_EQ(Send().code, ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(Value(Get(), Series("rocketmq_broker_send_failures_total")), "1");
  EXPECT_EQ(Value(Get(), Series("rocketmq_ha_required_replicas")), "2");
}

TEST_F(BrokerMetricsTest, RecentLatency_ForgetsOldSends) {
  BrokerOptions options = WithExporter();
  options.flush_disk_type = store::FlushMode::kSync;
  Start(options);
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  const std::string series = Series("rocketmq_broker_recent_put_latency_milliseconds", "percentile=\"99\"");
  EXPECT_GT(std::stod(Value(Get(), series)), 0);
  Run(seconds(65));
  EXPECT_EQ(std::stod(Value(Get(), series)), 0);
}

TEST_F(BrokerMetricsTest, PortInUse_FailsStartupAndNamesTheOption) {
  BrokerOptions options = WithExporter();
  options.metrics.port = kBrokerPort;
  StartProcess();
  const Status started = TryStart(options);
  EXPECT_EQ(started.code(), StatusCode::kAlreadyExists);
  EXPECT_NE(started.text().find("metricsPromExporterPort"), std::string_view::npos) << started.ToString();
  Crash();
}

TEST_F(BrokerMetricsTest, UnsupportedExporter_IsLoggedAndBrokerStarts) {
  BrokerOptions options = Options();
  options.metrics.exporter = net::MetricsExporter::kOtlpGrpc;
  Start(options);
  EXPECT_TRUE(Logged("unsupported metricsExporterType"));
  EXPECT_EQ(Send().code, ResponseCode::kSuccess);
}

}  // namespace
}  // namespace orbitmq::broker
