// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/security/certificates.h"

#include <algorithm>
#include <ctime>
#include <memory>
#include <string_view>

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include "common/base/strings.h"
#include "common/message/message_codec.h"

namespace orbitmq::tools {
namespace {

constexpr int kAuthorityDays = 3650;
constexpr int kCertificateDays = 730;

template <class T, auto Free>
struct OpenSslDeleter {
  void operator()(T* object) const { Free(object); }
};
template <class T, auto Free>
using OpenSslPtr = std::unique_ptr<T, OpenSslDeleter<T, Free>>;
using BioPtr = OpenSslPtr<BIO, BIO_free>;
using KeyPtr = OpenSslPtr<EVP_PKEY, EVP_PKEY_free>;
using CertificatePtr = OpenSslPtr<X509, X509_free>;

Status OpenSslFailure(std::string_view what) {
  const char* reason = ERR_reason_error_string(ERR_get_error());
  ERR_clear_error();
  return {StatusCode::kFailedPrecondition, StrCat(what, ": ", reason == nullptr ? "unknown reason" : reason)};
}

BioPtr ReaderOf(const std::string& pem) {
  return BioPtr(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
}

KeyPtr ParseKey(const std::string& pem) {
  // Without a password, OpenSSL would prompt for one if the key is encrypted.
  char password[] = "";
  return KeyPtr(PEM_read_bio_PrivateKey(ReaderOf(pem).get(), nullptr, nullptr, password));
}

CertificatePtr ParseCertificate(const std::string& pem) {
  return CertificatePtr(PEM_read_bio_X509(ReaderOf(pem).get(), nullptr, nullptr, nullptr));
}

std::string TextOf(BIO* memory) {
  char* data = nullptr;
  const long bytes = BIO_get_mem_data(memory, &data);
  return {data, static_cast<size_t>(bytes)};
}

bool IsIpAddress(const std::string& host) { return ParseHostAddress(host, 0).ok(); }

bool AddExtensions(const CertificateRequest& request, X509* certificate, X509* issuer) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const auto add = [&](int id, const std::string& value) {
    const OpenSslPtr<X509_EXTENSION, X509_EXTENSION_free> extension(
        X509V3_EXT_conf_nid(nullptr, &context, id, value.c_str()));
    return extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
  };
  if (!add(NID_subject_key_identifier, "hash")) return false;
  if (request.use == CertificateUse::kAuthority)
    return add(NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
           add(NID_key_usage, "critical,keyCertSign,cRLSign");
  std::vector<std::string> names;
  for (const std::string& host : request.hosts)
    names.push_back(StrCat(IsIpAddress(host) ? "IP:" : "DNS:", host));
  return add(NID_basic_constraints, "critical,CA:FALSE") && add(NID_key_usage, "critical,digitalSignature") &&
         add(NID_ext_key_usage,
             request.use == CertificateUse::kServer ? "serverAuth,clientAuth" : "clientAuth") &&
         add(NID_authority_key_identifier, "keyid,issuer") &&
         (names.empty() || add(NID_subject_alt_name, Join(names, ",")));
}

bool SetSerialNumber(X509* certificate) {
  const OpenSslPtr<BIGNUM, BN_free> serial(BN_new());
  return serial != nullptr && BN_rand(serial.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr;
}

}  // namespace

Result<std::string> NewSecret(size_t bytes) {
  std::string secret(bytes, '\0');
  if (RAND_bytes(reinterpret_cast<unsigned char*>(secret.data()), static_cast<int>(bytes)) != 1)
    return OpenSslFailure("cannot generate random bytes");
  return AsciiLower(ToHex(secret));
}

Result<std::string> NewPrivateKey() {
  const KeyPtr key(EVP_EC_gen("P-256"));
  const BioPtr pem(BIO_new(BIO_s_mem()));
  if (key == nullptr || pem == nullptr ||
      PEM_write_bio_PrivateKey(pem.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) != 1) {
    return OpenSslFailure("cannot generate a private key");
  }
  return TextOf(pem.get());
}

Result<std::string> IssueCertificate(const CertificateRequest& request) {
  const bool self_signed = request.use == CertificateUse::kAuthority;
  const KeyPtr key = ParseKey(request.key);
  if (key == nullptr) return OpenSslFailure("its key is not an unencrypted PEM key");
  const KeyPtr signing_key = ParseKey(self_signed ? request.key : request.issuer_key);
  if (signing_key == nullptr) return OpenSslFailure("the CA's key is not an unencrypted PEM key");
  const CertificatePtr authority = self_signed ? nullptr : ParseCertificate(request.issuer_certificate);
  if (!self_signed &&
      (authority == nullptr || X509_check_private_key(authority.get(), signing_key.get()) != 1))
    return OpenSslFailure("the CA's certificate is invalid or does not match its key");
  const CertificatePtr owner(X509_new());
  const BioPtr pem(BIO_new(BIO_s_mem()));
  X509* certificate = owner.get();
  X509* issuer = self_signed ? certificate : authority.get();
  std::time_t now = request.now_ms / 1000;
  const auto* name = reinterpret_cast<const unsigned char*>(request.common_name.c_str());
  const bool issued = certificate != nullptr && pem != nullptr &&
                      X509_set_version(certificate, X509_VERSION_3) == 1 && SetSerialNumber(certificate) &&
                      // Valid from yesterday, to tolerate clock skew.
                      X509_time_adj_ex(X509_getm_notBefore(certificate), -1, 0, &now) != nullptr &&
                      X509_time_adj_ex(X509_getm_notAfter(certificate),
                                       self_signed ? kAuthorityDays : kCertificateDays, 0, &now) != nullptr &&
                      X509_set_pubkey(certificate, key.get()) == 1 &&
                      X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8,
                                                 name, -1, -1, 0) == 1 &&
                      X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) == 1 &&
                      AddExtensions(request, certificate, issuer) &&
                      X509_sign(certificate, signing_key.get(), EVP_sha256()) > 0 &&
                      PEM_write_bio_X509(pem.get(), certificate) == 1;
  if (!issued) return OpenSslFailure("cannot sign the certificate");
  return TextOf(pem.get());
}

Result<CertificateRequest> RenewalOf(const std::string& certificate) {
  const CertificatePtr parsed = ParseCertificate(certificate);
  char common_name[256] = "";
  if (parsed == nullptr || X509_NAME_get_text_by_NID(X509_get_subject_name(parsed.get()), NID_commonName,
                                                     common_name, sizeof(common_name)) < 0) {
    return OpenSslFailure("the certificate is invalid or has no common name");
  }
  CertificateRequest request{.common_name = common_name};
  const OpenSslPtr<GENERAL_NAMES, GENERAL_NAMES_free> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(parsed.get(), NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type != GEN_DNS && name->type != GEN_IPADD) continue;
    const BioPtr printed(BIO_new(BIO_s_mem()));
    if (printed == nullptr || GENERAL_NAME_print(printed.get(), name) != 1)
      return OpenSslFailure("cannot read the certificate's hosts");
    const std::string text = TextOf(printed.get());  // "DNS:name" or "IP Address:address".
    request.hosts.emplace_back(Trim(std::string_view(text).substr(text.find(':') + 1)));
  }
  return request;
}

Result<std::vector<std::string>> SplitCertificates(const std::string& pem) {
  const BioPtr reader = ReaderOf(pem);
  std::vector<std::string> certificates;
  while (const CertificatePtr certificate{PEM_read_bio_X509(reader.get(), nullptr, nullptr, nullptr)}) {
    const BioPtr text(BIO_new(BIO_s_mem()));
    if (text == nullptr || PEM_write_bio_X509(text.get(), certificate.get()) != 1)
      return OpenSslFailure("cannot encode a certificate");
    certificates.push_back(TextOf(text.get()));
  }
  if (certificates.empty() || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE)
    return OpenSslFailure("expected PEM certificates");
  ERR_clear_error();
  return certificates;
}

bool IsCertificateHost(const std::string& host) {
  if (IsIpAddress(host)) return true;
  const std::string name = AsciiLower(host);
  // A name of only digits and dots is a mistyped address.
  return name.size() <= 253 && name.find_first_not_of("0123456789.") != std::string::npos &&
         name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_.") == std::string::npos &&
         std::ranges::none_of(Split(name, '.'), &std::string_view::empty);
}

std::vector<std::string> HostsMissingFrom(const std::string& certificate, std::vector<std::string> hosts) {
  if (const CertificatePtr parsed = ParseCertificate(certificate)) {
    std::erase_if(hosts, [&parsed](const std::string& host) {
      return (IsIpAddress(host) ? X509_check_ip_asc(parsed.get(), host.c_str(), 0)
                                : X509_check_host(parsed.get(), host.data(), host.size(), 0, nullptr)) == 1;
    });
  }
  ERR_clear_error();
  return hosts;
}

}  // namespace orbitmq::tools
