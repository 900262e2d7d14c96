// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/cluster/archive_bodies.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(ArchiveReportBody)
ORBITMQ_BODY_CODEC(ArchiveVerificationBody)

}  // namespace orbitmq::proto
