// SPDX-License-Identifier: Apache-2.0
#include "common/base/md5.h"

#include <bit>
#include <cstddef>
#include <string>

namespace orbitmq {
namespace {

// RFC 1321: floor(2^32 * |sin(i + 1)|).
constexpr uint32_t kSines[64] = {
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391};
constexpr int kShifts[4][4] = {{7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};

struct State {
  uint32_t a = 0x67452301, b = 0xefcdab89, c = 0x98badcfe, d = 0x10325476;
};

uint32_t LoadLittleEndian(const char* from) {
  const auto byte = [from](int i) { return uint32_t{static_cast<uint8_t>(from[i])} << (8 * i); };
  return byte(0) | byte(1) | byte(2) | byte(3);
}

void ProcessBlock(State& state, const char* block) {
  auto [a, b, c, d] = state;
  // Unrolling turns the switch and the table lookups into constants.
#pragma GCC unroll 64
  for (uint32_t i = 0; i < 64; ++i) {
    uint32_t mixed = 0;
    uint32_t word = 0;
    switch (i / 16) {
      case 0:
        mixed = (b & c) | (~b & d);
        word = i;
        break;
      case 1:
        mixed = (d & b) | (~d & c);
        word = (5 * i + 1) % 16;
        break;
      case 2:
        mixed = b ^ c ^ d;
        word = (3 * i + 5) % 16;
        break;
      default:
        mixed = c ^ (b | ~d);
        word = (7 * i) % 16;
        break;
    }
    const uint32_t sum = a + mixed + kSines[i] + LoadLittleEndian(block + 4 * word);
    a = d;
    d = c;
    c = b;
    b += std::rotl(sum, kShifts[i / 16][i % 4]);
  }
  state.a += a;
  state.b += b;
  state.c += c;
  state.d += d;
}

}  // namespace

std::array<uint8_t, 16> Md5(std::string_view text) {
  State state;
  const size_t whole_bytes = text.size() - text.size() % 64;
  for (size_t at = 0; at < whole_bytes; at += 64) ProcessBlock(state, text.data() + at);
  std::string padded(text.substr(whole_bytes));
  padded.push_back('\x80');
  padded.append((120 - padded.size() % 64) % 64, '\0');
  const uint64_t bits = uint64_t{text.size()} * 8;
  for (int i = 0; i < 8; ++i) padded.push_back(static_cast<char>(bits >> (8 * i)));
  for (size_t at = 0; at < padded.size(); at += 64) ProcessBlock(state, padded.data() + at);
  std::array<uint8_t, 16> digest{};
  const uint32_t words[4] = {state.a, state.b, state.c, state.d};
  for (size_t i = 0; i < 16; ++i) digest[i] = static_cast<uint8_t>(words[i / 4] >> (8 * (i % 4)));
  return digest;
}

}  // namespace orbitmq
