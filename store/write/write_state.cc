// SPDX-License-Identifier: Apache-2.0
#include "store/write/write_state.h"

#include "common/base/reason.h"
#include "common/base/strings.h"
#include "common/env/exhausted_resource.h"

namespace orbitmq::store {

Status WriteState::Check(DiskBudget disk_budget) const {
  const uint32_t bits = bits_.load(std::memory_order_acquire);
  if (bits == 0) [[likely]]
    return {};
  if (bits == kPaused && disk_budget == DiskBudget::kIncludeReserve) return {};
  const MutexLock lock(mutex_);
  if ((bits & kFailed) != 0) return failure_;
  if ((bits & kClosing) != 0) return {StatusCode::kFailedPrecondition, "the message store is shutting down"};
  return pause_;
}

void WriteState::Fail(const Status& why) {
  Status failure;
  {
    const MutexLock lock(mutex_);
    if ((bits_.load(std::memory_order_relaxed) & kFailed) != 0) return;
    failure = failure_ =
        why.Annotate("the message store has failed; fix the cause and restart the broker").WithFatal();
    bits_.fetch_or(kFailed, std::memory_order_release);
  }
  log_.Error("the message store is now read-only", {{"error", failure.ToString()}});
}

Status WriteState::failure() const {
  const MutexLock lock(mutex_);
  return failure_;
}

Status WriteState::DescribeExhaustion(const Status& why) {
  const ExhaustedResource exhausted = ExhaustedResourceOf(why);
  const std::string remedy =
      exhausted == ExhaustedResource::kDiskSpace && describe_disk_ ? StrCat("; ", describe_disk_())
      : exhausted == ExhaustedResource::kDescriptors ? "; raise the open file limit (LimitNOFILE, ulimit -n)"
                                                     : "";
  return Status(StatusCode::kResourceExhausted, StrCat(NameOf(exhausted), ": ", why.text(), remedy))
      .WithReason(exhausted == ExhaustedResource::kDiskSpace ? Reason::kDiskFull : why.reason())
      .WithRetriable(true);
}

void WriteState::Pause(const Status& why, Cause cause) {
  const Status pause = cause == Cause::kRejectedBySystem ? DescribeExhaustion(why) : why;
  bool first = false;
  {
    const MutexLock lock(mutex_);
    pause_ = pause;
    if (cause == Cause::kAboveLimit) bits_.fetch_and(~kBySystem, std::memory_order_release);
    const uint32_t bits = cause == Cause::kAboveLimit ? kPaused : kPaused | kBySystem;
    first = (bits_.fetch_or(bits, std::memory_order_release) & kPaused) == 0;
  }
  if (first) log_.Error("writes are rejected", {{"status", pause.ToString()}});
}

void WriteState::Resume() {
  {
    const MutexLock lock(mutex_);
    if ((bits_.fetch_and(~(kPaused | kBySystem), std::memory_order_release) & kPaused) == 0) return;
    pause_ = {};
  }
  log_.Info("writes are accepted again");
}

void WriteState::SetClosing() { bits_.fetch_or(kClosing, std::memory_order_release); }

}  // namespace orbitmq::store
