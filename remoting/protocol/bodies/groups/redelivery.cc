// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/groups/redelivery.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(ResendDeadLettersBody)
ORBITMQ_BODY_CODEC(ResendResultList)
ORBITMQ_BODY_CODEC(InFlightDeliveryList)
ORBITMQ_BODY_CODEC(ReleasedDeliveries)

}  // namespace orbitmq::proto
