// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "client/runtime/blocking_wait.h"
#include "common/base/clock.h"
#include "common/base/mutex.h"
#include "common/env/log.h"
#include "orbitmq/client_options.h"

namespace orbitmq::client {

// Suppresses repeated warnings, because an unavailable server causes the same warning for every topic, queue
// and retry. The first warning for a cause is logged immediately. After that, one per minute is logged, with
// the number of suppressed warnings.
//
// Threads: any.
class WarningFilter final {
 public:
  // Returns nullopt if this warning should be suppressed. Otherwise returns the number of warnings with this
  // cause that were suppressed since the last one was logged.
  std::optional<uint64_t> Admit(std::string cause, MonoTime now);

 private:
  struct CauseState {
    MonoTime at{};
    uint64_t suppressed = 0;
  };
  Mutex mutex_;
  std::map<std::string, CauseState> causes_ ORBITMQ_GUARDED_BY(mutex_);
};

// The log of one producer or consumer. Each has its own callback, even if it shares a client id with others.
// Without a callback, lines go to the Env's log, which discards them in a real process.
//
// Threads: thread-safe.
class ClientLog final : public Logger {
 public:
  ClientLog(const ClientOptions& options, const Clock& clock, Logger& fallback);

  bool has_callback() const { return static_cast<bool>(callback_); }
  bool Enabled(LogLevel level) const override;
  void Write(LogLevel level, std::string_view message, std::initializer_list<LogField> fields) override;
  // The callback is never called after Close returns. Must not be called from the callback.
  void Close();
  // Limits something other than a warning to the rate of a warning: true once per minute for each cause.
  bool AdmitRepeated(std::string cause) {
    return warnings_.Admit(std::move(cause), clock_.Monotonic()).has_value();
  }

 private:
  void Emit(LogLevel level, std::string_view message, std::initializer_list<LogField> fields);
  void EndCall();

  const ClientLogCallback callback_;
  const LogLevel min_level_;
  const Clock& clock_;
  Logger& fallback_;
  WarningFilter warnings_;
  Mutex mutex_;
  Condition idle_;
  int running_calls_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  bool closed_ ORBITMQ_GUARDED_BY(mutex_) = false;
};

// The log of all clients in a process that have no log callback (decision 0158). It limits the rate of lines,
// and writes them on a thread that exists only while some are pending, because stderr may block forever.
//
// Threads: thread-safe. Only Flush blocks.
class StderrLog final : public std::enable_shared_from_this<StderrLog> {
 public:
  void Write(ClientLogLevel level, std::string_view line, MonoTime now);
  // Waits for the pending lines to be written. Returns false if that takes longer than `timeout`.
  bool Flush(Duration timeout);

 private:
  // Returns nullopt if no line is pending, in which case the writing thread must exit.
  std::optional<std::string> NextLine();

  Mutex mutex_;
  Condition idle_;
  MonoTime window_end_ ORBITMQ_GUARDED_BY(mutex_){};
  std::set<std::string, std::less<>> window_lines_ ORBITMQ_GUARDED_BY(mutex_);
  uint64_t dropped_count_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  std::deque<std::string> pending_ ORBITMQ_GUARDED_BY(mutex_);
  bool writing_ ORBITMQ_GUARDED_BY(mutex_) = false;
};

}  // namespace orbitmq::client
