// SPDX-License-Identifier: Apache-2.0
// Implements remoting/transport/system/sockets.h for Windows.
#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <string>
#include <utility>

#include <event2/util.h>

#include "common/base/strings.h"
#include "common/env/windows_text.h"
#include "remoting/transport/system/sockets.h"

namespace orbitmq::net {
namespace {

// MinGW's headers lack these options of Windows 10.
constexpr int kKeepaliveIdleOption = 3;
constexpr int kRetransmissionTimeOption = 5;

}  // namespace

void Socket::Close() {
  if (fd_ >= 0) evutil_closesocket(std::exchange(fd_, -1));
}

int LastSocketError() { return WSAGetLastError(); }

bool MustWaitForSocket(int error) { return error == WSAEWOULDBLOCK; }

bool MustWaitForConnect(int error) { return error == WSAEWOULDBLOCK; }

std::string SocketErrorText(int error) { return WindowsErrorText(static_cast<DWORD>(error)); }

std::string LookupErrorText(int result) { return SocketErrorText(result); }

Socket NewSocket(int family) {
  Socket socket(static_cast<SocketHandle>(WSASocketW(family, SOCK_STREAM, IPPROTO_TCP, nullptr, 0,
                                                     WSA_FLAG_OVERLAPPED | WSA_FLAG_NO_HANDLE_INHERIT)));
  if (socket.fd() >= 0 && evutil_make_socket_nonblocking(socket.fd()) != 0) socket.Close();
  return socket;
}

int64_t ReceiveSome(const Socket& socket, std::span<char> buffer) {
  return recv(socket.fd(), buffer.data(), static_cast<int>(buffer.size()), 0);
}

int64_t SendSome(const Socket& socket, std::span<const std::string_view> pieces) {
  std::array<WSABUF, kPiecesPerSend> buffers;
  std::ranges::transform(pieces, buffers.begin(), [](std::string_view piece) {
    return WSABUF{static_cast<ULONG>(piece.size()), const_cast<char*>(piece.data())};
  });
  DWORD sent = 0;
  const auto count = static_cast<DWORD>(pieces.size());
  return WSASend(socket.fd(), buffers.data(), count, &sent, 0, nullptr, nullptr) == 0 ? int64_t{sent} : -1;
}

void ShutDownSending(const Socket& socket) { shutdown(socket.fd(), SD_SEND); }

bool FindPeerAddress(const Socket& socket, sockaddr_storage& address, socklen_t size) {
  return getpeername(socket.fd(), reinterpret_cast<sockaddr*>(&address), &size) == 0;
}

void SetKeepaliveIdleTime(const Socket& socket, int seconds) {
  socket.SetOption(IPPROTO_TCP, kKeepaliveIdleOption, seconds);
}

void LimitUnsentBytes(const Socket& /*socket*/, int /*bytes*/) {}

bool SendBufferIsEmpty(const Socket& /*socket*/) { return false; }

Duration StallTime(const Socket& /*socket*/) { return Duration::zero(); }

void CloseWhenStalled(const Socket& socket, int seconds) {
  socket.SetOption(IPPROTO_TCP, kRetransmissionTimeOption, seconds);
}

Result<Socket> BindAndListen(const sockaddr* /*address*/, socklen_t /*size*/, const Endpoint& requested) {
  return Status(StatusCode::kNotSupported,
                StrCat("cannot listen on ", requested.ToString(), ": needs Linux"));
}

Socket AcceptSocket(const Socket& /*listener*/) {
  errno = ENOTSUP;
  return {};
}

void StopListening(const Socket& /*listener*/) {}

int DescriptorsForConnections() { return INT_MAX; }

// libevent can wait only for sockets here.
Status WakeChannel::Open() {
  StartSocketLibrary();
  std::array<evutil_socket_t, 2> ends{};
  if (evutil_socketpair(AF_INET, SOCK_STREAM, 0, ends.data()) != 0) return EventLoopError(LastSocketError());
  reader_ = Socket(ends[0]);
  writer_ = Socket(ends[1]);
  writer_.SetOption(IPPROTO_TCP, TCP_NODELAY, 1);
  for (const evutil_socket_t end : ends) {
    SetHandleInformation(reinterpret_cast<HANDLE>(end), HANDLE_FLAG_INHERIT, 0);
    if (evutil_make_socket_nonblocking(end) != 0) return EventLoopError(LastSocketError());
  }
  return {};
}

// This can fail only when many wake-ups are pending already.
void WakeChannel::Signal() const { send(writer_.fd(), "", 1, 0); }

void WakeChannel::Drain() const {
  std::array<char, 64> signals{};
  ReceiveSome(reader_, signals);
}

void WakeChannel::ReleaseInChild(event_base* /*base*/) const {}

Status EventLoopError(int error) {
  return {
      StatusCode::kResourceExhausted,
      StrCat("cannot create an event loop, which needs a connection to 127.0.0.1: ", SocketErrorText(error))};
}

}  // namespace orbitmq::net
