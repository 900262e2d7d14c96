// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <atomic>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include "broker/config/broker_options.h"
#include "broker/replication/epoch_frames.h"
#include "broker/replication/ha_frames.h"
#include "broker/replication/ha_status.h"
#include "broker/replication/leader_term.h"
#include "common/base/mutex.h"
#include "common/env/coalesced_task.h"
#include "common/env/env.h"
#include "common/env/format_level.h"
#include "common/env/lifetime.h"
#include "common/env/log_throttle.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The master's side of replication. Slaves connect to haListenPort, request a start offset, and receive the
// log as fast as they can consume it. Their acknowledgements advance the store's `replicated` watermark.
// Under SYNC_FLUSH, unlike Apache, the master sends only flushed records. Otherwise a power failure could
// remove records here that consumers have already read from a slave, and other records would reuse their
// offsets. Slaves under a controller show only confirmed records; see LeaderTerm::ShipsUnflushedTo.
//
// A slave that requests an offset below the start of the log receives the log from its start. An Apache slave
// then closes the connection (it would wait indefinitely if nothing were sent); an OrbitMQ slave starts over.
// A slave that requests an offset beyond the end of the log receives only heartbeats, even after the log has
// grown past that offset, because its records do not belong to this log.
//
// While this broker does not lead, it serves only readers. A reader is a starting master that checks whether
// its slave has more of the log (kHaReaderFlag). Readers are not replicas, and their reports do not count as
// acknowledgements.
//
// Under a controller the frames are those of epoch_frames.h, there are no readers, and a LeaderTerm
// determines which slaves the master waits for.
//
// Threads: its loop, which owns the connections; AddStatus from any thread.
// Invariant: the first report on a connection is a request. Each later report counts as an acknowledgement
// only up to the offset that was sent on that connection.
class HaMaster final {
 public:
  struct Dependencies {
    Env& env;
    Network& network;  // With TLS and access control, where they are enforced.
    Executor& loop;    // kIo.
    Executor& reader;  // May block: reads log data that is not in memory.
    store::MessageStore& store;
    const SnapshotCell<BrokerOptions>& options;
    const FormatLevel& format_level;
    Task on_second_copy;  // Without a controller: a slave is in sync, and the options know of none.
  };
  explicit HaMaster(Dependencies deps);
  ~HaMaster();
  HaMaster(const HaMaster&) = delete;
  HaMaster& operator=(const HaMaster&) = delete;

  // Must be called first, on any thread. Returns kAlreadyExists if the port is in use.
  Status Listen(const Endpoint& at);
  bool listening() const { return listener_ != nullptr; }
  const Endpoint& local() const { return listener_->local(); }
  // Slaves are served between Start and Stop, and rejected at all other times. Start may be called again
  // after Stop. Threads: the loop.
  void Start();
  void Stop();
  // Replaces Start under a controller: serves slaves in the last epoch of `history`.
  void Lead(LeaderTerm::Options term);
  // Applies the in-sync set that the controller reports for an epoch. Threads: the loop.
  void UpdateInSyncSet(int32_t epoch, const proto::SyncStateSet& in_sync);
  // While this master is isolated it serves no slave, so that they become isolated too. Their attempts to
  // connect still count as contact. Threads: any.
  void SetIsolated(bool isolated) { isolated_.store(isolated); }
  // Signals that the log has grown.
  void Signal() {
    if (had_connection_.load()) step_task_.Signal();
  }
  // Calls `done` on the loop once every in-sync slave has acknowledged the entire log, or after `timeout`.
  void AwaitSlaves(Duration timeout, Completion<Done> done);
  void AddStatus(HaStatus& status) const;

 private:
  struct Session;
  bool ShouldLog(const Session& session);
  void Accept(std::unique_ptr<Connection> connection);
  size_t OnInput(Session& session, std::string_view input);
  // Returns false if the slave is rejected.
  bool OnRequest(Session& session, LogOffset offset);
  void OnAck(Session& session, LogOffset offset);
  void Pump(Session& session);
  bool MayPump(const Session& session) const;
  // The log is sent to this slave up to that offset.
  LogOffset SendableEnd(const Session& session) const;
  // The next chunk of the log to read for a slave.
  struct Chunk {
    LogOffset at;
    LogOffset end;  // The limit up to which the log may be sent.
    size_t bytes = 0;
  };
  Chunk NextChunk(const Session& session) const;
  void ReadCold(Session& session, const Chunk& chunk);
  void Send(Session& session, const Chunk& chunk, const Bytes& read);
  // Every frame goes through here, so a slave learns of a format level before it gets anything of that level.
  void Write(Session& session, BytesChain frame);
  void BusyPollBriefly();
  void SendHeartbeat(Session& session);
  void Close(Session& session, std::string_view why);
  void CloseWithoutLogging(Session& session);
  void OnSessionClosed(Session* session, const Status& why);
  void Tick();
  void ArmTick();
  bool InSync(const Session& session, LogOffset end) const;
  // Reports to the store the offset up to which enough slaves have the log.
  void PublishProgress();
  struct GroupProgress {
    store::ReplicaProgress progress;
    bool drained = false;  // The in-sync slaves have the entire log.
  };
  GroupProgress StaticGroupProgress() const;
  // A slave joins the set that allAckInSyncStateSet waits for once it has every record that the log held when
  // it connected and every record that was acknowledged to producers. It leaves the set after it has lagged
  // for haMaxTimeSlaveNotCatchup.
  void RequireAckIfCaughtUp(Session& session);
  // Call after PublishProgress, or sends would need a slave that the store does not count yet.
  void ReportSecondCopy(Session& session);
  void StopRequiringAckIfSlow(Session& session, MonoTime now);
  // Publishes the state of each slave for AddStatus.
  void PublishReplicas();

  // Used only under a controller.
  size_t OnEpochInput(Session& session, std::string_view input);
  void OnHandshake(Session& session, const SlaveHandshake& handshake);
  void OnEpochRequest(Session& session, LogOffset offset);
  void OnEpochAck(Session& session, LogOffset offset);
  void ReportDisconnectToTerm(const Session& session);
  GroupProgress ElectedGroupProgress();

  Dependencies deps_;
  const bool controller_mode_;      // enableControllerMode.
  std::optional<LeaderTerm> term_;  // Set while an elected master serves slaves.
  LogThrottle unidentified_log_period_;
  int64_t unidentified_line_count_ = 0;
  std::unique_ptr<Listener> listener_;
  std::list<std::unique_ptr<Session>> sessions_;
  uint64_t next_session_ = 1;
  struct Drain {
    MonoTime until;
    Completion<Done> done;
  };
  std::unique_ptr<Drain> drain_;
  LogOffset replicated_;  // The highest offset reported to the store.
  Timer tick_;
  bool ticking_ = false;
  bool serving_ = false;
  bool rejection_logged_ = false;  // The rejection of slaves has already been logged.
  mutable Mutex mutex_;
  HaStatus status_ ORBITMQ_GUARDED_BY(mutex_);
  std::atomic<bool> had_connection_{false};  // Until the first connection, appends need not wake the loop.
  std::atomic<bool> isolated_{false};
  Lifetime lifetime_;
  CoalescedTask step_task_;
};

}  // namespace orbitmq::broker
