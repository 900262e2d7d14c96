// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/messages/timer_bodies.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(PendingTimerPage)
ORBITMQ_BODY_CODEC(MoveTimersResult)

}  // namespace orbitmq::proto
