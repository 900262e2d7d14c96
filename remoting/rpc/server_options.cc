// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/server_options.h"

#include <utility>

#include "common/base/strings.h"

namespace orbitmq::net {
namespace {

constexpr std::string_view kModes[] = {"disabled", "permissive", "enforcing"};

}  // namespace

const OptionTable<TlsServerSettings>& TlsServerOptionTable() {
  using S = TlsServerSettings;
  static constexpr std::string_view kClientAuths[] = {"none", "optional", "require"};
  static constexpr RejectedKey kRejected[] = {
      {"tls.config.file", "",
       "OrbitMQ reads no separate TLS file: copy its lines into this one and remove this key"}};
  static const OptionTable<S> table(
      {
          ChoiceOption<&S::mode>(
              "tls.server.mode", kModes, Reload::kNo,
              "Which incoming connections are accepted: plaintext only (disabled), plaintext "
              "and TLS (permissive), or TLS only (enforcing)."),
          BoolOption<&S::test_mode>(
              "tls.test.mode.enable", Reload::kNo,
              "Serve TLS with a generated self-signed certificate if no certificate files are configured."),
          TextOption<&S::certificate_path>("tls.server.certPath", Reload::kNo,
                                           "PEM file with the server's certificate chain."),
          TextOption<&S::private_key_path>("tls.server.keyPath", Reload::kNo,
                                           "PEM file with the private key for tls.server.certPath."),
          SecretOption<&S::private_key_password>("tls.server.keyPassword",
                                                 "Password for the private key in tls.server.keyPath."),
          TextOption<&S::trusted_ca_path>(
              "tls.server.trustCertPath", Reload::kNo,
              "PEM file with the certificate authorities trusted to sign client certificates."),
          BoolOption<&S::need_client_certificate>(
              "tls.server.authClient", Reload::kNo,
              "Require clients to present a certificate signed by an authority in tls.server.trustCertPath."),
          ChoiceOption<&S::client_auth>(
              "tls.server.need.client.auth", kClientAuths, Reload::kNo,
              "Apache's form of tls.server.authClient. With optional, a client needs no certificate, but one "
              "that it presents must be valid. With none, tls.server.authClient decides."),
          TextOption<&S::protocols>("tls.protocols", Reload::kNo,
                                    "Allowed TLS versions, separated by commas: TLSv1.2, TLSv1.3. If empty, "
                                    "both. Older ones are never allowed."),
          TextOption<&S::ciphers>(
              "tls.ciphers", Reload::kNo,
              "Allowed cipher suites, separated by commas, with their standard or "
              "OpenSSL names. If empty, the server accepts only suites with forward secrecy and AEAD."),
          BoolOption<&S::client_enable>(
              "tls.enable", Reload::kNo,
              "Use TLS for outgoing connections, such as a broker's connections to "
              "NameServers and other brokers. Implied by tls.server.mode=enforcing."),
          DerivedBoolOption<&S::client_verify, VerifiesServers>(
              "tls.client.authServer",
              "Verify the server's certificate chain and host name on outgoing TLS connections. If omitted, "
              "true with tls.client.trustCertPath or tls.server.mode=enforcing."),
          TextOption<&S::client_trusted_ca_path>(
              "tls.client.trustCertPath", Reload::kNo,
              "PEM file with the certificate authorities trusted on outgoing "
              "connections. If empty, the system trust store is used."),
          TextOption<&S::client_certificate_path>("tls.client.certPath", Reload::kNo,
                                                  "PEM file with the client certificate presented on "
                                                  "outgoing connections when the server requests "
                                                  "one. If empty, tls.server.certPath is used."),
          TextOption<&S::client_key_path>("tls.client.keyPath", Reload::kNo,
                                          "PEM file with the private key for tls.client.certPath."),
          SecretOption<&S::client_key_password>("tls.client.keyPassword",
                                                "Password for the private key in tls.client.keyPath."),
      },
      {}, kRejected);
  return table;
}

Result<std::shared_ptr<TlsContext>> NewServerTlsContext(const TlsServerSettings& settings) {
  if (settings.mode == TlsMode::kDisabled) return std::shared_ptr<TlsContext>();
  const bool files = !settings.certificate_path.empty() || !settings.private_key_path.empty();
  if (!files && !settings.test_mode) {
    if (settings.mode == TlsMode::kPermissive) return std::shared_ptr<TlsContext>();
    return Status(StatusCode::kInvalidArgument,
                  "tls.server.mode=enforcing needs tls.server.certPath and tls.server.keyPath");
  }
  if (settings.asks_for_client_certificate() && settings.trusted_ca_path.empty()) {
    return Status(StatusCode::kInvalidArgument,
                  StrCat(settings.need_client_certificate ? "tls.server.authClient=true"
                                                          : "tls.server.need.client.auth",
                         " needs tls.server.trustCertPath"));
  }
  TlsOptions options;
  options.certificate_path = settings.certificate_path;
  options.private_key_path = settings.private_key_path;
  options.private_key_password = settings.private_key_password;
  options.trusted_ca_path = settings.trusted_ca_path;
  options.verify_peer = settings.asks_for_client_certificate();
  options.peer_certificate_optional = settings.client_auth == ClientAuth::kOptional;
  options.protocols = settings.protocols;
  options.ciphers = settings.ciphers;
  options.test_mode_self_signed = !files;
  Result<std::shared_ptr<TlsContext>> context = TlsContext::NewServer(options);
  if (!context.ok()) return context.status().Annotate("TLS");
  return context;
}

Result<std::shared_ptr<TlsContext>> NewOutgoingTlsContext(const TlsServerSettings& settings,
                                                          std::string own_address) {
  if (!OutgoingUsesTls(settings)) return std::shared_ptr<TlsContext>();
  TlsOptions options;
  const bool own = settings.client_certificate_path.empty() && settings.client_key_path.empty();
  options.certificate_path = own ? settings.certificate_path : settings.client_certificate_path;
  options.private_key_path = own ? settings.private_key_path : settings.client_key_path;
  options.private_key_password = own ? settings.private_key_password : settings.client_key_password;
  options.trusted_ca_path = settings.client_trusted_ca_path;
  options.verify_peer = VerifiesServers(settings);
  options.own_address = std::move(own_address);
  if (options.verify_peer && options.trusted_ca_path.empty())
    options.verify_remedy = " (set tls.client.trustCertPath to the servers' CA)";
  options.protocols = settings.protocols;
  options.ciphers = settings.ciphers;
  Result<std::shared_ptr<TlsContext>> context = TlsContext::NewClient(options);
  if (!context.ok()) return context.status().Annotate("outgoing TLS");
  return context;
}

}  // namespace orbitmq::net
