// SPDX-License-Identifier: Apache-2.0
// Replication with slow or failing disks during the log comparison, and with masters that send garbage.

#include "test/broker/replication/ha_fixture.h"

namespace orbitmq::broker {
namespace {

class HaFaultsTest : public HaTest {
 protected:
  // Gives the master a log of several segments, of which the slave has only the first messages. Restarts the
  // master, so that it must read the log from disk.
  void StartWithColdLog() {
    StartBothThenStopSlave(50, OptionsFor(BrokerRole::kAsyncMaster));
    SendMany(600);
    master_.Stop();
    master_.Start(OptionsFor(BrokerRole::kAsyncMaster));
  }
  void KillAndRestartMaster() {
    master_.Kill(sim::SimEnv::Loss::kProcess);
    master_.Start(OptionsFor(BrokerRole::kAsyncMaster));
  }
  size_t CountLogged(std::string_view text) const {
    return static_cast<size_t>(
        std::count_if(log_.lines().begin(), log_.lines().end(),
                      [text](const std::string& line) { return line.find(text) != std::string::npos; }));
  }
};

// Under SYNC_FLUSH, a reported offset promises durability. Matching the master's log is not enough.
TEST_F(HaFaultsTest, Slave_UnsyncedDataMatchesMaster_IsNotAcknowledged) {
  master_.Start(OptionsFor(BrokerRole::kAsyncMaster));
  slave_.Start(OptionsFor(BrokerRole::kSlave));
  SendMany(100);
  AwaitCaughtUp();
  const int64_t on_disk = StatusOf(kBrokerIp).master_commit_log_max_offset;
  slave_.host.disk.SlowSyncs(seconds(40));
  SendMany(100);
  Run(seconds(1));
  KillAndRestartMaster();
  Run(seconds(10));
  const auto status = StatusOf(kBrokerIp);
  ASSERT_EQ(status.ha_connection_info.size(), 1u);
  EXPECT_GT(status.master_commit_log_max_offset, on_disk + 64 * 1024);
  // The sync that was in progress may have covered one more message.
  EXPECT_LE(status.ha_connection_info[0].slave_ack_offset, on_disk + 2000);
  slave_.host.disk.SlowSyncs(Duration(0));
  AwaitCaughtUp();
}

// A heartbeat during the slow read would wrongly indicate that the master has no data at the requested
// offset.
TEST_F(HaFaultsTest, Master_ReadSlowerThanHeartbeatInterval_SlaveDoesNotResync) {
  StartWithColdLog();
  master_.host.disk.SlowReads(seconds(8));
  slave_.Start(OptionsFor(BrokerRole::kSlave));
  Run(seconds(60));
  master_.host.disk.SlowReads(Duration(0));
  AwaitCaughtUp();
  EXPECT_FALSE(Logged("discarding this slave's log"));
  EXPECT_FALSE(Logged("this slave has records that its master lacks"));
  EXPECT_EQ(QueueMaxOffset(kSlaveIp), 650);
  EXPECT_EQ(StatusOf(kSlaveIp).ha_client_runtime_info.resync_count, 0);
}

TEST_F(HaFaultsTest, Master_CannotReadItsLog_LogsAndResumesAfterwards) {
  StartWithColdLog();
  master_.host.disk.FailReads(true);
  slave_.Start(OptionsFor(BrokerRole::kSlave));
  Run(seconds(30));
  const size_t errors = CountLogged("EIO");
  EXPECT_GE(errors, 2u);
  EXPECT_LE(errors, 100u);
  master_.host.disk.FailReads(false);
  AwaitCaughtUp();
  EXPECT_EQ(QueueMaxOffset(kSlaveIp), 650);
}

// A local read error must not be treated as a difference from the master's log.
TEST_F(HaFaultsTest, Slave_CannotReadItsOwnLog_DropsNothing) {
  StartWithColdLog();
  slave_.Start(OptionsFor(BrokerRole::kSlave));
  AwaitCaughtUp();
  slave_.Stop();
  slave_.Start(OptionsFor(BrokerRole::kSlave));
  AwaitCaughtUp();
  slave_.host.disk.FailReads(true);
  KillAndRestartMaster();
  Run(seconds(30));
  EXPECT_TRUE(Logged("read the local log at "));
  EXPECT_FALSE(Logged("discarding this slave's log"));
  EXPECT_FALSE(Logged("truncating it to the last common record"));
  slave_.host.disk.FailReads(false);
  AwaitCaughtUp();
  EXPECT_EQ(StatusOf(kSlaveIp).ha_client_runtime_info.resync_count, 0);
}

// The next master may have a new disk, with a log that ends before the offset at which this slave restarted.
TEST_F(HaFaultsTest, Slave_EmptyBeyondTheMastersEnd_RestartsFromTheBeginning) {
  StartBothThenStopSlave(50, OptionsFor(BrokerRole::kAsyncMaster));
  {
    sim::SimEnv env(scheduler_, network_, master_.host, log_);
    master_.Stop();
    const LogOffset far{int64_t{8} * OptionsFor(BrokerRole::kAsyncMaster).mapped_file_size_commit_log};
    auto garbage_master = std::make_unique<LastFileMaster>(env, Endpoint{kBrokerIp, kHaPort}, far, "x");
    slave_.Start(OptionsFor(BrokerRole::kSlave));
    const MonoTime until = scheduler_.now() + seconds(60);
    while (scheduler_.now() < until && StatusOf(kSlaveIp).ha_client_runtime_info.max_offset < far.value) {
      Run(milliseconds(100));
    }
    ASSERT_TRUE(Logged("discarding this slave's log"));
  }
  master_.Start(OptionsFor(BrokerRole::kAsyncMaster));
  SendMany(100);
  AwaitCaughtUp();
  EXPECT_EQ(QueueMaxOffset(kSlaveIp), 150);
  StopBothAndExpectEqualLogs();
}

TEST_F(HaFaultsTest, Slave_MasterSendsGarbage_ReconnectsWithBackoff) {
  StartBothThenStopSlave(60, OptionsFor(BrokerRole::kAsyncMaster));
  sim::SimEnv env(scheduler_, network_, master_.host, log_);
  const auto garbage_master = ReplaceMasterWithLastSegment(env, std::string(1000, 'x'));
  ASSERT_NE(garbage_master, nullptr);
  slave_.Start(OptionsFor(BrokerRole::kSlave));
  Run(seconds(30));
  const size_t attempts = CountLogged("closing the connection to the master");
  EXPECT_GE(attempts, 2u);
  EXPECT_LE(attempts, 25u);
}

}  // namespace
}  // namespace orbitmq::broker
