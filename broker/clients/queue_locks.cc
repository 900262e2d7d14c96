// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/queue_locks.h"

#include "common/base/crc32.h"
#include "common/base/strings.h"

namespace orbitmq::broker {
namespace {

size_t LockHash(std::string_view group, const MessageQueue& queue) {
  return Crc32(StrCat(group, "/", queue.topic, "/", queue.queue_id));
}

int64_t LockBytes(std::string_view group, const MessageQueue& queue, std::string_view client_id) {
  constexpr size_t kNode = 256;  // The map node plus the overhead of each string.
  return static_cast<int64_t>(kNode + group.size() + queue.topic.size() + queue.broker_name.size() +
                              client_id.size());
}

}  // namespace

std::set<MessageQueue> QueueLocks::Lock(std::string_view group, std::string_view client_id,
                                        const std::set<MessageQueue>& queues, Holder holder) {
  const MonoTime now = clock_.Monotonic();
  std::set<MessageQueue> locked;
  MutexLock lock(mutex_);
  auto& held = groups_[std::string(group)];
  for (const MessageQueue& queue : queues) {
    const auto found = held.find(queue);
    const bool own = found != held.end() && found->second.IsHeldBy(client_id, holder);
    if (!own && found != held.end() && now - found->second.renewed_at <= kLease) continue;
    if (own) {
      found->second.renewed_at = now;
    } else {
      auto reservation = memory_limit_.Reserve(holder, LockBytes(group, queue, client_id));
      if (!reservation.ok()) continue;
      held[queue] = Lease{std::string(client_id), now, *std::move(reservation)};
    }
    locked.insert(queue);
  }
  if (held.empty()) groups_.erase(groups_.find(group));
  return locked;
}

void QueueLocks::Unlock(std::string_view group, std::string_view client_id,
                        const std::set<MessageQueue>& queues, Holder holder) {
  MutexLock lock(mutex_);
  const auto group_entry = groups_.find(group);
  if (group_entry == groups_.end()) return;
  for (const MessageQueue& queue : queues) {
    const auto found = group_entry->second.find(queue);
    if (found != group_entry->second.end() && found->second.IsHeldBy(client_id, holder)) {
      group_entry->second.erase(found);
      released_.set(LockHash(group, queue) % released_.size());
    }
  }
  if (group_entry->second.empty()) groups_.erase(group_entry);
}

bool QueueLocks::HeldByFirstHolders(std::string_view group, const std::set<MessageQueue>& queues) const {
  if (clock_.Monotonic() - created_at_ >= kLease) return false;
  MutexLock lock(mutex_);
  for (const MessageQueue& queue : queues) {
    if (released_.test(LockHash(group, queue) % released_.size())) return false;
  }
  return true;
}

bool QueueLocks::HasLockedQueue(std::string_view group) const {
  const MonoTime now = clock_.Monotonic();
  MutexLock lock(mutex_);
  const auto group_entry = groups_.find(group);
  if (group_entry == groups_.end()) return false;
  for (const auto& [queue, lease] : group_entry->second) {
    if (now - lease.renewed_at <= kLease) return true;
  }
  return false;
}

void QueueLocks::Release(std::string_view user) {
  MutexLock lock(mutex_);
  for (auto& [group, leases] : groups_) {
    for (auto lease = leases.begin(); lease != leases.end();) {
      const bool owned = lease->second.reservation.user() == user;
      if (owned) released_.set(LockHash(group, lease->first) % released_.size());
      lease = owned ? leases.erase(lease) : std::next(lease);
    }
  }
}

void QueueLocks::Sweep() {
  const MonoTime now = clock_.Monotonic();
  MutexLock lock(mutex_);
  for (auto group_entry = groups_.begin(); group_entry != groups_.end();) {
    std::erase_if(group_entry->second,
                  [now](const auto& entry) { return now - entry.second.renewed_at > kLease; });
    group_entry = group_entry->second.empty() ? groups_.erase(group_entry) : std::next(group_entry);
  }
}

}  // namespace orbitmq::broker
