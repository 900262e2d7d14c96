// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <cstdint>

// Limits of the NameServer's tables.
namespace orbitmq::limits {

// The most parts in which a broker may register its topics. A registration with more is rejected.
inline constexpr int32_t kRegistrationPartsMax = 64;
// Total size of the multi-part registrations that are not complete yet.
inline constexpr size_t kPartialRegistrationsBytesMax = size_t{256} << 20;
inline constexpr size_t kKvEntriesMax = 100000;

// Replica groups without a master whose writable queues are remembered. Every route query looks at all of
// them. Clients keep a further group in their hash rings only for as long as they do with Apache's
// NameServers.
inline constexpr size_t kAwaitedGroupsMax = 256;

// Brokers that are remembered because their name is in use. A further one is rejected without a record.
inline constexpr size_t kNameConflictsMax = 64;

}  // namespace orbitmq::limits
