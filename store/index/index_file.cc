// SPDX-License-Identifier: Apache-2.0
#include "store/index/index_file.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/java_hash.h"
#include "common/base/strings.h"

namespace orbitmq::store {
namespace {

constexpr size_t kEntryBytes = 20;
constexpr size_t kWriteOutBytes = 16 * 1024;
// The chain of a common tag has millions of entries, and a lookup for any key in the same slot must walk it.
// Where consecutive entries of a chain are this close, they are read in blocks.
constexpr int32_t kDenseChainStride = 256;
constexpr int32_t kEntriesPerBlock = 2048;

constexpr int32_t kEntriesPerBatch = 3276;                 // 64 KiB.
constexpr int64_t kClockRollbackMsMax = int64_t{1} << 50;  // Prevents overflow.

uint64_t EntriesOffset(IndexShape shape) { return SlotTable::OffsetOf(shape.slots); }
uint64_t FileBytes(IndexShape shape) {
  return EntriesOffset(shape) + kEntryBytes * static_cast<uint64_t>(shape.entries);
}

struct IndexEntry {
  int32_t hash = 0;
  int64_t log_offset = 0;
  int32_t seconds = 0;  // Since the file's begin time.
  int32_t previous = 0;
};

IndexEntry EntryIn(std::string_view entries, int32_t index) {
  const char* const raw = entries.data() + static_cast<size_t>(index) * kEntryBytes;
  return {.hash = LoadBigEndian<int32_t>(raw),
          .log_offset = LoadBigEndian<int64_t>(raw + 4),
          .seconds = LoadBigEndian<int32_t>(raw + 12),
          .previous = LoadBigEndian<int32_t>(raw + 16)};
}

Status WriteBytesAt(File& file, uint64_t offset, std::string_view bytes) {
  return file.WriteAt(offset, std::span(&bytes, 1));
}

}  // namespace

int32_t IndexKeyHash(std::string_view key_text) {
  const int32_t hash = JavaStringHash(key_text);
  if (hash == std::numeric_limits<int32_t>::min()) return 0;
  return hash < 0 ? -hash : hash;
}

std::string IndexHeader::Encode() const {
  std::string out;
  ByteWriter writer(out);
  writer.Write<int64_t>(begin_time_ms);
  writer.Write<int64_t>(end_time_ms);
  writer.Write<int64_t>(begin_log_offset);
  writer.Write<int64_t>(end_log_offset);
  writer.Write<int32_t>(slots_used);
  writer.Write<int32_t>(next_entry);
  return out;
}

IndexHeader IndexHeader::Decode(std::string_view bytes) {
  ByteReader reader(bytes);
  IndexHeader header;
  header.begin_time_ms = reader.Read<int64_t>();
  header.end_time_ms = reader.Read<int64_t>();
  header.begin_log_offset = reader.Read<int64_t>();
  header.end_log_offset = reader.Read<int64_t>();
  header.slots_used = reader.Read<int32_t>();
  header.next_entry = std::max(1, reader.Read<int32_t>());
  return header;
}

IndexFile::IndexFile(std::unique_ptr<File> file, std::string path, IndexShape shape,
                     const IndexHeader& header)
    : file_(std::move(file)),
      path_(std::move(path)),
      shape_(shape),
      file_header_(header),
      header_(header),
      written_(header) {}

Result<std::shared_ptr<IndexFile>> IndexFile::Create(FileSystem& files, const std::string& path,
                                                     IndexShape shape, const IndexHeader& initial_header) {
  auto file = files.CreateWithSize(path, FileBytes(shape));
  if (!file.ok()) {
    file = files.Open(path, OpenMode::kCreate);
    if (!file.ok()) return file.status();
    if (Status s = (*file)->Truncate(0); !s.ok()) return s;
    if (Status s = (*file)->Truncate(FileBytes(shape)); !s.ok()) return s;
  }
  // Slots are written in no order, which would fragment a sparse file.
  if (Status s = (*file)->Allocate(EntriesOffset(shape)); !s.ok() && s.code() != StatusCode::kNotSupported)
    return s;
  if (Status s = WriteBytesAt(**file, 0, initial_header.Encode()); !s.ok()) return s;
  auto index = std::make_shared<IndexFile>(*std::move(file), path, shape, initial_header);
  const MutexLock lock(index->mutex_);
  index->slots_ = std::make_unique<SlotTable>(shape.slots);
  return index;
}

Result<std::shared_ptr<IndexFile>> IndexFile::Open(FileSystem& files, const std::string& path,
                                                   IndexShape shape) {
  auto file = files.Open(path, OpenMode::kReadWrite);
  if (!file.ok()) return file.status();
  auto size = (*file)->Size();
  if (!size.ok()) return size.status();
  if (*size != FileBytes(shape)) {
    return Status(StatusCode::kCorrupt,
                  StrCat(path, ": file size is ", *size, " bytes, but maxHashSlotNum ", shape.slots,
                         " and maxIndexNum ", shape.entries, " require ", FileBytes(shape)));
  }
  std::string head(kIndexHeaderBytes, '\0');
  if (auto read = (*file)->ReadAt(0, head); !read.ok()) return read.status();
  const IndexHeader header = IndexHeader::Decode(head);
  if (header.next_entry > shape.entries || header.end_log_offset < header.begin_log_offset) {
    return Status(StatusCode::kCorrupt,
                  StrCat(path, ": invalid header: ", header.next_entry, " entries of ", shape.entries,
                         " and log offsets ", header.begin_log_offset, "..", header.end_log_offset));
  }
  char unused_entry[kEntryBytes] = {};
  if (auto read = (*file)->ReadAt(EntriesOffset(shape), unused_entry); !read.ok()) return read.status();
  auto index = std::make_shared<IndexFile>(*std::move(file), path, shape, header);
  if (Status s = index->full() ? Status() : index->LoadSlots(); !s.ok()) return s;
  const MutexLock lock(index->mutex_);
  // Apache's broker records no rollback, but its header may reveal one.
  const auto bounded = [](int64_t ms) { return std::clamp<int64_t>(ms, 0, kClockRollbackMsMax); };
  index->written_rollback_ms_ = bounded(LoadBigEndian<int64_t>(unused_entry));
  index->clock_rollback_ms_ =
      std::max(index->written_rollback_ms_, bounded(header.begin_time_ms) - bounded(header.end_time_ms));
  return index;
}

IndexHeader IndexFile::header() const {
  const MutexLock lock(mutex_);
  return header_;
}

Status IndexFile::LoadSlots() {
  if (const MutexLock lock(mutex_); slots_ != nullptr) return {};
  auto slots = SlotTable::Read(*file_, shape_.slots);
  if (!slots.ok()) return slots.status();
  const MutexLock lock(mutex_);
  slots_ = *std::move(slots);
  return {};
}

Result<int32_t> IndexFile::ReadSlot(int32_t slot) const {
  char bytes[sizeof(int32_t)] = {};
  if (const auto read = file_->ReadAt(SlotTable::OffsetOf(slot), bytes); !read.ok()) return read.status();
  return LoadBigEndian<int32_t>(bytes);
}

uint64_t IndexFile::EntryAt(int32_t number) const {
  return EntriesOffset(shape_) + kEntryBytes * static_cast<uint64_t>(number);
}

bool IndexFile::Put(int32_t hash, LogOffset at, WallTime store_time) {
  const MutexLock lock(mutex_);
  if (header_.next_entry >= shape_.entries) return false;
  const int64_t time_ms = ToEpochMillis(store_time);
  const int32_t slot = SlotOf(hash);
  int32_t previous = slots_->Get(slot);
  if (previous <= 0 || previous >= header_.next_entry) previous = 0;
  int64_t seconds = header_.begin_time_ms <= 0 ? 0 : (time_ms - header_.begin_time_ms) / 1000;
  seconds = std::clamp<int64_t>(seconds, 0, std::numeric_limits<int32_t>::max());
  char entry[kEntryBytes];
  StoreBigEndian<int32_t>(entry, hash);
  StoreBigEndian<int64_t>(entry + 4, at.value);
  StoreBigEndian<int32_t>(entry + 12, static_cast<int32_t>(seconds));
  StoreBigEndian<int32_t>(entry + 16, previous);
  pending_.append(entry, kEntryBytes);
  slots_->Set(slot, header_.next_entry);
  if (header_.next_entry <= 1) {
    header_.begin_log_offset = at.value;
    header_.begin_time_ms = time_ms;
  } else if (time_ms < header_.end_time_ms) {
    const int64_t step = std::min(header_.end_time_ms, kClockRollbackMsMax) - std::max<int64_t>(time_ms, 0);
    clock_rollback_ms_ =
        std::clamp<int64_t>(clock_rollback_ms_ + step, clock_rollback_ms_, kClockRollbackMsMax);
  }
  if (previous == 0) ++header_.slots_used;
  ++header_.next_entry;
  header_.end_log_offset = at.value;
  header_.end_time_ms = time_ms;
  return true;
}

Status IndexFile::WriteOut(WriteMode mode) {
  std::string entries;
  int32_t first = 0;
  IndexHeader header;
  int64_t rollback_ms = 0;
  {
    const MutexLock lock(mutex_);
    if (pending_.empty() || (mode == WriteMode::kIfBufferFull && pending_.size() < kWriteOutBytes)) return {};
    entries = pending_;
    first = written_.next_entry;
    header = header_;
    rollback_ms = clock_rollback_ms_;
  }
  if (rollback_ms != written_rollback_ms_) {
    char bytes[sizeof(int64_t)];
    StoreBigEndian<int64_t>(bytes, rollback_ms);
    if (Status s = WriteBytesAt(*file_, EntryAt(0), {bytes, sizeof(bytes)}); !s.ok()) return s;
    written_rollback_ms_ = rollback_ms;
  }
  if (Status s = WriteBytesAt(*file_, EntryAt(first), entries); !s.ok()) return s;
  const MutexLock lock(mutex_);
  written_ = header;
  pending_.erase(0, entries.size());
  return {};
}

std::optional<SlotTable::Change> IndexFile::TakeWritableChange(uint64_t from) {
  auto change = slots_ == nullptr ? std::nullopt : slots_->TakeChange(from);
  if (!change) return change;
  // Rewinds each chain that has pending entries to its newest one in the file, and writes it again later.
  for (int32_t i = header_.next_entry - written_.next_entry; i-- > 0;) {
    const IndexEntry entry = EntryIn(pending_, i);
    const uint64_t at = SlotTable::OffsetOf(SlotOf(entry.hash));
    if (at < change->offset || at >= change->offset + change->bytes.size()) continue;
    StoreBigEndian<int32_t>(change->bytes.data() + (at - change->offset), entry.previous);
    slots_->MarkChanged(at, 1);
  }
  if (change->offset == 0) change->bytes.replace(0, kIndexHeaderBytes, written_.Encode());
  return change;
}

// Write order: entries, header, slots. If the process is killed in between, chains lose only their newest
// keys.
Status IndexFile::WriteSlots() {
  const MutexLock writing(writing_slots_);
  for (uint64_t from = 0;;) {
    std::optional<SlotTable::Change> change;
    IndexHeader header;
    {
      const MutexLock lock(mutex_);
      change = TakeWritableChange(from);
      header = written_;
    }
    const bool begins_with_header = change && change->offset == 0;
    Status status;
    if (header != file_header_ && !begins_with_header) status = WriteBytesAt(*file_, 0, header.Encode());
    if (status.ok() && change) status = WriteBytesAt(*file_, change->offset, change->bytes);
    if (status.ok()) file_header_ = header;
    if (!change) return status;
    if (!status.ok()) {
      const MutexLock lock(mutex_);
      slots_->MarkChanged(change->offset, change->bytes.size());
      return status;
    }
    from = change->offset + change->bytes.size();
  }
}

Status IndexFile::Seal() {
  if (Status s = WriteOut(WriteMode::kAll); !s.ok()) return s;
  if (Status s = WriteSlots(); !s.ok()) return s;
  const MutexLock writing(writing_slots_);
  const MutexLock lock(mutex_);
  slots_.reset();
  return {};
}

Status IndexFile::Sync() {
  if (Status s = WriteSlots(); !s.ok()) return s;
  return file_->Sync();
}

Result<bool> IndexFile::Find(const Query& query, Visitor& visit) const {
  std::optional<int32_t> newest;
  int32_t written = 0;
  int64_t rollback_ms = 0;
  IndexHeader header;
  std::string pending;
  {
    const MutexLock lock(mutex_);
    rollback_ms = clock_rollback_ms_;
    if (header_.end_time_ms + rollback_ms < query.begin_ms ||
        header_.begin_time_ms - rollback_ms > query.end_ms)
      return true;
    if (slots_ != nullptr) newest = slots_->Get(SlotOf(query.hash));
    header = header_;
    written = written_.next_entry;
    if (newest >= written) pending = pending_;
  }
  const Result<int32_t> slot = newest ? Result<int32_t>(*newest) : ReadSlot(SlotOf(query.hash));
  if (!slot.ok()) return slot.status();
  int32_t number = *slot;
  if (number >= header.next_entry) return true;
  std::string block;        // The entries that were last read from the file.
  int32_t block_first = 0;  // The number of the first of them.
  int32_t stride = INT32_MAX;
  // Entry numbers must decrease along a chain, so a corrupt file cannot cause an infinite loop.
  while (number > 0) {
    IndexEntry entry;
    if (number >= written) {
      if (std::cmp_greater_equal(number - written, pending.size() / kEntryBytes)) return true;
      entry = EntryIn(pending, number - written);
    } else {
      if (block.empty() || number < block_first) {
        block_first = stride <= kDenseChainStride ? std::max(1, number - kEntriesPerBlock + 1) : number;
        block.resize(static_cast<size_t>(number - block_first + 1) * kEntryBytes);
        const auto read = file_->ReadAt(EntryAt(block_first), block);
        if (!read.ok()) return read.status();
        if (*read != block.size()) return Status(StatusCode::kIoError, StrCat(path(), " is truncated"));
      }
      entry = EntryIn(block, number - block_first);
    }
    // As in Apache's files, the time in the first entry is relative to the end of the previous file.
    const int32_t seconds = number == 1 ? 0 : entry.seconds;
    if (seconds < 0) return true;
    // The record was stored within the second that begins at from_ms, or earlier if `seconds` was clamped.
    const int64_t from_ms = header.begin_time_ms + int64_t{seconds} * 1000;
    const bool too_old = from_ms + 999 < query.begin_ms;
    const bool too_new = from_ms - (seconds == 0 ? rollback_ms : 0) > query.end_ms;
    if (entry.hash == query.hash && !too_old && !too_new && !visit({entry.log_offset})) return false;
    if (entry.previous >= number || from_ms + 999 + rollback_ms < query.begin_ms) return true;
    stride = number - std::max(0, entry.previous);
    number = entry.previous;
  }
  return true;
}

int32_t IndexFile::CountTrailingEntriesAt(LogOffset at) const {
  const MutexLock lock(mutex_);
  int32_t count = 0;
  std::string raw(kEntryBytes, '\0');
  for (int32_t number = written_.next_entry - 1; number > 0; --number) {
    const auto read = file_->ReadAt(EntryAt(number), raw);
    if (!read.ok() || *read != kEntryBytes || EntryIn(raw, 0).log_offset != at.value) break;
    ++count;
  }
  return count;
}

Status IndexFile::Rebuild(const IndexHeader& header) {
  auto slots = std::make_unique<SlotTable>(shape_.slots);
  slots->MarkChanged(0, EntriesOffset(shape_));
  std::string raw;
  int64_t newest = 0;
  int32_t slots_used = 0;
  for (int32_t number = 1; number < header.next_entry; number += kEntriesPerBatch) {
    const int32_t count = std::min(kEntriesPerBatch, header.next_entry - number);
    raw.resize(static_cast<size_t>(count) * kEntryBytes);
    auto read = file_->ReadAt(EntryAt(number), raw);
    if (!read.ok()) return read.status();
    for (int32_t i = 0; i < count; ++i) {
      const auto [hash, at, seconds, previous] = EntryIn(raw, i);
      // Entries are in log order, and each points to its predecessor in the chain. A hash of 0 means that the
      // sector was lost in a crash; a key that really hashes to 0 merely causes a rebuild of the file.
      if (hash <= 0 || at < newest || previous != slots->Get(SlotOf(hash))) {
        return {StatusCode::kCorrupt,
                StrCat(path_, ": entry ", number + i, " is invalid: hash ", hash, ", log offset ", at,
                       " after ", newest, ", previous entry ", previous)};
      }
      newest = at;
      slots_used += previous == 0 ? 1 : 0;
      slots->Set(SlotOf(hash), number + i);
    }
  }
  if (header.next_entry > 1 && newest != header.end_log_offset) {
    return {StatusCode::kCorrupt, StrCat(path_, ": the entries end at log offset ", newest,
                                         ", but the header ends at ", header.end_log_offset)};
  }
  const MutexLock writing(writing_slots_);
  const MutexLock lock(mutex_);
  header_ = header;
  header_.slots_used = slots_used;
  written_ = header_;
  pending_.clear();
  slots_ = std::move(slots);
  return {};
}

// Unlinks the entries from their chains, newest first, so that the work is proportional to their number.
Result<bool> IndexFile::TruncateAbove(LogOffset log_end) {
  if (header().begin_log_offset >= log_end.value) return false;
  if (Status s = LoadSlots(); !s.ok()) return s;
  const MutexLock writing(writing_slots_);
  std::string raw;
  for (int32_t end = header().next_entry; end > 1;) {
    const int32_t first = std::max(1, end - kEntriesPerBatch);
    raw.resize(static_cast<size_t>(end - first) * kEntryBytes);
    if (const auto read = file_->ReadAt(EntryAt(first), raw); !read.ok()) return read.status();
    const MutexLock lock(mutex_);
    for (; end > first; --end) {
      const IndexEntry entry = EntryIn(raw, end - 1 - first);
      // The header's end time is kept: it may be later than the last entry's store time, but never earlier.
      header_.end_log_offset = entry.log_offset;
      written_ = header_;
      if (entry.log_offset < log_end.value) return true;
      if (entry.hash < 0) return Status(StatusCode::kCorrupt, StrCat(path_, ": an entry has no valid hash"));
      slots_->Set(SlotOf(entry.hash), entry.previous);
      header_.slots_used -= entry.previous == 0 ? 1 : 0;
      --header_.next_entry;
    }
    written_ = header_;
  }
  return false;
}

}  // namespace orbitmq::store
