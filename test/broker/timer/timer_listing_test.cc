// SPDX-License-Identifier: Apache-2.0
// Listing pending timer messages, and the recall that completes a move to another replica group.
#include <string>
#include <vector>

#include "common/base/strings.h"
#include "common/message/recall_handle.h"
#include "remoting/protocol/bodies/messages/timer_bodies.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

class TimerListingTest : public BrokerFixture {
 protected:
  using Ids = std::vector<std::string>;
  using Header = proto::PendingTimersRequestHeader;
  using Code = proto::RequestCode;
  using Response = proto::ResponseCode;

  int64_t In(int64_t seconds) { return broker_env_->clock().WallMillis() + seconds * 1000; }
  // Returns the recall handle.
  std::string SendAt(int64_t due_ms, const std::string& id, const std::string& more = "",
                     const std::string& topic = "T") {
    const auto sent =
        Send({.topic = topic,
              .properties = StrCat("TIMER_DELIVER_MS\001", due_ms, "\002UNIQ_KEY\001", id, "\002", more)});
    EXPECT_EQ(sent.code, Response::kSuccess) << sent.remark;
    Run(Millis(5));
    return proto::DecodeHeader<proto::SendMessageResponseHeader>(sent)->recall_handle;
  }
  proto::Command Recall(const std::string& handle) {
    return caller_->Call(Code::kRecallMessage,
                         proto::RecallMessageRequestHeader{.topic = "T", .recall_handle = handle});
  }
  proto::MoveTimersResult Move(const std::string& handle) {
    return BodyOf<proto::MoveTimersResult>(
        caller_->Call(Code::kMoveTimers, proto::MoveTimersRequestHeader{"T", handle, "other"}));
  }
  proto::PendingTimerPage Page(const Header& header) {
    return BodyOf<proto::PendingTimerPage>(caller_->Call(Code::kGetPendingTimers, header));
  }
  Ids List(Header header) {
    Ids ids;
    for (bool more = true; more;) {
      const auto page = Page(header);
      EXPECT_LE(std::ssize(page.timers), header.max_count);
      for (const auto& timer : page.timers) ids.push_back(timer.msg_id);
      header.from_ms = page.next_ms;
      header.from_offset = page.next_offset;
      more = page.more;
    }
    return ids;
  }
};

TEST_F(TimerListingTest, Pages_AreOrderedByDueTimeAndOmitFinishedMessages) {
  Start(Options());
  const int64_t tie = In(100);
  const std::string handle = SendAt(In(300), "last", "KEYS\001k1 k2\002TAGS\001tag\002");
  SendAt(tie, "tie1");
  SendAt(tie, "tie2");
  SendAt(In(200), "elsewhere", "", "U");
  SendAt(In(1), "delivered");
  SendAt(In(50), "first");
  ASSERT_EQ(Recall(SendAt(In(60), "recalled")).code, Response::kSuccess);
  SendAt(tie, "cancelled");
  SendAt(tie, "cancellation", "TIMER_DEL_UNIQKEY\001cancelled\002");
  Run(std::chrono::seconds(3));
  for (const int32_t count : {1, 2, 1000})
    EXPECT_EQ(List({.topic = "T", .max_count = count}), (Ids{"first", "tie1", "tie2", "last"})) << count;
  EXPECT_EQ(List({.from_ms = tie + 1}), (Ids{"elsewhere", "last"}));
  const auto page = Page({.topic = "T", .from_ms = tie + 1});
  ASSERT_EQ(page.timers.size(), 1u);
  EXPECT_EQ(page.timers[0].keys, "k1 k2");
  EXPECT_EQ(page.timers[0].tags, "tag");
  EXPECT_EQ(page.timers[0].recall_handle, handle);
  EXPECT_EQ(page.queue_end, 10);
}

TEST_F(TimerListingTest, RolledMessages_AreListedOnceAtTheirDueTime) {
  BrokerOptions options = Options();
  options.timer_roll_window_slot = 10;
  Start(options);
  SendAt(In(100), "late");
  SendAt(In(70), "middle");
  ASSERT_EQ(Recall(SendAt(In(80), "recalled")).code, Response::kSuccess);
  for (int round = 0; round < 3; ++round) {
    Run(std::chrono::seconds(13));
    SendAt(In(9), "soon");
    EXPECT_EQ(List({.max_count = 1}), (Ids{"soon", "middle", "late"}));
  }
  Stop();
  Start(options);
  Run(std::chrono::seconds(15));
  EXPECT_EQ(List({.max_count = 1}), (Ids{"middle", "late"}));
}

TEST_F(TimerListingTest, SlotLargerThanOneStep_IsListedCompletely) {
  Start(Options());
  const int64_t due_ms = In(600);
  Ids sent;
  for (int i = 0; i < 1100; ++i) SendAt(due_ms, sent.emplace_back(StrCat("id", i)));
  EXPECT_EQ(List({}), sent);
}

TEST_F(TimerListingTest, DeletedTopic_HasNoPendingTimers) {
  Start(Options());
  SendAt(In(100), "id");
  ASSERT_EQ(caller_->Call(Code::kDeleteTopicInBroker, proto::DeleteTopicRequestHeader{"T"}).code,
            Response::kSuccess);
  EXPECT_EQ(List({}), Ids{});
}

TEST_F(TimerListingTest, InvalidPageSize_IsRejected) {
  Start(Options());
  for (const int32_t count : {-1, 0, 1001})
    EXPECT_EQ(caller_->Call(Code::kGetPendingTimers, Header{.max_count = count}).code,
              Response::kInvalidParameter);
}

TEST_F(TimerListingTest, LookupById_FindsAllThatARecallCancelsOrFails) {
  Start(Options());
  const int64_t due_ms = In(600);
  SendAt(due_ms + 5000, "id");
  SendAt(due_ms, "id");
  SendAt(due_ms, "id");
  const Header lookup{.topic = "T", .from_ms = due_ms, .msg_id = "id"};
  EXPECT_EQ(Page(lookup).timers.size(), 2u);
  for (int i = 0; i < 40; ++i) SendAt(due_ms + 5000, "id");
  EXPECT_EQ(Page(lookup).timers.size(), 2u);
  for (int i = 0; i < 31; ++i) SendAt(due_ms, "id");
  EXPECT_EQ(caller_->Call(Code::kGetPendingTimers, lookup).code, Response::kSystemError);
}

TEST_F(TimerListingTest, ManyMessagesWithOneId_EachIsRecalledByItsHandle) {
  Start(Options());
  const int64_t first_ms = In(10);
  std::vector<std::string> handles;
  for (int i = 0; i < 40; ++i) handles.push_back(SendAt(first_ms + i * 1000, "id"));
  for (const std::string& handle : handles) EXPECT_EQ(Recall(handle).code, Response::kSuccess);
  Run(std::chrono::seconds(55));
  EXPECT_EQ(Decode(Pull({})).size(), 0u);
}

TEST_F(TimerListingTest, GeneratedIdsCollide_RecallCancelsNoOtherMessage) {
  Start(Options());
  const int64_t due_ms = In(10);
  const std::string colliding(34, 'A');
  const std::string retried(34, 'B');
  SendAt(due_ms, colliding, "TAGS\001mine\002");
  EXPECT_EQ(Recall(SendAt(due_ms, colliding, "TAGS\001yours\002")).code, Response::kIllegalOperation);
  SendAt(due_ms, retried);
  EXPECT_EQ(Recall(SendAt(due_ms, retried)).code, Response::kSuccess);
  Run(std::chrono::seconds(15));
  EXPECT_EQ(Decode(Pull({})).size(), 2u);
}

TEST_F(TimerListingTest, UnreadableIndex_RecallOfAMovedMessageFails) {
  Start(Options());
  const std::string handle = SendAt(In(600), "id");
  Move(handle);
  Run(std::chrono::seconds(5));
  broker_host_.disk.FailReads(true);
  EXPECT_EQ(Recall(handle).code, Response::kSystemError);
  broker_host_.disk.FailReads(false);
  EXPECT_EQ(Recall(handle).code, Response::kIllegalOperation);
}

TEST_F(TimerListingTest, MovedMessage_IsNotDeliveredAndItsOldHandleIsRejected) {
  Start(Options());
  const int64_t due_ms = In(10);
  const std::string handle = SendAt(due_ms, "id");
  EXPECT_FALSE(Move(handle).recalled);
  EXPECT_FALSE(Move(handle).recalled);
  const auto recalled = Recall(handle);
  EXPECT_EQ(recalled.code, Response::kIllegalOperation);
  EXPECT_TRUE(recalled.remark.ends_with(EncodeRecallHandle({"T", "other", due_ms, "id"}))) << recalled.remark;
  EXPECT_TRUE(Page({.topic = "T", .from_ms = due_ms, .msg_id = "id"}).recalled);
  SendAt(due_ms, "stays");
  Run(std::chrono::seconds(15));
  EXPECT_EQ(Decode(Pull({})).size(), 1u);
}

TEST_F(TimerListingTest, MovedMessage_AnotherArrivesWithItsId_RecallCancelsNeither) {
  Start(Options());
  const int64_t due_ms = In(10);
  const std::string handle = SendAt(due_ms, "id");
  Move(handle);
  const std::string properties = StrCat("UNIQ_KEY\001id\002TIMER_DELIVER_MS\001", due_ms, "\002");
  ASSERT_EQ(Send({.body = "another", .properties = properties}).code, Response::kSuccess);
  const auto recalled = Recall(handle);
  EXPECT_EQ(recalled.code, Response::kIllegalOperation);
  EXPECT_NE(recalled.remark.find("a different message"), std::string::npos) << recalled.remark;
  Run(std::chrono::seconds(15));
  EXPECT_EQ(Decode(Pull({})).size(), 1u);
}

TEST_F(TimerListingTest, MoveAfterRecall_ReportsTheRecall) {
  Start(Options());
  const std::string handle = SendAt(In(100), "id");
  ASSERT_EQ(Recall(handle).code, Response::kSuccess);
  EXPECT_TRUE(Move(handle).recalled);
  EXPECT_EQ(Recall(handle).code, Response::kSuccess);
}

}  // namespace
}  // namespace orbitmq::broker
