// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>

#include "broker/quota/quota_ledger.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::broker {

// Applies the quotas to a request that has passed the access check. Returns false if it has rejected the
// request. Otherwise the request must be handled as usual; its response is then charged and may be delayed.
// Only sends, pulls and pops have rate limits, and only they and heartbeats count as a client's connection.
// The size of a send-back is not known yet; see QuotaLedger::AdmitBrokerWrite.
//
// Threads: the request's I/O executor.
bool AdmitWithinQuotas(const std::shared_ptr<QuotaLedger>& ledger, const net::RequestKind& kind,
                       net::ServerRequest& request);

}  // namespace orbitmq::broker
