// SPDX-License-Identifier: Apache-2.0
// Remembers that two replicas of the group have been in sync. From then on a send needs two copies by
// default, until an operator removes the second replica (decision 0194).
//
// Format: <root>/orbitmq/second_copy (docs/internals/store-format/replication.md).
#pragma once

#include <string>
#include <string_view>

#include "broker/config/broker_options.h"
#include "broker/replication/ha_status.h"
#include "common/env/env.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// What the previous run left in the data directory. Blocks.
SecondCopy LoadSecondCopy(FileSystem& files, const BrokerOptions& options);

struct SecondCopyHolders {
  Env& env;
  SnapshotCell<BrokerOptions>& options;
  store::MessageStore& store;
};

// Saves `state`, and applies it to the options and the store. It takes effect even if it cannot be saved.
// Threads: the executor that changes the options. Blocks.
void SetSecondCopy(const SecondCopyHolders& holders, SecondCopy state);

// For an operator's totalReplicas=1. Appends the reason to `remark` if the second replica is still needed.
void ForgetSecondCopy(const SecondCopyHolders& holders, const HaStatus& ha, std::string& remark);

// Tells a producer's operator how to make the master at `address` accept sends again.
std::string TooFewReplicasRemedy(const BrokerOptions& options, std::string_view address);

}  // namespace orbitmq::broker
