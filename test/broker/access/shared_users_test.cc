// SPDX-License-Identifier: Apache-2.0
// The clusters' users and the recovery account on NameServers and controllers.
#include <deque>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "namesrv/controller/controller.h"
#include "remoting/access/security_warnings.h"
#include "remoting/protocol/bodies/cluster/controller.h"
#include "remoting/stubs/stub_call.h"
#include "test/broker/access/access_requests.h"
#include "test/broker/broker_fixture.h"
#include "test/sim/node.h"

namespace orbitmq::broker::access {
namespace {

// mqnamesrv, or mqcontroller if the options name a controller without embedding it.
class DirectoryNode final : public sim::Node {
 public:
  DirectoryNode(sim::World& world, const std::string& ip)
      : Node(world, sim::NodeKind::kNamesrv, {ip, ip, {}}) {
    options.kv_config_path = "/data/kvConfig.json";
  }
  namesrv::NamesrvOptions options;
  FileSystem* files = nullptr;  // Of the running process.

 private:
  Status StartProcess(sim::SimEnv& env) override {
    files = &env.files();
    options.access.allow_anonymous = !options.access.enforced();
    if (options.enable_controller || options.controller.self_id.empty()) {
      namesrv_ = namesrv::Namesrv::Start(env, options).value();
      return {};
    }
    controller::ControllerHost settings;
    settings.access = options.access;
    controller_ = controller::Controller::Start(env, options.controller, settings).value();
    return {};
  }
  void DestroyProcess() override {
    namesrv_.reset();
    controller_.reset();
  }
  void BeginStop(Completion<Done> done) override { done(Done{}); }

  std::unique_ptr<namesrv::Namesrv> namesrv_;
  std::unique_ptr<controller::Controller> controller_;
};

// Three controllers, of which the first is embedded in a NameServer, and a NameServer with controllerAddr. A
// cluster X has one broker, X-0.
class SharedUsersTest : public testing::Test {
 protected:
  using Code = proto::RequestCode;
  using Login = proto::SessionCredentials;
  static constexpr int32_t kRefused = proto::ResponseCode::kNoPermission;
  static constexpr char kControllers[] = "10.0.0.1:9878;10.0.0.2:9878;10.0.0.3:9878";

  SharedUsersTest() { access_.recovery_user = kRecovery; }
  ~SharedUsersTest() override {
    Kill(namesrv_);
    KillControllers();
    for (auto& broker : brokers_) Kill(broker);
    for (const std::string& finding : world_.history.findings.texts()) ADD_FAILURE() << finding;
  }

  void StartServers() {
    for (int i = 1; i <= 3; ++i) {
      namesrv::NamesrvOptions& options = controllers_.emplace_back(world_, StrCat("10.0.0.", i)).options;
      options.access = access_;
      options.enable_controller = i == 1;
      options.controller = {"g", "n1-10.0.0.1:9878;n2-10.0.0.2:9878;n3-10.0.0.3:9878", StrCat("n", i), ""};
    }
    namesrv_.options.access = access_;
    namesrv_.options.controller_addr = kControllers;
    namesrv_.Start();
    StartControllers();
  }
  void StartControllers(const std::string& directory = "/data") {
    for (auto& node : controllers_) {
      node.options.controller.store_path = directory;
      node.Start();
    }
    RunSeconds(8);
  }
  void KillControllers() {
    for (auto& node : controllers_) Kill(node);
  }
  // Without `controllers`, the broker has a static role.
  Endpoint AddBroker(const std::string& cluster, const std::string& controllers = kControllers,
                     int number = 0) {
    const std::string ip = StrCat("10.0.1.", brokers_.size() + 1);
    BrokerOptions options =
        sim::SmallBrokerOptions(StrCat(cluster, "-", number), ip, "10.0.0.1:9876;10.0.0.4:9876");
    options.broker_cluster_name = cluster;
    options.enable_controller_mode = !controllers.empty();
    options.controller_addr = controllers;
    options.access = access_;
    brokers_.emplace_back(world_, sim::NodeSpec{ip, ip, {}}, options, [](sim::BrokerNode&, bool) {}).Start();
    RunSeconds(5);
    return brokers_.back().address();
  }
  void RunSeconds(int count) { world_.scheduler.RunUntil(world_.scheduler.now() + Millis(1000 * count)); }
  static void Kill(sim::Node& node) { node.Kill(sim::SimEnv::Loss::kProcess); }
  void Restart(sim::Node& node) {
    Kill(node);
    node.Start();
    RunSeconds(3);
  }

  proto::Command Call(const Login& login, const Endpoint& to, proto::Command request) {
    net::SignRequest(request, login.access_key, login.secret_key);
    return caller_.CallAt(to, std::move(request));
  }
  std::string Read(const Login& login, const Endpoint& from, int32_t code) {
    const proto::Command reply = Call(login, from, net::BareRequest(code));
    EXPECT_EQ(reply.code, 0) << reply.remark;
    return std::string(reply.JoinedBody().view());
  }
  void Change(const Endpoint& broker, proto::Command request) {
    const proto::Command reply = Call(access_.recovery_user.value_or(kAdmin), broker, std::move(request));
    ASSERT_EQ(reply.code, 0) << reply.remark;
  }
  void AddSuperUser(const Endpoint& broker, const Login& login) {
    Change(broker,
           UserCommand(Code::kAuthCreateUser,
                       {.password = login.secret_key, .user_type = "Super", .username = login.access_key}));
  }
  static proto::Command NewAdminPassword() {
    return UpdateUser({.password = "new-password", .username = "admin"});
  }
  bool Accepts(const Endpoint& server, const Login& login) {
    return Call(login, server, net::BareRequest(Code::kGetLimits)).code == 0;
  }
  // Of the five ports.
  int CountAccepting(const Login& login) {
    int count = Accepts(kNamesrv, login) + Accepts({"10.0.0.1", 9876}, login);
    for (auto& node : controllers_) count += Accepts({node.host().ip, 9878}, login);
    return count;
  }
  DirectoryNode& LeaderNode() {
    for (auto& node : controllers_) {
      if (!node.up()) continue;
      const auto state =
          caller_.CallAt({node.host().ip, 9878}, net::BareRequest(Code::kControllerGetMetadataInfo));
      if (*state.ext.Find("isLeader") == "true") return node;
    }
    ADD_FAILURE() << "the controllers have no leader";
    return controllers_.front();
  }
  Endpoint Leader() { return {LeaderNode().host().ip, 9878}; }
  // A request in which every field that can name a target names the cluster, its broker or its broker's
  // topic.
  static proto::Command About(const std::string& cluster, int32_t code) {
    proto::Command request = net::BareRequest(code);
    for (const char* key : {"cluster", "clusterName"}) request.ext.Set(key, cluster);
    for (const char* key : {"brokerName", "key"}) request.ext.Set(key, cluster + "-0");
    request.ext.Set("namespace", "ORDER_TOPIC_CONFIG");
    request.ext.Set("topic", "orders");
    request.ext.Set("table", "users");
    return request;
  }
  static proto::Command With(proto::Command request, const std::string& key, const std::string& value) {
    request.ext.Set(key, value);
    return request;
  }
  std::set<int32_t> AllowedCodes(const Login& login, const Endpoint& server, const std::string& cluster) {
    std::set<int32_t> allowed;
    for (const int32_t code : {
#define ORBITMQ_REQUEST_CODE(name, value) value,
#include "remoting/protocol/codes.def"
         }) {
      const int32_t result = Call(login, server, About(cluster, code)).code;
      if (result != kRefused && result != proto::ResponseCode::kRequestCodeNotSupported) allowed.insert(code);
    }
    return allowed;
  }
  bool IsInAuditLog(DirectoryNode& node, const std::string& text) {
    RunSeconds(1);
    return ReadWholeFile(*node.files, "/data/audit.jsonl", 1 << 20).value().find(text) != std::string::npos;
  }

  const Login kAdmin{"admin", PasswordOf("admin")};
  const Login kNewAdmin{"admin", "new-password"};
  const Login kAlice{"alice", PasswordOf("alice")};
  const Login kRecovery{"recovery", PasswordOf("recovery")};
  const Endpoint kNamesrv{"10.0.0.4", 9876};
  net::AccessOptions access_ = Enforced();
  sim::World world_{1};
  sim::SimHost client_{"client", "10.0.2.1", 1, {}};
  Caller caller_{world_.scheduler, world_.network, client_, world_.log};
  DirectoryNode namesrv_{world_, "10.0.0.4"};
  std::deque<DirectoryNode> controllers_;
  std::deque<sim::BrokerNode> brokers_;
};

TEST_F(SharedUsersTest, AcknowledgedChange_AppliesOnEveryServer) {
  StartServers();
  EXPECT_EQ(CountAccepting(kRecovery), 5);
  EXPECT_EQ(CountAccepting(kAdmin), 0);
  const Endpoint broker = AddBroker("A");
  EXPECT_EQ(CountAccepting(kAdmin), 5);
  AddSuperUser(broker, kAlice);
  EXPECT_EQ(CountAccepting(kAlice), 5);
  Change(broker, UpdateUser({.user_status = "disable", .username = "alice"}));
  EXPECT_EQ(CountAccepting(kAlice), 0);
  Change(broker, With(NewAdminPassword(), std::string(proto::kKeepPreviousPasswordKey), "5"));
  EXPECT_EQ(CountAccepting(kNewAdmin), 5);
  EXPECT_EQ(CountAccepting(kAdmin), 5);
  RunSeconds(6);
  EXPECT_EQ(CountAccepting(kAdmin), 0);
}

// Probing every code also finds the handlers that are added later.
TEST_F(SharedUsersTest, SuperUser_HasRightsOnlyInTheirCluster) {
  StartServers();
  AddSuperUser(AddBroker("A"), kAlice);
  AddSuperUser(AddBroker("B"), {"alice", "another-password"});
  std::set<int32_t> codes = {Code::kGetRouteinfoByTopic,
                             Code::kGetBrokerClusterInfo,
                             Code::kGetBrokerMemberGroup,
                             Code::kGetSystemTopicListFromNs,
                             Code::kGetAllTopicListFromNameserver,
                             Code::kGetUnitTopicList,
                             Code::kGetHasUnitSubTopicList,
                             Code::kGetHasUnitSubUnunitTopicList,
                             Code::kGetNamesrvConfig,
                             Code::kGetUnsavedConfig,
                             Code::kGetLimits,
                             Code::kGetTableCopies,
                             Code::kGetServerVersion};
  EXPECT_EQ(AllowedCodes(kAlice, kNamesrv, "B"), codes);
  codes.insert({Code::kGetTopicsByCluster, Code::kWipeWritePermOfBroker, Code::kAddWritePermOfBroker,
                Code::kDeleteTopicInNamesrv, Code::kGetKvConfig, Code::kPutKvConfig, Code::kDeleteKvConfig});
  EXPECT_EQ(AllowedCodes(kAlice, kNamesrv, "A"), codes);
  codes.insert({Code::kGetKvlistByNamespace, Code::kUpdateNamesrvConfig});
  EXPECT_EQ(AllowedCodes(kAdmin, kNamesrv, "A"), codes);  // Both clusters have this user.

  codes = {Code::kControllerGetMetadataInfo,
           Code::kControllerGetSyncStateData,
           Code::kGetControllerConfig,
           Code::kGetUnsavedConfig,
           Code::kGetLimits,
           Code::kGetTableCopies,
           Code::kGetServerVersion};
  EXPECT_EQ(AllowedCodes(kAlice, Leader(), "B"), codes);
  codes.insert({Code::kControllerElectMaster, Code::kControllerGetReplicaInfo, Code::kCleanBrokerData,
                Code::kReconcileClusterTable});
  EXPECT_EQ(AllowedCodes(kAlice, Leader(), "A"), codes);

  // The audit log covers both clusters.
  EXPECT_EQ(Call(kAlice, Leader(), net::BareRequest(Code::kGetAuditLog)).code, kRefused);
  EXPECT_NE(Read(kAdmin, Leader(), Code::kGetAuditLog).find("CONTROLLER_ELECT_MASTER"), std::string::npos);

  for (const int32_t code : {Code::kControllerElectMaster, Code::kCleanBrokerData})
    EXPECT_EQ(Call(kAlice, Leader(), With(About("A", code), "brokerName", "B-0")).code, kRefused);
  for (const auto& request : {With(About("A", Code::kWipeWritePermOfBroker), "brokerName", "B-0"),
                              With(About("A", Code::kDeleteTopicInNamesrv), "clusterName", ""),
                              With(About("A", Code::kPutKvConfig), "key", "TBW102"),
                              With(About("A", Code::kPutKvConfig), "namespace", "other")}) {
    EXPECT_EQ(Call(kAlice, kNamesrv, request).code, kRefused) << request.code;
  }
  EXPECT_TRUE(IsInAuditLog(namesrv_, R"("resource":"Cluster:B","result":"denied")"));
}

TEST_F(SharedUsersTest, Listings_OmitOtherClusters) {
  StartServers();
  AddSuperUser(AddBroker("Mine"), kAlice);
  AddBroker("Theirs");
  const std::pair<Endpoint, int32_t> listings[] = {{kNamesrv, Code::kGetAllTopicListFromNameserver},
                                                   {kNamesrv, Code::kGetTableCopies},
                                                   {Leader(), Code::kGetTableCopies},
                                                   {Leader(), Code::kControllerGetSyncStateData}};
  for (const auto& [server, code] : listings) {
    SCOPED_TRACE(code);
    EXPECT_NE(Read(kAlice, server, code).find("Mine"), std::string::npos);
    EXPECT_EQ(Read(kAlice, server, code).find("Theirs"), std::string::npos);
    EXPECT_NE(Read(kRecovery, server, code).find("Theirs"), std::string::npos);
  }
}

TEST_F(SharedUsersTest, NormalUser_NeedsAnAcl_EvenWithoutAuthorization) {
  access_.authorization = false;
  StartServers();
  const Endpoint broker = AddBroker("A");
  Change(broker, PutUser("alice"));
  EXPECT_EQ(CountAccepting(kAlice), 0);
  const proto::Command deletion = About("A", Code::kDeleteTopicInNamesrv);
  EXPECT_EQ(Call(kAlice, kNamesrv, deletion).code, kRefused);
  Change(broker, PutAcl("alice", {Allow("Cluster:A", "Get"), Allow("Topic:*", "Delete")}));
  EXPECT_EQ(CountAccepting(kAlice), 5);
  EXPECT_EQ(Call(kAlice, kNamesrv, deletion).code, 0);
  EXPECT_EQ(Call(kAlice, kNamesrv, With(deletion, "topic", "%RETRY%G")).code, kRefused);
  EXPECT_EQ(Call(kAlice, kNamesrv, About("A", Code::kAddWritePermOfBroker)).code, kRefused);
  Change(broker, PutAcl("alice", {Allow("Cluster:A", "All")}));
  EXPECT_EQ(Call(kAlice, kNamesrv, About("A", Code::kAddWritePermOfBroker)).code, 0);
  EXPECT_EQ(Call(kAlice, Leader(), About("A", Code::kReconcileClusterTable)).code, kRefused);
}

TEST_F(SharedUsersTest, FailureLimit_CountsWrongPasswords_ButNotUsersOfOtherClusters) {
  StartServers();
  AddBroker("A");
  Change(AddBroker("B"), NewAdminPassword());
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(Accepts(kNamesrv, kRecovery) && Accepts(kNamesrv, kNewAdmin));
  bool limited = false;
  for (int i = 0; i < 100; ++i)
    limited |= Call({"admin", "guess"}, kNamesrv, net::BareRequest(Code::kGetLimits))
                   .remark.starts_with(net::kTooManyFailuresText);
  EXPECT_TRUE(limited);
}

TEST_F(SharedUsersTest, WithoutALeader_TheLastCopyCounts_AndARestartRevivesNoPassword) {
  StartServers();
  Change(AddBroker("A"), NewAdminPassword());
  Restart(namesrv_);
  EXPECT_TRUE(Accepts(kNamesrv, kNewAdmin));
  EXPECT_FALSE(Accepts(kNamesrv, kAdmin));
  KillControllers();
  RunSeconds(20);
  const auto copies =
      proto::DecodeBody<proto::TableCopies>(Read(kNewAdmin, kNamesrv, Code::kGetTableCopies)).value().copies;
  ASSERT_EQ(copies.size(), 1u);
  EXPECT_GE(copies[0].age_millis, 20'000);

  controllers_[1].Start();
  Restart(namesrv_);
  for (const Endpoint& server : {kNamesrv, Endpoint{"10.0.0.2", 9878}}) {
    EXPECT_FALSE(Accepts(server, kAdmin));
    EXPECT_NE(Call(kNewAdmin, server, net::BareRequest(Code::kGetLimits)).remark.find("recoveryUser"),
              std::string::npos);
    EXPECT_TRUE(Accepts(server, kRecovery));
  }
  EXPECT_NE(Read(kAlice, kNamesrv, Code::kGetBrokerClusterInfo).find("A-0"), std::string::npos);
  EXPECT_NE(Read(kRecovery, kNamesrv, Code::kGetTableCopies).find("cannot reach"), std::string::npos);
  Kill(brokers_[0]);
  controllers_[2].Start();
  RunSeconds(6);
  EXPECT_TRUE(Accepts(kNamesrv, kNewAdmin));
}

TEST_F(SharedUsersTest, HungLeader_IsReplaced) {
  StartServers();
  const Endpoint broker = AddBroker("A");
  LeaderNode().Pause(Millis(12'000));
  RunSeconds(8);
  Change(broker, NewAdminPassword());
  EXPECT_FALSE(Accepts(kNamesrv, kAdmin));
  RunSeconds(8);
  EXPECT_EQ(CountAccepting(kNewAdmin), 5);
}

TEST_F(SharedUsersTest, ResetControllers_AcceptTheRecoveryAccount_AndGetTheUsersBack) {
  StartServers();
  Change(AddBroker("A"), NewAdminPassword());
  Kill(brokers_[0]);
  KillControllers();
  StartControllers("/empty");
  EXPECT_EQ(CountAccepting(kRecovery), 5);
  EXPECT_EQ(CountAccepting(kAdmin), 0);
  brokers_[0].Start();
  RunSeconds(5);
  EXPECT_EQ(CountAccepting(kAdmin), 0);
  EXPECT_TRUE(Accepts(kNamesrv, kNewAdmin));
  const proto::ElectMasterRequestHeader election{"A", "A-0", 1, true};
  EXPECT_EQ(Call(kRecovery, Leader(), proto::MakeRequest(Code::kControllerElectMaster, election)).code, 0);
  RunSeconds(5);
  EXPECT_EQ(CountAccepting(kNewAdmin), 5);
  EXPECT_EQ(CountAccepting(kAdmin), 0);
}

TEST_F(SharedUsersTest, RemovedCluster_LosesItsRights) {
  StartServers();
  AddBroker("A");
  Kill(brokers_[0]);
  RunSeconds(10);
  ASSERT_EQ(Call(kAdmin, Leader(), About("A", Code::kCleanBrokerData)).code, 0);
  RunSeconds(1);
  EXPECT_EQ(CountAccepting(kAdmin), 0);
}

TEST_F(SharedUsersTest, ConfiguredUser_CountsOnlyForAClusterWithoutSharedUsers) {
  StartServers();
  AddBroker("Static", "");
  EXPECT_EQ(Call(kAdmin, kNamesrv, net::BareRequest(Code::kUpdateNamesrvConfig)).code, 0);
  Change(AddBroker("A"), NewAdminPassword());
  AddBroker("A", "", 1);
  Kill(brokers_[1]);
  Restart(namesrv_);
  EXPECT_EQ(Call(kAdmin, kNamesrv, About("Static", Code::kDeleteTopicInNamesrv)).code, 0);
  EXPECT_EQ(Call(kAdmin, kNamesrv, About("A", Code::kDeleteTopicInNamesrv)).code, kRefused);
  EXPECT_EQ(Call(kAdmin, kNamesrv, net::BareRequest(Code::kUpdateNamesrvConfig)).code, kRefused);
  KillControllers();
  Restart(namesrv_);
  EXPECT_EQ(Call(kAdmin, kNamesrv, About("A", Code::kDeleteTopicInNamesrv)).code, kRefused);
}

TEST_F(SharedUsersTest, WithoutARecoveryAccount_TheConfiguredPasswordStillStaysRevoked) {
  access_.recovery_user.reset();
  StartServers();
  EXPECT_TRUE(world_.log.Has("set recoveryUser"));
  const Endpoint master = AddBroker("A");
  EXPECT_NE(Read(kAdmin, kNamesrv, Code::kGetNamesrvConfig).find(net::kNoRecoveryUserKey), std::string::npos);
  EXPECT_NE(Read(kAdmin, Leader(), Code::kGetControllerConfig).find(net::kNoRecoveryUserKey),
            std::string::npos);
  Change(master, NewAdminPassword());
  EXPECT_EQ(CountAccepting(kAdmin), 0);
  Kill(brokers_[0]);
  KillControllers();
  Restart(namesrv_);
  EXPECT_FALSE(Accepts(kNamesrv, kAdmin));
  StartControllers("/empty");
  EXPECT_EQ(CountAccepting(kAdmin), 0);
}

TEST_F(SharedUsersTest, NameServerWithoutControllers_KnowsOnlyItsConfiguration) {
  namesrv_.options.access = access_;
  namesrv_.Start();
  EXPECT_TRUE(Accepts(kNamesrv, kAdmin));
  EXPECT_FALSE(Accepts(kNamesrv, kAlice));
  EXPECT_EQ(Read(kRecovery, kNamesrv, Code::kGetTableCopies), proto::EncodeBody(proto::TableCopies()));
}

TEST_F(SharedUsersTest, Reconciling_NeedsASuperUserEvenInADryRun_AndOnlyAChoiceIsAudited) {
  access_.dry_run = true;
  StartServers();
  AddBroker("A");
  const proto::Command comparison = About("A", Code::kReconcileClusterTable);
  EXPECT_EQ(Call(kAdmin, Leader(), comparison).code, 0);
  EXPECT_FALSE(IsInAuditLog(LeaderNode(), "RECONCILE"));
  Call(kAdmin, Leader(), With(comparison, "keep", "1-x"));
  EXPECT_TRUE(IsInAuditLog(LeaderNode(), "keep=1-x"));
  EXPECT_EQ(CountAccepting(kAlice), 5);
  EXPECT_EQ(Call(kAlice, Leader(), comparison).code, kRefused);
}

}  // namespace
}  // namespace orbitmq::broker::access
