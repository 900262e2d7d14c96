// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "common/base/mutex.h"
#include "common/base/release.h"
#include "common/base/snapshot_cell.h"
#include "common/env/env.h"

namespace orbitmq {

// Decodes the file that is named `path` in errors. kNotSupported: `release` lacks the level. kCorrupt: the
// text is invalid. Both errors include the remedy.
Result<int32_t> DecodeFormatLevel(std::string_view text, const Release& release, std::string_view path);
// Reads and decodes the file, and changes nothing. A missing file means kBaseFormatLevel. Blocks.
Result<int32_t> ReadFormatLevel(FileSystem& files, const std::string& path, const Release& release);

// The active format level of a broker's or a controller's data directory. Code that writes something that an
// older release cannot read must check active() first.
//
// Threads: Load before the other methods, which may be called from any thread.
// Invariants: (1) the level never decreases; (2) it is on disk before active() returns it.
// Format: docs/internals/store-format/format-levels.md "Level file".
class FormatLevel final {
 public:
  FormatLevel(Env& env, std::string path) : env_(env), path_(std::move(path)) {}
  // Call it with the directory locked. Creates a missing file. Errors: those of ReadFormatLevel. Blocks.
  Status Load();

  int32_t active() const { return active_.load(); }
  const Release& release() const { return env_.identity().release; }

  // Does nothing unless `level` is higher than the active one, and otherwise blocks. `holder` names the
  // source of the level. Errors: kNotSupported if this release lacks it, or the file system's error.
  Status Raise(std::string_view holder, int32_t level);
  // Like Raise, for a level that this server's cluster already has: an unsupported one calls MarkOutdated.
  Status Follow(std::string_view holder, int32_t level);

  // Records that this release is too old for its cluster. The server then stays idle until it is restarted.
  void MarkOutdated(std::string_view why);
  bool outdated() const { return outdated_.load(); }
  std::string why_outdated() const { return *why_outdated_.Get(); }  // Empty unless outdated().

 private:
  Status Save(int32_t level);

  Env& env_;
  const std::string path_;
  Mutex save_mutex_;
  std::atomic<int32_t> active_{kBaseFormatLevel};
  std::atomic<bool> outdated_{false};
  SnapshotCell<std::string> why_outdated_;
};

}  // namespace orbitmq
