// SPDX-License-Identifier: Apache-2.0
#include "test/store/bit_rot.h"

#include <algorithm>

#include "store/log/segment_file.h"
#include "store/queue/consume_queue.h"

namespace orbitmq::store {
namespace {

using std::chrono::seconds;

std::string KindOf(const std::string& path) {
  if (path.find("/commitlog/") != std::string::npos) return "commit log";
  if (path.find("/consumequeue/") != std::string::npos) return "consume queue";
  if (path.find("/index/") != std::string::npos) return "index";
  if (path.find("/orbitmq/") != std::string::npos) return path.substr(path.find("/orbitmq/") + 1);
  return path.substr(path.rfind('/') + 1);
}

bool LoggedWarning(const StoreHarness& harness) {
  return harness.Logged(" ERROR ") || harness.Logged(" WARN ");
}

}  // namespace

BitRot::BitRot(uint64_t seed) {
  originals_.resize(2);
  for (size_t i = 0; i < originals_.size(); ++i) {
    Original& original = originals_[i];
    original.clean = i == 0;
    original.host = std::make_unique<StoreHarness>(seed + i);
    StoreHarness& live = *original.host;
    RandomWorkload::SetOptions(live.options, FlushMode::kSync);
    live.options.checkpoint_interval = seconds(2);
    live.Open();
    RandomWorkload workload(live, original.history, seed + i,
                            {.crashes = false, .power_loss = false, .deletions = false});
    for (int step = 0; step < 40; ++step) workload.Step();
    original.history.AwaitAll(live);
    for (int n = 0; n < 12; ++n) original.history.Send(live, {.queue = {"topic0", n % 2}});
    original.history.AwaitAll(live);
    live.WaitForDispatch();
    original.walk = WalkLog(live.env().files(), live.options);
    for (const QueueKey& key : live.store().Queues()) original.queues[key] = *live.store().Range(key);
    if (original.clean) {
      ORBITMQ_CHECK(live.Close().ok(), "cannot close the original store");
    } else {
      live.Crash(StoreHarness::Loss::kProcess);
    }
  }
}

BitRot::Corruption BitRot::CorruptOneFile(StoreHarness& image, Random& random) const {
  // Pick the kind of file first, so that all kinds are equally likely.
  std::map<std::string, std::vector<std::string>> kinds;
  for (const std::string& path : image.disk().Files()) kinds[KindOf(path)].push_back(path);
  auto kind = kinds.begin();
  std::advance(kind, static_cast<std::ptrdiff_t>(random.Below(kinds.size())));
  Corruption corruption;
  corruption.kind = kind->first;
  corruption.path = kind->second[random.Below(kind->second.size())];
  static_cast<sim::FileCorruption&>(corruption) =
      sim::InjectCorruption(image.files(), corruption.path, random);
  return corruption;
}

std::vector<std::string> BitRot::RunCase(uint64_t number) {
  Random random(number * 7919 + 5);
  original_ = &originals_[number % originals_.size()];
  StoreHarness image(number);
  image.options = original_->host->options;
  image.options.retention = std::chrono::hours(1);  // Nothing expires during the checks.
  image.RunFor(original_->host->scheduler().now() - MonoTime{});
  image.disk().CloneFrom(original_->host->disk());
  image.StartProcess();
  Corruption corruption = CorruptOneFile(image, random);
  corruption.last_byte = WalkLog(image.files(), image.options).last_byte;
  Tally& tally = tally_[corruption.kind];
  ++tally.cases;
  if (const Status opened = image.TryOpen(); !opened.ok()) {
    ++tally.rejected;
    if (opened.text().find('/') == std::string::npos) {
      AddViolation(StrCat("the open error does not name a file: ", opened.ToString()));
    }
    if (corruption.kind != "commit log" && corruption.kind != "consume queue" &&
        opened.code() != StatusCode::kNotSupported) {
      AddViolation(StrCat("a rebuildable file prevents the store from opening: ", opened.ToString()));
    }
  } else {
    image.WaitForDispatch();
    CheckOpened(image, corruption, tally);
  }
  for (std::string& violation : violations_) {
    violation = StrCat(original_->clean ? "closed" : "killed", " store, ", corruption.path, " ",
                       corruption.what, " at ", corruption.begin, ": ", violation);
  }
  return std::exchange(violations_, {});
}

bool BitRot::IsCorrupted(const LogRecord& record, const Corruption& corruption) const {
  if (corruption.kind != "commit log") return false;
  const int64_t segment = *ParseOffsetFileName(corruption.path.substr(corruption.path.rfind('/') + 1));
  const int64_t segment_end = segment + original_->host->options.segment_bytes;
  const int64_t begin = segment + static_cast<int64_t>(corruption.begin);
  const int64_t end =
      corruption.end == UINT64_MAX ? segment_end : segment + static_cast<int64_t>(corruption.end);
  return record.record_at.value < end && record.end().value > begin;
}

void BitRot::CheckOpened(StoreHarness& image, const Corruption& corruption, Tally& tally) {
  const LogOffset end = image.store().watermarks().appended;
  const bool shorter = end < original_->walk.end;
  if (shorter) {
    ++tally.truncated;
    const bool intact_before = std::all_of(
        original_->walk.records.begin(), original_->walk.records.end(),
        [&](const LogRecord& record) { return record.at < end || !IsCorrupted(record, corruption); });
    if (corruption.kind != "commit log" || intact_before) {
      AddViolation(StrCat("the log ends at ", end.value, " instead of ", original_->walk.end.value,
                          ", which the corruption does not explain"));
    }
    // A tail of only zeros is indistinguishable from unwritten space, so it needs no warning.
    if (corruption.last_byte > end && !LoggedWarning(image))
      AddViolation("the log was truncated without a warning");
  }
  std::set<int64_t> readable;  // Offsets of records that must be delivered.
  for (const LogRecord& record : original_->walk.records) {
    if (record.at >= end) continue;
    const auto bytes = ReadMessageAt(image.store(), record.at);
    const auto view = bytes.ok() ? DecodeMessage(bytes->view(), BodyCheck::kVerifyCrc)
                                 : Result<MessageView>(bytes.status());
    if (view.ok() && (NumberOf(view->body) != record.number ||
                      view->body != MessageOf(record.number, record.queue).body)) {
      AddViolation(StrCat("message ", record.number, " is delivered with the wrong body"));
    }
    if (IsCorrupted(record, corruption)) {
      if (!view.ok()) ++tally.undelivered;
      continue;
    }
    if (!view.ok()) {
      AddViolation(StrCat("message ", record.number, " at ", record.at.value,
                          " is intact but cannot be read: ", view.status().ToString()));
    }
    readable.insert(record.at.value);
  }
  CheckQueues(image, corruption, readable, tally);
  StoreHistory fresh = original_->history;
  fresh.ProcessDied();
  for (int i = 0; i < 3; ++i) fresh.Send(image, {.queue = {"fresh", i}});
  if (!fresh.AwaitAll(image)) return AddViolation("a new append did not complete");
  for (auto it = fresh.sent().end() - 3; it != fresh.sent().end(); ++it) {
    if (it->outcome != Outcome::kAcked)
      return AddViolation(StrCat("a new append was rejected: ", it->error.ToString()));
    if (!image.store().ReadAt(it->receipt.log_offsets[0]).ok()) AddViolation("a new message cannot be read");
  }
}

void BitRot::CheckQueues(StoreHarness& image, const Corruption& corruption, const std::set<int64_t>& readable,
                         Tally& tally) {
  std::set<int64_t> delivered;
  for (const auto& [key, range] : original_->queues) {
    const auto now = image.store().Range(key);
    if (!now) continue;
    int reads = 0;
    for (QueueOffset at = now->min; at < now->max && ++reads < 2000;) {
      const QueueSlice slice = image.store().Read(key, at, {}, nullptr);
      for (size_t i = 0; i < slice.records.size(); ++i) {
        const auto view = DecodeMessage(slice.records[i].view(), BodyCheck::kVerifyCrc);
        if (!view.ok()) return AddViolation(StrCat("reading ", key.topic, " returns a corrupt record"));
        const int64_t number = NumberOf(view->body);
        if (number < 0 || view->body != MessageOf(number, key).body) {
          AddViolation(StrCat("reading ", key.topic, " returns the wrong body"));
        }
        delivered.insert(view->log_offset.value);
      }
      // A reader waits at a corrupt message. Stepping over it shows below whether another stops it.
      if (slice.next_begin <= at && slice.failure.ok())
        return AddViolation("reading a queue does not advance");
      at = std::max(slice.next_begin, at + 1);
    }
  }
  for (const LogRecord& record : original_->walk.records) {
    if (!record.in_queue || !readable.contains(record.at.value) || delivered.contains(record.at.value))
      continue;
    ++tally.undelivered;
    // A corrupt queue file may hide only the records whose entries were hit.
    const bool own_queue = corruption.path.find(StrCat("/consumequeue/", record.queue.topic, "/",
                                                       record.queue.queue_id, "/")) != std::string::npos;
    const int64_t units = original_->host->options.queue_file_units;
    const int64_t first =
        own_queue ? *ParseOffsetFileName(corruption.path.substr(corruption.path.rfind('/') + 1)) : 0;
    const uint64_t unit_at = static_cast<uint64_t>(record.queue_offset * kUnitBytes - first);
    const bool own_unit = own_queue && record.queue_offset * kUnitBytes >= first &&
                          record.queue_offset < first / kUnitBytes + units && unit_at < corruption.end &&
                          unit_at + kUnitBytes > corruption.begin;
    // Only a CRC over the entire record detects a corrupt queue id or offset in its header. Without one,
    // crash recovery trusts the header, which breaks the rest of the topic's queues.
    const bool after_corrupt_header = std::any_of(
        original_->walk.records.begin(), original_->walk.records.end(), [&](const LogRecord& other) {
          return IsCorrupted(other, corruption) && other.queue.topic == record.queue.topic &&
                 other.at < record.at;
        });
    if (!own_unit && !(after_corrupt_header && !original_->clean)) {
      AddViolation(StrCat("message ", record.number, " at ", record.queue.topic, ":", record.queue.queue_id,
                          " ", record.queue_offset, " is intact but is not delivered"));
    }
  }
}

}  // namespace orbitmq::store
