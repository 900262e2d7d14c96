// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "remoting/access/limits.h"
#include "test/broker/access/access_fixture.h"
#include "test/broker/failover/elected_group_fixture.h"
#include "test/sim/raw_client.h"

namespace orbitmq::broker::access {
namespace {

class StaticUserReplicationTest : public AccessFixture {
 protected:
  bool Knows(const Endpoint& broker, const std::string& user) {
    const auto request = proto::MakeRequest(RequestCode::kAuthGetUser, proto::UserRequestHeader{user});
    return !caller_->CallAt(broker, request).body.empty();
  }
  void StartBothWithAlice(const BrokerOptions& master = Secured(),
                          const BrokerOptions& slave = Secured(Slave())) {
    Start(master);
    NewUser("alice", {Allow("*", "All")});
    ASSERT_EQ(Send().code, 0);
    StartSlave(slave);
    ASSERT_TRUE(Eventually([&] { return Knows(kSlave, "alice") && MaxOffsetAt(kSlave, 0) == 1; }));
  }
};

TEST_F(StaticUserReplicationTest, ChangesSentToBothBrokers_SucceedInEitherOrder) {
  StartBothWithAlice();
  for (const auto& order : {std::vector{kMaster, kSlave}, std::vector{kSlave, kMaster}}) {
    for (const proto::Command& change :
         {PutUser("bob"), PutAcl("bob", {Allow("*", "Pub")}), DeleteAcl("bob"), DeleteUser("bob")}) {
      for (const Endpoint& broker : order) {
        const proto::Command reply = caller_->CallAt(broker, change);
        ASSERT_EQ(reply.code, 0) << reply.remark;
        EXPECT_EQ(Knows(kMaster, "bob"), change.code != RequestCode::kAuthDeleteUser);
      }
    }
  }
  EXPECT_TRUE(AuditLines(R"("address":"10.0.0.3")").empty()) << "the master audits the client, not the slave";
  Admin(DeleteUser("alice"));
  EXPECT_TRUE(Eventually([&] { return !Knows(kSlave, "alice"); }));
}

TEST_F(StaticUserReplicationTest, InnerCredentials_DifferBetweenReplicas_TheClusterKeyAuthenticates) {
  BrokerOptions master = Secured();
  BrokerOptions slave = Secured(Slave());
  master.access.inner_credentials_json = R"({"accessKey":"inner","secretKey":"inner-s3cret"})";
  slave.access.inner_credentials_json = R"({"accessKey":"inner","secretKey":"changed"})";
  StartBothWithAlice(master, slave);
  EXPECT_EQ(CallSlave(PutUser("bob")).code, 0);
  EXPECT_TRUE(AuditLines(R"("user":"inner")").empty());
}

TEST_F(StaticUserReplicationTest, MasterThatLostItsUsers_RecoversThemFromTheSlave) {
  StartBothWithAlice();
  Stop();
  StartProcess();
  for (const char* file : {"/data/config/orbitmqUsers.json", "/data/config/orbitmqUsers.json.bak"})
    ASSERT_TRUE(broker_env_->files().Remove(file).ok());
  ASSERT_TRUE(TryStart(Secured()).ok());
  Run(seconds(15));
  EXPECT_TRUE(Knows(kMaster, "alice"));
  EXPECT_TRUE(Knows(kSlave, "alice"));
}

TEST_F(StaticUserReplicationTest, SlaveWithoutTheClusterKey_GetsNoRecords) {
  Start(Secured());
  ASSERT_TRUE(Eventually([&] { return Send().code == 0; }));
  BrokerOptions slave = Slave();
  slave.ha_master_address = StrCat(kMaster.host, ":", kMaster.port + 1);
  StartSlave(slave);
  Run(seconds(20));
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 0);
  EXPECT_TRUE(Logged("set clusterKeyFile on this broker"));
}

TEST_F(StaticUserReplicationTest, SlaveWithAnotherClusterKey_GetsNoRecords) {
  Start(Secured());
  ASSERT_TRUE(Eventually([&] { return Send().code == 0; }));
  BrokerOptions slave = Secured(Slave());
  slave.access.cluster_key.emplace("another key");
  slave.ha_master_address = StrCat(kMaster.host, ":", kMaster.port + 1);
  StartSlave(slave);
  Run(seconds(20));
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 0);
  EXPECT_TRUE(Logged("the peer has another cluster key"));
}

// A client that speaks the replication protocol like an Apache slave.
class ReplicationPortTest : public AccessFixture {
 protected:
  static constexpr size_t kChallengeBytes = 28;
  void StartWithOneRecord(const std::string& trusted = {}) {
    BrokerOptions options = Secured();
    options.access.cluster_key = key_;
    options.access.trusted_server_addresses = trusted;
    Start(options);
    ASSERT_TRUE(Eventually([&] { return Send().code == 0; }));
  }
  // Connects and requests the log from its start.
  std::unique_ptr<sim::RawClient> RequestLog() {
    auto client = std::make_unique<sim::RawClient>(
        scheduler_, env_, *loop_, Endpoint{kMaster.host, static_cast<uint16_t>(kMaster.port + 1)});
    client->Send(std::string(8, '\0'));
    return client;
  }
  static std::string ProofFor(const std::string& challenge) {
    return "\xFFOMQPROOF" + Enforced().cluster_key->Prove(challenge.substr(12));
  }
  static bool HasRecord(const sim::RawClient& client) {
    return client.received().find("hello") != std::string::npos;
  }

  net::ClusterKey key_ = *Enforced().cluster_key;
  sim::SimHost host_{"replica", "10.0.7.7", 1, {}};
  sim::SimEnv env_{scheduler_, network_, host_, log_};
  std::unique_ptr<Executor> loop_ = env_.NewExecutor({"loop", ExecutorKind::kIo});
};

TEST_F(ReplicationPortTest, TrustedAddress_IsNotChallenged) {
  StartWithOneRecord("10.0.7.0/24");
  const auto client = RequestLog();
  ASSERT_TRUE(HasRecord(*client));
  EXPECT_EQ(client->received().find("OMQAUTH"), std::string::npos);
}

TEST_F(ReplicationPortTest, Proof_IsValidOnlyForItsConnection) {
  StartWithOneRecord("10.0.7.8");
  const auto member = RequestLog();
  ASSERT_EQ(member->received().size(), kChallengeBytes);
  const std::string proof = ProofFor(member->received());
  member->Send(proof.substr(0, 20));
  EXPECT_FALSE(HasRecord(*member));
  member->Send(proof.substr(20));
  EXPECT_TRUE(HasRecord(*member));

  const auto replaying = RequestLog();
  replaying->Send(proof);
  EXPECT_TRUE(replaying->closed());
  EXPECT_EQ(replaying->received().size(), kChallengeBytes);
}

TEST_F(ReplicationPortTest, KeyIsRetired_OnlyAPeerThatHasProvenTheNewKeyStaysConnected) {
  StartWithOneRecord();
  const auto member = RequestLog();
  const auto thief = RequestLog();
  const std::string renewal = "\xFFOMQPROOF" + net::ClusterKey("new").Prove(member->received().substr(12));
  member->Send(ProofFor(member->received()));
  thief->Send(ProofFor(thief->received()) + renewal);
  for (const char byte : renewal) member->Send(std::string(1, byte), milliseconds(50));
  Run(seconds(2));
  ASSERT_TRUE(HasRecord(*thief) && !thief->closed());
  ASSERT_TRUE(key_.Update({.primary = "new", .retired = {"the cluster key"}}).ok());
  Run(seconds(2));
  EXPECT_TRUE(thief->closed());
  EXPECT_FALSE(member->closed());
}

TEST_F(ReplicationPortTest, IdleConnections_BeyondTheLimit_CloseTheOldest) {
  StartWithOneRecord();
  std::vector<std::unique_ptr<sim::RawClient>> silent;
  for (size_t i = 0; i <= limits::kUnprovenReplicasMax; ++i) {
    silent.push_back(std::make_unique<sim::RawClient>(
        scheduler_, env_, *loop_, Endpoint{kMaster.host, static_cast<uint16_t>(kMaster.port + 1)}));
  }
  Run(seconds(1));
  EXPECT_TRUE(silent.front()->closed());
  EXPECT_FALSE(silent.back()->closed());
  EXPECT_EQ(RequestLog()->received().size(), kChallengeBytes);
}

TEST_F(ReplicationPortTest, PeerWithoutAProof_IsDisconnected) {
  StartWithOneRecord();
  const auto flooding = RequestLog();
  flooding->Send(std::string(5000, '\0'));
  EXPECT_TRUE(flooding->closed());
  const auto waiting = RequestLog();
  Run(seconds(5));
  EXPECT_TRUE(waiting->closed());
  EXPECT_EQ(flooding->received().size() + waiting->received().size(), 2 * kChallengeBytes);
}

class ElectedUserReplicationTest : public ControllerModeTest {
 protected:
  ElectedUserReplicationTest() : ControllerModeTest(store::FlushMode::kSync, Enforced()) {}
  int Admin(sim::BrokerNode& at, proto::Command request) {
    return Call(at.address(), As("admin", std::move(request))).code;
  }
  int SendAs(const std::string& user, sim::BrokerNode& to) {
    sim::SentMessage message;
    message.body_bytes = 100;
    return Call(to.address(), As(user, sim::NumberedSend(1, "T", message))).code;
  }
};

TEST_F(ElectedUserReplicationTest, AcknowledgedChanges_SurviveAFailover_AndReachANewReplica) {
  sim::BrokerNode& first = Master();
  for (const char* user : {"alice", "bob"}) {
    ASSERT_EQ(Admin(first, PutUser(user)), 0);
    ASSERT_EQ(Admin(first, PutAcl(user, {Allow("Topic:T", "Pub")})), 0);
  }
  RunSeconds(6);
  // No snapshot has these changes yet.
  ASSERT_EQ(Admin(first, DeleteUser("bob")), 0);
  ASSERT_EQ(Admin(first, PutUser("carol")), 0);
  ASSERT_EQ(Admin(first, PutAcl("carol", {Allow("Topic:T", "Pub")})), 0);
  Kill(first);
  RunSeconds(4);
  ASSERT_NE(&Master(), &first);
  sim::BrokerNode& added = AddBroker(4, "10.0.0.1:9878");
  added.Start();
  first.Start();
  RunSeconds(8);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 4u);
  for (auto& broker : brokers_) {
    EXPECT_EQ(SendAs("alice", *broker), 0);
    EXPECT_EQ(SendAs("bob", *broker), kDenied);
    EXPECT_EQ(SendAs("carol", *broker), 0);
  }
}

TEST_F(ElectedUserReplicationTest, IsolatedBroker_ServesOnlyConfiguredSuperUsers) {
  sim::BrokerNode& deposed = Master();
  ASSERT_EQ(Admin(deposed, PutUser("operator")), 0);
  ASSERT_EQ(Admin(deposed, UpdateUser({.user_type = "Super", .username = "operator"})), 0);
  const auto list_topics = [&](const std::string& user) {
    return Call(deposed.address(), As(user, net::BareRequest(Code::kGetAllTopicConfig))).code;
  };
  ASSERT_EQ(list_topics("operator"), 0);
  CutOff(deposed);
  RunSeconds(12);
  EXPECT_EQ(list_topics("operator"), proto::ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(list_topics("admin"), 0);
}

TEST_F(ElectedUserReplicationTest, MasterCutOffWithOneSlave_BothStopServingUsers_AndRecover) {
  sim::BrokerNode& master = Master();
  sim::BrokerNode& slave = At(Slave().broker_address);
  ASSERT_EQ(Admin(master, PutUser("operator")), 0);
  ASSERT_EQ(Admin(master, UpdateUser({.user_type = "Super", .username = "operator"})), 0);
  RunSeconds(1);
  const auto list_topics = [&](sim::BrokerNode& at) {
    return Call(at.address(), As("operator", net::BareRequest(Code::kGetAllTopicConfig))).code;
  };
  // Without the controller, only the third replica can end the isolation.
  Kill(controller_);
  CutOff(master);
  CutOff(slave);
  world_.network.Unblock(master.host().ip, slave.host().ip);
  world_.network.Unblock(slave.host().ip, master.host().ip);
  RunSeconds(12);
  EXPECT_EQ(list_topics(master), proto::ResponseCode::kServiceNotAvailable);
  RunSeconds(12);
  EXPECT_EQ(list_topics(slave), proto::ResponseCode::kServiceNotAvailable);
  world_.network.RemoveAllFaults();
  RunSeconds(8);
  for (auto& broker : brokers_) EXPECT_EQ(list_topics(*broker), 0);
  RunSeconds(25);
  for (auto& broker : brokers_) EXPECT_EQ(list_topics(*broker), 0);
}

TEST_F(ElectedUserReplicationTest, SlaveReachesOnlyTheControllers_StopsServingDeletedUsers) {
  sim::BrokerNode& master = Master();
  sim::BrokerNode& slave = At(Slave().broker_address);
  ASSERT_EQ(Admin(master, PutUser("operator")), 0);
  ASSERT_EQ(Admin(master, UpdateUser({.user_type = "Super", .username = "operator"})), 0);
  RunSeconds(1);
  const auto list_topics = [&] {
    return Call(slave.address(), As("operator", net::BareRequest(Code::kGetAllTopicConfig))).code;
  };
  ASSERT_EQ(list_topics(), 0);
  world_.network.Block(master.host().ip, slave.host().ip);
  world_.network.Block(slave.host().ip, master.host().ip);
  RunSeconds(12);
  ASSERT_EQ(Admin(master, DeleteUser("operator")), 0);
  EXPECT_EQ(list_topics(), proto::ResponseCode::kServiceNotAvailable);
  world_.network.RemoveAllFaults();
  RunSeconds(8);
  EXPECT_EQ(list_topics(), proto::ResponseCode::kNoPermission);
}

TEST_F(ElectedUserReplicationTest, NewReplica_JoinsAfterRetentionDeletedTheChanges_HasTheUsers) {
  sim::BrokerNode& master = Master();
  ASSERT_EQ(Admin(master, PutUser("alice")), 0);
  ASSERT_EQ(Admin(master, PutAcl("alice", {Allow("Topic:T", "Pub")})), 0);
  sim::SentMessage filler;
  filler.body_bytes = 20'000;
  for (int i = 0; i < 20; ++i) ASSERT_EQ(Admin(master, sim::NumberedSend(1, "T", filler)), 0);
  const auto has_first_segment = [&master] {
    return std::ranges::any_of(master.host().disk.Files(), [](const std::string& path) {
      return path.ends_with("commitlog/00000000000000000000");
    });
  };
  ASSERT_TRUE(has_first_segment());
  ASSERT_EQ(Admin(master, net::BareRequest(RequestCode::kUpdateBrokerConfig, "fileReservedTime=0")), 0);
  RunSeconds(1);
  ASSERT_EQ(Admin(master, net::BareRequest(RequestCode::kDeleteExpiredCommitlog)), 0);
  RunSeconds(12);
  ASSERT_FALSE(has_first_segment());
  sim::BrokerNode& added = AddBroker(4, "10.0.0.1:9878");
  added.Start();
  RunSeconds(8);
  EXPECT_EQ(SendAs("alice", added), 0);
}

TEST_F(ElectedUserReplicationTest, ForwardedSend_IsAuthorizedWithTheClientsAddress) {
  ASSERT_EQ(Admin(Master(), PutUser("alice")), 0);
  ASSERT_EQ(
      Admin(Master(), PutAcl("alice", {{{"Pub"}, "Allow", "Topic:T", std::vector<std::string>{"10.0.9.9"}}})),
      0);
  RunSeconds(1);
  EXPECT_EQ(SendAs("alice", At(Slave().broker_address)), 0);
}

}  // namespace
}  // namespace orbitmq::broker::access
