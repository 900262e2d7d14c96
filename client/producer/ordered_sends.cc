// SPDX-License-Identifier: Apache-2.0
#include "client/producer/ordered_sends.h"

#include <utility>

#include "client/producer/send_errors.h"
#include "common/base/injected_bug.h"

namespace orbitmq::client {

OrderedSends::~OrderedSends() {
  CancelWaiting();
  sender_.CancelAll();
}

void OrderedSends::Add(Entry entry) {
  const KeyId id = entry.ticket.get();
  if (entry.over_budget && backlogs_.contains(id)) {
    // This blocks the key, which hands back its whole backlog.
    if (const auto batch = backlogs_[id].batch.lock()) batch->Abort(sender_, entry.error);
  }
  const bool batchable = entry.batchable;
  const size_t bytes = MessageBatch::BytesOf(entry.message);
  const auto [backlog, first] = backlogs_.try_emplace(id);
  backlog->second.waiting.push_back(std::move(entry));
  if (!backlog->second.released.empty() || (first && !FailBlocked(id))) return;
  if (first && !batchable) return Release({id});
  if (first) lingering_.push_back(id);
  lingering_bytes_ += bytes;
  if (!batchable || lingering_bytes_ >= settings_.bytes_max) return ReleaseLingering();
  if (first && lingering_.size() == 1) {
    ClientInstance& instance = sender_.instance();
    linger_ = instance.loop().PostAt(instance.Now() + settings_.linger, [this] { ReleaseLingering(); });
  }
}

void OrderedSends::ReleaseLingering() {
  linger_.Cancel();
  lingering_bytes_ = 0;
  Release(std::exchange(lingering_, {}));
}

void OrderedSends::CancelWaiting() {
  cancelled_ = true;
  for (const KeyId id : std::exchange(lingering_, {})) FailBlocked(id);
  for (const KeyId id : std::exchange(ready_, {})) FailBlocked(id);
}

bool OrderedSends::FailBlocked(KeyId id) {
  std::list<Entry>& waiting = backlogs_[id].waiting;
  while (!waiting.empty()) {
    Status error = waiting.front().error;
    if (error.ok()) error = cancelled_ ? SendCancelledError() : keys_.Check(waiting.front().ticket);
    if (error.ok()) return true;
    Complete(waiting, std::move(error));
  }
  backlogs_.erase(id);
  return false;
}

void OrderedSends::Complete(std::list<Entry>& first_of, Result<SendResult> result) {
  if (!result.ok() && !BugInjected(Bug::kOvertakeFailedSend))
    keys_.Block(first_of.front().ticket, result.status());
  Completion<SendResult> done = std::move(first_of.front().send.done);
  first_of.pop_front();  // Drops the ticket, so that the application can resume the key immediately.
  done(std::move(result));
}

void OrderedSends::Release(const std::vector<KeyId>& ids) {
  Batches batches;
  for (const KeyId id : ids) ReleaseKey(id, batches);
  for (const auto& [key, batch] : batches) batch->Send(sender_);
}

void OrderedSends::ReleaseKey(KeyId id, Batches& batches) {
  const std::list<Entry>& waiting = backlogs_[id].waiting;
  const BatchKey own_key = waiting.front().key;
  const MonoTime deadline = sender_.instance().Now() + own_key.timeout;
  if (!waiting.front().batchable) {
    const auto single = std::make_shared<MessageBatch>(own_key, deadline);
    MoveToBatch(id, *single);
    return single->Send(sender_);
  }
  BatchKey key = own_key;
  const RoutePtr route = sender_.instance().routes().Find(key.topic);
  if (route && !route->hash_ring.empty()) key.SelectQueue(*route);
  std::shared_ptr<MessageBatch>& batch = batches[key];
  const auto next_fits = [&] {
    return batch->bytes() + MessageBatch::BytesOf(waiting.front().message) <= settings_.bytes_max;
  };
  if (batch && !next_fits()) std::exchange(batch, {})->Send(sender_);
  if (!batch) batch = std::make_shared<MessageBatch>(std::move(key), deadline);
  do {
    MoveToBatch(id, *batch);
  } while (!waiting.empty() && waiting.front().batchable && waiting.front().key == own_key && next_fits());
}

void OrderedSends::MoveToBatch(KeyId id, MessageBatch& batch) {
  Backlog& backlog = backlogs_[id];
  backlog.released.splice(backlog.released.end(), backlog.waiting, backlog.waiting.begin());
  backlog.batch = batch.weak_from_this();
  Entry& entry = backlog.released.back();
  const auto done = [this, id](Result<SendResult> result) { OnResult(id, std::move(result)); };
  batch.Add(std::move(entry.message), {done, std::move(entry.send.sharding_key), entry.send.original_body});
}

void OrderedSends::OnResult(KeyId id, Result<SendResult> result) {
  std::list<Entry>& released = backlogs_[id].released;
  Complete(released, std::move(result));
  if (!released.empty() || !FailBlocked(id)) return;
  ready_.push_back(id);
  if (ready_.size() > 1) return;
  sender_.instance().loop().Post(lifetime_.Guard([this] { Release(std::exchange(ready_, {})); }));
}

}  // namespace orbitmq::client
