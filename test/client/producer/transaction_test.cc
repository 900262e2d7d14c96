// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <stdexcept>

#include "client/transaction/transaction_core.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/codes.h"
#include "test/client/sim_client_fixture.h"

namespace orbitmq::client {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

constexpr int32_t kCommitted = 8;
constexpr int32_t kRolledBack = 12;

class TransactionTest : public SimClientTest {
 protected:
  TransactionTest() { ns_->fake.SetRoute(kTopic, {&a_->fake}, 1); }
  ~TransactionTest() override {
    for (const auto* server : {&a_, &b_}) (*server)->fake.ClearOverrides();
    if (transactions_) {
      EXPECT_TRUE(Shutdown(*transactions_, seconds(1)).has_value());
    }
    Run(milliseconds(50));
    transactions_.reset();
  }

  void Start(TransactionChecker checker, ProducerOptions options) {
    auto core = TransactionCore::Start(runtime_, std::move(options), std::move(checker), {});
    ASSERT_TRUE(core.ok()) << core.status().ToString();
    transactions_ = *std::move(core);
  }
  void Start(TransactionChecker checker) { Start(std::move(checker), Options()); }
  void Start() {
    Start([](const ReceivedMessage&) { return TransactionState::kUnknown; });
  }

  template <class T>
  Result<T> Await(const std::function<void(Completion<T>)>& call) {
    std::optional<Result<T>> result;
    call([&result](Result<T> outcome) { result = std::move(outcome); });
    RunUntil(seconds(60), [&] { return result.has_value(); });
    return result ? *std::move(result) : Result<T>(Status(StatusCode::kInternal, "the call never completed"));
  }
  Result<SendResult> Begin(Message message) {
    return Await<SendResult>(
        [&](Completion<SendResult> done) { transactions_->Begin(std::move(message), {}, std::move(done)); });
  }
  Status End(const SendResult& half, TransactionState state) {
    return Await<Done>(
               [&](Completion<Done> done) { transactions_->End(half, state, "why", std::move(done)); })
        .status();
  }

  std::shared_ptr<TransactionCore> transactions_;
};

TEST_F(TransactionTest, Commit_IdentifiesHalfMessage) {
  Start();
  ASSERT_TRUE(Begin(NewMessage("first")).ok());
  const auto half = Begin(NewMessage("second"));
  ASSERT_TRUE(half.ok()) << half.status().ToString();
  const std::string properties = a_->fake.sends().back().properties;
  EXPECT_EQ(FindProperty(properties, property::kTransactionPrepared), "true");
  EXPECT_EQ(FindProperty(properties, property::kProducerGroup), "p");
  EXPECT_EQ(a_->fake.RequestCount(RequestCode::kEndTransaction), 0u);
  EXPECT_TRUE(End(*half, TransactionState::kCommit).ok());
  ASSERT_EQ(a_->fake.end_requests().size(), 1u);
  const auto end = a_->fake.end_requests().front();
  EXPECT_EQ(end.topic, kTopic);
  EXPECT_EQ(end.producer_group, "p");
  EXPECT_EQ(end.commit_or_rollback, kCommitted);
  EXPECT_EQ(end.tran_state_table_offset, 1);
  EXPECT_EQ(end.commit_log_offset, 1);
  EXPECT_EQ(end.msg_id, half->message_id);
  EXPECT_FALSE(end.from_transaction_check);
  EXPECT_EQ(end.rpc.bname, "a");
}

// The half message is not durable, so the application must not run its local transaction.
TEST_F(TransactionTest, Begin_NotDurablyStored_IsRolledBackAndFails) {
  Start();
  for (const int32_t code : {ResponseCode::kFlushDiskTimeout, ResponseCode::kFlushSlaveTimeout,
                             ResponseCode::kSlaveNotAvailable}) {
    a_->fake.Override(RequestCode::kSendMessageV2, [code](const proto::CommandView&) {
      proto::SendMessageResponseHeader header;
      header.msg_id = EncodeOffsetMessageId({*ParseHostAddress("10.0.0.2", 10911), {77}});
      net::Response response = FakeReply(code);
      proto::EncodeHeader(header, response.ext);
      return response;
    });
    const auto half = Begin(NewMessage("x"));
    EXPECT_EQ(half.status().code(), StatusCode::kUnavailable);
    EXPECT_EQ(half.status().persisted(), Persisted::kNo);
    EXPECT_TRUE(half.status().retriable());
    EXPECT_NE(half.status().text().find("rolled back"), std::string::npos);
    EXPECT_EQ(a_->fake.end_requests().back().commit_or_rollback, kRolledBack);
    EXPECT_EQ(a_->fake.end_requests().back().commit_log_offset, 77);
  }
  EXPECT_EQ(a_->fake.end_requests().size(), 3u);
}

TEST_F(TransactionTest, Commit_BrokerRestarts_IsRetriedUntilAccepted) {
  Start();
  const auto half = Begin(NewMessage("x"));
  ASSERT_TRUE(half.ok());
  int rejected = 0;
  // A broker that has just become a slave responds with SLAVE_NOT_AVAILABLE.
  const int32_t reasons[] = {ResponseCode::kServiceNotAvailable, ResponseCode::kSystemBusy,
                             ResponseCode::kSlaveNotAvailable};
  a_->fake.Override(RequestCode::kEndTransaction,
                    [&](const proto::CommandView&) -> std::optional<net::Response> {
                      if (rejected == 3) return std::nullopt;
                      return FakeReply(reasons[rejected++], "not now");
                    });
  EXPECT_TRUE(End(*half, TransactionState::kCommit).ok());
  EXPECT_EQ(rejected, 3);
  EXPECT_EQ(a_->fake.end_requests().size(), 1u);
}

// Apache's broker would deliver the message again for each commit that it receives.
TEST_F(TransactionTest, Commit_NoResponse_IsNotRetried) {
  Start();
  const auto half = Begin(NewMessage("x"));
  ASSERT_TRUE(half.ok());
  a_->fake.NeverRespondTo(RequestCode::kEndTransaction);
  EXPECT_EQ(End(*half, TransactionState::kCommit).code(), StatusCode::kUnknown);
  EXPECT_EQ(a_->fake.RequestCount(RequestCode::kEndTransaction), 1u);
}

TEST_F(TransactionTest, Commit_Rejected_ReturnsBrokerError) {
  Start();
  const auto half = Begin(NewMessage("x"));
  ASSERT_TRUE(half.ok());
  a_->fake.Override(RequestCode::kEndTransaction, [](const proto::CommandView&) {
    return FakeReply(ResponseCode::kSystemError, "The producer group wrong");
  });
  const Status outcome = End(*half, TransactionState::kCommit);
  EXPECT_NE(outcome.text().find("The producer group wrong"), std::string::npos) << outcome.ToString();
  EXPECT_EQ(a_->fake.RequestCount(RequestCode::kEndTransaction), 1u);
}

// Brokers send no response for an unknown outcome.
TEST_F(TransactionTest, End_UnknownOutcome_IsSentOnewayWithReason) {
  Start();
  const auto half = Begin(NewMessage("x"));
  ASSERT_TRUE(half.ok());
  std::string remark;
  bool oneway = false;
  a_->fake.Override(RequestCode::kEndTransaction,
                    [&](const proto::CommandView& request) -> std::optional<net::Response> {
                      remark = request.remark;
                      oneway = request.oneway();
                      return std::nullopt;
                    });
  EXPECT_TRUE(End(*half, TransactionState::kUnknown).ok());
  ASSERT_TRUE(RunUntil(seconds(1), [&] { return !a_->fake.end_requests().empty(); }));
  EXPECT_EQ(a_->fake.end_requests().front().commit_or_rollback, 0);
  EXPECT_TRUE(oneway);
  EXPECT_EQ(remark, "why");
}

TEST_F(TransactionTest, Check_TransactionOfAnotherProcess_RespondsToCheckingBroker) {
  // The topic is on broker a, but the check comes from b.
  ns_->fake.SetRoute("U", {&b_->fake}, 1);
  std::vector<std::string> checked;
  Start([&](const ReceivedMessage& message) {
    checked.push_back(std::string(message.body()) + " " + std::string(message.keys()));
    return TransactionState::kCommit;
  });
  ASSERT_TRUE(Begin(NewMessage("x", "U")).ok());
  const MessageQueue queue{kTopic, "b", 3};
  b_->fake.Store(queue, "before", "PGROUP\x01p\x02");
  b_->fake.Store(queue, "order", "PGROUP\x01p\x02KEYS\x01k\x02UNIQ_KEY\x01id\x02");
  b_->fake.SendTransactionCheck(queue, 1);
  ASSERT_TRUE(RunUntil(seconds(5), [&] { return !b_->fake.end_requests().empty(); }));
  EXPECT_EQ(checked, std::vector<std::string>{"order k"});
  const auto end = b_->fake.end_requests().front();
  EXPECT_TRUE(end.from_transaction_check);
  EXPECT_EQ(end.commit_or_rollback, kCommitted);
  EXPECT_EQ(end.producer_group, "p");
  EXPECT_EQ(end.tran_state_table_offset, 1);
  EXPECT_EQ(end.commit_log_offset, 2);  // After this producer's own half message.
  EXPECT_EQ(end.msg_id, "id");
  EXPECT_TRUE(a_->fake.end_requests().empty());
}

TEST_F(TransactionTest, Check_TransactionStillRunning_RespondsUnknownWithoutTheChecker) {
  int checks = 0;
  Start([&](const ReceivedMessage&) {
    ++checks;
    return TransactionState::kRollback;
  });
  const auto half = Begin(NewMessage("x"));
  ASSERT_TRUE(half.ok());
  const auto check = [&] {
    a_->fake.SendTransactionCheck(half->queue, half->queue_offset);
    Run(seconds(1));
    return a_->fake.end_requests().back().commit_or_rollback;
  };
  EXPECT_EQ(check(), 0);
  EXPECT_EQ(check(), 0);
  EXPECT_EQ(checks, 0);
  EXPECT_TRUE(End(*half, TransactionState::kUnknown).ok());
  EXPECT_EQ(check(), kRolledBack) << "the work is over, so the checker decides";
}

// A producer that restarts after a crash may not send anything for a long time.
TEST_F(TransactionTest, Start_NothingSent_StillReceivesChecks) {
  ns_->fake.SetRoute(std::string(names::kTransHalfTopic), {&a_->fake, &b_->fake}, 1);
  Start([](const ReceivedMessage&) { return TransactionState::kRollback; });
  ASSERT_TRUE(RunUntil(seconds(5), [&] {
    return a_->fake.last_heartbeat().has_value() && b_->fake.last_heartbeat().has_value();
  }));
  EXPECT_EQ(b_->fake.last_heartbeat()->producer_data_set.front().group_name, "p");
  const MessageQueue queue{kTopic, "b", 0};
  b_->fake.Store(queue, "left", "PGROUP\x01p\x02");
  b_->fake.SendTransactionCheck(queue, 0);
  ASSERT_TRUE(RunUntil(seconds(5), [&] { return !b_->fake.end_requests().empty(); }));
  EXPECT_EQ(b_->fake.end_requests().front().commit_or_rollback, kRolledBack);
}

TEST_F(TransactionTest, Check_CheckerThrows_RespondsUnknownWithExceptionText) {
  Start([](const ReceivedMessage&) -> TransactionState { throw std::runtime_error("no database"); });
  const auto half = Begin(NewMessage("x"));
  ASSERT_TRUE(half.ok());
  transactions_->Abandon(*half);
  std::string remark;
  a_->fake.Override(RequestCode::kEndTransaction,
                    [&](const proto::CommandView& request) -> std::optional<net::Response> {
                      remark = request.remark;
                      return std::nullopt;
                    });
  a_->fake.SendTransactionCheck(half->queue, half->queue_offset);
  ASSERT_TRUE(RunUntil(seconds(5), [&] { return !a_->fake.end_requests().empty(); }));
  EXPECT_EQ(a_->fake.end_requests().front().commit_or_rollback, 0);
  EXPECT_EQ(remark, "no database");
}

TEST_F(TransactionTest, Check_OtherGroupOrNoMessage_IsIgnored) {
  int checks = 0;
  Start([&](const ReceivedMessage&) {
    ++checks;
    return TransactionState::kCommit;
  });
  ASSERT_TRUE(Begin(NewMessage("x")).ok());
  const MessageQueue queue{kTopic, "a", 3};
  a_->fake.Store(queue, "other", "PGROUP\x01q\x02");
  a_->fake.Store(queue, "none");
  a_->fake.SendTransactionCheck(queue, 0);
  a_->fake.SendTransactionCheck(queue, 1);
  proto::Command check;
  check.code = RequestCode::kCheckTransactionState;
  check.body.push_back(Bytes(std::string("no record")));
  a_->fake.Notify(std::move(check));
  a_->fake.Store(queue, "mine", "PGROUP\x01p\x02");
  a_->fake.SendTransactionCheck(queue, 2);
  ASSERT_TRUE(RunUntil(seconds(5), [&] { return !a_->fake.end_requests().empty(); }));
  Run(seconds(1));
  EXPECT_EQ(checks, 1);
  EXPECT_EQ(a_->fake.end_requests().size(), 1u);
}

TEST_F(TransactionTest, Check_PlainProducerOfTheGroup_LogsWarning) {
  ProducerOptions options = Options();
  std::vector<std::string> lines;
  options.client.log = [&](ClientLogLevel, std::string_view line) { lines.emplace_back(line); };
  StartProducer(options);
  const auto sent = Send(NewMessage("x"));
  ASSERT_TRUE(sent.ok());
  const MessageQueue queue{kTopic, "a", 3};
  a_->fake.Store(queue, "half", "PGROUP\x01p\x02");
  a_->fake.SendTransactionCheck(queue, 0);
  Run(seconds(1));
  EXPECT_EQ(
      std::ranges::count_if(
          lines, [](const std::string& line) { return line.find("use a separate group") != line.npos; }),
      1);
  EXPECT_TRUE(a_->fake.end_requests().empty());
}

TEST_F(TransactionTest, Shutdown_TransactionOpen_WaitsForItToEnd) {
  Start();
  const auto half = Begin(NewMessage("x"));
  ASSERT_TRUE(half.ok());
  std::optional<Status> outcome;
  transactions_->Shutdown(seconds(10), [&](Result<Done> result) { outcome = result.status(); });
  Run(seconds(5));
  EXPECT_FALSE(outcome.has_value());
  EXPECT_EQ(Begin(NewMessage("y")).status().code(), StatusCode::kFailedPrecondition);
  EXPECT_TRUE(End(*half, TransactionState::kCommit).ok());
  ASSERT_TRUE(RunUntil(seconds(1), [&] { return outcome.has_value(); }));
  EXPECT_TRUE(outcome->ok()) << outcome->ToString();
  EXPECT_EQ(a_->fake.end_requests().size(), 1u);
}

TEST_F(TransactionTest, Shutdown_TransactionAbandoned_DoesNotWait) {
  Start();
  const auto half = Begin(NewMessage("x"));
  ASSERT_TRUE(half.ok());
  std::optional<Status> outcome;
  transactions_->Shutdown(seconds(10), [&](Result<Done> result) { outcome = result.status(); });
  Run(seconds(1));
  EXPECT_FALSE(outcome.has_value());
  transactions_->Abandon(*half);
  ASSERT_TRUE(RunUntil(seconds(1), [&] { return outcome.has_value(); }));
  EXPECT_TRUE(outcome->ok()) << outcome->ToString();
}

TEST_F(TransactionTest, Shutdown_TransactionStaysOpen_TimesOutAndRejectsCommit) {
  Start();
  const auto half = Begin(NewMessage("x"));
  ASSERT_TRUE(half.ok());
  const auto outcome = Shutdown(*transactions_, seconds(1));
  ASSERT_TRUE(outcome.has_value());
  EXPECT_EQ(outcome->code(), StatusCode::kTimeout);
  EXPECT_NE(outcome->text().find("1 transactions were still open"), std::string::npos) << outcome->ToString();
  EXPECT_EQ(End(*half, TransactionState::kCommit).code(), StatusCode::kFailedPrecondition);
}

TEST_F(TransactionTest, Start_WithoutCheckerOrThreads_IsRejected) {
  const auto checker = [](const ReceivedMessage&) { return TransactionState::kUnknown; };
  EXPECT_EQ(TransactionCore::Start(runtime_, Options(), {}, {}).status().code(),
            StatusCode::kInvalidArgument);
  for (const int threads : {0, 101}) {
    const auto rejected = TransactionCore::Start(runtime_, Options(), checker, {threads});
    EXPECT_NE(rejected.status().text().find("check_threads"), std::string::npos);
  }
}

class RecallTest : public SimClientTest {
 protected:
  // "v1 T a 1 U", and the same handle for broker b.
  static constexpr char kHandle[] = "djEgVCBhIDEgVQ==";
  static constexpr char kHandleForB[] = "djEgVCBiIDEgVQ==";
  RecallTest() { ns_->fake.SetRoute(kTopic, {&a_->fake, &b_->fake}, 1); }
  Status Recall(const std::string& topic, const std::string& handle) {
    std::optional<Status> outcome;
    producer_->Recall(topic, handle, [&](Result<Done> result) { outcome = result.status(); });
    EXPECT_TRUE(RunUntil(seconds(60), [&] { return outcome.has_value(); }));
    return outcome.value_or(Status(StatusCode::kInternal, "the call never completed"));
  }
};

TEST_F(RecallTest, Recall_GoesToTheBrokerOfTheHandle) {
  StartProducer(Options());
  std::vector<std::string> seen;
  for (SimServer* server : {a_.get(), b_.get()}) {
    server->fake.Override(RequestCode::kRecallMessage, [&, server](const proto::CommandView& request) {
      const auto header = proto::DecodeHeader<proto::RecallMessageRequestHeader>(request);
      seen.push_back(server->fake.name() + " " + header->topic + " " + header->recall_handle + " " +
                     header->producer_group);
      return FakeReply(ResponseCode::kSuccess);
    });
  }
  EXPECT_TRUE(Recall(kTopic, kHandleForB).ok());
  EXPECT_TRUE(Recall(kTopic, kHandle).ok());
  EXPECT_EQ(seen, (std::vector<std::string>{std::string("b T ") + kHandleForB + " p",
                                            std::string("a T ") + kHandle + " p"}));
}

TEST_F(RecallTest, Recall_Rejected_ReturnsActionableError) {
  StartProducer(Options());
  const struct {
    int32_t wire_code;
    StatusCode code;
    const char* fragment;
  } cases[] = {{ResponseCode::kIllegalOperation, StatusCode::kFailedPrecondition, "too late"},
               {ResponseCode::kNoPermission, StatusCode::kPermissionDenied, "recallMessageEnable"},
               {ResponseCode::kRequestCodeNotSupported, StatusCode::kNotSupported, "5.3 or later"},
               {ResponseCode::kTopicNotExist, StatusCode::kNotFound, "TOPIC_NOT_EXIST"}};
  for (const auto& test_case : cases) {
    a_->fake.Override(RequestCode::kRecallMessage,
                      [&](const proto::CommandView&) { return FakeReply(test_case.wire_code, "no"); });
    const Status rejected = Recall(kTopic, kHandle);
    EXPECT_EQ(rejected.code(), test_case.code);
    EXPECT_NE(rejected.text().find(test_case.fragment), std::string::npos) << rejected.ToString();
  }
  const size_t recalls = a_->fake.RequestCount(RequestCode::kRecallMessage);
  EXPECT_EQ(Recall("U", kHandle).code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Recall(kTopic, "handle").code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(a_->fake.RequestCount(RequestCode::kRecallMessage), recalls);
}

TEST_F(RecallTest, Recall_UnknownTopicOrBroker_FailsInTime) {
  StartProducer(Options());
  ns_->fake.RemoveRoute(kTopic);
  EXPECT_EQ(Recall(kTopic, kHandle).code(), StatusCode::kNotFound);
  ns_->fake.SetRoute(kTopic, {&b_->fake}, 1);
  const MonoTime began = scheduler_.now();
  const Status no_master = Recall(kTopic, kHandle);
  EXPECT_EQ(no_master.code(), StatusCode::kUnavailable);
  EXPECT_NE(no_master.text().find("no known master for broker 'a'"), std::string::npos)
      << no_master.ToString();
  EXPECT_LE(scheduler_.now() - began, Options().send_timeout);
}

}  // namespace
}  // namespace orbitmq::client
