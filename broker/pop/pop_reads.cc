// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/pop_reads.h"

#include <cstddef>
#include <utility>

namespace orbitmq::broker {

const PopReads::Read* PopReads::FindFetched(const Position& at, Kind kind) {
  for (Read& read : fetched_) {
    if (read.offset != at.offset || read.incarnation != at.incarnation || read.queue != at.queue ||
        read.slice.has_value() != (kind == Kind::kSlice))
      continue;
    // A purge or retention may have removed the messages since they were read.
    const auto range = store_.Range(at.queue);
    const bool removed = !range || at.offset < range->min.value;
    if (removed && (read.slice || read.message->ok())) continue;
    // A download may have ended since, and its wake-up does not reach a poll that waits for the disk.
    if (read.slice ? read.slice->blocked == store::Blocked::kDownloading
                   : read.message->status().code() == StatusCode::kBusy)
      continue;
    read.used = true;
    return &read;
  }
  return nullptr;
}

std::optional<store::QueueSlice> PopReads::Slice(const Position& from, const store::ReadLimits& limits,
                                                 const FilterRef& filter, const HoldRef& hold) {
  if (missed()) return std::nullopt;
  if (const Read* read = FindFetched(from, Kind::kSlice)) {
    store::QueueSlice slice = *read->slice;
    // The reply may have less capacity than it had at the miss.
    if (const auto count = static_cast<size_t>(limits.messages_max); slice.offsets.size() > count) {
      slice.next_begin = slice.offsets[count];
      slice.offsets.resize(count);
      slice.records.resize(count);
      slice.record_count = slice.message_count = limits.messages_max;
    }
    return slice;
  }
  auto slice = store_.ReadInMemory(from.queue, QueueOffset{from.offset}, limits, filter.get());
  if (slice && hold != nullptr) held_ |= hold->Apply(*slice);
  if (!slice && !exhausted()) missed_ = Read{from.queue, from.incarnation, from.offset, limits, filter, hold};
  return slice;
}

std::optional<Result<StoredMessage>> PopReads::Message(const Position& at) {
  if (missed()) return std::nullopt;
  if (const Read* read = FindFetched(at, Kind::kMessage)) return read->message;
  auto message = ReadMessageInMemory(store_, at.queue, at.offset);
  if (!message && !exhausted()) missed_ = Read{at.queue, at.incarnation, at.offset};
  return message;
}

void PopReads::Fetch() {
  std::erase_if(fetched_, [](const Read& read) { return !read.used; });
  for (Read& read : fetched_) read.used = false;
  Read& read = fetched_.emplace_back(*std::move(missed_));
  missed_.reset();
  ++fetch_count_;
  if (read.limits) {
    read.slice = store_.Read(read.queue, QueueOffset{read.offset}, *read.limits, read.filter.get());
    if (read.hold != nullptr) held_ |= read.hold->Apply(*read.slice);
  } else {
    read.message = ReadMessageAtQueueOffset(store_, read.queue, read.offset);
  }
}

}  // namespace orbitmq::broker
