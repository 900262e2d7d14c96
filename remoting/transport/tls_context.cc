// SPDX-License-Identifier: Apache-2.0
// Implements TlsContext of remoting/transport/tls.h.
#include <algorithm>
#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "common/base/mutex.h"
#include "common/base/strings.h"
#include "common/env/platform.h"
#include "remoting/transport/system/process.h"
#include "remoting/transport/tls.h"
#include "remoting/transport/tls_internal.h"

namespace orbitmq::net {
namespace {

constexpr long kTestCertificateSeconds = 365L * 24 * 3600;

constexpr long kClientCertificatesBytesMax = 32 << 10;

using SslContextPtr = std::unique_ptr<SSL_CTX, OpenSslDeleter<SSL_CTX_free>>;
using KeyPtr = std::unique_ptr<EVP_PKEY, OpenSslDeleter<EVP_PKEY_free>>;
using CertificatePtr = std::unique_ptr<X509, OpenSslDeleter<X509_free>>;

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
    LoadSystemTrust(context);
    return Status::Ok();
  }
  if (SSL_CTX_load_verify_locations(context, options.trusted_ca_path.c_str(), nullptr) != 1)
    return BadFile("trusted certificates", options.trusted_ca_path);
  // Any certificate in the file ends a chain, because cert-manager may write only the issuing intermediate.
  X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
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

struct TlsVersions {
  bool v12 = true;
  bool v13 = true;
};

Result<TlsVersions> ParseProtocols(std::string_view list) {
  if (IsBlank(list)) return TlsVersions();
  TlsVersions versions{false, false};
  for (const std::string_view entry : Split(list, ',')) {
    const std::string_view name = Trim(entry);
    versions.v12 |= name == "TLSv1.2";
    versions.v13 |= name == "TLSv1.3";
    if (name == "TLSv1" || name == "TLSv1.1" || name == "TLSv1.2" || name == "TLSv1.3") continue;
    return Status(StatusCode::kInvalidArgument,
                  StrCat("tls.protocols: '", Printable(name), "' is neither TLSv1.2 nor TLSv1.3"));
  }
  return versions;
}

// As in Java, a version for which the list has no suite is turned off.
Status RestrictCiphers(SSL_CTX* context, std::string_view list, TlsVersions& versions) {
  if (IsBlank(list)) return {};
  std::vector<std::string> v12;
  std::vector<std::string> v13;
  for (const std::string_view entry : Split(list, ',')) {
    const std::string name(Trim(entry));
    const SSL_CIPHER* cipher = nullptr;
    const auto* known = SSL_CTX_get_ciphers(context);
    for (int i = 0; i < sk_SSL_CIPHER_num(known); ++i) {
      const SSL_CIPHER* other = sk_SSL_CIPHER_value(known, i);
      if (name == SSL_CIPHER_get_name(other) || name == SSL_CIPHER_standard_name(other)) cipher = other;
    }
    if (cipher == nullptr)
      return {StatusCode::kInvalidArgument,
              StrCat("tls.ciphers: '", Printable(name),
                     "' is unknown or too weak; openssl ciphers -stdname lists the suites")};
    (SSL_CIPHER_get_kx_nid(cipher) == NID_kx_any ? v13 : v12).emplace_back(SSL_CIPHER_get_name(cipher));
  }
  versions.v12 &= !v12.empty() && SSL_CTX_set_cipher_list(context, Join(v12, ":").c_str()) == 1;
  versions.v13 &= !v13.empty() && SSL_CTX_set_ciphersuites(context, Join(v13, ":").c_str()) == 1;
  return {};
}

// Filters OpenSSL's defaults instead of replacing them, so that the system's policy still applies.
void KeepOnlyStrongCiphers(SSL_CTX* context) {
  std::vector<std::string> strong;
  const auto* known = SSL_CTX_get_ciphers(context);
  for (int i = 0; i < sk_SSL_CIPHER_num(known); ++i) {
    const SSL_CIPHER* cipher = sk_SSL_CIPHER_value(known, i);
    if (SSL_CIPHER_get_kx_nid(cipher) == NID_kx_ecdhe && SSL_CIPHER_is_aead(cipher) == 1)
      strong.emplace_back(SSL_CIPHER_get_name(cipher));
  }
  if (SSL_CTX_set_cipher_list(context, Join(strong, ":").c_str()) != 1)
    SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION);
}

Result<SslContextPtr> NewContext(const SSL_METHOD* method, const TlsOptions& options) {
  SslContextPtr context(SSL_CTX_new(method));
  if (context == nullptr) {
    return Status(StatusCode::kInternal,
                  "TLS: cannot create an OpenSSL context (check openssl.cnf): " + OpenSslReason());
  }
  auto versions = ParseProtocols(options.protocols);
  if (!versions.ok()) return versions.status();
  if (Status restricted = RestrictCiphers(context.get(), options.ciphers, *versions); !restricted.ok())
    return restricted;
  if (!versions->v12 && !versions->v13)
    return Status(StatusCode::kInvalidArgument,
                  "tls.protocols and tls.ciphers allow neither TLS 1.2 nor 1.3");
  SSL_CTX_set_min_proto_version(context.get(), versions->v12 ? TLS1_2_VERSION : TLS1_3_VERSION);
  if (!versions->v13) SSL_CTX_set_max_proto_version(context.get(), TLS1_2_VERSION);
  // Frees the 32 KiB of buffers of idle connections.
  SSL_CTX_set_mode(context.get(), SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION);
  return context;
}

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
  auto context = NewContext(TLS_server_method(), options);
  if (!context.ok()) return context;
  if (IsBlank(options.ciphers)) KeepOnlyStrongCiphers(context->get());
  SSL_CTX_set_alpn_select_cb(context->get(), &SelectProtocol, nullptr);
  SSL_CTX_set_max_cert_list(context->get(), kClientCertificatesBytesMax);
  Status status = LoadIdentity(context->get(), options);
  if (status.ok() && options.certificate_path.empty()) {
    if (!options.test_mode_self_signed)
      return Status(StatusCode::kInvalidArgument,
                    "TLS: a server needs a certificate and a private key file (or the test mode)");
    status = MakeSelfSigned(context->get());
  }
  if (status.ok() && options.verify_peer && !options.trusted_ca_path.empty()) {
    status = LoadTrust(context->get(), options);
    SSL_CTX_set_verify(
        context->get(),
        SSL_VERIFY_PEER | (options.peer_certificate_optional ? 0 : SSL_VERIFY_FAIL_IF_NO_PEER_CERT), nullptr);
    const std::string session = "orbitmq";
    SSL_CTX_set_session_id_context(context->get(), reinterpret_cast<const unsigned char*>(session.data()),
                                   static_cast<unsigned>(session.size()));
  }
  if (!status.ok()) return status;
  return context;
}

Result<SslContextPtr> LoadClientContext(const TlsOptions& options) {
  ERR_clear_error();
  auto context = NewContext(TLS_client_method(), options);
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
    if (!path->empty()) StrAppend(versions, ChangeMarkOf(*path), ";");
  }
  return versions;
}

// Call it before the context is in use, because a handshake may reorder the trust store.
CertificateList ListCertificates(SSL_CTX* context, const TlsOptions& options) {
  CertificateList certificates;
  if (!options.certificate_path.empty()) {
    const bool server = SSL_CTX_get_ssl_method(context) == TLS_server_method();
    certificates.push_back(SummarizeCertificate(server ? kServerCertificate : kClientCertificate,
                                                SSL_CTX_get0_certificate(context)));
    STACK_OF(X509)* chain = nullptr;
    SSL_CTX_get0_chain_certs(context, &chain);
    for (int i = 0; i < sk_X509_num(chain); ++i)
      certificates.push_back(SummarizeCertificate(kChainCertificate, sk_X509_value(chain, i)));
  }
  if (options.trusted_ca_path.empty()) return certificates;
  const auto* trusted = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
  for (int i = 0; i < sk_X509_OBJECT_num(trusted); ++i) {
    if (const X509* authority = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(trusted, i)))
      certificates.push_back(SummarizeCertificate(kTrustedCertificate, authority));
  }
  return certificates;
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
    const bool changed = versions != versions_;
    // A failure may be temporary, such as a lack of file descriptors.
    if (!changed && !reload_failed_) return false;
    versions_ = std::move(versions);
    const Status loaded = Load();
    reload_failed_ = !loaded.ok();
    if (reload_failed_ && changed) return loaded;
    return loaded.ok();
  }
  // A session holds a reference to its SSL_CTX, so it outlives a reload.
  SslPtr NewSession() const {
    const MutexLock lock(mutex_);
    return SslPtr(SSL_new(context_.get()));
  }
  CertificateList certificates() const {
    const MutexLock lock(mutex_);
    return certificates_;
  }
  const TlsOptions& options() const { return options_; }
  uint64_t trust_removals() const { return trust_removals_.load(); }

 private:
  Status Load() {
    auto loaded = load_(options_);
    if (!loaded.ok()) return loaded.status();
    CertificateList listed = ListCertificates(loaded->get(), options_);
    const MutexLock lock(mutex_);
    const auto removed = [&listed](const CertificateSummary& old) {
      return old.use == kTrustedCertificate && std::ranges::count(listed, old) == 0;
    };
    if (std::ranges::any_of(certificates_, removed)) ++trust_removals_;
    context_.swap(*loaded);
    certificates_.swap(listed);
    return {};
  }

  const Loader load_;
  const TlsOptions options_;
  std::string versions_;
  bool reload_failed_ = false;
  std::atomic<uint64_t> trust_removals_{0};
  mutable Mutex mutex_;
  SslContextPtr context_ ORBITMQ_GUARDED_BY(mutex_);
  CertificateList certificates_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace

std::string OpenSslReason() {
  std::string reason;
  while (const unsigned long error = ERR_get_error()) {
    const char* text = ERR_reason_error_string(error);
    if (text != nullptr && reason.empty()) reason = text;
  }
  return reason.empty() ? "unknown reason" : reason;
}

Result<std::shared_ptr<TlsContext>> TlsContext::NewServer(const TlsOptions& options) {
  return OpenSslContext::New(&LoadServerContext, options);
}

Result<std::shared_ptr<TlsContext>> TlsContext::NewClient(const TlsOptions& options) {
  return OpenSslContext::New(&LoadClientContext, options);
}

CertificateList CertificatesOf(const TlsContext& context) {
  return static_cast<const OpenSslContext&>(context).certificates();
}

const TlsOptions& OptionsOf(const TlsContext& context) {
  return static_cast<const OpenSslContext&>(context).options();
}

uint64_t TrustRemovalsOf(const TlsContext& context) {
  return static_cast<const OpenSslContext&>(context).trust_removals();
}

bool IsPeerStillTrusted(const TlsContext& context, const SSL* session) {
  X509* certificate = SSL_get0_peer_certificate(session);
  if (certificate == nullptr || SSL_get_verify_mode(session) == SSL_VERIFY_NONE) return true;
  const SslPtr current(NewOpenSslSession(context));  // Keeps the trust store alive during another reload.
  const std::unique_ptr<X509_STORE_CTX, OpenSslDeleter<X509_STORE_CTX_free>> check(X509_STORE_CTX_new());
  if (current == nullptr || check == nullptr) return false;
  X509_STORE* store = SSL_CTX_get_cert_store(SSL_get_SSL_CTX(current.get()));
  const bool trusted =
      X509_STORE_CTX_init(check.get(), store, certificate, SSL_get_peer_cert_chain(session)) == 1 &&
      X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  return trusted;
}

SSL* NewOpenSslSession(const TlsContext& context) {
  return static_cast<const OpenSslContext&>(context).NewSession().release();
}

}  // namespace orbitmq::net
