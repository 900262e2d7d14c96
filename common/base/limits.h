// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>

// Limits shared by several modules. Other limits are in a per-directory limits.h to keep rebuilds small.
namespace orbitmq::limits {

inline constexpr size_t kTopicsMax = 100000;          // Maximum number of topics that clients can create.
inline constexpr size_t kNamesrvBrokersMax = 100000;  // Maximum number of brokers per NameServer.
inline constexpr size_t kControllersMax = 7;          // Maximum size of a controller group.
// Size limits for files that are read into memory in full. A larger file is an error.
inline constexpr uint64_t kConfigFileBytesMax = uint64_t{1} << 20;
inline constexpr uint64_t kTableFileBytesMax = uint64_t{256} << 20;  // config/*.json.
// Except config/consumerOffset.json. It must fit the highest maxConsumerOffsets: 20 million entries of about
// 100 bytes, in up to four tables.
inline constexpr uint64_t kOffsetsFileBytesMax = uint64_t{16} << 30;
// The disk usage from which doctor warns. By default, Apache's broker and ours then delete segments early.
inline constexpr double kDiskFillingRatio = 0.85;

}  // namespace orbitmq::limits
