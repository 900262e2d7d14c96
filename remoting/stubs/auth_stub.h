// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>

#include "common/base/completion.h"
#include "remoting/protocol/bodies/security/auth_bodies.h"
#include "remoting/protocol/bodies/security/cluster_tables.h"
#include "remoting/rpc/rpc_client.h"

namespace orbitmq::net {

// The requests that manage a broker's users and ACLs. Calls complete like those of AdminStub. Brokers use
// NO_PERMISSION also for a duplicate, a missing user and an invalid entry; those become kAlreadyExists,
// kNotFound and kInvalidArgument. Threads: any; completions run on the RpcClient's loop. The client must
// outlive the stub.
class AuthStub final {
 public:
  explicit AuthStub(RpcClient& rpc) : rpc_(rpc) {}

  void CreateUser(const Endpoint& to, const proto::UserInfo& user, Duration timeout, Completion<Done> done);
  void UpdateUser(const Endpoint& to, const proto::UserInfo& user, Duration timeout, Completion<Done> done);
  struct Rotation {
    proto::UserInfo user;
    int64_t keep_previous_seconds = 0;
  };
  // Like UpdateUser, but the previous password remains valid for a time. On Apache's broker, it fails with
  // kNotSupported and changes nothing. `timeout` applies to each of two requests.
  void RotatePassword(const Endpoint& to, const Rotation& rotation, Duration timeout, Completion<Done> done);
  // Also deletes the user's ACL. Succeeds if the user does not exist.
  void DeleteUser(const Endpoint& to, const std::string& name, Duration timeout, Completion<Done> done);
  // Returns one user, or none if it does not exist.
  void GetUser(const Endpoint& to, const std::string& name, Duration timeout,
               Completion<proto::UserInfoList> done);
  void ListUsers(const Endpoint& to, const std::string& filter, Duration timeout,
                 Completion<proto::UserInfoList> done);
  // The accounts in the broker's configuration, and the caller. Apache's broker returns all users.
  void ListProtectedUsers(const Endpoint& to, Duration timeout, Completion<proto::UserInfoList> done);

  // Both merge `acl` into the subject's ACL: an entry replaces the one with the same policy and resource.
  void CreateAcl(const Endpoint& to, const proto::AclInfo& acl, Duration timeout, Completion<Done> done);
  void UpdateAcl(const Endpoint& to, const proto::AclInfo& acl, Duration timeout, Completion<Done> done);
  void DeleteAcl(const Endpoint& to, const proto::AclRequestHeader& header, Duration timeout,
                 Completion<Done> done);
  // Returns one ACL, or none if the subject has no ACL.
  void GetAcl(const Endpoint& to, const std::string& subject, Duration timeout,
              Completion<proto::AclInfoList> done);
  void ListAcls(const Endpoint& to, const proto::ListAclsRequestHeader& header, Duration timeout,
                Completion<proto::AclInfoList> done);
  // Verifies the credentials and has the login audited. Only OrbitMQ's brokers support it.
  void LogInToConsole(const Endpoint& to, const std::string& browser_address, Duration timeout,
                      Completion<Done> done);

  // The state of an OrbitMQ server's copies of the cluster tables.
  void GetTableCopies(const Endpoint& to, Duration timeout, Completion<proto::TableCopies> done);
  // For the controllers' leader: list the conflicting versions of a table, and choose one of them.
  void GetTableVariants(const Endpoint& to, const proto::ClusterTableId& id, Duration timeout,
                        Completion<proto::TableVariants> done);
  void ChooseTableVariant(const Endpoint& to, const proto::ReconcileTableRequestHeader& choice,
                          Duration timeout, Completion<Done> done);

 private:
  RpcClient& rpc_;
};

}  // namespace orbitmq::net
