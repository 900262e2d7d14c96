// SPDX-License-Identifier: Apache-2.0
#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "remoting/stubs/stub_call.h"
#include "test/broker/access/access_fixture.h"

namespace orbitmq::broker::access {
namespace {

class KeyRotationTest : public AccessFixture {
 protected:
  static constexpr char kKeyPath[] = "/etc/cluster.key";
  static constexpr char kUsersPath[] = "/data/config/orbitmqUsers.json";

  static BrokerOptions WithKeyFile(BrokerOptions options = Master()) {
    options.access = Enforced();
    options.access.cluster_key_file = kKeyPath;
    return options;
  }
  static void WriteKeyFile(Env& env, const std::string& text) {
    ASSERT_TRUE(CreateDirectoriesDurably(env.files(), "/etc").ok());
    ASSERT_TRUE(WriteFileAtomically(env.files(), kKeyPath, text).ok());
  }
  void StartWithKeys(const std::string& text, BrokerOptions options = Master()) {
    StartProcess();
    WriteKeyFile(*broker_env_, text);
    const Status started = TryStart(WithKeyFile(std::move(options)));
    ASSERT_TRUE(started.ok()) << started.ToString();
    Run(seconds(1));
  }
  void ChangeKeys(const std::string& text) {
    WriteKeyFile(*broker_env_, text);
    Run(seconds(3));
  }
  bool AcceptsKey(const std::string& key) {
    proto::Command request = net::BareRequest(RequestCode::kGetBrokerConfig);
    net::ClusterKey(key).Sign(request);
    return unsigned_->Call(std::move(request)).code == 0;
  }
  // Uses a new connection, because a power loss does not close the old one.
  bool HasAlice() {
    const auto request = proto::MakeRequest(RequestCode::kAuthGetUser, proto::UserRequestHeader{"alice"});
    return !NewSigningCaller("admin", "10.0.5.98")->Call(request).body.empty();
  }

  const std::string old_ = std::string(64, 'a');
  const std::string new_ = std::string(64, 'b');
  const std::string added_ = old_ + "\naccept " + new_;
  const std::string switched_ = new_ + "\naccept " + old_;
  const std::string retired_ = new_ + "\nretired " + old_;
  std::unique_ptr<Caller> unsigned_ = NewCaller("server", "10.0.5.99");
};

TEST_F(KeyRotationTest, SynchronousReplicas_ChangeOneAtATime_NoSendFails) {
  BrokerOptions master = Master();
  master.broker_role = BrokerRole::kSyncMaster;
  master.in_sync_replicas = master.total_replicas = 2;
  StartWithKeys(old_, master);
  {
    sim::SimEnv writer(scheduler_, network_, slave_host_, log_);
    WriteKeyFile(writer, old_);
  }
  StartSlave(WithKeyFile(Slave()));
  ASSERT_TRUE(Eventually([&] { return Send().code == 0; }));
  for (const std::string& step : {added_, switched_, retired_}) {
    for (Env* server : {broker_env_.get(), slave_env_.get()}) {
      WriteKeyFile(*server, step);
      for (int i = 0; i < 30; ++i) {
        ASSERT_EQ(Send().code, 0) << step;
        Run(milliseconds(100));
      }
    }
  }
  EXPECT_FALSE(Logged("rejected a replication connection"));
  EXPECT_TRUE(AcceptsKey(new_));
  EXPECT_FALSE(AcceptsKey(old_));
}

TEST_F(KeyRotationTest, CorruptFile_KeepsThePreviousKeys) {
  StartWithKeys(added_);
  for (const std::string& text : {std::string(), switched_.substr(0, 40), switched_.substr(0, 68),
                                  switched_.substr(0, 120), old_ + "\n" + new_}) {
    ChangeKeys(text);
    EXPECT_TRUE(AcceptsKey(old_) && AcceptsKey(new_)) << text;
  }
  EXPECT_TRUE(Logged("cannot reload clusterKeyFile"));
  EXPECT_FALSE(Logged(old_.substr(0, 20)) || Logged(new_.substr(0, 20)));
  ChangeKeys(retired_);
  EXPECT_FALSE(AcceptsKey(old_));
}

TEST_F(KeyRotationTest, PrimaryChanges_BothUsersFilesAreRewritten) {
  StartWithKeys(old_);
  Admin(PutUser("alice"));
  ChangeKeys(new_);
  EXPECT_EQ(FileText(kUsersPath), FileText(StrCat(kUsersPath, ".bak")));
  Crash(sim::SimEnv::Loss::kPower);
  StartWithKeys(new_);
  EXPECT_TRUE(HasAlice());
}

TEST_F(KeyRotationTest, OldData_NeedsItsKeyOnce_WhichDoesNotAuthenticate) {
  StartWithKeys(old_);
  Admin(PutUser("alice"));
  Stop();
  StartProcess();
  WriteKeyFile(*broker_env_, new_);
  const std::string error = TryStart(WithKeyFile()).ToString();
  EXPECT_NE(error.find("'retired OLD_KEY'"), std::string::npos) << error;
  EXPECT_EQ(error.find("move both away"), std::string::npos) << error;
  broker_env_.reset();
  StartWithKeys(retired_);
  EXPECT_FALSE(AcceptsKey(old_));
  Crash(sim::SimEnv::Loss::kPower);
  StartWithKeys(new_);
  EXPECT_TRUE(HasAlice());
}

}  // namespace
}  // namespace orbitmq::broker::access
