// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/controller.h"

#include "common/strings.h"
#include "remoting/protocol/body_binding.h"

namespace orbitmq::proto {

std::string IdsText(const std::set<BrokerId>& ids) {
  std::string text;
  for (const BrokerId id : ids) StrAppend(text, text.empty() ? "" : ",", id);
  return text;
}

ORBITMQ_BODY_CODEC(SyncStateSet)
ORBITMQ_BODY_CODEC(ElectMasterResponseBody)
ORBITMQ_BODY_CODEC(BrokerNames)
ORBITMQ_BODY_CODEC(BrokerReplicasInfo)
ORBITMQ_BODY_CODEC(EpochEntryCache)

}  // namespace orbitmq::proto
