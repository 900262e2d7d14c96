// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <tuple>
#include <utility>

#include <gtest/gtest.h>

#include "remoting/protocol/bodies/security/stored_users.h"
#include "test/broker/access/access_fixture.h"

namespace orbitmq::broker::access {
namespace {

class UserAdminTest : public AccessFixture {
 protected:
  template <class Header>
  std::string Query(int32_t code, const Header& header) {
    const proto::Command reply = caller_->Call(code, header);
    EXPECT_EQ(reply.code, 0) << reply.remark;
    return std::string(reply.JoinedBody().view());
  }
  std::string GetUser(const std::string& name) {
    return Query(RequestCode::kAuthGetUser, proto::UserRequestHeader{name});
  }
  bool Accepts(const std::string& user, const std::string& password) {
    proto::Command request = SendRequest({});
    net::SignRequest(request, user, password);
    return NewCaller("client", "10.0.6.6")->Call(request).code == 0;
  }
};

TEST_F(UserAdminTest, Queries_HaveApachesShapes_AndOmitPasswordsByDefault) {
  Start(Secured());
  NewUser("alice",
          {Allow("Topic:T1", "Pub"), {{"all"}, "deny", "group:g*", std::vector<std::string>{"::1"}}});
  EXPECT_EQ(GetUser("alice"), R"({"userStatus":"enable","userType":"Normal","username":"alice"})");
  EXPECT_EQ(GetUser("unknown"), "");
  EXPECT_EQ(Query(RequestCode::kAuthListUser, proto::ListUsersRequestHeader{"dmi"}),
            R"([{"userStatus":"enable","userType":"Super","username":"admin"}])");
  EXPECT_EQ(Query(RequestCode::kAuthListUser, proto::ListUsersRequestHeader{"x"}), "");
  EXPECT_EQ(Query(RequestCode::kAuthListAcl, proto::ListAclsRequestHeader{"ali", "Group"}),
            R"([{"policies":[{"entries":[{"actions":["All"],"decision":"Deny","resource":"Group:g*",)"
            R"("sourceIps":["::1"]}],"policyType":"Custom"}],"subject":"User:alice"}])");
  Admin(DeleteAcl("alice", "Group:g*"));
  EXPECT_EQ(Query(RequestCode::kAuthGetAcl, proto::AclRequestHeader{"User:alice"}),
            R"({"policies":[{"entries":[{"actions":["Pub"],"decision":"Allow","resource":"Topic:T1"}],)"
            R"("policyType":"Custom"}],"subject":"User:alice"})");
  Stop();
  BrokerOptions options = Secured();
  options.access.expose_passwords = true;
  Start(options);
  Run(seconds(1));
  EXPECT_NE(GetUser("alice").find(R"("password":"alice-s3cret")"), std::string::npos);
}

TEST_F(UserAdminTest, InvalidChanges_AreRejectedWithAReason) {
  Start(Secured());
  NewUser("alice");
  AclEntries too_many;
  for (int i = 0; i < 600; ++i) too_many.push_back(Allow(StrCat("Topic:topic", i), "Pub"));
  constexpr int32_t kCreate = RequestCode::kAuthCreateUser;
  const std::tuple<proto::Command, int32_t, const char*> cases[] = {
      {PutUser(" "), 29, "The username is blank"},
      {PutUser("a\nb"), 29, "control characters"},
      {PutUser(std::string(net::kServerAccessKey)), 29, "reserved"},
      {UserCommand(kCreate, {.username = "bob"}), 16, "password can not be blank"},
      {UserCommand(kCreate, {.password = "other", .username = "alice"}), 16, "The user is existed"},
      {UpdateUser({.password = "p", .username = "bob"}), 16, "The user is not exist"},
      {UpdateUser({.user_status = "disabled", .username = "alice"}), 29, "neither enable nor disable"},
      {DeleteUser("admin"), 16, "configuration"},
      {PutAcl("bob", {Allow("*", "Pub")}), 16, "The subject of User:bob is not exist."},
      {PutAcl("alice", {Allow("T", "Pub")}), 16, "The resource is null."},
      {PutAcl("alice", too_many), 16, "the limit is 30000"}};
  for (const auto& [request, code, text] : cases) {
    const proto::Command reply = caller_->Call(request);
    EXPECT_EQ(reply.code, code) << text;
    EXPECT_NE(reply.remark.find(text), std::string::npos) << reply.remark;
  }
}

TEST_F(UserAdminTest, RecreatedUser_HasNoRights) {
  Start(Secured());
  NewUser("alice", {Allow("*", "All")});
  Admin(PutUser("alice"));  // A repeated request keeps the ACL.
  EXPECT_TRUE(Accepts("alice", PasswordOf("alice")));
  Admin(DeleteUser("alice"));
  Admin(PutUser("alice"));
  EXPECT_FALSE(Accepts("alice", PasswordOf("alice")));
}

TEST_F(UserAdminTest, Rotation_AcceptsBothPasswordsUntilTheDeadline) {
  Start(Secured());
  const auto alice = NewUser("alice", {Allow("*", "All")});
  ASSERT_EQ(Send().code, 0);
  const auto pull = alice->CallAsync(PullRequest({.queue_id = 1, .wait = seconds(20)}), seconds(30));
  proto::Command rotate = UpdateUser({.password = "new", .username = "alice"});
  rotate.ext.Set(proto::kKeepPreviousPasswordKey, "60");
  Admin(rotate);
  Admin(rotate);  // As when a slave forwards the same change.
  EXPECT_TRUE(Accepts("alice", "new") && Accepts("alice", PasswordOf("alice")));
  Run(seconds(61));
  EXPECT_NE(pull->value().code, -1);
  EXPECT_TRUE(Accepts("alice", "new"));
  EXPECT_FALSE(Accepts("alice", PasswordOf("alice")));
}

TEST_F(UserAdminTest, PreviousPasswordEnds_ClosesOnlyTheConnectionsThatStillUseIt) {
  Start(Secured());
  const auto outdated = NewUser("alice", {Allow("*", "All")});
  proto::Command rotate = UpdateUser({.password = "new", .username = "alice"});
  rotate.ext.Set(proto::kKeepPreviousPasswordKey, "60");
  Admin(rotate);
  const auto updated = NewCaller("updated", "10.0.6.7");
  ASSERT_EQ(updated->Call(As("alice", SendRequest({}))).code, 0);
  proto::Command pull = PullRequest({.queue_id = 1, .wait = seconds(20)});
  const auto with_old = outdated->CallAsync(pull, seconds(30));
  net::SignRequest(pull, "alice", "new");
  const auto with_new = updated->CallAsync(pull, seconds(30));
  Run(seconds(1));
  Admin(UpdateUser({.password = "new", .username = "alice"}));
  Run(seconds(1));
  EXPECT_TRUE(with_old->has_value());
  EXPECT_FALSE(with_new->has_value());
  Admin(DeleteAcl("alice"));
  Run(seconds(1));
  EXPECT_TRUE(with_new->has_value());
}

TEST_F(UserAdminTest, Users_SurviveAPowerLoss_EncryptedWithTheClusterKey) {
  Start(Secured());
  NewUser("alice", {Allow("*", "All")});
  Admin(UpdateUser({.password = "changed", .username = "admin"}));
  Crash(sim::SimEnv::Loss::kPower);
  StartProcess();
  const std::string file = FileText("/data/config/orbitmqUsers.json");
  EXPECT_EQ(file.find("alice"), std::string::npos);
  BrokerOptions other_key = Secured();
  other_key.access.cluster_key.emplace("another key");
  EXPECT_NE(TryStart(other_key).ToString().find("clusterKeyFile"), std::string::npos);
  EXPECT_EQ(FileText("/data/config/orbitmqUsers.json"), file);
  ASSERT_TRUE(TryStart(Secured()).ok());
  Run(seconds(1));
  EXPECT_TRUE(Accepts("alice", PasswordOf("alice")));
  EXPECT_TRUE(Accepts("admin", "changed"));
  EXPECT_FALSE(Accepts("admin", PasswordOf("admin")));
}

TEST_F(UserAdminTest, WithoutAClusterKey_RequestsExplainHowToEnableUsers) {
  Start(Master());
  const proto::Command reply = caller_->Call(PutUser("alice"));
  EXPECT_EQ(reply.code, ResponseCode::kRequestCodeNotSupported);
  EXPECT_NE(reply.remark.find("clusterKeyFile"), std::string::npos);
}

}  // namespace
}  // namespace orbitmq::broker::access
