// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>

#include "broker/clients/group_start.h"
#include "broker/elected_durability/offset_journal.h"
#include "common/base/mutex.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Makes a group's first offset in a queue durable before the group receives a message from it (decision
// 0197). A query may come from a monitoring tool, so it only announces a start, and the next pull or commit
// of the group completes it. Apache's clients query their queues one by one, but pull them concurrently, so
// the queues of a rebalance share their writes.
//
// Threads: any; one leaf lock.
class FirstOffsets final {
 public:
  struct Dependencies {
    GroupStarts starts;
    ConsumerOffsets& offsets;
    store::MessageStore& store;
    OffsetJournal* journal = nullptr;  // Null without a controller.
  };
  explicit FirstOffsets(Dependencies deps) : deps_(deps) {}

  // What a query for a missing offset has established.
  struct Start {
    uint64_t connection = 0;
    std::optional<int64_t> offset{};  // Empty if the consumer chooses.
    // If the consumer then asks for the end of the queue, it is told this offset.
    std::optional<int64_t> instead_of_end{};
    bool committed_by_pull = true;
    store::OffsetRange deleted{};  // See DeletedBeforeFirstRead.
  };
  void Announce(const OffsetKey& key, const Start& start);
  // Returns, only once, the Start::instead_of_end of this connection.
  std::optional<int64_t> TakeSubstituteForEnd(const QueueKey& queue, uint64_t connection);

  // Whether a start was announced. If so, it is withdrawn, and the caller must call Complete.
  std::optional<Start> Take(const OffsetKey& key) {
    return count_.load(std::memory_order_relaxed) == 0 ? std::nullopt : Withdraw(key);
  }
  // Commits the start if the group still has no offset. `used` is the offset of its pull or commit. Runs
  // `then`, on any thread, once the offset is durable or cannot be saved, so that a full disk stops no
  // consumer. Drops `then` if the broker stops.
  void Complete(const OffsetKey& key, const Start& start, int64_t used, Holder creator, Task then);

  // Forgets the starts that no pull has followed. Call it periodically.
  void Sweep();

 private:
  struct Announced {
    Start start;
    MonoTime at;
  };
  std::optional<Start> Withdraw(const OffsetKey& key);

  // Beyond this many announced starts, a first offset is saved like any other.
  static constexpr size_t kAnnouncedMax = 100'000;
  const Dependencies deps_;
  Mutex mutex_;
  // By topic, queue and group.
  std::map<std::tuple<std::string, QueueId, std::string>, Announced, std::less<>> announced_
      ORBITMQ_GUARDED_BY(mutex_);
  std::atomic<size_t> count_{0};  // Spares ordinary pulls the lock.
};

}  // namespace orbitmq::broker
