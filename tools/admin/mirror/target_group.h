// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/admin/mirror/copy_map.h"
#include "tools/admin/mirror/queue_copier.h"
#include "tools/admin/mirror/state_log.h"

namespace orbitmq::tools {

// The range of each queue of one topic on a master, by queue id.
using QueueRanges = std::map<int32_t, OffsetSpan>;
Result<QueueRanges> FetchQueueRanges(Cluster& cluster, const Endpoint& master, const std::string& topic);

// A mirror's work at one replica group of the target: the lease, the state and the copiers that send there.
// Threads: the thread of the clusters. The methods that return a Status block.
class TargetGroup final {
 public:
  // A standby takes over after seeing no new record for this long.
  static constexpr Duration kLease = std::chrono::seconds(15);

  TargetGroup(const MirrorContext& context, std::string name) : context_(context), name_(std::move(name)) {}
  ~TargetGroup() { Drop(); }

  // Takes the lease if it is free, and recovers the positions. kWatch only follows the other owner's records.
  enum class Intent : uint8_t { kTake, kWatch };
  Status Acquire(Intent intent);
  bool held() const { return held_; }
  // The instance whose lease the last Acquire saw, or empty.
  const std::string& other_owner() const { return other_owner_; }
  // Stops copying. The state can then only be recovered by Acquire.
  void Drop();
  // Stops copying, and lets another instance take over immediately.
  Status Release();
  // Writes the state and renews the lease. Drops the lease on failure.
  Status Save();

  // Out of date unless held().
  MirrorState& state() { return state_; }

  // The following require held().
  bool IsCopying(const std::string& key) const { return copiers_.contains(key); }
  bool state_expired() const { return state_expired_; }
  const Endpoint& master() const { return log_->master(); }
  // Runs a copier for exactly those positions whose key is in `wanted`. New positions must be saved first.
  void Copy(const std::set<std::string>& wanted);
  // Updates the state, the maps and the ranges from the copiers and the broker. If a copier has stopped, the
  // group must be acquired again.
  std::vector<QueueCopier::Report> Collect();
  bool ReachedFirstEnds() const;
  // Whether the replica group has left the cluster, and need not be waited for.
  bool HasDeparted() const;
  CopyMap& MapOf(const std::string& topic, int32_t queue_id);
  // As of the last Collect; empty if they could not be read.
  const QueueRanges& RangesOf(const std::string& topic) { return ranges_[topic]; }

 private:
  Status Claim();
  Status RecoverPositions();
  void Recover(const MessageView& stored);
  void ForgetTopic(const std::string& topic);

  const MirrorContext& context_;
  const std::string name_;
  std::optional<StateLog> log_;
  bool held_ = false;
  int64_t fence_ = 0;
  MonoTime saved_at_{};
  MirrorState state_;
  bool state_expired_ = false;
  std::string other_owner_;
  int64_t seen_record_ = -1;  // The other owner's last record, and since when it has been the last.
  MonoTime seen_since_{};
  std::map<std::string, std::shared_ptr<QueueCopier>> copiers_;  // Keyed like MirrorState::queues.
  std::map<std::pair<std::string, int32_t>, CopyMap> maps_;
  std::map<std::string, QueueRanges> ranges_;
};

}  // namespace orbitmq::tools
