// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "test/broker/access/access_fixture.h"
#include "test/broker/failover/elected_group_fixture.h"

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

TEST_F(StaticUserReplicationTest, InnerCredentials_ReplaceTheClusterKeyAsSigner) {
  BrokerOptions master = Secured();
  BrokerOptions slave = Secured(Slave());
  master.access.inner_credentials_json = R"({"accessKey":"inner","secretKey":"inner-s3cret"})";
  slave.access = master.access;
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

TEST_F(StaticUserReplicationTest, SlaveAtAnUntrustedAddress_GetsNoRecords) {
  BrokerOptions master = Secured();
  master.access.trusted_server_addresses = "10.0.0.4/31";
  Start(master);
  ASSERT_TRUE(Eventually([&] { return Send().code == 0; }));
  StartSlave(Secured(Slave()));
  Run(seconds(20));
  EXPECT_EQ(MaxOffsetAt(kSlave, 0), 0);
  EXPECT_TRUE(Logged("not in trustedServerAddresses"));
}

class ElectedUserReplicationTest : public ControllerModeTest {
 protected:
  ElectedUserReplicationTest()
      : ControllerModeTest(store::FlushMode::kSync, Enforced("10.0.0.1,10.0.1.0/24")) {}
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
