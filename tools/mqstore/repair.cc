// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/repair.h"

#include <algorithm>
#include <ctime>
#include <set>

#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "common/message/names.h"
#include "store/api/archive.h"
#include "store/api/message_store.h"
#include "store/api/store_files.h"
#include "store/lifecycle/log_tail.h"
#include "store/log/padding.h"
#include "store/log/segment_file.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kPaddingBytesMax = int64_t{1} << 20;
constexpr int64_t kCopyBytes = int64_t{1} << 20;
constexpr Duration kCloseTimeout = std::chrono::minutes(10);

std::string BackupTimeText(WallTime now) {
  const auto seconds = static_cast<std::time_t>(ToEpochMillis(now) / 1000);
  std::tm utc = {};
  gmtime_r(&seconds, &utc);
  char text[32];
  const size_t count = std::strftime(text, sizeof(text), "%Y%m%dT%H%M%SZ", &utc);
  return std::string(text, count);
}

// Splits a range at segment boundaries.
std::vector<std::pair<std::shared_ptr<store::SegmentFile>, LogOffset>> PiecesOf(const store::CommitLog& log,
                                                                                LogOffset begin,
                                                                                LogOffset end) {
  std::vector<std::pair<std::shared_ptr<store::SegmentFile>, LogOffset>> pieces;
  for (const auto all = log.segments(); const auto& segment : *all) {
    if (segment->end() > begin && segment->begin() < end) {
      pieces.emplace_back(segment, std::max(begin, segment->begin()));
    }
  }
  return pieces;
}

// A repair keeps the queue ends in its backup directory until the queues have them again, so that the next
// one finds them after an interruption. Each line is "END/RECORD/QUEUE_ID/TOPIC".
using QueueEnds = std::vector<store::StoreOptions::RemovedQueueEnd>;
constexpr std::string_view kQueueEndsFile = "/queue-ends";

std::string EncodeQueueEnds(const QueueEnds& ends) {
  std::string text;
  for (const auto& [queue, end, record] : ends)
    StrAppend(text, end.value, "/", record.value, "/", queue.queue_id, "/", queue.topic, "\n");
  return text;
}

Result<std::vector<std::string>> QueueEndsFiles(StoreDirectory& store) {
  auto paths = RepairBackupsOf(store.files(), store.options().root);
  if (!paths.ok()) return paths;
  for (std::string& path : *paths) path += kQueueEndsFile;
  std::erase_if(*paths, [&store](const std::string& path) { return !store.files().Exists(path); });
  return paths;
}

Status LoadQueueEnds(StoreDirectory& store, const std::string& path, QueueEnds& ends) {
  const auto text = ReadWholeFile(store.files(), path, uint64_t{1} << 30);
  if (!text.ok()) return text.status();
  for (const std::string_view line : Split(*text, '\n')) {
    if (line.empty()) continue;
    const auto fields = Split(line, '/');
    const auto end = fields.size() == 4 ? ParseInt<int64_t>(fields[0]) : std::nullopt;
    const auto record = end ? ParseInt<int64_t>(fields[1]) : std::nullopt;
    const auto id = record ? ParseInt<QueueId>(fields[2]) : std::nullopt;
    if (!id) return {StatusCode::kCorrupt, StrCat(path, " is corrupt; delete it")};
    // A broker may have run in between.
    if (store.log().Find({*record}) != nullptr && *record >= store.deleted().TombstoneOffset(fields[3]).value)
      ends.push_back({{std::string(fields[3]), *id}, {*end}, {*record}});
  }
  return {};
}

}  // namespace

Result<std::vector<std::string>> StoreRepair::Plan(StoreDirectory& store, Rebuild rebuild) {
  if (store.log().segments()->empty()) {
    return Status(StatusCode::kNotFound,
                  StrCat("there are no log files in ", store.log().directory(),
                         ", so there is nothing to rebuild from. Is its disk mounted? Nothing was changed"));
  }
  if (verify_result_.catalog_lost) {
    return Status(
        StatusCode::kFailedPrecondition,
        StrCat("the catalog of tiered storage is corrupt, so a repair would make archived messages "
               "unreachable. Nothing was changed. Replace this store from another replica, or restore a "
               "backup. To abandon those messages instead, move ",
               store.Path(store::StoreFile::kConsumeQueues), "/", names::kMetadataTopic, "/",
               store::kArchiveCatalogQueue, " out of the data directory and run mqstore repair --rebuild"));
  }
  const int64_t padding_bytes_min = store::PaddingBytesMin(RecordCrc::kNone);
  std::vector<std::string> plan;
  for (const LogWalk::Corruption& corruption : verify_result_.log_corruption) {
    const std::string range = StrCat("log offsets ", corruption.begin.value, "..", corruption.end.value, " (",
                                     corruption.end - corruption.begin, " bytes, backed up first)");
    if (!corruption.records_follow) {
      plan.push_back(StrCat("truncate the torn tail: ", range));
      continue;
    }
    for (const auto& [segment, begin] : PiecesOf(store.log(), corruption.begin, corruption.end)) {
      const LogOffset end = std::min(corruption.end, segment->end());
      if (end < segment->end() && end - begin < padding_bytes_min) {
        return Status(StatusCode::kNotSupported,
                      StrCat(segment->path(), " byte ", begin - segment->begin(), ": ", end - begin,
                             " corrupt bytes cannot be overwritten, because the minimum record size is ",
                             padding_bytes_min, "; restore the file from a backup. Nothing was changed"));
      }
    }
    plan.push_back(StrCat("skip the corrupt range: ", range, "; later records are kept"));
    if (corruption.end_is_unconfirmed) {
      StrAppend(
          plan.back(),
          ". No queue entry confirms where it ends: if Apache's broker or OrbitMQ before 0.2.0 wrote it, a "
          "producer may have forged the next records; check them with mqstore dump --from-offset ",
          corruption.end.value);
    }
  }
  rebuild_ = rebuild == Rebuild::kAlways || !verify_result_.log_corruption.empty();
  if (const auto interrupted = QueueEndsFiles(store); interrupted.ok() && !interrupted->empty())
    rebuild_ = true;
  for (const Finding& finding : verify_result_.findings.list()) {
    if (finding.severity != Severity::kCorruption) continue;
    for (const store::StoreFileRule& rule : store::StoreFileRules()) {
      if (rule.backup == store::InBackup::kWithQueues && finding.file.starts_with(store.Path(rule.file)))
        rebuild_ = true;
    }
  }
  if (rebuild_) {
    plan.push_back(StrCat("move queues and index aside and rebuild them from the log (",
                          verify_result_.queues_in_log.size(), " queues, ", verify_result_.records,
                          " records)"));
  } else if (verify_result_.crashed) {
    plan.emplace_back("run crash recovery as the broker would at startup, then close the store cleanly");
  }
  return plan;
}

Status StoreRepair::CheckNoAvoidableLoss(StoreDirectory& store) const {
  using enum store::StoreFile;
  const bool discards =
      verify_result_.wrong_record_crc ||
      std::ranges::any_of(verify_result_.log_corruption, &LogWalk::Corruption::records_follow);
  const auto exists = [&store](store::StoreFile file) { return store.files().Exists(store.Path(file)); };
  if (!discards || !(exists(kReplicated) || exists(kEpochHistory) || exists(kConfirmedOffset))) return {};
  return {
      StatusCode::kFailedPrecondition,
      "this store belongs to a replica group, and a repair would lose the corrupt messages although another "
      "replica may have them. Nothing was changed. Replace this replica instead (see "
      "docs/operating/mqstore.md). If no replica is intact, pass --accept-loss"};
}

Status StoreRepair::BackUpRange(StoreDirectory& store, const LogWalk::Corruption& corruption) {
  FileSystem& files = env_.files();
  for (const auto& [segment, begin] : PiecesOf(store.log(), corruption.begin, corruption.end)) {
    const LogOffset end = std::min(corruption.end, segment->end());
    const std::string path = StrCat(backup_directory_, "/commitlog-", begin.value, "-", end.value);
    auto copy = files.Open(path, OpenMode::kCreate);
    if (!copy.ok()) return copy.status();
    std::string chunk;
    for (LogOffset at = begin; at < end;) {
      chunk.resize(static_cast<size_t>(std::min(kCopyBytes, end - at)));
      if (Status s = segment->Read(at, chunk); !s.ok()) return s;
      const std::string_view pieces[] = {chunk};
      if (Status s = (*copy)->WriteAt(static_cast<uint64_t>(at - begin), pieces); !s.ok()) return s;
      at += static_cast<int64_t>(chunk.size());
    }
    if (Status s = (*copy)->Sync(); !s.ok()) return s;
  }
  return files.SyncDirectory(backup_directory_);
}

Status StoreRepair::WriteAt(const store::SegmentFile& segment, LogOffset at, std::string_view bytes) {
  auto file = env_.files().Open(segment.path(), OpenMode::kReadWrite);
  if (!file.ok()) return file.status();
  const std::string_view pieces[] = {bytes};
  if (Status s = (*file)->WriteAt(static_cast<uint64_t>(at - segment.begin()), pieces); !s.ok()) return s;
  return (*file)->Sync();
}

Status StoreRepair::PadPiece(const store::SegmentFile& segment, LogOffset begin, LogOffset end,
                             WallTime store_time) {
  if (end == segment.end() && end - begin >= kFillerHeaderBytes) {
    return WriteAt(segment, begin, FillerHeader(end - begin));
  }
  const int64_t bytes_min = store::PaddingBytesMin(RecordCrc::kNone);
  std::string padding;
  for (LogOffset at = begin; at < end; at = begin + std::ssize(padding)) {
    const int64_t bytes = end - at < kPaddingBytesMax + bytes_min ? end - at : kPaddingBytesMax;
    padding += store::EncodePadding(at, bytes, store_time, RecordCrc::kNone);
  }
  return WriteAt(segment, begin, padding);
}

Status StoreRepair::PadRange(StoreDirectory& store, const LogWalk::Corruption& corruption) {
  store::LogScanner following(store.log(), corruption.end, store::LogScanner::BodyChecks::kVerify);
  if (following.Next() != store::LogScanner::Found::kRecord) {
    return {StatusCode::kFailedPrecondition, "the log changed since it was verified"};
  }
  const WallTime store_time = following.record().store_time;
  for (const auto& [segment, begin] : PiecesOf(store.log(), corruption.begin, corruption.end)) {
    if (Status s = PadPiece(*segment, begin, std::min(corruption.end, segment->end()), store_time); !s.ok())
      return s;
  }
  return {};
}

Status StoreRepair::TruncateTail(StoreDirectory& store, const LogWalk::Corruption& corruption) {
  store::CommitLog log(env_.files(), env_.log(), store.options());
  if (Status s = log.Load(); !s.ok()) return s;
  return log.TruncateInPlace(corruption.begin);
}

// Preserves the path relative to the root, so that users can move the file back.
Status StoreRepair::MoveToBackup(const std::string& path) {
  FileSystem& files = env_.files();
  if (!files.Exists(path)) return {};
  const std::string to = backup_directory_ + path.substr(location_.root.size());
  if (Status s = files.CreateDirectories(DirectoryOf(to)); !s.ok()) return s;
  return files.Rename(path, to);
}

// A queue keeps its files if the log has none of its messages and the files are intact, because only they
// record its next offset.
bool StoreRepair::KeepsQueue(const QueueKey& queue, const std::string& directory) const {
  if (std::binary_search(verify_result_.queues_in_log.begin(), verify_result_.queues_in_log.end(), queue))
    return false;
  return std::none_of(verify_result_.findings.list().begin(), verify_result_.findings.list().end(),
                      [&](const Finding& finding) {
                        return finding.severity == Severity::kCorruption &&
                               finding.file.starts_with(directory + "/");
                      });
}

Status StoreRepair::MoveQueuesToBackup(const std::string& root) {
  FileSystem& files = env_.files();
  if (!files.Exists(root)) return {};
  auto topics = files.List(root);
  if (!topics.ok()) return topics.status();
  for (const DirEntry& topic : *topics) {
    if (!topic.is_directory) continue;
    auto ids = files.List(StrCat(root, "/", topic.name));
    if (!ids.ok()) return ids.status();
    for (const DirEntry& id : *ids) {
      const std::string directory = StrCat(root, "/", topic.name, "/", id.name);
      const auto number = ParseInt<QueueId>(id.name);
      if (!number || KeepsQueue({topic.name, *number}, directory)) continue;
      if (Status s = MoveToBackup(directory); !s.ok()) return s;
    }
  }
  return files.SyncDirectory(root);
}

Status StoreRepair::MoveDerivedFilesToBackup(StoreDirectory& store) {
  const bool log_changed = !verify_result_.log_corruption.empty();
  for (const store::StoreFileRule& rule : store::StoreFileRules()) {
    const std::string path = store.Path(rule.file);
    if (rule.rebuild == store::OnRebuild::kDiscardQueues) {
      if (Status s = MoveQueuesToBackup(path); !s.ok()) return s;
    } else if (rule.rebuild == store::OnRebuild::kDiscard ||
               (rule.rebuild == store::OnRebuild::kDiscardIfLogChanged && log_changed)) {
      if (Status s = MoveToBackup(path); !s.ok()) return s;
      if (rule.is_directory()) continue;
      for (const std::string_view suffix : store::kCompanionSuffixes) {
        if (Status s = MoveToBackup(StrCat(path, suffix)); !s.ok()) return s;
      }
    }
  }
  return {};
}

Status StoreRepair::Run(StoreDirectory& store) {
  FileSystem& files = env_.files();
  const std::string name = store.Path(store::StoreFile::kRepairBackups) + BackupTimeText(env_.clock().Wall());
  backup_directory_ = name;
  for (int number = 2; files.Exists(backup_directory_); ++number)
    backup_directory_ = StrCat(name, "-", number);
  if (Status s = files.CreateDirectories(backup_directory_); !s.ok()) return s;
  if (const QueueEnds& ends = verify_result_.removed_queue_ends; !ends.empty()) {
    if (Status s =
            WriteFileAtomically(files, StrCat(backup_directory_, kQueueEndsFile), EncodeQueueEnds(ends));
        !s.ok())
      return s;
  }
  for (const LogWalk::Corruption& corruption : verify_result_.log_corruption) {
    if (Status s = BackUpRange(store, corruption); !s.ok()) return s.Annotate("back up the corrupt bytes");
  }
  if (!verify_result_.log_corruption.empty()) {
    if (Status s = store::MarkLogIncomplete(files, location_.root); !s.ok()) return s;
  }
  for (const LogWalk::Corruption& corruption : verify_result_.log_corruption) {
    Status s = corruption.records_follow ? PadRange(store, corruption) : TruncateTail(store, corruption);
    if (!s.ok()) return s.Annotate("repair the log");
  }
  if (rebuild_) {
    if (Status s = MoveDerivedFilesToBackup(store); !s.ok()) return s.Annotate("move queues and index aside");
  }
  if (Status s = files.SyncDirectory(backup_directory_); !s.ok()) return s;
  return RecoverStore(store);
}

Status StoreRepair::RecoverStore(StoreDirectory& store) {
  store::StoreOptions options = store.options();
  options.index_enabled = store.has_index();
  options.retention = std::chrono::hours(24 * 365 * 100);  // No log file may expire during the repair.
  options.disk_ratio_max = options.disk_ratio_force = options.disk_ratio_reject = 1.0;
  options.record_crc = RecordCrc::kNone;  // Accepts the wrong record CRCs that verify has reported.
  const auto saved_ends = QueueEndsFiles(store);
  if (!saved_ends.ok()) return saved_ends.status();
  for (const std::string& path : *saved_ends) {
    if (Status s = LoadQueueEnds(store, path, options.removed_queue_ends); !s.ok()) return s;
  }
  std::erase_if(options.removed_queue_ends,
                [this](const auto& end) { return end.record >= verify_result_.log_end; });
  store.Unlock();
  auto opened = store::MessageStore::Open(env_, options, nullptr);
  if (!opened.ok()) return opened.status().Annotate("rebuild queues and index");
  if (Status s = (*opened)->Close(kCloseTimeout); !s.ok()) return s;
  for (const std::string& path : *saved_ends) {
    if (Status s = env_.files().Remove(path); !s.ok()) return s;
  }
  return {};
}

}  // namespace orbitmq::tools
