// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/index_check.h"

#include <algorithm>

#include "common/base/bytes.h"
#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"
#include "store/api/store_files.h"
#include "store/index/index_keys.h"
#include "store/index/key_index.h"

namespace orbitmq::tools {
namespace {

constexpr int32_t kIndexEntryBytes = 20;
constexpr int32_t kEntriesPerRead = 8192;
constexpr std::string_view kRebuildIndex = "run mqstore repair to rebuild the index from the log";

// The hashes of a record's index entries. Tag entries were added in 5.x, so they may be missing. If a message
// has many keys, OrbitMQ indexes only the first ones, while Apache's broker indexes all.
struct KeyHashes {
  std::vector<int32_t> required;
  std::vector<int32_t> allowed;
};

KeyHashes HashesOf(const MessageView& record) {
  KeyHashes hashes;
  if (IsPackedBatch(record.sys_flag)) {
    store::IndexHashesOf(record, store::PackedPropertiesOf(record), hashes.required);
    hashes.allowed = hashes.required;
    return hashes;
  }
  const auto hash = [&record](std::string_view key) {
    return store::IndexKeyHash(StrCat(record.topic, "#", key));
  };
  if (const auto unique = FindProperty(record.properties, property::kUniqueKey)) {
    hashes.required.push_back(hash(*unique));
  }
  for (const std::string_view key :
       Split(FindProperty(record.properties, property::kKeys).value_or(""), property::kKeySeparator)) {
    if (key.empty()) continue;
    hashes.required.push_back(hash(key));
  }
  hashes.allowed.insert(hashes.allowed.end(), hashes.required.begin(), hashes.required.end());
  if (const auto tag = FindProperty(record.properties, property::kTags)) {
    hashes.allowed.push_back(hash(StrCat("T#", *tag)));
  }
  return hashes;
}

}  // namespace

Status IndexCheck::Load() {
  if (!store_.has_index()) return {};
  const std::string directory = store_.Path(store::StoreFile::kKeyIndex);
  auto listed = store_.files().List(directory);
  if (!listed.ok()) return listed.status();
  const auto& options = store_.options();
  const int64_t bytes = static_cast<int64_t>(store::kIndexHeaderBytes) + 4 * int64_t{options.index_slots} +
                        kIndexEntryBytes * int64_t{options.index_entries};
  for (const DirEntry& entry : *listed) {
    if (entry.is_directory) continue;
    IndexFileState file{StrCat(directory, "/", entry.name), {}};
    std::string head(store::kIndexHeaderBytes, '\0');
    auto opened = store_.files().Open(file.path, OpenMode::kReadOnly);
    if (!opened.ok()) return opened.status();
    if (const auto got = (*opened)->ReadAt(0, head); !got.ok()) {
      ReportUnreadable(file.path, got.status());
      continue;
    }
    file.header = store::IndexHeader::Decode(head);
    if (static_cast<int64_t>(entry.size) != bytes || file.header.next_entry > options.index_entries ||
        file.header.end_log_offset < file.header.begin_log_offset) {
      findings_.Add("index headers",
                    {Severity::kCorruption, file.path, 0,
                     StrCat("has ", entry.size, " bytes and a header of ", file.header.next_entry,
                            " entries and log offsets ", file.header.begin_log_offset, "..",
                            file.header.end_log_offset, "; files of ", options.index_slots, " slots and ",
                            options.index_entries, " entries have ", bytes, " bytes"),
                     StrCat(kRebuildIndex, "; if maxHashSlotNum was changed, pass it with --index-slots")});
      continue;
    }
    CheckSlots(file);
    index_files_.push_back(std::move(file));
  }
  return {};
}

void IndexCheck::ReportUnreadable(const std::string& path, const Status& why) {
  findings_.Add("unreadable index files",
                {Severity::kCorruption, path, -1, std::string(why.text()), std::string(kRebuildIndex)});
}

void IndexCheck::CheckSlots(const IndexFileState& file) {
  auto opened = store_.files().Open(file.path, OpenMode::kReadOnly);
  if (!opened.ok()) return;
  std::string chunk;
  for (int32_t slot = 0; slot < store_.options().index_slots;) {
    const int32_t count = std::min(store_.options().index_slots - slot, kEntriesPerRead);
    chunk.resize(static_cast<size_t>(count) * 4);
    auto got = (*opened)->ReadAt(store::kIndexHeaderBytes + 4 * static_cast<uint64_t>(slot), chunk);
    if (!got.ok()) return ReportUnreadable(file.path, got.status());
    if (*got < chunk.size()) return;
    for (int32_t i = 0; i < count; ++i) {
      const auto newest = LoadBigEndian<int32_t>(chunk.data() + 4 * i);
      // After a crash the slots may be newer than the header. The next startup rebuilds them.
      if (newest >= 0 && newest < file.header.next_entry) continue;
      findings_.Add("index slots", {store_.crashed() ? Severity::kNote : Severity::kCorruption, file.path,
                                    static_cast<int64_t>(store::kIndexHeaderBytes) + 4 * int64_t{slot + i},
                                    StrCat("slot ", slot + i, " points to entry ", newest, " of ",
                                           file.header.next_entry - 1),
                                    store_.crashed() ? "none needed, the next startup rebuilds the slots"
                                                     : std::string(kRebuildIndex)});
    }
    slot += count;
  }
}

bool IndexCheck::Refill() {
  buffered_.clear();
  buffered_at_ = 0;
  while (file_ < index_files_.size() && next_number_ >= index_files_[file_].header.next_entry) {
    ++file_;
    next_number_ = 1;
  }
  if (file_ == index_files_.size()) return false;
  const IndexFileState& file = index_files_[file_];
  const int32_t count = std::min(kEntriesPerRead, file.header.next_entry - next_number_);
  std::string raw(static_cast<size_t>(count * kIndexEntryBytes), '\0');
  auto opened = store_.files().Open(file.path, OpenMode::kReadOnly);
  const uint64_t at = store::kIndexHeaderBytes + 4 * static_cast<uint64_t>(store_.options().index_slots) +
                      static_cast<uint64_t>(kIndexEntryBytes) * static_cast<uint64_t>(next_number_);
  if (const Status read = opened.ok() ? (*opened)->ReadAt(at, raw).status() : opened.status(); !read.ok()) {
    ReportUnreadable(file.path, read);
    ++file_;
    next_number_ = 1;
    return Refill();
  }
  for (int32_t i = 0; i < count; ++i) {
    const char* entry = raw.data() + i * kIndexEntryBytes;
    buffered_.push_back({LoadBigEndian<int32_t>(entry),
                         {LoadBigEndian<int64_t>(entry + 4)},
                         LoadBigEndian<int32_t>(entry + 16),
                         next_number_ + i,
                         file.path});
  }
  next_number_ += count;
  return true;
}

bool IndexCheck::Peek() { return buffered_at_ < buffered_.size() || Refill(); }

void IndexCheck::ReportEntry(std::string_view kind, const Entry& entry, std::string what) {
  const int64_t byte = static_cast<int64_t>(store::kIndexHeaderBytes) +
                       4 * int64_t{store_.options().index_slots} + int64_t{kIndexEntryBytes} * entry.number;
  findings_.Add(kind, {Severity::kCorruption, entry.file, byte,
                       StrCat("entry ", entry.number, " (log offset ", entry.log_offset.value, ") ", what),
                       std::string(kRebuildIndex)});
}

void IndexCheck::CheckRecord(const MessageView& record) {
  if (index_files_.empty()) return;
  // Skip entries whose records have expired or are in corrupt ranges.
  while (Peek() && buffered_[buffered_at_].log_offset < record.log_offset) Advance();
  KeyHashes hashes;
  if (TransactionTypeOf(record.sys_flag) != TransactionType::kRollback) hashes = HashesOf(record);
  while (Peek() && buffered_[buffered_at_].log_offset == record.log_offset) {
    const Entry& entry = buffered_[buffered_at_];
    ++checked_count_;
    newest_indexed_ = record.log_offset;
    if (std::find(hashes.allowed.begin(), hashes.allowed.end(), entry.hash) == hashes.allowed.end()) {
      ReportEntry("index entries", entry,
                  StrCat("has hash ", entry.hash, ", which matches none of the message's keys"));
    }
    if (entry.previous < 0 || entry.previous >= entry.number) {
      ReportEntry("index chains", entry, StrCat("has an invalid previous entry ", entry.previous));
    }
    if (const auto it = std::find(hashes.required.begin(), hashes.required.end(), entry.hash);
        it != hashes.required.end()) {
      hashes.required.erase(it);
    }
    Advance();
  }
  if (hashes.required.empty()) return;
  if (missing_count_ == 0) first_missing_ = record.log_offset;
  missing_count_ += static_cast<int64_t>(hashes.required.size());
  newest_missing_ = record.log_offset;
}

void IndexCheck::Finish(LogOffset log_end) {
  for (; Peek(); Advance()) {
    if (buffered_[buffered_at_].log_offset < log_end) continue;
    const Entry entry = buffered_[buffered_at_];
    if (store_.crashed()) break;
    ReportEntry("index entries beyond the end", entry, "points beyond the end of the log");
  }
  if (missing_count_ == 0) return;
  const bool recoverable = store_.crashed() && first_missing_ > newest_indexed_;
  findings_.Add(
      "missing index entries",
      {recoverable ? Severity::kNote : Severity::kCorruption, store_.Path(store::StoreFile::kKeyIndex), -1,
       StrCat(missing_count_,
              " message keys are missing from the index, starting with the message at log offset ",
              first_missing_.value),
       recoverable ? "none needed, the next startup rebuilds them" : std::string(kRebuildIndex)});
}

}  // namespace orbitmq::tools
