// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "broker/transaction/open_transactions.h"
#include "common/base/clock.h"
#include "orbitmq/result.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The progress of an Apache broker that previously used this log. Apache writes no op message for a discarded
// transaction, so discards can only be inferred from these offsets.
struct ApacheTransactionProgress {
  std::optional<int64_t> half;  // Committed offsets of the group CID_RMQ_SYS_TRANS.
  std::optional<int64_t> op;
  int32_t check_max = kUsualCheckCount;  // transactionCheckMax.
  WallTime oldest{};                     // Apache discards half messages stored before this time.
};

// Recovers the open transactions and their check counts from the log. It reads the op messages from the last
// recorded scan start, and then only the half messages that are not marked as ended.
//
// Apache's broker re-appends a half message on every check. Only the last such copy is open, and its count
// includes the checks sent by both brokers.
//
// Blocks. Returns early if `keep_running` becomes false. Returns an error if the log is temporarily
// unreadable.
Status RecoverTransactions(store::MessageStore& store, const ApacheTransactionProgress& apache,
                           const std::atomic<bool>& keep_running, OpenTransactions& open);

}  // namespace orbitmq::broker
