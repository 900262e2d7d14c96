// SPDX-License-Identifier: Apache-2.0
#include "common/base/java_hash.h"

#include <cstring>

#include "common/base/bytes.h"
#include "common/base/utf8.h"

namespace orbitmq {
namespace {

constexpr size_t kStep = 8;

bool IsAscii(const char* eight) {
  uint64_t word = 0;
  std::memcpy(&word, eight, sizeof(word));
  return (word & 0x8080808080808080ULL) == 0;
}

// Hashes eight characters per step, because their products can be computed in parallel.
uint32_t HashEightBytes(uint32_t hash, const char* eight) {
  constexpr uint32_t k2 = 31u * 31u;
  constexpr uint32_t k4 = k2 * k2;
  constexpr uint64_t kLowBytes = 0x00FF00FF00FF00FF;
  constexpr uint64_t kLowPairs = 0x0000FFFF0000FFFF;
  // The hash of two characters fits in their 16 bits of the word, and that of four in their 32 bits.
  const auto word = LoadBigEndian<uint64_t>(eight);
  const uint64_t pairs = (word >> 8 & kLowBytes) * 31 + (word & kLowBytes);
  const uint64_t halves = (pairs >> 16 & kLowPairs) * k2 + (pairs & kLowPairs);
  return hash * (k4 * k4) + static_cast<uint32_t>(halves >> 32) * k4 + static_cast<uint32_t>(halves);
}

}  // namespace

int32_t JavaStringHash(std::string_view utf8) {
  uint32_t hash = 0;
  while (!utf8.empty()) {
    if (utf8.size() >= kStep && IsAscii(utf8.data())) {
      hash = HashEightBytes(hash, utf8.data());
      utf8.remove_prefix(kStep);
      continue;
    }
    const auto first = static_cast<unsigned char>(utf8.front());
    if (first < 0x80) {
      hash = hash * 31 + first;
      utf8.remove_prefix(1);
      continue;
    }
    const Utf8Char decoded = DecodeUtf8(utf8);
    if (decoded.code_point >= 0x10000) {
      const uint32_t rest = decoded.code_point - 0x10000;
      hash = hash * 31 + (0xD800 + (rest >> 10));
      hash = hash * 31 + (0xDC00 + (rest & 0x3FF));
    } else {
      hash = hash * 31 + decoded.code_point;
    }
    utf8.remove_prefix(decoded.bytes);
  }
  return static_cast<int32_t>(hash);
}

}  // namespace orbitmq
