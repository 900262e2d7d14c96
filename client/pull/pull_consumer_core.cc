// SPDX-License-Identifier: Apache-2.0
#include "client/pull/pull_consumer_core.h"

#include <algorithm>

#include "client/group/offset_file.h"
#include "client/message/received_rep.h"
#include "client/runtime/completion_group.h"
#include "client/runtime/light_queue.h"
#include "client/runtime/option_ranges.h"
#include "client/runtime/pending_dns.h"
#include "common/base/strings.h"

namespace orbitmq::client {
namespace {

// How long the application may still commit to a revoked queue. Later commits would only rewind the next
// owner's offset.
constexpr Duration kRevokeGracePeriod = std::chrono::seconds(3);
static_assert(kRevokeGracePeriod <= kHandoverTimeMax);
constexpr Duration kPositionRetry = std::chrono::milliseconds(20);

Status NotAssigned(const MessageQueue& queue) {
  return {
      StatusCode::kNotFound,
      StrCat(DescribeQueue(queue),
             " is not assigned to this consumer; see Assignment() or the rebalance notifications from Poll")};
}

Status CommitError(const MessageQueue& queue, const Status& status) {
  return status.ok() ? status : status.Annotate(StrCat("cannot commit ", DescribeQueue(queue)));
}

void PersistEach(const std::vector<QueuePtr>& queues, Completion<Done> done) {
  CompletionGroup all(std::move(done));
  for (const QueuePtr& queue : queues) {
    queue->Persist([persisted = all.Add(), name = queue->queue()](Result<Done> result) mutable {
      if (!result.ok()) return persisted(CommitError(name, result.status()));
      persisted(Done{});
    });
  }
}

Async<Done> CheckNotPastEnd(GroupMember& member, MessageQueue queue, int64_t offset) {
  const Result<OffsetRange> range = co_await FetchOffsetRange(member, queue, RangeUse::kMove);
  if (!range.ok()) co_return CommitError(queue, range.status());
  if (offset <= range->end) co_return Done{};
  co_return Status(
      StatusCode::kInvalidArgument,
      StrCat("cannot commit offset ", offset, " in ", DescribeQueue(queue), "; it must be 0..", range->end));
}

}  // namespace

template <class T>
Task PullConsumerCore::Starter(Async<T> task, Completion<T> done) {
  return [weak = weak_from_this(), task = std::move(task), done = std::move(done)]() mutable {
    const auto self = weak.lock();
    if (!self) return;
    if (!self->member_.running()) return done(self->member_.CheckOpen());
    Spawn(self->instance().loop(), weak, std::move(task), std::move(done));
  };
}

template <class T>
void PullConsumerCore::Run(Async<T> task, Completion<T> done) {
  instance().loop().Post(Starter(std::move(task), std::move(done)));
}

template <class T>
void PullConsumerCore::RunAfterSeeks(std::optional<MessageQueue> queue, Async<T> task, Completion<T> done) {
  instance().loop().Post(
      [self = shared_from_this(), queue, start = Starter(std::move(task), std::move(done))]() mutable {
        CompletionGroup earlier([then = std::move(start)](const Result<Done>&) mutable { then(); });
        if (!queue) self->commit_awaits_seeks_ = true;
        for (auto& [name, seeks] : self->seeks_) {
          if (!queue || name == *queue) seeks.back().push_back(earlier.Add());
        }
      });
}

PullConsumerCore::PullConsumerCore(std::shared_ptr<ClientInstance> joined, const PullConsumerOptions& config,
                                   std::shared_ptr<OffsetFile> offset_file)
    : mode_(config.subscriptions.empty() ? Mode::kUndecided : Mode::kSubscribed),
      member_(*this, std::move(joined), config.client, SettingsOf(config, std::move(offset_file))) {
  liveness_->core = this;
}

PullConsumerCore::~PullConsumerCore() {
  const MutexLock lock(liveness_->mutex);
  liveness_->core = nullptr;
}

Result<std::shared_ptr<PullConsumerCore>> PullConsumerCore::Start(
    const std::shared_ptr<ClientRuntime>& runtime, PullConsumerOptions options) {
  if (Status named = ApplyNamespace(options); !named.ok()) return named;
  if (Status valid = CheckConsumerOptions(options); !valid.ok()) return valid;
  auto subscriptions = ParseSubscriptions(options.subscriptions);
  if (!subscriptions.ok()) return subscriptions.status();
  auto offset_file = OffsetFile::OpenFor(*runtime, options);
  if (!offset_file.ok()) return offset_file.status();
  auto joined = runtime->Join(options.client, {MemberKind::kConsumer, options.group});
  if (!joined.ok()) return joined.status();
  auto core = std::shared_ptr<PullConsumerCore>(
      new PullConsumerCore(*std::move(joined), options, *std::move(offset_file)));
  core->member_.Start(core, *std::move(subscriptions), {});
  return core;
}

Status PullConsumerCore::SetMode(Mode mode) {
  Mode before = Mode::kUndecided;
  if (mode_.compare_exchange_strong(before, mode) || before == mode) return {};
  return {StatusCode::kFailedPrecondition,
          "Subscribe and Assign cannot be mixed on one consumer; start a second consumer"};
}

Status PullConsumerCore::Subscribe(const Subscription& subscription) {
  if (const auto parsed = ParseSubscription(subscription); !parsed.ok()) return parsed.status();
  const Status chosen = SetMode(Mode::kSubscribed);
  return chosen.ok() ? member_.Subscribe(subscription) : chosen;
}

Status PullConsumerCore::Unsubscribe(const std::string& topic) {
  const Status chosen = SetMode(Mode::kSubscribed);
  return chosen.ok() ? member_.Unsubscribe(topic) : chosen;
}

void PullConsumerCore::Assign(const std::vector<MessageQueue>& queues,
                              const std::vector<Subscription>& filters, Completion<Done> done) {
  Run(SetAssigned(queues, filters), std::move(done));
}

Result<PullConsumerCore::AssignedTopics> PullConsumerCore::GroupByTopic(
    const std::vector<MessageQueue>& queues, const std::vector<Subscription>& filters) {
  AssignedTopics topics;
  for (const MessageQueue& queue : queues) {
    topics[queue.topic].subscription.topic = queue.topic;
    topics[queue.topic].queues.push_back(queue);
  }
  std::set<std::string> filtered;
  for (const Subscription& filter : filters) {
    if (const auto parsed = ParseSubscription(filter); !parsed.ok()) return parsed.status();
    if (!topics.contains(filter.topic) || !filtered.insert(filter.topic).second) {
      return Status(StatusCode::kInvalidArgument,
                    StrCat("Assign has a duplicate or unused filter for topic '", filter.topic,
                           "'; pass at most one filter per assigned topic"));
    }
    topics[filter.topic].subscription = filter;
  }
  return topics;
}

Async<Done> PullConsumerCore::SetAssigned(std::vector<MessageQueue> queues,
                                          std::vector<Subscription> filters) {
  const Result<AssignedTopics> topics = GroupByTopic(queues, filters);
  if (!topics.ok()) co_return topics.status();
  for (const auto& [topic, wanted] : *topics) {
    const std::string& parent = wanted.subscription.parent_topic;
    if (IsLightQueue(topic) && parent.empty()) co_return MissingParentTopicError(topic);
    instance().SetParentTopic(topic, parent);
  }
  if (!queues.empty()) {
    const Result<Done> found = co_await AwaitWhileRunning<Done>(member_, [&](auto done) {
      CompletionGroup all(std::move(done));
      for (const MessageQueue& queue : queues)
        Spawn(instance().loop(), weak_from_this(), FindQueueBroker(member_, queue), all.Add<Endpoint>());
    });
    if (!found.ok()) co_return found;
  }
  if (Status chosen = SetMode(Mode::kAssigned); !chosen.ok()) co_return chosen;
  // These calls fail only during shutdown.
  for (const auto& [topic, old] : assigned_topics_) {
    if (topics->contains(topic)) continue;
    member_.queues().ApplyAssignment(topic, {}, /*no_previous_owner=*/true);
    (void)member_.Unsubscribe(topic);
  }
  for (const auto& [topic, wanted] : *topics) (void)member_.Subscribe(wanted.subscription);
  assigned_topics_ = *topics;
  // Apply the assignment after the tasks posted above, without waiting for a rebalance: a Seek may follow
  // immediately.
  const Result<Done> subscribed = co_await AwaitWhileRunning<Done>(member_, [](auto done) { done(Done{}); });
  if (!subscribed.ok()) co_return subscribed;
  for (const auto& [topic, wanted] : assigned_topics_) {
    if (member_.SubscriptionOf(topic))
      member_.queues().ApplyAssignment(topic, wanted.queues, /*no_previous_owner=*/true);
  }
  co_return Done{};
}

void PullConsumerCore::ComputeAssignment(const std::string& topic, Completion<QueueAssignment> done) {
  if (joins_group()) return member_.AllocateQueues(topic, std::move(done));
  QueueAssignment assignment{.no_previous_owner = true};
  if (const auto found = assigned_topics_.find(topic); found != assigned_topics_.end())
    assignment.queues = found->second.queues;
  done(std::move(assignment));
}

void PullConsumerCore::Acquire(const QueuePtr& queue) {
  buffer_.Add(queue->queue(), joins_group() ? PollBuffer::Notify::kYes : PollBuffer::Notify::kNo);
  queue->Start();
}

void PullConsumerCore::Release(const QueuePtr& queue) {
  CollectProgress();
  if (!buffer_.Revoke(queue->queue())) return Remove(queue);
  // Commit now, because the next owner may not wait for a slow application.
  queue->Persist({});
  revocation_timers_[queue->queue()] =
      instance().loop().PostAt(instance().Now() + kRevokeGracePeriod, [this, queue] {
        queue->Drop();  // Keeps Remove from committing.
        Remove(queue);
      });
}

void PullConsumerCore::Remove(const QueuePtr& queue) {
  buffer_.Remove(queue->queue());
  member_.queues().Remove(queue);
  revocation_timers_.erase(queue->queue());
}

bool PullConsumerCore::DiscardMovedMessages(const QueuePtr& queue) {
  buffer_.Move(queue->queue());
  return true;
}

void PullConsumerCore::OnPulled(const QueuePtr& queue, std::vector<ReceivedMessage> messages) {
  // Most queues never move, and their messages need not be copied.
  if (!options().auto_commit && queue->generation() != 0) {
    for (ReceivedMessage& message : messages) {
      ReceivedRep rep = ReceivedRep::Of(message);
      rep.generation = queue->generation();
      message = ReceivedRep::Derive(message, std::move(rep));
    }
  }
  const Millis linger = options().batch_linger;
  const MonoTime linger_end = linger == Millis(0) ? MonoTime::min() : instance().Now() + linger;
  buffer_.Put(queue->queue(), std::move(messages), linger_end);
  if (linger > Millis(0) && !linger_timer_) ScheduleLingerEnd(linger_end);
  ReportFetchLimit(*queue);
}

void PullConsumerCore::ScheduleLingerEnd(MonoTime time) {
  if (time == kNever) return linger_timer_.reset();
  linger_timer_ =
      instance().loop().PostAt(time, [this] { ScheduleLingerEnd(buffer_.EndLingering(instance().Now())); });
}

void PullConsumerCore::ReportFetchLimit(const ConsumerQueue& queue) {
  if (linger_timer_ && queue.AtFetchLimit()) buffer_.OnFetchLimit(queue.queue(), queue.window().count());
}

void PullConsumerCore::Describe(proto::ConsumerRunningInfo& info) {
  info.properties["autoCommit"] = options().auto_commit ? "true" : "false";
}

Status PullConsumerCore::BeginPoll(Millis timeout, size_t messages_max) {
  if (Status open = member_.CheckOpen(); !open.ok()) return open;
  if (timeout < Millis::zero() || messages_max == 0) {
    return Status(StatusCode::kInvalidArgument, "Poll requires timeout >= 0 and messages_max >= 1");
  }
  if (mode_.load() == Mode::kUndecided) {
    return Status(StatusCode::kFailedPrecondition, "nothing to poll; call Subscribe or Assign first");
  }
  const Result<bool> notify_loop = buffer_.BeginPoll(messages_max);
  if (!notify_loop.ok()) return notify_loop.status();
  if (*notify_loop) instance().loop().Post([self = shared_from_this()] { self->CollectProgress(); });
  return {};
}

Result<PollResult> PullConsumerCore::Poll(Millis timeout, size_t messages_max) {
  if (Status began = BeginPoll(timeout, messages_max); !began.ok()) return began;
  return TakeResult(std::min(timeout, kTimeoutMax));
}

// Takes the messages only when the callback is about to run. A commit, seek or pause that the application
// makes while the callback is queued then behaves as if it came before the poll.
class PullConsumerCore::AsyncPoll final {
 public:
  explicit AsyncPoll(std::shared_ptr<Liveness> liveness) : liveness_(std::move(liveness)) {}
  AsyncPoll(AsyncPoll&&) = default;
  // The application's executor may drop the callback.
  ~AsyncPoll() {
    if (!liveness_) return;
    const MutexLock lock(liveness_->mutex);
    if (liveness_->core != nullptr) liveness_->core->buffer_.CancelPoll();
  }

  Result<PollResult> Take() {
    const std::shared_ptr<Liveness> liveness = std::move(liveness_);
    const MutexLock lock(liveness->mutex);
    if (liveness->core == nullptr)
      return Status(StatusCode::kFailedPrecondition, "the consumer is shut down");
    return liveness->core->TakeResult({});
  }

 private:
  std::shared_ptr<Liveness> liveness_;  // Null once the poll has ended.
};

void PullConsumerCore::PollAsync(Millis timeout, size_t messages_max, PollCallback callback) {
  const Status began = BeginPoll(timeout, messages_max);
  if (!began.ok()) {
    if (auto done = callbacks().Bind<PollResult>(std::move(callback))) done(began);
    return;
  }
  auto deliver = [poll = AsyncPoll(liveness_),
                  receiver = std::move(callback)](const Result<Done>& ready) mutable {
    Result<PollResult> polled = ready.ok() ? poll.Take() : ready.status();
    if (receiver) receiver(std::move(polled));
  };
  Completion<Done> done = callbacks().Bind<Done>(std::move(deliver));
  if (!done) return;
  instance().loop().Post(
      [self = shared_from_this(), wait = std::min(timeout, kTimeoutMax), done = std::move(done)]() mutable {
        if (self->member_.running()) {
          self->poll_timer_ = self->instance().loop().PostAt(self->instance().Now() + wait,
                                                             [buffer = &self->buffer_] { buffer->Wake(); });
        }
        self->buffer_.WakeWhenReady([ready = std::move(done)]() mutable { ready(Done{}); });
      });
}

Result<PollResult> PullConsumerCore::TakeResult(Duration timeout) {
  Result<PollResult> polled = buffer_.Take(timeout);
  if (!polled.ok())
    return polled.status().code() == StatusCode::kCancelled ? member_.CheckOpen() : polled.status();
  if (std::ranges::any_of(polled->messages, IsCompressed)) Decompress(*polled);
  if (!name_space().empty()) {
    StripNamespace(name_space(), polled->messages);
    StripNamespace(name_space(), polled->unreadable);
    polled->assigned = name_space().Strip(std::move(polled->assigned));
    polled->revoked = name_space().Strip(std::move(polled->revoked));
    polled->moved = name_space().Strip(std::move(polled->moved));
  }
  if (ClientObserver* observer = member_.observer()) observer->OnDelivered(polled->messages);
  return polled;
}

void PullConsumerCore::Decompress(PollResult& polled) {
  for (ReceivedMessage& message : std::exchange(polled.messages, {})) {
    Result<ReceivedMessage> plain = IsCompressed(message) ? DecompressMessage(message) : message;
    if (plain.ok()) {
      polled.messages.push_back(*std::move(plain));
      continue;
    }
    log().Error("cannot decompress a message", {{"queue", DescribeQueue(message.queue())},
                                                {"offset", message.queue_offset()},
                                                {"error", plain.status().text()}});
    polled.unreadable.push_back(std::move(message));
  }
}

void PullConsumerCore::CollectProgress() {
  const PollBuffer::Progress progress = buffer_.TakeProgress();
  for (const auto& [name, below] : progress.finished_below) {
    const QueuePtr queue = member_.queues().Find(name);
    if (!queue) continue;
    const auto& entries = queue->window().entries();
    int64_t count = 0;
    for (; !entries.empty() && entries.front().offset < below; ++count) queue->Finish(entries.front().offset);
    queue->RecordConsumeTime();
    ReportFetchLimit(*queue);
    member_.stats().RecordConsumed(name.topic, {.ok_count = count}, instance().Now());
  }
  for (const MessageQueue& name : progress.released) {
    if (revocation_timers_.contains(name)) Remove(member_.queues().Find(name));
  }
}

Status PullConsumerCore::ForEachQueue(const std::vector<MessageQueue>& queues,
                                      bool (PollBuffer::*change)(const MessageQueue&)) {
  Status status = member_.CheckOpen();
  for (const MessageQueue& queue : queues) {
    if (!(buffer_.*change)(queue) && status.ok()) status = NotAssigned(queue);
  }
  instance().loop().Post([self = shared_from_this(), queues] { self->ApplyPauses(queues); });
  return status;
}

void PullConsumerCore::ApplyPauses(const std::vector<MessageQueue>& queues) {
  for (const MessageQueue& name : queues) {
    const QueuePtr queue = member_.queues().Find(name);
    if (!queue || queue->dropped()) continue;
    queue->SetPaused(buffer_.paused(name));
    // Paused queues must leave memory for the others.
    if (!member_.queues().budget().half_used()) continue;
    if (const auto first = buffer_.DiscardIfPaused(name)) queue->DiscardFrom(*first);
  }
}

void PullConsumerCore::Queues(const std::string& topic, Completion<std::vector<MessageQueue>> done) {
  Run(FetchReadableQueues(member_, topic), std::move(done));
}

void PullConsumerCore::Offsets(const MessageQueue& queue, Completion<OffsetRange> done) {
  Run(FetchOffsetRange(member_, queue, RangeUse::kReport), std::move(done));
}

void PullConsumerCore::Committed(const MessageQueue& queue, Completion<std::optional<int64_t>> done) {
  Run(FetchCommittedOffset(member_, queue), std::move(done));
}

void PullConsumerCore::Seek(const MessageQueue& queue, SeekTarget target, Completion<Done> done) {
  buffer_.BeginSeek(queue);
  instance().loop().Post([self = shared_from_this(), queue, target, done = std::move(done)]() mutable {
    self->QueueSeek(queue, target, std::move(done));
  });
}

// The seeks of a queue run one at a time, because they need different numbers of requests.
void PullConsumerCore::QueueSeek(const MessageQueue& queue, SeekTarget target, Completion<Done> done) {
  auto finish = [weak = weak_from_this(), queue, done = std::move(done)](const Result<Done>& result) mutable {
    const auto self = weak.lock();
    if (!self) return done(result);
    auto& unfinished = self->seeks_[queue];
    std::vector<Completion<Done>> waiters = std::move(unfinished.front());
    unfinished.pop_front();
    if (unfinished.empty()) self->seeks_.erase(queue);
    self->buffer_.EndSeek(queue);
    done(result);
    for (Completion<Done>& waiter : waiters) waiter(Done{});
  };
  auto start = [weak = weak_from_this(), queue, target,
                then = std::move(finish)](const Result<Done>&) mutable {
    if (const auto self = weak.lock()) self->Run<Done>(self->SeekTo(queue, target), std::move(then));
  };
  CompletionGroup previous(std::move(start));
  if (seeks_.empty()) commit_awaits_seeks_ = false;
  // If this seek overtook a waiting commit, the commit would cover the messages that it skips.
  for (auto& [name, seeks] : seeks_) {
    if (name == queue || commit_awaits_seeks_) seeks.back().push_back(previous.Add());
  }
  seeks_[queue].emplace_back();
}

Async<Done> PullConsumerCore::SeekTo(MessageQueue queue, SeekTarget target) {
  const Result<int64_t> offset = co_await ResolveSeekTarget(member_, queue, target);
  if (!offset.ok()) co_return offset.status();
  const QueuePtr owned = member_.queues().Find(queue);
  if (!owned) co_return NotAssigned(queue);
  if (*offset < 0) {
    co_return Status(StatusCode::kCorrupt,
                     StrCat("the broker returned invalid offset ", *offset, " in ", DescribeQueue(queue)));
  }
  buffer_.Discard(queue);
  owned->Seek(*offset);
  co_return Done{};
}

void PullConsumerCore::Position(const MessageQueue& queue, Completion<int64_t> done) {
  RunAfterSeeks(queue, AwaitPosition(queue), std::move(done));
}

Async<int64_t> PullConsumerCore::AwaitPosition(MessageQueue name) {
  const MonoTime deadline = instance().Now() + request_timeout();
  while (member_.running()) {
    const QueuePtr queue = member_.queues().Find(name);
    if (!queue) co_return NotAssigned(name);
    if (queue->start_offset_resolved()) co_return PositionOf(*queue);
    if (instance().Now() >= deadline) {
      co_return Status(StatusCode::kTimeout,
                       StrCat("timed out waiting for the start offset of ", DescribeQueue(name),
                              PendingDns(instance(), name.broker_name)));
    }
    (void)co_await SleepUntil(instance().loop(), instance().Now() + kPositionRetry);
  }
  co_return member_.CheckOpen();
}

int64_t PullConsumerCore::PositionOf(const ConsumerQueue& queue) const {
  if (!queue.start_offset_resolved()) return 0;
  return buffer_.NextOffset(queue.queue()).value_or(queue.window().next_read_offset());
}

void PullConsumerCore::CommitPositions(Completion<Done> done) {
  // Do this on the calling thread, so that messages from a later Poll are not included.
  RunAfterSeeks(std::nullopt, CommitReturned(buffer_.Finish()), std::move(done));
}

Async<Done> PullConsumerCore::CommitReturned(PollBuffer::ReturnedEnds returned) {
  CollectProgress();
  const PollBuffer::ReturnedEnds returned_now = buffer_.returned_ends();
  Status rejected;
  std::vector<QueuePtr> queues;
  for (const auto& [name, queue] : member_.queues().all()) {
    if (!queue->start_offset_resolved()) continue;
    Status accepted = buffer_.HasUnreportedMove(name) ? CommitPoint::MovedError() : Status();
    if (accepted.ok() && !options().auto_commit) {
      int64_t offset = queue->window().commit_point();
      // Polls since the call have also finished messages in the window.
      if (const auto now = returned_now.find(name); now != returned_now.end()) {
        const auto then = returned.find(name);
        if (then == returned.end()) continue;
        if (then->second != now->second) offset = std::min(offset, then->second);
      }
      accepted = queue->SetCommitPoint({offset}, PositionOf(*queue));
    }
    if (accepted.ok()) queues.push_back(queue);
    if (rejected.ok()) rejected = CommitError(name, accepted);
  }
  co_return co_await Persist(queues, rejected);
}

void PullConsumerCore::Commit(const std::map<MessageQueue, int64_t>& offsets, Completion<Done> done) {
  ManualCommits commits;
  for (const auto& [queue, offset] : offsets) commits[name_space().Qualify(queue)] = {offset};
  RunAfterSeeks(std::nullopt, CommitManually(std::move(commits)), std::move(done));
}

void PullConsumerCore::CommitMessage(const ReceivedMessage& message, Completion<Done> done) {
  const ManualCommit commit{message.queue_offset() + 1, ReceivedRep::Of(message).generation};
  RunAfterSeeks(std::nullopt, CommitManually({{name_space().Qualify(message.queue()), commit}}),
                std::move(done));
}

Async<Done> PullConsumerCore::CommitManually(ManualCommits commits) {
  if (options().auto_commit) {
    co_return Status(StatusCode::kFailedPrecondition,
                     "the next automatic commit would overwrite this one; set "
                     "PullConsumerOptions::auto_commit = false, or call Commit()");
  }
  std::map<MessageQueue, int64_t> doubtful;
  for (const auto& [name, commit] : commits) {
    if (commit.offset < 0) {
      co_return Status(StatusCode::kInvalidArgument, StrCat("cannot commit offset ", commit.offset, " in ",
                                                            DescribeQueue(name), "; it must be 0 or more"));
    }
    if (MayBePastEnd(name, commit)) doubtful[name] = commit.offset;
  }
  // Await only if necessary, because a Seek or Shutdown that follows the commit would overtake it.
  if (!doubtful.empty()) {
    const Result<Done> valid = co_await AwaitWhileRunning<Done>(member_, [&](auto done) {
      CompletionGroup all(std::move(done));
      for (const auto& [name, offset] : doubtful)
        Spawn(instance().loop(), weak_from_this(), CheckNotPastEnd(member_, name, offset), all.Add());
    });
    if (!valid.ok()) co_return valid;
  }
  Status rejected;
  std::vector<QueuePtr> queues;
  for (const auto& [name, commit] : commits) {
    const QueuePtr queue = member_.queues().Find(name);
    const Status accepted =
        queue ? CommitError(name, queue->SetCommitPoint(commit, PositionOf(*queue))) : NotAssigned(name);
    if (rejected.ok()) rejected = accepted;
    if (!accepted.ok()) continue;
    queue->InvalidateCommit();
    queues.push_back(queue);
  }
  co_return co_await Persist(queues, rejected);
}

bool PullConsumerCore::MayBePastEnd(const MessageQueue& name, const ManualCommit& commit) const {
  const QueuePtr queue = member_.queues().Find(name);
  if (!queue) return false;
  // Common case: an offset that has already been fetched needs no request to validate.
  if (queue->start_offset_resolved() && commit.offset <= queue->window().next_read_offset()) return false;
  // A message from before a move is rejected anyway, with a more helpful error.
  return commit.generation.value_or(queue->generation()) == queue->generation();
}

Async<Done> PullConsumerCore::Persist(std::vector<QueuePtr> queues, Status rejected) {
  const size_t count_before = committed_topic_brokers_.size();
  for (const QueuePtr& queue : queues)
    committed_topic_brokers_.emplace(queue->queue().topic, queue->queue().broker_name);
  const auto persist = [&queues](Completion<Done> done) { PersistEach(queues, std::move(done)); };
  // Commit twice: Apache's broker may lose one of a group's first commits (see
  // ConsumerQueue::ConfirmedCommit).
  if (committed_topic_brokers_.size() > count_before) {
    const Result<Done> first = co_await AwaitWhileRunning<Done>(member_, persist);
    if (!first.ok()) co_return rejected.ok() ? first.status() : rejected;
  }
  const Result<Done> persisted = co_await Await<Done>(persist);
  if (!rejected.ok()) co_return rejected;
  co_return persisted;
}

void PullConsumerCore::Shutdown(Duration /*drain*/, Completion<Done> done) {
  const auto leave = [this] {
    buffer_.Close();
    poll_timer_.Cancel();
    linger_timer_.reset();
    revocation_timers_.clear();
    CollectProgress();
    member_.Close([this] { member_.Leave({}); });
  };
  member_.Stop(leave, std::move(done));
}

}  // namespace orbitmq::client
