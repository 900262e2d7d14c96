// SPDX-License-Identifier: Apache-2.0
#include "client/message/popped_message.h"

#include <memory>
#include <utility>

#include "common/message/names.h"

namespace orbitmq::client {
namespace {

// Assigns a receipt to each record of a pop response, using the offsets that the header lists in record
// order. The Java client uses the POP_CK property instead, which is stale if an application has republished a
// popped message.
class ReceiptAssigner final {
 public:
  ReceiptAssigner(std::vector<proto::PoppedQueue> queues, proto::BatchAck shared, std::string route_topic)
      : queues_(std::move(queues)), common_ack_(std::move(shared)), route_topic_(std::move(route_topic)) {}

  // A record that is not listed in the header gets no receipt.
  void Assign(ReceivedRep& rep) {
    for (; queue_ < queues_.size(); ++queue_, index_ = 0, receipt_.reset()) {
      const proto::PoppedQueue& queue = queues_[queue_];
      // Records of a light message queue carry the queue id and offset of their parent topic.
      const bool is_lmq = IsLightQueue(common_ack_.topic);
      while (index_ < queue.offsets.size()) {
        const size_t index = index_++;
        if (is_lmq || (queue.queue_id == rep.view.queue_id && queue.offsets[index] == rep.queue_offset)) {
          return Fill(rep, queue, index);
        }
      }
    }
  }

 private:
  void Fill(ReceivedRep& rep, const proto::PoppedQueue& queue, size_t index) {
    if (!receipt_) {
      PopReceipt receipt{common_ack_, route_topic_, *rep.queue};
      receipt.queue.queue_id = queue.queue_id;
      if (!IsRetryTopic(common_ack_.topic)) receipt.ack.source = queue.source;
      receipt.ack.queue_id = queue.queue_id;
      receipt.ack.start_offset = queue.start_offset;
      if (receipt.ack.source != proto::PopSource::kTopic)
        receipt.queue.topic = proto::StoredTopic(queue.source, common_ack_.topic, common_ack_.consumer_group);
      receipt_ = std::make_shared<const PopReceipt>(std::move(receipt));
    }
    rep.receipt = receipt_;
    rep.queue = &receipt_->queue;
    rep.queue_offset = queue.offsets[index];
    if (!queue.order_counts.empty() && queue.order_counts[index] > 0)
      rep.reconsume_times = queue.order_counts[index];
    if (receipt_->ack.source == proto::PopSource::kTopic) return;
    rep.topic = proto::PoppedTopic(rep.topic, common_ack_.consumer_group);
  }

  const std::vector<proto::PoppedQueue> queues_;
  const proto::BatchAck common_ack_;
  const std::string route_topic_;
  size_t queue_ = 0;
  size_t index_ = 0;
  std::shared_ptr<const PopReceipt> receipt_;  // The receipt for queues_[queue_].
};

// Returns the bytes after the record at `at`, or nothing if that record's length is invalid.
Bytes RecordsAfter(const Bytes& records, size_t at) {
  const auto peek = PeekRecord(records.view().substr(at));
  const size_t length = peek.ok() ? static_cast<size_t>(peek->total_bytes) : 0;
  if (length < kRecordPeekBytes || length >= records.size() - at) return {};
  return records.Slice(at + length, records.size() - at - length);
}

}  // namespace

std::string ReceiptHandleOf(const ReceivedMessage& message) {
  const proto::BatchAck& ack = ReceiptOf(message)->ack;
  return proto::EncodePopHandle({ack.start_offset, ack.pop_time_ms, ack.invisible_ms, ack.revive_queue,
                                 ack.source, message.queue().broker_name, ack.queue_id,
                                 message.queue_offset()});
}

ReceivedMessage WithNewReceipt(const ReceivedMessage& message,
                               const proto::ChangeInvisibleTimeResponseHeader& reply) {
  ReceivedRep rep = ReceivedRep::Of(message);
  PopReceipt receipt = *rep.receipt;
  receipt.ack.start_offset = rep.queue_offset;
  receipt.ack.pop_time_ms = reply.pop_time;
  receipt.ack.invisible_ms = reply.invisible_time;
  receipt.ack.revive_queue = reply.revive_qid;
  rep.receipt = std::make_shared<const PopReceipt>(std::move(receipt));
  return ReceivedRep::Derive(message, std::move(rep));
}

ReceivedMessage WithPoppedTopic(const ReceivedMessage& message, std::string_view group) {
  ReceivedRep rep = ReceivedRep::Of(message);
  rep.topic = proto::PoppedTopic(rep.topic, group);
  return ReceivedRep::Derive(message, std::move(rep));
}

PoppedRecords DecodePopped(const net::PopReply& reply, const MessageQueue& from, PopOrigin origin) {
  auto queues = proto::ParsePoppedQueues(reply.header);
  if (!queues.ok()) return {.corruption = queues.status()};
  ReceiptAssigner assigner(*std::move(queues),
                           {.consumer_group = std::move(origin.group),
                            .topic = from.topic,
                            .pop_time_ms = reply.header.pop_time,
                            .invisible_ms = reply.header.invisible_time,
                            .revive_queue = reply.header.revive_qid},
                           std::move(origin.route_topic));
  // In a light message queue, records are identified only by their position in the response.
  const bool may_skip = reply.header.revive_qid != proto::kOrderedReviveQueue && !IsLightQueue(from.topic);
  PoppedRecords out;
  for (Bytes rest = reply.body; !rest.empty();) {
    PulledRecords part = DecodePulled(rest, from, 0, [&assigner](ReceivedRep& rep) { assigner.Assign(rep); });
    out.messages.reserve(part.messages.size());
    for (ReceivedMessage& message : part.messages) {
      if (ReceiptOf(message) != nullptr) {
        out.messages.push_back(std::move(message));
      } else {
        out.corruption = Status(StatusCode::kCorrupt,
                                "pop response contains a message that is not listed in msgOffsetInfo");
      }
    }
    if (part.status.ok()) break;
    out.corruption = part.status;
    rest = may_skip ? RecordsAfter(rest, part.error_position) : Bytes();
  }
  return out;
}

PoppedRecords DecodeLitePopped(const net::PopReply& reply, const MessageQueue& from,
                               const std::string& group) {
  const proto::PopMessageResponseHeader& header = reply.header;
  PopReceipt receipt{{.consumer_group = group,
                      .topic = from.topic,
                      .pop_time_ms = header.pop_time,
                      .invisible_ms = header.invisible_time,
                      .revive_queue = header.revive_qid},
                     from.topic,
                     {from.topic, from.broker_name, 0}};
  const PulledRecords records = DecodePulled(reply.body, receipt.queue, 0);
  const std::vector<int32_t> counts = proto::ParseLiteOrderCounts(header, records.messages.size());
  PoppedRecords out{.corruption = records.status};
  for (const ReceivedMessage& message : records.messages) {
    ReceivedRep rep = ReceivedRep::Of(message);
    const auto position = proto::LitePositionOf(rep.view);
    if (!position) {
      out.corruption = Status(StatusCode::kCorrupt, "record is missing its lite topic or offset");
      break;
    }
    rep.queue_offset = receipt.ack.start_offset = position->offset;
    rep.reconsume_times = counts[out.messages.size()];
    receipt.lite_topic = position->lite_topic;
    rep.receipt = std::make_shared<const PopReceipt>(receipt);
    out.messages.push_back(ReceivedRep::Derive(message, std::move(rep)));
  }
  return out;
}

}  // namespace orbitmq::client
