// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "broker/metadata/offset_table.h"
#include "common/env/env.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// A master that lacks the last messages of a queue gives their offsets to new messages, which a consumer that
// read the old ones would skip. A fence is the offset at which that reuse begins: a connection cannot pull or
// commit beyond it for a group until it has passed it, by pulling from it or below (decision 0182).
//
// A group's fence is stored with its committed offset, and ends kReturnPeriod after the first connection has
// passed it. Consumers without a committed offset, such as broadcasting ones, are unknown until they return,
// so each queue has a fence for them during the master's first kReturnPeriod.
//
// Threads: any; one leaf lock.
class OffsetFences final {
 public:
  static constexpr Duration kReturnPeriod = std::chrono::minutes(5);
  // An application that keeps its own offsets may refuse to go back.
  static constexpr int kReportsMax = 5;

  // `on_change` is called when a group's fence must be saved and replicated.
  OffsetFences(Env& env, OffsetTable& table, std::function<void(const OffsetKey&)> on_change)
      : env_(env), table_(table), on_change_(std::move(on_change)) {}

  // Fences each queue where it ended when the log ended at `reused_from`. Keeps lower fences. Blocks.
  void Set(store::MessageStore& store, LogOffset reused_from);
  // Call before a commit. A group's first offset takes over the queue's fence, because its earlier commits
  // may have been lost with the messages.
  void Inherit(const OffsetKey& key, Holder creator);
  // Makes every connection pass the fences again.
  void ForgetConnections();
  // For a group's fence from a file or from the master.
  void Restore(const OffsetKey& key, int64_t fence);

  struct QueueFences {
    int64_t until_ms = 0;  // The end of the return period, in epoch milliseconds.
    std::map<std::string, proto::QueueOffsetMap> ends;  // By topic.
  };
  // nullopt outside the return period.
  std::optional<QueueFences> queue_fences() const;
  // Changes whenever the fences of queues must be replicated again; 0 if there have been none.
  int64_t queue_fences_until_ms() const { return until_ms_.load(); }
  // Adds the fences of queues that `from` has. They take effect with the part that has their end.
  void RestoreQueueFences(const proto::ConsumerOffsetSerializeWrapper& from);
  void RemoveTopic(std::string_view topic);

  // Call when the broker opens to clients as the master. Starts the return period after Set.
  void BeginServing();

  // Returns `offset`, or the fence if the connection cannot commit that far.
  int64_t LimitCommit(const OffsetKey& key, int64_t offset, uint64_t connection);

  struct Pull {
    int64_t offset = 0;
    uint64_t connection = 0;
    bool waits = false;  // Consumers use long polling; tools that browse a queue do not.
    bool at_slave = false;
  };
  // Returns the fence if the pull must go back.
  std::optional<int64_t> CheckPull(const OffsetKey& key, const Pull& pull, store::QueueReader& queues);

 private:
  void StartReturnPeriod();
  void SetPeriodEnd(int64_t until_ms);
  bool InReturnPeriod() const;
  // Removes a group's fence that has ended.
  std::optional<int64_t> FenceOf(const OffsetKey& key, const QueuePosition& position);

  Env& env_;
  OffsetTable& table_;
  const std::function<void(const OffsetKey&)> on_change_;
  std::atomic<bool> used_{false};  // Spares pulls the lookups on a broker that has never had a fence.
  std::atomic<bool> awaits_serving_{false};
  std::atomic<int64_t> until_ms_{0};  // Also identifies the latest set of fences.
  mutable Mutex mutex_;
  std::map<std::string, proto::QueueOffsetMap> queue_ends_ ORBITMQ_GUARDED_BY(mutex_);
  // How often a fence was reported, by the hash of connection, group and queue; kReportsMax once it is
  // passed.
  std::unordered_map<uint64_t, int> reports_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
