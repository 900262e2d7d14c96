// SPDX-License-Identifier: Apache-2.0
// Sends every request of the handler table with every kind of insufficient credentials.
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "broker/handler_table.h"
#include "remoting/access/acl.h"
#include "remoting/access/limits.h"
#include "test/broker/access/access_fixture.h"
#include "test/broker/request_samples.h"

namespace orbitmq::broker::access {
namespace {

bool IsForEveryUser(int32_t code) {
  return code == RequestCode::kConsoleLogin || code == RequestCode::kGetServerVersion;
}

class BypassTest : public AccessFixture {
 protected:
  void SetUp() override {
    BrokerOptions options = Secured();
    options.tls.mode = net::TlsMode::kPermissive;
    Start(options);
  }
  static net::SampleRequest SampleOf(const net::RequestKind& kind) {
    net::SampleRequest sample = samples::kSamples.at(kind.code)(kind.code);
    // A request that neither commits nor rolls back gets no response.
    if (kind.code == RequestCode::kEndTransaction) sample.command.ext.Set("commitOrRollback", "8");
    return sample;
  }
  // Handlers use NO_PERMISSION for other reasons too.
  static bool IsDenial(const proto::Command& reply) {
    return reply.code == kDenied &&
           (reply.remark.starts_with("User:") || reply.remark.starts_with("check signature") ||
            reply.remark.starts_with("username cannot be null"));
  }

  // The request as each unauthorized sender would send it.
  static std::vector<proto::Command> AttemptsAt(const net::RequestKind& kind) {
    const proto::Command request = SampleOf(kind).command;
    std::vector<proto::Command> attempts(4, request);
    net::SignRequest(attempts[1], "admin", "wrong");
    net::SignRequest(attempts[2], std::string(net::kServerAccessKey), "");
    attempts[3] = As("admin", request);
    attempts[3].ext.Set("added", "later");
    for (const char* user : {"unknown", "disabled"}) attempts.push_back(As(user, request));
    if (IsForEveryUser(kind.code)) return attempts;
    for (const char* user : {"without_rights", "other_resource", "other_address"})
      attempts.push_back(As(user, request));
    const bool reads = (kind.accepted_actions() & net::SetOf(net::Action::kGet)) != 0;
    if (!reads || kind.scope == net::Scope::kSuperUser) attempts.push_back(As("read_only", request));
    if (kind.scope == net::Scope::kSuperUser) attempts.push_back(As("all_rights", request));
    return attempts;
  }
};

TEST_F(BypassTest, EveryRequest_WithoutTheRight_IsDenied) {
  NewUser("disabled");
  Admin(UpdateUser({.user_status = "disable", .user_type = "Super", .username = "disabled"}));
  NewUser("without_rights");
  NewUser("other_resource",
          {Allow("Topic:other", "All"), Allow("Group:other", "All"), Allow("Cluster:other", "All")});
  NewUser("other_address", {{{"All"}, "Allow", "*", std::vector<std::string>{"192.0.2.0/24"}}});
  NewUser("read_only", {{{"Get", "List"}, "Allow", "*"}});
  NewUser("all_rights", {Allow("*", "All")});
  net::TlsOptions tls_options;
  tls_options.verify_peer = false;
  size_t attempt_count = 0;
  for (const auto& tls :
       {std::shared_ptr<net::TlsContext>(), net::TlsContext::NewClient(tls_options).value()}) {
    for (const auto serialize : {proto::SerializeType::kJson, proto::SerializeType::kBinary}) {
      const auto attacker = NewCaller("attacker", "10.0.6.6", {.tls = tls, .serialize = serialize});
      for (const HandlerRow& row : HandlerTable()) {
        for (const proto::Command& attempt : AttemptsAt(row.request)) {
          attacker->Oneway(attempt);
          const proto::Command reply = attacker->Call(attempt);
          ASSERT_TRUE(IsDenial(reply)) << proto::RequestCodeName(attempt.code) << " " << reply.remark;
          // Otherwise the limit on failures, not the check itself, would reject the attempt.
          ASSERT_EQ(reply.remark.find("too often"), std::string::npos);
          attempt_count += 2;
          Run(2 * limits::kAnonymousAuditInterval);
        }
      }
    }
  }
  EXPECT_GE(attempt_count, 5000u);
  // A one-way request has no response, so only the audit log shows its denial.
  EXPECT_EQ(AuditLines(R"("result":"denied")").size(), attempt_count);
}

TEST_F(BypassTest, EveryRequest_NeedsExactlyTheRightsOnWhatItNames) {
  const auto alice = NewUser("alice");
  const auto call_with = [&](const AclEntries& entries, const proto::Command& request) {
    Admin(DeleteAcl("alice"));
    if (!entries.empty()) Admin(PutAcl("alice", entries));
    Run(milliseconds(100));
    return alice->Call(request);
  };
  for (const HandlerRow& row : HandlerTable()) {
    const net::RequestKind& kind = row.request;
    SCOPED_TRACE(proto::RequestCodeName(kind.code));
    const net::SampleRequest sample = SampleOf(kind);
    const proto::Command as_admin = caller_->Call(sample.command);
    EXPECT_TRUE(as_admin.code != -1 && !IsDenial(as_admin)) << as_admin.remark;
    if (kind.scope == net::Scope::kSuperUser || IsForEveryUser(kind.code)) continue;
    const std::string action = net::ActionsText(net::SetOf(kind.action));
    AclEntries needed;
    for (const std::string& topic : sample.expected.topics) needed.push_back(Allow("Topic:" + topic, action));
    for (const std::string& group : sample.expected.groups) needed.push_back(Allow("Group:" + group, action));
    if (needed.empty()) needed.push_back(Allow("Cluster:DefaultCluster", action));
    if (kind.code == RequestCode::kSendReplyMessage || kind.code == RequestCode::kSendReplyMessageV2)
      needed.push_back(Allow("Topic:DefaultCluster_REPLY_TOPIC", action));
    const proto::Command allowed = call_with(needed, sample.command);
    EXPECT_TRUE(allowed.code != -1 && !IsDenial(allowed)) << allowed.remark;
    for (size_t missing = 0; missing < needed.size(); ++missing) {
      AclEntries fewer = needed;
      fewer.erase(fewer.begin() + static_cast<std::ptrdiff_t>(missing));
      const proto::Command denied = call_with(fewer, sample.command);
      EXPECT_TRUE(IsDenial(denied)) << denied.remark;
      EXPECT_NE(denied.remark.find(needed[missing].resource), std::string::npos) << denied.remark;
      EXPECT_NE(denied.remark.find(action), std::string::npos) << denied.remark;
    }
  }
}

}  // namespace
}  // namespace orbitmq::broker::access
