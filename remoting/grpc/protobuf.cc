// SPDX-License-Identifier: Apache-2.0
#include "remoting/grpc/protobuf.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

#include "common/base/strings.h"
#include "common/base/utf8.h"
#include "remoting/grpc/limits.h"

namespace orbitmq::pb {
namespace {

using WireType = protozero::pbf_wire_type;

constexpr int64_t kSecondsMax = 315'576'000'000;
// 0001-01-01 and 9999-12-31. Clients throw an exception for a timestamp outside this range.
constexpr int64_t kTimestampMsMin = -62'135'596'800'000;
constexpr int64_t kTimestampMsMax = 253'402'300'799'999;

template <class T>
concept Varint = std::is_integral_v<T> || std::is_enum_v<T>;
template <class T>
concept Structured = requires(T& message, int& visitor) {
  T::Fields(message, visitor);
};

bool IsValidText(std::string_view text) {
  unsigned char bits = 0;
  for (const char c : text) bits |= static_cast<unsigned char>(c);
  return bits < 0x80 || IsUtf8(text);
}

class FieldWriter final {
 public:
  // `buffer` is the string to which `out` appends.
  FieldWriter(protozero::pbf_writer& out, const std::string& buffer) : out_(out), buffer_(buffer) {}

  // Omits default values, as proto3 does.
  template <class T>
  void operator()(uint32_t number, const char*, const T& value) {
    if constexpr (Varint<T> || std::is_same_v<T, float>) {
      if (value == T{}) return;
    } else if constexpr (requires { value.empty(); }) {
      if (value.empty()) return;
    }
    Write(number, value);
  }
  template <class T>
  void operator()(uint32_t number, const char*, const std::optional<T>& value) {
    if (value) Write(number, *value);
  }
  template <class T>
  void operator()(uint32_t number, const char*, const std::vector<T>& values) {
    for (const T& value : values) Write(number, value);
  }

 private:
  template <Varint T>
  void Write(uint32_t number, T value) {
    out_.add_int64(number, static_cast<int64_t>(value));
  }
  void Write(uint32_t number, float value) { out_.add_float(number, value); }
  void Write(uint32_t number, const Bytes& value) { out_.add_bytes(number, value.data(), value.size()); }
  void Write(uint32_t number, const std::string& value) {
    if (IsValidText(value)) return out_.add_string(number, value);
    std::string valid;
    for (std::string_view rest = value; !rest.empty();) {
      const Utf8Char next = DecodeUtf8(rest);
      AppendUtf8(valid, next.code_point);
      rest.remove_prefix(next.bytes);
    }
    out_.add_string(number, valid);
  }
  void Write(uint32_t number, const StringMap::value_type& entry) {
    protozero::pbf_writer nested(out_, number);
    FieldWriter fields(nested, buffer_);
    fields.Write(1, entry.first);
    fields.Write(2, entry.second);
  }
  template <Structured T>
  void Write(uint32_t number, const T& message) {
    const size_t before = buffer_.size();
    {
      protozero::pbf_writer nested(out_, number);
      FieldWriter fields(nested, buffer_);
      T::Fields(message, fields);
    }
    // protozero drops an empty nested message, but its presence can matter.
    if (buffer_.size() == before) out_.add_bytes(number, "", 0);
  }

  protozero::pbf_writer& out_;
  const std::string& buffer_;
};

// The state of one Decode call.
struct Decoding {
  const Bytes& input;
  size_t list_bytes_left = 0;
  orbitmq::Status error{};
};

// Reads the current field of `in` into the member with that number. protozero only asserts wire types, so
// each Read checks them first.
class FieldReader final {
 public:
  template <class T>
  static void ReadMessage(protozero::data_view bytes, T& message, Decoding& decoding) {
    protozero::pbf_reader in(bytes);
    while (decoding.error.ok() && in.next()) {
      FieldReader field(in, decoding);
      if constexpr (Structured<T>) {
        T::Fields(message, field);
      } else {
        field(1, "key", message.first);
        field(2, "value", message.second);
      }
      if (field.name_ == nullptr) in.skip();
    }
  }

  template <class T>
  void operator()(uint32_t number, const char* name, T& member) {
    if (number != number_) return;
    name_ = name;
    Read(member);
  }

 private:
  FieldReader(protozero::pbf_reader& in, Decoding& decoding)
      : in_(in), decoding_(decoding), number_(in.tag()) {}

  bool Fail(StatusCode code, const char* problem) {
    decoding_.error = {code, StrCat("field ", name_, " ", problem)};
    return false;
  }
  bool Expect(WireType type) {
    return in_.wire_type() == type || Fail(StatusCode::kCorrupt, "has the wrong wire type");
  }
  // Two bytes of input can create an element of several hundred bytes.
  bool Allocate(size_t bytes) {
    if (bytes > decoding_.list_bytes_left)
      return Fail(StatusCode::kResourceExhausted, "has too many elements");
    decoding_.list_bytes_left -= bytes;
    return true;
  }

  template <Varint T>
  void Read(T& value) {
    if (Expect(WireType::varint)) value = static_cast<T>(in_.get_int64());
  }
  void Read(float& value) {
    if (Expect(WireType::fixed32)) value = in_.get_float();
  }
  void Read(std::string& value) {
    if (!Expect(WireType::length_delimited)) return;
    value = in_.get_string();
    if (!IsValidText(value)) Fail(StatusCode::kCorrupt, "is not valid UTF-8");
  }
  void Read(Bytes& value) {
    if (!Expect(WireType::length_delimited)) return;
    const protozero::data_view bytes = in_.get_view();
    value = Bytes(decoding_.input.owner(), {bytes.data(), bytes.size()});
  }
  template <class T>
  void Read(std::optional<T>& value) {
    Read(value ? *value : value.emplace());
  }
  template <class T>
  void Read(std::vector<T>& values) {
    if constexpr (Varint<T>) {
      if (in_.wire_type() == WireType::length_delimited) {
        for (const int64_t packed : in_.get_packed_int64()) {
          if (!Allocate(sizeof(T))) return;
          values.push_back(static_cast<T>(packed));
        }
        return;
      }
    }
    if (Allocate(sizeof(T))) Read(values.emplace_back());
  }
  // A message or a map entry. The schema is not recursive, which bounds the depth.
  template <class T>
  void Read(T& message) {
    if (Expect(WireType::length_delimited)) ReadMessage(in_.get_view(), message, decoding_);
  }

  protozero::pbf_reader& in_;
  Decoding& decoding_;
  const uint32_t number_;
  const char* name_ = nullptr;  // Null if the message has no field with this number.
};

int64_t ClampedMillis(int64_t seconds, int32_t nanos) {
  return std::clamp(seconds, -kSecondsMax, kSecondsMax) * 1000 + nanos / 1'000'000;
}

}  // namespace

template <class T>
std::string Encode(const T& message) {
  std::string buffer;
  protozero::pbf_writer out(buffer);
  FieldWriter fields(out, buffer);
  T::Fields(message, fields);
  return buffer;
}

template <class T>
Result<T> Decode(const Bytes& encoded) {
  Decoding decoding{encoded, limits::GrpcListBytesMax(encoded.size())};
  T message;
  try {
    FieldReader::ReadMessage({encoded.data(), encoded.size()}, message, decoding);
  } catch (const protozero::exception& malformed) {
    return orbitmq::Status(StatusCode::kCorrupt, StrCat("malformed protobuf: ", malformed.what()));
  }
  if (!decoding.error.ok()) return decoding.error;
  return message;
}

#define ORBITMQ_PROTOBUF_CODEC(T)        \
  template std::string Encode(const T&); \
  template Result<T> Decode(const Bytes&)
ORBITMQ_PROTOBUF_CODEC(QueryRouteRequest);
ORBITMQ_PROTOBUF_CODEC(QueryRouteResponse);
ORBITMQ_PROTOBUF_CODEC(QueryAssignmentRequest);
ORBITMQ_PROTOBUF_CODEC(QueryAssignmentResponse);
ORBITMQ_PROTOBUF_CODEC(SendMessageRequest);
ORBITMQ_PROTOBUF_CODEC(SendMessageResponse);
ORBITMQ_PROTOBUF_CODEC(ReceiveMessageRequest);
ORBITMQ_PROTOBUF_CODEC(ReceiveMessageResponse);
ORBITMQ_PROTOBUF_CODEC(AckMessageRequest);
ORBITMQ_PROTOBUF_CODEC(AckMessageResponse);
ORBITMQ_PROTOBUF_CODEC(ChangeInvisibleDurationRequest);
ORBITMQ_PROTOBUF_CODEC(ChangeInvisibleDurationResponse);
ORBITMQ_PROTOBUF_CODEC(ForwardMessageToDeadLetterQueueRequest);
ORBITMQ_PROTOBUF_CODEC(EndTransactionRequest);
ORBITMQ_PROTOBUF_CODEC(RecallMessageRequest);
ORBITMQ_PROTOBUF_CODEC(RecallMessageResponse);
ORBITMQ_PROTOBUF_CODEC(HeartbeatRequest);
ORBITMQ_PROTOBUF_CODEC(NotifyClientTerminationRequest);
ORBITMQ_PROTOBUF_CODEC(SyncLiteSubscriptionRequest);
ORBITMQ_PROTOBUF_CODEC(StatusResponse);
ORBITMQ_PROTOBUF_CODEC(TelemetryCommand);
#undef ORBITMQ_PROTOBUF_CODEC

int64_t MillisOf(const Timestamp& time) { return ClampedMillis(time.seconds, time.nanos); }
int64_t MillisOf(const ProtoDuration& duration) { return ClampedMillis(duration.seconds, duration.nanos); }

Timestamp TimestampOf(int64_t epoch_ms) {
  // Count from the minimum, because the nanoseconds of a timestamp must not be negative.
  const int64_t ms = std::clamp(epoch_ms, kTimestampMsMin, kTimestampMsMax) - kTimestampMsMin;
  return {kTimestampMsMin / 1000 + ms / 1000, static_cast<int32_t>(ms % 1000 * 1'000'000)};
}

ProtoDuration DurationOf(int64_t ms) {
  return {std::clamp(ms / 1000, -kSecondsMax, kSecondsMax), static_cast<int32_t>(ms % 1000 * 1'000'000)};
}

}  // namespace orbitmq::pb
