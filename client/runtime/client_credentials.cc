// SPDX-License-Identifier: Apache-2.0
#include "client/runtime/client_credentials.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "client/runtime/user_code.h"
#include "common/env/platform.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/request_signature.h"

namespace orbitmq::client {
namespace {

Result<ClientCredentials> CallProvider(CredentialsProvider& provider) {
  ClientCredentials credentials;
  // The exception's message is dropped, because it may contain a secret.
  if (!RunUserCode([&] { credentials = provider.Get(); }).ok())
    return Status(StatusCode::kInvalidArgument, "Get() threw an exception");
  if (credentials.access_key.empty() || credentials.secret_key.empty())
    return Status(StatusCode::kInvalidArgument, "Get() must return both an access_key and a secret_key");
  return credentials;
}

void SignWith(const ClientCredentials& credentials, proto::Command& request) {
  net::SignRequest(request, credentials.access_key, credentials.secret_key, credentials.security_token);
}

}  // namespace

ClientCredentials CredentialsFromEnvironment() {
  return {.access_key = EnvironmentVariable("ORBITMQ_ACCESS_KEY"),
          .secret_key = EnvironmentVariable("ORBITMQ_SECRET_KEY"),
          .security_token = EnvironmentVariable("ORBITMQ_SECURITY_TOKEN")};
}

Status CheckCredentials(const ClientCredentials& credentials) {
  if (credentials == ClientCredentials()) return {};
  if (credentials.access_key.empty())
    return {StatusCode::kInvalidArgument, "the access key is missing; set both keys or no credentials"};
  if (credentials.secret_key.empty())
    return {StatusCode::kInvalidArgument, "the secret key is missing; set both keys or no credentials"};
  return {};
}

net::RequestSigner NewSigner(ClientCredentials credentials) {
  if (credentials == ClientCredentials()) return nullptr;
  return [fixed = std::move(credentials)](proto::Command& request) { SignWith(fixed, request); };
}

Result<net::RequestSigner> ResolveCredentials(ClientOptions& options) {
  const bool given = options.credentials != ClientCredentials();
  if (!options.credentials_provider) {
    if (!given) options.credentials = CredentialsFromEnvironment();
    const Status valid = CheckCredentials(options.credentials);
    if (!valid.ok()) return valid.Annotate(given ? "ClientOptions::credentials" : kCredentialsVariables);
    return NewSigner(options.credentials);
  }
  if (given) {
    return Status(StatusCode::kInvalidArgument,
                  "ClientOptions::credentials and credentials_provider are both set; use only one of them");
  }
  if (const auto first = CallProvider(*options.credentials_provider); !first.ok())
    return first.status().Annotate("ClientOptions::credentials_provider");
  return net::RequestSigner([provider = options.credentials_provider](proto::Command& request) {
    if (const auto current = CallProvider(*provider); current.ok()) SignWith(*current, request);
  });
}

bool IsAccessDenial(const Status& error) {
  // Parts of Apache's remarks for the permissions of a broker, a topic or a group.
  constexpr std::string_view kConfigurationRemarks[] = {" is forbidden", "subscription group no permission",
                                                        "can not consume by broadcast"};
  const auto mentioned = [&error](std::string_view remark) {
    return error.text().find(remark) != std::string_view::npos;
  };
  return error.wire_code() == proto::ResponseCode::kNoPermission &&
         error.code() == StatusCode::kPermissionDenied &&
         std::ranges::none_of(kConfigurationRemarks, mentioned);
}

}  // namespace orbitmq::client
