// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <optional>

#include "store/log/commit_log.h"
#include "store/log/crc_ranges.h"

namespace orbitmq::store {

// Searches in a part of the log that is not a sequence of valid records. They skip holes in the files, and
// fail only if a read does. Threads: any that may block.

// The position after the last non-zero byte; `from` if there is none from there on.
Result<LogOffset> EndOfNonZeroBytes(const CommitLog& log, LogOffset from);

// The first valid record after the invalid bytes at `corrupt`; nullopt if there is none. Does not look inside
// a corrupt record whose structure is intact, because a body can contain a record.
Result<std::optional<LogOffset>> FindRecordAfter(const CommitLog& log, LogOffset corrupt,
                                                 const CrcRanges& ranges);

}  // namespace orbitmq::store
