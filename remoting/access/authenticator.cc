// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/authenticator.h"

#include "common/base/strings.h"
#include "remoting/rpc/request_signature.h"

namespace orbitmq::net {
namespace {

// The texts start with Apache's, which users search for.
Status NotAuthenticated(std::string_view text) { return {StatusCode::kPermissionDenied, text}; }

// The C++ client sends an empty access key if it has no credentials.
std::string_view AccessKeyOf(const ServerRequest& request) {
  return request.command().Ext(kAccessKeyField).value_or("");
}

}  // namespace

Status Authenticator::WrongCredentials() {
  return NotAuthenticated("check signature failed. The user or the password is wrong.");
}

std::string_view Authenticator::ClaimedUser(const ServerRequest& request) const {
  const std::string_view access_key = AccessKeyOf(request);
  if (!access_key.empty() || !options_.certificate_authentication) return access_key;
  return request.peer()->certificate_name();
}

Status Authenticator::Verify(const ServerRequest& request, const Passwords& passwords, bool proven) {
  const proto::CommandView& command = request.command();
  const std::string_view name = ClaimedUser(request);
  if (name.empty())
    return NotAuthenticated("username cannot be null. This server requires an access key and a secret key.");
  // The cluster key cannot be guessed, and a limit would let a local client interrupt replication.
  if (name == kServerAccessKey) {
    if (options_.cluster_key->HasSigned(command)) return {};
    return NotAuthenticated("check signature failed. All servers must have the same clusterKeyFile.");
  }
  if (AccessKeyOf(request).empty()) {
    if (!passwords.current.empty()) return {};
    return NotAuthenticated(StrCat("User:", Printable(name), " of the client certificate is not found."));
  }
  const HostAddress& host = request.peer()->remote_host();
  if (!proven && !failures_.AllowsAttempt(host, name)) {
    return NotAuthenticated(
        "check signature failed too often for this user from this address. Correct the credentials and "
        "retry.");
  }
  // Every failure costs two verifications, so that the response time does not reveal whether the user exists.
  for (const std::string_view password : {passwords.current, passwords.previous}) {
    if (HasValidSignature(command, password) && !password.empty()) return {};
  }
  failures_.RecordFailure(host, name);
  return WrongCredentials();
}

}  // namespace orbitmq::net
