// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>

#include "broker/clients/client_table.h"
#include "broker/config/broker_options.h"
#include "broker/metadata/group_table.h"
#include "common/base/mutex.h"
#include "common/env/env.h"

namespace orbitmq::broker {

// Notifies the members of a consumer group that its membership has changed (NOTIFY_CONSUMER_IDS_CHANGED), so
// that they rebalance. The first change is announced immediately. Changes during the following cooldown,
// which grows with the size of the group up to one second, are coalesced into one notification at its end.
// Broadcasting groups do not rebalance and are not notified, as in Apache's broker.
//
// Threads: any; one leaf lock. Destroy it after `timers` has stopped.
class MemberNotifier final {
 public:
  struct Dependencies {
    const Clock& clock;
    Executor& timers;
    const SnapshotCell<BrokerOptions>& options;
    const GroupTable& groups;
    const ClientTable& clients;
  };
  explicit MemberNotifier(Dependencies deps) : deps_(deps) {}

  void GroupChanged(const std::string& group);

 private:
  void NotifyAndCoolDown(const std::string& group);
  void EndCooldown(const std::string& group);

  Dependencies deps_;
  Mutex mutex_;
  // The groups in cooldown, and whether each has changed during it.
  NameMap<bool> changed_in_cooldown_ ORBITMQ_GUARDED_BY(mutex_);
};

}  // namespace orbitmq::broker
