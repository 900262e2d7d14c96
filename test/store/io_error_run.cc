// SPDX-License-Identifier: Apache-2.0
#include "test/store/io_error_run.h"

#include <algorithm>

namespace orbitmq::store {
namespace {
using std::chrono::seconds;
constexpr int kOpensMax = 3;
// The store must resume within this time after space or descriptors become available.
constexpr Duration kResumeTimeout = seconds(5);
}  // namespace

IoErrorRun::IoErrorRun(Options options)
    : options_(std::move(options)),
      plan_(std::make_shared<FaultyFiles::Plan>()),
      harness_(std::make_unique<FaultyHarness>(plan_)) {
  plan_->fault = options_.fault;
  RandomWorkload::SetOptions(harness_->options, options_.mode);
}

IoErrorRun::~IoErrorRun() = default;

bool IoErrorRun::Open() {
  for (int i = 0; i < kOpensMax; ++i) {
    const Status opened = harness_->TryOpen();
    if (opened.ok()) return true;
    all_opens_succeeded_ = false;
    if (opened.text().empty()) violations_.push_back("open failed without a reason");
    // Restart the process, as an operator would.
    harness_->Crash(StoreHarness::Loss::kProcess);
    harness_->ResetWrappers();
    unchecked_loss_ = std::max(unchecked_loss_, Loss::kProcess);
  }
  return false;
}

void IoErrorRun::Send(int count) {
  if (!harness_->is_open()) return;
  const size_t before = history_.sent().size();
  for (int i = 0; i < count; ++i) {
    history_.Send(*harness_, {.queue = {StrCat("topic", i % 3), i % 2}, .count = i % 5 == 4 ? 3 : 1});
  }
  if (!history_.AwaitAll(*harness_)) violations_.push_back("an append did not complete");
  for (size_t i = before; i < history_.sent().size(); ++i) {
    const Sent& sent = history_.sent()[i];
    if (sent.outcome == Outcome::kAcked) continue;
    all_writes_succeeded_ = false;
    if (sent.error.text().empty()) violations_.push_back("an append was rejected without a reason");
  }
}

void IoErrorRun::CloseStore() {
  if (!harness_->is_open()) return;
  const bool healthy = harness_->store().writable().ok();
  const Status closed = harness_->Close();
  harness_->ResetWrappers();
  history_.ProcessDied();
  if (!closed.ok()) unchecked_loss_ = std::max(unchecked_loss_, Loss::kProcess);
  if (!closed.ok() && closed.text().empty()) violations_.push_back("close failed without a reason");
  if (!closed.ok() && healthy && plan_->first_failure.empty()) {
    violations_.push_back(StrCat("close failed without a fault: ", closed.ToString()));
  }
}

std::vector<std::string> IoErrorRun::Run() {
  if (Open()) {
    Send(12);
    harness_->RunFor(seconds(1));
    Send(70);  // Rolls a few segments.
    harness_->RunFor(seconds(1));
    (void)history_.DeleteTopic(*harness_, "topic2");
    harness_->RunFor(seconds(1));
    Send(10);
    harness_->RunFor(seconds(30));  // The first files expire.
    Send(10);
    CloseStore();
  }
  if (Open()) {
    Send(10);
    harness_->RunFor(std::chrono::milliseconds(300));
    Send(10);
    history_.NoteFlushed(*harness_);
    harness_->Crash(StoreHarness::Loss::kProcess);
    harness_->ResetWrappers();
    history_.ProcessDied();
    unchecked_loss_ = std::max(unchecked_loss_, Loss::kProcess);
  }
  if (Open()) {
    Send(10);
    CheckWritesResume();
    CloseStore();
  }
  CheckAfterRestart();
  return violations_;
}

void IoErrorRun::CheckWritesResume() {
  if (options_.fault.error == Fault::Error::kIo) return;
  plan_->fault.at = 0;
  // A failed sync stops the store permanently. After any other error it waits for space.
  if (plan_->first_failure_was_sync || plan_->failure_counts.contains("fdatasync") ||
      plan_->failure_counts.contains("fsync"))
    return;
  harness_->RunFor(kResumeTimeout);
  const size_t before = history_.sent().size();
  Send(3);
  for (size_t i = before; i < history_.sent().size(); ++i) {
    const Sent& sent = history_.sent()[i];
    if (sent.outcome == Outcome::kAcked) continue;
    violations_.push_back(
        StrCat("writes are still rejected 5 s after the shortage ended: ", sent.error.ToString()));
    return;
  }
}

void IoErrorRun::CheckAfterRestart() {
  plan_->fault.at = 0;
  if (harness_->is_open()) {
    harness_->Crash(StoreHarness::Loss::kProcess);
    harness_->ResetWrappers();
    unchecked_loss_ = std::max(unchecked_loss_, Loss::kProcess);
  }
  history_.ProcessDied();
  if (const Status opened = harness_->TryOpen(); !opened.ok()) {
    violations_.push_back(StrCat("cannot open the store without faults: ", opened.ToString()));
    return;
  }
  StoreOracle oracle(*harness_, history_);
  oracle.AllowLaggingMinOffsets();
  for (std::string& violation : oracle.Check(std::max(unchecked_loss_, Loss::kProcess))) {
    violations_.push_back(std::move(violation));
  }
  if (!violations_.empty()) return;
  for (std::string& violation : oracle.CheckAcceptsWrites()) violations_.push_back(std::move(violation));
}

}  // namespace orbitmq::store
