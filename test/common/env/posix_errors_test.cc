// SPDX-License-Identifier: Apache-2.0
// Runs a fixed workload on common/env/posix_file_system and injects a fault into each of its system calls in
// turn: EINTR, an error, or a short transfer. The operation must either succeed or return an error that names
// what failed.
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "common/env/real_file_system.h"
#include "test/common/syscall_faults.h"
#include "test/common/temp_directory.h"

namespace orbitmq {
namespace {

// The errors, the data read back and the system calls of one run of the workload.
struct Observed {
  std::vector<Status> failures;
  std::string content;
  std::string replaced;
  bool existed = false;
  std::vector<std::string> calls;
  uint64_t injected_count = 0;
};

class Workload final {
 public:
  explicit Workload(Observed& observed) : observed_(observed), files_(NewRealFileSystem()) {}

  void Run() {
    RecordStatus(files_->CreateDirectories(dir_ / "a/b"));
    UseFile();
    RecordStatus(files_->SyncAll(dir_ / "a"));
    observed_.existed = files_->Exists(dir_ / "a");
    RecordResult(files_->Space(dir_ / "a"));
    RecordResult(files_->List(dir_ / "a"));
    RecordResult(files_->Lock(dir_ / "a/lock"));
    for (const std::string_view content : {"one", "two"}) {
      RecordStatus(WriteFileAtomically(*files_, dir_ / "a/table", content));
    }
    auto replaced = ReadFileOrBackup(*files_, dir_ / "a/table", 100);
    if (RecordResult(replaced)) observed_.replaced = *replaced;
    RecordStatus(files_->CreateDirectories(dir_ / "gone"));
    RecordStatus(files_->Remove(dir_ / "gone"));
  }

 private:
  void UseFile() {
    auto opened = files_->Open(dir_ / "a/b/f", OpenMode::kCreate);
    if (!RecordResult(opened)) return;
    File& file = **opened;
    RecordStatus(file.Allocate(16384));
    std::vector<std::string> parts;
    for (int i = 0; i < 100; ++i) {
      parts.push_back(StrCat(i, std::string(static_cast<size_t>(i % 5 * 30), 'x')));
    }
    const std::vector<std::string_view> pieces(parts.begin(), parts.end());
    RecordStatus(file.WriteAt(100, pieces));
    RecordStatus(file.Sync());
    RecordStatus(file.Truncate(8192));
    RecordResult(file.SeekData(0));
    RecordResult(file.Size());
    RecordResult(file.Map(4096));
    observed_.content.resize(8192);
    const auto got = file.ReadAt(0, observed_.content);
    observed_.content.resize(RecordResult(got) ? *got : 0);
    RecordStatus(files_->SyncDirectory(dir_ / "a/b"));
    RecordStatus(files_->Rename(dir_ / "a/b/f", dir_ / "a/b/g"));
    RecordStatus(files_->Remove(dir_ / "a/b/g"));
  }
  void RecordStatus(const Status& status) {
    if (!status.ok()) observed_.failures.push_back(status);
  }
  template <class T>
  bool RecordResult(const Result<T>& result) {
    RecordStatus(result.status());
    return result.ok();
  }

  Observed& observed_;
  TempDirectory dir_;
  std::unique_ptr<FileSystem> files_;
};

Observed RunWorkload(SyscallFault fault) {
  Observed observed;
  Workload workload(observed);
  const SyscallFaults faults(fault);
  workload.Run();
  observed.calls = faults.calls();
  observed.injected_count = faults.injected_count();
  return observed;
}

class PosixErrors : public testing::Test {
 protected:
  PosixErrors() : baseline_(RunWorkload({})) {
    EXPECT_TRUE(baseline_.failures.empty()) << baseline_.failures.front().ToString();
    EXPECT_EQ(baseline_.content.size(), 8192u);
    EXPECT_EQ(baseline_.replaced, "two");
  }
  void ExpectSameAsBaseline(const Observed& observed, const std::string& what) const {
    for (const Status& failure : observed.failures) ADD_FAILURE() << what << ": " << failure.ToString();
    EXPECT_EQ(observed.content, baseline_.content) << what;
    EXPECT_EQ(observed.replaced, baseline_.replaced) << what;
    EXPECT_TRUE(observed.existed) << what;
  }
  // Describes call number `at` for failure messages.
  std::string Name(size_t at) const { return StrCat("call ", at, " (", baseline_.calls[at - 1], ")"); }

  const Observed baseline_;
};

// Checks that the fault was injected once, and that every returned error describes that fault.
void ExpectFaultReported(const Observed& observed, const std::string& name, StatusCode code,
                         std::string_view text) {
  EXPECT_EQ(observed.injected_count, 1u) << name;
  for (const Status& failure : observed.failures) {
    // Steps after a failed one may not find their files.
    if (failure.code() == StatusCode::kNotFound && &failure != &observed.failures.front()) continue;
    EXPECT_EQ(failure.code(), code) << name << ": " << failure.ToString();
    EXPECT_NE(failure.text().find(text), std::string_view::npos) << name << ": " << failure.ToString();
    EXPECT_NE(failure.text().find('/'), std::string_view::npos)
        << "the error has no path: " << failure.ToString();
  }
}

TEST_F(PosixErrors, Interrupted_IsRetriedOrReported) {
  int repeated = 0;
  for (size_t at = 1; at <= baseline_.calls.size(); ++at) {
    const std::string name = Name(at);
    if (SyscallFaults::MayBeInterrupted(baseline_.calls[at - 1])) {
      const Observed observed = RunWorkload({.at = at, .error = EINTR, .times = 3});
      EXPECT_EQ(observed.injected_count, 3u) << name;
      ExpectSameAsBaseline(observed, name);
      ++repeated;
    } else {
      ExpectFaultReported(RunWorkload({.at = at, .error = EINTR}), name, StatusCode::kIoError,
                          "Interrupted system call");
    }
  }
  EXPECT_GT(repeated, 20);
}

TEST_F(PosixErrors, ShortTransfer_IsContinued) {
  int shortened = 0;
  for (size_t at = 1; at <= baseline_.calls.size(); ++at) {
    const std::string& call = baseline_.calls[at - 1];
    if (call != "pread" && call != "pwritev") continue;
    const Observed observed = RunWorkload({.at = at});
    ExpectSameAsBaseline(observed, Name(at));
    EXPECT_GT(observed.calls.size(), baseline_.calls.size()) << Name(at);
    ++shortened;
  }
  EXPECT_GT(shortened, 4);
  ExpectSameAsBaseline(RunWorkload({.every = true}), "all transfers short");
}

TEST_F(PosixErrors, FailedCall_ReportsOperationPathAndCause) {
  for (size_t at = 1; at <= baseline_.calls.size(); ++at) {
    const std::string& call = baseline_.calls[at - 1];
    const Observed io = RunWorkload({.at = at, .error = EIO});
    ExpectFaultReported(io, Name(at), StatusCode::kIoError, "Input/output error");
    ExpectFaultReported(RunWorkload({.at = at, .error = ENOSPC}), Name(at), StatusCode::kResourceExhausted,
                        "No space left on device");
    const bool sync = call == "fdatasync" || call == "fsync" || call == "syncfs";
    if (!sync) continue;
    ASSERT_FALSE(io.failures.empty()) << Name(at);
    EXPECT_TRUE(io.failures[0].fatal()) << "a failed sync must be fatal: " << Name(at);
    // A failed sync must not be retried, because the kernel would falsely report success.
    EXPECT_EQ(std::count(io.calls.begin(), io.calls.end(), call) <=
                  std::count(baseline_.calls.begin(), baseline_.calls.end(), call),
              true)
        << Name(at);
  }
}

TEST_F(PosixErrors, Workload_CoversEveryWrappedCall) {
  for (const char* call : {"open",  "fstat",  "stat",      "fstatat",   "pread",   "pwritev", "fdatasync",
                           "fsync", "syncfs", "ftruncate", "fallocate", "lseek",   "mmap",    "unlink",
                           "rmdir", "rename", "mkdir",     "readdir",   "statvfs", "fcntl"}) {
    EXPECT_NE(std::find(baseline_.calls.begin(), baseline_.calls.end(), call), baseline_.calls.end()) << call;
  }
}

// A store that mistook an I/O error for a missing file would mistake a crash for a clean shutdown.
TEST_F(PosixErrors, Exists_OnIoError_DoesNotReportAbsence) {
  TempDirectory dir;
  const auto files = NewRealFileSystem();
  for (const int error : {EIO, EACCES, EINTR}) {
    const SyscallFaults faults({.at = 1, .error = error});
    EXPECT_TRUE(files->Exists(dir / "absent")) << error;
    EXPECT_FALSE(files->Exists(dir / "absent")) << error;
  }
  EXPECT_FALSE(files->Exists(dir / "absent/below"));
}

// At the limit the kernel does a short write and then fails with SIGXFSZ, which servers must ignore.
TEST(PosixLimit, FileSizeLimit_WritesPrefixAndRejectsRest) {
  TempDirectory dir;
  const std::string path = dir / "f";
  const pid_t child = ::fork();
  if (child == 0) {
    ::signal(SIGXFSZ, SIG_IGN);
    const struct rlimit limit = {10000, 10000};
    if (::setrlimit(RLIMIT_FSIZE, &limit) != 0) ::_exit(2);
    const auto files = NewRealFileSystem();
    const auto file = files->Open(path, OpenMode::kCreate);
    const std::string half(6000, 'h');
    const std::array<std::string_view, 2> pieces = {half, half};
    const Status wrote = (*file)->WriteAt(0, pieces);
    const bool reported = wrote.code() == StatusCode::kResourceExhausted &&
                          wrote.text().find("File too large") != std::string_view::npos;
    const bool grew = (*file)->Truncate(20000).ok();
    ::_exit(!reported ? 3 : grew ? 4 : *(*file)->Size() != 10000 ? 5 : 0);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  ASSERT_TRUE(WIFEXITED(status));
  EXPECT_EQ(WEXITSTATUS(status), 0);
}

}  // namespace
}  // namespace orbitmq
