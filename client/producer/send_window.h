// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <optional>

#include "common/base/clock.h"

namespace orbitmq::client {

// Limits the bytes on the wire, so that sends queue in the producer, where their timeouts do not run while
// the backlog drains, and not in socket buffers (decision 0183). The window doubles with each round trip
// while requests complete quickly, and halves while they do not.
//
// Threads: owned by the client's loop.
class SendWindow final {
 public:
  // If so, the next request may have any size.
  bool has_room() const { return bytes_ < window_bytes_; }
  size_t requests() const { return requests_; }
  size_t bytes_max() const { return window_bytes_; }

  struct Slot {
    size_t bytes = 0;
    size_t bytes_ahead = 0;  // Those that were on the wire when the request joined them.
  };
  Slot Open(size_t bytes);
  struct Sample {
    bool succeeded = false;
    Duration latency{0};
    Duration timeout{0};
    bool round_trip = true;  // False for a one-way send, whose latency ends when it has been written.
  };
  void Close(const Slot& slot, const Sample& sample);

 private:
  size_t bytes_ = 0;
  size_t requests_ = 0;
  size_t window_bytes_ = size_t{64} << 10;  // Half a second on a link of 1 Mbit/s.
  std::optional<Duration> round_trip_;      // The estimated latency of a request that does not queue.
};

}  // namespace orbitmq::client
