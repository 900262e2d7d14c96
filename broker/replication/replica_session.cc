// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica_session.h"

#include <algorithm>
#include <chrono>

#include "common/base/check.h"
#include "common/base/strings.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kSessionTickEvery = std::chrono::milliseconds(100);

}  // namespace

ReplicaSession::ReplicaSession(Dependencies deps)
    : deps_(std::move(deps)), step_task_(deps_.loop, [this] {
        if (connected()) handshake_->OnProgress();
        return Progress::kIdle;
      }) {}

void ReplicaSession::Start(std::string address) {
  CHECK_ON(deps_.loop);
  if (std::exchange(address_, std::move(address)).empty()) {
    rate_since_ = deps_.env.clock().Monotonic();
    tick_ = deps_.loop.PostAt(rate_since_ + kSessionTickEvery, [this] { Tick(); });
  }
  Reconnect(Duration(0));
  const MutexLock lock(mutex_);
  status_.master = address_;
}

void ReplicaSession::Stop() {
  CHECK_ON(deps_.loop);
  address_.clear();
  tick_.Cancel();
  Reconnect(Duration(0));
  ResetBackoff();
  handshake_->OnStopped();
  const MutexLock lock(mutex_);
  status_.master.clear();
}

void ReplicaSession::Connect() {
  ORBITMQ_CHECK(!connected() && !connecting_ && !truncating_, "a session has one connection at a time");
  if (deps_.format_level.outdated()) return;
  const Handshake::Settings settings = handshake_->settings();
  if (bytes_in_store_queue_ > 0 || !handshake_->MayConnect()) return Reconnect(settings.backoff_min);
  if (!handshake_->MayAppend()) return Dial();
  deps_.clamp_progress(connection_lifetime_.GuardOn(deps_.loop, [this](const Result<Done>& clamped) {
    if (!clamped.ok()) return Fail(clamped.status().text(), Failure::kSave);
    Dial();
  }));
}

void ReplicaSession::Dial() {
  const auto endpoint = ParseEndpoint(address_);
  if (!endpoint.ok()) return Fail(endpoint.status().text(), Failure::kConnect);
  connecting_ = true;
  deps_.network.Connect(*endpoint, deps_.loop, handshake_->settings().connect_timeout,
                        connection_lifetime_.Guard([this](Result<std::unique_ptr<Connection>> connection) {
                          OnConnectResult(std::move(connection));
                        }));
}

void ReplicaSession::OnConnectResult(Result<std::unique_ptr<Connection>> connection) {
  CHECK_ON(deps_.loop);
  connecting_ = false;
  if (!connection.ok()) return Fail(connection.status().text(), Failure::kConnect);
  connection_ = *std::move(connection);
  records_ = {};
  last_read_ = last_write_ = deps_.env.clock().Monotonic();
  connection_->Start(this);
  handshake_->OnConnected();
}

void ReplicaSession::Reconnect(Duration delay) {
  CHECK_ON(deps_.loop);
  connection_lifetime_.Renew();
  retry_.Cancel();
  connecting_ = paused_ = logs_match_ = false;
  source_level_ = kBaseFormatLevel;
  // Destroyed later, because the connection may be the caller.
  if (connected()) deps_.loop.Post([old = std::move(connection_)] { (void)old; });
  handshake_->OnDisconnected();
  if (address_.empty() || truncating_) return;
  retry_ = deps_.loop.PostAt(deps_.env.clock().Monotonic() + delay, [this] { Connect(); });
}

void ReplicaSession::Fail(std::string_view why, Failure failure) {
  handshake_->OnFailure(failure, why);
  const Handshake::Settings settings = handshake_->settings();
  backoff_ = std::clamp<Duration>(backoff_ * 2, settings.backoff_min, settings.backoff_max);
  Reconnect(backoff_);
}

void ReplicaSession::OnClosed(const Status& why) {
  if (connected()) Fail(why.ok() ? "the master closed the connection" : why.text(), Failure::kClosed);
}

size_t ReplicaSession::OnInput(std::string_view input) {
  if (!connected()) return input.size();
  ResetLastRead();
  const size_t consumed = handshake_->OnInput(input);
  rate_bytes_ += static_cast<int64_t>(consumed);
  Throttle();
  return connected() ? consumed : input.size();
}

void ReplicaSession::Send(std::string frame) {
  last_write_ = deps_.env.clock().Monotonic();
  BytesChain chain;
  chain.emplace_back(std::move(frame));
  connection_->Write(std::move(chain));
}

void ReplicaSession::ReportOffset(LogOffset offset, std::string frame) {
  reported_ = offset;
  Send(std::move(frame));
}

bool ReplicaSession::OnSourceLevel(int32_t level) {
  source_level_ = std::max(source_level_, level);
  if (level <= deps_.format_level.release().level_max) return true;
  Fail(TakeSourceLevel().text(), Failure::kRejected);
  return false;
}

Status ReplicaSession::TakeSourceLevel() {
  return deps_.format_level.Follow("the replica group", source_level_);
}

void ReplicaSession::StoreRecords() {
  const auto options = deps_.options.Get();
  while (connected()) {
    auto chunk = records_.TakeCompleteRecords(options->mapped_file_size_commit_log, RecordCrcOf(*options));
    if (!chunk.ok()) return Fail(chunk.status().text(), Failure::kRejected);
    if (!chunk->has_value() || !OnSourceLevel(records_.format_level)) return;
    if (const Status taken = TakeSourceLevel(); !taken.ok()) return Fail(taken.text(), Failure::kRejected);
    Append(**std::move(chunk));
  }
}

void ReplicaSession::Append(store::ReplicaChunk chunk) {
  const int64_t bytes = std::ssize(chunk.bytes);
  bytes_in_store_queue_ += bytes;
  auto later = lifetime_.GuardOn(deps_.loop, [this, bytes](const Status& stored) {
    bytes_in_store_queue_ -= bytes;
    ORBITMQ_CHECK(bytes_in_store_queue_ >= 0, "the store completes each append once");
    if (!connected()) return;
    if (!stored.ok()) return Fail(stored.text(), Failure::kRejected);
    handshake_->OnStored();
    handshake_->OnProgress();
    Throttle();
  });
  deps_.store.replication().AppendReplica(
      std::move(chunk), [this, bytes, later = std::move(later)](const Result<LogOffset>& end) mutable {
        if (!end.ok() || !deps_.loop.Current()) return later(end.status());
        // The store wrote it within this call. The handshake reports once for all of its input.
        bytes_in_store_queue_ -= bytes;
        handshake_->OnStored();
      });
}

void ReplicaSession::Throttle() {
  if (!connected()) return;
  const int64_t held = bytes_in_store_queue_ + static_cast<int64_t>(handshake_->buffered_bytes());
  const bool pause = held > (paused_ ? kReplicaBufferLowWatermark : kReplicaBufferHighWatermark);
  if (std::exchange(paused_, pause) == pause) return;
  if (pause) return connection_->PauseReading();
  connection_->ResumeReading();
}

void ReplicaSession::Truncate(LogOffset end, LogOffset last_record) {
  deps_.store.replication().Truncate(end, last_record, BeginTruncation());
}

void ReplicaSession::ResetLogTo(LogOffset begin, std::string_view why) {
  if (begin.value % deps_.options.Get()->mapped_file_size_commit_log != 0) {
    return Fail(StrCat(
        "the master's log has a segment at offset ", begin.value,
        ", which is not a multiple of mappedFileSizeCommitLog; set that option to the master's value"));
  }
  const store::Watermarks watermarks = deps_.store.watermarks();
  const std::initializer_list<LogField> fields = {{"master", address_},
                                                  {"reason", why},
                                                  {"own_begin", watermarks.min.value},
                                                  {"own_end", watermarks.appended.value},
                                                  {"start", begin.value}};
  constexpr std::string_view kDropsLog =
      "discarding this slave's log, queues and index, and resyncing from the master";
  if (watermarks.appended == watermarks.min) {
    deps_.env.log().Warn("starting replication at a later offset of the master's log", fields);
  } else if (handshake_->settings().dropping_log_is_routine) {
    deps_.env.log().Warn(kDropsLog, fields);
  } else {
    deps_.env.log().Error(kDropsLog, fields);
  }
  deps_.store.replication().ResetTo(begin, BeginTruncation());
}

// discardedLogEnd takes effect only once: the replacement log may end at the same offset and be the only good
// copy by then.
bool ReplicaSession::MayDiscardLog() const {
  const LogOffset end = deps_.store.watermarks().appended;
  if (deps_.options.Get()->discarded_log_end != end.value) return false;
  const MutexLock lock(mutex_);
  return status_.discarded_end != end;
}

void ReplicaSession::DiscardLog() {
  discarding_log_end_ = deps_.store.watermarks().appended;
  ResetLogTo({0}, "an operator set discardedLogEnd to the end of this log");
}

// Disconnects first, because a truncation may take seconds and the master should not wait for this slave.
Completion<Done> ReplicaSession::BeginTruncation() {
  ORBITMQ_CHECK(!std::exchange(truncating_, true), "one truncation at a time");
  Reconnect(Duration(0));
  handshake_->OnTruncating();
  return lifetime_.GuardOn(deps_.loop, [this](const Result<Done>& done) { OnTruncated(done.status()); });
}

void ReplicaSession::OnTruncated(const Status& status) {
  truncating_ = false;
  const LogOffset discarded = std::exchange(discarding_log_end_, {});
  if (!status.ok()) {
    if (!address_.empty()) Fail(status.text(), Failure::kTruncation);
    return;
  }
  Reconnect(Duration(0));
  const MutexLock lock(mutex_);
  ++status_.resync_count;
  if (discarded.value > 0) status_.discarded_end = discarded;
}

void ReplicaSession::Tick() {
  const MonoTime now = deps_.env.clock().Monotonic();
  tick_ = deps_.loop.PostAt(now + kSessionTickEvery, [this] { Tick(); });
  handshake_->OnTick(now);
  if (logs_match_) (void)TakeSourceLevel();  // StoreRecords reports a failure.
  const WallTime wall = deps_.env.clock().Wall();
  const int64_t discarded_log_end = deps_.options.Get()->discarded_log_end;
  const MutexLock lock(mutex_);
  status_.reported = reported_;
  if (discarded_log_end != status_.discarded_end.value) status_.discarded_end = {};
  if (connected()) {
    status_.last_read = wall - std::chrono::duration_cast<Millis>(now - last_read_);
    status_.last_write = wall - std::chrono::duration_cast<Millis>(now - last_write_);
  }
  if (const int64_t ms = std::chrono::duration_cast<Millis>(now - rate_since_).count(); ms >= 1000) {
    status_.bytes_per_second = std::exchange(rate_bytes_, 0) * 1000 / ms;
    rate_since_ = now;
  }
}

void ReplicaSession::SetState(HaSlaveState state, bool overlap_matches, std::string activity) {
  logs_match_ = overlap_matches;
  if (logs_match_) (void)TakeSourceLevel();  // The tables are copied next.
  const MutexLock lock(mutex_);
  if (state == HaSlaveState::kFollowing && status_.state != state) ++status_.follow_count;
  status_.state = state;
  status_.overlap_matches = overlap_matches;
  status_.activity = std::move(activity);
}

void ReplicaSession::AddStatus(HaStatus& status) const {
  status.master = false;
  status.log_end = deps_.store.watermarks().appended;
  {
    const MutexLock lock(mutex_);
    status.slave = status_;
  }
  handshake_->AddStatus(status.slave);
}

}  // namespace orbitmq::broker
