// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/pop_service.h"

#include <algorithm>
#include <utility>

#include "broker/pop/apache_revive_log.h"
#include "broker/pop/pop_admin.h"
#include "common/base/injected_bug.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/env/lifetime.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"
#include "remoting/rpc/replies.h"
#include "remoting/rpc/typed_reply.h"

namespace orbitmq::broker {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

constexpr int32_t kPopCodes[] = {RequestCode::kPopMessage,
                                 RequestCode::kAckMessage,
                                 RequestCode::kPeekMessage,
                                 RequestCode::kChangeMessageInvisibletime,
                                 RequestCode::kNotification,
                                 RequestCode::kPollingInfo,
                                 RequestCode::kPopLiteMessage,
                                 RequestCode::kLiteSubscriptionCtl,
                                 RequestCode::kBatchAckMessage,
                                 RequestCode::kGetInFlightMessages,
                                 RequestCode::kReleaseInFlightMessages,
                                 RequestCode::kUpdateLease};
constexpr int kPopJobsPerStep = 1024;
// Searches can be expensive. After this long, yield to expiries and the journal.
constexpr Millis kPopJobTimeSlice{5};
constexpr Millis kDispatchPollInterval{2};
constexpr Millis kPopRecoveryRetryDelay{1000};
constexpr Millis kPopReconcileInterval{5000};
// Between the steps of one pass, so that its share of the executor does not depend on the number of queues.
constexpr Millis kPopReconcilePause{20};
constexpr Millis kUsageSnapshotInterval{500};

Status NotMaster() { return {StatusCode::kUnavailable, "this broker is not the master"}; }

size_t AckCount(const PopOperation& operation) {
  size_t count = 0;
  if (const auto* acks = std::get_if<PopAcks>(&operation)) {
    for (const PopReceipt& receipt : *acks) count += receipt.offsets.size();
  }
  return count;
}

}  // namespace

struct PopService::Term {
  Term(const PopContext& context, PopCounters& counters, PopArrivals& arrivals)
      : journal(context),
        tracker(context, journal),
        lite({context, journal, tracker,
              [this](const LiteClient::Name& client) { polls.Wake(PopSubscriptionOf(client)); }}),
        polls({context, journal, tracker, counters, arrivals, lite}),
        retries({context, journal, tracker, counters, [this](const PopQueue& queue) {
                   polls.Wake({queue.group, queue.queue.topic});
                   const std::string_view popped = proto::PoppedTopic(queue.queue.topic, queue.group);
                   if (popped != queue.queue.topic) polls.Wake({queue.group, std::string(popped)});
                 }}) {}

  PopJournal journal;
  PopTracker tracker;
  LiteDelivery lite;
  PopPolls polls;
  PopRetries retries;
  std::shared_ptr<const MasterTerm> master_term;
  MonoTime next_reconcile{};
  MonoTime next_sweep{};
  bool draining = false;
  Lifetime lifetime;
};

PopService::PopService(Dependencies deps)
    : deps_(std::move(deps)), step_task_(deps_.executor, [this] { return Step(); }) {}
PopService::~PopService() = default;

void PopService::Attach(store::MessageStore& store, store::LogAppender& /*copies*/) {
  store_ = &store;
  deps_.limits.SetProbe(Limit::kPopInFlight, {[this] { return in_flight_count_.load(); },
                                              [this] { return *in_flight_by_group_.Get(); },
                                              [this] { return *in_flight_by_user_.Get(); }});
  deps_.limits.OnRelease(
      [this](const std::string& user) { deps_.executor.Post([this, user] { ReleaseAllOf(user); }); });
  deps_.offsets.OnAdminChange([this] {
    if (never_used()) return;
    offsets_set_externally_.store(true);
    step_task_.Signal();
  });
  deps_.offsets.InterceptRequests(
      [this](ConsumerOffsets::RequestedChange& change) { return TakeOffsetChange(change); });
}

// Until recovery has finished, it is unknown which queues have pop state. This therefore takes the changes of
// all queues except those that their group is pulling.
bool PopService::TakeOffsetChange(ConsumerOffsets::RequestedChange& change) {
  if (change.queue) {
    const QueuePosition position =
        deps_.offsets.Position({change.group, change.queue->topic, change.queue->queue_id});
    if (position.first_pull && position.next_pull && position.pop_in_flight == QueuePosition::kNotPopped)
      return false;
  }
  if (!CanServe() || (never_used() && !HasJournal())) return false;
  {
    MutexLock lock(mutex_);
    offset_changes_.push_back(std::move(change));
  }
  Signal();
  return true;
}

std::vector<ConsumerOffsets::RequestedChange> PopService::DrainOffsetChanges() {
  MutexLock lock(mutex_);
  return std::exchange(offset_changes_, {});
}

void PopService::ApplyOffsetChange(ConsumerOffsets::RequestedChange change) {
  PopTracker& tracker = term_->tracker;
  tracker.CommitOffsets();  // The change is judged against the current position.
  if (const Status applied = change.apply(); !applied.ok()) return change.done(applied);
  if (change.removed != nullptr) {
    for (const auto& [group, topic] : *change.removed) (void)tracker.FindReconciled({group, topic, 0});
  } else if (!change.queue) {
    tracker.ReconcileAll();
  } else {
    const OffsetKey key{change.group, change.queue->topic, change.queue->queue_id};
    if (IsLiteQueue(key.topic)) term_->lite.MarkReady(change.queue->topic, change.group);
    if (tracker.Find(key) == nullptr) return change.done(Done{});
    if (tracker.FindReconciled(key) == nullptr) offsets_set_externally_.store(true);
    step_task_.Signal();
  }
  term_->journal.WhenWritten(
      term_->lifetime.GuardOn(deps_.executor, [done = std::move(change.done)](const Status& written) mutable {
        if (written.ok()) {
          done(Done{});
        } else {
          done(Status(StatusCode::kUnknown, written.text()));
        }
      }));
}

void PopService::ReleaseAllOf(const std::string& user) {
  if (term_ == nullptr || !term_->master_term->active()) return;
  term_->polls.CompleteAllOf(user);
  term_->lite.RemoveClientsOf(user);
  ReleaseDeliveriesOf(user, term_->tracker, deps_.env.clock().Monotonic());
  step_task_.Signal();
}

// An acting master cannot write the journal.
bool PopService::CanServe() const {
  const auto term = deps_.terms.latest();
  return term->active() && !term->acting();
}

bool PopService::HasJournal() const { return store_->Range(PopJournal::Queue()).has_value(); }

void PopService::Signal() {
  activated_.store(true);
  step_task_.Signal();
}

void PopService::Begin() {
  if (CanServe() && (!never_used() || HasJournal())) Signal();
}

void PopService::End() {
  if (!never_used()) Signal();
}

void PopService::WhenDrained(Task then) {
  CHECK_ON(deps_.executor);
  if (term_ == nullptr || term_->master_term->active()) return then();
  after_end_.push_back(std::move(then));
}

void PopService::Arrived(const store::Arrival& arrival) {
  const std::string& topic = arrival.queue.topic;
  if (never_used() ? topic == names::kPopJournalTopic : arrivals_.Arrived(topic)) Signal();
}

void PopService::Fetched(const std::string& topic) {
  if (arrivals_.Arrived(topic)) Signal();
}

void PopService::TimeSkipped(Duration span) {
  CHECK_ON(deps_.executor);
  if (term_ == nullptr) return;
  term_->tracker.ShortenInvisibleTimes(span);
  step_task_.Signal();
}

void PopService::Save(Completion<Done> done) {
  if (done) done(Done{});
}

std::span<const int32_t> PopService::codes() const { return kPopCodes; }

void PopService::Serve(net::ServerRequest request) {
  if (!CanServe()) return ReplyPopUnavailable(request, NotMaster());
  auto operation = DecodePopOrReply(request, deps_, *store_, filters_);
  if (!operation) return;
  if (never_used() && !HasJournal() && std::holds_alternative<proto::GetInFlightRequestHeader>(*operation))
    return ReplyBody(request, proto::EncodeBody(proto::InFlightDeliveryList{}));
  if (never_used() && !HasJournal() && std::holds_alternative<PopLeaseUpdate>(*operation))
    return ReplyOk(request);
  // Frame size does not bound the number of acks, because a batch can encode an ack in one bit.
  SharedLimit::Reservation acks;
  if (const size_t count = AckCount(*operation); count > 0) {
    auto reserved = deps_.limits[Limit::kQueuedAcks].Reserve(request.holder(), static_cast<int64_t>(count));
    if (!reserved.ok()) return request.Reply(net::BusyResponse(reserved.status()));
    acks = *std::move(reserved);
  }
  bool first = false;
  {
    MutexLock lock(mutex_);
    first = inbox_.empty();
    inbox_.push_back({std::move(request), *std::move(operation), std::move(acks)});
  }
  if (first) Signal();
}

void PopService::DrainInbox() {
  std::vector<Job> received;
  {
    MutexLock lock(mutex_);
    received.swap(inbox_);
  }
  for (Job& job : received) jobs_[job.request.peer()->id()].push_back(std::move(job));
}

PopService::Job PopService::TakeNextJob() {
  auto peer = jobs_.upper_bound(last_served_peer_);
  if (peer == jobs_.end()) peer = jobs_.begin();
  last_served_peer_ = peer->first;
  Job job = std::move(peer->second.front());
  peer->second.pop_front();
  if (peer->second.empty()) jobs_.erase(peer);
  return job;
}

Progress PopService::Step() {
  CHECK_ON(deps_.executor);
  DrainInbox();
  MonoTime next = term_ == nullptr ? BeginTerm() : term_->master_term->active() ? RunTermStep() : EndTerm();
  next = std::min(next, PublishUsage());
  if (next <= deps_.env.clock().Monotonic()) return Progress::kMore;
  if (next < timer_deadline_) {
    timer_deadline_ = next;
    timer_ = deps_.executor.PostAt(next, [this] {
      timer_deadline_ = kNever;
      step_task_.Signal();
    });
  }
  return Progress::kIdle;
}

MonoTime PopService::PublishUsage() {
  in_flight_count_.store(term_ == nullptr ? 0 : static_cast<int64_t>(term_->tracker.size()),
                         std::memory_order_relaxed);
  parked_count_.store(term_ == nullptr ? 0 : static_cast<int64_t>(term_->polls.size()),
                      std::memory_order_relaxed);
  const MonoTime now = deps_.env.clock().Monotonic();
  if (now < next_usage_snapshot_) return next_usage_snapshot_;
  next_usage_snapshot_ = now + kUsageSnapshotInterval;
  LimitUsage usage;
  if (term_ != nullptr)
    usage.insert(term_->tracker.size_by_group().begin(), term_->tracker.size_by_group().end());
  in_flight_by_group_.Set(std::move(usage));
  in_flight_by_user_.Set(term_ == nullptr ? LimitUsage() : term_->tracker.size_by_user());
  return kNever;
}

MonoTime PopService::BeginTerm() {
  CHECK_ON(deps_.executor);
  auto master_term = deps_.terms.latest();
  if (!master_term->active() || master_term->acting()) {
    recovery_log_end_.reset();
    RejectJobs(NotMaster());
    return kNever;
  }
  const MonoTime now = deps_.env.clock().Monotonic();
  if (now < next_recovery_) {
    RejectJobs(recovery_failure_);
    return next_recovery_;
  }
  const store::Watermarks watermarks = store_->watermarks();
  if (!recovery_log_end_) {
    recovery_log_end_ = watermarks.appended;
    next_recovery_ = now;
  }
  if (watermarks.dispatched < *recovery_log_end_) {
    if (now - next_recovery_ > kPopRecoveryRetryDelay)
      RejectJobs({StatusCode::kUnavailable, "the consume queues are behind the commit log"});
    return now + kDispatchPollInterval;
  }
  recovery_log_end_.reset();
  auto term = std::make_unique<Term>(PopContext{deps_, *store_, step_task_}, counters_, arrivals_);
  term->master_term = std::move(master_term);
  recovery_failure_ = Recover(*term);
  if (recovery_failure_.ok()) {
    term_ = std::move(term);
    return now;
  }
  deps_.env.log().Error("cannot recover in-flight pop state from the log; retrying",
                        {{"error", recovery_failure_.ToString()}});
  next_recovery_ = deps_.env.clock().Monotonic() + kPopRecoveryRetryDelay;
  return now;
}

Status PopService::Recover(Term& term) {
  if (Status read = term.tracker.Recover(); !read.ok()) return read;
  if (Status read = term.retries.Recover(); !read.ok()) return read;
  const Status imported = ImportApachePops({deps_, *store_, step_task_}, term.tracker, term.journal,
                                           term.master_term->active_flag());
  if (!imported.ok()) return imported;
  deps_.env.log().Info("pop service started", {{"in_flight", static_cast<uint64_t>(term.tracker.size())},
                                               {"records_replayed", term.journal.replayed_count()}});
  return {};
}

MonoTime PopService::RunTermStep() {
  Term& term = *term_;
  const Clock& clock = deps_.env.clock();
  const MonoTime now = clock.Monotonic();
  const bool set = offsets_set_externally_.exchange(false);
  if (set) {
    term.tracker.ReconcileAll();
    term.lite.ScanAll();
  } else if (now >= term.next_reconcile) {
    term.next_reconcile = now + (term.tracker.ReconcileSome() ? kPopReconcileInterval : kPopReconcilePause);
  }
  if (set || now >= term.next_sweep) {
    term.next_sweep = now + kPopReconcileInterval;
    term.lite.RemoveSilentClients();
    // Also catches changes that trigger no wake-up: a new permission, added queues, a read that failed
    // earlier.
    term.polls.WakeAll();
    if (set) deps_.offsets.Flush({});
  }
  for (auto& change : DrainOffsetChanges()) ApplyOffsetChange(std::move(change));
  term.polls.WakeLiteClients();  // A pop that does not wait must see the earlier events.
  for (Job& job : std::exchange(deferred_acks_, {})) RunJob(std::move(job));
  for (int i = 0; i < kPopJobsPerStep && !jobs_.empty() && !term.journal.congested(); ++i) {
    Job job = TakeNextJob();
    const bool may_be_slow =
        !std::holds_alternative<PopAcks>(job.operation) && !std::holds_alternative<PopRenewal>(job.operation);
    RunJob(std::move(job));
    if (may_be_slow && clock.Monotonic() - now > kPopJobTimeSlice) break;
  }
  term.retries.Expire();
  term.polls.Step();
  term.tracker.CommitOffsets();
  term.tracker.AdvanceSnapshot();
  term.journal.Flush();
  if (!jobs_.empty() && !term.journal.congested()) return now;
  return std::min({term.retries.next_due(), term.polls.next_due(), term.next_reconcile, term.next_sweep});
}

// Lets the journal drain briefly, so that a shutdown or handover does not fail requests that already took
// effect.
MonoTime PopService::EndTerm() {
  CHECK_ON(deps_.executor);
  Term& term = *term_;
  const MonoTime now = deps_.env.clock().Monotonic();
  RejectJobs(NotMaster());
  if (!std::exchange(term.draining, true)) {
    term.polls.CompleteAll();
    term.tracker.ReconcileAll();
    term.tracker.CommitOffsets();
  }
  term.journal.Flush();
  const MonoTime deadline = term.master_term->drain_deadline();
  if (!term.journal.idle() && !term.journal.failing() && now < deadline) return deadline;
  term_.reset();
  for (Task& then : std::exchange(after_end_, {})) then();
  return now;
}

void PopService::RejectJobs(const Status& error) {
  while (!jobs_.empty()) deferred_acks_.push_back(TakeNextJob());
  for (Job& job : std::exchange(deferred_acks_, {})) ReplyPopUnavailable(job.request, error);
  for (auto& change : DrainOffsetChanges()) {
    change.done(Status(StatusCode::kUnavailable, StrCat("the offset cannot be changed now: ", error.text())));
  }
}

void PopService::RunJob(Job job) {
  // Leases decide for themselves, because some of their actions write nothing.
  const Status& writable = term_->journal.status();
  if (!writable.ok() && !std::holds_alternative<PopLeaseUpdate>(job.operation))
    return ReplyPopUnavailable(job.request, writable);
  std::visit([&](auto& operation) { Run(operation, job); }, job.operation);
}

void PopService::Run(PopPoll& poll, Job& job) { term_->polls.Serve(std::move(job.request), std::move(poll)); }

void PopService::Run(PopAcks& acks, Job& job) {
  if (!Ack(acks)) return deferred_acks_.push_back(std::move(job));
  ReplyWhenReplicated(std::move(job.request));
}

void PopService::Run(const PopRenewal& renewal, Job& job) { Renew(std::move(job.request), renewal); }

void PopService::Run(const PopRelease& release, Job& job) {
  const auto released = ReleaseDeliveries(term_->tracker, release, deps_.env.clock().Monotonic());
  ReplyWhenReplicated(std::move(job.request), proto::EncodeBody(released));
}

void PopService::Run(const PopLeaseUpdate& lease, Job& job) {
  using enum proto::LeaseAction;
  // A heartbeat and a stop also work while the disk is full.
  const bool writes = lease.action != kExtend && lease.action != kStopPolls;
  if (const Status& writable = term_->journal.status(); writes && !writable.ok())
    return ReplyPopUnavailable(job.request, writable);
  // A parked pop would take released messages again.
  if (lease.action == kStopPolls || lease.action == kRelease)
    term_->polls.CompleteAllFor(lease, *job.request.peer());
  if (lease.action != kStopPolls) UpdateLease(term_->tracker, lease, deps_.env.clock().Monotonic());
  if (!writes) return ReplyOk(job.request);
  ReplyWhenReplicated(std::move(job.request));
}

void PopService::Run(const LiteChanges& changes, Job& job) {
  if (ApplyOrReply(job.request, changes)) ReplyWhenReplicated(std::move(job.request));
}

void PopService::Run(const proto::GetInFlightRequestHeader& query, Job& job) {
  ListDeliveries({deps_, *store_, step_task_}, term_->tracker, query, std::move(job.request));
}

// A request that changed nothing must also wait: it may duplicate one that has not been written yet.
void PopService::ReplyWhenReplicated(net::ServerRequest request, std::string body) {
  term_->journal.WhenReplicated(
      [request = std::move(request), body = std::move(body)](const Status& written) mutable {
        if (!written.ok()) return ReplyPopUnavailable(request, written);
        if (body.empty()) return ReplyOk(request);
        ReplyBody(request, std::move(body));
      });
}

bool PopService::ApplyOrReply(net::ServerRequest& request, const LiteChanges& changes) {
  term_->tracker.CommitOffsets();  // A start offset may be relative to the committed one.
  for (const LiteChange& change : changes) {
    const Status applied = term_->lite.Apply(change, request);
    if (applied.ok()) continue;
    const bool throttled = applied.reason() == Reason::kQuotaExceeded;
    ReplyError(request, throttled ? ResponseCode::kSystemBusy : ResponseCode::kLiteSubscriptionQuotaExceeded,
               std::string(applied.text()), applied.reason());
    return false;
  }
  return true;
}

// Leaves only the deferred acks in `acks`. Returns true if none remain.
bool PopService::Ack(PopAcks& acks) {
  bool all = true;
  for (PopReceipt& receipt : acks) {
    const std::vector<int64_t> offsets = std::exchange(receipt.offsets, {});
    if (PopQueue* queue = term_->tracker.Find(receipt.key())) {
      receipt.offsets = term_->retries.Ack(*queue, offsets, receipt.pop_ms);
    }
    all = all && receipt.offsets.empty();
  }
  return all;
}

void PopService::Renew(net::ServerRequest request, const PopRenewal& renewal) {
  const int64_t offset = renewal.receipt.offsets.front();
  PopQueue* queue = term_->tracker.Find(renewal.receipt.key());
  const InFlightMessage* found =
      queue == nullptr ? nullptr : term_->tracker.Find(PopMessageRef{queue->id, offset});
  // A smaller redelivery leaves the later messages their old handles, which must not affect the new delivery.
  const bool superseded =
      found != nullptr && queue->lite && queue->FindRun(queue->oldest())->message.pop_ms != found->pop_ms;
  if (found == nullptr || superseded || !found->HasHandle(renewal.receipt.pop_ms) ||
      found->copy_target != PopCopyTarget::kNone) {
    return ReplyError(request, ResponseCode::kNoMessage,
                      "the message is not in flight with this handle: it was already acknowledged, its "
                      "invisible time expired, or the group's offset was reset");
  }
  InFlightMessage message = *found;
  message.RecordConsumerProgress({offset, offset + 1}, deps_.env.clock().Monotonic());
  message.inherited = false;
  const int64_t now_ms = deps_.env.clock().WallMillis();
  message.ExpireAt(deps_.env.clock().Monotonic() + renewal.invisible);
  if (BugInjected(Bug::kLeaseSurvivesChange)) message.lease = found->lease;
  message.skip_retry_count = renewal.skip_retry_count;
  message.failure = term_->retries.KeepFailure(renewal.failure);
  // As in Apache's broker, the handle of an ordered pop keeps its popTime.
  if (renewal.revive_queue != proto::kOrderedReviveQueue)
    message.renewed_ms = std::max(message.renewed_ms, now_ms);
  term_->tracker.Put(*queue, offset, message);
  // As in Apache's broker, a suspension applies to the entire lite topic. One without a duration returns a
  // message that did not fit into a response, while the consumer is processing its predecessors.
  if (queue->lite && renewal.skip_retry_count)
    SuspendDeliveries(term_->tracker, *queue, message.due, renewal.invisible.count() == 0 ? offset : 0);
  const proto::ChangeInvisibleTimeResponseHeader header{
      .pop_time = message.renewed_ms,
      .invisible_time = renewal.invisible.count() + std::max<int64_t>(0, now_ms - message.renewed_ms),
      .revive_qid = renewal.revive_queue};
  term_->journal.WhenWritten([request = std::move(request), header](const Status& written) mutable {
    if (written.ok()) {
      ReplyTyped(request, ResponseCode::kSuccess, header);
    } else {
      ReplyPopUnavailable(request, written);
    }
  });
}

SegmentUse PopService::PrepareSegmentDeletion(const SegmentRange& file) {
  CHECK_ON(deps_.executor);
  if (term_ != nullptr) {
    step_task_.Signal();
    const bool needed = term_->retries.NeedsLogBelow(file.end) || term_->tracker.NeedsLogBelow(file.end);
    return needed ? SegmentUse::kPending : SegmentUse::kSuperseded;
  }
  if (!HasJournal()) return SegmentUse::kUnused;
  if (CanServe()) return SegmentUse::kPending;  // Recovery is in progress.
  const PopContext context{deps_, *store_, step_task_};
  PopJournal journal(context);
  return PopTracker(context, journal).ReplayNeedsLogBelow(file.end) ? SegmentUse::kPending
                                                                    : SegmentUse::kSuperseded;
}

void PopService::ReadLiteSubscribers(LiteSubscriberReader read) {
  deps_.executor.Post([this, read = std::move(read)]() mutable {
    if (!CanServe() || (term_ == nullptr && HasJournal())) return read(nullptr);
    ShowLiteSubscribers(term_ == nullptr ? nullptr : &term_->tracker.lite_subscriptions(), deps_.env.clock(),
                        std::move(read));
  });
}

// Apache's tools do not expect extra keys, so add them only when there is something to report.
std::map<std::string, std::string> PopService::RuntimeInfo() const {
  std::map<std::string, std::string> info;
  if (const int64_t in_flight = in_flight_count_.load(); in_flight > 0)
    info["popInFlight"] = StrCat(in_flight);
  for (const auto& [group, count] : counters_.expired_in_backlog.Recent(deps_.env.clock().Monotonic())) {
    info[StrCat("popExpiredInBacklog@", group)] = StrCat(count);
  }
  return info;
}

void PopService::AddMetrics(Exposition& scrape, const MetricLabels& node) const {
  const auto gauge = [&](std::string_view name, int64_t value, std::string_view help) {
    scrape.Family(name, Exposition::Type::kGauge, help);
    scrape.Sample(node, value);
  };
  const auto counter = [&](std::string_view name, const Counter& value, std::string_view help) {
    scrape.Family(name, Exposition::Type::kCounter, help);
    scrape.Sample(node, static_cast<int64_t>(value.value()));
  };
  gauge("rocketmq_pop_inflight_messages", in_flight_count_.load(),
        "Number of popped messages that have not been acknowledged yet.");
  gauge("rocketmq_pop_waiting_requests", parked_count_.load(),
        "Number of pop and notification requests parked until a message arrives.");
  counter("rocketmq_pop_acks_total", counters_.acked,
          "Total number of popped messages acknowledged before they expired.");
  counter("rocketmq_pop_late_acks_total", counters_.acked_late,
          "Total number of pop acknowledgements received after the invisible time expired.");
  counter("rocketmq_pop_expired_messages_total", counters_.expired,
          "Total number of pop deliveries whose invisible time expired without an acknowledgement.");
  counter(
      "rocketmq_pop_lost_messages_total", counters_.lost,
      "Total number of unacknowledged popped messages lost because their records were deleted or corrupt.");
}

}  // namespace orbitmq::broker
