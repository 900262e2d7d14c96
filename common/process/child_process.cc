// SPDX-License-Identifier: Apache-2.0
#include "common/process/child_process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <string_view>
#include <system_error>

#include "common/base/strings.h"
#include "common/env/open_descriptors.h"

namespace orbitmq::process {
namespace {

constexpr size_t kChildLineBytesMax = 4096;  // Longer lines are split.
constexpr std::string_view kInheritedVariables[] = {"LD_LIBRARY_PATH", "OPENSSL_CONF", "OPENSSL_MODULES",
                                                    "TZ"};

Status CannotStart(std::string_view path, int error) {
  return {StatusCode::kIoError, StrCat("cannot run ", path, ": ", std::strerror(error))};
}

std::vector<char*> InheritedEnvironment() {
  std::vector<char*> inherited;
  for (char** variable = environ; *variable != nullptr; ++variable) {
    const std::string_view name(*variable, std::strcspn(*variable, "="));
    if (std::ranges::count(kInheritedVariables, name) > 0) inherited.push_back(*variable);
  }
  inherited.push_back(nullptr);
  return inherited;
}

// Runs between fork and exec, so it may only use async-signal-safe functions. posix_spawn cannot replace it,
// because it has no way to request the parent-death signal.
[[noreturn]] void BecomeChild(pid_t parent, int output, const std::vector<int>& others, char* const* argv,
                              char* const* envp) {
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  if (getppid() != parent) _exit(1);  // The parent died before the previous line.
  for (const int stream : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    dup2(output, stream);
    fcntl(stream, F_SETFD, 0);  // dup2 keeps close-on-exec if `output` is this stream.
  }
  for (const int other : others) close(other);
  setsid();  // Ctrl-C must reach only the parent, which then stops the child.
  sigset_t none;
  sigemptyset(&none);
  sigprocmask(SIG_SETMASK, &none, nullptr);
  execve(argv[0], argv, envp);
  // The servers never call setlocale, so strerror neither allocates nor waits for a lock.
  for (const char* text :
       std::array<const char*, 5>{"cannot run ", argv[0], ": ", std::strerror(errno), "\n"})
    (void)!write(STDERR_FILENO, text, std::strlen(text));
  _exit(1);
}

}  // namespace

Result<std::unique_ptr<ChildProcess>> ChildProcess::Start(Env& env, const std::string& program,
                                                          std::vector<std::string> arguments) {
  std::error_code error;
  const std::string path = std::filesystem::read_symlink("/proc/self/exe", error).replace_filename(program);
  if (error) return CannotStart(program, error.value()).Annotate("/proc/self/exe");
  if (access(path.c_str(), X_OK) != 0) return CannotStart(path, errno);
  arguments.insert(arguments.begin(), path);
  std::vector<char*> argv;
  for (std::string& argument : arguments) argv.push_back(argument.data());
  argv.push_back(nullptr);
  const std::vector<char*> envp = InheritedEnvironment();

  std::unique_ptr<ChildProcess> child(new ChildProcess(env, program));
  auto reader = env.TryNewExecutor({.name = "child-output", .kind = ExecutorKind::kMayBlock});
  if (!reader.ok()) return Status(StatusCode::kIoError, reader.status().text());
  child->reader_ = *std::move(reader);
  // Unlike a pipe, a socket can be shut down to unblock the reader.
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return CannotStart(path, errno);
  child->output_ = ends[0];
  std::signal(SIGCHLD, SIG_DFL);  // If it was inherited as ignored, the kernel would reap the child.
  const pid_t parent = getpid();
  const std::vector<int> others = OpenDescriptorsFrom(STDERR_FILENO + 1);
  child->pid_ = fork();
  if (child->pid_ == 0) BecomeChild(parent, ends[1], others, argv.data(), envp.data());
  const int fork_error = errno;
  close(ends[1]);
  if (child->pid_ < 0) return CannotStart(path, fork_error);
  return child;
}

ChildProcess::~ChildProcess() {
  stopping_ = true;
  if (output_ >= 0) shutdown(output_, SHUT_RDWR);
  reader_.reset();
  if (output_ >= 0) close(output_);
  if (pid_ < 0) return;
  // The child is reaped only here, so the pid cannot have been reused.
  kill(pid_, SIGKILL);
  while (waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) continue;
}

Result<std::string> ChildProcess::ReadLine(MonoTime deadline) {
  std::string line;
  // A child prints only a few lines, so reading single bytes is cheap and needs no buffer.
  while (line.size() < kChildLineBytesMax) {
    pollfd readable = {.fd = output_, .events = POLLIN, .revents = 0};
    const auto left_ms = std::chrono::ceil<Millis>(deadline - env_.clock().Monotonic()).count();
    const int ready = left_ms > 0 ? poll(&readable, 1, static_cast<int>(left_ms)) : 0;
    if (ready == 0) return Status(StatusCode::kTimeout, StrCat("timed out waiting for ", program_));
    char byte = 0;
    const ssize_t count = ready < 0 ? -1 : read(output_, &byte, 1);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0 && line.empty()) return Status(StatusCode::kUnavailable, StrCat(program_, " has exited"));
    if (count <= 0 || byte == '\n') break;
    line += byte;
  }
  return line;
}

void ChildProcess::LogOutput(std::string exit_warning) {
  reader_->Post([this, warning = std::move(exit_warning)] {
    for (;;) {
      const auto line = ReadLine(env_.clock().Monotonic() + std::chrono::hours(24));
      if (stopping_) return;
      if (line.ok()) env_.log().Warn("output of a child process", {{"program", program_}, {"line", *line}});
      if (line.status().code() == StatusCode::kUnavailable) break;
    }
    env_.log().Warn(warning);
  });
}

}  // namespace orbitmq::process
