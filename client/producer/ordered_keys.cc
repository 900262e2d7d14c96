// SPDX-License-Identifier: Apache-2.0
#include "client/producer/ordered_keys.h"

#include <utility>

#include "common/base/strings.h"

namespace orbitmq::client {
namespace {

constexpr char kTopicEnd = '\0';

thread_local const OrderedKey* key_of_running_callback = nullptr;

}  // namespace

OrderedKeys::CallbackScope::CallbackScope(Ticket ticket)
    : ticket_(std::move(ticket)), outer_(std::exchange(key_of_running_callback, ticket_.get())) {}

OrderedKeys::CallbackScope::~CallbackScope() { key_of_running_callback = outer_; }

const std::string& OrderedKeys::NameOf(std::string_view topic, std::string_view sharding_key) {
  return last_name_.assign(topic).append(1, kTopicEnd).append(sharding_key);
}

void OrderedKeys::EraseIfUnused(const OrderedKey& key) {
  if (key.sends + key.tickets == 0 && !key.blocked) keys_.erase(NameOf(key.topic, key.sharding_key));
}

OrderedKey* OrderedKeys::Enter(std::string_view topic, std::string_view sharding_key) {
  const MutexLock lock(mutex_);
  const auto [entry, added] = keys_.try_emplace(NameOf(topic, sharding_key));
  OrderedKey& key = entry->second;
  if (added) {
    key.topic = std::string_view(entry->first).substr(0, topic.size());
    key.sharding_key = std::string_view(entry->first).substr(topic.size() + 1);
  }
  ++key.sends;
  return &key;
}

void OrderedKeys::Leave(OrderedKey& key, size_t sends) {
  const MutexLock lock(mutex_);
  key.sends -= sends;
  EraseIfUnused(key);
}

OrderedKeys::Ticket OrderedKeys::TicketOf(OrderedKey& key) {
  const MutexLock lock(mutex_);
  ++key.tickets;
  return {&key, [self = shared_from_this()](OrderedKey* held) {
            const MutexLock returning(self->mutex_);
            --held->tickets;
            self->EraseIfUnused(*held);
          }};
}

bool OrderedKeys::Block(OrderedKey& key, const Status& cause, When when) {
  const MutexLock lock(mutex_);
  if (key.blocked || (when == When::kIfAnotherSendWaits && key.sends == 1)) return false;
  key.error =
      Status(StatusCode::kFailedPrecondition,
             StrCat("key '", Printable(key.sharding_key),
                    "' is blocked until Producer::ResumeKey, because an earlier send failed: ", cause.text()))
          .WithPersisted(Persisted::kNo);
  key.blocked = true;
  ++blocked_count_;
  return true;
}

Status OrderedKeys::Check(const OrderedKey& key) const {
  if (!key.blocked) return {};
  const MutexLock lock(mutex_);
  return key.error;
}

Status OrderedKeys::Resume(std::string_view topic, std::string_view sharding_key) {
  const MutexLock lock(mutex_);
  const auto entry = keys_.find(NameOf(topic, sharding_key));
  if (entry == keys_.end() || !entry->second.blocked) return {};
  OrderedKey& key = entry->second;
  if (key.sends > 0 || key.tickets > (key_of_running_callback == &key ? 1U : 0U)) {
    return {StatusCode::kBusy, StrCat("key '", Printable(sharding_key),
                                      "' has more failed sends; resume it in or after their last callback")};
  }
  key.error = {};
  key.blocked = false;
  --blocked_count_;
  EraseIfUnused(key);
  return {};
}

size_t OrderedKeys::blocked_count() const {
  const MutexLock lock(mutex_);
  return blocked_count_;
}

}  // namespace orbitmq::client
