// SPDX-License-Identifier: Apache-2.0
// Request signing and denials, in virtual time, with a fake broker that verifies signatures.
#include <cstdlib>
#include <set>
#include <stdexcept>

#include "client/pull/pull_consumer_core.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/request_signature.h"
#include "test/client/push/consumer_fixture.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;

class SettableProvider final : public CredentialsProvider {
 public:
  ClientCredentials Get() override {
    if (throws) throw std::runtime_error("hush");
    return current;
  }
  ClientCredentials current{"alice", "hush"};
  bool throws = false;
};

class CredentialsTest : public ConsumerTest {
 protected:
  CredentialsTest() {
    RouteToA(1);
    StoreMany(0, 1);
    for (const int32_t code : kCodes) {
      for (SimServer* server : {ns_.get(), a_.get(), b_.get()}) {
        server->fake.Override(code, [this](const proto::CommandView& request) { return Verify(request); });
      }
    }
    client_ = Client();
    client_.credentials = {"alice", "hush"};
    client_.allow_plaintext_credentials = true;
    client_.log_level = ClientLogLevel::kDebug;
    client_.log = [lines = lines_](ClientLogLevel, std::string_view line) { lines->append(line); };
  }
  ~CredentialsTest() override {
    if (producer_) Shutdown(*std::exchange(producer_, nullptr), seconds(1));
    if (consumer_) Shutdown(*std::exchange(consumer_, nullptr), seconds(1));
    EXPECT_EQ(lines_->find("hush"), std::string::npos) << *lines_;
    for (const char* name : {"ORBITMQ_ACCESS_KEY", "ORBITMQ_SECRET_KEY", "ORBITMQ_SECURITY_TOKEN"})
      unsetenv(name);
  }

  std::optional<net::Response> Verify(const proto::CommandView& request) {
    const bool valid = request.Ext("AccessKey") == "alice" && net::HasValidSignature(request, secret_);
    if (!valid) ++invalid_count_;
    if (valid) signed_codes_.insert(request.code);
    token_ = request.Ext("SecurityToken").value_or("");
    // Like Apache's NameServer, the fake one gives routes to anyone.
    if (request.code == RequestCode::kGetRouteinfoByTopic || (valid && request.code != denied_code_))
      return {};
    return FakeReply(proto::ResponseCode::kNoPermission, remark_);
  }
  ProducerOptions Signing() const { return {.client = client_, .group = "p"}; }
  Status StartError() { return ProducerCore::Start(runtime_, Signing()).status(); }

  static constexpr int32_t kCodes[] = {
      RequestCode::kGetRouteinfoByTopic, RequestCode::kSendMessageV2,
      RequestCode::kHeartBeat,           RequestCode::kGetConsumerListByGroup,
      RequestCode::kQueryConsumerOffset, RequestCode::kGetMinOffset,
      RequestCode::kPullMessage,         RequestCode::kUpdateConsumerOffset,
      RequestCode::kUnregisterClient};
  // What a consumer cannot do without.
  static constexpr int32_t kConsumerCodes[] = {RequestCode::kHeartBeat, RequestCode::kGetConsumerListByGroup,
                                               RequestCode::kQueryConsumerOffset, RequestCode::kPullMessage};
  ClientOptions client_;
  const std::shared_ptr<std::string> lines_ = std::make_shared<std::string>();
  std::string secret_ = "hush";
  std::string remark_ = "User:alice has no permission";
  int32_t denied_code_ = -1;
  int invalid_count_ = 0;
  std::set<int32_t> signed_codes_;
  std::string token_;
};

TEST_F(CredentialsTest, ProducerConsumerAndTraces_SignEveryRequest) {
  ns_->fake.SetRoute(std::string(names::kTraceTopic), {&a_->fake}, 1);
  client_.trace.enabled = true;
  StartProducer(Signing());
  ASSERT_TRUE(Send(NewMessage("two-way")).ok());
  ASSERT_TRUE(producer_->SendOneway(NewMessage("one-way"), {}).ok());
  PushConsumerOptions options = ConsumerOptions();
  options.client = client_;
  StartConsumer(options, RecordingListener());
  ASSERT_TRUE(RunUntilSeen(3));
  Run(seconds(10));
  Shutdown(*std::exchange(consumer_, nullptr), seconds(1));
  EXPECT_FALSE(a_->fake.StoredBodies(std::string(names::kTraceTopic)).empty());
  EXPECT_EQ(signed_codes_, std::set<int32_t>(std::begin(kCodes), std::end(kCodes)));
  EXPECT_EQ(invalid_count_, 0);
}

TEST_F(CredentialsTest, AnotherMachineWithoutTls_ByDefault_GetsNoSignature) {
  client_.allow_plaintext_credentials = ClientOptions().allow_plaintext_credentials;
  for (const bool signs_routes : {true, false}) {
    client_.sign_route_queries = signs_routes;
    StartProducer(Signing());
    const Status error = Send(NewMessage("x")).status();
    EXPECT_EQ(error.code(), StatusCode::kFailedPrecondition) << error.text();
    EXPECT_NE(error.text().find("allow_plaintext_credentials"), std::string::npos) << error.text();
    Shutdown(*std::exchange(producer_, nullptr), seconds(1));
  }
  EXPECT_TRUE(signed_codes_.empty());
}

TEST_F(CredentialsTest, AnotherMachineWithoutTls_IfAllowed_IsWarnedOfOnce) {
  StartProducer(Signing());
  ASSERT_TRUE(Send(NewMessage("x")).ok());
  EXPECT_NE(lines_->find("sending credentials without TLS"), std::string::npos) << *lines_;
  lines_->clear();
  Run(seconds(90));
  ASSERT_TRUE(Send(NewMessage("y")).ok());
  EXPECT_EQ(lines_->find("without TLS"), std::string::npos) << *lines_;
}

TEST_F(CredentialsTest, Environment_IsUsedOnlyWithoutOptions) {
  setenv("ORBITMQ_ACCESS_KEY", "alice", 1);
  setenv("ORBITMQ_SECRET_KEY", "hush", 1);
  setenv("ORBITMQ_SECURITY_TOKEN", "token", 1);
  StartProducer(Signing());
  EXPECT_TRUE(Send(NewMessage("x")).ok());
  EXPECT_EQ(token_, "");
  Shutdown(*producer_, seconds(1));
  client_.credentials = {};
  StartProducer(Signing());
  EXPECT_TRUE(Send(NewMessage("x")).ok());
  EXPECT_EQ(token_, "token");
}

TEST_F(CredentialsTest, Incomplete_FailsToStartWithoutQuotingValues) {
  const auto expect_error = [this](std::string_view text) {
    const Status error = StartError();
    EXPECT_EQ(error.code(), StatusCode::kInvalidArgument);
    EXPECT_NE(error.text().find(text), std::string::npos) << error.text();
    EXPECT_EQ(error.text().find("hush"), std::string::npos) << error.text();
  };
  const auto provider = std::make_shared<SettableProvider>();
  client_.credentials_provider = provider;
  expect_error("both set");
  client_.credentials = {};
  provider->current.access_key.clear();
  expect_error("must return both");
  provider->throws = true;
  expect_error("threw");
  client_.credentials_provider = nullptr;
  setenv("ORBITMQ_SECRET_KEY", "hush", 1);
  expect_error("ORBITMQ_ACCESS_KEY");
  client_.credentials = {.access_key = "hush"};
  expect_error("ClientOptions::credentials: the secret key is missing");
}

TEST_F(CredentialsTest, Provider_RotatesSecretWithoutRestart) {
  const auto provider = std::make_shared<SettableProvider>();
  client_.credentials = {};
  client_.credentials_provider = provider;
  StartProducer(Signing());
  EXPECT_TRUE(Send(NewMessage("old")).ok());
  secret_ = "hush again";
  EXPECT_EQ(Send(NewMessage("stale")).status().code(), StatusCode::kPermissionDenied);
  provider->current.secret_key = secret_;
  EXPECT_TRUE(Send(NewMessage("new")).ok());
  provider->throws = true;
  EXPECT_EQ(Send(NewMessage("unsigned")).status().code(), StatusCode::kPermissionDenied);
}

TEST_F(CredentialsTest, DifferentCredentials_NeverShareAnInstance) {
  const auto join = [this](const std::string& group) {
    return ProducerCore::Start(runtime_, {.client = client_, .group = group});
  };
  client_.instance_name = "shared";
  StartProducer(Signing());
  client_.credentials.secret_key = "hush too";
  EXPECT_TRUE(join("other").status().text().starts_with("ClientOptions::credentials differs"));
  client_.credentials = {};
  client_.credentials_provider = std::make_shared<SettableProvider>();
  EXPECT_TRUE(join("other").status().text().starts_with("ClientOptions::credentials_provider differs"));
}

TEST_F(CredentialsTest, Send_Denied_IsNotRetried) {
  ns_->fake.SetRoute(kTopic, {&a_->fake, &b_->fake}, 1);
  const auto sends = [this] {
    return a_->fake.RequestCount(RequestCode::kSendMessageV2) +
           b_->fake.RequestCount(RequestCode::kSendMessageV2);
  };
  denied_code_ = RequestCode::kSendMessageV2;
  StartProducer(Signing());
  const Status denied = Send(NewMessage("x")).status();
  EXPECT_EQ(denied.code(), StatusCode::kPermissionDenied);
  EXPECT_NE(denied.text().find(remark_), std::string::npos) << denied.text();
  EXPECT_FALSE(denied.retriable());
  EXPECT_EQ(denied.persisted(), Persisted::kNo);
  EXPECT_EQ(sends(), 1u);
  // A broker that is being drained uses the same code, and another broker may accept the message.
  remark_ = "the broker[10.0.0.2] sending message is forbidden";
  EXPECT_TRUE(Send(NewMessage("x")).status().retriable());
  EXPECT_EQ(sends(), 4u);
}

TEST_F(CredentialsTest, PushConsumer_Denied_ReportsOneEventAndResumes) {
  for (const int32_t code : kConsumerCodes) {
    SCOPED_TRACE(code);
    denied_code_ = code;
    const auto denials = std::make_shared<std::vector<Status>>();
    PushConsumerOptions options = ConsumerOptions();
    options.client = client_;
    options.group = "g" + std::to_string(code);
    options.client.on_event = [denials](const ClientEvent& event) {
      if (event.type == EventType::kAccessDenied) denials->push_back(event.error);
    };
    seen_.clear();
    StartConsumer(options, RecordingListener());
    EXPECT_FALSE(RunUntilSeen(1, seconds(10)));
    ASSERT_EQ(denials->size(), 1u);
    EXPECT_EQ(denials->front().code(), StatusCode::kPermissionDenied);
    denied_code_ = -1;
    EXPECT_TRUE(RunUntilSeen(1));
    Shutdown(*std::exchange(consumer_, nullptr), seconds(1));
  }
}

TEST_F(CredentialsTest, Poll_Denied_FailsUntilAccessIsGranted) {
  for (const int32_t code : kConsumerCodes) {
    SCOPED_TRACE(code);
    denied_code_ = code;
    const auto core = PullConsumerCore::Start(runtime_, {.client = client_,
                                                         .group = "g" + std::to_string(code),
                                                         .subscriptions = {{kTopic}},
                                                         .consume_from = ConsumeFrom::kFirstOffset})
                          .value();
    const auto poll_until = [&](auto wanted) {
      for (int round = 0; round < 10; ++round) {
        Run(seconds(1));
        if (wanted(core->Poll({}, 32))) return true;
      }
      return false;
    };
    EXPECT_TRUE(poll_until([](const Result<PollResult>& polled) {
      return polled.status().code() == StatusCode::kPermissionDenied;
    }));
    denied_code_ = -1;
    EXPECT_TRUE(poll_until(
        [](const Result<PollResult>& polled) { return polled.ok() && !polled->messages.empty(); }));
    Shutdown(*core, {});
  }
}

TEST_F(CredentialsTest, Heartbeat_RejectedForOneGroup_DoesNotAffectItsNeighbour) {
  // A broker reports a full group as a system error.
  for (const int32_t code : {proto::ResponseCode::kNoPermission, proto::ResponseCode::kSystemError}) {
    SCOPED_TRACE(code);
    a_->fake.Override(RequestCode::kHeartBeat,
                      [code](const proto::CommandView& request) -> std::optional<net::Response> {
                        if (request.body.find("barred") == std::string_view::npos) return {};
                        return FakeReply(code, "this group is barred");
                      });
    const auto barred =
        PullConsumerCore::Start(runtime_, {.client = client_, .group = "barred", .subscriptions = {{kTopic}}})
            .value();
    PushConsumerOptions options = ConsumerOptions();
    options.client = client_;
    options.group = "g" + std::to_string(code);
    options.client.log = [](ClientLogLevel level, std::string_view line) {
      EXPECT_TRUE(level < ClientLogLevel::kWarn || line.starts_with("sending credentials without TLS"))
          << line;
    };
    options.client.on_event = [](const ClientEvent& event) {
      EXPECT_TRUE(event.error.ok()) << event.error.text();
    };
    seen_.clear();
    lines_->clear();
    StartConsumer(options, RecordingListener());
    EXPECT_EQ(consumer_->client_id(), barred->client_id());
    EXPECT_TRUE(RunUntilSeen(1));
    Run(seconds(5));
    EXPECT_NE(lines_->find("this group is barred"), std::string::npos);
    a_->fake.RestoreDefaultHandler(RequestCode::kHeartBeat);
    EXPECT_TRUE(RunUntil(seconds(5), [&] { return !barred->Assignment().empty(); }));
    Shutdown(*barred, {});
    Shutdown(*std::exchange(consumer_, nullptr), seconds(1));
  }
}

}  // namespace
}  // namespace orbitmq::client
