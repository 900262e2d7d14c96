// SPDX-License-Identifier: Apache-2.0
#include "remoting/protocol/bodies/cluster/controller.h"

#include "common/base/strings.h"
#include "remoting/protocol/bodies/body_binding.h"

namespace orbitmq::proto {

std::string IdsText(const std::set<BrokerId>& ids) {
  std::string text;
  for (const BrokerId id : ids) StrAppend(text, text.empty() ? "" : ",", id);
  return text;
}

std::vector<ControllerPeer> ParseControllerPeers(std::string_view peers) {
  std::vector<ControllerPeer> parsed;
  for (std::string_view entry : Split(peers, ';')) {
    entry = Trim(entry);
    const size_t colon = entry.find(':');
    const bool named = colon != entry.rfind(':') && !entry.starts_with('[');
    auto address = ParseEndpoint(named ? entry.substr(colon + 1) : entry);
    if (address.ok())
      parsed.push_back({std::string(entry.substr(0, named ? colon : 0)), *std::move(address)});
  }
  return parsed;
}

ORBITMQ_BODY_CODEC(SyncStateSet)
ORBITMQ_BODY_CODEC(ElectMasterResponseBody)
ORBITMQ_BODY_CODEC(BrokerNames)
ORBITMQ_BODY_CODEC(BrokerReplicasInfo)
ORBITMQ_BODY_CODEC(EpochEntryCache)

}  // namespace orbitmq::proto
