// SPDX-License-Identifier: Apache-2.0
// How a slave's view of its replica group follows NOTIFY_MIN_BROKER_ID_CHANGE.
#include "broker/standby/replica_group.h"
#include "test/broker/broker_fixture.h"
#include "test/sim/apache4_server.h"

namespace orbitmq::broker {
namespace {

// The broker under test has id 2. It knows no NameServer, so only notifications change its view.
class ReplicaGroupTest : public BrokerFixture {
 protected:
  using Notification = proto::NotifyMinBrokerIdChangeRequestHeader;

  ReplicaGroupTest() {
    BrokerOptions options;
    options.broker_id = 2;
    options_.Set(options);
    identity_.name = "g";
    group_.OnChange([this](const ReplicaView&, const ReplicaView&) { ++changes_; });
    OnLoop([this] { group_.Start(); });
  }
  ~ReplicaGroupTest() override {
    OnLoop([this] { rpc_->Shutdown(); });
  }

  void OnLoop(UniqueFunction<void()> task) {
    loop_->Post(std::move(task));
    Run(std::chrono::milliseconds(100));
  }
  ReplicaView Notify(const Notification& notification) {
    OnLoop([&] { group_.MinIdChanged(notification); });
    return *group_.Get();
  }

  const Notification master_up_{0, "g", "m:1", "", "m:2"};
  const Notification master_down_{1, "g", "s:1", "m:1", ""};
  sim::SimEnv env_{scheduler_, network_, broker_host_, log_};
  std::unique_ptr<Executor> loop_ = env_.NewExecutor({"io", ExecutorKind::kIo});
  std::unique_ptr<net::RpcClient> rpc_ = net::RpcClient::New(env_, {}, *loop_);
  SnapshotCell<BrokerOptions> options_;
  BrokerIdentity identity_;
  net::RouteResolver resolver_{{env_, *loop_, *rpc_, {}}};
  ReplicaGroup group_{{env_, *loop_, options_, identity_, *rpc_, resolver_}};
  int changes_ = 0;
};

TEST_F(ReplicaGroupTest, Notification_MasterFailsAndReturns_UpdatesGroupView) {
  EXPECT_EQ(Notify(master_up_), (ReplicaView{0, "m:1", "m:2", {{0, "m:1"}}}));
  EXPECT_EQ(Notify(master_down_), (ReplicaView{1, "", "", {{1, "s:1"}}}));
  EXPECT_EQ(Notify(master_up_), (ReplicaView{0, "m:1", "m:2", {{0, "m:1"}, {1, "s:1"}}}));
  Notify(master_up_);
  EXPECT_EQ(changes_, 3) << "a repeated notification is not a change";
}

TEST_F(ReplicaGroupTest, Notification_ReportsHigherMinId_OwnIdIsUsed) {
  EXPECT_EQ(Notify({3, "g", "t:1", "", ""}).min_id, 2);
}

TEST_F(ReplicaGroupTest, Notification_OtherGroupOrNoIdOrStopped_IsIgnored) {
  Notify({1, "other", "s:1", "", ""});
  Notify({std::nullopt, "g", "s:1", "", ""});
  OnLoop([this] { group_.Stop(); });
  Notify(master_down_);
  EXPECT_EQ(changes_, 0);
}

TEST_F(ReplicaGroupTest, Apache4Nameserver_MembersComeFromTheClusterView) {
  const std::map<BrokerId, std::string> members = {{0, "m:1"}, {2, "s:1"}};
  proto::ClusterInfo view;
  view.broker_addr_table["g"].broker_addrs = members;
  view.broker_addr_table["other"].broker_addrs = {{0, "o:1"}};
  const Endpoint address{kBrokerIp, 9999};
  const sim::Apache4Server old(env_, address,
                               {{proto::RequestCode::kGetRouteinfoByTopic, ""},
                                {proto::RequestCode::kGetBrokerClusterInfo, proto::EncodeBody(view)}});
  net::RouteResolver resolver({env_, *loop_, *rpc_, {address}});
  ReplicaGroup group({env_, *loop_, options_, identity_, *rpc_, resolver});
  int answers = 0;
  const auto expect_members = [&](const Result<proto::BrokerMemberGroup>& found) {
    answers += found.ok() && found->broker_addrs == members ? 1 : 0;
  };
  OnLoop([&] {
    group.QueryNameserver(address, std::chrono::seconds(2), expect_members);
    group.Query(std::chrono::seconds(2), expect_members);
  });
  Run(std::chrono::seconds(1));
  EXPECT_EQ(answers, 2);
}

}  // namespace
}  // namespace orbitmq::broker
