// SPDX-License-Identifier: Apache-2.0
// An operator resends and discards dead letters, and releases in-flight messages.
#include <string>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/client_bodies.h"
#include "remoting/protocol/bodies/groups/redelivery.h"
#include "test/broker/pop/pop_service_fixture.h"

namespace orbitmq::broker {
namespace {

class RedeliveryTest : public PopServiceTest {
 protected:
  using Refs = std::vector<proto::DeadLetterRef>;

  // Moves all messages of T to the dead-letter queue, as a push consumer does.
  void RejectAll() {
    for (const DecodedMessage& message : PullAll("T"))
      ASSERT_EQ(SendBack(message.log_offset, -1).code, ResponseCode::kSuccess);
    Run(milliseconds(50));
  }
  Refs ListDeadLetters() {
    const Command reply = CallLeader(proto::MakeRequest(RequestCode::kGetDeadLetterStates,
                                                        proto::DeadLettersRequestHeader{"G", DlqTopic("G")}));
    const auto page = proto::DecodeHeader<proto::DeadLetterPageHeader>(reply).value();
    const auto times = Split(page.resent_times, ',');
    Refs refs;
    for (const DecodedMessage& message : Decode(reply)) {
      refs.push_back(
          {message.log_offset, message.queue_offset, ParseInt<int64_t>(times.at(refs.size())).value()});
    }
    return refs;
  }
  static Command ResendRequest(Refs refs, const std::string& topic = DlqTopic("G")) {
    Command request =
        proto::MakeRequest(RequestCode::kResendDeadLetters, proto::DeadLettersRequestHeader{"G", topic});
    request.body.emplace_back(proto::EncodeBody(proto::ResendDeadLettersBody{std::move(refs)}));
    return request;
  }
  // Returns the outcomes, separated by spaces.
  std::string Resend(const Refs& refs, int32_t code = RequestCode::kResendDeadLetters) {
    Command request = ResendRequest(refs);
    request.code = code;
    proto::ResendResultList list;
    EXPECT_TRUE(Eventually([&] {
      list = BodyOf<proto::ResendResultList>(CallLeader(request));
      return list.waiting_for.empty();
    }));
    Run(milliseconds(50));
    std::string outcomes;
    for (const proto::ResendResult& result : list.results)
      StrAppend(outcomes, outcomes.empty() ? "" : " ", result.outcome);
    return outcomes;
  }
  std::string Discard(const Refs& refs) { return Resend(refs, RequestCode::kDiscardDeadLetters); }
  // Returns the number of pending dead letters, and of those from offset 2 on.
  std::string PendingCounts() {
    proto::DeadLetterCountHeader count;
    EXPECT_TRUE(Eventually([&] {
      const Command reply = CallLeader(proto::MakeRequest(
          RequestCode::kCountDeadLetters, proto::DeadLettersRequestHeader{"G", DlqTopic("G"), 2}));
      EXPECT_EQ(reply.code, ResponseCode::kSuccess);
      count = proto::DecodeHeader<proto::DeadLetterCountHeader>(reply).value();
      return count.waiting_for.empty();
    }));
    return StrCat(count.pending, " ", count.recent);
  }
  std::string Retries() { return FormatDeliveries(MessagesAt(leader_, RetryTopic("G"))); }

  std::vector<proto::InFlightDelivery> InFlight(const proto::GetInFlightRequestHeader& filter = {
                                                    .consumer_group = "G"}) {
    return BodyOf<proto::InFlightDeliveryList>(
               CallLeader(proto::MakeRequest(RequestCode::kGetInFlightMessages, filter)))
        .messages;
  }
  Command CallRelease(const proto::InFlightDelivery& delivery, const std::string& topic = "T") {
    Command request = proto::MakeRequest(RequestCode::kReleaseInFlightMessages,
                                         proto::ReleaseInFlightRequestHeader{"G", topic});
    request.body.emplace_back(proto::EncodeBody(proto::InFlightDeliveryList{{delivery}}));
    return CallLeader(std::move(request));
  }
  bool Release(const proto::InFlightDelivery& delivery) {
    const bool released = !BodyOf<proto::ReleasedDeliveries>(CallRelease(delivery)).indexes.empty();
    Run(milliseconds(200));
    return released;
  }
};

TEST_F(RedeliveryTest, Resend_RepeatedAfterACrash_StoresOneCopy) {
  StartWith("abc");
  RejectAll();
  const Refs refs = ListDeadLetters();
  EXPECT_EQ(Resend({refs.at(1)}), "resent");
  CrashAndStart();
  EXPECT_EQ(Resend(refs), "resent alreadyResent resent");
  EXPECT_EQ(Retries(), "b0 a0 c0");
  EXPECT_EQ(PullAll("T").size(), 3u);
}

TEST_F(RedeliveryTest, Discard_AfterACrashAndAFailover_IsNeitherCountedNorResent) {
  StartWith("abcd", Master());
  StartSlave();
  RejectAll();
  const Refs refs = ListDeadLetters();
  EXPECT_EQ(PendingCounts(), "4 2");
  EXPECT_EQ(Resend({refs.at(0)}), "resent");
  EXPECT_EQ(Discard({refs.at(0), refs.at(2)}), "alreadyResent discarded");
  EXPECT_EQ(PendingCounts(), "2 1");
  Crash();
  Start(Master());
  Run(seconds(15));  // The slave copies the tables.
  EXPECT_EQ(PendingCounts(), "2 1");
  SwitchToSlave();
  leader_ = kSlave;
  EXPECT_EQ(PendingCounts(), "2 1");
  EXPECT_EQ(Resend(refs), "alreadyResent resent alreadyDiscarded resent");
  EXPECT_EQ(Retries(), "a0 b0 d0");
  EXPECT_EQ(PendingCounts(), "0 0");
}

TEST_F(RedeliveryTest, Count_DeadLetterTopicIsCreatedAgain_ForgetsItsDiscards) {
  StartWith("ab");
  RejectAll();
  EXPECT_EQ(Discard(ListDeadLetters()), "discarded discarded");
  EXPECT_EQ(PendingCounts(), "0 0");
  Command deletion;
  deletion.code = RequestCode::kDeleteTopicInBroker;
  deletion.ext.Set("topic", DlqTopic("G"));
  ASSERT_EQ(CallLeader(deletion).code, ResponseCode::kSuccess);
  Run(seconds(2));
  RejectAll();
  EXPECT_EQ(PendingCounts(), "2 0");
}

TEST_F(RedeliveryTest, Resend_RepeatedAfterAReadError_StoresOneCopy) {
  StartWith("ab");
  const auto messages = PullAll("T");
  ASSERT_EQ(SendBack(messages.at(0).log_offset, -1).code, ResponseCode::kSuccess);
  Stop();
  Start(Options());
  ASSERT_EQ(SendBack(messages.at(1).log_offset, -1).code, ResponseCode::kSuccess);
  Run(milliseconds(50));
  const Refs refs = ListDeadLetters();
  EXPECT_EQ(Resend({refs.at(0)}), "resent");
  // Only the first dead letter is read from the disk, which happens when the search finds its copy.
  broker_host_.disk.FailReads(true);
  EXPECT_EQ(Resend({refs.at(1)}), "failed");
  broker_host_.disk.FailReads(false);
  EXPECT_EQ(Resend(refs), "alreadyResent resent");
  EXPECT_EQ(Retries(), "a0 b0");
}

TEST_F(RedeliveryTest, Resend_RepeatedAfterAFailover_StoresOneCopy) {
  StartWith("ab", Master());
  StartSlave();
  RejectAll();
  const Refs refs = ListDeadLetters();
  EXPECT_EQ(Resend({refs.at(0)}), "resent");
  ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0, RetryTopic("G")) == 1; }));
  Run(seconds(15));  // The slave copies the tables.
  EXPECT_NE(caller_->CallAt(kSlave, ResendRequest(refs)).code, ResponseCode::kSuccess);
  SwitchToSlave();
  leader_ = kSlave;
  EXPECT_EQ(Resend(refs), "alreadyResent resent");
  EXPECT_EQ(Retries(), "a0 b0");
}

TEST_F(RedeliveryTest, Resend_ConcurrentRequests_StoreOneCopy) {
  StartWith("ab");
  RejectAll();
  const Refs refs = ListDeadLetters();
  EXPECT_EQ(Resend({refs.at(0)}), "resent");
  std::vector<Pending> calls;
  for (int i = 0; i < 8; ++i) calls.push_back(caller_->CallAsync(ResendRequest(refs), seconds(3)));
  Run(seconds(1));
  EXPECT_EQ(Retries(), "a0 b0");
}

TEST_F(RedeliveryTest, Resend_WithTheLastResendTime_StoresOneMoreCopy) {
  StartWith("a");
  RejectAll();
  EXPECT_EQ(Resend(ListDeadLetters()), "resent");
  const Refs again = ListDeadLetters();
  EXPECT_EQ(Resend(again), "resent");
  EXPECT_EQ(Resend(again), "alreadyResent");
  EXPECT_EQ(Retries(), "a0 a0");
}

TEST_F(RedeliveryTest, Resend_PopGroups_ReceiveTheCopyAndCanFailAgain) {
  StartWith("");
  SetRetriesMax("G", 1);
  for (const bool ordered : {false, true}) {
    SendLetters("a");
    for (int round = 0; round < 2; ++round) {
      for (const char* expected : {"a0", "a1"}) {
        ASSERT_EQ(PopAsText({.invisible = seconds(1), .ordered = ordered}), expected) << ordered << round;
        Run(seconds(2));
      }
      ASSERT_EQ(PopAsText({.ordered = ordered}), "");
      ASSERT_EQ(Resend({ListDeadLetters().back()}), "resent");
    }
    const auto popped = Pop({.ordered = ordered});
    EXPECT_EQ(popped.at(0).topic, "T");
    Ack(popped.at(0));
    EXPECT_TRUE(InFlight().empty());
  }
  EXPECT_EQ(PopAsText({.group = "other"}), "a0 a0");
}

// This is how ordered gRPC consumers create dead letters.
TEST_F(RedeliveryTest, Resend_PoppedMessageWasSentBackAndGroupIsOffline_NextPopReceivesIt) {
  StartWith("a");
  for (int round = 0; round < 2; ++round) {
    const auto popped = Pop({.ordered = true});
    ASSERT_EQ(FormatDeliveries(popped), "a0");
    ASSERT_EQ(SendBack(popped[0].log_offset, -1).code, ResponseCode::kSuccess);
    Ack(popped[0]);
    CrashAndStart();
    Run(seconds(1));
    ASSERT_EQ(Resend({ListDeadLetters().back()}), "resent");
  }
  EXPECT_EQ(PopAsText({.ordered = true}), "a0");
}

TEST_F(RedeliveryTest, Resend_OfflineGroupHasNeverReadItsRetryTopic_Fails) {
  StartWith("a");
  RejectAll();
  ASSERT_EQ(CommitOffset("T", 1).code, ResponseCode::kSuccess);
  EXPECT_EQ(Resend(ListDeadLetters()), "failed");
  auto push_consumer = NewCaller("other", "10.0.0.3");
  ASSERT_EQ(Heartbeat(*push_consumer, "member", "G", RetryTopic("G")).code, ResponseCode::kSuccess);
  push_consumer.reset();
  Run(minutes(3));
  EXPECT_EQ(Resend(ListDeadLetters()), "resent");
}

TEST_F(RedeliveryTest, Resend_MembersDifferFromTheConsumerThatFailed_MembersDecide) {
  const auto join_as = [this](proto::ConsumeType type) {
    proto::HeartbeatData data;
    data.client_id = "member";
    data.consumer_data_set.push_back({.consume_type = type, .group_name = "G"});
    ASSERT_EQ(
        caller_->Call(RequestCode::kHeartBeat, proto::HeartbeatRequestHeader{}, proto::EncodeBody(data)).code,
        ResponseCode::kSuccess);
  };
  StartWith("a");
  SetRetriesMax("G", 0);
  RejectAll();
  ASSERT_EQ(CommitOffset("T", 1).code, ResponseCode::kSuccess);
  join_as(proto::ConsumeType::kConsumePop);
  EXPECT_EQ(Resend(ListDeadLetters()), "resent");
  EXPECT_EQ(PopAsText({.invisible = seconds(1)}), "a0");
  Run(minutes(1));
  join_as(proto::ConsumeType::kConsumeActively);
  EXPECT_EQ(Resend({ListDeadLetters().at(1)}), "failed");
}

TEST_F(RedeliveryTest, Reset_ClientSideModeAndGroupIsPopping_BrokerAppliesIt) {
  BrokerOptions options = Options();
  options.use_server_side_reset_offset = false;
  StartWith("abc", options);
  Heartbeat(*caller_, "member", "G", "T");
  CallLeader(BatchAckRequest(Pop()));
  ResetTo(1);
  EXPECT_EQ(PopAsText(), "b0 c0");
}

TEST_F(RedeliveryTest, Resend_RetryTopicNameOfAnotherGroup_IsAvoided) {
  StartWith("a");
  SetRetriesMax("G_T", 1);
  Ack(Pop().at(0));
  RejectAll();
  EXPECT_EQ(Resend(ListDeadLetters()), "resent");
  EXPECT_EQ(MaxOffsetAt(leader_, 0, RetryTopic("G_T")), 0);
  EXPECT_EQ(PopAsText(), "a0");
}

TEST_F(RedeliveryTest, Resend_InvalidReferencesOrDeletedTopic_StoresNothing) {
  StartWith("a");
  RejectAll();
  const proto::DeadLetterRef ref = ListDeadLetters().at(0);
  EXPECT_EQ(Resend({{ref.log_offset, -1}, {PullAll("T").at(0).log_offset, 0}, {ref.log_offset, 1}}),
            "failed failed failed");
  EXPECT_EQ(CallLeader(ResendRequest({ref, ref})).code, ResponseCode::kInvalidParameter);
  EXPECT_EQ(CallLeader(ResendRequest({ref}, "T")).code, ResponseCode::kInvalidParameter);
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  EXPECT_EQ(Resend({ref}), "failed");
  EXPECT_EQ(MaxOffsetAt(leader_, 0, RetryTopic("G")), 0);
}

TEST_F(RedeliveryTest, Release_RedeliversWithoutARetryAndIgnoresTheOldDelivery) {
  StartWith("ab");
  SetRetriesMax("G", 0);
  const auto first = Pop({.invisible = hours(1)});
  const auto held = InFlight();
  ASSERT_EQ(held.size(), 2u);
  EXPECT_NE(held[0].address, "");
  EXPECT_NEAR(static_cast<double>(held[0].deadline - held[0].pop_time), 3'600'000, 1);
  EXPECT_EQ(CallRelease(held[0], "Other").code, ResponseCode::kInvalidParameter);
  EXPECT_TRUE(Release(held[0]));
  const auto second = Pop({.invisible = hours(1)});
  EXPECT_EQ(FormatDeliveries(second), "a0");
  EXPECT_FALSE(Release(held[0]));
  Ack(first.at(0));
  Ack(second.at(0));
  Run(seconds(1));
  CrashAndStart();
  const auto rest = InFlight();
  ASSERT_EQ(rest.size(), 1u);
  EXPECT_EQ(rest[0].offset, 1);
  EXPECT_EQ(rest[0].address, "");
}

TEST_F(RedeliveryTest, InFlight_TopicAndOffset_ExcludesTheSameOffsetOfTheRetryTopic) {
  StartWith("a");
  ASSERT_EQ(PopAsText({.invisible = seconds(1)}), "a0");
  Run(seconds(2));
  ASSERT_EQ(PopAsText({.invisible = hours(1)}), "a1");
  EXPECT_EQ(InFlight({.consumer_group = "G", .topic = "T"}).size(), 1u);
  const proto::InFlightDelivery retry = InFlight().at(0);
  EXPECT_EQ(InFlight({.consumer_group = "G", .topic = retry.topic, .offset = retry.offset}).size(), 1u);
  EXPECT_TRUE(InFlight({.consumer_group = "G", .topic = "T", .offset = retry.offset}).empty());
}

TEST_F(RedeliveryTest, Release_OrderedQueue_RedeliversTheWholeBatchInOrder) {
  StartWith("abc");
  const auto first = Pop({.invisible = hours(1), .ordered = true});
  EXPECT_NE(InFlight().at(1).address, "");
  EXPECT_TRUE(Release(InFlight().at(1)));
  EXPECT_EQ(PopAsText({.ordered = true}), "a0 b0 c0");
  Ack(first.at(0));
  EXPECT_EQ(InFlight().size(), 3u);
}

}  // namespace
}  // namespace orbitmq::broker
