// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <set>
#include <string>

#include "remoting/protocol/bodies/security/auth_bodies.h"
#include "remoting/protocol/bodies/security/cluster_tables.h"

namespace orbitmq::tools {

// A user's rights, in a form that does not depend on the order in which a broker lists them. It has no
// password, because brokers do not normally reveal it.
struct UserAccess {
  bool super_user = false;
  bool enabled = true;
  std::set<std::string> entries{};  // For example "Custom Topic:orders Allow Get,Sub from 10.0.0.0/8".
  friend bool operator==(const UserAccess&, const UserAccess&) = default;
};
using AccessTable = std::map<std::string, UserAccess>;  // By user name.

UserAccess AccessOf(const proto::UserInfo& user, const proto::AclInfo& acl);

// Returns a server's copy of the controllers' `table`, or null if it keeps its own. An empty `cluster`
// matches any.
const proto::TableCopyStatus* FindSharedCopy(const proto::TableCopies& tables, std::string_view table,
                                             std::string_view cluster = {});

}  // namespace orbitmq::tools
