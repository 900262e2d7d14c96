// SPDX-License-Identifier: Apache-2.0
#include "store/log/log_scanner.h"

#include <algorithm>

#include "common/base/bytes.h"
#include "common/base/strings.h"
#include "store/api/inner_batch.h"

namespace orbitmq::store {
namespace {
constexpr size_t kReadAhead = size_t{256} << 10;
constexpr int64_t kSectorBytes = 512;

// The size of the record at the start of `bytes`, even if a bit of its size field has flipped.
size_t ActualSizeOf(std::string bytes) {
  const auto stated = LoadBigEndian<uint32_t>(bytes.data());
  for (uint32_t bit = 1; bit != 0; bit <<= 1) {
    StoreBigEndian<uint32_t>(bytes.data(), stated ^ bit);
    if (DecodeMessage(bytes, BodyCheck::kVerifyCrc).ok()) return stated ^ bit;
  }
  return stated;
}

}  // namespace

LogScanner::LogScanner(const CommitLog& log, LogOffset from, BodyChecks checks, const CrcRanges* ranges)
    : log_(log),
      checks_(checks),
      ranges_(ranges),
      position_(from),
      segment_(log.Find(from)),
      buffer_begin_(from) {}

std::string_view LogScanner::ReadWindow(size_t count) {
  const int64_t offset = position_ - buffer_begin_;
  if (offset < 0 || static_cast<size_t>(offset) + count > buffered_) {
    const auto left = static_cast<size_t>(segment_->end() - position_);
    buffered_ = std::min(left, std::max(count, kReadAhead));
    buffer_.resize(buffered_);
    buffer_begin_ = position_;
    if (Status s = segment_->Read(position_, buffer_); !s.ok()) {
      why_ = s;
      buffered_ = 0;
      return {};
    }
    return std::string_view(buffer_).substr(0, count);
  }
  return std::string_view(buffer_).substr(static_cast<size_t>(offset), count);
}

LogScanner::Found LogScanner::Corrupt(std::string_view what) {
  why_ = Status(StatusCode::kCorrupt, StrCat(segment_->path(), " at byte ", position_ - segment_->begin(),
                                             " (log offset ", position_.value, "): ", what));
  return Found::kCorrupt;
}

bool LogScanner::EnterNextSegment() {
  if (segment_ != nullptr && segment_->Contains(position_)) return true;
  segment_ = log_.FirstAtOrAfter(position_);
  buffered_ = 0;
  if (segment_ == nullptr) return false;
  position_ = segment_->begin();  // Skips any missing segments.
  return true;
}

RecordIntegrity LogScanner::integrity() const {
  if (record_crc_checked_) return RecordIntegrity::kIntact;
  const bool body_verified = checks_ == BodyChecks::kVerify;
  return IntegrityOf(record_bytes_, record_, body_verified ? BodyCheck::kTrust : BodyCheck::kVerifyCrc);
}

bool LogScanner::LacksSector() const {
  // No valid record has store host 0.0.0.0:0 or store time 0, so a later sector of the header is missing.
  if (ToEpochMillis(record_.store_time) == 0 ||
      record_.store_host == HostAddress{.ipv6 = record_.store_host.ipv6}) {
    return true;
  }
  const auto size = static_cast<int64_t>(record_bytes_.size());
  const int64_t topic_at = record_.topic.data() - record_bytes_.data();
  const auto topic_bytes = static_cast<int64_t>(record_.topic.size());
  const int64_t first = kSectorBytes - (record_.log_offset - segment_->begin()) % kSectorBytes;
  for (int64_t from = first; from < size; from += kSectorBytes) {
    const int64_t to = std::min(from + kSectorBytes, size);
    const bool in_body = to <= topic_at;
    const bool only_length = record_.properties.empty() && from >= topic_at + topic_bytes;
    if (in_body || only_length) continue;
    const std::string_view sector =
        record_bytes_.substr(static_cast<size_t>(from), static_cast<size_t>(to - from));
    if (sector.find_first_not_of('\0') == std::string_view::npos) return true;
  }
  return false;
}

Result<bool> LogScanner::MayBeTorn() const {
  constexpr int64_t kSearchedBytes = int64_t{16} << 20;  // Exceeds the largest record.
  constexpr size_t kZerosMin = 16;
  constexpr size_t kLeadingZerosMax = 3;  // In a record's size, so that it survives the loss of these bytes.
  std::string bytes(static_cast<size_t>(std::min(kSearchedBytes, segment_->end() - position_)), '\0');
  if (Status s = segment_->Read(position_, bytes); !s.ok()) return s;
  Status failure;
  const auto is_record = [&](size_t at) {
    if (at >= bytes.size()) return false;
    LogScanner probe(log_, position_ + static_cast<int64_t>(at), BodyChecks::kVerify, ranges_);
    const Found found = probe.Next();
    if (found == Found::kFailed) failure = probe.why();
    return found == Found::kRecord;
  };
  // A search is the last resort, because it also finds a record inside a body.
  const auto head = ReadRecordHead(bytes);
  size_t next = head ? static_cast<size_t>(head->total_bytes) : FindRecordBegin(bytes, 1);
  const bool size_is_right = head && is_record(next);
  if (head && !size_is_right) next = ActualSizeOf(bytes);
  const bool followed = size_is_right || is_record(next);
  if (!failure.ok()) return failure;
  if (!followed) return true;
  auto end = static_cast<size_t>(kSectorBytes - (position_ - segment_->begin()) % kSectorBytes);
  if (size_is_right && end <= kLeadingZerosMax) end += kSectorBytes;
  for (; end <= next + kLeadingZerosMax; end += kSectorBytes) {
    if (bytes.find_first_not_of('\0', end - std::min(end, kZerosMin)) >= end) return true;
  }
  return false;
}

LogScanner::Found LogScanner::CheckCrc(std::string_view bytes, const MessageView& record) {
  record_crc_checked_ = false;
  if (ranges_ == nullptr || !ranges_->Covers(position_)) return Found::kRecord;
  switch (CheckRecordCrc(bytes, record)) {
    case RecordCrcCheck::kMatches:
      record_crc_checked_ = true;
      return Found::kRecord;
    case RecordCrcCheck::kNoSpace:
      return Found::kRecord;
    case RecordCrcCheck::kAbsent:
      return Corrupt("the record CRC (__CRC32#) is missing");
    case RecordCrcCheck::kDiffers:
      return Corrupt("the record CRC (__CRC32#) does not match: header, topic or properties are corrupt");
  }
  return Found::kRecord;
}

LogScanner::Found LogScanner::Next() {
  for (;;) {
    if (!EnterNextSegment()) return Found::kEnd;
    const int64_t left = segment_->end() - position_;
    if (left < kFillerHeaderBytes) return Corrupt("too few bytes are left for a record");
    const auto peek = PeekRecord(ReadWindow(kRecordPeekBytes));
    if (!peek.ok()) return Found::kFailed;
    const int32_t total = peek->total_bytes;
    if (total == 0 && peek->magic == 0) return Found::kEnd;
    if (peek->IsFiller()) {
      position_ = segment_->end();
      continue;
    }
    if (!peek->IsMessage()) return Corrupt(StrCat("invalid record magic ", peek->magic));
    if (total < static_cast<int32_t>(kRecordHeadBytes) || total > left)
      return Corrupt(StrCat("invalid record size ", total));
    const std::string_view bytes = ReadWindow(static_cast<size_t>(total));
    if (bytes.empty()) return Found::kFailed;
    auto record =
        DecodeMessage(bytes, checks_ == BodyChecks::kVerify ? BodyCheck::kVerifyCrc : BodyCheck::kTrust);
    if (!record.ok()) return Corrupt(record.status().text());
    if (record->log_offset != position_) {
      return Corrupt(StrCat("stale record from before a truncation: its header has log offset ",
                            record->log_offset.value));
    }
    if (const Found found = CheckCrc(bytes, *record); found != Found::kRecord) return found;
    record_ = *record;
    record_bytes_ = bytes;
    position_ += total;
    return Found::kRecord;
  }
}

std::optional<RecordIntegrity> IntegrityAt(const CommitLog& log, LogOffset at) {
  LogScanner scanner(log, at, LogScanner::BodyChecks::kTrust);
  if (scanner.Next() != LogScanner::Found::kRecord || !IsQueued(scanner.record().sys_flag))
    return std::nullopt;
  return scanner.integrity();
}

}  // namespace orbitmq::store
