// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/base/bytes.h"
#include "common/base/strings.h"

// Builds HTTP/2 frames by hand, including those that a correct client never sends.
namespace orbitmq::test::http2 {

enum FrameType : uint8_t {
  kData = 0,
  kHeaders = 1,
  kReset = 3,
  kSettings = 4,
  kPing = 6,
  kWindowUpdate = 8,
  kContinuation = 9,
  kUnknown = 200
};
inline constexpr uint8_t kEndStream = 1;
inline constexpr uint8_t kEndHeaders = 4;

inline std::string Frame(FrameType type, uint8_t flags, uint32_t stream, std::string_view payload) {
  std::string frame;
  ByteWriter out(frame);
  out.Write(static_cast<uint32_t>(payload.size() << 8 | type));
  out.Write(flags);
  out.Write(stream);
  return frame.append(payload);
}

inline std::string Preface() { return "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + Frame(kSettings, 0, 0, ""); }

// An HPACK literal. The name and the value must be shorter than 127 bytes.
inline std::string Field(std::string_view name, std::string_view value) {
  return StrCat('\0', static_cast<char>(name.size()), name, static_cast<char>(value.size()), value);
}

inline std::string RequestFields(std::string_view method, std::string_view client_id = "raw") {
  return Field(":method", "POST") + Field(":scheme", "http") + Field(":authority", "broker") +
         Field(":path", StrCat("/apache.rocketmq.v2.MessagingService/", method)) +
         Field("content-type", "application/grpc") + Field("x-mq-client-id", client_id);
}

// The prefix of a gRPC message.
inline std::string MessagePrefix(uint32_t bytes) {
  std::string prefix(1, '\0');
  ByteWriter(prefix).Write(bytes);
  return prefix;
}

inline std::string Call(uint32_t stream, std::string_view method, std::string_view message,
                        std::string_view client_id = "raw") {
  return Frame(kHeaders, kEndHeaders, stream, RequestFields(method, client_id)) +
         Frame(kData, kEndStream, stream,
               MessagePrefix(static_cast<uint32_t>(message.size())).append(message));
}

// Stream 0 is the connection.
inline std::string OpenWindow(uint32_t stream, uint32_t bytes) {
  return Frame(kWindowUpdate, 0, stream, MessagePrefix(bytes).substr(1));
}

inline std::string Cancel(uint32_t stream) {
  return Frame(kReset, 0, stream, std::string_view("\0\0\0\x08", 4));
}

}  // namespace orbitmq::test::http2
