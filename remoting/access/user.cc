// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/user.h"

namespace orbitmq::net {

proto::StoredUser ToStoredUser(const User& user) {
  return {user.acl.ToInfo(user.name), user.enabled,           user.name,      user.password,
          user.previous_password,     user.previous_until_ms, user.super_user};
}

Result<User> FromStoredUser(const proto::StoredUser& stored) {
  User user{stored.name,       stored.password, stored.previous_password, stored.previous_until_ms,
            stored.super_user, stored.enabled};
  if (Status merged = user.acl.Merge(stored.acl); !merged.ok())
    return Status(StatusCode::kCorrupt, merged.text());
  return user;
}

Result<UserRef> DecodeUser(std::string_view json) {
  const auto stored = proto::DecodeBody<proto::StoredUser>(json);
  if (!stored.ok()) return Status(StatusCode::kCorrupt, "invalid user record");
  auto user = FromStoredUser(*stored);
  if (!user.ok()) return user.status();
  return std::make_shared<const User>(*std::move(user));
}

UserRef SuperUserOf(const proto::SessionCredentials& configured) {
  return std::make_shared<const User>(
      User{.name = configured.access_key, .password = configured.secret_key, .super_user = true});
}

Authenticator::Passwords PasswordsOf(const User* user, const Clock& clock) {
  if (user == nullptr) return {};
  if (user->previous_password.empty() || clock.WallMillis() >= user->previous_until_ms)
    return {user->password};
  return {user->password, user->previous_password};
}

}  // namespace orbitmq::net
