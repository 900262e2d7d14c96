// SPDX-License-Identifier: Apache-2.0
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/base64.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"

namespace orbitmq::proto {
namespace {

TEST(PopCodec, Handle_JavaOrProxyFormat_IsParsed) {
  PopHandle handle{100, 1700000000000, 60000, 3, PopSource::kRetryV2, "broker-a", 1, 102};
  EXPECT_EQ(EncodePopHandle(handle), "100 1700000000000 60000 3 2 broker-a 1 102");
  EXPECT_EQ(*ParsePopHandle("100 1700000000000 60000 3 2 broker-a 1 102"), handle);
  EXPECT_EQ(*ParsePopHandle("100 1700000000000 60000 3 2 broker-a 1 102 4711"), handle);
  handle.offset.reset();
  EXPECT_EQ(*ParsePopHandle("100 1700000000000 60000 3 2 broker-a 1"), handle);
}

TEST(PopCodec, Handle_Malformed_IsRejected) {
  for (const char* text : {"", "1 2 3 4 0 b", "1 2 3 4 3 b 1 2", "x 2 3 4 0 b 1 2", "1 2 3 4 0 b 1 y"}) {
    EXPECT_EQ(ParsePopHandle(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
}

TEST(PopCodec, RetryTopics_BothVersions_MapToOriginalTopic) {
  for (const PopSource source : {PopSource::kTopic, PopSource::kRetryV1, PopSource::kRetryV2}) {
    const std::string stored = StoredTopic(source, "a_b", "g_h");
    EXPECT_EQ(PopSourceOf(stored), source);
    EXPECT_EQ(PoppedTopic(stored, "g_h"), "a_b");
  }
  EXPECT_EQ(PoppedTopic("%RETRY%g", "g"), "%RETRY%g");
  EXPECT_EQ(PoppedTopic("%RETRY%gg_t", "g"), "%RETRY%gg_t");
}

TEST(PopCodec, Lists_TwoQueues_RoundTrip) {
  const std::vector<PoppedQueue> queues = {{PopSource::kTopic, 1, 100, {100, 102}, {2, 0}},
                                           {PopSource::kRetryV1, 1, 5, {7}, {}}};
  PopMessageResponseHeader reply;
  for (const PoppedQueue& queue : queues) AddPoppedQueue(reply, queue);
  EXPECT_EQ(reply.start_offset_info, "0 1 100;1 1 5");
  EXPECT_EQ(reply.msg_offset_info, "0 1 100,102;1 1 7");
  EXPECT_EQ(reply.order_count_info, "0 qo1%100 2;0 1 0");
  EXPECT_EQ(*ParsePoppedQueues(reply), queues);
}

TEST(PopCodec, Lists_Malformed_AreRejected) {
  for (const char* list : {"0 1", "0 1 x", "5 1 1", "0 1 1;0 1 2", "0 qo 1", ";"}) {
    EXPECT_EQ(ParsePoppedQueues({.start_offset_info = list}).status().code(), StatusCode::kCorrupt) << list;
  }
  EXPECT_FALSE(ParsePoppedQueues({.start_offset_info = "0 1 1", .msg_offset_info = "0 2 1"}).ok());
  EXPECT_FALSE(ParsePoppedQueues({.start_offset_info = "0 1 1", .msg_offset_info = "0 1 1,,2"}).ok());
}

TEST(PopCodec, BatchAcks_JavaFormat_RoundTrips) {
  const BatchAcks batch{"b",
                        {{"g", "T", PopSource::kTopic, 1, 100, 1700000000000, 60000, 3, {100, 102, 115}}}};
  // The output of BatchAckMessageRequestBody.encode() in Apache 5.5.0 for these values.
  const std::string java = R"({"acks":[{"b":"BYA=","c":"g","it":60000,"pt":1700000000000,"q":1,"r":"0",)"
                           R"("rq":3,"so":100,"t":"T"}],"brokerName":"b"})";
  EXPECT_EQ(EncodeBatchAcks(batch), java);
  EXPECT_EQ(*DecodeBatchAcks(java), batch);
  EXPECT_EQ(*DecodeBatchAcks(R"({"acks":[{"bitSet":"BYA=","consumerGroup":"g","invisibleTime":60000,)"
                             R"("popTime":1700000000000,"queueId":1,"retry":"0","reviveQueueId":3,)"
                             R"("startOffset":100,"topic":"T"}],"brokerName":"b"})"),
            batch);
}

TEST(PopCodec, BatchAcks_MalformedOrHuge_AreRejected) {
  const auto code = [](const std::string& acks) {
    return DecodeBatchAcks(StrCat(R"({"acks":[)", acks, "]}")).status().code();
  };
  EXPECT_EQ(code(R"({"b":"AQ==","r":"7"})"), StatusCode::kCorrupt);
  EXPECT_EQ(code(R"({"b":"!","r":"0"})"), StatusCode::kCorrupt);
  EXPECT_EQ(code(R"({"b":"Ag==","r":"0","so":9223372036854775807})"), StatusCode::kCorrupt);
  const std::string full =
      StrCat(R"({"r":"0","b":")", Base64(std::string(kBatchAckOffsetsMax / 8, '\xFF')), "\"}");
  EXPECT_EQ(code(full), StatusCode::kOk);
  EXPECT_EQ(code(full + R"(,{"b":"AQ==","r":"0"})"), StatusCode::kResourceExhausted);
}

}  // namespace
}  // namespace orbitmq::proto
