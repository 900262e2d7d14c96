// SPDX-License-Identifier: Apache-2.0
// The socket declarations, and the functions that Windows names differently from POSIX (decision 0157).
#pragma once

#include <clocale>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <string_view>

#ifdef _WIN32
#include <winsock2.h>

#include <ws2tcpip.h>
#else
#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>
#endif

#ifdef __APPLE__
#include <xlocale.h>
#endif

namespace orbitmq {

#ifdef _WIN32

using SocketHandle = intptr_t;  // As in libevent, so that the invalid socket is -1 everywhere.

// Call it before any function of the socket library.
inline void StartSocketLibrary() {
  WSADATA unused;
  [[maybe_unused]] static const int started = WSAStartup(MAKEWORD(2, 2), &unused);
}

inline void ToUtcParts(std::time_t seconds, std::tm& parts) { gmtime_s(&parts, &seconds); }
inline void ToLocalParts(std::time_t seconds, std::tm& parts) { localtime_s(&parts, &seconds); }
inline std::time_t FromUtcParts(std::tm& parts) { return _mkgmtime(&parts); }

// The application's locale may have a decimal comma.
inline double StrtodInCLocale(const char* text, char** end) {
  static const _locale_t kCLocale = _create_locale(LC_ALL, "C");
  return _strtod_l(text, end, kCLocale);
}

inline bool ContainsBytes(std::string_view whole, std::string_view part) {
  return whole.find(part) != std::string_view::npos;
}

#else

using SocketHandle = int;

inline void StartSocketLibrary() {}

inline void ToUtcParts(std::time_t seconds, std::tm& parts) { gmtime_r(&seconds, &parts); }
inline void ToLocalParts(std::time_t seconds, std::tm& parts) { localtime_r(&seconds, &parts); }
inline std::time_t FromUtcParts(std::tm& parts) { return timegm(&parts); }

inline double StrtodInCLocale(const char* text, char** end) {
  static auto* const kCLocale = newlocale(LC_ALL_MASK, "C", nullptr);
  return strtod_l(text, end, kCLocale);
}

// A peer's filter could make string_view::find take quadratic time in a broker.
inline bool ContainsBytes(std::string_view whole, std::string_view part) {
  return memmem(whole.data(), whole.size(), part.data(), part.size()) != nullptr;
}

#endif

}  // namespace orbitmq
