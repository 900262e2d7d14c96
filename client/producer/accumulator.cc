// SPDX-License-Identifier: Apache-2.0
#include "client/producer/accumulator.h"

#include <algorithm>
#include <utility>

#include "common/message/message_codec.h"

namespace orbitmq::client {
namespace {

// An inbox that a burst has grown beyond this does not keep its memory, which the budget does not cover.
constexpr size_t kInboxBytesKept = size_t{1} << 20;

}  // namespace

void Accumulator::Start(Sender& sender) {
  context_.sender = &sender;
  const MutexLock lock(mutex_);
  lingers_ = context_.options.batch_linger > Millis(0);
}

void Accumulator::Add(const Message& message, SendRecord&& send) {
  {
    const MutexLock lock(mutex_);
    AssignId(message, context_.runtime->ids(), id_);
    BuildProperties(message, id_, properties_);
    RecordList& list = inbox_[message.topic];
    // Only an observer needs the exact time. The loop takes the list within the linger time.
    const bool exact = list.records.empty() || context_.observer;
    const MonoTime now = send.admitted = exact ? context_.Now() : list.records.back().admitted;
    send.id_bytes = static_cast<uint8_t>(id_.size());
    send.entry_begin = list.entries.size();
    AppendBatchEntry({message.flag, message.body, properties_}, list.entries);
    send.entry_bytes = static_cast<uint32_t>(list.entries.size() - send.entry_begin);
    list.records.push_back(std::move(send));
    const bool lingers = lingers_ && list.entries.size() < context_.options.batch_bytes_max;
    if (!WakeLoop(lingers ? Wake::kAfterLinger : Wake::kNow, now)) return;
  }
  PostDrain();
}

void Accumulator::AddSolo(const std::string& topic, SendRecord&& send) {
  const MonoTime now = send.admitted = context_.Now();
  {
    const MutexLock lock(mutex_);
    inbox_[topic].Append(std::move(send), {});
    if (!WakeLoop(Wake::kNow, now)) return;
  }
  PostDrain();
}

bool Accumulator::WakeLoop(Wake wake, MonoTime now) {
  if (wake <= wake_) return false;
  wake_ = wake;
  if (wake == Wake::kNow) return true;
  linger_ = context_.runtime->loop().PostAt(now + context_.options.batch_linger, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->Drain();
  });
  return false;
}

void Accumulator::PostDrain() {
  context_.runtime->loop().Post([self = shared_from_this()] { self->Drain(); });
}

TopicSends& Accumulator::TopicOf(const std::string& name) {
  if (topics_.size() > prune_at_) {
    std::erase_if(topics_, [](const auto& topic) { return topic.second.idle(); });
    prune_at_ = 2 * topics_.size() + kIdleTopicsKept;
  }
  return topics_.try_emplace(name, context_, name).first->second;
}

void Accumulator::Drain() {
  {
    const MutexLock lock(mutex_);
    inbox_.swap(drained_);
    wake_ = Wake::kNever;
    linger_.Cancel();
  }
  for (auto entry = drained_.begin(); entry != drained_.end();) {
    auto& [name, list] = *entry;
    const bool keep =
        !list.records.empty() &&
        list.entries.capacity() + list.records.capacity() * sizeof(SendRecord) <= kInboxBytesKept;
    if (!list.records.empty()) {
      for (SendRecord& send : list.records) send.serial = pending().Begin();
      TopicOf(name).Add(list);
    }
    list.records.clear();
    list.entries.clear();
    entry = keep ? std::next(entry) : drained_.erase(entry);
  }
}

void Accumulator::Flush() {
  Drain();
  for (auto& [name, topic] : topics_) topic.Flush();
}

void Accumulator::Flush(const std::string& topic) {
  Drain();
  if (const auto found = topics_.find(topic); found != topics_.end()) found->second.Flush();
}

void Accumulator::OnRouteChanged() {
  for (auto& [name, topic] : topics_) topic.PumpSoon();
}

void Accumulator::StopAccepting() {
  {
    const MutexLock lock(mutex_);
    lingers_ = false;
  }
  Flush();
  context_.closed_from = std::min(context_.closed_from, pending().next_serial());
}

void Accumulator::CancelAll() {
  context_.cancelled = true;
  if (context_.sender != nullptr) context_.sender->CancelAll();
  for (auto& [name, topic] : topics_) topic.Flush();
}

void Accumulator::Close() {
  CancelAll();
  StopAccepting();
  topics_.clear();  // Cancels their timers, because any thread may destroy this object.
  context_.sender = nullptr;
}

}  // namespace orbitmq::client
