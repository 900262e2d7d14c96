// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "common/message/limits.h"
#include "common/message/message_codec.h"
#include "store/log/commit_log.h"
#include "store/log/crc_ranges.h"

namespace orbitmq::store {

inline constexpr int64_t kLargestRecordBytes = limits::kMessageBodyBytesMax + limits::kRecordOverheadBytesMax;

// Applies IsCorrupt to a `record` of the log that is kSuspect. Reads no record that starts at or after
// `log_end`, and may read megabytes before `record`. Threads: any that may block.
bool IsSuspectCorrupt(const CommitLog& log, const CrcRanges& ranges, const MessageView& record,
                      LogOffset log_end = {INT64_MAX});

// Searches in a part of the log that is not a sequence of valid records. They skip holes in the files, and
// fail if a read does. Threads: any that may block.

// The position after the last non-zero byte from `from` on; `from` if there is none.
Result<LogOffset> EndOfNonZeroBytes(const CommitLog& log, LogOffset from);

// Judges a record head that only a search has found, and that may therefore be part of a body. Returns `head`
// to accept it, or the later position at which the search continues.
using HeadFilter = std::function<LogOffset(LogOffset head)>;

// The first valid record after the invalid bytes at `corrupt`; nullopt if there is none. Does not look inside
// a corrupt record whose structure is intact. kCorrupt if there are too many false heads to check.
Result<std::optional<LogOffset>> FindRecordAfter(const CommitLog& log, LogOffset corrupt,
                                                 const CrcRanges& ranges, const HeadFilter& filter = {});

// See MessageStore::RecordStartOf.
LogOffset FindPackedBatch(const CommitLog& log, LogOffset message);

}  // namespace orbitmq::store
