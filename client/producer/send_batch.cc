// SPDX-License-Identifier: Apache-2.0
#include "client/producer/send_batch.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "client/producer/broker_links.h"
#include "client/producer/send_errors.h"
#include "common/base/strings.h"
#include "common/message/names.h"

namespace orbitmq::client {
namespace {

SendStatus SendStatusOf(int32_t code) {
  switch (code) {
    case proto::ResponseCode::kFlushDiskTimeout:
      return SendStatus::kFlushDiskTimeout;
    case proto::ResponseCode::kFlushSlaveTimeout:
      return SendStatus::kFlushSlaveTimeout;
    case proto::ResponseCode::kSlaveNotAvailable:
      return SendStatus::kSlaveNotAvailable;
    default:
      return SendStatus::kOk;
  }
}

bool WaitsForQuota(const SendRecord& send, const ProducerOptions& options) {
  return send.has_callback() ? options.when_full == WhenFull::kWait : send.details->message.waits_for_quota;
}

}  // namespace

Status SendHistory::Describe(const Status& last, const std::string& topic, MonoTime now) const {
  Status status = IsAccessDenial(last) ? last.WithRetriable(false) : last;
  if (last.wire_code() < 0 && rejection.wire_code() >= 0) {
    // The deadline interrupted a retry. Include the previous error, which explains why it was retried.
    status = Status(last.code(), StrCat(last.text(), "; previous error: ", rejection.text()))
                 .WithRetriable(last.retriable())
                 .WithPersisted(last.persisted());
  }
  std::string names;
  for (const std::string& broker : brokers) StrAppend(names, names.empty() ? "" : ",", broker);
  return status
      .Annotate(StrCat("send to topic '", topic, "' failed after ", attempts,
                       attempts == 1 ? " attempt in " : " attempts in ",
                       std::chrono::duration_cast<Millis>(now - began).count(), " ms, brokers [", names, "]"))
      .WithPersisted(std::max(persisted, status.persisted()));
}

Result<std::optional<MessageQueue>> PinOf(const SendRecord& send, const std::string& topic,
                                          const TopicRoute& route) {
  std::optional<MessageQueue> pin;
  if (!send.details) return pin;
  const SendHistory* const history = send.history();
  if (history != nullptr) {
    pin = history->pinned;
  } else if (const auto& earlier = send.details->message.earlier_queue; earlier && !send.details->queue) {
    pin = MessageQueue{topic, earlier->broker_name, earlier->queue_id};  // It may have had another namespace.
  }
  if (!pin) return pin;
  const std::string& broker = pin->broker_name;
  const auto group = route.brokers.find(broker);
  const bool in_route = group != route.brokers.end();
  const auto& ring = route.hash_ring;
  const auto queue_count = static_cast<int32_t>(std::ranges::count(ring, broker, &MessageQueue::broker_name));
  if (in_route && group->second.contains(kMasterId) && !route.dedup_windows.contains(broker)) {
    // The window was removed, or one of Apache's brokers has become the master.
    if (history != nullptr && history->persisted != Persisted::kNo && send.has_fixed_queue())
      return Status(StatusCode::kUnknown, "cannot retry, because the topic no longer has a dedup.window");
    pin.reset();
  } else if (history == nullptr && !in_route && queue_count == 0) {
    pin.reset();  // Otherwise a message could never be resent after its replica group has been removed.
  } else if (queue_count > 0 && !send.details->queue) {
    // The queue count may have changed. The window covers all queues of the replica group.
    pin->queue_id %= queue_count;
    const auto of_key = RingIndexOf({send.details->lite_topic, send.key_hash}, ring);
    if (of_key && ring[*of_key].broker_name == broker) pin->queue_id = ring[*of_key].queue_id;
  }
  return pin;
}

bool SendBatch::has_fixed_queue() const { return std::ranges::any_of(records, &SendRecord::has_fixed_queue); }

// Whether a new route can give the sends another queue. In a batch, that may differ from send to send.
bool SendBatch::MayFollowTheRing() const {
  return !has_fixed_queue() || (records.size() == 1 && !(first().details && first().details->queue));
}

Duration SendBatch::FailoverTime(const ProducerOptions& options) const {
  if (first().timeout != options.async_timeout) return first().timeout;
  return std::min(options.send_timeout, options.async_timeout);
}

Duration SendBatch::AttemptTimeout(const SendContext& context) const {
  const ProducerOptions& options = context.options;
  const Duration left = history.deadline - context.Now();
  const int retries_left = options.retries - history.failures;
  const bool fixed = has_fixed_queue();
  const bool may_retry =
      deduplicated() ? first().key != nullptr || retries_left > 0 : !fixed && retries_left > 0;
  if (!may_retry) return left;
  if (options.attempt_timeout_max > Millis(0)) return std::min<Duration>(left, options.attempt_timeout_max);
  if (route->brokers.size() == 1 || history.pinned || fixed) return left;
  std::set<std::string_view> untried;
  for (const MessageQueue& other : route->publish_queues) {
    if (!history.brokers.contains(other.broker_name) &&
        context.brokers->routes().HasMaster(other.broker_name))
      untried.insert(other.broker_name);
  }
  const int alternatives = std::clamp(retries_left, 0, static_cast<int>(untried.size()));
  return alternatives == 0 ? left : std::min(left, FailoverTime(options)) / (1 + alternatives);
}

SendResult SendBatch::ResultOf(net::SendReply& reply, const Namespace& name_space) const {
  auto& header = reply.header;
  SendResult result;
  result.status = SendStatusOf(reply.code);
  result.message_id = std::move(header.batch_uniq_id);
  result.offset_message_id = std::move(header.msg_id);
  result.queue = {name_space.Strip(queue.topic), queue.broker_name, header.queue_id};
  result.queue_offset = header.queue_offset;
  result.region_id =
      header.msg_region.empty() ? std::string(names::kDefaultRegion) : std::move(header.msg_region);
  result.transaction_id = std::move(header.transaction_id);
  result.recall_handle = std::move(header.recall_handle);
  result.trace_on = header.trace_on.value_or(true);
  return result;
}

void SendBatch::RecordPersisted(Persisted persisted) {
  history.persisted = std::max(history.persisted, persisted);
  if (persisted == Persisted::kNo || !deduplicated()) return;
  history.pinned = queue;
  // After the window, the broker would store a retry again.
  if (const auto window = route->dedup_windows.find(queue.broker_name); window != route->dedup_windows.end())
    history.deadline = std::min(history.deadline, began + window->second);
}

// Whether the sends may go to a working broker that they have not tried since their last backoff.
bool SendBatch::HasUntriedBroker(const SendContext& context) const {
  const RoutePtr current = context.brokers->routes().Find(queue.topic);
  const auto is_untried = [&](const MessageQueue& other) {
    return !history.failed_since_backoff.contains(other.broker_name) &&
           context.brokers->routes().HasMaster(other.broker_name) &&
           !context.brokers->health().OutageOf(other.broker_name, context.Now());
  };
  return current && !history.pinned && !has_fixed_queue() &&
         std::ranges::any_of(current->publish_queues, is_untried);
}

// For an error that is not transient.
bool SendBatch::ConsumeRetry(const Status& error, const ProducerOptions& options) {
  if (!CanRetry(error)) return false;
  if (history.pinned && first().key != nullptr && error.persisted() != Persisted::kNo) return true;
  const bool harmless = history.pinned || (IsUnknownTopic(error) && MayFollowTheRing());
  return (harmless || !has_fixed_queue()) && ++history.failures <= options.retries;
}

bool SendBatch::RecordFailure(const Status& error, const SendContext& context) {
  const MonoTime now = context.Now();
  RecordPersisted(error.persisted());
  history.error = error;
  history.failed_since_backoff.insert(queue.broker_name);
  if (oneway()) return false;
  const bool stored = first().details && first().details->stored;
  const bool transient =
      (IsTransientRejection(error) || (IsUnknownQueue(error) && MayFollowTheRing())) && !stored;
  if (transient && error.wire_code() >= 0) history.rejection = error;
  // A send that may be stored keeps its deadline, or its retries could outlast the dedup.window.
  if (IsThrottled(error) && WaitsForQuota(first(), context.options) && history.persisted == Persisted::kNo) {
    history.deadline = now + kBackoffMax + std::max<Duration>(first().timeout, kThrottledAttemptTimeMin);
    context.budget->RecordThrottling();
    context.log->Warn("sends are waiting for a quota", {{"reason", error.text()}});
  }
  const Duration left = history.deadline - now;
  const Duration time_min = IsThrottled(error) ? kThrottledAttemptTimeMin : kAttemptTimeMin;
  if (!(transient || ConsumeRetry(error, context.options))) return false;
  if (left <= (IsThrottled(error) ? time_min : Duration::zero())) return false;
  if (HasUntriedBroker(context)) return true;
  if (stored) return false;  // A better result is not worth a wait.
  history.failed_since_backoff.clear();
  if (IsOutage(error)) return true;  // The broker's health paces the next attempt.
  history.not_before = now + std::min(BackoffAfter(history.backoffs++), left - time_min);
  return left > kAttemptTimeMin;
}

bool SendBatch::RecordNotOk(const SendContext& context) {
  if (!context.options.retry_when_not_stored_ok || deduplicated()) return false;
  history.failed_since_backoff.insert(queue.broker_name);
  return HasUntriedBroker(context) && context.Now() < history.deadline &&
         ++history.failures <= context.options.retries;
}

}  // namespace orbitmq::client
