// SPDX-License-Identifier: Apache-2.0
#include "client/group/consumer_queue.h"

#include <algorithm>
#include <utility>

#include "client/group/filter_errors.h"
#include "client/group/queue_headers.h"
#include "client/message/received_rep.h"
#include "client/runtime/light_queue.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/gap_list.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::client {
namespace {

constexpr Duration kErrorDelay = std::chrono::seconds(1);
// Time for a previous owner that has no QueueClaim to commit its final offset, as in the Java client.
constexpr Duration kTakeoverDelay = std::chrono::milliseconds(500);
constexpr Duration kContestedDelay = std::chrono::milliseconds(100);
constexpr Duration kFlowControlDelay = std::chrono::milliseconds(20);
constexpr Duration kNotRegisteredDelay = std::chrono::milliseconds(200);
constexpr Duration kOffsetTimeout = std::chrono::seconds(5);
// See ConfirmedCommit. The Java client resends all offsets at every interval.
constexpr int kConfirmationsRequired = 2;
constexpr Duration kRecommitInterval = std::chrono::seconds(30);
constexpr Duration kPullTimeout = std::chrono::seconds(30);
constexpr Duration kParkedTimeMin = std::chrono::milliseconds(20);
constexpr Duration kNotParkedDelay = std::chrono::milliseconds(50);
constexpr int64_t kSuspendMillis = 15000;
constexpr Duration kTimestampDefault = std::chrono::minutes(30);

// Except for a gap, a reset is the only reason for a broker to reject an offset within the queue's range.
bool ReportsReset(const net::PullReply& reply, int64_t requested_offset) {
  if (reply.status != net::PullStatus::kOffsetIllegal || reply.header.orbitmq_gaps) return false;
  return reply.offset_reset ||
         (requested_offset >= reply.header.min_offset && requested_offset <= reply.header.max_offset);
}

}  // namespace

ConsumerQueue::ConsumerQueue(ConsumerQueueOwner& owner, ConsumerQueueOptions options)
    : owner_(owner),
      options_(std::move(options)),
      commit_(owner.options().auto_commit ? CommitPoint::Mode::kAutomatic : CommitPoint::Mode::kManual,
              window_, options_.generation),
      claim_(
          std::make_shared<QueueClaim>(owner.instance(), OffsetQueryHeader(),
                                       clustering() && owner.in_group() && !owner.options().locks_queues)) {}

void ConsumerQueue::Start() {
  offset_rejected_ = options_.offset_moved;
  if (options_.offset_moved) backoff_until_ = owner_.instance().Now() + kErrorDelay;
  read_at_ = options_.begin_time;
  if (options_.begin_time) return ResolveStartOffset();
  if (options_.begin_offset)
    return OnStartOffsetResolved(*options_.begin_offset, CommitPoint::Start::kGroupOffset);
  const Duration delay = taken_over() ? kTakeoverDelay : Duration::zero();
  timer_ = owner_.instance().loop().PostAt(owner_.instance().Now() + delay, [this] { ResolveStartOffset(); });
}

void ConsumerQueue::StartNotBefore(int64_t offset) {
  start_not_before_ = offset;
  Start();
}

void ConsumerQueue::ScheduleRetry(Duration delay) {
  timer_ = owner_.instance().loop().PostAt(owner_.instance().Now() + delay, [this] {
    if (start_offset_resolved()) {
      MaybePull();
    } else {
      ResolveStartOffset();
    }
  });
}

proto::QueryConsumerOffsetRequestHeader ConsumerQueue::OffsetQueryHeader() const {
  auto header = GroupQueueHeader<proto::QueryConsumerOffsetRequestHeader>(owner_.options().group, queue());
  header.orbitmq_from_last = owner_.options().consume_from == ConsumeFrom::kLastOffset;
  return header;
}

void ConsumerQueue::ResolveStartOffset() {
  if (dropped() || pulling_stopped_) return;
  if (!clustering()) return ResolveDefaultStartOffset();
  const auto broker = owner_.instance().routes().FindReplica(queue().broker_name, kMasterId);
  if (!broker) return ScheduleRetry(kErrorDelay);
  auto header = OffsetQueryHeader();
  // Messages in the retry topic must never be skipped, regardless of where the group starts.
  const auto& options = owner_.options();
  const bool from_first =
      options.untrimmed_queues_from_first && options.consume_from != ConsumeFrom::kTimestamp;
  if (!from_first && !IsRetryTopic(queue().topic)) header.set_zero_if_not_found = false;
  // A 0 may only be the broker's default for a young queue. Commit it, or a later start would skip messages.
  const bool zero_expires = from_first && options.consume_from == ConsumeFrom::kLastOffset;
  claim_->QueryOffset(
      broker->endpoint, header, kOffsetTimeout,
      [weak = weak_from_this(), at = broker->endpoint, zero_expires](Result<std::optional<int64_t>> offset) {
        const auto self = weak.lock();
        if (!self || self->dropped() || self->start_offset_resolved()) return;
        if (!offset.ok())
          return self->OnStartOffsetResolved(offset.status(), CommitPoint::Start::kGroupOffset);
        if (self->claim_->contested()) return self->ScheduleRetry(kContestedDelay);
        if (!*offset && !self->start_not_before_) return self->ResolveDefaultStartOffset();
        const int64_t start = std::max(offset->value_or(-1), self->start_not_before_.value_or(-1));
        const bool is_new = zero_expires && start == 0;
        if (*offset)
          self->confirmed_commit_ = {**offset, at, is_new ? 0 : kConfirmationsRequired,
                                     self->owner_.instance().Now()};
        self->OnStartOffsetResolved(
            start, is_new ? CommitPoint::Start::kNewGroup : CommitPoint::Start::kGroupOffset);
      });
}

// The group has no offset for this queue, so consume_from applies. A retry topic is always read from its
// first message; the Java client skips its messages with kTimestamp. For kFirstOffset this client queries the
// minimum offset, whereas the Java client pulls at 0 and lets the broker correct it.
void ConsumerQueue::ResolveDefaultStartOffset() {
  const auto broker = owner_.instance().routes().FindReplica(queue().broker_name, kMasterId);
  if (!broker) return ScheduleRetry(kErrorDelay);
  const bool retry_topic = IsRetryTopic(queue().topic);
  const ConsumeFrom from = owner_.options().consume_from;
  // After a crash, these positions would resolve to a later offset. A failed commit is repeated like others.
  const bool commits = clustering() && !retry_topic && from != ConsumeFrom::kFirstOffset;
  Completion<int64_t> done = [weak = weak_from_this(), commits,
                              at = broker->endpoint](Result<int64_t> offset) {
    const auto self = weak.lock();
    if (!self || self->dropped() || self->start_offset_resolved()) return;
    if (offset.ok() && self->options_.begin_offset) offset = std::min(*offset, *self->options_.begin_offset);
    auto begin = [weak, offset](const Result<Done>&) {
      if (const auto alive = weak.lock(); alive && !alive->dropped() && !alive->start_offset_resolved())
        alive->OnStartOffsetResolved(offset, CommitPoint::Start::kNewGroup);
    };
    if (!commits || !offset.ok() || *offset < 0 || self->commit_.ToCommit()) return begin(Done{});
    const auto header = ConsumerCommitHeader(self->owner_.options().group, self->queue(), *offset);
    self->owner_.instance().broker().UpdateConsumerOffset(at, header, kOffsetTimeout, std::move(begin));
  };
  if (read_at_) return SearchOffset(broker->endpoint, *read_at_ + Millis(1), std::move(done));
  net::BrokerStub& stub = owner_.instance().broker();
  const bool last = !retry_topic && from == ConsumeFrom::kLastOffset;
  const StartPosition position = last ? owner_.StartPositionOf(queue()) : StartPosition{};
  if (last && position.at == StartPosition::At::kEnd) {
    return stub.GetMaxOffset(broker->endpoint, queue().topic, queue().queue_id, kOffsetTimeout,
                             std::move(done));
  }
  if (last && position.at == StartPosition::At::kSince) {
    return SearchOffset(broker->endpoint, position.since, std::move(done));
  }
  if (last || retry_topic || from == ConsumeFrom::kFirstOffset) {
    return stub.GetMinOffset(broker->endpoint, queue().topic, queue().queue_id, kOffsetTimeout,
                             std::move(done));
  }
  SearchOffset(broker->endpoint,
               owner_.options().consume_timestamp.value_or(
                   owner_.start_time() - std::chrono::duration_cast<Millis>(kTimestampDefault)),
               std::move(done));
}

void ConsumerQueue::SearchOffset(const Endpoint& broker, WallTime since, Completion<int64_t> done) {
  proto::SearchOffsetRequestHeader header;
  header.topic = queue().topic;
  header.queue_id = queue().queue_id;
  header.timestamp = ToEpochMillis(since);
  header.rpc.bname = queue().broker_name;
  owner_.instance().broker().SearchOffset(broker, header, kOffsetTimeout, std::move(done));
}

void ConsumerQueue::OnStartOffsetResolved(const Result<int64_t>& offset, CommitPoint::Start start) {
  if (!offset.ok()) owner_.OnRequestFailed(offset.status());
  if (!offset.ok() || *offset < 0) {
    owner_.log().Warn("cannot determine the start offset of a queue; retrying",
                      {{"queue", StrCat(queue().topic, "/", queue().broker_name, "/", queue().queue_id)},
                       {"reason", offset.ok() ? StrCat("offset ", *offset) : offset.status().ToString()}});
    return ScheduleRetry(kErrorDelay);
  }
  commit_.OnStart(*offset, start);
  BeginReading(*offset);
}

void ConsumerQueue::RestartWindow(int64_t offset) {
  // Do not wait for the in-flight pull, which the broker may hold for a long time.
  awaited_pull_.reset();
  timer_.Cancel();
  window_.emplace(offset);
  pull_size_.ExpectBacklog(0, 0);
  // As in the Java client: if the first listener call hangs, admin tools can show since when.
  RecordConsumeTime();
}

void ConsumerQueue::BeginReading(int64_t offset) {
  RestartWindow(offset);
  UpdateUsage(0);
  // Persist now, or a crash before the first commit would skip messages sent before the restart.
  if (!clustering()) Persist({});
  owner_.OnStartOffsetResolved();
  MaybePull();
}

void ConsumerQueue::Seek(int64_t offset) {
  commit_.OnSeek();
  read_at_.reset();
  // Pulls also carry commits, so the broker's offset may be ahead of the last confirmed commit.
  InvalidateCommit();
  BeginReading(offset);
}

void ConsumerQueue::Follow(OffsetMove move) {
  const int64_t resume = commit_.OnMove(move);
  owner_.log().Warn("the broker moved the offset of a queue",
                    {{"queue", QueueToString(queue())},
                     {"cause", move.cause == OffsetMove::Cause::kReset ? "reset" : "truncated"},
                     {"requested", window_->next_read_offset()},
                     {"new_offset", resume}});
  InvalidateCommit();
  read_at_.reset();
  next_pull_broker_id_ = kMasterId;  // Only a pull from the master ends a pending reset.
  RestartWindow(resume);
  owner_.OnOffsetMoved(*this);
  UpdateUsage(0);
  MaybePull();
  if (move.cause == OffsetMove::Cause::kReset && !awaited_pull_) ConfirmReset();
}

// The broker repeats a reset until it sees a pull from the new offset, which would undo a later Seek.
void ConsumerQueue::ConfirmReset() {
  const MonoTime now = owner_.instance().Now();
  const auto master = owner_.instance().routes().Master(queue().broker_name);
  if (dropped() || pulling_stopped_ || !master || now < next_confirmation_) return;
  next_confirmation_ = now + kErrorDelay;  // A faulty broker may reject every offset.
  PullPendingReset(*master);
}

void ConsumerQueue::CheckForReset() {
  if (BugInjected(Bug::kNoResetCheck)) return;
  if (!awaited_pull_ || next_pull_broker_id_ != kMasterId) CompareStoredOffset();
}

// A broker responds to the query with the offset of a pending reset. Unlike a pull, it transfers no message.
void ConsumerQueue::CompareStoredOffset() {
  if (dropped() || pulling_stopped_ || !start_offset_resolved() || comparing_offset_) return;
  const auto master = owner_.instance().routes().Master(queue().broker_name);
  if (!master) return;
  comparing_offset_ = true;
  auto header = OffsetQueryHeader();
  header.set_zero_if_not_found = false;
  auto compare = [weak = weak_from_this(), at = *master](const Result<std::optional<int64_t>>& stored) {
    const auto self = weak.lock();
    if (!self) return;
    self->comparing_offset_ = false;
    if (self->dropped() || self->pulling_stopped_ || !stored.ok() || !*stored) return;
    if (*stored != self->commit_.offset() && *stored != self->confirmed_commit_.commit)
      self->PullPendingReset(at);
  };
  owner_.instance().broker().QueryConsumerOffset(*master, header, kOffsetTimeout, std::move(compare));
}

// The offsets also differ after a lost commit, so only the response to a pull proves a reset.
void ConsumerQueue::PullPendingReset(const Endpoint& master) {
  const TopicSubscription* subscription = owner_.SubscriptionOf(queue().topic);
  if (subscription == nullptr) return;
  const auto header = PullHeader(*subscription);
  auto on_reply = [weak = weak_from_this(),
                   offset = header.queue_offset](const Result<net::PullReply>& reply) {
    if (const auto self = weak.lock()) self->OnUnawaitedReply(offset, reply);
  };
  owner_.instance().broker().Pull(master, header, kPullTimeout, std::move(on_reply));
}

proto::PullMessageRequestHeader ConsumerQueue::PullHeader(const TopicSubscription& subscription) const {
  proto::PullMessageRequestHeader header;
  header.consumer_group = owner_.options().group;
  header.topic = queue().topic;
  header.queue_id = queue().queue_id;
  header.queue_offset = window_->next_read_offset();
  header.max_msg_nums = 1;
  if (!owner_.in_group()) {
    header.sys_flag |= pull_flag::kSubscription | pull_flag::kLitePull;
    header.subscription = subscription.data.sub_string;
  }
  header.sub_version = subscription.data.sub_version;
  header.expression_type = subscription.data.expression_type;
  header.max_msg_bytes = PullSize::kResponseBytes;
  header.rpc.bname = queue().broker_name;
  return header;
}

bool ConsumerQueue::WindowFull() const {
  const ConsumerSettings& options = owner_.options();
  return window_->count() > static_cast<size_t>(options.queue_messages_max) ||
         window_->span() > options.queue_span_max;
}

void ConsumerQueue::UpdateUsage(size_t expected_bytes) {
  const FetchBudget::Usage before = usage_;
  usage_ =
      dropped() || !window_ ? FetchBudget::Usage() : FetchBudget::Usage{window_->bytes(), expected_bytes};
  owner_.budget().Replace(before, usage_);
  // Drop may be called while the consumer is being destroyed, so its callers wake the other queues.
  if (!dropped() && usage_.held + usage_.expected < before.held + before.expected)
    owner_.budget().WakeWaiters();
}

void ConsumerQueue::SetPaused(bool paused) {
  paused_ = paused;
  MaybePull();
}

void ConsumerQueue::DiscardFrom(int64_t offset) {
  awaited_pull_.reset();
  window_->Truncate(offset);
  UpdateUsage(0);
  MaybePull();
}

void ConsumerQueue::MaybePull() {
  if (dropped() || pulling_stopped_ || paused_ || awaited_pull_ || !start_offset_resolved() ||
      owner_.suspended())
    return;
  window_full_ =
      WindowFull() || !owner_.budget().MayFetch(window_->bytes(), owner_.queue_count(), weak_from_this());
  if (window_full_) return;
  ClientInstance& instance = owner_.instance();
  if (offset_rejected_ && instance.Now() < backoff_until_)
    return ScheduleRetry(backoff_until_ - instance.Now());
  const TopicSubscription* subscription = owner_.SubscriptionOf(queue().topic);
  const auto broker = instance.routes().FindReplica(queue().broker_name, next_pull_broker_id_);
  if (subscription == nullptr || !broker) {
    instance.RefreshRoute({queue().topic});
    return ScheduleRetry(kErrorDelay);
  }
  auto header = PullHeader(*subscription);
  const PullSize::Request size = pull_size_.Next(owner_.budget().RequestBytesMax(owner_.queue_count()));
  header.max_msg_nums = requested_count_ = size.count;
  if (size.count > PullSize::kUsualCount) header.orbitmq_sized_by_bytes = true;
  header.sys_flag |= pull_flag::kSuspend;
  // A whole batch can exceed the count, which is lower only when memory is short.
  if (size.count >= PullSize::kUsualCount) header.sys_flag |= pull_flag::kPackedBatches;
  header.suspend_timeout_millis = kSuspendMillis;
  const int64_t commit = commit_.ToCommit().value_or(0);
  if (clustering() && owner_.options().auto_commit && commit > 0 && broker->id == kMasterId) {
    header.sys_flag |= pull_flag::kCommitOffset;
    header.commit_offset = commit;
  }
  const std::pair<int64_t, int64_t> pull(header.queue_offset, subscription->data.sub_version);
  awaited_pull_ = pull;
  UpdateUsage(size.expected_bytes);
  timer_.Cancel();
  pull_started_ = instance.Now();
  last_pull_address_ = broker->endpoint;
  last_pull_ms_ = instance.env().clock().WallMillis();
  // Reuse an identical in-flight pull. Otherwise every Seek would leave one more pull parked at the end of
  // the queue, and all of them would return the next message.
  if (!pulls_in_flight_.insert(pull).second) return;
  instance.broker().Pull(broker->endpoint, header, kPullTimeout,
                         [weak = weak_from_this(), pull](Result<net::PullReply> reply) {
                           const auto self = weak.lock();
                           if (!self) return;
                           self->pulls_in_flight_.erase(pull);
                           if (self->dropped() || self->pulling_stopped_ || self->awaited_pull_ != pull)
                             return self->OnUnawaitedReply(pull.first, reply);
                           self->awaited_pull_.reset();
                           self->OnPullReply(reply);
                           if (!self->awaited_pull_) self->UpdateUsage(0);
                         });
}

// Handles the response to a pull whose messages are not wanted. Apache's broker reports a reset to only
// one pull, which may be this one, and then accepts commits again.
void ConsumerQueue::OnUnawaitedReply(int64_t requested_offset, const Result<net::PullReply>& reply) {
  if (!reply.ok() || !ReportsReset(*reply, requested_offset)) return;
  const OffsetMove reset{OffsetMove::Cause::kReset, reply->header.next_begin_offset};
  if (!dropped()) return Follow(reset);
  // The owner may no longer exist. If it does, its final commit must not undo the reset.
  window_.emplace(commit_.OnMove(reset));
}

void ConsumerQueue::OnPullReply(const Result<net::PullReply>& reply) {
  if (!reply.ok()) return OnPullFailed(reply.status());
  next_pull_broker_id_ = reply->header.suggest_which_broker_id;
  // Back off if the broker also rejects the offset that it suggested, to avoid a busy loop.
  const bool rejected = reply->status == net::PullStatus::kOffsetIllegal;
  if (offset_rejected_ && rejected) backoff_until_ = owner_.instance().Now() + kErrorDelay;
  offset_rejected_ = rejected;
  if (const auto time = reply->header.orbitmq_time)
    read_at_ = std::max(read_at_, std::optional(FromEpochMillis(*time)));
  switch (reply->status) {
    case net::PullStatus::kFound:
      return OnMessagesFound(*reply);
    case net::PullStatus::kNoNewMessage:
    case net::PullStatus::kNoMatchedMessage:
      return OnEmptyPull(*reply);
    case net::PullStatus::kOffsetIllegal:
      return OnOffsetRejected(*reply);
  }
}

void ConsumerQueue::OnOffsetRejected(const net::PullReply& reply) {
  const int64_t requested = window_->next_read_offset();
  const int64_t suggested = reply.header.next_begin_offset;
  if (ReportsReset(reply, requested)) return Follow({OffsetMove::Cause::kReset, suggested});
  if (requested > reply.header.max_offset) return Follow({OffsetMove::Cause::kTruncated, suggested});
  // The window may hold the last copies of earlier messages, so treat the gap like filtered messages.
  AdvancePastGaps(reply, requested, suggested);
  MaybePull();
}

void ConsumerQueue::AdvancePastGaps(const net::PullReply& reply, int64_t requested, int64_t offset) {
  for (const proto::Gap& gap : proto::GapsOfPull(reply.header, requested)) {
    if (gap.offset + gap.count <= offset) owner_.OnGap(queue(), gap.offset, gap.count);
  }
  window_->AdvanceReadOffset(offset);
}

void ConsumerQueue::OnEmptyPull(const net::PullReply& reply) {
  // Refresh the route if the broker suggests a replica that is not in it. A slave does this when the master
  // is back.
  const auto next = owner_.instance().routes().FindReplica(queue().broker_name, next_pull_broker_id_);
  if (!next || next->id != next_pull_broker_id_) owner_.instance().RefreshRoute({queue().topic});
  const int64_t before = window_->next_read_offset();
  AdvancePastGaps(reply, before, reply.header.next_begin_offset);
  // If the broker did not park the pull (it is full or shutting down), back off to avoid a busy loop.
  const bool parked = owner_.instance().Now() - pull_started_ >= kParkedTimeMin;
  if (parked || window_->next_read_offset() != before) return MaybePull();
  ScheduleRetry(kNotParkedDelay);
}

void ConsumerQueue::OnMessagesFound(const net::PullReply& reply) {
  ORBITMQ_DCHECK(!dropped() && !awaited_pull_, "only the awaited pull of a live queue delivers");
  const TopicSubscription* subscription = owner_.SubscriptionOf(queue().topic);
  if (subscription == nullptr) return ScheduleRetry(kErrorDelay);
  if (owner_.budget().exhausted() || (paused_ && owner_.budget().half_used())) {
    // The messages are pulled again when there is room, and then their size is known in advance.
    pull_size_.ExpectBacklog(1, reply.body.size());
    return MaybePull();
  }
  const MessageFilter* filter = subscription->filter.get();
  PulledRecords pulled = IsLightQueue(queue().topic)
                             ? DecodePulledLmq(reply.body, queue())
                             : DecodePulled(reply.body, queue(), reply.header.offset_delta.value_or(0));
  size_t bytes = 0;  // Includes filtered messages, because they share the response's buffer.
  for (const ReceivedMessage& message : pulled.messages) bytes += MemoryOf(message);
  pull_size_.RecordResponse(pulled.messages.size(), bytes, reply.body.size());
  // Keeping a response that is too large would take memory from other queues, so pull fewer messages instead.
  // A broker returns an inner batch whole, which a smaller request would not change.
  const int32_t fitting = pull_size_.CountFitting(owner_.budget().ResponseBytesMax(owner_.queue_count()));
  if (fitting < std::ssize(pulled.messages) && fitting < requested_count_) return MaybePull();
  std::vector<ReceivedMessage> fresh;
  const int64_t requested = window_->next_read_offset();
  int64_t decoded_up_to = requested;
  fresh.reserve(pulled.messages.size());
  for (ReceivedMessage& message : pulled.messages) {
    decoded_up_to = std::max(decoded_up_to, message.queue_offset() + 1);
    if (read_at_) read_at_ = std::max(*read_at_, message.store_time());  // The broker's clock may go back.
    const std::string_view properties = ReceivedRep::Of(message).view.properties;
    if (filter != nullptr && !filter->MatchesProperties(properties)) continue;
    if (window_->Put(message)) fresh.push_back(std::move(message));
  }
  // Messages before an undecodable record are valid. The rest are pulled again rather than skipped.
  AdvancePastGaps(reply, requested, pulled.status.ok() ? reply.header.next_begin_offset : decoded_up_to);
  window_->ChargeResponse(fresh.size(), bytes, owner_.instance().Now() + owner_.options().batch_linger);
  if (reply.header.max_offset > window_->next_read_offset())
    pull_size_.ExpectBacklog(reply.header.max_offset - window_->next_read_offset(), bytes);
  UpdateUsage(0);
  if (!fresh.empty()) owner_.OnPulled(*this, std::move(fresh));
  if (dropped()) return;
  if (!pulled.status.ok())
    return OnUndecodable(reply.body.view().substr(pulled.error_position), pulled.status);
  MaybePull();
}

// Skips by one offset. If that belonged to a filtered-out message, the same record arrives again and is
// skipped immediately.
void ConsumerQueue::OnUndecodable(std::string_view record, const Status& error) {
  const int64_t offset = window_->next_read_offset();
  if (undecodable_.OnPulled({queue(), offset, record, error}, owner_.log()) !=
      UndecodableRecord::Action::kSkip)
    return ScheduleRetry(kErrorDelay);
  owner_.OnGap(queue(), offset, 1);
  window_->AdvanceReadOffset(offset + 1);
  ScheduleRetry(kNotParkedDelay);
}

void ConsumerQueue::OnPullFailed(const Status& error) {
  using proto::ResponseCode;
  const int code = error.wire_code();
  if (code == ResponseCode::kFlowControl) return ScheduleRetry(kFlowControlDelay);
  ClientInstance& instance = owner_.instance();
  if (code == ResponseCode::kSubscriptionNotExist || code == ResponseCode::kSubscriptionNotLatest ||
      code == ResponseCode::kFilterDataNotLatest) {
    // The broker has restarted, or has not received this client's heartbeat yet.
    instance.HeartbeatSoon();
    return ScheduleRetry(kNotRegisteredDelay);
  }
  if (LogRejectedFilter(owner_.log(), queue(), error)) {
    next_pull_broker_id_ = kMasterId;
    return ScheduleRetry(kErrorDelay);
  }
  owner_.OnRequestFailed(error);
  owner_.log().Warn("pull failed",
                    {{"queue", StrCat(queue().topic, "/", queue().broker_name, "/", queue().queue_id)},
                     {"reason", error.ToString()}});
  if (next_pull_broker_id_ != kMasterId) next_pull_broker_id_ = kMasterId;
  instance.RefreshRoute({.topic = queue().topic, .failed_broker = last_pull_address_});
  // The delay only rate-limits failing pulls, so time spent in a long poll counts towards it.
  const Duration waited = code < 0 ? instance.Now() - pull_started_ : Duration::zero();
  ScheduleRetry(std::max(kErrorDelay - waited, kNotParkedDelay));
}

void ConsumerQueue::StopPulling() {
  pulling_stopped_ = true;
  timer_.Cancel();
  // The response to a pull in flight will be ignored. Do not wake other queues: they may be stopping too.
  owner_.budget().Replace({.expected = std::exchange(usage_.expected, 0)}, {});
}

void ConsumerQueue::Drop() {
  dropped_->store(true, std::memory_order_release);
  UpdateUsage(0);
  timer_.Cancel();
}

void ConsumerQueue::Finish(int64_t offset) {
  if (dropped()) return;  // The owner may no longer exist.
  DCHECK_ON(owner_.instance().loop());
  if (!start_offset_resolved() || !window_->Finish(offset)) return;
  if (window_->bytes() != usage_.held) UpdateUsage(usage_.expected);
  if (window_full_) MaybePull();
}

bool ConsumerQueue::BrokerHasCommit(const Endpoint& broker, int64_t commit) const {
  return confirmed_commit_.commit == commit && confirmed_commit_.broker == broker &&
         confirmed_commit_.times >= kConfirmationsRequired &&
         owner_.instance().Now() - confirmed_commit_.last < kRecommitInterval;
}

void ConsumerQueue::RecordConfirmation(const Endpoint& broker, int64_t commit) {
  const bool again = confirmed_commit_.commit == commit && confirmed_commit_.broker == broker;
  confirmed_commit_ = {commit, broker, again ? confirmed_commit_.times + 1 : 1, owner_.instance().Now()};
}

void ConsumerQueue::Persist(Completion<Done> done) {
  const auto complete = [](Completion<Done>& completion, Result<Done> result) {
    if (completion) completion(std::move(result));
  };
  const std::optional<int64_t> commit = commit_.ToCommit();
  if (!commit) return complete(done, Done{});
  const std::optional<WallTime> read_at = HasPulled(*commit) ? read_at_ : std::nullopt;
  if (!clustering()) return owner_.CommitLocally(queue(), {*commit, read_at}, std::move(done));
  const auto broker = owner_.instance().routes().FindReplica(queue().broker_name, kMasterId);
  if (!broker)
    return complete(done, Status(StatusCode::kUnavailable, "no known address for the queue's broker"));
  if (BrokerHasCommit(broker->endpoint, *commit)) return complete(done, Done{});
  if (disowned_) return CommitUnlessTakenOver(broker->endpoint, std::move(done));
  SendCommit(broker->endpoint, std::move(done));
}

void ConsumerQueue::CommitUnlessTakenOver(const Endpoint& broker, Completion<Done> done) {
  auto on_response = [weak = weak_from_this(), broker,
                      done = std::move(done)](const Result<std::optional<int64_t>>& stored) mutable {
    const auto self = weak.lock();
    const bool unchanged = self && stored.ok() && *stored == self->confirmed_commit_.commit;
    if (unchanged && !self->owner_.instance().closed()) return self->SendCommit(broker, std::move(done));
    if (done) done(Done{});
  };
  owner_.instance().broker().QueryConsumerOffset(broker, OffsetQueryHeader(), kOffsetTimeout,
                                                 std::move(on_response));
}

void ConsumerQueue::SendCommit(const Endpoint& broker, Completion<Done> done) {
  const int64_t commit = *commit_.ToCommit();
  auto header = ConsumerCommitHeader(owner_.options().group, queue(), commit);
  header.orbitmq_pulled = HasPulled(commit);
  auto on_response = [weak = weak_from_this(), commit, broker, sent_in = generation(),
                      done = std::move(done)](Result<Done> result) mutable {
    const auto self = weak.lock();
    if (self && self->generation() != sent_in) {
      result = CommitPoint::MovedError();
    } else if (self && result.ok()) {
      self->RecordConfirmation(broker, commit);
    } else if (self && result.status().code() == StatusCode::kFailedPrecondition) {
      // A reset is pending. Apache's broker does not wake a parked pull for it.
      self->InvalidateCommit();
      self->CompareStoredOffset();
    }
    if (done) done(std::move(result));
  };
  owner_.instance().broker().UpdateConsumerOffset(broker, header, kOffsetTimeout, std::move(on_response));
}

}  // namespace orbitmq::client
