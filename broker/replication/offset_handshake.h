// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "broker/replication/log_comparison.h"
#include "broker/replication/log_relation.h"
#include "broker/replication/replica_session.h"

namespace orbitmq::broker {

// The slave's side of the replication protocol in static replica groups: requests the log from the master and
// appends the incoming records.
//
// The protocol has no checksums and no epochs, so a slave cannot know whether its log matches the master's.
// It therefore requests the log from a record that begins at least 1 MiB before its own end, and compares the
// received bytes with its own log up to that end. If even the first record differs, it doubles the distance
// and retries, until a record matches or it reaches the start of its log. log_relation.h describes what
// happens next.
//
//   connect -> compare -> follow
//                 |  the logs fork, or the local log has expired: resync -> connect
//                 |  no record in common: keep the log, reconnect later
//
// In this protocol offset 0 means "from the last segment", so a slave requests it only to find where that
// segment begins. An empty slave that wants the entire log then requests byte 1. It already knows byte 0:
// that is the most significant byte of the first record's size, which is 0 for every record below 16 MiB. The
// slave validates the complete record before it stores anything.
//
// Threads: the session's loop.
// Invariant: the slave reports only bytes that it has written (under SYNC_FLUSH, flushed) and that match the
// master's log.
class OffsetHandshake final : private ReplicaSession::Handshake {
 public:
  explicit OffsetHandshake(ReplicaSession& session);

  // Follows the master until ReplicaSession::Stop. Unless haMasterAddress is set, SetMaster must be called
  // after each Start.
  void Start();
  // `lost` is called whenever the master closes the connection.
  void OnLost(UniqueFunction<void()> lost) { on_master_lost_ = std::move(lost); }
  // How a master reads a slave's log before it leads.
  enum class PeerReadMode : uint8_t {
    kCompareOnly,  // Determines how the two logs are related.
    kFetchTail,    // Also fetches the slave's additional records, if its log extends the local log.
  };
  // Used instead of Start: reads the log of a peer whose offset range overlaps the local one. For kFetchTail
  // the store must be a follower. `done` is called on the loop after the session has stopped again. It
  // receives kTimeout if neither a result nor data arrived for `timeout`.
  void ReadPeerLog(PeerLog peer, PeerReadMode mode, Duration timeout, Completion<LogRelation> done);
  // "host:port" of the master's haListenPort as reported by a NameServer; empty = unknown.
  void SetMaster(const std::string& address);
  // Checks whether the master is alive. An open connection is not proof: if the master's process hangs, its
  // kernel keeps the connection open and even accepts new ones. A master that sent data within the last
  // second is alive. Otherwise the slave reconnects, and the master must send something within `timeout`. A
  // healthy master sends log data or a heartbeat immediately.
  void ProbeMaster(Duration timeout, Completion<MasterLiveness> done);

 private:
  // The state of one connection.
  struct Stream {
    bool busy = false;  // A task for this connection is running on the reader executor.
    bool requested = false;
    bool received_input = false;  // The master has sent something on this connection.
    bool received_log_data = false;
    bool ahead_logged = false;     // It has already been logged that this slave is ahead of the master.
    bool overlap_matches = false;  // See HaSlaveStatus.
    LogOffset compare_from;        // The record at which the comparison began.
    // The comparison did not begin at the requested offset, because the master's log or its last segment
    // begins later.
    bool start_moved_by_master = false;
    LogOffset end;  // The end of the local log when the comparison began.

    std::string inbox;
    size_t inbox_at = 0;
    std::string_view input() const { return std::string_view(inbox).substr(inbox_at); }
    int32_t body_left = 0;
    LogOffset position;  // The offset of the next byte in the stream.
  };
  enum class RequestKind : uint8_t {
    kRecentRecord,  // A record at least `compare_distance_` before the end.
    kLastFile,      // Offset 0.
    kByteOne,       // Offset 1: the entire log.
  };

  struct Probe {
    MonoTime until;
    Completion<MasterLiveness> done;
  };
  struct PeerRead {
    PeerLog peer;
    PeerReadMode mode = PeerReadMode::kCompareOnly;
    Duration timeout{};
    MonoTime until;
    Completion<LogRelation> done;
  };

  Settings settings() const override;
  bool MayAppend() const override;
  void OnConnected() override;
  void OnDisconnected() override;
  size_t OnInput(std::string_view input) override;
  size_t buffered_bytes() const override { return stream_.inbox.size(); }
  void OnStored() override;
  void OnProgress() override { ReportOffset(false); }
  void OnFailure(ReplicaSession::Failure failure, std::string_view why) override;
  void OnTruncating() override;
  void OnTick(MonoTime now) override;
  void OnStopped() override;

  // Discards what earlier connections discovered, so that the next one begins with the default request.
  void ResetRequest();
  void PlanRequest();
  void SendRequest(LogOffset from);
  template <class Work, class Then>
  void RunOnReader(Work work, Then then);
  void Pump();
  bool ConsumeHeader();
  void OnHeartbeat();
  void OnFirstData(LogOffset offset);
  void ConsumeBody();
  void OnCompared(const LogComparison& found);
  void OnMismatch(const LogComparison& found);
  void ApplyMatch(const LogMatch& match);
  void HandleDivergedLog(std::string_view why);
  void FinishPeerRead(Result<LogRelation> result);
  void EndProbe(MasterLiveness liveness);
  void ReportOffset(bool even_if_unchanged);
  void SetState(HaSlaveState state);

  ReplicaSession& session_;
  const ReplicaSession::Dependencies& deps_;
  bool following_ = false;  // Between Start and the end of the session.
  UniqueFunction<void()> on_master_lost_;
  HaSlaveState state_ = HaSlaveState::kWaitingForAddress;
  Stream stream_;
  // The store rejected the last chunk. Until it accepts one, an equal log does not reset the back-off.
  bool chunk_rejected_ = false;
  bool diverged_ = false;         // The last comparison found no record in common with the master's log.
  std::unique_ptr<Probe> probe_;  // Null unless ProbeMaster is waiting.
  std::unique_ptr<PeerRead> peer_read_;  // Null unless ReadPeerLog is running.
  // The request that the next connection sends.
  RequestKind next_request_ = RequestKind::kRecentRecord;
  int64_t compare_distance_ = 0;
  bool accept_last_file_ = false;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
