// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/verify.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/base/strings.h"
#include "store/api/inner_batch.h"
#include "store/api/topic_command.h"
#include "store/archive/catalog_log.h"
#include "store/log/log_search.h"
#include "store/log/segment_file.h"
#include "tools/mqstore/index_check.h"
#include "tools/mqstore/progress.h"
#include "tools/mqstore/queue_check.h"

namespace orbitmq::tools {
namespace {

constexpr int64_t kRecordsPerStep = 1024;

void CheckSegments(StoreDirectory& store, Findings& findings) {
  const auto segments = store.log().segments();
  if (segments->empty()) {
    findings.Add("missing log files",
                 {Severity::kCorruption, store.log().directory(), -1, "there are no log files",
                  "mount the disk of storePathCommitLog, or restore the files from a backup"});
  }
  for (size_t i = 1; i < segments->size(); ++i) {
    const auto& before = (*segments)[i - 1];
    const auto& segment = (*segments)[i];
    if (before->end() == segment->begin()) continue;
    findings.Add("missing log files",
                 {Severity::kCorruption, segment->path(), 0,
                  StrCat("the log continues at ", segment->begin().value, ", but the previous file ends at ",
                         before->end().value, ": files are missing"),
                  "restore them from a backup; until then their messages cannot be read"});
  }
}

void ReportCorruption(StoreDirectory& store, const LogWalk::Corruption& corruption, Findings& findings) {
  const auto segment = store.log().Find(corruption.begin);
  const std::string file = segment == nullptr ? store.log().directory() : segment->path();
  const int64_t byte = segment == nullptr ? -1 : corruption.begin - segment->begin();
  const std::string range =
      StrCat("log offsets ", corruption.begin.value, "..", corruption.end.value, " (",
             corruption.end - corruption.begin, " bytes) contain no readable record: ", corruption.why);
  if (corruption.records_follow) {
    findings.Add("log corruption",
                 {Severity::kCorruption, file, byte, StrCat(range, "; readable records follow"),
                  "replace this replica if another is intact; otherwise restore the file from a backup, or "
                  "run mqstore repair, which backs up and skips these "
                  "bytes and keeps all later records"});
    return;
  }
  findings.Add(
      "torn tail",
      {store.crashed() ? Severity::kNote : Severity::kCorruption, file, byte,
       StrCat(range, "; the log ends there"),
       store.crashed()
           ? "none needed, the next startup truncates it; mqstore repair does the same but keeps a backup"
           : "run mqstore repair to back it up and truncate it"});
}

// For a record outside the CRC ranges, which a member of a replica group may not have.
void ReportSuspectRecord(StoreDirectory& store, const MessageView& record, VerifyResult& result) {
  const LogOffset at = record.log_offset;
  const auto segment = store.log().Find(at);
  const bool corrupt = store::IsSuspectCorrupt(store.log(), store.crc_ranges(), record);
  result.wrong_record_crc |= corrupt;
  result.findings.Add(
      "record checksum",
      {corrupt ? Severity::kCorruption : Severity::kNote, segment->path(), at - segment->begin(),
       StrCat("the record CRC (__CRC32#) at log offset ", at.value,
              " does not match: the header, topic or properties are corrupt, unless an Apache "
              "broker stored this copy of the message"),
       "if another replica has no such finding, replace this store with a copy of that one; mqstore repair "
       "cannot correct it"});
}

bool IsCatalogRecord(const MessageView& record) {
  return record.queue_id == store::kArchiveCatalogQueue && record.topic == names::kMetadataTopic &&
         store::WrittenByBroker(record);
}

bool CatalogReaches(std::string_view body, LogOffset log_begin) {
  const auto catalog = store::Catalog::Decode(body);
  return catalog.ok() && catalog->exists() && catalog->end >= log_begin;
}

}  // namespace

Result<VerifyResult> VerifyStore(StoreDirectory& store) {
  VerifyResult result;
  result.crashed = store.crashed();
  result.log_begin = store.log_begin();
  if (Status s = CheckContentIsSupported(store, result.findings); !s.ok()) return s;
  CheckSegments(store, result.findings);
  QueueCheck queues(store, result.findings);
  if (Status s = queues.Load(); !s.ok()) return s;
  IndexCheck index(store, result.findings);
  if (Status s = index.Load(); !s.ok()) return s;

  const auto segments = store.log().segments();
  const int64_t total = segments->empty() ? 0 : segments->back()->end() - result.log_begin;
  const auto flushed = FlushedOffsetOf(store);
  if (!flushed.ok()) return flushed.status();
  LogWalk walk(store);
  walk.SetSafeguards({.unflushed = store.crashed() && flushed->value > 0 ? *flushed : LogOffset{INT64_MAX},
                      .end_of_known_records = [&queues](LogOffset begin, LogOffset end) {
                        return queues.EndOfRecordsIn(begin, end);
                      }});
  std::string newest_catalog;
  int64_t newest_store_time_ms = 0;
  {
    ProgressBar bar("verify", total);
    for (bool more = true; more;) {
      switch (walk.Next()) {
        case LogWalk::Step::kRecord:
          if (walk.scanner().integrity() == store::RecordIntegrity::kSuspect)
            ReportSuspectRecord(store, walk.record(), result);
          queues.CheckRecord(walk.record());
          index.CheckRecord(walk.record());
          if (IsCatalogRecord(walk.record())) newest_catalog = walk.record().body;
          newest_store_time_ms = ToEpochMillis(walk.record().store_time);
          result.messages += store::MessageCountOf(walk.record());
          if (++result.records % kRecordsPerStep == 0) bar.Show(walk.position() - result.log_begin);
          break;
        case LogWalk::Step::kCorruption:
          result.log_corruption.push_back(walk.corruption());
          ReportCorruption(store, walk.corruption(), result.findings);
          break;
        case LogWalk::Step::kFailed:
          return walk.why().Annotate("read the log");
        case LogWalk::Step::kEnd:
          more = false;
          break;
      }
    }
  }
  result.log_end = walk.position();
  queues.Finish(result.log_end);
  index.Finish(result.log_end);
  result.catalog_lost =
      !CatalogReaches(newest_catalog, result.log_begin) && queues.LostNewestRecord(store::CatalogQueue());
  result.removed_queue_ends = queues.RemovedEnds(result.log_corruption);
  result.queues = static_cast<int64_t>(queues.queue_count());
  result.queue_entries = queues.units_checked();
  result.index_entries = index.entries_checked();
  for (const auto& [key, end] : queues.ends()) result.queues_in_log.push_back(key);
  const LogSummary summary{result.log_begin, result.log_end, *flushed, newest_store_time_ms, queues.ends()};
  CheckCheckpoints(store, summary, result.findings);
  CheckConfig(store, summary, result.findings);
  return result;
}

}  // namespace orbitmq::tools
