// SPDX-License-Identifier: Apache-2.0
#include "common/process/file_logger.h"

#include <unistd.h>

#include <atomic>
#include <chrono>
#include <exception>
#include <future>
#include <mutex>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <spdlog/async.h>
#include <spdlog/async_logger.h>
#include <spdlog/details/file_helper.h>
#include <spdlog/details/os.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>

#include "common/base/strings.h"
#include "common/env/platform.h"
#include "common/process/limits.h"

namespace orbitmq::process {
namespace {

constexpr char kPattern[] = "%Y-%m-%d %H:%M:%S.%e %L %v";

spdlog::level::level_enum ToSpdlog(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return spdlog::level::debug;
    case LogLevel::kInfo:
      return spdlog::level::info;
    case LogLevel::kWarn:
      return spdlog::level::warn;
    case LogLevel::kError:
      return spdlog::level::err;
    case LogLevel::kOff:
      return spdlog::level::off;
  }
  return spdlog::level::off;
}

// spdlog's sinks can rotate or reopen a file but not both, and they put the index before the extension.
class RotatedFileSink final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit RotatedFileSink(FileLoggerOptions options) : options_(std::move(options)) { Open(); }
  void Reopen() {
    std::lock_guard lock(mutex_);
    Open();
  }

 protected:
  void sink_it_(const spdlog::details::log_msg& message) override {
    // Throws if the file cannot be opened. spdlog then prints a rate-limited message to standard error.
    if (!open_) Open();
    spdlog::memory_buf_t text;
    formatter_->format(message, text);
    file_.write(text);
    bytes_ += text.size();
    if (bytes_ >= options_.bytes_max) Rotate();
  }
  void flush_() override {
    if (open_) file_.flush();
  }

 private:
  void Open() {
    open_ = false;
    file_.close();
    file_.open(options_.path, false);
    open_ = true;
    bytes_ = file_.size();
  }
  // If the rename fails, the file stays in use and keeps growing, and the next line retries the rotation.
  void Rotate() {
    file_.flush();
    for (int number = options_.files_kept; number > 0; --number) {
      const std::string from = number > 1 ? StrCat(options_.path, ".", number - 1) : options_.path;
      if (spdlog::details::os::path_exists(from)) {
        spdlog::details::os::rename(from, StrCat(options_.path, ".", number));
      }
    }
    Open();
  }

  const FileLoggerOptions options_;
  spdlog::details::file_helper file_;
  size_t bytes_ = 0;
  bool open_ = false;
};

// spdlog's sink holds the stdio lock while it writes. If the pipe is full, exit() would wait for it.
class StderrSink final : public spdlog::sinks::base_sink<std::mutex> {
 protected:
  void sink_it_(const spdlog::details::log_msg& message) override {
    spdlog::memory_buf_t text;
    formatter_->format(message, text);
    (void)WriteFully(STDERR_FILENO, {text.data(), text.size()});
  }
  void flush_() override {}
};

class FlushSignal final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  std::future<void> reached() { return reached_.get_future(); }

 protected:
  void sink_it_(const spdlog::details::log_msg&) override {}
  void flush_() override { reached_.set_value(); }

 private:
  std::promise<void> reached_;
};

class SpdlogLogger final : public FileLogger {
 public:
  explicit SpdlogLogger(FileLoggerOptions options) : options_(std::move(options)) {}
  ~SpdlogLogger() override {
    if (logger_ != nullptr) {  // Null if the file could not be opened.
      ReportDropped(pool_->overrun_counter());
      // A thread that is blocked in a write cannot be joined, so it is left to the end of the process.
      if (!Drain()) (void)std::make_unique<Abandoned>(pool_, logger_, flushes_).release();
    }
    // Drains the queue and joins the thread. The pool must be destroyed before the logger; otherwise a queued
    // line could hold the last reference to the logger and destroy it on the pool's own thread.
    pool_.reset();
  }

  Status Start() {
    try {
      pool_ = std::make_shared<spdlog::details::thread_pool>(limits::kLogLinesInFlightMax, 1);
      spdlog::sink_ptr sink;
      if (options_.path.empty()) {
        sink = std::make_shared<StderrSink>();
      } else {
        file_ = std::make_shared<RotatedFileSink>(options_);
        sink = file_;
      }
      sink->set_pattern(kPattern);
      logger_ = std::make_shared<spdlog::async_logger>("orbitmq", std::move(sink), pool_,
                                                       spdlog::async_overflow_policy::overrun_oldest);
      logger_->set_level(ToSpdlog(options_.min_level));
      logger_->flush_on(spdlog::level::info);
    } catch (const spdlog::spdlog_ex& e) {
      return {StatusCode::kIoError, "cannot open log file " + options_.path + ": " + e.what()};
    } catch (const std::exception& e) {
      return {StatusCode::kResourceExhausted, std::string("cannot start the logging thread (") + e.what() +
                                                  "): raise the process limit (ulimit -u, systemd TasksMax, "
                                                  "docker --pids-limit) and the memory limit (ulimit -v)"};
    }
    return {};
  }

  bool Enabled(LogLevel level) const override {
    return level >= options_.min_level && level != LogLevel::kOff;
  }
  void Write(LogLevel level, std::string_view message, std::initializer_list<LogField> fields) override {
    const std::string line = FormatLogLine(message, fields);
    logger_->log(ToSpdlog(level), "{}", line);
    MaybeReportDropped();
  }
  Status Reopen() override {
    if (file_ == nullptr) return {};
    try {
      file_->Reopen();
    } catch (const spdlog::spdlog_ex& e) {
      return {StatusCode::kIoError, "cannot reopen log file " + options_.path + ": " + e.what()};
    }
    return {};
  }
  void Flush() override { (void)AwaitFlush(); }

 private:
  using LoggerPtr = std::shared_ptr<spdlog::async_logger>;
  using Abandoned =
      std::tuple<std::shared_ptr<spdlog::details::thread_pool>, LoggerPtr, std::vector<LoggerPtr>>;

  // Returns false if nothing is written for a second.
  bool Drain() {
    for (size_t queued = pool_->queue_size(); !AwaitFlush(); queued = pool_->queue_size()) {
      if (pool_->queue_size() >= queued) return false;
    }
    return true;
  }
  // spdlog only enqueues a flush. A second flush, queued after it, signals when the first has completed.
  bool AwaitFlush() {
    logger_->flush();
    const auto signal = std::make_shared<FlushSignal>();
    const std::future<void> reached = signal->reached();
    flushes_.push_back(std::make_shared<spdlog::async_logger>("flush", signal, pool_,
                                                              spdlog::async_overflow_policy::overrun_oldest));
    flushes_.back()->flush();
    return reached.wait_for(std::chrono::seconds(1)) == std::future_status::ready;
  }
  // While the queue is full, reporting dropped lines would drop yet another one.
  void MaybeReportDropped() {
    const size_t dropped = pool_->overrun_counter();
    if (dropped == reported_dropped_.load(std::memory_order_relaxed)) return;
    if (pool_->queue_size() <= limits::kLogLinesInFlightMax / 2) ReportDropped(dropped);
  }
  // Logs the number of lines dropped since the last report.
  void ReportDropped(size_t dropped) {
    const size_t reported = reported_dropped_.exchange(dropped);
    if (dropped <= reported) return;
    logger_->log(spdlog::level::warn, "log lines were dropped: the log file is too slow count={}",
                 dropped - reported);
  }

  const FileLoggerOptions options_;
  std::shared_ptr<spdlog::details::thread_pool> pool_;
  std::shared_ptr<RotatedFileSink> file_;
  std::shared_ptr<spdlog::async_logger> logger_;
  std::vector<std::shared_ptr<spdlog::async_logger>> flushes_;  // Must outlive the pool, like logger_.
  std::atomic<size_t> reported_dropped_{0};
};

}  // namespace

Result<std::unique_ptr<FileLogger>> FileLogger::Open(FileLoggerOptions options) {
  auto logger = std::make_unique<SpdlogLogger>(std::move(options));
  if (Status s = logger->Start(); !s.ok()) return s;
  return std::unique_ptr<FileLogger>(std::move(logger));
}

Result<LogLevel> ParseLogLevel(std::string_view text) {
  const std::pair<std::string_view, LogLevel> levels[] = {{"debug", LogLevel::kDebug},
                                                          {"info", LogLevel::kInfo},
                                                          {"warn", LogLevel::kWarn},
                                                          {"error", LogLevel::kError},
                                                          {"off", LogLevel::kOff}};
  for (const auto& [name, level] : levels) {
    if (EqualsIgnoreCase(name, text)) return level;
  }
  return Status(StatusCode::kInvalidArgument,
                "log level '" + std::string(text) + "' is not one of debug, info, warn, error, off");
}

}  // namespace orbitmq::process
