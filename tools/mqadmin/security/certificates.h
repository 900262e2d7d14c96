// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "orbitmq/result.h"

// Creates secrets, private keys and X.509 certificates. Keys and certificates are PEM text.
namespace orbitmq::tools {

// Returns `bytes` bytes from OpenSSL's generator as hex digits. Env's generator is predictable by design.
Result<std::string> NewSecret(size_t bytes);
// Returns an unencrypted P-256 key.
Result<std::string> NewPrivateKey();

enum class CertificateUse : uint8_t {
  kAuthority,  // Self-signed.
  kServer,     // Also valid for a client, because servers connect to each other.
  kClient,
};

struct CertificateRequest {
  CertificateUse use = CertificateUse::kClient;
  std::string common_name{};
  std::vector<std::string> hosts{};  // Must satisfy IsCertificateHost.
  std::string key{};
  std::string issuer_certificate{};  // Both are unused for kAuthority.
  std::string issuer_key{};
  int64_t now_ms = 0;  // Epoch milliseconds.
};
// A CA's certificate is valid for ten years, the others for two. Errors: kFailedPrecondition.
Result<std::string> IssueCertificate(const CertificateRequest& request);

// Returns a request with the common name and the hosts of `certificate`. Errors: kFailedPrecondition.
Result<CertificateRequest> RenewalOf(const std::string& certificate);
// Returns each certificate of a PEM text in canonical form, so that equal certificates have equal texts.
// Fails with kFailedPrecondition if one is invalid or there is none.
Result<std::vector<std::string>> SplitCertificates(const std::string& pem);

// Returns true for an IP address or a DNS name without wildcards.
bool IsCertificateHost(const std::string& host);
// Returns the hosts for which the certificate is not valid; all of them if it cannot be parsed.
std::vector<std::string> HostsMissingFrom(const std::string& certificate, std::vector<std::string> hosts);

}  // namespace orbitmq::tools
