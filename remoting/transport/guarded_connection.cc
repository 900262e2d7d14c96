// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/guarded_connection.h"

#include <algorithm>
#include <utility>

#include "remoting/transport/tls.h"

namespace orbitmq::net {
namespace {

// What an idle connection needs. A served one is not charged for it, because maxConnections bounds those.
constexpr size_t kIdleConnectionBytes = size_t{4} << 10;
constexpr size_t kIdleTlsSessionBytes = size_t{20} << 10;
// A client sends nothing but its ClientHello, of about 2 KiB, before the server has responded.
constexpr size_t kHelloBytesMax = size_t{20} << 10;
// TcpConnection keeps more unconsumed input than this in a buffer that grows by doubling.
constexpr size_t kExactLeftoverBytesMax = size_t{64} << 10;
constexpr Duration kHandshakeRetryInterval = std::chrono::milliseconds(100);

constexpr std::string_view kEvicted =
    "too many connections have not authenticated, and this address holds the most of them or of their memory";

}  // namespace

GuardedConnection::GuardedConnection(const Clock& clock, Options options, std::unique_ptr<Connection> raw)
    : ConnectionLayer(std::move(raw)), clock_(clock), options_(std::move(options)) {
  id_ = options_.peers->Add(remote(), executor(), lifetime_.Guard([this] { Close(kEvicted); }),
                            options_.connections_max);
  (void)Charge(0);
}

void GuardedConnection::Start(ConnectionEvents* events) {
  events_ = events;
  if (options_.requires_tls) StartDeadline();
  raw_->Start(this);
}

void GuardedConnection::StartDeadline() {
  deadline_ = executor().PostAt(clock_.Monotonic() + kHandshakeTimeout,
                                [this] { Close("the TLS handshake did not complete within 10 s"); });
}

void GuardedConnection::Release() {
  if (options_.peers == nullptr) return;
  std::exchange(options_.peers, nullptr)->Remove(id_);
  deadline_.Cancel();
  if (state_ != State::kClosed) state_ = State::kReleased;
}

size_t GuardedConnection::OnInput(std::string_view input) {
  if (state_ == State::kReleased) return events_->OnInput(input);
  if (state_ == State::kClosed || input.empty()) return input.size();
  const bool begins_tls = state_ == State::kNew && options_.accepts_tls &&
                          static_cast<unsigned char>(input.front()) == kTlsHandshakeByte;
  if (!begins_tls && state_ != State::kWaitingForHandshake) {
    if (state_ == State::kNew) state_ = State::kOpen;
    return Forward(input);
  }
  if (hello_.size() + input.size() > kHelloBytesMax) {
    Close("the TLS ClientHello is too large");
    return input.size();
  }
  hello_.append(input);
  if (!Charge(hello_.capacity())) {
    Close(kEvicted);
  } else if (begins_tls) {
    state_ = State::kWaitingForHandshake;
    waiting_since_ = clock_.Monotonic();
    if (!options_.requires_tls) StartDeadline();
    BeginHandshakeOrWait();
  }
  return input.size();
}

void GuardedConnection::BeginHandshakeOrWait() {
  if (state_ != State::kWaitingForHandshake) return;
  const MonoTime now = clock_.Monotonic();
  if (!options_.peers->TryBeginHandshake(id_, now, now - waiting_since_)) {
    retry_ = executor().PostAt(now + kHandshakeRetryInterval, [this] { BeginHandshakeOrWait(); });
    return;
  }
  state_ = State::kHandshaking;
  encrypted_ = true;
  (void)Forward(std::exchange(hello_, {}));  // TLS consumes all input.
}

size_t GuardedConnection::Forward(std::string_view input) {
  // TLS copies its input twice, and keeps the copies until it is destroyed.
  if (encrypted_ && !Charge(buffer_bytes_ + 2 * input.size())) {
    Close(kEvicted);
    return input.size();
  }
  const Lifetime::Watch lifetime = lifetime_.watch();
  const size_t consumed = events_->OnInput(input);
  if (lifetime.expired()) return consumed;
  const size_t rest = input.size() - consumed;
  leftover_bytes_ =
      rest == 0 ? 0 : std::max(leftover_bytes_, rest > kExactLeftoverBytesMax ? 2 * rest : rest);
  if (Measure()) return consumed;
  Close(kEvicted);
  return input.size();
}

bool GuardedConnection::Measure() {
  if (state_ == State::kReleased || state_ == State::kClosed) return state_ == State::kReleased;
  const std::optional<Footprint> above = meter_();
  if (!above) return false;
  if (state_ == State::kHandshaking && !above->handshaking) {
    state_ = State::kOpen;
    deadline_.Cancel();
    options_.peers->EndHandshake(id_, clock_.Monotonic());
  }
  buffer_bytes_ = above->bytes + leftover_bytes_ + raw_->PendingBytes();
  return Charge(buffer_bytes_);
}

bool GuardedConnection::Charge(size_t buffer_bytes) {
  UnauthenticatedPeers::Usage usage{buffer_bytes, counted_};
  if (counted_) {
    usage.bytes += kIdleConnectionBytes + (encrypted_ ? kIdleTlsSessionBytes : 0);
  } else if (buffer_bytes <= kIdleConnectionBytes) {
    usage.bytes = 0;  // So an ordinary route query takes no lock.
  }
  if (!evicted_ && std::exchange(charged_, usage) != usage) evicted_ = !options_.peers->Update(id_, usage);
  return !evicted_;
}

void GuardedConnection::OnDrained() {
  if (state_ == State::kClosed) return;
  const Lifetime::Watch lifetime = lifetime_.watch();
  events_->OnDrained();
  if (!lifetime.expired()) (void)Measure();
}

void GuardedConnection::OnClosed(const Status& why) {
  if (std::exchange(state_, State::kClosed) != State::kClosed) events_->OnClosed(why);
}

void GuardedConnection::Close(std::string_view why) {
  // An eviction may arrive after the peer has authenticated.
  if (state_ == State::kReleased || state_ == State::kClosed) return;
  raw_->PauseReading();
  OnClosed(Status(StatusCode::kResourceExhausted, why));
}

}  // namespace orbitmq::net
