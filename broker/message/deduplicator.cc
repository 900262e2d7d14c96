// SPDX-License-Identifier: Apache-2.0
#include "broker/message/deduplicator.h"

#include <algorithm>
#include <functional>
#include <string>
#include <utility>

#include "broker/config/limits.h"
#include "broker/message/message_identity.h"
#include "broker/message/put_message.h"
#include "broker/message/timer_messages.h"
#include "common/base/check.h"
#include "common/base/injected_bug.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "common/message/recall_handle.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/topics/dedup_window.h"

namespace orbitmq::broker {
namespace {

// Below the clients' default send timeout of 3 s, so that they receive the reason.
constexpr Duration kCheckTimeout = std::chrono::milliseconds(2500);
// How long one batch may occupy the executor. Its check cannot be split, because it must be atomic with the
// append.
constexpr Duration kBatchCheckTimeMax = std::chrono::milliseconds(250);
constexpr Duration kPollInterval = std::chrono::milliseconds(5);
// What a queued send occupies besides its records, generously rounded up.
constexpr int64_t kSendOverheadBytes = 2048;
// Finding the indexed appends reads memory that other threads keep writing, so it is not done for every send.
constexpr size_t kForgetIndexedEvery = 64;

Status Busy(std::string_view why) {
  return Status(StatusCode::kBusy, StrCat("cannot check the send for duplicates (dedup.window) because ", why,
                                          "; retry the send"))
      .WithReason(Reason::kFlowControl);
}

// Empty if the message has no id, or is a recall, which repeats the id of its timer message.
std::string_view DedupIdOf(const MessageView& message) {
  if (FindProperty(message.properties, property::kTimerDelUniqueKey)) return {};
  return FindProperty(message.properties, property::kUniqueKey).value_or("");
}

uint64_t IdHashOf(std::string_view topic, std::string_view id) {
  const std::hash<std::string_view> hash;
  return hash(topic) * 31 + hash(id);
}

// Whether `stored`, which has the id of `message`, is an earlier attempt to send it.
bool IsEarlierAttempt(const MessageView& stored, const MessageView& message, const Deduplicator::Send& send,
                      const store::MessageStore& store) {
  const std::string& destination = send.topic->config.topic_name;
  if (DedupIdOf(stored).empty() || store.DeletedSince(destination, stored)) return false;
  const bool same_topic =
      stored.topic == destination || FindProperty(stored.properties, property::kRealTopic) == destination;
  if (BugInjected(Bug::kStoreResends)) return false;
  if (BugInjected(Bug::kDedupByIdAlone)) return same_topic;
  return same_topic && AreSameMessage(DedupIdOf(message), stored, message);
}

}  // namespace

void Deduplicator::Append(Send&& send) {
  const RecordDraft& draft = send.append.draft;
  const int64_t bytes =
      std::ssize(draft.bytes) + draft.record_count * int64_t{sizeof(Candidate)} + kSendOverheadBytes;
  auto queued = std::make_unique<QueuedSend>(
      QueuedSend{std::move(send), env_.clock().Monotonic() + kCheckTimeout, bytes});
  if (queued_bytes_.fetch_add(bytes, std::memory_order_relaxed) >= limits::kDedupQueueBytesMax)
    return Reject(*queued, Busy("too many sends are waiting for the check"));
  // The caller has the records in its cache, and all topics share the executor, so parse them here.
  queued->window = proto::DedupWindowOf(queued->send.topic->config);
  queued->candidates = CandidatesOf(queued->send);
  Enqueue(std::move(queued));
}

std::vector<Deduplicator::Candidate> Deduplicator::CandidatesOf(const Send& send) {
  std::vector<Candidate> candidates(send.append.draft.record_count);
  std::string_view rest = send.append.draft.bytes;
  for (Candidate& candidate : candidates) {
    const auto message = DecodeMessage(rest, BodyCheck::kTrust);
    ORBITMQ_CHECK(message.ok(), "a draft holds only valid records");
    candidate.record = rest.substr(0, message->total_bytes);
    rest.remove_prefix(candidate.record.size());
    const SystemProperties system = ReadSystemProperties(message->properties);
    candidate.id = system.timer ? DedupIdOf(*message) : system.unique_key;
    candidate.id_hash = IdHashOf(send.topic->config.topic_name, candidate.id);
    candidate.is_half = message->topic == names::kTransHalfTopic;
    // An earlier attempt went to the timer queue even if the delivery time has passed by now.
    if (system.timer) candidate.delay_topic = names::kWheelTimerTopic;
    if (system.delay_level > 0) candidate.delay_topic = names::kScheduleTopic;
  }
  return candidates;
}

void Deduplicator::Enqueue(QueuedPtr queued) {
  const uint64_t client = queued->send.client;
  turns_.Post(client, [this, queued = std::move(queued)]() mutable { Check(std::move(queued)); });
}

void Deduplicator::Reject(QueuedSend& queued, const Status& error) {
  queued_bytes_.fetch_sub(queued.charged_bytes, std::memory_order_relaxed);
  queued.send.done(error, {});
}

void Deduplicator::Check(QueuedPtr queued) {
  CHECK_ON(executor_);
  const MonoTime began = env_.clock().Monotonic();
  if (began > queued->deadline) return Reject(*queued, Busy("key index lookups are slow"));
  const std::vector<Candidate>& candidates = queued->candidates;
  const auto full = [this] { return unindexed_ids_.size() >= limits::kUnindexedDedupIdsMax; };
  if (full() || candidates.size() > 1 || (first_serial_ + unindexed_.size()) % kForgetIndexedEvery == 0)
    ForgetIndexedAppends();
  if (full())
    return Reject(*queued, Busy("too many messages are waiting to be flushed, replicated or indexed"));
  // The range has no end, because the original may come from a master whose clock is ahead.
  query_.begin = env_.clock().Wall() - queued->window;
  query_.end = WallTime::max();
  Originals originals;
  for (size_t i = 0; i < candidates.size(); ++i) {
    if (i > 0 && env_.clock().Monotonic() - began > kBatchCheckTimeMax)
      return Reject(*queued, Busy("the batch needs too many slow lookups"));
    const Candidate& candidate = candidates[i];
    if (candidate.id.empty()) continue;
    if (unindexed_ids_.contains(candidate.id_hash)) {
      ForgetIndexedAppends();
      if (const auto unindexed = unindexed_ids_.find(candidate.id_hash); unindexed != unindexed_ids_.end()) {
        waiting_.emplace(unindexed->second, std::move(queued));
        return SchedulePoll();
      }
    }
    auto original = FindOriginal(candidate, queued->send);
    if (!original.ok()) return Reject(*queued, Busy(StrCat("the lookup failed: ", original.status().text())));
    if (!*original) continue;
    originals.resize(candidates.size());
    originals[i] = *original;
    originals[i]->duplicate_bytes = static_cast<int32_t>(candidate.record.size());
  }
  queued_bytes_.fetch_sub(queued->charged_bytes, std::memory_order_relaxed);
  Store(std::move(queued), std::move(originals));
}

// The half topic is never searched: an open half message may still be rolled back, and the transaction
// service already commits at most one of several attempts.
Result<std::optional<Deduplicator::Original>> Deduplicator::FindOriginal(const Candidate& candidate,
                                                                         const Send& send) {
  const std::string& destination = send.topic->config.topic_name;
  // Most lookups find nothing, and never need the message.
  const auto decode = [&] { return *DecodeMessage(candidate.record, BodyCheck::kTrust); };
  const auto filter = [&](const MessageView& stored) {
    return IsEarlierAttempt(stored, decode(), send, store_);
  };
  query_.key = candidate.id;
  query_.type = store::KeyType::kUnique;
  query_.filter = std::cref(filter);
  // In the order in which a message passes through the topics.
  for (const std::string_view searched : {candidate.delay_topic, std::string_view(destination)}) {
    if (searched.empty()) continue;
    query_.topic = searched;
    const auto found = store_.Query(query_);
    if (!found.ok()) return found.status();
    const BytesChain& attempts = found->records.partial();
    if (attempts.empty() && !found->records.complete()) return found->records.why_incomplete();
    if (attempts.empty()) continue;
    const auto stored = DecodeMessage(attempts.front().view(), BodyCheck::kTrust);
    if (!stored.ok()) return stored.status();
    const MessageView message = decode();
    auto original = OriginalOf(*stored, message);
    if (original.ok() && *original && stored->body != message.body && reused_id_log_.Allows(env_.clock())) {
      env_.log().Warn(
          "dropped a message that has the unique id of an earlier message but a different body; "
          "the application must not reuse an id on a topic with dedup.window",
          {{"topic", destination},
           {"id", Printable(candidate.id, 64)},
           {"producer", message.born_host.ToString()}});
    }
    return original;
  }
  return std::optional<Original>();
}

Result<std::optional<Deduplicator::Original>> Deduplicator::OriginalOf(const MessageView& stored,
                                                                       const MessageView& message) {
  const auto describe = [](const MessageView& record) {
    Original original{record.store_host, record.log_offset, record.queue_id, record.queue_offset};
    if (record.topic == names::kWheelTimerTopic)
      original.due_ms = TimeProperty(record.properties, kTimerDueProperty).value_or(0);
    // A producer can set REAL_QID on any message, so trust it only in the broker's own topics.
    if (const auto to = DestinationOf(record); to.ok() && IsSendForbiddenTopic(record.topic))
      original.queue_id = to->queue_id;
    return std::optional(original);
  };
  if (message.topic != names::kTransHalfTopic) return describe(stored);
  // The producer ends its transaction with the position that it receives, so it needs that of the half
  // message.
  if (TransactionTypeOf(stored.sys_flag) != TransactionType::kCommit) return std::optional<Original>();
  const auto half = ReadMessage(store_, LogOffset{stored.prepared_transaction_offset});
  if (!half.ok() && !IsPermanentReadError(half.status())) return half.status();
  if (!half.ok() || half->view.topic != names::kTransHalfTopic || DedupIdOf(half->view) != DedupIdOf(message))
    return std::optional<Original>();
  return describe(half->view);
}

void Deduplicator::Store(QueuedPtr queued, Originals originals) {
  const RecordDraft& draft = queued->send.append.draft;
  const std::vector<Candidate> candidates = std::move(queued->candidates);
  size_t id_count = 0;
  RecordDraft rest{.bytes = {}, .record_count = 0, .crc = draft.crc};
  for (size_t i = 0; i < candidates.size(); ++i) {
    if (!originals.empty()) {
      if (originals[i]) continue;
      rest.bytes += candidates[i].record;
      ++rest.record_count;
      rest.offsets_in_properties = draft.offsets_in_properties;
    }
    if (candidates[i].id.empty() || candidates[i].is_half) continue;
    unindexed_ids_[candidates[i].id_hash] = first_serial_ + unindexed_.size();
    unindexed_hashes_.push_back(candidates[i].id_hash);
    ++id_count;
  }
  store::AppendRequest append = std::move(queued->send.append);
  // If no record is left, the empty append still waits until the originals are durable.
  if (!originals.empty()) append.draft = std::move(rest);
  UnindexedAppend* unindexed = nullptr;  // Stays in the deque for as long as it is kInFlight.
  if (id_count > 0) {
    unindexed = &unindexed_.emplace_back();
    unindexed->id_count = id_count;
    unindexed->log_generation = store_.replication().generation();
  }
  append.done = [unindexed, queued = std::move(queued),
                 originals = std::move(originals)](store::AppendResult result) mutable {
    int64_t indexed_at = result.status().persisted() == Persisted::kNo ? 0 : UnindexedAppend::kEndUnknown;
    if (result.ok() || result.unconfirmed() != nullptr)
      indexed_at = (result.ok() ? *result : result.unconfirmed()->position).log_offsets.back().value + 1;
    if (unindexed != nullptr) unindexed->indexed_at.store(indexed_at, std::memory_order_release);
    queued->send.done(std::move(result), std::move(originals));
  };
  store_.Append(std::move(append));
}

void Deduplicator::ForgetIndexedAppends() {
  for (; !unindexed_.empty(); unindexed_.pop_front(), ++first_serial_) {
    const UnindexedAppend& oldest = unindexed_.front();
    if (oldest.indexed_at == UnindexedAppend::kEndUnknown) {
      // Such failures come in bulk. Resolving them one by one would chase the growing end of the log.
      for (UnindexedAppend& append : unindexed_) {
        if (append.indexed_at == UnindexedAppend::kEndUnknown)
          append.indexed_at.store(store_.watermarks().appended.value);
      }
    }
    const int64_t indexed_at = oldest.indexed_at;
    if (indexed_at < 0) return;
    // Only a slave truncates its log, and it indexes all that is left before it accepts sends again.
    if (indexed_at > store_.watermarks().dispatched.value &&
        oldest.log_generation == store_.replication().generation()) {
      return;
    }
    for (size_t i = 0; i < oldest.id_count; ++i, unindexed_hashes_.pop_front())
      unindexed_ids_.erase(unindexed_hashes_.front());
  }
}

void Deduplicator::SchedulePoll() {
  if (std::exchange(poll_scheduled_, true)) return;
  poll_timer_ = executor_.PostAt(env_.clock().Monotonic() + kPollInterval, [this] { Poll(); });
}

void Deduplicator::Poll() {
  poll_scheduled_ = false;
  ForgetIndexedAppends();
  const MonoTime now = env_.clock().Monotonic();
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto entry = next++;
    if (now <= entry->second->deadline) continue;
    Reject(*waiting_.extract(entry).mapped(),
           Busy("an earlier attempt is still waiting to be flushed or replicated"));
  }
  while (!waiting_.empty() && waiting_.begin()->first < first_serial_)
    Enqueue(std::move(waiting_.extract(waiting_.begin()).mapped()));
  if (!waiting_.empty()) SchedulePoll();
}

}  // namespace orbitmq::broker
