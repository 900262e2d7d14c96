// SPDX-License-Identifier: Apache-2.0
#include "broker/transaction/transaction_checker.h"

#include <algorithm>
#include <utility>

#include "broker/transaction/transaction_messages.h"
#include "common/message/names.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kCheckRetryDelay = std::chrono::seconds(1);
// Spaces out the checks to a group, because thousands may become due together after an outage.
constexpr Duration kCheckSpacing = std::chrono::milliseconds(1);
constexpr Duration kProducerPollInterval = std::chrono::seconds(2);
constexpr Duration kBackedOffInterval = std::chrono::minutes(10);
constexpr int kChecksPerStep = 256;
constexpr size_t kProbesPerCheck = 16;

// The first check goes to the sender, which is the most likely to know the outcome, or to a producer on its
// host if it has reconnected. Each further check of this transaction goes to the next producer.
net::Peer& ProducerToCheck(const std::vector<ClientEntry>& producers, const HostAddress& sender,
                           const OpenTransaction& half) {
  const auto closeness = [&sender](const ClientEntry& producer) {
    const HostAddress& host = producer.peer->remote_host();
    return host == sender ? 2 : host.bytes == sender.bytes ? 1 : 0;
  };
  const size_t count = producers.size();
  // Among equally close producers, the offset spreads the load.
  const auto start = static_cast<size_t>(half.offset);
  size_t first = start % count;
  for (size_t i = 1; i < count; ++i) {
    const size_t other = (start + i) % count;
    if (closeness(producers[other]) > closeness(producers[first])) first = other;
  }
  return *producers[(first + static_cast<size_t>(std::max(0, half.check_count))) % count].peer;
}

// Checks that never end back off. Limited ones keep their pace, because it determines the transaction's life.
Duration CheckInterval(const BrokerOptions& options, int32_t check_count) {
  Duration interval = options.transaction_check_interval;
  if (options.transaction_check_max > 0) return interval;
  for (int32_t check = kUsualCheckCount; check < check_count && interval < kBackedOffInterval; ++check)
    interval = std::min(2 * interval, kBackedOffInterval);
  return interval;
}

}  // namespace

bool TransactionChecker::CheckDue(MonoTime now) {
  CHECK_ON(deps_.executor);
  PollProducers(now);
  for (int step = 0; step < kChecksPerStep; ++step) {
    OpenTransaction* half = open_.FirstDue(now);
    if (half == nullptr) return false;
    Process(*half, now);
  }
  return true;
}

std::optional<MonoTime> TransactionChecker::NextDue() const {
  const auto due = open_.next_due();
  return !due || groups_without_producer_.empty() ? due : std::min(*due, next_poll_);
}

void TransactionChecker::Process(OpenTransaction& half, MonoTime now) {
  if (half.check_pending) EndCheckInterval(half);
  if (!half.committed && open_.FindAppending(half) != nullptr)
    return open_.Schedule(half, now + kCheckRetryDelay);
  const auto options = deps_.options.Get();
  const bool discard = tracker_.ShouldDiscard(half);
  std::vector<ClientEntry> producers;
  if (!half.committed && !discard) {
    producers = ProducersOf(half.context->group);
    // A check contains the message, and any user can join a producer group.
    std::erase_if(producers, [&half](const ClientEntry& producer) {
      return producer.principal != nullptr && !producer.principal->MayPublishTo(half.context->topic);
    });
    // Even without a producer, continue below to find out whether an earlier process committed it.
    if (producers.empty() && !half.maybe_committed) {
      tracker_.SetCheckOutcome(half, CheckOutcome::kNoProducer);
      half.check_scheduled = false;
      groups_without_producer_.insert(half.context->group);
      return open_.Schedule(half, now + options->transaction_check_interval);
    }
    if (!producers.empty() && !std::exchange(half.check_scheduled, false)) {
      MonoTime& next_check_at = half.context->next_check_at;
      const MonoTime slot = std::max(next_check_at, now);
      next_check_at = slot + kCheckSpacing;
      half.check_scheduled = slot > now;
      if (half.check_scheduled) return open_.Schedule(half, slot);
    }
  }
  const auto message = ReadQueuedMessage(tracker_.store(), {std::string(names::kTransHalfTopic), 0},
                                         half.offset, half.log_offset);
  if (!message.ok()) {
    const bool permanent = IsPermanentReadError(message.status());
    if (permanent || retry_log_throttle_.Allows(deps_.env.clock())) {
      deps_.env.log().Error(
          permanent ? "cannot read a half message; discarding it" : "cannot read a half message; retrying",
          {{"log_offset", half.log_offset.value}, {"error", message.status().ToString()}});
    }
    if (permanent) return tracker_.EndTransaction(half, TransactionMetrics::End::kDiscarded);
    return open_.Schedule(half, now + kCheckRetryDelay);
  }
  if (half.committed) return tracker_.Commit(message->view, half, std::nullopt);
  if (half.check_count == 0 || half.maybe_committed) {
    const auto copy = tracker_.BuildCommittedCopy(message->view);
    const auto commit = copy.ok() ? SearchCommit(*copy, tracker_.store()) : KeySearch::kAbsent;
    if (!commit.ok()) {
      deps_.env.log().Error("cannot determine whether a transaction was committed; retrying",
                            {{"log_offset", half.log_offset.value}, {"error", commit.status().ToString()}});
      return open_.Schedule(half, now + kCheckRetryDelay);
    }
    // After a truncated search, the producer's response decides.
    if (*commit == KeySearch::kFound)
      return tracker_.EndTransaction(half, TransactionMetrics::End::kCommitted);
  }
  if (discard) return Discard(message->view, half);
  half.maybe_committed = false;
  if (producers.empty()) return Process(half, now);  // Reschedules it until a producer connects.
  SendChecks(message->view, half, producers);
  open_.Schedule(half, now + CheckInterval(*options, tracker_.CountedChecks(half)));
}

// A master whose log is not being written and replicated cannot accept an outcome, so its checks do not
// count.
void TransactionChecker::EndCheckInterval(OpenTransaction& half) {
  half.check_pending = false;
  --half.check_count;
  const store::Watermarks log = tracker_.store().watermarks();
  if (std::min(log.appended, log.confirmed) < half.check_counts_from) return;
  open_.RecordCheck(half);
  // The next check depends on the record of this one. An acting master writes no such records.
  if (!tracker_.acting_master()) half.check_counts_from = log.appended + 1;
}

// Checks a newly connected producer immediately instead of after transactionCheckInterval. Until then,
// operators would see its transactions listed as having no producer, and might resolve them manually.
void TransactionChecker::PollProducers(MonoTime now) {
  if (tracker_.metrics().without_producer() == 0) groups_without_producer_.clear();
  if (now < next_poll_) return;
  next_poll_ = now + kProducerPollInterval;
  if (std::erase_if(groups_without_producer_,
                    [this](const std::string& group) { return !ProducersOf(group).empty(); }) == 0) {
    return;
  }
  for (const auto& [offset, half] : open_.all()) {
    if (half.last_check != CheckOutcome::kNoProducer || half.check_scheduled ||
        open_.FindAppending(half) != nullptr || groups_without_producer_.contains(half.context->group)) {
      continue;
    }
    open_.Schedule(*open_.Find(offset), now);
  }
}

std::vector<ClientEntry> TransactionChecker::ProducersOf(const std::string& group) const {
  std::vector<ClientEntry> producers = deps_.clients.Producers(group);
  std::erase_if(producers, [](const ClientEntry& producer) { return producer.peer->closed(); });
  producers = OnePerClient(std::move(producers));
  std::erase_if(producers, [](const ClientEntry& producer) { return !producer.reachable; });
  std::ranges::stable_sort(producers, {}, &ClientEntry::client_id);
  return producers;
}

// The group of a gRPC producer is its topic, so it includes applications without a checker, which stay
// silent. A restarted producer looks like one of those until it responds, so they are probed a few at a time.
void TransactionChecker::SendChecks(const MessageView& message, OpenTransaction& half,
                                    const std::vector<ClientEntry>& producers) {
  tracker_.SetCheckOutcome(half, CheckOutcome::kNone);
  auto check = BuildCheckRequest(message, deps_.identity.name);
  if (!check.ok()) return;
  std::vector<ClientEntry> proven;
  std::vector<net::Peer*> unproven;
  for (const ClientEntry& producer : producers) {
    if (producer.uses_transactions) {
      proven.push_back(producer);
    } else {
      unproven.push_back(producer.peer.get());
    }
  }
  if (!unproven.empty() && (proven.empty() || half.check_count > 0)) {
    const size_t first = static_cast<size_t>(half.offset + half.probe_count++) * kProbesPerCheck;
    for (size_t i = 0; i < std::min(kProbesPerCheck, unproven.size()); ++i)
      unproven[(first + i) % unproven.size()]->Oneway(*check);
  }
  if (proven.empty()) return;
  ProducerToCheck(proven, message.born_host, half).Oneway(*std::move(check));
  half.check_pending = true;
  ++half.check_count;
  half.check_counts_from = std::max(half.check_counts_from, tracker_.store().watermarks().appended);
}

// Moves the message to TRANS_CHECK_MAX_TIME_TOPIC, where operators can find it, as Apache's broker does.
void TransactionChecker::Discard(const MessageView& message, OpenTransaction& half) {
  const std::string topic(names::kTransCheckMaxTimeTopic);
  (void)deps_.topics.CreateWithoutTemplate(topic, 1, perm::kReadWrite, 0);
  if (discard_log_throttle_.Allows(deps_.env.clock())) {
    deps_.env.log().Error(
        "discarding transactions that no producer resolved; their messages are in TRANS_CHECK_MAX_TIME_TOPIC",
        {{"group", half.context->group}, {"topic", half.context->topic}, {"checks", half.check_count}});
  }
  PutMessage copy = CopyStoredMessage(message, {topic, 0});
  SetNoWait(copy);
  tracker_.Append(std::move(copy), half, std::nullopt);
}

}  // namespace orbitmq::broker
