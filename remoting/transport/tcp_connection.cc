// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/tcp_connection.h"

#include <algorithm>
#include <chrono>
#include <cstring>

#include <event2/event.h>

#include "remoting/transport/limits.h"

namespace orbitmq::net {
namespace {

// A leftover up to this size is copied in front of the next read. A longer one is part of a large frame,
// which is read into memory of its own.
constexpr size_t kShortLeftoverBytes = size_t{64} << 10;
// Pieces up to this size are coalesced by copying, which is cheaper than an iovec and a reference for each.
constexpr size_t kCopiedPieceBytes = 1024;
constexpr size_t kCopiedRunBytes = size_t{64} << 10;
constexpr size_t kBytesPerSend = size_t{4} << 20;
// Limit on the unsent bytes that the kernel buffers per connection, excluding data in flight. With the
// kernel's default of 4 MiB, a thousand peers that stop reading would exhaust the machine's TCP memory. Bytes
// that the kernel does not accept count as pending.
constexpr int kKernelUnsentBytesMax = 128 << 10;
// How long CloseAfterFlush waits for a peer that does not read.
constexpr Duration kFlushTime = std::chrono::seconds(3);

// The kernel probes a connection that is idle, and closes it when `probe_count` probes are unanswered.
struct Keepalive {
  int idle_seconds;
  int interval_seconds;
  int probe_count;
};
// A server cannot reconnect and only needs to free the state of a vanished client, so it waits 30 s.
constexpr Keepalive kDefaultKeepalive{10, 5, 4};
constexpr Keepalive kClientKeepalive{1, 1, 3};

void SetKeepalive(const Socket& socket, const Keepalive& keepalive) {
  socket.SetOption(SOL_SOCKET, SO_KEEPALIVE, 1);
  SetKeepaliveIdleTime(socket, keepalive.idle_seconds);
  socket.SetOption(IPPROTO_TCP, TCP_KEEPINTVL, keepalive.interval_seconds);
  socket.SetOption(IPPROTO_TCP, TCP_KEEPCNT, keepalive.probe_count);
}

Status ConnectionFailure(const Endpoint& remote, int error) {
  return {StatusCode::kUnavailable,
          "connection with " + remote.ToString() + " failed: " + SocketErrorText(error)};
}

}  // namespace

Endpoint EndpointOf(const sockaddr* address) {
  char text[INET6_ADDRSTRLEN] = "";
  if (address->sa_family == AF_INET) {
    const auto* v4 = reinterpret_cast<const sockaddr_in*>(address);
    inet_ntop(AF_INET, &v4->sin_addr, text, sizeof(text));
    return {text, ntohs(v4->sin_port)};
  }
  if (address->sa_family == AF_INET6) {
    const auto* v6 = reinterpret_cast<const sockaddr_in6*>(address);
    if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
      inet_ntop(AF_INET, &v6->sin6_addr.s6_addr[12], text, sizeof(text));
    } else {
      inet_ntop(AF_INET6, &v6->sin6_addr, text, sizeof(text));
    }
    return {text, ntohs(v6->sin6_port)};
  }
  return {};
}

TcpConnection::TcpConnection(Socket socket, ThreadExecutor& executor)
    : executor_(executor), socket_(std::move(socket)) {
  sockaddr_storage address{};
  socklen_t size = sizeof(address);
  if (getsockname(socket_.fd(), reinterpret_cast<sockaddr*>(&address), &size) == 0)
    local_ = EndpointOf(reinterpret_cast<const sockaddr*>(&address));
  if (FindPeerAddress(socket_, address, size))
    remote_ = EndpointOf(reinterpret_cast<const sockaddr*>(&address));
  socket_.SetOption(IPPROTO_TCP, TCP_NODELAY, 1);
  SetKeepalive(socket_, kDefaultKeepalive);
  LimitUnsentBytes(socket_, kKernelUnsentBytesMax);
  event_base* base = executor_.loop()->base();
  read_event_ = event_new(base, socket_.fd(), EV_READ | EV_PERSIST, &TcpConnection::OnReadable, this);
  write_event_ = event_new(base, socket_.fd(), EV_WRITE | EV_PERSIST, &TcpConnection::OnWritable, this);
  ORBITMQ_CHECK(read_event_ != nullptr && write_event_ != nullptr, "libevent: out of memory");
}

TcpConnection::~TcpConnection() {
  ORBITMQ_CHECK(executor_.Current() || executor_.exited(), "a connection must be destroyed on its executor");
  if (destroyed_ != nullptr) *destroyed_ = true;
  executor_.loop()->CancelHook(this);
  event_free(read_event_);
  event_free(write_event_);
}

void TcpConnection::Start(ConnectionEvents* events) {
  CHECK_ON(executor_);
  ORBITMQ_CHECK(events_ == nullptr, "Connection::Start called twice");
  events_ = events;
  ResumeReading();
}

void TcpConnection::PauseReading() {
  CHECK_ON(executor_);
  if (!std::exchange(reading_, false)) return;
  event_del(read_event_);
}

void TcpConnection::ResumeReading() {
  CHECK_ON(executor_);
  if (closing_ || socket_.fd() < 0 || std::exchange(reading_, true)) return;
  event_add(read_event_, nullptr);
  if (leftover_.size > 0 || eof_) {
    // Deliver in a later event: callers do not expect OnInput to run inside ResumeReading.
    redeliver_ = true;
    event_active(read_event_, EV_READ, 0);
  }
}

void TcpConnection::OnReadable(SocketHandle, short, void* self) {
  static_cast<TcpConnection*>(self)->ReadOnce();
}

void TcpConnection::ReadOnce() {
  executor_.loop()->RecordInput();
  if (!reading_) return;
  const std::span<char> scratch = executor_.loop()->scratch();
  const bool into_scratch = leftover_.size <= kShortLeftoverBytes;
  size_t capacity = scratch.size();
  char* start = scratch.data();
  if (!into_scratch) {
    // Grow the buffer for a large frame by doubling, so that it stays proportional to what the peer has sent.
    if (leftover_.capacity - leftover_.size < kShortLeftoverBytes) ReserveLeftover(2 * leftover_.size);
    start = leftover_.memory.get();
    capacity = std::min(leftover_.capacity - leftover_.size, scratch.size());
  } else {
    capacity -= leftover_.size;
  }
  // Deliver buffered input before reading more. Otherwise the buffer would grow without bound for a consumer
  // that pauses often.
  const bool redeliver = std::exchange(redeliver_, false) && leftover_.size > 0;
  const int64_t got = redeliver ? 0 : ReceiveSome(socket_, {start + leftover_.size, capacity});
  if (const int error = got < 0 ? LastSocketError() : 0; got < 0 && !MustWaitForSocket(error))
    return Fail(ConnectionFailure(remote_, error));
  const size_t fresh = got > 0 ? static_cast<size_t>(got) : 0;
  if (got == 0 && !redeliver) eof_ = true;
  if (fresh > 0 || redeliver) {
    const size_t size = leftover_.size + fresh;
    if (into_scratch && leftover_.size > 0) std::memcpy(start, leftover_.memory.get(), leftover_.size);
    bool destroyed = false;
    destroyed_ = &destroyed;
    Deliver(start, size);
    if (destroyed) return;
    destroyed_ = nullptr;
  }
  if (eof_ && reading_) OnEof();
}

// Passes `size` bytes at `from` (the scratch buffer or the leftover) to the consumer and keeps what it does
// not consume. The caller must have set destroyed_.
void TcpConnection::Deliver(char* from, size_t size) {
  const bool* destroyed = destroyed_;
  const size_t consumed = events_->OnInput({from, size});
  if (*destroyed) return;
  ORBITMQ_CHECK(consumed <= size, "OnInput consumed more than there is");
  KeepLeftover(from + consumed, size - consumed);
}

void TcpConnection::KeepLeftover(const char* from, size_t size) {
  const bool inside = leftover_.memory != nullptr && from >= leftover_.memory.get() &&
                      from <= leftover_.memory.get() + leftover_.capacity;
  const bool oversized = leftover_.capacity > 2 * kShortLeftoverBytes && size <= kShortLeftoverBytes;
  if (size == 0) {
    leftover_ = {};
  } else if (size <= leftover_.capacity && !oversized) {
    if (from != leftover_.memory.get()) std::memmove(leftover_.memory.get(), from, size);
    leftover_.size = size;
  } else {
    ORBITMQ_CHECK(!inside || oversized, "a leftover inside the buffer must fit in it");
    Leftover next;
    // The next read would otherwise have to move the start of a large frame again.
    next.capacity = size > kShortLeftoverBytes ? 2 * size : size;
    next.memory = std::make_unique_for_overwrite<char[]>(next.capacity);
    next.size = size;
    std::memcpy(next.memory.get(), from, size);
    leftover_ = std::move(next);
  }
}

void TcpConnection::ReserveLeftover(size_t capacity) {
  auto memory = std::make_unique_for_overwrite<char[]>(capacity);
  std::memcpy(memory.get(), leftover_.memory.get(), leftover_.size);
  leftover_.memory = std::move(memory);
  leftover_.capacity = capacity;
}

void TcpConnection::OnEof() {
  if (!send_failure_.ok()) return Fail(send_failure_);
  // The peer may have closed only its sending side, so flush the queued data.
  if (outgoing_.empty()) {
    Fail(Status::Ok());
  } else {
    CloseAfterFlush();
  }
}

void TcpConnection::Write(BytesChain pieces) {
  CHECK_ON(executor_);
  if (socket_.fd() < 0 || !send_failure_.ok()) return;
  for (Bytes& piece : pieces) {
    if (piece.empty()) continue;
    pending_bytes_ += piece.size();
    const bool is_short = piece.size() <= kCopiedPieceBytes;
    if (is_short && !outgoing_.empty() && outgoing_.back().shared.empty() &&
        outgoing_.back().copied.size() < kCopiedRunBytes) {
      outgoing_.back().copied.append(piece.view());
    } else if (is_short) {
      outgoing_.push_back({std::string(piece.view()), {}});
    } else {
      outgoing_.push_back({{}, std::move(piece)});
    }
  }
  if (pending_bytes_ > limits::kConnectionWriteHighBytes) above_high_watermark_ = true;
  if (pending_bytes_ > 0 && !write_blocked_) executor_.loop()->RunAtIterationEnd(this);
}

void TcpConnection::OnWritable(SocketHandle, short, void* self) {
  auto* connection = static_cast<TcpConnection*>(self);
  event_del(connection->write_event_);
  connection->write_blocked_ = false;
  // Send at the end of the loop iteration, together with the replies that it produces.
  connection->executor_.loop()->RunAtIterationEnd(connection);
}

void TcpConnection::OnIterationEnd() {
  if (socket_.fd() < 0) return;
  if (!outgoing_.empty() && !SendOnce()) return;
  const bool low = above_high_watermark_ && pending_bytes_ <= limits::kConnectionWriteLowBytes;
  if (outgoing_.empty() && closing_) {
    ShutDownSending(socket_);
    Fail(Status::Ok());
    return;
  }
  if (!outgoing_.empty() && !write_blocked_) executor_.loop()->RunAtIterationEnd(this);
  if (events_ != nullptr && (outgoing_.empty() || low)) {
    above_high_watermark_ = above_high_watermark_ && !low;
    events_->OnDrained();  // OnDrained may destroy this object, so this must be the last statement.
  }
}

// Returns false if the connection broke; this object may then be destroyed.
bool TcpConnection::SendOnce() {
  const auto pieces = executor_.loop()->send_pieces();
  size_t count = 0;
  size_t bytes = 0;
  size_t skip = front_sent_bytes_;
  for (const Outgoing& out : outgoing_) {
    if (count == pieces.size() || bytes >= kBytesPerSend) break;
    const std::string_view view = out.view().substr(skip);
    skip = 0;
    pieces[count++] = view;
    bytes += view.size();
  }
  const int64_t sent = SendSome(socket_, pieces.first(count));
  if (const int error = sent < 0 ? LastSocketError() : 0; sent < 0 && !MustWaitForSocket(error)) {
    SendFailed(ConnectionFailure(remote_, error));
    return false;
  }
  if (sent > 0) ConsumeSent(static_cast<size_t>(sent));
  if (sent < static_cast<int64_t>(bytes)) {
    write_blocked_ = true;
    event_add(write_event_, nullptr);
  }
  return true;
}

void TcpConnection::ConsumeSent(size_t sent) {
  pending_bytes_ -= sent;
  sent += front_sent_bytes_;
  while (!outgoing_.empty() && sent >= outgoing_.front().view().size()) {
    sent -= outgoing_.front().view().size();
    outgoing_.pop_front();
  }
  front_sent_bytes_ = sent;
}

void TcpConnection::CloseAfterFlush() {
  CHECK_ON(executor_);
  if (socket_.fd() < 0 || std::exchange(closing_, true)) return;
  PauseReading();
  if (!write_blocked_) executor_.loop()->RunAtIterationEnd(this);
  close_timer_ = executor_.PostAt(SteadyNow() + kFlushTime, [this] {
    Fail(Status(StatusCode::kUnavailable,
                remote_.ToString() + " did not read the pending data before the close timeout"));
  });
}

Duration TcpConnection::StalledFor() const { return StallTime(socket_); }

void TcpConnection::EnableFastKeepalive() {
  SetKeepalive(socket_, kClientKeepalive);
  CloseWhenStalled(socket_, kClientKeepalive.interval_seconds * kClientKeepalive.probe_count);
}

void TcpConnection::Abort() {
  CHECK_ON(executor_);
  if (socket_.fd() < 0) return;
  // Peers log a reset as an error, so it is used only if there is something to discard.
  if (!SendBufferIsEmpty(socket_))
    socket_.SetOption(SOL_SOCKET, SO_LINGER, linger{.l_onoff = 1, .l_linger = 0});
  StopWatching();
  socket_.Close();
}

void TcpConnection::StopWatching() {
  event_del(read_event_);
  event_del(write_event_);
  executor_.loop()->CancelHook(this);
  reading_ = false;
  close_timer_.Cancel();
}

// Handles a failed write. The peer has disconnected, but the socket may still hold input that it sent
// earlier, such as one-way requests. The connection closes once that input has been read.
void TcpConnection::SendFailed(const Status& why) {
  if (!reading_ || closing_) return Fail(why);
  send_failure_ = why;
  outgoing_.clear();
  front_sent_bytes_ = pending_bytes_ = 0;
}

// Closes the connection. OnClosed may destroy this object, so callers must not use it afterwards.
void TcpConnection::Fail(const Status& why) {
  StopWatching();
  socket_.Close();
  outgoing_.clear();
  leftover_ = {};
  if (events_ != nullptr) events_->OnClosed(why);
}

}  // namespace orbitmq::net
