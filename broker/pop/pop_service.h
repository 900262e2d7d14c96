// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/pop/pop_polls.h"
#include "broker/service/master_services.h"
#include "common/base/mutex.h"
#include "common/env/coalesced_task.h"

namespace orbitmq::broker {

// The pop service. Consumers receive messages from any queue and acknowledge each one; a message that is not
// acknowledged in time is redelivered (decision 0172). This class accepts requests and drives five
// components: PopTracker tracks in-flight messages, PopJournal persists that state, PopPolls delivers
// messages, PopRetries handles acks and expiries, and LiteDelivery assigns lite topics to clients.
//
// Threads: see MasterService. Requests are decoded on the receiving thread and served in batches on the
// service's executor.
// Invariants:
//   1. A request succeeds only after the journal holds all state that the reply depends on, so only a broker
//      that can write its log serves pop.
//   2. The service does no work on a broker that has never served a pop.
//   3. While it serves requests, its executor never waits for the disk (decision 0172).
class PopService final : public MasterService {
 public:
  static Result<std::unique_ptr<PopService>> Load(Dependencies deps) {
    return std::make_unique<PopService>(std::move(deps));
  }
  explicit PopService(Dependencies deps);
  ~PopService() override;

  void Attach(store::MessageStore& store, store::LogAppender& copies) override;
  void Begin() override;
  void End() override;
  void WhenDrained(Task then) override;
  SegmentUse PrepareSegmentDeletion(const SegmentRange& file) override;
  bool never_used() const override { return !activated_.load(); }
  void Arrived(const store::Arrival& arrival) override;
  void TimeSkipped(Duration span) override;
  void Fetched(const std::string& topic) override;
  void Save(Completion<Done> done) override;
  std::span<const int32_t> codes() const override;
  void Serve(net::ServerRequest request) override;
  // All pop state is in the log, so there are no tables to replicate.
  std::span<const ServiceTable> tables() const override { return {}; }
  Status SyncFromMaster(int32_t /*code*/, const proto::Command& /*reply*/) override { return {}; }
  void OnMasterChanged() override {}
  size_t MergeFromSlave(int32_t /*code*/, const proto::Command& /*reply*/) override { return 0; }
  std::map<std::string, std::string> RuntimeInfo() const override;
  void AddMetrics(Exposition& scrape, const MetricLabels& node) const override;
  void ReadLiteSubscribers(LiteSubscriberReader read) override;

 private:
  // State that exists only while this broker is the master.
  struct Term;
  struct Job {
    net::ServerRequest request;
    PopOperation operation;
    SharedLimit::Reservation acks{};  // Against Limit::kQueuedAcks.
  };
  bool HasJournal() const;
  bool CanServe() const;
  void Signal();
  Progress Step();
  void DrainInbox();
  Job TakeNextJob();
  std::vector<ConsumerOffsets::RequestedChange> DrainOffsetChanges();
  // Returns when it must be called again.
  MonoTime PublishUsage();
  // These three return the time of the next step.
  MonoTime BeginTerm();
  MonoTime RunTermStep();
  MonoTime EndTerm();
  Status Recover(Term& term);
  void RunJob(Job job);
  // One for each PopOperation. The first argument is part of `job`.
  void Run(PopPoll& poll, Job& job);
  void Run(PopAcks& acks, Job& job);
  void Run(const PopRenewal& renewal, Job& job);
  void Run(const PopRelease& release, Job& job);
  void Run(const PopLeaseUpdate& lease, Job& job);
  void Run(const LiteChanges& changes, Job& job);
  void Run(const proto::GetInFlightRequestHeader& query, Job& job);
  void ReplyWhenReplicated(net::ServerRequest request, std::string body = {});
  bool ApplyOrReply(net::ServerRequest& request, const LiteChanges& changes);
  bool Ack(PopAcks& acks);
  void Renew(net::ServerRequest request, const PopRenewal& renewal);
  void ReleaseAllOf(const std::string& user);
  bool TakeOffsetChange(ConsumerOffsets::RequestedChange& change);
  void ApplyOffsetChange(ConsumerOffsets::RequestedChange change);
  void RejectJobs(const Status& error);

  Dependencies deps_;
  const RequestFilters filters_{deps_.options};
  store::MessageStore* store_ = nullptr;
  std::atomic<bool> activated_{false};
  std::atomic<bool> offsets_set_externally_{false};
  std::atomic<int64_t> in_flight_count_{0};
  std::atomic<int64_t> parked_count_{0};
  SnapshotCell<LimitUsage> in_flight_by_group_;  // Slightly out of date.
  SnapshotCell<LimitUsage> in_flight_by_user_;   // Likewise.
  MonoTime next_usage_snapshot_{};
  PopCounters counters_;
  PopArrivals arrivals_;
  Mutex mutex_;
  std::vector<Job> inbox_ ORBITMQ_GUARDED_BY(mutex_);
  std::vector<ConsumerOffsets::RequestedChange> offset_changes_ ORBITMQ_GUARDED_BY(mutex_);
  std::map<uint64_t, std::deque<Job>> jobs_;  // By connection id. Connections take turns.
  uint64_t last_served_peer_ = 0;
  std::vector<Job> deferred_acks_;  // Acks for messages that are being copied.
  std::optional<LogOffset>
      recovery_log_end_;  // Recovery waits until the log is dispatched up to this offset.
  Status recovery_failure_;
  MonoTime next_recovery_{};
  std::vector<Task> after_end_;
  MonoTime timer_deadline_ = kNever;
  Timer timer_;
  CoalescedTask step_task_;
  std::unique_ptr<Term> term_;
};

}  // namespace orbitmq::broker
