// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "broker/service/master_services.h"
#include "broker/stats/lag.h"
#include "common/base/snapshot_cell.h"
#include "remoting/protocol/bodies/cluster/lite_reports.h"

namespace orbitmq::broker {

// The parent of a lite group; empty for any other name.
std::string ParentOfGroup(const GroupTable& groups, std::string_view group);

// A group's progress in one lite topic.
struct LiteProgress {
  int64_t begin = 0;      // The oldest message that is not acknowledged.
  int64_t delivered = 0;  // The first one that has not been delivered.
  int64_t end = 0;
  int64_t in_flight = 0;

  static LiteProgress Of(const QueuePosition& position, const store::OffsetRange& range);
  int64_t lag() const { return end - delivered + in_flight; }
  // One of proto::lite_state, for a lite topic that has messages.
  const char* State(bool subscribed) const;
};

// The sums over the lite topics that a group subscribes to or has an offset for.
struct LiteGroupLag {
  std::string parent{};
  bool online = false;
  int64_t end = 0;
  Lag lag{};
  proto::LiteGroupSummary summary{};
  std::vector<proto::LiteTopicLag> largest{};  // Both have at most proto::kLiteTopKMax entries, sorted.
  std::vector<proto::LiteTopicLag> oldest{};
};

struct LiteLagSnapshot {
  struct Parent {
    int64_t lite_topics = 0;  // Those that have messages.
    int64_t unclaimed_messages = 0;
    int64_t received = 0;  // LiteLag::ReceivedBy when the pass began.
  };
  std::map<std::string, Parent, std::less<>> parents;
  std::map<std::string, LiteGroupLag, std::less<>> groups;
  int64_t light_queues = 0;
  // False on a broker that does not serve pops. The lag then omits lite topics that only a subscription
  // claims.
  bool knows_subscriptions = true;
  MonoTime began{};  // When the pass began.
};

// Measures the lag of all lite groups in one pass over the lite queues, which every report shares. A pass
// runs in short steps, and a large one is followed by a pause in proportion to its size.
//
// Finding a message's age may read from disk. Each pass does so for the lite topics that the previous one has
// listed, and for a limited share of the others in turn, so an age can be too low for a while.
//
// Threads: the admin executor; snapshot() from any.
class LiteLag final {
 public:
  struct Dependencies {
    const Clock& clock;
    Executor& admin;
    const SnapshotCell<BrokerOptions>& options;
    const TopicTable& topics;
    const GroupTable& groups;
    const ConsumerOffsets& offsets;
    store::MessageStore& store;
    MasterServices& services;
  };
  explicit LiteLag(Dependencies deps);
  ~LiteLag();

  // Starts a pass if one is due. Call it periodically.
  void Poll();
  // Calls `then`, possibly inline, once the snapshot is as recent as is affordable: after a new pass if
  // passes are small, or if the snapshot lacks a parent or a lite group.
  void WhenMeasured(Task then);
  std::shared_ptr<const LiteLagSnapshot> snapshot() const { return snapshot_.Get(); }
  // A number that grows with every message to the parent.
  int64_t ReceivedBy(const std::string& parent) const;

 private:
  class Pass;
  LiteLagSnapshot ListSubjects() const;
  void Start();
  void Step();
  void Finish();

  const Dependencies deps_;
  SnapshotCell<LiteLagSnapshot> snapshot_;
  std::unique_ptr<Pass> pass_;
  std::vector<Task> after_this_pass_;
  std::vector<Task> after_next_pass_;
  bool large_ = false;
  MonoTime pause_end_{};
  uint64_t pass_count_ = 0;
  uint64_t lookup_stride_ = 1;
  // Where a lite queue starts if a group lags in it without an offset. The key is the hash of both names.
  std::unordered_map<size_t, int64_t> starts_without_offset_;
};

}  // namespace orbitmq::broker
