// SPDX-License-Identifier: Apache-2.0
// Implements remoting/transport/system/process.h for Windows.
#include <winsock2.h>

#include <ws2tcpip.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <span>
#include <string>
#include <vector>

#include <iphlpapi.h>
#include <wincrypt.h>

// These undo macros of wincrypt.h, so they must follow it.
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "common/env/windows_text.h"
#include "remoting/transport/system/process.h"

namespace orbitmq::net {
namespace {

// Prefers an adapter with a gateway to those of virtual machines and containers.
std::string FindAdapterAddress() {
  constexpr ULONG kFlags = GAA_FLAG_INCLUDE_GATEWAYS | GAA_FLAG_SKIP_MULTICAST | GAA_FLAG_SKIP_DNS_SERVER;
  ULONG bytes = 0;
  GetAdaptersAddresses(AF_INET, kFlags, nullptr, nullptr, &bytes);
  std::vector<IP_ADAPTER_ADDRESSES> adapters((bytes / sizeof(IP_ADAPTER_ADDRESSES)) + 1);
  if (GetAdaptersAddresses(AF_INET, kFlags, nullptr, adapters.data(), &bytes) != NO_ERROR) return {};
  std::string first;
  for (const IP_ADAPTER_ADDRESSES* adapter = adapters.data(); adapter != nullptr; adapter = adapter->Next) {
    if (adapter->IfType == IF_TYPE_SOFTWARE_LOOPBACK || adapter->OperStatus != IfOperStatusUp ||
        adapter->FirstUnicastAddress == nullptr)
      continue;
    auto* address = reinterpret_cast<sockaddr_in*>(adapter->FirstUnicastAddress->Address.lpSockaddr);
    std::array<char, INET_ADDRSTRLEN> text{};
    inet_ntop(AF_INET, &address->sin_addr, text.data(), text.size());
    if (adapter->FirstGatewayAddress != nullptr) return text.data();
    if (first.empty()) first = text.data();
  }
  return first;
}

// The store also has authorities that are trusted only to sign code or mail.
bool MayIdentifyServers(const CERT_CONTEXT* certificate) {
  DWORD bytes = 0;
  if (CertGetEnhancedKeyUsage(certificate, 0, nullptr, &bytes) == 0)
    return GetLastError() == static_cast<DWORD>(CRYPT_E_NOT_FOUND);
  std::vector<CERT_ENHKEY_USAGE> usage((bytes / sizeof(CERT_ENHKEY_USAGE)) + 1);
  SetLastError(0);
  if (CertGetEnhancedKeyUsage(certificate, 0, usage.data(), &bytes) == 0) return false;
  const std::span purposes(usage.front().rgpszUsageIdentifier, usage.front().cUsageIdentifier);
  if (purposes.empty()) return GetLastError() == static_cast<DWORD>(CRYPT_E_NOT_FOUND);  // No restriction.
  return std::ranges::any_of(purposes,
                             [](const char* id) { return std::strcmp(id, szOID_PKIX_KP_SERVER_AUTH) == 0; });
}

bool IsInStore(HCERTSTORE store, const CERT_CONTEXT* certificate) {
  if (store == nullptr) return false;
  const CERT_CONTEXT* found =
      CertFindCertificateInStore(store, X509_ASN_ENCODING, 0, CERT_FIND_EXISTING, certificate, nullptr);
  if (found != nullptr) CertFreeCertificateContext(found);
  return found != nullptr;
}

}  // namespace

ProcessIdentity DetectProcessIdentity() {
  std::array<wchar_t, 256> name{};
  auto size = static_cast<DWORD>(name.size());
  GetComputerNameExW(ComputerNameDnsHostname, name.data(), &size);
  ProcessIdentity identity;
  identity.host_name = FromUtf16(name.data());
  identity.ip = FindAdapterAddress();
  identity.pid = static_cast<decltype(identity.pid)>(GetCurrentProcessId());
  return identity;
}

// A console would show bytes in its own code page.
void WriteToStderr(std::string_view text) {
  HANDLE stream = GetStdHandle(STD_ERROR_HANDLE);
  const std::wstring wide = ToUtf16(text);
  DWORD count = 0;
  if (!wide.empty() && GetConsoleMode(stream, &count) != 0) {
    WriteConsoleW(stream, wide.data(), static_cast<DWORD>(wide.size()), &count, nullptr);
  } else {
    WriteFile(stream, text.data(), static_cast<DWORD>(text.size()), &count, nullptr);
  }
}

// OpenSSL's default paths are those of the machine that built it, where any user might put a certificate.
void LoadSystemTrust(ssl_ctx_st* context) {
  // The user's store includes the machine's.
  HCERTSTORE store = CertOpenSystemStoreW(0, L"ROOT");
  if (store == nullptr) return;
  HCERTSTORE distrusted = CertOpenSystemStoreW(0, L"Disallowed");
  for (const CERT_CONTEXT* at = nullptr; (at = CertEnumCertificatesInStore(store, at)) != nullptr;) {
    if (!MayIdentifyServers(at) || IsInStore(distrusted, at)) continue;
    const unsigned char* encoded = at->pbCertEncoded;
    X509* authority = d2i_X509(nullptr, &encoded, static_cast<long>(at->cbCertEncoded));
    if (authority != nullptr) X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority);
    X509_free(authority);
  }
  if (distrusted != nullptr) CertCloseStore(distrusted, 0);
  CertCloseStore(store, 0);
  ERR_clear_error();
}

}  // namespace orbitmq::net
