// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/cli/tls_choice.h"

#include <algorithm>
#include <array>

#include "common/base/reason.h"
#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

constexpr std::string_view kAllowPlaintext = "allow-plaintext";
constexpr auto kFlags = std::to_array<std::string_view>({"tls", "tls-insecure", kAllowPlaintext});
constexpr auto kPaths = std::to_array<std::string_view>({"tls-ca", "tls-cert", "tls-key"});

template <class Names>
bool Contains(const Names& names, std::string_view name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

std::string Path(const TlsSettings& settings, std::string_view name) {
  const auto at = settings.find(name);
  return at == settings.end() ? std::string() : at->second;
}

bool Flag(const TlsSettings& settings, std::string_view name, bool fallback) {
  const auto at = settings.find(name);
  return at == settings.end() ? fallback : ParseBool(at->second).value_or(fallback);
}

}  // namespace

Status CheckTlsSetting(std::string_view name, std::string_view value) {
  if (Contains(kFlags, name)) {
    if (ParseBool(value)) return {};
    return {StatusCode::kInvalidArgument,
            StrCat(name, " is '", Printable(value), "', which is neither true nor false")};
  }
  if (!Contains(kPaths, name)) {
    return {StatusCode::kInvalidArgument, StrCat("unknown setting '", Printable(name), "'; valid settings: ",
                                                 Join(kFlags, ", "), ", ", Join(kPaths, ", "))};
  }
  if (!value.empty()) return {};
  return {StatusCode::kInvalidArgument, StrCat(name, " requires a file name")};
}

TlsSettings TlsSettingsOf(const Arguments& arguments) {
  TlsSettings settings;
  for (const std::string_view name : kFlags) {
    if (arguments.Has(name)) settings.emplace(name, "true");
  }
  for (const std::string_view name : kPaths) {
    if (arguments.Has(name)) settings.emplace(name, arguments.Text(name));
  }
  return settings;
}

std::string TlsSettingsText(const TlsSettings& settings) {
  std::string out;
  for (const auto& [name, value] : settings) {
    StrAppend(out, out.empty() ? "" : " ", name, value == "true" ? "" : StrCat("=", value));
  }
  return out;
}

Result<ClientTlsOptions> ChooseTls(const TlsSources& sources) {
  TlsSettings chosen;
  for (const TlsSettings* source : {&sources.options, &sources.context, &sources.environment}) {
    if (!chosen.empty()) break;
    for (const auto& [name, value] : *source) {
      if (Status valid = CheckTlsSetting(name, value); !valid.ok()) return valid;
    }
    chosen = *source;
    chosen.erase(std::string(kAllowPlaintext));  // It must not turn off the TLS of a later source.
  }
  ClientTlsOptions tls;
  tls.enabled = Flag(chosen, "tls", !chosen.empty());
  tls.trusted_ca_path = Path(chosen, "tls-ca");
  tls.certificate_path = Path(chosen, "tls-cert");
  tls.private_key_path = Path(chosen, "tls-key");
  tls.private_key_password = sources.key_password;
  tls.verify_peer = !Flag(chosen, "tls-insecure", false);
  if (tls.certificate_path.empty() != tls.private_key_path.empty()) {
    return Status(StatusCode::kInvalidArgument, "--tls-cert and --tls-key must be specified together");
  }
  return tls;
}

bool AllowsPlaintext(const TlsSources& sources) {
  return Flag(sources.options, kAllowPlaintext,
              Flag(sources.context, kAllowPlaintext, Flag(sources.environment, kAllowPlaintext, false)));
}

std::string TlsRemedy(const Status& failure, bool tls_enabled) {
  // Matches OpenSSL's error strings.
  const auto mentions = [&failure](std::string_view text) {
    return failure.text().find(text) != std::string_view::npos;
  };
  const bool closed = failure.reason() == Reason::kClosedByPeer;
  if (!tls_enabled) {
    if (!closed) return "";
    return "; try --tls, or see the server's log, because it may be out of file descriptors";
  }
  if (failure.reason() == Reason::kClosedInHandshake || mentions("wrong version number")) {
    return "; the server does not appear to support TLS: remove --tls and the TLS settings from the context "
           "and the environment, or set tls.server.mode on the server";
  }
  if (mentions("mismatch")) {
    return "; the server's certificate is for another name: connect with a name or address that it lists, or "
           "use --tls-insecure";
  }
  if (mentions("certificate verify failed")) {
    return "; pass the issuing CA's certificate with --tls-ca, or skip verification with --tls-insecure";
  }
  if (mentions("certificate required") || mentions("handshake failure") || mentions("bad certificate") ||
      mentions("unknown ca")) {
    return "; the server requires a trusted client certificate: use --tls-cert and --tls-key";
  }
  if (closed) {
    return "; the server may have stopped, or may require a client certificate (--tls-cert, --tls-key)";
  }
  return "";
}

}  // namespace orbitmq::tools
