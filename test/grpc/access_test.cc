// SPDX-License-Identifier: Apache-2.0
#include <map>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "broker/grpc/grpc_endpoint.h"
#include "remoting/access/limits.h"
#include "test/grpc/grpc_fixture.h"

namespace orbitmq::broker::grpc {
namespace {

using access::Allow;
using access::PasswordOf;
using test::SignedMetadata;

// A valid request for each call, and the rights that it needs.
struct Sample {
  std::string request;
  access::AclEntries rights;
};

std::multimap<std::string, Sample> Samples() {
  const access::AclEntries publish = {Allow("Topic:T", "Pub")};
  const access::AclEntries consume = {Allow("Topic:T", "Sub"), Allow("Group:G", "Sub")};
  const access::AclEntries group = {Allow("Group:G", "Sub")};
  const pb::Resource t = Named("T");
  const pb::Resource g = Named("G");
  const std::string handle = "0 9999999999999 1 0 0 b0 0 0 0";
  return {
      {"QueryRoute", {Encode(pb::QueryRouteRequest{t}), publish}},
      {"QueryRoute", {Encode(pb::QueryRouteRequest{t}), {Allow("Topic:T", "Sub")}}},
      {"SendMessage", {Encode(pb::SendMessageRequest{{NewMessage("m")}}), publish}},
      {"EndTransaction",
       {Encode(pb::EndTransactionRequest{t, "id", "0:0:b0", pb::TransactionResolution::kCommit}), publish}},
      {"RecallMessage", {Encode(pb::RecallMessageRequest{t, "handle"}), publish}},
      {"QueryAssignment", {Encode(pb::QueryAssignmentRequest{t, g}), consume}},
      {"ReceiveMessage", {Encode(ReceiveRequest()), consume}},
      {"AckMessage", {Encode(pb::AckMessageRequest{g, t, {{"id", handle}}}), consume}},
      {"ChangeInvisibleDuration", {Encode(pb::ChangeInvisibleDurationRequest{g, t, handle}), consume}},
      {"ForwardMessageToDeadLetterQueue",
       {Encode(pb::ForwardMessageToDeadLetterQueueRequest{g, t, handle}), consume}},
      {"Heartbeat", {Encode(pb::HeartbeatRequest{g}), group}},
      {"NotifyClientTermination", {Encode(pb::NotifyClientTerminationRequest{g}), group}},
      {"Telemetry", {Encode(pb::TelemetryCommand{.settings = ProducerSettings()}), publish}},
      {"Telemetry", {Encode(pb::TelemetryCommand{.settings = ConsumerSettings()}), consume}},
      {"SyncLiteSubscription", {Encode(pb::SyncLiteSubscriptionRequest{{}, t, g, {"a"}}), consume}}};
}

class GrpcAccessTest : public GrpcFixture {
 protected:
  std::unique_ptr<App> AppOf(const std::string& user, std::string ip = {}) {
    return NewApp({.metadata = SignedMetadata(user, PasswordOf(user))}, std::move(ip));
  }
  // The status in the call's first response.
  pb::Status StatusOf(App& app, const std::string& method, const std::string& request) {
    if (method != "Telemetry")
      return pb::Decode<pb::StatusResponse>(app.Finish(app.Begin(method, request)).messages.at(0))->status;
    return app.Announce(*pb::Decode<pb::TelemetryCommand>(Bytes(request))->settings)
        .commands->at(0)
        .status.value();
  }
};

TEST_F(GrpcAccessTest, BeforeTheBrokerHasReachedTheControllers_ItsSavedUsersAreNotServed) {
  BrokerOptions options = WithGrpc(Secured());
  StartWithTopic(options);
  NewUser("alice", {Allow("*", "All")});
  Stop();
  options.enable_controller_mode = true;
  options.controller_addr = "10.0.0.77:9878";
  Start(options);
  const auto app = AppOf("alice");
  const auto response = app->Finish(app->Begin("QueryRoute", Encode(pb::QueryRouteRequest{Named("T")})));
  EXPECT_NE(response.text.find("waiting for the cluster's users"), std::string::npos) << response.text;
}

TEST_F(GrpcAccessTest, EveryCall_HasASample) {
  for (const net::GrpcMethod& method : GrpcEndpoint::Methods())
    EXPECT_TRUE(Samples().contains(std::string(method.path.substr(method.path.rfind('/') + 1))))
        << method.path;
}

TEST_F(GrpcAccessTest, EveryCall_WithoutValidCredentials_IsDeniedAndAudited) {
  StartWithTopic(WithGrpc(Secured()));
  NewUser("disabled");
  Admin(access::UpdateUser({.user_status = "disable", .user_type = "Super", .username = "disabled"}));
  std::vector<GrpcMetadata> attempts = {{{"x-mq-client-id", "c"}},
                                        SignedMetadata("", ""),
                                        SignedMetadata("admin", "wrong"),
                                        SignedMetadata("unknown", ""),
                                        SignedMetadata("disabled", PasswordOf("disabled")),
                                        SignedMetadata("__orbitmq_server", "the cluster key"),
                                        // This is what an intercepted remoting request would provide.
                                        SignedMetadata("admin", PasswordOf("admin"), "adminSomeTopicName"),
                                        SignedMetadata("admin", PasswordOf("admin")),
                                        {{"x-mq-client-id", "c"}, {"rpc-authorization-ak", "admin"}}};
  attempts[7]["x-mq-date-time"] = "20251009T000001Z";
  size_t count = 0;
  for (const GrpcMetadata& metadata : attempts) {
    const auto attacker = NewApp({.metadata = metadata});
    for (const auto& [method, sample] : Samples()) {
      const pb::Status status = StatusOf(*attacker, method, sample.request);
      EXPECT_EQ(status.code, Code::kUnauthorized) << method << " " << count / Samples().size();
      EXPECT_EQ(status.message.find("too often"), std::string::npos);
      ++count;
      Run(limits::kAnonymousAuditInterval);
    }
  }
  EXPECT_EQ(AuditLines(R"("result":"denied")").size(), count);
  EXPECT_EQ(
      MaxOffsetAt(kMaster, 0) + MaxOffsetAt(kMaster, 1) + MaxOffsetAt(kMaster, 2) + MaxOffsetAt(kMaster, 3),
      0);
}

TEST_F(GrpcAccessTest, EveryCall_NeedsExactlyTheRightsOnWhatItNames) {
  StartWithTopic(WithGrpc(Secured()), 1);
  Send();
  int users = 0;
  const auto code_with = [&](access::AclEntries rights, const std::string& method, const Sample& sample) {
    const std::string user = StrCat("user", ++users);
    NewUser(user, std::move(rights));
    return StatusOf(*AppOf(user), method, sample.request).code;
  };
  for (const auto& [method, sample] : Samples()) {
    const Code allowed = code_with(sample.rights, method, sample);
    EXPECT_TRUE(allowed != Code::kUnauthorized && allowed != Code::kForbidden) << method;
    for (size_t i = 0; i < sample.rights.size(); ++i) {
      access::AclEntries fewer = sample.rights;
      fewer[i] = i == 0 ? Allow("Topic:other", "All") : Allow("Group:other", "All");
      EXPECT_EQ(code_with(fewer, method, sample), Code::kUnauthorized) << method << " " << i;
    }
  }
}

TEST_F(GrpcAccessTest, Signature_OfEveryClientDialect_IsAccepted) {
  StartWithTopic(WithGrpc(Secured()));
  Admin(access::UserCommand(RequestCode::kAuthCreateUser,
                            {.password = "secret", .user_type = "Super", .username = "u"}));
  for (const char* credential : {"u", "u/region/RocketMQ"}) {
    const std::string header =
        StrCat("MQv2-HMAC-SHA1 Credential=", credential,
               ", SignedHeaders=x-mq-date-time, Signature=b0e61da35e0b00228ac573f8177a860089a29956");
    const auto app = NewApp(
        {.metadata = {
             {"x-mq-client-id", "c"}, {"x-mq-date-time", "20251009T000000Z"}, {"authorization", header}}});
    EXPECT_EQ(app->Route().status.code, Code::kOk) << credential;
  }
  EXPECT_EQ(NewApp({.metadata = SignedMetadata("u", "secret", "2025-10-09T08:00:00.123456789+08:00")})
                ->Route()
                .status.code,
            Code::kOk);
}

TEST_F(GrpcAccessTest, Signature_MoreThanTwoDaysOff_IsRejected) {
  StartWithTopic(WithGrpc(Secured()));
  const auto route = [this](const char* date) {
    return NewApp({.metadata = SignedMetadata("admin", PasswordOf("admin"), date)})->Route().status;
  };
  // The last one is the same day under a Thai locale.
  for (const char* date : {"20251007T100000Z", "20251011T080000Z", "25681009T000000Z"})
    EXPECT_EQ(route(date).code, Code::kOk) << date;
  for (const char* date :
       {"20010101T000000Z", "20251007T080000Z", "20251011T100000Z", "2001-01-01T00:00:00Z"}) {
    const pb::Status status = route(date);
    EXPECT_EQ(status.code, Code::kUnauthorized) << date;
    EXPECT_NE(status.message.find("clock"), std::string::npos) << status.message;
  }
}

TEST_F(GrpcAccessTest, SourceAddress_ComesFromTheSocket_AlsoAtAnotherBroker) {
  Start(WithGrpc(Secured()));
  StartSlave(SecondBroker(WithGrpc(Secured())));
  CreateTopicAtSecond();
  NewUser("alice", {Allow("Topic:T", "Pub")});
  ASSERT_EQ(CallSlave(access::PutUser("alice")).code, 0);
  ASSERT_EQ(CallSlave(access::PutAcl("alice",
                                     {{{"Pub"}, "Allow", "Topic:T", std::vector<std::string>{"10.0.8.1"}}}))
                .code,
            0);
  EXPECT_EQ(AppOf("alice", "10.0.8.1")->Send(NewMessage("m")), Code::kOk);
  GrpcMetadata spoofed = SignedMetadata("alice", PasswordOf("alice"));
  spoofed["rpc-remote-address"] = spoofed["x-forwarded-for"] = "10.0.8.1";
  EXPECT_EQ(NewApp({.metadata = spoofed})->Send(NewMessage("m")), Code::kForbidden);
}

TEST_F(GrpcAccessTest, OpenEndpoint_DoesNotLendItsClusterKeyToAnonymousClients) {
  BrokerOptions open = WithGrpc();
  open.access = access::WithUserTable();
  Start(open);
  StartSlave(SecondBroker(WithGrpc(Secured())));
  CreateTopicAtSecond();
  EXPECT_EQ(NewApp()->Send(NewMessage("m")), Code::kForbidden);
}

TEST_F(GrpcAccessTest, Guessing_IsLimited_AlsoOnAConnectionThatOnceKnewThePassword) {
  StartWithTopic(WithGrpc(Secured()));
  NewUser("alice", {Allow("Topic:T", "Pub")});
  const auto app = AppOf("alice");
  ASSERT_EQ(app->Route().status.code, Code::kOk);
  Admin(access::UpdateUser({.password = "another password", .username = "alice"}));
  for (int i = 0; i < 100; ++i) app->Route();
  EXPECT_NE(app->Route().status.message.find("too often"), std::string::npos);
}

TEST_F(GrpcAccessTest, Revocation_EndsLongPollsAndTelemetry) {
  StartWithTopic(WithGrpc(Secured()));
  NewUser("alice", {Allow("Topic:T", "Sub"), Allow("Group:G", "Sub")});
  const auto app = AppOf("alice");
  const App::Stream telemetry = app->Announce(ConsumerSettings());
  pb::ReceiveMessageRequest request = ReceiveRequest();
  request.long_polling_timeout = pb::DurationOf(20'000);
  const App::Stream poll = app->Begin("ReceiveMessage", pb::Encode(request));
  Run(seconds(1));
  Admin(access::DeleteAcl("alice"));
  Run(milliseconds(100));
  EXPECT_TRUE(telemetry.end->has_value());
  EXPECT_TRUE(poll.end->has_value());
  Send();
  EXPECT_EQ(app->Receive().status.code, Code::kUnauthorized);
  EXPECT_TRUE(Members().empty());
}

TEST_F(GrpcAccessTest, ClientId_OfAnotherUser_GivesNoControlOverThatClient) {
  StartWithTopic(WithGrpc(Secured()));
  for (const char* user : {"alice", "mallory"})
    NewUser(user, {Allow("Topic:T", "Sub"), Allow("Group:G", "Sub")});
  Send();
  const auto alice = AppOf("alice");
  alice->Announce(ConsumerSettings());
  ASSERT_EQ(alice->Receive(PushReceiveRequest()).messages.size(), 1u);
  GrpcMetadata stolen = SignedMetadata("mallory", PasswordOf("mallory"));
  stolen["x-mq-client-id"] = "alice-client";
  const auto mallory = NewApp({.metadata = stolen});
  mallory->Announce(ConsumerSettings());
  EXPECT_EQ(Members().size(), 2u);
  mallory->Call("NotifyClientTermination", pb::NotifyClientTerminationRequest{Named("G")});
  EXPECT_TRUE(mallory->Receive().messages.empty());
  EXPECT_EQ(Members().size(), 1u);
  mallory->Idle(seconds(62));  // These heartbeats must not extend the lease.
  EXPECT_EQ(alice->Receive().messages.size(), 1u);
}

// Apache's broker sends the messages of open transactions to any member of the producer group.
TEST_F(GrpcAccessTest, RouteQuery_RegistersAProducerOnlyWithTheRightToPublish) {
  StartWithTopic(WithGrpc(Secured()));
  for (const std::string right : {"Sub", "Pub"}) {
    NewUser(right, {Allow("Topic:T", right)});
    const auto app = AppOf(right);
    app->Open("Telemetry", Duration::zero());
    app->Idle(seconds(1), {.client_type = pb::ClientType::kProducer});
    app->Route();
    Run(seconds(1));
    const proto::Command producers =
        caller_->CallAt(kMaster, proto::MakeRequest(RequestCode::kGetProducerConnectionList,
                                                    proto::GetProducerConnectionListRequestHeader{"T"}));
    EXPECT_EQ(producers.code == 0, right == "Pub");
  }
}

TEST_F(GrpcAccessTest, ForgedHandle_DoesNotCopyAForeignMessageIntoTheDeadLetterQueue) {
  StartWithTopic(WithGrpc(Secured()));
  const auto stored = proto::DecodeHeader<proto::SendMessageResponseHeader>(Send({.topic = "secret"}));
  NewUser("mallory", {Allow("Topic:T", "Sub"), Allow("Group:G", "Sub")});
  const std::string handle = StrCat("0 9999999999999 1 0 0 b0 0 0 ", PullAll("secret").at(0).log_offset);
  const pb::ForwardMessageToDeadLetterQueueRequest forward{Named("G"), Named("T"), handle, stored->msg_id};
  const pb::Status status = AppOf("mallory")->Call("ForwardMessageToDeadLetterQueue", forward).status;
  EXPECT_NE(status.code, Code::kOk);
  EXPECT_EQ(status.message.find("secret"), std::string::npos) << status.message;
  EXPECT_EQ(AuditLines(R"("resource":"Topic:secret","result":"denied")").size(), 1u);
}

TEST_F(GrpcAccessTest, DryRun_AllowsAndAudits) {
  BrokerOptions options = WithGrpc(Secured());
  options.access.dry_run = true;
  StartWithTopic(options);
  EXPECT_EQ(NewApp({.metadata = SignedMetadata("admin", "wrong")})->Send(NewMessage("m")), Code::kOk);
  EXPECT_FALSE(AuditLines("would deny").empty());
}

TEST_F(GrpcAccessTest, DeniedConsumer_IsReportedWithItsGroup_ForFiveMinutes) {
  StartWithTopic(WithGrpc(Secured()));
  const auto denial_of = [this](const std::string& group) {
    proto::GetConsumeStatsRequestHeader header;
    header.consumer_group = group;
    return BodyOf<proto::ConsumeStats>(
               caller_->Call(proto::MakeRequest(RequestCode::kGetConsumeStats, header)))
        .denied_consumer.value_or("");
  };
  NewUser("alice", {Allow("Topic:T", "Sub")});
  AppOf("alice")->Call("Heartbeat", pb::HeartbeatRequest{Named("G")});
  EXPECT_TRUE(denial_of("G").starts_with("user alice at ")) << denial_of("G");
  // A call with a wrong password is not read, so the user's rights must lead to the group.
  NewUser("bob", {Allow("Group:H", "Sub")});
  NewUser("carol", {Allow("Group:*", "Sub")});
  for (const char* user : {"bob", "carol", "unknown"}) {
    const auto app = NewApp({.metadata = SignedMetadata(user, "wrong")});
    app->Finish(app->Begin("QueryRoute", Encode(pb::QueryRouteRequest{Named("T")})));
  }
  EXPECT_TRUE(denial_of("H").starts_with("user bob at ")) << denial_of("H");
  EXPECT_EQ(denial_of("I"), "");
  Run(seconds(301));
  EXPECT_EQ(denial_of("G") + denial_of("H"), "");
}

}  // namespace
}  // namespace orbitmq::broker::grpc
