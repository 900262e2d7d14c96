// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/authenticator.h"

#include <openssl/crypto.h>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/request_signature.h"

namespace orbitmq::net {
namespace {

// The texts start with Apache's, which users search for.
Status NotAuthenticated(std::string_view text) { return {StatusCode::kPermissionDenied, text}; }

// Apache's mqadmin sends a change of its own password to each broker in turn, still signed with the old one,
// although the first request has changed it everywhere. The new password in the body proves the sender.
bool RepeatsOwnPasswordChange(const Authenticator::Claim& claim, std::string_view password) {
  constexpr size_t kBodyBytesMax = 1024;
  const proto::CommandView* request = claim.command;
  if (request == nullptr || request->code != proto::RequestCode::kAuthUpdateUser ||
      request->body.size() > kBodyBytesMax || request->Ext("username") != claim.access_key) {
    return false;
  }
  const auto user = proto::DecodeBody<proto::UserInfo>(request->body);
  return user.ok() && user->password && !password.empty() && user->password->size() == password.size() &&
         CRYPTO_memcmp(user->password->data(), password.data(), password.size()) == 0;
}

}  // namespace

Status Authenticator::WrongCredentials() {
  return NotAuthenticated("check signature failed. The user or the password is wrong.");
}

Status Authenticator::NeedsTls(std::string_view user) {
  if (user == kServerAccessKey)
    return NotAuthenticated(
        "the cluster key needs TLS. Set tls.server.mode=enforcing on the sending server.");
  return NotAuthenticated(
      StrCat("User:", user, " is a super user and needs TLS. Connect with TLS, or as a normal user."));
}

Authenticator::Claim Authenticator::ClaimOf(const ServerRequest& request) {
  // The C++ client sends an empty access key if it has no credentials.
  return {*request.peer(), request.command().Ext(kAccessKeyField).value_or(""), &request.command()};
}

std::string_view Authenticator::ClaimedUser(const Claim& claim) const {
  if (!claim.peer.verified_user().empty()) return claim.peer.verified_user();
  if (claim.command != nullptr && options_.cluster_key &&
      options_.cluster_key->IsNamedAsCosigner(*claim.command))
    return kServerAccessKey;
  if (!claim.access_key.empty() || !options_.certificate_authentication) return claim.access_key;
  return claim.peer.certificate_name();
}

Status Authenticator::Verify(const Claim& claim, const Passwords& passwords, bool proven) {
  const std::string_view name = ClaimedUser(claim);
  if (name.empty())
    return NotAuthenticated("username cannot be null. This server requires an access key and a secret key.");
  // The cluster key cannot be guessed, and a limit would let a local client interrupt replication.
  if (name == kServerAccessKey) {
    if (claim.command != nullptr && options_.cluster_key->HasSigned(*claim.command)) return {};
    return NotAuthenticated("check signature failed. All servers must have the same clusterKeyFile.");
  }
  if (!claim.peer.verified_user().empty()) return passwords.current.empty() ? WrongCredentials() : Status();
  if (claim.access_key.empty()) {
    if (!passwords.current.empty()) return {};
    return NotAuthenticated(StrCat("User:", Printable(name), " of the client certificate is not found."));
  }
  if (claim.outdated) {
    return NotAuthenticated(
        "check signature failed. Its date is more than two days from the server's; check the client's "
        "clock.");
  }
  const HostAddress& host = claim.peer.remote_host();
  if (!proven && !failures_.AllowsAttempt(host, name)) return NotAuthenticated(kTooManyFailuresText);
  // Every failure costs two verifications, so that the response time does not reveal whether the user exists.
  for (const std::string_view password : {passwords.current, passwords.previous}) {
    const bool valid = claim.command != nullptr
                           ? HasValidSignature(*claim.command, password)
                           : IsHexSignatureOf(claim.signed_text, password, claim.hex_signature);
    if (valid && !password.empty()) return {};
  }
  if (RepeatsOwnPasswordChange(claim, passwords.current)) return {};
  failures_.RecordFailure(
      host, name,
      passwords.current.empty() ? FailureLimiter::Name::kUnknown : FailureLimiter::Name::kOfAUser);
  return WrongCredentials();
}

}  // namespace orbitmq::net
