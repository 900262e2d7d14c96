// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/exposure.h"

#include <algorithm>

#include "common/base/strings.h"

namespace orbitmq::net {
namespace {

bool MayServeNetwork(const Exposure& server) { return server.access.allow_anonymous || IsSecured(server); }

const Exposure::Host* FindRemoteHost(const Exposure& server) {
  const auto remote =
      std::ranges::find_if(server.hosts, [](const Exposure::Host& host) { return !IsLoopback(host.name); });
  return remote == server.hosts.end() ? nullptr : &*remote;
}

// An operator who has configured some protection needs to know why it does not count.
std::string_view WeaknessOf(const Exposure& server) {
  if (server.access.dry_run) return "accessControlDryRun serves every request";
  if (!server.tls.asks_for_client_certificate()) return "this server has no authentication";
  if (server.tls.mode != TlsMode::kEnforcing)
    return "clients need no certificate unless tls.server.mode=enforcing";
  if (server.tls.client_auth == ClientAuth::kOptional) return "client certificates are optional";
  if (server.plaintext_replication) return "with haPlainTextEnable, replication needs no client certificate";
  return "it has no login";
}

std::string Remedies(const Exposure& server) {
  return StrCat("secure it (mqadmin initSecurity), or set allowAnonymous=true",
                server.access.in_container ? " (docker run -e ORBITMQ_SET_ALLOW_ANONYMOUS=true)" : "");
}

}  // namespace

void Exposure::AddHost(std::string_view key, std::string_view host) {
  if (!host.empty()) hosts.push_back({key, std::string(host)});
}

void Exposure::AddEndpoints(std::string_view key, std::string_view list) {
  const auto endpoints = ParseEndpoints(list);
  if (!endpoints.ok()) return;
  for (const Endpoint& endpoint : *endpoints) AddHost(key, endpoint.host);
}

bool IsWildcard(std::string_view host) { return host.empty() || host == "0.0.0.0" || host == "::"; }

bool IsSecured(const Exposure& server) {
  return server.access.enforced() || (RequiresClientCertificate(server.tls) && !server.plaintext_replication);
}

std::string DefaultBindAddress(const Exposure& server) {
  // No published port leads to a container's loopback address, so an error is more useful there.
  if (server.access.in_container) return "0.0.0.0";
  if (MayServeNetwork(server) && (!server.prefers_loopback || FindRemoteHost(server) != nullptr))
    return "0.0.0.0";
  const std::string& advertised = server.advertised_host;
  return IsLoopback(advertised) && advertised != "localhost" ? advertised : "127.0.0.1";
}

Status CheckExposure(const Exposure& server) {
  if (MayServeNetwork(server)) return {};
  if (!IsLoopback(server.bind_address))
    return AnonymousAccessError(server, StrCat("bindAddress=", Printable(server.bind_address)));
  if (!server.metrics_host.empty() && !IsLoopback(server.metrics_host))
    return AnonymousAccessError(server, StrCat("metricsPromExporterHost=", Printable(server.metrics_host)));
  if (const Exposure::Host* remote = FindRemoteHost(server))
    return AnonymousAccessError(server, StrCat(Printable(remote->name, 256), " in ", remote->key));
  return {};
}

Status AnonymousAccessError(const Exposure& server, std::string_view request) {
  return {StatusCode::kInvalidArgument,
          StrCat(request, " asks for the network, but ", WeaknessOf(server),
                 ", so anyone who can connect would have full access; either ", Remedies(server))};
}

std::string LoopbackNotice(const Exposure& server) {
  if (!IsLoopback(server.bind_address)) return "";
  return StrCat("Only this machine can connect, at ", server.bind_address,
                ". To serve others, set bindAddress=0.0.0.0",
                MayServeNetwork(server) ? "" : StrCat(", and either ", Remedies(server)), "\n");
}

void WarnIfOpenToNetwork(Logger& log, const Exposure& server) {
  if (IsSecured(server) || IsLoopback(server.bind_address)) return;
  log.Warn(
      "access control is off and allowAnonymous is set, so anyone who can reach this server can read and "
      "delete all messages; see authenticationEnabled",
      {{"bindAddress", server.bind_address}});
}

}  // namespace orbitmq::net
