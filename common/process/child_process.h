// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sys/types.h>

#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/env/env.h"

namespace orbitmq::process {

// Another OrbitMQ program that runs as a helper of this one.
//
// Invariants:
//  1. The child never outlives this object, or this process even after SIGKILL. It is killed without warning.
//  2. It inherits no descriptor, no terminal, and no environment variable that holds a secret or locates the
//     user's settings.
//
// Threads: main thread only. The kernel kills the child when the thread that started it exits.
class ChildProcess final {
 public:
  // Starts `program` from the directory of this process's executable. PATH is not searched, because it may
  // lead to Apache's program of the same name. `env` must be real, and outlive the result. Errors: kIoError
  // if the program is missing or cannot be started.
  static Result<std::unique_ptr<ChildProcess>> Start(Env& env, const std::string& program,
                                                     std::vector<std::string> arguments);
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;
  ~ChildProcess();

  // Returns the next line of the child's standard output or standard error, without its newline. Errors:
  // kTimeout at `deadline`; kUnavailable if the child has exited.
  Result<std::string> ReadLine(MonoTime deadline);

  // Logs all further output as warnings, and `exit_warning` if the child exits. Do not call ReadLine
  // afterwards.
  void LogOutput(std::string exit_warning);

 private:
  ChildProcess(Env& env, std::string program) : env_(env), program_(std::move(program)) {}

  Env& env_;
  const std::string program_;
  pid_t pid_ = -1;
  int output_ = -1;
  std::unique_ptr<Executor> reader_;
  std::atomic<bool> stopping_{false};
};

}  // namespace orbitmq::process
