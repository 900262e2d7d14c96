// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/offset_handshake.h"

#include <algorithm>
#include <utility>

#include "broker/config/advertised_address.h"
#include "broker/replication/ha_frames.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"

namespace orbitmq::broker {
namespace {

// How far before the end of its log a slave begins to compare.
constexpr int64_t kCompareBytes = int64_t{1} << 20;
constexpr int64_t kCompareStepBytes = int64_t{1} << 20;
constexpr Duration kOffsetConnectTimeout = std::chrono::seconds(3);
constexpr Duration kBackOffMin = std::chrono::milliseconds(100);
constexpr Duration kBackOffMax = std::chrono::seconds(2);
// The interval between comparisons with a master whose log has no record in common with the local log.
constexpr Duration kDivergedRetryDelay = std::chrono::seconds(10);
// A busy master sends data continuously; an idle one sends only a heartbeat every haSendHeartbeatInterval.
constexpr Duration kRecentInputWindow = std::chrono::seconds(1);
constexpr std::string_view kLastFileOnly =
    "the master serves only its last segment, so older messages are not copied";

}  // namespace

OffsetHandshake::OffsetHandshake(ReplicaSession& session) : session_(session), deps_(session.deps()) {
  session.Attach(*this);
}

void OffsetHandshake::Start() {
  following_ = true;
  SetMaster({});
}

void OffsetHandshake::OnStopped() {
  following_ = chunk_rejected_ = diverged_ = false;
  peer_read_.reset();
  EndProbe(MasterLiveness::kUnresponsive);
  SetState(HaSlaveState::kWaitingForAddress);
}

void OffsetHandshake::SetMaster(const std::string& address) {
  if (!following_) return;
  const std::string fixed = deps_.options.Get()->ha_master_address;
  const std::string& wanted = fixed.empty() ? address : fixed;
  // Without a new address, keep the old one: a master that is briefly down usually returns at the same
  // address.
  if (wanted.empty() || wanted == session_.address()) return;
  deps_.env.log().Info("the master's replication address changed", {{"master", wanted}});
  diverged_ = false;
  ResetRequest();
  session_.Start(wanted);
}

void OffsetHandshake::SetState(HaSlaveState state) {
  state_ = state;
  if (state == HaSlaveState::kFollowing || state == HaSlaveState::kResyncing) diverged_ = false;
  session_.SetState(diverged_ ? HaSlaveState::kDiverged : state,
                    state == HaSlaveState::kFollowing || (session_.connected() && stream_.overlap_matches));
}

// --- connections

OffsetHandshake::Settings OffsetHandshake::settings() const {
  return {.connect_timeout = kOffsetConnectTimeout, .backoff_min = kBackOffMin, .backoff_max = kBackOffMax};
}

bool OffsetHandshake::MayAppend() const {
  return peer_read_ == nullptr || peer_read_->mode != PeerReadMode::kCompareOnly;
}

void OffsetHandshake::OnConnected() {
  stream_ = {};
  PlanRequest();
}

void OffsetHandshake::OnDisconnected() {
  if (!session_.address().empty() && !session_.truncating()) SetState(HaSlaveState::kConnecting);
}

void OffsetHandshake::OnFailure(ReplicaSession::Failure failure, std::string_view why) {
  using Failure = ReplicaSession::Failure;
  ResetRequest();  // The next connection may reach a different master.
  Logger& log = deps_.env.log();
  const std::initializer_list<LogField> fields = {{"master", session_.address()}, {"reason", why}};
  switch (failure) {
    case Failure::kConnect:
      if (!session_.failing()) log.Warn("cannot connect to the master's replication port; retrying", fields);
      return EndProbe(MasterLiveness::kUnresponsive);
    case Failure::kClosed:
      if (!session_.failing()) log.Info("the master closed the connection; reconnecting", fields);
      if (on_master_lost_) on_master_lost_();
      return EndProbe(MasterLiveness::kUnresponsive);
    case Failure::kRejected:
      chunk_rejected_ = true;
      [[fallthrough]];
    case Failure::kProtocol:
      return log.Warn("closing the connection to the master", fields);
    case Failure::kSave:
      return log.Error("cannot replicate until the offsets are saved; check the disk", fields);
    case Failure::kTruncation:
      return log.Error("failed to truncate the log", fields);
  }
}

template <class Work, class Then>
void OffsetHandshake::RunOnReader(Work work, Then then) {
  stream_.busy = true;
  session_.RunOnReader(std::move(work), [this, then = std::move(then)](auto result) {
    stream_.busy = false;
    then(std::move(result));
  });
}

// --- the liveness probe before a promotion

void OffsetHandshake::ProbeMaster(Duration timeout, Completion<MasterLiveness> done) {
  if (!session_.connected()) return done(MasterLiveness::kUnresponsive);
  const MonoTime now = deps_.env.clock().Monotonic();
  const bool just_heard = stream_.received_input && now - session_.last_read() < kRecentInputWindow;
  // If the slave has paused reading, the lack of data is not the master's fault.
  if (session_.paused() || probe_ != nullptr || just_heard) return done(MasterLiveness::kAlive);
  probe_ = std::make_unique<Probe>(Probe{now + timeout, std::move(done)});
  ResetRequest();
  session_.Reconnect(Duration(0));
}

void OffsetHandshake::EndProbe(MasterLiveness liveness) {
  if (probe_ != nullptr) std::exchange(probe_, nullptr)->done(liveness);
}

// --- a master reads a slave's log before it leads

void OffsetHandshake::ReadPeerLog(PeerLog peer, PeerReadMode mode, Duration timeout,
                                  Completion<LogRelation> done) {
  ResetRequest();
  const MonoTime until = deps_.env.clock().Monotonic() + timeout;
  peer_read_ = std::make_unique<PeerRead>(PeerRead{std::move(peer), mode, timeout, until, std::move(done)});
  session_.Start(peer_read_->peer.ha_address);
}

// Finishes in a later task, because the caller is still using the connection. Nothing more is read from it.
void OffsetHandshake::FinishPeerRead(Result<LogRelation> result) {
  stream_.busy = true;
  deps_.loop.Post(lifetime_.Guard([this, result = std::move(result)]() mutable {
    if (peer_read_ == nullptr) return;
    Completion<LogRelation> done = std::move(peer_read_->done);
    session_.Stop();
    done(std::move(result));
  }));
}

// --- requesting the log

void OffsetHandshake::ResetRequest() {
  next_request_ = RequestKind::kRecentRecord;
  compare_distance_ = kCompareBytes;
  accept_last_file_ = false;
}

void OffsetHandshake::PlanRequest() {
  const store::Watermarks watermarks = deps_.store.watermarks();
  stream_.end = watermarks.appended;
  // Compare only the range that both logs cover.
  if (peer_read_ != nullptr) stream_.end = std::min(stream_.end, peer_read_->peer.end);
  if (stream_.end.value == 0 && next_request_ == RequestKind::kRecentRecord)
    next_request_ = RequestKind::kLastFile;
  SetState(HaSlaveState::kComparing);
  stream_.compare_from = watermarks.min;
  if (next_request_ == RequestKind::kLastFile) return SendRequest({0});
  if (next_request_ == RequestKind::kByteOne) return SendRequest({1});
  if (BugInjected(Bug::kNoDivergenceCheck)) return SendRequest(stream_.compare_from = stream_.end);
  // Do not request an offset beyond the reportable one, because an Apache master also treats the request as
  // an acknowledgement.
  const LogOffset ackable = deps_.store.replication().ackable();
  // If the last comparison found no common record, resume where it stopped, at the start of the log.
  if (diverged_) compare_distance_ = stream_.end - watermarks.min;
  const int64_t beyond = watermarks.appended - stream_.end;
  const int64_t distance = beyond + std::max(compare_distance_, stream_.end - std::min(stream_.end, ackable));
  RunOnReader([&log = deps_.store.replication(), distance] { return log.FindRecordBeforeEnd(distance); },
              [this](const Result<LogOffset>& found) {
                if (!found.ok()) return session_.Fail(found.status().text());
                stream_.compare_from =
                    peer_read_ == nullptr ? *found : std::max(*found, peer_read_->peer.begin);
                SendRequest(std::max(stream_.compare_from, LogOffset{1}));
              });
}

void OffsetHandshake::SendRequest(LogOffset from) {
  stream_.position = from;
  stream_.requested = true;
  const bool flagged = peer_read_ != nullptr && peer_read_->peer.needs_reader_flag;
  session_.ReportOffset(from, EncodeHaReport(flagged ? LogOffset{from.value | kHaReaderFlag} : from));
  Pump();
}

// A heartbeat means that the master has nothing to send at the requested offset.
void OffsetHandshake::OnHeartbeat() {
  if (peer_read_ != nullptr) return;  // The peer has reported its log range, so the data will arrive.
  const store::Watermarks watermarks = deps_.store.watermarks();
  const bool empty = watermarks.appended == watermarks.min;
  if (empty && watermarks.min.value > 0 && next_request_ == RequestKind::kRecentRecord &&
      !stream_.received_log_data) {
    // The master's log either ends exactly here or lies entirely before this empty log. The start of its last
    // segment distinguishes the two cases.
    next_request_ = RequestKind::kLastFile;
    return session_.Reconnect(Duration(0));
  }
  if (stream_.received_log_data || (empty && next_request_ != RequestKind::kByteOne) ||
      next_request_ == RequestKind::kLastFile) {
    if (empty && next_request_ != RequestKind::kByteOne) SetState(HaSlaveState::kFollowing);
    if (state_ == HaSlaveState::kComparing && !empty && !stream_.ahead_logged) {
      stream_.ahead_logged = true;
      deps_.env.log().Error(
          "this slave has records that its master lacks; keeping them until the master writes other records "
          "at those offsets, and then saving a copy",
          {{"master", session_.address()},
           {"master_end", stream_.position.value},
           {"own_end", watermarks.appended.value}});
    }
    return;
  }
  if (next_request_ == RequestKind::kByteOne) {
    next_request_ = RequestKind::kLastFile;
    accept_last_file_ = true;
  } else if (stream_.compare_from > watermarks.min) {
    compare_distance_ = std::min(compare_distance_ * 2, stream_.end - watermarks.min);
  } else {
    next_request_ = RequestKind::kLastFile;
  }
  session_.Reconnect(Duration(0));
}

void OffsetHandshake::OnFirstData(LogOffset offset) {
  stream_.received_log_data = true;
  const store::Watermarks watermarks = deps_.store.watermarks();
  if (watermarks.appended.value == 0) {
    if (offset.value == 0 || (offset.value == 1 && next_request_ == RequestKind::kByteOne)) {
      session_.records().pending.assign(static_cast<size_t>(offset.value), '\0');
      session_.records().begin = {0};
      stream_.position = offset;
      ResetRequest();
      return SetState(HaSlaveState::kFollowing);
    }
    if (next_request_ == RequestKind::kLastFile && !accept_last_file_) {
      next_request_ = RequestKind::kByteOne;
      return session_.Reconnect(Duration(0));
    }
    return ApplyMatch({.relation = LogRelation::kExpired,
                       .at = offset,
                       .why = accept_last_file_ ? kLastFileOnly : "the master's log begins at this offset"});
  }
  if (offset < watermarks.min && watermarks.appended == watermarks.min) {
    return ApplyMatch(
        {.relation = LogRelation::kExpired, .why = "the master's log precedes this slave's empty log"});
  }
  if (offset > watermarks.appended) {
    return ApplyMatch({.relation = LogRelation::kExpired,
                       .at = offset,
                       .why = "this slave's log ends before the master's begins"});
  }
  if (offset < watermarks.min) {
    return ApplyMatch(
        {.relation = LogRelation::kDiverged, .why = "the master's log ends before this slave's begins"});
  }
  stream_.start_moved_by_master = offset > stream_.position;
  if (offset != stream_.position) stream_.compare_from = stream_.position = offset;
  if (stream_.position >= stream_.end) {
    session_.records().begin = stream_.end;
    SetState(HaSlaveState::kFollowing);
  }
}

// --- incoming frames

size_t OffsetHandshake::OnInput(std::string_view input) {
  stream_.received_input = true;
  stream_.inbox.append(input);
  EndProbe(MasterLiveness::kAlive);
  Pump();
  return input.size();
}

void OffsetHandshake::Pump() {
  while (session_.connected() && stream_.requested && !stream_.busy) {
    if (stream_.body_left == 0 ? !ConsumeHeader() : stream_.input().empty()) break;
    if (session_.connected() && stream_.body_left > 0 && !stream_.input().empty()) ConsumeBody();
  }
  if (!session_.connected()) return;
  if (stream_.inbox_at > 0) {
    stream_.inbox.erase(0, stream_.inbox_at);
    stream_.inbox_at = 0;
  }
  ReportOffset(false);
}

// Returns false if the header is incomplete or the connection has closed.
bool OffsetHandshake::ConsumeHeader() {
  const std::string_view rest = stream_.input();
  if (rest.size() < kHaHeaderBytes) return false;
  if (const auto level = DecodeLevelFrame(rest)) {
    stream_.inbox_at += kHaHeaderBytes;
    return session_.OnSourceLevel(*level);
  }
  const auto header = DecodeHaHeader(rest);
  if (!header) {
    session_.Fail(
        "the peer does not use the HA protocol; check that haMasterAddress is a master's haListenPort");
    return false;
  }
  stream_.inbox_at += kHaHeaderBytes;
  if (header->body_bytes == 0) {
    OnHeartbeat();
    return session_.connected();
  }
  if (!stream_.received_log_data) OnFirstData(header->offset);
  if (!session_.connected()) return false;
  if (header->offset != stream_.position) {
    session_.Fail(
        StrCat("the stream jumps from log offset ", stream_.position.value, " to ", header->offset.value));
    return false;
  }
  stream_.body_left = header->body_bytes;
  return true;
}

void OffsetHandshake::ConsumeBody() {
  auto count = std::min<int64_t>(stream_.body_left, static_cast<int64_t>(stream_.input().size()));
  const bool comparing = state_ == HaSlaveState::kComparing;
  if (comparing) count = std::min({count, stream_.end - stream_.position, kCompareStepBytes});
  std::string bytes(stream_.input().substr(0, static_cast<size_t>(count)));
  stream_.inbox_at += static_cast<size_t>(count);
  stream_.body_left -= static_cast<int32_t>(count);
  if (comparing) {
    return RunOnReader(
        [&log = deps_.store.replication(), from = stream_.compare_from, begin = stream_.position,
         theirs = std::move(bytes)] { return CompareLog(log, from, theirs, begin); },
        [this](const LogComparison& found) { OnCompared(found); });
  }
  stream_.position += count;
  session_.records().pending += bytes;
  if (BugInjected(Bug::kReportUnwritten)) ReportOffset(false);
  session_.StoreRecords();
}

// --- comparing

void OffsetHandshake::OnCompared(const LogComparison& found) {
  // A read error is not a mismatch. If part of the local log was just deleted or is unreadable, that implies
  // nothing about the master's log.
  if (!found.read_error.ok()) return session_.Fail(found.read_error.ToString());
  if (!found.equal) return OnMismatch(found);
  if (std::exchange(diverged_, false)) {
    // There is now a common record, so this is a different master or the correct log has been restored. Start
    // again with the default request.
    ResetRequest();
    return session_.Reconnect(Duration(0));
  }
  stream_.position = found.to;
  stream_.overlap_matches = true;
  SetState(state_);
  if (stream_.position == stream_.end) ApplyMatch({.relation = LogRelation::kContinues});
  Pump();
}

void OffsetHandshake::OnMismatch(const LogComparison& found) {
  const std::initializer_list<LogField> fields = {{"other", session_.address()},
                                                  {"compared_from", found.from.value},
                                                  {"compared_to", found.to.value},
                                                  {"own_crc32", static_cast<uint64_t>(found.own_crc)},
                                                  {"other_crc32", static_cast<uint64_t>(found.master_crc)},
                                                  {"common_end", found.common_end.value},
                                                  {"own_end", stream_.end.value}};
  if (!diverged_) deps_.env.log().Warn("the other broker's log differs from the local log", fields);
  LogOffset min = deps_.store.watermarks().min;
  if (peer_read_ != nullptr) min = std::max(min, peer_read_->peer.begin);
  if (found.common_end > stream_.compare_from) {
    return ApplyMatch({.relation = LogRelation::kForked,
                       .at = found.common_end,
                       .last_record = found.last_record,
                       .why = {}});
  }
  if (stream_.compare_from > min && !stream_.start_moved_by_master) {
    compare_distance_ = std::min(compare_distance_ * 2, stream_.end - min);
    return session_.Reconnect(Duration(0));
  }
  ApplyMatch(
      {.relation = LogRelation::kDiverged, .why = "the logs differ from the first overlapping record"});
}

void OffsetHandshake::ApplyMatch(const LogMatch& match) {
  const bool fetches = peer_read_ != nullptr && peer_read_->mode == PeerReadMode::kFetchTail;
  if (peer_read_ != nullptr && !(fetches && match.relation == LogRelation::kContinues)) {
    return FinishPeerRead(match.relation);
  }
  switch (match.relation) {
    case LogRelation::kContinues:
      session_.records().begin = stream_.end;
      SetState(HaSlaveState::kFollowing);
      ResetRequest();
      if (!chunk_rejected_) session_.ResetBackoff();
      if (peer_read_ != nullptr) return;
      return deps_.env.log().Info("this slave's log matches its master's; following",
                                  {{"master", session_.address()},
                                   {"compared_from", stream_.compare_from.value},
                                   {"log_end", stream_.end.value}});
    case LogRelation::kForked:
      deps_.env.log().Error(
          "this slave's log differs from its master's; truncating it to the last common record",
          {{"master", session_.address()}, {"common_end", match.at.value}, {"own_end", stream_.end.value}});
      return session_.Truncate(match.at, match.last_record);
    case LogRelation::kExpired:
      return session_.ResetLogTo(match.at, match.why);
    case LogRelation::kDiverged:
      return HandleDivergedLog(match.why);
  }
}

// Keeps this slave's log, because it may be the only good copy, for example if the master lost its disk.
void OffsetHandshake::HandleDivergedLog(std::string_view why) {
  const store::Watermarks watermarks = deps_.store.watermarks();
  const auto options = deps_.options.Get();
  if (session_.MayDiscardLog() || BugInjected(Bug::kDropUnrelatedLog)) return session_.DiscardLog();
  if (!std::exchange(diverged_, true)) {
    const Endpoint own = AdvertisedEndpoint(*options, static_cast<uint16_t>(options->listen_port));
    deps_.env.log().Error(
        "this slave's log and its master's have no record in common; keeping the log and pausing replication "
        "until an operator chooses which log to keep",
        {{"master", session_.address()},
         {"reason", why},
         {"own_begin", watermarks.min.value},
         {"own_end", watermarks.appended.value},
         {"to_keep_slave_log", StrCat("stop the master, then run mqadmin switchMaster -b ",
                                      ShellWord(options->broker_name), " --force")},
         {"to_keep_master_log", StrCat("mqadmin updateBrokerConfig -b ", ShellWord(own.ToString()),
                                       " -k discardedLogEnd -v ", watermarks.appended.value)}});
  }
  ResetRequest();
  session_.Reconnect(kDivergedRetryDelay);
}

void OffsetHandshake::OnTruncating() {
  ResetRequest();
  SetState(HaSlaveState::kResyncing);
}

// --- following

void OffsetHandshake::OnStored() {
  chunk_rejected_ = false;
  session_.ResetBackoff();
  if (peer_read_ == nullptr) return;
  peer_read_->until = deps_.env.clock().Monotonic() + peer_read_->timeout;
  if (deps_.store.watermarks().appended >= peer_read_->peer.end) FinishPeerRead(LogRelation::kContinues);
}

void OffsetHandshake::ReportOffset(bool even_if_unchanged) {
  if (!session_.connected() || !stream_.requested) return;
  const LogOffset reported = session_.reported();
  const LogOffset ackable = deps_.store.replication().ackable();
  LogOffset value = reported;
  if (state_ == HaSlaveState::kFollowing && (stream_.received_log_data || reported.value > 0)) {
    value = std::max(reported, ackable);
    if (BugInjected(Bug::kReportUnwritten)) value = std::max(value, stream_.position);
  } else if (stream_.received_log_data) {
    value = std::max(reported, std::min({stream_.position, stream_.end, ackable}));
  }
  if (value == reported && !even_if_unchanged) return;
  session_.ReportOffset(value, EncodeHaReport(value));
  if (!even_if_unchanged) deps_.loop.ExpectEventWithin(kHaBusyPollTime);
}

void OffsetHandshake::OnTick(MonoTime now) {
  if (probe_ != nullptr && now >= probe_->until) {
    // If a slow local disk has delayed this slave's request, the lack of a response proves nothing.
    const bool requested = session_.connecting() || (session_.connected() && stream_.requested);
    EndProbe(requested ? MasterLiveness::kUnresponsive : MasterLiveness::kAlive);
  }
  if (peer_read_ != nullptr && now >= peer_read_->until) {
    return FinishPeerRead(
        Status(StatusCode::kTimeout, StrCat("timed out waiting for data from ", session_.address())));
  }
  if (!session_.connected()) return;
  const auto options = deps_.options.Get();
  if (now - session_.last_read() > options->ha_housekeeping_interval) {
    return session_.Fail("no data from the master within haHousekeepingInterval");
  }
  if (now - session_.last_write() >= options->ha_send_heartbeat_interval) ReportOffset(true);
}

}  // namespace orbitmq::broker
