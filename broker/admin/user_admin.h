// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string_view>

#include "broker/failover/cluster_tables.h"
#include "broker/metadata/user_table.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Handles the requests that manage users and ACLs (3001 to 3010), with Apache's response codes and remarks.
// Also serves the audit log (900235). AccessControl admits only super users to all of them.
//
// Apache's tools send each change to the master and to every slave, and a slave forwards it. Therefore
// creating an identical user again and deleting something that is gone both succeed, unlike on Apache's
// broker.
//
// Threads: the admin executor, on which all changes of the user table run.
class UserAdmin final {
 public:
  struct Dependencies {
    const Clock& clock;
    FileSystem& files;
    const SnapshotCell<BrokerOptions>& options;
    UserTable& users;
    ClusterTables& cluster_tables;
  };
  explicit UserAdmin(Dependencies deps) : deps_(deps) {}

  void Serve(net::ServerRequest request);

 private:
  // An error's wire code is the response code; without one it is NO_PERMISSION, as on Apache's broker.
  Result<EntryChange> PlanChange(const proto::CommandView& request);
  Result<EntryChange> PutUser(const proto::CommandView& request);
  Status ChangePassword(const proto::CommandView& request, const std::string& password, User& user) const;
  Result<EntryChange> DeleteUser(std::string_view name);
  Result<EntryChange> MergeAcl(const proto::CommandView& request);
  Result<EntryChange> DeleteAcl(const proto::CommandView& request);
  // Returns the response body, which is empty if nothing was found.
  Result<std::string> Query(const proto::CommandView& request) const;
  Result<UserRef> FindSubject(std::string_view subject) const;
  proto::UserInfo InfoOf(const User& user) const;

  Dependencies deps_;
};

}  // namespace orbitmq::broker
