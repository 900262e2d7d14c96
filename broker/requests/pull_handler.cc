// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/pull_handler.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "broker/config/limits.h"
#include "broker/message/retry_owners.h"
#include "broker/requests/fenced_consumer.h"
#include "broker/requests/send_drain.h"
#include "broker/standby/standby_rules.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/topics/topic_retention.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/typed_reply.h"
#include "store/api/archive.h"

namespace orbitmq::broker {
namespace {

using proto::ResponseCode;
using store::ReadStatus;

// Values of forbiddenType in the response, which identify the missing permission.
constexpr int32_t kBrokerForbidden = 1;
constexpr int32_t kGroupForbidden = 2;
constexpr int32_t kTopicForbidden = 3;
constexpr int32_t kBroadcastForbidden = 4;
constexpr int32_t kSubscriptionForbidden = 5;

// Upper bound on the long-polling time that a client can request. Clients usually request 15 to 30 s.
constexpr int64_t kWaitMsMax = 600'000;
// How long a pull beyond the end of its queue waits for the records that are already in the log.
constexpr Duration kDispatchWait = std::chrono::milliseconds(100);

// Differs from every offset.
constexpr int64_t kUnknownCommit = -1;

// True for the Java client since 5.0.0 and the OrbitMQ SDK. Other clients would treat an inner batch as one
// message.
bool SplitsBatches(const proto::CommandView& request) {
  constexpr int32_t kVersion5 = 413;
  return request.version >= kVersion5 &&
         (request.language == proto::Language::kJava || request.language == proto::Language::kCpp);
}

// Push and lite pull consumers get their offsets from the broker. Tools and applications that choose their
// own have no heartbeat to register a subscription, or do not rely on it.
bool FollowsBroker(const proto::CommandView& request, const proto::PullMessageRequestHeaderView& header) {
  const auto has = [&header](int32_t flag) { return (header.sys_flag & flag) != 0; };
  if (!has(pull_flag::kSubscription) || has(pull_flag::kLitePull) ||
      request.code == proto::RequestCode::kLitePullMessage) {
    return true;
  }
  // Some push consumers send their subscription too. Only they commit in a pull, or give a tag filter a
  // version.
  const bool versioned = IsTagExpression(header.expression_type) && header.sub_version.value_or(0) > 0;
  return has(pull_flag::kSuspend) && (has(pull_flag::kCommitOffset) || versioned);
}

// The records of a batch are adjacent in the log. The connection would copy small pieces, but not their
// union.
BytesChain JoinAdjacent(BytesChain records) {
  size_t joined = 0;
  for (size_t first = 0, next = 0; first < records.size(); first = next) {
    const Bytes& start = records[first];
    size_t bytes = 0;
    while (next < records.size() && records[next].owner() == start.owner() &&
           records[next].data() == start.data() + bytes)
      bytes += records[next++].size();
    records[joined++] =
        next == first + 1 ? std::move(records[first]) : Bytes(start.owner(), {start.data(), bytes});
  }
  records.resize(joined);
  return records;
}

std::string_view StatusName(ReadStatus status) {
  switch (status) {
    case ReadStatus::kFound:
      return "FOUND";
    case ReadStatus::kNoMatchedMessage:
      return "NO_MATCHED_MESSAGE";
    case ReadStatus::kMessageWasRemoving:
      return "MESSAGE_WAS_REMOVING";
    case ReadStatus::kOffsetFoundNull:
      return "OFFSET_FOUND_NULL";
    case ReadStatus::kOffsetOverflowBadly:
      return "OFFSET_OVERFLOW_BADLY";
    case ReadStatus::kOffsetOverflowOne:
      return "OFFSET_OVERFLOW_ONE";
    case ReadStatus::kOffsetTooSmall:
      return "OFFSET_TOO_SMALL";
    case ReadStatus::kNoMatchedLogicQueue:
      return "NO_MATCHED_LOGIC_QUEUE";
    case ReadStatus::kNoMessageInQueue:
      return "NO_MESSAGE_IN_QUEUE";
  }
  return "UNKNOWN";
}

// Maps a read status to Apache's response code. PULL_NOT_FOUND: there is no message yet. PULL_OFFSET_MOVED:
// the consumer must resume at nextBeginOffset, which is 0 for an empty queue.
int32_t CodeOf(ReadStatus status, int64_t requested) {
  switch (status) {
    case ReadStatus::kFound:
      return ResponseCode::kSuccess;
    case ReadStatus::kNoMatchedMessage:
    case ReadStatus::kMessageWasRemoving:
      return ResponseCode::kPullRetryImmediately;
    case ReadStatus::kNoMatchedLogicQueue:
    case ReadStatus::kNoMessageInQueue:
      return requested != 0 ? ResponseCode::kPullOffsetMoved : ResponseCode::kPullNotFound;
    case ReadStatus::kOffsetFoundNull:
    case ReadStatus::kOffsetOverflowOne:
      return ResponseCode::kPullNotFound;
    case ReadStatus::kOffsetOverflowBadly:
    case ReadStatus::kOffsetTooSmall:
      return ResponseCode::kPullOffsetMoved;
  }
  return ResponseCode::kSystemError;
}

}  // namespace

void PullHandler::Reject(net::ServerRequest& request, Rejection rejection) {
  // Apache's C++ client throws if a reply has no header, whatever its code is.
  proto::PullMessageResponseHeader header;
  header.forbidden_type = rejection.forbidden_type;
  net::Response response{
      .code = rejection.code, .remark = std::move(rejection.remark), .ext = {}, .body = {}};
  proto::EncodeHeader(header, response.ext);
  request.Reply(std::move(response));
}

void PullHandler::Handle(net::ServerRequest request) {
  auto decoded = proto::DecodeHeader<Header>(request.command());
  if (!decoded.ok()) {
    return Reject(request, {ResponseCode::kSystemError, std::string(decoded.status().text()), {}});
  }
  const Header& header = *decoded;
  const auto options = deps_.options.Get();
  if (request.command().code == proto::RequestCode::kLitePullMessage && !options->lite_pull_message_enable) {
    return Reject(request,
                  {ResponseCode::kNoPermission,
                   StrCat("the broker[", options->broker_ip1, "] for lite pull consumer is forbidden"),
                   kBrokerForbidden});
  }
  const int32_t count_max = options->max_transfer_count_in_memory;
  const auto bound = std::min(count_max, static_cast<int32_t>(limits::kPullMessagesMax));
  PullJob job{.request = std::move(request),
              .read = {.queue = {std::string(header.topic), header.queue_id},
                       .offset = header.queue_offset,
                       .messages_max = std::clamp(header.max_msg_nums, 1, bound)},
              .group = std::string(header.consumer_group),
              .may_wait = (header.sys_flag & pull_flag::kSuspend) != 0,
              .deadline = WaitUntil(header, *options),
              .has_inline_filter = (header.sys_flag & pull_flag::kSubscription) != 0,
              .is_tag_filter = IsTagExpression(header.expression_type),
              .sub_version = header.sub_version.value_or(0)};
  if (!header.lite_topic.empty()) job.read.queue = {LiteQueueName(header.topic, header.lite_topic), 0};
  job.read.whole_batches = SplitsBatches(job.request.command());
  job.read.whole_packed_batches = (header.sys_flag & pull_flag::kPackedBatches) != 0;
  if (header.orbitmq_sized_by_bytes.value_or(false))
    job.read.nearby_messages_max =
        std::min(header.max_msg_nums, static_cast<int32_t>(limits::kPullMessagesMax));
  job.read.peer = job.request.peer()->id();
  auto rejection = ValidateAndRefresh(job);
  if (!rejection && job.has_inline_filter) {
    rejection = SetFilter(filters_.Resolve(header.topic, header.subscription, header.expression_type), job);
  }
  if (rejection) return Reject(job.request, *std::move(rejection));

  const OffsetKey key{header.consumer_group, job.read.queue.topic, job.read.queue.queue_id};
  const bool commits = (header.sys_flag & pull_flag::kCommitOffset) != 0 && header.commit_offset >= 0;
  const auto commit = commits ? std::optional(header.commit_offset) : std::nullopt;
  if (const auto reset = deps_.offsets.ReportReset(key, header.queue_offset, commit))
    return RespondWithReset(std::move(job), *reset);
  OffsetFences& fences = deps_.offsets.fences();
  const FencedConsumer sender{deps_.clients, key, job.read.peer};
  const OffsetFences::Consumer consumer{job.read.peer, FollowsBroker(job.request.command(), header),
                                        std::cref(sender)};
  if (commit) {
    const int64_t offset = fences.LimitCommit(key, *commit, consumer, deps_.queues);
    // The consumer sees the errors on its explicit commits.
    (void)deps_.offsets.CommitWithinQueue(key, offset, job.request.holder(), deps_.queues);
  }
  const OffsetFences::Pull pull{header.queue_offset, job.may_wait, options->broker_id != kMasterId};
  if (const auto fence = fences.CheckPull(key, pull, consumer, deps_.queues))
    return RespondWithFence(std::move(job), {*fence});
  const auto start = deps_.first_offsets.Take(key);
  if (!start) return Read(std::move(job));
  const auto waiting = std::make_shared<PullJob>(std::move(job));
  waiting->request.ReleaseFrame();
  const QueueRead& read = waiting->read;
  deps_.first_offsets.Complete({waiting->group, read.queue.topic, read.queue.queue_id}, *start, read.offset,
                               waiting->request.holder(), [this, waiting] { Read(std::move(*waiting)); });
}

MonoTime PullHandler::WaitUntil(const Header& header, const BrokerOptions& options) const {
  const int64_t requested = std::clamp<int64_t>(header.suspend_timeout_millis, 0, kWaitMsMax);
  const Millis wait = options.long_polling_enable ? Millis(requested) : options.short_polling_time;
  return deps_.env.clock().Monotonic() + wait;
}

std::optional<PullHandler::Rejection> PullHandler::CheckBroker(const BrokerOptions& options) {
  if (perm::Readable(options.broker_permission)) return std::nullopt;
  return Rejection{ResponseCode::kNoPermission,
                   StrCat("the broker[", options.broker_ip1, "] pulling message is forbidden"),
                   kBrokerForbidden};
}

std::optional<PullHandler::Rejection> PullHandler::ValidateAndRefresh(PullJob& job) const {
  job.topic_change_count = deps_.parked_requests.topic_change_count();
  if (auto rejection = CheckBroker(*deps_.options.Get())) return rejection;
  const Result<GroupRef> found = deps_.groups.FindOrCreate(job.group, job.request.holder());
  if (!found.ok()) {
    return Rejection{
        ResponseCode::kSubscriptionGroupNotExist,
        WithLimitReason(StrCat("subscription group [", job.group, "] does not exist, ", net::kFaq),
                        found.status()),
        {}};
  }
  const GroupRef& group = *found;
  if (!group->consume_enable) {
    return Rejection{ResponseCode::kNoPermission, StrCat("subscription group no permission, ", job.group),
                     kGroupForbidden};
  }
  const TopicRef topic = deps_.topics.Find(job.read.queue.topic);
  if (topic == nullptr) {
    return Rejection{ResponseCode::kTopicNotExist, TopicNotFoundRemark(job.read.queue.topic), {}};
  }
  if (!perm::Readable(topic->config.perm)) {
    return Rejection{ResponseCode::kNoPermission,
                     StrCat("the topic[", job.read.queue.topic, "] pulling message is forbidden"),
                     kTopicForbidden};
  }
  const int32_t queues = topic->config.read_queue_nums;
  if (job.read.queue.queue_id < 0 || job.read.queue.queue_id >= queues) {
    return Rejection{ResponseCode::kInvalidParameter,
                     StrCat("queueId[", job.read.queue.queue_id, "] is illegal, topic:[",
                            job.read.queue.topic, "] topicConfig.readQueueNums:[", queues, "] consumer:[",
                            job.request.peer()->remote().ToString(), "]"),
                     {}};
  }
  job.topic_sys_flag = topic->config.topic_sys_flag;
  job.group_sys_flag = group->group_sys_flag;
  job.default_broker = group->broker_id;
  job.broker_when_slow = group->which_broker_when_consume_slowly;
  return job.has_inline_filter ? std::nullopt : FindFilter(*group, job);
}

std::optional<PullHandler::Rejection> PullHandler::SetFilter(Result<FilterRef> filter, PullJob& job) {
  if (!filter.ok()) return Rejection{filter.status().wire_code(), std::string(filter.status().text()), {}};
  job.read.filter = WithoutForeignRetries(*std::move(filter), {job.group, job.read.queue.topic});
  return std::nullopt;
}

std::optional<PullHandler::Rejection> PullHandler::FindFilter(const proto::SubscriptionGroupConfig& group,
                                                              PullJob& job) const {
  job.read.filter = WithoutForeignRetries(nullptr, {job.group, job.read.queue.topic});
  job.announced_filter.reset();
  const GroupView view = deps_.clients.View(job.group, job.read.queue.topic, job.request.peer()->id());
  if (!group.consume_broadcast_enable && view.message_model == proto::MessageModel::kBroadcasting) {
    return Rejection{ResponseCode::kNoPermission,
                     StrCat("the consumer group[", job.group, "] can not consume by broadcast way"),
                     kBroadcastForbidden};
  }
  if (!deps_.groups.Readable(job.group, job.read.queue.topic)) {
    return Rejection{
        ResponseCode::kNoPermission,
        StrCat("the consumer group[", job.group, "] is forbidden for topic[", job.read.queue.topic, "]"),
        kSubscriptionForbidden};
  }
  // The client would drop whatever its unknown filter rejects.
  if (!view.from_requester && FindHeldFilters(deps_.clients, deps_.groups, job.group, job.read.queue.topic))
    return Rejection{ResponseCode::kSubscriptionNotLatest, "the consumer's subscription not latest", {}};
  if (view.subscription == nullptr) {
    // After a restart of the broker, Java 4.x clients register only with their next periodic heartbeat, and
    // Apache's broker rejects their pulls until then. Only that heartbeat shows whether they broadcast.
    // The Go client would not filter: it declares SQL92 pulls as tag pulls, and 2.1.1 inverts its tag check.
    const bool filters_itself = job.is_tag_filter && job.request.command().language == proto::Language::kJava;
    if (!view.has_requester && filters_itself && group.consume_broadcast_enable) return std::nullopt;
    return Rejection{
        ResponseCode::kSubscriptionNotExist,
        StrCat("the consumer's ", view.online ? "subscription" : "group info", " not exist", net::kFaq),
        {}};
  }
  // Versions are timestamps from the client's clock, so only versions from the same client are comparable.
  if (!view.from_requester || view.sub_version < job.sub_version) {
    // A Java client picks a new version after each rebalance and announces it in a heartbeat. It skips that
    // heartbeat if the periodic one is in flight, and Apache's broker then rejects its pulls for up to 30 s.
    // OrbitMQ serves tag subscriptions unfiltered until the next heartbeat, because clients also check tags.
    // They do not evaluate SQL92.
    if (view.from_requester && view.subscription->filter.ok())
      job.announced_filter = *view.subscription->filter;
    if (job.is_tag_filter) return std::nullopt;
    return Rejection{ResponseCode::kSubscriptionNotLatest, "the consumer's subscription not latest", {}};
  }
  return SetFilter(filters_.Resolve(*view.subscription), job);
}

HoldRef PullHandler::FindHold(const PullJob& job) const {
  const bool filtered = job.read.filter != nullptr;
  const FilterRef& own = filtered ? job.read.filter : job.announced_filter;
  if (own == nullptr) return nullptr;
  auto members = FindHeldFilters(deps_.clients, deps_.groups, job.group, job.read.queue.topic);
  if (members == nullptr) return nullptr;
  return std::make_shared<const FilterHold>(
      own, std::move(members),
      filtered ? FilterHold::Delivery::kFiltered : FilterHold::Delivery::kUnfiltered);
}

void PullHandler::Read(PullJob job) {
  job.read.hold = FindHold(job);
  if (auto slice = deps_.reads.TryReadInMemory(job.read))
    return RespondOrPark(std::move(job), *std::move(slice));
  QueueRead read = job.read;
  const Holder holder = job.request.holder();
  const std::string group = job.group;
  deps_.reads.ReadFromDisk(
      std::move(read), group, holder, [this, job = std::move(job)](Result<store::QueueSlice> slice) mutable {
        if (slice.ok()) return RespondOrPark(std::move(job), *std::move(slice));
        Reject(job.request, {ResponseCode::kSystemBusy, net::BusyResponse(slice.status()).remark, {}});
      });
}

void PullHandler::AwaitArchive(PullJob job) {
  auto slot = deps_.parked_limit.Reserve(job.request.holder());
  if (!slot.ok())
    return Reject(job.request, {ResponseCode::kSystemBusy, net::BusyResponse(slot.status()).remark, {}});
  job.request.ReleaseFrame();
  job.awaited_archive = true;
  const QueueRead read = job.read;
  // After a failure or a timeout, the second read provides the error.
  deps_.queues.archive().WhenFetched(
      read.queue, QueueOffset{read.offset},
      [this, job = std::move(job), slot = *std::move(slot)](const Result<Done>&) mutable {
        Wake(std::move(job), ParkedRequests::Reason::kArrived);
      });
}

void PullHandler::RespondOrPark(PullJob job, store::QueueSlice slice) {
  if (slice.blocked == store::Blocked::kDownloading && !job.awaited_archive)
    return AwaitArchive(std::move(job));
  if (slice.blocked != store::Blocked::kNo && slice.record_count == 0) {
    // An error makes the client back off instead of spinning. At an unreadable message, a slave redirects the
    // consumer to the master instead.
    const bool redirects =
        slice.blocked == store::Blocked::kUnreadable && deps_.options.Get()->broker_id != kMasterId;
    if (slice.next_begin.value == job.read.offset && !redirects)
      return Reject(job.request,
                    {ResponseCode::kServiceNotAvailable, std::string(store::BlockedText(slice.blocked)), {}});
    slice.status = ReadStatus::kMessageWasRemoving;  // Apache's status for "retry at the next offset".
  }
  // Pulls of thousands of queues may all have been admitted before the first of them found messages.
  if (slice.record_count > 0 && job.request.peer()->congested())
    return Reject(job.request,
                  {ResponseCode::kFlowControl, "the consumer has not read earlier responses", {}});
  if (job.may_wait && !job.log_end_at_overflow && job.read.offset > slice.max.value)
    job.log_end_at_overflow = deps_.queues.watermarks().appended;
  // To the client, the queue ends at a hold. "No matching message" would make it pull again immediately.
  job.held = job.read.hold != nullptr && slice.status == ReadStatus::kNoMatchedMessage &&
             slice.next_begin.value == job.read.offset;
  if (job.held) slice.status = ReadStatus::kOffsetFoundNull;
  Decision decision = DecideResponse(job, *deps_.options.Get(), slice);
  if (slice.status == ReadStatus::kOffsetFoundNull && (job.held || !decision.wait_max))
    decision.wait_max = job.held ? kHoldRecheckInterval : kDispatchWait;
  const MonoTime now = deps_.env.clock().Monotonic();
  if (!decision.wait || !job.may_wait || now >= job.deadline) {
    return Respond(std::move(job), std::move(slice), decision);
  }
  if (decision.wait_max) job.deadline = std::min(job.deadline, now + *decision.wait_max);
  // Many pulls may be parked. Their frames must not exhaust the memory budget for requests in progress.
  job.request.ReleaseFrame();
  // A message that the queue has already would wake the pull immediately, again and again. New messages do
  // not end a hold.
  const int64_t awaited = job.held ? INT64_MAX : std::max(job.read.offset, slice.max.value);
  const auto shared_job = std::make_shared<PullJob>(std::move(job));
  decision.not_parked = Park(shared_job, awaited);
  if (!decision.not_parked.ok()) Respond(std::move(*shared_job), std::move(slice), decision);
}

Status PullHandler::Park(const std::shared_ptr<PullJob>& job, int64_t awaited) {
  ParkedRequests::Wait wait{.queue = job->read.queue,
                            .offset = awaited,
                            .filter = job->read.filter,
                            .group = job->group,
                            .topic_change_count = job->topic_change_count,
                            .deadline = job->deadline,
                            .peer = job->request.peer()->id(),
                            .holder = job->request.holder()};
  auto wake = [this, job = job](ParkedRequests::Reason reason) { Wake(std::move(*job), reason); };
  auto message_arrived = [&queues = deps_.queues, queue = job->read.queue, offset = awaited] {
    const auto range = queues.Range(queue);
    return range && offset < range->max.value;
  };
  return deps_.parked_requests.Park(std::move(wait), std::move(wake), std::move(message_arrived));
}

PullHandler::Decision PullHandler::DecideResponse(const PullJob& job, const BrokerOptions& options,
                                                  store::QueueSlice& slice) const {
  Decision decision{.code = CodeOf(slice.status, job.read.offset)};
  const bool slave = options.broker_id != kMasterId;
  if (slave || options.slave_read_enable) {
    static const ReplicaView kEmptyView;
    const std::shared_ptr<const ReplicaView> group = slave ? deps_.replicas.Get() : nullptr;
    const PullAdvice advice = AdvisePull(options, group ? *group : kEmptyView,
                                         {.found = decision.code == ResponseCode::kSuccess,
                                          .bytes_behind = BytesBehind(job.read.queue, slice),
                                          .bytes_behind_max = HotBytesOf(options),
                                          .default_broker = job.default_broker,
                                          .broker_when_slow = job.broker_when_slow});
    // Only a pull from the master ends the fence that holds back the group's commits.
    const bool fenced =
        advice.broker != kMasterId && group && !group->master.empty() &&
        deps_.offsets.Position({job.group, job.read.queue.topic, job.read.queue.queue_id}).fence;
    decision.suggested_broker = fenced ? kMasterId : advice.broker;
    if (advice.redirect_now) {
      if (decision.code == ResponseCode::kPullOffsetMoved) slice.next_begin = QueueOffset{job.read.offset};
      decision.code = ResponseCode::kPullRetryImmediately;
      // Hold the pull briefly: a client that does not know the master's address yet (Java clients refresh
      // routes every 30 s) would otherwise retry here immediately.
      decision.wait_max = kRedirectDelay;
      decision.wait = true;
      return decision;
    }
  }
  if (slave && !options.offset_check_in_slave && decision.code == ResponseCode::kPullOffsetMoved &&
      !BugInjected(Bug::kSlaveMovesConsumers)) {
    // The master may have messages that this slave has not received yet or has already deleted, so a slave
    // does not correct a consumer's offset. Apache's slave returns the end of its own queue, and the consumer
    // jumps there.
    decision.code = ResponseCode::kPullRetryImmediately;
    decision.suggested_broker = job.default_broker;
    slice.next_begin = QueueOffset{job.read.offset};
    decision.wait = true;
    return decision;
  }
  if (decision.code == ResponseCode::kPullOffsetMoved && job.read.offset > slice.max.value) {
    // The consumer may have read from a slave what this broker has stored but not yet made visible.
    if (job.log_end_at_overflow > deps_.queues.watermarks().dispatched) {
      slice.next_begin = QueueOffset{job.read.offset};
      decision.code = ResponseCode::kPullNotFound;
      decision.wait_max = kDispatchWait;
      decision.wait = true;
      return decision;
    }
    // Clients commit the suggested offset. Apache's broker suggests the end of the queue, which skips every
    // message that the consumer has fetched but not processed.
    const OffsetKey key{job.group, job.read.queue.topic, job.read.queue.queue_id};
    const QueueOffset committed{deps_.offsets.Query(key).value_or(slice.max.value)};
    slice.next_begin = std::min(std::max(committed, slice.min), slice.max);
  }
  if (slice.status == ReadStatus::kOffsetTooSmall) {
    // Java clients pause after PULL_OFFSET_MOVED. With reserve.time, the start of the queue moves again
    // during that pause, so the consumer would never receive a message.
    const TopicRef topic = deps_.topics.Find(job.read.queue.topic);
    if (topic != nullptr && proto::ReserveTimeOf(topic->config))
      decision.code = ResponseCode::kPullRetryImmediately;
  }
  decision.wait = decision.code == ResponseCode::kPullNotFound;
  return decision;
}

// The distance in bytes from the last record of the slice to the end of the log.
int64_t PullHandler::BytesBehind(const QueueKey& queue, const store::QueueSlice& slice) const {
  if (slice.offsets.empty()) return 0;
  const auto units = deps_.queues.ReadUnits(queue, slice.offsets.back(), 1);
  return units.empty() ? 0 : deps_.queues.watermarks().appended - units[0].log_offset;
}

void PullHandler::Wake(PullJob job, ParkedRequests::Reason reason) {
  if (job.request.peer()->closed()) return job.request.Abandon();
  if (reason == ParkedRequests::Reason::kShutdown && WaitsForLostPulls(job.request.command()))
    return Reject(job.request, {ResponseCode::kServiceNotAvailable, "the broker is shutting down", {}});
  // Check again, as Apache does: the topic may have been deleted, a permission revoked, or the group's
  // subscription changed.
  if (auto rejection = ValidateAndRefresh(job)) return Reject(job.request, *std::move(rejection));
  // A pull that has timed out reads one last time, so that its offset can advance past non-matching messages.
  if (reason != ParkedRequests::Reason::kArrived) job.may_wait = false;
  const OffsetKey key{job.group, job.read.queue.topic, job.read.queue.queue_id};
  // This pull is older than the reset, so its offset does not show that the consumer has followed.
  if (const auto reset = deps_.offsets.ReportReset(key, job.read.offset, kUnknownCommit)) {
    return RespondWithReset(std::move(job), *reset);
  }
  Read(std::move(job));
}

void PullHandler::Respond(PullJob job, store::QueueSlice slice, const Decision& decision) {
  proto::PullMessageResponseHeader header;
  header.suggest_which_broker_id = decision.suggested_broker;
  header.next_begin_offset = slice.next_begin.value;
  header.min_offset = slice.min.value;
  header.max_offset = slice.max.value;
  header.topic_sys_flag = job.topic_sys_flag;
  header.group_sys_flag = job.group_sys_flag;
  const OffsetKey key{job.group, job.read.queue.topic, job.read.queue.queue_id};
  header.orbitmq_gaps = deps_.offsets.RecordGaps(key, slice, job.read.offset, job.request.holder());
  deps_.offsets.RecordPull(key, job.read.offset, slice.next_begin.value, job.request.holder());
  deps_.offsets.fences().RecordGiven(key, slice.next_begin.value);
  if (job.from_sdk()) header.orbitmq_time = deps_.env.clock().WallMillis();
  if (slice.record_count > 0) {
    deps_.stats.RecordGet(
        job.read.queue.topic, job.group,
        {.messages = slice.message_count, .bytes = static_cast<int64_t>(ChainBytes(slice.records))});
  } else {
    deps_.stats.RecordGetMiss();
  }
  std::string remark(StatusName(slice.status));
  if (job.held) remark += "; the next message is for a member with another filter";
  if (decision.not_parked.code() == StatusCode::kResourceExhausted)
    StrAppend(remark, "; ", decision.not_parked.text());
  net::ReplyTyped(job.request, decision.code, header, std::move(remark),
                  JoinAdjacent(std::move(slice.records)));
}

// Responds as if the queue still ended at the fence, which the SDK takes for a truncation instead of a reset.
void PullHandler::RespondWithFence(PullJob job, QueueOffset fence) {
  const auto range = deps_.queues.Range(job.read.queue).value_or(store::OffsetRange{});
  auto committed = deps_.offsets.Query({job.group, job.read.queue.topic, job.read.queue.queue_id});
  const GroupView group = deps_.clients.View(job.group, job.read.queue.topic, job.read.peer);
  if (group.message_model == proto::MessageModel::kBroadcasting) committed.reset();
  proto::PullMessageResponseHeader header;
  header.next_begin_offset =
      std::max(std::min(committed.value_or(fence.value), fence.value), range.min.value);
  header.min_offset = range.min.value;
  header.max_offset = fence.value;
  header.topic_sys_flag = job.topic_sys_flag;
  header.group_sys_flag = job.group_sys_flag;
  // After PULL_OFFSET_MOVED, Apache's clients discard unprocessed messages, and only a committed offset leads
  // back to those. They also follow the offset in an empty response, which the SDK never does backwards.
  const bool moves = committed || job.from_sdk() || job.read.offset > range.max.value;
  net::ReplyTyped(job.request, moves ? ResponseCode::kPullOffsetMoved : ResponseCode::kPullRetryImmediately,
                  header, std::string(StatusName(ReadStatus::kOffsetOverflowBadly)), {});
}

void PullHandler::RespondWithReset(PullJob job, int64_t offset) {
  proto::PullMessageResponseHeader header;
  header.next_begin_offset = offset;
  if (const auto range = deps_.queues.Range(job.read.queue)) {
    header.min_offset = range->min.value;
    header.max_offset = range->max.value;
  }
  header.topic_sys_flag = job.topic_sys_flag;
  header.group_sys_flag = job.group_sys_flag;
  net::Response response;
  response.code = ResponseCode::kPullOffsetMoved;
  response.remark = "OFFSET_RESET";
  proto::EncodeHeader(header, response.ext);
  job.request.Reply(std::move(response));
}

}  // namespace orbitmq::broker
