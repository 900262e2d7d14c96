// SPDX-License-Identifier: Apache-2.0
#include "remoting/transport/tls_certificates.h"

#include <algorithm>
#include <memory>

#include <openssl/err.h>
#include <openssl/pem.h>

#include "common/base/strings.h"
#include "remoting/transport/tls_internal.h"

namespace orbitmq::net {
namespace {

std::string DistinguishedName(const X509_NAME* name) {
  char buffer[256] = "";
  X509_NAME_oneline(name, buffer, sizeof(buffer));
  std::string text = buffer;
  std::ranges::replace(text, '|', '_');
  return text;
}

}  // namespace

CertificateSummary SummarizeCertificate(std::string_view use, const X509* certificate) {
  std::string digest(EVP_MAX_MD_SIZE, '\0');
  X509_digest(certificate, EVP_sha256(), reinterpret_cast<unsigned char*>(digest.data()), nullptr);
  const std::unique_ptr<ASN1_TIME, OpenSslDeleter<ASN1_TIME_free>> epoch(ASN1_TIME_set(nullptr, 0));
  // An invalid time counts as expired, because peers reject it too.
  int days = 0;
  int seconds = 0;
  ASN1_TIME_diff(&days, &seconds, epoch.get(), X509_get0_notAfter(certificate));
  return {.use = std::string(use),
          .fingerprint = AsciiLower(ToHex(digest.substr(0, 8))),
          .expiry_s = int64_t{days} * 24 * 3600 + seconds,
          .subject = DistinguishedName(X509_get_subject_name(certificate)),
          .issuer = DistinguishedName(X509_get_issuer_name(certificate))};
}

CertificateList CertificatesIn(std::string_view pem) {
  const std::unique_ptr<BIO, OpenSslDeleter<BIO_free>> reader(
      BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
  CertificateList certificates;
  while (reader != nullptr) {
    const std::unique_ptr<X509, OpenSslDeleter<X509_free>> certificate(
        PEM_read_bio_X509(reader.get(), nullptr, nullptr, nullptr));
    if (certificate == nullptr) break;
    certificates.push_back(SummarizeCertificate("", certificate.get()));
  }
  ERR_clear_error();
  return certificates;
}

}  // namespace orbitmq::net
