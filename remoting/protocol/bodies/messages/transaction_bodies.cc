// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/messages/transaction_bodies.h"

#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

ORBITMQ_BODY_CODEC(EndedTransactions)
ORBITMQ_BODY_CODEC(OpenTransactionList)

}  // namespace orbitmq::proto
