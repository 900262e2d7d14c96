// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/client_entry.h"

#include <map>
#include <utility>

namespace orbitmq::broker {

std::vector<ClientEntry> OnePerClient(std::vector<ClientEntry> entries) {
  std::vector<ClientEntry> clients;
  std::map<std::pair<std::string, std::string>, size_t> index_by_name;
  for (ClientEntry& entry : entries) {
    const std::pair<std::string, std::string> name(entry.user(), entry.client_id);
    const size_t index =
        entry.grpc ? index_by_name.emplace(name, clients.size()).first->second : clients.size();
    if (index == clients.size()) {
      clients.push_back(std::move(entry));
      continue;
    }
    ClientEntry& known = clients[index];
    known.uses_transactions = entry.uses_transactions = known.uses_transactions || entry.uses_transactions;
    if (entry.reachable) known = std::move(entry);
  }
  return clients;
}

}  // namespace orbitmq::broker
