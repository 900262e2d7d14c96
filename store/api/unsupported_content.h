// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/release.h"
#include "common/env/file_system.h"
#include "orbitmq/result.h"
#include "store/api/store_files.h"

namespace orbitmq::store {

// Something that Apache's broker has left in a data directory, and that OrbitMQ would ignore or serve
// wrongly.
struct UnsupportedContent {
  StoreFile file;
  std::string what;
  std::string remedy;
};

// Describes the topics in one of Apache's JSON files that OrbitMQ cannot serve; empty if there are none. The
// store reads no JSON, so callers pass proto::DescribeUnsupportedTopics.
using DescribeTopics = std::string (*)(std::string_view json);

// Decides by the files alone, because the configuration that created them may be gone. Changes nothing, so it
// needs no lock. Errors: those of the file system. Blocks.
Result<std::vector<UnsupportedContent>> FindUnsupportedContent(FileSystem& files, std::string_view root,
                                                               DescribeTopics describe);

// Fails like ReadFormatLevel (common/env/format_level.h), and with kNotSupported for a store whose log is in
// Apache's DLedger format. Call it before anything else reads or changes the directory. Blocks.
Status CheckFormatLevel(FileSystem& files, std::string_view root, const Release& release = ThisRelease());

}  // namespace orbitmq::store
