// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/pop_requests.h"

#include <algorithm>
#include <utility>

#include "broker/config/limits.h"
#include "broker/pop/limits.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/protocol/headers/failure_fields.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

// Caps the poll time that a client can request.
constexpr int64_t kPollMsMax = 600'000;
// The estimated memory of a tag filter per byte of its expression.
constexpr size_t kFilterBytesPerTextByte = 16;

std::string NoSuchQueue(const net::ServerRequest& request, const TopicEntry& topic, QueueId id) {
  return StrCat("queueId[", id, "] is illegal, topic:[", topic.config.topic_name,
                "] topicConfig.readQueueNums:[", topic.config.read_queue_nums, "] consumer:[",
                request.peer()->remote().ToString(), "]");
}

// A method that returns nullopt or false has already replied to the request.
class PopRequestDecoder final {
 public:
  PopRequestDecoder(net::ServerRequest& request, const MasterService::Broker& broker,
                    store::QueueReader& queues, const RequestFilters& filters)
      : request_(request), broker_(broker), queues_(queues), filters_(filters) {}

  std::optional<PopOperation> Pop() {
    const auto header = HeaderOrReply<proto::PopMessageRequestHeaderView>(request_);
    if (!header) return std::nullopt;
    // This would bypass the order and the exclusive owner.
    if (IsLiteQueue(header->topic))
      return Reject(ResponseCode::kInvalidParameter, "only a lite consumer can pop a lite topic");
    return Pop(*header, PollOf(PopPoll::Kind::kPop, *header));
  }

  std::optional<PopOperation> PopLite() {
    const auto lite = HeaderOrReply<proto::PopLiteMessageRequestHeader>(request_);
    if (!lite) return std::nullopt;
    if (const Status valid = CheckLiteClientId(lite->client_id); !valid.ok())
      return Reject(ResponseCode::kInvalidParameter, std::string(valid.text()));
    const proto::PopMessageRequestHeaderView header{.consumer_group = lite->consumer_group,
                                                    .topic = lite->topic,
                                                    .max_msg_nums = lite->max_msg_num,
                                                    .invisible_time = lite->invisible_time,
                                                    .poll_time = lite->poll_time,
                                                    .order = true,
                                                    .attempt_id = lite->attempt_id};
    PopPoll poll = PollOf(PopPoll::Kind::kPop, header);
    SetLiteClient(poll, lite->client_id);
    poll.one_each = request_.command().Ext(proto::kOneEachKey).has_value();
    return Pop(header, std::move(poll));
  }

  void SetLiteClient(PopPoll& poll, std::string_view client_id) const {
    const auto settings = FindLiteSettings(broker_.groups, poll.group);
    poll.lite_client = settings && settings->wildcard ? std::string_view() : client_id;
    if (!poll.lite_client->empty()) poll.lite_user = request_.holder().user;
  }

  std::optional<PopOperation> Notification() {
    const auto header = HeaderOrReply<proto::NotificationRequestHeader>(request_);
    if (!header) return std::nullopt;
    PopPoll poll = PollOf(PopPoll::Kind::kNotification, *header);
    poll.wake_one = request_.command().Ext(proto::kWakeOneKey).has_value();
    if (const auto client_id = request_.command().Ext(proto::kLiteClientKey)) {
      if (const Status valid = CheckLiteClientId(*client_id); !valid.ok())
        return Reject(ResponseCode::kInvalidParameter, std::string(valid.text()));
      SetLiteClient(poll, *client_id);
    }
    return WithPollOptions(std::move(poll), *header);
  }

  std::optional<PopOperation> Peek() {
    const auto header = HeaderOrReply<proto::PeekMessageRequestHeader>(request_);
    if (!header) return std::nullopt;
    PopPoll poll = PollOf(PopPoll::Kind::kPeek, *header);
    poll.messages_max = std::clamp(header->max_msg_nums, 1, static_cast<int32_t>(limits::kPullMessagesMax));
    return poll;
  }

  std::optional<PopOperation> CountWaiting() {
    const auto header = HeaderOrReply<proto::PollingInfoRequestHeader>(request_);
    if (!header) return std::nullopt;
    return PollOf(PopPoll::Kind::kCountWaiting, *header);
  }

  std::optional<PopOperation> Ack() {
    const auto header = HeaderOrReply<proto::AckMessageRequestHeaderView>(request_);
    if (!header) return std::nullopt;
    auto resolved = ResolveMessage(*header);
    if (!resolved) return std::nullopt;
    PopAcks acks;
    acks.push_back(std::move(resolved->receipt));
    return acks;
  }

  std::optional<PopOperation> BatchAck() {
    const std::string_view body = request_.command().body;
    auto batch = body.empty() ? Result<proto::BatchAcks>(proto::BatchAcks{}) : proto::DecodeBatchAcks(body);
    if (!batch.ok()) return Reject(ResponseCode::kSystemError, std::string(batch.status().text()));
    if (batch->acks.empty()) return Reject(ResponseCode::kNoMessage, "the batch contains no acks");
    PopAcks acks;
    for (proto::BatchAck& ack : batch->acks) {
      QueueKey queue{proto::StoredTopic(ack.source, ack.topic, ack.consumer_group), ack.queue_id};
      acks.push_back(
          {std::move(ack.consumer_group), std::move(queue), ack.pop_time_ms, std::move(ack.offsets)});
    }
    return acks;
  }

  std::optional<PopOperation> Renewal() {
    const auto header = HeaderOrReply<proto::ChangeInvisibleTimeRequestHeader>(request_);
    if (!header || !CheckInvisible(header->invisible_time)) return std::nullopt;
    auto renewal = ResolveMessage(*header);
    if (!renewal) return std::nullopt;
    renewal->invisible = Millis(header->invisible_time);
    renewal->skip_retry_count = header->suspend;
    renewal->failure = proto::FailureInRequest(request_.command());
    return *std::move(renewal);
  }

  std::optional<PopOperation> InFlightQuery() {
    auto header = HeaderOrReply<proto::GetInFlightRequestHeader>(request_);
    if (!header) return std::nullopt;
    if (header->max_count < 1 || header->max_count > proto::kInFlightPerRequestMax) {
      return Reject(ResponseCode::kInvalidParameter,
                    StrCat("maxCount ", header->max_count, " is not in 1..", proto::kInFlightPerRequestMax));
    }
    if (broker_.groups.Find(header->consumer_group) == nullptr) {
      return Reject(ResponseCode::kSubscriptionGroupNotExist,
                    StrCat("group ", Printable(header->consumer_group), " does not exist on this broker"));
    }
    return *std::move(header);
  }

  std::optional<PopOperation> Release() {
    const auto header = HeaderOrReply<proto::ReleaseInFlightRequestHeader>(request_);
    if (!header) return std::nullopt;
    auto body = net::BodyOrReply<proto::InFlightDeliveryList>(request_);
    if (!body) return std::nullopt;
    // Access control has checked only the topic in the header.
    const auto in_topic = [&header](const proto::InFlightDelivery& message) {
      return proto::PoppedTopic(message.topic, header->consumer_group) == header->topic;
    };
    if (std::ssize(body->messages) > proto::kInFlightPerRequestMax ||
        !std::ranges::all_of(body->messages, in_topic)) {
      return Reject(ResponseCode::kInvalidParameter,
                    StrCat("a request must name at most ", proto::kInFlightPerRequestMax,
                           " messages, all of topic ", Printable(header->topic)));
    }
    return PopRelease{header->consumer_group, std::move(body->messages)};
  }

  std::optional<PopOperation> LeaseUpdate() {
    using enum proto::LeaseAction;
    const auto header = HeaderOrReply<proto::UpdateLeaseRequestHeader>(request_);
    if (!header) return std::nullopt;
    PopLeaseUpdate update{{header->consumer_group, std::string(request_.holder().user), header->client_id},
                          static_cast<proto::LeaseAction>(header->action)};
    if (update.action == kExtend || update.action == kRelease || update.action == kStopPolls) return update;
    if (update.action != kBegin)
      return Reject(ResponseCode::kInvalidParameter, StrCat("unknown lease action ", header->action));
    auto body = net::BodyOrReply<proto::InFlightDeliveryList>(request_);
    if (!body) return std::nullopt;
    if (std::ssize(body->messages) > proto::kInFlightPerRequestMax) {
      return Reject(ResponseCode::kInvalidParameter,
                    StrCat("a request must name at most ", proto::kInFlightPerRequestMax, " messages"));
    }
    update.messages = std::move(body->messages);
    return update;
  }

 private:
  std::nullopt_t Reject(int32_t code, std::string remark) {
    ReplyError(request_, code, std::move(remark));
    return std::nullopt;
  }

  std::optional<PopOperation> Pop(const proto::PopMessageRequestHeaderView& header, PopPoll poll) {
    if (!CheckInvisible(header.invisible_time)) return std::nullopt;
    if (header.max_msg_nums < 1 || header.max_msg_nums > proto::kPopMessagesMax) {
      return Reject(ResponseCode::kInvalidParameter,
                    StrCat("the broker[", broker_.identity.ip, "] pop message's num is ",
                           header.max_msg_nums < 1 ? "less than 1" : "greater than 32"));
    }
    poll.messages_max = header.max_msg_nums;
    poll.invisible = Millis(header.invisible_time);
    poll.from_first = header.init_mode == proto::kPopFromFirst;
    poll.lease_holder = request_.command().Ext(proto::kLeaseHolderKey).value_or("");
    if (poll.lease_holder.size() > limits::kClientIdBytesMax) {
      return Reject(ResponseCode::kInvalidParameter,
                    StrCat(proto::kLeaseHolderKey, " is longer than ", limits::kClientIdBytesMax, " bytes"));
    }
    return WithPollOptions(std::move(poll), header);
  }

  bool CheckInvisible(int64_t ms) {
    if (ms >= 0 && ms <= limits::kPopInvisibleMsMax) return true;
    Reject(ResponseCode::kInvalidParameter,
           StrCat("invisibleTime ", ms, " is not in 0..", limits::kPopInvisibleMsMax, " ms"));
    return false;
  }

  template <class Header>
  static PopPoll PollOf(PopPoll::Kind kind, const Header& header) {
    return {.kind = kind,
            .group = std::string(header.consumer_group),
            .topic = std::string(header.topic),
            .queue_id = std::max(header.queue_id, proto::kPopAnyQueue)};
  }

  // Ignores bornTime: honouring it would starve a client whose clock is behind.
  template <class Header>
  std::optional<PopOperation> WithPollOptions(PopPoll poll, const Header& header) {
    if (header.attempt_id.size() > limits::kPopAttemptBytesMax) {
      return Reject(ResponseCode::kInvalidParameter,
                    StrCat("attemptId is longer than ", limits::kPopAttemptBytesMax, " bytes"));
    }
    poll.deadline =
        broker_.env.clock().Monotonic() + Millis(std::clamp<int64_t>(header.poll_time, 0, kPollMsMax));
    poll.ordered = header.order;
    if (poll.ordered) poll.attempt_id = header.attempt_id;
    if (header.exp.empty()) return poll;
    auto filter = filters_.Resolve(header.topic, header.exp, header.exp_type);
    if (!filter.ok()) return Reject(filter.status().wire_code(), std::string(filter.status().text()));
    poll.filter = *std::move(filter);
    poll.expression = header.exp;
    const size_t compiled_bytes = poll.filter == nullptr ? 0 : poll.filter->cost().bytes;
    poll.filter_bytes = std::max(header.exp.size() * kFilterBytesPerTextByte, compiled_bytes);
    return poll;
  }

  // Resolves the message that an ack or a renewal refers to.
  template <class Header>
  std::optional<PopRenewal> ResolveMessage(const Header& header) {
    QueueKey queue{std::string(header.topic), header.queue_id};
    const auto handle = proto::ParsePopHandle(header.extra_info);
    // Apache's older clients do not know the V2 name, and name the topic that they popped instead.
    if (handle.ok() && handle->source == proto::PopSource::kRetryV2 && !IsRetryTopic(queue.topic))
      queue.topic = PopRetryTopicV2(header.topic, header.consumer_group);
    // An ordinary consumer of the parent may also pass on the name of its message's lite topic.
    const auto lite =
        header.lite_topic.empty() ? std::nullopt : FindLiteSettings(broker_.groups, header.consumer_group);
    if (lite && (lite->parent != queue.topic || queue.queue_id != 0)) {
      return Reject(ResponseCode::kInvalidParameter,
                    "liteTopic requires queue 0 of the topic that the group is bound to");
    }
    if (lite) queue.topic = LiteQueueName(header.topic, header.lite_topic);
    const auto range = queues_.Range(queue);
    // A lite topic may have been forgotten since the delivery, and clients would repeat the request forever.
    if (!range && !lite) {
      const TopicRef topic = broker_.topics.Find(queue.topic);
      if (topic == nullptr) return Reject(ResponseCode::kTopicNotExist, TopicNotFoundRemark(queue.topic));
      if (queue.queue_id < 0 || queue.queue_id >= topic->config.read_queue_nums) {
        return Reject(ResponseCode::kMessageIllegal, NoSuchQueue(request_, *topic, queue.queue_id));
      }
    }
    // An offset below the queue's minimum is valid: the message may have been copied before its segment was
    // deleted.
    const auto [min, max] = range.value_or(store::OffsetRange{});
    if (header.offset < 0 || header.offset > max.value) {
      return Reject(ResponseCode::kNoMessage,
                    StrCat("offset is illegal, key:", queue.topic, "@", queue.queue_id,
                           ", commit:", header.offset, ", store:", min.value, "~", max.value));
    }
    if (!handle.ok()) return Reject(ResponseCode::kSystemError, std::string(handle.status().text()));
    return PopRenewal{.receipt = {std::string(header.consumer_group),
                                  std::move(queue),
                                  handle->pop_time_ms,
                                  {header.offset}},
                      .revive_queue = handle->revive_queue};
  }

  net::ServerRequest& request_;
  const MasterService::Broker& broker_;
  store::QueueReader& queues_;
  const RequestFilters& filters_;
};

}  // namespace

std::optional<PopOperation> DecodePopOrReply(net::ServerRequest& request, const MasterService::Broker& broker,
                                             store::MessageStore& store, const RequestFilters& filters) {
  PopRequestDecoder decoder(request, broker, store, filters);
  switch (request.command().code) {
    case RequestCode::kPopMessage:
      return decoder.Pop();
    case RequestCode::kPopLiteMessage:
      return decoder.PopLite();
    case RequestCode::kLiteSubscriptionCtl:
      return DecodeLiteChangesOrReply(request, broker, store);
    case RequestCode::kAckMessage:
      return decoder.Ack();
    case RequestCode::kBatchAckMessage:
      return decoder.BatchAck();
    case RequestCode::kChangeMessageInvisibletime:
      return decoder.Renewal();
    case RequestCode::kPeekMessage:
      return decoder.Peek();
    case RequestCode::kNotification:
      return decoder.Notification();
    case RequestCode::kGetInFlightMessages:
      return decoder.InFlightQuery();
    case RequestCode::kReleaseInFlightMessages:
      return decoder.Release();
    case RequestCode::kUpdateLease:
      return decoder.LeaseUpdate();
    default:
      return decoder.CountWaiting();
  }
}

TopicRef PollTopicOrReply(net::ServerRequest& request, const PopPoll& poll,
                          const MasterService::Broker& broker) {
  const auto reject = [&request](int32_t code, const auto&... remark) {
    ReplyError(request, code, StrCat(remark...));
    return TopicRef();
  };
  if (!perm::Readable(broker.options.Get()->broker_permission)) {
    return reject(ResponseCode::kNoPermission, "the broker[", broker.identity.ip,
                  "] pop message is forbidden");
  }
  TopicRef topic = broker.topics.Find(poll.topic);
  if (topic == nullptr) return reject(ResponseCode::kTopicNotExist, TopicNotFoundRemark(poll.topic));
  if (!perm::Readable(topic->config.perm)) {
    return reject(ResponseCode::kNoPermission, "the topic[", poll.topic, "] peeking message is forbidden");
  }
  if (poll.queue_id >= topic->config.read_queue_nums) {
    return reject(ResponseCode::kInvalidParameter, NoSuchQueue(request, *topic, poll.queue_id));
  }
  const auto group = broker.groups.FindOrCreate(poll.group, request.holder());
  if (!group.ok()) {
    return reject(ResponseCode::kSubscriptionGroupNotExist,
                  WithLimitReason(
                      StrCat("subscription group [", Printable(poll.group), "] does not exist, ", net::kFaq),
                      group.status()));
  }
  if (!(*group)->consume_enable) {
    return reject(ResponseCode::kNoPermission, "subscription group no permission, ", poll.group);
  }
  if (!broker.groups.Readable(poll.group, poll.topic)) {
    return reject(ResponseCode::kNoPermission, "the consumer group[", poll.group, "] is forbidden for topic[",
                  poll.topic, "]");
  }
  if (poll.lite_client) {
    const auto settings = CheckLiteBinding(**group, topic->config);
    if (!settings.ok()) return reject(ResponseCode::kInvalidParameter, settings.status().text());
    if (settings->wildcard == poll.lite_client->empty()) return topic;
    return reject(ResponseCode::kSystemBusy, "the attributes of group ", poll.group, " have changed; retry");
  }
  // An endpoint or a proxy has mistaken its client, which would receive the lite topics of all others.
  if (const auto lite = proto::LiteSettingsOf(**group);
      lite && lite->parent == poll.topic && poll.kind == PopPoll::Kind::kPop) {
    return reject(ResponseCode::kInvalidParameter, "group ", poll.group,
                  " is a lite group; use a lite consumer or another group");
  }
  const size_t retry_bytes = names::kRetryPrefix.size() + poll.group.size() + 1 + poll.topic.size();
  if (!IsRetryTopic(poll.topic) && retry_bytes > limits::kRetryTopicBytesMax) {
    return reject(ResponseCode::kInvalidParameter, "the retry topic name would be ", retry_bytes,
                  " bytes long, exceeding the limit of ", limits::kRetryTopicBytesMax,
                  ": use a shorter group name");
  }
  // Only the group names of light message queues can be this long.
  if (names::kDlqPrefix.size() + poll.group.size() > limits::kRetryTopicBytesMax) {
    return reject(ResponseCode::kInvalidParameter, "the dead-letter topic name would exceed ",
                  limits::kRetryTopicBytesMax, " bytes: use a shorter group name");
  }
  return topic;
}

void ReplyPopUnavailable(net::ServerRequest& request, const Status& error) {
  // SERVICE_NOT_AVAILABLE would imply that the request had no effect.
  if (error.persisted() == Persisted::kMaybe) {
    return ReplyError(request, ResponseCode::kSystemError, std::string(error.text()));
  }
  ReplyError(request, ResponseCode::kServiceNotAvailable,
             StrCat("pop is temporarily unavailable: ", error.text()));
}

}  // namespace orbitmq::broker
