// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/epoch_handshake.h"

#include <algorithm>
#include <utility>

#include "broker/config/advertised_address.h"
#include "broker/replication/ha_frames.h"
#include "common/base/strings.h"
#include "common/message/message_codec.h"
#include "store/api/self_repair.h"

namespace orbitmq::broker {
namespace {

// A record header contains the body CRC and the timestamps, which together identify the record.
constexpr int64_t kVerifiedRecordBytes = 88;
constexpr Duration kEpochConnectTimeout = std::chrono::seconds(1);
constexpr Duration kEpochBackoffMin = std::chrono::milliseconds(10);
constexpr Duration kEpochBackoffMax = std::chrono::milliseconds(500);
constexpr Duration kEpochDivergedRetryDelay = std::chrono::seconds(2);
constexpr Duration kEpochSaveRetryDelay = std::chrono::seconds(1);
constexpr Duration kRepairTimeout = std::chrono::seconds(10);
// Each attempt takes this slave out of the in-sync set for a moment.
constexpr Duration kRepairBackOffMin = std::chrono::seconds(1);
constexpr Duration kRepairBackOffMax = std::chrono::minutes(10);

void LogFailedRepair(Logger& log, const Status& why) {
  log.Error("cannot replace a corrupt record with the master's; retrying", {{"reason", why.text()}});
}

}  // namespace

EpochHandshake::EpochHandshake(ReplicaSession& session, ElectionFiles& files)
    : session_(session), deps_(session.deps()), files_(files) {
  session.Attach(*this);
  SetState(HaSlaveState::kWaitingForAddress, "no master to follow");
}

void EpochHandshake::Follow(Master master) {
  session_.Stop();
  master_ = std::move(master);
  session_.Start(master_->address.ToString());
}

void EpochHandshake::OnStopped() {
  master_.reset();
  record_verified_ = locate_log_start_ = diverged_ = false;
  differs_from_ = {INT64_MAX};
  SetState(HaSlaveState::kWaitingForAddress, "no master to follow");
}

void EpochHandshake::MarkLogTrusted() {
  log_trusted_ = true;
  reached_master_end_.store(true);
}

// --- connections

EpochHandshake::Settings EpochHandshake::settings() const {
  return {.connect_timeout = kEpochConnectTimeout,
          .backoff_min = kEpochBackoffMin,
          .backoff_max = kEpochBackoffMax,
          .dropping_log_is_routine = true};
}

// The first report claims that this slave has stored its entire log, so wait until that is true.
bool EpochHandshake::MayConnect() const {
  return deps_.store.replication().ackable() >= deps_.store.watermarks().appended;
}

void EpochHandshake::OnConnected() {
  stream_ = {};
  const auto options = deps_.options.Get();
  const bool from_last_file = options->sync_from_last_file && deps_.store.watermarks().appended.value == 0;
  session_.Send(
      EncodeEpochFrame(SlaveHandshake{.from_last_file = from_last_file,
                                      .learner = options->async_learner,
                                      .id = master_->own_id,
                                      .accepts_unflushed = master_->epoch && !options->async_learner}));
}

void EpochHandshake::OnFailure(ReplicaSession::Failure failure, std::string_view why) {
  if (failure_throttle_.Allows(deps_.env.clock())) {
    deps_.env.log().Warn("cannot replicate from the master; retrying",
                         {{"master", session_.address()}, {"reason", why}});
  }
  SetState(HaSlaveState::kConnecting, StrCat("cannot replicate from the master: ", why));
  if (failure == ReplicaSession::Failure::kSave) save_failed_ = true;
  if (failure != ReplicaSession::Failure::kClosed) return;
  last_heard_.store(kNever);  // The next heartbeat reports this to the controllers.
  master_->on_lost();
}

template <class Work, class Then>
void EpochHandshake::RunOnReader(Work work, Then then) {
  stream_.phase = Phase::kWaitingForDisk;
  session_.RunOnReader(std::move(work), std::move(then));
}

// --- finding where the logs diverge

void EpochHandshake::PlanResync() {
  const EpochHistory& theirs = stream_.master.history;
  const auto own = files_.history();
  const store::Watermarks watermarks = deps_.store.watermarks();
  if (master_->epoch && theirs.last() < std::max(*master_->epoch, own->last())) {
    return session_.Fail(StrCat("the master leads in stale epoch ", theirs.last()));
  }
  if (watermarks.appended == watermarks.min) {
    if (watermarks.appended > stream_.master.log_end)
      return session_.ResetLogTo({0}, "the master's log ends before this empty log begins");
    return StartFollowing();
  }
  if (locate_log_start_) return RequestLog({0}, Phase::kLocatingLogStart);
  const auto common = own->CommonEnd(watermarks.appended, {theirs, stream_.master.log_end});
  if (!common && own->empty() && watermarks.appended > stream_.master.log_end) {
    return HandleDivergedLog("this log was written without a controller, and is longer than the master's");
  }
  if (!common && own->last() >= theirs.epochs().front().number)
    return HandleDivergedLog("the logs have no epoch in common");
  // Without a common epoch, any local epochs are older than all that the master still knows.
  const LogOffset guess =
      own->empty() ? watermarks.appended : std::min(watermarks.appended, theirs.epochs().front().start);
  stream_.common_end = std::min(common.value_or(guess), differs_from_);
  if (stream_.common_end <= watermarks.min && (!common || differs_from_ <= watermarks.min)) {
    return HandleDivergedLog("the logs differ from the first record");
  }
  // This happens if the controllers or the master were restored from a backup or lost their disks.
  if (stream_.common_end < files_.Confirmed(deps_.store) && own->last() >= master_->unclean_epoch) {
    return HandleDivergedLog("this log contains acknowledged messages that the master lacks");
  }
  if (stream_.common_end < watermarks.min)
    return session_.ResetLogTo({0}, "this log begins after the end of the common history");
  // Controllers that have lost their disks reuse epochs, so an epoch that is already known proves nothing.
  const bool successor = common && log_trusted_ && master_->epoch && theirs.last() > own->last();
  const bool verified = record_verified_ || successor || stream_.common_end == watermarks.min;
  if (verified && stream_.common_end == watermarks.appended) return StartFollowing();
  SetState(HaSlaveState::kComparing, "comparing its log with the master's");
  RunOnReader(
      [&log = deps_.store.replication(), distance = watermarks.appended - stream_.common_end + 1] {
        return log.FindRecordBeforeEnd(distance);
      },
      [this, verified, end = watermarks.appended](const Result<LogOffset>& last_record) {
        if (!last_record.ok()) return session_.Fail(last_record.status().text());
        if (!verified) return RequestRecordToVerify(*last_record);
        const LogOffset to = stream_.common_end;
        deps_.env.log().Warn(
            "this broker has records that the elected master lacks; truncating the log",
            {{"master", master_->address.ToString()}, {"common_end", to.value}, {"own_end", end.value}});
        session_.Truncate(to, *last_record);
      });
}

void EpochHandshake::RequestRecordToVerify(LogOffset last_record) {
  const auto bytes = static_cast<size_t>(std::min(kVerifiedRecordBytes, stream_.common_end - last_record));
  RunOnReader(
      [&log = deps_.store.replication(), last_record, bytes] { return log.ReadLog(last_record, bytes); },
      [this, last_record](const Result<Bytes>& own) {
        if (!own.ok()) return session_.Fail(own.status().text());
        const auto peek = PeekRecord(own->view());
        // The bytes after a filler's header are unwritten, so they are not compared.
        stream_.expected_record =
            own->view().substr(0, peek.ok() && peek->IsFiller() ? kRecordPeekBytes : SIZE_MAX);
        RequestLog(last_record, Phase::kVerifyingRecord);
      });
}

void EpochHandshake::VerifyRecord() {
  if (session_.records().pending.size() < stream_.expected_record.size()) return;
  record_verified_ = session_.records().pending.starts_with(stream_.expected_record);
  if (record_verified_ && save_failed_)
    deps_.store.replication().Confirm(std::min(stream_.confirmed, stream_.common_end));
  if (!record_verified_) {
    const auto own = files_.history();
    const LogOffset record = session_.records().begin;
    differs_from_ = own->empty() ? LogOffset{0} : std::min(record, own->At(record).epoch.start);
  }
  session_.Reconnect(Duration(0));
}

void EpochHandshake::StartFollowing() {
  const auto follow = [this](const Status& saved) {
    if (!saved.ok() || save_failed_) return StayWithoutAppending(saved);
    log_trusted_ = true;
    record_verified_ = diverged_ = false;
    differs_from_ = {INT64_MAX};
    if (const auto corrupt = RecordToRepair()) return BeginRepair(*corrupt);
    RequestLog(deps_.store.watermarks().appended, Phase::kFollowing);
    SetState(HaSlaveState::kFollowing,
             deps_.options.Get()->async_learner ? "configured as asyncLearner" : "");
    deps_.env.log().Info("following the master", {{"master", master_->address.ToString()},
                                                  {"epoch", stream_.master.history.last()},
                                                  {"log_end", session_.reported().value}});
    OnProgress();
  };
  // Compare the histories on the reader, where an earlier write may still be in progress.
  RunOnReader(
      [&files = files_, &store = deps_.store, history = stream_.master.history, retry = save_failed_] {
        if (Status s = files.LowerConfirmed(store); !s.ok()) return s;
        return *files.history() == history && !retry ? Status() : files.SaveHistory(history);
      },
      follow);
}

// The connection stays open, because a slave that does not hear from its master counts as isolated. Even if
// the save has succeeded, only the next connection may append: this one began without clamping the progress.
void EpochHandshake::StayWithoutAppending(const Status& saved) {
  stream_.phase = Phase::kUnableToSave;
  save_failed_ = !saved.ok();
  // Reads wait for the master's confirmed offset, which arrives with the record that is verified.
  const store::Watermarks watermarks = deps_.store.watermarks();
  if (save_failed_ && watermarks.confirmed < watermarks.dispatched) record_verified_ = false;
  const std::string activity =
      save_failed_ ? StrCat("cannot replicate from the master: ", saved.text()) : "reconnecting";
  session_.SetState(HaSlaveState::kConnecting, /*overlap_matches=*/true, activity);
  if (save_failed_ && failure_throttle_.Allows(deps_.env.clock())) {
    deps_.env.log().Warn("cannot replicate from the master; retrying",
                         {{"master", session_.address()}, {"reason", saved.text()}});
  }
}

void EpochHandshake::RequestLog(LogOffset from, Phase phase) {
  stream_.phase = phase;
  session_.records() = {from, {}};
  session_.ResetLastRead();
  ReportOffset(from);
}

// This log may be the only good copy, for example if the controllers have lost their disks.
void EpochHandshake::HandleDivergedLog(std::string_view why) {
  const LogOffset end = deps_.store.watermarks().appended;
  const auto options = deps_.options.Get();
  if (session_.MayDiscardLog()) return session_.DiscardLog();
  const Endpoint own = AdvertisedEndpoint(*options, static_cast<uint16_t>(options->listen_port));
  const std::string advice = StrCat("mqadmin updateBrokerConfig -b ", ShellWord(own.ToString()),
                                    " -k discardedLogEnd -v ", end.value);
  if (!std::exchange(diverged_, true)) {
    deps_.env.log().Error(
        "this broker's log has diverged from the master's; keeping it and pausing replication until an "
        "operator chooses which log to keep",
        {{"master", master_->address.ToString()},
         {"reason", why},
         {"to_keep_slave_log",
          "set enableElectUncleanMaster=true on the controllers, then run mqadmin electMaster"},
         {"to_keep_master_log", advice}});
  }
  SetState(HaSlaveState::kDiverged,
           StrCat("its log has diverged from the master's (", why,
                  "). To keep the log, elect this broker with enableElectUncleanMaster=true; to discard it: ",
                  advice));
  session_.Reconnect(kEpochDivergedRetryDelay);
}

void EpochHandshake::OnTruncating() {
  reached_master_end_.store(false);
  SetState(HaSlaveState::kResyncing, "truncating records that the master lacks");
}

// --- replacing a corrupt record

std::optional<LogOffset> EpochHandshake::RecordToRepair() const {
  if (deps_.env.clock().Monotonic() < next_repair_) return std::nullopt;
  return deps_.store.self_repair().corrupt_record();
}

void EpochHandshake::BeginRepair(LogOffset record) {
  // A large bad area takes several steps, which are not repeated attempts.
  if (std::exchange(last_repair_, record) < record) repair_back_off_ = {};
  repair_back_off_ = std::clamp(2 * repair_back_off_, kRepairBackOffMin, kRepairBackOffMax);
  const MonoTime now = deps_.env.clock().Monotonic();
  next_repair_ = now + repair_back_off_;
  stream_.repair_deadline = now + kRepairTimeout;
  // Another comparison could hit the corrupt record, and take the log for a diverged one.
  record_verified_ = true;
  SetState(HaSlaveState::kComparing, "replacing a corrupt record with the master's");
  RequestLog(record, Phase::kRepairing);
}

void EpochHandshake::ContinueRepair() {
  RecordAssembler& records = session_.records();
  const int64_t wanted = std::min(kReplicaChunkBytes, deps_.store.watermarks().appended - records.begin);
  if (std::ssize(records.pending) < wanted) return;
  const auto options = deps_.options.Get();
  auto chunk = records.TakeCompleteRecords(options->mapped_file_size_commit_log, RecordCrcOf(*options));
  if (!chunk.ok()) return EndRepair(chunk.status());
  if (!chunk->has_value()) return;
  deps_.store.self_repair().ReplaceRecords(
      **std::move(chunk), [&log = deps_.env.log()](Result<Done> replaced) {
        if (!replaced.ok() && replaced.status().code() != StatusCode::kCancelled)
          LogFailedRepair(log, replaced.status());
      });
  EndRepair({});
}

void EpochHandshake::EndRepair(const Status& failure) {
  if (!failure.ok()) LogFailedRepair(deps_.env.log(), failure);
  next_repair_ = deps_.env.clock().Monotonic() + repair_back_off_;
  session_.Reconnect(Duration(0));
}

// --- incoming frames

size_t EpochHandshake::OnInput(std::string_view input) {
  last_heard_.store(session_.last_read(), std::memory_order_relaxed);
  std::string& pending = session_.records().pending;
  if (pending.capacity() < input.size()) pending.reserve(pending.size() + input.size());
  size_t consumed = 0;
  while (session_.connected() && consumed < input.size()) {
    const size_t more = ConsumeFrame(input.substr(consumed));
    if (more == 0) break;
    consumed += more;
  }
  if (stream_.phase == Phase::kFollowing) session_.StoreRecords();
  if (stream_.phase == Phase::kRepairing && session_.connected()) ContinueRepair();
  if (session_.connected()) OnProgress();
  return consumed;
}

size_t EpochHandshake::ConsumeFrame(std::string_view input) {
  if (stream_.body_left > 0) {
    const std::string_view body = input.substr(0, static_cast<size_t>(stream_.body_left));
    stream_.body_left -= static_cast<int32_t>(body.size());
    session_.records().pending += body;
    if (stream_.phase == Phase::kVerifyingRecord) VerifyRecord();
    return body.size();
  }
  if (const auto level = DecodeLevelFrame(input)) return session_.OnSourceLevel(*level) ? kHaHeaderBytes : 0;
  auto decoded = DecodeMasterFrame(input);
  if (!decoded.ok()) session_.Fail(decoded.status().text());
  if (!decoded.ok() || !decoded->has_value()) return 0;
  auto* handshake = std::get_if<MasterHandshake>(&(*decoded)->frame);
  if ((handshake != nullptr) != (stream_.phase == Phase::kHandshake) ||
      stream_.phase == Phase::kWaitingForDisk || stream_.phase == Phase::kUnableToSave) {
    session_.Fail("unexpected frame from the master");
  } else if (handshake != nullptr) {
    stream_.master = std::move(*handshake);
    PlanResync();
  } else {
    OnChunk(std::get<EpochChunkHeader>((*decoded)->frame));
  }
  return (*decoded)->bytes;
}

void EpochHandshake::OnChunk(const EpochChunkHeader& chunk) {
  if (!std::exchange(stream_.chunk_received, true)) OnFirstChunk(chunk);
  if (!session_.connected()) return;
  const LogOffset position = session_.records().begin + std::ssize(session_.records().pending);
  if (chunk.offset != position) {
    return session_.Fail(
        StrCat("the stream jumps from log offset ", position.value, " to ", chunk.offset.value));
  }
  // An Apache master keeps its connections open when it is re-elected.
  if (chunk.epoch.number > stream_.master.history.last()) return session_.Reconnect(Duration(0));
  stream_.body_left = chunk.body_bytes;
  stream_.confirmed = chunk.confirmed;
}

void EpochHandshake::OnFirstChunk(const EpochChunkHeader& chunk) {
  const LogOffset requested = session_.records().begin;
  const LogOffset stored_end =
      stream_.phase == Phase::kVerifyingRecord ? stream_.common_end : deps_.store.watermarks().appended;
  locate_log_start_ = false;
  if (chunk.offset > stored_end)
    return session_.ResetLogTo(chunk.offset, "the master's log begins after the end of the common history");
  if (stream_.phase == Phase::kLocatingLogStart) return session_.Reconnect(kEpochBackoffMax);
  if (stream_.phase == Phase::kRepairing) {
    if (chunk.offset != requested) EndRepair({StatusCode::kNotFound, "the master has deleted that segment"});
    return;
  }
  if (chunk.offset > requested) {
    record_verified_ =
        true;  // The master has deleted the record to compare, and its log begins directly after it.
    return session_.Reconnect(Duration(0));
  }
  // An Apache master sends only heartbeats if it has deleted the requested offset.
  locate_log_start_ =
      !master_->epoch && chunk.body_bytes == 0 && requested < stream_.master.log_end && requested.value > 0;
  if (locate_log_start_) session_.Reconnect(Duration(0));
}

void EpochHandshake::OnProgress() {
  if (stream_.phase != Phase::kFollowing) return;
  store::ReplicatedLog& log = deps_.store.replication();
  const LogOffset stored_end = log.ackable();
  if (stored_end > session_.reported()) {
    ReportOffset(stored_end);
    session_.ResetBackoff();
    deps_.loop.ExpectEventWithin(kHaBusyPollTime);
  }
  log.Confirm(std::min(stream_.confirmed, stored_end));
  if (stored_end >= stream_.master.log_end) reached_master_end_.store(true, std::memory_order_relaxed);
}

void EpochHandshake::OnTick(MonoTime now) {
  if (!session_.connected()) return;
  if (stream_.phase == Phase::kUnableToSave) {
    if (now - session_.last_write() >= kEpochSaveRetryDelay) session_.Reconnect(Duration(0));
    return;
  }
  const auto options = deps_.options.Get();
  // OrbitMQ masters send ten heartbeats per second; Apache masters send one every five seconds.
  const Duration timeout =
      master_->epoch ? 2 * options->controller_heartbeat_timeout : options->ha_housekeeping_interval;
  if (session_.paused() || stream_.phase == Phase::kWaitingForDisk) session_.ResetLastRead();
  if (now - session_.last_read() > timeout)
    return session_.Fail("timed out waiting for data from the master");
  if (stream_.phase == Phase::kRepairing && now > stream_.repair_deadline)
    return EndRepair({StatusCode::kTimeout, "the master has not sent it"});
  if (stream_.phase == Phase::kFollowing && RecordToRepair()) {
    record_verified_ = true;  // See BeginRepair.
    return session_.Reconnect(Duration(0));
  }
  const bool idle = now - session_.last_write() >= options->ha_send_heartbeat_interval;
  if (stream_.phase == Phase::kFollowing && idle) ReportOffset(session_.reported());
}

void EpochHandshake::SetState(HaSlaveState state, std::string activity) {
  session_.SetState(state, state == HaSlaveState::kFollowing, std::move(activity));
}

void EpochHandshake::AddStatus(HaSlaveStatus& status) const {
  status.reached_master_end = reached_master_end_.load();
  if (const MonoTime last_heard = last_heard_.load(); last_heard != kNever) status.last_heard = last_heard;
}

}  // namespace orbitmq::broker
