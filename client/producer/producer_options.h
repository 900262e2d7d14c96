// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "orbitmq/producer.h"

namespace orbitmq::client {

inline constexpr Millis kUnsetDrain = Millis::max();  // The default of ProducerOptions::shutdown_drain.

// Returns kInvalidArgument for the first option that is out of range.
Status CheckProducerOptions(const ProducerOptions& options);
// Returns valid options with the effective `async_timeout`, `shutdown_drain` and `batch_bytes_max`.
ProducerOptions ResolveProducerOptions(ProducerOptions options);
// Like CheckProducerOptions, for one send. `message` is its first message, or null.
Status CheckSendOptions(const SendOptions& options, const Message* message);

// Whether the message is eligible for automatic batching. `producer` must be resolved.
bool CanBatch(const Message& message, const SendOptions& options, const ProducerOptions& producer);

}  // namespace orbitmq::client
