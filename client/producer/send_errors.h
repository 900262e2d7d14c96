// SPDX-License-Identifier: Apache-2.0
// Classifies the errors of a send attempt to decide whether and how to retry.
#pragma once

#include <algorithm>
#include <chrono>
#include <string_view>

#include "client/runtime/client_credentials.h"
#include "client/runtime/master_call.h"
#include "common/base/clock.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "orbitmq/producer.h"
#include "orbitmq/status.h"
#include "remoting/protocol/bodies/security/quota_bodies.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::client {

// An attempt with less time than this would too often time out without a response.
inline constexpr Duration kAttemptTimeMin = std::chrono::milliseconds(50);
// The same after a quota rejection. The broker may store the next attempt and delay its response, and a
// timeout would then turn a clear rejection into an unknown outcome.
inline constexpr Duration kThrottledAttemptTimeMin = proto::kQuotaDelayMax + std::chrono::milliseconds(200);

// The backoff before the same brokers are tried again doubles each time, up to kBackoffMax.
inline constexpr Duration kBackoffMax = std::chrono::milliseconds(500);
inline Duration BackoffAfter(int backoffs) {
  return std::min<Duration>(std::chrono::milliseconds(50) * (1 << std::min(backoffs, 5)), kBackoffMax);
}

inline Status SendCancelledError() {
  return {StatusCode::kCancelled, "the producer was shut down before the send completed"};
}

// How long a consumer waits before it repeats a throttled send-back.
inline constexpr Millis kThrottledSendBackDelay = std::chrono::seconds(1);

// Whether a retry can succeed. As in the Java client, an attempt that got no response can be retried.
inline bool CanRetry(const Status& error) {
  if (error.code() == StatusCode::kCancelled || error.code() == StatusCode::kInvalidArgument) return false;
  if (IsAccessDenial(error)) return false;
  return error.wire_code() < 0 ? error.code() != StatusCode::kCorrupt : error.retriable();
}

// Whether the message was definitely not stored and the cause is transient: no connection, or a broker that
// is starting, stopping or overloaded.
inline bool IsTransientRejection(const Status& error) {
  const StatusCode code = error.code();
  return error.persisted() == Persisted::kNo &&
         (code == StatusCode::kUnavailable || code == StatusCode::kBusy || code == StatusCode::kTimeout);
}

// Whether the broker is down or rejects all messages.
inline bool IsOutage(const Status& error) {
  return IsTransientRejection(error) && error.code() == StatusCode::kUnavailable;
}

// Whether the topic has fewer queues than the route says. Apache's brokers have no code for this error.
inline bool IsUnknownQueue(const Status& error) {
  return error.wire_code() >= 0 && error.text().find("request queueId[") != std::string_view::npos;
}
inline bool IsUnknownTopic(const Status& error) {
  return error.wire_code() == proto::ResponseCode::kTopicNotExist;
}

// Apache's brokers give the same answer when they are overloaded.
inline bool IsRejectedBySlave(const Status& error) {
  return error.code() == StatusCode::kBusy && error.text().find("[REJECTREQUEST]") != std::string_view::npos;
}

// While too few replicas are in sync, brokers reject a send with SYSTEM_ERROR before storing it. Only the
// error text distinguishes this from a failure with an unknown outcome.
inline Status ClassifySendError(const Status& error) {
  if (IsUnknownQueue(error)) return error.WithPersisted(Persisted::kNo);
  // Apache's brokers throw an exception while they encode a batch that is too large.
  if (error.wire_code() == proto::ResponseCode::kSystemError &&
      error.text().find("size exceeded") != std::string_view::npos) {
    return Status(StatusCode::kInvalidArgument, error.text())
        .WithWireCode(error.wire_code())
        .WithPersisted(Persisted::kNo);
  }
  const bool rejected = error.wire_code() == proto::ResponseCode::kSystemError &&
                        error.text().find("in-sync replicas not enough") != std::string_view::npos;
  if (!rejected) return error;
  return Status(StatusCode::kUnavailable, error.text())
      .WithWireCode(error.wire_code())
      .WithRetriable(true)
      .WithPersisted(Persisted::kNo);
}

// Whether the failure suggests that the broker is down or no longer the master. A deposed master responds
// with SYSTEM_ERROR when replication times out.
inline bool SuggestsStaleRoute(const Status& error) {
  const StatusCode code = error.code();
  return code == StatusCode::kUnavailable || code == StatusCode::kNotFound || code == StatusCode::kUnknown ||
         code == StatusCode::kTimeout || error.wire_code() == proto::ResponseCode::kSystemError;
}

inline Status BudgetError(const ProducerOptions& options) {
  return Status(
             StatusCode::kBusy,
             StrCat(
                 "the sends in flight have reached async_count_max (", options.async_count_max,
                 ") or their topic's share of memory_bytes_max (", options.client.memory_bytes_max,
                 "); raise the limit, reduce the send rate, or let sends wait (ProducerOptions::when_full)"))
      .WithRetriable(true)
      .WithPersisted(Persisted::kNo);
}

inline Status ProducerClosedError() {
  return Status(StatusCode::kFailedPrecondition, "the producer is shut down").WithPersisted(Persisted::kNo);
}

}  // namespace orbitmq::client
