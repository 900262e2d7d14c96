// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstdint>
#include <span>

namespace orbitmq::store {

// Lets a tag filter reject a message by its consume queue unit, although units have no checksum (decision
// 0180). Remembers tags codes that were read from records, because garbage is very unlikely to equal one.
// Forgetting a code only costs a read.
//
// Threads: any.
class KnownTags final {
 public:
  void Add(size_t topic_hash, int32_t code) {
    const uint32_t key = KeyOf(topic_hash, code);
    keys_[SlotOf(key)].store(key, std::memory_order_relaxed);
  }
  // Whether `code` is known, and a flipped bit cannot have made it from one of the sorted codes in `wanted`.
  bool RulesOut(size_t topic_hash, int32_t code, std::span<const int32_t> wanted) const {
    const uint32_t key = KeyOf(topic_hash, code);
    if (keys_[SlotOf(key)].load(std::memory_order_relaxed) != key) return false;
    if (wanted.size() <= kComparedCodesMax) {
      return std::ranges::none_of(
          wanted, [code](int32_t other) { return std::has_single_bit(static_cast<uint32_t>(code ^ other)); });
    }
    for (uint32_t bit = 1; bit != 0; bit <<= 1) {
      if (std::ranges::binary_search(wanted, code ^ static_cast<int32_t>(bit))) return false;
    }
    return true;
  }

 private:
  static constexpr int kSlotBits = 12;
  static constexpr size_t kComparedCodesMax = 128;
  // The odd factor spreads the codes of similar tags, and keeps different codes apart.
  static uint32_t KeyOf(size_t topic_hash, int32_t code) {
    return (static_cast<uint32_t>(topic_hash) + static_cast<uint32_t>(code)) * 0x9E3779B1U;
  }
  static size_t SlotOf(uint32_t key) { return key >> (32 - kSlotBits); }

  std::array<std::atomic<uint32_t>, size_t{1} << kSlotBits> keys_{};
};

}  // namespace orbitmq::store
