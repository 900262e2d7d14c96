// SPDX-License-Identifier: Apache-2.0
#include "client/c/log_file.h"

#include <array>
#include <cstdio>
#include <ctime>
#include <memory>
#include <set>
#include <string_view>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/strings.h"
#include "common/base/system/c_library.h"
#include "common/env/env.h"
#include "remoting/transport/real_env.h"

namespace orbitmq::client::c {
namespace {

// The lowest number that no open log has, so that a client which starts repeatedly continues one file.
// Threads: thread-safe.
class LogNumber final {
 public:
  LogNumber() {
    const MutexLock lock(taken().mutex);
    while (!taken().numbers.insert(value_).second) ++value_;
  }
  LogNumber(const LogNumber&) = delete;
  ~LogNumber() {
    const MutexLock lock(taken().mutex);
    taken().numbers.erase(value_);
  }

  int value() const { return value_; }

 private:
  struct Taken {
    Mutex mutex;
    std::set<int> numbers ORBITMQ_GUARDED_BY(mutex);
  };
  static Taken& taken() {
    static Taken& instance = *new Taken;  // Clients may outlive the static objects.
    return instance;
  }

  int value_ = 1;
};

std::string LogTimestamp(int64_t epoch_ms) {
  const std::time_t seconds = epoch_ms / 1000;
  std::tm parts{};
  ToUtcParts(seconds, parts);
  char text[48];
  const size_t size = std::strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &parts);
  std::snprintf(text + size, sizeof(text) - size, ".%03dZ", static_cast<int>(epoch_ms % 1000));
  return text;
}

// Threads: thread-safe. Write requires a successful Open.
class RotatingLog final {
 public:
  explicit RotatingLog(LogFileOptions options)
      : options_(std::move(options)),
        path_(StrCat(options_.directory, "/client-", env_->identity().pid, "-", number_.value(), ".log")) {}

  Status Open() {
    const MutexLock lock(mutex_);
    return OpenFile();
  }

  // Drops the line after an I/O error, because there is nowhere to report it.
  void Write(ClientLogLevel level, std::string_view line) {
    constexpr std::array<std::string_view, 4> kLevels = {" DEBUG ", " INFO ", " WARN ", " ERROR "};
    const std::string timestamp = LogTimestamp(env_->clock().WallMillis());
    const std::array<std::string_view, 4> pieces = {timestamp, kLevels.at(static_cast<size_t>(level)), line,
                                                    "\n"};
    const MutexLock lock(mutex_);
    Result<uint64_t> size = file_->Size();
    if (size.ok() && *size >= options_.file_bytes_max) size = Rotate();
    if (size.ok()) (void)file_->WriteAt(*size, pieces);
  }

 private:
  std::string PathOf(int age) const { return age == 0 ? path_ : StrCat(path_, ".", age); }

  Status OpenFile() ORBITMQ_REQUIRES(mutex_) {
    if (Status created = env_->files().CreateDirectories(options_.directory); !created.ok()) return created;
    auto file = env_->files().Open(path_, OpenMode::kCreate);
    if (!file.ok()) return file.status();
    file_ = *std::move(file);
    return {};
  }

  // Returns the size of the new file. Errors for older files are ignored, because they may not exist.
  Result<uint64_t> Rotate() ORBITMQ_REQUIRES(mutex_) {
    (void)env_->files().Remove(PathOf(options_.file_count - 1));
    for (int age = options_.file_count - 1; age > 0; --age)
      (void)env_->files().Rename(PathOf(age - 1), PathOf(age));
    if (Status opened = OpenFile(); !opened.ok()) return opened;
    return file_->Size();
  }

  const std::unique_ptr<Env> env_ = net::NewRealEnv(NullLogger());
  const LogFileOptions options_;
  const LogNumber number_;
  const std::string path_;
  Mutex mutex_;
  std::unique_ptr<File> file_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace

Result<ClientLogCallback> OpenLogFile(const LogFileOptions& options) {
  const auto log = std::make_shared<RotatingLog>(options);
  if (Status opened = log->Open(); !opened.ok()) return opened.Annotate("cannot create the log file");
  return ClientLogCallback([log](ClientLogLevel level, std::string_view line) { log->Write(level, line); });
}

}  // namespace orbitmq::client::c
