// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <string>

#include "broker/config/broker_options.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The entries of GET_BROKER_RUNTIME_INFO that say what keeps old messages, for mqadmin doctor. They are
// OrbitMQ extensions. Threads: any.
std::map<std::string, std::string> RetentionInfo(const BrokerOptions& options,
                                                 const store::MessageStore& store);

}  // namespace orbitmq::broker
