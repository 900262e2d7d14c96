// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/message/message_properties.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "test/broker/failover/role_change_fixture.h"

namespace orbitmq::broker {

struct PopArguments {
  std::string group = "G";
  std::string topic = "T";
  int32_t queue_id = proto::kPopAnyQueue;
  int32_t max = 32;
  Millis invisible = seconds(10);
  Millis wait{};
  std::string expression{};
  std::string expression_type{};
  bool ordered = false;
  std::string attempt{};
  int32_t init_mode = proto::kPopFromFirst;
};

// A popped message, with the receipt handle that a client derives from the response.
struct PoppedMessage : DecodedMessage {
  std::string group;
  proto::PopHandle handle;
};

// Sends pop requests to the broker at `leader_`.
class PopFixture : public RoleChangeTest {
 protected:
  static proto::Command PopRequest(const PopArguments& args) {
    return proto::MakeRequest(RequestCode::kPopMessage,
                              proto::PopMessageRequestHeader{.consumer_group = args.group,
                                                             .topic = args.topic,
                                                             .queue_id = args.queue_id,
                                                             .max_msg_nums = args.max,
                                                             .invisible_time = args.invisible.count(),
                                                             .poll_time = args.wait.count(),
                                                             // Simulates a client whose clock is far behind.
                                                             .born_time = 1,
                                                             .init_mode = args.init_mode,
                                                             .exp_type = args.expression_type,
                                                             .exp = args.expression,
                                                             .order = args.ordered,
                                                             .attempt_id = args.attempt});
  }

  static std::vector<PoppedMessage> DecodePopped(const proto::Command& reply,
                                                 const std::string& group = "G") {
    if (reply.code == ResponseCode::kPollingTimeout) return {};
    EXPECT_EQ(reply.code, ResponseCode::kSuccess) << reply.remark;
    if (reply.code != ResponseCode::kSuccess) return {};
    const auto header = proto::DecodeHeader<proto::PopMessageResponseHeader>(reply).value();
    const auto queues = proto::ParsePoppedQueues(header).value();
    std::vector<PoppedMessage> all;
    for (const DecodedMessage& decoded : Decode(reply)) {
      const auto pop_ck = FindProperty(decoded.properties, property::kPopCk);
      const auto source =
          pop_ck ? proto::ParsePopHandle(*pop_ck).value().source : proto::PopSourceOf(decoded.topic);
      const auto queue = std::ranges::find_if(
          queues, [&](const auto& q) { return q.source == source && q.queue_id == decoded.queue_id; });
      const proto::PoppedQueue& popped_queue = queues.at(static_cast<size_t>(queue - queues.begin()));
      const auto index = static_cast<size_t>(std::ranges::find(popped_queue.offsets, decoded.queue_offset) -
                                             popped_queue.offsets.begin());
      all.push_back({decoded,
                     group,
                     {popped_queue.start_offset, header.pop_time, header.invisible_time, header.revive_qid,
                      source, "b0", decoded.queue_id, popped_queue.offsets.at(index)}});
      if (!popped_queue.order_counts.empty())
        all.back().reconsume_times = popped_queue.order_counts.at(index);
      EXPECT_TRUE(!pop_ck || *pop_ck == proto::EncodePopHandle(all.back().handle)) << *pop_ck;
    }
    return all;
  }
  std::vector<PoppedMessage> Pop(const PopArguments& args = {}) {
    return DecodePopped(CallLeader(PopRequest(args)), args.group);
  }

  template <class Header>
  static Header HeaderFor(const PoppedMessage& message) {
    return {.consumer_group = message.group,
            .topic = proto::StoredTopic(message.handle.source,
                                        proto::PoppedTopic(message.topic, message.group), message.group),
            .queue_id = message.queue_id,
            .extra_info = proto::EncodePopHandle(message.handle),
            .offset = message.queue_offset};
  }
  static proto::Command AckRequest(const PoppedMessage& message) {
    return proto::MakeRequest(RequestCode::kAckMessage, HeaderFor<proto::AckMessageRequestHeader>(message));
  }
  static proto::Command BatchAckRequest(const std::vector<PoppedMessage>& messages) {
    proto::BatchAcks batch{.broker_name = "b0"};
    for (const PoppedMessage& popped : messages) {
      const proto::PopHandle& handle = popped.handle;
      // Messages from the same pop and queue share one entry, as in the Java client.
      const proto::BatchAck* last = batch.acks.empty() ? nullptr : &batch.acks.back();
      if (last != nullptr && last->consumer_group == popped.group && last->topic == popped.topic &&
          last->source == handle.source && last->queue_id == popped.queue_id &&
          last->start_offset == handle.start_offset && last->pop_time_ms == handle.pop_time_ms) {
        batch.acks.back().offsets.push_back(popped.queue_offset);
        continue;
      }
      batch.acks.push_back({popped.group,
                            popped.topic,
                            handle.source,
                            popped.queue_id,
                            handle.start_offset,
                            handle.pop_time_ms,
                            handle.invisible_ms,
                            handle.revive_queue,
                            {popped.queue_offset}});
    }
    proto::Command request;
    request.code = RequestCode::kBatchAckMessage;
    request.body.emplace_back(proto::EncodeBatchAcks(batch));
    return request;
  }
  void Ack(const PoppedMessage& message) {
    EXPECT_EQ(CallLeader(AckRequest(message)).code, ResponseCode::kSuccess);
  }

  // Changes the invisible time and updates the message's handle. Returns the response code.
  int32_t ChangeInvisibleTime(PoppedMessage& message, Millis invisible, bool suspend = false) {
    auto header = HeaderFor<proto::ChangeInvisibleTimeRequestHeader>(message);
    header.invisible_time = invisible.count();
    header.suspend = suspend;
    const proto::Command reply =
        CallLeader(proto::MakeRequest(RequestCode::kChangeMessageInvisibletime, header));
    if (reply.code != ResponseCode::kSuccess) return reply.code;
    const auto renewed = proto::DecodeHeader<proto::ChangeInvisibleTimeResponseHeader>(reply).value();
    message.handle.start_offset = message.queue_offset;
    message.handle.pop_time_ms = renewed.pop_time;
    message.handle.invisible_ms = renewed.invisible_time;
    message.handle.revive_queue = renewed.revive_qid;
    return reply.code;
  }

  void SetRetriesMax(const std::string& group, int32_t retries) {
    proto::SubscriptionGroupConfig config;
    config.group_name = group;
    config.retry_max_times = retries;
    EXPECT_EQ(
        caller_->CallWithoutHeader(RequestCode::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(config))
            .code,
        ResponseCode::kSuccess);
  }

  static std::string TagProperty(std::string_view tag) { return StrCat("TAGS\x01", tag, "\x02"); }
};

}  // namespace orbitmq::broker
