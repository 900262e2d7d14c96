// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/data_version.h"
#include "remoting/protocol/bodies/security/auth_bodies.h"
#include "remoting/protocol/bodies/security/cluster_tables.h"

// OrbitMQ extensions for access control. Format: docs/internals/wire-format/access-control.md "User table".
namespace orbitmq::proto {

// A field of AUTH_UPDATE_USER: for how many seconds the previous password remains valid.
inline constexpr std::string_view kKeepPreviousPasswordKey = "orbitmqKeepPreviousSeconds";

// Fields of a forwarded request, which identify the original sender. They count only if a broker signed them.
inline constexpr std::string_view kOnBehalfOfUserKey = "orbitmqUser";
inline constexpr std::string_view kOnBehalfOfAddressKey = "orbitmqUserAddress";

// A user and their ACL. It is always encrypted before it leaves the process.
struct StoredUser {
  AclInfo acl{};
  bool enabled = false;
  std::string name{};
  std::string password{};
  std::string previous_password{};
  int64_t previous_until_ms = 0;  // Epoch milliseconds.
  bool super_user = false;
  ORBITMQ_FIELDS(StoredUser, ORBITMQ_OPTIONAL(acl), ORBITMQ_REQUIRED(enabled), ORBITMQ_REQUIRED(name),
                 ORBITMQ_REQUIRED(password), ORBITMQ_OPTIONAL(previous_password),
                 ORBITMQ_OPTIONAL(previous_until_ms), ORBITMQ_REQUIRED(super_user))
};

struct StoredUsers {
  DataVersion data_version{};
  std::vector<StoredUser> users{};
  TableOrigin origin{};
  ORBITMQ_FIELDS(StoredUsers, ORBITMQ_REQUIRED(data_version), ORBITMQ_OPTIONAL(users),
                 ORBITMQ_OPTIONAL(origin))
};

// The file config/orbitmqUsers.json, and the response to GET_USER_TABLE (900222).
struct EncryptedUsers {
  int64_t crc32 = 0;        // Of `encrypted`. It distinguishes a corrupt file from a wrong key.
  std::string encrypted{};  // Base64 of the encrypted StoredUsers.
  int32_t format = 1;
  ORBITMQ_FIELDS(EncryptedUsers, ORBITMQ_REQUIRED(crc32), ORBITMQ_REQUIRED(encrypted),
                 ORBITMQ_REQUIRED(format))
};

// The members of initAuthenticationUser, recoveryUser and innerClientAuthenticationCredentials.
struct AccountMembers {
  std::optional<std::string> access_key{};
  std::optional<std::string> username{};
  std::optional<std::string> encrypted_password{};
  std::optional<std::string> password{};
  std::optional<bool> password_from_cluster_key{};
  std::optional<std::string> secret_key{};
  ORBITMQ_FIELDS(AccountMembers, ORBITMQ_OPTIONAL(access_key), ORBITMQ_OPTIONAL(username),
                 ORBITMQ_OPTIONAL(encrypted_password), ORBITMQ_OPTIONAL(password),
                 ORBITMQ_OPTIONAL(password_from_cluster_key), ORBITMQ_OPTIONAL(secret_key))
};

struct SessionCredentials {
  std::string access_key{};
  std::string secret_key{};
};

}  // namespace orbitmq::proto
