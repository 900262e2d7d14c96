// SPDX-License-Identifier: Apache-2.0
#include "client/pull/queue_offsets.h"

#include <algorithm>
#include <utility>

#include "client/group/consumer_statistics.h"
#include "common/base/strings.h"
#include "common/message/names.h"

namespace orbitmq::client {
namespace {

Duration RequestTimeoutOf(const GroupMember& member) { return member.instance().options().request_timeout; }

Async<RoutePtr> FindExistingRoute(GroupMember& member, std::string topic) {
  if (Status valid = CheckTopicName(topic); !valid.ok()) co_return valid;
  co_return co_await AwaitWhileRunning<RoutePtr>(
      member, [&](auto done) { member.instance().LookupExisting(topic, std::move(done)); });
}

Result<int64_t> OffsetIn(const MessageQueue& queue, OffsetRange range, SeekTarget target) {
  if (const auto* edge = std::get_if<QueueEdge>(&target)) {
    return *edge == QueueEdge::kBegin ? range.begin : range.end;
  }
  const int64_t offset = std::get<int64_t>(target);
  if (offset >= range.begin && offset <= range.end) return offset;
  return Status(StatusCode::kInvalidArgument,
                StrCat("cannot seek to offset ", offset, " in ", DescribeQueue(queue), "; it must be ",
                       range.begin, "..", range.end));
}

}  // namespace

std::string DescribeQueue(const MessageQueue& queue) {
  return StrCat("queue ", queue.queue_id, " of topic '", Printable(queue.topic), "' on broker '",
                Printable(queue.broker_name), "'");
}

Async<std::vector<MessageQueue>> FetchReadableQueues(GroupMember& member, std::string topic) {
  const Result<RoutePtr> route = co_await FindExistingRoute(member, topic);
  if (!route.ok()) co_return route.status();
  co_return (*route)->subscribe_queues;
}

Async<Endpoint> FindQueueBroker(GroupMember& member, MessageQueue queue) {
  const Result<RoutePtr> route = co_await FindExistingRoute(member, queue.topic);
  if (!route.ok()) co_return route.status();
  const auto broker = member.instance().routes().FindReplica(queue.broker_name, kMasterId);
  if (broker && std::ranges::binary_search((*route)->subscribe_queues, queue)) co_return broker->endpoint;
  co_return Status(StatusCode::kNotFound, StrCat("the route has no readable ", DescribeQueue(queue),
                                                 "; call Queues() to list the readable queues"));
}

Async<OffsetRange> FetchOffsetRange(GroupMember& member, MessageQueue queue, RangeUse use) {
  const Result<Endpoint> broker = co_await FindQueueBroker(member, queue);
  if (!broker.ok()) co_return broker.status();
  const Result<int64_t> begin = co_await AwaitWhileRunning<int64_t>(member, [&](auto done) {
    member.instance().broker().GetMinOffset(*broker, queue.topic, queue.queue_id, RequestTimeoutOf(member),
                                            std::move(done));
  });
  if (!begin.ok()) co_return begin.status();
  const Result<int64_t> end = co_await AwaitWhileRunning<int64_t>(member, [&](auto done) {
    if (use == RangeUse::kReport) return ObserveQueueEnd(member.instance(), *broker, queue, std::move(done));
    member.instance().broker().GetMaxOffset(*broker, queue.topic, queue.queue_id, RequestTimeoutOf(member),
                                            std::move(done));
  });
  if (!end.ok()) co_return end.status();
  co_return OffsetRange{*begin, *end};
}

Async<std::optional<int64_t>> FetchCommittedOffset(GroupMember& member, MessageQueue queue) {
  if (member.options().model != MessageModel::kClustering) {
    co_return Status(StatusCode::kFailedPrecondition,
                     "brokers do not store offsets for kBroadcasting; use Position");
  }
  const Result<Endpoint> broker = co_await FindQueueBroker(member, queue);
  if (!broker.ok()) co_return broker.status();
  proto::QueryConsumerOffsetRequestHeader header;
  header.consumer_group = member.options().group;
  header.topic = queue.topic;
  header.queue_id = queue.queue_id;
  header.set_zero_if_not_found = false;
  header.rpc.bname = queue.broker_name;
  co_return co_await AwaitWhileRunning<std::optional<int64_t>>(member, [&](auto done) {
    member.instance().broker().QueryConsumerOffset(*broker, header, RequestTimeoutOf(member),
                                                   std::move(done));
  });
}

Async<int64_t> ResolveSeekTarget(GroupMember& member, MessageQueue queue, SeekTarget target) {
  if (!std::holds_alternative<WallTime>(target)) {
    const Result<OffsetRange> range = co_await FetchOffsetRange(member, queue, RangeUse::kMove);
    if (!range.ok()) co_return range.status();
    co_return OffsetIn(queue, *range, target);
  }
  const Result<Endpoint> broker = co_await FindQueueBroker(member, queue);
  if (!broker.ok()) co_return broker.status();
  proto::SearchOffsetRequestHeader header;
  header.topic = queue.topic;
  header.queue_id = queue.queue_id;
  header.timestamp = ToEpochMillis(std::get<WallTime>(target));
  header.rpc.bname = queue.broker_name;
  co_return co_await AwaitWhileRunning<int64_t>(member, [&](auto done) {
    member.instance().broker().SearchOffset(*broker, header, RequestTimeoutOf(member), std::move(done));
  });
}

}  // namespace orbitmq::client
