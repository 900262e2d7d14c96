// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

#include "remoting/access/access_options.h"
#include "remoting/access/failure_limiter.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::net {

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

  // The request's access key, or else the name in the client certificate if that is enabled, or else empty.
  // The result is unverified, and is valid as long as the request's command.
  std::string_view ClaimedUser(const ServerRequest& request) const;
  // Returns kPermissionDenied, with a text for the client, unless the ClaimedUser sent the request.
  // kServerAccessKey needs no `passwords`. `proven` says that this connection has authenticated as the same
  // user before, which exempts it from the limit on failures.
  Status Verify(const ServerRequest& request, const Passwords& passwords, bool proven);

  // One error covers an unknown user and a wrong password, so that it does not reveal which users exist.
  static Status WrongCredentials();

 private:
  const AccessOptions& options_;
  FailureLimiter failures_;
};

}  // namespace orbitmq::net
