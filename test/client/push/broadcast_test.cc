// SPDX-License-Identifier: Apache-2.0
// Broadcasting consumers against the real broker, in virtual time.
#include <memory>
#include <string>
#include <string_view>

#include <gtest/gtest.h>

#include "client/group/offset_file.h"
#include "test/client/push/ordered_fixture.h"

namespace orbitmq::sim {
namespace {

class BroadcastTest : public OrderedTest {
 protected:
  BroadcastTest() {
    options_.model = MessageModel::kBroadcasting;
    options_.ordered = false;
    options_.consume_from = ConsumeFrom::kLastOffset;
    options_.offset_file = "/state/offsets.json";
    options_.client.offset_persist_interval = seconds(10);
    options_.client.on_event = [this](const ClientEvent& event) {
      if (event.type == EventType::kMessageDropped)
        dropped_.push_back(StrCat(event.queues.at(0).topic, " ", event.message.value().queue_offset()));
    };
  }
  Calls dropped_;
};

TEST_F(BroadcastTest, Restart_ResumesWhereItStopped) {
  ConsumerNode& a = Started("a");
  cluster_.RunFor(seconds(2));
  Send(1);
  EXPECT_EQ(CallsWithin(1), (Calls{"a0"}));
  a.Stop();
  cluster_.RunFor(seconds(1));
  Send(1);
  a.Start();
  EXPECT_EQ(CallsWithin(2), (Calls{"a1"}));
}

TEST_F(BroadcastTest, DefaultOffsetFile_Killed_MissesNothing) {
  options_.offset_file.clear();
  ConsumerNode& a = Started("a");
  cluster_.RunFor(seconds(2));
  Send(1);
  EXPECT_EQ(CallsWithin(12), (Calls{"a0"}));
  a.Kill(SimEnv::Loss::kPower);
  Send(1);
  a.Start();
  EXPECT_EQ(CallsWithin(2), (Calls{"a1"}));
}

TEST_F(BroadcastTest, OffsetsInMemory_Restart_BeginsAtConsumeFrom) {
  options_.offset_file = kOffsetsInMemory;
  ConsumerNode& a = Started("a");
  cluster_.RunFor(seconds(2));
  a.Stop();
  cluster_.RunFor(seconds(1));
  Send(1);
  a.Start();
  cluster_.RunFor(seconds(2));
  Send(1);
  EXPECT_EQ(CallsWithin(2), (Calls{"a1"}));
}

TEST_F(BroadcastTest, FailedMessage_IsRetriedWithoutBlockingOthers) {
  Fails({"a0", "a0'"});
  Started("a");
  cluster_.RunFor(seconds(2));
  Send(2);
  EXPECT_EQ(CallsWithin(20), (Calls{"a0", "a1", "a0'", "a0''"}));
}

TEST_F(BroadcastTest, FailedMessage_StoppedBeforeItsRetry_IsDeliveredAfterTheRestart) {
  Fails({"a0", "a0'"});
  ConsumerNode& a = Started("a");
  cluster_.RunFor(seconds(2));
  Send(1);
  EXPECT_EQ(CallsWithin(2), (Calls{"a0", "a0'"}));
  a.Stop();
  cluster_.RunFor(seconds(5));
  Fails({});
  a.Start();
  EXPECT_EQ(CallsWithin(2), (Calls{"a0"}));
}

TEST_F(BroadcastTest, MessageThatAlwaysFails_IsDroppedAndReportedAfterTheLastRetry) {
  succeeds_ = [](auto&, auto&) { return false; };
  ConsumerNode& a = Started("a");
  cluster_.RunFor(seconds(2));
  Send(1);
  EXPECT_EQ(CallsWithin(130).size(), 16u);
  EXPECT_TRUE(dropped_.empty());
  EXPECT_EQ(CallsWithin(60).size(), 1u);
  EXPECT_EQ(dropped_, (Calls{"T 0"}));
  a.Stop();
  cluster_.RunFor(seconds(1));
  a.Start();
  EXPECT_EQ(CallsWithin(2), Calls());
}

TEST_F(BroadcastTest, RejectedMessage_IsDroppedAndReportedImmediately) {
  succeeds_ = [](auto&, ConsumeContext& context) {
    context.delay_level = -1;
    return false;
  };
  Started("a");
  cluster_.RunFor(seconds(2));
  Send(1);
  EXPECT_EQ(CallsWithin(20), (Calls{"a0"}));
  EXPECT_EQ(dropped_, (Calls{"T 0"}));
}

TEST_F(BroadcastTest, TopicCreatedWhileStopped_IsNotSkipped) {
  options_.subscriptions = {{"Later"}};
  ConsumerNode& a = Started("a");
  cluster_.RunFor(seconds(2));
  a.Stop();
  cluster_.RunFor(seconds(1));
  SentMessage message;
  message.body_bytes = kBodyBytesMin;
  ASSERT_EQ(cluster_.Call(cluster_.master().address(), NumberedSend(1, "Later", message))->code, 0);
  cluster_.RunFor(seconds(2));
  a.Start();
  EXPECT_EQ(CallsWithin(2), (Calls{"a0"}));
}

TEST_F(BroadcastTest, PowerLoss_BeforeOrAfterTheFirstInterval_MissesNothing) {
  Send(1);
  ConsumerNode& a = Started("a");
  cluster_.RunFor(seconds(2));
  for (const char* const expected : {"a1", "a2"}) {
    a.Kill(SimEnv::Loss::kPower);
    Send(1);
    a.Start();
    EXPECT_EQ(CallsWithin(12), (Calls{expected}));
  }
}

TEST_F(BroadcastTest, FailingDisk_IsLoggedAndReturnedByTheShutdown) {
  ConsumerNode& a = Started("a");
  a.host().disk.FailSyncs(100);
  cluster_.RunFor(seconds(2));
  Send(1);
  EXPECT_EQ(CallsWithin(1), (Calls{"a0"}));
  EXPECT_TRUE(Logged("cannot write the offset file"));
  a.Stop();
  cluster_.RunFor(seconds(3));
  EXPECT_TRUE(Logged("stopped: kIoError"));
}

TEST_F(BroadcastTest, Ordered_NeedsNoLock_AndDropsMessageAfterLastAttempt) {
  options_.ordered = true;
  options_.reconsume_times_max = 1;
  ASSERT_TRUE(OtherClientGetsLock());
  Fails({"a0", "a0'"});
  Started("a");
  cluster_.RunFor(seconds(2));
  Send(2);
  EXPECT_EQ(CallsWithin(3), (Calls{"a0", "a0'", "a1"}));
  EXPECT_EQ(DeadLetterCount(), 0);
  EXPECT_EQ(dropped_, (Calls{"T 0"}));
}

class OffsetFileTest : public testing::Test {
 protected:
  auto Open() { return client::OffsetFile::Open(runtime_, {}, "/state/offsets.json"); }
  void Put(std::string_view text) {
    ASSERT_TRUE(env_.files().CreateDirectories("/state").ok());
    ASSERT_TRUE(WriteFileAtomically(env_.files(), "/state/offsets.json", text).ok());
  }
  World world_{1};
  SimHost host_{"app", "10.0.3.1", 1, {}};
  SimEnv env_{world_.scheduler, world_.network, host_, world_.log};
  std::unique_ptr<Executor> loop_ = env_.NewExecutor({"loop", ExecutorKind::kIo});
  client::ClientRuntime runtime_{env_, *loop_};
};

TEST_F(OffsetFileTest, SecondConsumer_IsRejectedUntilFirstCloses) {
  const auto first = Open().value();
  EXPECT_EQ(Open().status().code(), StatusCode::kAlreadyExists);
  EXPECT_TRUE(first->Close().ok());
  EXPECT_TRUE(Open().ok());
}

TEST_F(OffsetFileTest, TruncatedFile_FallsBackToPreviousVersion) {
  Put(R"({"offsetTable":{{"brokerName":"b","queueId":2,"topic":"T"}:7}})");
  Put(R"({"offsetTable":{{"brokerNa)");
  EXPECT_EQ(Open().value()->offsets().at({"T", "b", 2}), 7);
}

TEST_F(OffsetFileTest, UnrelatedFile_IsRejectedAndUnchanged) {
  Put(R"({"port":80})");
  EXPECT_EQ(Open().status().code(), StatusCode::kCorrupt);
  EXPECT_EQ(ReadWholeFile(env_.files(), "/state/offsets.json", 100).value(), R"({"port":80})");
}

}  // namespace
}  // namespace orbitmq::sim
