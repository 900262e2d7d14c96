// SPDX-License-Identifier: Apache-2.0
#include "store/api/unsupported_content.h"

#include <algorithm>
#include <utility>

#include "common/base/limits.h"
#include "common/base/strings.h"
#include "common/env/format_level.h"

namespace orbitmq::store {
namespace {

struct RocksDbDirectory {
  StoreFile file;
  std::string_view contents;
  std::string_view remedy;
};

constexpr std::string_view kExportMetadata =
    "export it to the JSON files with Apache's mqadmin rocksDBConfigToJson and move this directory away; if "
    "the broker had storeType=defaultRocksDB, then run mqstore repair --rebuild";

constexpr RocksDbDirectory kRocksDbDirectories[] = {
    {StoreFile::kRocksDbTopics, "topics", kExportMetadata},
    {StoreFile::kRocksDbGroups, "consumer groups", kExportMetadata},
    {StoreFile::kRocksDbOffsets, "committed offsets", kExportMetadata},
    {StoreFile::kRocksDbMetadata, "topics, groups and offsets", kExportMetadata},
    {StoreFile::kRocksDbMetadataV2, "topics, groups and offsets", kExportMetadata},
    {StoreFile::kRocksDbPopState, "popped messages",
     "let consumers acknowledge all messages on Apache's broker, then move this directory away"},
};

constexpr std::pair<StoreFile, std::string_view> kTopicFiles[] = {
    {StoreFile::kTopics,
     "delete such topics on Apache's broker; to serve them as ordinary topics instead, remove their "
     "cleanup.policy attribute from this file"},
    {StoreFile::kStaticTopics, "delete such topics on Apache's broker, or keep this store there"},
    {StoreFile::kTieredStorage,
     "consume the messages that are only in tiered storage on Apache's broker, then move this file and its "
     ".bak away"},
};

// RocksDB keeps records in tables (.sst) and write-ahead logs (.log). Opening a database creates only an
// empty log and files with other names.
Result<bool> HoldsRocksDbRecords(FileSystem& files, const std::string& directory) {
  if (!files.Exists(directory)) return false;
  const auto listed = files.List(directory);
  if (!listed.ok()) return listed.status();
  return std::ranges::any_of(*listed, [](const DirEntry& entry) {
    return entry.size > 0 && (entry.name.ends_with(".sst") || entry.name.ends_with(".log"));
  });
}

// Such a store would otherwise look like one whose commit log is missing.
Status CheckNotDLedger(FileSystem& files, const std::string& root) {
  const auto listed = files.List(root);
  // Opening the store explains that error better.
  if (!listed.ok()) return {};
  for (const DirEntry& entry : *listed) {
    if (!entry.is_directory || !entry.name.starts_with(RelativePath(StoreFile::kDLedgerLog))) continue;
    return {StatusCode::kNotSupported,
            StrCat(root, " is a DLedger store (see ", entry.name,
                   "), whose log only Apache's broker can read. Keep that broker running on it, add "
                   "OrbitMQ replica groups with mqadmin initCluster --join, and then empty Apache's groups "
                   "with mqadmin drainBroker. Nothing was changed")};
  }
  return {};
}

}  // namespace

Result<std::vector<UnsupportedContent>> FindUnsupportedContent(FileSystem& files, std::string_view root,
                                                               DescribeTopics describe) {
  std::vector<UnsupportedContent> found;
  for (const RocksDbDirectory& directory : kRocksDbDirectories) {
    const auto used = HoldsRocksDbRecords(files, PathOf(root, directory.file));
    if (!used.ok()) return used.status();
    if (!*used) continue;
    found.push_back({directory.file,
                     StrCat("OrbitMQ cannot read this RocksDB database of ", directory.contents),
                     std::string(directory.remedy)});
  }
  for (const auto& [file, remedy] : kTopicFiles) {
    const auto text = ReadFileOrBackup(files, PathOf(root, file), limits::kTableFileBytesMax);
    if (!text.ok()) {
      // Loading the topic table explains an unreadable one better.
      if (text.status().code() == StatusCode::kNotFound || file == StoreFile::kTopics) continue;
      return text.status();
    }
    if (const std::string topics = describe(*text); !topics.empty())
      found.push_back({file, StrCat("OrbitMQ cannot serve ", topics), std::string(remedy)});
  }
  return found;
}

Status CheckFormatLevel(FileSystem& files, std::string_view root, const Release& release) {
  if (Status plain = CheckNotDLedger(files, std::string(root)); !plain.ok()) return plain;
  return ReadFormatLevel(files, PathOf(root, StoreFile::kFormatLevel), release).status();
}

}  // namespace orbitmq::store
