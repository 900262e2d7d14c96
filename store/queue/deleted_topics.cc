// SPDX-License-Identifier: Apache-2.0
#include "store/queue/deleted_topics.h"

#include <algorithm>

#include "common/base/bytes.h"
#include "common/base/crc32.h"
#include "common/base/strings.h"
#include "common/env/file_with_backup.h"
#include "common/message/lite_topic.h"
#include "common/message/names.h"
#include "store/api/store_files.h"

namespace orbitmq::store {
namespace {

constexpr std::string_view kDeletionsMagic = "OMQDELT";
constexpr uint8_t kDeletionsVersion = 1;
constexpr size_t kDeletionsHeadBytes = 8;
constexpr size_t kCrcBytes = 4;
constexpr uint64_t kFileBytesMax = uint64_t{256} << 20;

}  // namespace

Result<DeletedTopics> DeletedTopics::Load(FileSystem& files, Logger& log, const std::string& root,
                                          StoreFile file) {
  DeletedTopics out(file);
  const FileWithBackup tombstone_file{
      .path = PathOf(root, file), .bytes_max = kFileBytesMax, .on_corrupt = CorruptFileAction::kLeave};
  const auto version =
      LoadFileWithBackup(files, log, tombstone_file, [&out](std::string_view bytes) -> Status {
        auto decoded = Decode(bytes);
        if (!decoded.ok()) return decoded.status();
        out.topics_ = std::move(decoded->topics_);
        out.UpdateHighestOffset();
        out.file_crc_ = bytes.substr(bytes.size() - kCrcBytes);
        return {};
      });
  if (version.ok()) {
    if (Status s = out.LoadJournal(files, root); !s.ok()) return s;
    return out;
  }
  if (version.status().code() != StatusCode::kCorrupt) return version.status();
  log.Error(StrCat("the list of ", file == StoreFile::kPurgedTopics ? "purged" : "deleted",
                   " topics is corrupt: their messages may reappear; repeat the operation on those topics"),
            {{"error", version.status().ToString()}});
  return DeletedTopics(file);
}

Status DeletedTopics::LoadJournal(FileSystem& files, const std::string& root) {
  const std::string path = PathOf(root, StoreFile::kDeletedTopicsJournal);
  if (file_ != StoreFile::kDeletedTopics || !files.Exists(path)) return {};
  const auto bytes = ReadWholeFile(files, path, kFileBytesMax);
  if (!bytes.ok()) return bytes.status();
  journal_bytes_ = bytes->size();
  for (ByteReader reader(*bytes); reader.ReadBytes(kCrcBytes) == file_crc_;) {
    const auto added = Decode(reader.ReadBytes(reader.Read<uint32_t>()));
    if (!added.ok()) break;  // Torn by a crash, before the deletion began.
    for (const auto& [topic, deletion] : added->topics_) AddInMemory(topic, deletion);
  }
  return {};
}

Status DeletedTopics::AppendToJournal(FileSystem& files, const std::string& root,
                                      const DeletedTopics& added) {
  const std::string path = PathOf(root, StoreFile::kDeletedTopicsJournal);
  const auto journal = files.Open(path, OpenMode::kCreate);
  if (!journal.ok()) return journal.status();
  const std::string body = added.Encode();
  std::string head = file_crc_;
  ByteWriter(head).Write<uint32_t>(static_cast<uint32_t>(body.size()));
  const std::string_view pieces[] = {head, body};
  Status status = (*journal)->WriteAt(journal_bytes_, pieces);
  if (status.ok()) status = (*journal)->Sync();
  if (status.ok() && journal_bytes_ == 0) status = files.SyncDirectory(DirectoryOf(path));
  journal_bytes_ += head.size() + body.size();
  return status;
}

void DeletedTopics::AddInMemory(const std::string& topic, const Deletion& deletion) {
  topics_[topic] = deletion;
  highest_offset_ = std::max(highest_offset_, deletion.below);
}

bool DeletedTopics::Covers(std::string_view topic, const MessageView& record) const {
  if (record.log_offset >= highest_offset_) return false;
  if (const auto lite = ParseLiteQueue(topic); lite && Covers(lite->parent, record)) return true;
  const auto it = topics_.find(topic);
  return it != topics_.end() && record.log_offset < it->second.below &&
         record.store_time <= it->second.not_after;
}

std::vector<std::string> DeletedTopics::Topics() const {
  std::vector<std::string> names;
  names.reserve(topics_.size());
  for (const auto& [topic, deletion] : topics_) names.push_back(topic);
  return names;
}

std::map<std::string, int64_t> DeletedTopics::Offsets() const {
  std::map<std::string, int64_t> offsets;
  for (const auto& [topic, deletion] : topics_) {
    if (file_ == StoreFile::kPurgedTopics || !IsLightQueue(topic))
      offsets.emplace_hint(offsets.end(), topic, deletion.below.value);
  }
  return offsets;
}

LogOffset DeletedTopics::TombstoneOffset(std::string_view topic) const {
  const auto it = topics_.find(topic);
  const LogOffset own = it == topics_.end() ? LogOffset{0} : it->second.below;
  const auto lite = ParseLiteQueue(topic);
  return lite ? std::max(own, TombstoneOffset(lite->parent)) : own;
}

Status DeletedTopics::Add(FileSystem& files, const std::string& root, const std::string& topic,
                          const Deletion& deletion, LogOffset log_min) {
  const uint64_t bytes_max = std::exchange(journal_bytes_max_, 0);
  if (IsLightQueue(topic) && journal_bytes_ < bytes_max) {
    DeletedTopics added;
    added.AddInMemory(topic, deletion);
    if (Status s = AppendToJournal(files, root, added); !s.ok()) return s;
    journal_bytes_max_ = bytes_max;
    AddInMemory(topic, deletion);
    return {};
  }
  DeletedTopics next = *this;
  std::erase_if(next.topics_, [&](const auto& entry) { return entry.second.below <= log_min; });
  next.topics_[topic] = deletion;
  next.UpdateHighestOffset();
  if (Status s = next.Save(files, root); !s.ok()) return s;
  *this = std::move(next);
  return {};
}

Status DeletedTopics::Clip(FileSystem& files, const std::string& root, LogOffset min, LogOffset end) {
  DeletedTopics next = *this;
  for (auto& [topic, deletion] : next.topics_) deletion.below = std::min(deletion.below, end);
  std::erase_if(next.topics_, [&](const auto& entry) { return entry.second.below <= min; });
  if (next == *this) return {};
  journal_bytes_max_ = 0;
  next.UpdateHighestOffset();
  if (Status s = next.Save(files, root); !s.ok()) return s;
  *this = std::move(next);
  return {};
}

void DeletedTopics::UpdateHighestOffset() {
  highest_offset_ = {0};
  for (const auto& [topic, deletion] : topics_) highest_offset_ = std::max(highest_offset_, deletion.below);
}

Status DeletedTopics::Save(FileSystem& files, const std::string& root) {
  journal_bytes_max_ = 0;
  const std::string directory = PathOf(root, StoreFile::kOrbitmqDirectory);
  if (!files.Exists(directory)) {
    if (Status s = CreateDirectoriesDurably(files, directory); !s.ok()) return s;
  }
  const std::string bytes = Encode();
  Status status = WriteFileAtomically(files, PathOf(root, file_), bytes);
  if (!status.ok() || file_ != StoreFile::kDeletedTopics) return status;
  if (const std::string journal = PathOf(root, StoreFile::kDeletedTopicsJournal); files.Exists(journal)) {
    status = files.Remove(journal);
    if (status.ok()) status = files.SyncDirectory(directory);
    if (!status.ok()) return status;
  }
  file_crc_ = bytes.substr(bytes.size() - kCrcBytes);
  journal_bytes_ = 0;
  journal_bytes_max_ = bytes.size();
  return {};
}

std::string DeletedTopics::Encode() const {
  std::string out(kDeletionsMagic);
  ByteWriter writer(out);
  writer.Write<uint8_t>(kDeletionsVersion);
  writer.Write<uint32_t>(static_cast<uint32_t>(topics_.size()));
  for (const auto& [topic, deletion] : topics_) {
    writer.Write<uint16_t>(static_cast<uint16_t>(topic.size()));
    writer.WriteBytes(topic);
    writer.Write<int64_t>(deletion.below.value);
    writer.Write<int64_t>(ToEpochMillis(deletion.not_after));
  }
  writer.Write<uint32_t>(Crc32(out));
  return out;
}

Result<DeletedTopics> DeletedTopics::Decode(std::string_view bytes) {
  const Status corrupt(StatusCode::kCorrupt, "the file is corrupt");
  if (bytes.size() < kDeletionsHeadBytes + kCrcBytes || !bytes.starts_with(kDeletionsMagic)) return corrupt;
  const auto version = static_cast<uint8_t>(bytes[kDeletionsMagic.size()]);
  if (version > kDeletionsVersion) {
    return Status(
        StatusCode::kNotSupported,
        StrCat("written by a newer version (format ", static_cast<int>(version), ", this version supports ",
               static_cast<int>(kDeletionsVersion), "); use that version"));
  }
  const std::string_view covered = bytes.substr(0, bytes.size() - kCrcBytes);
  if (LoadBigEndian<uint32_t>(bytes.data() + covered.size()) != Crc32(covered)) return corrupt;
  ByteReader reader(covered.substr(kDeletionsHeadBytes));
  DeletedTopics out;
  const auto count = reader.Read<uint32_t>();
  for (uint32_t i = 0; i < count && reader.ok(); ++i) {
    std::string topic(reader.ReadBytes(reader.Read<uint16_t>()));
    const LogOffset below{reader.Read<int64_t>()};
    const int64_t not_after_ms = reader.Read<int64_t>();
    if (topic.empty() || below.value < 0) return corrupt;
    out.topics_[std::move(topic)] = {below, FromEpochMillis(not_after_ms)};
  }
  if (!reader.ok() || reader.remaining() != 0) return corrupt;
  out.UpdateHighestOffset();
  return out;
}

}  // namespace orbitmq::store
