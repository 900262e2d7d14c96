// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/resend_history.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "broker/message/copy_properties.h"
#include "broker/message/put_message.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/names.h"
#include "store/api/archive.h"

namespace orbitmq::broker {
namespace {

constexpr int64_t kResendWindowOffsets = 1 << 18;
// The cache is trimmed to this size before each request. An evicted window is searched again when it is
// needed.
constexpr size_t kResendCacheBytesMax = 64 << 20;
constexpr size_t kResendWindowOverheadBytes = 4 << 10;
// Keeps the executor available for other requests.
constexpr int kResendSearchReadsMax = 8;
constexpr store::ReadLimits kResendSearchLimits{
    .messages_max = 512, .bytes_max_hot = 1 << 20, .bytes_max_cold = 1 << 20, .messages_max_cold = 64};

}  // namespace

std::string ResentMarker(const MessageView& dead_letter, int64_t resent_ms) {
  return StrCat(dead_letter.queue_offset.value, ' ', dead_letter.log_offset.value, ' ',
                ToEpochMillis(dead_letter.store_time), ' ', resent_ms);
}

std::vector<std::string> RetryTopicsIn(const TopicTable& topics) {
  std::vector<std::string> found;
  for (const TopicRef& topic : topics.List()) {
    if (IsRetryTopic(topic->config.topic_name)) found.push_back(topic->config.topic_name);
  }
  std::ranges::sort(found);
  return found;
}

void ResendHistory::BeginRequest() {
  reads_left_ = kResendSearchReadsMax;
  const uint64_t generation = store_.replication().generation();
  if (std::exchange(generation_, generation) != generation) windows_.clear();
  size_t bytes = 0;
  const auto exceeds_cache = [&bytes](const Window& window) {
    bytes += kResendWindowOverheadBytes + window.resends.size() * sizeof(Resend);
    return bytes > kResendCacheBytesMax;
  };
  windows_.erase(std::ranges::find_if(windows_, exceeds_cache), windows_.end());
}

Result<DeadLetterHandling> ResendHistory::LastHandling(const MessageView& dead_letter,
                                                       std::span<const std::string> retry_topics) {
  const auto window = SearchedWindow(dead_letter.topic, dead_letter.queue_offset.value, retry_topics);
  if (!window.ok()) return window.status();
  const std::vector<Resend>& resends = (*window)->resends;
  const auto index = static_cast<size_t>(dead_letter.queue_offset.value - (*window)->begin);
  const bool handled = index < resends.size() && resends[index].dead_letter == dead_letter.log_offset;
  return handled ? resends[index].handling : DeadLetterHandling();
}

Result<PendingDeadLetters> ResendHistory::CountPending(std::string_view group,
                                                       std::span<const std::string> retry_topics,
                                                       QueueOffset recent_from) {
  const QueueKey queue{DlqTopic(group), 0};
  const auto range = store_.Range(queue).value_or(store::OffsetRange{});
  // A name with '_' can also be another group's, whose copies then match no dead letter.
  const std::string own = RetryTopic(group);
  std::vector<std::string> candidates;
  for (auto name = std::ranges::lower_bound(retry_topics, own);
       name != retry_topics.end() && name->starts_with(own); ++name) {
    if (*name == own || (*name)[own.size()] == '_' || (*name)[own.size()] == '+') candidates.push_back(*name);
  }
  // The cache can still have the history of a deleted topic of the same name, which precedes this one's.
  const QueueOffset local_min = std::max(range.min, store_.archive().TiersOf(queue).local_min);
  const auto first_local = store_.ReadUnits(queue, local_min, 1);
  const auto is_handled = [&](const Resend& resend, int64_t offset) {
    return resend.handling.time_ms > 0 && (first_local.empty() || offset < local_min.value ||
                                           resend.dead_letter >= first_local[0].log_offset);
  };
  PendingDeadLetters pending;
  const auto add = [&](int64_t begin, int64_t end) {
    if (begin >= end) return;
    pending.count += end - begin;
    pending.recent += end - std::clamp(recent_from.value, begin, end);
    pending.latest = QueueOffset{end - 1};
  };
  for (int64_t at = range.min.value; at < range.max.value;) {
    const auto searched = SearchedWindow(queue.topic, at, candidates);
    if (!searched.ok()) return searched.status();
    const Window& window = **searched;
    const int64_t end = std::min(range.max.value, window.begin + kResendWindowOffsets);
    for (; at < std::min(end, window.begin + std::ssize(window.resends)); ++at) {
      if (!is_handled(window.resends[static_cast<size_t>(at - window.begin)], at)) add(at, at + 1);
    }
    add(std::exchange(at, end), end);
  }
  return pending;
}

Result<const ResendHistory::Window*> ResendHistory::SearchedWindow(
    std::string_view topic, int64_t offset, std::span<const std::string> retry_topics) {
  const int64_t begin = offset / kResendWindowOffsets * kResendWindowOffsets;
  const auto found = std::ranges::find_if(
      windows_, [&](const Window& window) { return window.begin == begin && window.queue.topic == topic; });
  if (found != windows_.end()) {
    windows_.splice(windows_.begin(), windows_, found);
  } else {
    windows_.push_front({.queue = {std::string(topic), 0}, .begin = begin});
  }
  Window& window = windows_.front();
  for (const std::string& retry_topic : retry_topics) {
    if (Status searched = Search(window, retry_topic); !searched.ok()) return searched;
  }
  if (Status searched = Search(window, std::string(names::kDiscardsTopic)); !searched.ok()) return searched;
  return &window;
}

Status ResendHistory::Search(Window& window, const std::string& retry_topic) {
  const QueueKey queue{retry_topic, 0};
  const auto range = store_.Range(queue);
  if (!range) return {};
  const auto [position, is_new] = window.searched_to.try_emplace(retry_topic);
  auto& [searched_to, archive_id, at] = position->second;
  if (is_new) {
    // A copy follows its dead letter in the log.
    const QueueOffset oldest = store_.Range(window.queue).value_or(store::OffsetRange{}).min;
    const auto units = store_.ReadUnits(window.queue, std::max(oldest, QueueOffset{window.begin}), 1);
    if (!units.empty()) searched_to = units[0].log_offset;
  }
  const store::QueueTiers tiers = store_.archive().TiersOf(queue);
  if (std::exchange(archive_id, tiers.archive_id) != tiers.archive_id) at = 0;
  const auto first = store_.FirstOffsetFrom(queue, searched_to);
  if (!first.ok()) return first.status();
  const int64_t local = first->value;
  const bool may_be_archived = local == tiers.local_min.value && searched_to < store_.watermarks().min;
  at = may_be_archived ? std::min(std::max(at, range->min.value), local) : local;
  while (at < range->max.value) {
    if (reads_left_ <= 0) {
      return {StatusCode::kBusy,
              StrCat("a search of ", range->max.value - at, " more messages in ", retry_topic)};
    }
    const store::QueueSlice slice = store_.Read(queue, QueueOffset{at}, kResendSearchLimits, nullptr);
    if (Status read = CheckArchiveRead(slice); !read.ok()) return read;
    if (slice.next_begin.value <= at)
      return {StatusCode::kIoError, StrCat("cannot read offset ", at, " of ", retry_topic)};
    if (!slice.records.empty()) --reads_left_;
    for (const Bytes& record : slice.records) {
      const auto copy = DecodeMessage(record.view(), BodyCheck::kTrust);
      if (!copy.ok()) continue;
      if (Status added = AddMarker(window, *copy); !added.ok()) return added;
      searched_to = copy->log_offset + 1;
    }
    at = slice.next_begin.value;
  }
  return {};
}

// Producers can set the property too, and retries carry it to other brokers. A marker therefore counts only
// if it has the position and the store time of a dead letter, which only that queue's readers know.
Status ResendHistory::AddMarker(Window& window, const MessageView& record) {
  const auto marker = FindProperty(record.properties, kResentProperty);
  const bool discarded = record.topic == names::kDiscardsTopic;
  if (!marker || (discarded && FindProperty(record.properties, kOriginGroupProperty) !=
                                   GroupOfRetryOrDlqTopic(window.queue.topic)))
    return {};
  std::vector<int64_t> fields;
  for (const std::string_view field : Split(*marker, ' '))
    fields.push_back(ParseInt<int64_t>(field).value_or(-1));
  if (fields.size() != 4 || fields[0] < window.begin || fields[0] - window.begin >= kResendWindowOffsets)
    return {};
  const QueueOffset offset{fields[0]};
  const Resend resend{LogOffset{fields[1]}, {fields[3], discarded}};
  if (fields[3] <= 0 || fields[3] > INT64_MAX / 2) return {};
  const store::QueueSlice slice = store_.Read(window.queue, offset, {.messages_max = 1}, nullptr);
  if (Status read = CheckArchiveRead(slice); !read.ok()) return read;
  if (slice.status == store::ReadStatus::kOffsetFoundNull ||
      (slice.blocked != store::Blocked::kNo && slice.next_begin == offset))
    return {StatusCode::kIoError, StrCat("cannot read offset ", offset.value, " of ", window.queue.topic)};
  const auto head = slice.records.empty() ? std::nullopt : ReadRecordHead(slice.records[0].view());
  if (!head || head->log_offset != resend.dead_letter || ToEpochMillis(head->store_time) != fields[2])
    return {};
  const auto index = static_cast<size_t>(offset.value - window.begin);
  if (index >= window.resends.size()) window.resends.resize(std::bit_ceil(index + 1));
  Resend& known = window.resends[index];
  if (known.dead_letter != resend.dead_letter || known.handling.time_ms < resend.handling.time_ms)
    known = resend;
  return {};
}

}  // namespace orbitmq::broker
