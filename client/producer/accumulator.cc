// SPDX-License-Identifier: Apache-2.0
#include "client/producer/accumulator.h"

#include <algorithm>
#include <utility>

#include "client/producer/broker_links.h"
#include "client/producer/topic_sends.h"

namespace orbitmq::client {

Accumulator::Accumulator(SendContext context) : context_(std::move(context)) {}

Accumulator::~Accumulator() { Close(); }

void Accumulator::Start(ClientInstance& instance) {
  brokers_ = std::make_unique<BrokerLinks>(instance, context_, [this] { PumpAll(); });
  context_.brokers = brokers_.get();
  const MutexLock lock(mutex_);
  lingers_ = context_.options.batch_linger > Millis(0);
}

void Accumulator::Add(const Message& message, std::string_view stored_key, SendRecord&& send) {
  const Namespace& name_space = context_.name_space;
  const OutgoingMessage* const other = send.details ? &send.details->message : nullptr;
  const std::string_view body = other != nullptr && !other->body.empty() ? other->body.view() : message.body;
  {
    const MutexLock lock(mutex_);
    AssignId(message, context_.runtime->ids(), id_);
    BuildProperties(message, id_, properties_, stored_key);
    RecordQueue& sends =
        name_space.empty() ? inbox_[message.topic] : inbox_[name_space.Qualify(message.topic)];
    // Only an observer needs the exact time. The loop takes the sends within the linger time.
    const bool exact = sends.empty() || context_.observer;
    const MonoTime now = send.admitted = exact ? context_.Now() : sends.back().admitted;
    send.id_bytes = static_cast<uint8_t>(id_.size());
    sends.Push(std::move(send), {message.flag, body, properties_, other != nullptr ? other->sys_flag : 0});
    const bool lingers = lingers_ && sends.bytes() < context_.options.batch_bytes_max;
    if (!WakeLoop(lingers ? Wake::kAfterLinger : Wake::kNow, now)) return;
  }
  PostDrain();
}

void Accumulator::Add(const std::string& topic, SendRecord&& send) {
  const MonoTime now = send.admitted = context_.Now();
  const BatchEntry entry = send.Parts();
  send.bytes = static_cast<uint32_t>(BatchEntryBytes(entry));
  {
    const MutexLock lock(mutex_);
    if (send.sharing == Sharing::kNone) {
      inbox_[topic].Push(std::move(send));
    } else {
      inbox_[topic].Push(std::move(send), entry);
    }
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
    std::erase_if(topics_, [](const auto& topic) { return topic.second->idle(); });
    prune_at_ = 2 * topics_.size() + kIdleTopicsKept;
  }
  std::unique_ptr<TopicSends>& topic = topics_[name];
  if (!topic) topic = std::make_unique<TopicSends>(context_, name);
  return *topic;
}

void Accumulator::Drain() {
  {
    const MutexLock lock(mutex_);
    inbox_.swap(drained_);
    wake_ = Wake::kNever;
    linger_.Cancel();
  }
  std::erase_if(drained_, [](const auto& topic) { return topic.second.empty(); });
  for (auto& [name, sends] : drained_) TopicOf(name).Add(sends);
}

void Accumulator::Flush() {
  Drain();
  for (auto& [name, topic] : topics_) topic->Flush();
}

void Accumulator::PumpAll() {
  for (auto& [name, topic] : topics_) topic->PumpSoon();
}

void Accumulator::OnRouteChanged(const std::string& topic) {
  // Any route may reveal a replica group's new master.
  if (brokers_ && brokers_->OnRouteChanged()) return PumpAll();
  if (const auto found = topics_.find(topic); found != topics_.end()) found->second->PumpSoon();
}

void Accumulator::AddTopics(std::set<std::string>& topics) const {
  if (brokers_) topics.insert(brokers_->topics().begin(), brokers_->topics().end());
}

bool Accumulator::has_sent_requests() const { return brokers_ && brokers_->has_sent_requests(); }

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
  for (auto& [name, topic] : topics_) topic->Cancel();
}

void Accumulator::Close() {
  CancelAll();
  StopAccepting();
  topics_.clear();  // Cancels their timers, because any thread may destroy this object.
  context_.brokers = nullptr;
  brokers_.reset();
}

}  // namespace orbitmq::client
