// SPDX-License-Identifier: Apache-2.0
// The topic attribute dedup.window on a single broker, as producers see it.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/config/limits.h"
#include "common/base/strings.h"
#include "store/api/limits.h"
#include "test/broker/transaction/transactions_fixture.h"

namespace orbitmq::broker {
namespace {

class DedupTest : public TransactionsTest {
 protected:
  using PendingReply = std::shared_ptr<std::optional<Command>>;

  void Open(BrokerOptions options = Options(), const std::string& more_attributes = {}) {
    Start(std::move(options));
    ASSERT_EQ(CreateTopic("T", 4, 6, "+dedup.window=60" + more_attributes).code, ResponseCode::kSuccess);
  }
  static BrokerOptions SyncFlush() {
    BrokerOptions options = Options();
    options.flush_disk_type = store::FlushMode::kSync;
    return options;
  }
  static std::string Property(std::string_view name, std::string_view value) {
    std::string properties;
    AppendProperty(properties, name, value);
    return properties;
  }
  // A message for queue 1 whose body is its id.
  static SendArguments Message(const std::string& id, const std::string& extra = {}) {
    return {.body = id, .properties = Property(property::kUniqueKey, id) + extra, .queue_id = 1};
  }
  static SendArguments Batch(const Texts& ids) {
    SendArguments batch = Message("batch");
    batch.body.clear();
    batch.code = RequestCode::kSendBatchMessage;
    batch.batch = true;
    for (const std::string& id : ids)
      AppendBatchEntry({.flag = 0, .body = id, .properties = Message(id).properties}, batch.body);
    return batch;
  }
  static proto::SendMessageResponseHeader HeaderOf(const Command& reply) {
    EXPECT_EQ(reply.code, ResponseCode::kSuccess) << reply.remark;
    const auto header = proto::DecodeHeader<proto::SendMessageResponseHeader>(reply);
    return header.ok() ? *header : proto::SendMessageResponseHeader{};
  }
  static std::string ResultOf(const Command& reply) {
    const auto header = HeaderOf(reply);
    return StrCat(header.msg_id, " ", header.queue_id, " ", header.queue_offset, " ", header.transaction_id,
                  " ", header.recall_handle, " ", header.batch_uniq_id);
  }
  PendingReply SendAsync(const SendArguments& send) {
    return caller_->CallAsync(SendRequest(send), seconds(30));
  }
  Texts Stored(int32_t queue_id = 1) {
    Run(seconds(1));
    return Bodies("T", queue_id);
  }
};

TEST_F(DedupTest, Retry_ToAnotherQueue_GetsTheFirstResult) {
  Open();
  Send(Message("before"));
  const std::string first = ResultOf(Send(Message("a")));
  SendArguments retry = Message("a");
  retry.queue_id = 2;
  EXPECT_EQ(ResultOf(Send(retry)), first);
  EXPECT_EQ(Stored(), (Texts{"before", "a"}));
  EXPECT_EQ(Stored(2), Texts{});
}

TEST_F(DedupTest, Window_StartsAtTheFirstSend) {
  Open();
  Send(Message("a"));
  Run(seconds(58));
  Send(Message("a"));
  EXPECT_EQ(Stored(), Texts{"a"});
  Run(seconds(2));
  Send(Message("a"));
  EXPECT_EQ(Stored(), (Texts{"a", "a"}));
}

TEST_F(DedupTest, OtherTopicsKeysAndMessagesWithoutId_AreNotDuplicates) {
  Open();
  ASSERT_EQ(CreateTopic("U", 4, 6, "+dedup.window=60").code, ResponseCode::kSuccess);
  SendArguments other = Message("a");
  other.topic = "U";
  Send(other);
  Send(Message("b", Property(property::kKeys, "a")));
  Send(Message("a"));
  for (int i = 0; i < 2; ++i) Send({.body = "no id", .queue_id = 1});
  EXPECT_EQ(Stored(), (Texts{"b", "a", "no id", "no id"}));
}

TEST_F(DedupTest, Attribute_AppliesToEarlierMessagesAndCanBeTurnedOff) {
  Start();
  Send(Message("a"));
  Send(Message("a"));
  for (const char* change : {"+dedup.window=60", "+dedup.window=0", "-dedup.window"}) {
    ASSERT_EQ(CreateTopic("T", 4, 6, change).code, ResponseCode::kSuccess);
    Send(Message("a"));
  }
  EXPECT_EQ(Stored().size(), 4u);
}

TEST_F(DedupTest, Attribute_InvalidValueOrTopic_IsRejected) {
  Start();
  for (const char* value : {"-1", "86401", "1m", "1.5", ""}) {
    EXPECT_NE(CreateTopic("T", 4, 6, StrCat("+dedup.window=", value)).remark.find("seconds from 0"),
              std::string::npos)
        << value;
  }
  for (const char* topic : {"%RETRY%G", "%DLQ%G"})
    EXPECT_EQ(CreateTopic(topic, 1, 6, "+dedup.window=1").code, ResponseCode::kInvalidParameter);
}

TEST_F(DedupTest, WithoutKeyIndex_AttributeIsRejectedAndOldTopicsStillWork) {
  Open();
  Stop();
  BrokerOptions options = Options();
  options.message_index_enable = false;
  Start(options);
  EXPECT_TRUE(Logged("dedup.window has no effect"));
  EXPECT_NE(CreateTopic("U", 4, 6, "+dedup.window=1").remark.find("messageIndexEnable"), std::string::npos);
  EXPECT_EQ(CreateTopic("T", 8).code, ResponseCode::kSuccess);
  EXPECT_EQ(Send(Message("a")).code, ResponseCode::kSuccess);
}

TEST_F(DedupTest, ReusedIdWithAnotherBody_IsDroppedWithAWarning) {
  Open();
  SendArguments send = Message("a");
  Send(send);
  Send(send);
  EXPECT_FALSE(Logged("a different body"));
  send.body = "changed";
  EXPECT_EQ(Send(send).code, ResponseCode::kSuccess);
  EXPECT_TRUE(Logged("a different body"));
  EXPECT_EQ(Stored(), Texts{"a"});
}

TEST_F(DedupTest, GeneratedId_IsADuplicateOnlyWithTheSameBodyTagAndKeys) {
  Open();
  Texts expected;
  for (const std::string& id : {std::string(32, 'a'), "01" + std::string(32, 'B'), std::string(56, '7')}) {
    SendArguments other_body = Message(id);
    other_body.body = "other";
    const SendArguments sends[] = {Message(id), other_body, Message(id, Property(property::kTags, "t")),
                                   Message(id, Property(property::kKeys, "k"))};
    Texts results;
    for (const SendArguments& send : sends) {
      results.push_back(ResultOf(Send(send)));
      expected.push_back(send.body);
    }
    for (size_t i = 0; i < results.size(); ++i) EXPECT_EQ(ResultOf(Send(sends[i])), results[i]);
  }
  EXPECT_EQ(Stored(), expected);
}

TEST_F(DedupTest, ApplicationsId_DecidesAloneForEveryClient) {
  Open();
  for (const char* body : {"one", "two"}) {
    SendArguments send = Message("order-00000000000000000000000042");
    send.body = body;
    Command request = SendRequest(send);
    request.language = proto::Language::kGo;
    EXPECT_EQ(caller_->Call(std::move(request)).code, ResponseCode::kSuccess);
  }
  EXPECT_EQ(Stored(), Texts{"one"});
}

TEST_F(DedupTest, ManyCollisions_RetryIsRecognizedOrRejected) {
  Open();
  const SendArguments original = Message(std::string(32, 'A'));
  const std::string first = ResultOf(Send(original));
  const auto collide = [&](size_t count) {
    SendArguments batch = Batch({});
    batch.queue_id = 2;
    // Repeats within one batch are all stored.
    const std::string body = StrCat(count);
    for (size_t i = 0; i < count; ++i)
      AppendBatchEntry({.flag = 0, .body = body, .properties = original.properties}, batch.body);
    EXPECT_EQ(Send(batch).code, ResponseCode::kSuccess);
  };
  collide(40);
  EXPECT_EQ(ResultOf(Send(original)), first);
  collide(limits::kQueryFilteredRecordsMax - 40);
  EXPECT_EQ(Send(original).code, ResponseCode::kSystemBusy);
  EXPECT_EQ(Stored().size(), 1u);
}

TEST_F(DedupTest, Window_SurvivesRestartsAndCrashes) {
  Open(SyncFlush());
  const std::string first = ResultOf(Send(Message("a")));
  Stop();
  Start(SyncFlush());
  EXPECT_EQ(ResultOf(Send(Message("a"))), first);
  for (const auto loss : {sim::SimEnv::Loss::kProcess, sim::SimEnv::Loss::kPower}) {
    const SendArguments send = Message(StrCat(static_cast<int>(loss)));
    const std::string result = ResultOf(Send(send));
    Crash(loss);
    Start(SyncFlush());
    EXPECT_EQ(ResultOf(Send(send)), result);
  }
  EXPECT_EQ(Stored().size(), 3u);
}

TEST_F(DedupTest, OriginalIsNotIndexedYet_RetriesWaitWithoutDelayingOthers) {
  Open();
  broker_env_->Stall("store-dispatch", seconds(1));
  const std::string first = ResultOf(Send(Message("a")));
  const PendingReply retries[] = {SendAsync(Message("a")), SendAsync(Message("a"))};
  EXPECT_EQ(HeaderOf(Send(Message("b"))).queue_offset, 1);
  for (const PendingReply& retry : retries) EXPECT_FALSE(retry->has_value());
  Run(seconds(2));
  for (const PendingReply& retry : retries) EXPECT_EQ(ResultOf(retry->value()), first);
  EXPECT_EQ(Stored(), (Texts{"a", "b"}));
}

TEST_F(DedupTest, OriginalStaysUnindexed_RetryIsRejectedAsBusy) {
  Open();
  broker_env_->Stall("store-dispatch", seconds(8));
  Send(Message("a"));
  const Command retry = Send(Message("a"));
  EXPECT_EQ(retry.code, ResponseCode::kSystemBusy);
  EXPECT_NE(retry.remark.find("an earlier attempt"), std::string::npos) << retry.remark;
  Run(seconds(8));
  EXPECT_EQ(Send(Message("a")).code, ResponseCode::kSuccess);
  EXPECT_EQ(Stored(), Texts{"a"});
}

TEST_F(DedupTest, OriginalIsNotReplicated_RetryIsNoSuccess) {
  BrokerOptions options = Options();
  options.in_sync_replicas = 2;
  Open(options);
  caller_->Oneway(SendRequest(Message("a")));
  Run(std::chrono::seconds(1));
  EXPECT_NE(Send(Message("a")).code, ResponseCode::kSuccess);
  EXPECT_EQ(Stored(), Texts{"a"});
}

TEST_F(DedupTest, RejectedSend_DoesNotSuppressItsRetry) {
  BrokerOptions options = Options();
  options.send_without_wait_enable = true;
  options.min_in_sync_replicas = 2;
  Open(options);
  ASSERT_EQ(Send(Message("a")).code, ResponseCode::kServiceNotAvailable);
  EXPECT_EQ(Send(Message("a", Property(property::kWaitStoreMsgOk, "false"))).code, ResponseCode::kSuccess);
  EXPECT_EQ(Stored(), Texts{"a"});
}

TEST_F(DedupTest, UnreadableIndex_RejectsInsteadOfStoringAgain) {
  Open();
  Send(Message("a"));
  Run(seconds(5));
  broker_host_.disk.FailReads(true);
  EXPECT_EQ(Send(Message("a")).code, ResponseCode::kSystemBusy);
  broker_host_.disk.FailReads(false);
  EXPECT_EQ(Stored(), Texts{"a"});
}

TEST_F(DedupTest, StalledLookups_AreBoundedAndSpareOtherTopics) {
  Open();
  broker_env_->Stall("bk-dedup", seconds(4));
  SendArguments large = Message("a");
  large.body.assign(size_t{1} << 20, 'x');
  std::vector<PendingReply> replies;
  // One connection may have only half as many bytes in flight.
  const std::unique_ptr<Caller> producers[] = {NewCaller("p0", "10.0.0.20"), NewCaller("p1", "10.0.0.21"),
                                               NewCaller("p2", "10.0.0.22")};
  for (int64_t bytes = 0; bytes <= limits::kDedupQueueBytesMax; bytes += std::ssize(large.body)) {
    replies.push_back(producers[replies.size() % 3]->CallAsync(SendRequest(large), seconds(30)));
    Run(milliseconds(10));
  }
  EXPECT_EQ(Send({.topic = "Other"}).code, ResponseCode::kSuccess);
  EXPECT_NE(replies.back()->value().remark.find("too many sends"), std::string::npos);
  Run(seconds(4));
  for (const PendingReply& reply : replies) EXPECT_EQ(reply->value().code, ResponseCode::kSystemBusy);
  EXPECT_EQ(Send(Message("a")).code, ResponseCode::kSuccess);
  EXPECT_EQ(Stored(), Texts{"a"});
}

TEST_F(DedupTest, QueuedSendsOfOneClient_DoNotGoAheadOfAnotherClient) {
  Open();
  const std::unique_ptr<Caller> flooder = NewCaller("flooder", "10.0.0.20");
  broker_env_->Stall("bk-dedup", seconds(1));
  for (int i = 0; i < 50; ++i) flooder->CallAsync(SendRequest(Message(StrCat(i))), seconds(30));
  Run(milliseconds(100));
  EXPECT_EQ(HeaderOf(Send(Message("a"))).queue_offset, 1);
}

TEST_F(DedupTest, IdThatIsARepeatedKeyOfALargeMessage_IsAccepted) {
  Open();
  SendArguments large = Message("large", Property(property::kKeys, Join(Texts(200, "a"), " ")));
  large.body.assign(size_t{1} << 20, 'x');
  large.queue_id = 2;
  ASSERT_EQ(Send(large).code, ResponseCode::kSuccess);
  Run(seconds(1));
  EXPECT_EQ(Send(Message("a")).code, ResponseCode::kSuccess);
}

TEST_F(DedupTest, DeletedTopic_ForgetsItsIds) {
  Open();
  const SendArguments delayed = Message("later", Property(property::kDelayTimeLevel, "2"));
  Send(Message("a"));
  Send(delayed);
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  ASSERT_EQ(CreateTopic("T", 4, 6, "+dedup.window=60").code, ResponseCode::kSuccess);
  for (int i = 0; i < 2; ++i) {
    Send(Message("a"));
    Send(delayed);
  }
  Run(seconds(6));
  EXPECT_EQ(Stored(), (Texts{"a", "later"}));
}

TEST_F(DedupTest, Batch_StoresOnlyItsNewMessages) {
  Open();
  const Command first = Send(Batch({"a", "b"}));
  EXPECT_EQ(ResultOf(Send(Batch({"a", "b"}))), ResultOf(first));
  const std::string ids = HeaderOf(Send(Batch({"c", "a", "b", "d"}))).msg_id;
  EXPECT_EQ(ids, StrCat(HeaderOf(Send(Message("c"))).msg_id, ",", HeaderOf(first).msg_id, ",",
                        HeaderOf(Send(Message("d"))).msg_id));
  EXPECT_EQ(Stored(), (Texts{"a", "b", "c", "d"}));
}

TEST_F(DedupTest, InnerBatch_IsRecognizedByItsBatchId) {
  Open(Options(), ",+queue.type=BatchCQ");
  const std::string first = ResultOf(Send(Batch({"a", "b"})));
  EXPECT_EQ(ResultOf(Send(Batch({"a", "b"}))), first);
  EXPECT_EQ(HeaderOf(Send(Message("c"))).queue_offset, 2);
}

TEST_F(DedupTest, DelayedAndTimerMessages_AreDeliveredOnce) {
  Open();
  const std::string due = StrCat(broker_env_->clock().WallMillis() + 7000);
  const SendArguments sends[] = {Message("level", Property(property::kDelayTimeLevel, "1")),
                                 Message("after", Property(property::kTimerDelaySec, "4")),
                                 Message("at", Property(property::kTimerDeliverMs, due))};
  std::vector<std::string> results;
  for (const SendArguments& send : sends) results.push_back(ResultOf(Send(send)));
  for (const Duration pause : {milliseconds(100), milliseconds(10'000)}) {
    Run(pause);
    for (size_t i = 0; i < results.size(); ++i) EXPECT_EQ(ResultOf(Send(sends[i])), results[i]);
  }
  Run(seconds(10));
  EXPECT_EQ(Stored(), (Texts{"level", "after", "at"}));
}

TEST_F(DedupTest, TimerOfAnotherTopic_IsNotAnOriginal) {
  Open();
  SendArguments send = Message("a", Property(property::kTimerDelaySec, "5"));
  for (const char* topic : {"Other", "T"}) {
    send.topic = topic;
    Send(send);
  }
  Run(seconds(10));
  EXPECT_EQ(Stored(), Texts{"a"});
}

TEST_F(DedupTest, LateRetry_DoesNotUndoARecall) {
  Open();
  const SendArguments send = Message("a", Property(property::kTimerDelaySec, "5"));
  const proto::RecallMessageRequestHeader recall{.topic = "T",
                                                 .recall_handle = HeaderOf(Send(send)).recall_handle};
  ASSERT_EQ(caller_->Call(RequestCode::kRecallMessage, recall).code, ResponseCode::kSuccess);
  Run(seconds(2));
  EXPECT_EQ(HeaderOf(Send(send)).recall_handle, recall.recall_handle);
  Run(seconds(10));
  EXPECT_EQ(Stored(), Texts{});
}

TEST_F(DedupTest, RolledBackHalfMessage_DoesNotSuppressALaterTransaction) {
  Open();
  EXPECT_EQ(EndTransaction(SendHalf("a"), kRollback).code, ResponseCode::kSuccess);
  EXPECT_EQ(EndTransaction(SendHalf("a"), kCommit).code, ResponseCode::kSuccess);
  EXPECT_EQ(Stored(), Texts{"a"});
}

TEST_F(DedupTest, RetriedHalfMessage_IsCommittedOnce) {
  Open();
  const HalfMessage attempts[] = {SendHalf("a"), SendHalf("a")};
  for (const HalfMessage& half : attempts)
    EXPECT_EQ(EndTransaction(half, kCommit).code, ResponseCode::kSuccess);
  EXPECT_EQ(Stored(), Texts{"a"});
}

TEST_F(DedupTest, CommittedTransaction_SuppressesItsHalfMessage) {
  Open();
  SendHalf("other");
  const HalfMessage first = SendHalf("a");
  EXPECT_EQ(EndTransaction(first, kCommit).code, ResponseCode::kSuccess);
  Run(seconds(1));
  const HalfMessage again = SendHalf("a");
  EXPECT_EQ(again.log_offset, first.log_offset);
  EXPECT_EQ(again.queue_offset, first.queue_offset);
  EXPECT_EQ(EndTransaction(again, kCommit).code, ResponseCode::kSuccess);
  EXPECT_EQ(Stored(), Texts{"a"});
}

TEST_F(DedupTest, ConsumerRetry_IsStillRedelivered) {
  Open();
  Send(Message("a"));
  Run(seconds(1));
  const int64_t at = PullAll("T", 1).at(0).log_offset;
  for (int i = 0; i < 2; ++i) ASSERT_EQ(SendBack(at, 1).code, ResponseCode::kSuccess);
  Run(seconds(3));
  EXPECT_EQ(PullAll("%RETRY%G").size(), 2u);
}

}  // namespace
}  // namespace orbitmq::broker
