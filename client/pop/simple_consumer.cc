// SPDX-License-Identifier: Apache-2.0
#include "orbitmq/simple_consumer.h"

#include <algorithm>
#include <utility>

#include "client/pop/simple_consumer_core.h"
#include "client/runtime/blocking_wait.h"
#include "client/runtime/option_ranges.h"
#include "client/runtime/process_context.h"

namespace orbitmq {

Result<SimpleConsumer> SimpleConsumer::Start(SimpleConsumerOptions options) {
  auto started = client::StartCore<client::SimpleConsumerCore>(std::move(options));
  if (!started.ok()) return started.status();
  return SimpleConsumer(std::move(started->context), std::move(started->core));
}

SimpleConsumer::SimpleConsumer(std::shared_ptr<client::ProcessContext> context,
                               std::shared_ptr<client::SimpleConsumerCore> core)
    : context_(std::move(context)), core_(std::move(core)) {}
SimpleConsumer::SimpleConsumer(SimpleConsumer&&) noexcept = default;

SimpleConsumer& SimpleConsumer::operator=(SimpleConsumer&& other) noexcept {
  client::AssignHandle(context_, core_, other.context_, other.core_);
  return *this;
}

SimpleConsumer::~SimpleConsumer() { client::DestroyHandle(std::move(context_), std::move(core_)); }

Result<std::vector<ReceivedMessage>> SimpleConsumer::Receive(const ReceiveOptions& options) {
  if (Status usable = client::ProcessContext::CheckMayBlock(context_); !usable.ok()) return usable;
  client::BlockingWait<std::vector<ReceivedMessage>> wait;
  core_->Receive(options, wait.done());
  auto messages = wait.Wait();
  if (!messages.ok()) return messages;
  return core_->PrepareDelivery(*std::move(messages));
}

void SimpleConsumer::ReceiveAsync(const ReceiveOptions& options, ReceiveCallback callback) {
  using Messages = std::vector<ReceivedMessage>;
  // The core stops its callback thread before it is destroyed.
  const auto prepare = [core = core_.get()](Result<Messages>& messages) {
    if (messages.ok()) messages = core->PrepareDelivery(*std::move(messages));
  };
  if (auto done = client::BeginAsyncCall<Messages>(context_, core_, std::move(callback), prepare)) {
    core_->Receive(options, std::move(done));
  }
}

void SimpleConsumer::AckAsync(std::span<const ReceivedMessage> messages, StatusCallback callback) {
  if (auto done = client::BeginAsyncCall(context_, core_, std::move(callback)))
    core_->Ack(messages, std::move(done));
}

void SimpleConsumer::ChangeInvisibleTimeAsync(const ReceivedMessage& message, Millis invisible_time,
                                              Function<void(Result<ReceivedMessage>)> callback) {
  if (auto done = client::BeginAsyncCall<ReceivedMessage>(context_, core_, std::move(callback))) {
    core_->ChangeInvisibleTime(message, invisible_time, std::move(done));
  }
}

Result<ConsumerStatistics> SimpleConsumer::Statistics() {
  return client::BlockingCall<ConsumerStatistics>(context_,
                                                  [&](auto done) { core_->Statistics(std::move(done)); });
}

Status SimpleConsumer::Ack(std::span<const ReceivedMessage> messages) {
  if (Status usable = client::ProcessContext::CheckMayBlock(context_); !usable.ok()) return usable;
  client::BlockingWait<Done> wait;
  core_->Ack(messages, wait.done());
  return wait.Wait().status();
}

Status SimpleConsumer::AckInBackground(std::span<const ReceivedMessage> messages) {
  const Status usable = client::ProcessContext::CheckUsable(context_);
  return usable.ok() ? core_->AckInBackground(messages) : usable;
}

Result<ReceivedMessage> SimpleConsumer::ChangeInvisibleTime(const ReceivedMessage& message,
                                                            Millis invisible_time) {
  if (Status usable = client::ProcessContext::CheckMayBlock(context_); !usable.ok()) return usable;
  client::BlockingWait<ReceivedMessage> wait;
  core_->ChangeInvisibleTime(message, invisible_time, wait.done());
  return wait.Wait();
}

Status SimpleConsumer::Subscribe(const Subscription& subscription) {
  const Status usable = client::ProcessContext::CheckUsable(context_);
  return usable.ok() ? core_->Subscribe(subscription) : usable;
}

Status SimpleConsumer::Unsubscribe(const std::string& topic) {
  const Status usable = client::ProcessContext::CheckUsable(context_);
  return usable.ok() ? core_->Unsubscribe(topic) : usable;
}

Status SimpleConsumer::SubscribeLite(const std::vector<std::string>& lite_topics, const LiteStart& start) {
  const auto call = [&](auto done) { core_->SubscribeLite(lite_topics, start, std::move(done)); };
  return client::BlockingCall<Done>(context_, call).status();
}

Status SimpleConsumer::UnsubscribeLite(const std::vector<std::string>& lite_topics) {
  const auto call = [&](auto done) { core_->UnsubscribeLite(lite_topics, std::move(done)); };
  return client::BlockingCall<Done>(context_, call).status();
}

Status SimpleConsumer::SuspendLite(const ReceivedMessage& message, Millis time) {
  const auto call = [&](auto done) { core_->SuspendLite(message, time, std::move(done)); };
  return client::BlockingCall<ReceivedMessage>(context_, call).status();
}

Status SimpleConsumer::Shutdown(Millis drain) {
  if (Status usable = client::ProcessContext::CheckMayBlock(context_); !usable.ok()) return usable;
  client::BlockingWait<Done> wait;
  core_->Shutdown(std::clamp(drain, Millis(0), client::kTimeoutMax), wait.done());
  return wait.Wait().status();
}

const std::string& SimpleConsumer::client_id() const { return client::ClientIdOf(core_); }

}  // namespace orbitmq
