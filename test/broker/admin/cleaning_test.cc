// SPDX-License-Identifier: Apache-2.0
// On-demand cleanup (request codes 306, 316, 329), topic deletion, and the group fields of
// QUERY_CONSUME_QUEUE.
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/cluster/stats_bodies.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

class CleaningTest : public BrokerFixture {
 protected:
  proto::QueryConsumeQueueResponseBody Entries(const std::string& group) {
    const proto::QueryConsumeQueueRequestHeader header{.topic = "T", .count = 10, .consumer_group = group};
    return BodyOf<proto::QueryConsumeQueueResponseBody>(
        caller_->Call(RequestCode::kQueryConsumeQueue, header));
  }
};

TEST_F(CleaningTest, CleanUnusedTopics_DeletesOnlyTheirQueues) {
  const BrokerOptions options = Options();
  Start(options);
  ASSERT_EQ(Send({.topic = "Forgotten"}).code, ResponseCode::kSuccess);
  Stop();
  StartProcess();
  const std::string root = options.store_path_root_dir;
  for (const char* file : {"/config/topics.json", "/config/topics.json.bak"}) {
    ASSERT_TRUE(broker_env_->files().Remove(root + file).ok()) << file;
  }
  ASSERT_TRUE(TryStart(options).ok());
  ASSERT_EQ(Send({.topic = "Used"}).code, ResponseCode::kSuccess);
  Run(std::chrono::seconds(3));
  const auto exists = [&](const char* topic) {
    return broker_env_->files().Exists(root + "/consumequeue/" + topic + "/0/00000000000000000000");
  };
  ASSERT_TRUE(exists("Forgotten"));
  EXPECT_EQ(caller_->CallWithoutHeader(RequestCode::kCleanUnusedTopic).code, ResponseCode::kSuccess);
  Run(std::chrono::seconds(3));
  EXPECT_FALSE(exists("Forgotten"));
  EXPECT_EQ(PullAll("Used").size(), 1u);
}

TEST_F(CleaningTest, CleanupRequests_NothingExpired_DeleteNothing) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  EXPECT_EQ(caller_->CallWithoutHeader(RequestCode::kCleanExpiredConsumequeue).code, ResponseCode::kSuccess);
  EXPECT_EQ(caller_->CallWithoutHeader(RequestCode::kDeleteExpiredCommitlog).code, ResponseCode::kSuccess);
  Run(std::chrono::seconds(30));
  EXPECT_EQ(PullAll("T").size(), 1u);
}

// Apache removes such a queue, so its next message gets offset 0.
TEST_F(CleaningTest, ExpiredQueue_AllMessagesDeleted_KeepsItsOffset) {
  BrokerOptions options = Options();
  options.mapped_file_size_commit_log = 128 * 1024;
  options.max_message_size = 32 * 1024;
  options.retention_bytes = 256 * 1024;
  Start(options);
  for (int i = 0; i < 3; ++i) ASSERT_EQ(Send({.topic = "Old"}).code, ResponseCode::kSuccess);
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(Send({.topic = "New", .body = std::string(10'000, 'x')}).code, ResponseCode::kSuccess);
  }
  Run(std::chrono::seconds(60));
  EXPECT_EQ(Pull({.topic = "Old"}).code, ResponseCode::kPullOffsetMoved) << "deleted with the log segments";
  EXPECT_EQ(caller_->CallWithoutHeader(RequestCode::kCleanExpiredConsumequeue).code, ResponseCode::kSuccess);
  Run(std::chrono::seconds(5));
  const auto sent = Send({.topic = "Old"});
  ASSERT_EQ(sent.code, ResponseCode::kSuccess);
  EXPECT_EQ(*sent.ext.Find("queueOffset"), "3");
}

TEST_F(CleaningTest, MessagesDeletedUnread_AreReportedPerGroup) {
  BrokerOptions options = Options();
  options.mapped_file_size_commit_log = 128 * 1024;
  options.max_message_size = 32 * 1024;
  options.retention_bytes = 256 * 1024;
  Start(options);
  for (int i = 0; i < 3; ++i) ASSERT_EQ(Send({.topic = "Old"}).code, ResponseCode::kSuccess);
  Run(std::chrono::seconds(1));
  for (const auto& [group, offset] : {std::pair("Behind", 1), std::pair("Done", 3)}) {
    ASSERT_EQ(Pull({.group = group, .topic = "Old"}).code, ResponseCode::kSuccess);
    ASSERT_EQ(CommitOffset("Old", offset, group).code, ResponseCode::kSuccess);
  }
  for (int i = 0; i < 100; ++i) {
    ASSERT_EQ(Send({.topic = "New", .body = std::string(10'000, 'x')}).code, ResponseCode::kSuccess);
  }
  Run(std::chrono::seconds(60));
  const auto deleted_unread = [this](const char* group) {
    proto::GetConsumeStatsRequestHeader header;
    header.consumer_group = group;
    return BodyOf<proto::ConsumeStats>(caller_->Call(RequestCode::kGetConsumeStats, header)).deleted_unread;
  };
  EXPECT_EQ(deleted_unread("Behind"), 2);
  EXPECT_EQ(deleted_unread("Done"), std::nullopt);
  EXPECT_TRUE(Logged("before a group had read them group=Behind topic=Old messages=2"));
  // The loss is reported once, although after a restart the offset is still below the start of the queue.
  Stop();
  Start(options);
  Run(std::chrono::seconds(30));
  EXPECT_EQ(deleted_unread("Behind"), std::nullopt);
}

// Operators change these options when a disk fills up.
TEST_F(CleaningTest, RetentionOptions_Updated_TakeEffectImmediately) {
  BrokerOptions options = Options();
  options.mapped_file_size_commit_log = 128 * 1024;
  options.max_message_size = 32 * 1024;
  options.delete_when = "";
  Start(options);
  for (int i = 0; i < 40; ++i)
    ASSERT_EQ(Send({.body = std::string(10'000, 'x')}).code, ResponseCode::kSuccess);
  const auto update = [this](const char* keys) {
    return caller_->CallWithoutHeader(RequestCode::kUpdateBrokerConfig, keys);
  };
  const auto rejected = update("fileReservedTime=1\ndeleteWhen=04;25\n");
  EXPECT_EQ(rejected.code, ResponseCode::kSystemError);
  EXPECT_NE(rejected.remark.find("deleteWhen: '25' is not an hour of the day"), std::string::npos)
      << rejected.remark;
  Run(std::chrono::hours(2));
  ASSERT_EQ(update("fileReservedTime=1\n").code, ResponseCode::kSuccess);
  Run(std::chrono::seconds(30));
  EXPECT_EQ(Pull().code, ResponseCode::kSuccess)
      << "the segments have expired, but deleteWhen is empty and the disk has free space";
  ASSERT_EQ(update("deleteWhen=0;1;2;3;4;5;6;7;8;9;10;11;12;13;14;15;16;17;18;19;20;21;22;23\n").code,
            ResponseCode::kSuccess);
  Run(std::chrono::seconds(2));
  EXPECT_EQ(Pull().code, ResponseCode::kPullOffsetMoved) << "the segments were deleted";
}

TEST_F(CleaningTest, QueryConsumeQueue_WithGroup_ReportsWhetherGroupIsOnline) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  EXPECT_FALSE(Entries("").filter_data.has_value());
  EXPECT_EQ(Entries("G").filter_data, "G@T is not online!");
  ASSERT_EQ(Heartbeat(*caller_, "c1", "G", "T").code, ResponseCode::kSuccess);
  const auto online = Entries("G");
  EXPECT_EQ(online.filter_data, "null");
  ASSERT_TRUE(online.subscription_data.has_value());
  ASSERT_EQ(online.queue_data.size(), 1u);
  // Apache evaluates the filter only for entries that have a bitmap.
  EXPECT_FALSE(online.queue_data[0].eval);
}

// The broker is killed immediately after the response. The re-created topic must not inherit any old state.
TEST_F(CleaningTest, Topic_DeletedAndRecreated_StartsEmpty) {
  Start();
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  for (int i = 0; i < 10; ++i) ASSERT_EQ(Send({.queue_id = i % 2}).code, ResponseCode::kSuccess);
  (void)Pull({});  // Creates the group.
  ASSERT_EQ(CommitOffset("T", 5).code, ResponseCode::kSuccess);
  Run(std::chrono::seconds(12));  // Persists all of the topic's state.
  proto::DeleteTopicRequestHeader deletion;
  deletion.topic = "T";
  ASSERT_EQ(caller_->Call(RequestCode::kDeleteTopicInBroker, deletion).code, ResponseCode::kSuccess);
  Crash();
  Start();
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  EXPECT_TRUE(PullAll("T", 0).empty());
  EXPECT_TRUE(PullAll("T", 1).empty());
  EXPECT_EQ(CommittedOffset("T").value_or(0), 0);
  ASSERT_EQ(Send({.body = "new", .queue_id = 1}).code, ResponseCode::kSuccess);
  EXPECT_TRUE(PullAll("T", 0).empty());
  const auto messages = PullAll("T", 1);
  ASSERT_EQ(messages.size(), 1u);
  EXPECT_EQ(messages[0].queue_offset, 0);
  EXPECT_EQ(messages[0].body, "new");
}

}  // namespace
}  // namespace orbitmq::broker
