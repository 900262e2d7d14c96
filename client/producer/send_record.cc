// SPDX-License-Identifier: Apache-2.0
#include "client/producer/send_record.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "common/message/message_properties.h"

namespace orbitmq::client {
namespace {

// Below the size for which allocators map fresh pages.
constexpr size_t kBlockBytesMax = size_t{32} << 10;
constexpr size_t kChunkRecordsMax = 256;

// Null if the entry contains it.
const Bytes* SeparateBodyOf(const SendRecord& send) {
  return send.details && !send.details->message.body.empty() ? &send.details->message.body : nullptr;
}

}  // namespace

BatchEntry SendRecord::Parts() const {
  if (entry.empty()) {
    const OutgoingMessage& message = details->message;
    return {message.flag, message.body.view(), message.properties, message.sys_flag};
  }
  ByteReader reader(entry);
  BatchEntry parts;
  reader.Skip(sizeof(int32_t));  // The size.
  parts.sys_flag = reader.Read<int32_t>();
  reader.Skip(sizeof(int32_t));  // The CRC.
  parts.flag = reader.Read<int32_t>();
  const auto body_bytes = reader.Read<int32_t>();
  const Bytes* const body = SeparateBodyOf(*this);
  parts.body = body != nullptr ? body->view() : reader.ReadBytes(body_bytes);
  parts.properties = reader.ReadBytes(reader.Read<uint16_t>());
  return parts;
}

// BuildProperties ends with the id and WAIT, and there are two separators for each property.
std::string_view SendRecord::Id() const {
  if (!has_callback()) return details->message.message_id;
  const size_t wait_bytes = property::kWaitStoreMsgOk.size() + WaitValueOf(wait_store_ok).size() + 2;
  return entry.substr(entry.size() - wait_bytes - 1 - id_bytes, id_bytes);
}

BytesChain BatchBodyOf(const std::shared_ptr<const RecordList>& sends) {
  BytesChain body;
  std::string_view run;  // Adjacent entries.
  const auto end_run = [&] {
    if (!run.empty()) body.emplace_back(sends, std::exchange(run, {}));
  };
  const auto extend = [&](std::string_view piece) {
    if (run.data() + run.size() != piece.data()) end_run();
    run = {run.empty() ? piece.data() : run.data(), run.size() + piece.size()};
  };
  for (const SendRecord& send : sends->records) {
    const Bytes* const separate = SeparateBodyOf(send);
    extend(separate != nullptr ? send.entry.substr(0, kBatchEntryHeadBytes) : send.entry);
    if (separate == nullptr) continue;
    end_run();
    body.push_back(*separate);
    extend(send.entry.substr(kBatchEntryHeadBytes));
  }
  end_run();
  return body;
}

void RecordQueue::AdaptTo(const Chunk& finished) {
  if (finished.used <= finished.capacity / 4) block_bytes_ /= 2;
}

void RecordQueue::Pop() {
  Chunk& first = chunks_.front();
  --size_;
  bytes_ -= first.front().bytes;
  if (++first.popped < first.records.size()) return;
  AdaptTo(first);
  chunks_.pop_front();
}

void RecordQueue::PopInto(RecordList& list) {
  Chunk& first = chunks_.front();
  if (list.blocks.empty() || list.blocks.back() != first.block) list.blocks.push_back(first.block);
  list.bytes += list.records.emplace_back(std::move(first.front())).bytes;
  Pop();
}

char* RecordQueue::Allocate(Position before, SendRecord&& send, size_t entry_bytes) {
  Chunk* chunk = before == chunks_.begin() ? nullptr : &*std::prev(before);
  if (chunk == nullptr || chunk->records.size() >= kChunkRecordsMax ||
      chunk->used + entry_bytes > chunk->capacity) {
    if (chunk != nullptr) block_bytes_ = std::min(2 * chunk->used, kBlockBytesMax);
    const size_t capacity = std::max(block_bytes_, entry_bytes);
    chunk = &*chunks_.insert(before, {EntryBlock(new char[capacity]), capacity});
    chunk->records.reserve(entry_bytes == 0 ? 1 : std::min(capacity / entry_bytes, kChunkRecordsMax));
  }
  char* const space = chunk->block.get() + std::exchange(chunk->used, chunk->used + entry_bytes);
  ++size_;
  bytes_ += send.bytes;
  chunk->serial_max = std::max(chunk->serial_max, send.serial);
  chunk->records.emplace_back(std::move(send)).entry = {space, entry_bytes};
  return space;
}

void RecordQueue::Push(SendRecord&& send, const BatchEntry& entry) {
  const EntryBody body = SeparateBodyOf(send) != nullptr ? EntryBody::kOmit : EntryBody::kInclude;
  send.bytes = static_cast<uint32_t>(BatchEntryBytes(entry));
  const size_t entry_bytes = send.bytes - (body == EntryBody::kOmit ? entry.body.size() : 0);
  WriteBatchEntry(entry, body, Allocate(chunks_.end(), std::move(send), entry_bytes));
}

void RecordQueue::Insert(Position before, SendRecord&& send) {
  const std::string_view entry = send.entry;
  std::ranges::copy(entry, Allocate(before, std::move(send), entry.size()));
}

void RecordQueue::Restore(std::vector<SendRecord>& sends) {
  const auto first = std::ranges::find_if(
      chunks_, [&sends](const Chunk& chunk) { return chunk.serial_max > sends.front().serial; });
  const auto later = std::find_if(
      first, chunks_.end(), [&sends](Chunk& chunk) { return chunk.front().serial > sends.back().serial; });
  std::list<Chunk> overlapping;  // Keeps their entries until those are copied.
  overlapping.splice(overlapping.end(), chunks_, first, later);
  for (Chunk& chunk : overlapping) {
    for (; chunk.popped < chunk.records.size(); ++chunk.popped, --size_)
      bytes_ -= sends.emplace_back(std::move(chunk.front())).bytes;
  }
  if (!overlapping.empty()) std::ranges::sort(sends, {}, &SendRecord::serial);
  for (SendRecord& send : sends) Insert(later, std::move(send));
}

void RecordQueue::Splice(RecordQueue& later) {
  later.AdaptTo(later.chunks_.back());
  for (Chunk& chunk : later.chunks_) chunk.serial_max = chunk.records.back().serial;  // Assigned since Push.
  chunks_.splice(chunks_.end(), later.chunks_);
  size_ += std::exchange(later.size_, 0);
  bytes_ += std::exchange(later.bytes_, 0);
}

}  // namespace orbitmq::client
