// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>

// S3 client limits.
namespace orbitmq::limits {

// Applies to reads and writes separately. Further requests wait, at most until their deadline.
inline constexpr int kS3ConcurrentRequestsMax = 32;
inline constexpr int kS3AttemptsMax = 4;  // The operation then fails with the last error.
// A larger response or file fails the operation.
inline constexpr size_t kS3ListingBytesMax = size_t{8} << 20;
inline constexpr size_t kS3SmallResponseBytesMax = size_t{64} << 10;
inline constexpr size_t kS3FileBytesMax = size_t{4} << 20;

}  // namespace orbitmq::limits
