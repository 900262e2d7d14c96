// SPDX-License-Identifier: Apache-2.0
#include "store/index/key_index.h"

#include <algorithm>
#include <cstdio>
#include <ctime>
#include <utility>

#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "store/api/inner_batch.h"
#include "store/api/packed_batch.h"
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

// More than a query may reject before it ends.
constexpr size_t kIdRunCandidatesMax = size_t{1} << 16;

// The log can replace an index file, so one that cannot be read is treated like a corrupt one.
bool NeedsRebuild(const Status& status) {
  return status.code() == StatusCode::kCorrupt || status.code() == StatusCode::kIoError;
}

}  // namespace

KeyIndex::KeyIndex(FileSystem& files, Clock& clock, Logger& log, const StoreOptions& options,
                   std::function<void(const std::string&)> on_unreadable)
    : files_(files),
      clock_(clock),
      log_(log),
      options_(options),
      on_unreadable_(std::move(on_unreadable)),
      directory_(PathOf(options.root, StoreFile::kKeyIndex)),
      shape_{options.index_slots, options.index_entries},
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
    if (Status s = current->back()->Seal(); !s.ok()) return s;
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

Status KeyIndex::Put(const MessageView& record, const PackedProperties& packed) {
  if (!options_.index_enabled || TransactionTypeOf(record.sys_flag) == TransactionType::kRollback) return {};
  if (record.log_offset.value < newest_record_) return {};
  const int32_t present = record.log_offset.value == newest_record_ ? newest_entries_ : 0;
  IndexHashesOf(record, packed, hashes_);
  for (auto i = static_cast<size_t>(present); i < hashes_.size(); ++i) {
    if (Status s = PutKey(hashes_[i], record); !s.ok()) return s;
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
  const auto search = [&](int32_t hash, IndexFile::Visitor visitor) -> Result<bool> {
    const IndexFile::Query query{hash, ToEpochMillis(request.begin), ToEpochMillis(request.end)};
    // Every file is considered, because the clock may have been set back between two of them.
    for (auto it = current->rbegin(); it != current->rend(); ++it) {
      Result<bool> more = (*it)->Find(query, visitor);
      if (NeedsRebuild(more.status())) on_unreadable_((*it)->path());
      if (!more.ok() || !*more) return more;
    }
    return true;
  };
  std::vector<LogOffset> runs;  // The packed batches that may have the key as an id, newest first.
  const bool by_id = request.type == KeyType::kAny || request.type == KeyType::kUnique;
  if (const auto hash = by_id ? HashOfIdRun(request.topic, request.key) : std::nullopt) {
    const Result<bool> listed = search(*hash, [&runs](LogOffset at) {
      runs.push_back(at);
      return runs.size() < kIdRunCandidatesMax;
    });
    if (!listed.ok()) return listed.status();
  }
  auto run = runs.begin();
  const auto visit_runs_above = [&](LogOffset at) {
    while (run != runs.end() && *run > at) {
      if (!visit(*run++)) return false;
    }
    return true;
  };
  const std::string_view kind = request.type == KeyType::kTag ? kTagKeyPrefix : "";
  const Result<bool> more = search(HashOfKey(request.topic, kind, request.key),
                                   [&](LogOffset at) { return visit_runs_above(at) && visit(at); });
  if (!more.ok()) return more.status();
  if (*more) visit_runs_above(LogOffset{-1});
  return current->back()->header();
}

BytesChain KeyIndex::MatchesIn(const Bytes& record, const MessageView& view, const QueryRequest& request) {
  BytesChain matches;
  if (view.topic != request.topic || view.store_time < request.begin || view.store_time > request.end)
    return matches;
  const auto has_key = [&request](std::string_view properties) {
    return properties.contains(request.key) && IndexedProperties(properties).Has(request.type, request.key);
  };
  if (!IsPackedBatch(view.sys_flag)) {
    if (has_key(view.properties)) matches.push_back(record);
    return matches;
  }
  const std::vector<BatchEntry> entries = InnerMessagesOf(view);
  BatchSplitter splitter(view);
  for (size_t i = entries.size(); i-- > 0;) {
    std::string single;
    if (has_key(entries[i].properties) && BatchSplitter::Encode(splitter.ViewOf(entries[i], i), single))
      matches.emplace_back(std::move(single));
  }
  if (!matches.empty() && !MaySplit(record.view(), view)) matches.clear();
  return matches;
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
  (void)DiscardReplacement();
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
      if (!NeedsRebuild(file.status())) return file.status();
      log_.Warn("index file is corrupt or unreadable; rebuilding it and all newer ones",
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
      if (!NeedsRebuild(s)) return s;
      log_.Warn("cannot roll back an index file", {{"status", s.ToString()}});
      return false;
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
    if (!s.ok() && !NeedsRebuild(s)) return s;
    if (!s.ok()) keep = i;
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

Result<std::unique_ptr<KeyIndex>> KeyIndex::BeginReplacement(const std::string& path) const {
  Files shared = *all();
  const auto first = std::ranges::find(shared, path, &IndexFile::path);
  if (first == shared.end()) return Status(StatusCode::kNotFound, StrCat(path, " has been deleted"));
  shared.erase(first, shared.end());
  if (Status s = DiscardReplacement(); !s.ok()) return s;
  auto replacement = std::make_unique<KeyIndex>(files_, clock_, log_, options_, on_unreadable_);
  replacement->directory_ = PathOf(options_.root, StoreFile::kIndexReplacement);
  replacement->replaces_from_ = path;
  if (Status s = CreateDirectoriesDurably(files_, replacement->directory_); !s.ok()) return s;
  replacement->Publish(std::move(shared));
  replacement->FindNewestRecord();
  return replacement;
}

// The old files go first, newest first, so that a crash in between leaves the beginning of an index.
Status KeyIndex::Adopt(KeyIndex& replacement) {
  Files kept = *all();
  for (; !kept.empty() && kept.back()->path() >= replacement.replaces_from_; kept.pop_back()) {
    if (Status s = files_.Remove(kept.back()->path()); !s.ok() && s.code() != StatusCode::kNotFound) return s;
  }
  if (Status s = files_.SyncDirectory(directory_); !s.ok()) return s;
  for (const auto built = replacement.all(); const auto& file : *built) {
    if (!file->path().starts_with(replacement.directory_)) continue;
    const std::string path = StrCat(directory_, "/", FileNameOf(file->path()));
    if (Status s = files_.Rename(file->path(), path); !s.ok()) return s;
    if (Status s = files_.SyncDirectory(directory_); !s.ok()) return s;
    auto opened = IndexFile::Open(files_, path, shape_);
    if (!opened.ok()) return opened.status();
    kept.push_back(*std::move(opened));
  }
  Publish(std::move(kept));
  FindNewestRecord();
  return {};
}

Status KeyIndex::DiscardReplacement() const {
  const std::string directory = PathOf(options_.root, StoreFile::kIndexReplacement);
  if (!files_.Exists(directory)) return {};
  const auto listed = files_.List(directory);
  if (!listed.ok()) return listed.status();
  for (const DirEntry& entry : *listed) {
    if (Status s = files_.Remove(StrCat(directory, "/", entry.name)); !s.ok()) return s;
  }
  return files_.Remove(directory);
}

}  // namespace orbitmq::store
