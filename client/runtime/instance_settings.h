// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "common/base/endpoint.h"
#include "orbitmq/client_options.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::client {

// Returns ClientOptions::namesrv_addr, or else the environment variable.
std::string NamesrvAddresses(const ClientOptions& options);
Result<std::vector<Endpoint>> ParseNamesrvAddresses(const std::string& addresses);

// The settings of a ClientInstance. Prepare() validates them and creates the parts that can fail.
struct InstanceSettings {
  ClientOptions options;
  std::string namesrv_addr;
  std::string client_id;
  std::vector<Endpoint> namesrvs;
  std::shared_ptr<net::TlsContext> tls;
  net::RequestSigner sign;

  Status Prepare();
  // `log` must outlive the RPC client.
  net::RpcClientOptions RpcOptions(Logger& log) const;
  // Clients with the same id must agree on certain options. Returns the name of the first such option that
  // differs from `first`, or an empty string.
  std::string FirstDifferingOption(const InstanceSettings& first) const;
};

}  // namespace orbitmq::client
