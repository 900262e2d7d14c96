// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <string_view>

#include "common/env/env.h"

namespace orbitmq::process {

// The server's end of the socket pair on which the TestBroker that started it sends commands. A command is
// one line. Its answer is one byte: '+' once it has taken effect, or '-' if it is invalid.
//
// Threads: one thread uses the object. After Serve, commands run on an executor of their own.
class ControlSocket final {
 public:
  // Returns whether the command was valid.
  using Handler = std::function<bool(std::string_view command)>;

  // Returns null unless ORBITMQ_TEST_CONTROLS is set and standard input is one end of a socket pair. Such a
  // socket has no address, so only the process that created it can send commands. `env` must be real, and
  // outlive the result.
  static std::unique_ptr<ControlSocket> Inherit(Env& env);
  explicit ControlSocket(Env& env) : env_(env) {}
  ControlSocket(const ControlSocket&) = delete;
  ControlSocket& operator=(const ControlSocket&) = delete;
  // Waits for a command that is running.
  ~ControlSocket();

  // Waits for the next command and runs it. Returns false if the socket is closed.
  bool RunOne(const Handler& handler);
  // Runs all further commands in the background.
  void Serve(Handler handler);

 private:
  Env& env_;
  std::unique_ptr<Executor> reader_;
};

}  // namespace orbitmq::process
