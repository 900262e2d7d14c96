// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>

namespace orbitmq {

// Bits of a message's sysFlag (docs/internals/wire-format/messages.md "sysFlag").
namespace sys_flag {
inline constexpr int32_t kCompressed = 0x1;
inline constexpr int32_t kMultiTags = 0x2;
inline constexpr int32_t kTransactionMask = 0xC;
inline constexpr int32_t kBornHostV6 = 0x10;
inline constexpr int32_t kStoreHostV6 = 0x20;
inline constexpr int32_t kNeedUnwrap = 0x40;  // The body is a batch that the consumer splits.
inline constexpr int32_t kInnerBatch = 0x80;
inline constexpr int32_t kCompressionMask = 0x700;
inline constexpr int32_t kCompressionLz4 = 0x100;
inline constexpr int32_t kCompressionZstd = 0x200;
inline constexpr int32_t kCompressionZlib = 0x300;
inline constexpr int32_t kPacked = 0x10000;  // OrbitMQ's; it has a meaning only in an inner batch.
inline constexpr int32_t kPackedBatch = kPacked | kInnerBatch | kNeedUnwrap;
}  // namespace sys_flag

constexpr bool IsPackedBatch(int32_t flags) {
  return (flags & sys_flag::kPackedBatch) == sys_flag::kPackedBatch;
}

enum class TransactionType : int32_t { kNone = 0x0, kPrepared = 0x4, kCommit = 0x8, kRollback = 0xC };

constexpr TransactionType TransactionTypeOf(int32_t flags) {
  return static_cast<TransactionType>(flags & sys_flag::kTransactionMask);
}
constexpr int32_t WithTransactionType(int32_t flags, TransactionType type) {
  return (flags & ~sys_flag::kTransactionMask) | static_cast<int32_t>(type);
}

// Bits of a pull request's sysFlag (docs/internals/wire-format/messages.md "sysFlag").
namespace pull_flag {
inline constexpr int32_t kCommitOffset = 0x1;
inline constexpr int32_t kSuspend = 0x2;
inline constexpr int32_t kSubscription = 0x4;
inline constexpr int32_t kLitePull = 0x10;
inline constexpr int32_t kPackedBatches = 0x10000;  // OrbitMQ's: the client splits them itself.
}  // namespace pull_flag

// Bits of a topic's sysFlag.
namespace topic_flag {
inline constexpr int32_t kUnit = 0x1;
inline constexpr int32_t kUnitSubscribed = 0x2;
}  // namespace topic_flag

// Bits of a topic's or broker's permission.
namespace perm {
// New topics may use this topic as their template. Grants nothing to producers.
inline constexpr int32_t kInherit = 0x1;
inline constexpr int32_t kWrite = 0x2;
inline constexpr int32_t kRead = 0x4;
inline constexpr int32_t kPriority = 0x8;
inline constexpr int32_t kReadWrite = kRead | kWrite;
constexpr bool Readable(int32_t bits) { return (bits & kRead) != 0; }
constexpr bool Writable(int32_t bits) { return (bits & kWrite) != 0; }
constexpr bool Inherited(int32_t bits) { return (bits & kInherit) != 0; }
// Topic and broker permissions must be in 0..7, as in Apache.
constexpr bool Valid(int32_t bits) { return bits >= 0 && bits < kPriority; }
}  // namespace perm

}  // namespace orbitmq
