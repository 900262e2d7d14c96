// SPDX-License-Identifier: Apache-2.0
#include "client/c/apache_offsets.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "client/group/offset_directory.h"
#include "common/base/strings.h"
#include "common/base/system/c_library.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"

namespace orbitmq::client::c {
namespace {

constexpr uint64_t kArchiveBytesMax = uint64_t{64} << 20;

// Reads the values of a Boost text archive, which are separated by spaces. A string follows its length.
class ArchiveReader final {
 public:
  explicit ArchiveReader(std::string_view text) : rest_(Trim(text)) {}

  bool ok() const { return ok_; }
  bool at_end() const { return rest_.empty(); }

  int64_t Number() {
    const auto number = ParseInt<int64_t>(Take(std::min(rest_.find(' '), rest_.size())));
    if (!number) ok_ = false;
    return number.value_or(0);
  }

  std::string_view Text() { return Take(static_cast<size_t>(Number())); }

  // A class is preceded, where it first occurs, by its tracking level and its version.
  void SkipClassHeader() {
    Number();
    Number();
  }

 private:
  std::string_view Take(size_t size) {
    if (size > rest_.size()) ok_ = false;
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(std::min(taken.size() + 1, rest_.size()));
    return taken;
  }

  std::string_view rest_;
  bool ok_ = true;
};

// Despite its name, Apache's file is an archive of a std::map. Its keys are the same JSON objects as in the
// Java client's format, which this function returns.
std::optional<std::string> ToOffsetTable(std::string_view archive) {
  ArchiveReader reader(archive);
  if (reader.Text() != "serialization::archive") return std::nullopt;
  reader.Number();  // The version of the archive.
  reader.SkipClassHeader();
  const int64_t count = reader.Number();
  reader.Number();  // The version of the entries.
  if (count != 0) reader.SkipClassHeader();
  std::string entries;
  for (int64_t i = 0; i < count && reader.ok(); ++i) {
    const std::string_view queue = reader.Text();
    StrAppend(entries, i == 0 ? "" : ",", queue, ":", reader.Number());
  }
  const auto table = proto::DecodeBody<proto::ResetOffsetBody>(StrCat("{\"offsetTable\":{", entries, "}}"));
  if (!reader.ok() || !reader.at_end() || !table.ok()) return std::nullopt;
  return proto::EncodeBody(*table);
}

Status CorruptOffsets(const std::string& path) {
  return {StatusCode::kCorrupt,
          StrCat(path, " is corrupt; restore it, or delete it to start without its offsets")};
}

// Returns the lowest offset of each queue in the numbered files, whose consumers may be running.
Result<proto::ResetOffsetBody> LowestOffsets(FileSystem& files, const std::string& directory) {
  const auto paths = ListOffsetFiles(files, directory);
  if (!paths.ok()) return paths.status();
  proto::ResetOffsetBody lowest;
  for (const std::string& path : *paths) {
    const auto text = ReadFileOrBackup(files, path, kArchiveBytesMax);
    if (text.status().code() == StatusCode::kNotFound) continue;
    if (!text.ok()) return text.status();
    const auto body = proto::DecodeBody<proto::ResetOffsetBody>(*text);
    if (!body.ok()) return CorruptOffsets(path);
    for (const auto& [queue, offset] : body->offset_table) {
      int64_t& kept = lowest.offset_table.try_emplace(queue, offset).first->second;
      kept = std::min(kept, offset);
    }
  }
  return lowest;
}

// Returns the offsets in the Java client's format, or an empty string if the directory has none.
Result<std::string> ReadOffsets(FileSystem& files, const std::string& directory) {
  if (!files.Exists(directory)) return std::string();
  const auto lowest = LowestOffsets(files, directory);
  if (!lowest.ok()) return lowest.status();
  if (!lowest->offset_table.empty()) return proto::EncodeBody(*lowest);
  const std::string source = directory + "/offsets.Json";
  if (!files.Exists(source)) return std::string();
  const auto archive = ReadWholeFile(files, source, kArchiveBytesMax);
  if (!archive.ok()) return archive.status();
  if (const auto table = ToOffsetTable(*archive)) return *table;
  return CorruptOffsets(source);
}

// Returns nullopt after a temporary failure.
std::optional<std::string> ApacheLocalAddress() {
  StartSocketLibrary();
  char name[256] = {};
  gethostname(name, sizeof(name) - 1);
  addrinfo hints{};
  hints.ai_flags = AI_ADDRCONFIG;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* first = nullptr;
  const int error = getaddrinfo(name, nullptr, &hints, &first);
  if (error == EAI_AGAIN) return std::nullopt;
  if (error != 0) return std::string();
  const addrinfo* last = first;
  while (last->ai_next != nullptr) last = last->ai_next;
  char address[128] = {};
  getnameinfo(last->ai_addr, static_cast<socklen_t>(last->ai_addrlen), address, sizeof(address), nullptr, 0,
              NI_NUMERICHOST);
  freeaddrinfo(first);
  return std::string(address);
}

}  // namespace

Result<std::string> FindOffsetDirectory(FileSystem& files, const std::string& root,
                                        std::string_view consumer) {
  const auto directory_for = [&](std::string_view address) {
    return StrCat(root, "/", address, "@", consumer);
  };
  if (const auto address = ApacheLocalAddress()) return directory_for(*address);
  if (!files.Exists(root)) return directory_for("");
  const auto entries = files.List(root);
  if (!entries.ok()) return entries.status();
  for (const DirEntry& entry : *entries) {
    const std::string address = entry.name.substr(0, entry.name.find('@'));
    if (address.empty() || !files.Exists(directory_for(address))) continue;
    return Status(StatusCode::kUnavailable, StrCat("cannot tell whether ", directory_for(address),
                                                   " belongs to this machine, because resolving its name "
                                                   "failed; retry, or add the name to /etc/hosts"));
  }
  return directory_for("");
}

Status ImportOffsets(FileSystem& files, const OffsetImport& directories) {
  const auto lock = LockOffsetDirectory(files, directories.to);
  if (!lock.ok()) return lock.status();
  const auto offsets = ReadOffsets(files, directories.from);
  if (!offsets.ok()) return offsets.status();
  const std::string initial = StrCat(directories.to, "/", kInitialOffsetsName);
  if (offsets->empty()) return files.Exists(initial) ? files.Remove(initial) : Status();
  return files.Exists(initial) ? Status() : WriteFileAtomically(files, initial, *offsets);
}

}  // namespace orbitmq::client::c
