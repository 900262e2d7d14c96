// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/cluster/console_bodies.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(StatsHistory)
ORBITMQ_BODY_CODEC(RightsQuery)

}  // namespace orbitmq::proto
