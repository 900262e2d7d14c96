// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "client/c/log_file.h"
#include "common/env/real_file_system.h"
#include "test/common/temp_directory.h"

namespace orbitmq::client::c {
namespace {

// Logs the lines "0" to "4", each of which fills a file. Returns the lines in the files, by file name.
std::vector<std::string> LinesKept(int file_count) {
  const TempDirectory directory;
  const auto log =
      OpenLogFile({.directory = directory.path(), .file_count = file_count, .file_bytes_max = 1}).value();
  for (const char* line : {"0", "1", "2", "3", "4"}) log(ClientLogLevel::kWarn, line);
  const auto files = NewRealFileSystem();
  std::vector<std::string> lines;
  for (const DirEntry& entry : files->List(directory.path()).value()) {
    const std::string text = ReadWholeFile(*files, directory.path() + "/" + entry.name, 100).value();
    lines.push_back(text.substr(text.find(' ') + 1));
  }
  return lines;
}

TEST(LogFileTest, Write_FilesAreFull_KeepsTheNewest) {
  EXPECT_EQ(LinesKept(3), (std::vector<std::string>{"WARN 4\n", "WARN 3\n", "WARN 2\n"}));
  EXPECT_EQ(LinesKept(1), std::vector<std::string>{"WARN 4\n"});
}

TEST(LogFileTest, Open_AfterAnotherLogHasClosed_ContinuesItsFile) {
  const TempDirectory directory;
  const auto running = OpenLogFile({.directory = directory.path()}).value();
  for (const char* line : {"one", "two"})
    OpenLogFile({.directory = directory.path()}).value()(ClientLogLevel::kWarn, line);
  const auto files = NewRealFileSystem();
  const auto entries = files->List(directory.path()).value();
  ASSERT_EQ(entries.size(), 2u);
  const std::string text = ReadWholeFile(*files, directory.path() + "/" + entries[1].name, 100).value();
  EXPECT_LT(text.find("one"), text.find("two")) << text;
  EXPECT_TRUE(text.ends_with("two\n")) << text;
}

}  // namespace
}  // namespace orbitmq::client::c
