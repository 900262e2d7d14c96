// SPDX-License-Identifier: Apache-2.0
#include "store/log/log_search.h"

#include <algorithm>
#include <string>

#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "store/log/log_scanner.h"

namespace orbitmq::store {
namespace {

constexpr int64_t kSearchChunkBytes = int64_t{256} << 10;
// A body can hold thousands of heads, each of which claims megabytes.
constexpr int64_t kSearchBudgetBytes = int64_t{1} << 30;
// Covers a record of the default maxMessageSize and the filler after it.
constexpr int64_t kNeighbourSearchBytes = int64_t{9} << 20;
constexpr auto kChunkOverlap = static_cast<int64_t>(kRecordHeadBytes);

// The first record head at or after `from` that states its own position; kNotFound if there is none.
Result<RecordHead> FindHead(const SegmentFile& segment, LogOffset from) {
  std::string chunk;
  for (LogOffset at = from; at < segment.end(); at += kSearchChunkBytes) {
    const auto data = segment.SkipHole(at);
    if (!data.ok()) return data.status();
    if (*data >= segment.end()) break;
    at = std::max(at, *data - kChunkOverlap);  // A record begins with zeros.
    chunk.resize(static_cast<size_t>(std::min(segment.end() - at, kSearchChunkBytes + kChunkOverlap)));
    if (Status s = segment.Read(at, chunk); !s.ok()) return s;
    for (size_t i = FindRecordBegin(chunk, 0); i != std::string::npos; i = FindRecordBegin(chunk, i + 1)) {
      const auto head = ReadRecordHead(std::string_view(chunk).substr(i));
      if (head && head->log_offset == at + static_cast<int64_t>(i) && head->total_bytes > 0 &&
          head->total_bytes <= kLargestRecordBytes)
        return *head;
    }
  }
  return Status(StatusCode::kNotFound, "no record head");
}

Result<bool> IsRecord(LogScanner scanner) {
  const auto found = scanner.Next();
  if (found == LogScanner::Found::kFailed) return scanner.why();
  return found == LogScanner::Found::kRecord;
}

// The record that ends at `end`, or at the filler that does.
std::optional<RecordIntegrity> IntegrityBefore(const CommitLog& log, LogOffset end) {
  const auto segment = log.Find(end - 1);
  if (segment == nullptr) return std::nullopt;
  const LogOffset from = std::max(segment->begin(), end - kNeighbourSearchBytes);
  std::string bytes(static_cast<size_t>(end - from), '\0');
  if (!segment->Read(from, bytes).ok()) return std::nullopt;
  const std::string_view window = bytes;
  for (size_t i = FindRecordBegin(window, 0); i != std::string::npos; i = FindRecordBegin(window, i + 1)) {
    const auto head = ReadRecordHead(window.substr(i));
    const LogOffset at = from + static_cast<int64_t>(i);
    if (!head || head->log_offset != at || head->total_bytes <= 0 || head->total_bytes > end - at) continue;
    const std::string_view rest = window.substr(i + static_cast<size_t>(head->total_bytes));
    const auto follower = PeekRecord(rest);
    if (rest.empty() || (follower.ok() && follower->IsFiller())) return IntegrityAt(log, at);
  }
  return std::nullopt;
}

}  // namespace

bool IsSuspectCorrupt(const CommitLog& log, const CrcRanges& ranges, const MessageView& record,
                      LogOffset log_end) {
  using enum RecordIntegrity;
  // Another broker took over there, so the previous record shows nothing.
  if (ranges.EndsAt(record.log_offset)) return false;
  const LogOffset after = record.log_offset + record.total_bytes;
  const auto next = after < log_end ? IntegrityAt(log, after) : std::nullopt;
  // In a log of Apache's broker, the next record decides without a search.
  if (!IsCorrupt(kIntact, kSuspect, next)) return false;
  return IsCorrupt(IntegrityBefore(log, record.log_offset), kSuspect, next);
}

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
                                                 const CrcRanges& ranges, const HeadFilter& filter) {
  int64_t budget = kSearchBudgetBytes;
  for (const auto all = log.segments(); const auto& segment : *all) {
    LogOffset boundary = std::max(corrupt, segment->begin());  // A record is known to start here.
    for (LogOffset from = boundary; from < segment->end();) {
      const auto head = FindHead(*segment, from);
      if (head.status().code() == StatusCode::kNotFound) break;
      if (!head.ok()) return head.status();
      const LogOffset at = head->log_offset;
      if (at != boundary) budget -= head->total_bytes + kSearchChunkBytes;
      if (budget < 0) {
        return Status(StatusCode::kCorrupt,
                      StrCat("too many false record heads follow log offset ", corrupt.value,
                             "; replace this replica, or restore ", segment->path()));
      }
      const LogOffset accepted = at != boundary && filter ? filter(at) : at;
      from = std::max(accepted, at + 1);
      if (accepted != at) continue;
      const auto valid = IsRecord({log, at, LogScanner::BodyChecks::kVerify, &ranges});
      if (!valid.ok()) return valid.status();
      if (*valid && at != corrupt) return std::optional(at);
      if (at != boundary) continue;
      const auto well_formed = IsRecord({log, at, LogScanner::BodyChecks::kTrust});
      if (!well_formed.ok()) return well_formed.status();
      if (*well_formed) from = boundary = at + head->total_bytes;
    }
  }
  return std::optional<LogOffset>();
}

// A message's log offset is that of its batch plus its index. No other head in reach states its own position
// (LogWriter's invariant 5).
LogOffset FindPackedBatch(const CommitLog& log, LogOffset message) {
  const LogOffset end = log.addressable();
  const auto segment = message < end ? log.Find(message) : nullptr;
  if (segment == nullptr) return message;
  const LogOffset from = std::max(segment->begin(), message - (kPackedMessagesMax - 1));
  const LogOffset to = std::min({segment->end(), end, message + kChunkOverlap});
  const auto bytes = log.Read(from, static_cast<size_t>(to - from));
  if (!bytes.ok()) return message;
  const std::string_view window = bytes->view();
  for (size_t i = FindRecordBegin(window, 0); i != window.npos; i = FindRecordBegin(window, i + 1)) {
    const auto head = ReadRecordHead(window.substr(i));
    const LogOffset at = from + static_cast<int64_t>(i);
    if (head && head->log_offset == at && IsPackedBatch(head->sys_flag) && at <= message &&
        message - at < PackedCountOf(head->flag))
      return at;
  }
  return message;
}

}  // namespace orbitmq::store
