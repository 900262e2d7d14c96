// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

// Why a consumer failed to process a message, and how its retry or dead letter records that.
// Format: docs/internals/wire-format/messages.md "Failures".
namespace orbitmq {

namespace property {
inline constexpr std::string_view kFailureReason = "FAILURE_REASON";
inline constexpr std::string_view kFailureConsumer = "FAILURE_CONSUMER";
inline constexpr std::string_view kFailureReconsumeTimes = "FAILURE_RECONSUME_TIMES";
}  // namespace property

inline constexpr size_t kFailureReasonBytesMax = 512;
inline constexpr size_t kFailureConsumerBytesMax = 256;

struct ConsumeFailure {
  std::string reason{};    // Empty if the listener gave none.
  std::string consumer{};  // The client id. If it is empty, no failure is known.
  friend bool operator==(const ConsumeFailure&, const ConsumeFailure&) = default;
};

// Turns each text into one line of printable UTF-8 within its limit. Pass all untrusted input through this.
ConsumeFailure BoundedFailure(std::string_view reason, std::string_view consumer);

struct RecordedFailure {
  std::string_view reason{};
  std::string_view consumer{};
};
// Returns the failure that produced the copy with these properties and this retry count. The record of an
// earlier failure, which Apache's brokers and clients copy like any other property, does not count.
std::optional<RecordedFailure> FindFailure(std::string_view properties, int32_t reconsume_times);

// Removes the record of a failure. An application's own properties of the same names stay.
void RemoveFailure(std::string& properties);
// Replaces that record for a copy with this retry count. `failure` must be bounded. Records nothing if it is
// empty, if the application uses one of the names, or if the properties would come close to their limit.
void ReplaceFailure(std::string& properties, int32_t reconsume_times, const ConsumeFailure& failure);

}  // namespace orbitmq
