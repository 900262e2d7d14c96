// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/security/stored_users.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(StoredUser)
ORBITMQ_BODY_CODEC(StoredUsers)
ORBITMQ_BODY_CODEC(EncryptedUsers)
ORBITMQ_BODY_CODEC(AccountMembers)

}  // namespace orbitmq::proto
