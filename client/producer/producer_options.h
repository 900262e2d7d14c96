// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "orbitmq/producer.h"

namespace orbitmq::client {

// Returns kInvalidArgument for the first option that is out of range.
Status CheckProducerOptions(const ProducerOptions& options);
// The same for one send. `message` is its first message, or null.
Status CheckSendOptions(const SendOptions& options, const Message* message);

}  // namespace orbitmq::client
