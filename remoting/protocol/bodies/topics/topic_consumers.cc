// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/topics/topic_consumers.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(TopicsWithConsumers)

}  // namespace orbitmq::proto
