// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdio>
#include <limits>
#include <optional>
#include <string>

#include "tools/json/json_value.h"
#include "tools/mqstore/store_directory.h"

namespace orbitmq::tools {

enum class BodyForm : uint8_t {
  kBase64,  // As stored in the log, so possibly compressed.
  kText,    // Decompressed; in base64 if it is not valid UTF-8.
  kNone,
};

// Selects the records to print. Members without a value do not filter.
struct DumpFilter {
  std::optional<std::string> topic{};
  std::optional<QueueId> queue{};
  std::optional<WallTime> from{};  // Store times; `to` is excluded.
  std::optional<WallTime> to{};
  std::optional<LogOffset> from_offset{};  // Log offsets; `to_offset` is excluded.
  std::optional<LogOffset> to_offset{};
  std::optional<std::string> key{};  // The UNIQ_KEY or one of the KEYS.
  int64_t limit = std::numeric_limits<int64_t>::max();
};

struct DumpResult {
  int64_t printed = 0;
  int64_t corrupt_ranges = 0;
};

// Returns one record as a JSON object on one line.
Json RecordJson(const MessageView& record, BodyForm form, std::optional<LogOffset> batch = {});

// Prints the records to `out`, one per line, in log order. Skips corrupt ranges and reports them on standard
// error. kIoError if reading the disk or writing to `out` fails.
Result<DumpResult> DumpStore(StoreDirectory& store, const DumpFilter& filter, BodyForm form, std::FILE* out);

// Parses milliseconds since 1970, or a time for ParseTimeText: "2026-01-31", "2026-01-31 13:45" or
// "2026-01-31T13:45:10", in UTC unless it has a time zone.
Result<WallTime> ParseDumpTime(std::string_view text);

}  // namespace orbitmq::tools
