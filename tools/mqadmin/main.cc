// SPDX-License-Identifier: Apache-2.0
// Entry point of mqadmin, the CLI that administers NameServers, brokers, topics, groups and messages.
#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <climits>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <string>
#include <tuple>
#include <vector>

#include "client/runtime/client_credentials.h"
#include "common/base/clock.h"
#include "common/env/log.h"
#include "remoting/transport/real_env.h"
#include "tools/mqadmin/driver.h"

namespace orbitmq::tools {
namespace {

std::string FromEnvironment(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? std::string() : std::string(value);
}

// Signal handlers use these, so they must be lock-free.
std::atomic<const Clock*> signal_clock{nullptr};
std::atomic<int64_t> stop_requested_ns{0};  // Time of the first signal; 0 if none has arrived.

bool StopRequested() { return stop_requested_ns != 0; }

constexpr int kStopSignals[] = {SIGINT, SIGTERM};
bool handlers_installed = false;                                         // Main thread only.
std::array<struct sigaction, std::size(kStopSignals)> previous_actions;  // Previous signal actions.

// The first signal only requests a stop. A second signal terminates the process, even during a blocking call.
// A signal within one second of the first is ignored, because GNU timeout signals both the process and its
// process group.
void OnStopSignal(int signal) {
  const int64_t now_ns = signal_clock.load()->Monotonic().time_since_epoch().count();
  int64_t first_ns = 0;
  if (stop_requested_ns.compare_exchange_strong(first_ns, now_ns)) return;
  if (now_ns - first_ns < 1'000'000'000) return;
  std::signal(signal, SIG_DFL);
  (void)std::raise(signal);  // Delivered when this handler returns.
}

bool Interrupted() {
  if (!handlers_installed) {
    handlers_installed = true;
    struct sigaction action = {};
    action.sa_handler = OnStopSignal;
    action.sa_flags = SA_RESTART;
    for (size_t i = 0; i < previous_actions.size(); ++i)
      sigaction(kStopSignals[i], &action, &previous_actions[i]);
  }
  return StopRequested();
}

bool ReleaseInterrupts() {
  if (handlers_installed) {
    for (size_t i = 0; i < previous_actions.size(); ++i)
      sigaction(kStopSignals[i], &previous_actions[i], nullptr);
    handlers_installed = false;
  }
  return StopRequested();
}

bool InputReady(Millis wait) {
  pollfd input = {.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
  // If poll fails, the following read reports the error.
  return poll(&input, 1, static_cast<int>(wait.count())) != 0 && !StopRequested();
}

// Polls first, because the reader may take the rest and then exit.
PipeState OutputPipeState() {
  pollfd output = {.fd = STDOUT_FILENO, .events = 0, .revents = 0};
  const bool closed = poll(&output, 1, 0) > 0;
  int unread = 0;
  if (ioctl(STDOUT_FILENO, FIONREAD, &unread) != 0 || unread == 0) return PipeState::kRead;
  return closed ? PipeState::kAbandoned : PipeState::kUnread;
}

// Polls last, because a socket discards the unread output when its peer closes, and only reports an error.
PipeState OutputSocketState() {
  int unread = 0;
  if (ioctl(STDOUT_FILENO, TIOCOUTQ, &unread) != 0) unread = 0;
  pollfd output = {.fd = STDOUT_FILENO, .events = 0, .revents = 0};
  if (poll(&output, 1, 0) > 0 && (output.revents & POLLERR) != 0) return PipeState::kAbandoned;
  return unread == 0 ? PipeState::kRead : PipeState::kUnread;
}

size_t TerminalColumns() {
  winsize size = {};
  for (const int terminal : {STDOUT_FILENO, STDERR_FILENO}) {
    if (ioctl(terminal, TIOCGWINSZ, &size) == 0) return size.ws_col;
  }
  return 0;
}

// Reopens closed standard streams on /dev/null. Otherwise the next file or socket would reuse the descriptor,
// and mqadmin would read its input from it or print to it. Each stream is opened in the opposite direction,
// so that I/O still fails as it would on a closed stream.
void OccupyClosedStreams() {
  struct Stream {
    int descriptor;
    std::FILE* file;
    const char* mode;
  };
  for (const Stream& stream : {Stream{STDIN_FILENO, stdin, "w"}, Stream{STDOUT_FILENO, stdout, "r"},
                               Stream{STDERR_FILENO, stderr, "r"}}) {
    if (fcntl(stream.descriptor, F_GETFD) == -1)
      std::ignore = std::freopen("/dev/null", stream.mode, stream.file);
  }
}

ProcessEnvironment ReadProcessEnvironment() {
  ProcessEnvironment process;
  process.namesrv_addr = FromEnvironment("NAMESRV_ADDR");
  constexpr std::pair<std::string_view, const char*> kTls[] = {
      {"tls", "MQADMIN_TLS"},
      {"tls-ca", "MQADMIN_TLS_CA"},
      {"tls-cert", "MQADMIN_TLS_CERT"},
      {"tls-key", "MQADMIN_TLS_KEY"},
      {"tls-insecure", "MQADMIN_TLS_INSECURE"},
      {"allow-plaintext", "MQADMIN_ALLOW_PLAINTEXT"}};
  for (const auto& [setting, variable] : kTls) {
    if (std::string value = FromEnvironment(variable); !value.empty()) process.tls.emplace(setting, value);
  }
  process.tls_key_password = FromEnvironment("MQADMIN_TLS_KEY_PASSWORD");
  process.credentials = client::CredentialsFromEnvironment();
  std::string config = FromEnvironment("XDG_CONFIG_HOME");
  const std::string home = FromEnvironment("HOME");
  if (config.empty() && !home.empty()) config = home + "/.config";
  if (!config.empty()) process.contexts_path = config + "/orbitmq/contexts";
  if (char path[PATH_MAX]; getcwd(path, sizeof(path)) != nullptr) process.working_directory = path;
  process.output_is_terminal = isatty(STDOUT_FILENO) == 1;
  process.input_is_terminal = isatty(STDIN_FILENO) == 1;
  process.errors_are_terminal = isatty(STDERR_FILENO) == 1;
  process.interrupted = Interrupted;
  process.release_interrupts = ReleaseInterrupts;
  process.input_ready = InputReady;
  if (struct stat output = {}; fstat(STDOUT_FILENO, &output) == 0) {
    if (S_ISFIFO(output.st_mode)) process.output_state = OutputPipeState;
    // Node.js and ksh connect processes with sockets.
    if (S_ISSOCK(output.st_mode)) process.output_state = OutputSocketState;
  }
  process.terminal_columns = TerminalColumns;
  process.colours_allowed = FromEnvironment("NO_COLOR").empty() && FromEnvironment("TERM") != "dumb";
  return process;
}

}  // namespace
}  // namespace orbitmq::tools

int main(int argc, char** argv) {
  orbitmq::tools::OccupyClosedStreams();
  std::ios::sync_with_stdio(false);
  const std::vector<std::string> words(argv + 1, argv + argc);
  const std::unique_ptr<orbitmq::Env> env = orbitmq::net::NewRealEnv(orbitmq::NullLogger());
  orbitmq::tools::signal_clock = &env->clock();
  orbitmq::tools::Driver driver({.env = *env,
                                 .process = orbitmq::tools::ReadProcessEnvironment(),
                                 .out = std::cout,
                                 .errors = std::cerr,
                                 .input = std::cin});
  return driver.Run(words);
}
