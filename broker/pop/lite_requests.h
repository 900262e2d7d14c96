// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/pop/lite_subscriptions.h"
#include "remoting/protocol/bodies/topics/lite_topics.h"

// Decoding and stateless validation of the requests of lite consumers. Threads: any.
namespace orbitmq::broker {

// One validated entry of LITE_SUBSCRIPTION_CTL.
struct LiteChange {
  enum class Action : uint8_t { kAdd, kRemove, kReplace, kRemoveAll };
  Action action = Action::kAdd;
  LiteClient::Name client{};
  proto::LiteGroupSettings settings{};
  // The lite queues, each with the offset at which a new subscription starts, if the request sets one.
  std::map<std::string, std::optional<int64_t>> queues{};
  std::optional<int64_t> rewind{};  // How far a new subscription moves the committed offset back.
  int64_t version = 0;
};
using LiteChanges = std::vector<LiteChange>;

// If the request is invalid, replies with an error and returns nullopt. Blocks to resolve a start time.
std::optional<LiteChanges> DecodeLiteChangesOrReply(net::ServerRequest& request,
                                                    const MasterService::Broker& broker,
                                                    store::MessageStore& store);

// nullopt unless the group exists and is a lite group.
std::optional<proto::LiteGroupSettings> FindLiteSettings(const GroupTable& groups, std::string_view group);
// The group's settings. kInvalidArgument, with the remedy, unless it is bound to this parent topic.
Result<proto::LiteGroupSettings> CheckLiteBinding(const proto::SubscriptionGroupConfig& group,
                                                  const proto::TopicConfig& topic);
// kInvalidArgument if the id is empty or too long.
Status CheckLiteClientId(std::string_view client_id);
// kResourceExhausted if one client of the group may not have `count` subscriptions.
Status CheckLiteClientQuota(const proto::LiteGroupSettings& settings, int64_t count);

}  // namespace orbitmq::broker
