// SPDX-License-Identifier: Apache-2.0
// The parts of BrokerOptionTable that have a source file of their own.
#pragma once

#include <vector>

#include "broker/config/broker_options.h"

namespace orbitmq::broker {

using BrokerRows = std::vector<OptionOf<BrokerOptions>>;

void AddNetworkOptions(BrokerRows& rows);
void AddReplicationOptions(BrokerRows& rows);
void AddInSyncOptions(BrokerRows& rows);
void AddControllerOptions(BrokerRows& rows);
void AddRetentionOptions(BrokerRows& rows);

// The parts of ResolveDefaults and ToStoreOptions that concern retention and disk space.
void ResolveDiskOptions(BrokerOptions& options);
void SetRetentionOptions(const BrokerOptions& options, store::StoreOptions& store);

}  // namespace orbitmq::broker
