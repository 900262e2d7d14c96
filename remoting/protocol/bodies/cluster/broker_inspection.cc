// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/cluster/broker_inspection.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(OptionDescriptionList)
ORBITMQ_BODY_CODEC(AuditLogPage)

}  // namespace orbitmq::proto
