// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/ha_master.h"

#include <algorithm>
#include <utility>

#include "broker/replication/ha_frames.h"
#include "broker/replication/ha_master_session.h"
#include "common/base/injected_bug.h"
#include "common/base/strings.h"

namespace orbitmq::broker {
namespace {

// The most bytes that may be queued on a slave's connection.
constexpr size_t kWindowBytes = size_t{1} << 20;
constexpr Duration kTickEvery = std::chrono::milliseconds(100);
constexpr Duration kRateEvery = std::chrono::seconds(1);

int64_t MillisOf(Duration span) { return std::chrono::duration_cast<Millis>(span).count(); }

}  // namespace

HaMaster::HaMaster(Dependencies deps)
    : deps_(std::move(deps)),
      controller_mode_(deps_.options.Get()->enable_controller_mode),
      step_task_(deps_.loop, [this] {
        for (auto& session : sessions_) Pump(*session);
        // A master that is the only in-sync replica has no acknowledgements to wait for.
        if (term_) PublishProgress();
        return Progress::kIdle;
      }) {}

HaMaster::~HaMaster() = default;

Status HaMaster::Listen(const Endpoint& at) {
  auto accept = std::make_shared<UniqueFunction<void(std::unique_ptr<Connection>)>>(
      lifetime_.Guard([this](std::unique_ptr<Connection> connection) { Accept(std::move(connection)); }));
  auto listener = deps_.network.Listen({.address = at, .executors = {&deps_.loop}}, std::move(accept));
  if (!listener.ok()) return listener.status().Annotate("haListenPort");
  listener_ = *std::move(listener);
  return {};
}

void HaMaster::Start() {
  CHECK_ON(deps_.loop);
  serving_ = true;
  rejection_logged_ = false;
  PublishProgress();
}

void HaMaster::Lead(LeaderTerm::Options term) {
  CHECK_ON(deps_.loop);
  ORBITMQ_CHECK(controller_mode_ && !term_, "an elected master must end one term before it begins the next");
  const auto publish = [this] {
    PublishProgress();
    PublishReplicas();
  };
  term_.emplace(LeaderTerm::Dependencies{deps_.env, deps_.loop, deps_.store, deps_.options, publish},
                std::move(term));
  had_connection_.store(true);
  if (!ticking_) ArmTick();
  Start();
}

void HaMaster::UpdateInSyncSet(int32_t epoch, const proto::SyncStateSet& in_sync) {
  CHECK_ON(deps_.loop);
  if (!term_ || term_->history().last() != epoch) return;
  term_->UpdateInSyncSet(in_sync);
  PublishProgress();
}

// Also discards the slaves' acknowledgements, because their logs may be truncated before this broker leads
// again.
void HaMaster::Stop() {
  CHECK_ON(deps_.loop);
  serving_ = false;
  tick_.Cancel();
  ticking_ = false;
  sessions_.clear();
  term_.reset();
  replicated_ = {};
  PublishProgress();
  PublishReplicas();
}

// The timer runs only while there are connections or a term, so that a broker without slaves is not woken
// needlessly.
void HaMaster::ArmTick() {
  ticking_ = !sessions_.empty() || term_;
  if (!ticking_) return;
  tick_ = deps_.loop.PostAt(deps_.env.clock().Monotonic() + kTickEvery, [this] { Tick(); });
}

// Connections that have not requested records share a small quota of log lines, so that a port scanner cannot
// flood the log.
bool HaMaster::ShouldLog(const Session& session) {
  constexpr int kLinesPerPeriod = 20;
  if (unidentified_log_period_.Allows(deps_.env.clock())) unidentified_line_count_ = 0;
  return session.has_requested || ++unidentified_line_count_ <= kLinesPerPeriod;
}

void HaMaster::Accept(std::unique_ptr<Connection> connection) {
  CHECK_ON(deps_.loop);
  auto session = std::make_unique<Session>(*this, next_session_++, std::move(connection));
  session->last_heard = session->last_sent = session->progress_at = session->rate_since =
      session->catch_up_target_time = deps_.env.clock().Monotonic();
  if (serving_ && ShouldLog(*session)) {
    deps_.env.log().Info("slave connected", {{"slave", session->connection->remote().ToString()}});
  }
  had_connection_.store(true);
  Session& kept = *sessions_.emplace_back(std::move(session));
  if (!ticking_) ArmTick();
  kept.connection->Start(&kept);
}

size_t HaMaster::OnInput(Session& session, std::string_view input) {
  if (controller_mode_) return OnEpochInput(session, input);
  const auto newest = NewestHaReport(input);
  if (!newest || session.closing) return session.closing ? input.size() : 0;
  session.last_heard = deps_.env.clock().Monotonic();
  if (newest->value < 0) {
    Close(session, "the slave reported a negative offset");
    return input.size();
  }
  if (!session.has_requested && !OnRequest(session, {LoadBigEndian<int64_t>(input.data())}))
    return input.size();
  if (input.size() >= 2 * kHaReportBytes || session.has_requested) OnAck(session, *newest);
  if (!std::exchange(session.has_requested, true)) {
    PublishProgress();
    PublishReplicas();
  }
  if (session.near_end) ReportSecondCopy(session);
  Pump(session);
  return input.size() / kHaReportBytes * kHaReportBytes;
}

bool HaMaster::OnRequest(Session& session, LogOffset offset) {
  session.is_reader = (offset.value & kHaReaderFlag) != 0;
  offset.value &= ~kHaReaderFlag;
  if (!serving_ && !session.is_reader) {
    if (!std::exchange(rejection_logged_, true)) {
      deps_.env.log().Info("rejecting slaves while this broker is not the active master",
                           {{"slave", session.connection->remote().ToString()}});
    }
    CloseWithoutLogging(session);
    return false;
  }
  const store::Watermarks watermarks = deps_.store.watermarks();
  const int64_t segment = deps_.options.Get()->mapped_file_size_commit_log;
  session.requested_offset = session.next = offset;
  if (offset.value == 0) session.next = {watermarks.appended.value - watermarks.appended.value % segment};
  session.next = std::max(session.next, std::min(watermarks.min, watermarks.appended));
  session.ahead_of_master = offset > watermarks.appended;
  session.catch_up_target = watermarks.appended;
  const std::initializer_list<LogField> fields = {{"slave", session.connection->remote().ToString()},
                                                  {"requested", offset.value},
                                                  {"start", session.next.value},
                                                  {"log_end", watermarks.appended.value}};
  if (session.ahead_of_master) {
    deps_.env.log().Error(
        "a slave requested an offset beyond the end of the log; sending no records until it requests another",
        fields);
    SendHeartbeat(session);
  } else if (offset.value != 0 && session.next != offset) {
    deps_.env.log().Error("a slave requested a deleted offset; sending from the start of the log", fields);
  } else {
    deps_.env.log().Info(
        session.is_reader ? "a starting master is reading this log" : "slave started replicating", fields);
    // There is nothing to send at the end of the log. A heartbeat lets the slave know immediately.
    if (session.next == watermarks.appended) SendHeartbeat(session);
    session.near_end = offset == watermarks.appended && !session.is_reader;
  }
  return true;
}

void HaMaster::OnAck(Session& session, LogOffset offset) {
  const bool never_sent = offset > session.next && !BugInjected(Bug::kTrustAnyReport);
  if (session.is_reader || session.ahead_of_master || never_sent) return;
  if (offset > session.acked) session.progress_at = session.last_heard;
  session.acked = std::max(session.acked, offset);
  const LogOffset end = deps_.store.watermarks().appended;
  if (session.acked >= session.catch_up_target) {
    RequireAckIfCaughtUp(session);
    session.near_end =
        session.acked >= end || session.last_heard - session.catch_up_target_time <= kJoinLagMax;
    session.catch_up_target = end;
    session.catch_up_target_time = deps_.env.clock().Monotonic();
  }
  PublishProgress();
  BusyPollBriefly();
}

size_t HaMaster::OnEpochInput(Session& session, std::string_view input) {
  size_t consumed = 0;
  while (!session.closing) {
    const auto decoded = DecodeSlaveFrame(input.substr(consumed));
    if (!decoded.ok()) Close(session, decoded.status().text());
    if (!decoded.ok() || !decoded->has_value()) break;
    const SlaveFrame& found = **decoded;
    consumed += found.bytes;
    session.last_heard = deps_.env.clock().Monotonic();
    if (const auto* handshake = std::get_if<SlaveHandshake>(&found.frame)) {
      OnHandshake(session, *handshake);
    } else if (session.has_requested) {
      OnEpochAck(session, std::get<LogOffset>(found.frame));
    } else {
      OnEpochRequest(session, std::get<LogOffset>(found.frame));
    }
  }
  if (session.closing) return input.size();
  PublishProgress();
  Pump(session);
  return consumed;
}

void HaMaster::OnHandshake(Session& session, const SlaveHandshake& handshake) {
  if (term_) term_->Heard(handshake.id, session.last_heard);
  if (!term_ || isolated_.load()) return CloseWithoutLogging(session);
  if (session.handshake) return;  // An Apache slave repeats it if the response is slow.
  if (handshake.id <= 0 || handshake.id == term_->self()) {
    return Close(session, StrCat("invalid slave id ", handshake.id));
  }
  for (const auto& other : sessions_) {
    if (other->handshake && other->handshake->id == handshake.id) Close(*other, "the slave reconnected");
  }
  session.handshake = handshake;
  Write(session,
        {Bytes(EncodeEpochFrame(MasterHandshake{deps_.store.watermarks().appended, term_->history()}))});
}

// The slave has truncated its log to the common history, so it has everything below `offset`.
void HaMaster::OnEpochRequest(Session& session, LogOffset offset) {
  if (!session.handshake) return Close(session, "the slave requested the log before the handshake");
  const store::Watermarks watermarks = deps_.store.watermarks();
  if (offset > watermarks.appended)
    return Close(session, "the slave requested an offset beyond the end of the log");
  session.has_requested = true;
  session.requested_offset = session.acked = session.next = offset;
  if (offset.value == 0 && session.handshake->from_last_file) {
    session.next = {watermarks.appended.value -
                    watermarks.appended.value % deps_.options.Get()->mapped_file_size_commit_log};
  }
  session.next = std::max(session.next, watermarks.min);
  session.catch_up_target = watermarks.appended;
  deps_.env.log().Info("slave started replicating", {{"slave", session.connection->remote().ToString()},
                                                     {"id", session.handshake->id},
                                                     {"requested", offset.value},
                                                     {"log_end", watermarks.appended.value}});
  term_->Connected(*session.handshake, offset);
  if (session.next >= SendableEnd(session)) SendHeartbeat(session);
  term_->ReviewMembership();
  PublishReplicas();
}

void HaMaster::OnEpochAck(Session& session, LogOffset offset) {
  term_->Heard(session.handshake->id, session.last_heard);
  if (offset > session.next) return;  // That offset was never sent.
  session.acked = std::max(session.acked, offset);
  if (session.acked >= session.catch_up_target) {
    session.catch_up_target = SendableEnd(session);
    session.catch_up_target_time = deps_.env.clock().Monotonic();
  }
  term_->Acked(session.handshake->id, offset);
  BusyPollBriefly();
}

void HaMaster::ReportDisconnectToTerm(const Session& session) {
  if (term_ && session.has_requested && !session.closing) term_->Disconnected(session.handshake->id);
}

void HaMaster::RequireAckIfCaughtUp(Session& session) {
  if (session.ack_required || session.acked < replicated_) return;
  session.ack_required = true;
  deps_.env.log().Info("a slave has caught up",
                       {{"slave", session.connection->remote().ToString()}, {"acked", session.acked.value}});
}

void HaMaster::ReportSecondCopy(Session& session) {
  const bool due = deps_.options.Get()->second_copy == SecondCopy::kNone;
  if (!std::exchange(session.reported_as_second_copy, due) && due) deps_.on_second_copy();
}

void HaMaster::StopRequiringAckIfSlow(Session& session, MonoTime now) {
  const LogOffset end = deps_.store.watermarks().appended;
  if (session.acked >= end) {
    session.catch_up_target = end;
    session.catch_up_target_time = session.progress_at = now;
    return;
  }
  if (!session.ack_required ||
      now - session.catch_up_target_time <= deps_.options.Get()->ha_max_time_slave_not_catchup) {
    return;
  }
  session.ack_required = false;
  deps_.env.log().Warn("a slave has not caught up for haMaxTimeSlaveNotCatchup",
                       {{"slave", session.connection->remote().ToString()},
                        {"acked", session.acked.value},
                        {"log_end", end.value}});
}

bool HaMaster::MayPump(const Session& session) const {
  if (!session.has_requested || session.ahead_of_master || session.closing || session.reading) return false;
  if (session.connection->PendingBytes() >= kWindowBytes) return false;
  const auto options = deps_.options.Get();
  return !options->ha_flow_control_enable || session.rate_bytes < options->max_ha_transfer_byte_in_second;
}

void HaMaster::Pump(Session& session) {
  store::ReplicatedLog& log = deps_.store.replication();
  while (MayPump(session)) {
    const LogOffset min = deps_.store.watermarks().min;
    if (session.next < min) session.next = min;  // Retention has deleted that part in the meantime.
    const Chunk chunk = NextChunk(session);
    if (chunk.bytes == 0) return;
    if (!log.CanReadFromMemory(chunk.at)) return ReadCold(session, chunk);
    auto bytes = log.ReadLog(chunk.at, chunk.bytes);
    if (!bytes.ok()) return Close(session, bytes.status().text());
    if (bytes->view().empty()) return;
    Send(session, chunk, *bytes);
  }
}

LogOffset HaMaster::SendableEnd(const Session& session) const {
  if (term_ && term_->ShipsUnflushedTo(*session.handshake)) return deps_.store.watermarks().appended;
  return deps_.store.replication().ackable();
}

HaMaster::Chunk HaMaster::NextChunk(const Session& session) const {
  const auto batch = static_cast<size_t>(deps_.options.Get()->ha_transfer_batch_size);
  LogOffset end = SendableEnd(session);
  if (term_) end = std::min(end, term_->history().At(session.next).end);
  return {session.next, end, session.chunker.BytesToRead(session.next, end, batch)};
}

void HaMaster::ReadCold(Session& session, const Chunk& chunk) {
  session.reading = true;
  auto send = [this, number = session.number, chunk](const Result<Bytes>& bytes) {
    for (auto& other : sessions_) {
      if (other->number != number) continue;
      other->reading = false;
      // kNotFound: the chunk was deleted in the meantime, and Pump resumes at the start of the log. Any other
      // error closes the connection, because a retry would fail immediately.
      if (!bytes.ok() && bytes.status().code() != StatusCode::kNotFound) {
        return Close(*other, bytes.status().ToString());
      }
      if (bytes.ok()) Send(*other, chunk, *bytes);
      return Pump(*other);
    }
  };
  deps_.reader.Post([this, chunk, done = lifetime_.GuardOn(deps_.loop, std::move(send))]() mutable {
    done(deps_.store.replication().ReadLog(chunk.at, chunk.bytes));
  });
}

void HaMaster::Send(Session& session, const Chunk& chunk, const Bytes& read) {
  const size_t count = session.chunker.BytesToSend(chunk.at, chunk.end, chunk.bytes, read.view());
  if (count == 0) return;
  BytesChain chain;
  const auto body_bytes = static_cast<int32_t>(count);
  chain.emplace_back(term_ ? term_->FrameHeader(session.next, body_bytes)
                           : EncodeHaHeader({session.next, body_bytes}));
  chain.push_back(read.Slice(0, count));
  ORBITMQ_DCHECK(session.acked <= session.next || BugInjected(Bug::kTrustAnyReport),
                 "only what was sent counts as acknowledged");
  session.next += static_cast<int64_t>(count);
  session.rate_bytes += static_cast<int64_t>(count);
  session.last_sent = deps_.env.clock().Monotonic();
  Write(session, std::move(chain));
  BusyPollBriefly();
}

void HaMaster::Write(Session& session, BytesChain frame) {
  const int32_t level = deps_.format_level.active();
  if (std::exchange(session.announced_level, level) != level)
    frame.insert(frame.begin(), Bytes(EncodeLevelFrame(level)));
  session.connection->Write(std::move(frame));
}

// The slave's acknowledgement, or the waiting producer's next message, is expected shortly. If producers do
// not wait for slaves, the wake-up latency does not matter.
void HaMaster::BusyPollBriefly() {
  if (InSyncReplicas(*deps_.options.Get()) > 1) deps_.loop.ExpectEventWithin(kHaBusyPollTime);
}

void HaMaster::SendHeartbeat(Session& session) {
  BytesChain chain;
  chain.emplace_back(term_ ? term_->FrameHeader(session.next, 0) : EncodeHaHeader({session.next, 0}));
  session.last_sent = deps_.env.clock().Monotonic();
  Write(session, std::move(chain));
}

void HaMaster::Close(Session& session, std::string_view why) {
  if (session.closing) return;
  if (ShouldLog(session)) {
    deps_.env.log().Warn("closing a slave connection",
                         {{"slave", session.connection->remote().ToString()}, {"reason", std::string(why)}});
  }
  CloseWithoutLogging(session);
}

void HaMaster::CloseWithoutLogging(Session& session) {
  ReportDisconnectToTerm(session);
  session.closing = true;
  deps_.loop.Post(lifetime_.Guard([this, number = session.number] {
    sessions_.remove_if([number](const auto& other) { return other->number == number; });
    PublishProgress();
  }));
}

void HaMaster::OnSessionClosed(Session* session, const Status& why) {
  const std::string slave = session->connection->remote().ToString();
  const bool should_log = ShouldLog(*session);
  if (should_log && why.code() == StatusCode::kPermissionDenied) {
    deps_.env.log().Warn("rejected a slave connection", {{"slave", slave}, {"reason", why.ToString()}});
  } else if (should_log) {
    const std::string text = why.ok() ? "the slave closed the connection" : why.ToString();
    deps_.env.log().Info("slave disconnected",
                         {{"slave", slave}, {"acked", session->acked.value}, {"reason", text}});
  }
  ReportDisconnectToTerm(*session);
  sessions_.remove_if([session](const auto& other) { return other.get() == session; });
  PublishProgress();
  PublishReplicas();
}

void HaMaster::Tick() {
  CHECK_ON(deps_.loop);
  const MonoTime now = deps_.env.clock().Monotonic();
  const auto options = deps_.options.Get();
  // An elected master sends frequent heartbeats, so that its slaves can report its failure to the controller
  // quickly.
  const Duration heartbeat_interval = term_ ? kTickEvery / 2 : options->ha_send_heartbeat_interval;
  for (auto& session : sessions_) {
    if (session->closing) continue;
    if (now - session->rate_since >= kRateEvery) {
      const int64_t ms = std::max<int64_t>(1, MillisOf(now - session->rate_since));
      session->bytes_per_second = session->rate_bytes * 1000 / ms;
      session->rate_bytes = 0;
      session->rate_since = now;
    }
    if (now - session->last_heard > options->ha_housekeeping_interval) {
      Close(*session, "no data from the slave within haHousekeepingInterval");
      continue;
    }
    if (term_ && session->handshake && isolated_.load()) {
      Close(*session, "this master is isolated");
      continue;
    }
    // No heartbeat while a chunk is being read, because it would signal that no data follows.
    const bool may_heartbeat = session->has_requested && !session->reading;
    if (may_heartbeat && now - session->last_sent >= heartbeat_interval) SendHeartbeat(*session);
    if (!term_) StopRequiringAckIfSlow(*session, now);
    Pump(*session);
  }
  if (term_) term_->ReviewMembership();
  PublishProgress();
  PublishReplicas();
  if (drain_ != nullptr && now >= drain_->until) {
    deps_.env.log().Warn("timed out waiting for slaves to fetch the log tail");
    std::exchange(drain_, nullptr)->done(Done{});
  }
  ArmTick();
}

bool HaMaster::InSync(const Session& session, LogOffset end) const {
  if (term_) return term_->InSync(session.handshake->id);
  const LogOffset stored_end = std::max(session.acked, session.requested_offset);
  return session.has_requested && !session.is_reader && !session.closing && !session.ahead_of_master &&
         end - stored_end < deps_.options.Get()->ha_max_gap_not_in_sync;
}

HaMaster::GroupProgress HaMaster::StaticGroupProgress() const {
  const LogOffset end = deps_.store.watermarks().appended;
  const auto options = deps_.options.Get();
  int32_t in_sync = 1;
  // A consumer that is ahead of the slaves would skip messages if one of them were promoted.
  const bool holds_back = InSyncReplicas(*options) > 1;
  const MonoTime now = deps_.env.clock().Monotonic();
  std::vector<LogOffset> acks;       // The offsets of the slaves that SYNC_MASTER waits for.
  std::vector<LogOffset> advancing;  // Those of them that are not stalled.
  LogOffset min_acked = end;         // The minimum over all in-sync slaves.
  for (const auto& session : sessions_) {
    if (!InSync(*session, end)) continue;
    ++in_sync;
    min_acked = std::min(min_acked, session->acked);
    if (!session->ack_required && options->all_ack_in_sync_state_set) continue;
    acks.push_back(session->acked);
    if (holds_back && now - session->progress_at <= options->ha_max_time_slave_not_catchup)
      advancing.push_back(session->acked);
  }
  store::ReplicaProgress progress{
      .in_sync = in_sync,
      .replicated = OffsetOfEnoughSlaves(std::move(acks), *options).value_or(LogOffset{})};
  if (in_sync > 1) progress.fully_replicated = min_acked;
  if (holds_back)
    progress.deliverable =
        OffsetOfEnoughSlaves(std::move(advancing), *options).value_or(LogOffset{INT64_MAX});
  return {progress, min_acked >= end};
}

HaMaster::GroupProgress HaMaster::ElectedGroupProgress() {
  if (!term_) return {.progress = {}, .drained = true};
  const LeaderTerm::Confirmed confirmed = term_->Confirm();
  const bool drained = drain_ != nullptr && deps_.store.stats().append_queue_bytes == 0 &&
                       confirmed.end >= deps_.store.watermarks().appended;
  return {confirmed.progress, drained};
}

void HaMaster::PublishProgress() {
  CHECK_ON(deps_.loop);
  const auto [progress, drained] = controller_mode_ ? ElectedGroupProgress() : StaticGroupProgress();
  replicated_ = std::max(replicated_, progress.replicated);
  deps_.store.replication().SetReplicaProgress(progress);
  if (drain_ != nullptr && drained) std::exchange(drain_, nullptr)->done(Done{});
  const MutexLock lock(mutex_);
  status_.leads_epoch = term_.has_value();
  status_.in_sync_count = progress.in_sync;
  status_.replicated = replicated_;
  // The next tick updates the rest of each replica's state.
  auto shown = status_.replicas.begin();
  for (const auto& session : sessions_) {
    if (shown == status_.replicas.end()) break;
    if (shown->connection != session->number) continue;
    shown->acked = session->acked;
    shown->sent = session->next;
    ++shown;
  }
}

void HaMaster::PublishReplicas() {
  const LogOffset end = deps_.store.watermarks().appended;
  const MonoTime now = deps_.env.clock().Monotonic();
  std::vector<HaReplica> replicas;
  for (const auto& session : sessions_) {
    if (!session->has_requested || session->is_reader || session->closing) continue;
    HaReplica& replica = replicas.emplace_back();
    replica.connection = session->number;
    replica.address = session->connection->remote().ToString();
    replica.requested = session->requested_offset;
    replica.sent = session->next;
    replica.acked = session->acked;
    replica.lag_ms = session->acked >= end ? 0 : MillisOf(now - session->catch_up_target_time);
    replica.bytes_per_second = session->bytes_per_second;
    replica.in_sync = InSync(*session, end);
    replica.ack_required = term_ ? replica.in_sync : session->ack_required;
  }
  const MutexLock lock(mutex_);
  status_.in_sync_contact_at = term_ ? term_->LastContact() : MonoTime{};
  status_.replicas = std::move(replicas);
}

void HaMaster::AwaitSlaves(Duration timeout, Completion<Done> done) {
  deps_.loop.Post([this, timeout, d = std::move(done)]() mutable {
    drain_ = std::make_unique<Drain>(Drain{deps_.env.clock().Monotonic() + timeout, std::move(d)});
    PublishProgress();
  });
}

void HaMaster::AddStatus(HaStatus& status) const {
  const MutexLock lock(mutex_);
  status = status_;
  status.master = true;
  status.log_end = deps_.store.watermarks().appended;
  for (HaReplica& replica : status.replicas) {
    replica.lag_bytes = std::max<int64_t>(0, status.log_end - replica.acked);
    if (replica.lag_bytes == 0) replica.lag_ms = 0;
  }
}

}  // namespace orbitmq::broker
