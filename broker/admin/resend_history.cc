// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/resend_history.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "broker/message/copy_properties.h"
#include "broker/message/put_message.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "store/api/archive.h"

namespace orbitmq::broker {
namespace {

// Together these limit the cache to 64 MiB. An evicted window is searched again when it is needed.
constexpr int64_t kResendWindowOffsets = 1 << 18;
constexpr size_t kResendWindowsMax = 16;
// Keeps the executor available for other requests.
constexpr int kResendSearchReadsMax = 8;
constexpr store::ReadLimits kResendSearchLimits{
    .messages_max = 512, .bytes_max_hot = 1 << 20, .bytes_max_cold = 1 << 20, .messages_max_cold = 64};

}  // namespace

std::string ResentMarker(const MessageView& dead_letter, int64_t resent_ms) {
  return StrCat(dead_letter.queue_offset.value, ' ', dead_letter.log_offset.value, ' ',
                ToEpochMillis(dead_letter.store_time), ' ', resent_ms);
}

void ResendHistory::BeginRequest() {
  reads_left_ = kResendSearchReadsMax;
  const uint64_t generation = store_.replication().generation();
  if (std::exchange(generation_, generation) != generation) windows_.clear();
}

Result<int64_t> ResendHistory::LastResent(const MessageView& dead_letter,
                                          std::span<const std::string> retry_topics) {
  Window& window = WindowOf(dead_letter);
  for (const std::string& topic : retry_topics) {
    if (Status searched = Search(window, topic); !searched.ok()) return searched;
  }
  const auto index = static_cast<size_t>(dead_letter.queue_offset.value - window.begin);
  const bool resent =
      index < window.resends.size() && window.resends[index].dead_letter == dead_letter.log_offset;
  return resent ? window.resends[index].time_ms : int64_t{0};
}

ResendHistory::Window& ResendHistory::WindowOf(const MessageView& dead_letter) {
  const int64_t begin = dead_letter.queue_offset.value / kResendWindowOffsets * kResendWindowOffsets;
  const auto found = std::ranges::find_if(windows_, [&](const Window& window) {
    return window.begin == begin && window.queue.topic == dead_letter.topic;
  });
  if (found != windows_.end()) {
    windows_.splice(windows_.begin(), windows_, found);
  } else {
    if (windows_.size() == kResendWindowsMax) windows_.pop_back();
    windows_.push_front({.queue = {std::string(dead_letter.topic), 0}, .begin = begin});
  }
  return windows_.front();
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
      const auto marker = FindProperty(copy->properties, kResentProperty);
      if (Status added = marker ? AddMarker(window, *marker) : Status(); !added.ok()) return added;
      searched_to = copy->log_offset + 1;
    }
    at = slice.next_begin.value;
  }
  return {};
}

// Producers can set the property too, and retries carry it to other brokers. A marker therefore counts only
// if it has the position and the store time of a dead letter, which only that queue's readers know.
Status ResendHistory::AddMarker(Window& window, std::string_view marker) {
  std::vector<int64_t> fields;
  for (const std::string_view field : Split(marker, ' '))
    fields.push_back(ParseInt<int64_t>(field).value_or(-1));
  if (fields.size() != 4 || fields[0] < window.begin || fields[0] - window.begin >= kResendWindowOffsets)
    return {};
  const QueueOffset offset{fields[0]};
  const Resend resend{LogOffset{fields[1]}, fields[3]};
  if (resend.time_ms <= 0 || resend.time_ms > INT64_MAX / 2) return {};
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
  if (known.dead_letter != resend.dead_letter || known.time_ms < resend.time_ms) known = resend;
  return {};
}

}  // namespace orbitmq::broker
