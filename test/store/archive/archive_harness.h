// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/message/put_message.h"
#include "store/api/archive.h"
#include "store/archive/archive_format.h"
#include "test/sim/sim_object_store.h"
#include "test/store/log_shipping.h"

namespace orbitmq::store {

using sim::BucketFault;
using sim::BucketOperation;
using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;

// A store with a bucket, which deletes each local segment as soon as it may. The messages of a queue are
// numbered from 0, and the numbers continue after a deletion of the topic.
class ArchiveTest : public StoreTest {
 protected:
  ArchiveTest() {
    options.retention_bytes = 1;
    options.clean_interval = seconds(1);
    bucket_.behavior.page_objects_max = 3;
    Tick();
  }
  ~ArchiveTest() override {
    Destroy();
    EXPECT_TRUE(bucket_.rewritten_keys.empty());
  }

  // Also restarts a running store, which empties its cache.
  void Start() { StartWith(&bucket_); }
  void StartWith(sim::SimBucket* bucket) {
    Crash(Loss::kProcess);
    Open();
    archive().Start(
        {.bucket = bucket == nullptr ? nullptr : bucket->Open(env()),
         .prefix = "c/b/",
         .cache_bytes = cache_bytes_,
         .is_master = [this] { return is_master_; },
         .check_creation = [] { return Status(); },
         .reserve_time_of = [this](const std::string& topic) -> std::optional<Millis> {
           return times_.contains(topic) ? std::optional(times_.at(topic)) : std::nullopt;
         },
         .default_retention = [this]() -> Millis { return default_retention_; },
         .deletion_delay = [this]() -> Millis { return deletion_delay_; },
         .make_record =
             [this](QueueKey queue, std::string_view body) {
               return broker::MakeSystemAppend(
                   std::move(queue), body, {},
                   {Now(), *ParseHostAddress("10.0.0.1", 10911), options.record_crc});
             },
         .has_queue = [](const QueueKey& queue) { return queue.topic != "New"; },
         .make_copy =
             [this](const MessageView& record) {
               return broker::MakeAppend(
                   broker::CopyStoredMessage(record, {std::string(record.topic), record.queue_id}),
                   options.record_crc);
             },
         .on_fetched = [](const std::string&) {}});
    store().topic_retention().Start(times_);
    RunFor(seconds(3));
  }
  Archive& archive() { return store().archive(); }
  ArchiveReport Report() { return archive().Report(); }
  WallTime Now() { return env().clock().Wall(); }
  int64_t FirstLocalSegment() { return store().watermarks().min.value / options.segment_bytes; }
  int64_t LastSegment() { return store().watermarks().appended.value / options.segment_bytes; }
  void SetFault(BucketFault fault) { bucket_.behavior.outages[host_.name] = fault; }
  void SetReserveTime(const std::string& topic, hours time) {
    times_[topic] = time;
    store().topic_retention().SetTimes(times_);
  }
  // Moves the clock, and lets expiry and the deletion of objects run.
  void Pass(hours time) {
    host_.skew += time;
    RunFor(minutes(1));
  }
  bool Eventually(const std::function<bool()>& done) {
    for (int i = 0; i < 3000 && !done(); ++i) RunFor(Millis(100));
    return done();
  }
  template <class T>
  Result<T> Call(const std::function<void(Completion<T>)>& start) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    start([result](Result<T> outcome) { *result = std::move(outcome); });
    EXPECT_TRUE(Eventually([&] { return result->has_value(); }));
    return result->value();
  }
  Status Change(ArchiveChange change) {
    return Call<Done>([&](auto done) { archive().Change(change, std::move(done)); }).status();
  }
  Status Purge(const std::string& topic) {
    return Call<Done>([&](auto done) { store().PurgeTopic(topic, std::move(done)); }).status();
  }

  // Each body has `padding` incompressible bytes. Returns the log offset of the last message.
  LogOffset Add(int count, const QueueKey& queue = {"T", 0}, size_t padding = 0) {
    LogOffset last;
    for (int i = 0; i < count; ++i) {
      std::string body = StrCat(sent_[queue]++, " ");
      while (body.size() < padding) ByteWriter(body).Write(random_.Next());
      last = Append({queue.topic, queue.queue_id, body, "the-tag"}).log_offsets.front();
    }
    return last;
  }
  // Fills the segment with a topic that is not archived.
  void Seal() {
    const std::string body(options.segment_bytes / 16, 'x');
    for (const int64_t segment = LastSegment(); LastSegment() == segment;)
      ASSERT_TRUE(Await(Send({.topic = "rmq_sys_filler", .body = body})).ok());
    WaitForDispatch();
  }
  // Each segment has ten messages of each topic.
  void AddSegments(int count, const std::vector<std::string>& topics = {"T"}) {
    for (int i = 0; i < count; ++i) {
      for (const std::string& topic : topics) Add(10, {topic, 0});
      Seal();
    }
  }
  void AwaitLocalDeletion() {
    ASSERT_TRUE(Eventually([&] { return FirstLocalSegment() == LastSegment(); }))
        << Report().upload.current << Report().catalog.current;
    RunFor(seconds(1));
  }
  void ArchiveSegments(int count, const std::vector<std::string>& topics = {"T"}) {
    if (!is_open()) Start();
    AddSegments(count, topics);
    AwaitLocalDeletion();
  }

  // Repeats the read until its download has ended.
  QueueSlice Read(const QueueKey& queue, QueueOffset from, const ReadLimits& limits = {}) {
    const MonoTime deadline = scheduler_.now() + minutes(5);
    for (;; RunFor(Millis(10))) {
      QueueSlice slice = store().Read(queue, from, limits, nullptr);
      if (slice.blocked != Blocked::kDownloading || scheduler_.now() > deadline) return slice;
    }
  }
  // The numbers of the messages that a consumer gets, such as "0-9 20-29", or "0-9 stuck".
  std::string Replay(const QueueKey& queue = {"T", 0}, QueueOffset at = {}) {
    WaitForDispatch();
    std::vector<std::pair<int, int>> runs;
    bool stuck = false;
    while (!stuck && at < store().Range(queue).value_or(OffsetRange{}).max) {
      const QueueSlice slice = Read(queue, at);
      for (const Bytes& record : slice.records) {
        const MessageView view = DecodeMessage(record.view(), BodyCheck::kVerifyCrc).value();
        EXPECT_TRUE(view.topic == queue.topic && view.queue_id == queue.queue_id);
        const int number = ParseInt<int>(view.body.substr(0, view.body.find(' '))).value();
        if (runs.empty() || runs.back().second + 1 != number) runs.emplace_back(number, number);
        runs.back().second = number;
      }
      int64_t accounted = slice.message_count;
      for (const OffsetRange& gap : GapsOf(slice, at)) accounted += gap.max - gap.min;
      EXPECT_EQ(accounted, slice.next_begin - at) << "a read skips unreported messages from " << at.value;
      stuck = slice.next_begin <= at;
      at = slice.next_begin;
    }
    std::string text;
    for (const auto& [first, last] : runs) StrAppend(text, " ", first, "-", last);
    if (stuck) text += " stuck";
    return text.erase(0, 1);
  }

  // The key of a segment's only object that is called `name`, which is a number or "manifest".
  std::string KeyOf(int64_t segment, const std::string& name) {
    const std::string prefix = Report().directory + OffsetFileName(segment * options.segment_bytes);
    std::vector<std::string> keys;
    for (const auto& [key, content] : bucket_.objects) {
      if (key.starts_with(prefix) && key.ends_with("-" + name)) keys.push_back(key);
    }
    EXPECT_EQ(keys.size(), 1u) << prefix << " " << name;
    return keys.at(0);
  }
  // Excludes the manifests and the marker.
  int64_t DataObjects() const {
    return std::ranges::count_if(bucket_.objects,
                                 [](const auto& entry) { return entry.first.back() <= '9'; });
  }
  int64_t Requests(BucketOperation operation) const {
    return std::ranges::count(bucket_.history, operation, &sim::BucketRequest::operation);
  }
  // The sum of all steps.
  Result<ArchiveVerification> Verify(VerifyDepth depth = VerifyDepth::kContent) {
    ArchiveVerification all;
    do {
      const auto step =
          Call<ArchiveVerification>([&](auto done) { archive().Verify(all.cursor, depth, std::move(done)); });
      if (!step.ok()) return step;
      all.cursor = step->cursor;
      all.objects += step->objects;
      all.problems.insert(all.problems.end(), step->problems.begin(), step->problems.end());
      all.orphans.insert(all.orphans.end(), step->orphans.begin(), step->orphans.end());
    } while (!all.cursor.empty());
    return all;
  }

  sim::SimBucket bucket_{scheduler_};
  sim::SimBucket other_bucket_{scheduler_};
  TopicRetentionTimes times_;
  hours default_retention_{72};
  hours deletion_delay_{0};
  int64_t cache_bytes_ = 256 << 20;
  bool is_master_ = true;
  bool replicas_confirm_ = true;  // For StoreOptions::needs_confirmation.
  Random random_{55};

 private:
  void Tick() {
    timer_ = scheduler_.PostAt(nullptr, scheduler_.now() + seconds(1), [this] { Tick(); });
    if (!is_open()) return;
    if (options.needs_confirmation && replicas_confirm_)
      store().replication().Confirm(store().watermarks().appended);
    archive().Poll();
  }

  std::map<QueueKey, int> sent_;
  Timer timer_;
};

}  // namespace orbitmq::store
