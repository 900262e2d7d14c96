// SPDX-License-Identifier: Apache-2.0
#include "broker/requests/send_drain.h"

#include <algorithm>

namespace orbitmq::broker {
namespace {

constexpr Duration kSendDrainMax = std::chrono::seconds(1);
constexpr Duration kSendDrainPollInterval = std::chrono::milliseconds(2);
// After a rejection, the SDK pauses for 50 ms, then 100 ms, and so on. With a value between two of these
// steps, the connections do not close just when a retry is due.
constexpr Duration kProducerPauseMin = std::chrono::milliseconds(75);

}  // namespace

bool WaitsForLostPulls(const proto::CommandView& request) {
  constexpr int32_t kFirstVersionOfJava5 = 413;
  return request.language == proto::Language::kJava && request.version < kFirstVersionOfJava5;
}

void SendDrain::Track(net::ServerRequest& request) {
  last_arrival_.store(clock_.Monotonic(), std::memory_order_relaxed);
  request.OnReply([unanswered = unanswered_](int32_t) {});
}

Async<Done> SendDrain::AwaitResponses(Executor& loop, Duration time_left) const {
  return AwaitQuiet(loop, time_left, Duration::zero());
}

Async<Done> SendDrain::AwaitPause(Executor& loop, Duration time_left) const {
  return AwaitQuiet(loop, time_left, kProducerPauseMin);
}

Async<Done> SendDrain::AwaitQuiet(Executor& loop, Duration time_left, Duration quiet_for) const {
  const MonoTime deadline = clock_.Monotonic() + std::min(kSendDrainMax, time_left / 4);
  while (clock_.Monotonic() < deadline) {
    const MonoTime last_arrival = last_arrival_.load(std::memory_order_relaxed);
    if (unanswered_.use_count() == 1 && last_arrival + quiet_for <= clock_.Monotonic()) break;
    (void)co_await SleepUntil(loop, clock_.Monotonic() + kSendDrainPollInterval);
  }
  co_return Done{};
}

}  // namespace orbitmq::broker
