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
    const std::optional<ClientEntry> member = clients.MemberOn(key.group, connection);
    if (!member) return std::nullopt;
    const proto::MessageModel model = clients.View(key.group, key.topic, connection).message_model;
    return OffsetFences::Member{NameHash()(StrCat(member->user(), " ", member->client_id)),
                                model == proto::MessageModel::kBroadcasting};
  }
};

}  // namespace orbitmq::broker
