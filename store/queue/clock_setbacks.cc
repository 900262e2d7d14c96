// SPDX-License-Identifier: Apache-2.0
#include "store/queue/clock_setbacks.h"

#include <algorithm>
#include <utility>

namespace orbitmq::store {

void ClockSetbacks::Restore(std::vector<LogOffset> offsets, LogOffset last, WallTime store_time) {
  offsets_.Set(std::move(offsets));
  last_ = last;
  latest_ = std::max(store_time, WallTime{});
}

void ClockSetbacks::Add(LogOffset offset) {
  std::vector<LogOffset> next = *offsets();
  std::erase_if(next, [offset](LogOffset known) { return known >= offset; });
  if (next.size() >= kOffsetsMax) next.erase(next.begin());
  next.push_back(offset);
  offsets_.Set(std::move(next));
  latest_ = {};
}

void ClockSetbacks::RemoveBelow(LogOffset log_min) {
  std::vector<LogOffset> next = *offsets();
  if (std::erase_if(next, [log_min](LogOffset known) { return known <= log_min; }) > 0)
    offsets_.Set(std::move(next));
}

}  // namespace orbitmq::store
