// SPDX-License-Identifier: Apache-2.0
#include "client/producer/send_record.h"

#include <utility>

#include "common/message/message_properties.h"

namespace orbitmq::client {
namespace {

// Below the size for which allocators map fresh pages.
constexpr size_t kChunkBytes = size_t{32} << 10;
constexpr size_t kChunkRecordsMax = 256;

}  // namespace

void RecordList::Append(SendRecord&& record, std::string_view entry) {
  records.emplace_back(std::move(record)).entry_begin = entries.size();
  entries += entry;
}

BatchEntry DecodeOwnEntry(std::string_view entry) {
  ByteReader reader(entry);
  reader.Skip(3 * sizeof(int32_t));  // The size, the magic and the CRC.
  BatchEntry parts;
  parts.flag = reader.Read<int32_t>();
  parts.body = reader.ReadBytes(reader.Read<int32_t>());
  parts.properties = reader.ReadBytes(reader.Read<uint16_t>());
  return parts;
}

// BuildProperties ends with the id and WAIT, and there are two separators for each property.
std::string_view IdOf(const SendRecord& record, std::string_view entry) {
  const size_t wait_bytes = property::kWaitStoreMsgOk.size() + WaitValueOf(record.wait_store_ok).size() + 2;
  return entry.substr(entry.size() - wait_bytes - 1 - record.id_bytes, record.id_bytes);
}

void RecordQueue::Pop() {
  Chunk& first = chunks_.front();
  --size_;
  bytes_ -= first.front().entry_bytes;
  if (++first.popped == first.list.records.size()) chunks_.pop_front();
}

void RecordQueue::Push(SendRecord&& send, std::string_view entry) {
  const RecordList* last = chunks_.empty() ? nullptr : &chunks_.back().list;
  if (last == nullptr || last->records.size() >= kChunkRecordsMax ||
      last->entries.size() + entry.size() > kChunkBytes) {
    RecordList& next = chunks_.emplace_back().list;
    // The successor of a full chunk is likely to fill as well.
    if (last != nullptr) {
      next.records.reserve(last->records.size());
      next.entries.reserve(last->entries.size());
    }
  }
  ++size_;
  bytes_ += entry.size();
  chunks_.back().list.Append(std::move(send), entry);
}

void RecordQueue::Restore(RecordList list) {
  RecordList merged;
  for (SendRecord& send : list.records) {
    for (; !empty() && front().serial < send.serial; Pop()) merged.Append(std::move(front()), front_entry());
    merged.Append(std::move(send), list.EntryOf(send));
  }
  size_ += merged.records.size();
  bytes_ += merged.entries.size();
  chunks_.push_front({std::move(merged)});
}

}  // namespace orbitmq::client
