// SPDX-License-Identifier: Apache-2.0
// Requests that identify a record by log offset, tested with forged records and reused offsets.
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/message/record_resolver.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/names.h"
#include "test/broker/transaction/transactions_fixture.h"
#include "test/store/replace_body.h"

namespace orbitmq::broker {
namespace {

class RecordResolverTest : public TransactionsTest {
 protected:
  static OffsetMessageId IdOf(const Command& reply) {
    return DecodeOffsetMessageId(proto::DecodeHeader<proto::SendMessageResponseHeader>(reply).value().msg_id)
        .value();
  }
  // Stores a message whose body is a valid record of `topic` at the body's own log offset. Returns that
  // offset.
  int64_t Forge(std::string_view topic, int64_t queue_offset) {
    const std::string properties = HalfArguments("forged", "REAL_TOPIC\001T\002REAL_QID\0011\002").properties;
    RecordFields fields;
    fields.topic = topic;
    fields.body = "forged";
    fields.properties = properties;
    RecordDraft draft{.bytes = {}, .record_count = 0, .crc = RecordCrc::kNone};
    EXPECT_TRUE(AppendRecord(fields, draft).ok());
    const LogOffset carrier = IdOf(Send({.topic = "Carrier", .body = draft.bytes})).log_offset;
    constexpr int64_t kBodyAt = 88;
    const LogOffset at = carrier + kBodyAt;
    PatchRecord(draft.bytes.data(), {QueueOffset{queue_offset}, at, broker_env_->clock().Wall()}, draft.crc);
    store::ReplaceBody(broker_env_->files(), Options().store_path_root_dir, carrier, draft.bytes);
    return at.value;
  }
  Command View(int64_t offset, const std::string& topic = {}) {
    return caller_->Call(RequestCode::kViewMessageById, proto::ViewMessageRequestHeader{topic, offset});
  }
  Command Resume(const OffsetMessageId& id) {
    proto::ResumeCheckHalfMessageRequestHeader header;
    header.msg_id = EncodeOffsetMessageId(id);
    return caller_->Call(RequestCode::kResumeCheckHalfMessage, header);
  }
  Command ConsumeDirectly(const OffsetMessageId& id) {
    proto::ConsumeMessageDirectlyResultRequestHeader header;
    header.consumer_group = "G";
    header.client_id = "c1";
    header.msg_id = EncodeOffsetMessageId(id);
    return caller_->Call(RequestCode::kConsumeMessageDirectly, header);
  }
  Command SendBackAs(int64_t offset, const std::string& id) {
    return caller_->Call(RequestCode::kConsumerSendMsgBack,
                         proto::ConsumerSendMsgBackRequestHeader{
                             .offset = offset, .group = "G", .delay_level = -1, .origin_msg_id = id});
  }
};

TEST_F(RecordResolverTest, ForgedHalfMessage_CannotBeCommitted) {
  Start();
  const HalfMessage real = SendHalf("real");
  for (const bool dispatched : {true, false}) {
    if (!dispatched) broker_env_->Stall("store-dispatch", seconds(2));
    for (const int64_t offset : {real.queue_offset, real.queue_offset + 1, INT64_MAX, int64_t{-5}}) {
      const HalfMessage forged{"forged", offset, Forge(names::kTransHalfTopic, offset)};
      if (dispatched) Run(seconds(1));
      EXPECT_EQ(EndTransaction(forged, kCommit).remark, "Find prepared transaction message failed") << offset;
    }
  }
  EXPECT_EQ(EndTransaction(SendHalf("next"), kCommit).code, ResponseCode::kSuccess);
  EXPECT_EQ(EndTransaction(real, kCommit).code, ResponseCode::kSuccess);
  Run(seconds(3));
  EXPECT_EQ(Bodies("T"), (Texts{"next", "real"}));
}

TEST_F(RecordResolverTest, ForgedRecord_IsRejectedByEveryRequest) {
  Start();
  const int64_t message = Forge("Carrier", 0);
  const int64_t discarded = Forge(names::kTransCheckMaxTimeTopic, 0);
  Run(seconds(1));
  EXPECT_EQ(View(message).code, ResponseCode::kSystemError);
  EXPECT_EQ(SendBackAs(message, "forged").code, ResponseCode::kSystemError);
  EXPECT_TRUE(ConsumeDirectly({{}, LogOffset{message}}).remark.starts_with("no message"));
  EXPECT_EQ(Resume({{}, LogOffset{discarded}}).code, ResponseCode::kSystemError);
}

// Otherwise its sender could prevent it from being retried or becoming a dead letter.
TEST_F(RecordResolverTest, Record_WithAForgedHeadInItsBody_IsFound) {
  Start();
  for (const bool dispatched : {true, false}) {
    if (!dispatched) broker_env_->Stall("store-dispatch", seconds(2));
    const int64_t carrier = Forge("Carrier", 0) - 88;
    if (dispatched) Run(seconds(1));
    EXPECT_EQ(View(carrier).code, ResponseCode::kSuccess) << dispatched;
  }
}

TEST_F(RecordResolverTest, Resume_OrdinaryMessageWithADestination_IsRejected) {
  Start();
  const OffsetMessageId id = IdOf(Send({.properties = "REAL_TOPIC\001T\002REAL_QID\0011\002"}));
  EXPECT_EQ(Resume(id).code, ResponseCode::kSystemError);
  EXPECT_EQ(ListOpenTransactions().count, 0);
}

TEST_F(RecordResolverTest, ReusedOffset_RequestForTheLostMessageIsRejected) {
  Start();
  const HalfMessage half = SendHalf("new");
  for (const int32_t outcome : {kCommit, kRollback}) {
    EXPECT_EQ(EndTransaction({"old", half.queue_offset, half.log_offset}, outcome).remark,
              kPositionReusedText);
  }
  EXPECT_EQ(ListOpenTransactions().count, 1);
  const OffsetMessageId id = IdOf(Send({.properties = "UNIQ_KEY\001new\002"}));
  const HostAddress old_master = ParseHostAddress("10.0.0.99", kBrokerPort).value();
  for (const char* lost : {"old", "order-17"})
    EXPECT_TRUE(SendBackAs(id.log_offset.value, lost).remark.ends_with(kPositionReusedText));
  EXPECT_TRUE(ConsumeDirectly({old_master, id.log_offset}).remark.ends_with(kPositionReusedText));
  EXPECT_EQ(Resume({old_master, LogOffset{half.log_offset}}).remark, kPositionReusedText);
  EXPECT_EQ(View(id.log_offset.value, "Other").code, ResponseCode::kSystemError);
  for (const std::string& valid_id : {std::string("new"), EncodeOffsetMessageId(id), std::string()}) {
    EXPECT_EQ(SendBackAs(id.log_offset.value, valid_id).code, ResponseCode::kSuccess);
  }
}

TEST_F(RecordResolverTest, Record_UndispatchedInTheNextSegment_IsFound) {
  BrokerOptions options = Options();
  options.max_message_size = 32 << 10;
  options.mapped_file_size_commit_log = 112 << 10;
  Start(options);
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  broker_env_->Stall("store-dispatch", seconds(10));
  for (int i = 0; i < 5; ++i) {
    EXPECT_EQ(View(IdOf(Send({.body = std::string(30'000, 'x')})).log_offset.value, "T").code,
              ResponseCode::kSuccess);
  }
  Run(seconds(10));
}

TEST_F(RecordResolverTest, Record_HalfMessage_IsFoundUntilItsTopicIsDeleted) {
  Start();
  const HalfMessage half = SendHalf("a");
  const int64_t plain = IdOf(Send()).log_offset.value;
  Run(seconds(1));
  EXPECT_EQ(View(half.log_offset, "T").code, ResponseCode::kSuccess);
  ASSERT_EQ(DeleteTopic("T").code, ResponseCode::kSuccess);
  for (const int64_t offset : {half.log_offset, plain})
    EXPECT_PRED_FORMAT2(testing::IsSubstring, "deleted or purged", View(offset).remark);
}

}  // namespace
}  // namespace orbitmq::broker
