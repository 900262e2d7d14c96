// SPDX-License-Identifier: Apache-2.0
#include "tools/mqstore/log_walk.h"

#include <algorithm>
#include <utility>

#include "common/message/message_codec.h"
#include "store/log/segment_file.h"

namespace orbitmq::tools {
namespace {

using store::LogScanner;

constexpr size_t kChunkBytes = size_t{1} << 20;

}  // namespace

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

// `why` is empty if the scanner found zeros, which mark the end of the log unless records follow.
LogWalk::Step LogWalk::Resync(std::string why) {
  auto next = FindRecord(position_ + (why.empty() ? 0 : 1));
  if (!next.ok()) {
    why_ = next.status();
    ended_ = true;
    return Step::kFailed;
  }
  corruption_ = {
      .begin = position_, .end = position_, .why = std::move(why), .records_follow = next->has_value()};
  if (*next) {
    if (corruption_.why.empty())
      corruption_.why = "found zeros instead of a record, followed by more records";
    corruption_.end = **next;
    scanner_.emplace(store_.log(), **next, LogScanner::BodyChecks::kVerify, &store_.crc_ranges());
    return Step::kCorruption;
  }
  ended_ = true;
  auto end = EndOfNonZeroBytes(position_);
  if (!end.ok()) {
    why_ = end.status();
    return Step::kFailed;
  }
  if (*end == position_) return corruption_.why.empty() ? Step::kEnd : Step::kCorruption;
  if (corruption_.why.empty()) corruption_.why = "found unexpected bytes after the end of the log";
  corruption_.end = *end;
  return Step::kCorruption;
}

Result<std::optional<LogOffset>> LogWalk::FindRecord(LogOffset from) {
  for (const auto all = store_.log().segments(); const auto& segment : *all) {
    if (segment->end() <= from) continue;
    auto found = FindInSegment(*segment, std::max(from, segment->begin()));
    if (!found.ok() || *found) return found;
  }
  return std::optional<LogOffset>();
}

Result<std::optional<LogOffset>> LogWalk::FindInSegment(const store::SegmentFile& segment, LogOffset from) {
  auto file = store_.files().Open(segment.path(), OpenMode::kReadOnly);
  if (!file.ok()) return file.status();
  std::string chunk;
  for (LogOffset at = from; at < segment.end();) {
    auto bytes = (*file)->SeekData(static_cast<uint64_t>(at - segment.begin()));
    if (!bytes.ok()) return bytes.status();
    if (!*bytes) break;
    // A record may begin with zeros, so the search starts some bytes before the first non-zero byte.
    const LogOffset seen = segment.begin() + static_cast<int64_t>(**bytes);
    at = std::max(at, seen + -static_cast<int64_t>(kRecordHeadBytes));
    chunk.resize(static_cast<size_t>(std::min<int64_t>(segment.end() - at, kChunkBytes + kRecordHeadBytes)));
    if (Status s = segment.Read(at, chunk); !s.ok()) return s;
    for (size_t start = FindRecordBegin(chunk, 0); start != std::string::npos;
         start = FindRecordBegin(chunk, start + 1)) {
      const LogOffset candidate = at + static_cast<int64_t>(start);
      const auto head = ReadRecordHead(std::string_view(chunk).substr(start));
      if (!head || head->log_offset != candidate) continue;
      LogScanner scanner(store_.log(), candidate, LogScanner::BodyChecks::kVerify, &store_.crc_ranges());
      if (scanner.Next() == LogScanner::Found::kRecord) return std::optional(candidate);
    }
    at += static_cast<int64_t>(std::max<size_t>(1, std::min(chunk.size(), kChunkBytes)));
  }
  return std::optional<LogOffset>();
}

Result<LogOffset> LogWalk::EndOfNonZeroBytes(LogOffset from) {
  LogOffset end = from;
  std::string chunk;
  for (const auto all = store_.log().segments(); const auto& segment : *all) {
    if (segment->end() <= from) continue;
    auto file = store_.files().Open(segment->path(), OpenMode::kReadOnly);
    if (!file.ok()) return file.status();
    for (LogOffset at = std::max(from, segment->begin()); at < segment->end();) {
      auto bytes = (*file)->SeekData(static_cast<uint64_t>(at - segment->begin()));
      if (!bytes.ok()) return bytes.status();
      if (!*bytes) break;
      at = std::max(at, segment->begin() + static_cast<int64_t>(**bytes));
      chunk.resize(static_cast<size_t>(std::min<int64_t>(segment->end() - at, kChunkBytes)));
      if (Status s = segment->Read(at, chunk); !s.ok()) return s;
      const size_t last = chunk.find_last_not_of('\0');
      if (last != std::string::npos) end = at + static_cast<int64_t>(last) + 1;
      at += static_cast<int64_t>(chunk.size());
    }
  }
  return end;
}

}  // namespace orbitmq::tools
