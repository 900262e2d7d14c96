// SPDX-License-Identifier: Apache-2.0
#include "store/index/key_index.h"

#include <algorithm>
#include <cstdio>
#include <ctime>

#include "common/base/strings.h"
#include "common/message/message_properties.h"
#include "common/message/sys_flag.h"
#include "store/api/store_files.h"

namespace orbitmq::store {
namespace {

// How many consecutive file names may already exist before creation fails.
constexpr int kNameCollisionsMax = 1000;

// Local time as yyyyMMddHHmmssSSS, as Apache names index files.
std::string IndexFileName(WallTime time) {
  const int64_t ms = ToEpochMillis(time);
  const auto seconds = static_cast<std::time_t>(ms / 1000);
  std::tm parts{};
  localtime_r(&seconds, &parts);
  char name[32];
  const size_t count = std::strftime(name, sizeof(name), "%Y%m%d%H%M%S", &parts);
  std::string text(name, count);
  char millis[8];
  std::snprintf(millis, sizeof(millis), "%03d", static_cast<int>(ms % 1000));
  return text + millis;
}

bool IsIndexFileName(std::string_view name) {
  return name.size() == 17 && name.find_first_not_of("0123456789") == std::string_view::npos;
}

struct IndexedProperties {
  std::string_view unique_key;
  std::string_view keys;
  std::string_view tag;
};

// Finds all three in one pass. As in FindProperty, the last value of a repeated name wins.
IndexedProperties IndexedPropertiesOf(std::string_view properties) {
  IndexedProperties indexed;
  PropertyCursor cursor(properties);
  while (const auto entry = cursor.Next()) {
    if (entry->name == property::kUniqueKey) indexed.unique_key = entry->value;
    if (entry->name == property::kKeys) indexed.keys = entry->value;
    if (entry->name == property::kTags) indexed.tag = entry->value;
  }
  return indexed;
}

constexpr std::string_view kTagKeyPrefix = "T#";

// `kind` is empty or kTagKeyPrefix. Runs for every stored message, so it allocates only for very long keys.
int32_t HashOfKey(std::string_view topic, std::string_view kind, std::string_view key) {
  char text[256];
  if (topic.size() + 1 + kind.size() + key.size() > sizeof(text))
    return IndexKeyHash(StrCat(topic, "#", kind, key));
  char* end = std::copy(topic.begin(), topic.end(), text);
  *end++ = '#';
  end = std::copy(kind.begin(), kind.end(), end);
  return IndexKeyHash({text, std::copy(key.begin(), key.end(), end)});
}

}  // namespace

KeyIndex::KeyIndex(FileSystem& files, Clock& clock, Logger& log, const StoreOptions& options)
    : files_(files),
      clock_(clock),
      log_(log),
      directory_(PathOf(options.root, StoreFile::kKeyIndex)),
      shape_{options.index_slots, options.index_entries},
      enabled_(options.index_enabled),
      index_files_(std::make_shared<const Files>()) {}

std::shared_ptr<const KeyIndex::Files> KeyIndex::all() const {
  const MutexLock lock(mutex_);
  return index_files_;
}

void KeyIndex::Publish(Files files) {
  active_.reset();
  const MutexLock lock(mutex_);
  index_files_ = std::make_shared<const Files>(std::move(files));
}

Result<std::shared_ptr<IndexFile>> KeyIndex::WritableFile() {
  const auto current = all();
  if (!current->empty() && !current->back()->full()) return current->back();
  IndexHeader initial_header;
  if (!current->empty()) {
    if (Status s = current->back()->WriteOut(IndexFile::WriteMode::kAll); !s.ok()) return s;
    const IndexHeader last = current->back()->header();
    initial_header.begin_time_ms = initial_header.end_time_ms = last.end_time_ms;
    initial_header.begin_log_offset = initial_header.end_log_offset = last.end_log_offset;
  }
  if (Status s = CreateDirectoriesDurably(files_, directory_); !s.ok()) return s;
  // Names must sort by age, even if two files are created within a millisecond or the clock was set back.
  int64_t name = ParseInt<int64_t>(IndexFileName(clock_.Wall())).value_or(0);
  if (!current->empty()) name = std::max(name, ParseInt<int64_t>(position().file).value_or(0) + 1);
  std::string path = StrCat(directory_, "/", name);
  for (int collisions = 0; files_.Exists(path); path = StrCat(directory_, "/", ++name)) {
    // If the disk cannot be read, Exists is true for every name.
    if (++collisions > kNameCollisionsMax) {
      return Status(StatusCode::kIoError, StrCat("create an index file: ", path, " and the ",
                                                 kNameCollisionsMax, " names before it appear to exist"));
    }
  }
  auto created = IndexFile::Create(files_, path, shape_, initial_header);
  if (!created.ok()) {
    (void)files_.Remove(path);
    return created.status().Annotate("create an index file");
  }
  const MutexLock lock(mutex_);
  auto grown = std::make_shared<Files>(*index_files_);
  grown->push_back(*created);
  index_files_ = std::move(grown);
  return *created;
}

Status KeyIndex::PutKey(int32_t hash, const MessageView& record) {
  while (active_ == nullptr || !active_->Put(hash, record.log_offset, record.store_time)) {
    auto file = WritableFile();
    if (!file.ok()) return file.status();
    active_ = *std::move(file);
  }
  newest_entries_ = record.log_offset.value == newest_record_ ? newest_entries_ + 1 : 1;
  newest_record_ = record.log_offset.value;
  return {};
}

Status KeyIndex::Put(const MessageView& record) {
  if (!enabled_ || TransactionTypeOf(record.sys_flag) == TransactionType::kRollback) return {};
  if (record.log_offset.value < newest_record_) return {};
  int32_t present = record.log_offset.value == newest_record_ ? newest_entries_ : 0;
  const auto put = [&](std::string_view kind, std::string_view key) -> Status {
    if (present > 0) {
      --present;
      return {};
    }
    return PutKey(HashOfKey(record.topic, kind, key), record);
  };
  const IndexedProperties indexed = IndexedPropertiesOf(record.properties);
  if (!indexed.unique_key.empty()) {
    if (Status s = put("", indexed.unique_key); !s.ok()) return s;
  }
  std::string_view rest = indexed.keys;
  while (!rest.empty()) {
    const size_t end_of_key = std::min(rest.find(property::kKeySeparator), rest.size());
    if (end_of_key > 0) {
      if (Status s = put("", rest.substr(0, end_of_key)); !s.ok()) return s;
    }
    rest.remove_prefix(std::min(end_of_key + 1, rest.size()));
  }
  if (!indexed.tag.empty()) {
    if (Status s = put(kTagKeyPrefix, indexed.tag); !s.ok()) return s;
  }
  return {};
}

Status KeyIndex::WriteOut(IndexFile::WriteMode mode) {
  const auto current = all();
  return current->empty() ? Status() : current->back()->WriteOut(mode);
}

Status KeyIndex::Sync() {
  const auto current = all();
  if (current->empty()) return {};
  // Sync the active file and every file that has filled up since the last sync. The first call syncs all
  // files, because a killed process may have left them only in the page cache.
  const auto last = std::find(current->begin(), current->end(), last_synced_.lock());
  for (auto it = last == current->end() ? current->begin() : last; it != current->end(); ++it) {
    if (Status s = (*it)->Sync(); !s.ok()) return s;
  }
  last_synced_ = current->back();
  return files_.SyncDirectory(directory_);
}

void KeyIndex::RemoveBelow(LogOffset log_min) {
  std::vector<std::string> paths;
  {
    const MutexLock lock(mutex_);
    auto kept = std::make_shared<Files>(*index_files_);
    while (kept->size() > 1 && kept->front()->header().end_log_offset < log_min.value) {
      paths.push_back(kept->front()->path());
      kept->erase(kept->begin());
    }
    if (!paths.empty()) index_files_ = std::move(kept);
  }
  for (const std::string& path : paths) {
    if (Status s = files_.Remove(path); !s.ok()) {
      log_.Warn("cannot delete an expired index file", {{"status", s.ToString()}});
    }
  }
}

Result<IndexHeader> KeyIndex::Find(const QueryRequest& request, IndexFile::Visitor visit) const {
  const auto current = all();
  if (current->empty()) return IndexHeader{};
  const std::string_view kind = request.type == KeyType::kTag ? kTagKeyPrefix : "";
  const IndexFile::Query query{.hash = HashOfKey(request.topic, kind, request.key),
                               .begin_ms = ToEpochMillis(request.begin),
                               .end_ms = ToEpochMillis(request.end)};
  // Every file is considered, because the clock may have been set back between two of them.
  for (auto it = current->rbegin(); it != current->rend(); ++it) {
    const Result<bool> more = (*it)->Find(query, visit);
    if (!more.ok()) return more.status();
    if (!*more) break;
  }
  return current->back()->header();
}

bool KeyIndex::Matches(const MessageView& record, const QueryRequest& request) {
  if (record.topic != request.topic || record.store_time < request.begin || record.store_time > request.end) {
    return false;
  }
  const IndexedProperties indexed = IndexedPropertiesOf(record.properties);
  if (request.type == KeyType::kTag) return indexed.tag == request.key;
  if (request.type != KeyType::kKey && indexed.unique_key == request.key) return true;
  if (request.type == KeyType::kUnique) return false;
  const std::vector<std::string_view> keys = Split(indexed.keys, property::kKeySeparator);
  return std::find(keys.begin(), keys.end(), request.key) != keys.end();
}

KeyIndex::Position KeyIndex::position() const {
  const auto current = all();
  if (current->empty()) return {};
  const std::string& path = current->back()->path();
  return {FileNameOf(path), current->back()->header()};
}

std::optional<LogOffset> KeyIndex::end() const {
  const MutexLock lock(mutex_);
  if (index_files_->empty()) return std::nullopt;
  return LogOffset{index_files_->back()->header().end_log_offset};
}

Status KeyIndex::Load() {
  if (!files_.Exists(directory_)) return {};
  auto listed = files_.List(directory_);
  if (!listed.ok()) return listed.status();
  Files loaded;
  bool dropping = false;
  for (const DirEntry& entry : *listed) {
    if (entry.is_directory || !IsIndexFileName(entry.name)) continue;
    const std::string path = directory_ + "/" + entry.name;
    if (!dropping) {
      auto file = IndexFile::Open(files_, path, shape_);
      // A crash may lose the newest pages of a file but keep the next file.
      if (file.ok() && !loaded.empty() &&
          (!loaded.back()->full() ||
           (*file)->header().end_log_offset < loaded.back()->header().end_log_offset)) {
        file = Status(StatusCode::kCorrupt, StrCat(path, ": not contiguous with the previous file"));
      }
      if (file.ok()) {
        loaded.push_back(*std::move(file));
        continue;
      }
      if (file.status().code() != StatusCode::kCorrupt) return file.status();
      log_.Warn("index file is corrupt; rebuilding it and all newer ones",
                {{"status", file.status().ToString()}});
      dropping = true;
    }
    if (Status s = files_.Remove(path); !s.ok()) return s;
  }
  Publish(std::move(loaded));
  FindNewestRecord();
  return {};
}

void KeyIndex::FindNewestRecord() {
  const auto current = all();
  newest_record_ = current->empty() ? -1 : current->back()->header().end_log_offset;
  newest_entries_ = 0;
  for (auto it = current->rbegin(); it != current->rend(); ++it) {
    const int32_t count = (*it)->CountTrailingEntriesAt({newest_record_});
    newest_entries_ += count;
    if (count < (*it)->header().next_entry - 1) break;
  }
}

Status KeyIndex::DropFrom(size_t first) {
  Files kept = *all();
  while (kept.size() > first) {
    const std::string path = kept.back()->path();
    kept.pop_back();
    Publish(kept);
    if (Status s = files_.Remove(path); !s.ok()) return s;
  }
  FindNewestRecord();
  return {};
}

Result<bool> KeyIndex::RestoreTo(const Position& position, Shutdown shutdown) {
  const auto current = all();
  size_t at = current->size();
  for (size_t i = 0; i < current->size(); ++i) {
    if ((*current)[i]->path().ends_with("/" + position.file)) at = i;
  }
  if (position.file.empty()) {
    if (Status s = DropFrom(0); !s.ok()) return s;
    return true;
  }
  if (at == current->size() || position.header.next_entry > shape_.entries) return false;
  if (Status s = DropFrom(at + 1); !s.ok()) return s;
  if (shutdown == Shutdown::kCrash || (*current)[at]->header() != position.header) {
    if (Status s = (*current)[at]->Rebuild(position.header); !s.ok()) {
      if (s.code() == StatusCode::kCorrupt) return false;
      return s;
    }
  }
  FindNewestRecord();
  return true;
}

Status KeyIndex::RebuildNewest(int64_t time_ms) {
  const auto current = all();
  size_t keep = current->size();
  for (size_t i = current->size(); i-- > 0;) {
    if (i + 1 < current->size() && (*current)[i]->header().end_time_ms < time_ms) break;
    const Status s = (*current)[i]->Rebuild((*current)[i]->header());
    if (s.code() == StatusCode::kCorrupt) keep = i;
    if (!s.ok() && s.code() != StatusCode::kCorrupt) return s;
  }
  return DropFrom(keep);
}

Status KeyIndex::DropNewerThan(int64_t time_ms) {
  const auto current = all();
  size_t keep = 0;
  while (keep < current->size() && (*current)[keep]->header().end_time_ms <= time_ms) ++keep;
  return DropFrom(keep);
}

Status KeyIndex::DropAbove(LogOffset log_end) {
  if (Status s = WriteOut(IndexFile::WriteMode::kAll); !s.ok()) return s;
  const auto current = all();
  size_t keep = current->size();
  for (; keep > 0 && (*current)[keep - 1]->header().end_log_offset >= log_end.value; --keep) {
    auto kept = (*current)[keep - 1]->TruncateAbove(log_end);
    if (!kept.ok() && kept.status().code() != StatusCode::kCorrupt) return kept.status();
    if (kept.ok() && *kept) break;
  }
  return DropFrom(keep);
}

}  // namespace orbitmq::store
