// SPDX-License-Identifier: Apache-2.0
#include "client/runtime/client_log.h"

#include <utility>

#include "client/runtime/user_code.h"
#include "common/base/strings.h"
#include "remoting/transport/real_env.h"

namespace orbitmq::client {
namespace {

constexpr Duration kWarningRepeatInterval = std::chrono::minutes(1);
constexpr size_t kCausesMax = 100;
// Further lines within a window, or while this many are pending, are dropped and counted.
constexpr size_t kStderrLinesMax = 20;
constexpr Duration kStderrWindow = std::chrono::seconds(30);

// Returns the key by which warnings are deduplicated. Warnings with the same message and reason differ only
// in the affected topic, queue or message.
std::string CauseOf(std::string_view message, std::initializer_list<LogField> fields) {
  for (const LogField& field : fields) {
    if (field.key == "reason") return StrCat(message, " ", field.value);
  }
  return FormatLogLine(message, fields);
}

LogLevel ToLogLevel(ClientLogLevel level) {
  switch (level) {
    case ClientLogLevel::kDebug:
      return LogLevel::kDebug;
    case ClientLogLevel::kInfo:
      return LogLevel::kInfo;
    case ClientLogLevel::kWarn:
      return LogLevel::kWarn;
    case ClientLogLevel::kError:
      return LogLevel::kError;
  }
  return LogLevel::kError;
}

ClientLogLevel FromLogLevel(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return ClientLogLevel::kDebug;
    case LogLevel::kInfo:
      return ClientLogLevel::kInfo;
    case LogLevel::kWarn:
      return ClientLogLevel::kWarn;
    default:
      return ClientLogLevel::kError;
  }
}

}  // namespace

std::optional<uint64_t> WarningFilter::Admit(std::string cause, MonoTime now) {
  MutexLock lock(mutex_);
  const auto known = causes_.find(cause);
  if (known != causes_.end() && now - known->second.at < kWarningRepeatInterval) {
    ++known->second.suppressed;
    return std::nullopt;
  }
  if (known != causes_.end()) return std::exchange(known->second, CauseState{now}).suppressed;
  if (causes_.size() >= kCausesMax) {
    std::erase_if(causes_,
                  [now](const auto& entry) { return now - entry.second.at >= kWarningRepeatInterval; });
  }
  if (causes_.size() < kCausesMax) causes_.emplace(std::move(cause), CauseState{now});
  return 0;
}

ClientLog::ClientLog(const ClientOptions& options, const Clock& clock, Logger& fallback)
    : callback_(options.log), min_level_(ToLogLevel(options.log_level)), clock_(clock), fallback_(fallback) {}

bool ClientLog::Enabled(LogLevel level) const {
  return has_callback() ? level >= min_level_ : fallback_.Enabled(level);
}

void ClientLog::Write(LogLevel level, std::string_view message, std::initializer_list<LogField> fields) {
  if (level != LogLevel::kWarn) return Emit(level, message, fields);
  const auto suppressed = warnings_.Admit(CauseOf(message, fields), clock_.Monotonic());
  if (!suppressed) return;
  if (*suppressed == 0) return Emit(level, message, fields);
  Emit(level, StrCat(message, " (", *suppressed, " similar warnings suppressed)"), fields);
}

void ClientLog::Emit(LogLevel level, std::string_view message, std::initializer_list<LogField> fields) {
  if (!has_callback()) return fallback_.Write(level, message, fields);
  const std::string line = FormatLogLine(message, fields);
  {
    const MutexLock lock(mutex_);
    if (closed_) return;
    ++running_calls_;
  }
  // Swallow any exception: there is nowhere else to log it.
  const auto call = [&] { (void)RunUserCode([&] { callback_(FromLogLevel(level), line); }); };
  OnThreadExit(call, [this] { EndCall(); });
  EndCall();
}

void ClientLog::EndCall() {
  const MutexLock lock(mutex_);
  --running_calls_;
  if (running_calls_ == 0) idle_.NotifyAll();
}

void ClientLog::Close() {
  const MutexLock lock(mutex_);
  closed_ = true;
  idle_.Wait(mutex_, [this]() ORBITMQ_REQUIRES(mutex_) { return running_calls_ == 0; });
}

void StderrLog::Write(ClientLogLevel level, std::string_view line, MonoTime now) {
  const MutexLock lock(mutex_);
  if (now >= window_end_) {
    window_end_ = now + kStderrWindow;
    window_lines_.clear();
  }
  // Clients that share a connection log the same lines.
  if (window_lines_.contains(line)) return;
  if (window_lines_.size() >= kStderrLinesMax || pending_.size() >= kStderrLinesMax) {
    ++dropped_count_;
  } else {
    window_lines_.emplace(line);
    std::string& text = pending_.emplace_back();
    if (const uint64_t dropped = std::exchange(dropped_count_, 0); dropped > 0)
      StrAppend(text, "orbitmq: warning: dropped log lines count=", dropped, "\n");
    StrAppend(text, "orbitmq: ", level == ClientLogLevel::kError ? "error: " : "warning: ", line, "\n");
  }
  if (writing_ || pending_.empty()) return;
  const auto write_pending = [self = shared_from_this()] {
    while (const std::optional<std::string> next = self->NextLine()) net::WriteToStderr(*next);
  };
  // If no thread can be created, the next line tries again.
  writing_ = net::RunDetached("orbitmq-log", write_pending).ok();
}

std::optional<std::string> StderrLog::NextLine() {
  const MutexLock lock(mutex_);
  if (pending_.empty()) {
    writing_ = false;
    idle_.NotifyAll();
    return std::nullopt;
  }
  std::string line = std::move(pending_.front());
  pending_.pop_front();
  return line;
}

bool StderrLog::Flush(Duration timeout) {
  const MutexLock lock(mutex_);
  return idle_.WaitFor(mutex_, timeout, [this]() ORBITMQ_REQUIRES(mutex_) { return !writing_; });
}

}  // namespace orbitmq::client
