// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>

#include "common/base/strings.h"

namespace orbitmq {

// Writes each byte that `is_plain` rejects as '%' and two hex digits. Callers differ in their plain
// bytes, and store or sign the result.
template <class IsPlain>
std::string PercentEncode(std::string_view text, IsPlain is_plain) {
  std::string encoded;
  for (const char& byte : text) {
    if (is_plain(byte)) {
      encoded += byte;
    } else {
      encoded += '%';
      AppendHex(encoded, {&byte, 1});
    }
  }
  return encoded;
}

}  // namespace orbitmq
