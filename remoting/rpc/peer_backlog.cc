// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/peer_backlog.h"

#include <algorithm>
#include <chrono>

#include "common/base/injected_bug.h"

namespace orbitmq::net {
namespace {

// A backlog up to this size is not counted. This bounds the uncounted unread responses of 65,536 connections
// at 256 MiB.
constexpr size_t kUnsentOutputExemptBytes = size_t{4} << 10;
// A peer that reads at least this fast is never disconnected: topic lists and large pulls take time.
constexpr uint64_t kMinReadBytesPerSecond = uint64_t{4} << 20;

uint64_t BytesIn(Duration time, uint64_t per_second) {
  return per_second *
         static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(time).count()) / 1000;
}

}  // namespace

PeerBacklog::Usage PeerBacklog::UnsentOutputUsage(Unsent unsent) {
  TrackUnsentOutput(unsent);
  if (reply_units_.bytes() == 0) return {};
  const Duration age = clock_.Monotonic() - unsent_since_;
  const uint64_t read = ReadPosition(unsent);
  const uint64_t since = read - std::min(read, age_start_position_);
  if (since >= BytesIn(age, kMinReadBytesPerSecond)) return {};
  return {reply_units_.bytes(), age};
}

void PeerBacklog::TrackUnsentOutput(Unsent unsent) {
  const size_t counted = reply_units_.bytes();
  const size_t total = unsent.total();
  if (total <= kUnsentOutputExemptBytes) return reply_units_.Release();
  const uint64_t read = ReadPosition(unsent);
  if (counted == 0 || read >= age_reset_position_) {
    age_start_position_ = read;
    age_reset_position_ = written_bytes_ + unsent.withheld + unsent.held;
    unsent_since_ = clock_.Monotonic();
  }
  if (total == counted) return;
  reply_units_.Release();
  reply_units_ = unsent_output_budget_.ForceTake(total);
}

bool PeerBacklog::MustWaitForOutputToDrain(size_t pending) const {
  const size_t in_use = unsent_output_budget_.bytes_in_use();
  if (BugInjected(Bug::kSlowReaderBlocksAll) && in_use > unsent_output_budget_.bytes_max() / 16) return true;
  return in_use > unsent_output_budget_.bytes_max() && pending > kUnsentOutputExemptBytes;
}

}  // namespace orbitmq::net
