// SPDX-License-Identifier: Apache-2.0
#include "broker/timer/timer_checkpoint.h"

#include <algorithm>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/crc32.h"
#include "common/base/limits.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/admin.h"
#include "remoting/rpc/replies.h"
#include "store/api/store_files.h"

namespace orbitmq::broker {
namespace {

constexpr size_t kCheckpointFileBytes = 4096;
// The offset of two fields that Apache's broker sets and OrbitMQ leaves zero.
constexpr size_t kCheckpointApacheFieldsAt = 8;
constexpr size_t kCheckpointOffsetAt = 24;

// Leaves the flushed position at 0, which makes Apache's broker rebuild its wheel from the entire timerlog.
std::string EncodePosition(const TimerCheckpoint::Position& position) {
  std::string bytes(proto::kTimerCheckpointBytes, '\0');
  StoreBigEndian(bytes.data(), position.slot_ms);
  StoreBigEndian(bytes.data() + kCheckpointOffsetAt, position.offset);
  return bytes;
}

TimerCheckpoint::Position DecodePosition(std::string_view bytes) {
  return {LoadBigEndian<int64_t>(bytes.data()), LoadBigEndian<int64_t>(bytes.data() + kCheckpointOffsetAt)};
}

TimerProgress DeliveredBefore(const TimerCheckpoint::Position& position, int64_t time_ms_max) {
  TimerProgress progress;
  progress.Add(
      {position.offset, {std::min(position.slot_ms, time_ms_max) + 1, 0}, TimerProgress::Scope::kDeliveries});
  return progress;
}

}  // namespace

TimerCheckpoint::TimerCheckpoint(Env& env, Executor& disk, std::string path)
    : env_(env), path_(std::move(path)), file_(env, disk, path_, [this] { return Serialize(); }) {}

std::string TimerCheckpoint::Serialize() const {
  MutexLock lock(mutex_);
  std::string bytes = EncodePosition(position_);
  const std::string text = unlogged_progress_.Encode();
  ByteWriter out(bytes);
  out.Write(Crc32(text));
  out.Write(static_cast<int32_t>(text.size()));
  out.WriteBytes(text);
  bytes.resize(std::max(bytes.size(), kCheckpointFileBytes));
  return bytes;
}

Status TimerCheckpoint::Load(const std::string& root) {
  const auto bytes = ReadFileOrBackup(env_.files(), path_, limits::kTableFileBytesMax);
  if (!bytes.ok() && bytes.status().code() != StatusCode::kNotFound) return bytes.status();
  if (bytes.ok()) {
    ByteReader in(*bytes);
    const std::string_view head = in.ReadBytes(proto::kTimerCheckpointBytes);
    const auto crc = in.Read<uint32_t>();
    const std::string_view text = in.ReadBytes(in.Read<int32_t>());
    // A file written only by Apache's broker has zeros here, which decode as an empty text with a valid CRC.
    const bool valid = in.ok() && crc == Crc32(text);
    if (valid) {
      SetPosition(DecodePosition(head));
      AddUnloggedProgress(TimerProgress::Decode(text).value_or(TimerProgress()));
      MutexLock lock(mutex_);
      dirty_ = false;
    } else {
      env_.log().Warn("replacing corrupt timer checkpoint; timer messages may be redelivered",
                      {{"path", path_}});
    }
    if (valid && head.find_first_not_of('\0', kCheckpointApacheFieldsAt) < kCheckpointOffsetAt) {
      AddUnloggedProgress(DeliveredBefore(DecodePosition(head), env_.clock().WallMillis()));
      // Save before removing the wheel, so that an Apache broker started right after this does not rely on
      // it.
      if (Status saved = file_.SaveNow(); !saved.ok()) return saved;
    }
  }
  const std::string wheel = store::PathOf(root, store::StoreFile::kTimerWheel);
  if (!env_.files().Exists(wheel)) return {};
  const Status removed = env_.files().Remove(wheel);
  return removed.ok() ? env_.files().SyncDirectory(root) : removed;
}

void TimerCheckpoint::Save(Completion<Done> done) {
  int64_t version = 0;
  {
    MutexLock lock(mutex_);
    const bool changed = std::exchange(dirty_, false);
    if (!changed && !done) return;
    version = version_ += changed ? 1 : 0;
  }
  // If an earlier write is in progress or has failed, write again so that `done` reports the real outcome.
  if (done && version == written_version_.load()) return done(Done{});
  file_.Save([this, version, done = std::move(done)](Result<Done> saved) mutable {
    if (saved.ok()) written_version_.store(version);
    if (done) done(std::move(saved));
  });
}

Status TimerCheckpoint::SaveNow() {
  bool changed = false;
  {
    MutexLock lock(mutex_);
    changed = dirty_;  // Stays set, so that Save keeps track of the written version.
  }
  return file_.SaveNowIfStale(changed);
}

void TimerCheckpoint::SetPosition(const Position& position) {
  MutexLock lock(mutex_);
  dirty_ |= std::exchange(position_, position) != position;
}

TimerProgress TimerCheckpoint::unlogged_progress() const {
  MutexLock lock(mutex_);
  return unlogged_progress_;
}

bool TimerCheckpoint::AddUnloggedProgress(const TimerProgress& more) {
  MutexLock lock(mutex_);
  const bool added = unlogged_progress_.Add(more);
  dirty_ |= added;
  return added;
}

void TimerCheckpoint::TruncateAt(int64_t queue_end) {
  MutexLock lock(mutex_);
  TimerProgress narrowed = unlogged_progress_.Below(queue_end);
  dirty_ |= position_.offset > queue_end || narrowed.Encode() != unlogged_progress_.Encode();
  position_.offset = std::min(position_.offset, queue_end);
  unlogged_progress_ = std::move(narrowed);
}

void TimerCheckpoint::Reply(net::ServerRequest& request) const {
  net::ReplyHeader(request, proto::GetTimerCheckPointResponseHeader{unlogged_progress().Encode()},
                   Serialize().substr(0, proto::kTimerCheckpointBytes));
}

Result<bool> TimerCheckpoint::MergeReply(const proto::Command& reply, const LogBounds& bounds) {
  const auto header = proto::DecodeHeader<proto::GetTimerCheckPointResponseHeader>(reply);
  if (!header.ok()) return header.status();
  const Bytes body = reply.JoinedBody();
  std::optional<TimerProgress> remote;
  if (header->unlogged) {
    remote = TimerProgress::Decode(*header->unlogged);
  } else if (body.size() >= kCheckpointOffsetAt + sizeof(int64_t)) {
    remote = DeliveredBefore(DecodePosition(body.view()), bounds.time_ms);
  }
  if (!remote) return Status(StatusCode::kCorrupt, "cannot decode another broker's timer checkpoint");
  return AddUnloggedProgress(remote->Below(bounds.queue_end));
}

}  // namespace orbitmq::broker
