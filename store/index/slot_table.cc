// SPDX-License-Identifier: Apache-2.0
#include "store/index/slot_table.h"

#include <algorithm>
#include <cstdlib>
#include <span>
#include <string_view>

#include "common/base/bytes.h"
#include "common/base/check.h"

namespace orbitmq::store {
namespace {

// Dispatch waits while these are copied.
constexpr size_t kPagesPerTransfer = 64;

}  // namespace

SlotTable::SlotTable(int32_t slots)
    : size_(OffsetOf(slots)),
      bytes_(static_cast<char*>(std::calloc(size_, 1)), &std::free),
      changed_((size_ + kPageBytes - 1) / kPageBytes) {
  ORBITMQ_CHECK(bytes_ != nullptr, "out of memory for maxHashSlotNum slots");
}

Result<std::unique_ptr<SlotTable>> SlotTable::Read(File& file, int32_t slots) {
  static constexpr char kEmptyPage[kPageBytes] = {};
  auto table = std::make_unique<SlotTable>(slots);
  std::string buffer;
  for (size_t at = 0; at < table->size_; at += buffer.size()) {
    buffer.resize(std::min(kPagesPerTransfer * kPageBytes, table->size_ - at));
    if (const auto read = file.ReadAt(at, buffer); !read.ok()) return read.status();
    for (size_t page_at = 0; page_at < buffer.size(); page_at += kPageBytes) {
      const std::string_view page = std::string_view(buffer).substr(page_at, kPageBytes);
      if (page != std::string_view(kEmptyPage, page.size()))
        std::ranges::copy(page, table->bytes_.get() + at + page_at);
    }
  }
  std::fill_n(table->bytes_.get(), kIndexHeaderBytes, '\0');
  return table;
}

int32_t SlotTable::Get(int32_t slot) const { return LoadBigEndian<int32_t>(bytes_.get() + OffsetOf(slot)); }

void SlotTable::Set(int32_t slot, int32_t entry) {
  StoreBigEndian<int32_t>(bytes_.get() + OffsetOf(slot), entry);
  changed_[OffsetOf(slot) / kPageBytes] = true;
}

std::optional<SlotTable::Change> SlotTable::TakeChange(uint64_t from) {
  size_t first = (from + kPageBytes - 1) / kPageBytes;
  while (first < changed_.size() && !changed_[first]) ++first;
  if (first >= changed_.size()) return std::nullopt;
  size_t end = first;
  while (end < changed_.size() && end - first < kPagesPerTransfer && changed_[end]) changed_[end++] = false;
  return Change{
      .offset = first * kPageBytes,
      .bytes = {bytes_.get() + (first * kPageBytes), bytes_.get() + std::min(end * kPageBytes, size_)}};
}

void SlotTable::MarkChanged(uint64_t offset, uint64_t count) {
  for (uint64_t at = offset; at < offset + count; at += kPageBytes) changed_[at / kPageBytes] = true;
}

}  // namespace orbitmq::store
