// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "common/base/clock.h"
#include "common/base/memory_budget.h"

namespace orbitmq::net {

// Tracks the responses that one connection's peer has not read; only the peer can free this memory.
//
// Threads: the connection's executor.
class PeerBacklog final {
 public:
  struct Usage {
    size_t bytes = 0;
    Duration age{0};  // How long these bytes have been outstanding.
  };
  // The sizes of the responses that the peer has not read.
  struct Unsent {
    size_t pending = 0;   // Written to the connection: its PendingBytes().
    size_t withheld = 0;  // Not written yet, because a ProtocolSession is waiting for the peer.
    size_t held = 0;      // Not produced yet: see ProtocolSession::held_bytes().

    size_t queued() const { return pending + withheld; }
    size_t total() const { return queued() + held; }
  };
  // The budget is shared by all connections of one I/O executor and must outlive this object.
  PeerBacklog(const Clock& clock, MemoryBudget& unsent_output_budget)
      : clock_(clock), unsent_output_budget_(unsent_output_budget) {}

  void RecordWritten(size_t bytes) { written_bytes_ += bytes; }
  void TrackUnsentOutput(Unsent unsent);
  void ReleaseUnsentOutput() { reply_units_.Release(); }
  // Whether the server must stop reading requests until the peer has read its replies.
  bool MustWaitForOutputToDrain(size_t pending) const;

  // Returns zero for a peer that is making reasonable progress. Also calls TrackUnsentOutput.
  Usage UnsentOutputUsage(Unsent unsent);

 private:
  // TLS adds bytes, so more may be pending than was written.
  uint64_t ReadPosition(Unsent unsent) const {
    return written_bytes_ - std::min<uint64_t>(written_bytes_, unsent.pending);
  }

  const Clock& clock_;
  MemoryBudget& unsent_output_budget_;
  MemoryBudget::Units reply_units_;  // Replies that the peer has not read yet.
  uint64_t written_bytes_ = 0;       // Total size of all responses on this connection.
  // These track the age of unread responses. At `unsent_since_`, the peer had read the output stream up to
  // `age_start_position_`. The age restarts only when the peer reaches `age_reset_position_`, so reading an
  // occasional byte does not reset it.
  uint64_t age_start_position_ = 0;
  uint64_t age_reset_position_ = 0;
  MonoTime unsent_since_;
};

}  // namespace orbitmq::net
