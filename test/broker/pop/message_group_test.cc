// SPDX-License-Identifier: Apache-2.0
// An unordered pop delivers the messages of one message group one at a time.
#include <cstddef>
#include <string>
#include <string_view>

#include "broker/pop/limits.h"
#include "common/message/names.h"
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

class MessageGroupTest : public PopServiceTest {
 protected:
  void SendInGroup(std::string_view letters, std::string_view message_group) {
    std::string properties = TagProperty(message_group);
    AppendProperty(properties, property::kShardingKey, message_group);
    for (const char letter : letters)
      ASSERT_EQ(SendAt(leader_, {.body = std::string(1, letter), .properties = properties}),
                ResponseCode::kSuccess);
    Run(milliseconds(50));
  }
  // Pops and acknowledges until nothing comes. A bar separates the responses.
  std::string Drain() {
    std::string text;
    for (auto popped = Pop(); !popped.empty(); popped = Pop()) {
      StrAppend(text, text.empty() ? "" : " | ", FormatDeliveries(popped));
      for (const PoppedMessage& message : popped) Ack(message);
    }
    return text;
  }
};

TEST_F(MessageGroupTest, Pop_TakesOneMessageOfEachGroup_AndAllWithoutAGroup) {
  StartWith("");
  SendInGroup("abc", "first");
  SendLetters("mn");
  SendInGroup("xy", "second");
  EXPECT_EQ(Drain(), "a0 m0 n0 x0 | b0 y0 | c0");
  EXPECT_EQ(CommittedOffset("T"), 7);
}

TEST_F(MessageGroupTest, Ack_WakesAWaitingPop_WithTheGroupsNextMessage) {
  StartWith("");
  SendInGroup("a", "key");
  const PoppedMessage first = Pop().at(0);
  const Pending waiting = StartLongPoll();
  SendInGroup("b", "key");
  EXPECT_EQ(ResultOf(waiting), "pending");
  Ack(first);
  Run(milliseconds(50));
  EXPECT_EQ(ResultOf(waiting), "b0");
}

TEST_F(MessageGroupTest, FailingMessage_HoldsUpOnlyItsGroup_UntilItIsADeadLetter) {
  StartWith("");
  SetRetriesMax("G", 2);
  SendInGroup("ab", "key");
  for (const char* expected : {"a0", "a1", "a2"}) {
    EXPECT_EQ(PopAsText({.invisible = seconds(1)}), expected);
    SendLetters("m");
    EXPECT_EQ(Drain(), "m0");
    Run(seconds(2));
  }
  EXPECT_EQ(Drain(), "b0");
  EXPECT_EQ(FormatDeliveries(PullAll(DlqTopic("G"))), "a3");
}

TEST_F(MessageGroupTest, Restart_KeepsTheOrder_AndUsesNoAttemptOfAWaitingMessage) {
  StartWith("m");
  SendInGroup("a", "held");
  SendInGroup("xyz", "waiting");
  const auto popped = Pop({.invisible = hours(1)});
  ASSERT_EQ(FormatDeliveries(popped), "m0 a0 x0");
  Ack(popped[2]);
  Stop();
  Start(Options());
  SendInGroup("b", "held");
  EXPECT_EQ(Drain(), "y0 | z0");
  CrashAndStart();
  EXPECT_EQ(Drain(), "");
  Ack(popped[1]);
  EXPECT_EQ(Drain(), "b0");
}

TEST_F(MessageGroupTest, LongBacklogOfOneGroup_IsBoundedInMemory_AndArrivesInOrder) {
  StartWith("");
  constexpr size_t kCount = limits::kPopWaitingPerQueueMax + 3;
  SendInGroup(std::string(kCount, 'a'), "key");
  SendLetters("m");
  PoppedMessage held = Pop({.invisible = hours(1)}).at(0);
  EXPECT_EQ(PopAsText({.wait = seconds(1)}), "");
  std::string others;
  for (int64_t offset = 1; offset < static_cast<int64_t>(kCount); ++offset) {
    Ack(held);
    const auto popped = Pop({.invisible = hours(1)});
    held = popped.at(0);
    ASSERT_EQ(held.queue_offset, offset);
    if (popped.size() > 1) StrAppend(others, popped[1].body, " with ", offset);
  }
  EXPECT_EQ(others, "m with 3");
}

TEST_F(MessageGroupTest, WaitingMessage_GoesOnlyToAMemberWhoseFilterMatches) {
  StartWith("");
  JoinWithFilter("T", "m || key");
  SendInGroup("ab", "key");
  Ack(Pop({.expression = "m || key"}).at(0));
  EXPECT_EQ(PopAsText({.expression = "m"}), "");
  EXPECT_EQ(PopAsText({.expression = "m || key"}), "b0");
}

TEST_F(MessageGroupTest, Retention_CopiesWaitingMessages_InsteadOfLosingThem) {
  StartWith("");
  SendInGroup("ab", "key");
  ASSERT_EQ(PopAsText({.invisible = hours(12)}), "a0");
  ExpireLog();
  EXPECT_EQ(Drain(), "a0 b0");
}

}  // namespace
}  // namespace orbitmq::broker
