// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/file_system.h"
#include "common/env/log.h"
#include "store/log/commit_log.h"

namespace orbitmq::store {

// Tracks the log ranges in which OrbitMQ ended every record with a record CRC. Only there does a missing or
// mismatched CRC indicate corruption. Elsewhere `__CRC32#` may belong to a different record, because Apache's
// brokers copy the property when they re-store a message, so only the body CRC and the structure are checked.
//
// Format: <root>/orbitmq/record_crc (docs/internals/store-format/commit-log.md "CRC ranges"). The range being
// written is open-ended, and is valid while both <root>/abort and <root>/lock contain its token, a random
// number that identifies one session (one run of the broker). Any other broker that opens the store
// overwrites at least one of them: Apache 5.5.0 replaces `abort`, and 5.5.0 and 4.9.7 overwrite the first
// bytes of `lock`. Threads: one at a time.
class CrcRanges final {
 public:
  struct Range {
    LogOffset begin;
    LogOffset end;          // Exclusive; kOpen while the range is being written.
    LogOffset last_record;  // The record that ends at `end`; meaningless while open.
    friend bool operator==(const Range&, const Range&) = default;
  };
  static constexpr LogOffset kOpen{INT64_MAX};

  // Reads the record_crc file and keeps the ranges that are still valid. The open range is kept if its token
  // is intact, and otherwise only up to the exact checkpoint. A closed range is kept if its last record still
  // exists, and otherwise logged. `exact_end` and `exact_last_record` come from the exact checkpoint; 0 if
  // there is none. A missing or corrupt file counts as empty. Errors: kNotSupported for a newer version,
  // kIoError.
  struct LoadContext {
    FileSystem& files;
    Logger& log;
    const CommitLog& commit_log;
    const std::string& root;
    LogOffset exact_end;
    LogOffset exact_last_record;
  };
  static Result<CrcRanges> Load(const LoadContext& context);

  // Whether the record at `at` must end in a matching CRC.
  bool Covers(LogOffset at) const;
  // Whether a range ends at `at`, so that another broker may have written the record there.
  bool EndsAt(LogOffset at) const;
  bool empty() const { return ranges_.empty(); }
  const std::vector<Range>& ranges() const { return ranges_; }

  // Clips the ranges to [min, end) after a truncation. `last_record` is the log's newest record.
  void Clip(LogOffset min, LogOffset end, LogOffset last_record);
  // Starts a range at `begin`. `token` identifies this run of the broker and must not be 0.
  void Open(LogOffset begin, uint64_t token);
  // Ends this session's range cleanly at `end`.
  void Close(LogOffset end, LogOffset last_record);

  // Durably replaces the record_crc file.
  Status Save(FileSystem& files, const std::string& root) const;
  // Removes the record_crc file and its .bak, which disables all record CRC checks.
  static Status RemoveFile(FileSystem& files, const std::string& root);

  std::string Encode() const;
  static Result<CrcRanges> Decode(std::string_view bytes);  // kCorrupt, kNotSupported.

  // What <root>/abort must end with: the token on a line of its own, unless it is 0.
  static std::string AbortFileSuffix(uint64_t token);
  // The contents of <root>/lock. With a token it must not start with `lock`, which Apache's brokers write at
  // offset 0.
  static std::string LockFileText(uint64_t token);
  friend bool operator==(const CrcRanges&, const CrcRanges&) = default;

 private:
  uint64_t token_ = 0;  // The token of the open range; 0 if there is none.
  std::vector<Range> ranges_;
};

}  // namespace orbitmq::store
