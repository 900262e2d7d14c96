// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "remoting/access/access_options.h"
#include "remoting/protocol/bodies/security/auth_bodies.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/rpc/request_signature.h"

// Options and requests for tests of access control. The super user is "admin".
namespace orbitmq::broker::access {

inline std::string PasswordOf(const std::string& user) { return user + "-s3cret"; }

// Users can be managed, but other requests need no signature.
inline net::AccessOptions WithUserTable() {
  net::AccessOptions options;
  options.cluster_key.emplace("the cluster key");
  options.initial_user_json = R"({"username":"admin","password":"admin-s3cret"})";
  return options;
}

inline net::AccessOptions Enforced() {
  net::AccessOptions options = WithUserTable();
  options.authentication_enabled = true;
  return options;
}

inline proto::Command As(const std::string& user, proto::Command request) {
  net::SignRequest(request, user, PasswordOf(user));
  return request;
}

inline proto::Command UserCommand(int32_t code, const proto::UserInfo& user) {
  proto::Command request = proto::MakeRequest(code, proto::UserRequestHeader{user.username});
  request.body.emplace_back(proto::EncodeBody(user));
  return request;
}
inline proto::Command PutUser(const std::string& name) {
  return UserCommand(proto::RequestCode::kAuthCreateUser, {.password = PasswordOf(name), .username = name});
}
inline proto::Command UpdateUser(const proto::UserInfo& user) {
  return UserCommand(proto::RequestCode::kAuthUpdateUser, user);
}
inline proto::Command DeleteUser(const std::string& name) {
  return proto::MakeRequest(proto::RequestCode::kAuthDeleteUser, proto::UserRequestHeader{name});
}

using AclEntries = std::vector<proto::PolicyEntryInfo>;
inline proto::PolicyEntryInfo Allow(std::string resource, std::string action) {
  return {{std::move(action)}, "Allow", std::move(resource)};
}
inline proto::Command PutAcl(const std::string& user, AclEntries entries) {
  proto::Command request =
      proto::MakeRequest(proto::RequestCode::kAuthCreateAcl, proto::AclRequestHeader{"User:" + user});
  request.body.emplace_back(proto::EncodeBody(proto::AclInfo{.policies = {{std::move(entries)}}}));
  return request;
}
// An empty `resource` deletes the whole ACL.
inline proto::Command DeleteAcl(const std::string& user, const std::string& resource = {}) {
  return proto::MakeRequest(proto::RequestCode::kAuthDeleteAcl,
                            proto::AclRequestHeader{.subject = "User:" + user, .resource = resource});
}

}  // namespace orbitmq::broker::access
