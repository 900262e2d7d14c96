// SPDX-License-Identifier: Apache-2.0
#include "tools/mqadmin/session/election_wait.h"

#include <algorithm>

#include "common/base/strings.h"

namespace orbitmq::tools {
namespace {

constexpr Millis kRetryPause{250};

bool HasSlave(const proto::BrokerData& group) {
  return std::ranges::any_of(group.broker_addrs,
                             [](const auto& replica) { return replica.first != kMasterId; });
}

bool IsTemporary(const Status& failure) {
  const StatusCode code = failure.code();
  return code == StatusCode::kUnavailable || code == StatusCode::kTimeout || code == StatusCode::kUnknown ||
         code == StatusCode::kBusy;
}

}  // namespace

ElectionWait::ElectionWait(Session& session, const proto::TopicRouteData& route)
    : session_(session), possible_(std::ranges::any_of(route.broker_datas, HasSlave)) {}

bool ElectionWait::ShouldRetry(const Status& failure) {
  if (!possible_ || !IsTemporary(failure)) return false;
  const MonoTime now = session_.env().clock().Monotonic();
  if (!deadline_) {
    deadline_ = now + kTimeout;
    session_.Warn(StrCat(failure.text(), "; waiting up to ", kTimeout.count(), " s for a master"));
  }
  if (now >= *deadline_ || session_.Interrupted()) return false;
  session_.admin().Pause(kRetryPause);
  return true;
}

}  // namespace orbitmq::tools
