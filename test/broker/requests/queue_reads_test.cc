// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/queue_reads.h"
#include "common/limits/limit_registry.h"
#include "test/broker/broker_fixture.h"

namespace orbitmq::broker {
namespace {

using std::chrono::milliseconds;

// A fake queue whose messages below offset 10 are only on disk.
class HalfInMemory final : public store::QueueReader {
 public:
  explicit HalfInMemory(const Executor& reader) : reader_(reader) {}

  store::QueueSlice Read(const QueueKey&, QueueOffset from, const store::ReadLimits& limits,
                         const MessageFilter*) override {
    EXPECT_TRUE(reader_.Current()) << "this may wait for the disk";
    return Slice(from, limits);
  }
  std::optional<store::QueueSlice> ReadInMemory(const QueueKey&, QueueOffset from,
                                                const store::ReadLimits& limits,
                                                const MessageFilter*) override {
    if (from < QueueOffset{10}) return std::nullopt;
    return Slice(from, limits);
  }
  std::optional<store::OffsetRange> Range(const QueueKey&) override { return std::nullopt; }
  std::vector<store::QueueUnit> ReadUnits(const QueueKey&, QueueOffset, size_t) override { return {}; }

  store::ReadLimits limits;  // The limits of the last read.

 private:
  store::QueueSlice Slice(QueueOffset from, const store::ReadLimits& requested) {
    limits = requested;
    store::QueueSlice slice;
    slice.status = store::ReadStatus::kFound;
    slice.next_begin = from + requested.messages_max;
    return slice;
  }
  const Executor& reader_;
};

class QueueReadsTest : public BrokerFixture {
 protected:
  QueueReadsTest() : options_(Options()) {
    StartProcess();
    reader_ = broker_env_->NewExecutor({"reader", ExecutorKind::kMayBlock});
    queues_ = std::make_unique<HalfInMemory>(*reader_);
    pool_ = std::make_unique<ReadPool>(std::vector<Executor*>{reader_.get()});
    reads_ = std::make_unique<QueueReads>(options_, *queues_, *pool_, limits_[Limit::kQueuedRequests]);
  }
  static QueueRead From(int64_t offset) { return {.queue = {"T", 0}, .offset = offset, .messages_max = 5}; }

  SnapshotCell<BrokerOptions> options_;
  LimitRegistry limits_{LimitScope::kBroker};
  std::unique_ptr<Executor> reader_;
  std::unique_ptr<HalfInMemory> queues_;
  std::unique_ptr<ReadPool> pool_;
  std::unique_ptr<QueueReads> reads_;
};

TEST_F(QueueReadsTest, InMemory_ReturnsCachedMessages_WithinTheCurrentLimits) {
  BrokerOptions options = Options();
  options.max_transfer_bytes_in_memory = 1111;
  options.max_transfer_bytes_in_disk = 222;
  options.max_transfer_count_in_disk = 3;
  options_.Set(options);
  const auto slice = reads_->TryReadInMemory(From(10));
  ASSERT_TRUE(slice.has_value());
  EXPECT_EQ(slice->next_begin, QueueOffset{15});
  EXPECT_EQ(queues_->limits.messages_max, 5);
  EXPECT_EQ(queues_->limits.bytes_max_hot, 1111);
  EXPECT_EQ(queues_->limits.bytes_max_cold, 222);
  EXPECT_EQ(queues_->limits.messages_max_cold, 3);
  EXPECT_FALSE(reads_->TryReadInMemory(From(9)).has_value());
}

TEST_F(QueueReadsTest, FromDisk_RunsOnTheBlockingExecutor) {
  std::optional<QueueOffset> next;
  reads_->ReadFromDisk(From(2), "G", {"client"}, [&next](Result<store::QueueSlice> slice) {
    ASSERT_TRUE(slice.ok()) << slice.status().ToString();
    next = slice->next_begin;
  });
  EXPECT_FALSE(next.has_value());
  Run(milliseconds(1));
  EXPECT_EQ(next, QueueOffset{7});
}

TEST_F(QueueReadsTest, FromDisk_TooManyPending_IsBusyUntilTheyComplete) {
  int32_t read = 0;
  const auto count = [&read](const Result<store::QueueSlice>& slice) { read += slice.ok() ? 1 : 0; };
  limits_[Limit::kQueuedRequests].set_capacity(100);
  for (int32_t i = 0; i < 90; ++i) reads_->ReadFromDisk(From(0), "G", {"greedy"}, count);
  Status rejected;
  const auto keep = [&rejected](const Result<store::QueueSlice>& slice) { rejected = slice.status(); };
  reads_->ReadFromDisk(From(0), "G", {"greedy"}, keep);
  EXPECT_EQ(rejected.code(), StatusCode::kResourceExhausted);
  reads_->ReadFromDisk(From(0), "G", {"newcomer"}, count);
  Run(milliseconds(100));
  EXPECT_EQ(read, 91);
  reads_->ReadFromDisk(From(0), "G", {"greedy"}, count);
  Run(milliseconds(1));
  EXPECT_EQ(read, 92);
}

}  // namespace
}  // namespace orbitmq::broker
