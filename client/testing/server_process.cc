// SPDX-License-Identifier: Apache-2.0
#include "client/testing/server_process.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <exception>
#include <filesystem>
#include <system_error>
#include <utility>

#include <spawn.h>

#include "common/env/open_descriptors.h"

namespace orbitmq::client {
namespace {

constexpr size_t kLinesKept = 200;
constexpr Millis kStopTimeout{12'000};  // The server's own shutdown timeout is 11 s.
constexpr std::chrono::days kClockLeadMax{3650};

// The watchdog reads the pid of each server that starts; an empty line means that no server is running. It
// gets EOF when the test process exits. If deleting the directory fails, it retries after 1 s, because a
// killed server may still be writing a file.
constexpr char kWatchdogScript[] = R"(
trap '' HUP INT TERM
while read -r line; do server=$line; done
[ -z "$server" ] || kill -KILL "$server"
rm -rf -- "$1" || { sleep 1; rm -rf -- "$1"; })";

// The launcher reports its pid to the watchdog before it execs the server, so the watchdog knows of every
// server. The variable makes the server read commands (common/process/control_socket.h).
constexpr char kLauncherScript[] = R"(echo $$ >&3; export ORBITMQ_TEST_CONTROLS=1; exec "$@" 3>&-)";

Status IoError(std::string_view what, int error) {
  return Status(StatusCode::kIoError, std::string(what) + ": " + std::strerror(error));
}

// Children receive duplicates of their descriptors as 0, 1, 2, ... The originals must have higher numbers, so
// that no duplicate overwrites one of them.
constexpr int kFirstDescriptor = 10;
int MoveToHighDescriptor(int descriptor) {
  const int moved = fcntl(descriptor, F_DUPFD_CLOEXEC, kFirstDescriptor);
  close(descriptor);
  return moved;
}

struct SocketPair {
  int parent_end;
  int child_end;
};

// Sockets are used instead of pipes because they avoid SIGPIPE, and because shutdown() unblocks a reader even
// if another process holds the other end open.
Result<SocketPair> NewSocketPair() {
  std::array<int, 2> ends;
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    return IoError("cannot create a socket", errno);
  }
  return SocketPair{.parent_end = MoveToHighDescriptor(ends[0]), .child_end = MoveToHighDescriptor(ends[1])};
}

// Runs `arguments` in a new session, so that Ctrl-C in the test's terminal does not reach the child. The
// child has default signal handling and inherits only `descriptors`, renumbered as 0, 1, 2, ...
Result<pid_t> Spawn(const std::vector<std::string>& arguments, std::initializer_list<int> descriptors) {
  std::vector<char*> argv;
  for (const std::string& argument : arguments) argv.push_back(const_cast<char*>(argument.c_str()));
  argv.push_back(nullptr);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  int next = 0;
  for (const int descriptor : descriptors) posix_spawn_file_actions_adddup2(&actions, descriptor, next++);
  for (const int other : OpenDescriptorsFrom(next)) posix_spawn_file_actions_addclose(&actions, other);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(&attributes, &signals);
  sigfillset(&signals);
  posix_spawnattr_setsigdefault(&attributes, &signals);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSID | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
  pid_t pid = 0;
  const int error = posix_spawn(&pid, argv[0], &actions, &attributes, argv.data(), environ);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return IoError("cannot start " + arguments[0], error);
  return pid;
}

// Returns the exit status, or -1 if other code in this process has already reaped the child, for example by
// waiting for all children.
int WaitFor(pid_t pid) {
  int status = 0;
  pid_t waited;
  do waited = waitpid(pid, &status, 0);
  while (waited < 0 && errno == EINTR);
  return waited == pid ? status : -1;
}

// Returns the text between `before` and `after`. Returns the rest of the line if `after` is not found, and an
// empty string if `before` is not found.
std::string Between(std::string_view line, std::string_view before, std::string_view after) {
  const size_t at = line.find(before);
  if (at == std::string_view::npos) return {};
  line.remove_prefix(at + before.size());
  return std::string(line.substr(0, line.find(after)));
}

// Returns TMPDIR if it is set. Otherwise prefers /dev/shm, to avoid disk latency, and falls back to /tmp if
// that has too little free space (containers often have 64 MiB).
std::filesystem::path TempRoot() {
  constexpr char kInMemory[] = "/dev/shm";
  constexpr uintmax_t kFreeBytesMin = uintmax_t{1} << 30;
  std::error_code error;
  if (const char* chosen = std::getenv("TMPDIR"); chosen != nullptr && *chosen != '\0') {
    return std::filesystem::absolute(chosen, error);
  }
  const std::filesystem::space_info space = std::filesystem::space(kInMemory, error);
  return !error && space.available >= kFreeBytesMin && access(kInMemory, W_OK) == 0 ? kInMemory : "/tmp";
}

std::string ClockCommand(Millis lead) { return "clock " + std::to_string(lead.count()); }

std::string PortOf(const std::string& address) { return address.substr(address.rfind(':') + 1); }

}  // namespace

ServerProcess::ServerProcess(std::string program, const TestBrokerOptions& options)
    : program_(std::move(program)),
      log_(options.log),
      start_timeout_(options.start_timeout),
      console_(options.console),
      owner_(getpid()) {}

ServerProcess::~ServerProcess() {
  (void)Kill();
  if (watchdog_socket_ >= 0) {
    shutdown(watchdog_socket_, SHUT_RDWR);  // Forked children may hold it open.
    close(watchdog_socket_);
  }
  if (watchdog_ > 0) WaitFor(watchdog_);
}

bool ServerProcess::owned_by_this_process() const { return getpid() == owner_; }

Status ServerProcess::CreateDirectory() {
  std::string directory = (TempRoot() / "orbitmq-broker-XXXXXX").string();
  if (mkdtemp(directory.data()) == nullptr) {
    return IoError("cannot create directory " + directory + " (set TMPDIR to use another location)", errno);
  }
  directory_ = std::move(directory);
  const Status started = StartWatchdog();
  if (std::error_code ignored; !started.ok()) std::filesystem::remove_all(directory_, ignored);
  return started;
}

Status ServerProcess::StartWatchdog() {
  const auto sockets = NewSocketPair();
  if (!sockets.ok()) return sockets.status();
  watchdog_socket_ = sockets->parent_end;
  const auto watchdog =
      Spawn({"/bin/sh", "-c", kWatchdogScript, "orbitmq-test-watchdog", directory_}, {sockets->child_end});
  close(sockets->child_end);
  if (!watchdog.ok()) return watchdog.status();
  watchdog_ = *watchdog;
  return {};
}

Status ServerProcess::Start() {
  const MutexLock control(control_mutex_);
  if (Status stopped = StopLocked(); !stopped.ok()) return stopped;
  std::vector<std::string> arguments = {"/bin/sh",
                                        "-c",
                                        kLauncherScript,
                                        "orbitmq-test-launcher",
                                        program_,
                                        "--standalone",
                                        "--strict",
                                        "-c",
                                        directory_ + "/broker.conf",
                                        "--data-dir=" + directory_ + "/data"};
  const bool restart = !namesrv_addr_.empty();
  arguments.push_back("--namesrv-port=" + (restart ? PortOf(namesrv_addr_) : "0"));
  arguments.push_back("--set=listenPort=" + (restart ? PortOf(broker_addr_) : "0"));
  arguments.push_back(!console_              ? "--console=off"
                      : console_url_.empty() ? "--console=127.0.0.1:0"
                                             : "--console=127.0.0.1:" + PortOf(console_url_));
  if (Status launched = Launch(arguments); !launched.ok()) return launched;
  if (Status ready = AwaitReady(); !ready.ok()) return ready;
  takes_commands_ = AwaitAnswers(Millis(0)).ok();  // The server answers the first command before it starts.
  return clock_lead() == Millis(0) ? Status() : CheckTakesCommands();
}

Status ServerProcess::Launch(const std::vector<std::string>& arguments) {
  const auto output = NewSocketPair();
  if (!output.ok()) return output.status();
  const auto input = NewSocketPair();
  if (!input.ok()) {
    close(output->child_end);
    close(output->parent_end);
    return input.status();
  }
  const auto server =
      Spawn(arguments, {input->child_end, output->child_end, output->child_end, watchdog_socket_});
  close(output->child_end);
  close(input->child_end);
  if (!server.ok()) {
    close(input->parent_end);
    close(output->parent_end);
    return server.status();
  }
  server_ = *server;
  output_ = output->parent_end;
  commands_ = input->parent_end;
  unanswered_count_ = 0;
  frozen_ = false;
  SendCommand(ClockCommand(clock_lead()));
  {
    const MutexLock lock(mutex_);
    output_closed_ = false;
    lines_.clear();
    seen_namesrv_.clear();
    seen_broker_.clear();
  }
  // A new thread inherits the signal mask. Block all signals so that the reader does not receive the
  // application's.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  std::string reason;
  try {
    reader_ = std::thread([this, descriptor = output_] { ReadOutput(descriptor); });
  } catch (const std::exception& error) {
    reason = error.what();
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (reason.empty()) return {};
  kill(server_, SIGKILL);
  Reap();
  return Status(StatusCode::kResourceExhausted,
                "cannot start a thread to read the test broker's output (" + reason +
                    "); raise the process limit (ulimit -u) and the address space limit (ulimit -v)");
}

Status ServerProcess::AwaitReady() {
  bool ready, ended;
  {
    const MutexLock lock(mutex_);
    changed_.WaitFor(mutex_, start_timeout_,
                     [this]() ORBITMQ_REQUIRES(mutex_) { return output_closed_ || !seen_broker_.empty(); });
    ready = !seen_broker_.empty();
    ended = output_closed_;
    if (ready && namesrv_addr_.empty()) {
      namesrv_addr_ = seen_namesrv_;
      broker_addr_ = seen_broker_;
      console_url_ = seen_console_;
    }
  }
  if (ready && console_ && console_url_.empty()) {
    kill(server_, SIGKILL);
    Reap();
    return Status(StatusCode::kUnavailable, program_ + " did not start its console; output:\n" + output());
  }
  if (ready) return {};
  if (!ended) {
    kill(server_, SIGKILL);
    Reap();
    return Status(StatusCode::kTimeout, program_ + " was not ready after " +
                                            std::to_string(start_timeout_.count()) + " ms; output:\n" +
                                            output());
  }
  const int status = Reap();
  // mqbroker exits with status 2 on invalid flags, options or configuration.
  const bool rejected = WIFEXITED(status) && WEXITSTATUS(status) == 2;
  return Status(rejected ? StatusCode::kInvalidArgument : StatusCode::kUnavailable,
                program_ + " did not start; output:\n" + output());
}

Status ServerProcess::Stop() {
  const MutexLock control(control_mutex_);
  return StopLocked();
}

Status ServerProcess::StopLocked() {
  if (server_ == 0) return {};
  kill(server_, SIGTERM);
  kill(server_, SIGCONT);  // The server may be frozen.
  const bool in_time = WaitForExit(kStopTimeout);
  if (!in_time) kill(server_, SIGKILL);
  Reap();
  if (in_time) return {};
  return Status(StatusCode::kTimeout, "the broker did not stop in " + std::to_string(kStopTimeout.count()) +
                                          " ms and was killed; output:\n" + output());
}

Status ServerProcess::Kill() {
  const MutexLock control(control_mutex_);
  if (server_ == 0) return {};
  kill(server_, SIGKILL);
  Reap();
  return {};
}

Status ServerProcess::Signal(int signal) {
  const MutexLock control(control_mutex_);
  if (server_ == 0) return Status(StatusCode::kFailedPrecondition, "the broker is not running");
  if (kill(server_, signal) != 0) return IoError("cannot signal the broker", errno);
  frozen_ = signal == SIGSTOP;
  if (frozen_) {
    // Wait until the server has actually stopped. Until then, some of its threads could still respond.
    siginfo_t info;
    while (waitid(P_PID, static_cast<id_t>(server_), &info, WSTOPPED | WEXITED | WNOWAIT) != 0) {
      if (errno != EINTR) break;
    }
  }
  return {};
}

Status ServerProcess::Command(const std::string& command) {
  const MutexLock control(control_mutex_);
  if (Status s = CheckTakesCommands(); !s.ok()) return s;
  SendCommand(command);
  return AwaitAnswers(start_timeout_);
}

Status ServerProcess::AdvanceClock(Millis span) {
  const MutexLock control(control_mutex_);
  if (const Millis span_max = kClockLeadMax - clock_lead(); span < Millis(0) || span > span_max) {
    return Status(StatusCode::kInvalidArgument, "span is " + std::to_string(span.count()) +
                                                    " ms; it must be 0.." + std::to_string(span_max.count()) +
                                                    ", because the clock can be at most 3650 days ahead");
  }
  if (Status s = server_ == 0 ? Status() : CheckTakesCommands(); !s.ok()) return s;
  // Even without an answer, because the server may still run the command.
  clock_lead_.store(clock_lead() + span);
  if (server_ == 0) return {};
  SendCommand(ClockCommand(clock_lead()));
  return AwaitAnswers(start_timeout_);
}

Status ServerProcess::CheckTakesCommands() const {
  if (server_ == 0) return Status(StatusCode::kFailedPrecondition, "the broker is not running");
  if (frozen_) return Status(StatusCode::kFailedPrecondition, "the broker is frozen; call Thaw first");
  if (takes_commands_) return {};
  return Status(
      StatusCode::kNotSupported,
      program_ + " has no test controls; a wrapper must pass on its standard input and environment");
}

// A failure shows as a missing answer.
void ServerProcess::SendCommand(const std::string& command) {
  const std::string line = command + "\n";
  (void)send(commands_, line.data(), line.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  ++unanswered_count_;
}

// Returns the outcome of the last command. Earlier ones are unanswered only if they have timed out.
Status ServerProcess::AwaitAnswers(Millis timeout) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  char answer = 0;
  while (unanswered_count_ > 0) {
    const Millis left = std::chrono::ceil<Millis>(deadline - std::chrono::steady_clock::now());
    pollfd readable = {.fd = commands_, .events = POLLIN, .revents = 0};
    const int ready = poll(&readable, 1, static_cast<int>(std::max(left, Millis(0)).count()));
    if (ready < 0 && errno == EINTR) continue;
    if (ready < 0) return IoError("cannot wait for the broker", errno);
    if (ready == 0) {
      return Status(StatusCode::kTimeout, "the broker did not respond in " + std::to_string(timeout.count()) +
                                              " ms; output:\n" + output());
    }
    if (recv(commands_, &answer, 1, MSG_DONTWAIT) != 1)
      return Status(StatusCode::kUnavailable, "the broker has exited; output:\n" + output());
    --unanswered_count_;
  }
  return answer == '+' ? Status() : Status(StatusCode::kNotSupported, program_ + " rejected the command");
}

bool ServerProcess::WaitForExit(Millis timeout) {
  const MutexLock lock(mutex_);
  return changed_.WaitFor(mutex_, timeout, [this]() ORBITMQ_REQUIRES(mutex_) { return output_closed_; });
}

int ServerProcess::Reap() {
  // After WaitFor, the pid may be reused by another process. The empty line keeps the watchdog from killing
  // it.
  const int status = WaitFor(server_);
  (void)send(watchdog_socket_, "\n", 1, MSG_NOSIGNAL);
  server_ = 0;
  shutdown(output_, SHUT_RDWR);
  if (reader_.joinable()) reader_.join();
  close(output_);
  output_ = -1;
  close(commands_);
  commands_ = -1;
  return status;
}

void ServerProcess::ReadOutput(int output) {
  std::string text;
  std::array<char, 4096> bytes;
  while (true) {
    const ssize_t count = read(output, bytes.data(), bytes.size());
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) break;
    text.append(bytes.data(), static_cast<size_t>(count));
    size_t begin = 0;
    for (size_t end; (end = text.find('\n', begin)) != std::string::npos; begin = end + 1) {
      OnOutputLine(std::string_view(text).substr(begin, end - begin));
    }
    text.erase(0, begin);
  }
  if (!text.empty()) OnOutputLine(text);
  const MutexLock lock(mutex_);
  output_closed_ = true;
  changed_.NotifyAll();
}

void ServerProcess::OnOutputLine(std::string_view line) {
  if (log_) log_(line);
  const MutexLock lock(mutex_);
  if (lines_.size() == kLinesKept) lines_.pop_front();
  lines_.emplace_back(line);
  // These lines are documented in docs/sdk/testing.md. The broker's line is printed last.
  if (line.starts_with("The Name Server boot success.")) seen_namesrv_ = Between(line, "address ", " ");
  if (line.starts_with("The web console is at ")) seen_console_ = Between(line, " at ", " ");
  if (line.starts_with("The broker[") && line.find("] boot success.") != std::string_view::npos) {
    seen_broker_ = Between(line, ", ", "]");
    changed_.NotifyAll();
  }
}

std::string ServerProcess::output() const {
  const MutexLock lock(mutex_);
  std::string text;
  for (const std::string& line : lines_) (text += line) += '\n';
  return text;
}

}  // namespace orbitmq::client
