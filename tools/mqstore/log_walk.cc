// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/log_walk.h"

#include <utility>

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

LogOffset LogWalk::FilterHead(LogOffset head) {
  if (!safeguards_.end_of_known_records) return head;
  const auto segment = store_.log().Find(head);
  const LogOffset known = safeguards_.end_of_known_records(position_, head);
  corruption_.end_is_unconfirmed = known < head || known > segment->end();
  return corruption_.end_is_unconfirmed ? head : known;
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
