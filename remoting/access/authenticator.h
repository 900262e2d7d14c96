// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

#include "remoting/access/access_options.h"
#include "remoting/access/failure_limiter.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::net {

// The remark of a request whose password was not even checked. Its response code must be that of a wrong one.
inline constexpr std::string_view kTooManyFailuresText =
    "check signature failed too often for this user from this address. Correct the credentials and retry.";

// Verifies who sent a request: by a user's signature, the cluster key or a client certificate. The caller
// looks up the ClaimedUser and passes their passwords to Verify.
//
// Threads: any.
class Authenticator final {
 public:
  struct Passwords {
    std::string_view current{};   // Empty if the user does not exist.
    std::string_view previous{};  // Empty unless a rotation is in progress.
  };

  // `options` must have been resolved, have a cluster key, and outlive this object.
  Authenticator(const Clock& clock, const AccessOptions& options) : options_(options), failures_(clock) {}

  // What a request says about its sender. The views must outlive the call to which it is passed.
  struct Claim {
    const Peer& peer;
    std::string_view access_key{};
    // A remoting request carries its own signature. Null for a gRPC call, which has the fields below.
    const proto::CommandView* command = nullptr;
    std::string_view signed_text{};
    std::string_view hex_signature{};
    bool outdated = false;  // The signed text is a time that is too far from now.
  };
  static Claim ClaimOf(const ServerRequest& request);

  // The user of an in-process connection, or else kServerAccessKey for a cosigned request, or else the access
  // key, or else the name in the client certificate if that is enabled, or else empty. It is unverified.
  std::string_view ClaimedUser(const Claim& claim) const;
  // Returns kPermissionDenied, with a text for the client, unless the ClaimedUser sent the request.
  // kServerAccessKey needs no `passwords`. `proven` says that this connection has authenticated as the same
  // user before, which exempts it from the limit on failures.
  Status Verify(const Claim& claim, const Passwords& passwords, bool proven);

  // One error covers an unknown user and a wrong password, so that it does not reveal which users exist.
  static Status WrongCredentials();
  // For a super user or the cluster key on a connection that is exempt from TLS. Return it only after Verify
  // has succeeded, so that it does not reveal who is a super user.
  static Status NeedsTls(std::string_view user);

 private:
  const AccessOptions& options_;
  FailureLimiter failures_;
};

}  // namespace orbitmq::net
