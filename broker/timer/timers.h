// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "broker/message/put_hooks.h"
#include "broker/metadata/persisted_file.h"
#include "broker/service/master_services.h"
#include "broker/timer/timer_checkpoint.h"
#include "broker/timer/timer_delivery.h"
#include "broker/timer/timer_index.h"
#include "broker/timer/timer_listing.h"
#include "broker/timer/timer_metrics.h"
#include "broker/timer/timer_rate_limiter.h"
#include "common/env/coalesced_task.h"
#include "common/env/lifetime.h"
#include "common/env/log_throttle.h"
#include "common/message/recall_handle.h"
#include "remoting/protocol/headers/message.h"

namespace orbitmq::broker {

// The service for timer messages and recalls (decision 0093). It schedules three components: TimerIndex
// indexes new records, TimerDelivery processes those that are due or whose segment is expiring, and
// TimerCheckpoint shares progress with other brokers. A slave keeps its index up to date so that it can take
// over.
//
// Threads: see MasterService. The work runs on the service's own executor, and only while something is
// pending.
// Invariants:
//   1. A segment is released only after its pending records have been re-appended.
//   2. A message is not delivered between the acceptance of its recall and the indexing of that recall.
//   3. A recall is appended only in the term that accepted it, because invariant 2 binds no other term.
class Timers final : public MasterService {
 public:
  static Result<std::unique_ptr<Timers>> Load(Dependencies deps);
  explicit Timers(Dependencies deps);

  void Attach(store::MessageStore& store, store::LogAppender& copies) override;
  void Begin() override;
  void End() override;
  void WhenDrained(Task then) override;
  SegmentUse PrepareSegmentDeletion(const SegmentRange& file) override;
  void Arrived(const store::Arrival& arrival) override;
  void TimeSkipped(Duration /*span*/) override { step_task_.Signal(); }
  void Save(Completion<Done> done) override;
  Status ClampToLog(store::MessageStore& store) override;
  std::span<const int32_t> codes() const override;
  void Serve(net::ServerRequest request) override;
  std::span<const ServiceTable> tables() const override;
  Status SyncFromMaster(int32_t code, const proto::Command& reply) override;
  void OnMasterChanged() override {}
  size_t MergeFromSlave(int32_t code, const proto::Command& reply) override;
  std::map<std::string, std::string> RuntimeInfo() const override { return metrics_.RuntimeInfo(); }
  void AddMetrics(Exposition& scrape, const MetricLabels& node) const override {
    metrics_.AddTo(scrape, node);
  }
  void RemoveMetrics(DeletedNames& deleted) override { metrics_.RemoveDeleted(deleted); }

 private:
  using Role = TimerDelivery::Role;
  // A checkpoint position that becomes valid once the log is flushed up to `log_end`.
  struct PendingCheckpoint {
    TimerCheckpoint::Position position;
    int64_t floor = 0;
    LogOffset log_end;
  };
  struct ExpiringSegment {
    SegmentRange file;
    int64_t queue_end = 0;        // All of the segment's timer records are below this queue offset.
    bool all_reappended = false;  // The segment holds no more pending records.
  };
  // Tracks segments that had to be re-appended almost entirely. If that covers the whole log, re-appending
  // pauses.
  struct ReappendBackoff {
    int64_t bytes = 0;  // The total size of consecutive such segments.
    MonoTime pause_until{};
    LogOffset resume_at{};  // The pause ends early once other messages extend the log to this offset.
  };
  struct Listing {
    TimerListing work;
    net::ServerRequest request;
  };
  struct Listings {
    std::list<Listing> in_progress;
    CoalescedTask task;
  };
  // A request to recall a message, or to complete its move to the replica group `moved_to`.
  struct RecallRequest {
    RecallTarget target;
    std::string moved_to;
    net::ServerRequest request;
  };
  std::optional<Role> CurrentRole() const;
  int64_t QueueEnd() const;
  Progress Step();
  Result<Progress> Work(Role role);
  Status OpenIndex(Role role);
  void CloseIndex();
  Status ApplyMasterProgress();
  TimerRateLimiter::Load LoadAt(int64_t now_ms) const;
  Result<Progress> DeliverDue();
  Result<Progress> ReappendExpiring();
  void UpdateReappendBackoff(int64_t file_bytes);
  bool ReappendPaused();
  Status Checkpoint();
  bool checkpoint_stale() const;
  Status ApplyCheckpointIfFlushed();
  PendingCheckpoint CurrentPosition();
  void UpdateMetrics();
  void WakeIn(Duration span);
  void FinishTerm();
  void List(net::ServerRequest request);
  Progress StepListing();
  void Recall(net::ServerRequest request);
  void StoreRecall(RecallRequest pending, bool indexed);
  std::optional<PutRejection> CheckRecall(const proto::RecallMessageRequestHeader& header,
                                          const Result<RecallTarget>& target) const;

  Dependencies deps_;
  const TimerWheel wheel_;
  store::MessageStore* store_ = nullptr;
  store::LogAppender* copies_ = nullptr;
  TimerMetrics metrics_;
  TimerCheckpoint checkpoint_;
  PersistedFile metrics_file_;              // For an Apache broker that later opens this store.
  int64_t saved_metrics_version_ = 0;       // The metrics version last saved.
  std::atomic<int64_t> log_time_ms_{0};     // The store time of the last dispatched record.
  std::atomic<bool> has_new_input_{false};  // The timer topic or the unlogged progress has grown.
  std::shared_ptr<const MasterTerm> term_ = deps_.terms.latest();
  // Set and reset together. Re-created on every role change and after every error.
  std::optional<TimerIndex> index_;
  std::optional<TimerDelivery> delivery_;
  uint64_t generation_ = 0;  // The log's generation, to detect a truncation.
  MonoTime reopen_at_{};
  std::multiset<int64_t> unindexed_recall_times_;   // Due times of recalls that are not indexed yet.
  std::multimap<int64_t, int64_t> stored_recalls_;  // The subset already stored, keyed by queue offset.
  std::optional<ExpiringSegment> expiring_segment_;
  ReappendBackoff reappend_backoff_;
  TimerRateLimiter limiter_;
  LogThrottle limiter_log_throttle_;
  bool reappend_next_ = false;  // Deliveries and re-appends alternate.
  std::optional<PendingCheckpoint> pending_checkpoint_;
  MonoTime next_checkpoint_at_{};
  MonoTime activity_ends_at_{};  // A position captured after this time covers all activity so far.
  std::vector<Task> after_end_;
  Timer end_timer_;
  MonoTime wake_at_ = kNever;
  Timer wake_timer_;
  CoalescedTask step_task_;
  Listings listings_;
  Lifetime term_lifetime_;  // Renewed by Begin.
};

}  // namespace orbitmq::broker
