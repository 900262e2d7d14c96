// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/tls_network.h"

#include <string>
#include <utility>

#include "common/base/strings.h"
#include "remoting/transport/connection_router.h"

namespace orbitmq::net {
namespace {

// An accepted connection. The peer's first byte decides between TLS and plain text.
class TlsSniffingConnection final : public Connection, public ConnectionEvents {
 public:
  TlsSniffingConnection(std::shared_ptr<const TlsPolicy> policy, std::unique_ptr<Connection> raw)
      : policy_(std::move(policy)), connection_(NewConnectionRouter(std::move(raw))) {}

  void Start(ConnectionEvents* events) override {
    events_ = events;
    connection_->Start(this);
  }
  void Write(BytesChain pieces) override {
    if (protocol_detected_) return connection_->Write(std::move(pieces));
    for (Bytes& piece : pieces) {
      early_bytes_ += piece.size();
      early_writes_.push_back(std::move(piece));
    }
  }
  size_t PendingBytes() const override { return early_bytes_ + connection_->PendingBytes(); }
  void PauseReading() override { connection_->PauseReading(); }
  void ResumeReading() override { connection_->ResumeReading(); }
  void CloseAfterFlush() override { connection_->CloseAfterFlush(); }
  const Endpoint& local() const override { return connection_->local(); }
  const Endpoint& remote() const override { return connection_->remote(); }
  std::string certificate_name() const override { return connection_->certificate_name(); }
  Executor& executor() const override { return connection_->executor(); }

  size_t OnInput(std::string_view input) override {
    if (input.empty()) return 0;
    const bool tls = static_cast<unsigned char>(input.front()) == kTlsHandshakeByte;
    if (const Status rejection = RejectionOf(tls); !rejection.ok()) {
      // OnClosed may destroy this connection.
      events_->OnClosed(rejection);
      return input.size();
    }
    if (tls) connection_ = WrapServerTls(policy_->server, std::move(connection_));
    protocol_detected_ = true;
    // From now on events bypass this object. The router delivers the same input again to the new consumer.
    connection_->Start(events_);
    early_bytes_ = 0;
    if (!early_writes_.empty()) connection_->Write(std::exchange(early_writes_, {}));
    return 0;
  }
  void OnDrained() override {}
  void OnClosed(const Status& why) override { events_->OnClosed(why); }

 private:
  Status RejectionOf(bool tls) const {
    const bool have_tls = policy_->server != nullptr && policy_->accept != TlsMode::kDisabled;
    if (tls && !have_tls) {
      return {StatusCode::kNotSupported, "the peer uses TLS, but TLS is disabled on this server"};
    }
    if (!tls && policy_->accept == TlsMode::kEnforcing) {
      return {StatusCode::kPermissionDenied,
              StrCat("the peer uses plaintext, but this server requires TLS; ", policy_->plaintext_hint)};
    }
    return {};
  }

  const std::shared_ptr<const TlsPolicy> policy_;
  std::unique_ptr<Connection> connection_;
  ConnectionEvents* events_ = nullptr;
  bool protocol_detected_ = false;
  BytesChain early_writes_;  // Data written before the first byte arrived.
  size_t early_bytes_ = 0;
};

class TlsNetwork final : public Network {
 public:
  TlsNetwork(Network& underlying, TlsPolicy policy)
      : underlying_(underlying), policy_(std::make_shared<const TlsPolicy>(std::move(policy))) {}

  Result<std::unique_ptr<Listener>> Listen(const ListenOptions& options, AcceptHandler on_accept) override {
    auto wrap = std::make_shared<UniqueFunction<void(std::unique_ptr<Connection>)>>(
        [policy = policy_, on_accept = std::move(on_accept)](std::unique_ptr<Connection> raw) {
          (*on_accept)(std::make_unique<TlsSniffingConnection>(policy, std::move(raw)));
        });
    return underlying_.Listen(options, std::move(wrap));
  }

  void Connect(const Endpoint& to, Executor& on, Duration timeout,
               Completion<std::unique_ptr<Connection>> done) override {
    if (policy_->client == nullptr) return underlying_.Connect(to, on, timeout, std::move(done));
    underlying_.Connect(to, on, timeout,
                        [context = policy_->client, host = to.host,
                         done = std::move(done)](Result<std::unique_ptr<Connection>> raw) mutable {
                          if (!raw.ok()) return done(raw.status());
                          done(WrapClientTls(std::move(context), *std::move(raw), host));
                        });
  }

  void LookUp(const std::string& host, Executor& on, LookupHandler done) override {
    underlying_.LookUp(host, on, std::move(done));
  }
  bool IsResolving(const std::string& host) const override { return underlying_.IsResolving(host); }

 private:
  Network& underlying_;
  const std::shared_ptr<const TlsPolicy> policy_;
};

}  // namespace

std::unique_ptr<Network> NewTlsNetwork(Network& underlying, TlsPolicy policy) {
  return std::make_unique<TlsNetwork>(underlying, std::move(policy));
}

}  // namespace orbitmq::net
