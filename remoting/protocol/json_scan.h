// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "common/byte_block.h"

namespace orbitmq::proto {

// Returns how many bytes at the front of `text` need no escape in a JSON string: up to the first control
// character, quote or backslash.
inline size_t PlainJsonBytes(std::string_view text) {
  size_t at = 0;
  for (; at + ByteBlock::kBytes <= text.size(); at += ByteBlock::kBytes) {
    const ByteBlock block(text.data() + at);
    const uint32_t found = block.Below(0x20) | block.Equal('"') | block.Equal('\\');
    if (found != 0) return at + static_cast<size_t>(std::countr_zero(found));
  }
  for (; at < text.size(); ++at) {
    const auto c = static_cast<unsigned char>(text[at]);
    if (c < 0x20 || c == '"' || c == '\\') break;
  }
  return at;
}

}  // namespace orbitmq::proto
