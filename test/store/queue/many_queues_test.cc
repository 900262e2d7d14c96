// SPDX-License-Identifier: Apache-2.0
// Startup and checkpoints of stores in which most queues are idle.
#include <malloc.h>

#include "store/queue/queue_offsets.h"
#include "store/queue/queue_table.h"
#include "test/store/store_fixture.h"

namespace orbitmq::store {
namespace {

class ManyQueuesTest : public StoreTest {};

// Any queue may have stale entries of lost records past its end. They are cleared in the background, and a
// clean shutdown leaves none.
TEST_F(ManyQueuesTest, StaleEntriesOfIdleQueues_AreClearedByCleanClose) {
  Open();
  for (int i = 0; i < 100; ++i) AppendMany(2, {.topic = "Many", .queue_id = i});
  RunFor(std::chrono::seconds(20));
  Crash(Loss::kProcess);
  StartProcess();
  std::string stale;
  EncodeUnit({{1 << 20}, 100, 7}, stale);
  for (int i = 0; i < 100; ++i) {
    Overwrite(StrCat("/store/consumequeue/Many/", i, "/00000000000000000000"), 60, stale);
  }
  Open();
  EXPECT_EQ(store().recovery().records_scanned, 0) << "the queue ends must come from the checkpoint";
  ASSERT_TRUE(Close().ok());
  StartProcess();
  for (int i = 0; i < 100; ++i) {
    const std::string units = ReadFile(StrCat("/store/consumequeue/Many/", i, "/00000000000000000000"));
    EXPECT_EQ(units.substr(40), std::string(units.size() - 40, '\0')) << i;
  }
}

// A checkpoint writes only the modified queues, but a restart recovers all of them.
TEST_F(ManyQueuesTest, Checkpoint_FewQueuesModified_IsSmallAndComplete) {
  Open();
  for (int i = 0; i < 200; ++i) AppendMany(1, {.topic = "Many", .queue_id = i});
  RunFor(std::chrono::seconds(20));
  const size_t before = ReadFile("/store/orbitmq/checkpoint").size();
  AppendMany(5, {.topic = "Many", .queue_id = 17}, "x");
  RunFor(std::chrono::seconds(10));
  const size_t after = ReadFile("/store/orbitmq/checkpoint").size();
  EXPECT_GT(after, before);
  EXPECT_LT(after - before, 400u);
  ASSERT_TRUE(DeleteTopic("Many").ok());
  EXPECT_TRUE(store().Topics().empty());
  AppendMany(3, {.topic = "Many", .queue_id = 2}, "new");
  RunFor(std::chrono::seconds(10));
  Crash(Loss::kPower);
  Open();
  EXPECT_EQ(store().recovery().records_scanned, 0);
  EXPECT_EQ(store().Queues().size(), 1u);
  ASSERT_EQ(store().Topics().size(), 1u);
  EXPECT_EQ(*store().Topics().front(), "Many");
  ExpectQueue("Many", 2, NumberedBodies(3, "new"));
}

// 10,000 topics with 8 queues each must not need gigabytes: at most 300 bytes of heap per queue.
TEST_F(ManyQueuesTest, IdleQueue_UsesLittleHeap) {
  constexpr int kTopics = 2500;
  constexpr int kQueues = 8;
  StartProcess();
  const CommitLog commit_log(files(), NullLogger(), options);
  QueueTable table(files(), NullLogger(), commit_log, options);
  QueueOffsets offsets;
  const auto before = ::mallinfo2();
  for (int topic = 0; topic < kTopics; ++topic) {
    for (QueueId id = 0; id < kQueues; ++id) {
      const auto queue = table.GetOrCreate(StrCat("ATopicOfSomeLength", topic), id);
      ASSERT_TRUE(queue->Restore({queue->key(), {5}, {700}, {1 << 20}}).ok());
      queue->MarkOpened();
      offsets.Set(queue->key(), queue->range().max);
    }
  }
  const auto after = ::mallinfo2();
  const auto bytes = static_cast<int64_t>(after.uordblks + after.hblkhd) -
                     static_cast<int64_t>(before.uordblks + before.hblkhd);
  EXPECT_LE(bytes / (kTopics * kQueues), 300);
  EXPECT_EQ(table.All().size(), size_t{kTopics} * kQueues);
}

}  // namespace
}  // namespace orbitmq::store
