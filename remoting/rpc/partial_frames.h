// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "common/base/clock.h"
#include "orbitmq/status.h"

namespace orbitmq::net {

// Bounds the memory of the large requests that the connections of one I/O executor have started to send,
// without letting stalled or slow senders delay the others (decision 0126).
//
// A frame reserves its full size if that fits into `bytes_max`, and can then always complete. Other frames
// wait for a reservation in arrival order, but are still read while their received bytes fit into a second
// budget of the same size. The upper half of that budget is kept for frames that started less than a second
// ago. When it is full too, reading pauses if the reservations are turning over; otherwise the oldest
// unreserved frames are dropped.
//
// Threads: the I/O executor, except for unreserved_bytes.
class PartialFrames final {
 public:
  // The connection that receives a frame, or the stream that receives a gRPC message.
  class Reader {
   public:
    virtual bool paused() const = 0;  // For any reason.
    virtual void ResumeAfterMemoryAvailable() = 0;
    // Closes the connection or stream, and calls Remove.
    virtual void DropForBacklog(const Status& why) = 0;

   protected:
    ~Reader() = default;
  };
  using FrameId = uint64_t;
  static constexpr FrameId kNoFrame = 0;

  // A sender is stalled if it makes almost no progress for `stall_timeout`.
  PartialFrames(const Clock& clock, size_t bytes_max, Duration stall_timeout)
      : clock_(clock), bytes_max_(bytes_max), stall_timeout_(stall_timeout) {}

  // Connections do not report unfinished requests up to this size, so these never wait for large ones.
  static constexpr size_t kUntrackedBytes = size_t{16} << 10;
  struct Extent {
    size_t received_bytes = 0;
    size_t total_bytes = 0;
  };
  // Records the progress of an incomplete frame, and sets `id` if it is kNoFrame. Returns false if the reader
  // must pause. May drop other readers.
  bool Update(Reader& reader, FrameId& id, Extent extent);
  bool IsReserved(FrameId id) const { return id != kNoFrame && frames_.at(id).reserved; }
  // Called when the frame is complete or its connection has closed. Resets `id`.
  enum class Outcome : uint8_t { kCompleted, kAbandoned };
  void Remove(FrameId& id, Outcome outcome);

  // While this is true, Check must be called periodically.
  bool contended() const { return !unreserved_.empty(); }
  // Drops the stalled readers, and resumes the paused ones that may continue.
  void Check();

  // Whether readers that cannot pause immediately have received far more than the budget allows.
  bool overcommitted() const { return unreserved_bytes() > 2 * bytes_max_; }
  size_t unreserved_bytes() const { return unreserved_bytes_.load(std::memory_order_relaxed); }

 private:
  struct Frame {
    Reader* reader = nullptr;
    size_t total_bytes = 0;
    size_t received_bytes = 0;
    MonoTime started_at{};  // Advanced by the time that the frame was paused.
    // The last point at which the sender made significant progress.
    size_t progress_bytes = 0;
    MonoTime progress_at{};
    std::optional<MonoTime> paused_at{};
    bool reserved = false;
  };
  bool MayRead(FrameId id, const Frame& frame, MonoTime now);
  bool ReservationsAreStuck(MonoTime now) const;
  void GrantReservations(MonoTime now);
  static void Resume(Frame& frame, MonoTime now);
  static void Drop(const Frame& frame, MonoTime now);

  const Clock& clock_;
  const size_t bytes_max_;
  const Duration stall_timeout_;
  std::map<FrameId, Frame> frames_;
  std::set<FrameId> unreserved_;  // Ids increase, so the oldest is first.
  FrameId last_id_ = kNoFrame;
  size_t reserved_bytes_ = 0;
  std::atomic<size_t> unreserved_bytes_{0};
  MonoTime last_turnover_{};  // When a reserved frame last completed, or the contention began.
  std::optional<MonoTime> last_stall_;
};

}  // namespace orbitmq::net
