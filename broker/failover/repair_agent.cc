// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/repair_agent.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "store/api/archive.h"
#include "store/api/self_repair.h"

namespace orbitmq::broker {
namespace {

using store::RepairKind;

constexpr Duration kSyncSampleInterval = std::chrono::milliseconds(900);
constexpr Duration kSyncSampleAgeMax = std::chrono::seconds(30);
constexpr size_t kSyncSamplesMin = 3;
constexpr size_t kSyncSamplesMax = 9;
// A disk that keeps failing is better left read-only, where it alerts, than in a restart loop.
constexpr Millis kRepeatedRestartDelay = std::chrono::minutes(5);

}  // namespace

void RepairAgent::Update(const ControllerView& view) {
  CHECK_ON(deps_.loop);
  if (view.own_id == 0 || view.apache_controllers) return;
  const MonoTime now = deps_.env.clock().Monotonic();
  store::SelfRepair& repairs = deps_.store.self_repair();
  SampleSyncs(now);
  slow_replica_.store(view.slow_replica);
  const bool slow = view.slow_replica == view.own_id;
  if (!has_slow_disk_.exchange(slow) && slow) {
    repairs.Record(RepairKind::kSlowDisk,
                   StrCat("stood aside, because its syncs took ", sync_micros_.load() / 1000,
                          " ms, far longer than those of the other replicas"));
  }

  const bool left_behind = view.master != 0 && !view.in_sync.sync_state_set.contains(view.own_id);
  store::LeaderRetention leader;
  if (left_behind) leader = {view.master_log_begin, view.master_archived_end};
  // What a master lacked when it was elected is no decision of the group, and may yet make it hand over.
  if (std::exchange(master_epoch_, view.epoch) != view.epoch) master_first_begin_ = view.master_log_begin;
  if (view.master_log_begin > master_first_begin_) leader.deleted_below = view.master_log_begin;
  deps_.store.replication().SetLeaderRetention(leader);

  if (view.master == view.own_id) {
    // Uploads stop, and so no longer fail, during the handover.
    could_not_upload_ = deps_.store.archive().upload_health() == store::UploadHealth::kFailing ||
                        (could_not_upload_ && view.hand_over);
  } else if (std::exchange(could_not_upload_, false)) {
    repairs.Record(RepairKind::kUpload, "handed over, because it could not upload to tiered storage");
  }

  if (const Status writable = deps_.store.writable(); writable.fatal()) HandleStoreFailure(writable, now);
}

// The median ignores both a single stall and a short lull.
void RepairAgent::SampleSyncs(MonoTime now) {
  if (now - sync_totals_.time < kSyncSampleInterval) return;
  const Histogram& times = deps_.store.StageTimes(store::AppendStage::kSync);
  const SyncTotals before =
      std::exchange(sync_totals_, {now, static_cast<int64_t>(times.count()), times.sum()});
  if (const int64_t count = sync_totals_.count - before.count; count > 0)
    sync_samples_.push_back({now, (sync_totals_.micros - before.micros) / count});
  while (sync_samples_.size() > kSyncSamplesMax ||
         (!sync_samples_.empty() && now - sync_samples_.front().time > kSyncSampleAgeMax)) {
    sync_samples_.pop_front();
  }
  std::vector<int64_t> means;
  for (const SyncSample& sample : sync_samples_) means.push_back(sample.mean_micros);
  std::ranges::sort(means);
  sync_micros_.store(means.size() < kSyncSamplesMin ? -1 : means[means.size() / 2]);
}

void RepairAgent::HandleStoreFailure(const Status& failure, MonoTime now) {
  const auto request_exit = deps_.options.Get()->request_exit;
  if (!exit_at_) {
    store::SelfRepair& repairs = deps_.store.self_repair();
    const store::RepairSummary previous = repairs.summaries()[static_cast<size_t>(RepairKind::kRestart)];
    const bool repeated = deps_.env.clock().Wall() - previous.last_time < 2 * kRepeatedRestartDelay;
    const Millis delay = repeated ? kRepeatedRestartDelay : Millis(0);
    exit_at_ = now + delay;
    repairs.Record(RepairKind::kRestart,
                   StrCat("exits in ", delay.count() / 1000, " s to be restarted: ", failure.text()));
  }
  // The next process must not be taken for one that has every acknowledged record.
  if (!failure_marked_ && !std::exchange(marking_failure_, true)) {
    auto on_marked = lifetime_.GuardOn(deps_.loop, [this](const Status& marked) {
      marking_failure_ = false;
      failure_marked_ = marked.ok();
    });
    deps_.disk.Post([&boot = deps_.boot, on_marked = std::move(on_marked)]() mutable {
      on_marked(boot.MarkStoreFailed());
    });
  }
  if (!failure_marked_ || now < *exit_at_ || !request_exit) return;
  exit_at_ = kNever;
  deps_.env.log().Error("exiting, because the store has failed; it recovers when the broker is restarted");
  request_exit();
}

void RepairAgent::AddTo(proto::BrokerStatusHeader& heartbeat) const {
  if (const int64_t micros = sync_micros_.load(); micros >= 0) heartbeat.sync_micros = micros;
  const store::UploadHealth uploads = deps_.store.archive().upload_health();
  heartbeat.cannot_upload = uploads == store::UploadHealth::kFailing;
  heartbeat.reaches_archive = uploads == store::UploadHealth::kReachable;
}

}  // namespace orbitmq::broker
