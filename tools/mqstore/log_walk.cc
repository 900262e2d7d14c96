// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/log_walk.h"

#include <algorithm>
#include <utility>

#include "store/api/record_integrity.h"
#include "store/log/log_search.h"

namespace orbitmq::tools {

using store::LogScanner;

LogWalk::LogWalk(StoreDirectory& store, LogOffset from) : store_(store), position_(store.log_begin()) {
  if (from > position_) {
    LogScanner probe(store.log(), from, LogScanner::BodyChecks::kVerify, &store.crc_ranges());
    const bool begins = probe.Next() == LogScanner::Found::kRecord && probe.record().log_offset == from;
    if (begins) position_ = from;
  }
  scanner_.emplace(store.log(), position_, LogScanner::BodyChecks::kVerify, &store.crc_ranges());
}

LogWalk::Step LogWalk::Next() {
  if (ended_) return Step::kEnd;
  const auto found = scanner_->Next();
  position_ = scanner_->position();
  switch (found) {
    case LogScanner::Found::kRecord:
      return Step::kRecord;
    case LogScanner::Found::kCorrupt:
      return Resync(std::string(scanner_->why().text()));
    case LogScanner::Found::kEnd:
      return Resync({});
    case LogScanner::Found::kFailed:
      break;
  }
  why_ = scanner_->why();
  ended_ = true;
  return Step::kFailed;
}

Result<std::optional<LogOffset>> LogWalk::FindResumption(bool at_zeros) {
  if (position_ >= safeguards_.unflushed) {
    const Result<bool> torn = at_zeros ? true : scanner_->MayBeTorn();
    if (!torn.ok()) return torn.status();
    if (*torn) return std::optional<LogOffset>();
  }
  return store::FindRecordAfter(store_.log(), position_, store_.crc_ranges(),
                                [this](LogOffset head) { return FilterHead(head); });
}

Result<LogOffset> LogWalk::FilterHead(LogOffset head) {
  if (!safeguards_.end_of_known_records) return head;
  const auto segment = store_.log().Find(head);
  const LogOffset known = safeguards_.end_of_known_records(position_, head);
  corruption_.end_is_unconfirmed = known < head || known > segment->end();
  if (!corruption_.end_is_unconfirmed) return known;
  if (safeguards_.unflushed.value == INT64_MAX) return head;
  // A crash loses the newest queue entries. Real records continue to the flush mark, but forged ones end with
  // their body, or take in its record CRC.
  const LogOffset enough = std::min(safeguards_.unflushed, head + store::kLargestRecordBytes);
  LogScanner chain(store_.log(), head, LogScanner::BodyChecks::kVerify, &store_.crc_ranges());
  for (LogOffset at = head; at < enough; at = chain.position()) {
    const auto found = chain.Next();
    if (found == LogScanner::Found::kFailed) return chain.why();
    if (chain.position() >= segment->end()) {
      // Only zeros follow a real filler.
      const auto data_end = store::EndOfNonZeroBytes(store_.log(), at, segment->end());
      if (!data_end.ok()) return data_end;
      if (*data_end - at <= kFillerHeaderBytes) break;
    } else if (found == LogScanner::Found::kRecord &&
               store::IntegrityOf(chain.record_bytes(), chain.record()) != store::RecordIntegrity::kSuspect) {
      continue;
    }
    corruption_.has_doubtful_records |= at > head || found == LogScanner::Found::kRecord;
    return at + 1;
  }
  return head;
}

// `why` is empty if the scanner found zeros, which mark the end of the log unless records follow.
LogWalk::Step LogWalk::Resync(std::string why) {
  corruption_ = {.begin = position_, .end = position_, .why = std::move(why)};
  auto next = FindResumption(corruption_.why.empty());
  if (!next.ok()) {
    why_ = next.status();
    ended_ = true;
    return Step::kFailed;
  }
  corruption_.records_follow = next->has_value();
  if (*next) {
    if (corruption_.why.empty())
      corruption_.why = "found zeros instead of a record, followed by more records";
    corruption_.end = **next;
    scanner_.emplace(store_.log(), **next, LogScanner::BodyChecks::kVerify, &store_.crc_ranges());
    return Step::kCorruption;
  }
  ended_ = true;
  auto end = store::EndOfNonZeroBytes(store_.log(), position_);
  if (!end.ok()) {
    why_ = end.status();
    return Step::kFailed;
  }
  if (*end == position_) return corruption_.why.empty() ? Step::kEnd : Step::kCorruption;
  if (corruption_.why.empty()) corruption_.why = "found unexpected bytes after the end of the log";
  corruption_.end = *end;
  return Step::kCorruption;
}

}  // namespace orbitmq::tools
