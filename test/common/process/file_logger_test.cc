// SPDX-License-Identifier: Apache-2.0
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <string>
#include <thread>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "common/process/file_logger.h"
#include "common/process/limits.h"
#include "test/common/temp_directory.h"

namespace orbitmq::process {
namespace {

// A log file whose writes block after 64 KiB until the test reads from it.
class Fifo final {
 public:
  explicit Fifo(const std::string& path) {
    EXPECT_EQ(mkfifo(path.c_str(), 0600), 0);
    descriptor_ = open(path.c_str(), O_RDWR | O_CLOEXEC);
    EXPECT_GE(descriptor_, 0);
  }
  ~Fifo() { close(descriptor_); }
  // Reads up to and including the line that contains `last`.
  std::string ReadUntil(const std::string& last) const {
    std::string text;
    char buffer[4096];
    for (size_t line = 0;;) {  // `line` is the start of the first line not yet searched.
      const size_t at = text.find(last, line);
      line = text.rfind('\n') + 1;
      if (at != std::string::npos && text.find('\n', at) != std::string::npos) return text;
      const ssize_t got = read(descriptor_, buffer, sizeof buffer);
      if (got <= 0) return text;
      text.append(buffer, static_cast<size_t>(got));
    }
  }

 private:
  int descriptor_ = -1;
};

size_t Count(const std::string& text, const std::string& what) {
  size_t count = 0;
  for (size_t at = text.find(what); at != std::string::npos; at = text.find(what, at + 1)) ++count;
  return count;
}

TEST(FileLogger, StuckFile_DropsOldestLinesAndReportsCount) {
  const TempDirectory directory;
  const Fifo file(directory / "stuck.log");
  auto opened = FileLogger::Open({directory / "stuck.log", LogLevel::kInfo});
  ASSERT_TRUE(opened.ok()) << opened.status().ToString();
  const std::string filler(100, '.');
  constexpr size_t kLines = 2 * limits::kLogLinesInFlightMax;
  // Logging does not block, although nothing reads the file.
  for (size_t i = 0; i < kLines; ++i) (*opened)->Info("line", {{"number", i}, {"text", filler}});
  const std::string marker = "too slow count=";
  std::string text;
  std::thread reader([&] { text = file.ReadUntil(marker); });
  opened->reset();
  reader.join();
  EXPECT_NE(text.find(StrCat("number=", kLines - 1)), std::string::npos) << "the newest line must be kept";
  const size_t lost = kLines - Count(text, "line number=");
  EXPECT_GT(lost, kLines / 4);
  const size_t reported = std::stoul(text.substr(text.find(marker) + marker.size()));
  // The report and the final flush may have displaced up to three more lines.
  EXPECT_LE(reported, lost);
  EXPECT_GE(reported + 3, lost);
}

std::string ReadFile(const std::string& path) {
  std::string text(size_t{1} << 16, '\0');
  const int descriptor = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  const ssize_t got = descriptor < 0 ? 0 : read(descriptor, text.data(), text.size());
  close(descriptor);
  text.resize(got > 0 ? static_cast<size_t>(got) : 0);
  return text;
}

TEST(FileLogger, FullFile_RotatesAndDeletesOldest) {
  const TempDirectory directory;
  const std::string path = directory / "full.log";
  auto opened = FileLogger::Open({.path = path, .bytes_max = 1000, .files_kept = 2});
  ASSERT_TRUE(opened.ok()) << opened.status().ToString();
  for (int i = 0; i < 35; ++i) (*opened)->Info("line", {{"number", i}, {"text", std::string(60, '.')}});
  opened->reset();
  // Each line has about 110 bytes, so ten fill a file.
  EXPECT_NE(ReadFile(path).find("number=34"), std::string::npos);
  EXPECT_NE(ReadFile(path + ".1").find("number=29"), std::string::npos);
  EXPECT_NE(ReadFile(path + ".2").find("number=19"), std::string::npos);
  EXPECT_EQ(ReadFile(path + ".1").size() / 1000, 1U);
  EXPECT_EQ(access((path + ".3").c_str(), F_OK), -1);
}

TEST(FileLogger, Reopen_WritesToNewFileAtSamePath) {
  const TempDirectory directory;
  const std::string path = directory / "moved.log";
  auto opened = FileLogger::Open({.path = path});
  ASSERT_TRUE(opened.ok()) << opened.status().ToString();
  (*opened)->Info("before");
  (*opened)->Flush();
  EXPECT_NE(ReadFile(path).find("before"), std::string::npos);
  ASSERT_EQ(rename(path.c_str(), (path + ".away").c_str()), 0);
  ASSERT_TRUE((*opened)->Reopen().ok());
  (*opened)->Info("after");
  opened->reset();
  EXPECT_NE(ReadFile(path).find("after"), std::string::npos);
  EXPECT_EQ(ReadFile(path + ".away").find("after"), std::string::npos);
}

TEST(FileLogger, DirectoryRemoved_ReportsErrorAndRecovers) {
  const TempDirectory directory;
  const std::string log_directory = directory / "logs";
  ASSERT_EQ(mkdir(log_directory.c_str(), 0700), 0);
  auto opened = FileLogger::Open({.path = log_directory + "/a.log"});
  ASSERT_TRUE(opened.ok()) << opened.status().ToString();
  ASSERT_EQ(rename(log_directory.c_str(), (directory / "elsewhere").c_str()), 0);
  // spdlog would re-create the directory, so put a file in its place.
  close(open(log_directory.c_str(), O_CREAT | O_WRONLY | O_CLOEXEC, 0600));
  const Status reopened = (*opened)->Reopen();
  EXPECT_EQ(reopened.code(), StatusCode::kIoError);
  EXPECT_NE(reopened.text().find(log_directory), std::string_view::npos);
  (*opened)->Info("lost");
  (*opened)->Flush();
  ASSERT_EQ(unlink(log_directory.c_str()), 0);
  // The writer retries "lost" for about 50 ms and may create the directory first.
  ASSERT_TRUE(mkdir(log_directory.c_str(), 0700) == 0 || errno == EEXIST);
  ASSERT_TRUE((*opened)->Reopen().ok());
  (*opened)->Info("found");
  opened->reset();
  EXPECT_NE(ReadFile(log_directory + "/a.log").find("found"), std::string::npos);
}

TEST(FileLogger, PathThatCannotBeOpened_IsNamed) {
  const TempDirectory directory;
  const auto opened = FileLogger::Open({directory.path(), LogLevel::kInfo});
  ASSERT_FALSE(opened.ok());
  EXPECT_NE(opened.status().text().find(directory.path()), std::string_view::npos);
}

}  // namespace
}  // namespace orbitmq::process
