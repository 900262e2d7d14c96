// SPDX-License-Identifier: Apache-2.0
// The count of messages that were gone before a group had read them, and the gaps that responses list.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "remoting/protocol/bodies/cluster/stats_bodies.h"
#include "remoting/protocol/bodies/groups/gap_list.h"
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

class DeletedUnreadTest : public PopServiceTest {
 protected:
  int64_t CountOf(const std::string& group = "G") {
    proto::GetConsumeStatsRequestHeader header;
    header.consumer_group = group;
    header.topic = "T";
    const Command reply = caller_->Call(RequestCode::kGetConsumeStats, header);
    return BodyOf<proto::ConsumeStats>(reply).deleted_unread.value_or(0);
  }
  void StartGroupAt(int64_t offset, const std::string& group = "G") {
    Pull({.group = group, .offset = offset, .max = 1});
    Commit(offset, group);
  }
  void Commit(int64_t offset, const std::string& group = "G") {
    ASSERT_EQ(CommitOffset("T", offset, group).code, ResponseCode::kSuccess);
  }
  void PurgeT() {
    proto::DeleteTopicRequestHeader header;
    header.topic = "T";
    ASSERT_EQ(caller_->Call(RequestCode::kPurgeTopic, header).code, ResponseCode::kSuccess);
  }
  // Leaves what mqstore repair leaves of a corrupt message when it rebuilds queue 0.
  void RestartWithoutMessage(uint64_t offset) {
    Stop();
    StartProcess();
    const std::string path = Options().store_path_root_dir + "/consumequeue/T/0/00000000000000000000";
    std::string filler;
    ByteWriter writer(filler);
    writer.Write<int64_t>(0);
    writer.Write<int32_t>(INT32_MAX);
    writer.Write<int64_t>(0);
    const std::string_view pieces[] = {filler};
    ASSERT_TRUE(
        broker_env_->files().Open(path, OpenMode::kCreate).value()->WriteAt(offset * 20, pieces).ok());
    ASSERT_TRUE(TryStart(Options()).ok());
    Run(seconds(2));
  }
  static std::string GapsOf(const Command& reply) {
    const std::string* gaps = reply.ext.Find("orbitmqGaps");
    return gaps == nullptr ? "" : *gaps;
  }
};

TEST_F(DeletedUnreadTest, RunningGroup_CommitsPastTheGapImmediately_IsCountedOnce) {
  StartWith("abcde");
  StartGroupAt(1);
  ExpireLog();
  EXPECT_EQ(GapsOf(Pull({.offset = 1})), "0 1 4 T\n");
  EXPECT_EQ(GapsOf(Pull({.offset = 1})), "0 1 4 T\n") << "the first response may have been lost";
  Commit(5);
  EXPECT_EQ(CountOf(), 4);
  Run(seconds(30));
  EXPECT_EQ(CountOf(), 4);
  EXPECT_TRUE(Logged("before a group had read them group=G topic=T messages=4"));
}

TEST_F(DeletedUnreadTest, OperatorsGroup_MessagesExpireBeforeItsFirstRead_CountsThoseSinceItsCreation) {
  BrokerOptions options = Options();
  options.initial_format_level = proto::kGroupStartFormatLevel;
  options.serves_alone = true;
  StartWith("ab", options);
  Run(seconds(1));
  for (const char* group : {"puller", "G"}) {
    const proto::SubscriptionGroupConfig config{.group_name = group};
    Command request;
    request.code = RequestCode::kUpdateAndCreateSubscriptiongroup;
    request.body.emplace_back(proto::EncodeBody(config));
    ASSERT_EQ(CallLeader(std::move(request)).code, ResponseCode::kSuccess);
  }
  SendLetters("cde");
  ExpireLog();
  SendLetters("f");

  const proto::QueryConsumerOffsetRequestHeader query{.consumer_group = "puller", .topic = "T"};
  ASSERT_EQ(caller_->Call(RequestCode::kQueryConsumerOffset, query).code, ResponseCode::kSuccess);
  EXPECT_EQ(Decode(Pull({.group = "puller", .offset = 5})).size(), 1u);
  EXPECT_EQ(CountOf("puller"), 3);
  EXPECT_EQ(PopAsText(), "f0");
  EXPECT_EQ(CountOf(), 3);
}

TEST_F(DeletedUnreadTest, CommitOrReset_PastAGapWithoutAPull_IsCounted) {
  StartWith("abcde");
  StartGroupAt(1);
  StartGroupAt(2, "committer");
  ExpireLog();
  ResetTo(5);
  Commit(5, "committer");
  EXPECT_EQ(CountOf(), 4);
  EXPECT_EQ(CountOf("committer"), 3);
}

TEST_F(DeletedUnreadTest, StoppedGroup_ComesBack_IsNotCountedAgain) {
  StartWith("abc");
  StartGroupAt(1);
  ExpireLog();
  Run(seconds(30));
  EXPECT_TRUE(Logged("before a group had read them group=G topic=T messages=2"));
  SendLetters("de");
  ExpireLog();
  Run(seconds(30));
  EXPECT_EQ(GapsOf(Pull({.offset = 1})), "0 1 4 T\n");
  Commit(5);
  EXPECT_EQ(CountOf(), 4);
}

// The earlier process may have been killed before anybody saw its count.
TEST_F(DeletedUnreadTest, GapFromBeforeARestart_IsCountedWhenTheGroupSkipsIt) {
  StartWith("abc");
  StartGroupAt(1);
  ExpireLog();
  Stop();
  Start(Options());
  Run(seconds(30));
  EXPECT_EQ(CountOf(), 0);
  Pull({.offset = 1});
  EXPECT_EQ(CountOf(), 2);
}

TEST_F(DeletedUnreadTest, PromotedSlave_CountsWhatTheGroupSkipsThere) {
  StartWith("abc", Master());
  StartSlaveWithFile("");
  StartGroupAt(1);
  Run(seconds(30));
  PurgeT();
  Run(seconds(30));
  SwitchToSlave();
  Run(seconds(30));
  proto::GetConsumeStatsRequestHeader header;
  header.consumer_group = "G";
  const Command stats = proto::MakeRequest(RequestCode::kGetConsumeStats, header);
  EXPECT_EQ(BodyOf<proto::ConsumeStats>(caller_->CallAt(kSlave, stats)).deleted_unread, std::nullopt);
  EXPECT_EQ(GapsOf(caller_->CallAt(kSlave, PullRequest({.offset = 1}))), "0 1 2 T\n");
  EXPECT_EQ(BodyOf<proto::ConsumeStats>(caller_->CallAt(kSlave, stats)).deleted_unread, 2);
}

TEST_F(DeletedUnreadTest, GroupsThatWantedNothingDeleted_CountNothing) {
  StartWith("abc");
  StartGroupAt(3, "done");
  ExpireLog();
  SendLetters("d");
  // Apache's clients start at 0, and some commit that. A member that lags commits an old offset.
  StartGroupAt(0, "new");
  Commit(1, "done");
  Run(seconds(30));
  for (const char* group : {"new", "done"}) {
    Pull({.group = group, .offset = 1});
    Commit(4, group);
    EXPECT_EQ(CountOf(group), 0) << group;
  }
}

TEST_F(DeletedUnreadTest, GroupWithoutOffsets_IsCountedWhereItPulls) {
  StartWith("abcde");
  ExpireLog();
  for (int member = 0; member < 2; ++member) Pull({.offset = 2});
  EXPECT_EQ(CountOf(), 3);
}

TEST_F(DeletedUnreadTest, Purge_IsCountedAndAStoppedConsumerIsToldAfterARestart) {
  StartWith("abcde");
  StartGroupAt(2);
  PurgeT();
  EXPECT_EQ(CountOf(), 3);
  Run(seconds(30));
  EXPECT_TRUE(Logged("messages were purged before a group had read them group=G topic=T messages=3"));
  Stop();
  Start(Options());
  EXPECT_EQ(GapsOf(Pull({.offset = CommittedOffset("T").value()})), "0 2 3 T\n");
}

TEST_F(DeletedUnreadTest, RecreatedTopic_CountsTheSameOffsetsAgain) {
  StartWith("abc");
  StartGroupAt(0);
  PurgeT();
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  ASSERT_EQ(CreateTopic("T", 2).code, ResponseCode::kSuccess);
  SendLetters("de");
  StartGroupAt(0);
  EXPECT_EQ(CountOf(), 3) << "the deletion itself counts nothing";
  PurgeT();
  EXPECT_EQ(CountOf(), 5);
}

TEST_F(DeletedUnreadTest, RemovedCorruptMessage_IsCountedOnceForPullAndPop) {
  StartWith("abc");
  StartGroupAt(0);
  RestartWithoutMessage(1);
  const Command pulled = Pull();
  EXPECT_EQ(FormatDeliveries(Decode(pulled)), "a0 c0");
  EXPECT_EQ(GapsOf(pulled), "0 1 1 T\n");
  EXPECT_EQ(CountOf(), 1);
  EXPECT_EQ(GapsOf(CallLeader(PopRequest({.group = "popper"}))), "0 1 1 T\n");
  EXPECT_EQ(CountOf("popper"), 1);
  Run(seconds(9));
  PurgeT();
  EXPECT_EQ(CountOf(), 3);
  Run(seconds(30));
  EXPECT_TRUE(
      Logged("corrupt messages were removed before a group had read them group=G topic=T messages=1"));
}

TEST_F(DeletedUnreadTest, Pop_Overtaken_IsCountedAndToldOnce) {
  StartWith("abcde");
  Ack(Pop({.max = 1}).at(0));
  ExpireLog();
  SendLetters("f");
  const Command popped = CallLeader(PopRequest({}));
  EXPECT_EQ(FormatDeliveries(DecodePopped(popped)), "f0");
  EXPECT_EQ(GapsOf(popped), "0 1 4 T\n");
  EXPECT_EQ(GapsOf(CallLeader(PopRequest({}))), "");
  EXPECT_EQ(CountOf(), 4);
}

TEST_F(DeletedUnreadTest, Pop_FirstAfterTheGapOpened_IsTold) {
  StartWith("abc");
  StartGroupAt(1);
  ExpireLog();
  EXPECT_EQ(GapsOf(CallLeader(PopRequest({}))), "0 1 2 T\n");
  EXPECT_EQ(CountOf(), 2);
}

TEST_F(DeletedUnreadTest, Pop_PurgedWhileInFlight_IsCountedAndTold) {
  StartWith("abc");
  ASSERT_EQ(PopAsText({.max = 2}), "a0 b0");
  PurgeT();
  Run(seconds(30));
  EXPECT_EQ(GapsOf(CallLeader(PopRequest({}))), "0 0 3 T\n");
  EXPECT_EQ(CountOf(), 3);
}

TEST_F(DeletedUnreadTest, Pop_ExpiredWhileInFlight_IsCountedAndTold) {
  for (const bool ordered : {false, true}) {
    const std::string group = ordered ? "ordered" : "unordered";
    if (!ordered) StartWith("");
    ASSERT_EQ(CreateTopic("T", 2, 6, "+reserve.time=1").code, ResponseCode::kSuccess);
    SendLetters("ab");
    const PopArguments pop{.group = group, .invisible = seconds(60), .ordered = ordered};
    ASSERT_EQ(PopAsText(pop), "a0 b0");
    broker_host_.skew += hours(2);
    Run(seconds(90));
    EXPECT_EQ(GapsOf(CallLeader(PopRequest(pop))), ordered ? "0 2 2 T\n" : "0 0 2 T\n");
    EXPECT_EQ(CountOf(group), 2);
  }
}

TEST(GapList, MalformedLines_AreIgnored) {
  const std::string text = "1 2\nx 1 1 T\n0 -1 1 T\n0 1 0 T\n0 9223372036854775807 1 T\n3 4 5 a b\n";
  EXPECT_EQ(proto::ParseGaps(text), (std::vector<proto::Gap>{{"a b", 3, 4, 5}}));
}

TEST(GapList, ResponseOfApachesBroker_ImpliesTheGapBeforeTheQueue) {
  const proto::PullMessageResponseHeader reply{.next_begin_offset = 7, .min_offset = 7, .max_offset = 9};
  EXPECT_EQ(proto::GapsOfPull(reply, 2), (std::vector<proto::Gap>{{"", 0, 2, 5}}));
  EXPECT_TRUE(proto::GapsOfPull(reply, 7).empty());
}

}  // namespace
}  // namespace orbitmq::broker
