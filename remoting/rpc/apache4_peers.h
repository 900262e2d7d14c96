// SPDX-License-Identifier: Apache-2.0
// Apache's 4.x NameServers, and its older 4.x brokers, never respond to an unknown request code. These pure
// functions recognize such a peer and the requests that it lacks. Source: Apache RocketMQ 4.9.7.
#pragma once

#include <algorithm>
#include <cstdint>

#include "remoting/protocol/codes.h"
#include "remoting/protocol/command.h"

namespace orbitmq::net {

inline bool IsFromApache4(const proto::CommandView& response) {
  constexpr int32_t kFirstVersion5 = 412;  // V5_0_0_SNAPSHOT.
  // A Java program that does not set its version reports 0.
  return response.language == proto::Language::kJava && response.version > 0 &&
         response.version < kFirstVersion5;
}

inline bool IsUnknownToApache4(int32_t code) {
  using Code = proto::RequestCode;
  constexpr int32_t kNewerCodes[] = {Code::kUpdateAndCreateTopicList, Code::kGetTimerCheckPoint,
                                     Code::kGetTimerMetrics, Code::kRegisterTopicInNamesrv,
                                     Code::kUpdateAndCreateSubscriptiongroupList};
  return code > Code::kDeleteExpiredCommitlog || std::ranges::count(kNewerCodes, code) > 0;
}

}  // namespace orbitmq::net
