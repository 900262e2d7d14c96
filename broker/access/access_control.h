// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/access/denied_consumers.h"
#include "broker/access/required_rights.h"
#include "broker/access/user_connections.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/user_table.h"
#include "remoting/access/audit_log.h"
#include "remoting/access/authenticator.h"
#include "remoting/protocol/bodies/cluster/console_bodies.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Authenticates and authorizes each request before it is dispatched, and audits denials and administrative
// changes (decision 0130). A broker has one if it has a cluster key or an audit log.
//
// Threads: any. It must outlive all requests.
// Invariants:
//   1. A request is denied unless a rule allows it. Only dry-run mode and the whitelists make exceptions.
//   2. Managing users needs a super user's signature in every mode.
//   3. When a user loses a right or a password, every connection on which they have authenticated is closed,
//      which ends their parked requests and group memberships. A connection on which a super user has changed
//      users is closed a few seconds later, so that it still receives the response.
//   4. On a connection that is exempt from TLS, every request needs a normal user's signature in every mode.
class AccessControl final {
 public:
  struct Dependencies {
    Env& env;
    const SnapshotCell<BrokerOptions>& options;
    UserTable& users;
    const GroupTable& groups;
    const ConsumerOffsets& offsets;
    const net::RequestKind& (*kind_of)(int32_t code);  // The handler table's row for a served code.
  };
  AccessControl(const Dependencies& deps, std::unique_ptr<net::AuditLog> audit);

  // The server's net::RequestCheck.
  std::optional<net::Response> Check(const net::RequestKind& kind, net::ServerRequest& request,
                                     net::PrincipalRef& principal);

  // For the gRPC endpoint, which authenticates calls itself and must authorize what it forwards to other
  // brokers. Both audit a denial and return kPermissionDenied with a text for the client.
  //
  // Returns the caller, or null if authentication is off or has failed in dry-run mode. `code` names the call
  // in the audit log, and `previous` is the result for the client's previous call.
  Result<net::PrincipalRef> AuthenticateCall(const net::Authenticator::Claim& claim, int32_t code,
                                             const net::PrincipalRef& previous);
  // `caller` must be a result of AuthenticateCall.
  Status AuthorizeCall(const net::Principal& caller, const net::RequestKind& kind,
                       const proto::Command& request) const;

  // Whether Check would let `sender`, which it has set and which may be null, make such a request. Audits
  // nothing. The broker must serve the question's code.
  bool Permits(const net::Principal* sender, const proto::RightsQuestion& question) const;

  // Describes a recent denial of a client that is probably a consumer of `group`.
  std::optional<std::string> FindDeniedConsumer(const std::string& group) const;

  // Call once per second.
  void CloseOverdueConnections();
  void PeerClosed(const net::Peer& peer) { connections_.Remove(peer.id()); }

 private:
  class Sender;
  // What an audit event and a rejection say about a request's origin.
  struct Origin {
    int32_t code = 0;
    std::string_view user;
    const HostAddress& host;
    // kClaimedWithoutTls: on a connection that is exempt from TLS, so even a dry run denies it.
    enum Identity : uint8_t { kVerified, kClaimed, kClaimedWithoutTls } identity = kVerified;
  };
  bool NeedsSignature(const net::RequestKind& kind, const net::Peer& peer) const;
  // Sets `principal` to the sender, or to null on failure. `principal` is that of the connection's previous
  // request on entry.
  Status Authenticate(const net::ServerRequest& request, net::PrincipalRef& principal);
  Result<UserRef> VerifySender(const net::Authenticator::Claim& claim, const net::Principal* previous);
  Status Authorize(const net::RequestKind& kind, const proto::CommandView& request,
                   const Sender& sender) const;
  void RecordDeniedConsumer(const net::RequestKind& kind, const proto::CommandView& request,
                            const Origin& origin, const Status& denial) const;
  // Audits a denial. Returns kPermissionDenied with `text`, or OK in dry-run mode.
  Status Deny(const Origin& origin, const Right* missing, std::string text) const;

  Env& env_;
  const net::AccessOptions options_;
  UserTable& users_;
  const net::RequestKind& (*const kind_of_)(int32_t code);
  const RequiredRights required_;
  const UserRef server_user_;  // The holder of the cluster key.
  const std::unique_ptr<net::AuditLog> audit_;
  net::Authenticator authenticator_;
  UserConnections connections_;
  mutable DeniedConsumers denied_consumers_{env_.clock()};
};

}  // namespace orbitmq::broker
