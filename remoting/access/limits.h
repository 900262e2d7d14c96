// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace orbitmq::limits {

// A change that exceeds one of these three limits is rejected.
inline constexpr size_t kUserNameBytesMax = 128;
inline constexpr size_t kUserBytesMax = 30'000;  // A user and their ACL, as JSON. It fits into one record.
inline constexpr size_t kUserTableBytesMax = size_t{4} << 20;  // All users. They fit into one frame.

// Pairs of an address and a user name whose failed authentications are remembered. A new pair replaces the
// one that is closest to being forgotten, among the names of unknown users first.
inline constexpr size_t kFailingLoginsMax = 16'384;
inline constexpr size_t kFailingNameBytesMax = 160;  // More than any stored user's name has.

// Clusters whose users a NameServer or controller has copied since it started. Further clusters' users are
// denied.
inline constexpr size_t kFollowedClustersMax = 1024;

// Replication connections that have not yet proven the cluster key or, without access control, sent anything.
// A further one closes the oldest of the address that has the most. Each holds at most 512 KiB.
inline constexpr size_t kUnprovenReplicasMax = 32;

// The audit log drops and counts the events beyond these limits, and truncates longer fields. Each user's
// denials, and separately their actions (see AuditLog::Kind), are limited per second.
inline constexpr int32_t kAuditedEventsPerUserAndSecondMax = 100;
// All anonymous events together: a burst, and then one per interval.
inline constexpr int32_t kAnonymousAuditBurstMax = 20;
inline constexpr std::chrono::milliseconds kAnonymousAuditInterval{200};
inline constexpr size_t kAuditPendingBytesMax = size_t{8} << 20;
inline constexpr size_t kAuditFieldBytesMax = 32 * 1024;
// The sender chooses a request's header fields, so less of them is kept.
inline constexpr size_t kAuditHeaderBytesMax = 1024;
// One response reads at most this much of the audit log. A longer line is skipped.
inline constexpr uint64_t kAuditPageBytesMax = 256 * 1024;
// The audit log is rotated at this size. One previous file is kept.
inline constexpr uint64_t kAuditFileBytesMax = uint64_t{256} << 20;
// The same for the copies of actions and of denials.
inline constexpr uint64_t kAuditCopyBytesMax = uint64_t{64} << 20;

}  // namespace orbitmq::limits
