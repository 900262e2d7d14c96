// SPDX-License-Identifier: Apache-2.0
#include "broker/clients/member_notifier.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"

namespace orbitmq::broker {
namespace {

// Each notified member fetches the member list, so the cost of a notification is quadratic in the group size.
Duration CooldownFor(size_t members) {
  constexpr Duration kPerPairOfMembers = std::chrono::microseconds(250);
  return std::min<Duration>(kPerPairOfMembers * static_cast<int64_t>(members * members),
                            std::chrono::seconds(1));
}

}  // namespace

void MemberNotifier::GroupChanged(const std::string& group) {
  if (!deps_.options.Get()->notify_consumer_ids_changed_enable) return;
  const GroupRef config = deps_.groups.Find(group);
  if (config != nullptr && !config->notify_consumer_ids_changed_enable) return;
  {
    const MutexLock lock(mutex_);
    const auto [entry, added] = changed_in_cooldown_.try_emplace(group, false);
    entry->second = !added;
    if (!added) return;
  }
  NotifyAndCoolDown(group);
}

void MemberNotifier::NotifyAndCoolDown(const std::string& group) {
  const auto members = deps_.clients.RebalancingMembers(group);
  for (const auto& peer : members) {
    peer->Oneway(
        proto::MakeRequest(proto::RequestCode::kNotifyConsumerIdsChanged,
                           proto::NotifyConsumerIdsChangedRequestHeader{.consumer_group = group, .rpc = {}}));
  }
  deps_.timers
      .PostAt(deps_.clock.Monotonic() + CooldownFor(members.size()), [this, group] { EndCooldown(group); })
      .Detach();
}

void MemberNotifier::EndCooldown(const std::string& group) {
  {
    const MutexLock lock(mutex_);
    const auto entry = changed_in_cooldown_.find(group);
    if (!std::exchange(entry->second, false)) {
      changed_in_cooldown_.erase(entry);
      return;
    }
  }
  NotifyAndCoolDown(group);
}

}  // namespace orbitmq::broker
