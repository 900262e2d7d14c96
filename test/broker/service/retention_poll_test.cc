// SPDX-License-Identifier: Apache-2.0
// How often a RetentionHold polls a service that is slow to answer.
#include "broker/service/retention_hold.h"
#include "test/store/store_fixture.h"

namespace orbitmq::broker {
namespace {

// Simulated time stands still during a task, so the hold gets a clock that its service can advance.
class RetentionPollTest : public store::StoreTest, private Env, private Clock {
 protected:
  void TearDown() override { executor_->Stop(); }

  // Each answer takes a second. The log ends in an unflushed record, as it usually does under load.
  void ExpireSegment(SegmentUse answer) {
    options.flush_mode = store::FlushMode::kAsync;
    Open();
    executor_ = NewExecutor({"service"});
    const auto prepare_deletion = [this, answer](const SegmentRange&) {
      ++polls_;
      work_ += std::chrono::seconds(1);
      return answer;
    };
    hold_.emplace(RetentionHold::Dependencies{*this, *executor_, store(), terms_, "test", prepare_deletion});
    for (int i = 0; i < 20; ++i) Append({.body = std::string(1000, 'x')});
    RunFor(std::chrono::seconds(20));
    SetClockSkew(std::chrono::hours(73));
    Append({});
    store().DeleteExpired();
    RunFor(std::chrono::seconds(18));
  }

  int polls_ = 0;

 private:
  MonoTime Monotonic() const override { return scheduler_.now() + work_; }
  WallTime Wall() const override { return {}; }
  Clock& clock() override { return *this; }
  Random NewRandom(std::string_view use) override { return env_->NewRandom(use); }
  FileSystem& files() override { return env_->files(); }
  Network& network() override { return env_->network(); }
  std::unique_ptr<Executor> NewExecutor(ExecutorOptions of) override {
    return env_->NewExecutor(std::move(of));
  }
  Logger& log() override { return env_->log(); }
  const ProcessIdentity& identity() const override { return env_->identity(); }

  Duration work_{};
  MasterTerms terms_;
  std::unique_ptr<Executor> executor_;
  std::optional<RetentionHold> hold_;
};

TEST_F(RetentionPollTest, SlowServiceNeedsTheSegment_IsPolledRarely) {
  ExpireSegment(SegmentUse::kPending);
  EXPECT_EQ(polls_, 1);
  EXPECT_EQ(store().watermarks().min.value, 0);
}

TEST_F(RetentionPollTest, SlowServiceIsDone_SegmentWaitsOnlyForTheFlush) {
  ExpireSegment(SegmentUse::kSuperseded);
  EXPECT_EQ(polls_, 1);
  EXPECT_EQ(store().watermarks().min.value, options.segment_bytes);
}

}  // namespace
}  // namespace orbitmq::broker
