// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/member_network.h"

#include <atomic>
#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/strings.h"
#include "common/env/lifetime.h"
#include "common/env/log_throttle.h"
#include "remoting/access/limits.h"
#include "remoting/transport/connection_layer.h"
#include "remoting/transport/unauthenticated_peers.h"

namespace orbitmq::net {
namespace {

// A slave that does not know the challenge reads this as the header of a 1 MiB transfer, which never arrives.
constexpr std::string_view kChallengePrefix("\xFFOMQAUTH\x00\x10\x00\x00", 12);
constexpr size_t kNonceBytes = 16;
constexpr std::string_view kProofPrefix = "\xFFOMQPROOF";
constexpr Duration kProofTimeout = std::chrono::seconds(5);
constexpr size_t kProofMessageBytes = kProofPrefix.size() + ClusterKey::kProofBytes;
// The consumer leaves fewer bytes than this in the input, so a proof that arrives in pieces is found in time.
constexpr std::string_view kProofMarker = kProofPrefix.substr(0, 8);
constexpr Duration kProofCheckInterval = std::chrono::seconds(1);
constexpr size_t kUnprovenBytesMax = 4096;

struct MemberContext {
  MemberContext(Env& environment, AccessOptions access) : env(environment), options(std::move(access)) {}

  std::string NewNonce() {
    // The simulator derives the seed from the name.
    Random random = env.NewRandom(StrCat("replication challenge ", ++challenge_count));
    std::string nonce(kNonceBytes, '\0');
    for (char& byte : nonce) byte = static_cast<char>(random.Below(256));
    return nonce;
  }
  void LogRejection(const Endpoint& peer, std::string_view reason) {
    const MutexLock lock(mutex);
    if (!log_throttle.Allows(env.clock())) return;
    env.log().Warn(
        "rejected a replication connection; OrbitMQ's brokers need the same clusterKeyFile, and Apache's "
        "must be in trustedServerAddresses",
        {{"peer", peer.ToString()}, {"reason", reason}});
  }
  Env& env;
  const AccessOptions options;
  std::atomic<uint64_t> challenge_count{0};
  Mutex mutex;
  LogThrottle log_throttle ORBITMQ_GUARDED_BY(mutex);
  // Separate from that of the client ports, so that a flood on those cannot interrupt replication.
  UnauthenticatedPeers unproven{{.connections_max = limits::kUnprovenReplicasMax}};
};

// Forwards everything but the input.
class FilteredConnection : public ConnectionLayer {
 public:
  FilteredConnection(std::shared_ptr<MemberContext> context, std::unique_ptr<Connection> raw)
      : ConnectionLayer(std::move(raw)), context_(std::move(context)) {}

  void Start(ConnectionEvents* events) override {
    events_ = events;
    raw_->Start(this);
  }

  void OnDrained() override { events_->OnDrained(); }
  void OnClosed(const Status& why) override { events_->OnClosed(why); }

 protected:
  const std::shared_ptr<MemberContext> context_;
  ConnectionEvents* events_ = nullptr;
};

class AnsweringConnection final : public FilteredConnection {
 public:
  using FilteredConnection::FilteredConnection;

  size_t OnInput(std::string_view input) override {
    if (first_byte_seen_ || input.empty()) return events_->OnInput(input);
    if (input.front() != kChallengePrefix.front()) {
      first_byte_seen_ = true;
      return events_->OnInput(input);
    }
    constexpr size_t kChallengeBytes = kChallengePrefix.size() + kNonceBytes;
    if (input.size() < kChallengeBytes) return 0;
    first_byte_seen_ = true;
    if (!input.starts_with(kChallengePrefix)) return events_->OnInput(input);
    if (!context_->options.cluster_key) {
      events_->OnClosed({StatusCode::kPermissionDenied,
                         "the master requires access control; set clusterKeyFile on this broker"});
      return input.size();
    }
    nonce_ = input.substr(kChallengePrefix.size(), kNonceBytes);
    KeepProving();
    // The master sends nothing else until it has the proof.
    return kChallengeBytes;
  }

  void OnClosed(const Status& why) override {
    next_proof_.Cancel();
    events_->OnClosed(why);
  }

 private:
  // Proves each new primary key. Reconnecting instead would fail the sends that wait for this replica.
  void KeepProving() {
    next_proof_ =
        executor().PostAt(context_->env.clock().Monotonic() + kProofCheckInterval, [this] { KeepProving(); });
    const std::string proof = context_->options.cluster_key->Prove(nonce_);
    if (std::exchange(sent_proof_, proof) != proof) raw_->Write({Bytes(StrCat(kProofPrefix, proof))});
  }

  bool first_byte_seen_ = false;
  std::string nonce_;
  std::string sent_proof_;
  Timer next_proof_;
};

// The peer has sent its first message before it sees the challenge, so the proof follows that message. This
// class holds the input back until it contains the proof, and then delivers it without the proof.
class ChallengingConnection final : public FilteredConnection {
 public:
  using FilteredConnection::FilteredConnection;
  ~ChallengingConnection() override { StopCounting(); }

  void Start(ConnectionEvents* events) override {
    FilteredConnection::Start(events);
    unproven_id_ = context_->unproven.Add(remote(), executor(), lifetime_.Guard([this] {
      if (state_ != State::kAdmitted) Reject("too many connections without a proof");
    }));
    // The protocol's own timeout applies to a trusted server.
    if (IsTrusted()) return;
    deadline_ = executor().PostAt(context_->env.clock().Monotonic() + kProofTimeout, [this] {
      if (!IsTrusted()) Reject("no proof of the cluster key within 5 s");
    });
  }

  void OnClosed(const Status& why) override {
    deadline_.Cancel();
    if (std::exchange(state_, State::kClosed) != State::kClosed) events_->OnClosed(why);
  }

  size_t OnInput(std::string_view input) override {
    if (state_ == State::kClosed || input.empty()) return input.size();
    if (state_ == State::kNew) Challenge();
    if (state_ == State::kAdmitted && nonce_.empty()) return events_->OnInput(input);
    held_.append(input);
    if (state_ == State::kChallenged && !ConsumeProof()) return input.size();
    const size_t deliverable_bytes = ConsumeLaterProofs();
    if (deliverable_bytes == 0) return input.size();
    // The consumer may destroy this connection.
    const Lifetime::Watch lifetime = lifetime_.watch();
    const std::string text = std::exchange(held_, {});
    const size_t consumed = events_->OnInput(std::string_view(text).substr(0, deliverable_bytes));
    if (!lifetime.expired()) held_ = text.substr(consumed);
    return input.size();
  }

 private:
  enum class State : uint8_t { kNew, kChallenged, kAdmitted, kClosed };

  bool IsTrusted() const {
    return !context_->options.enforced() || context_->options.IsTrustedServer(remote(), certificate_name());
  }

  void Challenge() {
    if (IsTrusted()) return Admit();
    state_ = State::kChallenged;
    nonce_ = context_->NewNonce();
    raw_->Write({Bytes(StrCat(kChallengePrefix, nonce_))});
  }

  // Returns whether the peer is admitted. Otherwise this connection may have been destroyed.
  bool ConsumeProof() {
    const size_t at = held_.find(kProofPrefix);
    if (at == std::string::npos || held_.size() < at + kProofMessageBytes) {
      if (held_.size() > kUnprovenBytesMax) Reject("no proof of the cluster key");
      return false;
    }
    valid_proof_ = TakeProof(at);
    if (!context_->options.cluster_key->HasProven(nonce_, valid_proof_)) {
      Reject("the peer has another cluster key");
      return false;
    }
    Admit();
    ScheduleProofCheck();
    return true;
  }

  // Returns the number of held bytes that precede an incomplete proof, or else all of them.
  size_t ConsumeLaterProofs() {
    for (size_t at = held_.find(kProofMarker); at != std::string::npos; at = held_.find(kProofMarker, at)) {
      if (held_.size() < at + kProofMessageBytes) return at;
      latest_proof_ = TakeProof(at);
    }
    return held_.size();
  }

  std::string TakeProof(size_t at) {
    std::string proof = held_.substr(at + kProofPrefix.size(), ClusterKey::kProofBytes);
    held_.erase(at, kProofMessageBytes);
    return proof;
  }

  void ScheduleProofCheck() {
    deadline_ = executor().PostAt(context_->env.clock().Monotonic() + kProofCheckInterval, [this] {
      const ClusterKey& key = *context_->options.cluster_key;
      if (key.HasProven(nonce_, latest_proof_)) valid_proof_ = std::exchange(latest_proof_, {});
      if (!key.HasProven(nonce_, valid_proof_)) return Reject("the peer's cluster key has been retired");
      ScheduleProofCheck();
    });
  }

  void Admit() {
    state_ = State::kAdmitted;
    deadline_.Cancel();
    StopCounting();
  }

  void StopCounting() {
    if (unproven_id_) context_->unproven.Remove(*std::exchange(unproven_id_, std::nullopt));
  }

  void Reject(std::string_view reason) {
    context_->LogRejection(remote(), reason);
    raw_->PauseReading();
    OnClosed({StatusCode::kPermissionDenied, reason});
  }

  std::optional<UnauthenticatedPeers::Id> unproven_id_;
  State state_ = State::kNew;
  std::string nonce_;  // Empty for a trusted peer.
  std::string valid_proof_;
  std::string latest_proof_;  // May be of a key that this server has not loaded yet.
  std::string held_;
  Timer deadline_;
  Lifetime lifetime_;
};

class MemberNetwork final : public Network {
 public:
  MemberNetwork(Env& env, Network& underlying, AccessOptions options)
      : underlying_(underlying), context_(std::make_shared<MemberContext>(env, std::move(options))) {}

  Result<std::unique_ptr<Listener>> Listen(const ListenOptions& options, AcceptHandler on_accept) override {
    auto wrap = std::make_shared<UniqueFunction<void(std::unique_ptr<Connection>)>>(
        [context = context_, on_accept = std::move(on_accept)](std::unique_ptr<Connection> raw) {
          (*on_accept)(std::make_unique<ChallengingConnection>(context, std::move(raw)));
        });
    return underlying_.Listen(options, std::move(wrap));
  }

  void Connect(const Endpoint& to, Executor& on, Duration timeout,
               Completion<std::unique_ptr<Connection>> done) override {
    underlying_.Connect(
        to, on, timeout,
        [context = context_, done = std::move(done)](Result<std::unique_ptr<Connection>> raw) mutable {
          if (!raw.ok()) return done(raw.status());
          done(std::unique_ptr<Connection>(std::make_unique<AnsweringConnection>(context, *std::move(raw))));
        });
  }

  void LookUp(const std::string& host, Executor& on, LookupHandler done) override {
    underlying_.LookUp(host, on, std::move(done));
  }
  bool IsResolving(const std::string& host) const override { return underlying_.IsResolving(host); }

 private:
  Network& underlying_;
  const std::shared_ptr<MemberContext> context_;
};

}  // namespace

std::unique_ptr<Network> NewMemberNetwork(Env& env, Network& underlying, AccessOptions options) {
  return std::make_unique<MemberNetwork>(env, underlying, std::move(options));
}

}  // namespace orbitmq::net
