// SPDX-License-Identifier: Apache-2.0
#include <csignal>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "common/env/real_file_system.h"
#include "common/process/flags.h"
#include "common/process/mapping_faults.h"
#include "test/common/temp_directory.h"

namespace orbitmq::process {
namespace {

TEST(MappingFaultsDeathTest, UnreadablePage_NamesTheFileAndExits) {
  const TempDirectory directory;
  const auto files = NewRealFileSystem();
  const auto file = files->Open(directory / "a segment", OpenMode::kCreate).value();
  ASSERT_TRUE(file->Truncate(1).ok());
  const auto mapping = file->Map(1).value();
  ASSERT_TRUE(file->Truncate(0).ok());
  EXPECT_EXIT(
      {
        ReportMappingFaults("program");
        EXPECT_EQ(*mapping->data(), 0);
      },
      testing::ExitedWithCode(kExitFailed), "program: cannot read /.*/a segment: the disk");
}

TEST(MappingFaultsDeathTest, OtherBusError_StillKillsTheProcess) {
  EXPECT_EXIT(
      {
        ReportMappingFaults("program");
        (void)std::raise(SIGBUS);
      },
      testing::KilledBySignal(SIGBUS), "");
}

}  // namespace
}  // namespace orbitmq::process
