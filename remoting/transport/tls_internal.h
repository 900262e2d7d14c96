// SPDX-License-Identifier: Apache-2.0
// What TLS contexts (tls_context.cc) and TLS connections (tls.cc) share.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include <openssl/ssl.h>

#include "remoting/transport/tls_certificates.h"

namespace orbitmq::net {

template <auto Free>
struct OpenSslDeleter {
  template <class T>
  void operator()(T* object) const {
    Free(object);
  }
};
using SslPtr = std::unique_ptr<SSL, OpenSslDeleter<SSL_free>>;

// Returns the first reason in OpenSSL's error queue and empties the queue.
std::string OpenSslReason();

CertificateSummary SummarizeCertificate(std::string_view use, const X509* certificate);

const TlsOptions& OptionsOf(const TlsContext& context);

// How often a reload of `context` has removed a trusted CA. Cheap enough to call for each read and write.
uint64_t TrustRemovalsOf(const TlsContext& context);
// Whether the peer's certificate, if the handshake verified one, chains to a CA that `context` trusts now.
bool IsPeerStillTrusted(const TlsContext& context, const SSL* session);

// Ports with different protocols share a context, so a session's application data says whether it is HTTP/2.
inline constexpr unsigned char kHttp2Protocol[] = {2, 'h', '2'};

}  // namespace orbitmq::net
