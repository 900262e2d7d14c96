// SPDX-License-Identifier: Apache-2.0
// Send requests: response codes, remarks and the stored messages.
#include "broker/requests/send_handler.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/message/message_id.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using proto::Command;
using proto::RequestCode;
using proto::ResponseCode;

class SendHandlerTest : public BrokerFixture {
 protected:
  static proto::SendMessageResponseHeader HeaderOf(const Command& reply) {
    auto header = proto::DecodeHeader<proto::SendMessageResponseHeader>(reply);
    EXPECT_TRUE(header.ok()) << header.status().ToString();
    return header.ok() ? *header : proto::SendMessageResponseHeader{};
  }
  void ExpectRejected(const SendArguments& arguments, int32_t code, std::string_view text) {
    const Command reply = Send(arguments);
    EXPECT_EQ(reply.code, code) << reply.remark;
    EXPECT_NE(reply.remark.find(text), std::string::npos) << reply.remark;
    EXPECT_NE(reply.ext.Find("MSG_REGION"), nullptr);
  }
};

TEST_F(SendHandlerTest, Send_EveryHeaderForm_IsStoredWithConsecutiveOffsets) {
  Start();
  const int32_t codes[] = {RequestCode::kSendMessage, RequestCode::kSendMessageV2,
                           RequestCode::kSendBatchMessage};
  for (int i = 0; i < 3; ++i) {
    const Command reply = Send({.body = "m" + std::to_string(i), .code = codes[i]});
    ASSERT_EQ(reply.code, ResponseCode::kSuccess) << reply.remark;
    const auto header = HeaderOf(reply);
    EXPECT_EQ(header.queue_id, 0);
    EXPECT_EQ(header.queue_offset, i);
    EXPECT_EQ(header.msg_region, "DefaultRegion");
    EXPECT_EQ(header.trace_on, true);
    const auto id = DecodeOffsetMessageId(header.msg_id);
    ASSERT_TRUE(id.ok());
    EXPECT_EQ(id->store_host.ToString(), "10.0.0.1:10911");
  }
  const auto messages = PullAll("T");
  ASSERT_EQ(messages.size(), 3u);
  EXPECT_EQ(messages[2].body, "m2");
  EXPECT_EQ(messages[2].queue_offset, 2);
}

TEST_F(SendHandlerTest, Send_Properties_KeepsUniqueKeyAddsClusterDropsBrokerOnly) {
  Start();
  ASSERT_EQ(Send({.properties = "UNIQ_KEY\x01"
                                "ABC\x02"
                                "__CRC32#\x01"
                                "123\x02"
                                "POP_CK\x01"
                                "x\x02"
                                "CLUSTER\x01"
                                "other\x02"
                                "k\x01v"})
                .code,
            ResponseCode::kSuccess);
  ASSERT_EQ(Send({.properties = ""}).code, ResponseCode::kSuccess);
  const auto messages = PullAll("T");
  ASSERT_EQ(messages.size(), 2u);
  EXPECT_EQ(FindProperty(messages[0].properties, "UNIQ_KEY"), "ABC");
  EXPECT_EQ(FindProperty(messages[0].properties, "CLUSTER"), "DefaultCluster");
  EXPECT_EQ(FindProperty(messages[0].properties, "TRACE_ON"), "true");
  EXPECT_EQ(FindProperty(messages[0].properties, "k"), "v");
  EXPECT_NE(FindProperty(messages[0].properties, "__CRC32#"), "123");
  EXPECT_EQ(messages[0].record_crc, RecordCrcCheck::kMatches);
  EXPECT_FALSE(FindProperty(messages[0].properties, "POP_CK"));
  EXPECT_EQ(FindProperty(messages[1].properties, "UNIQ_KEY")->size(), 32u);
}

TEST_F(SendHandlerTest, Send_UnknownTopic_IsCreatedFromTemplateAndOutlivesACrash) {
  Start();
  ASSERT_EQ(Send({.topic = "New", .queue_id = 2, .queues = 100}).code, ResponseCode::kSuccess);
  ASSERT_EQ(Send({.topic = "Two", .queues = 2}).code, ResponseCode::kSuccess);
  EXPECT_EQ(Send({.topic = "Two", .queue_id = 2}).code, ResponseCode::kInvalidParameter);
  Crash();
  Start();
  EXPECT_EQ(Send({.topic = "New", .queue_id = 7}).code, ResponseCode::kSuccess)
      << "limited to TBW102's 8 queues";
  EXPECT_EQ(Send({.topic = "New", .queue_id = 8}).code, ResponseCode::kInvalidParameter);
  EXPECT_EQ(PullAll("New", 2).size(), 1u);
}

TEST_F(SendHandlerTest, Send_WithoutAutoCreation_IsTopicNotExist) {
  BrokerOptions options = Options();
  options.auto_create_topic_enable = false;
  Start(options);
  ExpectRejected({.topic = "New"}, ResponseCode::kTopicNotExist, "topic[New] not exist, apply first please!");
  for (const std::string& source : {std::string("Nothing"), options.broker_name, options.broker_cluster_name,
                                    "rmq_sys_SYNC_BROKER_MEMBER_" + options.broker_name})
    ExpectRejected({.topic = "New", .default_topic = source}, ResponseCode::kTopicNotExist, "not exist");
  ASSERT_EQ(CreateTopic("Template", 4, 7).code, ResponseCode::kSuccess);
  EXPECT_EQ(Send({.topic = "New", .default_topic = "Template"}).code, ResponseCode::kSuccess);
}

TEST_F(SendHandlerTest, Send_BadTopicOrQueue_IsRejectedWithApacheCodes) {
  Start();
  ExpectRejected({.topic = "a b"}, ResponseCode::kInvalidParameter, "");
  ExpectRejected({.topic = ""}, ResponseCode::kInvalidParameter, "");
  ExpectRejected({.topic = std::string(128, 'x')}, ResponseCode::kInvalidParameter, "");
  EXPECT_EQ(Send({.topic = std::string(127, 'x')}).code, ResponseCode::kSuccess);
  ExpectRejected({.topic = "SCHEDULE_TOPIC_XXXX"}, ResponseCode::kNoPermission,
                 "Sending message to topic[SCHEDULE_TOPIC_XXXX] is forbidden.");
  ExpectRejected({.queue_id = 4}, ResponseCode::kInvalidParameter, "request queueId[4] is illegal");
  const Command any = Send({.queue_id = -1});
  ASSERT_EQ(any.code, ResponseCode::kSuccess);
  EXPECT_LT(static_cast<uint32_t>(HeaderOf(any).queue_id), 4u);
}

TEST_F(SendHandlerTest, Send_BodyOrPropertiesOutOfBounds_AreMessageIllegal) {
  Start();
  ExpectRejected({.body = ""}, ResponseCode::kSystemError, "no body");
  EXPECT_EQ(Send({.body = std::string(1 << 20, 'b')}).code, ResponseCode::kSuccess);
  ExpectRejected({.body = std::string((1 << 20) + 1, 'b')}, ResponseCode::kMessageIllegal,
                 "msg body length limit 1048576B, msg properties length limit 32KB.");
  ExpectRejected({.properties = "k\x01" + std::string(32768, 'v')}, ResponseCode::kMessageIllegal,
                 "the message is illegal");
}

TEST_F(SendHandlerTest, Send_MissingOrMalformedField_ErrorNamesField) {
  Start();
  Command request = SendRequest({});
  proto::ExtFields without_topic;
  for (const auto& [key, value] : request.ext.entries()) {
    if (key != "b") without_topic.Set(key, value);
  }
  request.ext = without_topic;
  const Command missing = caller_->Call(std::move(request));
  EXPECT_EQ(missing.code, ResponseCode::kSystemError);
  EXPECT_NE(missing.remark.find("b"), std::string::npos);
  Command not_a_number = SendRequest({});
  not_a_number.ext.Set("e", "zero");
  EXPECT_EQ(caller_->Call(std::move(not_a_number)).code, ResponseCode::kSystemError);
}

TEST_F(SendHandlerTest, Transaction_FlagContradictsProperty_IsRejected) {
  Start();
  ExpectRejected({.sys_flag = 0x4}, ResponseCode::kMessageIllegal, "but property TRAN_MSG is not true");
  EXPECT_EQ(Send({.properties = "TRAN_MSG\x01"
                                "false\x02"})
                .code,
            ResponseCode::kSuccess);
}

TEST_F(SendHandlerTest, Timer_NegativeOrRecallWithoutTime_IsMessageIllegal) {
  Start();
  for (const std::string name :
       {"TIMER_DELAY_SEC", "TIMER_DELAY_MS", "TIMER_DELIVER_MS", "TIMER_DEL_UNIQKEY"}) {
    ExpectRejected({.properties = name + "\x01"
                                         "-10\x02"},
                   ResponseCode::kMessageIllegal, "timer message illegal");
  }
}

TEST_F(SendHandlerTest, DelayLevel_NotANumber_IsRejected) {
  Start();
  const auto delay = [](const std::string& text) { return "DELAY\x01" + text + "\x02"; };
  for (const char* text : {"abc", " 1", "1 ", "1.0", "0x1", "99999999999999",
                           "4Pinpoint\x01"
                           "0"}) {
    ExpectRejected({.properties = delay(text)}, ResponseCode::kMessageIllegal, "property DELAY is '");
    std::string batch;
    AppendBatchEntry({.flag = 0, .body = "a", .properties = delay(text)}, batch);
    ExpectRejected({.body = batch, .batch = true}, ResponseCode::kMessageIllegal, "property DELAY is '");
  }
  EXPECT_TRUE(PullAll("T").empty()) << "no rejected message was stored";
  // Values that Java parses as numbers are accepted. Only the first one delays the message.
  for (const char* text : {"+1", "-1", "0", ""}) {
    EXPECT_EQ(Send({.body = text[0] == 0 ? "empty" : text, .properties = delay(text)}).code,
              ResponseCode::kSuccess);
  }
  EXPECT_EQ(PullAll("T").size(), 3u);
  Run(std::chrono::milliseconds(1500));
  const auto messages = PullAll("T");
  ASSERT_EQ(messages.size(), 4u);
  EXPECT_EQ(messages[3].body, "+1");
}

TEST_F(SendHandlerTest, InnerBatch_WithoutBatchTopic_IsMessageIllegal) {
  Start();
  for (const int32_t flag : {sys_flag::kInnerBatch, sys_flag::kNeedUnwrap}) {
    ExpectRejected({.sys_flag = flag}, ResponseCode::kMessageIllegal, "inner batch");
  }
  ExpectRejected({.properties = "INNER_NUM\x01"
                                "2\x02"},
                 ResponseCode::kMessageIllegal, "inner batch");
}

TEST_F(SendHandlerTest, Batch_ThreeMessages_GetConsecutiveOffsetsAndIds) {
  Start();
  std::string body;
  for (const char* text : {"a", "b", "c"})
    AppendBatchEntry({.flag = 0, .body = text, .properties = "k\x01v\x02"}, body);
  const Command reply = Send({.body = body, .code = RequestCode::kSendBatchMessage, .batch = true});
  ASSERT_EQ(reply.code, ResponseCode::kSuccess) << reply.remark;
  const auto header = HeaderOf(reply);
  EXPECT_EQ(header.queue_offset, 0);
  EXPECT_EQ(header.msg_id.size(), 3 * 32u + 2);
  const auto messages = PullAll("T");
  ASSERT_EQ(messages.size(), 3u);
  EXPECT_EQ(messages[1].body, "b");
  EXPECT_EQ(messages[2].queue_offset, 2);
  EXPECT_EQ(messages[0].properties.substr(0, messages[0].properties.size() - kRecordCrcBytes), "k\x01v\x02")
      << "outer properties are not copied into the entries";
}

TEST_F(SendHandlerTest, RecordCrc_OfAnotherMessage_IsRemovedFromEverySend) {
  // A message that a client consumes and sends again carries the CRC of its original record.
  const std::string stale =
      "__CRC32#\x01"
      "1234567890\x02";
  for (const bool on : {true, false}) {
    BrokerOptions options = Options();
    options.enabled_append_prop_crc = on;
    Start(options);
    const std::string topic = on ? "On" : "Off";
    ASSERT_EQ(Send({.topic = topic, .properties = stale + "k\x01v\x02"}).code, ResponseCode::kSuccess);
    ASSERT_EQ(Send({.topic = topic, .properties = "k\x01v\x02" + stale}).code, ResponseCode::kSuccess);
    std::string body;
    for (const std::string& properties : {stale + "k\x01v\x02", "k\x01v\x02" + stale, stale, std::string()}) {
      AppendBatchEntry({.flag = 0, .body = "b", .properties = properties}, body);
    }
    ASSERT_EQ(
        Send({.topic = topic, .body = body, .code = RequestCode::kSendBatchMessage, .batch = true}).code,
        ResponseCode::kSuccess);
    const auto messages = PullAll(topic);
    ASSERT_EQ(messages.size(), 6u);
    for (const DecodedMessage& message : messages) {
      EXPECT_EQ(message.record_crc, on ? RecordCrcCheck::kMatches : RecordCrcCheck::kAbsent);
      EXPECT_EQ(message.properties.find("1234567890"), std::string::npos);
      EXPECT_EQ(message.properties.find("__CRC32#"), message.properties.rfind("__CRC32#"));
    }
    Stop();
  }
}

TEST_F(SendHandlerTest, Batch_ManyMessages_EachIdNamesItsRecord) {
  Start();
  ASSERT_EQ(Send({.topic = "Other"}).code, ResponseCode::kSuccess);
  std::string body;
  for (size_t i = 1; i <= 30; ++i) AppendBatchEntry({0, std::string(i * i, 'x'), ""}, body);
  const auto header = HeaderOf(Send({.body = body, .batch = true}));
  const auto ids = Split(header.msg_id, ',');
  const auto messages = PullAll("T");
  ASSERT_EQ(ids.size(), 30u);
  ASSERT_EQ(messages.size(), 30u);
  const HostAddress host = DecodeOffsetMessageId(ids[0])->store_host;
  for (size_t i = 0; i < ids.size(); ++i)
    EXPECT_EQ(ids[i], EncodeOffsetMessageId({host, LogOffset{messages[i].log_offset}}));
}

TEST_F(SendHandlerTest, Batch_IllegalMessageAfterLegalOnes_RejectsAll) {
  BrokerOptions options = Options();
  options.enable_lmq = options.enable_multi_dispatch = true;
  Start(options);
  for (const std::string_view properties :
       {"DELAY\0013", "DELAY\001soon", "TIMER_DELAY_SEC\0011", "TRAN_MSG\001true", "INNER_NUM\0012",
        "INNER_MULTI_DISPATCH\001bad"}) {
    std::string body;
    AppendBatchEntry({0, "a", ""}, body);
    AppendBatchEntry({0, "b", "TIMER_OTHER\0011"}, body);
    AppendBatchEntry({0, "c", properties}, body);
    const int32_t code =
        properties.starts_with("TRAN") ? ResponseCode::kNoPermission : ResponseCode::kMessageIllegal;
    EXPECT_EQ(Send({.body = body, .batch = true}).code, code) << properties;
  }
  EXPECT_EQ(HeaderOf(Send({.topic = "T"})).queue_offset, 0);
}

TEST_F(SendHandlerTest, Batch_BadBodies_AreMessageIllegal) {
  Start();
  std::string good;
  AppendBatchEntry({.flag = 0, .body = "a", .properties = ""}, good);
  for (size_t length = 1; length < good.size(); ++length) {
    ExpectRejected({.body = good.substr(0, length), .batch = true}, ResponseCode::kMessageIllegal, "");
  }
  ExpectRejected({.body = good, .sys_flag = sys_flag::kCompressed, .batch = true},
                 ResponseCode::kMessageIllegal, "a compressed batch");
  std::string delayed;
  AppendBatchEntry({.flag = 0,
                    .body = "a",
                    .properties = "DELAY\x01"
                                  "3\x02"},
                   delayed);
  ExpectRejected({.body = delayed, .batch = true}, ResponseCode::kMessageIllegal, "cannot be delayed");
  ExpectRejected({.topic = "%RETRY%G", .body = good, .batch = true}, ResponseCode::kMessageIllegal,
                 "batch request does not support retry group %RETRY%G");
  ExpectRejected({.body = good,
                  .properties = "DELAY\x01"
                                "3\x02",
                  .batch = true},
                 ResponseCode::kMessageIllegal, "cannot be delayed");
}

TEST_F(SendHandlerTest, Retry_TooManyTimes_GoesToTheDeadLetterQueue) {
  Start();
  ASSERT_EQ(Send({.topic = "%RETRY%G", .reconsume_times = 3, .max_reconsume_times = 3}).code,
            ResponseCode::kSuccess);
  EXPECT_EQ(PullAll("%RETRY%G").size(), 1u) << "not more than the maximum";
  ASSERT_EQ(Send({.topic = "%RETRY%G", .reconsume_times = 4, .max_reconsume_times = 3}).code,
            ResponseCode::kSuccess);
  EXPECT_EQ(PullAll("%DLQ%G").size(), 1u);
}

TEST_F(SendHandlerTest, Oneway_Message_IsStoredWithoutReply) {
  Start();
  ASSERT_EQ(Send().code, ResponseCode::kSuccess);
  caller_->Oneway(SendRequest({.body = "one way"}));
  EXPECT_EQ(PullAll("T").size(), 2u);
}

TEST_F(SendHandlerTest, SyncFlush_AcknowledgedMessages_SurviveACrash) {
  BrokerOptions options = Options();
  options.flush_disk_type = store::FlushMode::kSync;
  Start(options);
  for (int i = 0; i < 20; ++i) ASSERT_EQ(Send({.body = std::to_string(i)}).code, ResponseCode::kSuccess);
  Crash();
  Start(options);
  ASSERT_EQ(PullAll("T").size(), 20u);
  EXPECT_EQ(HeaderOf(Send()).queue_offset, 20);
}

// Producers use the response code to decide whether to back off, try another broker or fail.
TEST(SendRejectionTest, StoreErrors_MapToResponseCodes) {
  const Status exhausted(StatusCode::kResourceExhausted, "x");
  const std::pair<Status, int32_t> cases[] = {
      {Status(StatusCode::kBusy, "x"), ResponseCode::kSystemBusy},
      {exhausted.WithReason(orbitmq::Reason::kFlowControl), ResponseCode::kSystemBusy},
      {exhausted.WithReason(orbitmq::Reason::kLightQueueQuota), ResponseCode::kLmqQuotaExceeded},
      {exhausted.WithReason(orbitmq::Reason::kNoMemory), ResponseCode::kServiceNotAvailable},
      {exhausted, ResponseCode::kServiceNotAvailable},
      {Status(StatusCode::kInvalidArgument, "x"), ResponseCode::kMessageIllegal},
      {Status(StatusCode::kTimeout, "x"), ResponseCode::kSystemError},
      // SERVICE_NOT_AVAILABLE would promise that the message was not stored.
      {exhausted.WithPersisted(Persisted::kMaybe), ResponseCode::kSystemError},
  };
  for (const auto& [status, code] : cases)
    EXPECT_EQ(RejectionOf(status, 1024).code, code) << status.ToString();
}

}  // namespace
}  // namespace orbitmq::broker
