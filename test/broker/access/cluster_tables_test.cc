// SPDX-License-Identifier: Apache-2.0
#include <set>
#include <string>

#include <gtest/gtest.h>

#include "namesrv/controller/limits.h"
#include "namesrv/controller/table_records.h"
#include "remoting/protocol/bodies/cluster/broker_inspection.h"
#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "store/api/store_files.h"
#include "test/broker/access/access_requests.h"
#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker::access {
namespace {

// The group b0 has three replicas, and each added group has one. The controller has the cluster key, but
// serves unsigned requests.
class ClusterTablesTest : public ControllerModeTest {
 protected:
  using Broker = sim::BrokerNode;

  ClusterTablesTest() : ControllerModeTest(store::FlushMode::kSync, WithRecoveryUser(), KeyOnly()) {
    RunSeconds(2);
  }
  static net::AccessOptions KeyOnly() {
    net::AccessOptions options{.cluster_key = Enforced().cluster_key};
    options.recovery_user_json = WithRecoveryUser().recovery_user_json;
    return options;
  }
  static net::AccessOptions WithRecoveryUser() {
    net::AccessOptions options = Enforced();
    options.recovery_user_json = R"({"username":"recovery","password":"recovery-s3cret"})";
    return options;
  }

  Broker& AddGroup(const std::string& name, const std::function<void(BrokerOptions&)>& adjust = {}) {
    Broker& added = AddBroker(static_cast<int>(brokers_.size()) + 1, "10.0.0.1:9878", adjust);
    added.options_for_next_start().broker_name = name;
    added.Start();
    RunSeconds(4);
    return added;
  }
  Broker& AddStaticGroup(const std::string& name, const std::vector<proto::Command>& changes) {
    Broker& added = AddGroup(name, [](BrokerOptions& options) { options.enable_controller_mode = false; });
    for (const proto::Command& change : changes) Change(added, change);
    return added;
  }
  void ConvertToControllers(Broker& node) {
    Kill(node);
    node.options_for_next_start().enable_controller_mode = true;
    node.Start();
    RunSeconds(5);
  }
  void LeaveControllers(Broker& node) {
    Kill(node);
    ForgetGroup(node.options().broker_name);
    for (const std::string& path : node.host().disk.Files()) {
      if (!path.starts_with("/broker/epochFile") && !path.starts_with("/broker/brokerIdentity")) continue;
      sim::SimEnv env{world_.scheduler, world_.network, node.host(), world_.log};
      ASSERT_TRUE(env.files().Remove(path).ok());
    }
    node.options_for_next_start().enable_controller_mode = false;
    node.Start();
    RunSeconds(3);
  }
  // Leaves the marker of `mqstore restore`.
  void RestoreBackup(Broker& node) {
    RestoreDisk(node, backup_);
    sim::SimEnv env{world_.scheduler, world_.network, node.host(), world_.log};
    ASSERT_TRUE(WriteFileAtomically(env.files(), RestoredMarkerOf(node), "").ok());
  }
  static std::string RestoredMarkerOf(Broker& node) {
    return store::PathOf(node.options().store_path_root_dir, store::StoreFile::kRestored);
  }
  void ForgetGroup(const std::string& group) {
    RunSeconds(5);
    ASSERT_EQ(CallForCode(at_controller_, Code::kCleanBrokerData,
                          proto::CleanControllerBrokerDataRequestHeader{"sim", group}),
              0);
  }
  void ResetController() {
    RestoreDisk(controller_, sim::SimDisk(0));
    controller_.Start();
    RunSeconds(6);
  }
  void Elect(const std::string& group, BrokerId id = 1) {
    EXPECT_EQ(CallForCode(at_controller_, Code::kControllerElectMaster,
                          proto::ElectMasterRequestHeader{"sim", group, id, true}),
              0);
    RunSeconds(3);
  }

  proto::Command Try(Broker& at, const proto::Command& request) {
    return Call(at.address(), As("recovery", request));
  }
  void Change(Broker& at, const proto::Command& request) {
    const proto::Command reply = Try(at, request);
    EXPECT_EQ(reply.code, 0) << reply.remark;
  }
  static proto::Command PutQuota(const std::string& topic) {
    return proto::MakeRequest(Code::kUpdateQuota, proto::UpdateQuotaRequestHeader{
                                                      .kind = "topic", .name = topic, .send_messages = 5});
  }
  int LogIn(Broker& at, const std::string& user) {
    return Call(at.address(),
                As(user, proto::MakeRequest(Code::kConsoleLogin, proto::ConsoleLoginRequestHeader{"test"})))
        .code;
  }
  template <class Body>
  static Body Decoded(const proto::Command& reply) {
    const auto body = proto::DecodeBody<Body>(reply.JoinedBody().view());
    EXPECT_TRUE(body.ok()) << reply.remark;
    return body.ok() ? *body : Body();
  }
  // The names of the users, and then those of the quotas.
  std::string Contents(Broker& at) {
    std::vector<std::string> names;
    for (const auto& user : Decoded<proto::UserInfoList>(Try(at, net::BareRequest(Code::kAuthListUser))))
      names.push_back(user.username);
    for (const auto& status :
         Decoded<proto::QuotaStatusList>(Try(at, net::BareRequest(Code::kGetQuotas))).quotas)
      names.push_back(status.quota.name);
    return Join(names, " ");
  }
  // The distinct Contents of the running brokers.
  std::string Everywhere() {
    std::set<std::string> distinct;
    for (auto& node : brokers_) {
      if (node->up()) distinct.insert(Contents(*node));
    }
    return Join(std::vector(distinct.begin(), distinct.end()), " | ");
  }
  proto::TableCopyStatus UsersCopy(Broker& at) {
    return Decoded<proto::TableCopies>(Try(at, net::BareRequest(Code::kGetTableCopies))).copies.at(0);
  }
  proto::TableVariants Variants() {
    return Decoded<proto::TableVariants>(
        Call(at_controller_, As("recovery", proto::MakeRequest(Code::kReconcileClusterTable, users_))));
  }
  proto::ReconcileTableRequestHeader ChoiceOf(size_t variant) {
    const proto::TableVariants shown = Variants();
    return {.id = users_, .keep = shown.variants.at(variant).revision, .shown = shown.token};
  }
  int Choose(const proto::ReconcileTableRequestHeader& choice) {
    return Call(at_controller_, As("recovery", proto::MakeRequest(Code::kReconcileClusterTable, choice)))
        .code;
  }

  const proto::ClusterTableId users_{"sim", "users"};
};

TEST_F(ClusterTablesTest, ChangeAtAnyBroker_IsInEffectEverywhereWhenAcknowledged) {
  Broker& other = AddGroup("b1");
  Change(other, PutUser("alice"));
  Change(At(Slave().broker_address), PutQuota("T"));
  EXPECT_EQ(Everywhere(), "admin alice T");
  Change(Master(), DeleteUser("alice"));
  EXPECT_EQ(LogIn(other, "alice"), proto::ResponseCode::kNoPermission);
}

TEST_F(ClusterTablesTest, ChangesSentToEachBrokerInTurn_AllSucceed) {
  AddGroup("b1");
  for (const proto::Command& change :
       {PutUser("bob"), PutAcl("bob", {Allow("*", "Pub")}), DeleteAcl("bob"), DeleteUser("bob"),
        UpdateUser({.password = "new", .username = "admin"})}) {
    for (auto& node : brokers_) EXPECT_EQ(Call(node->address(), As("admin", change)).code, 0) << change.code;
  }
  for (const proto::Command& change : {UpdateUser({.password = "own", .username = "admin"}),
                                       UpdateUser({.password = "new", .username = "bob"}), PutUser("eve")}) {
    EXPECT_NE(Call(Master().address(), As("admin", change)).remark.find("check signature failed"),
              std::string::npos);
  }
}

TEST_F(ClusterTablesTest, ConcurrentGrantsAtDifferentBrokers_AllApply) {
  Change(Master(), PutUser("alice"));
  for (size_t i = 0; i < 9; ++i) {
    probe_.Call(brokers_[i % 3]->address(),
                As("admin", PutAcl("alice", {Allow(StrCat("Topic:T", i), "Pub")})),
                [](const Result<proto::Command>& reply) { EXPECT_TRUE(reply.ok() && reply->code == 0); });
  }
  RunSeconds(4);
  const auto acls = Decoded<proto::AclInfoList>(Try(Master(), net::BareRequest(Code::kAuthListAcl)));
  EXPECT_EQ(acls.at(0).policies.at(0).entries.size(), 9u);
}

TEST_F(ClusterTablesTest, NewGroup_WaitsForACopy_AndIgnoresItsConfiguredUsers) {
  Change(Master(), PutUser("alice"));
  Change(Master(), PutQuota("T"));
  Kill(controller_);
  Broker& added = AddGroup("b1", [](BrokerOptions& options) {
    options.access.initial_user_json = R"({"username":"old","password":"old-s3cret"})";
    options.access.inner_credentials_json = R"({"accessKey":"inner","secretKey":"inner-s3cret"})";
  });
  EXPECT_EQ(LogIn(added, "alice"), proto::ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(LogIn(added, "old"), proto::ResponseCode::kServiceNotAvailable);
  controller_.Start();
  RunSeconds(6);
  EXPECT_EQ(Everywhere(), "admin alice T");
  EXPECT_EQ(LogIn(added, "alice"), 0);
  EXPECT_EQ(LogIn(added, "old"), proto::ResponseCode::kNoPermission);
}

TEST_F(ClusterTablesTest, OtherClusterOfTheSameControllers_HasItsOwnTables) {
  Change(Master(), PutUser("alice"));
  Change(AddGroup("b1", [](BrokerOptions& options) { options.broker_cluster_name = "other"; }),
         PutUser("bob"));
  EXPECT_EQ(Everywhere(), "admin alice | admin bob");
}

TEST_F(ClusterTablesTest, ControllersUnreachable_OnlyChangesFail_AndTheCopyCatchesUp) {
  Broker& other = AddGroup("b1");
  Change(other, PutUser("alice"));
  CutOff(other);
  Change(Master(), DeleteUser("alice"));
  RunSeconds(30);
  EXPECT_EQ(LogIn(other, "alice"), 0);
  EXPECT_GE(UsersCopy(other).age_millis, 30'000);
  EXPECT_NE(Try(other, PutUser("bob")).code, 0);
  world_.network.RemoveAllFaults();
  RunSeconds(10);
  EXPECT_EQ(Everywhere(), "admin");
  EXPECT_LT(UsersCopy(other).age_millis, 3000);
}

TEST_F(ClusterTablesTest, SuperUserDeletedElsewhere_CannotUseAnOutdatedCopyToMakeChanges) {
  Broker& other = AddGroup("b1");
  Change(other, PutUser("eve"));
  Change(other, UpdateUser({.user_type = "Super", .username = "eve"}));
  CutOff(other);
  Change(Master(), DeleteUser("eve"));
  probe_.Call(other.address(), As("eve", PutUser("accomplice")), [](const Result<proto::Command>&) {});
  world_.scheduler.RunUntil(world_.scheduler.now() + Millis(100));
  world_.network.RemoveAllFaults();
  RunSeconds(10);
  EXPECT_EQ(Everywhere(), "admin");
}

TEST_F(ClusterTablesTest, SlaveThatReachesOnlyItsMaster_GetsChangesFromIt) {
  Broker& slave = At(Slave().broker_address);
  world_.network.Block(controller_.host().ip, slave.host().ip);
  Change(Master(), PutUser("alice"));
  RunSeconds(7);
  EXPECT_EQ(LogIn(slave, "alice"), 0);
}

TEST_F(ClusterTablesTest, MasterThatIsBehind_DoesNotGiveItsSlavesADeletedUser) {
  Broker& master = Master();
  Broker& slave = At(Slave().broker_address);
  Change(master, PutUser("alice"));
  world_.network.Block(controller_.host().ip, master.host().ip);
  Change(slave, DeleteUser("alice"));
  Kill(controller_);
  RunSeconds(7);
  EXPECT_EQ(Contents(master), "admin alice");
  EXPECT_EQ(Contents(slave), "admin");
}

TEST_F(ClusterTablesTest, RestartWithoutControllers_OnlyTheRecoveryUserIsServed) {
  Broker& master = Master();
  KillAll();
  master.Start();
  EXPECT_EQ(LogIn(master, "admin"), proto::ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(LogIn(master, "recovery"), 0);
}

TEST_F(ClusterTablesTest, DryRun_ControllerRejectsTheKey_TheMasterStillServes) {
  Broker& added = AddGroup("b1", [](BrokerOptions& options) {
    options.broker_cluster_name = "other";
    options.access.cluster_key.emplace("another key");
    options.access.dry_run = true;
  });
  RunSeconds(3);
  EXPECT_EQ(Send(added, 1), 1);
}

TEST_F(ClusterTablesTest, FullDisks_DoNotPreventARevocation) {
  Broker& master = Master();
  Change(master, PutUser("alice"));
  for (auto& node : brokers_) node->host().disk.SetSpaceLimit(1);
  Change(master, DeleteUser("alice"));
  EXPECT_EQ(Everywhere(), "admin");
}

TEST_F(ClusterTablesTest, RestartedController_RestoresTheTablesFromItsSnapshot) {
  Change(Master(), PutUser("alice"));
  for (int i = 0; i < 60; ++i) Change(Master(), PutQuota("T"));
  KillAll();
  controller_.Start();
  EXPECT_EQ(Contents(AddGroup("b1")), "admin alice T");
}

TEST_F(ClusterTablesTest, ResetControllers_AdoptTheNewestCopy) {
  Broker& master = Master();
  const BrokerId master_id = *GroupState().master_broker_id;
  Broker& outdated = AddGroup("b1");
  Change(master, PutUser("alice"));
  CutOff(outdated);
  for (const proto::Command& change : {DeleteUser("alice"), PutUser("bob"), PutQuota("T")})
    Change(master, change);
  Kill(controller_);
  world_.network.RemoveAllFaults();
  ResetController();
  Elect("b0", master_id);
  Elect("b1");
  AddGroup("b2");
  EXPECT_EQ(Everywhere(), "admin bob T");
}

TEST_F(ClusterTablesTest, RestoredControllerOrBroker_DoesNotUndoChanges) {
  Broker& other = AddGroup("b1");
  for (Node* restored : std::initializer_list<Node*>{&controller_, &other}) {
    Change(Master(), PutUser("alice"));
    RunSeconds(1);
    backup_.CloneFrom(restored->host().disk);
    Change(Master(), DeleteUser("alice"));
    RestoreDisk(*restored, backup_);
    restored->Start();
    RunSeconds(6);
    EXPECT_EQ(Everywhere(), "admin");
  }
}

TEST_F(ClusterTablesTest, ResetWhileAGroupIsDown_NeedsAChoice_AndLaterChangesAreAConflict) {
  Broker& other = AddGroup("b1");
  Change(other, PutUser("alice"));
  for (size_t i = 0; i < 3; ++i) world_.network.Block(controller_.host().ip, brokers_[i]->host().ip);
  Change(other, DeleteUser("alice"));
  Kill(other);
  Kill(controller_);
  for (size_t i = 0; i < 3; ++i) Kill(*brokers_[i]);
  world_.network.RemoveAllFaults();
  for (size_t i = 0; i < 3; ++i) brokers_[i]->Start();
  ResetController();
  Broker& added = AddGroup("b2");
  EXPECT_EQ(LogIn(added, "alice"), proto::ResponseCode::kServiceNotAvailable);
  ASSERT_EQ(Choose(ChoiceOf(1)), 0);
  RunSeconds(2);
  for (const char* user : {"bob", "carol"}) Change(added, PutUser(user));
  other.Start();
  RunSeconds(4);
  EXPECT_EQ(Everywhere(), "admin | admin alice bob carol");
  ASSERT_EQ(Choose(ChoiceOf(1)), 0);
  EXPECT_EQ(Everywhere(), "admin");
}

TEST_F(ClusterTablesTest, ResetWhileTheNewestCopyIsUnreachable_WaitsForIt) {
  Broker& master = Master();
  Change(master, PutUser("alice"));
  const BrokerId master_id = *GroupState().master_broker_id;
  Broker& newest = AddGroup("b1");
  for (size_t i = 0; i < 3; ++i) CutOff(*brokers_[i]);
  Change(newest, DeleteUser("alice"));
  Kill(controller_);
  RunSeconds(6);
  world_.network.RemoveAllFaults();
  CutOff(newest);
  ResetController();
  Elect("b0", master_id);
  ASSERT_EQ(Contents(master), "admin alice");
  EXPECT_EQ(LogIn(AddGroup("b2"), "alice"), proto::ResponseCode::kServiceNotAvailable);
  EXPECT_NE(Try(master, PutUser("bob")).remark.find("b1"), std::string::npos);
  world_.network.RemoveAllFaults();
  RunSeconds(10);
  EXPECT_EQ(Contents(master), "admin alice");  // The master of b1 might have been deposed.
  const proto::TableVariants shown = Variants();
  ASSERT_EQ(shown.variants.size(), 2u);
  EXPECT_EQ(shown.variants[1].holders, std::vector<std::string>{"b1"});
  Elect("b1");
  EXPECT_EQ(Everywhere(), "admin");
}

TEST_F(ClusterTablesTest, BackupFromBeforeTheConversion_DoesNotBringBackAUser) {
  Broker& other = AddStaticGroup("b1", {PutUser("alice"), PutQuota("T")});
  backup_.CloneFrom(other.host().disk);
  for (const proto::Command& change : {DeleteUser("alice"), PutQuota("U")}) Change(other, change);
  ConvertToControllers(other);
  RestoreBackup(other);
  ForgetGroup("b1");
  other.Start();
  RunSeconds(6);
  EXPECT_EQ(Everywhere(), "admin T U");
  EXPECT_EQ(std::ranges::count(other.host().disk.Files(), RestoredMarkerOf(other)), 0);
}

TEST_F(ClusterTablesTest, RestoredBackupInConflict_AuthenticatesNoUserUntilTheOperatorChooses) {
  Broker& other = AddGroup("b1");
  Change(other, PutUser("bob"));
  LeaveControllers(other);
  Change(other, PutUser("alice"));
  backup_.CloneFrom(other.host().disk);
  Change(other, DeleteUser("alice"));
  ConvertToControllers(other);
  Change(Master(), PutUser("carol"));
  RestoreBackup(other);
  ForgetGroup("b1");
  other.Start();
  RunSeconds(6);
  Broker& slave = AddGroup("b1");
  RunSeconds(15);
  ASSERT_EQ(UsersCopy(other).state, proto::copy_state::kConflict);
  for (Broker* at : {&other, &slave})
    EXPECT_EQ(LogIn(*at, "alice"), proto::ResponseCode::kServiceNotAvailable);
  ASSERT_EQ(Choose(ChoiceOf(0)), 0);
  EXPECT_EQ(Everywhere(), "admin bob carol");
  EXPECT_EQ(LogIn(other, "bob"), 0);
}

TEST_F(ClusterTablesTest, BackupRestoredIntoAnUnusedCluster_KeepsItsUsers) {
  Broker& original = AddStaticGroup("b1", {PutUser("alice")});
  backup_.CloneFrom(original.host().disk);
  Kill(original);
  Broker& fresh = AddGroup("b1");
  RestoreBackup(fresh);
  ForgetGroup("b1");
  fresh.Start();
  RunSeconds(6);
  EXPECT_EQ(Everywhere(), "admin alice");
}

TEST_F(ClusterTablesTest, Takeover_RestoredGroupThatNeverSharedTheUsers_CanKeepItsOwn) {
  Change(Master(), PutUser("bob"));
  Broker& other = AddStaticGroup("b1", {PutUser("alice")});
  backup_.CloneFrom(other.host().disk);
  RestoreBackup(other);
  ConvertToControllers(other);
  ASSERT_EQ(Choose(ChoiceOf(1)), 0);
  EXPECT_EQ(Everywhere(), "admin alice");
}

TEST_F(ClusterTablesTest, Takeover_GroupsThatAgree_NeedNoChoice) {
  Broker& first = AddStaticGroup("b1", {PutUser("alice"), PutQuota("T")});
  Broker& late = AddStaticGroup("b2", {PutUser("alice"), PutQuota("T")});
  Broker& equal = AddStaticGroup("b3", {PutUser("bob"), PutQuota("T")});
  ConvertToControllers(first);
  Change(Master(), DeleteUser("alice"));
  Change(Master(), PutUser("bob"));
  ConvertToControllers(late);
  ConvertToControllers(equal);
  Change(equal, PutUser("carol"));
  EXPECT_EQ(Everywhere(), "admin bob carol T");
}

TEST_F(ClusterTablesTest, Takeover_GroupsDisagree_EachKeepsItsUsersUntilTheOperatorChooses) {
  for (const char* user : {"alice", "bob"}) Change(Master(), PutUser(user));
  Broker& other = AddStaticGroup(
      "b1", {PutUser("bob"), UpdateUser({.password = "other-s3cret", .username = "bob"}), PutUser("carol")});
  ConvertToControllers(other);
  EXPECT_EQ(Everywhere(), "admin alice bob | admin bob carol");
  EXPECT_EQ(LogIn(other, "carol"), 0);
  for (Broker* at : {&Master(), &other})
    EXPECT_NE(Try(*at, DeleteUser("bob")).remark.find("reconcileAccess"), std::string::npos);
  const proto::TableVariants shown = Variants();
  EXPECT_EQ(shown.variants.at(1).holders, std::vector<std::string>{"b1"});
  EXPECT_EQ(shown.variants.at(1).entries.size(), 2u);
  EXPECT_EQ(proto::EncodeBody(shown).find("s3cret"), std::string::npos);

  proto::ReconcileTableRequestHeader choice = ChoiceOf(0);
  choice.merge = true;
  choice.shown = "earlier";
  EXPECT_NE(Choose(choice), 0);
  choice.shown = shown.token;
  ASSERT_EQ(Choose(choice), 0);
  EXPECT_EQ(Everywhere(), "admin alice bob carol");
  EXPECT_EQ(LogIn(other, "bob"), 0);
}

TEST_F(ClusterTablesTest, Takeover_GroupHasDeletedItsOnlyUser_IsNotTakenForANewGroup) {
  Change(Master(), PutUser("alice"));
  ConvertToControllers(AddStaticGroup("b1", {PutUser("alice"), DeleteUser("alice")}));
  EXPECT_EQ(Everywhere(), "admin | admin alice");
}

TEST_F(ClusterTablesTest, PollOrChangeWithoutTheClusterKey_IsDenied) {
  const proto::Revision current = UsersCopy(Master()).revision;
  EXPECT_EQ(CallForCode(at_controller_, Code::kPollClusterTable,
                        proto::PollTableRequestHeader{.id = users_, .server = "x"}),
            proto::ResponseCode::kNoPermission);
  EXPECT_EQ(CallForCode(at_controller_, Code::kChangeClusterTable,
                        proto::ChangeTableRequestHeader{users_, current, "admin"}),
            proto::ResponseCode::kNoPermission);
}

TEST_F(ClusterTablesTest, KeyIsRotatedAndThenDropped_TheControllerStillServesTheUsers) {
  Change(Master(), PutUser("alice"));
  for (auto& node : brokers_) Kill(*node);
  ASSERT_TRUE(net::ClusterKey(*world_.access.cluster_key).Update({.primary = "new"}).ok());
  RunSeconds(2);
  EXPECT_EQ(
      Contents(AddGroup("b1", [](BrokerOptions& options) { options.access.cluster_key.emplace("new"); })),
      "admin alice");
}

TEST_F(ClusterTablesTest, RecoveryUser_CannotBeChangedOrStored) {
  for (const proto::Command& change :
       {PutUser("recovery"), DeleteUser("recovery"), PutAcl("recovery", {Allow("*", "Pub")}),
        UpdateUser({.user_status = "disable", .username = "recovery"})}) {
    EXPECT_EQ(Try(Master(), change).code, proto::ResponseCode::kNoPermission);
  }
  EXPECT_EQ(Everywhere(), "admin");
}

TEST_F(ClusterTablesTest, FullControllers_RejectOnlyNewEntries) {
  sim::SimHost host{"records", "10.0.7.7", 1, {}};
  sim::SimEnv env{world_.scheduler, world_.network, host, world_.log};
  controller::GroupRecords groups(env.log());
  controller::TableRecords records(env.log(), groups);
  const auto put = [this](const std::string& name, size_t bytes) {
    return controller::TableCommand{{.entries = {{name, std::string(bytes, 'x')}}}, users_};
  };
  records.Apply(controller::TableRecords::Command(put("alice", limits::kClusterTablesBytesMax)));
  EXPECT_EQ(records.CheckRoomFor(put("bob", 100)).code(), StatusCode::kResourceExhausted);
  EXPECT_TRUE(records.CheckRoomFor(put("alice", 100)).ok());
  EXPECT_TRUE(records.CheckRoomFor(put("alice", 0)).ok());
}

TEST(RaftAppendTest, SeveralLargeEntries_OnlyTheFirstIsSentAndCommitted) {
  controller::RaftMessage append;
  append.log_index = 10;
  append.commit_index = 13;
  append.entries.resize(3, {.bytes = std::string(6 << 20, 'x')});
  append = controller::FitIntoFrame(std::move(append));
  EXPECT_EQ(append.entries.size(), 1u);
  EXPECT_EQ(append.commit_index, 11u);
}

TEST(RevisionHistoryTest, LongHistory_StillSupersedesAnOldBranch) {
  proto::RevisionHistory history;
  for (size_t i = 0; i <= proto::RevisionHistory::kBranchesMax; ++i) history.Advance(StrCat("b", i));
  history.Supersede({.branches = {{"old", 1}}});
  history.Advance("new");
  EXPECT_TRUE(history.Includes({"old", 1}));
  EXPECT_FALSE(history.Includes({"old", 2}));
}

}  // namespace
}  // namespace orbitmq::broker::access
