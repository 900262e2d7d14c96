// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <string>

#include "common/base/clock.h"

namespace orbitmq::broker {

// A gRPC push consumer, whose heartbeats keep its messages invisible (decision 0154).
struct LeaseHolder {
  struct Name {
    std::string group{};
    std::string user{};  // Empty without access control. Another user's client id is another holder.
    std::string client_id{};
    friend auto operator<=>(const Name&, const Name&) = default;
  };
  Name name;
  MonoTime alive_until{};  // Not journaled: a new master assumes that it has just seen a heartbeat.
};

// A delivery is offered for a lease by its pop. The lease begins only when the endpoint reports that the
// response has arrived, because a consumer never acknowledges a message that it does not have.
struct PopLease {
  std::shared_ptr<LeaseHolder> holder{};  // Null unless the message is offered or leased.
  MonoTime ends_by{};                     // Zero until the lease has begun.

  bool begun() const { return ends_by != MonoTime{}; }
  friend bool operator==(const PopLease&, const PopLease&) = default;
};

// Finds the lease holders, which are owned, and therefore bounded, by their in-flight messages.
// Threads: the pop service's executor.
class LeaseHolders final {
 public:
  // Returns null if the client holds nothing.
  std::shared_ptr<LeaseHolder> Find(const LeaseHolder::Name& name) const {
    const auto found = holders_.find(name);
    return found == holders_.end() ? nullptr : found->second.lock();
  }
  std::shared_ptr<LeaseHolder> FindOrCreate(const LeaseHolder::Name& name) {
    std::shared_ptr<LeaseHolder> holder = Find(name);
    if (holder == nullptr) holders_[name] = holder = std::make_shared<LeaseHolder>(LeaseHolder{name});
    return holder;
  }
  void Prune() {
    std::erase_if(holders_, [](const auto& entry) { return entry.second.expired(); });
  }

 private:
  std::map<LeaseHolder::Name, std::weak_ptr<LeaseHolder>> holders_;
};

}  // namespace orbitmq::broker
