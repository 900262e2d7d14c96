// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>

#include "common/env/env.h"
#include "remoting/access/access_options.h"

namespace orbitmq::net {

// Restricts a protocol that has no place for credentials (replication) to the servers of the cluster. With
// authentication enabled, an accepted connection that is not from a trusted server must answer a challenge
// with the cluster key before the consumer receives any input. Outgoing connections answer such a challenge.
// Neither side adds a byte otherwise, so Apache's brokers remain compatible. Format:
// docs/internals/wire-format/access-control.md "Replication".
//
// A connection ends within a second once none of the keys that its peer has proven authenticates any more.
//
// The connecting side must send first, and write whole messages of at least 8 bytes, which the accepting side
// consumes only when they are complete. The accepting side's first byte must never be 0xFF. `options` must
// have been resolved. `env` and `underlying` must outlive the returned network and its connections. Threads:
// same as Network.
std::unique_ptr<Network> NewMemberNetwork(Env& env, Network& underlying, AccessOptions options);

}  // namespace orbitmq::net
