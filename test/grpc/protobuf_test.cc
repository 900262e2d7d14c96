// SPDX-License-Identifier: Apache-2.0
#include <string>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/grpc/protobuf.h"

namespace orbitmq::pb {
namespace {

Bytes FromHexText(std::string_view hex) { return Bytes(FromHex(hex).value()); }

TEST(ProtobufTest, Encode_OmitsDefaults_ButKeepsPresentOptionals) {
  EXPECT_EQ(ToHex(Encode(HeartbeatRequest{})), "");
  EXPECT_EQ(ToHex(Encode(HeartbeatRequest{Resource{}, ClientType::kSimpleConsumer})), "0A001003");
  const auto decoded =
      Decode<ChangeInvisibleDurationRequest>(Bytes(Encode(ChangeInvisibleDurationRequest{.suspend = false})));
  EXPECT_EQ(decoded->suspend, std::optional(false));
}

TEST(ProtobufTest, Encode_InvalidUtf8_IsReplaced) {
  const auto decoded = Decode<StatusResponse>(Bytes(Encode(StatusResponse{{Code::kOk,
                                                                           "a\xff"
                                                                           "b"}})));
  EXPECT_EQ(decoded->status.message,
            "a\xef\xbf\xbd"
            "b");
}

TEST(ProtobufTest, Decode_SkipsUnknownFields_AndReadsPackedLists) {
  // Field 99 is unknown; the message queue has id -1 and the packed types 1 and 4.
  const auto decoded = Decode<ReceiveMessageRequest>(FromHexText("980605120F10FFFFFFFFFFFFFFFFFF012A020104"));
  ASSERT_TRUE(decoded.ok()) << decoded.status().ToString();
  EXPECT_EQ(decoded->message_queue.id, -1);
  EXPECT_EQ(decoded->message_queue.accept_message_types,
            (std::vector{MessageType::kNormal, MessageType::kTransaction}));
}

TEST(ProtobufTest, Decode_MalformedInput_IsAnError) {
  // A truncated field, a wrong wire type, an endless varint, field number 0, a group, and invalid UTF-8.
  for (const char* hex : {"0A05", "0801", "10FFFFFFFFFFFFFFFFFFFFFF", "0200", "1B", "0A031201FF"})
    EXPECT_EQ(Decode<HeartbeatRequest>(FromHexText(hex)).status().code(), StatusCode::kCorrupt) << hex;
}

TEST(ProtobufTest, Decode_ManyEmptyElements_IsRejectedBeforeItUsesMuchMemory) {
  std::string input;
  for (int i = 0; i < 100'000; ++i) input.append("\x0a\x00", 2);
  EXPECT_EQ(Decode<SendMessageRequest>(Bytes(input)).status().code(), StatusCode::kResourceExhausted);
}

TEST(ProtobufTest, Times_OutsideTheValidRange_AreClamped) {
  EXPECT_EQ(TimestampOf(-1).nanos, 999'000'000);
  EXPECT_EQ(MillisOf(TimestampOf(-1)), -1);
  EXPECT_EQ(TimestampOf(INT64_MAX).seconds, 253'402'300'799);
  EXPECT_GT(MillisOf(ProtoDuration{INT64_MAX, INT32_MAX}), 0);
}

}  // namespace
}  // namespace orbitmq::pb
