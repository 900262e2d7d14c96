// SPDX-License-Identifier: Apache-2.0
// plaintextClientAddresses: which connections are exempt from TLS, and who may use them.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "namesrv/namesrv.h"
#include "remoting/access/security_warnings.h"
#include "remoting/protocol/command_codec.h"
#include "remoting/stubs/stub_call.h"
#include "test/broker/access/access_fixture.h"
#include "test/sim/raw_client.h"

namespace orbitmq::broker::access {
namespace {

// A broker, and a NameServer with an embedded controller. Both enforce TLS, except for 10.0.5.0/24.
class PlaintextClientsTest : public AccessFixture {
 protected:
  PlaintextClientsTest() { caller_ = NewTlsCaller("admin", "10.0.0.2"); }
  ~PlaintextClientsTest() override {
    secured_env_.MarkKilled();
    secured_namesrv_.reset();
  }

  static net::AccessOptions Listing() {
    net::AccessOptions access = Enforced();
    access.recovery_user_json = R"({"username":"recovery","password":"recovery-s3cret"})";
    access.plaintext_client_addresses = "10.0.5.0/24, 192.0.2.7";
    return access;
  }
  static BrokerOptions Enforcing(net::AccessOptions access) {
    BrokerOptions options = Options();
    options.tls.mode = net::TlsMode::kEnforcing;
    options.tls.client_verify = false;  // The certificates are generated.
    options.grpc_server_port = 8081;
    options.access = std::move(access);
    return options;
  }
  void StartServers(const net::AccessOptions& access = Listing()) {
    namesrv::NamesrvOptions options;
    options.kv_config_path = "/namesrv/kvConfig.json";
    options.external_listen_port = kExternalPort.port;
    options.enable_controller = true;
    options.controller = {"g", "n0-" + kController.ToString(), "n0", "/embedded"};
    options.tls.mode = net::TlsMode::kEnforcing;
    options.tls.client_verify = false;  // The certificates are generated.
    options.access = access;
    secured_namesrv_ = namesrv::Namesrv::Start(secured_env_, options).value();
    Start(Enforcing(access));
    ASSERT_EQ(CreateTopic("T").code, 0);
    alice_ = NewUser("alice", {Allow("Topic:T", "Pub")});
    plain_ = NewCaller("plain", "10.0.5.200");
  }
  std::unique_ptr<Caller> NewTlsCaller(const std::string& user, const std::string& ip) {
    net::TlsOptions unverified;
    unverified.verify_peer = false;
    return NewCaller(user, ip,
                     {.tls = net::TlsContext::NewClient(unverified).value(),
                      .sign = [user](proto::Command& request) { request = As(user, std::move(request)); }});
  }
  // Sends `prefix` and a public query in plaintext, and returns whether the connection is still open after
  // the time for a TLS handshake.
  bool KeepsPlaintextConnection(const std::string& from, const Endpoint& to, std::string prefix = {}) {
    hosts_.push_back(std::make_unique<sim::SimHost>("raw", from, hosts_.size() + 2, Duration{}));
    raw_envs_.push_back(std::make_unique<sim::SimEnv>(scheduler_, network_, *hosts_.back(), log_));
    raw_loops_.push_back(raw_envs_.back()->NewExecutor({"io", ExecutorKind::kIo}));
    sim::RawClient raw(scheduler_, *raw_envs_.back(), *raw_loops_.back(), to);
    const auto frame =
        proto::EncodeFrame(net::BareRequest(RequestCode::kGetBrokerClusterInfo), proto::SerializeType::kJson);
    for (const Bytes& piece : *frame) prefix.append(piece.view());
    raw.Send(std::move(prefix), seconds(15));
    EXPECT_EQ(raw.received().empty(), raw.closed()) << raw.received();
    return !raw.closed();
  }
  // Each server with a request for its configuration, which is not public.
  std::vector<std::pair<Endpoint, proto::Command>> ConfigQueries() const {
    return {{kMaster, net::BareRequest(RequestCode::kGetBrokerConfig)},
            {kNameServer, net::BareRequest(RequestCode::kGetNamesrvConfig)}};
  }
  void ExpectDenied(const Endpoint& at, proto::Command request, const std::string& remark) {
    const proto::Command reply = plain_->CallAt(at, std::move(request));
    EXPECT_EQ(reply.code, kDenied) << at.ToString();
    EXPECT_NE(reply.remark.find(remark), std::string::npos) << at.ToString() << ": " << reply.remark;
  }
  void ExpectOnlyNormalUsers() {
    for (auto [at, query] : ConfigQueries()) {
      ExpectDenied(at, query, "username cannot be null");
      ExpectDenied(at, As("unknown", query), "check signature failed");
      ExpectDenied(at, As("recovery", query), "User:recovery is a super user and needs TLS");
      proto::Command cosigned = query;
      Enforced().cluster_key->Cosign(cosigned, "alice", PasswordOf("alice"));
      ExpectDenied(at, cosigned, "the cluster key needs TLS");
      Enforced().cluster_key->Sign(query);
      ExpectDenied(at, query, "the cluster key needs TLS");
    }
    ExpectDenied(kMaster, As("admin", SendRequest({})), "User:admin is a super user and needs TLS");
    ExpectDenied(kMaster, net::BareRequest(RequestCode::kNotifyBrokerRoleChanged), "username cannot be null");
    EXPECT_EQ(alice_->Call(SendRequest({})).code, 0);
  }

  const Endpoint kNameServer{"10.0.8.1", 9876};
  const Endpoint kExternalPort{"10.0.8.1", 9877};
  const Endpoint kController{"10.0.8.1", 9878};
  sim::SimHost secured_host_{"ns", "10.0.8.1", 1, {}};
  sim::SimEnv secured_env_{scheduler_, network_, secured_host_, log_};
  std::unique_ptr<namesrv::Namesrv> secured_namesrv_;
  std::vector<std::unique_ptr<sim::SimEnv>> raw_envs_;
  std::vector<std::unique_ptr<Executor>> raw_loops_;
  std::unique_ptr<Caller> alice_;  // A normal user without TLS.
  std::unique_ptr<Caller> plain_;  // Has no TLS and signs nothing.
};

TEST_F(PlaintextClientsTest, Plaintext_ByDefault_IsRejected) {
  StartServers(Enforced());
  EXPECT_FALSE(KeepsPlaintextConnection("10.0.5.9", kMaster));
  EXPECT_FALSE(KeepsPlaintextConnection("10.0.5.9", kNameServer));
}

TEST_F(PlaintextClientsTest, Plaintext_IsAccepted_OnlyFromListedAddressesOnClientPorts) {
  StartServers();
  for (const Endpoint& port : {kMaster, kNameServer, kExternalPort}) {
    EXPECT_TRUE(KeepsPlaintextConnection("10.0.5.9", port)) << port.ToString();
    EXPECT_FALSE(KeepsPlaintextConnection("10.0.6.9", port)) << port.ToString();
  }
  const Endpoint vip{kBrokerIp, kBrokerPort - 2};
  const Endpoint replication{kBrokerIp, kBrokerPort + 1};
  const Endpoint grpc_port{kBrokerIp, 8081};
  for (const Endpoint& port : {vip, replication, grpc_port, kController})
    EXPECT_FALSE(KeepsPlaintextConnection("10.0.5.9", port)) << port.ToString();
}

TEST_F(PlaintextClientsTest, Plaintext_BehindABalancer_DependsOnTheClientsAddress) {
  net::AccessOptions access = Listing();
  access.proxy_protocol_addresses = "10.0.5.100,10.0.6.100";
  StartServers(access);
  for (const Endpoint& port : {kMaster, kNameServer}) {
    EXPECT_TRUE(KeepsPlaintextConnection("10.0.6.100", port, "PROXY TCP4 192.0.2.7 10.0.0.1 5555 1\r\n"));
    EXPECT_FALSE(KeepsPlaintextConnection("10.0.5.100", port, "PROXY TCP4 192.0.2.8 10.0.0.1 5555 1\r\n"));
  }
}

TEST_F(PlaintextClientsTest, NormalUser_HasTheRightsOfTheirAcl_UntilPromoted) {
  StartServers();
  EXPECT_EQ(alice_->Call(SendRequest({})).code, 0);
  EXPECT_EQ(alice_->Call(SendRequest({.topic = "B"})).code, kDenied);
  Admin(UpdateUser({.user_type = "Super", .username = "alice"}));
  EXPECT_EQ(alice_->Call(SendRequest({})).code, kDenied);
}

TEST_F(PlaintextClientsTest, StrangersSuperUsersAndServers_AreDenied) {
  StartServers();
  ExpectOnlyNormalUsers();
}

TEST_F(PlaintextClientsTest, DryRun_ExcusesOnlyMissingRights) {
  net::AccessOptions access = Listing();
  access.dry_run = access.allow_anonymous = true;
  StartServers(access);
  ExpectOnlyNormalUsers();
  EXPECT_TRUE(AuditLines("would deny").empty());
  EXPECT_EQ(alice_->CallWithoutHeader(RequestCode::kGetBrokerConfig).code, 0);
  EXPECT_EQ(AuditLines("would deny").size(), 1u);
}

TEST_F(PlaintextClientsTest, WhitelistsAndTrustedAddresses_ExcuseNothing) {
  net::AccessOptions access = Listing();
  access.trusted_server_addresses = "10.0.5.0/24";
  access.authentication_whitelist = access.authorization_whitelist =
      StrCat(int32_t{RequestCode::kGetBrokerConfig}, ",", int32_t{RequestCode::kGetNamesrvConfig});
  StartServers(access);
  ExpectOnlyNormalUsers();
}

TEST_F(PlaintextClientsTest, WrongPassword_DoesNotRevealASuperUser) {
  StartServers();
  for (auto [at, query] : ConfigQueries()) {
    net::SignRequest(query, "recovery", "wrong");
    ExpectDenied(at, query, "The user or the password is wrong");
  }
}

// The denied signature has crossed the network, and is valid on a connection with TLS.
TEST_F(PlaintextClientsTest, SuperUser_IsReportedIfDenied_AndServedWithTlsAtAListedAddress) {
  StartServers();
  const auto encrypted = NewTlsCaller("recovery", "10.0.5.9");
  for (const auto& [at, query] : ConfigQueries()) {
    ExpectDenied(at, As("recovery", query), "needs TLS");
    const std::string config(encrypted->CallAt(at, query).JoinedBody().view());
    EXPECT_NE(config.find(net::kPlaintextSuperUserKey), std::string::npos) << config;
    EXPECT_NE(config.find("\nplaintextClientAddresses=10.0.5.0/24,192.0.2.7\n"), std::string::npos) << config;
  }
}

TEST_F(PlaintextClientsTest, Start_WithAListThatIsInvalidOrRestrictsNothing_Fails) {
  StartProcess();
  const std::pair<const char*, void (*)(BrokerOptions&)> cases[] = {
      {"needs tls.server.mode=enforcing", [](BrokerOptions& o) { o.tls.mode = net::TlsMode::kPermissive; }},
      {"needs authenticationEnabled", [](BrokerOptions& o) { o.access.authentication_enabled = false; }},
      {"app.example.com", [](BrokerOptions& o) { o.access.plaintext_client_addresses = "app.example.com"; }}};
  for (const auto& [expected, change] : cases) {
    BrokerOptions options = Enforcing(Listing());
    change(options);
    const std::string error = TryStart(options).ToString();
    EXPECT_NE(error.find("plaintextClientAddresses"), std::string::npos) << error;
    EXPECT_NE(error.find(expected), std::string::npos) << error;
  }
}

}  // namespace
}  // namespace orbitmq::broker::access
