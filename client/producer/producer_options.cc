// SPDX-License-Identifier: Apache-2.0
#include "client/producer/producer_options.h"

#include <algorithm>

#include "client/message/outgoing_message.h"
#include "client/runtime/option_ranges.h"
#include "common/message/limits.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"

namespace orbitmq::client {
namespace {

constexpr Millis kBatchLingerMax{10'000};
constexpr int64_t kBatchBytesMin = 1024;
constexpr Millis kDefaultAsyncTimeout{30'000};

// Errs on the safe side: brokers act on many such properties only in single sends.
bool MayInstructBroker(const Properties::value_type& property) {
  const std::string& name = property.first;
  if (name == property::kShardingKey) return false;
  return name.starts_with('_') || name.starts_with("INNER_") || name.starts_with("TIMER_") ||
         IsReservedProperty(name);
}

}  // namespace

Status CheckProducerOptions(const ProducerOptions& options) {
  const Status group = CheckGroupName(options.group);
  if (!group.ok()) return group.Annotate("ProducerOptions::group");
  if (options.group == names::kDefaultProducerGroup) {
    return {StatusCode::kInvalidArgument,
            "ProducerOptions::group must not be DEFAULT_PRODUCER; choose another name"};
  }
  constexpr int64_t kMillisMax = kTimeoutMax.count();
  const Millis drain = options.shutdown_drain == kUnsetDrain ? kTimeoutMax : options.shutdown_drain;
  const Status ranges = CheckRanges(
      "ProducerOptions", {{"send_timeout (ms)", options.send_timeout.count(), 1, kMillisMax},
                          {"async_timeout (ms)", options.async_timeout.count(), 0, kMillisMax},
                          {"batch_bytes_max", static_cast<int64_t>(options.batch_bytes_max), kBatchBytesMin,
                           static_cast<int64_t>(limits::kMessageBodyBytesMax)},
                          {"attempt_timeout_max (ms)", options.attempt_timeout_max.count(), 0, kMillisMax},
                          {"retries", options.retries, 0, 15},
                          {"message_bytes_max", static_cast<int64_t>(options.message_bytes_max), 1,
                           static_cast<int64_t>(limits::kMessageBodyBytesMax)},
                          {"compression_level", options.compression_level, 1, 9},
                          {"default_topic_queue_count", options.default_topic_queue_count, 1, 128},
                          {"shutdown_drain (ms)", drain.count(), 0, kMillisMax}});
  if (!ranges.ok()) return ranges;
  if (options.batch_linger != Millis(0)) {
    if (!options.batching)
      return {StatusCode::kInvalidArgument, "ProducerOptions::batch_linger needs ProducerOptions::batching"};
    const Millis timeout = options.async_timeout > Millis(0)
                               ? std::min(options.async_timeout, options.send_timeout)
                               : options.send_timeout;
    const int64_t linger_max = std::min(kBatchLingerMax, timeout - Millis(1)).count();
    const Status linger =
        CheckRanges("ProducerOptions", {{"batch_linger (ms)", options.batch_linger.count(), 0, linger_max}});
    if (!linger.ok()) return linger.Annotate("the linger time must be below send_timeout and async_timeout");
  }
  if (options.async_count_max == 0) {
    return {StatusCode::kInvalidArgument, "ProducerOptions::async_count_max must be at least 1"};
  }
  return {};
}

ProducerOptions ResolveProducerOptions(ProducerOptions options) {
  if (options.async_timeout == Millis(0))
    options.async_timeout = std::max(kDefaultAsyncTimeout, options.send_timeout);
  if (options.shutdown_drain == kUnsetDrain) options.shutdown_drain = kTimeoutMax;
  options.batch_bytes_max = std::min(options.batch_bytes_max, options.message_bytes_max);
  return options;
}

Status CheckSendOptions(const SendOptions& options, const Message* message) {
  const int targets =
      (options.queue ? 1 : 0) + (options.sharding_key.empty() ? 0 : 1) + (options.selector ? 1 : 0);
  if (targets > 1) {
    return {StatusCode::kInvalidArgument,
            "SendOptions: at most one of queue, sharding_key and selector may be set"};
  }
  if (!options.sharding_key.empty() && message != nullptr && message->priority) {
    return {StatusCode::kInvalidArgument,
            "Message::priority cannot be combined with SendOptions::sharding_key: both select the queue"};
  }
  if (targets > 0 && message != nullptr && !message->lite_topic.empty()) {
    return {StatusCode::kInvalidArgument,
            "Message::lite_topic selects the queue; do not set SendOptions::queue, sharding_key or selector"};
  }
  if (options.timeout < Millis(0)) {
    return {StatusCode::kInvalidArgument, "SendOptions::timeout is negative"};
  }
  return {};
}

bool CanBatch(const Message& message, const SendOptions& options, const ProducerOptions& producer) {
  // Names with a leading % are retry topics, dead-letter topics and light message queues.
  if (!producer.batching || message.topic.starts_with('%') ||
      std::ranges::any_of(message.properties, MayInstructBroker) || HasLargeProperties(message))
    return false;
  const EarlierSend* earlier = EarlierSendOf(message);
  return (earlier == nullptr || !earlier->queue) &&
         (options.timeout <= Millis(0) || options.timeout > producer.batch_linger);
}

}  // namespace orbitmq::client
