// SPDX-License-Identifier: Apache-2.0
#include "common/process/control_socket.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <string>
#include <utility>

namespace orbitmq::process {
namespace {

constexpr size_t kControlLineBytesMax = 256;  // A longer line ends the commands.

bool InputIsSocketPair() {
  for (const auto get_name : {getsockname, getpeername}) {
    sockaddr_un address{};
    socklen_t size = sizeof(address);
    if (get_name(STDIN_FILENO, reinterpret_cast<sockaddr*>(&address), &size) != 0) return false;
    if (address.sun_family != AF_UNIX || size > offsetof(sockaddr_un, sun_path)) return false;
  }
  return true;
}

}  // namespace

std::unique_ptr<ControlSocket> ControlSocket::Inherit(Env& env) {
  if (std::getenv("ORBITMQ_TEST_CONTROLS") == nullptr) return nullptr;
  if (InputIsSocketPair()) return std::make_unique<ControlSocket>(env);
  env.log().Warn("ignoring ORBITMQ_TEST_CONTROLS, because standard input does not come from a TestBroker");
  return nullptr;
}

ControlSocket::~ControlSocket() {
  shutdown(STDIN_FILENO, SHUT_RD);  // Unblocks the reader.
  reader_.reset();
}

bool ControlSocket::RunOne(const Handler& handler) {
  std::string line;
  while (line.size() < kControlLineBytesMax) {
    char byte = 0;
    const ssize_t count = recv(STDIN_FILENO, &byte, 1, 0);
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return false;
    if (byte == '\n') return send(STDIN_FILENO, handler(line) ? "+" : "-", 1, MSG_NOSIGNAL) == 1;
    line += byte;
  }
  return false;
}

void ControlSocket::Serve(Handler handler) {
  reader_ = env_.NewExecutor({.name = "test-controls", .kind = ExecutorKind::kMayBlock});
  reader_->Post([this, handler = std::move(handler)] {
    while (RunOne(handler)) continue;
  });
}

}  // namespace orbitmq::process
