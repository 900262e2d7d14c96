// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>

#include "common/base/system/compiler.h"

#ifdef ORBITMQ_HAS_SSE2
#include <emmintrin.h>
#endif

namespace orbitmq {

// Sixteen bytes that are compared in parallel. In each result mask, bit i corresponds to byte i. Header and
// property fields are so short that calling memchr costs more than the search itself.
class ByteBlock final {
 public:
  static constexpr size_t kBytes = 16;
  // The kBytes bytes starting at `at` must be readable.
  explicit ByteBlock(const char* at) { std::memcpy(&bytes_, at, kBytes); }
  // Loads eight bytes from each of two addresses.
  ByteBlock(const char* first, const char* second) {
    uint64_t low = 0;
    uint64_t high = 0;
    std::memcpy(&low, first, sizeof(low));
    std::memcpy(&high, second, sizeof(high));
    bytes_ = Joined(low, high);
  }

#ifdef ORBITMQ_HAS_SSE2
  uint32_t Equal(char wanted) const { return BitsOf(_mm_cmpeq_epi8(bytes_, _mm_set1_epi8(wanted))); }
  uint32_t Below(uint8_t limit) const {
    const Vector shortfall = _mm_subs_epu8(_mm_set1_epi8(static_cast<char>(limit)), bytes_);
    return BitsOf(_mm_cmpeq_epi8(shortfall, _mm_setzero_si128())) ^ 0xFFFF;
  }

 private:
  using Vector = __m128i;
  static Vector Joined(uint64_t low, uint64_t high) {
    return _mm_set_epi64x(static_cast<int64_t>(high), static_cast<int64_t>(low));
  }
  static uint32_t BitsOf(Vector mask) { return static_cast<uint32_t>(_mm_movemask_epi8(mask)); }
#else
  uint32_t Equal(char wanted) const { return BitsOf(bytes_ == static_cast<uint8_t>(wanted)); }
  uint32_t Below(uint8_t limit) const { return BitsOf(bytes_ < limit); }

 private:
  using Vector = uint8_t __attribute__((vector_size(kBytes)));
  using Halves = uint64_t __attribute__((vector_size(kBytes)));
  static Vector Joined(uint64_t low, uint64_t high) { return reinterpret_cast<Vector>(Halves{low, high}); }
  template <class Mask>
  static uint32_t BitsOf(Mask mask) {
    uint32_t bits = 0;
    for (size_t i = 0; i < kBytes; ++i) bits |= (mask[i] != 0 ? 1u : 0u) << i;
    return bits;
  }
#endif

  Vector bytes_;
};

}  // namespace orbitmq
