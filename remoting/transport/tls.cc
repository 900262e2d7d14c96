// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/tls.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/env/lifetime.h"
#include "remoting/transport/tls_internal.h"

namespace orbitmq::net {
namespace {

constexpr size_t kReadStepBytes = size_t{16} << 10;  // The most that one TLS record can contain.
// A server closes the connection if the client sends more before the handshake is complete.
constexpr size_t kHandshakeInputBytesMax = size_t{64} << 10;
// What OpenSSL 3 allocates for a handshake, and in addition for the largest ClientHello, as soon as it has
// read the length.
constexpr size_t kHandshakeBytes = size_t{76} << 10;
constexpr size_t kDeclaredHelloBytesMax = size_t{176} << 10;
// What TLS 1.3 adds to each record, with room for the explicit nonce of TLS 1.2.
constexpr size_t kRecordOverheadBytes = 32;

// The ciphertext that an OpenSSL session reads and writes. OpenSSL's memory BIOs would clear and copy each
// byte once more in each direction.
struct Ciphertext {
  std::string_view unread;  // Part of the input that is being processed.
  std::string unsent;

  static int Read(BIO* bio, char* to, size_t bytes_max, size_t* bytes) {
    std::string_view& unread = static_cast<Ciphertext*>(BIO_get_data(bio))->unread;
    *bytes = unread.copy(to, bytes_max);
    unread.remove_prefix(*bytes);
    BIO_clear_retry_flags(bio);
    if (*bytes == 0) BIO_set_retry_read(bio);
    return *bytes > 0 ? 1 : 0;
  }
  static int Write(BIO* bio, const char* from, size_t bytes, size_t* written) {
    static_cast<Ciphertext*>(BIO_get_data(bio))->unsent.append(from, bytes);
    *written = bytes;
    return 1;
  }
  static long Control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

  // The BIO refers to this object.
  BIO* NewBio() {
    static const BIO_METHOD* const method = [] {
      BIO_METHOD* created = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "ciphertext");
      ORBITMQ_CHECK(created != nullptr, "OpenSSL: out of memory");
      BIO_meth_set_read_ex(created, Read);
      BIO_meth_set_write_ex(created, Write);
      BIO_meth_set_ctrl(created, Control);
      return created;
    }();
    BIO* bio = BIO_new(method);
    ORBITMQ_CHECK(bio != nullptr, "OpenSSL: out of memory");
    BIO_set_data(bio, this);
    BIO_set_init(bio, 1);
    return bio;
  }
};

// Translates between ciphertext (the underlying connection) and plaintext (the consumer).
class TlsConnection final : public Connection, public ConnectionEvents {
 public:
  TlsConnection(std::shared_ptr<TlsContext> context, std::unique_ptr<Connection> raw)
      : context_(std::move(context)),
        trust_removals_(TrustRemovalsOf(*context_)),
        raw_(std::move(raw)),
        ssl_(NewOpenSslSession(*context_)) {
    ORBITMQ_CHECK(ssl_ != nullptr, "cannot create an OpenSSL session");
    BIO* bio = ciphertext_.NewBio();
    SSL_set_bio(ssl_.get(), bio, bio);
  }

  void Accept(Alpn alpn) {
    if (alpn == Alpn::kHttp2) SSL_set_app_data(ssl_.get(), const_cast<unsigned char*>(kHttp2Protocol));
    SSL_set_accept_state(ssl_.get());
  }
  void ConnectTo(const std::string& host) {
    SSL_set_connect_state(ssl_.get());
    if (raw_->remote().ToString() == OptionsOf(*context_).own_address)
      SSL_set_verify(ssl_.get(), SSL_VERIFY_NONE, nullptr);
    X509_VERIFY_PARAM* verify = SSL_get0_param(ssl_.get());
    // True if `host` is an IP address. The certificate must then list this address, and no SNI is sent.
    const bool literal = X509_VERIFY_PARAM_set1_ip_asc(verify, host.c_str()) == 1;
    ERR_clear_error();
    const bool verify_host = SSL_get_verify_mode(ssl_.get()) != SSL_VERIFY_NONE;
    if (!verify_host) X509_VERIFY_PARAM_set1_ip(verify, nullptr, 0);
    if (literal) return;
    SSL_set_tlsext_host_name(ssl_.get(), host.c_str());
    if (verify_host) SSL_set1_host(ssl_.get(), host.c_str());
  }

  void Start(ConnectionEvents* events) override {
    events_ = events;
    raw_->Start(this);
    if (SSL_is_server(ssl_.get()) == 0) {
      // The client begins the handshake.
      SSL_do_handshake(ssl_.get());
      ERR_clear_error();
      SendCipherText();
    }
  }
  void Write(BytesChain pieces) override {
    if (established_) CheckTrust();
    size_t cipher_bytes = 0;
    for (const Bytes& piece : pieces)
      cipher_bytes += piece.size() + (piece.size() / kReadStepBytes + 1) * kRecordOverheadBytes;
    if (established_ && !failed_) ciphertext_.unsent.reserve(cipher_bytes);
    for (Bytes& piece : pieces) {
      if (piece.empty()) continue;
      if (!established_) {
        early_bytes_ += piece.size();
        early_writes_.push_back(std::move(piece));
      } else {
        Encrypt(piece.view());
      }
    }
    if (established_) SendCipherText();
  }
  size_t PendingBytes() const override;
  void PauseReading() override {
    paused_ = true;
    raw_->PauseReading();
  }
  void ResumeReading() override {
    if (!std::exchange(paused_, false)) return;
    if (decrypted_.empty()) return raw_->ResumeReading();
    // Input that was decrypted before the pause is delivered in a separate task, never inside this call, and
    // before more is read, so that it cannot pile up.
    (void)executor().Post(lifetime_.Guard([this] {
      CheckTrust();
      if (paused_ || failed_) return;
      const Lifetime::Watch lifetime = lifetime_.watch();
      Deliver();
      if (lifetime.expired() || paused_) return;
      if (end_reason_) return FailLater(*end_reason_);
      raw_->ResumeReading();
    }));
  }
  void CloseAfterFlush() override {
    if (established_ && !failed_) {
      SSL_shutdown(ssl_.get());
      ERR_clear_error();
      SendCipherText();
    }
    raw_->CloseAfterFlush();
  }
  const Endpoint& local() const override { return raw_->local(); }
  const Endpoint& remote() const override { return raw_->remote(); }
  std::string certificate_name() const override;
  Executor& executor() const override { return raw_->executor(); }
  Footprint ShrinkBuffers() override;

  size_t OnInput(std::string_view input) override;
  void OnDrained() override {
    // Until the handshake completes, only handshake messages have been sent, not the consumer's data.
    if (established_ || early_writes_.empty()) events_->OnDrained();
  }
  void OnClosed(const Status& why) override {
    if (std::exchange(failed_, true)) return;
    if (established_ || !why.ok()) {
      events_->OnClosed(why);
    } else {
      events_->OnClosed(Status(StatusCode::kUnavailable,
                               "TLS: " + remote().ToString() + " closed the connection during the handshake")
                            .WithReason(Reason::kClosedInHandshake));
    }
  }

 private:
  // Maps stream positions: the plaintext up to `plaintext_end` is encrypted starting at `cipher_begin`.
  struct EncryptedChunk {
    uint64_t cipher_begin;
    uint64_t plaintext_end;
  };

  // Removes from `input` what the handshake needs, and returns whether it is complete.
  bool Handshake(std::string_view& input);
  void ContinueHandshake();
  // Fails the connection if the peer's CA has been removed since the session was created.
  void CheckTrust();
  bool Decrypt(std::string_view input);
  void Deliver();
  void Encrypt(std::string_view plaintext);
  void SendCipherText();
  void FailLater(std::string reason);
  std::string Reason() const;

  const std::shared_ptr<TlsContext> context_;
  uint64_t trust_removals_;  // At the last check. Must be read before ssl_ is created.
  std::unique_ptr<Connection> raw_;
  Ciphertext ciphertext_;  // Outlives ssl_.
  SslPtr ssl_;
  ConnectionEvents* events_ = nullptr;
  bool established_ = false;
  bool paused_ = false;
  bool failed_ = false;
  bool delivering_ = false;
  BytesChain early_writes_;  // Data written before the handshake completed.
  size_t early_bytes_ = 0;
  size_t handshake_input_bytes_ = 0;
  std::string decrypted_;  // Decrypted, but not consumed yet.
  // Set if the session ended while reading was paused. The consumer gets the remaining input first.
  std::optional<std::string> end_reason_;
  uint64_t cipher_bytes_ = 0;
  uint64_t plaintext_bytes_ = 0;
  mutable std::deque<EncryptedChunk> encrypted_chunks_;
  mutable uint64_t plaintext_sent_ = 0;  // Plaintext bytes whose ciphertext was at least partly sent.
  Lifetime lifetime_;
};

std::string TlsConnection::certificate_name() const {
  const X509* certificate = established_ ? SSL_get0_peer_certificate(ssl_.get()) : nullptr;
  if (certificate == nullptr || SSL_get_verify_result(ssl_.get()) != X509_V_OK) return {};
  const X509_NAME* subject = X509_get_subject_name(certificate);
  const int index = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  // With several common names, the issuer may have checked another one.
  if (index < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, index) >= 0) return {};
  unsigned char* utf8 = nullptr;
  const int size = ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, index)));
  if (size < 0) return {};
  std::string name(reinterpret_cast<const char*>(utf8), static_cast<size_t>(size));
  OPENSSL_free(utf8);
  return name;
}

// Never overestimates, so callers must assume that all other bytes may have been sent.
size_t TlsConnection::PendingBytes() const {
  const uint64_t cipher_sent = cipher_bytes_ - std::min<uint64_t>(cipher_bytes_, raw_->PendingBytes());
  while (!encrypted_chunks_.empty() && encrypted_chunks_.front().cipher_begin < cipher_sent) {
    plaintext_sent_ = encrypted_chunks_.front().plaintext_end;
    encrypted_chunks_.pop_front();
  }
  return static_cast<size_t>(plaintext_bytes_ - plaintext_sent_) + early_bytes_;
}

Connection::Footprint TlsConnection::ShrinkBuffers() {
  if (decrypted_.empty()) decrypted_.shrink_to_fit();
  const size_t bytes = decrypted_.empty() ? 0 : decrypted_.capacity();
  if (established_) {
    const bool within_record =
        SSL_has_pending(ssl_.get()) != 0 || std::string_view(SSL_rstate_string(ssl_.get())) == "RB";
    return {bytes + (within_record ? kReadStepBytes : 0), false};
  }
  const bool within_hello = SSL_get_state(ssl_.get()) == TLS_ST_SR_CLNT_HELLO;
  return {bytes + kHandshakeBytes + 2 * handshake_input_bytes_ + (within_hello ? kDeclaredHelloBytesMax : 0),
          true};
}

size_t TlsConnection::OnInput(std::string_view input) {
  if (failed_) return input.size();
  std::string_view rest = input;
  if (!Handshake(rest)) return input.size();
  CheckTrust();
  if (failed_) return input.size();
  const bool open = Decrypt(rest);
  const Lifetime::Watch lifetime = lifetime_.watch();
  if (!decrypted_.empty() && !paused_) Deliver();
  if (lifetime.expired()) return input.size();
  // Some records, such as key updates, require a response.
  SendCipherText();
  if (open) return input.size();
  if (paused_ && !decrypted_.empty()) {
    end_reason_ = Reason();
  } else {
    FailLater(Reason());
  }
  return input.size();
}

bool TlsConnection::Handshake(std::string_view& input) {
  while (!established_ && !failed_ && !input.empty()) {
    if (SSL_is_server(ssl_.get()) != 0 && handshake_input_bytes_ >= kHandshakeInputBytesMax) {
      FailLater("the handshake is too large");
      break;
    }
    const std::string_view step = input.substr(0, kReadStepBytes);
    ciphertext_.unread = step;
    ContinueHandshake();
    const size_t bytes = step.size() - std::exchange(ciphertext_.unread, {}).size();
    input.remove_prefix(bytes);
    handshake_input_bytes_ += bytes;
  }
  return established_;
}

void TlsConnection::ContinueHandshake() {
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_.get());
  const int error = SSL_get_error(ssl_.get(), result);
  if (result != 1 && error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE) {
    std::string reason = Reason();
    SendCipherText();  // Sends the TLS alert to the peer.
    return FailLater(std::move(reason));
  }
  if (result == 1) {
    established_ = true;
    CheckTrust();
    early_bytes_ = 0;
    for (const Bytes& piece : std::exchange(early_writes_, {})) Encrypt(piece.view());
  }
  SendCipherText();
}

void TlsConnection::CheckTrust() {
  const uint64_t removals = TrustRemovalsOf(*context_);
  if (std::exchange(trust_removals_, removals) != removals && !IsPeerStillTrusted(*context_, ssl_.get()))
    FailLater("the certificate that the peer presented when it connected is no longer trusted");
}

// Returns false once the session has ended, including after a clean shutdown.
bool TlsConnection::Decrypt(std::string_view input) {
  ciphertext_.unread = input;
  size_t size = decrypted_.size();
  // Plaintext is shorter than its ciphertext, but the first record may have begun in earlier input.
  decrypted_.resize(size + input.size() + kReadStepBytes);
  int got = 0;
  do {
    size += static_cast<size_t>(got);
    ERR_clear_error();
    const size_t room = std::min(decrypted_.size() - size, kReadStepBytes);
    got = SSL_read(ssl_.get(), decrypted_.data() + size, static_cast<int>(room));
  } while (got > 0);
  decrypted_.resize(size);
  ciphertext_.unread = {};
  const int error = SSL_get_error(ssl_.get(), got);
  return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE;
}

void TlsConnection::Deliver() {
  if (std::exchange(delivering_, true)) return;
  const Lifetime::Watch lifetime = lifetime_.watch();
  // OnInput may destroy this connection, so move the text out of the member first.
  std::string text = std::exchange(decrypted_, {});
  const size_t consumed = events_->OnInput(text);
  if (lifetime.expired()) return;
  delivering_ = false;
  if (consumed == text.size()) return;
  text.erase(0, consumed);
  decrypted_ = std::move(text);
}

void TlsConnection::Encrypt(std::string_view plaintext) {
  if (failed_) {
    plaintext_bytes_ += plaintext.size();  // They stay pending, so the caller knows that it may retry.
    return;
  }
  const uint64_t begin = cipher_bytes_ + ciphertext_.unsent.size();
  ERR_clear_error();
  // If the peer has shut down the session, the bytes are dropped, as on a closed socket.
  if (SSL_write(ssl_.get(), plaintext.data(), static_cast<int>(plaintext.size())) <= 0) return;
  plaintext_bytes_ += plaintext.size();
  encrypted_chunks_.push_back({begin, plaintext_bytes_});
}

void TlsConnection::SendCipherText() {
  if (ciphertext_.unsent.empty() || failed_) return;
  cipher_bytes_ += ciphertext_.unsent.size();
  raw_->Write({Bytes(std::exchange(ciphertext_.unsent, {}))});
  (void)PendingBytes();  // Prunes the entries whose ciphertext has been sent.
}

std::string TlsConnection::Reason() const {
  const long verify = SSL_get_verify_result(ssl_.get());
  if (!established_ && verify != X509_V_OK) {
    ERR_clear_error();
    return std::string("certificate verify failed: ") + X509_verify_cert_error_string(verify) +
           OptionsOf(*context_).verify_remedy;
  }
  // A fatal alert looks like a shutdown, but it leaves an error in the queue.
  const bool shut_down = (SSL_get_shutdown(ssl_.get()) & SSL_RECEIVED_SHUTDOWN) != 0;
  return shut_down && ERR_peek_error() == 0 ? std::string() : OpenSslReason();
}

// Closes the connection in a separate task, so that the alert is sent first.
void TlsConnection::FailLater(std::string reason) {
  if (failed_) return;
  failed_ = true;
  raw_->PauseReading();
  (void)executor().Post(lifetime_.Guard([this, reason = std::move(reason)] {
    const Status why =
        reason.empty() ? Status::Ok()
                       : Status(StatusCode::kUnavailable, "TLS with " + remote().ToString() + ": " + reason);
    events_->OnClosed(why);
  }));
}

}  // namespace

std::unique_ptr<Connection> WrapServerTls(std::shared_ptr<TlsContext> context,
                                          std::unique_ptr<Connection> raw, Alpn alpn) {
  auto connection = std::make_unique<TlsConnection>(std::move(context), std::move(raw));
  connection->Accept(alpn);
  return connection;
}

std::unique_ptr<Connection> WrapClientTls(std::shared_ptr<TlsContext> context,
                                          std::unique_ptr<Connection> raw, const std::string& host_name) {
  auto connection = std::make_unique<TlsConnection>(std::move(context), std::move(raw));
  connection->ConnectTo(host_name);
  return connection;
}

}  // namespace orbitmq::net
