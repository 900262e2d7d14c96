// SPDX-License-Identifier: Apache-2.0
// What the push consumers of the C API and of the C++ classes have in common.
#pragma once

#include <memory>

#include "orbitmq/push_consumer.h"

namespace orbitmq::client::c {

// The ranges of PushConsumerOptions.
inline constexpr int kConsumeThreadsMax = 1000;
inline constexpr int kConsumeBatchSizeMax = 1024;
inline constexpr int kQueueMessagesMax = 65535;

// One for each processor, as in rocketmq-client-cpp.
int DefaultConsumeThreads();

// Adds or replaces a subscription in `options`, and in `running` unless that is null.
Status AddSubscription(PushConsumerOptions& options, PushConsumer* running, const Subscription& subscription);

// Starts a consumer. A broadcasting one gets an offset file under the home directory.
Result<std::shared_ptr<PushConsumer>> StartListening(PushConsumerOptions options,
                                                     const MessageListener& listener);

}  // namespace orbitmq::client::c
