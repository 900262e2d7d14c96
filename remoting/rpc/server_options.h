// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/config/config.h"
#include "remoting/rpc/rpc_server.h"
#include "remoting/transport/tls.h"

namespace orbitmq::net {

enum class ClientAuth : uint8_t { kNone, kOptional, kRequire };

// TLS options for brokers and NameServers. Apache reads them from Java system properties or from
// tls.config.file; OrbitMQ reads them from the main configuration file.
struct TlsServerSettings {
  bool asks_for_client_certificate() const {
    return need_client_certificate || client_auth != ClientAuth::kNone;
  }

  TlsMode mode = TlsMode::kPermissive;
  bool test_mode = true;  // As in Apache: use a self-signed certificate if no files are configured.
  std::string certificate_path;
  std::string private_key_path;
  std::string private_key_password;
  std::string trusted_ca_path;
  bool need_client_certificate = false;
  ClientAuth client_auth = ClientAuth::kNone;  // kNone leaves it to need_client_certificate.
  std::string protocols;
  std::string ciphers;
  // For outgoing connections, such as those of a broker to NameServers and other brokers.
  bool client_enable = false;         // kEnforcing mode implies this (OutgoingUsesTls).
  std::optional<bool> client_verify;  // As written; see VerifiesServers.
  std::string client_trusted_ca_path;
  // The client certificate for servers that request one. If empty, the server certificate is used.
  std::string client_certificate_path;
  std::string client_key_path;
  std::string client_key_password;
};

inline bool OutgoingUsesTls(const TlsServerSettings& settings) {
  return settings.client_enable || settings.mode == TlsMode::kEnforcing;
}

// Whether outgoing TLS connections verify the peer's certificate (decision 0193).
inline bool VerifiesServers(const TlsServerSettings& settings) {
  return settings.client_verify.value_or(!settings.client_trusted_ca_path.empty() ||
                                         settings.mode == TlsMode::kEnforcing);
}

const OptionTable<TlsServerSettings>& TlsServerOptionTable();

// Null if the mode is kDisabled. Errors name the option and the file.
Result<std::shared_ptr<TlsContext>> NewServerTlsContext(const TlsServerSettings& settings);
// The context for outgoing connections; null unless OutgoingUsesTls. See TlsOptions::own_address.
Result<std::shared_ptr<TlsContext>> NewOutgoingTlsContext(const TlsServerSettings& settings,
                                                          std::string own_address = {});

}  // namespace orbitmq::net
