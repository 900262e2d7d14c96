// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sys/types.h>

#include <atomic>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "client/runtime/blocking_wait.h"
#include "orbitmq/result.h"
#include "orbitmq/testing.h"
#include "orbitmq/time.h"

namespace orbitmq::client {

// Runs one restartable mqbroker in a private directory. Also runs a watchdog: a shell that outlives this
// process, even after a crash, and then kills the server and deletes the directory. The watchdog detects the
// exit of this process when its socket closes.
//
// Threads: thread-safe. `control_mutex_` is held while a process starts or stops; `mutex_` is a leaf lock.
class ServerProcess final {
 public:
  using Log = std::function<void(std::string_view line)>;

  ServerProcess(std::string program, const TestBrokerOptions& options);
  ~ServerProcess();
  ServerProcess(const ServerProcess&) = delete;
  ServerProcess& operator=(const ServerProcess&) = delete;

  // Creates the directory and starts the watchdog. Call exactly once, before any other method.
  Status CreateDirectory();
  const std::string& directory() const { return directory_; }

  // Starts the server on the same addresses as before. A running server is first stopped gracefully.
  Status Start();
  Status Stop();
  Status Kill();
  Status Signal(int signal);
  // Sends one of the commands of broker/test_controls.h, and waits until it has taken effect.
  Status Command(const std::string& command);
  // If the server is not running, this takes effect when it starts.
  Status AdvanceClock(Millis span);
  Millis clock_lead() const { return clock_lead_.load(); }

  // Whether this process created the object. False in a forked child.
  bool owned_by_this_process() const;
  // The NameServer address. Constant after the first successful Start.
  const std::string& namesrv_addr() const { return namesrv_addr_; }
  // Empty without a console. Constant after the first successful Start.
  const std::string& console_url() const { return console_url_; }
  std::string output() const;

 private:
  Status StartWatchdog();
  Status Launch(const std::vector<std::string>& arguments) ORBITMQ_REQUIRES(control_mutex_);
  Status AwaitReady() ORBITMQ_REQUIRES(control_mutex_);
  bool WaitForExit(Millis timeout);
  // Waits for the server to exit and for its remaining output, and returns its exit status. Call only when
  // the server is about to exit.
  int Reap() ORBITMQ_REQUIRES(control_mutex_);
  Status StopLocked() ORBITMQ_REQUIRES(control_mutex_);
  Status CheckTakesCommands() const ORBITMQ_REQUIRES(control_mutex_);
  void SendCommand(const std::string& command) ORBITMQ_REQUIRES(control_mutex_);
  Status AwaitAnswers(Millis timeout) ORBITMQ_REQUIRES(control_mutex_);
  void ReadOutput(int output);
  void OnOutputLine(std::string_view line);

  const std::string program_;
  const Log log_;
  const Millis start_timeout_;
  const bool console_;
  const pid_t owner_;
  std::string directory_;
  std::string namesrv_addr_;
  std::string broker_addr_;
  std::string console_url_;
  pid_t watchdog_ = 0;
  int watchdog_socket_ = -1;

  Mutex control_mutex_;
  pid_t server_ ORBITMQ_GUARDED_BY(control_mutex_) = 0;  // 0 if the server is not running.
  int output_ ORBITMQ_GUARDED_BY(control_mutex_) = -1;
  std::thread reader_ ORBITMQ_GUARDED_BY(control_mutex_);
  int commands_ ORBITMQ_GUARDED_BY(control_mutex_) = -1;  // The other end is the server's standard input.
  int unanswered_count_ ORBITMQ_GUARDED_BY(control_mutex_) = 0;
  bool takes_commands_ ORBITMQ_GUARDED_BY(control_mutex_) = false;
  bool frozen_ ORBITMQ_GUARDED_BY(control_mutex_) = false;
  std::atomic<Millis> clock_lead_{Millis(0)};  // Written under `control_mutex_`.

  mutable Mutex mutex_;
  Condition changed_;
  std::deque<std::string> lines_ ORBITMQ_GUARDED_BY(mutex_);
  // Addresses of the running server, once it is ready.
  std::string seen_namesrv_ ORBITMQ_GUARDED_BY(mutex_);
  std::string seen_broker_ ORBITMQ_GUARDED_BY(mutex_);
  std::string seen_console_ ORBITMQ_GUARDED_BY(mutex_);
  bool output_closed_ ORBITMQ_GUARDED_BY(mutex_) =
      true;  // The server has closed its end of the output socket.
};

}  // namespace orbitmq::client
