// SPDX-License-Identifier: Apache-2.0
#include "broker/pop/pop_consumers.h"

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "remoting/protocol/bodies/groups/pop_codec.h"

namespace orbitmq::broker {
namespace {

// Twice the maximum invisible time of the Java push consumer.
constexpr Duration kExpiryReportWindow = std::chrono::minutes(10);
// Groups beyond this limit are not reported.
constexpr size_t kReportedGroupsMax = 256;

}  // namespace

void PopConsumer::RecordProgress(Position position) {
  if (position.batch == 0) return;
  furthest_progress_ = std::max(furthest_progress_, position);
  last_batch_at_progress_ = last_batch_;
}

std::shared_ptr<PopConsumer> PopConsumers::FindOrCreate(const net::ServerRequest& pop,
                                                        const std::string& group) {
  std::weak_ptr<PopConsumer>& known = consumers_[{pop.peer()->id(), group}];
  std::shared_ptr<PopConsumer> consumer = known.lock();
  // A proxy pops for several users on one connection.
  if (consumer == nullptr || consumer->user() != pop.holder().user) {
    const std::string address = pop.peer()->remote().ToString();
    const Holder holder{.name = address, .user = pop.holder().user};
    known = consumer = std::make_shared<PopConsumer>(pop.peer()->id(), holder, pop.command().language);
  }
  return consumer;
}

std::shared_ptr<PopConsumer> PopConsumers::FindLimited(const net::ServerRequest& pop,
                                                       const std::string& group) const {
  if (limited_.empty()) return nullptr;
  const auto found = limited_.find({pop.peer()->id(), group});
  const bool same = found != limited_.end() && found->second.consumer->user() == pop.holder().user;
  return same ? found->second.consumer : nullptr;
}

// A member's connection belongs to that one client. Apache's proxy, which pops for many clients on one
// connection, is not a member.
bool PopConsumers::IsMember(const Key& key, std::string_view topic) const {
  return clients_.View(key.second, topic, key.first).from_requester;
}

void PopConsumers::RecordExpired(const std::shared_ptr<PopConsumer>& consumer, const OffsetKey& queue,
                                 uint64_t completed_before) {
  // The gRPC endpoint pops as a C++ client, whatever the language of its own client.
  if (consumer->language() != proto::Language::kJava) return;
  Key key(consumer->peer_id(), queue.group);
  const std::string_view topic = proto::PoppedTopic(queue.topic, queue.group);
  if (!IsMember(key, topic)) return;
  consumer->window().RecordExpired(completed_before);
  if (consumer->window().limited())
    limited_.insert_or_assign(std::move(key), Limited{consumer, std::string(topic)});
}

void PopConsumers::Prune() {
  std::erase_if(limited_, [this](const auto& entry) { return !IsMember(entry.first, entry.second.topic); });
  std::erase_if(consumers_, [](const auto& entry) { return entry.second.expired(); });
}

void BacklogExpiries::Add(std::string_view group, MonoTime now) {
  MutexLock lock(mutex_);
  auto found = by_group_.find(group);
  if (found == by_group_.end() || found->second.until <= now) {
    std::erase_if(by_group_, [now](const auto& entry) { return entry.second.until <= now; });
    if (by_group_.size() >= kReportedGroupsMax) return;
    found = by_group_.emplace(group, Count{}).first;
  }
  ++found->second.messages;
  found->second.until = now + kExpiryReportWindow;
}

std::map<std::string, int64_t> BacklogExpiries::Recent(MonoTime now) const {
  std::map<std::string, int64_t> recent;
  MutexLock lock(mutex_);
  for (const auto& [group, count] : by_group_) {
    if (count.until > now) recent[group] = count.messages;
  }
  return recent;
}

}  // namespace orbitmq::broker
