// SPDX-License-Identifier: Apache-2.0
// Runs a store on the real file system while every system call is interrupted or transfers only half of its
// bytes. common/env/posix_file_system must hide this from the layers above.
#include <cerrno>

#include "common/env/real_file_system.h"
#include "store/index/index_file.h"
#include "store/log/segment_file.h"
#include "test/common/syscall_faults.h"
#include "test/common/temp_directory.h"
#include "test/store/posix_harness.h"
#include "test/store/random_workload.h"

namespace orbitmq::store {
namespace {

class StoreSyscallsTest : public testing::TestWithParam<FlushMode> {
 protected:
  // Runs a workload with restarts and kills. Returns the number of system calls.
  static uint64_t CountSyscalls(SyscallFault fault) {
    PosixHarness harness(31);
    RandomWorkload::SetOptions(harness.options, GetParam());
    StoreHistory history;
    RandomWorkload workload(harness, history, 31, {.power_loss = false});
    const SyscallFaults faults(fault);
    EXPECT_TRUE(harness.TryOpen().ok());
    for (int i = 0; i < 60 && workload.violations().empty(); ++i) workload.Step();
    if (workload.violations().empty()) workload.Check();
    for (const std::string& violation : workload.violations()) ADD_FAILURE() << violation;
    EXPECT_GT(workload.crashes(), 0);
    EXPECT_GT(history.acked_records(), 60u);
    EXPECT_TRUE(fault.error == 0 && !fault.every ? faults.injected_count() == 0
                                                 : faults.injected_count() > 100u)
        << faults.injected_count();
    return faults.calls().size();
  }
};

TEST_P(StoreSyscallsTest, EveryCallInterruptedTwice_StoreIsUnaffected) {
  const uint64_t baseline = CountSyscalls({});
  EXPECT_GT(CountSyscalls({.error = EINTR, .times = 2, .every = true}), 2 * baseline);
}

TEST_P(StoreSyscallsTest, EveryTransferShort_StoreIsUnaffected) {
  const uint64_t baseline = CountSyscalls({});
  EXPECT_GT(CountSyscalls({.every = true}), baseline);
}

// On a copy-on-write file system, even overwriting a block needs space.
TEST(IndexSlotsTest, DiskFullAtAnyWrite_SyncFailsAndItsRetryStoresEverySlot) {
  constexpr IndexShape kShape{.slots = 500'000, .entries = 1000};
  constexpr int32_t kHashes[] = {7, 200'000, 499'999};
  for (uint64_t write = 1; write <= std::size(kHashes); ++write) {  // The first one includes the header.
    const TempDirectory directory;
    const auto files = NewRealFileSystem();
    const auto index = IndexFile::Create(*files, directory / "index", kShape, {}).value();
    for (const int32_t hash : kHashes) ASSERT_TRUE(index->Put(hash, {100}, FromEpochMillis(1)));
    ASSERT_TRUE(index->WriteOut(IndexFile::WriteMode::kAll).ok());
    {
      const SyscallFaults faults({.at = write, .error = ENOSPC});
      const Status full = index->Sync();
      EXPECT_EQ(full.code(), StatusCode::kResourceExhausted) << write;
      EXPECT_FALSE(full.fatal());
    }
    ASSERT_TRUE(index->Sync().ok());
    const auto reopened = IndexFile::Open(*files, directory / "index", kShape).value();
    size_t found = 0;
    IndexFile::Visitor visit = [&found](LogOffset) { return ++found > 0; };
    for (const int32_t hash : kHashes) EXPECT_TRUE(reopened->Find({hash, 0, INT64_MAX / 2}, visit).ok());
    EXPECT_EQ(found, std::size(kHashes)) << write;
  }
}

TEST(SegmentEraseTest, BytesThatReadersHold_SurviveNewRecords) {
  const TempDirectory directory;
  const auto files = NewRealFileSystem();
  const auto segment = SegmentFile::Create(*files, directory.path(), {0}, 1 << 20).value();
  const auto fill = [&segment](int64_t at, char value) {
    const std::string bytes(100'000, value);
    const std::string_view pieces[] = {bytes};
    return segment->Write({at}, pieces).ok();
  };
  ASSERT_TRUE(fill(0, 'a'));
  const Bytes unmapped = segment->Pin({0}, 100'000).value();
  segment->Unmap();
  const Bytes mapped = segment->Pin({0}, 100'000).value();
  ASSERT_TRUE(segment->Erase({5000}, {100'000}).ok());
  EXPECT_EQ(segment->Pin({0}, 100'000)->view(), std::string(5000, 'a') + std::string(95'000, '\0'));
  ASSERT_TRUE(fill(5000, 'b'));
  EXPECT_EQ(segment->Pin({4999}, 2)->view(), "ab");
  for (const Bytes& held : {unmapped, mapped}) EXPECT_EQ(held.view(), std::string(100'000, 'a'));
}

INSTANTIATE_TEST_SUITE_P(Flush, StoreSyscallsTest, testing::Values(FlushMode::kSync, FlushMode::kAsync));

}  // namespace
}  // namespace orbitmq::store
