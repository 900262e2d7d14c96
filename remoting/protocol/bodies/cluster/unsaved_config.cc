// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/cluster/unsaved_config.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(UnsavedConfig)

}  // namespace orbitmq::proto
