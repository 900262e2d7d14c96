// SPDX-License-Identifier: Apache-2.0
#include "orbitmq/push_consumer.h"

#include <utility>

#include "client/push/push_consumer_core.h"
#include "client/runtime/process_context.h"

namespace orbitmq {

Result<PushConsumer> PushConsumer::Start(PushConsumerOptions options, MessageListener listener) {
  auto started = client::StartCore<client::PushConsumerCore>(std::move(options), std::move(listener));
  if (!started.ok()) return started.status();
  return PushConsumer(std::move(started->context), std::move(started->core));
}

PushConsumer::PushConsumer(std::shared_ptr<client::ProcessContext> context,
                           std::shared_ptr<client::PushConsumerCore> core)
    : context_(std::move(context)), core_(std::move(core)) {}
PushConsumer::PushConsumer(PushConsumer&&) noexcept = default;

PushConsumer& PushConsumer::operator=(PushConsumer&& other) noexcept {
  client::AssignHandle(context_, core_, other.context_, other.core_);
  return *this;
}

PushConsumer::~PushConsumer() { client::DestroyHandle(std::move(context_), std::move(core_)); }

Status PushConsumer::Subscribe(const Subscription& subscription) {
  const Status usable = client::ProcessContext::CheckUsable(context_);
  return usable.ok() ? core_->Subscribe(subscription) : usable;
}
Status PushConsumer::Unsubscribe(const std::string& topic) {
  const Status usable = client::ProcessContext::CheckUsable(context_);
  return usable.ok() ? core_->Unsubscribe(topic) : usable;
}
void PushConsumer::Pause() {
  if (client::ProcessContext::CheckUsable(context_).ok()) core_->Pause();
}
void PushConsumer::Resume() {
  if (client::ProcessContext::CheckUsable(context_).ok()) core_->Resume();
}
std::vector<MessageQueue> PushConsumer::Assignment() const {
  return client::ProcessContext::CheckUsable(context_).ok() ? core_->Assignment()
                                                            : std::vector<MessageQueue>();
}
Result<ConsumerStatistics> PushConsumer::Statistics() {
  return client::BlockingCall<ConsumerStatistics>(context_,
                                                  [&](auto done) { core_->Statistics(std::move(done)); });
}

const std::string& PushConsumer::client_id() const { return client::ClientIdOf(core_); }

Status PushConsumer::Shutdown(Millis drain) { return client::ShutDownHandle(context_, core_, drain); }

}  // namespace orbitmq
