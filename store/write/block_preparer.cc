// SPDX-License-Identifier: Apache-2.0
#include "store/write/block_preparer.h"

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

namespace orbitmq::store {
namespace {

constexpr int64_t kFileBlockBytes = 4096;
constexpr int64_t kStepsPerSegmentMin = 16;

}  // namespace

int64_t BlockPreparer::step_bytes() const {
  return std::clamp(log_.segment_bytes() / kStepsPerSegmentMin, kFileBlockBytes, kStepBytesMax);
}

bool BlockPreparer::CountSync(int64_t bytes) {
  small_syncs_ = bytes <= kSmallSyncBytes ? std::min(small_syncs_ + 1, kLightAfter) : 0;
  if (small_syncs_ < kLightAfter) return false;
  const auto active = log_.active();
  if (segment_.lock() != active) {
    segment_ = active;
    prepared_end_ = active->begin();
  }
  return prepared_end_ < active->end() && prepared_end_ - log_.appended() < step_bytes() / 2;
}

Status BlockPreparer::Prepare() {
  const auto segment = segment_.lock();
  if (segment == nullptr) return {};
  // The block with the end of the log exists already.
  const int64_t used = std::max(prepared_end_, log_.appended()) - segment->begin();
  const LogOffset begin = segment->begin() + (used + kFileBlockBytes - 1) / kFileBlockBytes * kFileBlockBytes;
  prepared_end_ = std::min(begin + step_bytes(), segment->end());
  if (begin >= prepared_end_) return {};
  const std::string zeros(static_cast<size_t>(prepared_end_ - begin), '\0');
  const std::string_view pieces[] = {zeros};
  const Status written = segment->Write(begin, pieces);
  if (written.ok()) segment->Advise(begin, prepared_end_, Access::kWillSync);
  return written.code() == StatusCode::kResourceExhausted ? Status() : written;
}

}  // namespace orbitmq::store
