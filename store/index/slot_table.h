// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "common/env/file_system.h"

namespace orbitmq::store {

inline constexpr size_t kIndexHeaderBytes = 40;

// The slots of an index file that is being written, in memory. They are not mapped, because a mapping turns a
// read error, and on a copy-on-write file system also a full disk, into a signal.
//
// Threads: one at a time.
class SlotTable final {
 public:
  // All slots are 0, and only the pages that get a value take memory.
  explicit SlotTable(int32_t slots);
  static Result<std::unique_ptr<SlotTable>> Read(File& file, int32_t slots);
  static uint64_t OffsetOf(int32_t slot) { return kIndexHeaderBytes + (4 * static_cast<uint64_t>(slot)); }

  int32_t Get(int32_t slot) const;
  void Set(int32_t slot, int32_t entry);

  // Consecutive pages of the file that have changed. The header's bytes are zero.
  struct Change {
    uint64_t offset = 0;
    std::string bytes;
  };
  // Returns the first change at or after the byte `from`, which then counts as written.
  std::optional<Change> TakeChange(uint64_t from);
  void MarkChanged(uint64_t offset, uint64_t count);

 private:
  static constexpr size_t kPageBytes = 4096;

  const size_t size_;
  const std::unique_ptr<char, void (*)(void*)> bytes_;  // As in the file.
  std::vector<bool> changed_;                           // By page.
};

}  // namespace orbitmq::store
