// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>

#include "common/base/system/compiler.h"

namespace orbitmq {

// A small seeded random number generator (splitmix64). It is a value type and not thread-safe: each owner
// gets its own from Env::NewRandom. Not cryptographically secure.
class Random final {
 public:
  explicit Random(uint64_t seed) : state_(seed) {}

  uint64_t Next() {
    uint64_t z = (state_ += 0x9E3779B97F4A7C15ULL);
    z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9ULL;
    z = (z ^ (z >> 27)) * 0x94D049BB133111EBULL;
    return z ^ (z >> 31);
  }
  // Uniform in [0, bound). `bound` must be > 0.
  uint64_t Below(uint64_t bound) { return HighHalfOfProduct(Next(), bound); }
  // Uniform in [low, high].
  int64_t Between(int64_t low, int64_t high) {
    return low + static_cast<int64_t>(Below(static_cast<uint64_t>(high - low) + 1));
  }
  // True with probability numerator / denominator.
  bool Chance(uint64_t numerator, uint64_t denominator) { return Below(denominator) < numerator; }

 private:
  uint64_t state_;
};

}  // namespace orbitmq
