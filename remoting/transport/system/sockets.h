// SPDX-License-Identifier: Apache-2.0
// Non-blocking sockets. Implemented once for POSIX and once for Windows (decision 0157).
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/endpoint.h"
#include "common/base/system/c_library.h"
#include "common/env/executor.h"
#include "orbitmq/result.h"

struct event_base;

namespace orbitmq::net {

// Owns a socket or another descriptor, and closes it on destruction.
class Socket final {
 public:
  Socket() = default;
  explicit Socket(SocketHandle fd) : fd_(fd) {}
  Socket(Socket&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  Socket& operator=(Socket&& other) noexcept {
    if (this != &other) {
      Close();
      fd_ = std::exchange(other.fd_, -1);
    }
    return *this;
  }
  ~Socket() { Close(); }
  SocketHandle fd() const { return fd_; }
  void Close();

  template <class Value>
  bool SetOption(int level, int name, const Value& value) const {
    return setsockopt(fd_, level, name, reinterpret_cast<const char*>(&value), sizeof(value)) == 0;
  }
  template <class Value>
  bool GetOption(int level, int name, Value& value) const {
    socklen_t size = sizeof(value);
    return getsockopt(fd_, level, name, reinterpret_cast<char*>(&value), &size) == 0;
  }

 private:
  SocketHandle fd_ = -1;
};

// The system's code for why the calling thread's last socket operation failed.
int LastSocketError();
// Whether the operation can continue once the socket is ready.
bool MustWaitForSocket(int error);
bool MustWaitForConnect(int error);
std::string SocketErrorText(int error);
// Describes a result of getaddrinfo.
std::string LookupErrorText(int result);

// A TCP socket that child processes do not inherit. It is closed after a failure.
Socket NewSocket(int family);
// Both return a negative number after a failure.
int64_t ReceiveSome(const Socket& socket, std::span<char> buffer);
inline constexpr size_t kPiecesPerSend = 256;  // At most IOV_MAX (1024).
int64_t SendSome(const Socket& socket, std::span<const std::string_view> pieces);
void ShutDownSending(const Socket& socket);

// `size` must be that of the socket's own address.
bool FindPeerAddress(const Socket& socket, sockaddr_storage& address, socklen_t size);
void SetKeepaliveIdleTime(const Socket& socket, int seconds);
// Limits what the kernel buffers beyond the data in flight, where it can.
void LimitUnsentBytes(const Socket& socket, int bytes);
// Whether the peer's host is known to have acknowledged everything that the kernel accepted.
bool SendBufferIsEmpty(const Socket& socket);
// Only Linux reports how long the peer's host has not acknowledged data. Elsewhere the result is zero, and
// the kernel has to close a stalled connection.
Duration StallTime(const Socket& socket);
void CloseWhenStalled(const Socket& socket, int seconds);

// For servers, which do not run on Windows. kUnavailable if the machine does not have the address.
Result<Socket> BindAndListen(const sockaddr* address, socklen_t size, const Endpoint& requested);
// After a failure, the socket is closed and errno is set.
Socket AcceptSocket(const Socket& listener);
void StopListening(const Socket& listener);
// The first descriptor that is reserved for files.
int DescriptorsForConnections();

// Lets any thread make a descriptor of an event loop readable.
class WakeChannel final {
 public:
  // Also checks that libevent can open its own descriptors. Fails with kResourceExhausted.
  Status Open();
  SocketHandle readable() const { return reader_.fd(); }
  void Signal() const;
  void Drain() const;
  // In the child of a fork, disconnects this channel and all sockets of `base` from the parent's.
  void ReleaseInChild(event_base* base) const;

 private:
  Socket reader_;
  Socket writer_;  // Closed if the reader is an eventfd.
};

// Names the exhausted resource and the limit to raise.
Status EventLoopError(int error);

}  // namespace orbitmq::net
