// SPDX-License-Identifier: Apache-2.0
// The records have Apache 5.5.0's format. test/dropin/pop_chain.py tests with records written by a real
// Apache broker.
#include <string>
#include <utility>

#include "broker/message/put_hooks.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

class ApacheReviveLogTest : public BrokerFixture {
 protected:
  static constexpr char kRevive[] = "rmq_sys_REVIVE_LOG_DefaultCluster";

  // Simulates six messages that an Apache broker has delivered to G by pop.
  void SetUp() override {
    Start();
    CreateTopic("T", 1);
    for (int i = 0; i < 6; ++i) Send({.body = StrCat(i)});
    Commit("T", 6, "G");
    pop_ms_ = broker_env_->clock().WallMillis();
  }
  void Commit(const std::string& topic, int64_t offset, const std::string& group) {
    Pull({.group = group});
    ASSERT_EQ(CommitOffset(topic, offset, group).code, 0);
  }
  // Clients cannot send to the revive topic, so this appends the record to the store of the stopped broker.
  void Write(const std::string& tag, const std::string& fields, int64_t after_ms = 0,
             const std::string& topic = kRevive) {
    Stop();
    StartProcess();
    const SnapshotCell<BrokerOptions> options(Options());
    const std::string body =
        StrCat(R"({"bn":"b0","c":"G","pt":)", pop_ms_, R"(,"q":0,"t":"T",)", fields, "}");
    const std::string properties =
        StrCat("TAGS\001", tag, "\002TIMER_DELIVER_MS\001", pop_ms_ + after_ms, "\002");
    PutMessage message;
    message.topic = topic;
    message.body = body;
    message.properties = properties;
    message.system = ReadSystemProperties(properties);
    ASSERT_FALSE(RunPutHooks(kSendHooks, message, PutContextOf(options, broker_env_->clock())));
    auto store = *store::MessageStore::Open(*broker_env_, ToStoreOptions(Options()), {});
    auto append = *MakeAppend(std::move(message), RecordCrcOf(Options()));
    append.done = [](const store::AppendResult& result) { EXPECT_TRUE(result.ok()); };
    store->Append(std::move(append));
    Run(Millis(10));
    bool closed = false;
    store->CloseAsync(std::chrono::seconds(1), [&closed](const Result<Done>&) { closed = true; });
    scheduler_.RunUntil(kNever, [&closed] { return closed; });
    store.reset();
    Start();
    caller_ = NewCaller("client", "10.0.0.2");
  }
  // Pops for this many seconds and returns the concatenated bodies. Acknowledges nothing.
  std::string PoppedWithin(int num_seconds) {
    const proto::PopMessageRequestHeader header{
        .consumer_group = "G", .topic = "T", .max_msg_nums = 32, .invisible_time = 3'600'000};
    std::string bodies;
    for (int i = 0; i < num_seconds; ++i) {
      Run(std::chrono::seconds(1));
      for (const DecodedMessage& popped : Decode(caller_->Call(proto::RequestCode::kPopMessage, header)))
        bodies += popped.body;
    }
    return bodies;
  }

  int64_t pop_ms_ = 0;
};

TEST_F(ApacheReviveLogTest, Checkpoint_PendingTimer_UnackedMessagesAreRedeliveredOnceOnTime) {
  Write("ck", R"("so":0,"d":[0,1,2,3,5],"n":5,"it":10000)", 9000);
  Write("ack", R"("so":0,"ao":1)", 10'000);
  Write("bAck", R"("so":0,"ao":0,"aol":[2,3])", 10'000);
  Write("ack", R"("so":5,"ao":5)", 10'000);  // Belongs to another checkpoint.
  EXPECT_EQ(PoppedWithin(4), "");
  EXPECT_EQ(CommittedOffset("T"), 0);
  Crash();
  Start();
  EXPECT_EQ(PoppedWithin(4), "");
  EXPECT_EQ(PoppedWithin(6), "05");
  Crash();
  Start();
  EXPECT_EQ(PoppedWithin(3), "") << "the timer service has copied the checkpoint to the revive topic by now";
  EXPECT_EQ(CommittedOffset("T"), 6);
}

TEST_F(ApacheReviveLogTest, Checkpoint_UnreadableAtStartup_IsImportedLater) {
  Write("ck", R"("so":0,"d":[0,1],"it":5000)", 60'000);
  broker_host_.disk.FailReads(true);
  EXPECT_EQ(PoppedWithin(1), "");
  broker_host_.disk.FailReads(false);
  EXPECT_EQ(PoppedWithin(8), "01");
}

TEST_F(ApacheReviveLogTest, Checkpoint_CorruptTagsCode_IsImported) {
  Write("ck", R"("so":0,"d":[0,1],"it":5000)", 60'000);
  constexpr size_t kLastTagsCodeByte = 19;
  for (const std::string& path : broker_host_.disk.Files()) {
    if (path.find("/rmq_sys_wheel_timer/0/") != std::string::npos)
      broker_host_.disk.FlipBit(path, kLastTagsCodeByte, 0);
  }
  EXPECT_EQ(PoppedWithin(9), "01");
}

TEST_F(ApacheReviveLogTest, Checkpoint_AlreadyRevived_IsRedeliveredOnlyIfRewritten) {
  Write("ck", R"("so":0,"d":[0,1],"it":2000)", 1000);
  Write("ck", R"("so":2,"d":[0],"it":2000)", 1000);
  Run(std::chrono::seconds(3));
  Write("ck", R"("so":2,"d":[0],"it":3000,"rp":"1")");
  Commit(kRevive, 1, "CID_RMQ_SYS_REVIVE_GROUP");
  EXPECT_EQ(PoppedWithin(3), "2");
}

TEST_F(ApacheReviveLogTest, Checkpoint_BeyondTheSavedOffset_NothingIsSkipped) {
  Commit("T", 2, "G");
  Write("ck", R"("so":4,"d":[0,900],"it":60000)", 59'000);
  EXPECT_EQ(PoppedWithin(2), "2345");
}

TEST_F(ApacheReviveLogTest, Records_CorruptOrFromAnApplication_DoNotBlockOthers) {
  Write("ck", R"("so":0,"d":[0],"it":1)", 60'000, "Application");
  Write("ck", R"("so":1,"d":[9223372036854775807],"it":1)");
  Write("ck", R"("so":2,"d":[0)");
  Write("ck", R"("so":3,"d":[0],"it":1,"c":"Deleted")");
  Write("ck", R"("so":4,"d":[0],"it":1)");
  EXPECT_EQ(PoppedWithin(3), "4");
  EXPECT_TRUE(Logged("records=2"));
}

}  // namespace
}  // namespace orbitmq::broker
