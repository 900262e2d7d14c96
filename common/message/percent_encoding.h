// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <string_view>

#include "common/base/strings.h"

namespace orbitmq {

// Writes each byte that `is_plain` rejects as '%' and two hex digits. The results are stored, in names whose
// plain bytes differ from those of a URL.
inline std::string PercentEncode(std::string_view text, bool (*is_plain)(char)) {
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
