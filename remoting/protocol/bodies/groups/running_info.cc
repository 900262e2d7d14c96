// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/groups/running_info.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(ConsumerRunningInfo)
ORBITMQ_BODY_CODEC(ConsumeMessageDirectlyResult)

}  // namespace orbitmq::proto
