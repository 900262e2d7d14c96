// SPDX-License-Identifier: Apache-2.0
// Decides whether a server may serve other machines. Without authentication or required client certificates,
// it may only if allowAnonymous is set (decision 0192). Pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "remoting/access/access_options.h"

namespace orbitmq::net {

// What a server's configuration says about its network. It refers to the options, which must outlive it.
struct Exposure {
  struct Host {
    std::string_view key;  // The option that names it.
    std::string name;
  };

  // Adds an address that the server advertises, or that of a peer. Empty values and malformed lists add
  // nothing; their options have their own checks.
  void AddHost(std::string_view key, std::string_view host);
  void AddEndpoints(std::string_view key, std::string_view list);

  const AccessOptions& access;
  const TlsServerSettings& tls;
  std::string_view bind_address{};
  std::string_view metrics_host{};     // Empty unless the metrics have an address of their own.
  std::string advertised_host{};       // At which others expect this server. May be empty.
  bool plaintext_replication = false;  // The replication port then asks for no certificate.
  bool prefers_loopback = false;       // Even if it may serve other machines, unless `hosts` names one.
  std::vector<Host> hosts{};
};

// Whether `host` stands for every address of the machine.
bool IsWildcard(std::string_view host);

// Whether every port that gives access to messages or settings rejects strangers.
bool IsSecured(const Exposure& server);

// Where the server listens if bindAddress is omitted.
std::string DefaultBindAddress(const Exposure& server);

// Returns AnonymousAccessError if the configuration asks for the network, but the server may not serve it.
Status CheckExposure(const Exposure& server);

// A kInvalidArgument error with both remedies. `request` is the setting that asks for the network.
Status AnonymousAccessError(const Exposure& server, std::string_view request);

// The startup line of a server that listens only on loopback, with a line feed. Otherwise empty.
std::string LoopbackNotice(const Exposure& server);

// Warns if a server that is not secured listens beyond loopback.
void WarnIfOpenToNetwork(Logger& log, const Exposure& server);

}  // namespace orbitmq::net
