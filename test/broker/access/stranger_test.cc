// SPDX-License-Identifier: Apache-2.0
// What someone without a password must not achieve: hiding events, locking users out, or seeing a signature.
#include <algorithm>
#include <set>
#include <string>

#include <gtest/gtest.h>

#include "broker/handler_table.h"
#include "remoting/access/failure_limiter.h"
#include "remoting/access/limits.h"
#include "remoting/access/security_warnings.h"
#include "test/broker/access/access_fixture.h"
#include "test/broker/request_samples.h"
#include "test/broker/transaction/half_message.h"
#include "test/common/fake_clock.h"

namespace orbitmq::broker::access {
namespace {

class StrangerTest : public AccessFixture {
 protected:
  void SetUp() override {
    BrokerOptions options = Secured();
    options.tls.mode = net::TlsMode::kPermissive;
    Start(options);
    ASSERT_EQ(CreateTopic("T").code, 0);
    alice_ = NewUser("alice", {Allow("Topic:T", "Pub")});
  }
  int64_t LineCount(const std::string& suffix, const std::string& text) {
    Run(milliseconds(200));
    const std::string file = FileText("/data/audit/audit.jsonl" + suffix);
    return std::ranges::count_if(Split(file, '\n'),
                                 [&text](std::string_view line) { return line.find(text) != line.npos; });
  }
  // A wrong signature under this name.
  static proto::Command Guess(const std::string& user) {
    proto::Command request = SendRequest({});
    net::SignRequest(request, user, "wrong");
    return request;
  }

  std::unique_ptr<Caller> alice_;
};

TEST_F(StrangerTest, AnonymousDenials_DisplaceNoAttributedEvent) {
  const auto stranger = NewCaller("stranger", "10.0.6.6");
  for (int i = 0; i < 50; ++i) {
    // A claimed name must not use up that user's allowance either.
    for (int n = 0; n < 40; ++n) stranger->Oneway(n % 2 == 0 ? SendRequest({}) : Guess("alice"));
    ASSERT_EQ(alice_->Call(SendRequest({.topic = "B"})).code, kDenied);
  }
  Admin(PutUser("bob"));
  EXPECT_EQ(LineCount("", "Topic:B"), 50);
  EXPECT_LT(LineCount("", "10.0.6.6"), 100);
  // The copies are rotated separately, so only events of the same kind can replace their history.
  EXPECT_EQ(LineCount(".denials", "{"), 50);
  EXPECT_EQ(LineCount(".changes", "User:bob"), 1);
  EXPECT_EQ(LineCount(".changes", "denied"), 0);
}

TEST_F(StrangerTest, DenialsOfOneUser_DisplaceNeitherChangesNorThoseOfAnother) {
  const auto bob = NewUser("bob");
  for (int i = 0; i < 20; ++i) {
    for (int n = 0; n < 100; ++n) alice_->Oneway(SendRequest({.topic = "B"}));
    ASSERT_EQ(bob->Call(SendRequest({.topic = "C"})).code, kDenied);
    ASSERT_EQ(CreateTopic(StrCat("new", i)).code, 0);
  }
  EXPECT_LT(LineCount("", "Topic:B"), 2000);
  EXPECT_EQ(LineCount("", "Topic:C"), 20);
  EXPECT_EQ(LineCount("", "Topic:new"), 20);
}

TEST_F(StrangerTest, EveryRequest_ThatChangesSomething_IsAuditedOrIsClientTraffic) {
  using C = RequestCode;
  const std::set<int32_t> traffic = {
      C::kSendMessage,      C::kSendMessageV2,   C::kSendBatchMessage,    C::kSendReplyMessage,
      C::kPullMessage,      C::kLitePullMessage, C::kSendReplyMessageV2,  C::kHeartBeat,
      C::kUnregisterClient, C::kLockBatchMq,     C::kConsumerSendMsgBack, C::kUnlockBatchMq,
      C::kPopMessage,       C::kAckMessage,      C::kBatchAckMessage,     C::kChangeMessageInvisibletime,
      C::kUpdateLease,      C::kPopLiteMessage,  C::kLiteSubscriptionCtl};
  const std::set<int32_t> shared = {C::kUpdateConsumerOffset, C::kEndTransaction, C::kRecallMessage};
  for (const HandlerRow& row : HandlerTable()) {
    const net::RequestKind& kind = row.request;
    if (kind.scope == net::Scope::kServer) continue;
    const bool reads = row.ack == AckRule::kReadOnly || kind.action == net::Action::kGet;
    const bool changes = (!reads && !traffic.contains(kind.code)) || kind.code == C::kConsoleLogin;
    proto::Command request = samples::kSamples.at(kind.code)(kind.code).command;
    if (kind.code == C::kEndTransaction) request.ext.Set("commitOrRollback", "8");
    const std::string name = StrCat("\"request\":\"", proto::RequestCodeName(kind.code), "\"");
    if (shared.contains(kind.code)) {
      caller_->Call(request);
      EXPECT_EQ(LineCount("", name), 0) << name;
      request.ext.Set(net::kByOperatorField, "true");
    }
    const int64_t before = LineCount("", name);
    caller_->Call(request);
    EXPECT_EQ(LineCount("", name) - before, changes ? 1 : 0) << name;
  }
}

// Apache's mqadmin does not mark its requests.
TEST_F(StrangerTest, EndOfAnotherUsersTransaction_IsAudited) {
  const HalfMessage own = HalfMessageOf("own", alice_->Call(SendRequest(HalfArguments("own"))));
  const HalfMessage left = HalfMessageOf("left", alice_->Call(SendRequest(HalfArguments("left"))));
  ASSERT_EQ(alice_->Call(RequestCode::kEndTransaction, EndHeader(own, kCommit)).code, 0);
  EXPECT_EQ(LineCount("", "END_TRANSACTION"), 0);
  ASSERT_EQ(caller_->Call(RequestCode::kEndTransaction, EndHeader(left, kRollback)).code, 0);
  EXPECT_EQ(LineCount(".changes", "END_TRANSACTION"), 1);
}

TEST_F(StrangerTest, WrongLoginsUnderOtherNames_DoNotBlockAUserAtTheSameAddress) {
  const auto stranger = NewCaller("stranger", "10.0.9.9");
  for (int i = 0; i < 3000; ++i) stranger->Oneway(Guess(i % 2 == 0 ? "alice" : StrCat("name", i)));
  EXPECT_NE(stranger->Call(Guess("alice")).remark.find("too often"), std::string::npos);
  EXPECT_EQ(NewSigningCaller("admin", "10.0.9.9")->Call(SendRequest({})).code, 0);
}

TEST(FailureLimiterTest, FloodOfNames_NeitherBlocksOthersNorClearsAUsersFailures) {
  FakeClock clock;
  net::FailureLimiter limiter(clock);
  const HostAddress attacker = ParseHostAddress("10.0.6.6", 0).value();
  using Name = net::FailureLimiter::Name;
  for (int i = 0; i < net::FailureLimiter::kBurst; ++i)
    limiter.RecordFailure(attacker, "admin", Name::kOfAUser);
  for (size_t i = 0; i < 2 * limits::kFailingLoginsMax; ++i)
    limiter.RecordFailure(attacker, StrCat("name", i), Name::kUnknown);
  EXPECT_FALSE(limiter.AllowsAttempt(attacker, "admin"));
  for (int i = 0; i < 250; ++i) {
    EXPECT_TRUE(limiter.AllowsAttempt(attacker, StrCat("user", i)));
    EXPECT_TRUE(limiter.AllowsAttempt(ParseHostAddress(StrCat("10.0.7.", i), 0).value(), "admin"));
  }
}

TEST_F(StrangerTest, SuperUserOverPlaintext_IsReportedForAnHour) {
  net::TlsOptions unverified;
  unverified.verify_peer = false;
  const auto encrypted = NewCaller("tls", "10.0.0.8",
                                   {.tls = net::TlsContext::NewClient(unverified).value(),
                                    .sign = [](proto::Command& request) { request = As("admin", request); }});
  const auto reported = [&encrypted] {
    const proto::Command config = encrypted->CallWithoutHeader(RequestCode::kGetBrokerConfig);
    EXPECT_EQ(config.code, 0);
    return config.JoinedBody().view().find(net::kPlaintextSuperUserKey) != std::string_view::npos;
  };
  EXPECT_TRUE(log_.Has("a super user has signed a request without TLS", "10.0.0.2"));
  EXPECT_TRUE(reported());
  Run(std::chrono::minutes(61));
  ASSERT_EQ(alice_->Call(SendRequest({})).code, 0);
  EXPECT_FALSE(reported());
}

}  // namespace
}  // namespace orbitmq::broker::access
