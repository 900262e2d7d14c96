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

// Creates `offset_file` (see PushConsumerOptions), unless it exists, from the other files in its directory:
// with the lowest offset of each queue in the numbered files or, if they have none, from Apache's file. That
// file stays, for a rollback.
//
// Returns kCorrupt if a source is corrupt, and kAlreadyExists if another consumer holds `offset_file`.
Status SeedOffsetFile(FileSystem& files, const std::string& offset_file);

}  // namespace orbitmq::client::c
