// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "broker/replication/election_files.h"
#include "broker/replication/epoch_frames.h"
#include "broker/replication/replica_session.h"
#include "common/env/log_throttle.h"

namespace orbitmq::broker {

// The slave's side of the replication protocol under a controller. The two epoch histories determine where
// the local log and the master's log diverge. The slave truncates its log to that offset, adopts the master's
// history, and appends the incoming records.
//
//   connect, handshake, verify one record -> connect, handshake, truncate -> connect, handshake, follow
//
// The verification and the truncation are usually unnecessary and are then skipped. Epochs cannot reveal a
// store that was swapped or written without a controller, and an Apache master may reuse an epoch. The last
// common record is therefore compared with the master's, unless the master is an OrbitMQ broker that succeeds
// one that this process has followed.
//
// A slave that knows of a corrupt record in its log connects once more before it follows, requests the log
// from that record on, and overwrites its own copy (decision 0179). By then its log is known to be a prefix
// of the master's, so both have the same records there.
//
// A slave that cannot save the history or its progress, as on a full disk, only compares its log, and does
// not acknowledge its end. That suffices to serve reads and to copy the master's tables, which allow it to
// free space.
//
// Confirmed records are truncated only after an unclean election. Otherwise the slave keeps its log and waits
// for an operator.
//
// Threads: the session's loop; AddStatus from any thread.
// Invariants:
//   1. The log is always a prefix of a log that the saved history describes.
//   2. Nothing is accepted from a master whose epoch is older than the last epoch of that history.
//   3. A log that has no record in common with the master's is discarded only if it has expired on the master
//      or an operator agrees.
class EpochHandshake final : private ReplicaSession::Handshake {
 public:
  EpochHandshake(ReplicaSession& session, ElectionFiles& files);

  struct Master {
    Endpoint address;  // The master's haListenPort.
    // The epoch in which the master reports that it leads. Apache's masters do not report it, and the last
    // epoch of their history may be an older one.
    std::optional<int32_t> epoch;
    BrokerId own_id = 0;
    int32_t unclean_epoch = 0;  // A log of an earlier epoch may have confirmed records that the master lacks.
    std::function<void()> on_lost;  // Called on the loop when the connection to the master closes.
  };
  // Starts the session; ReplicaSession::Stop ends it.
  void Follow(Master master);
  // Marks the local log as authoritative, because this broker leads.
  void MarkLogTrusted();

 private:
  enum class Phase : uint8_t {
    kHandshake,
    kWaitingForDisk,
    kVerifyingRecord,   // Comparing the first received bytes with `expected_record`.
    kLocatingLogStart,  // Requested offset 0 to find where the master's log begins.
    kRepairing,         // Receiving the replacement of a corrupt record.
    kFollowing,
    kUnableToSave,  // The logs match, but nothing may be appended.
  };
  // The state of one connection.
  struct Stream {
    Phase phase = Phase::kHandshake;
    MasterHandshake master;
    bool chunk_received = false;  // A chunk has arrived.
    int32_t body_left = 0;
    LogOffset common_end;
    std::string expected_record;
    LogOffset confirmed;
    MonoTime repair_deadline;
  };

  Settings settings() const override;
  bool MayConnect() const override;
  bool MayAppend() const override { return !save_failed_; }
  void OnConnected() override;
  void OnDisconnected() override { last_heard_.store(kNever); }
  size_t OnInput(std::string_view input) override;
  // Reports and confirms the store's current progress.
  void OnProgress() override;
  void OnFailure(ReplicaSession::Failure failure, std::string_view why) override;
  void OnTruncating() override;
  void OnTick(MonoTime now) override;
  void OnStopped() override;
  void AddStatus(HaSlaveStatus& status) const override;

  template <class Work, class Then>
  void RunOnReader(Work work, Then then);
  void PlanResync();
  void RequestRecordToVerify(LogOffset last_record);
  void VerifyRecord();
  void StartFollowing();
  void StayWithoutAppending(const Status& saved);
  // The corrupt record, if it is time for an attempt to replace it.
  std::optional<LogOffset> RecordToRepair() const;
  void BeginRepair(LogOffset record);
  void ContinueRepair();
  // Reconnects. A `failure` is logged.
  void EndRepair(const Status& failure);
  void RequestLog(LogOffset from, Phase phase);
  void HandleDivergedLog(std::string_view why);
  // Returns the number of bytes consumed.
  size_t ConsumeFrame(std::string_view input);
  void OnChunk(const EpochChunkHeader& chunk);
  void OnFirstChunk(const EpochChunkHeader& chunk);
  void ReportOffset(LogOffset offset) { session_.ReportOffset(offset, EncodeEpochFrame(offset)); }
  void SetState(HaSlaveState state, std::string activity);

  ReplicaSession& session_;
  const ReplicaSession::Dependencies& deps_;
  ElectionFiles& files_;
  std::optional<Master> master_;  // nullopt: stopped.
  Stream stream_;
  bool log_trusted_ = false;  // Since startup, the log has been verified to belong to this group.
  bool save_failed_ = false;  // Until the history has been saved again.
  // What is known about the current master.
  bool record_verified_ = false;
  bool locate_log_start_ = false;
  LogOffset differs_from_{INT64_MAX};  // An upper bound on the common prefix of the logs.
  bool diverged_ = false;
  LogOffset last_repair_{-1};
  Duration repair_back_off_{};
  MonoTime next_repair_{};
  LogThrottle failure_throttle_;
  std::atomic<MonoTime> last_heard_{kNever};  // kNever: there is no connection.
  std::atomic<bool> reached_master_end_{false};
};

}  // namespace orbitmq::broker
