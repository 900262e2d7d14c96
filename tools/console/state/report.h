// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/mutex.h"
#include "tools/admin/client/cluster.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools::console {

// Collects what an operation of the admin library reports, for a response or for a job's progress.
// Threads: any.
class Report final : public AdminObserver {
 public:
  // The operation is interrupted once `stopping` is set, which must outlive the report.
  explicit Report(const std::atomic<bool>& stopping) : stopping_(stopping) {}

  using AdminObserver::Warn;
  void Warn(std::string_view text) override;
  void ReportIncomplete(const std::string& what) override { Warn(what); }
  void ReportServerFailure(const Status& status) override { Warn(status); }
  void ReportProgress(std::string_view text) override;
  void ReportStep(std::string_view text) override;
  void ReportPlannedChange(std::string_view what, const Endpoint& server) override;
  void ReportOutcomes(const ChangeOutcomes& outcomes) override;
  bool Interrupted() const override { return cancelled_ || stopping_; }

  // What the change does. It completes the sentence "This will ...".
  void set_description(std::string what);
  std::string description() const;

  // Has no effect on a job that has ended.
  void Cancel() {
    if (!finished()) cancelled_ = true;
  }
  std::vector<std::string> warnings() const;
  std::vector<std::string> steps() const;

  // For a job that works through `total` items.
  void SetTotal(int64_t total);
  enum class ItemResult : uint8_t { kSucceeded, kFailed };
  void AddOutcome(Json outcome, ItemResult result);
  // Ends a job, with the body that the response to a short request would have had.
  void Finish(bool succeeded, Json result);
  bool finished() const;
  Json::Members JobSummary() const;
  // The same with the job's outcomes from the index `first_outcome` on.
  Json::Members JobState(size_t first_outcome) const;

 private:
  Json::Members SummaryLocked() const ORBITMQ_REQUIRES(mutex_);

  const std::atomic<bool>& stopping_;
  std::atomic<bool> cancelled_{false};
  mutable Mutex mutex_;
  std::vector<std::string> warnings_ ORBITMQ_GUARDED_BY(mutex_);
  std::vector<std::string> steps_ ORBITMQ_GUARDED_BY(mutex_);
  std::string description_ ORBITMQ_GUARDED_BY(mutex_);
  std::string progress_ ORBITMQ_GUARDED_BY(mutex_);
  int64_t done_ ORBITMQ_GUARDED_BY(mutex_) = 0;
  std::optional<int64_t> total_ ORBITMQ_GUARDED_BY(mutex_);
  std::vector<Json> outcomes_ ORBITMQ_GUARDED_BY(mutex_);
  std::optional<bool> succeeded_ ORBITMQ_GUARDED_BY(mutex_);
  Json result_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::tools::console
