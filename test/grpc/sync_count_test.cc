// SPDX-License-Identifier: Apache-2.0
// Under SYNC_FLUSH, the replicas sync a record at the same time, and an everyday request waits for that once.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "test/broker/elected_durability/ack_gate_fixture.h"
#include "test/grpc/grpc_fixture.h"

namespace orbitmq::broker {
namespace {

class SyncCountTest : public AckGateTest {
 protected:
  static constexpr Millis kSyncTime{50};
  using Step = std::function<void()>;

  // How many syncs in a row `operation` waits for: those of the log, which the replicas can overlap, and all
  // syncs of other files. The lowest of three attempts, because background work can add to one.
  int64_t CountSyncs(const Step& prepare, const Step& operation) {
    int64_t lowest = INT64_MAX;
    for (int attempt = 0; attempt < 3; ++attempt) {
      prepare();
      Run(Millis(2370));
      int64_t other_syncs = 0;
      for (auto& broker : brokers_) {
        broker->host().disk.SlowLogWrites(kSyncTime);
        broker->host().disk.SetObserver([&other_syncs](const sim::SimDisk::Operation& change) {
          using Kind = sim::SimDisk::Operation::Kind;
          const bool syncs = change.kind == Kind::kSync || change.kind == Kind::kSyncNames;
          other_syncs += syncs && change.path.find("/commitlog/") == std::string::npos ? 1 : 0;
        });
      }
      const MonoTime begun = world_.scheduler.now();
      operation();
      lowest = std::min(lowest, (world_.scheduler.now() - begun) / kSyncTime + other_syncs);
      for (auto& broker : brokers_) {
        broker->host().disk.SlowLogWrites({});
        broker->host().disk.SetObserver({});
      }
    }
    return lowest;
  }
  int64_t CountSyncs(const std::function<proto::Command()>& make_request) {
    proto::Command request;
    return CountSyncs([&] { request = make_request(); }, [&] { CallOk(request); });
  }
  int64_t CountSyncs(int32_t code) {
    return CountSyncs([&] { return *MessageRequest(code); });
  }
  void Run(Duration time) { world_.scheduler.RunUntil(world_.scheduler.now() + time); }
  std::string NewId() { return StrCat("id", ++id_count_); }

  int id_count_ = 0;
};

TEST_F(SyncCountTest, Send_WaitsForOne) {
  EXPECT_EQ(CountSyncs(Code::kSendMessage), 1);
  EXPECT_EQ(CountSyncs(Code::kSendBatchMessage), 1);
}

TEST_F(SyncCountTest, IdempotentSend_WaitsForOne) {
  proto::CreateTopicRequestHeader topic{"T", "TBW102", 4, 4, 6};
  topic.attributes = "+dedup.window=600";
  CallOk(proto::MakeRequest(Code::kUpdateAndCreateTopic, topic));
  const auto send = [](const std::string& id) {
    return SendRequest(Code::kSendMessage, StrCat(property::kUniqueKey, '\1', id, '\2'));
  };
  EXPECT_EQ(CountSyncs([&] { return send(NewId()); }), 1);
  EXPECT_EQ(CountSyncs([&] { return send("id1"); }), 1) << "a duplicate";
}

TEST_F(SyncCountTest, PopAndAck_WaitForOneEach) {
  EXPECT_EQ(CountSyncs(Code::kPopMessage), 1);
  for (const int32_t code : {Code::kAckMessage, Code::kBatchAckMessage, Code::kChangeMessageInvisibletime}) {
    const auto for_first_message = [&] {
      CallOk(proto::MakeRequest(Code::kInvokeBrokerToResetOffset,
                                proto::ResetOffsetRequestHeader{"T", "G", 0, 0}));
      return *MessageRequest(code);
    };
    EXPECT_EQ(CountSyncs(for_first_message), 1) << proto::RequestCodeName(code);
  }
}

TEST_F(SyncCountTest, GrpcPushConsumer_WaitsForOnePerCall) {
  sim::SimHost host("app", "10.0.7.1", 7, {});
  grpc::App app(world_.scheduler, world_.network, host, world_.log,
                {{master_->host().ip, kStandardGrpcPort}});
  app.Announce(grpc::ConsumerSettings());
  auto request = grpc::PushReceiveRequest();
  request.batch_size = 1;
  std::optional<pb::Message> message;
  const Step receive = [&] { message = app.Receive(request).messages.at(0); };
  EXPECT_EQ(CountSyncs([] {}, receive), 1);
  ASSERT_EQ(Send(*master_, 3), 3);
  EXPECT_EQ(CountSyncs(receive, [&] { EXPECT_EQ(app.Ack(*message), pb::Code::kOk); }), 1);
}

TEST_F(SyncCountTest, HalfMessageAndRollback_WaitForOneEach) {
  EXPECT_EQ(CountSyncs([] {}, [&] { Half(NewId()); }), 1);
  EXPECT_EQ(CountSyncs([&] { return EndRequest(NewId(), TransactionType::kRollback); }), 1);
}

// The op message, which keeps the next master from reopening the transaction, may be written only once the
// copy is stored.
TEST_F(SyncCountTest, Commit_WaitsForItsCopyAndThenItsOpMessage) {
  EXPECT_EQ(CountSyncs([&] { return EndRequest(NewId(), TransactionType::kCommit); }), 2);
}

TEST_F(SyncCountTest, Retry_WaitsForOne) { EXPECT_EQ(CountSyncs(Code::kConsumerSendMsgBack), 1); }

TEST_F(SyncCountTest, OffsetCommit_WaitsForOne) { EXPECT_EQ(CountSyncs(Code::kUpdateConsumerOffset), 1); }

TEST_F(SyncCountTest, WithoutAllAck_TheMasterSyncsFirst) {
  CallOk(net::BareRequest(Code::kUpdateBrokerConfig, "allAckInSyncStateSet=false\ninSyncReplicas=2"));
  EXPECT_EQ(CountSyncs(Code::kSendMessage), 2);
}

// The slaves have flushed a fourth message, and the master has not.
class SlavesAheadTest : public SyncCountTest {
 protected:
  void SetUp() override {
    SyncCountTest::SetUp();
    Run(Millis(2370));
    const int64_t before = LogEnd(*master_);
    master_->host().disk.SlowLogWrites(Millis(400));
    caller_->Call(
        master_->address(), SendRequest(Code::kSendMessage),
        [this](const Result<proto::Command>& reply) { acknowledged_ = reply.ok() && reply->code == 0; });
    Run(Millis(250));
    master_->host().disk.SlowLogWrites({});
    for (auto& broker : brokers_) ASSERT_GT(LogEnd(*broker), before);
  }
  void TearDown() override { caller_.reset(); }

  bool acknowledged_ = false;
};

TEST_F(SlavesAheadTest, Message_IsNeitherAcknowledgedNorVisibleBeforeTheMastersFlush) {
  for (auto& broker : brokers_) EXPECT_EQ(QueueEnd(*broker), 3);
  EXPECT_FALSE(acknowledged_);
  RunSeconds(1);
  for (auto& broker : brokers_) EXPECT_EQ(QueueEnd(*broker), 4);
  EXPECT_TRUE(acknowledged_);
}

TEST_F(SlavesAheadTest, MasterLosesPowerAndLeadsAgain_SlavesTruncateTheMessage) {
  const int32_t epoch = GroupState().master_epoch;
  ForEachSlave(Kill);
  Kill(*master_);
  master_->host().disk.Crash(sim::SimDisk::CrashMode::kNothing);
  master_->Start();
  RunSeconds(10);
  ASSERT_EQ(&Master(), master_);
  EXPECT_GT(GroupState().master_epoch, epoch);
  ForEachSlave([](Node& slave) { slave.Start(); });
  RunSeconds(10);
  ASSERT_EQ(Send(*master_, 2), 2);
  RunSeconds(3);
  EXPECT_FALSE(acknowledged_);
  EXPECT_EQ(GroupState().in_sync_replicas.size(), 3u);
  for (auto& broker : brokers_) EXPECT_EQ(QueueEnd(*broker), 5);
}

}  // namespace
}  // namespace orbitmq::broker
