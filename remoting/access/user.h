// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "remoting/access/acl.h"
#include "remoting/access/authenticator.h"
#include "remoting/protocol/bodies/security/stored_users.h"

namespace orbitmq::net {

struct User {
  std::string name{};
  std::string password{};
  // During a rotation, this password is valid too, until `previous_until_ms` (epoch milliseconds).
  std::string previous_password{};
  int64_t previous_until_ms = 0;
  bool super_user = false;
  bool enabled = true;
  Acl acl{};
};
using UserRef = std::shared_ptr<const User>;

proto::StoredUser ToStoredUser(const User& user);
// kCorrupt: the ACL is invalid.
Result<User> FromStoredUser(const proto::StoredUser& stored);
// Decodes a proto::StoredUser. Errors: kCorrupt, with a text that never quotes `json`.
Result<UserRef> DecodeUser(std::string_view json);
UserRef SuperUserOf(const proto::SessionCredentials& configured);
// Views of the passwords that are valid now. `user` is null if there is no such user.
Authenticator::Passwords PasswordsOf(const User* user, const Clock& clock);

}  // namespace orbitmq::net
