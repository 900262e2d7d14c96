// SPDX-License-Identifier: Apache-2.0
#include "client/producer/ordered_keys.h"

#include "common/base/strings.h"

namespace orbitmq::client {
namespace {

thread_local const OrderedKeys::Key* key_of_running_callback = nullptr;

}  // namespace

OrderedKeys::CallbackScope::CallbackScope(Ticket ticket)
    : ticket_(std::move(ticket)), outer_(std::exchange(key_of_running_callback, ticket_.get())) {}

OrderedKeys::CallbackScope::~CallbackScope() { key_of_running_callback = outer_; }

OrderedKeys::Ticket OrderedKeys::Enter(Key key) {
  const MutexLock lock(mutex_);
  const auto entry = states_.try_emplace(std::move(key)).first;
  ++entry->second.tickets;
  return {&entry->first, [self = shared_from_this(), entry](const Key*) { self->Leave(entry); }};
}

void OrderedKeys::Leave(States::iterator key) {
  const MutexLock lock(mutex_);
  if (--key->second.tickets == 0 && key->second.cause.ok()) states_.erase(key);
}

void OrderedKeys::Block(const Ticket& ticket, const Status& cause) {
  const MutexLock lock(mutex_);
  if (Status& first = states_[*ticket].cause; first.ok()) first = cause;
}

Status OrderedKeys::Check(const Ticket& ticket) const {
  const MutexLock lock(mutex_);
  const Status& cause = states_.find(*ticket)->second.cause;
  if (cause.ok()) return {};
  return Status(
             StatusCode::kFailedPrecondition,
             StrCat("key '", Printable(ticket->sharding_key),
                    "' is blocked until Producer::ResumeKey, because an earlier send failed: ", cause.text()))
      .WithPersisted(Persisted::kNo);
}

Status OrderedKeys::Resume(const Key& key) {
  const MutexLock lock(mutex_);
  const auto entry = states_.find(key);
  if (entry == states_.end() || entry->second.cause.ok()) return {};
  const size_t others = entry->second.tickets - (key_of_running_callback == &entry->first ? 1 : 0);
  if (others > 0) {
    return {StatusCode::kBusy, StrCat("key '", Printable(key.sharding_key), "' has ", others,
                                      " more failed sends; resume it in or after their last callback")};
  }
  entry->second.cause = {};
  if (entry->second.tickets == 0) states_.erase(entry);
  return {};
}

}  // namespace orbitmq::client
