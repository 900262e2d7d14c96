// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace orbitmq {

// MD5 (RFC 1321), for consistent-hash allocation, and the digests that gRPC and S3 require. Not for security.
std::array<uint8_t, 16> Md5(std::string_view text);

}  // namespace orbitmq
