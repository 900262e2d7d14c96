// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/partial_frames.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/strings.h"

namespace orbitmq::net {
namespace {

// A sender must deliver this much per stall timeout, so an occasional byte does not count as progress.
constexpr size_t kProgressBytes = size_t{128} << 10;
constexpr Duration kNewFramePeriod = std::chrono::seconds(1);
// Reservations count as stuck if none has completed for this long, or for a while after a sender stalled.
constexpr Duration kTurnoverTimeout = std::chrono::milliseconds(500);
constexpr Duration kStuckAfterStall = std::chrono::seconds(5);

// A paused sender cannot show progress. It counts as stalled if no reservation completes for this long.
constexpr Duration kPauseTimeout = std::chrono::seconds(10);

}  // namespace

bool PartialFrames::Update(Reader& reader, FrameId& id, Extent extent) {
  const MonoTime now = clock_.Monotonic();
  if (id == kNoFrame) {
    id = ++last_id_;
    frames_[id] = {
        .reader = &reader, .total_bytes = extent.total_bytes, .started_at = now, .progress_at = now};
    if (unreserved_.empty()) last_turnover_ = now;
    unreserved_.insert(id);
    GrantReservations(now);
  }
  Frame& frame = frames_.at(id);
  if (!frame.reserved) unreserved_bytes_ += extent.received_bytes - frame.received_bytes;
  frame.received_bytes = extent.received_bytes;
  if (frame.received_bytes >= frame.progress_bytes + kProgressBytes) {
    frame.progress_bytes = frame.received_bytes;
    frame.progress_at = now;
  }
  if (MayRead(id, frame, now)) return true;
  if (!frame.paused_at) frame.paused_at = now;
  return false;
}

bool PartialFrames::MayRead(FrameId id, const Frame& frame, MonoTime now) {
  if (frame.reserved || unreserved_bytes() <= bytes_max_ / 2) return true;
  if (frame.paused_at.value_or(now) - frame.started_at >= kNewFramePeriod) return false;
  if (unreserved_bytes() <= bytes_max_) return true;
  if (!ReservationsAreStuck(now)) return false;
  while (!frame.reserved && unreserved_bytes() > bytes_max_ && unreserved_.size() > 1) {
    const auto oldest = unreserved_.begin();
    Drop(frames_.at(*oldest == id ? *std::next(oldest) : *oldest), now);
  }
  return true;
}

bool PartialFrames::ReservationsAreStuck(MonoTime now) const {
  return now - last_turnover_ >= kTurnoverTimeout || (last_stall_ && now - *last_stall_ < kStuckAfterStall);
}

void PartialFrames::Remove(FrameId& id, Outcome outcome) {
  if (id == kNoFrame) return;
  const MonoTime now = clock_.Monotonic();
  const Frame frame = frames_.extract(id).mapped();
  unreserved_.erase(std::exchange(id, kNoFrame));
  if (frame.reserved) {
    reserved_bytes_ -= frame.total_bytes;
    if (outcome == Outcome::kCompleted) last_turnover_ = now;
  } else {
    unreserved_bytes_ -= frame.received_bytes;
  }
  GrantReservations(now);
}

void PartialFrames::GrantReservations(MonoTime now) {
  while (!unreserved_.empty()) {
    Frame& frame = frames_.at(*unreserved_.begin());
    if (reserved_bytes_ > 0 && reserved_bytes_ + frame.total_bytes > bytes_max_) return;
    unreserved_.erase(unreserved_.begin());
    unreserved_bytes_ -= frame.received_bytes;
    reserved_bytes_ += frame.total_bytes;
    frame.reserved = true;
    Resume(frame, now);
  }
}

void PartialFrames::Resume(Frame& frame, MonoTime now) {
  if (!frame.paused_at) return;
  frame.started_at += now - *std::exchange(frame.paused_at, std::nullopt);
  frame.progress_at = now;
  frame.reader->ResumeAfterMemoryAvailable();
}

void PartialFrames::Drop(const Frame& frame, MonoTime now) {
  frame.reader->DropForBacklog(
      {StatusCode::kResourceExhausted,
       StrCat("the peer left ", frame.received_bytes, " bytes of a request unfinished for ",
              std::chrono::duration_cast<std::chrono::milliseconds>(now - frame.started_at).count(), " ms")});
}

void PartialFrames::Check() {
  if (!contended()) return;
  const MonoTime now = clock_.Monotonic();
  // Dropping a reader removes its frame, so the loops below look each frame up again.
  std::vector<FrameId> stalled;
  std::vector<FrameId> paused;
  for (auto& [id, frame] : frames_) {
    if (frame.paused_at) paused.push_back(id);
    if (frame.reader->paused()) frame.progress_at = now;
    const bool starved = frame.paused_at && now - std::max(*frame.paused_at, last_turnover_) >= kPauseTimeout;
    if (starved || now - frame.progress_at >= stall_timeout_) stalled.push_back(id);
  }
  for (const FrameId id : stalled) {
    last_stall_ = now;
    Drop(frames_.at(id), now);
  }
  for (auto id = paused.rbegin(); id != paused.rend(); ++id) {
    const auto frame = frames_.find(*id);
    if (frame != frames_.end() && MayRead(*id, frame->second, now)) Resume(frame->second, now);
  }
}

}  // namespace orbitmq::net
