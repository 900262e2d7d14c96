// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "remoting/access/access_options.h"
#include "remoting/access/audit_log.h"
#include "remoting/access/authenticator.h"
#include "remoting/access/shared_users.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::net {

// The clusters in which a user needs the right for a request.
struct RequestTarget {
  enum class Reach : uint8_t {
    kServers,     // No cluster's user may send it.
    kAnyCluster,  // One is enough. The handler omits what MaySeeCluster denies.
    kClusters,    // All of `clusters`. If that is empty, all that the process knows.
  };
  Reach reach = Reach::kServers;
  std::set<std::string> clusters{};
  std::string topic{};  // If set, a normal user needs the right on this topic instead of the cluster.
};

// The access control of a NameServer or controller (decisions 0130 and 0159). Anyone may send a request of
// Scope::kPublic, and servers and the recovery account may send all. With controllers, a cluster's users have
// rights on that cluster. Without them, the super users that the options name may do everything.
// On a connection that is exempt from TLS, every request that is not public needs a normal user's signature,
// whatever the dry run, the whitelists and the trusted addresses allow.
//
// Threads: any. It must outlive all requests. Destroy it after the disk executor has stopped.
class ClusterAccess final {
 public:
  // The clusters of a NameServer's brokers, and whether any broker takes its users from the controllers.
  using RegisteredClusters = std::map<std::string, bool>;
  struct Dependencies {
    Env& env;
    Executor& disk;
    const AccessOptions& options;                      // Must have been resolved.
    std::string directory;                             // For audit.jsonl, unless the options name a file.
    SharedUsers::Source users{};                       // May have no controllers.
    std::function<RegisteredClusters()> registered{};  // Null in a controller. Called on any thread.
  };
  // Blocks.
  static Result<std::unique_ptr<ClusterAccess>> Open(Dependencies deps);
  ClusterAccess(Dependencies deps, std::unique_ptr<AuditLog> audit);

  // See SharedUsers. Call Start once the process's own controller listens.
  void Start();
  void AwaitUsers();

  // Called on the I/O executors, only for the requests of authenticated users.
  using TargetOf = std::function<RequestTarget(const proto::CommandView& request)>;
  // For RpcServerOptions::check. Null if the options ask for no check and no audit log.
  RequestCheck AsRequestCheck(TargetOf target_of);
  // Whether the response to `request`, which has passed that check, may describe `cluster`.
  static bool MaySeeCluster(const ServerRequest& request, const std::string& cluster);

  proto::TableCopies DescribeCopies() const;
  void ServeCopies(ServerRequest request) const;
  // Blocks. Without a cluster key, no caller is verified as a super user, so the log is not served.
  void ServeAudit(ServerRequest request) const;

 private:
  class Sender;
  // The users that have one name.
  struct Accounts {
    UserRef unrestricted{};
    std::map<std::string, UserRef>
        by_cluster{};         // Has every known cluster; null where there is no such user.
    bool incomplete = false;  // The users of some cluster are unknown.
  };

  std::optional<Response> Check(const TargetOf& target_of, const RequestKind& kind, ServerRequest& request,
                                PrincipalRef& principal);
  // Sets `principal` to the sender, or to null if authentication fails.
  Status Admit(const TargetOf& target_of, const RequestKind& kind, const ServerRequest& request,
               PrincipalRef& principal);
  Accounts FindAccounts(std::string_view name) const;
  // Returns the enabled accounts whose credentials the request has.
  Result<Accounts> Authenticate(const Authenticator::Claim& claim, const Principal* previous);
  std::string_view HintFor(const Accounts& accounts) const;
  bool Allows(const User& user, const RequestKind& kind, const Resource& resource,
              const HostAddress& host) const;
  bool ConcernsUsers(const RequestKind& kind, const proto::CommandView& request) const;
  Status Deny(const RequestKind& kind, const ServerRequest& request, AuditLog::Kind audited_as,
              AuditEvent event);

  Env& env_;
  const AccessOptions options_;
  const std::function<RegisteredClusters()> registered_;
  const MonoTime started_at_;
  Authenticator authenticator_;
  const std::unique_ptr<AuditLog> audit_;
  std::unique_ptr<SharedUsers> shared_;  // Null without controllers or without a cluster key.
};

}  // namespace orbitmq::net
