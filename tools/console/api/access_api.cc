// SPDX-License-Identifier: Apache-2.0
// Users and ACLs.
#include <initializer_list>

#include "common/base/strings.h"
#include "tools/admin/preview/change_checks.h"
#include "tools/admin/query/security/access_queries.h"
#include "tools/console/api/paging.h"

namespace orbitmq::tools::console {
namespace {

// Returns the rows of the first master's reply, and warns about masters whose rows differ.
template <class Method, class Argument>
ApiResult ListAccess(ApiCall& call, Method method, const Argument& argument,
                     std::initializer_list<std::string_view> identity) {
  const auto cluster = call.ClusterName();
  if (!cluster.ok()) return cluster.status();
  const auto masters = call.cluster().MastersOf(*cluster);
  if (!masters.ok()) return masters.status();
  const auto entries = QueryAccess(call.cluster(), *masters, method, argument);
  if (!entries.ok()) return entries.status();
  std::vector<Row> rows;
  for (const auto& entry : *entries) rows.push_back(ToJson(entry));
  return PageOf(call.parameters(), rows, identity);
}

ApiResult GetUsers(ApiCall& call) {
  return ListAccess(call, &net::AuthStub::ListUsers, std::string(), {"name"});
}

ApiResult GetAcls(ApiCall& call) {
  return ListAccess(call, &net::AuthStub::ListAcls, proto::ListAclsRequestHeader(),
                    {"user", "resource", "policyType"});
}

template <class Method, class Argument>
ApiResult ChangeOnAllBrokers(ApiCall& call, std::string_view command, CommandOptions options, Method method,
                             const Argument& argument) {
  const auto cluster = call.ClusterName();
  if (!cluster.ok()) return cluster.status();
  const auto brokers = AccessBrokers(call.cluster(), *cluster);
  if (!brokers.ok()) return brokers.status();
  if (Status valid = PrecheckAccess(call.cluster(), *brokers, method, argument); !valid.ok()) return valid;
  options.emplace_back("clusterName", *cluster);
  call.AddCommand(command, options);
  const Status changed = call.cluster()
                             .ChangeAll(
                                 call.description(), *brokers, [](const Endpoint&) {}, method, argument)
                             .status();
  if (!changed.ok()) return changed;
  return Json::Members();
}

// The command reads the password from standard input, so that it never appears in a response.
ApiResult SaveUser(ApiCall& call, std::string_view command, decltype(&net::AuthStub::CreateUser) method) {
  const proto::UserInfo user{.password = call.Given("password"),
                             .user_status = call.Given("status"),
                             .user_type = call.Given("type"),
                             .username = call.parameters().Text("user")};
  // Brokers and mqadmin trim a password, so it could not be used as it was typed.
  if (user.password && Trim(*user.password) != *user.password)
    return UsageError("a password must not begin or end with a space");
  return ChangeOnAllBrokers(
      call, command,
      {{"username", user.username},
       {"userType", user.user_type},
       {"userStatus", user.user_status},
       {"password-file", user.password ? std::optional<std::string>("-") : std::nullopt}},
      method, user);
}

ApiResult CreateUser(ApiCall& call) {
  const bool super_user = call.parameters().Text("type") == "Super";
  call.Describe(StrCat("create the ", super_user ? "super " : "", "user ", call.parameters().Text("user")));
  return SaveUser(call, "createUser", &net::AuthStub::CreateUser);
}

ApiResult UpdateUser(ApiCall& call) {
  std::vector<std::string_view> changed;
  for (const std::string_view name : {"password", "type", "status"}) {
    if (call.parameters().Has(name)) changed.push_back(name);
  }
  if (changed.empty()) return UsageError("give a new password, type or status");
  call.Describe(StrCat("change the ", Join(changed, " and "), " of user ", call.parameters().Text("user")));
  return SaveUser(call, "updateUser", &net::AuthStub::UpdateUser);
}

ApiResult DeleteUser(ApiCall& call) {
  const std::string user = call.parameters().Text("user");
  call.Describe(StrCat("delete user ", user, " and its ACL"));
  return ChangeOnAllBrokers(call, "deleteUser", {{"username", user}}, &net::AuthStub::DeleteUser, user);
}

ApiResult PutAclEntry(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  proto::PolicyEntryInfo entry{parameters.TextList("actions"), parameters.Text("decision"),
                               parameters.Text("resource")};
  if (Status valid = CheckGrantable(entry.resource); !valid.ok()) return valid;
  if (parameters.Has("sourceIps")) entry.source_ips = parameters.TextList("sourceIps");
  const proto::AclInfo acl{{{{entry}, parameters.Text("policyType", "Custom")}},
                           "User:" + parameters.Text("user")};
  call.Describe(StrCat(AsciiLower(entry.decision), " ", parameters.Text("user"), " the actions ",
                       Join(entry.actions, ", "), " on ", entry.resource,
                       ", replacing any entry for this resource"));
  return ChangeOnAllBrokers(
      call, "createAcl",
      {{"subject", acl.subject},
       {"resources", entry.resource},
       {"actions", Join(entry.actions, ",")},
       {"decision", entry.decision},
       {"sourceIp", entry.source_ips ? std::optional(Join(*entry.source_ips, ",")) : std::nullopt},
       {"policyType", call.Given("policyType")}},
      &net::AuthStub::CreateAcl, acl);
}

ApiResult DeleteAclEntry(ApiCall& call) {
  const Parameters& parameters = call.parameters();
  const proto::AclRequestHeader header{"User:" + parameters.Text("user"),
                                       parameters.Text("policyType", "Custom"), parameters.Text("resource")};
  call.Describe(
      StrCat("delete the entry for ", header.resource, " from the ACL of ", parameters.Text("user")));
  return ChangeOnAllBrokers(
      call, "deleteAcl",
      {{"subject", header.subject}, {"resources", header.resource}, {"policyType", call.Given("policyType")}},
      &net::AuthStub::DeleteAcl, header);
}

}  // namespace

std::vector<Route> AccessRoutes() {
  using enum Route::Kind;
  const Parameter cluster = TextParameter("cluster"), password = TextParameter("password");
  const Parameter type = ChoiceParameter("type", "Normal|Super"),
                  policy = ChoiceParameter("policyType", "Custom|Default");
  const Parameter resource = Required(TextParameter("resource"));
  return {{"GET", "/users", kQuery, GetUsers, ListParameters("name|type|status", {cluster})},
          {"POST",
           "/users",
           kChange,
           CreateUser,
           {cluster, Required(TextParameter("user")), Required(password), type}},
          {"PUT",
           "/users/{user}",
           kChange,
           UpdateUser,
           {cluster, password, type, ChoiceParameter("status", "enable|disable")}},
          {"DELETE", "/users/{user}", kChange, DeleteUser, {cluster}},
          {"GET", "/acls", kQuery, GetAcls, ListParameters("user|resource|decision", {cluster})},
          {"PUT",
           "/users/{user}/acl",
           kChange,
           PutAclEntry,
           {cluster,
            resource,
            policy,
            Required({"actions", Parameter::Type::kTextList}),
            Required(ChoiceParameter("decision", "Allow|Deny")),
            {"sourceIps", Parameter::Type::kTextList}}},
          {"DELETE", "/users/{user}/acl", kChange, DeleteAclEntry, {cluster, resource, policy}}};
}

}  // namespace orbitmq::tools::console
