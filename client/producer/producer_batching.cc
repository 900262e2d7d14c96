// SPDX-License-Identifier: Apache-2.0
// The part of ProducerCore that feeds its BatchCollector.
#include <utility>

#include "client/producer/producer_core.h"
#include "client/producer/producer_options.h"
#include "client/producer/send_errors.h"
#include "common/message/names.h"

namespace orbitmq::client {

void ProducerCore::StartCollector() {
  const MessageBatch::CompactContext context{callbacks_, runtime_->env().clock(),
                                             options_.when_full == WhenFull::kWait};
  const BatchSettings batches{options_.batch_linger, options_.batch_bytes_max};
  const auto find_queues = [weak = weak_from_this(), &loop = runtime_->loop()](const std::string& topic) {
    loop.Post([weak, topic] {
      const auto self = weak.lock();
      if (!self || self->phase_ != Phase::kRunning) return;
      self->instance_->Lookup({topic, self->options_.default_topic_queue_count}, [weak, topic](const auto&) {
        if (const auto locked = weak.lock()) locked->ShareRouteWithCollector(topic);
      });
    });
  };
  collector_ = std::make_shared<BatchCollector>(
      *runtime_, batches, context, find_queues,
      [weak = weak_from_this()](std::shared_ptr<MessageBatch> batch) {
        const auto self = weak.lock();
        if (!self) return batch->Fail(SendCancelledError());
        self->runtime_->loop().Post([self, batch = std::move(batch)]() mutable {
          if (self->phase_ != Phase::kRunning) return batch->Fail(ProducerClosedError());
          std::exchange(batch, {})->Send(*self->sender_, self->pending_sends_.Add());
        });
      });
}

bool ProducerCore::CanBatch(const Message& message, const SendOptions& options) const {
  // Brokers ignore the priorities of the messages in a batch.
  return collector_ && !IsDelayed(message) && !message.priority && !options.selector &&
         !IsRetryTopic(message.topic) && message.body.size() < options_.batch_bytes_max &&
         TimeoutOf(options) > options_.batch_linger;
}

bool ProducerCore::CanBeCompact(const Message& message, const SendOptions& options) const {
  return CanBatch(message, options) && !observer_ && !options_.ordered && !message.resend_token.rep &&
         message.idempotency_key.empty() && !IsCompressible(message.body.size(), rules_);
}

bool ProducerCore::TryAddCompact(const Message& message, SendOptions& options, SendCallback& callback,
                                 AsyncBudget::Permit& permit) {
  if (!CheckOpen().ok() || !CheckSendOptions(options, &message).ok() ||
      !CheckMessageContents(message, rules_).ok())
    return false;
  const CompactSend send{message, options, TimeoutOf(options), callback, permit};
  if (name_space_.empty()) return collector_->TryAdd(message.topic, send);
  if (options.queue) options.queue = name_space_.Qualify(*std::move(options.queue));
  return collector_->TryAdd(name_space_.Qualify(message.topic), send);
}

void ProducerCore::FlushBatches(const std::string& topic) {
  if (collector_) collector_->Flush(topic);
}

void ProducerCore::ShareRouteWithCollector(const std::string& topic) {
  if (collector_) collector_->SetRoute(topic, instance_->routes().Find(topic));
}

}  // namespace orbitmq::client
