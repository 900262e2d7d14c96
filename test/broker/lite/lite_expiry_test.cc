// SPDX-License-Identifier: Apache-2.0
// Expiring, forgetting and deleting lite topics. The tests move the wall clock to let time pass.
#include <string>

#include "remoting/protocol/bodies/cluster/server_version.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "test/broker/failover/elected_group_fixture.h"
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

constexpr char kQueueA[] = "%LMQ%$T$a";
constexpr char kQueueB[] = "%LMQ%$T$b";

void EnableLiteExpiry(BrokerOptions& options) {
  options.enable_lmq = options.enable_multi_dispatch = true;
  options.lite_expiration_min = seconds(30);
}

std::string OffsetTextOf(const Command& reply) {
  const std::string* text = reply.ext.Find("offset");
  return text == nullptr ? reply.remark : *text;
}

// "min-max"
std::string LiteBounds(const std::function<Command(Command)>& call, const std::string& queue) {
  const Command min =
      call(proto::MakeRequest(RequestCode::kGetMinOffset, proto::GetMinOffsetRequestHeader{.topic = queue}));
  const Command max =
      call(proto::MakeRequest(RequestCode::kGetMaxOffset, proto::GetMaxOffsetRequestHeader{.topic = queue}));
  return StrCat(OffsetTextOf(min), "-", OffsetTextOf(max));
}

class LiteExpiryTest : public PopServiceTest {
 protected:
  void SetUp() override {
    EnableLiteExpiry(master_options_);
    master_options_.namesrv_addr = Master().namesrv_addr;
    StartWith("", master_options_);
    ASSERT_EQ(caller_->Call(RequestCode::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2}).code, 0);
    SetAttribute("+message.type=LITE");
    proto::SubscriptionGroupConfig group;
    group.group_name = "G";
    group.attributes = {{"+lite.bind.topic", "T"}, {"+lite.sub.wildcard", "true"}};
    ASSERT_EQ(
        caller_->CallWithoutHeader(RequestCode::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(group))
            .code,
        0);
    SendTo("a", "12");
  }
  void SetAttribute(const std::string& change) { ASSERT_EQ(CreateTopic("T", 2, 6, change).code, 0); }
  void SendTo(std::string_view name, std::string_view letters) {
    for (const char letter : letters)
      ASSERT_EQ(
          Send({.body = std::string(1, letter), .properties = StrCat("__LITE_TOPIC\1", name, "\2")}).code, 0);
    Run(milliseconds(50));
  }
  std::string Bounds(const std::string& queue, const Endpoint& at = {kBrokerIp, kBrokerPort}) {
    return LiteBounds([&](Command request) { return caller_->CallAt(at, std::move(request)); }, queue);
  }
  std::string PopLite() {
    const proto::PopLiteMessageRequestHeader header{"c", "G", "T", 32, 3'600'000, 1000, 0, {}};
    return FormatDeliveries(Decode(caller_->Call(RequestCode::kPopLiteMessage, header)));
  }
  void StartLiteSlave(bool enable_lmq = true) {
    BrokerOptions options = Slave();
    if (enable_lmq) EnableLiteExpiry(options);
    options.max_message_size = master_options_.max_message_size;
    options.mapped_file_size_commit_log = master_options_.mapped_file_size_commit_log;
    StartSlave(options);
    Run(seconds(15));
  }

  BrokerOptions master_options_ = Options();
};

TEST_F(LiteExpiryTest, IdleTopics_ExpireOnBothReplicas) {
  StartLiteSlave();
  for (int i = 0; i < 130; ++i) SendTo(StrCat("n", i), "1");
  SendTo("b", "1");
  SetAttribute("+lite.topic.expiration=1");
  Run(seconds(25));
  EXPECT_EQ(Bounds(kQueueA), "0-2");
  SendTo("b", "2");
  Run(seconds(47));
  for (const Endpoint& at : {leader_, kSlave}) {
    EXPECT_EQ(Bounds(kQueueA, at), "0-0");
    EXPECT_EQ(Bounds(kQueueB, at), "0-2");
  }
  SendTo("a", "3");
  const std::string popped = PopLite();
  EXPECT_TRUE(popped == "30 10 20" || popped == "10 20 30") << popped;
}

TEST_F(LiteExpiryTest, GracePeriodAndRaisedExpiration_PostponeExpiry) {
  SetAttribute("+lite.topic.expiration=1");
  broker_host_.skew += minutes(5);
  Run(seconds(25));
  SetAttribute("+lite.topic.expiration=10");
  Run(seconds(40));
  EXPECT_EQ(Bounds(kQueueA), "0-2");
  broker_host_.skew += minutes(5);
  Run(seconds(11));
  EXPECT_EQ(Bounds(kQueueA), "2-2");
}

TEST_F(LiteExpiryTest, Forgotten_OldPopStateAndOffsetFileSkipNothing) {
  const std::string path = master_options_.store_path_root_dir + "/config/lmqConsumerOffset.json";
  ASSERT_EQ(PopLite(), "10 20");
  ASSERT_EQ(CommitOffset(kQueueA, 2).code, 0);
  Run(seconds(6));
  const std::string backup = ReadWholeFile(broker_env_->files(), path, 1 << 20).value();
  ExpireLog();
  Run(seconds(12));
  ASSERT_EQ(Bounds(kQueueA), "0-0");
  SendTo("a", "345");
  EXPECT_EQ(CommittedOffset(kQueueA).value_or(0), 0);
  Crash();
  StartProcess();
  ASSERT_TRUE(WriteFileAtomically(broker_env_->files(), path, backup).ok());
  ASSERT_TRUE(TryStart(master_options_).ok());
  Run(seconds(5));
  EXPECT_EQ(PopLite(), "30 40 50");

  // Once the table is newer than the command, it keeps the offsets of the successor.
  ASSERT_EQ(CommitOffset(kQueueA, 1, "%LMQ%g").code, 0);
  Run(seconds(30));
  Crash();
  Start(master_options_);
  Run(seconds(5));
  EXPECT_EQ(CommittedOffset(kQueueA, 0, "%LMQ%g"), 1);
}

TEST_F(LiteExpiryTest, Expired_IsForgottenWhileTheLogHasItsMessages) {
  StartLiteSlave();
  ASSERT_EQ(PopLite(), "10 20");  // They stay in flight for an hour.
  SetAttribute("+lite.topic.expiration=1");
  Run(seconds(90));
  EXPECT_FALSE(broker_env_->files().Exists(master_options_.store_path_root_dir + "/consumequeue/" + kQueueA));
  for (const Endpoint& at : {leader_, kSlave}) EXPECT_EQ(Bounds(kQueueA, at), "0-0");
  SendTo("a", "345");
  Crash();
  Start(master_options_);
  Run(seconds(5));
  EXPECT_EQ(PopLite(), "30 40 50");
}

TEST_F(LiteExpiryTest, AckAfterTheLiteTopicWasForgotten_Succeeds) {
  const proto::PopLiteMessageRequestHeader pop{"c", "G", "T", 1, 3'600'000, 1000, 0, {}};
  const std::string pop_time = *caller_->Call(RequestCode::kPopLiteMessage, pop).ext.Find("popTime");
  SetAttribute("+lite.topic.expiration=1");
  Run(seconds(90));
  ASSERT_EQ(Bounds(kQueueA), "0-0");
  Command ack = proto::MakeRequest(
      RequestCode::kAckMessage,
      proto::AckMessageRequestHeader{
          .consumer_group = "G", .topic = "T", .extra_info = StrCat("0 ", pop_time, " 3600000 999 0 b 0 0")});
  ack.ext.Set("liteTopic", "a");
  EXPECT_EQ(caller_->CallAt(leader_, std::move(ack)).code, 0);
}

TEST_F(LiteExpiryTest, SlaveThatJoinsAfterRetention_FollowsTheSuccessor) {
  ExpireLog();
  StartLiteSlave();
  SendTo("a", "3");
  Run(seconds(1));
  EXPECT_EQ(Bounds(kQueueA, kSlave), "0-1");
}

TEST_F(LiteExpiryTest, SlaveWithoutEnableLmq_StillIndexesLiteTopicsAndTheirDeletion) {
  StartLiteSlave(false);
  EXPECT_EQ(Bounds(kQueueA, kSlave), "0-2");
  ASSERT_EQ(DeleteTopic(kQueueA).code, 0);
  Run(seconds(1));
  EXPECT_EQ(Bounds(kQueueA, kSlave), "0-0");
}

TEST_F(LiteExpiryTest, RecreatedParent_ShowsNothingOldAndSkipsNothingNew) {
  ASSERT_EQ(PopLite(), "10 20");
  ASSERT_EQ(CommitOffset(kQueueA, 2).code, 0);
  SendTo("b", "1");
  ASSERT_EQ(DeleteTopic("T").code, 0);
  SetAttribute("+message.type=LITE");
  SendTo("a", "345");
  EXPECT_EQ(PopLite(), "30 40 50");
  StartLiteSlave();
  EXPECT_EQ(Bounds(kQueueA, kSlave), "0-3");
  EXPECT_EQ(Bounds(kQueueB, kSlave), "0-0");
}

TEST_F(LiteExpiryTest, ReserveTimeOfTheParent_Applies) {
  SetAttribute("+reserve.time=1");
  broker_host_.skew += hours(2);
  SendTo("a", "3");
  Run(seconds(15));
  EXPECT_EQ(Bounds(kQueueA), "2-3");
}

TEST_F(LiteExpiryTest, DeletedGroupLosesItsOffsets_CleanUnusedKeepsTheQueues) {
  ASSERT_EQ(CommitOffset(kQueueA, 2).code, 0);
  const proto::DeleteSubscriptionGroupRequestHeader header{.group_name = "G", .clean_offset = false};
  ASSERT_EQ(caller_->Call(RequestCode::kDeleteSubscriptiongroup, header).code, 0);
  EXPECT_EQ(CommittedOffset(kQueueA).value_or(0), 0);
  ASSERT_EQ(caller_->CallWithoutHeader(RequestCode::kCleanUnusedTopic).code, 0);
  EXPECT_EQ(Bounds(kQueueA), "0-2");
}

class ElectedLiteExpiryTest : public ControllerModeTest {
 protected:
  ElectedLiteExpiryTest() : ControllerModeTest(store::FlushMode::kSync, {}, {}, EnableLiteExpiry) {}
  void SendToA(int count) {
    proto::SendMessageRequestHeader header;
    header.producer_group = "P";
    header.topic = "T";
    header.properties = "__LITE_TOPIC\1a\2";
    Command request = proto::MakeRequest(Code::kSendMessage, header);
    request.body.emplace_back(std::string("body"));
    for (int i = 0; i < count; ++i) ASSERT_EQ(Call(Master().address(), request).code, 0);
    RunSeconds(1);
  }
  std::string Bounds(sim::BrokerNode& replica) {
    return LiteBounds([&](Command request) { return Call(replica.address(), std::move(request)); }, kQueueA);
  }
};

TEST_F(ElectedLiteExpiryTest, ExpiredAndForgotten_OnAllReplicasAndAfterAFailover) {
  ASSERT_EQ(CallForCode(at_controller_, Code::kRaiseFormatLevel, proto::RaiseFormatLevelRequestHeader{2}), 0);
  RunSeconds(6);
  proto::CreateTopicRequestHeader topic;
  topic.topic = "T";
  topic.read_queue_nums = topic.write_queue_nums = 1;
  topic.perm = 6;
  topic.topic_filter_type = "SINGLE_TAG";
  topic.attributes = "+message.type=LITE,+lite.topic.expiration=1";
  ASSERT_EQ(CallForCode(Master().address(), Code::kUpdateAndCreateTopic, topic), 0);
  SendToA(2);
  const proto::UpdateConsumerOffsetRequestHeader commit{
      .consumer_group = "%LMQ%g", .topic = kQueueA, .commit_offset = 2};
  ASSERT_EQ(CallForCode(Master().address(), Code::kUpdateConsumerOffset, commit), 0);
  RunSeconds(90);
  for (auto& replica : brokers_) EXPECT_EQ(Bounds(*replica), "0-0");
  SendToA(3);
  for (auto& replica : brokers_) EXPECT_EQ(Bounds(*replica), "0-3");
  Kill(Master());
  RunSeconds(10);
  const proto::QueryConsumerOffsetRequestHeader query{.consumer_group = "%LMQ%g", .topic = kQueueA};
  const Command reply = Call(Master().address(), proto::MakeRequest(Code::kQueryConsumerOffset, query));
  EXPECT_TRUE(reply.code == ResponseCode::kQueryNotFound || OffsetTextOf(reply) == "0") << reply.remark;
  SendToA(1);
  EXPECT_EQ(Bounds(Master()), "0-4");
}

}  // namespace
}  // namespace orbitmq::broker
