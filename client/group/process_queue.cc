// SPDX-License-Identifier: Apache-2.0
#include "client/group/process_queue.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "common/base/check.h"

namespace orbitmq::client {

bool ProcessQueue::Put(const ReceivedMessage& message) {
  const int64_t offset = message.queue_offset();
  if (offset < next_read_offset_) return false;
  next_read_offset_ = offset + 1;
  entries_.push_back({offset, message, nullptr, false, false});
  ++count_;
  return true;
}

void ProcessQueue::ChargeResponse(size_t count, size_t bytes, MonoTime linger_end) {
  if (count == 0) return;
  const auto response = std::make_shared<Response>(Response{bytes, count, linger_end});
  for (auto entry = entries_.rbegin(); count > 0; ++entry, --count) entry->response = response;
  bytes_ += bytes;
}

void ProcessQueue::Truncate(int64_t offset) {
  for (; !entries_.empty() && entries_.back().offset >= offset; entries_.pop_back()) Release(entries_.back());
  next_read_offset_ = std::min(next_read_offset_, offset);
}

void ProcessQueue::Release(Entry& entry) {
  ORBITMQ_DCHECK(!entry.finished && count_ > 0, "a message leaves the window once");
  --count_;
  const std::shared_ptr<Response> response = std::move(entry.response);
  if (response && --response->unfinished == 0) bytes_ -= response->bytes;
}

void ProcessQueue::AdvanceReadOffset(int64_t offset) {
  next_read_offset_ = std::max(next_read_offset_, offset);
}

ProcessQueue::Entry* ProcessQueue::Find(int64_t offset) {
  if (entries_.empty() || offset < entries_.front().offset) return nullptr;
  // Fast path: without a filter, the offsets are contiguous.
  auto place = entries_.begin() +
               std::min(offset - entries_.front().offset, static_cast<int64_t>(entries_.size()) - 1);
  if (place->offset != offset) {
    place = std::lower_bound(entries_.begin(), place, offset,
                             [](const Entry& entry, int64_t wanted) { return entry.offset < wanted; });
  }
  return place->offset == offset && !place->finished ? &*place : nullptr;
}

bool ProcessQueue::Finish(int64_t offset) {
  Entry* entry = Find(offset);
  if (entry == nullptr) return false;
  Release(*entry);
  entry->finished = true;
  entry->message = {};
  entry->task.reset();
  while (!entries_.empty() && entries_.front().finished) entries_.pop_front();
  while (!entries_.empty() && entries_.back().finished) entries_.pop_back();
  return true;
}

}  // namespace orbitmq::client
