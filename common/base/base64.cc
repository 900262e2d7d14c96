// SPDX-License-Identifier: Apache-2.0
#include "common/base/base64.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace orbitmq {
namespace {

constexpr std::string_view kBase64Digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::string_view kUrlDigits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

}  // namespace

std::string Base64(std::string_view bytes) {
  std::string out((bytes.size() + 2) / 3 * 4, '=');
  char* to = out.data();
  for (size_t i = 0; i < bytes.size(); i += 3, to += 4) {
    const size_t count = std::min<size_t>(3, bytes.size() - i);
    const auto byte = [&](size_t k) { return k < count ? static_cast<uint8_t>(bytes[i + k]) : 0u; };
    const uint32_t group = byte(0) << 16 | byte(1) << 8 | byte(2);
    to[0] = kBase64Digits[group >> 18];
    to[1] = kBase64Digits[group >> 12 & 63];
    if (count > 1) to[2] = kBase64Digits[group >> 6 & 63];
    if (count > 2) to[3] = kBase64Digits[group & 63];
  }
  return out;
}

std::optional<std::string> FromBase64(std::string_view text, Base64Alphabet alphabet) {
  const std::string_view digits = alphabet == Base64Alphabet::kUrl ? kUrlDigits : kBase64Digits;
  while (text.ends_with('=')) text.remove_suffix(1);
  std::string bytes;
  uint32_t bits = 0;
  int count = 0;
  for (const char c : text) {
    const size_t digit = digits.find(c);
    if (digit == std::string_view::npos) return std::nullopt;
    bits = bits << 6 | static_cast<uint32_t>(digit);
    count += 6;
    if (count < 8) continue;
    count -= 8;
    bytes += static_cast<char>(bits >> count & 0xFF);
  }
  return bytes;
}

}  // namespace orbitmq
