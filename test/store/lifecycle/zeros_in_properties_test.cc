// SPDX-License-Identifier: Apache-2.0
// In a record without a record CRC, zeros from a producer look like a sector that was never written.
#include <string>

#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

class ZerosInPropertiesTest : public StoreTest {
 protected:
  static constexpr char kLog[] = "/store/commitlog/00000000000000000000";

  ZerosInPropertiesTest() { options.record_crc = RecordCrc::kNone; }

  void AppendWith(char fill, const std::string& terminator = "\002") {
    TestMessage message{.body = "m"};
    message.extra_properties = "p\001" + std::string(1100, fill) + terminator;
    Append(message);
  }
  void OpenIdle() {
    Open();
    RunFor(Millis(100));
  }
};

TEST_F(ZerosInPropertiesTest, Kill_KeepsUnflushedRecords) {
  OpenIdle();
  AppendWith('\0', "");
  AppendMany(2, {});
  AppendWith('\0');
  ASSERT_EQ(store().watermarks().flushed.value, 0);
  Crash(Loss::kProcess);
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 4u);
}

TEST_F(ZerosInPropertiesTest, KillDuringAWrite_DropsTheIncompleteRecord) {
  OpenIdle();
  AppendMany(1, {});
  AppendWith('x');
  Crash(Loss::kProcess);
  StartProcess();
  Overwrite(kLog, 1024, std::string(1024, '\0'));
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 1u);
}

TEST_F(ZerosInPropertiesTest, PowerLoss_DropsAnUnflushedRecordThatLacksASector) {
  OpenIdle();
  AppendMany(1, {});
  AppendWith('x');
  Crash(Loss::kProcess);
  disk().Crash(sim::SimDisk::CrashMode::kAll);
  StartProcess();
  Overwrite(kLog, 512, std::string(512, '\0'));
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 1u);
}

TEST_F(ZerosInPropertiesTest, PowerLoss_KeepsRecordsBelowTheMark) {
  options.flush_mode = FlushMode::kSync;
  OpenIdle();
  AppendWith('\0');
  AppendMany(2, {});
  Crash(Loss::kProcess);
  disk().Crash(sim::SimDisk::CrashMode::kAll);  // The kernel has written the flush mark.
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 3u);
}

TEST_F(ZerosInPropertiesTest, CrashOfApachesBroker_KeepsRecordsBelowItsCheckpoint) {
  OpenIdle();
  AppendWith('\0');
  RunFor(Millis(100));
  AppendMany(2, {});
  ASSERT_TRUE(Close().ok());
  StartProcess();
  RemoveTree("/store/orbitmq");
  Overwrite("/store/abort", 0, "1");
  Open();
  EXPECT_EQ(Bodies("T", 0).size(), 3u);
}

}  // namespace
}  // namespace orbitmq::store
