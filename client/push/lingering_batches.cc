// SPDX-License-Identifier: Apache-2.0
#include "client/push/lingering_batches.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace orbitmq::client {

LingeringBatches::LingeringBatches(ClientInstance& instance, const PushConsumerOptions& options,
                                   Submit submit)
    : instance_(instance),
      linger_(options.batch_linger),
      batch_size_(static_cast<size_t>(options.consume_batch_size)),
      submit_(std::move(submit)) {}

void LingeringBatches::Add(const MessageQueue& queue, Messages messages) {
  const MonoTime now = instance_.Now();
  if (linger_ == Duration::zero()) return submit_(queue, std::move(messages), now);
  const auto hold = [&](auto begin, auto end) {
    const auto [entry, added] = batches_.try_emplace(queue);
    PartialBatch& batch = entry->second;
    count_ += static_cast<size_t>(end - begin);
    std::move(begin, end, std::back_inserter(batch.messages));
    if (!added) return;
    batch.since = now;
    batch.timer = instance_.loop().PostAt(now + linger_, [this, queue] { Flush(queue); });
  };
  const size_t total = CountOf(queue) + messages.size();
  if (total < batch_size_) return hold(messages.begin(), messages.end());
  // All earlier messages go into the first call, so the wait of the remainder starts now.
  const auto remainder = messages.end() - static_cast<std::ptrdiff_t>(total % batch_size_);
  hold(messages.begin(), remainder);
  Flush(queue);
  if (remainder != messages.end()) hold(remainder, messages.end());
}

void LingeringBatches::Flush(const MessageQueue& queue) {
  const auto entry = batches_.extract(queue);
  if (entry.empty()) return;
  count_ -= entry.mapped().messages.size();
  submit_(entry.key(), std::move(entry.mapped().messages), entry.mapped().since);
}

void LingeringBatches::FlushAll() {
  while (!batches_.empty()) Flush(batches_.begin()->first);
}

LingeringBatches::Messages LingeringBatches::Take(const MessageQueue& queue) {
  const auto entry = batches_.extract(queue);
  if (entry.empty()) return {};
  count_ -= entry.mapped().messages.size();
  return std::move(entry.mapped().messages);
}

void LingeringBatches::Clear() {
  batches_.clear();
  count_ = 0;
}

size_t LingeringBatches::CountOf(const MessageQueue& queue) const {
  const auto found = batches_.find(queue);
  return found == batches_.end() ? 0 : found->second.messages.size();
}

}  // namespace orbitmq::client
