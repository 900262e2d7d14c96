// SPDX-License-Identifier: Apache-2.0
// Implements remoting/transport/system/process.h for Linux and macOS.
#include <fcntl.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "common/base/system/c_library.h"
#include "common/env/platform.h"
#include "remoting/transport/system/process.h"

namespace orbitmq::net {
namespace {

// The networks of containers and virtual machines. A bridge with another name, such as br0, is the host's
// own.
bool IsGuestNetwork(std::string_view name) {
  constexpr std::string_view kPrefixes[] = {"docker", "br-",   "podman",  "cni",    "virbr",
                                            "lxcbr",  "lxdbr", "incusbr", "flannel"};
  return std::ranges::any_of(kPrefixes, [name](std::string_view prefix) { return name.starts_with(prefix); });
}

// Sets ip and bridge_ips.
void FindAddresses(ProcessIdentity& identity) {
  std::string first_bridge;
  ifaddrs* interfaces = nullptr;
  if (getifaddrs(&interfaces) != 0) interfaces = nullptr;
  for (const ifaddrs* entry = interfaces; entry != nullptr; entry = entry->ifa_next) {
    if (entry->ifa_addr == nullptr || entry->ifa_addr->sa_family != AF_INET) continue;
    char text[INET_ADDRSTRLEN] = "";
    inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(entry->ifa_addr)->sin_addr, text, sizeof(text));
    const bool for_guests = IsGuestNetwork(entry->ifa_name);
    if (for_guests) identity.bridge_ips.emplace_back(text);
    if ((entry->ifa_flags & IFF_LOOPBACK) != 0 || (entry->ifa_flags & IFF_UP) == 0) continue;
    std::string& first = for_guests ? first_bridge : identity.ip;
    if (first.empty()) first = text;
  }
  if (interfaces != nullptr) freeifaddrs(interfaces);
  if (identity.ip.empty()) identity.ip = first_bridge;
}

}  // namespace

ProcessIdentity DetectProcessIdentity() {
  ProcessIdentity identity;
  char name[256] = "";
  if (gethostname(name, sizeof(name) - 1) == 0) identity.host_name = name;
  FindAddresses(identity);
  identity.pid = getpid();
  if (FILE* file = std::fopen("/proc/sys/kernel/random/boot_id", "re")) {
    char id[64] = "";
    if (std::fscanf(file, "%63s", id) == 1) identity.boot_id = id;
    std::fclose(file);
  }
  return identity;
}

void WriteToStderr(std::string_view text) {
  // If stderr was closed, one of our sockets or files may have taken its number. Unlike an inherited or
  // redirected stream, those are closed on exec.
  const int flags = fcntl(STDERR_FILENO, F_GETFD);
  if (flags < 0 || (flags & FD_CLOEXEC) != 0) return;
#ifdef F_SETNOSIGPIPE
  // macOS sends SIGPIPE to the process instead of the writing thread.
  const int suppressed = fcntl(STDERR_FILENO, F_GETNOSIGPIPE);
  if (fcntl(STDERR_FILENO, F_SETNOSIGPIPE, 1) < 0) return;
#endif
  WriteFully(STDERR_FILENO, text);
#ifdef F_SETNOSIGPIPE
  if (suppressed == 0) fcntl(STDERR_FILENO, F_SETNOSIGPIPE, 0);
#endif
}

void LoadSystemTrust(ssl_ctx_st* context) {
  SSL_CTX_set_default_verify_paths(context);
  struct stat info {};
  const bool has_own_store = stat(X509_get_default_cert_dir(), &info) == 0 ||
                             std::getenv(X509_get_default_cert_file_env()) != nullptr ||
                             std::getenv(X509_get_default_cert_dir_env()) != nullptr;
  for (const char* path : kSystemCaBundles) {
    if (has_own_store || SSL_CTX_load_verify_locations(context, path, nullptr) == 1) break;
  }
  ERR_clear_error();
}

}  // namespace orbitmq::net
