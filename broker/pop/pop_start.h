// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>

#include "broker/pop/pop_tracker.h"

namespace orbitmq::broker {

// The offset at which a pop group starts in a queue in which it has none. kBusy: tiered storage is being
// searched, and the result will become the group's committed offset. Threads: the pop service's executor.
Result<int64_t> ChoosePopStart(const PopContext& context, const OffsetKey& key, PopStart wanted);

}  // namespace orbitmq::broker
