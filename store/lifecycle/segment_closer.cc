// SPDX-License-Identifier: Apache-2.0
#include "store/lifecycle/segment_closer.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "store/log/log_scanner.h"
#include "store/log/padding.h"

namespace orbitmq::store {
namespace {

// Together, they limit the padding to 100 MiB per second.
constexpr int64_t kClosingPaddingBytesMax = int64_t{1} << 20;
constexpr Duration kClosingStepDelay = std::chrono::milliseconds(10);
// After this long, a stalled disk or replica is polled less often.
constexpr Duration kClosingStallTime = std::chrono::seconds(1);

}  // namespace

void SegmentCloser::Start() {
  if (deps_.options.close_old_segments) Schedule(deps_.options.clean_interval);
}

void SegmentCloser::Schedule(Duration delay) {
  timer_ = deps_.disk_executor.PostAt(deps_.env.clock().Monotonic() + delay, [this] { Step(); });
}

bool SegmentCloser::IsDue(const SegmentFile& active) const {
  LogScanner scanner(deps_.commit_log, active.begin(), LogScanner::BodyChecks::kTrust);
  while (scanner.position() < deps_.commit_log.dispatched() && scanner.Next() == LogScanner::Found::kRecord) {
    if (!IsPadding(scanner.record()))
      return deps_.retention.WantsClosing(scanner.record().store_time, scanner.position());
  }
  return false;
}

void SegmentCloser::Step() {
  CHECK_ON(deps_.disk_executor);
  const auto active = deps_.commit_log.active();
  const bool leads = deps_.writes.role() == LogRole::kLeader;
  if (!leads || closing_ != active->begin() || padded_end_ > deps_.commit_log.appended()) closing_.reset();
  if (!closing_) {
    if (!leads || !IsDue(*active)) return Schedule(deps_.options.clean_interval);
    deps_.env.log().Info("closing a log file whose first message has expired", {{"file", active->path()}});
    closing_ = padded_end_ = active->begin();
  }
  if (std::min(deps_.commit_log.dispatched(), deps_.writes.acks().fully_replicated()) >= padded_end_)
    return AppendPadding(*active);
  const bool stalled = deps_.env.clock().Monotonic() - padded_at_ > kClosingStallTime;
  Schedule(stalled ? kClosingStallTime : kClosingStepDelay);
}

void SegmentCloser::AppendPadding(const SegmentFile& active) {
  PaddingRequest padding{.at = deps_.commit_log.appended()};
  // The last request does not fit, and so begins the next segment.
  padding.bytes = std::clamp(active.end() - padding.at - kFillerHeaderBytes,
                             PaddingBytesMin(deps_.options.record_crc), kClosingPaddingBytesMax);
  const bool all_seen = deps_.commit_log.dispatched() >= padding.at;
  padding.newest_message = newest_message_.load(std::memory_order_relaxed);
  if (!all_seen || padding.newest_message == WallTime{}) padding.newest_message = deps_.env.clock().Wall();
  auto done = [this, end = padding.at + padding.bytes](const Result<AppendReceipt>& appended) {
    padded_at_ = deps_.env.clock().Monotonic();
    if (appended.ok()) padded_end_ = end;
    Schedule(appended.ok() ? kClosingStepDelay : kClosingStepDelay * 10);
  };
  AppendRequest request;
  request.durability = Durability::kAppended;
  request.done = lifetime_.GuardOn(deps_.disk_executor, std::move(done));
  request.disk_budget = DiskBudget::kIncludeReserve;
  request.padding = std::make_unique<PaddingRequest>(padding);
  deps_.writes.Append(std::move(request));
}

}  // namespace orbitmq::store
