// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/message/recall_handle.h"
#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "remoting/protocol/headers/pop.h"
#include "test/broker/access/access_fixture.h"
#include "test/broker/failover/elected_group_fixture.h"

namespace orbitmq::broker::access {
namespace {

using QuotaUpdate = proto::UpdateQuotaRequestHeader;
constexpr int32_t kSendThrottled = proto::ResponseCode::kSystemBusy;
constexpr int32_t kPullThrottled = proto::ResponseCode::kFlowControl;
// All times are simulated. A response that is not delayed takes far less than this.
constexpr Duration kUndelayed = std::chrono::milliseconds(200);

proto::Command SetQuota(const QuotaUpdate& update) {
  return proto::MakeRequest(RequestCode::kUpdateQuota, update);
}
proto::Command GetQuotas(const std::string& group = {}) {
  return proto::MakeRequest(RequestCode::kGetQuotas, proto::GetQuotasRequestHeader{group});
}
std::vector<std::string> QuotaNames(const proto::Command& reply) {
  const auto list = proto::DecodeBody<proto::QuotaStatusList>(reply.JoinedBody().view());
  std::vector<std::string> names;
  for (const proto::QuotaStatus& status : list.value().quotas) names.push_back(status.quota.name);
  return names;
}
using QuotaNameList = std::vector<std::string>;

class QuotaTest : public AccessFixture {
 protected:
  void SetUp() override {
    network_.SetFaults({.clog_one_in = 0});
    Start(Secured());
    ASSERT_TRUE(Eventually([&] { return Send().code == 0; }));
    ASSERT_EQ(CreateTopic("Other").code, 0);
  }
  // Expects the response code and returns how long the response took.
  Duration TimeOf(Caller& caller, proto::Command request, int32_t code = 0) {
    const MonoTime began = scheduler_.now();
    const proto::Command reply = caller.Call(std::move(request));
    EXPECT_EQ(reply.code, code) << reply.remark;
    return scheduler_.now() - began;
  }
  static proto::Command Pop(int64_t invisible_ms) {
    return proto::MakeRequest(
        RequestCode::kPopMessage,
        proto::PopMessageRequestHeader{
            .consumer_group = "G", .topic = "T", .max_msg_nums = 10, .invisible_time = invisible_ms});
  }
};

TEST_F(QuotaTest, Flood_IsDelayedThenRejected_WhileOtherTopicsAreUnaffected) {
  Admin(SetQuota({.kind = "topic", .name = "T", .send_messages = 10}));
  std::vector<std::shared_ptr<std::optional<proto::Command>>> replies;
  for (int i = 0; i < 100; ++i) replies.push_back(caller_->CallAsync(SendRequest({}), seconds(3)));
  const auto count = [&replies](int32_t code) {
    return std::ranges::count_if(replies,
                                 [code](const auto& reply) { return *reply && (*reply)->code == code; });
  };
  // Even on the same connection.
  EXPECT_LT(TimeOf(*caller_, SendRequest({.topic = "Other"})), kUndelayed);
  EXPECT_LT(TimeOf(*caller_, PullRequest({})), kUndelayed);
  EXPECT_LT(count(0), 16) << "the last responses are still delayed";
  Run(proto::kQuotaDelayMax + kUndelayed);
  // One second's burst, half a second of debt, the send that exceeds it, and the refill during the flood.
  EXPECT_GE(count(0), 16);
  EXPECT_LE(count(0), 18);
  EXPECT_EQ(count(0) + count(kSendThrottled), 100);
  EXPECT_EQ(MaxOffsetAt(kMaster, 0), 1 + count(0));
  EXPECT_EQ(proto::ReasonOf(**replies.back()), Reason::kQuotaExceeded);
}

TEST_F(QuotaTest, MessageLargerThanTheQuota_IsStored_AndItsDebtIsRepaid) {
  Admin(SetQuota({.kind = "topic", .name = "T", .send_bytes = 1000}));
  EXPECT_GE(TimeOf(*caller_, SendRequest({.body = std::string(5000, 'x')})), proto::kQuotaDelayMax);
  EXPECT_EQ(Send().code, kSendThrottled);
  Run(seconds(5));
  EXPECT_LT(TimeOf(*caller_, SendRequest({})), kUndelayed);
}

TEST_F(QuotaTest, LoweredQuota_DoesNotTurnEarlierTrafficIntoDebt) {
  Admin(SetQuota({.kind = "topic", .name = "T", .send_bytes = 100'000}));
  ASSERT_EQ(Send({.body = std::string(90'000, 'x')}).code, 0);
  Admin(SetQuota({.kind = "topic", .name = "T", .send_bytes = 100}));
  Run(seconds(1));
  EXPECT_LT(TimeOf(*caller_, SendRequest({})), kUndelayed);
}

TEST_F(QuotaTest, BatchesCountByMessage_AndOnewaySendsAreDropped) {
  Admin(SetQuota({.kind = "topic", .name = "T", .send_messages = 5}));
  std::string batch;
  for (int i = 0; i < 30; ++i) AppendBatchEntry({.flag = 0, .body = "x", .properties = {}}, batch);
  ASSERT_EQ(Send({.body = batch, .code = RequestCode::kSendBatchMessage, .batch = true}).code, 0);
  caller_->Oneway(SendRequest({}));
  EXPECT_EQ(Send({.code = RequestCode::kSendMessage}).code, kSendThrottled);
  EXPECT_EQ(MaxOffsetAt(kMaster, 0), 31);
}

TEST_F(QuotaTest, DeniedInvalidAndRejectedSends_DoNotUseTheTopicsQuota) {
  const auto denied = NewUser("mallory");
  const auto alice = NewUser("alice", {Allow("Topic:*", "Pub")});
  Admin(SetQuota({.kind = "topic", .name = "T", .send_messages = 2}));
  Admin(SetQuota({.kind = "user", .name = "alice", .send_bytes = 1}));
  TimeOf(*alice, SendRequest({.topic = "Other", .body = std::string(100, 'x')}));
  for (int i = 0; i < 10; ++i) {
    TimeOf(*denied, SendRequest({}), kDenied);
    TimeOf(*alice, SendRequest({}), kSendThrottled);
    EXPECT_NE(Send({.queue_id = 99}).code, 0);
  }
  EXPECT_LT(TimeOf(*caller_, SendRequest({})), kUndelayed);
  TimeOf(*alice, SetQuota({.kind = "topic", .name = "T", .send_messages = 0}), kDenied);
}

TEST_F(QuotaTest, Pulls_AreChargedForTheirMessages_WhileOtherGroupsAndCommitsAreUnaffected) {
  SendTo(0, 29);
  Admin(SetQuota({.kind = "group", .name = "G", .consume_messages = 5}));
  EXPECT_GE(TimeOf(*caller_, PullRequest({})), proto::kQuotaDelayMax);
  TimeOf(*caller_, PullRequest({.code = RequestCode::kLitePullMessage}), kPullThrottled);
  TimeOf(*caller_, PullRequest({.topic = "%RETRY%G"}), kPullThrottled);
  EXPECT_LT(TimeOf(*caller_, PullRequest({.group = "H"})), kUndelayed);
  EXPECT_LT(TimeOf(*caller_, CommitRequest(30)), kUndelayed);
  EXPECT_EQ(QuotaNames(caller_->Call(GetQuotas("G"))), QuotaNameList{"G"});
  EXPECT_EQ(QuotaNames(caller_->Call(GetQuotas("H"))), QuotaNameList{});
  Run(seconds(5));
  EXPECT_LT(TimeOf(*caller_, PullRequest({.max = 1})), kUndelayed);
}

TEST_F(QuotaTest, SmallGroup_IsServedBesideALargeOne_AndTheTopicsQuotaHolds) {
  SendTo(0, 31);
  Admin(SetQuota({.kind = "topic", .name = "T", .consume_messages = 100}));
  std::vector<decltype(caller_->CallAsync(PullRequest({}), seconds(5)))> pulls;
  const MonoTime began = scheduler_.now();
  size_t messages = 0;
  while (scheduler_.now() - began < seconds(30)) {
    for (int i = 0; i < 8; ++i)
      pulls.push_back(caller_->CallAsync(PullRequest({.group = "large"}), seconds(5)));
    Run(milliseconds(100));
    EXPECT_LT(TimeOf(*caller_, PullRequest({.group = "small", .max = 4})), kUndelayed);
    messages += 4;
  }
  Run(seconds(1));
  for (const auto& pull : pulls) messages += (*pull)->code == 0 ? Decode(**pull).size() : 0;
  EXPECT_NEAR(static_cast<double>(messages), 3200, 300);
}

TEST_F(QuotaTest, LongPoll_IsChargedWhenItReturns) {
  Admin(SetQuota({.kind = "topic", .name = "T", .consume_bytes = 1000}));
  const auto polled = caller_->CallAsync(PullRequest({.offset = 1, .wait = seconds(15)}), seconds(30));
  Run(seconds(2));
  ASSERT_EQ(Send({.body = std::string(5000, 'x')}).code, 0);
  Run(kUndelayed);
  EXPECT_FALSE(polled->has_value());
  EXPECT_EQ(Pull().code, kPullThrottled);
  ASSERT_TRUE(polled->has_value());
  EXPECT_EQ(Decode(**polled).size(), 1u);
}

TEST_F(QuotaTest, Pop_IsDelayedByATenthOfItsInvisibleTimeAtMost) {
  SendTo(0, 20);
  Admin(SetQuota({.kind = "group", .name = "G", .consume_messages = 2}));
  const Duration took = TimeOf(*caller_, Pop(2000));
  EXPECT_GE(took, milliseconds(200));
  EXPECT_LT(took, milliseconds(200) + kUndelayed);
  TimeOf(*caller_, Pop(2000), kPullThrottled);
}

// A user who may only consume, under a send quota that one copy of the message at offset 1 uses up for 10 s.
class ConsumerQuotaTest : public QuotaTest {
 protected:
  void SetUp() override {
    QuotaTest::SetUp();
    ASSERT_EQ(Send({.body = std::string(10'000, 'x')}).code, 0);
    log_offset_ = Decode(Pull({.offset = 1})).at(0).log_offset;
    guest_ = NewUser("guest", {Allow("Topic:T", "Sub"), Allow("Group:G", "Sub")});
    Admin(SetQuota({.kind = "user", .name = "guest", .send_bytes = 1000}));
  }
  proto::Command SendBackRequest(int32_t delay_level) const {
    return proto::MakeRequest(RequestCode::kConsumerSendMsgBack,
                              proto::ConsumerSendMsgBackRequestHeader{
                                  .offset = log_offset_, .group = "G", .delay_level = delay_level});
  }

  int64_t log_offset_ = 0;
  std::unique_ptr<Caller> guest_;
};

TEST_F(ConsumerQuotaTest, SendBacks_AndSendsToTheRetryTopic_UseTheSendQuota) {
  const proto::Command to_retry_topic = SendRequest({.topic = "%RETRY%G", .body = std::string(10'000, 'x')});
  for (const proto::Command& request : {SendBackRequest(-1), SendBackRequest(1), to_retry_topic}) {
    EXPECT_EQ(guest_->Call(request).code, 0);
    const proto::Command reply = guest_->Call(request);
    EXPECT_EQ(reply.code, kSendThrottled);
    EXPECT_EQ(proto::ReasonOf(reply), Reason::kQuotaExceeded);
    EXPECT_LT(TimeOf(*guest_, CommitRequest(1)), kUndelayed);
    EXPECT_LT(TimeOf(*caller_, request), kUndelayed) << "another user";
    Run(seconds(11));
  }
}

TEST_F(ConsumerQuotaTest, PopRetries_WaitForTheSendQuota_WithoutUsingAnAttempt) {
  ASSERT_EQ(guest_->Call(SendBackRequest(-1)).code, 0);
  ASSERT_EQ(Decode(guest_->Call(Pop(100))).size(), 2u);
  Run(seconds(5));
  EXPECT_EQ(guest_->Call(Pop(100)).code, proto::ResponseCode::kPollingTimeout);
  Run(seconds(8));
  const auto retries = PullAll("%RETRY%G_T");
  ASSERT_EQ(retries.size(), 2u);
  for (const DecodedMessage& retry : retries) EXPECT_EQ(retry.reconsume_times, 1);
  EXPECT_EQ(guest_->Call(SendBackRequest(-1)).code, kSendThrottled) << "the retries were charged";
}

TEST_F(ConsumerQuotaTest, Copies_AreAdmitted_WhileTheUsersProducersAreRejected) {
  Admin(SetQuota({.kind = "user", .name = "admin", .send_bytes = 1000}));
  while (Send({.body = std::string(1000, 'x')}).code == 0) {
  }
  EXPECT_EQ(caller_->Call(SendBackRequest(-1)).code, 0);
}

TEST_F(ConsumerQuotaTest, RecallsAndReplies_AreCharged_EvenIfTheyFail) {
  Admin(SetQuota({.kind = "user", .name = "admin", .send_bytes = 1000}));
  const std::string large(10'000, 'x');
  const int64_t due_ms = broker_env_->clock().WallMillis() + 3'600'000;
  const proto::RecallMessageRequestHeader recall{
      .topic = "T", .recall_handle = EncodeRecallHandle({"T", Master().broker_name, due_ms, large})};
  for (const proto::Command& request : {proto::MakeRequest(RequestCode::kRecallMessage, recall),
                                        SendRequest({.topic = "DefaultCluster_REPLY_TOPIC",
                                        .body = large,
                                        .code = RequestCode::kSendReplyMessageV2})}) {
    EXPECT_NE(caller_->Call(request).code, kSendThrottled);
    EXPECT_EQ(caller_->Call(request).code, kSendThrottled);
    Run(seconds(40));
  }
}

TEST_F(ConsumerQuotaTest, FullDisk_ReportsTheMostWrittenTopics_IncludingCopies) {
  for (int i = 0; i < 2; ++i) Admin(SendBackRequest(-1));
  const auto status = [this] {
    return BodyOf<proto::KVTable>(caller_->CallWithoutHeader(RequestCode::kGetBrokerRuntimeInfo)).table;
  };
  EXPECT_FALSE(status().contains("mostWrittenTopics"));
  broker_host_.disk.SetSpaceLimit(broker_host_.disk.UsedBytes() * 100 / 87);
  Run(seconds(15));
  const std::string topics = status()["mostWrittenTopics"];
  EXPECT_TRUE(topics.starts_with("%DLQ%G (20.") && topics.find(", T (10.") != std::string::npos) << topics;
}

TEST_F(QuotaTest, ConnectionQuota_RejectsFurtherClients_ButNotAdministration) {
  Admin(SetQuota({.kind = "address", .name = "*", .connections = 1}));
  auto first = NewSigningCaller("admin", "10.0.7.1");
  const auto second = NewSigningCaller("admin", "10.0.7.1");
  TimeOf(*first, SendRequest({}));
  TimeOf(*second, SendRequest({}), kSendThrottled);
  EXPECT_EQ(Heartbeat(*second, "c2", "G", "T").code, kSendThrottled);
  TimeOf(*second, GetQuotas());
  EXPECT_EQ(Send().code, 0) << "each address has the default quota to itself";
  first->Disconnect();
  Run(seconds(1));
  TimeOf(*second, SendRequest({}));
}

TEST_F(QuotaTest, OwnQuota_ReplacesTheDefault_UntilItIsDeleted) {
  Admin(SetQuota({.kind = "user", .name = "*", .send_bytes = 10}));
  Admin(SetQuota({.kind = "user", .name = "admin", .connections = 5}));
  const proto::Command send = SendRequest({.body = std::string(1000, 'x')});
  EXPECT_LT(TimeOf(*caller_, send), kUndelayed);
  Admin(SetQuota({.kind = "user", .name = "admin", .connections = 0}));
  TimeOf(*caller_, send);
  TimeOf(*caller_, send, kSendThrottled);
  Admin(SetQuota({.kind = "user", .name = "*", .send_bytes = 0}));
  EXPECT_LT(TimeOf(*caller_, send), kUndelayed);
  EXPECT_EQ(QuotaNames(caller_->Call(GetQuotas())), QuotaNameList{});
}

TEST_F(QuotaTest, InvalidQuotas_AreRejected) {
  for (const QuotaUpdate& update :
       std::vector<QuotaUpdate>{{.kind = "queue", .name = "T", .send_bytes = 1},
                                {.kind = "topic", .name = "*", .send_bytes = 1},
                                {.kind = "topic", .name = "T", .send_bytes = -1},
                                {.kind = "group", .name = "G", .send_bytes = 1},
                                {.kind = "user", .name = "", .connections = 1},
                                {.kind = "address", .name = "host", .connections = 1}}) {
    TimeOf(*caller_, SetQuota(update), proto::ResponseCode::kInvalidParameter);
  }
  EXPECT_EQ(QuotaNames(caller_->Call(GetQuotas())), QuotaNameList{});
}

TEST_F(QuotaTest, Shutdown_SendsDelayedResponses) {
  Admin(SetQuota({.kind = "topic", .name = "T", .send_bytes = 1}));
  const auto reply = caller_->CallAsync(SendRequest({}), seconds(3));
  Run(kUndelayed);
  ASSERT_FALSE(reply->has_value());
  Stop();
  Run(kUndelayed);
  ASSERT_TRUE(reply->has_value());
  EXPECT_EQ((*reply)->code, 0);
}

TEST_F(QuotaTest, Quotas_SurviveACrashAndTopicDeletion_AndReachTheSlave) {
  Admin(SetQuota({.kind = "topic", .name = "Other", .send_bytes = 1}));
  ASSERT_EQ(DeleteTopic("Other").code, 0);
  Crash();
  caller_ = NewSigningCaller("admin");
  Start(Secured());
  ASSERT_TRUE(Eventually([&] { return Send().code == 0; }));
  EXPECT_EQ(Send({.topic = "Other"}).code, 0);
  EXPECT_EQ(Send({.topic = "Other"}).code, kSendThrottled);
  StartSlave(Secured(Slave()));
  EXPECT_TRUE(Eventually([&] { return QuotaNames(CallSlave(GetQuotas())) == QuotaNameList{"Other"}; }));
  EXPECT_NE(CallSlave(SetQuota({.kind = "topic", .name = "T", .send_bytes = 1})).code, 0);
  Admin(SetQuota({.kind = "topic", .name = "Other", .send_bytes = 0}));
  EXPECT_TRUE(Eventually([&] { return QuotaNames(CallSlave(GetQuotas())).empty(); }));
}

using ElectedQuotaTest = ControllerModeTest;

TEST_F(ElectedQuotaTest, AcknowledgedChanges_SurviveAFailover) {
  sim::BrokerNode& first = Master();
  ASSERT_EQ(Call(first.address(), SetQuota({.kind = "topic", .name = "Old", .send_bytes = 1})).code, 0);
  RunSeconds(6);
  // No snapshot has these changes yet.
  ASSERT_EQ(Call(first.address(), SetQuota({.kind = "topic", .name = "Old", .send_bytes = 0})).code, 0);
  ASSERT_EQ(Call(first.address(), SetQuota({.kind = "topic", .name = "T", .send_bytes = 1})).code, 0);
  Kill(first);
  RunSeconds(4);
  ASSERT_NE(&Master(), &first);
  first.Start();
  RunSeconds(8);
  for (auto& broker : brokers_)
    EXPECT_EQ(QuotaNames(Call(broker->address(), GetQuotas())), QuotaNameList{"T"});
  sim::SentMessage message;
  message.body_bytes = 100;
  EXPECT_EQ(Call(Master().address(), sim::NumberedSend(1, "T", message)).code, 0);
  EXPECT_EQ(Call(Master().address(), sim::NumberedSend(1, "T", message)).code, kSendThrottled);
}

}  // namespace
}  // namespace orbitmq::broker::access
