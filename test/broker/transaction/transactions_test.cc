// SPDX-License-Identifier: Apache-2.0
// Transactions as producers and consumers see them, and how the broker resolves open ones.
#include <utility>

#include "broker/transaction/open_transactions.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/messages/transaction_bodies.h"
#include "store/api/message_store.h"
#include "test/broker/transaction/transactions_fixture.h"

namespace orbitmq::broker {
namespace {

TEST_F(TransactionsTest, HalfMessage_IsVisibleOnlyAfterCommit) {
  Start();
  const HalfMessage half = SendHalf("a");
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{});
  EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  Run(seconds(1));
  const auto messages = PullAll("T", 1);
  ASSERT_EQ(messages.size(), 1u);
  EXPECT_EQ(messages[0].body, "a");
  EXPECT_FALSE(FindProperty(messages[0].properties, property::kRealTopic));
  EXPECT_FALSE(FindProperty(messages[0].properties, property::kRealQueueId));
  EXPECT_EQ(FindProperty(messages[0].properties, property::kTransactionPrepared), "true") << "as with Apache";
  EXPECT_EQ(FindProperty(messages[0].properties, property::kTransactionId), "a");
  EXPECT_EQ(ListOpenTransactions().count, 0);
}

TEST_F(TransactionsTest, RolledBack_IsNeverVisible) {
  Start();
  const HalfMessage half = SendHalf("a");
  EXPECT_EQ(EndTransaction(half, kRollback).code, ResponseCode::kSuccess);
  EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kIllegalOperation) << "too late";
  EXPECT_TRUE(Logged("rejected a conflicting commit or rollback"));
  Run(seconds(60));
  EXPECT_EQ(Bodies("T"), Texts{});
}

TEST_F(TransactionsTest, RepeatedCommit_IsStoredOnce) {
  Start();
  const HalfMessage half = SendHalf("a");
  for (int i = 0; i < 5; ++i) EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(TransactionsTest, End_ValidatesProducerGroupAndOffsets) {
  Start();
  const HalfMessage half = SendHalf("a");
  auto header = EndHeader(half, kCommit);
  header.producer_group = "Other";
  EXPECT_EQ(caller_->Call(RequestCode::kEndTransaction, header).remark, "The producer group wrong");
  EXPECT_EQ(EndTransaction({"a", half.queue_offset + 1, half.log_offset}, kCommit).remark,
            "The transaction state table offset wrong");
  EXPECT_EQ(EndTransaction({"a", half.queue_offset, half.log_offset + 8}, kCommit).remark,
            "Find prepared transaction message failed");
  ASSERT_EQ(Send({.body = "plain"}).code, ResponseCode::kSuccess);
  Run(seconds(1));
  const auto plain = PullAll("T");
  ASSERT_EQ(plain.size(), 1u);
  EXPECT_EQ(EndTransaction({"a", 0, plain[0].log_offset}, kCommit).remark,
            "Find prepared transaction message failed");
  EXPECT_EQ(Bodies("T"), Texts{});
}

TEST_F(TransactionsTest, Unresolved_IsCheckedUntilTheProducerDecides) {
  Start();
  const auto producer = NewCaller("producer", "10.0.0.7");
  const auto checks = RegisterProducer(*producer);
  const HalfMessage half = SendHalf("a");
  Run(milliseconds(5900));
  EXPECT_EQ(checks->size(), 0u) << "within transactionTimeOut";
  Run(milliseconds(200));
  ASSERT_EQ(checks->size(), 1u);
  const auto message = Decode((*checks)[0]);
  ASSERT_EQ(message.size(), 1u);
  EXPECT_EQ(message[0].topic, "T");
  EXPECT_EQ(message[0].body, "a");
  EXPECT_EQ(message[0].queue_offset, half.queue_offset);
  EXPECT_EQ(message[0].log_offset, half.log_offset);
  producer->Oneway(CheckResponse((*checks)[0], kUnknown));
  Run(seconds(1));
  const auto open = ListOpenTransactions();
  ASSERT_EQ(open.count, 1);
  EXPECT_EQ(open.transactions[0].last_check, "unknown");
  EXPECT_EQ(open.transactions[0].check_count, 1);
  EXPECT_EQ(open.transactions[0].group, "P");
  EXPECT_EQ(open.transactions[0].topic, "T");
  EXPECT_EQ(open.transactions[0].msg_id, "a");
  RunWithHeartbeats(*producer, seconds(30));
  ASSERT_EQ(checks->size(), 2u) << "after transactionCheckInterval";
  producer->Oneway(CheckResponse((*checks)[1], kCommit));
  RunWithHeartbeats(*producer, seconds(60));
  EXPECT_EQ(checks->size(), 2u);
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(TransactionsTest, NoProducerConnected_CheckIsNotCounted) {
  Start();
  SendHalf("a");
  Run(hours(1));
  auto open = ListOpenTransactions();
  ASSERT_EQ(open.count, 1);
  EXPECT_EQ(open.transactions[0].last_check, "no producer");
  EXPECT_EQ(open.transactions[0].check_count, 0);
  const auto producer = NewCaller("producer", "10.0.0.7");
  const auto checks = RegisterProducer(*producer);
  Run(seconds(3));
  EXPECT_EQ(checks->size(), 1u) << "checked promptly, not after transactionCheckInterval";
  EXPECT_EQ(ListOpenTransactions().transactions.at(0).last_check, "none");
  Run(seconds(25));
  EXPECT_EQ(checks->size(), 1u);
}

TEST_F(TransactionsTest, TooManyChecks_IsDiscardedAndCanBeResumed) {
  BrokerOptions options = Options();
  options.transaction_check_max = 3;
  Start(options);
  const auto producer = NewCaller("producer", "10.0.0.7");
  const auto checks = RegisterProducer(*producer);
  SendHalf("a");
  SendHalf("b");
  RunWithHeartbeats(*producer, seconds(300));
  EXPECT_EQ(checks->size(), 6u) << "three times each";
  EXPECT_EQ(ListOpenTransactions().count, 0);
  ASSERT_EQ(Bodies(std::string(names::kTransCheckMaxTimeTopic), 0), (Texts{"a", "b"}));
  EXPECT_EQ(Bodies("T"), Texts{});
  EXPECT_TRUE(Logged("ERROR discarding transactions that no producer resolved"));
  // An operator resumes the transaction checks.
  const auto discarded = PullAll(std::string(names::kTransCheckMaxTimeTopic));
  proto::ResumeCheckHalfMessageRequestHeader resume;
  resume.msg_id = EncodeOffsetMessageId({{}, LogOffset{discarded[0].log_offset}});
  EXPECT_EQ(caller_->Call(RequestCode::kResumeCheckHalfMessage, resume).code, ResponseCode::kSuccess);
  RunWithHeartbeats(*producer, seconds(30));
  ASSERT_EQ(checks->size(), 7u);
  producer->Oneway(CheckResponse(checks->back(), kCommit));
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(TransactionsTest, Resume_CommittedOrTopicDeleted_IsRejected) {
  BrokerOptions options = Options();
  options.transaction_check_max = 15;
  Start(options);
  SendHalf("a", "TRANSACTION_CHECK_TIMES\00115\002");
  SendHalf("b", "TRANSACTION_CHECK_TIMES\00115\002");
  Run(seconds(7));
  const auto discarded = PullAll(std::string(names::kTransCheckMaxTimeTopic));
  ASSERT_EQ(discarded.size(), 2u);
  const auto resume = [&](size_t index) {
    proto::ResumeCheckHalfMessageRequestHeader header;
    header.msg_id = EncodeOffsetMessageId({{}, LogOffset{discarded[index].log_offset}});
    return caller_->Call(RequestCode::kResumeCheckHalfMessage, header).code;
  };
  ASSERT_EQ(resume(0), ResponseCode::kSuccess);
  Run(seconds(1));
  const proto::OpenTransactionEntry open = ListOpenTransactions().transactions.at(0);
  const HalfMessage resumed{"a", open.queue_offset, open.commit_log_offset};
  broker_env_->Stall("store-dispatch", seconds(10));
  EXPECT_EQ(EndTransaction(resumed, kCommit).code, ResponseCode::kSuccess);
  EXPECT_EQ(resume(0), ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(EndTransaction(resumed, kRollback).code, ResponseCode::kServiceNotAvailable);
  Run(seconds(10));
  EXPECT_EQ(resume(0), ResponseCode::kIllegalOperation);
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  EXPECT_EQ(resume(1), ResponseCode::kIllegalOperation);
  EXPECT_EQ(ListOpenTransactions().count, 0);
}

TEST_F(TransactionsTest, ProducerDisconnectsDuringChecks_NextProducerIsCheckedPromptly) {
  Start();
  for (int i = 0; i < 100; ++i) SendHalf(StrCat(i));
  Run(seconds(7));
  const auto first = NewCaller("first", "10.0.0.7");
  const auto first_checks = RegisterProducer(*first);
  ASSERT_TRUE(scheduler_.RunUntil(scheduler_.now() + seconds(3), [&] { return !first_checks->empty(); }));
  first->Disconnect();
  Run(seconds(1));
  const auto second = NewCaller("second", "10.0.0.9");
  const auto second_checks = RegisterProducer(*second);
  Run(seconds(3));
  EXPECT_GT(second_checks->size(), 90u);
}

TEST_F(TransactionsTest, Restart_RecoversOpenTransactionsAndCheckCounts) {
  Start();
  auto producer = NewCaller("producer", "10.0.0.7");
  auto checks = RegisterProducer(*producer);
  const HalfMessage open = SendHalf("open");
  const HalfMessage committed = SendHalf("committed");
  const HalfMessage rolled_back = SendHalf("rolled back");
  RunWithHeartbeats(*producer, seconds(60));
  EXPECT_EQ(checks->size(), 6u);
  EndTransaction(committed, kCommit);
  EndTransaction(rolled_back, kRollback);
  Run(seconds(1));
  for (const bool crash : {false, true}) {
    SCOPED_TRACE(crash);
    ASSERT_EQ(ListOpenTransactions().count, 1);
    const int32_t check_count = ListOpenTransactions().transactions.at(0).check_count;
    crash ? Crash() : Stop();
    Start();
    const auto list = ListOpenTransactions();
    ASSERT_EQ(list.count, 1);
    EXPECT_EQ(list.transactions[0].msg_id, "open");
    EXPECT_EQ(list.transactions[0].check_count, check_count - 1) << "the last check was interrupted";
    checks->clear();
    RunWithHeartbeats(*producer, seconds(70));
    ASSERT_GE(checks->size(), 1u);
    for (const Command& check : *checks) EXPECT_EQ(Decode(check).at(0).body, "open");
  }
  EXPECT_EQ(EndTransaction(open, kCommit).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), (Texts{"committed", "open"}));
}

TEST_F(TransactionsTest, FrequentRestarts_UseUpNoChecks) {
  BrokerOptions options = Options();
  options.transaction_check_max = 3;
  Start(options);
  const auto producer = NewCaller("producer", "10.0.0.7");
  const auto checks = RegisterProducer(*producer);
  SendHalf("a");
  Run(seconds(7));
  for (int i = 0; i < 5; ++i) {
    Stop();
    Start(options);
    SendHeartbeat(*producer);
    Run(seconds(4));
  }
  EXPECT_EQ(checks->size(), 6u) << "each new master checks promptly";
  RunWithHeartbeats(*producer, seconds(80));
  EXPECT_EQ(ListOpenTransactions().count, 1);
  RunWithHeartbeats(*producer, seconds(10));
  EXPECT_EQ(ListOpenTransactions().count, 0) << "after three whole intervals";
}

TEST_F(TransactionsTest, Restart_QueuesAreUnreadable_OpenTransactionsAreNotForgotten) {
  Start();
  SendHalf("open");
  EndTransaction(SendHalf("rolled back"), kRollback);
  Stop();
  Start();
  broker_host_.disk.FailReads(true);
  Run(seconds(3));
  EXPECT_EQ(caller_->CallWithoutHeader(RequestCode::kGetOpenTransactions).code, ResponseCode::kSystemError)
      << "an empty list would let drainBroker report that the broker is safe to stop";
  broker_host_.disk.FailReads(false);
  Run(seconds(2));
  const auto list = ListOpenTransactions();
  ASSERT_EQ(list.count, 1);
  EXPECT_EQ(list.transactions[0].msg_id, "open");
}

TEST_F(TransactionsTest, CrashRightAfterTheCommit_NoCheckAndNoDuplicate) {
  Start();
  auto producer = NewCaller("producer", "10.0.0.7");
  auto checks = RegisterProducer(*producer);
  const HalfMessage half = SendHalf("a");
  ASSERT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  Crash();
  Start();
  SendHeartbeat(*producer);
  EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess)
      << "the producer retries after a lost response";
  RunWithHeartbeats(*producer, seconds(60));
  EXPECT_EQ(checks->size(), 0u);
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

// After a timeout, a producer sends the message again and knows only the second half message.
TEST_F(TransactionsTest, SentTwice_IsDiscardedOnceAndALateCommitStillSucceeds) {
  BrokerOptions options = Options();
  options.transaction_check_max = 1;
  Start(options);
  const std::string checks_exhausted = "TRANSACTION_CHECK_TIMES\00199\002";
  const HalfMessage half = SendHalf("a", checks_exhausted);
  SendHalf("a", checks_exhausted);
  SendHalf("b");
  SendHalf("b");
  Stop();
  Run(seconds(10));
  Start(options);
  RegisterProducer(*caller_);
  RunWithHeartbeats(*caller_, seconds(35));
  Stop();
  Start(options);
  Run(seconds(5));
  EXPECT_EQ(Bodies("TRANS_CHECK_MAX_TIME_TOPIC", 0), (Texts{"a", "b"}));
  EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kServiceNotAvailable);
  for (int i = 0; i < 2; ++i) {
    Run(seconds(1));
    EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  }
  EXPECT_EQ(Bodies("T"), Texts{"a"});
  EXPECT_EQ(ListOpenTransactions().count, 0);
}

TEST_F(TransactionsTest, DifferentMessagesWithOneKey_EndIndependently) {
  Start();
  const auto send = [this](const char* topic, const char* body) {
    SendArguments arguments = HalfArguments("key", "TIMER_DELAY_SEC\0011\002");
    arguments.topic = topic;
    arguments.body = body;
    return HalfMessageOf("key", Send(arguments));
  };
  const HalfMessage halves[] = {send("T", "a"), send("T", "b"), send("T", "c"), send("U", "a")};
  EndTransaction(halves[0], kCommit);
  EndTransaction(halves[0], kCommit);
  EndTransaction(halves[1], kRollback);
  Stop();
  Start();
  Run(seconds(10));
  EXPECT_EQ(ListOpenTransactions().count, 2);
  EndTransaction(halves[2], kCommit);
  EndTransaction(halves[3], kCommit);
  Run(seconds(2));
  EXPECT_EQ(Bodies("T", 0), (Texts{"a", "c"}));
  EXPECT_EQ(Bodies("U", 0), Texts{"a"});
}

TEST_F(TransactionsTest, SentTwice_CommittedOnce_IsStoredOnceWithoutChecks) {
  Start();
  const auto producer = NewCaller("producer", "10.0.0.7");
  const auto checks = RegisterProducer(*producer);
  SendHalf("a");
  const HalfMessage second = SendHalf("a");
  ASSERT_EQ(EndTransaction(second, kCommit).code, ResponseCode::kSuccess);
  RunWithHeartbeats(*producer, seconds(60));
  EXPECT_EQ(checks->size(), 0u);
  EXPECT_EQ(ListOpenTransactions().count, 0);
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

// A send is acknowledged before its message is dispatched.
TEST_F(TransactionsTest, SentTwice_EndedBeforeBothAreDispatched_FirstEndWins) {
  Start();
  broker_env_->Stall("store-dispatch", seconds(1));
  const HalfMessage rolled_back[] = {SendHalf("a"), SendHalf("a")};
  const HalfMessage committed[] = {SendHalf("b"), SendHalf("b")};
  EXPECT_EQ(EndTransaction(rolled_back[0], kRollback).code, ResponseCode::kSuccess);
  EXPECT_EQ(EndTransaction(committed[1], kCommit).code, ResponseCode::kSuccess);
  EXPECT_EQ(EndTransaction(committed[0], kCommit).code, ResponseCode::kSuccess);
  Run(seconds(2));
  EXPECT_EQ(ListOpenTransactions().count, 1) << "a rollback ends only the half message that it names";
  EXPECT_EQ(EndTransaction(rolled_back[0], kCommit).code, ResponseCode::kIllegalOperation);
  EXPECT_EQ(EndTransaction(rolled_back[1], kRollback).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{"b"});
  EXPECT_EQ(EndTransaction(SendHalf("a"), kCommit).code, ResponseCode::kSuccess)
      << "a half message sent after the end starts a new transaction";
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), (Texts{"b", "a"}));
}

TEST_F(TransactionsTest, EndBeforeEarlierHalfIsDispatched_EarlierStaysOpenAfterCrash) {
  Start();
  broker_env_->Stall("store-dispatch", seconds(1));
  const HalfMessage earlier = SendHalf("a");
  EXPECT_EQ(EndTransaction(SendHalf("b"), kRollback).code, ResponseCode::kSuccess);
  Run(seconds(2));
  Crash();
  Start();
  Run(seconds(1));
  EXPECT_EQ(EndTransaction(earlier, kCommit).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(TransactionsTest, DelayOfATransaction_BeginsWithItsCommit) {
  Start();
  std::string delay;
  AppendProperty(delay, property::kDelayTimeLevel, "3");
  const HalfMessage half = SendHalf("a", delay);
  Run(seconds(12));
  ASSERT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  Run(seconds(9));
  EXPECT_EQ(Bodies("T"), Texts{});
  Run(seconds(2));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(TransactionsTest, CheckImmunityTime_DelaysTheCheckButDoesNotLimitCommits) {
  Start();
  const auto producer = NewCaller("producer", "10.0.0.7");
  const auto checks = RegisterProducer(*producer);
  std::string immunity;
  AppendProperty(immunity, property::kCheckImmunityTime, "20");
  const HalfMessage half = SendHalf("a", immunity);
  Run(milliseconds(19'900));
  EXPECT_EQ(checks->size(), 0u);
  Run(milliseconds(200));
  EXPECT_EQ(checks->size(), 1u);
  EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  producer->Oneway(CheckResponse(checks->at(0), kRollback));
  Run(seconds(1));
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

TEST_F(TransactionsTest, ManyOverdueTransactions_OneProducerReceivesEveryCheck) {
  Start();
  for (int i = 0; i < 500; ++i) SendHalf("m" + std::to_string(i));
  Run(seconds(60));
  const auto producer = NewCaller("producer", "10.0.0.7");
  const auto checks = RegisterProducer(*producer);
  Run(seconds(31));
  EXPECT_EQ(checks->size(), 500u);
}

TEST_F(TransactionsTest, HalfMessageIsCorrupt_StaysOpenAndDoesNotBlockOthers) {
  for (const bool restart : {false, true}) {
    Start();
    const HalfMessage corrupt = SendHalf(std::string(300, restart ? 'x' : 'y'));
    const HalfMessage intact = SendHalf(restart ? "second" : "first");
    Run(seconds(1));
    if (restart) Stop();
    broker_host_.disk.FlipBit("/data/commitlog/00000000000000000000", corrupt.log_offset + 200, 1);
    if (restart) Start();
    const auto producer = NewCaller(restart ? "later" : "sooner", restart ? "10.0.0.8" : "10.0.0.7");
    const auto checks = RegisterProducer(*producer);
    Run(seconds(10));
    ASSERT_EQ(checks->size(), 1u) << restart;
    EXPECT_EQ(Decode((*checks)[0]).at(0).body, intact.key);
    EXPECT_EQ(EndTransaction(intact, kCommit).code, ResponseCode::kSuccess);
    Run(seconds(1));
    EXPECT_EQ(Bodies("T").back(), intact.key);
    Stop();
    broker_host_.disk.FlipBit("/data/commitlog/00000000000000000000", corrupt.log_offset + 200, 1);
    Start();
    EXPECT_EQ(ListOpenTransactions().count, 1);
    EXPECT_EQ(EndTransaction(corrupt, kCommit).code, ResponseCode::kSuccess);
    Run(seconds(1));
    EXPECT_EQ(Bodies("T").back(), corrupt.key);
    Stop();
  }
}

TEST_F(TransactionsTest, NoOpenTransactions_NoBackgroundWork) {
  Start();
  const auto idle_steps = [this] {
    Run(seconds(600));
    const uint64_t before = scheduler_.steps();
    Run(seconds(600));
    return scheduler_.steps() - before;
  };
  ASSERT_EQ(Send({.body = "plain"}).code, ResponseCode::kSuccess);
  const uint64_t baseline = idle_steps();
  EXPECT_EQ(EndTransaction(SendHalf("a"), kCommit).code, ResponseCode::kSuccess);
  EXPECT_LE(idle_steps(), baseline + 10) << "other timers may fall on either side of the span";
}

TEST_F(TransactionsTest, RejectTransactionMessageIsSet_HalfMessageIsRejected) {
  BrokerOptions options = Options();
  options.reject_transaction_message = true;
  Start(options);
  EXPECT_EQ(Send(HalfArguments("a")).code, ResponseCode::kNoPermission);
}

// Tests with a log in the format that Apache's broker writes.
class ApacheTransactionLogTest : public TransactionsTest {
 protected:
  void OpenStore() {
    Start();
    Stop();
    StartProcess();
    born_ = broker_env_->clock().Wall();
    auto store = store::MessageStore::Open(*broker_env_, ToStoreOptions(Options()), {});
    ASSERT_TRUE(store.ok());
    store_ = *std::move(store);
  }
  void CloseStoreAndStart() {
    bool closed = false;
    store_->CloseAsync(seconds(5), [&closed](const Result<Done>&) { closed = true; });
    Run(seconds(1));
    EXPECT_TRUE(closed);
    store_.reset();
    Start();
  }
  HalfMessage Put(const std::string& topic, const std::string& body, const std::string& properties,
                  int32_t sys_flag = 0) {
    RecordFields fields;
    fields.topic = topic;
    fields.sys_flag = sys_flag;
    fields.body = body;
    fields.properties = properties;
    fields.born_time = born_;
    store::AppendRequest append;
    append.queue = {topic, 0};
    EXPECT_TRUE(AppendRecord(fields, append.draft).ok());
    HalfMessage half;
    append.done = [&half](Result<store::AppendReceipt> receipt) {
      ASSERT_TRUE(receipt.ok());
      half = {{}, receipt->queue_offset.value, receipt->log_offsets.back().value};
    };
    store_->Append(std::move(append));
    Run(milliseconds(10));
    return half;
  }
  HalfMessage PutHalf(const std::string& key, int32_t check_count) {
    std::string extra;
    AppendProperty(extra, property::kRealTopic, "T");
    AppendProperty(extra, property::kRealQueueId, "1");
    if (check_count > 0) AppendProperty(extra, property::kTransactionCheckTimes, std::to_string(check_count));
    HalfMessage half = Put(std::string(names::kTransHalfTopic), key, HalfArguments(key, extra).properties);
    half.key = key;
    return half;
  }
  void PutOp(const std::string& body) { Put(std::string(names::kTransOpHalfTopic), body, "TAGS\001d\002"); }

  std::unique_ptr<store::MessageStore> store_;
  WallTime born_{};
};

TEST_F(ApacheTransactionLogTest, OpenTransaction_IsTheLastCopyOfItsHalfMessage) {
  OpenStore();
  const HalfMessage first = PutHalf("a", 0);
  PutHalf("b", 0);
  PutHalf("c", 0);
  PutHalf("a", 1);
  PutOp("1,2,");
  PutHalf("a", 2);
  CloseStoreAndStart();
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  const auto open = ListOpenTransactions();
  ASSERT_EQ(open.count, 1);
  EXPECT_EQ(open.transactions[0].msg_id, "a");
  EXPECT_EQ(open.transactions[0].queue_offset, 4);
  EXPECT_EQ(open.transactions[0].check_count, 2);
  // The producer refers to the first copy, because it has not responded to any check yet.
  EXPECT_EQ(EndTransaction(first, kCommit).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(ListOpenTransactions().count, 0);
  EXPECT_EQ(Bodies("T"), Texts{"a"});
}

// Apache's broker buffers its op messages in memory for 3 s, so a crash can lose them.
TEST_F(ApacheTransactionLogTest, CommittedWithoutAnOpMessage_IsResolvedWithoutAProducer) {
  OpenStore();
  PutHalf("a", 0);
  PutHalf("b", 0);
  Put("T", "a", HalfArguments("a").properties, kCommit);
  CloseStoreAndStart();
  ASSERT_EQ(CreateTopic("T").code, ResponseCode::kSuccess);
  Run(seconds(10));
  const auto open = ListOpenTransactions();
  ASSERT_EQ(open.count, 1);
  EXPECT_EQ(open.transactions[0].msg_id, "b");
  EXPECT_EQ(open.transactions[0].last_check, "no producer");
  EXPECT_EQ(open.transactions[0].check_count, 0);
}

TEST_F(ApacheTransactionLogTest, ReappendedHalfMessage_KeepsItsOriginalAge) {
  OpenStore();
  Run(seconds(100));
  PutHalf("a", 1);
  CloseStoreAndStart();
  const auto open = ListOpenTransactions();
  ASSERT_EQ(open.count, 1);
  EXPECT_GE(open.transactions[0].age_ms, 100'000);
}

}  // namespace
}  // namespace orbitmq::broker
