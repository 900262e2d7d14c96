// SPDX-License-Identifier: Apache-2.0
#include "broker/timer/timer_listing.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "broker/timer/limits.h"
#include "common/base/java_hash.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "remoting/protocol/bodies/topics/topic_config.h"

namespace orbitmq::broker {
namespace {

constexpr size_t kListingScannedPerStep = 1024;
constexpr int kListingReadPerStep = 32;
constexpr size_t kListingBytesPerStep = size_t{1} << 20;

bool MatchesRecallTarget(const MessageView& record, const TimerEntry& entry, const RecallTarget& target,
                         const TimerWheel& wheel) {
  return FindProperty(record.properties, property::kRealTopic) == target.topic &&
         wheel.SlotOf(entry.due().at_ms) == wheel.SlotOf(target.due_ms);
}

}  // namespace

TimerListing::TimerListing(const MasterService::Dependencies& service, store::MessageStore& store,
                           proto::PendingTimersRequestHeader header)
    : service_(service),
      store_(store),
      header_(std::move(header)),
      wheel_(TimerWheel::Of(*service.options.Get())),
      queue_end_at_start_(TimerQueueEnd()) {}

int64_t TimerListing::TimerQueueEnd() const {
  return store_.Range(TimerQueue()).value_or(store::OffsetRange{}).max.value;
}

// Without controllers, the store's watermarks do not include the slaves that a send waits for.
LogOffset TimerListing::DurableEnd() const {
  const LogOffset durable = store_.watermarks().durable();
  const auto options = service_.options.Get();
  if (options->enable_controller_mode || ToAckPolicy(*options).in_sync <= 1) return durable;
  return std::min(durable, store_.replication().replicated());
}

Result<Progress> TimerListing::Step(TimerIndex& index) {
  if (!std::exchange(started_, true)) indexed_at_start_ = index.end() >= queue_end_at_start_;
  if (!selected_ && header_.msg_id.empty()) return SelectFromSlots(index);
  if (!selected_) {
    if (Status s = SelectById(index); !s.ok()) return s;
  }
  const Result<Progress> read = ReadSelected(index);
  page_.queue_end = indexed_at_start_ && TimerQueueEnd() == queue_end_at_start_ ? queue_end_at_start_ : -1;
  page_.writable = (service_.options.Get()->broker_permission & proto::kPermWrite) != 0;
  return read;
}

Result<Progress> TimerListing::SelectFromSlots(TimerIndex& index) {
  const auto count_max = static_cast<size_t>(header_.max_count);
  // No entry is due before its slot starts, so later slots cannot improve a full page.
  const int64_t until_ms =
      messages_.size() < count_max ? std::numeric_limits<int64_t>::max() : messages_.rbegin()->first.at_ms;
  const auto entries = index.Scan(position_, {header_.from_ms, until_ms}, kListingScannedPerStep);
  if (!entries.ok()) return entries.status();
  const int32_t topic_hash = JavaStringHash(header_.topic);
  for (const TimerEntry& entry : *entries) {
    if (entry.kind == TimerEntry::Kind::kInvalid || entry.due().at_ms < header_.from_ms) continue;
    const bool topic_matches = header_.topic.empty() || entry.topic_hash == topic_hash;
    if (entry.kind == TimerEntry::Kind::kRecall) {
      if (topic_matches || entry.topic_hash == 0) recalls_.emplace(entry.due(), entry);
      if (recalls_.size() > limits::kTimerListingRecallsMax) recalls_.erase(std::prev(recalls_.end()));
    } else if (topic_matches && entry.due() >= TimerKey{header_.from_ms, header_.from_offset} &&
               !index.progress().Covers(entry)) {
      messages_.emplace(entry.due(), entry);
      if (messages_.size() > count_max) messages_.erase(std::prev(messages_.end()));
    }
  }
  selected_ = position_.finished;
  page_.more = messages_.size() == count_max;
  return Progress::kMore;
}

Status TimerListing::SelectById(TimerIndex& index) {
  selected_ = true;
  const RecallTarget target{header_.topic, {}, header_.from_ms, header_.msg_id};
  const auto matches = [&](const MessageView& record) {
    const auto entry = TimerEntryOf(record, wheel_);
    return entry.ok() && MatchesRecallTarget(record, *entry, target, wheel_);
  };
  auto found = store_.Query({.topic = std::string(names::kWheelTimerTopic),
                             .key = header_.msg_id,
                             .type = store::KeyType::kUnique,
                             .messages_max = limits::kTimerRecordsPerIdMax,
                             .begin = WallTime{},
                             .end = WallTime::max(),
                             .filter = matches});
  if (!found.ok()) return found.status();
  // The caller is about to cancel all of these messages, so it must not get only some of them.
  const auto records = std::move(found->records).AllOrError();
  if (!records.ok()) return records.status().Annotate("too many timer messages share one message id");
  for (const Bytes& bytes : *records) {
    const auto record = DecodeMessage(bytes.view(), BodyCheck::kTrust);
    const auto entry = record.ok() ? TimerEntryOf(*record, wheel_) : record.status();
    if (!entry.ok()) continue;
    if (entry->kind == TimerEntry::Kind::kRecall) {
      page_.recalled = true;
    } else if (!index.progress().Covers(*entry)) {
      messages_.emplace(entry->due(), *entry);
    }
  }
  return {};
}

// Reads the recalls of each slot before its messages. The key index alone would miss a recall that a producer
// sent as an ordinary message, with an id of its own.
Result<Progress> TimerListing::ReadSelected(TimerIndex& index) {
  size_t bytes = 0;
  for (int i = 0; i < kListingReadPerStep && bytes < kListingBytesPerStep; ++i) {
    if (messages_.empty()) return Progress::kIdle;
    if (page_bytes_ > limits::kTimerPageBytesMax && header_.msg_id.empty()) {
      page_.more = true;
      return Progress::kIdle;
    }
    const bool recall = !recalls_.empty() && wheel_.SlotOf(recalls_.begin()->first.at_ms) <=
                                                 wheel_.SlotOf(messages_.begin()->first.at_ms);
    EntriesByDueTime& source = recall ? recalls_ : messages_;
    const TimerEntry entry = source.extract(source.begin()).mapped();
    if (!recall) {
      page_.next_ms = entry.due().at_ms;
      page_.next_offset = entry.offset + 1;
      if (index.progress().Covers(entry)) continue;
    }
    const auto message = ReadMessage(store_, entry.log_offset);
    if (!message.ok() && !IsPermanentReadError(message.status())) return message.status();
    if (!message.ok()) continue;
    bytes += message->record.size();
    if (recall) {
      recalled_[wheel_.SlotOf(entry.due().at_ms)].Add(message->view);
    } else if (Status added = AddIfPending(entry, message->view); !added.ok()) {
      return added;
    }
  }
  return Progress::kMore;
}

Status TimerListing::AddIfPending(const TimerEntry& entry, const MessageView& record) {
  const auto to = CurrentDestination(record, store_, service_.topics);
  if (!to.ok() || (!header_.topic.empty() && to->topic != header_.topic)) return {};
  const int64_t due_ms = entry.due().at_ms;
  if (recalled_[wheel_.SlotOf(due_ms)].Cancels(record)) return {};
  const auto lookup = LookUpTimerRecord(record, store_);
  if (!lookup.ok()) return lookup.status();
  if (lookup->recalled || lookup->superseded) return {};
  const auto text = [&record](std::string_view name) {
    return std::string(FindProperty(record.properties, name).value_or(""));
  };
  page_.timers.push_back({.body_crc = record.body_crc,
                          .born_ms = ToEpochMillis(record.born_time),
                          .commit_log_offset = record.log_offset.value,
                          .due_ms = due_ms,
                          .durable = record.log_offset < DurableEnd(),
                          .keys = text(property::kKeys),
                          .msg_id = text(property::kUniqueKey),
                          .queue_offset = entry.offset,
                          .recall_handle = EncodeRecallHandle(
                              {to->topic, service_.identity.name, due_ms, text(property::kUniqueKey)}),
                          .tags = text(property::kTags),
                          .topic = to->topic});
  page_bytes_ += record.properties.size();
  return {};
}

}  // namespace orbitmq::broker
