// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/ids.h"
#include "common/base/mutex.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Counts the messages that were gone before a group had committed them (decision 0202). Whatever takes a
// group past such messages reports them here, so a loss may be reported several times and in any order.
//
// Threads: any. Invariants:
//   1. On a master, no committed offset passes a deleted message without that message being counted.
//   2. A process counts a message at most once for each group.
class GapLedger final {
 public:
  enum class Cause : uint8_t { kRetention, kPurge, kCorruption };
  struct Reader {
    std::string group;
    QueueKey queue;
    friend auto operator<=>(const Reader&, const Reader&) = default;
  };
  // Numbers of messages by "topic@group". The losses of a lite queue are under its parent.
  using Counts = std::map<std::string, int64_t>;

  // Offsets that move before this call count nothing. Call it once, before requests are served. `queues` must
  // outlive all later calls.
  void Watch(store::QueueReader& queues, std::function<bool()> is_master);

  // Counts a gap that the group skips.
  void Count(const Reader& reader, store::OffsetRange gap, Cause cause);
  // Like Count, for a group that pops. Its consumers do not know their offsets, so the gap is also kept for
  // TakeNotices.
  void CountPopped(const Reader& reader, store::OffsetRange gap, Cause cause);
  // The same for the deleted messages from `from` on.
  void CountPoppedToStart(const Reader& reader, int64_t from) {
    CountPopped(reader, {{from}, RangeOf(reader.queue).min}, Cause::kRetention);
  }
  // The same for a message in flight that can no longer be read.
  void CountUnreadable(const Reader& reader, QueueOffset at) {
    CountPopped(reader, {at, at + 1},
                at < RangeOf(reader.queue).min ? Cause::kRetention : Cause::kCorruption);
  }
  // These two count the gaps of a read at `from`. The first counts nothing below `count_from`, and returns
  // all gaps for the response (proto::Gap).
  std::optional<std::string> CountPull(const Reader& reader, const store::QueueSlice& slice, QueueOffset from,
                                       QueueOffset count_from);
  void CountPop(const Reader& reader, const store::QueueSlice& slice, QueueOffset from);
  // Call it after a committed offset has changed.
  void OnMoved(std::string_view group, const QueueKey& queue, std::optional<int64_t> from, int64_t to);
  // Counts the deleted messages from `committed` on, which the group has yet to skip. A slave calls Inherit
  // instead, because its master may still have them.
  void CountAhead(const Reader& reader, int64_t committed);
  // Leaves the messages that are gone now out of CountAhead, because an earlier process or another replica
  // has reported them. They still count when the group skips them, in case it has not.
  void Inherit(const Reader& reader, int64_t committed);

  // Returns the gaps of CountPopped that are yet to be reported to a consumer of the topic (proto::Gap).
  std::optional<std::string> TakeNotices(const std::string& group, const std::string& topic);
  // What has been counted since the last call.
  std::map<Cause, Counts> TakeRecent();
  Counts Totals() const;
  void RemoveTotals(const std::function<bool(const std::string& key)>& is_obsolete);

  // The queues of the topic, including its lite queues, will start again at offset 0.
  void ForgetTopic(std::string_view topic);
  void ForgetGroup(std::string_view group);
  // Forgets the readers that no longer exist, or whose queues have started again.
  void Prune(const std::function<bool(const Reader&)>& exists);

 private:
  class OffsetSet final {
   public:
    // Returns how many of the offsets are new.
    int64_t Add(store::OffsetRange range);
    const std::map<int64_t, int64_t>& ranges() const { return ranges_; }

   private:
    std::map<int64_t, int64_t> ranges_;  // The end by the beginning. They do not touch.
  };
  struct Entry {
    OffsetSet settled;  // Counted, or deleted before the group wanted them.
    int64_t inherited_end = 0;
  };
  using Notices = std::map<QueueKey, OffsetSet>;

  store::OffsetRange RangeOf(const QueueKey& queue) const;

  store::QueueReader* queues_ = nullptr;
  std::function<bool()> is_master_;
  mutable Mutex mutex_;
  std::map<QueueKey, std::map<std::string, Entry>> entries_ ORBITMQ_GUARDED_BY(mutex_);  // Then by group.
  // By group, and the topic that its consumers pop.
  std::map<std::pair<std::string, std::string>, Notices> notices_ ORBITMQ_GUARDED_BY(mutex_);
  Counts totals_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<Cause, Counts> recent_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
