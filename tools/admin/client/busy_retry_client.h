// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <memory>

#include "common/env/env.h"
#include "remoting/rpc/rpc_client.h"
#include "tools/admin/client/denial_memory.h"

namespace orbitmq::tools {

// Both must outlive the client.
struct KnownDenials {
  DenialMemory* memory;             // Null if denials are not remembered.
  const std::atomic<bool>& replay;  // Whether a remembered denial stands in for the request.
};

// Wraps `client` so that calls rejected with SYSTEM_BUSY or FLOW_CONTROL are retried until their timeout
// expires. Retrying is safe because a busy server has not executed the request. Reads are also retried after
// SERVICE_NOT_AVAILABLE, which a slow download from tiered storage causes. `loop` must be the event loop of
// `client`.
std::unique_ptr<net::RpcClient> NewBusyRetryClient(Env& env, Executor& loop,
                                                   std::unique_ptr<net::RpcClient> client,
                                                   KnownDenials denials);

}  // namespace orbitmq::tools
