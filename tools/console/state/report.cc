// SPDX-License-Identifier: Apache-2.0
#include "tools/console/state/report.h"

#include <algorithm>
#include <span>
#include <utility>

#include "common/base/strings.h"
#include "tools/console/http/limits.h"

namespace orbitmq::tools::console {
namespace {

void AddDistinctLine(std::vector<std::string>& lines, std::string_view line) {
  if (lines.size() > limits::kConsoleReportLinesMax || std::ranges::contains(lines, line)) return;
  lines.emplace_back(lines.size() < limits::kConsoleReportLinesMax ? line : "the rest is omitted");
}

}  // namespace

void Report::Warn(std::string_view text) {
  const MutexLock lock(mutex_);
  AddDistinctLine(warnings_, text);
}

void Report::ReportProgress(std::string_view text) {
  const MutexLock lock(mutex_);
  progress_ = text;
}

void Report::ReportStep(std::string_view text) {
  const MutexLock lock(mutex_);
  AddDistinctLine(steps_, text);
}

void Report::ReportPlannedChange(std::string_view what, const Endpoint& server) {
  ReportStep(StrCat(server.ToString(), ": ", what));
}

void Report::ReportOutcomes(const ChangeOutcomes& outcomes) {
  if (outcomes.status().ok()) return;
  for (const ServerOutcome& outcome : outcomes.servers) {
    if (outcome.status.ok()) Warn(StrCat("only some servers failed; ", outcome.server, " did not"));
  }
}

std::vector<std::string> Report::warnings() const {
  const MutexLock lock(mutex_);
  return warnings_;
}

std::vector<std::string> Report::steps() const {
  const MutexLock lock(mutex_);
  return steps_;
}

void Report::SetTotal(int64_t total) {
  const MutexLock lock(mutex_);
  total_ = total;
}

void Report::AddOutcome(Json outcome, ItemResult result) {
  const MutexLock lock(mutex_);
  ++done_;
  if (outcomes_.size() < limits::kConsoleJobOutcomesMax * (result == ItemResult::kFailed ? 2 : 1))
    outcomes_.push_back(std::move(outcome));
}

void Report::Finish(bool succeeded, Json result) {
  const MutexLock lock(mutex_);
  succeeded_ = succeeded;
  result_ = std::move(result);
}

bool Report::finished() const {
  const MutexLock lock(mutex_);
  return succeeded_.has_value();
}

void Report::set_description(std::string what) {
  const MutexLock lock(mutex_);
  description_ = std::move(what);
}

std::string Report::description() const {
  const MutexLock lock(mutex_);
  return description_;
}

Json::Members Report::SummaryLocked() const {
  const char* state = !succeeded_   ? "running"
                      : cancelled_  ? "cancelled"
                      : *succeeded_ ? "succeeded"
                                    : "failed";
  return {{"state", state},        {"description", Json::TextOrNull(description_)},
          {"progress", progress_}, {"done", done_},
          {"total", total_},       {"result", result_}};
}

Json::Members Report::JobSummary() const {
  const MutexLock lock(mutex_);
  return SummaryLocked();
}

Json::Members Report::JobState(size_t first_outcome) const {
  const MutexLock lock(mutex_);
  Json::Members members = SummaryLocked();
  members.emplace_back(
      "outcomes", Json::ArrayOf(std::span(outcomes_).subspan(std::min(first_outcome, outcomes_.size()))));
  return members;
}

}  // namespace orbitmq::tools::console
