// SPDX-License-Identifier: Apache-2.0
#include "test/store/store_history.h"

#include <algorithm>
#include <format>
#include <utility>

#include "common/base/random.h"

namespace orbitmq::store {

TestMessage MessageOf(int64_t number, const QueueKey& queue) {
  Random random(static_cast<uint64_t>(number) * 0x9E3779B97F4A7C15u + 11);
  TestMessage message{.topic = queue.topic, .queue_id = queue.queue_id};
  const int64_t filling = random.Chance(1, 15) ? random.Between(900, 5000) : random.Between(0, 220);
  message.body = StrCat(number, ":",
                        std::string(static_cast<size_t>(filling), static_cast<char>('a' + random.Below(26))));
  if (random.Chance(1, 2)) message.tags = StrCat("tag", random.Below(3));
  if (random.Chance(1, 2)) message.keys = StrCat("key", random.Below(9));
  if (!message.keys.empty() && random.Chance(1, 4)) message.keys += StrCat(" other", random.Below(9));
  // The index treats ids that end with a counter differently.
  AppendProperty(message.extra_properties, property::kUniqueKey,
                 random.Chance(1, 8) ? StrCat("U", number) : std::format("{:016X}", number));
  if (random.Chance(1, 12)) {
    AppendProperty(message.extra_properties, "long",
                   std::string(static_cast<size_t>(random.Between(500, 3000)), 'p'));
  }
  return message;
}

int64_t NumberOf(std::string_view body) {
  return ParseInt<int64_t>(body.substr(0, body.find(':'))).value_or(-1);
}

void StoreHistory::Send(StoreHarness& harness, const AppendSpec& spec) {
  Sent sent{.first = next_number_, .count = 0, .queue = spec.queue, .in_queue = !spec.prepared};
  sent.durable_ack =
      spec.durability == Durability::kFlushed ||
      (spec.durability == Durability::kStoreDefault && harness.options.flush_mode == FlushMode::kSync);
  RecordDraft draft;
  std::vector<TestMessage> messages;
  for (int32_t i = 0; i < spec.count; ++i) {
    TestMessage message = MessageOf(next_number_, spec.queue);
    // A batch must fit a segment.
    if (i > 0 &&
        draft.bytes.size() + message.body.size() + 4000 > static_cast<size_t>(harness.options.segment_bytes))
      break;
    if (spec.prepared) message.sys_flag = static_cast<int32_t>(TransactionType::kPrepared);
    AddToDraft(message, draft);
    messages.push_back(std::move(message));
    ++sent.count;
    ++next_number_;
  }
  if (sent.count > 1 && sent.first % 3 != 0) {
    draft = {};
    AddPackedToDraft(messages, draft);
  }
  sent.kept = sent.count;
  sent_.push_back(std::move(sent));
  const QueueKey queue = spec.queue;
  open_[sent_.size() - 1] = harness.Send(std::move(draft), queue, spec.durability);
}

void StoreHistory::CollectResults() {
  for (Deletion& deletion : deletions_) {
    const PendingStatus& completion = deletion.completion;
    if (completion != nullptr && completion->has_value()) deletion.confirmed = (*completion)->ok();
  }
  for (auto it = open_.begin(); it != open_.end();) {
    if (!it->second->has_value()) {
      ++it;
      continue;
    }
    const Result<AppendReceipt>& result = **it->second;
    Sent& sent = sent_[it->first];
    if (result.ok()) {
      sent.outcome = Outcome::kAcked;
      sent.receipt = *result;
    } else {
      const bool unknown =
          result.status().code() == StatusCode::kUnknown || result.status().persisted() == Persisted::kMaybe;
      sent.outcome = unknown ? Outcome::kUnknown : Outcome::kRejected;
      sent.error = result.status();
    }
    it = open_.erase(it);
  }
}

bool StoreHistory::AwaitAll(StoreHarness& harness, Duration limit) {
  CollectResults();
  sim::Scheduler& scheduler = harness.scheduler();
  scheduler.RunUntil(scheduler.now() + limit, [this] {
    CollectResults();
    return open_.empty();
  });
  NoteFlushed(harness);
  return open_.empty();
}

Status StoreHistory::DeleteTopic(StoreHarness& harness, const std::string& topic) {
  const PendingStatus completion = harness.StartDeletion(topic);
  // A rejection is reported synchronously.
  if (completion->has_value() && !(*completion)->ok()) return **completion;
  deletions_.push_back({.topic = topic, .before = next_number_, .completion = completion});
  return {};
}

void StoreHistory::ProcessDied() {
  CollectResults();
  open_.clear();
  for (Deletion& deletion : deletions_) deletion.completion = nullptr;
}

void StoreHistory::NoteFlushed(const StoreHarness& harness) {
  if (harness.is_open()) flushed_ = std::max(flushed_, harness.store().watermarks().flushed);
}

const Sent* StoreHistory::Find(int64_t number) const {
  const auto after = std::upper_bound(sent_.begin(), sent_.end(), number,
                                      [](int64_t n, const Sent& sent) { return n < sent.first; });
  if (number < 0 || after == sent_.begin()) return nullptr;
  const Sent& sent = *std::prev(after);
  return number < sent.first + sent.count ? &sent : nullptr;
}

size_t StoreHistory::acked_records() const {
  size_t count = 0;
  for (const Sent& sent : sent_) {
    if (sent.outcome == Outcome::kAcked) count += static_cast<size_t>(sent.count);
  }
  return count;
}

}  // namespace orbitmq::store
