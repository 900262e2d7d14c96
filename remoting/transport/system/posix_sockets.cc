// SPDX-License-Identifier: Apache-2.0
// Implements remoting/transport/system/sockets.h for Linux and macOS.
#include <fcntl.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <climits>
#include <string>
#include <system_error>
#include <utility>

#include <event2/event.h>

#include "common/base/strings.h"
#include "common/env/platform.h"
#include "remoting/transport/system/posix_calls.h"
#include "remoting/transport/system/sockets.h"

#if ORBITMQ_LINUX_IO
#include <sys/eventfd.h>
#endif

namespace orbitmq::net {
namespace {

constexpr int kListenBacklog = 1024;
// File descriptors that connections may not use: one per commit log segment, up to 256 for consume queue
// files, and some for briefly opened files.
constexpr rlim_t kDescriptorsForFiles = 4096;

#if !ORBITMQ_LINUX_IO
// Takes the result of socket() or accept(). On failure, the socket is closed and errno is set.
Socket PrepareSocket(int fd) {
  Socket socket(fd);
  bool prepared = fd >= 0 && SetNonBlockingAndCloseOnExec(fd);
#ifdef SO_NOSIGPIPE
  // macOS sends SIGPIPE to the process, so blocking it on the I/O thread does not protect the application.
  prepared = prepared && socket.SetOption(SOL_SOCKET, SO_NOSIGPIPE, 1);
#endif
  const int error = errno;
  if (!prepared) socket.Close();
  errno = error;
  return socket;
}
#endif

// libevent terminates the process if it cannot open its file descriptors, so check that they are available
// first. Another thread may still take them before libevent does.
Status CheckDescriptorsForLibevent(int open_fd) {
  constexpr size_t kDescriptors = 3;  // libevent opens one for epoll or kqueue and two for signals.
  std::array<int, kDescriptors> taken{};
  for (int& fd : taken) fd = fcntl(open_fd, F_DUPFD_CLOEXEC, 0);
  const int error = errno;
  const bool enough = std::ranges::all_of(taken, [](int fd) { return fd >= 0; });
  for (const int fd : taken) {
    if (fd >= 0) close(fd);
  }
  return enough ? Status() : EventLoopError(error);
}

// The two steps cannot race with an exec, because the child of a fork has one thread.
void RedirectInChild(int fd, int replacement) {
  if (fd >= 0 && dup2(replacement, fd) >= 0) fcntl(fd, F_SETFD, FD_CLOEXEC);
}

}  // namespace

void Socket::Close() {
  if (fd_ >= 0) close(std::exchange(fd_, -1));
}

int LastSocketError() { return errno; }

bool MustWaitForSocket(int error) { return error == EAGAIN || error == EINTR; }

bool MustWaitForConnect(int error) { return error == EINPROGRESS; }

std::string SocketErrorText(int error) {
  const std::string reason = std::generic_category().message(error);
  return error == EMFILE ? reason + " (raise the limit: ulimit -n)" : reason;
}

std::string LookupErrorText(int result) {
  return result == EAI_SYSTEM ? SocketErrorText(errno) : gai_strerror(result);
}

#if ORBITMQ_LINUX_IO

Socket NewSocket(int family) {
  return Socket(socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_TCP));
}

Socket AcceptSocket(const Socket& listener) {
  return Socket(accept4(listener.fd(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
}

Duration StallTime(const Socket& socket) {
  tcp_info info{};
  if (!socket.GetOption(IPPROTO_TCP, TCP_INFO, info)) return Duration::zero();
  // Data that a local firewall drops is never transmitted; TCP sends probes instead. A single unanswered
  // probe is normal for one round trip.
  if (info.tcpi_retransmits == 0 && info.tcpi_probes < 2) return Duration::zero();
  return std::chrono::milliseconds(info.tcpi_last_ack_recv);
}

Status WakeChannel::Open() {
  reader_ = Socket(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
  return reader_.fd() < 0 ? EventLoopError(errno) : CheckDescriptorsForLibevent(reader_.fd());
}

#else

Socket NewSocket(int family) { return PrepareSocket(socket(family, SOCK_STREAM, IPPROTO_TCP)); }

Socket AcceptSocket(const Socket& listener) { return PrepareSocket(accept(listener.fd(), nullptr, nullptr)); }

Duration StallTime(const Socket& /*socket*/) { return Duration::zero(); }

Status WakeChannel::Open() {
  std::array<int, 2> ends{};
  if (pipe(ends.data()) != 0) return EventLoopError(errno);
  reader_ = Socket(ends[0]);
  writer_ = Socket(ends[1]);
  if (!std::ranges::all_of(ends, SetNonBlockingAndCloseOnExec)) return EventLoopError(errno);
  return CheckDescriptorsForLibevent(reader_.fd());
}

#endif

#ifdef __APPLE__

bool FindPeerAddress(const Socket& socket, sockaddr_storage& address, socklen_t size) {
  return getpeername(socket.fd(), reinterpret_cast<sockaddr*>(&address), &size) == 0;
}

void SetKeepaliveIdleTime(const Socket& socket, int seconds) {
  socket.SetOption(IPPROTO_TCP, TCP_KEEPALIVE, seconds);
}

bool SendBufferIsEmpty(const Socket& socket) {
  int bytes = 0;
  return socket.GetOption(SOL_SOCKET, SO_NWRITE, bytes) && bytes == 0;
}

void CloseWhenStalled(const Socket& socket, int seconds) {
  socket.SetOption(IPPROTO_TCP, TCP_RXT_CONNDROPTIME, seconds);
}

#else

// getpeername fails after a reset, but the peer's requests can still be read and must not escape the rules
// for its address.
bool FindPeerAddress(const Socket& socket, sockaddr_storage& address, socklen_t size) {
  return getpeername(socket.fd(), reinterpret_cast<sockaddr*>(&address), &size) == 0 ||
         getsockopt(socket.fd(), SOL_SOCKET, SO_PEERNAME, &address, &size) == 0;
}

void SetKeepaliveIdleTime(const Socket& socket, int seconds) {
  socket.SetOption(IPPROTO_TCP, TCP_KEEPIDLE, seconds);
}

bool SendBufferIsEmpty(const Socket& socket) {
  int bytes = 0;
  return ioctl(socket.fd(), TIOCOUTQ, &bytes) == 0 && bytes == 0;
}

void CloseWhenStalled(const Socket& /*socket*/, int /*seconds*/) {}

#endif

int64_t ReceiveSome(const Socket& socket, std::span<char> buffer) {
  return recv(socket.fd(), buffer.data(), buffer.size(), 0);
}

int64_t SendSome(const Socket& socket, std::span<const std::string_view> pieces) {
  std::array<iovec, kPiecesPerSend> buffers;
  std::ranges::transform(pieces, buffers.begin(), [](std::string_view piece) {
    return iovec{const_cast<char*>(piece.data()), piece.size()};
  });
  msghdr message{};
  message.msg_iov = buffers.data();
  message.msg_iovlen = static_cast<decltype(message.msg_iovlen)>(pieces.size());
  return sendmsg(socket.fd(), &message, MSG_NOSIGNAL | MSG_DONTWAIT);
}

void ShutDownSending(const Socket& socket) { shutdown(socket.fd(), SHUT_WR); }

void LimitUnsentBytes(const Socket& socket, int bytes) {
  socket.SetOption(IPPROTO_TCP, TCP_NOTSENT_LOWAT, bytes);
}

Result<Socket> BindAndListen(const sockaddr* address, socklen_t size, const Endpoint& requested) {
  Socket socket = NewSocket(address->sa_family);
  if (socket.fd() >= 0) {
    socket.SetOption(SOL_SOCKET, SO_REUSEADDR, 1);
    // The IPv6 wildcard address accepts IPv4 connections too.
    if (address->sa_family == AF_INET6) socket.SetOption(IPPROTO_IPV6, IPV6_V6ONLY, 0);
    if (bind(socket.fd(), address, size) == 0 && listen(socket.fd(), kListenBacklog) == 0) return socket;
  }
  const int error = errno;
  const auto failure = [&](StatusCode code, std::string_view cause) {
    return Status(code,
                  StrCat("cannot listen on ", requested.ToString(), cause, ": ", SocketErrorText(error)));
  };
  if (error == EADDRINUSE) {
    return failure(StatusCode::kAlreadyExists,
                   ": the port is in use by another process; stop that process or choose another port");
  }
  if (error == EAFNOSUPPORT || error == EADDRNOTAVAIL)
    return failure(StatusCode::kUnavailable, ": no such address on this machine");
  return failure(StatusCode::kIoError, "");
}

void StopListening(const Socket& listener) { shutdown(listener.fd(), SHUT_RDWR); }

int DescriptorsForConnections() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur > INT_MAX) return INT_MAX;
  return static_cast<int>(limit.rlim_cur - std::min(limit.rlim_cur / 2, kDescriptorsForFiles));
}

void WakeChannel::Signal() const {
  const uint64_t one = 1;
  // write can only fail with EAGAIN, when many wake-ups are pending already.
  [[maybe_unused]] const ssize_t written =
      write((ORBITMQ_LINUX_IO ? reader_ : writer_).fd(), &one, sizeof(one));
}

void WakeChannel::Drain() const {
  uint64_t count = 0;
  [[maybe_unused]] const ssize_t got = read(reader_.fd(), &count, sizeof(count));
}

void WakeChannel::ReleaseInChild(event_base* base) const {
  // Redirect each descriptor to /dev/null, so that a late write cannot reach a file that the child opens.
  int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
  if (null_fd < 0) return;
  const auto release = [](const event_base*, const event* watched, void* replacement) {
    RedirectInChild(event_get_fd(watched), *static_cast<const int*>(replacement));
    return 0;
  };
  event_base_foreach_event(base, release, &null_fd);
  RedirectInChild(writer_.fd(), null_fd);  // A pipe without a reader would raise SIGPIPE.
  close(null_fd);
}

Status EventLoopError(int error) {
  const char* limit = error == ENFILE
                          ? "on open files for the system (sysctl fs.file-max)"
                          : "on open files for this process (ulimit -n, or LimitNOFILE in systemd";
  return {StatusCode::kResourceExhausted,
          StrCat("cannot create an event loop: out of file descriptors; raise the limit ", limit,
                 error == ENFILE ? "" : StrCat("; ", CurrentLimit(RLIMIT_NOFILE), ")"))};
}

}  // namespace orbitmq::net
