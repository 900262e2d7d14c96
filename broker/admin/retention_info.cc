// SPDX-License-Identifier: Apache-2.0
#include "broker/admin/retention_info.h"

#include <chrono>

#include "common/base/strings.h"

namespace orbitmq::broker {

std::map<std::string, std::string> RetentionInfo(const BrokerOptions& options,
                                                 const store::MessageStore& store) {
  using std::chrono::hours;
  using std::chrono::minutes;
  const store::MessageStore::Stats stats = store.stats();
  std::map<std::string, std::string> info{{"keepsUnread", KeepsUnread(options) ? "true" : "false"}};
  if (!stats.log_holder.empty()) info["commitLogHeldBy"] = stats.log_holder;
  if (stats.clock.jumped) {
    info["clockJumpMinutes"] = StrCat(stats.clock.lead / minutes(1));
    info["clockJumpWaitMinutes"] = StrCat(std::chrono::ceil<minutes>(stats.clock.wait_left).count());
  }
  const auto hold = store.unread_hold();
  int rank = 0;
  for (const store::UnreadHold::Holder& holder : hold->holders) {
    // Neither a group nor a topic has a space in its name.
    info[StrCat("unreadHolder_", rank++)] =
        StrCat(holder.group, " ", holder.topic, " ", (store.ExpiryTime() - holder.stored_at) / hours(1), " ",
               store.watermarks().appended - holder.begin);
  }
  return info;
}

}  // namespace orbitmq::broker
