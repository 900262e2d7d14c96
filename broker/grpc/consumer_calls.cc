// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/consumer_calls.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "broker/grpc/grpc_errors.h"
#include "broker/grpc/limits.h"
#include "broker/grpc/lite_calls.h"
#include "broker/grpc/message_conversion.h"
#include "common/base/injected_bug.h"
#include "common/filter/tag_filter.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/grpc/protobuf.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/message.h"

namespace orbitmq::broker::grpc {
namespace {

using pb::Code;
using proto::RequestCode;

constexpr Millis kInvisibleMin = std::chrono::seconds(1);
constexpr Millis kInvisibleMax = std::chrono::hours(limits::kGrpcInvisibleHoursMax);
// A long poll ends this long before the call's deadline, so that the response arrives in time.
constexpr Duration kResponseMargin = std::chrono::milliseconds(500);
constexpr Duration kTopicCreationPollInterval = std::chrono::milliseconds(250);
// How often a waiting receive looks into the cached route for a new master.
constexpr Duration kRouteCheckInterval = std::chrono::seconds(1);
constexpr size_t kFilterTextBytesPerParkedRequest = 128;  // As for a parked pop.
constexpr size_t kAckRoundsMax = 32;
constexpr Duration kDrainPollIntervalMin = std::chrono::milliseconds(2);
constexpr Duration kDrainPollIntervalMax = std::chrono::milliseconds(200);

// A validated ReceiveMessage request.
struct Receive {
  std::string group;
  std::string topic;
  std::string client_namespace;
  std::string broker_name;  // The one that the client named, and then the one that was popped.
  SubscriptionData subscription;
  int32_t messages_max = 0;
  Millis invisible{};
  bool auto_renew = false;
  std::string attempt_id;
  MonoTime poll_until{};
  bool lite = false;  // Known once a master has been chosen.
  // A push consumer keeps the order of a lite topic only if it holds one of its messages at a time.
  bool one_each = false;
  // Accounts for the pop response. Empty if the client had too much unwritten data when that arrived.
  std::optional<net::GrpcCall::Hold> held{};
};

Status NoNewMessage() { return GrpcError(Code::kMessageNotFound, "no new message"); }

Status CheckInvisible(Millis duration, Millis shortest) {
  if (duration >= shortest && duration <= kInvisibleMax) return {};
  return GrpcError(Code::kIllegalInvisibleTime, "the invisible duration is ", duration.count(),
                   " ms, but must be from ", shortest.count(), " ms to ", limits::kGrpcInvisibleHoursMax,
                   " hours");
}

Result<Receive> ValidateReceive(ClientSession& session, const net::GrpcCall& call,
                                pb::ReceiveMessageRequest request) {
  const pb::Resource& topic = request.message_queue.topic;
  if (Status allowed = session.Check({RequestCode::kPopMessage, net::Action::kSub, &topic, &request.group});
      !allowed.ok()) {
    return allowed;
  }
  Result<SubscriptionData> subscription = SubscriptionOf(topic.name, request.filter_expression);
  if (!subscription.ok()) return subscription.status();
  if (request.batch_size < 1) return GrpcError(Code::kBadRequest, "the batch size must be at least 1");
  const Millis invisible =
      request.auto_renew ? Millis(proto::kLeaseTimeout)
                         : Millis(pb::MillisOf(request.invisible_duration.value_or(pb::ProtoDuration())));
  if (Status valid = CheckInvisible(invisible, kInvisibleMin); !valid.ok()) return valid;
  if (request.auto_renew && session.renewals().size() >= limits::kGrpcRenewalsPerClientMax) {
    return GrpcError(Code::kTooManyRequests, "the consumer holds ", session.renewals().size(),
                     " unacknowledged messages, which is the limit");
  }
  const int64_t requested_ms =
      request.long_polling_timeout ? pb::MillisOf(*request.long_polling_timeout) : limits::kGrpcLongPollMsMax;
  if (requested_ms < 0) return GrpcError(Code::kIllegalPollingTime, "the long polling timeout is negative");
  const Duration wait =
      std::min<Duration>(Millis(std::min<int64_t>(requested_ms, limits::kGrpcLongPollMsMax)),
                         session.TimeLeft(call) - kResponseMargin);
  session.ReportNamespace(topic, request.group.name);
  return Receive{.group = std::move(request.group.name),
                 .topic = topic.name,
                 .client_namespace = topic.resource_namespace,
                 .broker_name = std::move(request.message_queue.broker.name),
                 .subscription = *std::move(subscription),
                 .messages_max = std::min(request.batch_size, proto::kPopMessagesMax),
                 .invisible = invisible,
                 .auto_renew = request.auto_renew,
                 .attempt_id = request.attempt_id.value_or(""),
                 .poll_until = session.now() + wait};
}

// Waits until the client has read most of its connection's output, the call has ended, or `until` has passed.
Async<Done> AwaitDrain(ClientSession& session, const net::GrpcCall& call, MonoTime until) {
  for (Duration pause = kDrainPollIntervalMin; call.congested() && !call.closed() && session.now() < until;
       pause = std::min(2 * pause, kDrainPollIntervalMax)) {
    (void)co_await SleepUntil(session.io(), session.now() + pause);
  }
  co_return Done{};
}

proto::Command LitePopOf(const proto::PopMessageRequestHeaderView& pop, const std::string& client_id) {
  const proto::PopLiteMessageRequestHeader header{.client_id = client_id,
                                                  .consumer_group = std::string(pop.consumer_group),
                                                  .topic = std::string(pop.topic),
                                                  .max_msg_num = pop.max_msg_nums,
                                                  .invisible_time = pop.invisible_time,
                                                  .poll_time = pop.poll_time,
                                                  .born_time = pop.born_time,
                                                  .attempt_id = std::string(pop.attempt_id)};
  return proto::MakeRequest(RequestCode::kPopLiteMessage, header);
}

// Fails with MESSAGE_NOT_FOUND if there are no messages by `until`.
Async<proto::Command> PopOnce(ClientSession& session, net::GrpcRequest& rpc, Receive& receive,
                              MonoTime until) {
  auto find_master = session.cluster().FindMaster(receive.topic, receive.broker_name);
  const Result<TopicMaster> master = co_await find_master;
  if (!master.ok()) co_return master.status();
  auto admit = AdmitNamespace(session, {receive.topic, receive.client_namespace, *master});
  if (const Result<Done> admitted = co_await admit; !admitted.ok()) co_return admitted.status();
  auto find_group = session.cluster().FindConsumerGroup(receive.topic, *master, receive.group);
  const Result<GroupRef> group = co_await find_group;
  if (!group.ok()) co_return group.status();
  // The request does not say so, and the client's settings may have gone to another endpoint.
  receive.lite = proto::LiteSettingsOf(**group) || session.telemetry().lite_consumer();
  if (receive.lite) {
    if (Status bound = CheckLiteBinding(receive.group, **group, receive.topic); !bound.ok()) co_return bound;
    // Go's push consumer does not ask for renewal, so only its settings tell a simple consumer from it.
    receive.one_each = receive.auto_renew || !session.telemetry().lite_simple_consumer();
  }
  // The pop of a cancelled call could take the messages of its repetition.
  if (session.shard().stopping.load() || rpc.call->closed()) co_return NoNewMessage();
  const auto wait = std::max(Millis(0), std::chrono::duration_cast<Millis>(until - session.now()));
  const proto::PopMessageRequestHeaderView header{.consumer_group = receive.group,
                                                  .topic = receive.topic,
                                                  .max_msg_nums = receive.messages_max,
                                                  .invisible_time = receive.invisible.count(),
                                                  .poll_time = wait.count(),
                                                  .born_time = session.context().env.clock().WallMillis(),
                                                  .init_mode = proto::kPopFromLast,
                                                  .exp_type = receive.subscription.expression_type,
                                                  .exp = receive.subscription.sub_string,
                                                  .order = receive.lite || (*group)->consume_message_orderly,
                                                  .attempt_id = receive.attempt_id};
  session.telemetry().RecordReceive(receive.group, receive.subscription, receive.broker_name, header.order);
  proto::Command request = receive.lite ? LitePopOf(header, session.leases().client_id())
                                        : proto::MakeRequest(RequestCode::kPopMessage, header);
  if (receive.one_each) request.ext.Set(proto::kOneEachKey, "true");
  if (receive.auto_renew) request.ext.Set(proto::kLeaseHolderKey, session.leases().client_id());
  // The broker limits parked pops by their number and filter size. A long poll must not hold request memory.
  rpc.charge.ReleaseServerShare();
  auto call =
      session.Call(receive.topic, *master, std::move(request), wait + ClientSession::kBackgroundTimeout,
                   [&rpc, &receive](const proto::Command& reply) {
                     receive.held = rpc.call->TryHold(ChainBytes(reply.body));
                   });
  const auto in_flight = session.pops().emplace(session.pops().end(), *master, receive.group);
  Result<proto::Command> reply = co_await call;
  session.pops().erase(in_flight);
  const int code = reply.status().wire_code();
  if (code == proto::ResponseCode::kPollingTimeout || code == proto::ResponseCode::kPullNotFound)
    co_return NoNewMessage();
  co_return reply;
}

// The next step of a receive that waits at all masters.
struct MasterChoice {
  std::shared_ptr<MasterWatches::Watch> watch{};  // Of the master to pop from, or null.
  std::string name{};
  Status if_none{};  // An error of the named master must not look like an empty topic.
};

// Clients name the masters in turn, so preferring the named one starves none. Lite consumers always name
// the first, so they get the one whose last pop is the oldest.
MasterChoice ChooseMaster(ClientSession& session, const TopicLayout& layout, const Receive& receive,
                          const std::string& named) {
  MasterChoice choice{.if_none = GrpcError(Code::kHaNotAvailable, "replica group ", Printable(named),
                                           " has no master that serves topic ", receive.topic)};
  for (const TopicMaster& master : layout.masters) {
    if (master.read_queues == 0) continue;
    auto watch = session.watches().Find(master, receive.group, receive.subscription);
    if (master.name == named) choice.if_none = watch->error.ok() ? NoNewMessage() : watch->error;
    if (!watch->worth_a_pop) continue;
    if (choice.watch != nullptr && std::pair(watch->lite_pop_at, master.name != named) >=
                                       std::pair(choice.watch->lite_pop_at, choice.name != named))
      continue;
    choice.watch = std::move(watch);
    choice.name = master.name;
  }
  return choice;
}

// A simple consumer has one receive in flight, so it would not notice the messages of the other masters.
Async<proto::Command> PopFromAnyMaster(ClientSession& session, net::GrpcRequest& rpc, Receive& receive) {
  const size_t weight = 1 + receive.subscription.sub_string.size() / kFilterTextBytesPerParkedRequest;
  const auto parked = session.context().limits[Limit::kParkedRequests].Reserve(session.holder(),
                                                                               static_cast<int64_t>(weight));
  if (!parked.ok()) co_return parked.status();
  rpc.charge.ReleaseServerShare();
  receive.attempt_id.clear();  // A repeated call might pop from another master.
  const std::string named = receive.broker_name;
  const MonoTime last_pop_by = std::max(receive.poll_until, session.now()) + kResponseMargin / 2;
  for (;;) {
    auto lookup = session.cluster().FindTopic(receive.topic);
    const Result<TopicLayoutRef> layout = co_await lookup;
    if (!layout.ok()) co_return layout.status();
    if (session.shard().stopping.load()) co_return NoNewMessage();
    const MasterChoice choice = ChooseMaster(session, **layout, receive, named);
    if (rpc.call->closed() || session.now() >= (choice.watch ? last_pop_by : receive.poll_until))
      co_return choice.if_none;
    if (choice.watch != nullptr) {
      receive.broker_name = choice.name;
      auto pop = PopOnce(session, rpc, receive, session.now());
      Result<proto::Command> reply = co_await pop;
      choice.watch->RecordPop(reply.status());
      if (receive.lite) choice.watch->lite_pop_at = session.now();
      if (reply.ok()) co_return reply;
      continue;
    }
    // Waiting does not help against a bad filter or a missing right.
    const Code code = ToClientStatus(choice.if_none).code;
    if (code != Code::kMessageNotFound && code < Code::kTooManyRequests) co_return choice.if_none;
    const MonoTime until = std::min(receive.poll_until, session.now() + kRouteCheckInterval);
    (void)co_await Await<Done>([&](auto done) { session.watches().AwaitChange(until, std::move(done)); });
  }
}

// Push consumers wait at each master anyway.
bool WaitsAtAllMasters(ClientSession& session, const TopicLayout& layout, const Receive& receive) {
  if (receive.auto_renew || session.watches().full() ||
      receive.subscription.sub_string.size() > limits::kGrpcWatchedFilterBytesMax)
    return false;
  return layout.gone_at.size() > 1;
}

// A consumer may start before the first send has created its topic, and then waits for that.
Async<proto::Command> Pop(ClientSession& session, net::GrpcRequest& rpc, Receive& receive) {
  if (rpc.call->congested()) (void)co_await AwaitDrain(session, *rpc.call, receive.poll_until);
  if (rpc.call->congested() || rpc.call->closed())
    co_return GrpcError(Code::kTooManyRequests, "the client is not reading its responses fast enough");
  for (;;) {
    auto first_lookup = session.cluster().FindTopic(receive.topic);
    const Result<TopicLayoutRef> known = co_await first_lookup;
    if (!known.ok()) co_return known.status();
    auto pop = WaitsAtAllMasters(session, **known, receive)
                   ? PopFromAnyMaster(session, rpc, receive)
                   : PopOnce(session, rpc, receive, receive.poll_until);
    Result<proto::Command> reply = co_await pop;
    if (reply.status().wire_code() != proto::ResponseCode::kTopicNotExist) co_return reply;
    auto lookup = session.cluster().FindTopic(receive.topic);
    const Result<TopicLayoutRef> layout = co_await lookup;
    if (!layout.ok() || !(*layout)->provisional) co_return reply;
    if (session.now() >= receive.poll_until || rpc.call->closed())
      co_return GrpcError(Code::kMessageNotFound, "no new message: topic ", receive.topic,
                          " does not exist yet");
    const auto parked = session.context().limits[Limit::kParkedRequests].Reserve(session.holder());
    if (!parked.ok()) co_return parked.status();
    (void)co_await SleepUntil(session.io(),
                              std::min(receive.poll_until, session.now() + kTopicCreationPollInterval));
  }
}

struct PoppedMessage {
  MessageView record;
  Delivery delivery;
};

struct PopReply {
  Bytes records;
  bool leasable = false;
  std::vector<PoppedMessage> messages{};  // They point into `records`.
};

// The records have their positions in the parent topic, and name those in their lite topics in properties.
Result<PopReply> ParseLiteRecords(PopReply parsed, const proto::PopMessageResponseHeader& header,
                                  const Receive& receive) {
  for (std::string_view records = parsed.records.view(); !records.empty();) {
    Result<MessageView> record = DecodeMessage(records, BodyCheck::kTrust);
    if (!record.ok()) return record.status();
    records.remove_prefix(static_cast<size_t>(record->total_bytes));
    const auto position = proto::LitePositionOf(*record);
    if (!position) return Status(StatusCode::kCorrupt, "a record of a lite pop is not in a lite topic");
    record->queue_offset.value = position->offset;
    const proto::PopHandle handle{.start_offset = position->offset,
                                  .pop_time_ms = header.pop_time,
                                  .invisible_ms = header.invisible_time,
                                  .revive_queue = proto::kOrderedReviveQueue,
                                  .source = proto::PopSource::kTopic,
                                  .queue_id = 0,
                                  .offset = position->offset};
    parsed.messages.push_back(
        {*record,
         {receive.group, receive.topic, receive.broker_name, handle, record->log_offset.value,
          receive.auto_renew, std::string(position->lite_topic)}});
  }
  const std::vector<int32_t> counts = proto::ParseLiteOrderCounts(header, parsed.messages.size());
  for (size_t i = 0; i < counts.size(); ++i) parsed.messages[i].record.reconsume_times = counts[i];
  return parsed;
}

// The header lists the deliveries in the order of the records.
Result<PopReply> ParsePopReply(const proto::Command& reply, const Receive& receive) {
  const auto header = proto::DecodeHeader<proto::PopMessageResponseHeader>(reply);
  if (!header.ok()) return Status(StatusCode::kCorrupt, header.status().text());
  PopReply parsed{reply.JoinedBody(), header->orbitmq_leasable.value_or(false)};
  if (receive.lite) return ParseLiteRecords(std::move(parsed), *header, receive);
  const auto queues = proto::ParsePoppedQueues(*header);
  if (!queues.ok()) return queues.status();
  std::string_view records = parsed.records.view();
  for (const proto::PoppedQueue& queue : *queues) {
    for (size_t i = 0; i < queue.offsets.size(); ++i) {
      Result<MessageView> record = DecodeMessage(records, BodyCheck::kTrust);
      if (!record.ok()) return record.status();
      if (record->queue_offset.value != queue.offsets[i])
        return Status(StatusCode::kCorrupt, "the records of a pop response do not match its header");
      records.remove_prefix(static_cast<size_t>(record->total_bytes));
      record->topic = receive.topic;
      if (!queue.order_counts.empty() && queue.order_counts[i] > 0)
        record->reconsume_times = queue.order_counts[i];
      const proto::PopHandle handle{
          .start_offset = queue.start_offset,
          .pop_time_ms = header->pop_time,
          .invisible_ms = header->invisible_time,
          .revive_queue = header->revive_qid,
          .source = IsRetryTopic(receive.topic) ? proto::PopSource::kTopic : queue.source,
          .queue_id = queue.queue_id,
          .offset = queue.offsets[i]};
      parsed.messages.push_back({*record,
                                 {receive.group, receive.topic, receive.broker_name, handle,
                                  record->log_offset.value, receive.auto_renew}});
    }
  }
  return parsed;
}

// What a response contains, as far as it matters whether it arrives.
struct WrittenResponse {
  bool leasable = false;
  bool empty = true;
  std::vector<Delivery> pushed{};  // The messages, if they are for a push consumer.
  std::optional<proto::ReportGrpcUseRequestHeader> oversized{};
  MemoryBudget::Units delays_stop{};
};

enum class WriteOutcome : uint8_t {
  kWritten,
  kPostponed,
  kUndeliverable  // The message stays in flight, and becomes a dead letter after its last attempt.
};

// A client rejects the whole response if one message exceeds its limit, so a message that might travels
// alone.
WriteOutcome WriteMessage(ClientSession& session, net::GrpcCall& call, const PoppedMessage& popped,
                          WrittenResponse& written) {
  const Delivery& delivery = popped.delivery;
  pb::ReceiveMessageResponse response;
  Result<pb::Message> message = ToClientMessage(popped.record);
  if (!message.ok()) {
    session.WarnOfUndeliverable(delivery, message.status());
    return WriteOutcome::kUndeliverable;
  }
  pb::SystemProperties& system = response.message.emplace(*std::move(message)).system_properties;
  system.receipt_handle = ReceiptHandleOf(delivery);
  system.invisible_duration = pb::DurationOf(delivery.handle.invisible_ms);
  std::string encoded = pb::Encode(response);
  if (encoded.size() > limits::kGrpcClientReceiveBytesMax) {
    if (!written.empty) return WriteOutcome::kPostponed;
    written.oversized = {delivery.topic, delivery.group, {}, system.message_id, std::ssize(encoded)};
  }
  written.empty = false;
  if (delivery.auto_renew) written.pushed.push_back(delivery);
  if (delivery.auto_renew && !written.leasable) session.renewals().Add(delivery);
  // A simple consumer reports no failure; it lets the invisible time expire.
  if (!delivery.auto_renew && popped.record.reconsume_times > 0)
    session.telemetry().RecordOutcome(delivery.topic, false);
  call.Write(std::move(encoded));
  return WriteOutcome::kWritten;
}

// Decompression can make a response a thousand times larger, so it is produced as fast as the client reads
// it.
Async<Done> WriteMessages(ClientSession& session, net::GrpcCall& call, const Receive& receive,
                          const PopReply& reply, WrittenResponse& written) {
  const TagFilter tags(receive.subscription);
  // After a GOAWAY, a client may close its connection before it has confirmed the response.
  const bool refused = !receive.held || (receive.auto_renew && session.shard().stopping.load());
  // In an ordered queue, later messages must not overtake one that was not written.
  std::map<std::tuple<proto::PopSource, QueueId, std::string>, WriteOutcome> blocked_queues;
  for (const PoppedMessage& popped : reply.messages) {
    // The broker compares only the hashes of tags. Lite topics have no filters.
    if (!receive.lite &&
        !tags.MatchesTag(FindProperty(popped.record.properties, property::kTags).value_or(""))) {
      session.Run(Acknowledge(session, popped.delivery, ClientSession::kBackgroundTimeout));
      continue;
    }
    const std::tuple queue(popped.delivery.handle.source, popped.delivery.handle.queue_id,
                           popped.delivery.lite_topic);
    const bool ordered = popped.delivery.handle.revive_queue == proto::kOrderedReviveQueue;
    WriteOutcome outcome = WriteOutcome::kPostponed;
    if (blocked_queues.contains(queue)) {
      outcome = blocked_queues.at(queue);
    } else if (!refused && !written.oversized) {
      // Decompression can take milliseconds, so let other clients run in between.
      if ((popped.record.sys_flag & sys_flag::kCompressed) != 0)
        (void)co_await Await<Done>([](auto done) { done(Done{}); });
      if (call.congested()) (void)co_await AwaitDrain(session, call, kNever);
      if (!call.closed()) outcome = WriteMessage(session, call, popped, written);
    }
    if (outcome != WriteOutcome::kWritten && ordered) blocked_queues.emplace(queue, outcome);
    if (receive.one_each) blocked_queues.emplace(queue, WriteOutcome::kPostponed);  // For Apache's masters.
    // The client may repeat such a call with the same attempt id. Without a lease, it can get the same
    // handles.
    if (call.closed() && ordered && !receive.attempt_id.empty() && !reply.leasable) continue;
    if (outcome != WriteOutcome::kPostponed) continue;
    session.Run(ReturnUnprocessed(session, popped.delivery),
                [delays_stop = session.shard().unfinished_receives.ForceTake(1)](const Result<Done>&) {});
  }
  co_return Done{};
}

// A client never acknowledges a message that it has not received, so such a message must expire.
Async<Done> FollowResponse(ClientSession& session, std::shared_ptr<net::GrpcCall> call,
                           WrittenResponse response) {
  const MemoryBudget::Units alive = session.KeepAlive();
  const Result<Done> received = co_await Await<Done>([&](auto done) {
    // Only on its own thread can the session not end while the completion resumes it.
    std::exchange(call, nullptr)->WhenReceived(session.shard().io, std::move(done));
  });
  if (!received.ok() && !BugInjected(Bug::kLeaseUnreceived)) {
    for (const Delivery& delivery : response.pushed) {
      (void)session.renewals().Take(delivery);
      // The client's repeated attempts would otherwise keep it from expiring, and block its queue for good.
      if (response.oversized && delivery.handle.revive_queue == proto::kOrderedReviveQueue)
        session.Run(ChangeInvisibility(session, delivery, {}, ClientSession::kBackgroundTimeout));
    }
    if (response.oversized) session.Run(session.Report(*response.oversized));
  } else if (response.leasable && !response.pushed.empty()) {
    auto begin = session.leases().Begin(std::move(response.pushed));
    (void)co_await begin;
  }
  co_return Done{};
}

// Also stops the delivery's renewal, because the consumer is done with the message.
template <class Request>
Result<Delivery> TakeDelivery(ClientSession& session, const Request& request,
                              std::string_view receipt_handle) {
  Result<Delivery> delivery =
      ParseReceiptHandle(receipt_handle, {.group = request.group.name, .topic = request.topic.name},
                         session.context().env.clock().WallMillis());
  if (!delivery.ok()) return delivery;
  return session.renewals().Take(*std::move(delivery));
}

Async<Done> AcknowledgeEntry(ClientSession& session, Result<Delivery> delivery, Duration timeout) {
  if (!delivery.ok()) co_return delivery.status();
  session.telemetry().RecordOutcome(delivery->topic, true);
  auto acknowledge = Acknowledge(session, *std::move(delivery), timeout);
  Result<Done> done = co_await acknowledge;
  co_return done;
}

}  // namespace

Async<Done> ReceiveMessage(ClientSession& session, net::GrpcRequest& rpc, pb::ReceiveMessageRequest request) {
  Result<Receive> receive = ValidateReceive(session, *rpc.call, std::move(request));
  if (!receive.ok()) co_return receive.status();
  MemoryBudget::Units delays_stop = session.shard().unfinished_receives.ForceTake(1);
  auto pop = Pop(session, rpc, *receive);
  const Result<proto::Command> reply = co_await pop;
  if (!reply.ok()) co_return reply.status();
  const Result<PopReply> popped = ParsePopReply(*reply, *receive);
  if (!popped.ok()) co_return popped.status();
  rpc.call->Write(pb::Encode(pb::ReceiveMessageResponse{.status = ToClientStatus({})}));
  WrittenResponse response{.leasable = popped->leasable, .delays_stop = std::move(delays_stop)};
  auto write = WriteMessages(session, *rpc.call, *receive, *popped, response);
  (void)co_await write;
  if (!response.pushed.empty() || response.oversized)
    session.Run(FollowResponse(session, rpc.call, std::move(response)));
  co_return Done{};
}

Async<pb::AckMessageResponse> AckMessage(ClientSession& session, net::GrpcRequest& rpc,
                                         pb::AckMessageRequest request) {
  const Status allowed =
      session.Check({RequestCode::kAckMessage, net::Action::kSub, &request.topic, &request.group});
  if (!allowed.ok()) co_return allowed;
  if (request.entries.empty() || request.entries.size() > limits::kGrpcAcksPerCallMax)
    co_return GrpcError(Code::kBadRequest, "a call must acknowledge 1 to ", limits::kGrpcAcksPerCallMax,
                        " messages");
  // A request in flight needs far more memory than its entry, so the concurrency depends on the call's size.
  const size_t concurrency = 1 + request.entries.size() / kAckRoundsMax;
  pb::AckMessageResponse response;
  for (std::span<pb::AckMessageEntry> rest = request.entries; !rest.empty();) {
    std::vector<Async<Done>> acks;
    for (const pb::AckMessageEntry& entry : rest.first(std::min(concurrency, rest.size()))) {
      acks.push_back(AcknowledgeEntry(session, TakeDelivery(session, request, entry.receipt_handle),
                                      session.TimeLeft(*rpc.call)));
    }
    auto round = session.RunAll(std::move(acks));
    const Result<std::vector<Status>> statuses = co_await round;
    for (const Status& status : *statuses) {
      response.entries.push_back({std::move(rest.front().message_id), std::move(rest.front().receipt_handle),
                                  ToClientStatus(status)});
      rest = rest.subspan(1);
    }
  }
  response.status = CombinedStatus<pb::AckMessageResultEntry>(response.entries);
  co_return response;
}

Async<pb::ChangeInvisibleDurationResponse> ChangeInvisibleDuration(
    ClientSession& session, net::GrpcRequest& rpc, pb::ChangeInvisibleDurationRequest request) {
  Status valid = session.Check(
      {RequestCode::kChangeMessageInvisibletime, net::Action::kSub, &request.topic, &request.group});
  const Millis duration(pb::MillisOf(request.invisible_duration));
  if (valid.ok()) valid = CheckInvisible(duration, Millis(0));
  if (!valid.ok()) co_return valid;
  Result<Delivery> delivery = TakeDelivery(session, request, request.receipt_handle);
  if (!delivery.ok()) co_return delivery.status();
  // A push consumer makes this call only to schedule a retry.
  if (std::exchange(delivery->auto_renew, false)) session.telemetry().RecordOutcome(delivery->topic, false);
  auto change = ChangeInvisibility(session, *std::move(delivery),
                                   {duration, !request.suspend.value_or(false)}, session.TimeLeft(*rpc.call));
  const Result<Delivery> changed = co_await change;
  // Some clients store the returned handle even after an error.
  co_return pb::ChangeInvisibleDurationResponse{
      ToClientStatus(changed.status()), changed.ok() ? ReceiptHandleOf(*changed) : request.receipt_handle};
}

Async<pb::StatusResponse> ForwardMessageToDeadLetterQueue(
    ClientSession& session, net::GrpcRequest& rpc, pb::ForwardMessageToDeadLetterQueueRequest request) {
  const Status allowed =
      session.Check({RequestCode::kConsumerSendMsgBack, net::Action::kSub, &request.topic, &request.group});
  if (!allowed.ok()) co_return allowed;
  const Result<Delivery> delivery = TakeDelivery(session, request, request.receipt_handle);
  if (!delivery.ok()) co_return delivery.status();
  session.telemetry().RecordOutcome(delivery->topic, false);
  const proto::ConsumerSendMsgBackRequestHeader header{.offset = delivery->log_offset,
                                                       .group = request.group.name,
                                                       .delay_level = -1,
                                                       .origin_msg_id = request.message_id,
                                                       .origin_topic = request.topic.name,
                                                       .max_reconsume_times = 0};
  auto send_back =
      CallMasterOf(session, *delivery, proto::MakeRequest(RequestCode::kConsumerSendMsgBack, header),
                   session.TimeLeft(*rpc.call));
  const Result<proto::Command> stored = co_await send_back;
  if (!stored.ok()) co_return stored.status();
  auto acknowledge = Acknowledge(session, *delivery, session.TimeLeft(*rpc.call));
  const Result<Done> acknowledged = co_await acknowledge;
  co_return pb::StatusResponse{ToClientStatus(acknowledged.status())};
}

}  // namespace orbitmq::broker::grpc
