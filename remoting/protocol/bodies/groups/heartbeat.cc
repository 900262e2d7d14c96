// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/groups/heartbeat.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(HeartbeatData)
ORBITMQ_BODY_CODEC(CheckClientRequestBody)
ORBITMQ_BODY_CODEC(SubscriptionData)

}  // namespace orbitmq::proto
