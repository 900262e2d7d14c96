// SPDX-License-Identifier: Apache-2.0
#include "test/sim/lite/lite_checker.h"

#include <algorithm>

namespace orbitmq::sim {

void LiteChecker::BeginChange(const std::string& name, const std::string& client, Subscribed state) {
  if (streams_[name].clients[client].state != state) EndChange(name, client, Subscribed::kUnknown);
}

void LiteChecker::EndChange(const std::string& name, const std::string& client, Subscribed state) {
  Subscription& subscription = streams_[name].clients[client];
  if (subscription.state != state) subscription = {state, cluster_.now()};
}

MonoTime LiteChecker::SubscribedSince(const std::string& name, std::string_view client) {
  MonoTime since = kNever;
  for (const auto& [id, subscription] : streams_[name].clients) {
    if (subscription.state == Subscribed::kYes && (client.empty() || id == client))
      since = std::min(since, subscription.since);
  }
  return since;
}

void LiteChecker::OnDelivered(const LiteBatch& batch) {
  Stream& stream = streams_[batch.name];
  const Subscription& subscription = stream.clients[batch.client];
  if (subscription.state == Subscribed::kNo && subscription.since < batch.requested_at)
    Report("lite-owner", batch.name,
           StrCat("reached ", batch.client, ", which is evicted or not subscribed"));
  if (batch.pop_ms < stream.last.pop_ms) return;  // The network has delayed this response.
  const auto exists = [&](uint32_t number) { return !messages_.at(batch.name).at(number).removable; };
  if (batch.attempt != stream.last.attempt && batch.pop_ms < stream.blocked_until_ms &&
      std::ranges::any_of(stream.held, exists)) {
    Report("lite-overlap", batch.name,
           StrCat("was delivered while message ", *stream.held.begin(), " was invisible for another ",
                  stream.blocked_until_ms - batch.pop_ms, " ms"));
  }
  CheckOrder(batch);
  stream.last = batch;
  stream.held.clear();
  for (const LiteBatch::Item& item : batch.items) stream.held.insert(item.number);
  stream.unconfirmed = stream.held;
  stream.blocked_until_ms = batch.pop_ms + batch.invisible.count();
  stream.unblocked_by = cluster_.now() + batch.invisible;
}

void LiteChecker::CheckOrder(const LiteBatch& batch) {
  const auto& messages = messages_.at(batch.name);
  int64_t previous = -1;
  for (const LiteBatch::Item& item : batch.items) {
    const LiteMessage& message = messages.at(item.number);
    const auto report = [&](std::string_view checker, std::string_view event) {
      Report(checker, batch.name, StrCat("delivered message ", item.number, " after ", event));
    };
    if (message.removed_at < batch.requested_at) report("lite-removed", "its removal");
    if (acked_.contains(item.number)) report("lite-ack", "its ack");
    if (message.parent_offset <= previous || overtaken_.contains(item.number))
      report("lite-order", "a later one");
    for (const auto& [number, other] : messages) {
      if (message.removable || other.removable) continue;
      if (other.parent_offset <= previous || other.parent_offset >= message.parent_offset) continue;
      if (overtaken_.insert(number).second && !processed_.contains(number))
        expected_dead_.emplace(number, StrCat("of ", batch.name, " was skipped"));
    }
    previous = message.parent_offset;
  }
}

LiteChecker::Stream* LiteChecker::StreamIfLast(const LiteBatch& batch) {
  Stream& stream = streams_[batch.name];
  return stream.last.pop_ms == batch.pop_ms && stream.last.attempt == batch.attempt ? &stream : nullptr;
}

void LiteChecker::OnAckSent(const LiteBatch& batch, uint32_t number) {
  processed_.insert(number);
  if (Stream* stream = StreamIfLast(batch)) stream->held.erase(number);
}

// A late ack also succeeds, but has no effect if the message has been delivered again.
void LiteChecker::OnAcked(const LiteBatch& batch, uint32_t number, int64_t now_ms) {
  Stream* stream = StreamIfLast(batch);
  if (stream == nullptr || now_ms >= stream->blocked_until_ms) return;
  acked_.insert(number);
  stream->unconfirmed.erase(number);
  if (stream->unconfirmed.empty()) stream->unblocked_by = cluster_.now();
}

void LiteChecker::OnSuspendSent(const LiteBatch& batch, int64_t until_ms) {
  if (Stream* stream = StreamIfLast(batch))
    stream->blocked_until_ms = std::min(stream->blocked_until_ms, until_ms);
}

void LiteChecker::OnSuspendEnded(const LiteBatch& batch, Millis time, std::optional<int64_t> until_ms) {
  // An older handle still works for a message that has not been delivered again.
  const bool certain = until_ms && StreamIfLast(batch) != nullptr;
  Stream& stream = streams_[batch.name];
  stream.unblocked_by = std::max(certain ? MonoTime() : stream.unblocked_by, cluster_.now() + time);
  if (certain) stream.blocked_until_ms = *until_ms;
}

void LiteChecker::OnDeadLetter(uint32_t number) { dead_.insert(number); }

void LiteChecker::OnForgotten() {
  for (auto& [name, stream] : streams_) stream.unblocked_by = cluster_.now();
}

MonoTime LiteChecker::DeliverableSince(const std::string& name) {
  MonoTime stored_at = kNever;
  for (const auto& [number, message] : messages_.at(name)) {
    if (!message.removable && !processed_.contains(number) && !dead_.contains(number))
      stored_at = std::min(stored_at, message.stored_at);
  }
  return std::max({stored_at, SubscribedSince(name), streams_[name].unblocked_by});
}

void LiteChecker::CheckNothingSkipped(const std::map<uint32_t, std::string>& expected) {
  for (const auto& [number, reason] : expected) {
    if (!dead_.contains(number))
      Report("lite-lost", StrCat("message ", number), StrCat(reason, ", but is not a dead letter"));
  }
}

void LiteChecker::Report(std::string_view checker, const std::string& name, std::string_view text) {
  cluster_.Report(checker, StrCat(label_, ": ", name, " ", text));
}

}  // namespace orbitmq::sim
