// SPDX-License-Identifier: Apache-2.0
// Group G with topic eu_T, group G_eu with topic T and group G_eu_T all have the retry topic %RETRY%G_eu_T.
#include <string>
#include <utility>

#include "common/message/names.h"
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

class RetryOwnerTest : public PopServiceTest {
 protected:
  static constexpr char kShared[] = "%RETRY%G_eu_T";

  static PopArguments Eu() { return {.group = "G_eu", .invisible = seconds(1)}; }
  static PopArguments Other() { return {.topic = "eu_T", .invisible = seconds(1)}; }
  void SendToOtherTopic() {
    ASSERT_EQ(Send({.topic = "eu_T", .body = "x", .queues = 1}).code, ResponseCode::kSuccess);
    Run(milliseconds(50));
  }
  // Stores a retry as another release or Apache's broker has written it.
  void StoreRetry(std::string body, const PropertyMap& properties) {
    ASSERT_EQ(Send({.topic = kShared,
                    .body = std::move(body),
                    .properties = PropertiesFromMap(properties),
                    .queues = 1})
                  .code,
              ResponseCode::kSuccess);
    Run(milliseconds(50));
  }
  std::string PullAsText(const std::string& group) {
    const Command reply = Pull({.group = group, .topic = kShared});
    return reply.code == ResponseCode::kSuccess ? FormatDeliveries(Decode(reply)) : "";
  }
};

TEST_F(RetryOwnerTest, RetriesFromBeforeTheOtherGroupsExisted_ReachOnlyTheirGroup) {
  StartWith("a");
  for (const char* expected : {"a0", "a1"}) {
    EXPECT_EQ(PopAsText(Eu()), expected);
    Run(seconds(2));
  }
  SendToOtherTopic();
  CrashAndStart();
  EXPECT_EQ(PopAsText(Other()), "x0");
  EXPECT_EQ(PullAsText("G_eu_T"), "");
  EXPECT_EQ(PullAsText("reader"), "a1 a2");
  EXPECT_EQ(PopAsText(Eu()), "a2");
}

TEST_F(RetryOwnerTest, BothGroupsExist_RetriesAreStoredApart_AndPurgedWithTheirTopic) {
  StartWith("a");
  SendToOtherTopic();
  ASSERT_EQ(PopAsText(Eu()), "a0");
  ASSERT_EQ(PopAsText(Other()), "x0");
  Run(seconds(2));
  EXPECT_EQ(MaxOffsetAt(leader_, 0, "%RETRY%G_eu+T"), 1);
  EXPECT_EQ(MaxOffsetAt(leader_, 0, "%RETRY%G+eu_T"), 1);
  proto::DeleteTopicRequestHeader purge;
  purge.topic = "T";
  ASSERT_EQ(caller_->Call(RequestCode::kPurgeTopic, purge).code, ResponseCode::kSuccess);
  EXPECT_EQ(PopAsText(Eu()), "");
  EXPECT_EQ(PopAsText(Other()), "x1");
}

TEST_F(RetryOwnerTest, RetriesOfEarlierReleasesAndApache_Arrive_AndOnlyUnknownOnesAtBothGroups) {
  StartWith("");
  ASSERT_EQ(CreateTopic("eu_T", 1).code, ResponseCode::kSuccess);
  StoreRetry("first", {{"1ST_POP_TIME", "1"}, {"ORBITMQ_POP_ORIGIN", "T 0 0 1"}});
  StoreRetry("apache", {{"1ST_POP_TIME", "1"}, {"ORIGIN_GROUP", "G"}});
  StoreRetry("unknown", {{"1ST_POP_TIME", "1"}, {"ORBITMQ_POP_ORIGIN", StrCat(kShared, " 0 0 1")}});
  StoreRetry("pulled", {{"RETRY_TOPIC", "Other"}});
  EXPECT_EQ(PopAsText(Eu()), "first0 unknown0");
  EXPECT_EQ(PopAsText(Other()), "apache0 unknown0");
  EXPECT_EQ(PullAsText("G_eu_T"), "pulled0");
}

TEST_F(RetryOwnerTest, MembersDisagreeAboutTheFilter_ForeignRetryIsStillSkipped) {
  StartWith("");
  ASSERT_EQ(CreateTopic("eu_T", 1).code, ResponseCode::kSuccess);
  JoinWithFilter("eu_T", "a || b");
  StoreRetry("foreign", {{"TAGS", "a"}, {"1ST_POP_TIME", "1"}, {"ORIGIN_GROUP", "G_eu"}});
  StoreRetry("own", {{"TAGS", "a"}, {"1ST_POP_TIME", "1"}, {"ORIGIN_GROUP", "G"}});
  EXPECT_EQ(PopAsText({.topic = "eu_T", .expression = "a"}), "own0");
}

TEST_F(RetryOwnerTest, Ack_OfAClientThatDoesNotKnowTheV2Name_EndsTheRetry) {
  StartWith("a");
  SetRetriesMax("G_T", 16);
  Pop({.invisible = seconds(1)});
  Run(seconds(2));
  const PoppedMessage retry = Pop().at(0);
  ASSERT_EQ(retry.handle.source, proto::PopSource::kRetryV2);
  auto ack = HeaderFor<proto::AckMessageRequestHeader>(retry);
  ack.topic = "T";
  EXPECT_EQ(caller_->Call(RequestCode::kAckMessage, ack).code, ResponseCode::kSuccess);
  Run(seconds(11));
  EXPECT_EQ(PopAsText(), "");
}

}  // namespace
}  // namespace orbitmq::broker
