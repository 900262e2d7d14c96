// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>

#include "common/base/bytes.h"
#include "orbitmq/result.h"
#include "remoting/grpc/service_schema.h"

// The protobuf codec for the requests and responses in service_schema.h. Threads: any.
namespace orbitmq::pb {

// Replaces invalid UTF-8 in strings with U+FFFD, because a client would reject the whole message.
template <class T>
std::string Encode(const T& message);

// `bytes` fields of the result share the buffer of `encoded`. Errors: kCorrupt if the input is malformed or a
// string is not UTF-8, and kResourceExhausted if its repeated fields would need too much memory.
template <class T>
Result<T> Decode(const Bytes& encoded);

// Conversions from and to milliseconds. Values beyond protobuf's range of 10,000 years are clamped.
int64_t MillisOf(const Timestamp& time);
int64_t MillisOf(const ProtoDuration& duration);
Timestamp TimestampOf(int64_t epoch_ms);
ProtoDuration DurationOf(int64_t ms);

}  // namespace orbitmq::pb
