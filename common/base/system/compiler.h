// SPDX-License-Identifier: Apache-2.0
// Operations that C++20 lacks, and that compilers provide under different names (decision 0157).
#pragma once

#include <cstdint>

#ifdef _MSC_VER
#include <intrin.h>
#include <stdlib.h>
#endif

#if defined(__SSE2__) || defined(_M_X64)
#define ORBITMQ_HAS_SSE2
#endif

namespace orbitmq {

#ifdef _MSC_VER

inline uint16_t SwapBytes(uint16_t bits) { return _byteswap_ushort(bits); }
inline uint32_t SwapBytes(uint32_t bits) { return _byteswap_ulong(bits); }
inline uint64_t SwapBytes(uint64_t bits) { return _byteswap_uint64(bits); }

inline uint64_t HighHalfOfProduct(uint64_t a, uint64_t b) { return __umulh(a, b); }

inline void PrefetchToRead(const void* at) { _mm_prefetch(static_cast<const char*>(at), _MM_HINT_T0); }
inline void PrefetchToWrite(const void* at) { PrefetchToRead(at); }

#else

// GCC does not compile a byte loop into a single instruction.
template <class Unsigned>
Unsigned SwapBytes(Unsigned bits) {
  if constexpr (sizeof(bits) == 2) return __builtin_bswap16(bits);
  if constexpr (sizeof(bits) == 4) return __builtin_bswap32(bits);
  if constexpr (sizeof(bits) == 8) return __builtin_bswap64(bits);
}

inline uint64_t HighHalfOfProduct(uint64_t a, uint64_t b) {
  __extension__ using Wide = unsigned __int128;
  return static_cast<uint64_t>((static_cast<Wide>(a) * b) >> 64);
}

inline void PrefetchToRead(const void* at) { __builtin_prefetch(at); }
inline void PrefetchToWrite(const void* at) { __builtin_prefetch(at, 1); }

#endif

}  // namespace orbitmq
