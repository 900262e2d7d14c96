// SPDX-License-Identifier: Apache-2.0
#include "common/base/crc32.h"

#include <libdeflate.h>
#include <zlib.h>

namespace orbitmq {

uint32_t Crc32(std::string_view bytes, uint32_t seed) {
  // libdeflate uses carry-less multiplication where available. Given a null buffer, it would return the
  // initial CRC value instead of `seed`.
  if (bytes.empty()) return seed;
  return libdeflate_crc32(seed, bytes.data(), bytes.size());
}

uint32_t Crc32Combine(uint32_t crc_before, uint32_t crc_after, size_t after_bytes) {
  // crc32_combine_op is no faster, and needs zlib 1.2.12, which is newer than the SDK may require.
  return static_cast<uint32_t>(crc32_combine(crc_before, crc_after, static_cast<z_off_t>(after_bytes)));
}

}  // namespace orbitmq
