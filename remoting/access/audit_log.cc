// SPDX-License-Identifier: Apache-2.0
#include "remoting/access/audit_log.h"

#include <algorithm>
#include <chrono>
#include <span>
#include <string_view>
#include <utility>

#include "common/base/strings.h"
#include "remoting/access/acl.h"
#include "remoting/access/limits.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/json/json.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::net {

AuditLog::AuditLog(Env& env, Executor& disk, std::string path)
    : env_(env), path_(std::move(path)), write_task_(disk, [this] { return WritePending(); }) {}

Result<std::unique_ptr<AuditLog>> AuditLog::Open(Env& env, Executor& disk, std::string path) {
  if (Status created = env.files().CreateDirectories(DirectoryOf(path)); !created.ok()) return created;
  if (const auto file = env.files().Open(path, OpenMode::kCreate); !file.ok()) return file.status();
  return std::make_unique<AuditLog>(env, disk, std::move(path));
}

void AuditLog::RecordWhenAnswered(const RequestKind& kind, ServerRequest& request, const Principal* sender,
                                  ChangeDescription change) {
  const bool administers = kind.action == Action::kCreate || kind.action == Action::kUpdate ||
                           kind.action == Action::kDelete ||
                           (kind.action != Action::kGet && sender != nullptr && sender->is_super_user());
  AuditEvent event{.user = sender == nullptr ? std::string() : sender->user(),
                   .address = (sender == nullptr ? request.peer()->remote_host() : sender->host()).IpText(),
                   .code = kind.code,
                   .action = ActionsText(SetOf(kind.action)),
                   .resource = std::move(change.resource),
                   .detail = std::move(change.detail)};
  request.OnReply([this, administers, event = std::move(event)](int32_t code) mutable {
    const bool ok = code == proto::ResponseCode::kSuccess;
    event.result = ok ? "ok" : StrCat("error ", code);
    // Invalid requests cost the sender nothing, so they count as denials.
    if (!ok) return Record(event.user.empty() ? Kind::kAnonymous : Kind::kDenial, event);
    Record(administers ? Kind::kChange : Kind::kAction, event);
  });
}

bool AuditLog::Admit(Kind kind, const std::string& user) {
  const MonoTime now = env_.clock().Monotonic();
  const MutexLock lock(mutex_);
  if (now >= second_ends_) {
    second_ends_ = now + std::chrono::seconds(1);
    events_this_second_.clear();
  }
  // Each kind leaves half of the buffer that it may use to the more important ones.
  bool admitted = pending_.all.size() <= limits::kAuditPendingBytesMax >> static_cast<int>(kind);
  if (admitted && kind == Kind::kAnonymous) {
    const MonoTime restored = std::max(anonymous_burst_restored_, now) + limits::kAnonymousAuditInterval;
    admitted = restored <= now + limits::kAnonymousAuditBurstMax * limits::kAnonymousAuditInterval;
    if (admitted) anonymous_burst_restored_ = restored;
  } else if (admitted && kind != Kind::kChange) {
    admitted = ++events_this_second_[{kind, user}] <= limits::kAuditedEventsPerUserAndSecondMax;
  }
  if (!admitted) ++dropped_count_;
  return admitted;
}

void AuditLog::Record(Kind kind, const AuditEvent& event) {
  if (!Admit(kind, event.user)) return;
  proto::JsonWriter json;
  json.BeginObject();
  json.Key("time");
  json.Int(env_.clock().WallMillis());
  const std::string request(proto::RequestCodeName(event.code));
  const std::pair<std::string_view, const std::string*> fields[] = {
      {"user", &event.user},     {"address", &event.address},   {"request", &request},
      {"action", &event.action}, {"resource", &event.resource}, {"result", &event.result},
      {"detail", &event.detail}};
  for (const auto& [key, value] : fields) {
    json.Key(key);
    json.String(Printable(*value, limits::kAuditFieldBytesMax));
  }
  {
    const MutexLock lock(mutex_);
    if (dropped_count_ > 0) {
      json.Key("droppedBefore");
      json.Int(std::exchange(dropped_count_, 0));
    }
    json.EndObject();
    const std::string line = json.Take() + '\n';
    pending_.all += line;
    if (kind != Kind::kAnonymous) pending_.copies[static_cast<size_t>(kind)] += line;
  }
  write_task_.Signal();
}

Progress AuditLog::WritePending() {
  Lines lines;
  {
    const MutexLock lock(mutex_);
    std::swap(lines, pending_);
  }
  Status appended = Append(path_, lines.all, limits::kAuditFileBytesMax);
  constexpr std::array<std::pair<const char*, uint64_t>, kCopiedKinds> kCopies = {
      {{".changes", limits::kAuditFileBytesMax},
       {".actions", limits::kAuditCopyBytesMax},
       {".denials", limits::kAuditCopyBytesMax}}};
  for (size_t i = 0; i < kCopiedKinds; ++i) {
    const Status copied = Append(path_ + kCopies[i].first, lines.copies[i], kCopies[i].second);
    if (appended.ok()) appended = copied;
  }
  if (appended.ok()) return Progress::kIdle;
  if (error_log_throttle_.Allows(env_.clock()))
    env_.log().Error("cannot write the audit log; events are being dropped",
                     {{"error", appended.ToString()}});
  const MutexLock lock(mutex_);
  dropped_count_ += std::ranges::count(lines.all, '\n');
  return Progress::kIdle;
}

// Opens the file for each batch, so that an external tool may move or truncate it at any time.
Status AuditLog::Append(const std::string& path, std::string_view lines, uint64_t file_bytes_max) {
  if (lines.empty()) return {};
  const auto file = env_.files().Open(path, OpenMode::kCreate);
  if (!file.ok()) return file.status();
  const Result<uint64_t> size = (*file)->Size();
  if (!size.ok()) return size.status();
  if (Status written = (*file)->WriteAt(*size, std::span(&lines, 1)); !written.ok()) {
    (void)(*file)->Truncate(*size);  // A partial line would also corrupt the next one.
    return written;
  }
  if (*size + lines.size() >= file_bytes_max) (void)env_.files().Rename(path, path + ".1");
  return {};
}

namespace {

Result<proto::AuditLogPage> ReadAuditLog(FileSystem& files, const std::string& path, uint64_t before) {
  const auto file = files.Open(path, OpenMode::kReadOnly);
  // After a rotation, the file is missing until the next event.
  if (file.status().code() == StatusCode::kNotFound) return proto::AuditLogPage();
  if (!file.ok()) return file.status();
  const Result<uint64_t> size = (*file)->Size();
  if (!size.ok()) return size.status();
  const uint64_t end = std::min(before, *size);
  const uint64_t begin = end - std::min(end, limits::kAuditPageBytesMax);
  std::string text(end - begin, '\0');
  const Result<size_t> read = (*file)->ReadAt(begin, text);
  if (!read.ok()) return read.status();
  text.resize(*read);
  const std::vector<std::string_view> pieces = Split(text, '\n');
  // The last piece is an incomplete line or empty, and so may be the first.
  const size_t first = begin == 0 ? 0 : 1;
  proto::AuditLogPage page{.begin = static_cast<int64_t>(begin)};
  if (pieces.size() <= first + 1) return page;
  page.begin += pieces[first].data() - text.data();
  page.lines.assign(pieces.begin() + static_cast<std::ptrdiff_t>(first), pieces.end() - 1);
  return page;
}

}  // namespace

void ServeAuditLog(FileSystem& files, const std::string& path, ServerRequest request) {
  const auto header = HeaderOrReply<proto::AuditLogRequestHeader>(request);
  if (!header) return;
  const int64_t before = header->before.value_or(INT64_MAX);
  if (before < 0) return ReplyBadRequest(request, {StatusCode::kInvalidArgument, "before is negative"});
  const auto page = ReadAuditLog(files, path, static_cast<uint64_t>(before));
  if (!page.ok()) return ReplyError(request, proto::ResponseCode::kSystemError, page.status().ToString());
  ReplyBody(request, proto::EncodeBody(*page));
}

}  // namespace orbitmq::net
