// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/offset_handler.h"

#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "broker/elected_durability/ack_gate.h"
#include "broker/requests/fenced_consumer.h"
#include "broker/routing/consumer_discovery.h"
#include "common/base/strings.h"
#include "common/message/limits.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/queue_claims.h"
#include "remoting/protocol/bodies/topics/batch_topics.h"
#include "remoting/protocol/headers/lag_query.h"
#include "remoting/rpc/replies.h"
#include "store/api/archive.h"

namespace orbitmq::broker {

using proto::ResponseCode;

namespace {

// Tools that only want to know whether there is an offset turn off Apache's default.
bool AsksWhereToStart(const proto::QueryConsumerOffsetRequestHeader& header) {
  return header.orbitmq_from_last.has_value() || header.set_zero_if_not_found.value_or(true);
}

void ReplyThatThereIsNoOffset(net::ServerRequest& request, net::Response response) {
  response.code = ResponseCode::kQueryNotFound;
  response.remark = "Not found, V3_0_6_SNAPSHOT maybe this group consumer boot first";
  request.Reply(std::move(response));
}

OffsetKey OffsetKeyOfCommit(const proto::UpdateConsumerOffsetRequestHeader& header) {
  return {header.consumer_group, header.topic, header.queue_id};
}

}  // namespace

void OffsetHandler::Query(net::ServerRequest request) {
  const auto header = HeaderOrReply<QueryHeader>(request);
  if (!header) return;
  const OffsetKey key{header->consumer_group, header->topic, header->queue_id};
  net::Response response;
  // Before the offset is read, so that a granted claim comes with the previous owner's last commit.
  if (const auto action = request.command().Ext(proto::queue_claim::kField)) {
    const auto claim = deps_.claims.Apply(*action, {header->consumer_group, header->topic, header->queue_id},
                                          request.peer()->id(), request.holder());
    if (!claim.ok())
      return ReplyError(request, ResponseCode::kInvalidParameter, std::string(claim.status().text()));
    response.ext.Set(proto::queue_claim::kField, std::string(*claim));
  }
  if (const auto offset = deps_.offsets.Query(key))
    return ReplyWithOffset(std::move(request), key, *offset, std::move(response));
  if (!AsksWhereToStart(*header) && !deps_.offsets.MayHaveUnknownGroups(key))
    return ReplyThatThereIsNoOffset(request, std::move(response));
  ChooseStart({std::move(request), *header, std::move(response)});
}

void OffsetHandler::ChooseStart(PendingQuery query) {
  const QueueKey queue{query.header.topic, query.header.queue_id};
  const auto range = deps_.store.Range(queue);
  const FirstOffsets::Start first{.offset = range ? range->min.value : 0};
  const StartRule rule = starts_.RuleFor(query.key());
  // If a queue still has its first message, a new group starts there regardless of its configured start
  // position. This is Apache's rule; without it the group would skip messages sent before it first started.
  // Archived messages do not count, or every new group would replay them.
  const bool untrimmed = query.header.set_zero_if_not_found.value_or(true) &&
                         deps_.store.archive().TiersOf(queue).local_min.value <= 0;
  if (rule.from_first || (untrimmed && (ReplaysAnyHistory(queue.topic) || !range)))
    return ReplyWithStart(std::move(query), first);
  if (!untrimmed && !rule.since) return ReplyWithStart(std::move(query), {});
  // Store times decide, and reading them may wait for the disk.
  auto slot = deps_.queued_limit.Reserve(query.request.holder());
  if (!slot.ok()) return query.request.Reply(net::BusyResponse(slot.status()));
  const std::string group = query.header.consumer_group;
  const uint64_t peer = query.request.peer()->id();
  query.request.ReleaseFrame();
  deps_.read_pool.Post(
      group, peer,
      [this, query = std::move(query), queue, first, untrimmed, rule, slot = *std::move(slot)]() mutable {
        slot.Release();
        if (untrimmed && !HasOldHistory(deps_.store, queue, deps_.clock.Wall()))
          return ReplyWithStart(std::move(query), first);
        if (!rule.since) return ReplyWithStart(std::move(query), {});
        query.deleted = DeletedBeforeFirstRead(deps_.store, queue, rule);
        ChooseStartSince(std::move(query), *rule.since);
      });
}

// The heartbeat of Java's lite pull consumer always says CONSUME_FROM_LAST_OFFSET.
OffsetHandler::Fallback OffsetHandler::FallbackOf(const QueryHeader& header) const {
  if (header.orbitmq_from_last) return *header.orbitmq_from_last ? Fallback::kEnd : Fallback::kOther;
  const auto group = deps_.clients.Details(header.consumer_group);
  if (!group || group->consume_type != proto::ConsumeType::kConsumePassively) return Fallback::kUnknown;
  const bool other = group->from_where == proto::ConsumeFromWhere::kConsumeFromFirstOffset ||
                     group->from_where == proto::ConsumeFromWhere::kConsumeFromTimestamp;
  return other ? Fallback::kOther : Fallback::kEnd;
}

// The group's start replaces only the end of the queue: a consumer may ask for earlier messages too.
void OffsetHandler::ChooseStartSince(PendingQuery query, WallTime since) {
  const Fallback fallback = FallbackOf(query.header);
  if (fallback == Fallback::kOther) return ReplyWithStart(std::move(query), {});
  const QueueKey queue{query.header.topic, query.header.queue_id};
  const QueueOffset first = deps_.store.Range(queue).value_or(store::OffsetRange{}).min;
  deps_.store.archive().OffsetAtTime(
      queue, since, store::TimeBoundary::kLower,
      [this, query = std::move(query), fallback, first](const Result<QueueOffset>& found) mutable {
        if (found.status().code() == StatusCode::kCancelled) return;
        // Apache's 4.x clients take any error for a missing offset, so replaying is safer.
        const QueueOffset start = found.ok() ? *found : first;
        if (fallback == Fallback::kEnd || start <= first)
          return ReplyWithStart(std::move(query), {.offset = start.value});
        ReplyWithStart(std::move(query), {.instead_of_end = start.value});
      });
}

void OffsetHandler::ReplyWithStart(PendingQuery query, FirstOffsets::Start start) {
  const OffsetKey key = query.key();
  if (const auto committed = deps_.offsets.Query(key))
    return ReplyWithOffset(std::move(query.request), key, *committed, std::move(query.response));
  start.connection = query.request.peer()->id();
  start.deleted = query.deleted;
  // The SDK's other start positions are either the same after a restart, or committed by the SDK.
  start.committed_by_pull = query.header.orbitmq_from_last.value_or(true);
  if (AsksWhereToStart(query.header)) first_offsets_.Announce(key, start);
  if (!start.offset) return ReplyThatThereIsNoOffset(query.request, std::move(query.response));
  deps_.offsets.fences().RecordGiven(key, *start.offset);
  ReplyWithOffset(std::move(query.request), key, *start.offset, std::move(query.response));
}

// In controller mode, waits for replication so that no later master returns a smaller offset. If the disk is
// full, responds without that guarantee, because consumers could not start otherwise.
void OffsetHandler::ReplyWithOffset(net::ServerRequest request, const OffsetKey& key, int64_t offset,
                                    net::Response response) {
  proto::EncodeHeader(proto::QueryConsumerOffsetResponseHeader{.offset = offset}, response.ext);
  if (deps_.journal == nullptr) return request.Reply(std::move(response));
  // Check now, because the completion may run during shutdown, after the store has been destroyed.
  const Status in_sync = deps_.store.replication().CheckInSyncMin();
  deps_.journal->WhenReplicated(key, [request = std::move(request), response = std::move(response),
                                      in_sync](const Result<Done>& replicated) mutable {
    if (replicated.ok()) return request.Reply(std::move(response));
    if (replicated.status().code() == StatusCode::kResourceExhausted) {
      response.remark = "not replicated: the disk is full";
      return request.Reply(std::move(response));
    }
    ReplyError(request, ResponseCode::kServiceNotAvailable,
               StrCat("the offset cannot be served until it is replicated: ",
                      (in_sync.ok() ? replicated.status() : in_sync).text()));
  });
}

void OffsetHandler::Update(net::ServerRequest request) {
  for (const char* name : {"queueId", "commitOffset"}) {
    if (!request.command().Ext(name)) {
      return ReplyError(request, ResponseCode::kInvalidParameter, StrCat(name, " is null"));
    }
  }
  const auto header = HeaderOrReply<CommitHeader>(request);
  if (!header) return;
  if (deps_.groups.Find(header->consumer_group) == nullptr) {
    return ReplyError(request, ResponseCode::kSubscriptionGroupNotExist,
                      StrCat("Group ", header->consumer_group, " not exist!"));
  }
  const TopicRef topic = deps_.topics.Find(header->topic);
  if (topic == nullptr) {
    return ReplyError(request, ResponseCode::kTopicNotExist, StrCat("Topic ", header->topic, " not exist!"));
  }
  // Apache accepts any queue id. OrbitMQ rejects those that no topic can have, which bounds a group's
  // entries.
  if (header->queue_id <= -limits::kQueuesPerTopicMax || header->queue_id >= limits::kQueuesPerTopicMax) {
    return ReplyError(request, ResponseCode::kInvalidParameter,
                      StrCat("queueId ", header->queue_id, " is illegal: topic ", header->topic, " has ",
                             topic->config.read_queue_nums, " read queues"));
  }
  if (ContradictsReset(*header) && !request.command().Ext(net::kByOperatorField)) {
    return ReplyOk(request, "Offset has been previously reset");
  }
  if (header->commit_offset < 0) {
    return ReplyError(request, ResponseCode::kInvalidParameter,
                      StrCat("commitOffset ", header->commit_offset, " is negative"));
  }
  if (request.command().oneway()) {
    (void)Commit(request, *header);
    return ReplyOk(request);
  }
  request.Retain();
  const auto pending =
      std::make_shared<std::pair<net::ServerRequest, CommitHeader>>(std::move(request), *header);
  deps_.offsets.Request({.group = header->consumer_group,
                         .queue = QueueKey{header->topic, header->queue_id},
                         .apply = [this, pending] { return Commit(pending->first, pending->second); },
                         .done =
                             [this, pending](const Result<Done>& committed) {
                               ReplyToCommit(std::move(pending->first), OffsetKeyOfCommit(pending->second),
                                             committed.status());
                             }});
}

bool OffsetHandler::ContradictsReset(const CommitHeader& header) const {
  const OffsetKey key = OffsetKeyOfCommit(header);
  return deps_.options.Get()->use_server_side_reset_offset && deps_.offsets.ResetPending(key) &&
         deps_.offsets.Query(key) != header.commit_offset;
}

Status OffsetHandler::Commit(const net::ServerRequest& request, const CommitHeader& header) {
  const OffsetKey key = OffsetKeyOfCommit(header);
  // An operator's later decision replaces a reset that no consumer has followed.
  if (request.command().Ext(net::kByOperatorField) && ContradictsReset(header))
    return deps_.offsets.Reset(key, header.commit_offset, request.holder());
  // Another broker may forward a stale commit that the consumer has long since superseded.
  const bool forwarded = (request.command().flag & proto::kFlagForwarded) != 0;
  if (forwarded && deps_.offsets.Query(key) > header.commit_offset) {
    return {StatusCode::kUnavailable,
            "a forwarded commit cannot move an offset back; refresh the route and send it to the master"};
  }
  // Like Apache's broker, accept any offset from a tool. Apache's consumers commit one-way.
  const bool within_queue = request.command().oneway() || header.orbitmq_within_queue.value_or(false);
  const uint64_t connection = request.peer()->id();
  int64_t offset = header.commit_offset;
  if (within_queue || forwarded || deps_.clients.View(key.group, key.topic, connection).from_requester) {
    const FencedConsumer sender{deps_.clients, key, connection};
    const bool pulled = !forwarded && header.orbitmq_pulled.value_or(request.command().oneway());
    offset =
        deps_.offsets.fences().LimitCommit(key, offset, {connection, pulled, std::cref(sender)}, deps_.store);
  }
  const Status committed = within_queue
                               ? deps_.offsets.CommitWithinQueue(key, offset, request.holder(), deps_.store)
                               : deps_.offsets.Commit(key, offset, request.holder());
  if (!committed.ok() || offset == header.commit_offset) return committed;
  return {StatusCode::kUnavailable,
          StrCat("committed only offset ", offset,
                 " because later ones may have been reused after a failure; pull, then commit again")};
}

void OffsetHandler::ReplyToCommit(net::ServerRequest request, const OffsetKey& key, const Status& committed) {
  if (committed.code() == StatusCode::kUnknown) return request.Reply(NotReplicatedResponse(committed));
  if (!committed.ok()) {
    const bool retryable = committed.code() == StatusCode::kUnavailable;
    return ReplyError(request, retryable ? ResponseCode::kServiceNotAvailable : ResponseCode::kSystemError,
                      std::string(committed.text()));
  }
  if (deps_.journal == nullptr) {
    const auto start = first_offsets_.Take(key);
    if (!start) return ReplyOk(request);
    const Holder creator = request.holder();
    return first_offsets_.Complete(key, *start, deps_.offsets.Query(key).value_or(0), creator,
                                   [waiting = std::move(request)]() mutable { ReplyOk(waiting); });
  }
  deps_.journal->WhenReplicated(key, [request = std::move(request)](const Result<Done>& replicated) mutable {
    if (replicated.ok()) return ReplyOk(request);
    request.Reply(NotReplicatedResponse(replicated.status()));
  });
}

void OffsetHandler::SearchByTime(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::SearchOffsetRequestHeader>(request);
  if (!header) return;
  const auto boundary = header->boundary_type == proto::BoundaryType::kUpper ? store::TimeBoundary::kUpper
                                                                             : store::TimeBoundary::kLower;
  QueueKey queue{header->topic, header->queue_id};
  if (!header->lite_topic.empty()) queue = {LiteQueueName(header->topic, header->lite_topic), 0};
  request.ReleaseFrame();
  auto reply = [&fences = deps_.offsets.fences(), queue,
                request = std::move(request)](const Result<QueueOffset>& offset) mutable {
    if (!offset.ok())
      return ReplyError(request, ResponseCode::kServiceNotAvailable, std::string(offset.status().text()));
    fences.RecordGiven(queue, request.peer()->id(), OffsetFences::Given::kUpperBound, offset->value);
    ReplyHeader(request, proto::SearchOffsetResponseHeader{.offset = offset->value});
  };
  deps_.store.archive().OffsetAtTime(queue, FromEpochMillis(header->timestamp), boundary, std::move(reply));
}

void OffsetHandler::GetMaxOffset(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetMaxOffsetRequestHeader>(request);
  if (!header) return;
  const QueueKey queue{header->topic, header->queue_id};
  const int64_t end = deps_.store.Range(queue).value_or(store::OffsetRange{}).max.value;
  if (request.command().Ext(proto::kLagQueryField))
    return ReplyHeader(request, proto::GetMaxOffsetResponseHeader{.offset = end});
  const uint64_t connection = request.peer()->id();
  const int64_t offset = first_offsets_.TakeSubstituteForEnd(queue, connection).value_or(end);
  deps_.offsets.fences().RecordGiven(queue, connection, OffsetFences::Given::kQueueEnd, offset);
  ReplyHeader(request, proto::GetMaxOffsetResponseHeader{.offset = offset});
}

void OffsetHandler::GetMinOffset(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetMinOffsetRequestHeader>(request);
  if (!header) return;
  const QueueKey queue{header->topic, header->queue_id};
  const auto range = deps_.store.Range(queue);
  int64_t offset = range ? range->min.value : 0;
  deps_.offsets.fences().RecordGiven(queue, request.peer()->id(), OffsetFences::Given::kQueueStart, offset);
  // Apache's broker returns -1 for a BatchCQ queue that has never held a message
  // (test/interop/suite_batches.py).
  if (!range || range->max.value == 0) {
    const TopicRef topic = deps_.topics.Find(header->topic);
    if (topic != nullptr && proto::IsBatchTopic(topic->config)) offset = -1;
  }
  ReplyHeader(request, proto::GetMinOffsetResponseHeader{.offset = offset});
}

void OffsetHandler::EarliestStoreTime(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetEarliestMsgStoretimeRequestHeader>(request);
  if (!header) return;
  const QueueKey queue{header->topic, header->queue_id};
  proto::GetEarliestMsgStoretimeResponseHeader reply{.timestamp = -1};
  if (const auto range = deps_.store.Range(queue); range && range->min < range->max) {
    if (const auto time = deps_.store.StoreTimeAt(queue, range->min)) reply.timestamp = ToEpochMillis(*time);
  }
  ReplyHeader(request, reply);
}

}  // namespace orbitmq::broker
