// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "broker/config/broker_options.h"
#include "broker/replication/ha_status.h"
#include "broker/replication/record_assembler.h"
#include "common/base/mutex.h"
#include "common/env/coalesced_task.h"
#include "common/env/env.h"
#include "common/env/format_level.h"
#include "common/env/lifetime.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// The receiving side of log replication: keeps a connection to the source of the log, appends the records
// that arrive, applies back-pressure, and truncates the local log on request.
//
// A Handshake implements the wire protocol. Apache RocketMQ has two protocols: OffsetHandshake for static
// replica groups, and EpochHandshake for groups whose master a controller elects.
//
// Threads: the loop, except for Signal and AddStatus.
// Invariants: (1) the session is disconnected while the log is being truncated; (2) it does not connect while
// the store is still writing records of an earlier connection; (3) `clamp_progress` has succeeded before each
// connection, because the new source may continue the log differently.
class ReplicaSession final : private ConnectionEvents {
 public:
  struct Dependencies {
    Env& env;
    Network& network;  // With TLS, where it is enforced.
    Executor& loop;    // kIo.
    Executor& reader;  // May block.
    store::MessageStore& store;
    const SnapshotCell<BrokerOptions>& options;
    FormatLevel& format_level;
    // Runs ClampProgressToLog. Called on the loop.
    UniqueFunction<void(Completion<Done>)> clamp_progress;
  };
  enum class Failure : uint8_t {
    kConnect,     // The connection attempt failed.
    kClosed,      // The source closed the connection, or it broke.
    kProtocol,    // The handshake cannot continue on this connection.
    kSave,        // The consumer offsets or the services' progress could not be saved.
    kRejected,    // The received bytes are not valid records, or the store rejected them.
    kTruncation,  // The local log could not be truncated.
  };

  // The protocol on top of a session. The session calls it on the loop.
  class Handshake {
   public:
    struct Settings {
      Duration connect_timeout{};
      Duration backoff_min{};  // The delay after a failure doubles from here up to backoff_max.
      Duration backoff_max{};
      bool dropping_log_is_routine = false;  // Logs a warning instead of an error.
    };
    virtual ~Handshake() = default;
    virtual Settings settings() const = 0;
    // False postpones the next connection.
    virtual bool MayConnect() const { return true; }
    // False if the next connection only reads the source's log, and appends nothing.
    virtual bool MayAppend() const { return true; }
    virtual void OnConnected() = 0;
    // The connection has closed, or the connection attempt has ended.
    virtual void OnDisconnected() = 0;
    // Like ConnectionEvents::OnInput.
    virtual size_t OnInput(std::string_view input) = 0;
    // Input that OnInput has consumed but still holds. It counts towards back-pressure.
    virtual size_t buffered_bytes() const { return 0; }
    // The store accepted a batch of records. May be called within StoreRecords.
    virtual void OnStored() {}
    // The local log may have been written or flushed further. Called only while connected.
    virtual void OnProgress() = 0;
    // The session backs off and reconnects afterwards.
    virtual void OnFailure(Failure failure, std::string_view why) = 0;
    virtual void OnTruncating() = 0;
    // Called about ten times per second between Start and Stop.
    virtual void OnTick(MonoTime now) = 0;
    virtual void OnStopped() = 0;
    // Threads: any.
    virtual void AddStatus(HaSlaveStatus& /*status*/) const {}
  };

  explicit ReplicaSession(Dependencies deps);
  // Call once, before Start. The handshake must stay alive while the loop runs.
  void Attach(Handshake& handshake) { handshake_ = &handshake; }
  // Connects to `address` ("host:port") until Stop. Calling it again replaces the connection.
  void Start(std::string address);
  void Stop();
  // Signals that the store's `appended` or `flushed` watermark has advanced.
  void Signal() { step_task_.Signal(); }
  void AddStatus(HaStatus& status) const;

  // The remaining methods are for the handshake.
  const Dependencies& deps() const { return deps_; }
  const std::string& address() const { return address_; }  // Empty while stopped.
  bool connected() const { return connection_ != nullptr; }
  bool connecting() const { return connecting_; }
  bool truncating() const { return truncating_; }
  bool paused() const { return paused_; }
  bool failing() const { return backoff_ > Duration(0); }  // There was a failure since ResetBackoff.
  MonoTime last_read() const { return last_read_; }
  MonoTime last_write() const { return last_write_; }
  LogOffset reported() const { return reported_; }
  // Received bytes that are not in the store yet. Empty on a new connection.
  RecordAssembler& records() { return records_; }

  void Send(std::string frame);
  // Sends a frame that reports `offset` to the source.
  void ReportOffset(LogOffset offset, std::string frame);
  // Restarts the read timeout after a period of inactivity that this side caused.
  void ResetLastRead() { last_read_ = deps_.env.clock().Monotonic(); }
  // Handles a level frame. Closes the connection and returns false if this release lacks the level.
  bool OnSourceLevel(int32_t level);
  // Appends the complete records in records(). May close the connection.
  void StoreRecords();
  // Runs `work` on the reader, then `then` with its result on the loop, unless the connection has ended.
  template <class Work, class Then>
  void RunOnReader(Work work, Then then);

  // Closes the connection and reconnects after `delay`.
  void Reconnect(Duration delay);
  // Closes the connection and reconnects after the back-off.
  void Fail(std::string_view why, Failure failure = Failure::kProtocol);
  void ResetBackoff() { backoff_ = Duration(0); }

  // These three disconnect, change the local log, and reconnect.
  void Truncate(LogOffset end, LogOffset last_record);
  // Discards the entire log and continues at `begin`.
  void ResetLogTo(LogOffset begin, std::string_view why);
  void DiscardLog();
  // Whether an operator has agreed to DiscardLog, by setting discardedLogEnd to the end of this log.
  bool MayDiscardLog() const;

  // See HaSlaveStatus for the parameters.
  void SetState(HaSlaveState state, bool overlap_matches, std::string activity = {});

 private:
  size_t OnInput(std::string_view input) override;
  void OnDrained() override {}
  void OnClosed(const Status& why) override;

  void Connect();
  void Dial();
  void OnConnectResult(Result<std::unique_ptr<Connection>> connection);
  void Append(store::ReplicaChunk chunk);
  // Saves the level of the source, which waits for the disk. Call it only if the two logs belong together.
  Status TakeSourceLevel();
  void Throttle();
  Completion<Done> BeginTruncation();
  void OnTruncated(const Status& status);
  void Tick();

  Dependencies deps_;
  Handshake* handshake_ = nullptr;
  std::string address_;
  std::unique_ptr<Connection> connection_;
  bool connecting_ = false;
  bool paused_ = false;
  bool logs_match_ = false;
  bool truncating_ = false;
  Lifetime connection_lifetime_;  // Guards the current connection or connection attempt.
  Duration backoff_{0};
  Timer retry_;
  Timer tick_;
  MonoTime last_read_;
  MonoTime last_write_;
  LogOffset reported_;
  int32_t source_level_ = kBaseFormatLevel;  // Of the current connection.
  RecordAssembler records_;
  int64_t bytes_in_store_queue_ = 0;
  LogOffset discarding_log_end_;  // The end of the log that DiscardLog is discarding; otherwise 0.
  int64_t rate_bytes_ = 0;
  MonoTime rate_since_;
  mutable Mutex mutex_;
  HaSlaveStatus status_ ORBITMQ_GUARDED_BY(mutex_);
  Lifetime lifetime_;
  CoalescedTask step_task_;
};

template <class Work, class Then>
void ReplicaSession::RunOnReader(Work work, Then then) {
  auto back = connection_lifetime_.GuardOn(deps_.loop, [this, then = std::move(then)](auto result) {
    then(std::move(result));
    Throttle();
  });
  deps_.reader.Post([work = std::move(work), back = std::move(back)]() mutable { back(work()); });
}

}  // namespace orbitmq::broker
