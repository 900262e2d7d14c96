// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/field_table.h"

// OrbitMQ's requests that list and redeliver a group's dead letters and in-flight messages. Times are epoch
// milliseconds on the broker's clock.
namespace orbitmq::proto {

// The most dead letters in one page or one resend request.
inline constexpr int32_t kDeadLettersPerRequestMax = 32;
// The most in-flight messages in one list or one release request.
inline constexpr int32_t kInFlightPerRequestMax = 1000;

// GET_DEAD_LETTER_STATES (900224), RESEND_DEAD_LETTERS (900223), DISCARD_DEAD_LETTERS (900260) and
// COUNT_DEAD_LETTERS (900261).
struct DeadLettersRequestHeader {
  std::string consumer_group{};
  std::string topic{};  // Must be the group's dead-letter topic. Access control reads it.
  int64_t offset = 0;   // The queue offset at which a page or the recent dead letters start.
  ORBITMQ_FIELDS(DeadLettersRequestHeader, ORBITMQ_REQUIRED(consumer_group), ORBITMQ_REQUIRED(topic),
                 ORBITMQ_OPTIONAL(offset))
};

// The response to GET_DEAD_LETTER_STATES. Its body holds the records, as in the response to a pull.
struct DeadLetterPageHeader {
  int64_t max_offset = 0;
  int64_t next_offset = 0;
  std::string resent_times{};  // Comma-separated: when each record was last resent, or 0.
  // If not empty, the response has no other content and the caller must repeat the request. The text says
  // what the broker is waiting for, and changes as the broker makes progress.
  std::string waiting_for{};
  std::string discarded_times{};  // Like `resent_times`. Only the later of a record's two times is reported.
  ORBITMQ_FIELDS(DeadLetterPageHeader, ORBITMQ_OPTIONAL(max_offset), ORBITMQ_OPTIONAL(next_offset),
                 ORBITMQ_OPTIONAL(resent_times), ORBITMQ_OPTIONAL(waiting_for),
                 ORBITMQ_OPTIONAL(discarded_times))
};

// The response to COUNT_DEAD_LETTERS. A dead letter is pending until it is resent or discarded.
struct DeadLetterCountHeader {
  int64_t pending = 0;
  int64_t recent = 0;  // Those of them from the request's offset on.
  // These three describe the latest pending dead letter, as far as it can be read.
  int64_t latest_time = 0;
  std::string latest_reason{};
  std::string latest_consumer{};
  std::string waiting_for{};  // See DeadLetterPageHeader.
  ORBITMQ_FIELDS(DeadLetterCountHeader, ORBITMQ_OPTIONAL(pending), ORBITMQ_OPTIONAL(recent),
                 ORBITMQ_OPTIONAL(latest_time), ORBITMQ_OPTIONAL(latest_reason),
                 ORBITMQ_OPTIONAL(latest_consumer), ORBITMQ_OPTIONAL(waiting_for))
};

struct DeadLetterRef {
  int64_t log_offset = 0;
  int64_t offset = 0;
  // The broker resends the dead letter unless it was resent or discarded after this time. With 0, it is
  // resent only once. A discard ignores this, and applies only to a pending dead letter.
  int64_t resent_time = 0;
  ORBITMQ_FIELDS(DeadLetterRef, ORBITMQ_REQUIRED(log_offset), ORBITMQ_REQUIRED(offset),
                 ORBITMQ_OPTIONAL(resent_time))
};
struct ResendDeadLettersBody {
  std::vector<DeadLetterRef> messages{};  // In ascending order of offset.
  ORBITMQ_FIELDS(ResendDeadLettersBody, ORBITMQ_OPTIONAL(messages))
};

namespace resend_outcome {
inline constexpr std::string_view kResent = "resent";
inline constexpr std::string_view kAlreadyResent = "alreadyResent";
inline constexpr std::string_view kDiscarded = "discarded";
inline constexpr std::string_view kAlreadyDiscarded = "alreadyDiscarded";
inline constexpr std::string_view kFailed = "failed";    // No copy was stored.
inline constexpr std::string_view kUnknown = "unknown";  // A copy may have been stored.
}  // namespace resend_outcome
struct ResendResult {
  std::string detail{};   // The topic that received the copy, or the reason for a failure.
  std::string outcome{};  // One of resend_outcome.
  ORBITMQ_FIELDS(ResendResult, ORBITMQ_OPTIONAL(detail), ORBITMQ_REQUIRED(outcome))
};
struct ResendResultList {
  std::vector<ResendResult> results{};  // In the order of the request.
  std::string waiting_for{};            // See DeadLetterPageHeader.
  ORBITMQ_FIELDS(ResendResultList, ORBITMQ_OPTIONAL(results), ORBITMQ_OPTIONAL(waiting_for))
};

// GET_IN_FLIGHT_MESSAGES (900225). An absent or empty filter matches every message.
struct GetInFlightRequestHeader {
  std::string consumer_group{};
  std::string topic{};   // Includes the group's retries of this topic, unless `offset` is set.
  std::string holder{};  // A client id or a connection's address.
  std::optional<int32_t> queue_id{};
  std::optional<int64_t> offset{};
  int64_t min_age_millis = 0;
  int32_t max_count = kInFlightPerRequestMax;
  // Deliveries are ordered by these four values. Only those from this position on match.
  int64_t from_pop_time = 0;
  std::string from_topic{};
  int32_t from_queue_id = 0;
  int64_t from_offset = 0;
  ORBITMQ_FIELDS(GetInFlightRequestHeader, ORBITMQ_REQUIRED(consumer_group), ORBITMQ_OPTIONAL(topic),
                 ORBITMQ_OPTIONAL(holder), ORBITMQ_OPTIONAL(queue_id), ORBITMQ_OPTIONAL(offset),
                 ORBITMQ_OPTIONAL(min_age_millis), ORBITMQ_OPTIONAL(max_count),
                 ORBITMQ_OPTIONAL(from_pop_time), ORBITMQ_OPTIONAL(from_topic),
                 ORBITMQ_OPTIONAL(from_queue_id), ORBITMQ_OPTIONAL(from_offset))
};

// One delivery of a message. A release needs only `offset`, `pop_time`, `queue_id` and `topic`.
struct InFlightDelivery {
  std::string address{};    // Of the holder's connection. Empty if an earlier master or process delivered it.
  std::string client_id{};  // Empty unless that connection is open and has sent a heartbeat.
  int64_t deadline = 0;
  int64_t offset = 0;
  std::string offset_msg_id{};  // Empty if the record has been deleted.
  bool ordered = false;
  int64_t pop_time = 0;
  int32_t queue_id = 0;
  std::string topic{};  // As stored, so it may be a retry topic.
  ORBITMQ_FIELDS(InFlightDelivery, ORBITMQ_OPTIONAL(address), ORBITMQ_OPTIONAL(client_id),
                 ORBITMQ_OPTIONAL(deadline), ORBITMQ_REQUIRED(offset), ORBITMQ_OPTIONAL(offset_msg_id),
                 ORBITMQ_OPTIONAL(ordered), ORBITMQ_REQUIRED(pop_time), ORBITMQ_REQUIRED(queue_id),
                 ORBITMQ_REQUIRED(topic))
};
// The response to GET_IN_FLIGHT_MESSAGES, oldest first, and the request body of RELEASE_IN_FLIGHT_MESSAGES.
struct InFlightDeliveryList {
  std::vector<InFlightDelivery> messages{};
  int64_t total = 0;  // The number of matches, including those beyond maxCount.
  ORBITMQ_FIELDS(InFlightDeliveryList, ORBITMQ_OPTIONAL(messages), ORBITMQ_OPTIONAL(total))
};

// RELEASE_IN_FLIGHT_MESSAGES (900226). All messages must belong to `topic` or to the group's retries of it.
struct ReleaseInFlightRequestHeader {
  std::string consumer_group{};
  std::string topic{};
  ORBITMQ_FIELDS(ReleaseInFlightRequestHeader, ORBITMQ_REQUIRED(consumer_group), ORBITMQ_REQUIRED(topic))
};
struct ReleasedDeliveries {
  std::vector<int32_t> indexes{};  // Into the request's messages. The others were no longer in flight.
  ORBITMQ_FIELDS(ReleasedDeliveries, ORBITMQ_OPTIONAL(indexes))
};

}  // namespace orbitmq::proto
