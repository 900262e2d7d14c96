// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/message/message_codec.h"
#include "store/api/record_integrity.h"
#include "store/log/commit_log.h"
#include "store/log/crc_ranges.h"

namespace orbitmq::store {

// Iterates over the log's records from a given offset. Verifies the magic, lengths, body CRC, the log offset
// stored in the record, and the record CRC if OrbitMQ wrote one. Uses reads, not mappings. Shared by recovery
// and the offline tools. Threads: one at a time.
class LogScanner final {
 public:
  enum class BodyChecks : uint8_t { kVerify, kTrust };
  // `ranges` determines where record CRCs are checked (null = nowhere) and must outlive the scanner.
  LogScanner(const CommitLog& log, LogOffset from, BodyChecks checks, const CrcRanges* ranges = nullptr);

  enum class Found : uint8_t {
    kRecord,   // record() is valid until the next call.
    kEnd,      // Zeros, or the end of the last segment: nothing was ever written at position().
    kCorrupt,  // The bytes at position() are not a valid record; see why().
    kFailed,   // The file could not be read; why() has the error.
  };
  Found Next();

  const MessageView& record() const { return record_; }
  std::string_view record_bytes() const { return record_bytes_; }  // The complete record.
  // Whether the record had a matching record CRC, which proves header, topic and properties intact.
  bool record_crc_checked() const { return record_crc_checked_; }
  // What the record's checksums show, also outside the CRC ranges.
  RecordIntegrity integrity() const;
  // Whether a disk sector of the record is missing: a power loss may persist a record's first sectors but
  // leave the last ones zero. Intended for records without a checked record CRC. Only their body has a CRC,
  // so this inspects the header, topic and properties.
  bool LacksSector() const;
  // Call after kCorrupt. False if a crash cannot explain the corruption: a valid record follows this one, and
  // no sector in between ends in zeros, as after a lost write.
  Result<bool> MayBeTorn() const;
  // After kRecord, the end of that record; otherwise where the scan stopped.
  LogOffset position() const { return position_; }
  const Status& why() const { return why_; }

 private:
  // A view of [position_, position_ + count), or empty with why_ set.
  std::string_view ReadWindow(size_t count);
  Found Corrupt(std::string_view what);
  bool EnterNextSegment();
  // kCorrupt if a required record CRC is missing or does not match, otherwise kRecord.
  Found CheckCrc(std::string_view bytes, const MessageView& record);

  const CommitLog& log_;
  const BodyChecks checks_;
  const CrcRanges* const ranges_;
  LogOffset position_;
  std::shared_ptr<SegmentFile> segment_;
  MessageView record_;
  std::string_view record_bytes_;
  bool record_crc_checked_ = false;
  Status why_;
  LogOffset buffer_begin_;
  std::string buffer_;
  size_t buffered_ = 0;
};

// Fetches a neighbour for IsCorrupt: the record at `at`, or after the filler there. nullopt if it cannot be
// read, or is the padding of a repair. Threads: any that may block.
std::optional<RecordIntegrity> IntegrityAt(const CommitLog& log, LogOffset at);

}  // namespace orbitmq::store
