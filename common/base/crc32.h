// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace orbitmq {

// CRC-32 with zlib's polynomial, like java.util.zip.CRC32. `seed` is the CRC of the preceding bytes, or 0.
uint32_t Crc32(std::string_view bytes, uint32_t seed = 0);

// Combines the CRCs of two pieces without reading the pieces again:
//   Crc32(a + b) == Crc32Combine(Crc32(a), Crc32(b), b.size()).
uint32_t Crc32Combine(uint32_t crc_before, uint32_t crc_after, size_t after_bytes);

// The CRC used in records and in REGISTER_BROKER. Java clears the top bit to keep the value positive.
inline uint32_t BodyCrc(std::string_view body) { return Crc32(body) & 0x7FFFFFFFu; }

}  // namespace orbitmq
