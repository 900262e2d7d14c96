// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/first_offsets.h"

#include <algorithm>
#include <chrono>
#include <string_view>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/message/names.h"

namespace orbitmq::broker {
namespace {

// Apache's clients pull only after they have queried all queues of a topic.
constexpr Duration kAnnouncementLifetime = std::chrono::minutes(2);

}  // namespace

void FirstOffsets::Announce(const OffsetKey& key, const Start& start) {
  if (BugInjected(Bug::kFirstOffsetVolatile)) return;
  if (ReplaysAnyHistory(key.topic) || !CheckGroupName(key.group).ok()) return;
  const TopicRef topic = deps_.starts.topics.Find(key.topic);
  if (topic == nullptr || key.queue_id < 0 || key.queue_id >= topic->config.read_queue_nums) return;
  const MutexLock lock(mutex_);
  if (announced_.size() >= kAnnouncedMax) return;
  announced_.insert_or_assign({std::string(key.topic), key.queue_id, std::string(key.group)},
                              Announced{start, deps_.starts.clock.Monotonic()});
  count_.store(announced_.size(), std::memory_order_relaxed);
}

std::optional<int64_t> FirstOffsets::TakeSubstituteForEnd(const QueueKey& queue, uint64_t connection) {
  if (count_.load(std::memory_order_relaxed) == 0) return std::nullopt;
  const MutexLock lock(mutex_);
  // The groups of one client share its connection, and it starts them one after the other.
  Announced* latest = nullptr;
  for (auto at = announced_.lower_bound(std::tuple(queue.topic, queue.queue_id, std::string()));
       at != announced_.end() && std::get<0>(at->first) == queue.topic &&
       std::get<1>(at->first) == queue.queue_id;
       ++at) {
    if (at->second.start.connection == connection && (latest == nullptr || at->second.at > latest->at))
      latest = &at->second;
  }
  return latest == nullptr ? std::nullopt : std::exchange(latest->start.instead_of_end, std::nullopt);
}

std::optional<FirstOffsets::Start> FirstOffsets::Withdraw(const OffsetKey& key) {
  const MutexLock lock(mutex_);
  const auto found = announced_.find(std::tuple(key.topic, key.queue_id, key.group));
  if (found == announced_.end()) return std::nullopt;
  const Start start = found->second.start;
  announced_.erase(found);
  count_.store(announced_.size(), std::memory_order_relaxed);
  return start;
}

void FirstOffsets::Complete(const OffsetKey& key, const Start& start, int64_t used, Holder creator,
                            Task then) {
  deps_.starts.RecordFirstRead(key);
  deps_.offsets.gaps().Count({std::string(key.group), {std::string(key.topic), key.queue_id}}, start.deleted,
                             GapLedger::Cause::kRetention);
  if (!deps_.offsets.Query(key)) {
    if (!start.committed_by_pull) return then();
    // A consumer that was already pulling may not have processed what it has pulled.
    const int64_t earliest = std::min(
        {used, start.offset.value_or(used), deps_.offsets.Position(key).first_pull.get().value_or(used)});
    const auto range = deps_.store.Range({std::string(key.topic), key.queue_id});
    const int64_t offset = std::max(earliest, range ? range->min.value : 0);
    if (!deps_.offsets.CommitWithinQueue(key, offset, creator, deps_.store).ok()) return then();
  }
  Completion<Done> resume = [then = std::move(then)](const Result<Done>& saved) mutable {
    if (saved.status().code() != StatusCode::kCancelled) then();
  };
  if (deps_.journal != nullptr) return deps_.journal->WhenReplicated(key, std::move(resume));
  deps_.offsets.Flush(std::move(resume));
}

void FirstOffsets::Sweep() {
  const MonoTime now = deps_.starts.clock.Monotonic();
  const MutexLock lock(mutex_);
  std::erase_if(announced_,
                [now](const auto& entry) { return now - entry.second.at > kAnnouncementLifetime; });
  count_.store(announced_.size(), std::memory_order_relaxed);
}

}  // namespace orbitmq::broker
