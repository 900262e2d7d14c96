// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstdint>

namespace orbitmq::broker {

// The lag of one group in one topic, or the aggregate of several: counts are summed, and ages are the
// maximum.
struct Lag {
  int64_t messages = 0;   // ready + in_flight.
  int64_t ready = 0;      // Not delivered.
  int64_t in_flight = 0;  // Delivered, but neither committed nor acknowledged.
  int64_t oldest_age_ms = 0;
  int64_t oldest_ready_age_ms = 0;

  void Add(const Lag& other) {
    messages += other.messages;
    ready += other.ready;
    in_flight += other.in_flight;
    oldest_age_ms = std::max(oldest_age_ms, other.oldest_age_ms);
    oldest_ready_age_ms = std::max(oldest_ready_age_ms, other.oldest_ready_age_ms);
  }
};

}  // namespace orbitmq::broker
