// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/service/master_services.h"

namespace orbitmq::broker {

// Whether MakeAppend or the store has rejected a copy for what it contains, so that retrying is futile.
inline bool IsInvalidCopy(const Status& why) { return why.code() == StatusCode::kInvalidArgument; }

// An intact record whose copy was invalid.
struct Undeliverable {
  LogOffset at;
  Status why;
};

// Stores the message as a dead letter of names::kUndeliverableGroup, so that the service can pass it. Nothing
// is added to its properties, so they always fit; REAL_TOPIC names its destination.
//
// `done` is called as for Durability::kAppended, possibly inline. Its only error is kUnavailable, after which
// the caller keeps the message and tries again later. An acting master always fails, because it has no log.
// Threads: the service's executor. Blocks.
void SetAside(const MasterService::Dependencies& service, store::MessageStore& store,
              const Undeliverable& message, store::AppendCompletion done);

}  // namespace orbitmq::broker
