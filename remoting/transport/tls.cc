// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/tls.h"

#include <sys/stat.h>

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

#include "common/base/mutex.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/env/lifetime.h"

namespace orbitmq::net {
namespace {

constexpr size_t kReadStepBytes = size_t{16} << 10;  // The most that one TLS record can contain.
constexpr long kTestCertificateSeconds = 365L * 24 * 3600;

template <auto Free>
struct Deleter {
  template <class T>
  void operator()(T* object) const {
    Free(object);
  }
};
using SslPtr = std::unique_ptr<SSL, Deleter<SSL_free>>;
using SslContextPtr = std::unique_ptr<SSL_CTX, Deleter<SSL_CTX_free>>;
using KeyPtr = std::unique_ptr<EVP_PKEY, Deleter<EVP_PKEY_free>>;
using CertificatePtr = std::unique_ptr<X509, Deleter<X509_free>>;

// Returns the first reason in OpenSSL's error queue and empties the queue.
std::string OpenSslReason() {
  std::string reason;
  while (const unsigned long error = ERR_get_error()) {
    const char* text = ERR_reason_error_string(error);
    if (text != nullptr && reason.empty()) reason = text;
  }
  return reason.empty() ? "unknown reason" : reason;
}

Status BadFile(const std::string& what, const std::string& path) {
  return {StatusCode::kInvalidArgument,
          "TLS: cannot use the " + what + " in " + path + ": " + OpenSslReason()};
}

int Password(char* buffer, int size, int, void* password) {
  // Without this callback, OpenSSL would prompt for the password on the terminal.
  const auto& text = *static_cast<const std::string*>(password);
  const size_t count = std::min(text.size(), static_cast<size_t>(size));
  std::copy_n(text.data(), count, buffer);
  return static_cast<int>(count);
}

Status LoadIdentity(SSL_CTX* context, const TlsOptions& options) {
  if (options.certificate_path.empty() != options.private_key_path.empty())
    return {StatusCode::kInvalidArgument,
            "TLS: the certificate file and the private key file must be set together"};
  if (options.certificate_path.empty()) return Status::Ok();
  SSL_CTX_set_default_passwd_cb(context, &Password);
  SSL_CTX_set_default_passwd_cb_userdata(context, const_cast<std::string*>(&options.private_key_password));
  Status status;
  if (SSL_CTX_use_certificate_chain_file(context, options.certificate_path.c_str()) != 1) {
    status = BadFile("certificate", options.certificate_path);
  } else if (SSL_CTX_use_PrivateKey_file(context, options.private_key_path.c_str(), SSL_FILETYPE_PEM) != 1 ||
             SSL_CTX_check_private_key(context) != 1) {
    status = BadFile("private key", options.private_key_path);
  }
  // The options may be destroyed after this call, so the context must not keep a pointer to them.
  SSL_CTX_set_default_passwd_cb_userdata(context, nullptr);
  SSL_CTX_set_default_passwd_cb(context, nullptr);
  return status;
}

Status LoadTrust(SSL_CTX* context, const TlsOptions& options) {
  if (options.trusted_ca_path.empty()) {
    SSL_CTX_set_default_verify_paths(context);
    ERR_clear_error();
    return Status::Ok();
  }
  if (SSL_CTX_load_verify_locations(context, options.trusted_ca_path.c_str(), nullptr) != 1)
    return BadFile("trusted certificates", options.trusted_ca_path);
  return Status::Ok();
}

Status MakeSelfSigned(SSL_CTX* context) {
  const KeyPtr key(EVP_EC_gen("P-256"));
  const CertificatePtr certificate(X509_new());
  bool good = key != nullptr && certificate != nullptr;
  if (good) {
    X509* x = certificate.get();
    X509_NAME* name = X509_get_subject_name(x);
    const auto* common_name = reinterpret_cast<const unsigned char*>("localhost");
    good = X509_set_version(x, X509_VERSION_3) == 1 && ASN1_INTEGER_set(X509_get_serialNumber(x), 1) == 1 &&
           // Valid from yesterday, to tolerate clock skew between test machines.
           X509_gmtime_adj(X509_getm_notBefore(x), -24 * 3600) != nullptr &&
           X509_gmtime_adj(X509_getm_notAfter(x), kTestCertificateSeconds) != nullptr &&
           X509_set_pubkey(x, key.get()) == 1 &&
           X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, common_name, -1, -1, 0) == 1 &&
           X509_set_issuer_name(x, name) == 1 && X509_sign(x, key.get(), EVP_sha256()) > 0 &&
           SSL_CTX_use_certificate(context, x) == 1 && SSL_CTX_use_PrivateKey(context, key.get()) == 1;
  }
  if (good) return Status::Ok();
  return {StatusCode::kInternal, "TLS: cannot create the self-signed test certificate: " + OpenSslReason()};
}

Result<SslContextPtr> NewContext(const SSL_METHOD* method) {
  SslContextPtr context(SSL_CTX_new(method));
  if (context == nullptr) {
    return Status(StatusCode::kInternal,
                  "TLS: cannot create an OpenSSL context (check openssl.cnf): " + OpenSslReason());
  }
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  // Frees the 32 KiB of buffers of idle connections.
  SSL_CTX_set_mode(context.get(), SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION);
  return context;
}

// Ports with different protocols share a context, so a session's application data says whether it is HTTP/2.
constexpr unsigned char kHttp2Protocol[] = {2, 'h', '2'};

int SelectProtocol(SSL* ssl, const unsigned char** selected, unsigned char* selected_bytes,
                   const unsigned char* offered, unsigned offered_bytes, void*) {
  const bool agreed =
      SSL_get_app_data(ssl) == kHttp2Protocol &&
      SSL_select_next_proto(const_cast<unsigned char**>(selected), selected_bytes, kHttp2Protocol,
                            sizeof(kHttp2Protocol), offered, offered_bytes) == OPENSSL_NPN_NEGOTIATED;
  return agreed ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

Result<SslContextPtr> LoadServerContext(const TlsOptions& options) {
  ERR_clear_error();
  auto context = NewContext(TLS_server_method());
  if (!context.ok()) return context;
  SSL_CTX_set_alpn_select_cb(context->get(), &SelectProtocol, nullptr);
  Status status = LoadIdentity(context->get(), options);
  if (status.ok() && options.certificate_path.empty()) {
    if (!options.test_mode_self_signed)
      return Status(StatusCode::kInvalidArgument,
                    "TLS: a server needs a certificate and a private key file (or the test mode)");
    status = MakeSelfSigned(context->get());
  }
  if (status.ok() && options.verify_peer && !options.trusted_ca_path.empty()) {
    status = LoadTrust(context->get(), options);
    SSL_CTX_set_verify(context->get(), SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
    const std::string session = "orbitmq";
    SSL_CTX_set_session_id_context(context->get(), reinterpret_cast<const unsigned char*>(session.data()),
                                   static_cast<unsigned>(session.size()));
  }
  if (!status.ok()) return status;
  return context;
}

Result<SslContextPtr> LoadClientContext(const TlsOptions& options) {
  ERR_clear_error();
  auto context = NewContext(TLS_client_method());
  if (!context.ok()) return context;
  Status status = LoadIdentity(context->get(), options);
  if (status.ok() && options.verify_peer) status = LoadTrust(context->get(), options);
  if (!status.ok()) return status;
  SSL_CTX_set_verify(context->get(), options.verify_peer ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, nullptr);
  return context;
}

// A text that changes whenever one of the files is written or replaced. Empty if there are no files.
std::string FileVersions(const TlsOptions& options) {
  std::string versions;
  for (const std::string* path :
       {&options.certificate_path, &options.private_key_path, &options.trusted_ca_path}) {
    if (path->empty()) continue;
    struct stat file {};
    (void)stat(path->c_str(), &file);  // A missing file has version zero.
    StrAppend(versions, file.st_ino, " ", file.st_size, " ", file.st_ctim.tv_sec, ".", file.st_ctim.tv_nsec,
              ";");
  }
  return versions;
}

class OpenSslContext final : public TlsContext {
 public:
  using Loader = Result<SslContextPtr> (*)(const TlsOptions&);
  static Result<std::shared_ptr<TlsContext>> New(Loader load, const TlsOptions& options) {
    auto context = std::make_shared<OpenSslContext>(load, options);
    if (Status loaded = context->Load(); !loaded.ok()) return loaded;
    return std::shared_ptr<TlsContext>(std::move(context));
  }
  OpenSslContext(Loader load, const TlsOptions& options)
      : load_(load), options_(options), versions_(FileVersions(options)) {}

  bool has_files() const override {
    return !options_.certificate_path.empty() || !options_.trusted_ca_path.empty();
  }
  Result<bool> ReloadIfChanged() override {
    std::string versions = FileVersions(options_);
    if (versions == versions_) return false;
    versions_ = std::move(versions);
    if (Status loaded = Load(); !loaded.ok()) return loaded;
    return true;
  }
  // A session holds a reference to its SSL_CTX, so it outlives a reload.
  SslPtr NewSession() const {
    const MutexLock lock(mutex_);
    return SslPtr(SSL_new(context_.get()));
  }
  bool verify_host() const { return options_.verify_peer; }

 private:
  Status Load() {
    auto loaded = load_(options_);
    if (!loaded.ok()) return loaded.status();
    const MutexLock lock(mutex_);
    context_.swap(*loaded);
    return {};
  }

  const Loader load_;
  const TlsOptions options_;
  std::string versions_;
  mutable Mutex mutex_;
  SslContextPtr context_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace

Result<std::shared_ptr<TlsContext>> TlsContext::NewServer(const TlsOptions& options) {
  return OpenSslContext::New(&LoadServerContext, options);
}

Result<std::shared_ptr<TlsContext>> TlsContext::NewClient(const TlsOptions& options) {
  return OpenSslContext::New(&LoadClientContext, options);
}

SSL* NewOpenSslSession(const TlsContext& context) {
  return static_cast<const OpenSslContext&>(context).NewSession().release();
}

namespace {

// Translates between ciphertext (the underlying connection) and plaintext (the consumer). The OpenSSL session
// reads and writes memory BIOs.
class TlsConnection final : public Connection, public ConnectionEvents {
 public:
  TlsConnection(std::shared_ptr<const OpenSslContext> context, std::unique_ptr<Connection> raw)
      : context_(std::move(context)), raw_(std::move(raw)), ssl_(context_->NewSession()) {
    ORBITMQ_CHECK(ssl_ != nullptr, "cannot create an OpenSSL session");
    from_peer_ = BIO_new(BIO_s_mem());
    to_peer_ = BIO_new(BIO_s_mem());
    ORBITMQ_CHECK(from_peer_ != nullptr && to_peer_ != nullptr, "OpenSSL: out of memory");
    SSL_set_bio(ssl_.get(), from_peer_, to_peer_);
  }

  void Accept(Alpn alpn) {
    if (alpn == Alpn::kHttp2) SSL_set_app_data(ssl_.get(), const_cast<unsigned char*>(kHttp2Protocol));
    SSL_set_accept_state(ssl_.get());
  }
  void ConnectTo(const std::string& host) {
    SSL_set_connect_state(ssl_.get());
    X509_VERIFY_PARAM* verify = SSL_get0_param(ssl_.get());
    // True if `host` is an IP address. The certificate must then list this address, and no SNI is sent.
    const bool literal = X509_VERIFY_PARAM_set1_ip_asc(verify, host.c_str()) == 1;
    ERR_clear_error();
    if (!context_->verify_host()) X509_VERIFY_PARAM_set1_ip(verify, nullptr, 0);
    if (literal) return;
    SSL_set_tlsext_host_name(ssl_.get(), host.c_str());
    if (context_->verify_host()) SSL_set1_host(ssl_.get(), host.c_str());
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

  bool Handshake();
  bool Decrypt();
  void Deliver();
  void Encrypt(std::string_view plaintext);
  void SendCipherText();
  void FailLater(std::string reason);
  std::string Reason() const;

  const std::shared_ptr<const OpenSslContext> context_;
  std::unique_ptr<Connection> raw_;
  SslPtr ssl_;
  BIO* from_peer_ = nullptr;  // ssl_ owns both BIOs.
  BIO* to_peer_ = nullptr;
  ConnectionEvents* events_ = nullptr;
  bool established_ = false;
  bool paused_ = false;
  bool failed_ = false;
  bool delivering_ = false;
  BytesChain early_writes_;  // Data written before the handshake completed.
  size_t early_bytes_ = 0;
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

size_t TlsConnection::OnInput(std::string_view input) {
  if (failed_) return input.size();
  // Memory BIOs accept any amount.
  BIO_write(from_peer_, input.data(), static_cast<int>(input.size()));
  if (!established_ && !Handshake()) return input.size();
  const bool open = Decrypt();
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

// Returns true once the session is established.
bool TlsConnection::Handshake() {
  ERR_clear_error();
  const int result = SSL_do_handshake(ssl_.get());
  const int error = SSL_get_error(ssl_.get(), result);
  if (result != 1 && error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE) {
    std::string reason = Reason();
    SendCipherText();  // Sends the TLS alert to the peer.
    FailLater(std::move(reason));
    return false;
  }
  if (result == 1) {
    established_ = true;
    early_bytes_ = 0;
    for (const Bytes& piece : std::exchange(early_writes_, {})) Encrypt(piece.view());
  }
  SendCipherText();
  return established_;
}

// Returns false once the session has ended, including after a clean shutdown.
bool TlsConnection::Decrypt() {
  for (;;) {
    const size_t before = decrypted_.size();
    decrypted_.resize(before + kReadStepBytes);
    ERR_clear_error();
    const int got = SSL_read(ssl_.get(), decrypted_.data() + before, static_cast<int>(kReadStepBytes));
    decrypted_.resize(before + static_cast<size_t>(std::max(got, 0)));
    if (got > 0) continue;
    const int error = SSL_get_error(ssl_.get(), got);
    return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE;
  }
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
  if (failed_) return;
  const uint64_t begin = cipher_bytes_ + BIO_ctrl_pending(to_peer_);
  ERR_clear_error();
  // A memory BIO never runs out of space. If the peer has shut down the session, the bytes are dropped, as on
  // a closed socket.
  if (SSL_write(ssl_.get(), plaintext.data(), static_cast<int>(plaintext.size())) <= 0) return;
  plaintext_bytes_ += plaintext.size();
  encrypted_chunks_.push_back({begin, plaintext_bytes_});
}

void TlsConnection::SendCipherText() {
  const size_t size = BIO_ctrl_pending(to_peer_);
  if (size == 0 || failed_) return;
  std::string cipher(size, '\0');
  BIO_read(to_peer_, cipher.data(), static_cast<int>(size));
  cipher_bytes_ += size;
  raw_->Write({Bytes(std::move(cipher))});
  (void)PendingBytes();  // Prunes the entries whose ciphertext has been sent.
}

std::string TlsConnection::Reason() const {
  const long verify = SSL_get_verify_result(ssl_.get());
  if (!established_ && verify != X509_V_OK) {
    ERR_clear_error();
    return std::string("certificate verify failed: ") + X509_verify_cert_error_string(verify);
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

std::shared_ptr<const OpenSslContext> OpenSslOf(const std::shared_ptr<TlsContext>& context) {
  return std::static_pointer_cast<const OpenSslContext>(context);
}

}  // namespace

std::unique_ptr<Connection> WrapServerTls(std::shared_ptr<TlsContext> context,
                                          std::unique_ptr<Connection> raw, Alpn alpn) {
  auto connection = std::make_unique<TlsConnection>(OpenSslOf(context), std::move(raw));
  connection->Accept(alpn);
  return connection;
}

std::unique_ptr<Connection> WrapClientTls(std::shared_ptr<TlsContext> context,
                                          std::unique_ptr<Connection> raw, const std::string& host_name) {
  auto connection = std::make_unique<TlsConnection>(OpenSslOf(context), std::move(raw));
  connection->ConnectTo(host_name);
  return connection;
}

}  // namespace orbitmq::net
