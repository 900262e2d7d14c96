// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <chrono>
#include <map>
#include <memory>
#include <string>

#include "broker/pop/lease_window.h"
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
  MonoTime last_pop_at{};  // Not journaled, like the window.
  LeaseWindow window{};
};

// A delivery is offered for a lease by its pop. The lease begins only when the endpoint reports that the
// response has arrived, because a consumer never acknowledges a message that it does not have.
struct PopLease {
  std::shared_ptr<LeaseHolder> holder{};  // Null unless the message is offered or leased.
  MonoTime ends_by{};                     // Zero until the lease has begun.
  MonoTime popped_at = kNever;            // kNever if the holder's window does not count the message.

  bool begun() const { return ends_by != MonoTime{}; }
  friend bool operator==(const PopLease&, const PopLease&) = default;
};

// Finds the lease holders. One is kept while it has messages in flight, or while it has a window that is
// worth remembering and keeps asking for messages.
// Threads: the pop service's executor.
class LeaseHolders final {
 public:
  // May return null if the client holds nothing.
  std::shared_ptr<LeaseHolder> Find(const LeaseHolder::Name& name) const {
    const auto found = holders_.find(name);
    return found == holders_.end() ? nullptr : found->second;
  }
  std::shared_ptr<LeaseHolder> FindOrCreate(const LeaseHolder::Name& name) {
    std::shared_ptr<LeaseHolder>& holder = holders_[name];
    if (holder == nullptr) holder = std::make_shared<LeaseHolder>(LeaseHolder{name});
    return holder;
  }
  void Prune(MonoTime now) {
    constexpr Duration kIdleTimeMax = std::chrono::minutes(1);
    std::erase_if(holders_, [&](const auto& entry) {
      const std::shared_ptr<LeaseHolder>& holder = entry.second;
      return holder.use_count() == 1 &&
             (!holder->window.has_grown() || now - holder->last_pop_at > kIdleTimeMax);
    });
  }

 private:
  std::map<LeaseHolder::Name, std::shared_ptr<LeaseHolder>> holders_;
};

}  // namespace orbitmq::broker
