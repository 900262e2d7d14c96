// SPDX-License-Identifier: Apache-2.0
// Topics that are re-created, purged or shrunk while their consumers are running.
#include "remoting/protocol/bodies/cluster/stats_bodies.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::Command;
using proto::RequestCode;
using proto::ResponseCode;
using std::chrono::milliseconds;
using std::chrono::seconds;

class TopicLifecycleTest : public BrokerFixture {
 protected:
  static int64_t NextOf(const Command& reply) {
    const auto header = proto::DecodeHeader<proto::PullMessageResponseHeader>(reply);
    return header.ok() ? header->next_begin_offset : -1;
  }
  void SendMany(int count, int32_t queue_id = 0) {
    for (int i = 0; i < count; ++i) ASSERT_EQ(Send({.queue_id = queue_id}).code, ResponseCode::kSuccess);
    Run(milliseconds(200));
  }
  // Sends `count` messages to one queue of T and consumes them as group G. Like the Java client, the tests
  // then keep sending that offset in every pull and commit.
  void ReadMany(int count) {
    SendMany(count);
    ASSERT_EQ(Heartbeat(*caller_, "c1", "G", "T").code, ResponseCode::kSuccess);
    ASSERT_EQ(Decode(Pull()).size(), static_cast<size_t>(count));
    ASSERT_EQ(CommitOffset("T", count).code, ResponseCode::kSuccess);
  }
  proto::TopicConfigAndQueueMapping Config(const std::string& topic) {
    proto::GetTopicConfigRequestHeader get;
    get.topic = topic;
    return BodyOf<proto::TopicConfigAndQueueMapping>(caller_->Call(RequestCode::kGetTopicConfig, get));
  }
  Command Purge(const std::string& topic) {
    proto::DeleteTopicRequestHeader header;
    header.topic = topic;
    return caller_->Call(RequestCode::kPurgeTopic, header);
  }
  int64_t Lag(const std::string& group) {
    proto::GetConsumeStatsRequestHeader header;
    header.consumer_group = group;
    header.topic = "T";
    int64_t lag = 0;
    const auto stats = BodyOf<proto::ConsumeStats>(caller_->Call(RequestCode::kGetConsumeStats, header));
    for (const auto& [queue, offset] : stats.offset_table) {
      lag += offset.broker_offset - offset.consumer_offset;
    }
    return lag;
  }
};

// The new topic has more or fewer messages than the old one, so the old offset is either inside the new queue
// or beyond its end.
TEST_F(TopicLifecycleTest, Recreated_RunningConsumerStartsAtTheFirstMessage) {
  for (const int new_count : {5, 30}) {
    Start();
    ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
    ASSERT_NO_FATAL_FAILURE(ReadMany(20));
    ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
    EXPECT_EQ(Pull({.offset = 20}).code, ResponseCode::kTopicNotExist);
    if (new_count == 30) {
      Stop();
      Start();
    }
    ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
    SendMany(new_count);
    // The broker repeats the redirect until the consumer follows it, because a response may be lost.
    for (int i = 0; i < 2; ++i) {
      const Command moved = Pull({.offset = 20});
      EXPECT_EQ(moved.code, ResponseCode::kPullOffsetMoved) << new_count;
      EXPECT_EQ(NextOf(moved), 0);
      ASSERT_EQ(CommitOffset("T", 20).code, ResponseCode::kSuccess);
      EXPECT_EQ(CommittedOffset("T"), 0) << "a commit for the deleted topic is ignored";
    }
    EXPECT_EQ(Lag("G"), new_count);
    EXPECT_EQ(Decode(Pull({.offset = 0})).size(), static_cast<size_t>(new_count));
    ASSERT_EQ(CommitOffset("T", 3).code, ResponseCode::kSuccess);
    EXPECT_EQ(CommittedOffset("T"), 3);
    EXPECT_EQ(Decode(Pull({.offset = 3})).size(), static_cast<size_t>(new_count - 3));
    ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
    Stop();
  }
}

// Admin tools pull single messages at arbitrary offsets and never commit.
TEST_F(TopicLifecycleTest, Recreated_GroupThatNeverCommitted_IsNotReset) {
  Start();
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  SendMany(5);
  ASSERT_EQ(Pull({.group = "TOOLS_CONSUMER", .offset = 2}).code, ResponseCode::kSuccess);
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  SendMany(5);
  EXPECT_EQ(Decode(Pull({.group = "TOOLS_CONSUMER", .offset = 2})).size(), 3u);
}

// Broadcasting consumers store their offsets locally.
TEST_F(TopicLifecycleTest, Deleted_BroadcastingConsumersAreResetToZero) {
  Start();
  ASSERT_EQ(CreateTopic("T", 2).code, ResponseCode::kSuccess);
  const auto resets = caller_->RecordRequests(RequestCode::kResetConsumerClientOffset, std::nullopt);
  proto::HeartbeatData data;
  data.client_id = "c1";
  proto::ConsumerData consumer;
  consumer.group_name = "G";
  consumer.message_model = proto::MessageModel::kBroadcasting;
  consumer.subscription_data_set.push_back(*BuildSubscription("T", "*"));
  data.consumer_data_set.push_back(std::move(consumer));
  ASSERT_EQ(
      caller_->Call(RequestCode::kHeartBeat, proto::HeartbeatRequestHeader{}, proto::EncodeBody(data)).code,
      ResponseCode::kSuccess);
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  Run(milliseconds(200));
  ASSERT_EQ(resets->size(), 1u);
  const auto body = proto::DecodeBody<proto::ResetOffsetBody>(resets->at(0).JoinedBody().view());
  ASSERT_TRUE(body.ok());
  ASSERT_EQ(body->offset_table.size(), 2u);
  EXPECT_EQ(body->offset_table.begin()->second, 0);
}

TEST_F(TopicLifecycleTest, Purged_ClientsStayConnectedAndReceiveOnlyNewMessages) {
  Start();
  EXPECT_EQ(Purge("T").code, ResponseCode::kTopicNotExist);
  EXPECT_EQ(Purge("SCHEDULE_TOPIC_XXXX").code, ResponseCode::kInvalidParameter);
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  ASSERT_NO_FATAL_FAILURE(ReadMany(5));
  ASSERT_EQ(CommitOffset("T", 2, "TOOLS_CONSUMER").code, ResponseCode::kSuccess);
  const auto waiting = caller_->CallAsync(PullRequest({.offset = 5, .wait = seconds(15)}), seconds(20));
  Run(milliseconds(100));
  ASSERT_EQ(Purge("T").code, ResponseCode::kSuccess);
  EXPECT_EQ(Lag("TOOLS_CONSUMER"), 0);
  const Command behind = Pull({.offset = 2});
  EXPECT_EQ(behind.code, ResponseCode::kPullOffsetMoved);
  EXPECT_EQ(NextOf(behind), 5);
  ASSERT_FALSE(waiting->has_value());
  SendMany(1);
  ASSERT_TRUE(waiting->has_value());
  ASSERT_EQ(Decode(**waiting).size(), 1u);
  EXPECT_EQ(Decode(**waiting)[0].queue_offset, 5);
  Run(seconds(2));
  Crash();
  Start();
  EXPECT_EQ(NextOf(Pull({.offset = 0})), 5);
  EXPECT_EQ(Decode(Pull({.offset = 5})).size(), 1u);
}

TEST_F(TopicLifecycleTest, FewerQueues_RemovedQueuesAreDrainedFirst) {
  Start();
  ASSERT_EQ(CreateTopic("T", 4).code, ResponseCode::kSuccess);
  ASSERT_NO_FATAL_FAILURE(ReadMany(1));
  SendMany(3, 3);
  ASSERT_EQ(CreateTopic("T", 2).code, ResponseCode::kSuccess);
  EXPECT_EQ(Config("T").write_queue_nums, 2);
  EXPECT_EQ(Config("T").read_queue_nums, 4);
  EXPECT_EQ(Config("T").kept_queue_nums, 2);
  EXPECT_EQ(Lag("G"), 3) << "the lag includes the closing queues";
  // A tool that changes only the permission sends back the queue counts that it read.
  proto::CreateTopicRequestHeader other;
  other.topic = "T";
  other.read_queue_nums = 4;
  other.write_queue_nums = 2;
  other.perm = perm::kReadWrite;
  other.topic_filter_type = "SINGLE_TAG";
  ASSERT_EQ(caller_->Call(RequestCode::kUpdateAndCreateTopic, other).code, ResponseCode::kSuccess);
  EXPECT_EQ(Config("T").kept_queue_nums, 2);
  // A producer whose route still has four queues is redirected to a remaining queue.
  const Command sent = Send({.queue_id = 3});
  ASSERT_EQ(sent.code, ResponseCode::kSuccess) << sent.remark;
  EXPECT_EQ(*sent.ext.Find("queueId"), "1");
  EXPECT_EQ(Send({.queue_id = 4}).code, ResponseCode::kInvalidParameter);
  Run(seconds(6));  // Offsets are written every 5 s.
  Crash();
  Start();
  Run(seconds(90));
  EXPECT_EQ(Config("T").read_queue_nums, 4) << "a closing queue still has unread messages";
  EXPECT_EQ(Decode(Pull({.queue_id = 3})).size(), 3u);
  proto::UpdateConsumerOffsetRequestHeader commit;
  commit.consumer_group = "G";
  commit.topic = "T";
  commit.queue_id = 3;
  commit.commit_offset = 3;
  ASSERT_EQ(caller_->Call(RequestCode::kUpdateConsumerOffset, commit).code, ResponseCode::kSuccess);
  Run(seconds(25));
  EXPECT_EQ(Config("T").read_queue_nums, 2);
  EXPECT_FALSE(Config("T").kept_queue_nums);
}

TEST_F(TopicLifecycleTest, FewerQueues_NoGroup_MessagesStayUntilPurged) {
  Start();
  Run(seconds(70));  // The grace period after startup would also keep the queues.
  ASSERT_EQ(CreateTopic("T", 4).code, ResponseCode::kSuccess);
  SendMany(3, 3);
  ASSERT_EQ(CreateTopic("T", 2).code, ResponseCode::kSuccess);
  Run(seconds(25));
  EXPECT_EQ(Config("T").read_queue_nums, 4);
  ASSERT_EQ(Purge("T").code, ResponseCode::kSuccess);
  Run(seconds(25));
  EXPECT_EQ(Config("T").read_queue_nums, 2);
}

TEST_F(TopicLifecycleTest, FewerQueues_NoBacklog_RemovedImmediatelyAndCanBeAddedAgain) {
  Start();
  ASSERT_EQ(CreateTopic("T", 4).code, ResponseCode::kSuccess);
  ASSERT_NO_FATAL_FAILURE(ReadMany(1));
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  EXPECT_EQ(Config("T").read_queue_nums, 1);
  const Command sent = Send({.queue_id = 3});
  EXPECT_EQ(*sent.ext.Find("queueId"), "0") << "a producer's route can be up to 30 s old";
  ASSERT_EQ(CreateTopic("T", 4).code, ResponseCode::kSuccess);
  EXPECT_EQ(*Send({.queue_id = 3}).ext.Find("queueId"), "3");
}

TEST_F(TopicLifecycleTest, PendingReset_SurvivesARestart_InAFileThatApacheCanRead) {
  Start();
  ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
  ASSERT_NO_FATAL_FAILURE(ReadMany(5));
  ASSERT_EQ(
      caller_->Call(RequestCode::kInvokeBrokerToResetOffset, proto::ResetOffsetRequestHeader{"T", "G", 0, 1})
          .code,
      0);
  Stop();
  Start();
  const auto file = ReadWholeFile(broker_env_->files(),
                                  Options().store_path_root_dir + "/config/consumerOffset.json", 1 << 20);
  EXPECT_NE(file->find(R"("resetTable":{"T@G":{"0":1}})"), std::string::npos) << *file;
  caller_ = NewCaller("client", "10.0.0.2");
  CommitOffset("T", 5);
  EXPECT_EQ(NextOf(Pull({.offset = 5})), 1);
}

}  // namespace
}  // namespace orbitmq::broker
