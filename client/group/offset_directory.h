// SPDX-License-Identifier: Apache-2.0
// The directory in which broadcasting consumers keep their offsets by default (decision 0201).
//
// Threads: the functions block.
#pragma once

#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "common/env/file_system.h"
#include "orbitmq/client_options.h"

namespace orbitmq::client {

// If the directory has this file, each new numbered file starts as a copy of it.
inline constexpr std::string_view kInitialOffsetsName = "initial.json";

// Returns `relative` under the user's home directory.
Result<std::string> PathInHome(std::string_view relative);

struct OffsetOwner {
  const ClientOptions& client;
  std::string_view group;  // Valid, and qualified with the namespace.
  std::string_view program;
};

// Finds or creates `~/.rocketmq_offsets/orbitmq/<group>/<program>@<instance name>/<NameServer>`. Any one of
// the NameServers identifies the cluster, so that the list may grow or change its order. Returns
// kInvalidArgument if the list is invalid; any other error means that there is no such directory.
Result<std::string> MakeOffsetDirectory(FileSystem& files, const OffsetOwner& owner);

// Whether the group also has a directory for another program or instance, or this instance for another
// cluster.
bool HasOtherOffsetDirectories(FileSystem& files, const std::string& directory);

// Waits until no other consumer is starting in `directory`. A starting consumer locks all unused files for a
// moment, and another one would take them for the files of running consumers.
Result<std::unique_ptr<FileLock>> LockOffsetDirectory(FileSystem& files, const std::string& directory);

// Each consumer of a directory has one numbered file.
std::string NumberedOffsetFile(const std::string& directory, int number);
Result<std::set<std::string>> ListOffsetFiles(FileSystem& files, const std::string& directory);

}  // namespace orbitmq::client
