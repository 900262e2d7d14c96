// SPDX-License-Identifier: Apache-2.0
#include "client/producer/send_operation.h"

#include <algorithm>
#include <chrono>
#include <utility>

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

}  // namespace

Status Sender::Operation::CheckPin(const TopicRoute& current) {
  const std::string& broker = pinned->broker_name;
  const auto group = current.brokers.find(broker);
  const bool in_route = group != current.brokers.end();
  const auto& ring = current.hash_ring;
  const auto queue_count = static_cast<int32_t>(std::ranges::count(ring, broker, &MessageQueue::broker_name));
  if (in_route && group->second.contains(kMasterId) && !current.dedup_windows.contains(broker)) {
    // The window was removed, or one of Apache's brokers has become the master.
    if (persisted != Persisted::kNo && has_fixed_queue())
      return {StatusCode::kUnknown, "cannot retry, because the topic no longer has a dedup.window"};
    pinned.reset();
    route = nullptr;
  } else if (attempts == 0 && !in_route && queue_count == 0) {
    pinned.reset();  // Otherwise a message could never be resent after its replica group has been removed.
  } else if (queue_count > 0 && !target.queue) {
    // The queue count may have changed. The window covers all queues of the replica group.
    pinned->queue_id %= queue_count;
    const auto of_key = RingIndexOf({target.lite_topic, target.key_hash}, ring);
    if (of_key && ring[*of_key].broker_name == broker) pinned->queue_id = ring[*of_key].queue_id;
  }
  return {};
}

void Sender::Operation::PinIfDeduplicated() {
  if (!IsDeduplicatedAt(last_broker)) return;
  pinned = MessageQueue{message.topic, last_broker, last_queue_id};
  // After the window, the broker would store a retry again.
  if (route && route->dedup_windows.contains(last_broker))
    deadline = std::min(deadline, last_attempt_at + route->dedup_windows.at(last_broker));
}

void Sender::Operation::RecordPersisted(Persisted by_last_attempt) {
  persisted = std::max(persisted, by_last_attempt);
  if (by_last_attempt != Persisted::kNo) PinIfDeduplicated();
}

SendResult Sender::Operation::ResultOf(net::SendReply reply, const Namespace& name_space) const {
  auto& header = reply.header;
  SendResult result;
  result.status = SendStatusOf(reply.code);
  // Copy the id, because another attempt would need it.
  result.message_id = header.batch_uniq_id.empty() ? message.message_id : std::move(header.batch_uniq_id);
  result.offset_message_id = std::move(header.msg_id);
  result.queue = {name_space.Strip(message.topic), last_broker, header.queue_id};
  result.queue_offset = header.queue_offset;
  result.region_id =
      header.msg_region.empty() ? std::string(names::kDefaultRegion) : std::move(header.msg_region);
  result.transaction_id = std::move(header.transaction_id);
  result.recall_handle = std::move(header.recall_handle);
  result.trace_on = header.trace_on.value_or(true);
  return result;
}

Status Sender::Operation::Describe(const Status& error, MonoTime now) {
  Status status = IsAccessDenial(error) ? error.WithRetriable(false) : error;
  if (error.wire_code() < 0 && rejection.wire_code() >= 0) {
    // The deadline interrupted a retry. Include the previous error, which explains why it was retried.
    status = Status(error.code(), StrCat(error.text(), "; previous error: ", rejection.text()))
                 .WithRetriable(error.retriable())
                 .WithPersisted(error.persisted());
  }
  if (attempts > 0) {
    failed_brokers.insert(last_broker);
    std::string brokers;
    for (const std::string& broker : failed_brokers) StrAppend(brokers, brokers.empty() ? "" : ",", broker);
    const auto elapsed = std::chrono::duration_cast<Millis>(now - began.value_or(now));
    // The broker uses the same code for other invalid messages, so match on the text.
    if (error.text().find("body length limit") != std::string::npos) {
      status = status.Annotate(
          StrCat("the body has ", message.body.size(), " bytes, which exceeds the broker's maxMessageSize"));
    }
    status = status.Annotate(StrCat("send to topic '", message.topic, "' failed after ", attempts,
                                    attempts == 1 ? " attempt in " : " attempts in ", elapsed.count(),
                                    " ms, brokers [", brokers, "]"));
  }
  return status.WithPersisted(std::max(persisted, status.persisted()));
}

}  // namespace orbitmq::client
