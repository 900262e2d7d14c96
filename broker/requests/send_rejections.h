// SPDX-License-Identifier: Apache-2.0
// Apache's response codes and remarks for sends that the store does not take. Threads: any.
#pragma once

#include <cstdint>

#include "broker/message/put_hooks.h"

namespace orbitmq::broker {

PutRejection TooLongRejection(int32_t body_bytes_max);
// Has code 0 if the status of the append is OK.
PutRejection RejectionOf(const Status& status, int32_t message_bytes_max);

}  // namespace orbitmq::broker
