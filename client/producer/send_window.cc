// SPDX-License-Identifier: Apache-2.0
#include "client/producer/send_window.h"

#include <algorithm>
#include <utility>

namespace orbitmq::client {
namespace {

constexpr size_t kWindowBytesMin = size_t{16} << 10;
// Requests may queue for this fraction of their timeout. The window reacts one round trip late, so the delay
// can reach twice that; the rest is a margin for retries and for a link that suddenly slows down.
constexpr int kTimeoutToQueueDelay = 8;
// Heartbeats and other requests share the connection and have their own, shorter timeouts.
constexpr Duration kQueueDelayTargetMax = std::chrono::milliseconds(500);

}  // namespace

SendWindow::Slot SendWindow::Open(size_t bytes) {
  ++requests_;
  return {bytes, std::exchange(bytes_, bytes_ + bytes)};
}

void SendWindow::Close(const Slot& slot, const Sample& sample) {
  // A request that did not queue may also raise the estimate, as after a move to a distant broker. Once the
  // window cannot shrink any further, a request within it counts as one.
  const bool unqueued = slot.bytes_ahead < (window_bytes_ == kWindowBytesMin ? kWindowBytesMin : 1);
  if (sample.succeeded && sample.round_trip && (!round_trip_ || sample.latency < *round_trip_ || unqueued))
    round_trip_ = sample.latency;
  const Duration unavoidable = round_trip_.value_or(Duration::zero());
  const Duration queue_delay_max = std::clamp((sample.timeout - unavoidable) / kTimeoutToQueueDelay,
                                              Duration::zero(), kQueueDelayTargetMax);
  if (sample.latency > unavoidable + queue_delay_max) {
    window_bytes_ = std::max(window_bytes_ - std::min(window_bytes_, slot.bytes / 2), kWindowBytesMin);
  } else if (sample.succeeded && slot.bytes_ahead + slot.bytes >= window_bytes_ / 4) {
    window_bytes_ += slot.bytes;  // Only a window that is in use has shown that the link can carry it.
  }
  bytes_ -= slot.bytes;
  --requests_;
}

}  // namespace orbitmq::client
