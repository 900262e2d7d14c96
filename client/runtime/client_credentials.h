// SPDX-License-Identifier: Apache-2.0
// Finds and validates a client's credentials, and signs its requests with them. Threads: any.
#pragma once

#include "orbitmq/client_options.h"
#include "orbitmq/result.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::client {

// The names of the environment variables, for error messages.
inline constexpr char kCredentialsVariables[] = "ORBITMQ_ACCESS_KEY and ORBITMQ_SECRET_KEY";

// Returns the credentials in the environment, without validating them.
ClientCredentials CredentialsFromEnvironment();

// Returns kInvalidArgument unless `credentials` are empty or have both keys. The error quotes no value.
Status CheckCredentials(const ClientCredentials& credentials);

// Returns null if `credentials` are empty.
net::RequestSigner NewSigner(ClientCredentials credentials);

// Validates the credentials of `options` and returns their signer, or null if there are none. If `options`
// has neither credentials nor a provider, first sets its credentials from the environment.
Result<net::RequestSigner> ResolveCredentials(ClientOptions& options);

// Whether access control rejected the request. Brokers use the same response code while an operator has
// disabled reads or writes, which the client must ride out instead.
bool IsAccessDenial(const Status& error);

}  // namespace orbitmq::client
