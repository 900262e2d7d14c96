// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/env/network.h"

struct ssl_st;

namespace orbitmq::net {

// Files are in PEM format; empty = not used. The server's defaults are those of Apache's TlsSystemConfig.
struct TlsOptions {
  std::string certificate_path;
  std::string private_key_path;
  std::string private_key_password;
  // Client: empty = the system's certificates. Server: needed to verify clients.
  std::string trusted_ca_path;
  // Client: verify certificate and host name. Server: require a client certificate if trusted_ca_path is set.
  bool verify_peer = true;
  // Server: generate a self-signed certificate if no files are set (Apache's test mode).
  bool test_mode_self_signed = false;
  bool peer_certificate_optional = false;  // Server: verify_peer applies only to a client that presents one.
  // Comma-separated lists, as in Apache's tls.protocols and tls.ciphers. Empty means OpenSSL's defaults, of
  // which a server accepts only the suites with forward secrecy and AEAD.
  std::string protocols{};
  std::string ciphers{};
  // Client: "ip:port" of a listener in this process. No impostor can be there, so it is not verified.
  std::string own_address{};
  // Client: appended to the error if a certificate is rejected.
  std::string verify_remedy{};
};

// An OpenSSL context, shared by connections. Threads: any.
class TlsContext {
 public:
  // Both fail with kInvalidArgument or kIoError, naming the file and OpenSSL's reason.
  static Result<std::shared_ptr<TlsContext>> NewServer(const TlsOptions& options);
  static Result<std::shared_ptr<TlsContext>> NewClient(const TlsOptions& options);
  virtual ~TlsContext() = default;

  virtual bool has_files() const = 0;
  // Reads the files again if one has changed since they were last loaded, and returns whether it did. New
  // connections use the result; after an error, which is returned once per change, they use the previous
  // files. Blocks. Calls must not overlap.
  virtual Result<bool> ReloadIfChanged() = 0;
};

// Returns a new OpenSSL session for a library that does its own I/O, or null if memory is exhausted. The
// caller owns it.
ssl_st* NewOpenSslSession(const TlsContext& context);

// The first byte of a TLS ClientHello. A plain frame starts with 0x00.
inline constexpr unsigned char kTlsHandshakeByte = 0x16;

// The application protocol that a server selects if the client offers it. gRPC clients require "h2".
enum class Alpn : uint8_t { kNone, kHttp2 };

// Adds TLS to any Connection. OpenSSL never sees a socket, so TLS also runs in the simulator. The returned
// connection delivers plaintext. A failed handshake calls OnClosed with OpenSSL's reason.
std::unique_ptr<Connection> WrapServerTls(std::shared_ptr<TlsContext> context,
                                          std::unique_ptr<Connection> raw, Alpn alpn = Alpn::kNone);
// `host_name` must match the certificate.
std::unique_ptr<Connection> WrapClientTls(std::shared_ptr<TlsContext> context,
                                          std::unique_ptr<Connection> raw, const std::string& host_name);

}  // namespace orbitmq::net
