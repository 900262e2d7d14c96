// SPDX-License-Identifier: Apache-2.0
#include "test/sim/groups/dedup_load.h"

#include <algorithm>
#include <string>

#include "common/message/message_properties.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::sim {
namespace {

constexpr char kDedupTopic[] = "payments";
constexpr size_t kGeneratedIdDigits = 32;
constexpr size_t kResentMessagesMax = 10;  // How far back a resend reaches. Enough to span a failover.

}  // namespace

DedupLoad::DedupLoad(GroupCluster& cluster, ElectedGroup& group) : cluster_(cluster), group_(group) {
  cluster_.PutTopic(group_, kDedupTopic, 1, StrCat("+dedup.window=", kWindow.count()));
  Send();
}

void DedupLoad::Send() {
  Random& random = cluster_.random();
  auto number = static_cast<uint32_t>(ids_.size());
  if (number > 0 && random.Chance(1, 2)) {
    number -= static_cast<uint32_t>(1 + random.Below(std::min(ids_.size(), kResentMessagesMax)));
    ++resend_count_;
  } else {
    ids_.push_back(number > 0 && random.Chance(1, 3) ? ids_.back() : number);
  }
  std::string id = StrCat(ids_[number]);
  id.insert(0, kGeneratedIdDigits - id.size(), 'A');
  std::string properties;
  AppendProperty(properties, property::kUniqueKey, id);
  auto on_reply = [this, number](const Result<proto::SendMessageResponseHeader>& reply) {
    if (reply.ok()) OnStored(number, reply->queue_offset);
  };
  const std::string body = MakeBody(cluster_.world().history.seed, number, kBodyBytesMin);
  cluster_.probe().Call(group_.master->address(), SendToFirstQueue(kDedupTopic, body, properties),
                        net::ExpectHeader<proto::SendMessageResponseHeader>(lifetime_.Guard(on_reply)));
  cluster_.time().After(cluster_.time().Between(0, 800), lifetime_.Guard([this] { Send(); }));
}

void DedupLoad::OnStored(uint32_t number, int64_t offset) {
  offsets_[number].insert(offset);
  const uint32_t other = numbers_.try_emplace(offset, number).first->second;
  if (other == number) return;
  cluster_.Report("dedup", StrCat("the different messages ", other, " and ", number, " both have offset ",
                                  offset, " on ", group_.name));
}

void DedupLoad::Check() {
  // Finds the copies whose sends were not acknowledged.
  for (const auto& [offset, number] : cluster_.ReadNumbers(group_, {kDedupTopic, 0}, read_to_))
    OnStored(number, offset);
  int64_t deleted_below = 0;
  for (BrokerNode* replica : group_.replicas)
    deleted_below = std::max(deleted_below, cluster_.QueueStart(*replica, {kDedupTopic, 0}));
  for (const auto& [number, offsets] : offsets_) {
    const auto first = offsets.lower_bound(deleted_below);
    if (first == offsets.end() || *first == *offsets.rbegin()) continue;
    cluster_.Report("dedup", StrCat("message ", number, " is stored at the offsets ", *first, " and ",
                                    *offsets.rbegin(), " on ", group_.name));
  }
}

}  // namespace orbitmq::sim
