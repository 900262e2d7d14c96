// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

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
// An empty directory or a snapshot does not show that messages are missing. A master therefore also has
// provisional fences, where the queues ended when it began to serve. They stop only a consumer whose offset
// this master cannot have given out, and so leave new groups, seeks and reconnections alone.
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

  // Call when the broker opens to clients as the master. Starts the return period after Set. Takes the
  // provisional fences after Set, and if nothing shows that the log has all that consumers have read.
  enum class Log : bool { kComplete, kUnverified };
  using QueueEnds = std::map<std::string, proto::QueueOffsetMap>;  // By topic.
  // The provisional fences of an earlier run. They stay where they are for the groups that have not read
  // from the queue since.
  struct Earlier {
    QueueEnds ends;
    std::map<std::string, proto::QueueOffsetMap> readers{};  // Later fences, by "topic@group".
  };
  // `carry` may be empty. It gets the present ends, and returns the fences that apply instead.
  void BeginServing(store::MessageStore& store, Log log, const std::function<Earlier(QueueEnds)>& carry);
  // Called without a lock, once for each event since BeginServing. Set the observer before that.
  struct Observer {
    std::function<void(const OffsetKey&)> on_new_reader;       // The group has got an offset in this queue.
    std::function<void(std::string_view topic)> on_went_back;  // A consumer's offset has shown it.
  };
  void SetObserver(Observer observer) { observer_ = std::move(observer); }
  // Call when the broker becomes a slave.
  void DropProvisionalFences();

  // What a connection's heartbeats say about it.
  struct Member {
    uint64_t identity = 0;  // A hash that outlasts a reconnection.
    bool broadcasts = false;
  };
  struct Consumer {
    uint64_t connection = 0;
    // The offset comes from a broker. Otherwise the application may have chosen it, and a provisional fence
    // applies only with other evidence that the store went back.
    bool follows_broker = false;
    std::function<std::optional<Member>()> find_member;
  };
  // Returns `offset`, or the fence if the consumer cannot commit that far.
  int64_t LimitCommit(const OffsetKey& key, int64_t offset, const Consumer& consumer,
                      store::QueueReader& queues);

  struct Pull {
    int64_t offset = 0;
    bool waits = false;  // Consumers use long polling; tools that browse a queue do not.
    bool at_slave = false;
  };
  // Returns the fence if the pull must go back.
  std::optional<int64_t> CheckPull(const OffsetKey& key, const Pull& pull, const Consumer& consumer,
                                   store::QueueReader& queues);
  // Call with each offset that a response gives out to a group.
  void RecordGiven(const OffsetKey& key, int64_t offset);
  // The same for a request that names no group. The connection may then pull from the offsets that it was
  // given, and between them: a seek asks for both ends of the queue, but a lag monitor only for one.
  enum class Given : uint8_t { kQueueStart, kQueueEnd, kUpperBound };
  void RecordGiven(const QueueKey& queue, uint64_t connection, Given given, int64_t offset);

 private:
  // A consumer's request to pull from an offset or to commit it.
  enum class Use : uint8_t { kCommit, kPull, kWaitingPull };
  std::optional<int64_t> CheckSavedFence(const OffsetKey& key, const Pull& pull, uint64_t connection,
                                         store::QueueReader& queues);
  std::optional<int64_t> CheckProvisionalFence(const OffsetKey& key, int64_t offset, Use use,
                                               const Consumer& consumer, store::QueueReader& queues);
  std::optional<int64_t> CheckChosenOffset(const OffsetKey& key, int64_t offset, Use use,
                                           const Consumer& consumer, store::QueueReader& queues);
  int64_t ProvisionalFenceOf(const OffsetKey& key) const ORBITMQ_REQUIRES(mutex_);
  bool WasGiven(const OffsetKey& key, uint64_t connection, int64_t offset) const ORBITMQ_REQUIRES(mutex_);
  int64_t Recall(uint64_t fact) const ORBITMQ_REQUIRES(mutex_);
  void Remember(uint64_t fact, int64_t at_least) ORBITMQ_REQUIRES(mutex_);
  void StartReturnPeriod();
  void SetPeriodEnd(int64_t until_ms);
  bool InReturnPeriod() const;
  // Removes a group's fence that has ended.
  std::optional<int64_t> FenceOf(const OffsetKey& key, const QueuePosition& position);

  Env& env_;
  OffsetTable& table_;
  const std::function<void(const OffsetKey&)> on_change_;
  Observer observer_;
  std::atomic<bool> used_{false};  // Spares pulls the lookups on a broker that has never had a fence.
  std::atomic<bool> awaits_serving_{false};
  std::atomic<int64_t> until_ms_{0};  // Also identifies the latest set of fences.
  mutable Mutex mutex_;
  std::map<std::string, proto::QueueOffsetMap> queue_ends_ ORBITMQ_GUARDED_BY(mutex_);
  // How often a fence was reported, by the hash of connection, group and queue; kReportsMax once it is
  // passed.
  std::unordered_map<uint64_t, int> reports_ ORBITMQ_GUARDED_BY(mutex_);
  std::atomic<bool> provisional_{false};
  // The provisional fences, and what has happened since they were taken. See Fact.
  std::unordered_map<uint64_t, int64_t> facts_ ORBITMQ_GUARDED_BY(mutex_);
  size_t facts_max_ ORBITMQ_GUARDED_BY(mutex_) = 0;
};

}  // namespace orbitmq::broker
