// SPDX-License-Identifier: Apache-2.0
// Lists open transactions, resolves them manually, and reopens discarded ones.
#pragma once

#include <string>

#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/messages/transaction_bodies.h"
#include "tools/admin/client/cluster.h"
#include "tools/json/json_value.h"

namespace orbitmq::tools {

// Returns the oldest matching transactions. Apache's brokers do not support the request.
Result<proto::OpenTransactionList> ListOpenTransactions(Cluster& cluster, const Endpoint& broker,
                                                        const proto::OpenTransactionsRequestHeader& filter);

Result<proto::OpenTransactionEntry> FindOpenTransaction(Cluster& cluster, const Endpoint& broker,
                                                        const std::string& id);

// Completes the sentence "This will ...". `outcome` is kCommit or kRollback.
std::string DescribeTransactionEnd(const proto::OpenTransactionEntry& open, TransactionType outcome);

Status EndOpenTransaction(Cluster& cluster, const Endpoint& broker, const proto::OpenTransactionEntry& open,
                          TransactionType outcome);

// Reopens a transaction that the broker discarded after too many checks.
Status ReopenTransaction(Cluster& cluster, const Endpoint& broker, const std::string& id);

Json::Members ToJson(const Endpoint& broker, const proto::OpenTransactionEntry& open);

}  // namespace orbitmq::tools
