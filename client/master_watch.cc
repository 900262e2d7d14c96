// SPDX-License-Identifier: Apache-2.0
#include "client/master_watch.h"

#include <algorithm>
#include <vector>

namespace orbitmq::client {
namespace {

// Less than it takes to replace a silent master, and more than a planned change of the master holds a send.
constexpr Duration kOverdueAfter = std::chrono::milliseconds(500);
constexpr Duration kLookEvery = std::chrono::milliseconds(50);

}  // namespace

MasterWatch::Watched* MasterWatch::Sent(const Endpoint& master, const MessageQueue& queue) {
  if (instance_.routes().brokers().at(queue.broker_name).size() < 2) return nullptr;
  if (masters_.empty()) timer_ = instance_.loop().PostAt(instance_.Now() + kOverdueAfter, [this] { Look(); });
  const auto [found, first] = masters_.try_emplace(master);
  Watched& watched = found->second;
  if (first) watched.queue = queue;
  if (watched.unanswered++ == 0) watched.silent_since = instance_.Now();
  return &watched;
}

void MasterWatch::Ended(Watched* watched, const Status& outcome) {
  if (watched == nullptr) return;
  --watched->unanswered;
  if (outcome.ok() || outcome.wire_code() >= 0) watched->silent_since = instance_.Now();
}

void MasterWatch::Look() {
  std::erase_if(masters_, [](const auto& master) { return master.second.unanswered == 0; });
  if (masters_.empty() || instance_.closed()) return;
  const MonoTime now = instance_.Now();
  MonoTime next = kNever;
  std::vector<std::pair<Endpoint, MessageQueue>> overdue;
  for (const auto& [at, watched] : masters_) {
    next = std::min(next, std::max(watched.silent_since + kOverdueAfter, now + kLookEvery));
    if (now - watched.silent_since >= kOverdueAfter) overdue.emplace_back(at, watched.queue);
  }
  timer_ = instance_.loop().PostAt(next, [this] { Look(); });
  for (const auto& [at, queue] : overdue) {
    const auto known = instance_.routes().brokers().find(queue.broker_name);
    const auto is_it = [&address = at](const auto& replica) { return replica.second == address; };
    if (instance_.routes().HasMaster(queue.broker_name) && std::ranges::none_of(known->second, is_it)) {
      instance_.rpc().CloseConnection(at);
    } else {
      instance_.RefreshRoute({.topic = queue.topic, .urgent = true});
    }
  }
}

}  // namespace orbitmq::client
