// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "orbitmq/producer.h"

namespace orbitmq::client {

// Returns kInvalidArgument for the first option that is out of range.
Status CheckProducerOptions(const ProducerOptions& options);
// The same for one send. `message` is its first message, or null.
Status CheckSendOptions(const SendOptions& options, const Message* message);

// Whether the message is eligible for automatic batching.
bool CanBatch(const Message& message, const SendOptions& options, const ProducerOptions& producer);
// Whether it also needs nothing that CompactSends lacks, unless the producer has an observer.
bool CanBeCompact(const Message& message, const SendOptions& options, const ProducerOptions& producer);

}  // namespace orbitmq::client
