// SPDX-License-Identifier: Apache-2.0
#include "client/group/offset_directory.h"

#include <algorithm>

#include "client/runtime/blocking_wait.h"
#include "client/runtime/instance_settings.h"
#include "common/base/md5.h"
#include "common/base/mutex.h"
#include "common/base/strings.h"
#include "common/env/platform.h"
#include "common/message/percent_encoding.h"

namespace orbitmq::client {
namespace {

constexpr std::string_view kNumberedPrefix = "offsets-";
constexpr Millis kLockInterval{10};
constexpr int kLockAttemptsMax = 3000;

// Percent-encodes everything that has a meaning in a path or separates the parts of a name.
std::string PathSafe(std::string_view name) {
  return PercentEncode(name, [](char c) { return c > ' ' && c < 0x7F && c != '/' && c != '%' && c != '@'; });
}

std::string FileNameFor(std::string_view name) {
  constexpr size_t kFileNameBytesMax = 255;
  std::string encoded = PercentEncode(name, IsDistinctInFileNames);
  if (encoded == name || encoded.size() <= kFileNameBytesMax) return encoded;
  const auto digest = Md5(name);
  encoded.resize(kFileNameBytesMax - 2 * digest.size());
  AppendHex(encoded, {reinterpret_cast<const char*>(digest.data()), digest.size()});
  return encoded;
}

// librocketmq passes its instance name as the unit name.
std::string InstanceOf(const ClientOptions& client) {
  if (client.unit_name.empty()) return PathSafe(client.instance_name);
  if (client.instance_name == "DEFAULT") return PathSafe(client.unit_name);
  return StrCat(PathSafe(client.instance_name), "@", PathSafe(client.unit_name));
}

}  // namespace

Result<std::string> PathInHome(std::string_view relative) {
  if (const std::string home = HomeDirectory(); !home.empty()) return StrCat(home, "/", relative);
  return Status(StatusCode::kNotFound,
                StrCat("there is no home directory for ~/", relative, "; set ", kHomeVariable));
}

Result<std::string> MakeOffsetDirectory(FileSystem& files, const OffsetOwner& owner) {
  auto namesrvs = ParseNamesrvAddresses(NamesrvAddresses(owner.client));
  if (!namesrvs.ok()) return namesrvs.status();
  std::sort(namesrvs->begin(), namesrvs->end());
  const auto group = PathInHome(StrCat(".rocketmq_offsets/orbitmq/", FileNameFor(owner.group)));
  if (!group.ok()) return group.status();
  const std::string instance =
      StrCat(*group, "/", FileNameFor(StrCat(PathSafe(owner.program), "@", InstanceOf(owner.client))));
  const auto path_for = [&](const Endpoint& namesrv) {
    return StrCat(instance, "/", FileNameFor(PathSafe(namesrv.ToString())));
  };
  for (const Endpoint& namesrv : *namesrvs) {
    // Exists would also be true in a home directory that this user may not search.
    if (files.List(path_for(namesrv)).ok()) return path_for(namesrv);
  }
  const std::string path = path_for(namesrvs->front());
  if (Status made = CreateDirectoriesDurably(files, path); !made.ok()) return made;
  return path;
}

bool HasOtherOffsetDirectories(FileSystem& files, const std::string& directory) {
  const auto has_several = [&files](const std::string& parent) {
    const auto entries = files.List(parent);
    return entries.ok() && entries->size() > 1;
  };
  return has_several(DirectoryOf(directory)) || has_several(DirectoryOf(DirectoryOf(directory)));
}

Result<std::unique_ptr<FileLock>> LockOffsetDirectory(FileSystem& files, const std::string& directory) {
  Mutex mutex;
  Condition never;
  for (int attempt = 0; attempt < kLockAttemptsMax; ++attempt) {
    auto lock = files.Lock(directory + "/start.lock");
    if (lock.status().code() != StatusCode::kAlreadyExists) return lock;
    const MutexLock held(mutex);
    (void)never.WaitFor(mutex, kLockInterval, [] { return false; });
  }
  return Status(StatusCode::kTimeout,
                StrCat("another consumer has not finished starting in ", directory, "; is it suspended?"));
}

std::string NumberedOffsetFile(const std::string& directory, int number) {
  return StrCat(directory, "/", kNumberedPrefix, number, ".json");
}

Result<std::set<std::string>> ListOffsetFiles(FileSystem& files, const std::string& directory) {
  const auto entries = files.List(directory);
  if (!entries.ok()) return entries.status();
  std::set<std::string> paths;
  for (const DirEntry& entry : *entries) {
    // The backup counts, because the file itself is briefly absent during a write.
    const bool has_offsets = entry.name.ends_with(".json") || entry.name.ends_with(".json.bak");
    if (has_offsets && entry.name.starts_with(kNumberedPrefix))
      paths.insert(StrCat(directory, "/", entry.name.substr(0, entry.name.find('.')), ".json"));
  }
  return paths;
}

}  // namespace orbitmq::client
