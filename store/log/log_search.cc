// SPDX-License-Identifier: Apache-2.0
#include "store/log/log_search.h"

#include <algorithm>
#include <string>

#include "store/log/log_scanner.h"

namespace orbitmq::store {
namespace {

constexpr int64_t kSearchChunkBytes = int64_t{1} << 20;
constexpr auto kChunkOverlap = static_cast<int64_t>(kRecordHeadBytes);

// The first record head at or after `from` that states its own position; the segment's end if there is none.
Result<LogOffset> FindHead(const SegmentFile& segment, LogOffset from) {
  std::string chunk;
  for (LogOffset at = from; at < segment.end(); at += kSearchChunkBytes) {
    const auto data = segment.SkipHole(at);
    if (!data.ok() || *data >= segment.end()) return data;
    at = std::max(at, *data + -kChunkOverlap);  // A record begins with zeros.
    chunk.resize(static_cast<size_t>(std::min(segment.end() - at, kSearchChunkBytes + kChunkOverlap)));
    if (Status s = segment.Read(at, chunk); !s.ok()) return s;
    for (size_t i = FindRecordBegin(chunk, 0); i != std::string::npos; i = FindRecordBegin(chunk, i + 1)) {
      const auto head = ReadRecordHead(std::string_view(chunk).substr(i));
      if (head && head->log_offset == at + static_cast<int64_t>(i)) return head->log_offset;
    }
  }
  return segment.end();
}

}  // namespace

Result<LogOffset> EndOfNonZeroBytes(const CommitLog& log, LogOffset from) {
  LogOffset end = from;
  std::string chunk;
  for (const auto all = log.segments(); const auto& segment : *all) {
    for (LogOffset at = std::max(from, segment->begin()); at < segment->end(); at += kSearchChunkBytes) {
      const auto data = segment->SkipHole(at);
      if (!data.ok()) return data;
      at = std::max(at, *data);
      if (at >= segment->end()) break;
      chunk.resize(static_cast<size_t>(std::min(segment->end() - at, kSearchChunkBytes)));
      if (Status s = segment->Read(at, chunk); !s.ok()) return s;
      const size_t last = chunk.find_last_not_of('\0');
      if (last != std::string::npos) end = at + static_cast<int64_t>(last) + 1;
    }
  }
  return end;
}

Result<std::optional<LogOffset>> FindRecordAfter(const CommitLog& log, LogOffset corrupt,
                                                 const CrcRanges& ranges) {
  using enum LogScanner::Found;
  for (const auto all = log.segments(); const auto& segment : *all) {
    LogOffset boundary = std::max(corrupt, segment->begin());
    for (LogOffset at = boundary; at < segment->end();) {
      const auto head = FindHead(*segment, at);
      if (!head.ok()) return head.status();
      if (*head >= segment->end()) break;
      LogScanner strict(log, *head, LogScanner::BodyChecks::kVerify, &ranges);
      const auto found = strict.Next();
      if (found == kFailed) return strict.why();
      if (found == kRecord && *head != corrupt) return std::optional(*head);
      LogScanner lenient(log, *head, LogScanner::BodyChecks::kTrust);
      const auto structure = lenient.Next();
      if (structure == kFailed) return lenient.why();
      // A head that only the search has found may be forged, and claim the records after it.
      const bool skips = structure == kRecord && *head == boundary;
      if (skips) boundary = lenient.position();
      at = skips ? boundary : *head + 1;
    }
  }
  return std::optional<LogOffset>();
}

}  // namespace orbitmq::store
