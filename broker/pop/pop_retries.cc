// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/pop_retries.h"

#include <algorithm>
#include <utility>

#include "broker/message/admission.h"
#include "broker/message/retry_owners.h"
#include "broker/metadata/retry_limit.h"
#include "broker/pop/limits.h"
#include "common/base/strings.h"
#include "common/message/lite_topic.h"
#include "common/message/message_id.h"
#include "common/message/names.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/groups/pop_codec.h"

namespace orbitmq::broker {
namespace {

constexpr int kExpiriesPerStep = 256;
constexpr size_t kExpiriesPerDiskTurn = 32;
constexpr size_t kExpiryBytesPerDiskTurn = 512 << 10;
constexpr size_t kCopyingBytesMax = 4 << 20;
// How far past its journaled offset recovery searches for a copy. More copies than fit in kCopyingBytesMax.
constexpr int64_t kCopySearchMax = 100'000;
constexpr Duration kCopyRetryDelay = std::chrono::seconds(1);
// Expiries in a consumer's local backlog or after a change of master consume at most half of a message's
// retries, and at most this many. The Java client discards a message that exceeds its own retry limit, 16 by
// default.
constexpr int32_t kDoubtfulRetriesMax = 8;
// A copy must not be dispatched to the original's light message queues again.
constexpr std::string_view kPropertiesNotCopied[] = {property::kInnerMultiDispatch,
                                                     property::kInnerMultiQueueOffset, kPopOriginProperty,
                                                     kOriginGroupProperty};

PopCopyTarget RetryTargetOf(const PopQueue& queue, const MasterService::Broker& broker) {
  const auto options = broker.options.Get();
  const bool separate = options->use_separate_retry_queue;
  if (IsRetryTopic(queue.queue.topic))
    return separate ? PopCopyTarget::kSameQueue : PopCopyTarget::kSameTopic;
  if (NeedsRetryTopicV2({queue.group, queue.queue.topic}, *options, broker.groups, broker.topics))
    return separate ? PopCopyTarget::kRetryV2SameQueue : PopCopyTarget::kRetryV2;
  return separate ? PopCopyTarget::kRetryV1SameQueue : PopCopyTarget::kRetryV1;
}

bool KeepsQueueId(PopCopyTarget copy) { return copy >= PopCopyTarget::kRetryV1SameQueue; }

QueueKey CopyQueueOf(const PopQueue& queue, PopCopyTarget copy) {
  const QueueId id = KeepsQueueId(copy) ? queue.queue.queue_id : 0;
  if (copy == PopCopyTarget::kRetryV1 || copy == PopCopyTarget::kRetryV1SameQueue)
    return {PopRetryTopic(queue.queue.topic, queue.group), id};
  if (copy == PopCopyTarget::kRetryV2 || copy == PopCopyTarget::kRetryV2SameQueue)
    return {PopRetryTopicV2(queue.queue.topic, queue.group), id};
  return {copy == PopCopyTarget::kDeadLetters ? DlqTopic(queue.group) : queue.queue.topic, id};
}

int64_t RetriesOf(const MessageView& original, const InFlightMessage& message) {
  return int64_t{std::max(0, original.reconsume_times)} + message.redeliveries;
}

std::string OriginText(const PopQueue& queue, int64_t offset, const InFlightMessage& message) {
  return StrCat(queue.queue.topic, ' ', queue.queue.queue_id, ' ', offset, ' ', message.pop_ms);
}

// Adds the retry properties to a copy in order of importance, skipping any that do not fit.
void AddRetryProperties(PutMessage& copy, const PopQueue& queue, const MessageView& original, int64_t offset,
                        const InFlightMessage& message) {
  const auto add = [&copy](std::string_view name, std::string_view value) {
    constexpr size_t kSeparators = 3;
    if (copy.properties.size() + name.size() + value.size() + kSeparators > kPropertiesBytesMax) return;
    if (!FindProperty(copy.properties, name)) AppendProperty(copy.properties, name, value);
  };
  RemoveProperties(copy.properties, kPropertiesNotCopied);
  RemoveUntrustedRetryTopic(copy, original.topic);
  add(kPopOriginProperty, OriginText(queue, offset, message));
  add(property::kFirstPopTime, StrCat(message.pop_ms));
  // This is the only record of the topic that the message was originally sent to.
  if (IsLightQueue(queue.queue.topic)) add(property::kRetryTopic, original.topic);
  if (message.copy_target != PopCopyTarget::kDeadLetters) return add(kOriginGroupProperty, queue.group);
  add(property::kRetryTopic, proto::PoppedTopic(queue.queue.topic, queue.group));
  add(property::kOriginMessageId, EncodeOffsetMessageId({original.store_host, original.log_offset}));
}

}  // namespace

Status PopRetries::Recover() {
  struct Search {
    std::set<int64_t> from;
    std::map<std::string, PopMessageRef, std::less<>> origins;
  };
  std::map<QueueKey, Search> searches;
  for (const auto& [id, queue] : deps_.tracker.queues()) {
    for (auto item = queue.FirstAtOrAfter(0); item; item = queue.FirstAtOrAfter(item->offset + 1)) {
      if (item->state.copy_target == PopCopyTarget::kNone) continue;
      Search& search = searches[CopyQueueOf(queue, item->state.copy_target)];
      search.from.insert(item->state.copy_offset_min);
      search.origins.emplace(OriginText(queue, item->offset, item->state), PopMessageRef{id, item->offset});
    }
  }
  for (auto& [target, search] : searches) {
    const auto range = deps_.store.Range(target).value_or(store::OffsetRange{});
    // Recovery must not depend on the bucket. Overlooking an archived or corrupt copy only causes a
    // duplicate.
    const int64_t local_min = deps_.store.archive().TiersOf(target).local_min.value;
    for (int64_t at = std::max(*search.from.begin(), local_min);
         at < range.max.value && at - kCopySearchMax < *search.from.rbegin() && !search.origins.empty();
         ++at) {
      const auto copy = ReadMessageAtQueueOffset(deps_.store, target, at);
      if (!copy.ok() && !IsPermanentReadError(copy.status()) && !NeedsRepair(copy.status()))
        return copy.status();
      if (!copy.ok()) continue;
      const auto origin =
          search.origins.find(FindProperty(copy->view.properties, kPopOriginProperty).value_or(""));
      if (origin == search.origins.end()) continue;
      OnCopyStored(origin->second, at);
      search.origins.erase(origin);
    }
    for (const auto& [origin, ref] : search.origins) ScheduleRetry(ref, {});
  }
  RestoreRetryQueues();
  return {};
}

// A promoted slave may have the messages of a separate retry queue but not yet the topic configuration that
// added the queue. Pops would never read them.
void PopRetries::RestoreRetryQueues() {
  for (const auto& [id, queue] : deps_.tracker.queues()) {
    const QueueKey& key = queue.queue;
    if (key.queue_id == 0 || proto::PoppedTopic(key.topic, queue.group) == key.topic) continue;
    if (queue.oldest() >= deps_.store.Range(key).value_or(store::OffsetRange{}).max.value) continue;
    const TopicRef topic = deps_.service.topics.Find(key.topic);
    if (topic != nullptr && key.queue_id < topic->config.read_queue_nums) continue;
    if (const auto grown = deps_.service.topics.CreateOrGrow(key.topic, key.queue_id + 1); !grown.ok()) {
      deps_.service.env.log().Error(
          "cannot restore a pop retry topic; create it with mqadmin updateTopic",
          {{"topic", key.topic}, {"queue", key.queue_id}, {"error", grown.status().ToString()}});
    }
  }
}

std::vector<int64_t> PopRetries::Ack(PopQueue& queue, std::span<const int64_t> offsets, int64_t handle_ms) {
  const MonoTime now = deps_.service.env.clock().Monotonic();
  std::vector<int64_t> deferred;
  while (!offsets.empty()) {
    const int64_t first = offsets.front();
    const InFlightRun* run = queue.FindRun(first);
    size_t count = 1;
    if (run != nullptr && run->message.HasHandle(handle_ms) &&
        run->message.copy_target == PopCopyTarget::kNone) {
      count =
          RunLength(offsets.first(std::min(offsets.size(), static_cast<size_t>(run->offsets.end - first))));
      const OffsetRun acked{first, first + static_cast<int64_t>(count)};
      run->message.RecordConsumerProgress(acked, now);
      Remove(queue, acked);
      deps_.counters.acked.Add(count);
    } else if (run != nullptr ? run->message.HasHandle(handle_ms) : !AckLate({queue.id, first}, handle_ms)) {
      deferred.push_back(first);
    }
    offsets = offsets.subspan(count);
  }
  return deferred;
}

// Returns false if the copy has itself expired and is being copied.
bool PopRetries::AckLate(PopMessageRef ref, int64_t handle_ms) {
  auto target = late_ack_targets_.find(ref);
  if (target == late_ack_targets_.end() || !target->second.delivery.HasHandle(handle_ms)) return true;
  for (; target != late_ack_targets_.end(); target = late_ack_targets_.find(ref)) ref = target->second.copy;
  const InFlightMessage* message = deps_.tracker.Find(ref);
  if (message != nullptr && message->copy_target != PopCopyTarget::kNone) return false;
  PopQueue* queue = deps_.tracker.Find(ref.queue);
  if (message != nullptr) {
    Remove(*queue, ref.offset);
  } else if (queue != nullptr && ref.offset >= queue->next) {
    deps_.tracker.CancelCopy(*queue, ref.offset);
  }
  deps_.counters.acked_late.Add();
  return true;
}

void PopRetries::Remove(PopQueue& queue, OffsetRun offsets) {
  deps_.tracker.Remove(queue, offsets);
  if (queue.ordered || !queue.message_groups.ready().empty()) deps_.on_ordered_queue_unblocked(queue);
}

std::shared_ptr<const ConsumeFailure> PopRetries::KeepFailure(const ConsumeFailure& failure) {
  if (failure.consumer.empty() || std::cmp_greater(failure_token_.use_count(), limits::kPopFailuresMax))
    return nullptr;
  const auto kept =
      std::make_shared<std::pair<ConsumeFailure, std::shared_ptr<const int>>>(failure, failure_token_);
  return {kept, &kept->first};
}

bool PopRetries::waits_for_log() const {
  return copying_bytes_ >= kCopyingBytesMax || !deps_.journal.status().ok() || deps_.journal.congested();
}

MonoTime PopRetries::next_due() const {
  if (waits_for_log()) return kNever;
  return fetched_turns_.empty() ? deps_.tracker.next_due() : MonoTime{};
}

// An ack, a renewal or an offset reset ends the wait.
bool PopRetries::AwaitsDisk(const PopMessageRef& ref) {
  const InFlightMessage* message = deps_.tracker.Find(ref);
  return message != nullptr && message->awaits_disk;
}

void PopRetries::BeginDiskTurn() {
  const std::string group = disk_turns_.Begin();
  DiskTurn turn{group};
  while (turn.reads.size() < kExpiriesPerDiskTurn) {
    const auto ref = disk_turns_.Take(group);
    if (!ref) break;
    if (AwaitsDisk(*ref)) turn.reads.push_back({*ref, deps_.tracker.Find(ref->queue)->queue});
  }
  auto resume = lifetime_.GuardOn(deps_.service.executor, [this](DiskTurn fetched) {
    fetched_turns_.push_back(std::move(fetched));
    deps_.step_task.Signal();
  });
  auto fetch = [&store = deps_.store, turn = std::move(turn), resume = std::move(resume)]() mutable {
    size_t bytes = 0;
    for (DiskRead& read : turn.reads) {
      const auto& original =
          read.original.emplace(ReadMessageAtQueueOffset(store, read.queue, read.ref.offset));
      if (original.ok() && (bytes += original->record.size()) >= kExpiryBytesPerDiskTurn) break;
    }
    resume(std::move(turn));
  };
  deps_.service.read_pool.Post(group, 0, std::move(fetch));
}

void PopRetries::EndDiskTurn(DiskTurn turn, std::vector<Copy>& copies) {
  disk_turns_.End(turn.group);
  for (DiskRead& read : turn.reads) {
    if (!AwaitsDisk(read.ref)) continue;
    PopQueue& queue = *deps_.tracker.Find(read.ref.queue);
    // A copy must not bring back a message that was purged or has expired since the read.
    const auto range = deps_.store.Range(read.queue);
    const bool removed = !range || read.ref.offset < range->min.value;
    if (removed && read.original && read.original->ok()) read.original.reset();
    if (auto copy = ExpireOne(queue, read.ref.offset, std::move(read.original)))
      copies.push_back(*std::move(copy));
  }
}

void PopRetries::Expire() {
  const MonoTime now = deps_.service.env.clock().Monotonic();
  std::vector<Copy> batch;
  for (; !fetched_turns_.empty() && !waits_for_log(); fetched_turns_.pop_front())
    EndDiskTurn(std::move(fetched_turns_.front()), batch);
  for (int i = 0; i < kExpiriesPerStep && !waits_for_log() && deps_.tracker.next_due() <= now; ++i) {
    const PopMessageRef ref = deps_.tracker.first_due();
    if (auto copy = ExpireOne(*deps_.tracker.Find(ref.queue), ref.offset, std::nullopt))
      batch.push_back(*std::move(copy));
  }
  while (disk_turns_.CanBegin()) BeginDiskTurn();
  if (batch.empty()) return;
  auto append = lifetime_.GuardOn(
      deps_.service.executor,
      [this, copies = std::move(batch)](Status error) mutable { AppendCopies(std::move(copies), error); });
  if (!std::exchange(has_unsaved_topics_, false)) return deps_.journal.WhenWritten(std::move(append));
  // Save new topics first: if a crash drops a topic from the master's table, slaves delete its queues.
  deps_.service.topics.WhenDurable(lifetime_.GuardOn(
      deps_.service.executor, [this, append = std::move(append)](Result<Done> saved) mutable {
        if (!saved.ok()) return append(saved.status());
        deps_.journal.WhenWritten(std::move(append));
        deps_.step_task.Signal();
      }));
}

int32_t PopRetries::RetriesMax(const PopQueue& queue) const {
  const GroupRef group = deps_.service.groups.Find(queue.group);
  return group != nullptr ? RetryLimit(*group) : proto::SubscriptionGroupConfig().retry_max_times;
}

int32_t PopRetries::DoubtfulRetriesMax(const PopQueue& queue) const {
  return std::min(RetriesMax(queue) / 2, kDoubtfulRetriesMax);
}

std::optional<PopRetries::Copy> PopRetries::ExpireOne(PopQueue& queue, int64_t offset, Original original) {
  const PopMessageRef ref{queue.id, offset};
  InFlightMessage message = *deps_.tracker.Find(ref);
  if (message.invisible_until() > deps_.service.env.clock().Monotonic()) {
    message.due = message.invisible_until();
    deps_.tracker.Put(queue, offset, message);  // From the age of this entry, a new master infers the outage.
    return std::nullopt;
  }
  if (message.in_window())
    deps_.tracker.consumers().RecordExpired(message.consumer, queue.key(), message.completed_before);
  message.ExpireAt(kNever);
  if (queue.ordered) {
    const bool first = offset == queue.oldest();
    if (first) ExemptLaterMessages(queue);
    if (!first || (message.inherited && message.redeliveries >= DoubtfulRetriesMax(queue)))
      message.skip_retry_count = true;
  }
  if (queue.ordered && (message.skip_retry_count || message.redeliveries < RetriesMax(queue))) {
    message.failure = nullptr;
    deps_.tracker.Put(queue, offset, message);
    deps_.counters.expired.Add();
    deps_.on_ordered_queue_unblocked(queue);
    return std::nullopt;
  }
  return BeginCopy(ref, std::move(message), std::move(original));
}

std::optional<PopRetries::Copy> PopRetries::BeginCopy(const PopMessageRef& ref, InFlightMessage message,
                                                      Original original) {
  PopQueue& queue = *deps_.tracker.Find(ref.queue);
  const int64_t offset = ref.offset;
  // Without this check, journal entries for copies that then fail would use up a full disk's reserve.
  if (const Status writable = deps_.store.writable(); !writable.ok() && !in_expiring_segment_.contains(ref)) {
    OnCopyFailed(ref, {StatusCode::kUnavailable, writable.text()});
    return std::nullopt;
  }
  if (WaitsForQuota(ref, message, {})) return std::nullopt;  // Saves reading the message.
  if (!original) original = ReadMessageInMemory(deps_.store, queue.queue, offset);
  if (!original) {
    // With kNever, an ordered pop would deliver it again.
    message.ExpireAt(deps_.service.env.clock().Monotonic());
    message.first_due = kNever;
    message.awaits_disk = true;
    deps_.tracker.PutUnlogged(queue, offset, message);
    disk_turns_.Add(queue.group, ref);
    return std::nullopt;
  }
  if (original->ok()) {
    ExemptIfDoubtful(ref, (*original)->view, message);
    if (RetriesInPlace(ref, **original, message)) return std::nullopt;
  }
  auto append = original->ok() ? BuildCopy(queue, offset, (*original)->view, message)
                               : Result<store::AppendRequest>(original->status());
  if (!append.ok()) {
    OnCopyFailed(ref, append.status());
    return std::nullopt;
  }
  if (WaitsForQuota(ref, message, {1, std::ssize(append->draft.bytes)})) return std::nullopt;
  deps_.tracker.Put(queue, offset, message);
  copying_bytes_ += append->draft.bytes.size();
  return Copy{ref, *std::move(append)};
}

void PopRetries::ExemptIfDoubtful(const PopMessageRef& ref, const MessageView& original,
                                  InFlightMessage& message) {
  const PopQueue& queue = *deps_.tracker.Find(ref.queue);
  const bool in_backlog =
      message.consumer != nullptr && message.consumer->IsStillInLocalQueue({message.batch, ref.offset});
  if (in_backlog) deps_.counters.expired_in_backlog.Add(queue.group, deps_.service.env.clock().Monotonic());
  if ((in_backlog || message.inherited) && RetriesOf(original, message) >= DoubtfulRetriesMax(queue))
    message.skip_retry_count = true;
}

bool PopRetries::IsLastAttempt(const PopQueue& queue, const MessageView& original,
                               const InFlightMessage& message) const {
  return !message.skip_retry_count && RetriesOf(original, message) >= RetriesMax(queue);
}

// The later messages of its message group would overtake a copy. That is still better than losing the message
// to retention.
bool PopRetries::RetriesInPlace(const PopMessageRef& ref, const StoredMessage& original,
                                InFlightMessage& message) {
  PopQueue& queue = *deps_.tracker.Find(ref.queue);
  if (queue.ordered || !OrdersMessageGroups(queue.queue.topic)) return false;
  message.message_group = MessageGroupOf(original.record.view());
  if (message.message_group == MessageGroup::kNone || IsLastAttempt(queue, original.view, message) ||
      in_expiring_segment_.contains(ref))
    return false;
  message.failure = nullptr;
  deps_.tracker.Put(queue, ref.offset, message);
  if (!message.skip_retry_count) deps_.counters.expired.Add();
  deps_.on_ordered_queue_unblocked(queue);
  return true;
}

// The message stays in flight meanwhile, so the wait costs no attempt. It must not hold up retention.
bool PopRetries::WaitsForQuota(const PopMessageRef& ref, const InFlightMessage& message,
                               QuotaLedger::Cost cost) {
  if (in_expiring_segment_.contains(ref) ||
      deps_.service.quotas.AdmitBrokerWrite(message.holder().user, cost).ok())
    return false;
  ScheduleRetry(ref, kCopyRetryDelay);
  return true;
}

// An ordered consumer stops at the first failed message, so the deliveries after it do not count as attempts.
// Journal this now, because the first message may have been removed by the time they expire.
void PopRetries::ExemptLaterMessages(PopQueue& queue) {
  for (auto item = queue.FirstAtOrAfter(queue.oldest() + 1); item;
       item = queue.FirstAtOrAfter(item->offset + 1)) {
    if (!std::exchange(item->state.skip_retry_count, true))
      deps_.tracker.Put(queue, item->offset, item->state);
  }
}

// Also stores the copy's destination in `message`.
Result<store::AppendRequest> PopRetries::BuildCopy(const PopQueue& queue, int64_t offset,
                                                   const MessageView& original, InFlightMessage& message) {
  const auto options = deps_.service.options.Get();
  const int64_t retries = RetriesOf(original, message);
  message.copy_target = RetryTargetOf(queue, deps_.service);
  if (IsLastAttempt(queue, original, message) || queue.ordered)
    message.copy_target = PopCopyTarget::kDeadLetters;
  const QueueKey target = CopyQueueOf(queue, message.copy_target);
  if (const Status prepared = PrepareTopic(queue, message); !prepared.ok()) {
    return Status(StatusCode::kResourceExhausted,
                  StrCat("cannot create topic ", target.topic, ": ", prepared.text()));
  }
  message.copy_offset_min = deps_.store.Range(target).value_or(store::OffsetRange{}).max.value;

  PutMessage copy = CopyStoredMessage(original, target);
  copy.store_host = deps_.service.identity.store_host;
  copy.reconsume_times =
      static_cast<int32_t>(std::min<int64_t>(retries + (message.skip_retry_count ? 0 : 1), INT32_MAX));
  // A release is no attempt, so the last failure is still the one that the original records.
  if (message.failure != nullptr || copy.reconsume_times != original.reconsume_times)
    AdmitFailure(copy, message.failure != nullptr ? *message.failure : ConsumeFailure());
  AddRetryProperties(copy, queue, original, offset, message);
  auto append = MakeAppend(std::move(copy), RecordCrcOf(*options));
  if (!append.ok()) return append;
  // The committed offset will pass the original and is flushed and replicated separately, so the copy must be
  // durable first.
  if (!options->enable_controller_mode && InSyncReplicas(*options) == 1)
    append->durability = store::Durability::kFlushed;
  if (in_expiring_segment_.contains({queue.id, offset}))
    append->disk_budget = store::DiskBudget::kIncludeReserve;
  return append;
}

// Ensures that the destination queue exists. A retry topic with separate queues grows with its topic. It
// never shrinks, because the removed queues may still hold retries.
Status PopRetries::PrepareTopic(const PopQueue& queue, const InFlightMessage& message) {
  const PopCopyTarget copy = message.copy_target;
  TopicTable& topics = deps_.service.topics;
  const QueueKey target = CopyQueueOf(queue, copy);
  const TopicRef source = topics.Find(queue.queue.topic);
  const int32_t queues =
      std::max(target.queue_id + 1, source != nullptr ? ReadWriteQueueCount(source->config) : 1);
  const auto topic = KeepsQueueId(copy) ? topics.CreateOrGrow(target.topic, queues, message.holder())
                                        : topics.CreateWithoutTemplate(target.topic, 1, perm::kReadWrite, 0,
                                                                       message.holder());
  if (topic.ok() && !topics.IsDurable(**topic)) has_unsaved_topics_ = true;
  return topic.status();
}

void PopRetries::AppendCopies(std::vector<Copy> copies, const Status& journaled) {
  for (Copy& copy : copies) {
    const size_t bytes = copy.append.draft.bytes.size();
    if (!journaled.ok() || deps_.tracker.Find(copy.ref) == nullptr) {
      copying_bytes_ -= bytes;
      ScheduleRetry(copy.ref, kCopyRetryDelay);
      continue;
    }
    deps_.service.stats.RecordCopy(copy.append.queue.topic, static_cast<int64_t>(bytes));
    copy.append.done = lifetime_.GuardOn(
        deps_.service.executor, [this, ref = copy.ref, bytes](const store::AppendResult& receipt) {
          copying_bytes_ -= bytes;
          deps_.step_task.Signal();
          if (receipt.ok()) return OnCopyStored(ref, receipt->queue_offset.value);
          // Accept an unconfirmed copy, except under a controller: an election could truncate the copy after
          // the committed offset has passed the original.
          if (receipt.unconfirmed() != nullptr && !deps_.service.options.Get()->enable_controller_mode) {
            return OnCopyStored(ref, receipt.unconfirmed()->position.queue_offset.value);
          }
          OnCopyFailed(ref, {StatusCode::kUnavailable, receipt.status().text()});
        });
    deps_.store.Append(std::move(copy.append));
  }
  deps_.step_task.Signal();
}

void PopRetries::OnCopyStored(const PopMessageRef& ref, int64_t copy_offset) {
  const InFlightMessage* found = deps_.tracker.Find(ref);
  if (found == nullptr) return;  // The group's offset was moved during the copy.
  InFlightMessage message = *found;
  message.failure = nullptr;  // A late ack does not need it.
  PopQueue& queue = *deps_.tracker.Find(ref.queue);
  const std::string group = queue.group;  // FindOrCreate may drop the queue.
  const std::string_view topic = ParentOrSelf(proto::PoppedTopic(queue.queue.topic, group));
  const QueueKey target = CopyQueueOf(queue, message.copy_target);
  Remove(queue, ref.offset);
  deps_.counters.expired.Add();
  deps_.service.stats.RecordSendBack(topic, group);
  if (message.copy_target == PopCopyTarget::kDeadLetters)
    return deps_.service.stats.RecordDeadLetter(topic, group);
  const Result<PopQueue*> retry_queue =
      deps_.tracker.FindOrCreate({group, target.topic, target.queue_id}, PopStart::kFirst, message.holder());
  if (!retry_queue.ok()) return;
  const PopQueue* retries = *retry_queue;
  // The retry topic is being deleted and its offsets have restarted. A late ack would follow a cycle.
  if (retries->id == ref.queue && copy_offset <= ref.offset) return;
  late_ack_targets_.insert_or_assign(ref, LateAckTarget{message, {retries->id, copy_offset}});
  late_ack_order_.push_back(ref);
  if (late_ack_order_.size() <= limits::kPopLateAcksMax) return;
  late_ack_targets_.erase(late_ack_order_.front());
  late_ack_order_.pop_front();
}

void PopRetries::ScheduleRetry(const PopMessageRef& ref, Duration after) {
  const InFlightMessage* found = deps_.tracker.Find(ref);
  if (found == nullptr) return;
  InFlightMessage message = *found;
  message.copy_target = PopCopyTarget::kNone;
  message.awaits_disk = false;
  message.due = deps_.service.env.clock().Monotonic() + after;
  deps_.tracker.PutUnlogged(*deps_.tracker.Find(ref.queue), ref.offset, message);
}

void PopRetries::OnCopyFailed(const PopMessageRef& ref, const Status& error) {
  PopQueue* queue = deps_.tracker.Find(ref.queue);
  if (queue == nullptr) return;
  if (error.code() != StatusCode::kBusy && error_log_throttle_.Allows(deps_.service.env.clock())) {
    deps_.service.env.log().Error(
        IsPermanentReadError(error)
            ? "unacknowledged popped messages are lost: their records can no longer be read"
            : "cannot copy expired popped messages for redelivery; retrying",
        {{"group", queue->group}, {"topic", queue->queue.topic}, {"error", error.ToString()}});
  }
  if (!IsPermanentReadError(error)) return ScheduleRetry(ref, kCopyRetryDelay);
  deps_.counters.lost.Add();
  deps_.service.offsets.gaps().CountUnreadable({queue->group, queue->queue}, {ref.offset});
  Remove(*queue, ref.offset);
}

void PopRetries::FindMessagesBelow(LogOffset end) {
  // For each queue, its oldest message in flight, and after the search its first one that is not below `end`.
  using Bounds = std::vector<std::pair<QueueKey, PopMessageRef>>;
  Bounds bounds;
  for (const auto& [id, queue] : deps_.tracker.queues()) {
    // The copy of an ordered message would be out of order.
    if (!queue.ordered) bounds.emplace_back(queue.queue, PopMessageRef{id, queue.oldest()});
  }
  finding_expiring_ = true;
  auto resume = lifetime_.GuardOn(deps_.service.executor, [this](const Bounds& found) {
    finding_expiring_ = false;
    for (const auto& [key, bound] : found) {
      const PopQueue* queue = deps_.tracker.Find(bound.queue);
      if (queue == nullptr) continue;
      const int64_t archived_end = deps_.store.archive().TiersOf(key).archived_end.value;
      for (auto item = queue->FirstAtOrAfter(archived_end); item && item->offset < bound.offset;
           item = queue->FirstAtOrAfter(item->offset + 1))
        in_expiring_segment_.insert({queue->id, item->offset});
    }
  });
  auto search = [&store = deps_.store, end, bounds = std::move(bounds),
                 resume = std::move(resume)]() mutable {
    for (auto& [key, bound] : bounds) {
      // After an error, any message may be in the segment.
      const auto first = store.FirstOffsetFrom(key, end);
      bound.offset = first.ok() ? std::max(bound.offset, first->value) : INT64_MAX;
    }
    resume(std::move(bounds));
  };
  deps_.service.read_pool.Post({}, 0, std::move(search));
}

bool PopRetries::NeedsLogBelow(LogOffset end) {
  if (!finding_expiring_ && std::exchange(expiring_end_, end) != end) FindMessagesBelow(end);
  if (finding_expiring_) return true;
  const MonoTime now = deps_.service.env.clock().Monotonic();
  std::erase_if(in_expiring_segment_, [this](const PopMessageRef& ref) {
    return deps_.tracker.Find(ref) == nullptr || deps_.tracker.Find(ref.queue)->ordered;
  });
  for (const PopMessageRef& ref : in_expiring_segment_) {
    InFlightMessage message = *deps_.tracker.Find(ref);
    if (message.copy_target != PopCopyTarget::kNone || message.invisible_until() <= now) continue;
    message.ExpireAt(now);
    message.skip_retry_count = true;
    deps_.tracker.PutUnlogged(*deps_.tracker.Find(ref.queue), ref.offset, message);
  }
  return !in_expiring_segment_.empty();
}

}  // namespace orbitmq::broker
