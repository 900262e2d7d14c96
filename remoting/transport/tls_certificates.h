// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/transport/tls.h"

// Describes X.509 certificates. Threads: any.
namespace orbitmq::net {

// What a certificate is used for. The values appear in metrics and configuration responses.
inline constexpr std::string_view kServerCertificate = "server";
inline constexpr std::string_view kClientCertificate = "client";  // Presented on outgoing connections.
inline constexpr std::string_view kChainCertificate = "chain";    // Presented after one of those two.
inline constexpr std::string_view kTrustedCertificate = "ca";

struct CertificateSummary {
  auto operator<=>(const CertificateSummary&) const = default;

  std::string use{};
  std::string fingerprint{};  // The first 16 hex digits of the SHA-256 fingerprint.
  int64_t expiry_s = 0;       // Epoch seconds.
  std::string subject{};      // Both names have the form "/O=Example/CN=mq", in printable ASCII without '|'.
  std::string issuer{};
};
using CertificateList = std::vector<CertificateSummary>;

// The certificates that `context` last loaded from its files, its own first. This excludes the system's trust
// store and the certificate of the test mode.
CertificateList CertificatesOf(const TlsContext& context);
// The certificates in a PEM text, up to the first invalid one. Their `use` is empty.
CertificateList CertificatesIn(std::string_view pem);

}  // namespace orbitmq::net
