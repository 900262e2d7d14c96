// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/user_admin.h"

#include <optional>
#include <string>
#include <utility>

#include "broker/config/limits.h"
#include "common/base/strings.h"
#include "remoting/access/audit_log.h"
#include "remoting/protocol/bodies/security/stored_users.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {
namespace {

constexpr int64_t kKeepPreviousSecondsMax = 90 * 86'400;

template <class... Text>
Status UserError(int32_t response_code, const Text&... text) {
  return Status(StatusCode::kInvalidArgument, StrCat(text...)).WithWireCode(response_code);
}
template <class... Text>
Status UserRejection(const Text&... text) {
  return {StatusCode::kInvalidArgument, StrCat(text...)};
}

struct Choice {
  std::string_view field;
  std::string_view if_true;
  std::string_view if_false;
};
constexpr Choice kUserType{"userType", "Super", "Normal"};
constexpr Choice kUserStatus{"userStatus", "enable", "disable"};

// Leaves `value` unchanged if `text` is absent. Apache also ignores a misspelt text.
Status ApplyChoice(const Choice& choice, const std::optional<std::string>& text, bool& value) {
  if (!text || IsBlank(*text)) return {};
  value = EqualsIgnoreCase(*text, choice.if_true);
  if (value || EqualsIgnoreCase(*text, choice.if_false)) return {};
  return UserError(proto::ResponseCode::kInvalidParameter, choice.field, " '", Printable(*text),
                   "' is neither ", choice.if_true, " nor ", choice.if_false);
}

int32_t ResponseCodeOf(const Status& error) {
  return error.wire_code() > 0 ? error.wire_code() : proto::ResponseCode::kNoPermission;
}

Status RecoveryUserRejection() {
  return UserRejection("This name belongs to recoveryUser, which only the configuration can change.");
}

}  // namespace

void UserAdmin::Serve(net::ServerRequest request) {
  if (!deps_.users.enabled()) {
    return ReplyError(request, proto::ResponseCode::kRequestCodeNotSupported,
                      "this broker has no user table: set clusterKeyFile and initAuthenticationUser");
  }
  if (request.command().code == proto::RequestCode::kAuthListUser &&
      request.command().Ext(proto::kProtectedUsersField)) {
    // A client does not know its own name if a certificate authenticates it.
    const net::PrincipalRef& sender = request.principal();
    proto::UserInfoList list;
    for (const UserRef& user : deps_.users.List()) {
      if (deps_.users.IsConfigured(user->name) || (sender != nullptr && sender->user() == user->name))
        list.push_back(InfoOf(*user));
    }
    return ReplyBody(request, proto::EncodeBody(list));
  }
  switch (request.command().code) {
    case proto::RequestCode::kAuthGetUser:
    case proto::RequestCode::kAuthListUser:
    case proto::RequestCode::kAuthGetAcl:
    case proto::RequestCode::kAuthListAcl:
    case proto::RequestCode::kGetUserTable: {
      Result<std::string> body = Query(request.command());
      if (body.ok()) return ReplyBody(request, *std::move(body));
      return ReplyError(request, ResponseCodeOf(body.status()), std::string(body.status().text()));
    }
    case proto::RequestCode::kGetAuditLog:
      return net::ServeAuditLog(deps_.files, AuditLogPath(*deps_.options.Get()), std::move(request));
    default:
      break;
  }
  deps_.cluster_tables.Change(deps_.users, std::move(request), [this](const proto::CommandView& command) {
    const Result<EntryChange> change = PlanChange(command);
    return change.ok() ? change : change.status().WithWireCode(ResponseCodeOf(change.status()));
  });
}

Result<EntryChange> UserAdmin::PlanChange(const proto::CommandView& request) {
  switch (request.code) {
    case proto::RequestCode::kAuthCreateUser:
    case proto::RequestCode::kAuthUpdateUser:
      return PutUser(request);
    case proto::RequestCode::kAuthDeleteUser:
      return DeleteUser(request.Ext("username").value_or(""));
    case proto::RequestCode::kAuthDeleteAcl:
      return DeleteAcl(request);
    default:
      return MergeAcl(request);
  }
}

Result<EntryChange> UserAdmin::PutUser(const proto::CommandView& request) {
  const std::string_view name = request.Ext("username").value_or("");
  const bool create = request.code == proto::RequestCode::kAuthCreateUser;
  if (Status valid = create ? net::CheckNewUserName(name) : net::CheckUserName(name); !valid.ok())
    return valid;
  if (deps_.users.IsRecoveryUser(name)) return RecoveryUserRejection();
  const auto info = proto::DecodeBody<proto::UserInfo>(request.body);
  // The parser's text could quote the password.
  if (!info.ok()) return UserError(proto::ResponseCode::kSystemError, "the body is not a user in JSON");
  const UserRef existing = deps_.users.Find(name);
  if (!create && existing == nullptr) return UserRejection("The user is not exist");
  User user = create ? User{.name = std::string(name)} : *existing;
  if (Status s = ApplyChoice(kUserType, info->user_type, user.super_user); !s.ok()) return s;
  if (Status s = ApplyChoice(kUserStatus, info->user_status, user.enabled); !s.ok()) return s;
  if (info->password && !IsBlank(*info->password)) {
    if (Status s = ChangePassword(request, *info->password, user); !s.ok()) return s;
  }
  if (user.password.empty()) return UserRejection("password can not be blank");
  if (create && existing != nullptr) {
    if (user.password != existing->password || user.super_user != existing->super_user ||
        user.enabled != existing->enabled) {
      return UserRejection("The user is existed");
    }
    user = *existing;
  }
  return deps_.users.PlanPut(user);
}

Status UserAdmin::ChangePassword(const proto::CommandView& request, const std::string& password,
                                 User& user) const {
  const auto seconds = ParseInt<int64_t>(request.Ext(proto::kKeepPreviousPasswordKey).value_or("0"));
  if (!seconds || *seconds < 0 || *seconds > kKeepPreviousSecondsMax) {
    return UserError(proto::ResponseCode::kInvalidParameter,
                     "the previous password can remain valid for 0 to ", kKeepPreviousSecondsMax, " seconds");
  }
  if (password != user.password) user.previous_password = std::exchange(user.password, password);
  if (*seconds == 0) user.previous_password.clear();
  user.previous_until_ms = user.previous_password.empty() ? 0 : deps_.clock.WallMillis() + *seconds * 1000;
  return {};
}

Result<EntryChange> UserAdmin::DeleteUser(std::string_view name) {
  if (IsBlank(name)) return UserRejection("username can not be blank");
  if (!net::CheckUserName(name).ok()) return EntryChange{};  // No such user can exist.
  if (deps_.users.IsConfigured(name)) {
    return UserRejection(
        "The user is defined in the broker's configuration. Disable the user, or remove it "
        "from the configuration of every broker first.");
  }
  // Also if the user is unknown: a replica may still have them if an earlier master failed while deleting.
  return EntryChange{std::string(name)};
}

Result<UserRef> UserAdmin::FindSubject(std::string_view subject) const {
  constexpr std::string_view kPrefix = "User:";
  if (!EqualsIgnoreCase(subject.substr(0, kPrefix.size()), kPrefix))
    return UserRejection("The subject is null. Write it as User:NAME.");
  if (deps_.users.IsRecoveryUser(subject.substr(kPrefix.size()))) return RecoveryUserRejection();
  if (UserRef user = deps_.users.Find(subject.substr(kPrefix.size()))) return user;
  return UserRejection("The subject of ", Printable(subject), " is not exist.");
}

Result<EntryChange> UserAdmin::MergeAcl(const proto::CommandView& request) {
  const auto acl = proto::DecodeBody<proto::AclInfo>(request.body);
  if (!acl.ok()) return UserError(proto::ResponseCode::kSystemError, acl.status().text());
  if (acl->policies.empty()) return UserError(proto::ResponseCode::kSystemError, "The body of acl is null");
  const auto found = FindSubject(acl->subject.empty() ? request.Ext("subject").value_or("") : acl->subject);
  if (!found.ok()) return found.status();
  User user = **found;
  if (Status merged = user.acl.Merge(*acl); !merged.ok()) return merged;
  return deps_.users.PlanPut(user);
}

Result<EntryChange> UserAdmin::DeleteAcl(const proto::CommandView& request) {
  const auto header = proto::DecodeHeader<proto::AclRequestHeader>(request);
  if (!header.ok()) return header.status();
  const auto found = FindSubject(header->subject);
  if (!found.ok()) return found.status();
  User user = **found;
  if (header->resource.empty()) {
    user.acl = {};
  } else {
    const auto policy = net::ParsePolicyType(header->policy_type);
    if (!policy.ok()) return policy.status();
    const auto resource = net::ResourcePattern::Parse(header->resource);
    if (!resource.ok()) return resource.status();
    user.acl.Remove(*policy, *resource);
  }
  return deps_.users.PlanPut(user);
}

proto::UserInfo UserAdmin::InfoOf(const User& user) const {
  proto::UserInfo info{.user_status = std::string(user.enabled ? kUserStatus.if_true : kUserStatus.if_false),
                       .user_type = std::string(user.super_user ? kUserType.if_true : kUserType.if_false),
                       .username = user.name};
  if (deps_.options.Get()->access.expose_passwords) info.password = user.password;
  return info;
}

Result<std::string> UserAdmin::Query(const proto::CommandView& request) const {
  const auto field = [&request](std::string_view key) { return request.Ext(key).value_or(""); };
  switch (request.code) {
    case proto::RequestCode::kAuthGetUser: {
      if (IsBlank(field("username"))) return net::CheckUserName({});
      const UserRef user = deps_.users.Find(field("username"));
      return user == nullptr || deps_.users.IsRecoveryUser(user->name) ? std::string()
                                                                       : proto::EncodeBody(InfoOf(*user));
    }
    case proto::RequestCode::kAuthListUser: {
      proto::UserInfoList list;
      for (const UserRef& user : deps_.users.List()) {
        if (user->name.find(field("filter")) != std::string::npos) list.push_back(InfoOf(*user));
      }
      return list.empty() ? std::string() : proto::EncodeBody(list);
    }
    case proto::RequestCode::kAuthGetAcl: {
      const auto user = FindSubject(field("subject"));
      if (!user.ok()) return user.status();
      return (*user)->acl.empty() ? std::string() : proto::EncodeBody((*user)->acl.ToInfo((*user)->name));
    }
    case proto::RequestCode::kAuthListAcl: {
      proto::AclInfoList list;
      for (const UserRef& user : deps_.users.List()) {
        proto::AclInfo acl = user->acl.ToInfo(user->name, field("resourceFilter"));
        if (!acl.policies.empty() && acl.subject.find(field("subjectFilter")) != std::string::npos)
          list.push_back(std::move(acl));
      }
      return list.empty() ? std::string() : proto::EncodeBody(list);
    }
    default: {
      const auto known = proto::DecodeHeader<proto::DataVersion>(request);
      if (!known.ok()) return known.status();
      return deps_.users.SnapshotIfNewerThan(*known);
    }
  }
}

}  // namespace orbitmq::broker
