// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>

#include "broker/clients/client_table.h"
#include "broker/metadata/offset_fences.h"
#include "common/base/strings.h"

namespace orbitmq::broker {

// Describes the sender of a pull or commit to the fences, which look up its heartbeat only if they need it.
struct FencedConsumer {
  const ClientTable& clients;
  const OffsetKey& key;
  uint64_t connection = 0;

  std::optional<OffsetFences::Member> operator()() const {
    if (!clients.View(key.group, key.topic, connection).has_requester) return std::nullopt;
    const ConsumerGroupDetails group = clients.Details(key.group).value_or(ConsumerGroupDetails{});
    for (const ClientEntry& member : group.members) {
      if (member.peer->id() != connection) continue;
      return OffsetFences::Member{NameHash()(StrCat(member.user(), " ", member.client_id)),
                                  group.message_model == proto::MessageModel::kBroadcasting};
    }
    return std::nullopt;
  }
};

}  // namespace orbitmq::broker
