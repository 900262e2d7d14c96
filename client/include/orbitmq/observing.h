// SPDX-License-Identifier: Apache-2.0
// Ways to see what a producer or consumer does: hooks, message traces and metrics. ClientOptions switches
// them on. A client that uses none of them has no thread, lock or allocation for them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "orbitmq/export.h"
#include "orbitmq/message.h"
#include "orbitmq/received_message.h"
#include "orbitmq/result.h"
#include "orbitmq/send_result.h"
#include "orbitmq/time.h"

namespace orbitmq {

// A hook is called before something happens to a message. It returns the function to call afterwards (may be
// empty), which can own what belongs to this message, such as a span. Hooks are called in the order of their
// list, and the functions that they return in reverse order, each exactly once. Several threads may be in a
// hook at a time. If one of them throws, the SDK logs the exception and goes on.

// Called before the application gets the result of the send: on the thread that waits for it, or else on the
// producer's callback thread. For a one-way send, the SendResult is empty.
using AfterSend = std::function<void(const Result<SendResult>& result)>;
// Called once for each message, however many tries it takes, on the thread that sends it; also for requests,
// replies, transactions and each message of a batch. It may change the message, which is checked afterwards.
using SendHook = std::function<AfterSend(Message& message)>;

enum class ConsumeOutcome : uint8_t {
  kSuccess,
  kGivenBack,   // The listener wants the message again.
  kThrew,       // The listener threw.
  kHandedOver,  // A consumer without a listener returns the message to the application.
};
using AfterConsume = std::function<void(ConsumeOutcome outcome)>;
// Called for each delivery of a message. Both functions run on the thread of the listener, right before and
// after its call. Consumers without a listener call both just before they return the message.
using ConsumeHook = std::function<AfterConsume(const ReceivedMessage& message)>;

struct TraceOptions {
  // Write a record of each stored message, delivery, recall and end of a transaction to `topic`, in Apache's
  // format, for `mqadmin queryMsgTraceById` and the dashboard. Records leave in the background, on
  // connections of their own, and never delay or fail the client's work; only Shutdown waits up to 3 s for
  // them. There are none for one-way and failed sends, nor for sends to and deliveries from brokers with
  // traceOn=false.
  bool enabled = false;
  // Brokers with traceTopicEnable=true have this topic.
  std::string topic = "RMQ_SYS_TRACE_TOPIC";
  // The memory for records that wait; 4 KiB .. 1 GiB. Above it, new records are dropped with a warning.
  size_t buffer_bytes_max = size_t{4} << 20;
  // Pass a W3C trace context on in the properties traceparent and tracestate; independent of `enabled`. If a
  // message has no traceparent after the hooks, a producer gives it, in this order: for a reply, that of the
  // request; inside a listener, that of the message being handled, if the call has only one and the consumer
  // has this option too; that of a new, sampled trace. The SDK records no spans: use hooks for that.
  bool w3c_context = false;
};

// The parts of a W3C traceparent.
struct TraceParent {
  std::string trace_id;   // 32 lower-case hex digits.
  std::string parent_id;  // 16 of them.
  bool sampled = false;
};
// Nothing: the text is not a valid traceparent. Threads: any.
ORBITMQ_EXPORT std::optional<TraceParent> ParseTraceParent(std::string_view text);

// What a client has done in one direction since its start.
struct MessageMetrics {
  static constexpr std::array<int64_t, 10> kBoundsMs = {1, 2, 5, 10, 20, 50, 200, 1000, 10'000, 60'000};
  uint64_t succeeded = 0;   // Messages, not batches or tries.
  uint64_t failed = 0;      // Sends that ended with an error; deliveries that the listener did not complete.
  uint64_t body_bytes = 0;  // Of those that succeeded, uncompressed.
  // How long the send or the listener's call took, counted for each of its messages. took[i] counts times up
  // to kBoundsMs[i] that are in no earlier entry; the last entry has the rest.
  std::array<uint64_t, kBoundsMs.size() + 1> took{};
  Duration took_sum{0};
};
struct ClientMetrics {
  std::string group;
  MessageMetrics sent;
  MessageMetrics consumed;  // Without a listener, a message succeeds when it is returned, and takes no time.
  uint64_t trace_records_written = 0;
  uint64_t trace_records_dropped = 0;  // The buffer was full, or their send failed.
};
// Called on the thread that serves all connections of the process, so it must not block and must not call
// the SDK. The last call is part of the client's shutdown. If it throws, the SDK logs the exception.
using MetricsCallback = std::function<void(const ClientMetrics& metrics)>;

}  // namespace orbitmq
