// SPDX-License-Identifier: Apache-2.0
#include "client/pop/pop_client.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <string_view>
#include <utility>

#include "client/group/gap_report.h"
#include "remoting/protocol/bodies/groups/gap_list.h"

namespace orbitmq::client {
namespace {

constexpr size_t kAcksPerRequestMax = 2048;

// Sets the header fields that identify a popped message.
template <class Header>
void SetPoppedFields(Header& header, const ReceivedMessage& message) {
  header.consumer_group = ReceiptOf(message)->ack.consumer_group;
  header.topic = message.queue().topic;
  header.queue_id = message.queue().queue_id;
  header.offset = message.queue_offset();
  header.lite_topic = ReceiptOf(message)->lite_topic;
  header.rpc.bname = message.queue().broker_name;
}

MasterCall MasterCallFor(const ReceivedMessage& message) {
  return {ReceiptOf(message)->route_topic, message.queue().broker_name, {}, {}};
}

}  // namespace

void PopClient::Pop(const Endpoint& master, const PopRequest& request, Completion<PopResult> done) {
  const TopicSubscription& subscription = *member_.SubscriptionOf(request.from.topic);
  auto on_response = [weak = Weak(), request, filter = subscription.filter,
                      done = std::move(done)](Result<net::PopReply> reply) mutable {
    const auto self = weak.lock();
    if (!self) return;
    done(reply.ok() ? Result<PopResult>(self->OnPopped(*reply, request, filter.get())) : reply.status());
    self->FinishRequest();
  };
  ++in_flight_;
  ClientInstance& instance = member_.instance();
  const Duration timeout = request.poll_time + instance.options().request_timeout;
  if (request.lite) {
    const proto::PopLiteMessageRequestHeader header{.client_id = instance.client_id(),
                                                    .consumer_group = member_.options().group,
                                                    .topic = request.from.topic,
                                                    .max_msg_num = request.messages_max,
                                                    .invisible_time = request.invisible_time.count(),
                                                    .poll_time = request.poll_time.count(),
                                                    .born_time = instance.env().clock().WallMillis(),
                                                    .attempt_id = request.attempt_id,
                                                    .rpc = {.bname = request.from.broker_name}};
    return net::PopStub(instance.rpc()).PopLite(master, header, timeout, std::move(on_response));
  }
  const bool from_first = member_.options().consume_from == ConsumeFrom::kFirstOffset;
  // born_time is omitted so that Apache's broker does not compare its clock with the client's.
  const proto::PopMessageRequestHeaderView header{
      .consumer_group = member_.options().group,
      .topic = request.from.topic,
      .queue_id = request.from.queue_id,
      .max_msg_nums = request.messages_max,
      .invisible_time = request.invisible_time.count(),
      .init_mode = from_first ? proto::kPopFromFirst : proto::kPopFromLast,
      .exp_type = subscription.data.expression_type,
      .exp = subscription.data.sub_string,
      .order = !request.attempt_id.empty(),
      .attempt_id = request.attempt_id,
      .rpc = {.bname = request.from.broker_name}};
  net::PopStub(instance.rpc()).Pop(master, header, timeout, std::move(on_response));
}

PopClient::PopResult PopClient::OnPopped(const net::PopReply& reply, const PopRequest& request,
                                         const MessageFilter* filter) {
  const MessageQueue& from = request.from;
  const std::string& group = member_.options().group;
  for (const proto::Gap& gap : proto::ParseGaps(reply.header.orbitmq_gaps))
    ReportGap(member_, {gap.topic, from.broker_name, gap.queue_id}, gap.offset, gap.count);
  PoppedRecords records =
      request.lite ? DecodeLitePopped(reply, from, group)
                   : DecodePopped(reply, from, {group, member_.instance().RouteTopicOf(from.topic)});
  if (!records.corruption.ok()) {
    member_.log().Error(
        "cannot decode a popped message; it will be redelivered after its invisible time",
        {{"topic", from.topic}, {"broker", from.broker_name}, {"reason", records.corruption.ToString()}});
  }
  if (filter != nullptr) {
    // Brokers compare only tag hashes.
    std::erase_if(records.messages, [this, filter](const ReceivedMessage& message) {
      if (filter->MatchesProperties(ReceivedRep::Of(message).view.properties)) return false;
      AckSoon(message);
      return true;
    });
  }
  member_.stats().RecordPulled(from.topic, std::ssize(records.messages), member_.instance().Now());
  return {std::move(records.messages), reply.header.rest_num};
}

void PopClient::AckWait::CompletePart(const Status& outcome) {
  if (status.ok()) status = outcome;
  if (--parts_left == 0) done(status.ok() ? Result<Done>(Done{}) : status);
}

void PopClient::Ack(std::span<const ReceivedMessage> messages, Completion<Done> done) {
  const auto wait = std::make_shared<AckWait>(AckWait{std::move(done)});
  for (const ReceivedMessage& message : messages) AddToBatch(message, wait);
  ScheduleFlush(Duration::zero());
  wait->CompletePart({});
}

void PopClient::AckSoon(const ReceivedMessage& message) {
  AddToBatch(message, nullptr);
  ScheduleFlush(kAckLinger);
}

void PopClient::AddToBatch(const ReceivedMessage& message, const AckWaitPtr& wait) {
  DCHECK_ON(member_.instance().loop());
  const ReceivedRep& rep = ReceivedRep::Of(message);
  if (!rep.receipt->lite_topic.empty() ||
      !proto::FitsBatchAck(rep.receipt->ack.start_offset, rep.queue_offset))
    return AckSingle(message, wait);
  Batch& batch = batches_[rep.queue->broker_name];
  // Search backwards: the match is almost always the last entry.
  size_t count = batch.receipts.size();
  while (count > 0 && batch.receipts[count - 1] != rep.receipt) --count;
  if (count == 0) {
    batch.receipts.push_back(rep.receipt);
    batch.acks.emplace_back(rep.receipt->ack).offsets.reserve(proto::kPopMessagesMax);
    count = batch.acks.size();
  }
  batch.acks[count - 1].offsets.push_back(rep.queue_offset);
  if (wait && (batch.waits.empty() || batch.waits.back() != wait)) {
    ++wait->parts_left;
    batch.waits.push_back(wait);
  }
  if (++batch.message_count == kAcksPerRequestMax) Flush();
}

// A batch ack cannot name a lite topic, or a message that filtering put far from the pop's start offset.
void PopClient::AckSingle(const ReceivedMessage& message, const AckWaitPtr& wait) {
  MasterCall call = MasterCallFor(message);
  call.send = [&instance = member_.instance(), message](const Endpoint& master, Duration timeout,
                                                        Completion<Done> sent) {
    const std::string handle = ReceiptHandleOf(message);
    proto::AckMessageRequestHeaderView header{.extra_info = handle};
    SetPoppedFields(header, message);
    net::PopStub(instance.rpc()).Ack(master, header, timeout, std::move(sent));
  };
  if (wait) ++wait->parts_left;
  Send("ack", std::move(call), [wait](Result<Done> result) {
    if (wait) wait->CompletePart(result.status());
  });
}

void PopClient::ScheduleFlush(Duration delay) {
  if (delay >= flush_delay_) return;
  flush_delay_ = delay;
  const auto flush = [weak = Weak()] {
    if (const auto self = weak.lock()) self->Flush();
  };
  ClientInstance& instance = member_.instance();
  if (delay == Duration::zero()) {
    instance.loop().Post(flush);
  } else {
    flush_timer_ = instance.loop().PostAt(instance.Now() + delay, flush);
  }
}

void PopClient::Flush() {
  flush_timer_.Cancel();
  flush_delay_ = Duration::max();
  ++in_flight_;  // Keeps a synchronous failure from completing a drain before the other batches are sent.
  for (auto& [broker, batch] : std::exchange(batches_, {})) {
    MasterCall call{batch.receipts.front()->route_topic, broker, {}, {}};
    call.send = [&instance = member_.instance(), acks = proto::BatchAcks{broker, std::move(batch.acks)}](
                    const Endpoint& master, Duration timeout, Completion<Done> sent) {
      net::PopStub(instance.rpc()).AckBatch(master, acks, timeout, std::move(sent));
    };
    Send("ack", std::move(call), [waits = std::move(batch.waits)](Result<Done> result) {
      for (const AckWaitPtr& wait : waits) wait->CompletePart(result.status());
    });
  }
  FinishRequest();
}

void PopClient::ChangeInvisibleTime(const ReceivedMessage& message, Millis time,
                                    Completion<ReceivedMessage> done) {
  SendChangeInvisibleTime(message, {.invisible_time = time.count()}, std::move(done));
}

void PopClient::Release(const ReceivedMessage& message) { Suspend(message, Millis(0), {}); }

void PopClient::ReleaseAll(std::span<const ReceivedMessage> messages) {
  std::set<std::string_view> released;
  for (const ReceivedMessage& message : messages) {
    const std::string& lite_topic = ReceiptOf(message)->lite_topic;
    if (lite_topic.empty() || released.insert(lite_topic).second) Release(message);
  }
}

void PopClient::Suspend(const ReceivedMessage& message, Millis time, Completion<ReceivedMessage> done) {
  SendChangeInvisibleTime(message, {.invisible_time = time.count(), .suspend = true}, std::move(done));
}

void PopClient::SendChangeInvisibleTime(const ReceivedMessage& message,
                                        proto::ChangeInvisibleTimeRequestHeader header,
                                        Completion<ReceivedMessage> done) {
  using Reply = proto::ChangeInvisibleTimeResponseHeader;
  SetPoppedFields(header, message);
  header.extra_info = ReceiptHandleOf(message);
  const auto reply = std::make_shared<Reply>();
  MasterCall call = MasterCallFor(message);
  call.send = [&instance = member_.instance(), header, reply, failure = FailureToReport(message)](
                  const Endpoint& master, Duration timeout, Completion<Done> sent) {
    auto on_response = [reply, sent = std::move(sent)](Result<Reply> response) mutable {
      if (!response.ok()) return sent(response.status());
      *reply = *response;
      sent(Done{});
    };
    net::PopStub(instance.rpc())
        .ChangeInvisibleTime(master, header, failure, timeout, std::move(on_response));
  };
  Send("change invisible time", std::move(call),
       [message, reply, done = std::move(done)](Result<Done> result) mutable {
         if (done) done(result.ok() ? Result(WithNewReceipt(message, *reply)) : result.status());
       });
}

void PopClient::DeadLetter(const ReceivedMessage& message) {
  auto header = SendBackHeader(member_.options().group, message);
  header.delay_level = -1;
  header.max_reconsume_times = 0;
  MasterCall call = MasterCallFor(message);
  call.send = [&instance = member_.instance(), header, failure = FailureToReport(message)](
                  const Endpoint& master, Duration timeout, Completion<Done> sent) {
    instance.broker().SendBack(master, header, failure, timeout, std::move(sent));
  };
  Send("dead letter", std::move(call), [this, message](Result<Done> result) {
    if (result.ok()) AckSoon(message);
    if (IsThrottled(result.status())) DeadLetterLater(message);
  });
}

// Keeps the message invisible meanwhile. An expiry would count as an attempt, and its copy would take the
// quota that the dead letter is waiting for.
void PopClient::DeadLetterLater(const ReceivedMessage& message) {
  static constexpr Millis kDelay = std::chrono::seconds(5);
  constexpr Millis kInvisibleTime = std::chrono::seconds(30);
  Suspend(message, kInvisibleTime, [this](Result<ReceivedMessage> held) {
    if (!held.ok()) return;
    auto repeat = [weak = Weak(), renewed = *std::move(held)] {
      if (const auto self = weak.lock(); self && self->member_.running()) self->DeadLetter(renewed);
    };
    member_.instance().loop().PostAt(member_.instance().Now() + kDelay, std::move(repeat)).Detach();
  });
}

void PopClient::Send(const char* operation, MasterCall call, Completion<Done> done) {
  call.timeout = member_.instance().options().request_timeout;
  auto on_complete = [weak = Weak(), operation, broker = call.broker_name,
                      done = std::move(done)](Result<Done> result) mutable {
    const auto self = weak.lock();
    if (!self) return;
    if (!result.ok() && operation != nullptr && !IsThrottled(result.status())) {
      self->member_.log().Warn(
          "request for popped messages failed; they may be redelivered after their invisible time",
          {{"request", operation}, {"broker", broker}, {"reason", result.status().ToString()}});
    }
    done(std::move(result));
    self->FinishRequest();
  };
  ++in_flight_;
  CallMaster(member_.instance().shared_from_this(), std::move(call), std::move(on_complete));
}

void PopClient::FinishRequest() {
  ORBITMQ_DCHECK(in_flight_ > 0, "each request completes once");
  if (--in_flight_ == 0 && batches_.empty()) FinishDrain(Done{});
}

void PopClient::Drain(Duration timeout, Completion<Done> done) {
  on_drained_ = std::move(done);
  drain_timer_ = member_.instance().loop().PostAt(member_.instance().Now() + timeout, [weak = Weak()] {
    if (const auto self = weak.lock()) {
      self->FinishDrain(Status(StatusCode::kTimeout,
                               "timed out waiting for a broker to respond; messages may be redelivered"));
    }
  });
  Flush();
}

void PopClient::FinishDrain(Result<Done> outcome) {
  drain_timer_.Cancel();
  if (on_drained_) on_drained_(std::move(outcome));
}

}  // namespace orbitmq::client
