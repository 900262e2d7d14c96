// SPDX-License-Identifier: Apache-2.0
// Finds and reads the broadcasting offsets that rocketmq-client-cpp saved. The interop suite "cpp-client"
// verifies both against that library.
#pragma once

#include <string>
#include <string_view>

#include "common/env/file_system.h"

namespace orbitmq::client::c {

// Returns `<root>/<address>@<consumer>`, where `consumer` is `<instance name>/<group>`. The address is the
// last one to which the host name resolves, or empty if it does not resolve. Blocks.
//
// Returns kUnavailable if DNS fails temporarily and the consumer has a directory under some address, because
// it would skip messages without its offsets.
Result<std::string> FindOffsetDirectory(FileSystem& files, const std::string& root,
                                        std::string_view consumer);

struct OffsetImport {
  std::string from;  // See FindOffsetDirectory.
  std::string to;    // See MakeOffsetDirectory.
};

// Makes new consumers in `to` start at the offsets in `from`, for as long as there are any: the lowest of
// each queue in the numbered files that OrbitMQ 0.2 kept there or, if they have none, those in Apache's file.
// The sources stay, for a rollback. Returns kCorrupt if one of them is corrupt.
Status ImportOffsets(FileSystem& files, const OffsetImport& directories);

}  // namespace orbitmq::client::c
