// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "remoting/protocol/bodies/cluster/lite_reports.h"

namespace orbitmq::broker {

// Lets administration read the subscriptions to lite topics without depending on the pop service.
// Threads: only within a callback of MasterServices::ReadLiteSubscribers.
class LiteSubscriberView {
 public:
  virtual ~LiteSubscriberView() = default;

  // The ids of the group's clients that have named the lite queue in their subscription.
  virtual std::vector<std::string> ClientsOf(const std::string& group, const std::string& queue) const = 0;
  // Whether a client of the group has used the parent within ConsumerOffsets::kRecentPop.
  virtual bool IsOnline(const std::string& group, const std::string& parent) const = 0;
  virtual proto::LiteClientReport Describe(const proto::GetLiteClientRequestHeader& client) const = 0;
};

}  // namespace orbitmq::broker
