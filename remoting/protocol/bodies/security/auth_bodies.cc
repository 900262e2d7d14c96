// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/security/auth_bodies.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(UserInfo)
ORBITMQ_BODY_CODEC(UserInfoList)
ORBITMQ_BODY_CODEC(AclInfo)
ORBITMQ_BODY_CODEC(AclInfoList)

}  // namespace orbitmq::proto
