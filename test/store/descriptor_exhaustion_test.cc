// SPDX-License-Identifier: Apache-2.0
// The process temporarily runs out of file descriptors, for example because of a connection flood. No message
// may be lost, readers must not skip temporarily unreadable messages, and the store must resume
// automatically.
#include "common/env/exhausted_resource.h"
#include "test/store/faulty_harness.h"

namespace orbitmq::store {
namespace {

using std::chrono::seconds;

class DescriptorExhaustionTest : public testing::Test {
 protected:
  void Begin() {
    plan_->fault = {.at = plan_->calls + 1,
                    .error = Fault::Error::kDescriptors,
                    .persistence = Fault::Persistence::kPermanent};
  }
  void End() { plan_->fault = {}; }

  std::shared_ptr<FaultyFiles::Plan> plan_ = std::make_shared<FaultyFiles::Plan>();
  FaultyHarness live_{plan_};
};

TEST_F(DescriptorExhaustionTest, Writes_NoDescriptors_ResumeAutomatically) {
  live_.Open();
  live_.AppendMany(100, {.keys = "key"});
  live_.RunFor(seconds(6));
  Begin();
  std::optional<Status> rejected;
  int stored = 100;
  // Append until the log needs a new segment file.
  while (!rejected && stored < 2000) {
    const auto receipt = live_.Await(live_.Send({.body = StrCat("m", stored), .keys = "key"}));
    receipt.ok() ? void(++stored) : void(rejected = receipt.status());
  }
  ASSERT_TRUE(rejected.has_value());
  EXPECT_EQ(ExhaustedResourceOf(*rejected), ExhaustedResource::kDescriptors) << rejected->ToString();
  EXPECT_NE(rejected->text().find("LimitNOFILE"), std::string_view::npos) << rejected->ToString();
  live_.RunFor(seconds(30));  // Several checkpoints fail.
  EXPECT_FALSE(live_.store().writable().fatal());
  End();
  live_.RunFor(seconds(5));
  EXPECT_TRUE(live_.store().writable().ok()) << live_.store().writable().ToString();
  live_.Append({.body = StrCat("m", stored)});
  live_.ExpectQueue("T", 0, NumberedBodies(stored + 1));
  ASSERT_TRUE(live_.Close().ok());
}

TEST_F(DescriptorExhaustionTest, Reads_NoDescriptors_SkipNoMessages) {
  live_.Open();
  live_.AppendMany(100, {});
  ASSERT_TRUE(live_.Close().ok());
  live_.ResetWrappers();
  live_.Open();  // No queue file is open yet.
  Begin();
  const QueueSlice slice = live_.store().Read({"T", 0}, {0}, {}, nullptr);
  EXPECT_EQ(slice.record_count, 0);
  EXPECT_EQ(slice.next_begin.value, 0) << "the consumer would skip messages";
  End();
  EXPECT_EQ(live_.Bodies("T", 0), NumberedBodies(100));
}

// A single EIO, for example from a network disk, must be as harmless as a lack of descriptors.
class ReadErrorTest : public DescriptorExhaustionTest {
 protected:
  void SetUp() override {
    live_.Open();
    live_.AppendMany(10, {.keys = "key"});
    // Recovery dispatches only the last segments again.
    for (int i = 0; i < 10; ++i) live_.Append({.topic = "Other", .body = std::string(7000, 'x')});
    ASSERT_TRUE(live_.Close().ok());
    closed_.CloneFrom(live_.disk());
  }
  void RestartProcess() {
    live_.Crash(sim::SimEnv::Loss::kProcess);
    live_.ResetWrappers();
    live_.disk().CloneFrom(closed_);
    live_.StartProcess();
    plan_->first_failure.clear();
  }

  sim::SimDisk closed_{0};
};

TEST_F(ReadErrorTest, Read_AnyCallFails_SkipsNoMessages) {
  // Opening the queue file, reading it, and reading the log.
  for (uint64_t call = 1; call <= 3; ++call) {
    RestartProcess();
    live_.Open();
    plan_->fault = {.at = plan_->calls + call};
    const QueueSlice slice = live_.store().Read({"T", 0}, {0}, {}, nullptr);
    End();
    EXPECT_EQ(slice.next_begin.value, slice.record_count) << plan_->first_failure;
    EXPECT_EQ(live_.Bodies("T", 0), NumberedBodies(10));
  }
}

TEST_F(ReadErrorTest, Open_QueueFileIsUnreadable_DoesNotShortenTheQueue) {
  for (uint64_t call = 1;; ++call) {
    RestartProcess();
    // Without the exact checkpoint, recovery finds the end of each queue in its files.
    live_.RemoveTree(live_.options.root + "/orbitmq");
    plan_->fault = {.at = plan_->calls + call};
    const Status opened = live_.TryOpen();
    End();
    if (plan_->first_failure.empty()) break;
    if (!opened.ok() || plan_->first_failure.find("consumequeue/T") == std::string::npos) continue;
    EXPECT_EQ(live_.Bodies("T", 0), NumberedBodies(10)) << plan_->first_failure;
  }
}

}  // namespace
}  // namespace orbitmq::store
