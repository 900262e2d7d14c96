// SPDX-License-Identifier: Apache-2.0
// Encoding of outgoing messages, decoding of received ones, the process queue and consume statistics.
#include <limits>
#include <set>

#include <gtest/gtest.h>

#include "client/group/consume_stats.h"
#include "client/group/process_queue.h"
#include "client/message/outgoing_message.h"
#include "client/message/received_rep.h"
#include "common/message/compression.h"
#include "common/message/message_properties.h"
#include "common/message/recall_handle.h"
#include "common/message/sys_flag.h"

namespace orbitmq::client {
namespace {

class FixedClock final : public Clock {
 public:
  MonoTime Monotonic() const override { return MonoTime{}; }
  WallTime Wall() const override { return FromEpochMillis(1700000000000); }
};

class OutgoingTest : public testing::Test {
 protected:
  FixedClock clock_;
  UniqueIdGenerator ids_{{"10.0.0.1", 77}, Random(1), clock_};
  EncodingRules rules_;
  static Message Valid() {
    Message message;
    message.topic = "T";
    message.body = "hello";
    return message;
  }
  std::string Rejection(const Message& message) {
    const auto out = EncodeMessage(message, rules_, ids_);
    EXPECT_EQ(out.status().code(), StatusCode::kInvalidArgument);
    return out.status().ToString();
  }
};

TEST_F(OutgoingTest, Encode_AllFields_BecomeProperties) {
  Message message = Valid();
  message.tag = "TagA";
  message.keys = {"k1", "k2"};
  message.properties["mine"] = "1";
  message.delay_level = 3;
  message.flag = 9;
  const auto out = EncodeMessage(message, rules_, ids_);
  ASSERT_TRUE(out.ok()) << out.status().ToString();
  EXPECT_EQ(FindProperty(out->properties, property::kTags), "TagA");
  EXPECT_EQ(FindProperty(out->properties, property::kKeys), "k1 k2");
  EXPECT_EQ(FindProperty(out->properties, property::kDelayTimeLevel), "3");
  EXPECT_EQ(FindProperty(out->properties, property::kWaitStoreMsgOk), "true");
  EXPECT_EQ(FindProperty(out->properties, property::kUniqueKey), out->message_id);
  EXPECT_EQ(FindProperty(out->properties, "mine"), "1");
  EXPECT_EQ(out->flag, 9);
  EXPECT_EQ(out->body.view(), "hello");
}

TEST_F(OutgoingTest, Encode_BadMessages_NameTheField) {
  const auto with = [](auto change) {
    Message message = Valid();
    change(message);
    return message;
  };
  EXPECT_NE(Rejection(with([](Message& m) { m.topic = ""; })).find("topic"), std::string::npos);
  EXPECT_NE(Rejection(with([](Message& m) { m.topic = "a b"; })).find("topic"), std::string::npos);
  EXPECT_NE(Rejection(with([](Message& m) { m.topic = std::string(128, 't'); })).find("topic"),
            std::string::npos);
  EXPECT_NE(Rejection(with([](Message& m) { m.topic = "SCHEDULE_TOPIC_XXXX"; })).find("topic"),
            std::string::npos);
  EXPECT_NE(Rejection(with([](Message& m) { m.body = ""; })).find("body"), std::string::npos);
  EXPECT_NE(Rejection(with([](Message& m) { m.body.resize((4 << 20) + 1); })).find("body"),
            std::string::npos);
  EXPECT_NE(Rejection(with([](Message& m) { m.tag = "a\x02"; })).find("tag"), std::string::npos);
  EXPECT_NE(Rejection(with([](Message& m) { m.keys = {"a b"}; })).find("keys"), std::string::npos);
  EXPECT_NE(Rejection(with([](Message& m) { m.keys = {""}; })).find("keys"), std::string::npos);
  EXPECT_NE(Rejection(with([](Message& m) { m.properties["UNIQ_KEY"] = "x"; })).find("properties"),
            std::string::npos);
  EXPECT_NE(Rejection(with([](Message& m) { m.properties["a"] = ""; })).find("properties"),
            std::string::npos);
  EXPECT_NE(
      Rejection(with([](Message& m) { m.properties["a"] = std::string(40000, 'x'); })).find("properties"),
      std::string::npos);
  EXPECT_NE(Rejection(with([](Message& m) { m.delay_level = 19; })).find("delay_level"), std::string::npos);
}

TEST_F(OutgoingTest, Encode_DeliveryTimes_BecomeTheProtocolsProperties) {
  Message message = Valid();
  message.deliver_at = FromEpochMillis(1700000001234);
  auto out = EncodeMessage(message, rules_, ids_);
  ASSERT_TRUE(out.ok()) << out.status().ToString();
  EXPECT_EQ(FindProperty(out->properties, property::kTimerDeliverMs), "1700000001234");
  EXPECT_EQ(FindProperty(out->properties, property::kTimerDelayMs), std::nullopt);
  message.deliver_at = {};
  message.deliver_after = std::chrono::minutes(2);
  out = EncodeMessage(message, rules_, ids_);
  ASSERT_TRUE(out.ok()) << out.status().ToString();
  EXPECT_EQ(FindProperty(out->properties, property::kTimerDelayMs), "120000");
  EXPECT_EQ(FindProperty(out->properties, property::kTimerDeliverMs), std::nullopt);
}

TEST_F(OutgoingTest, Encode_BadDeliveryTimes_NameFieldAndLimit) {
  const int64_t nanoseconds = 1'700'000'000'000'000'000;
  const auto at = [this](int64_t ms) {
    Message message = Valid();
    message.deliver_at = FromEpochMillis(ms);
    return Rejection(message);
  };
  const auto after = [this](int64_t ms) {
    Message message = Valid();
    message.deliver_after = Millis(ms);
    return Rejection(message);
  };
  for (const int64_t ms : {int64_t{-1}, nanoseconds, std::numeric_limits<int64_t>::min()}) {
    EXPECT_NE(at(ms).find("Message::deliver_at is " + std::to_string(ms)), std::string::npos);
    EXPECT_NE(at(ms).find("0..253402300799999"), std::string::npos);
    EXPECT_NE(after(ms).find("Message::deliver_after is " + std::to_string(ms)), std::string::npos);
    EXPECT_NE(after(ms).find("0..3155760000000"), std::string::npos);
  }
}

TEST_F(OutgoingTest, Encode_Priority_IsRejectedWhereBrokersWouldIgnoreIt) {
  Message message = Valid();
  message.priority = 0;
  EXPECT_EQ(FindProperty(EncodeMessage(message, rules_, ids_).value().properties, "_SYS_MSG_PRIORITY_"), "0");
  EXPECT_EQ(EncodeHalfMessage(message, "p", rules_, ids_).status().text(),
            "Message::priority is not supported in a transaction");
  EXPECT_TRUE(EncodeMessages({Valid(), message}, rules_, ids_)
                  .status()
                  .text()
                  .ends_with("Message::priority is not supported in a batch"));
  message.delay_level = 1;
  EXPECT_NE(Rejection(message).find("cannot be combined with Message::delay_level"), std::string::npos);
  message = Valid();
  message.priority = -1;
  EXPECT_NE(Rejection(message).find("Message::priority is -1"), std::string::npos);
  message = Valid();
  message.properties = {{"_SYS_MSG_PRIORITY_", "1"}};
  EXPECT_NE(Rejection(message).find("reserved"), std::string::npos);
}

TEST_F(OutgoingTest, Encode_SeveralDelays_AreRejected) {
  for (int fields = 0; fields < 8; ++fields) {
    Message message = Valid();
    if ((fields & 1) != 0) message.delay_level = 1;
    if ((fields & 2) != 0) message.deliver_at = FromEpochMillis(1700000000000);
    if ((fields & 4) != 0) message.deliver_after = Millis(1);
    const bool at_most_one = fields == 0 || fields == 1 || fields == 2 || fields == 4;
    EXPECT_EQ(EncodeMessage(message, rules_, ids_).ok(), at_most_one) << fields;
    // Apache's broker would lose the topic of such a message.
    const auto half = EncodeHalfMessage(message, "p", rules_, ids_);
    EXPECT_EQ(half.ok(), fields == 0) << fields;
    if (at_most_one && fields != 0) {
      EXPECT_NE(half.status().text().find("not supported in a transaction"), std::string::npos);
    }
    const auto batch = EncodeMessages({Valid(), message}, rules_, ids_);
    EXPECT_EQ(batch.ok(), fields == 0) << fields;
  }
}

TEST_F(OutgoingTest, EncodeHalf_SetsTransactionProperties) {
  const auto half = EncodeHalfMessage(Valid(), "payments", rules_, ids_);
  ASSERT_TRUE(half.ok()) << half.status().ToString();
  EXPECT_EQ(FindProperty(half->properties, property::kTransactionPrepared), "true");
  EXPECT_EQ(FindProperty(half->properties, property::kProducerGroup), "payments");
  EXPECT_EQ(TransactionTypeOf(half->sys_flag), TransactionType::kPrepared);
  // The two transaction properties count towards the size limit.
  Message message = Valid();
  message.properties["a"] = std::string(32'767 - 80, 'x');
  EXPECT_TRUE(EncodeMessage(message, rules_, ids_).ok());
  EXPECT_EQ(EncodeHalfMessage(message, std::string(120, 'g'), rules_, ids_).status().code(),
            StatusCode::kInvalidArgument);
}

TEST_F(OutgoingTest, Encode_PropertiesTooLarge_NamesTheLimitOfEachBroker) {
  Message message = Valid();
  message.properties["a"] = std::string(40'000, 'x');
  EXPECT_PRED_FORMAT2(testing::IsSubstring, "at most 31000, and Apache's 32767", Rejection(message));
}

TEST(RecallHandle, Parse_HandleFromApacheBroker_Succeeds) {
  const auto target = ParseRecallHandle(
      "djEgVGltMTc5ODAxNjI0NCBicm9rZXItYSAxNzk4MDE2MjQ3MDAxIEZEMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAyMUIxRT"
      "RF"
      "MEUyRjJBNzMzN0VDOEQwMDAx");
  ASSERT_TRUE(target.ok()) << target.status().ToString();
  EXPECT_EQ(target->topic, "Tim1798016244");
  EXPECT_EQ(target->broker_name, "broker-a");
}

TEST(RecallHandle, Parse_Malformed_IsRejected) {
  // The last two decode to "v2 T b 1 U" and "v1 T b 1".
  for (const char* text : {"", "=", "no handle", "djEg", "\x01", "djIgVCBiIDEgVQ==", "djEgVCBiIDE="}) {
    EXPECT_EQ(ParseRecallHandle(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
}

// A subscription, here and in the Java client, splits its expression at "||" and trims each tag.
TEST_F(OutgoingTest, Encode_TagsThatCannotBeSubscribedTo_AreRejected) {
  Message message = Valid();
  for (const char* tag : {"a || b", "a||b", " a", "a ", "\ta", "||", " "}) {
    message.tag = tag;
    EXPECT_NE(Rejection(message).find("Message::tag"), std::string::npos) << tag;
  }
  // "*" is valid, because the Java client parses "a || *" as two tags.
  for (const char* tag : {"a b", "a|b", "|", "*", "", "price > 5"}) {
    message.tag = tag;
    EXPECT_TRUE(EncodeMessage(message, rules_, ids_).ok()) << tag;
  }
}

TEST_F(OutgoingTest, Encode_Compression_EveryCodecRoundTrips) {
  const std::pair<BodyCompression, Compression> kinds[] = {{BodyCompression::kZlib, Compression::kZlib},
                                                           {BodyCompression::kLz4, Compression::kLz4},
                                                           {BodyCompression::kZstd, Compression::kZstd}};
  for (const auto& [wanted, used] : kinds) {
    rules_.compression = wanted;
    Message message = Valid();
    message.body = std::string(5000, 'x');
    const auto out = EncodeMessage(message, rules_, ids_);
    ASSERT_TRUE(out.ok());
    EXPECT_EQ(*CompressionOf(out->sys_flag), used);
    EXPECT_EQ(*Decompress(out->body.view(), used, 10000), message.body);
  }
}

TEST_F(OutgoingTest, Encode_SmallOrIncompressibleBody_IsNotCompressed) {
  rules_.compression = BodyCompression::kZlib;
  Message message = Valid();
  message.body = std::string(4095, 'x');
  EXPECT_EQ(EncodeMessage(message, rules_, ids_)->sys_flag, 0);
  Random random(5);
  message.body.clear();
  for (int i = 0; i < 8192; ++i) message.body.push_back(static_cast<char>(random.Next()));
  EXPECT_EQ(EncodeMessage(message, rules_, ids_)->sys_flag, 0);
  message.body.replace(0, 3000, 3000, 'x');
  EXPECT_EQ(EncodeMessage(message, rules_, ids_)->sys_flag, 0) << "only a sample is tried";
  rules_.compression = BodyCompression::kNone;
  message.body = std::string(50000, 'x');
  EXPECT_EQ(EncodeMessage(message, rules_, ids_)->sys_flag, 0);
}

TEST_F(OutgoingTest, EncodeBatch_ChecksEveryMember) {
  EXPECT_EQ(EncodeMessages({}, rules_, ids_).status().code(), StatusCode::kInvalidArgument);
  std::vector<Message> batch(3, Valid());
  const auto good = EncodeMessages(batch, rules_, ids_);
  ASSERT_TRUE(good.ok());
  const auto entries = DecodeBatch(good->body.view(), 10);
  ASSERT_TRUE(entries.ok());
  EXPECT_EQ(entries->size(), 3u);
  std::set<std::string_view> unique;
  for (const BatchEntry& entry : *entries)
    unique.insert(*FindProperty(entry.properties, property::kUniqueKey));
  EXPECT_EQ(unique.size(), 3u);
  const auto rejected = [&](auto change) {
    auto bad = batch;
    change(bad[1]);
    const auto out = EncodeMessages(bad, rules_, ids_);
    EXPECT_EQ(out.status().code(), StatusCode::kInvalidArgument);
    EXPECT_NE(out.status().text().find("message 1 of the batch"), std::string_view::npos)
        << out.status().ToString();
  };
  rejected([](Message& m) { m.topic = "U"; });
  rejected([](Message& m) { m.delay_level = 1; });
  rejected([](Message& m) { m.wait_store_ok = false; });
  rejected([](Message& m) { m.body = ""; });
  rules_.message_bytes_max = 200;
  EXPECT_EQ(EncodeMessages(batch, rules_, ids_).status().code(), StatusCode::kInvalidArgument);
}

std::string Record(const std::string& body, const std::string& properties, int32_t sys_flag, int64_t offset) {
  RecordFields fields;
  fields.topic = "%RETRY%g";
  fields.body = body;
  fields.properties = properties;
  fields.sys_flag = sys_flag;
  fields.reconsume_times = 2;
  fields.store_host = *ParseHostAddress("10.0.0.1", 10911);
  RecordDraft draft{.bytes = {}, .record_count = 0, .crc = RecordCrc::kNone};
  EXPECT_TRUE(AppendRecord(fields, draft).ok());
  PatchRecord(draft.bytes.data(), {{offset}, {1000}, FromEpochMillis(5)}, draft.crc);
  return draft.bytes;
}

TEST(ReceivedTest, Decode_RestoresTopicAndIds) {
  std::string properties;
  AppendProperty(properties, property::kRetryTopic, "Orders");
  AppendProperty(properties, property::kUniqueKey, "UK");
  AppendProperty(properties, property::kTags, "t");
  const MessageQueue queue{"%RETRY%g", "a", 3};
  const auto pulled = DecodePulled(Bytes(Record("body", properties, 0, 7)), queue, 100);
  ASSERT_TRUE(pulled.status.ok());
  ASSERT_EQ(pulled.messages.size(), 1u);
  const ReceivedMessage& message = pulled.messages[0];
  EXPECT_EQ(message.topic(), "Orders");
  EXPECT_EQ(message.message_id(), "UK");
  EXPECT_EQ(message.offset_message_id(), "0A00000100002A9F00000000000003E8");
  EXPECT_EQ(message.queue_offset(), 107);
  EXPECT_EQ(message.reconsume_times(), 2);
  EXPECT_EQ(message.queue(), queue);
  EXPECT_EQ(message.tag(), "t");
  EXPECT_EQ(message.properties().size(), 3u);
  EXPECT_EQ(message.store_host(), "10.0.0.1:10911");
  EXPECT_FALSE(message.Property("none").has_value());
  EXPECT_FALSE(message.Property("").has_value());
}

TEST(ReceivedTest, Decode_TruncatedAnywhere_ReturnsOnlyCompleteRecords) {
  const std::string one = Record("first", "", 0, 0);
  const std::string two = one + Record("second", "", 0, 1);
  for (size_t length = 0; length < two.size(); ++length) {
    const auto pulled = DecodePulled(Bytes(two.substr(0, length)), {"T", "a", 0}, 0);
    EXPECT_EQ(pulled.messages.size(), length >= one.size() ? 1u : 0u) << length;
    EXPECT_EQ(pulled.status.ok(), length == 0 || length == one.size()) << length;
  }
}

TEST(ReceivedTest, Decompress_ValidBodySucceedsAndGarbageFails) {
  const std::string plain(9000, 'p');
  const auto compressed = Compress(plain, Compression::kZstd);
  ASSERT_TRUE(compressed.ok());
  const int32_t flag = WithCompression(0, Compression::kZstd);
  auto pulled = DecodePulled(Bytes(Record(*compressed, "", flag, 0)), {"T", "a", 0}, 0);
  ASSERT_EQ(pulled.messages.size(), 1u);
  EXPECT_EQ(DecompressMessage(pulled.messages[0])->body(), plain);
  pulled = DecodePulled(Bytes(Record("no zstd", "", flag, 0)), {"T", "a", 0}, 0);
  ASSERT_EQ(pulled.messages.size(), 1u);
  EXPECT_FALSE(DecompressMessage(pulled.messages[0]).ok());
}

TEST(ReceivedTest, Decode_InnerBatch_IsExpanded) {
  std::string body;
  AppendBatchEntry({0, "one",
                    "UNIQ_KEY\x01"
                    "A\x02"},
                   body);
  AppendBatchEntry({0, "two",
                    "UNIQ_KEY\x01"
                    "B\x02"},
                   body);
  const std::string record = Record(body, "", sys_flag::kNeedUnwrap | sys_flag::kInnerBatch, 10);
  const auto pulled = DecodePulled(Bytes(record), {"T", "a", 0}, 0);
  ASSERT_TRUE(pulled.status.ok());
  ASSERT_EQ(pulled.messages.size(), 2u);
  EXPECT_EQ(pulled.messages[1].body(), "two");
  EXPECT_EQ(pulled.messages[1].message_id(), "B");
  EXPECT_EQ(pulled.messages[1].queue_offset(), 11);
  EXPECT_FALSE(DecodePulled(Bytes(Record("junk", "", sys_flag::kNeedUnwrap | sys_flag::kInnerBatch, 0)),
                            {"T", "a", 0}, 0)
                   .status.ok());
}

ReceivedMessage MessageAt(int64_t offset) {
  return DecodePulled(Bytes(Record("0123456789", "", 0, offset)), {"T", "a", 0}, 0).messages.front();
}

TEST(ReceivedTest, EmptyOrMovedFrom_AllFieldsAreEmpty) {
  ReceivedMessage moved = MessageAt(3);
  const ReceivedMessage other = std::move(moved);
  EXPECT_EQ(other.queue_offset(), 3);
  const ReceivedMessage default_constructed;
  for (const ReceivedMessage* none : {&default_constructed, &std::as_const(moved)}) {
    EXPECT_TRUE(none->body().empty() && none->topic().empty() && none->tag().empty());
    EXPECT_TRUE(none->message_id().empty() && none->properties().empty());
    EXPECT_EQ(none->queue_offset(), 0);
  }
}

TEST(ProcessQueueTest, CommitPoint_IsLowestUnfinishedOffset) {
  ProcessQueue queue(10);
  EXPECT_EQ(queue.commit_point(), 10);
  for (const int64_t offset : {10, 11, 14}) EXPECT_TRUE(queue.Put(MessageAt(offset)));
  queue.ChargeResponse(3, 30);
  queue.AdvanceReadOffset(20);
  EXPECT_EQ(queue.commit_point(), 10);
  EXPECT_EQ(queue.span(), 4);
  EXPECT_EQ(queue.bytes(), 30u);
  EXPECT_TRUE(queue.Finish(11));
  EXPECT_EQ(queue.commit_point(), 10);
  EXPECT_TRUE(queue.Finish(10));
  EXPECT_EQ(queue.commit_point(), 14);
  EXPECT_FALSE(queue.Finish(10));
  EXPECT_EQ(queue.bytes(), 30u);  // The last message keeps the whole response in memory.
  EXPECT_TRUE(queue.Finish(14));
  EXPECT_EQ(queue.commit_point(), 20);
  EXPECT_EQ(queue.bytes(), 0u);
}

TEST(ProcessQueueTest, Put_OldOrDuplicateOffset_IsRejected) {
  ProcessQueue queue(5);
  EXPECT_FALSE(queue.Put(MessageAt(4)));
  EXPECT_TRUE(queue.Put(MessageAt(5)));
  EXPECT_FALSE(queue.Put(MessageAt(5)));
  queue.Finish(5);
  EXPECT_FALSE(queue.Put(MessageAt(5)));
  queue.AdvanceReadOffset(3);
  EXPECT_EQ(queue.commit_point(), 6);
}

// For any completion order, the commit point never passes an unfinished message and never decreases.
TEST(ProcessQueueTest, CommitPoint_RandomOrder_NeverPassesAnUnfinishedMessage) {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    Random random(seed);
    ProcessQueue queue(0);
    std::set<int64_t> unfinished;
    int64_t next = 0;
    int64_t last_commit = 0;
    for (int step = 0; step < 600; ++step) {
      if (unfinished.empty() || random.Chance(1, 2)) {
        next += random.Between(0, 3);  // Gaps are filtered messages.
        ASSERT_TRUE(queue.Put(MessageAt(next)));
        unfinished.insert(next++);
      } else {
        auto chosen = unfinished.begin();
        std::advance(chosen, static_cast<ptrdiff_t>(random.Below(unfinished.size())));
        ASSERT_TRUE(queue.Finish(*chosen));
        unfinished.erase(chosen);
      }
      const int64_t commit = queue.commit_point();
      ASSERT_GE(commit, last_commit);
      ASSERT_EQ(commit, unfinished.empty() ? next : *unfinished.begin());
      last_commit = commit;
    }
  }
}

TEST(ConsumeStatsTest, Table_CountsTheLastMinuteAndHour) {
  ConsumeStats stats;
  const MonoTime start = MonoTime{} + std::chrono::minutes(100);
  stats.RecordConsumed("T", {60, 6, std::chrono::milliseconds(8)}, start);
  stats.RecordPulled("T", 120, start);
  const auto now = stats.StatusByTopic(start + std::chrono::minutes(1)).at("T");
  EXPECT_DOUBLE_EQ(now.consume_ok_tps, 1.0);
  EXPECT_DOUBLE_EQ(now.consume_failed_tps, 0.1);
  EXPECT_DOUBLE_EQ(now.pull_tps, 2.0);
  EXPECT_DOUBLE_EQ(now.consume_rt, 8.0);
  EXPECT_EQ(now.consume_failed_msgs, 6);
  const auto later = stats.StatusByTopic(start + std::chrono::minutes(30)).at("T");
  EXPECT_DOUBLE_EQ(later.consume_ok_tps, 0.0);
  EXPECT_EQ(later.consume_failed_msgs, 6);
  EXPECT_EQ(stats.StatusByTopic(start + std::chrono::minutes(62)).at("T").consume_failed_msgs, 0);
  stats.RecordConsumed("T", {1, 1, {}}, start + std::chrono::minutes(200));
  EXPECT_EQ(stats.StatusByTopic(start + std::chrono::minutes(200)).at("T").consume_failed_msgs, 1);
}

}  // namespace
}  // namespace orbitmq::client
