// SPDX-License-Identifier: Apache-2.0
// Access control on NameServers and controllers.
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "namesrv/controller/controller.h"
#include "namesrv/namesrv.h"
#include "remoting/access/limits.h"
#include "remoting/protocol/headers/headers.h"
#include "test/broker/access/access_requests.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker::access {
namespace {

using proto::RequestCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr int32_t kNoPermission = proto::ResponseCode::kNoPermission;
constexpr int32_t kEveryRequestCode[] = {
#define ORBITMQ_REQUEST_CODE(name, value) value,
#include "remoting/protocol/codes.def"
};

class ClusterAccessTest : public BrokerFixture {
 protected:
  ~ClusterAccessTest() override {
    env_.MarkKilled();
    controller_.reset();
    namesrv_.reset();
  }
  // Starts a NameServer with an embedded controller, and a standalone controller.
  void StartServers(net::AccessOptions access = Enforced()) {
    access.allow_anonymous = !access.enforced();
    // No broker supplies the users.
    access.recovery_user_json = std::exchange(access.initial_user_json, {});
    namesrv::NamesrvOptions options;
    options.kv_config_path = "/namesrv/kvConfig.json";
    options.enable_controller = true;
    options.controller = {"g", "n0-" + kEmbedded.ToString(), "n0", "/embedded"};
    options.access = access;
    namesrv_ = namesrv::Namesrv::Start(env_, options).value();
    controller::ControllerHost host;
    host.access = access;
    controller_ =
        controller::Controller::Start(env_, {"h", "n0-" + kStandalone.ToString(), "n0", "/standalone"}, host)
            .value();
    Run(seconds(3));
  }
  static proto::Command Bare(int32_t code) {
    proto::Command request;
    request.code = code;
    return request;
  }
  static proto::Command PutKv() {
    return proto::MakeRequest(RequestCode::kPutKvConfig, proto::PutKVConfigRequestHeader{"ns", "k", "v"});
  }
  static proto::Command AsServer(proto::Command request) {
    Enforced().cluster_key->Sign(request);
    return request;
  }
  static std::vector<proto::Command> AttemptsAt(int32_t code) {
    std::vector<proto::Command> attempts(3, Bare(code));
    net::SignRequest(attempts[1], "admin", "wrong");
    net::ClusterKey("another key").Sign(attempts[2]);
    attempts.push_back(As("unknown", Bare(code)));
    attempts.push_back(AsServer(Bare(RequestCode::kGetRouteinfoByTopic)));
    attempts.back().code = code;
    return attempts;
  }
  size_t AuditCount(const std::string& directory, const std::string& text) {
    Run(milliseconds(200));
    const std::string file = ReadWholeFile(env_.files(), directory + "/audit.jsonl", 1 << 26).value();
    size_t count = 0;
    for (const std::string_view line : Split(file, '\n')) count += line.find(text) != line.npos ? 1 : 0;
    return count;
  }
  bool IsRegistered() {
    const proto::Command reply = caller_->CallAt(kNamesrv, Bare(RequestCode::kGetBrokerClusterInfo));
    return reply.JoinedBody().view().find(kBrokerIp) != std::string_view::npos;
  }
  void StartBroker(const net::AccessOptions& access) {
    BrokerOptions options = Options();
    options.namesrv_addr = kNamesrv.ToString();
    options.access = access;
    Start(options);
    Run(seconds(3));
  }

  const Endpoint kNamesrv{"10.0.8.1", 9876};
  const Endpoint kEmbedded{"10.0.8.1", 9878};
  const Endpoint kStandalone{"10.0.8.1", 9879};
  sim::SimHost host_{"ns", "10.0.8.1", 1, {}};
  sim::SimEnv env_{scheduler_, network_, host_, log_};
  std::unique_ptr<namesrv::Namesrv> namesrv_;
  std::unique_ptr<controller::Controller> controller_;
};

// Probing every known code finds each handler, including those that are added later.
TEST_F(ClusterAccessTest, EveryRequest_ButRoutesAndHealthProbes_NeedsAServerOrASuperUser) {
  StartServers();
  net::TlsOptions tls_options;
  tls_options.verify_peer = false;
  std::vector<std::unique_ptr<Caller>> attackers;
  for (const auto& tls :
       {std::shared_ptr<net::TlsContext>(), net::TlsContext::NewClient(tls_options).value()}) {
    for (const auto serialize : {proto::SerializeType::kJson, proto::SerializeType::kBinary})
      attackers.push_back(NewCaller("attacker", "10.0.6.6", {.tls = tls, .serialize = serialize}));
  }
  size_t attempt_count = 0;
  for (const Endpoint& server : {kNamesrv, kEmbedded, kStandalone}) {
    std::set<int32_t> open;
    for (const int32_t code : kEveryRequestCode) {
      SCOPED_TRACE(StrCat(proto::RequestCodeName(code), " at ", server.ToString()));
      const int32_t unsigned_result = caller_->CallAt(server, Bare(code)).code;
      if (unsigned_result == proto::ResponseCode::kRequestCodeNotSupported) continue;
      if (unsigned_result != kNoPermission) {
        open.insert(code);
        continue;
      }
      ++attempt_count;
      EXPECT_NE(caller_->CallAt(server, As("admin", Bare(code))).code, kNoPermission);
      EXPECT_NE(caller_->CallAt(server, AsServer(Bare(code))).code, kNoPermission);
      for (const auto& attacker : attackers) {
        for (const proto::Command& attempt : AttemptsAt(code)) {
          attacker->Oneway(attempt, server);
          const proto::Command reply = attacker->CallAt(server, attempt);
          ASSERT_EQ(reply.code, kNoPermission);
          ASSERT_EQ(reply.remark.find("too often"), std::string::npos);
          attempt_count += 2;
          Run(3 * limits::kAnonymousAuditInterval);
        }
      }
    }
    const std::set<int32_t> routes = {RequestCode::kGetRouteinfoByTopic, RequestCode::kGetBrokerClusterInfo};
    const std::set<int32_t> health = {RequestCode::kControllerGetMetadataInfo};
    EXPECT_EQ(open, server == kNamesrv ? routes : health);
  }
  EXPECT_GE(attempt_count, 2000u);
  // A one-way request has no response, so only the audit log shows its denial.
  EXPECT_EQ(AuditCount("/namesrv", R"("denied")") + AuditCount("/standalone", R"("denied")"), attempt_count);
}

TEST_F(ClusterAccessTest, Broker_RegistersOnlyWithTheClusterKey_AndIsNotAudited) {
  StartServers();
  StartBroker({});
  EXPECT_FALSE(IsRegistered());
  Stop();
  StartBroker(Enforced());
  EXPECT_TRUE(IsRegistered());
  EXPECT_EQ(AuditCount("/namesrv", R"("result":"ok")"), 0u);
}

TEST_F(ClusterAccessTest, BrokerAtATrustedAddress_RegistersWithoutCredentials) {
  net::AccessOptions access = Enforced();
  access.trusted_server_addresses = kBrokerIp;
  StartServers(access);
  StartBroker({});
  EXPECT_TRUE(IsRegistered());
  EXPECT_EQ(caller_->CallAt(kNamesrv, PutKv()).code, kNoPermission);
}

TEST_F(ClusterAccessTest, Changes_AreAudited_AndSecretsStayHidden) {
  StartServers();
  EXPECT_EQ(caller_->CallAt(kNamesrv, As("admin", PutKv())).code, 0);
  EXPECT_EQ(AuditCount("/namesrv", R"("user":"admin","address":"10.0.0.2","request":"PUT_KV_CONFIG")"), 1u);
  for (const char* setting :
       {"authenticationEnabled=false", "initAuthenticationUser=s3cret", "recoveryUser=s3cret",
        "trustedServerAddresses=0.0.0.0/0", "auditLogFile=/etc/passwd"}) {
    proto::Command update = Bare(RequestCode::kUpdateNamesrvConfig);
    update.body.emplace_back(std::string(setting));
    EXPECT_NE(caller_->CallAt(kNamesrv, As("admin", update)).code, 0) << setting;
  }
  const proto::Command config = caller_->CallAt(kNamesrv, As("admin", Bare(RequestCode::kGetNamesrvConfig)));
  const std::string text(config.JoinedBody().view());
  EXPECT_NE(text.find("authenticationEnabled=true"), std::string::npos);
  EXPECT_EQ(text.find("s3cret"), std::string::npos);
  EXPECT_EQ(AuditCount("/namesrv", "UPDATE_NAMESRV_CONFIG"), 5u);
  EXPECT_EQ(AuditCount("/namesrv", "s3cret"), 0u);
}

TEST_F(ClusterAccessTest, DryRun_ServesAndAudits) {
  net::AccessOptions access = Enforced();
  access.dry_run = true;
  StartServers(access);
  EXPECT_EQ(caller_->CallAt(kNamesrv, PutKv()).code, 0);
  EXPECT_EQ(AuditCount("/namesrv", "would deny"), 1u);
}

TEST_F(ClusterAccessTest, ControllerWithAnotherKey_CannotJoin_AndIsToldWhy) {
  std::vector<std::unique_ptr<controller::Controller>> controllers;
  for (const char* name : {"n0", "n1"}) {
    controller::ControllerHost host;
    host.access = Enforced();
    host.access.cluster_key.emplace(name);
    const controller::ControllerOptions options{"g", "n0-10.0.8.1:1;n1-10.0.8.1:2;n2-10.0.8.1:3", name,
                                                StrCat("/", name)};
    controllers.push_back(controller::Controller::Start(env_, options, host).value());
  }
  Run(seconds(30));
  const proto::Command state =
      caller_->CallAt({"10.0.8.1", 1}, Bare(RequestCode::kControllerGetMetadataInfo));
  EXPECT_EQ(*state.ext.Find("isLeader"), "false");
  EXPECT_TRUE(log_.Has("both need the same clusterKeyFile"));
  env_.MarkKilled();
}

}  // namespace
}  // namespace orbitmq::broker::access
