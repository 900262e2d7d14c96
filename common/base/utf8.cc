// SPDX-License-Identifier: Apache-2.0
#include "common/base/utf8.h"

#include <functional>
#include <numeric>

namespace orbitmq {
namespace {

constexpr uint32_t kReplacement = 0xFFFD;

uint32_t ByteAt(std::string_view text, size_t i) { return static_cast<unsigned char>(text[i]); }
bool IsContinuationByte(std::string_view text, size_t i) {
  return i < text.size() && (ByteAt(text, i) & 0xC0) == 0x80;
}
Utf8Char InvalidSequence(size_t bytes) { return {kReplacement, bytes, false}; }

Utf8Char DecodeThreeBytes(std::string_view text) {
  const uint32_t first = ByteAt(text, 0);
  if (!IsContinuationByte(text, 1)) return InvalidSequence(1);
  const uint32_t second = ByteAt(text, 1);
  if (first == 0xE0 && second < 0xA0) return InvalidSequence(1);  // An overlong encoding.
  if (!IsContinuationByte(text, 2)) return InvalidSequence(2);
  const uint32_t point = (first & 0x0F) << 12 | (second & 0x3F) << 6 | (ByteAt(text, 2) & 0x3F);
  // Java replaces all three bytes of an encoded surrogate with a single U+FFFD.
  if (point >= 0xD800 && point <= 0xDFFF) return InvalidSequence(3);
  return {point, 3, true};
}

Utf8Char DecodeFourBytes(std::string_view text) {
  const uint32_t first = ByteAt(text, 0);
  if (first > 0xF4 || !IsContinuationByte(text, 1)) return InvalidSequence(1);
  const uint32_t second = ByteAt(text, 1);
  if ((first == 0xF0 && second < 0x90) || (first == 0xF4 && second >= 0x90)) return InvalidSequence(1);
  if (!IsContinuationByte(text, 2)) return InvalidSequence(2);
  if (!IsContinuationByte(text, 3)) return InvalidSequence(3);
  return {
      (first & 0x07) << 18 | (second & 0x3F) << 12 | (ByteAt(text, 2) & 0x3F) << 6 | (ByteAt(text, 3) & 0x3F),
      4, true};
}

}  // namespace

Utf8Char DecodeUtf8(std::string_view text) {
  const uint32_t first = ByteAt(text, 0);
  if (first < 0x80) return {first, 1, true};
  if (first < 0xC2) return InvalidSequence(1);  // A stray continuation byte, or an overlong encoding.
  if (first < 0xE0) {
    if (!IsContinuationByte(text, 1)) return InvalidSequence(1);
    return {(first & 0x1F) << 6 | (ByteAt(text, 1) & 0x3F), 2, true};
  }
  return first < 0xF0 ? DecodeThreeBytes(text) : DecodeFourBytes(text);
}

bool IsUtf8(std::string_view text) {
  // Most text is ASCII, and this test is vectorized.
  if (std::reduce(text.begin(), text.end(), uint8_t{0}, std::bit_or<uint8_t>()) < 0x80) return true;
  while (!text.empty()) {
    const Utf8Char decoded = DecodeUtf8(text);
    if (!decoded.valid) return false;
    text.remove_prefix(decoded.bytes);
  }
  return true;
}

void AppendUtf8(std::string& out, uint32_t code_point) {
  if (code_point > 0x10FFFF || (code_point >= 0xD800 && code_point <= 0xDFFF)) code_point = kReplacement;
  const auto put = [&out](uint32_t byte) { out += static_cast<char>(byte); };
  if (code_point < 0x80) {
    put(code_point);
  } else if (code_point < 0x800) {
    put(0xC0 | code_point >> 6);
    put(0x80 | (code_point & 0x3F));
  } else if (code_point < 0x10000) {
    put(0xE0 | code_point >> 12);
    put(0x80 | (code_point >> 6 & 0x3F));
    put(0x80 | (code_point & 0x3F));
  } else {
    put(0xF0 | code_point >> 18);
    put(0x80 | (code_point >> 12 & 0x3F));
    put(0x80 | (code_point >> 6 & 0x3F));
    put(0x80 | (code_point & 0x3F));
  }
}

}  // namespace orbitmq
