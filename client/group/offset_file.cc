// SPDX-License-Identifier: Apache-2.0
#include "client/group/offset_file.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include "client/group/offset_directory.h"
#include "client/runtime/client_log.h"
#include "common/base/strings.h"
#include "common/env/file_with_backup.h"
#include "common/env/platform.h"
#include "remoting/protocol/bodies/groups/offset_bodies.h"

namespace orbitmq::client {
namespace {

constexpr uint64_t kOffsetFileBytesMax = uint64_t{64} << 20;
// An unused file that is this much older than another unused one no longer holds a starting consumer back.
// Otherwise an instance that is gone for good would make the others repeat its backlog at every start.
constexpr std::chrono::hours kAbandonedAfter{24};

std::string ReadAtKeyOf(const MessageQueue& queue) {
  return StrCat(queue.topic, "@", queue.broker_name, "@", queue.queue_id);
}

Result<WallTime> ModificationTimeOf(FileSystem& files, const std::string& path) {
  const auto entries = files.List(DirectoryOf(path));
  if (!entries.ok()) return entries.status();
  const std::string name = FileNameOf(path);
  for (const DirEntry& entry : *entries) {
    if (entry.name == name) return FromEpochMillis(entry.modified_ms);
  }
  // Windows and macOS open a file whatever the case of its name.
  for (const DirEntry& entry : *entries) {
    if (EqualsIgnoreCase(entry.name, name)) return FromEpochMillis(entry.modified_ms);
  }
  return Status(StatusCode::kNotFound, StrCat(path, " was removed while it was being read"));
}

}  // namespace

OffsetFile::OffsetFile(ClientRuntime& runtime, std::string path)
    : env_(runtime.env()), loop_(runtime.loop()), path_(std::move(path)) {}

Result<std::shared_ptr<OffsetFile>> OffsetFile::Open(ClientRuntime& runtime, const ClientOptions& client,
                                                     const std::string& path) {
  auto file = std::make_shared<OffsetFile>(runtime, path);
  ClientLog log(client, runtime.env().clock(), runtime.env().log());
  if (const Status loaded = file->Load(log); !loaded.ok()) return loaded.Annotate("offset_file");
  if (Status started = file->StartWriter(); !started.ok()) return started;
  return file;
}

Result<std::shared_ptr<OffsetFile>> OffsetFile::OpenDefault(ClientRuntime& runtime,
                                                            const ClientOptions& client,
                                                            const std::string& group) {
  FileSystem& files = runtime.env().files();
  ClientLog log(client, runtime.env().clock(), runtime.env().log());
  const auto directory = MakeOffsetDirectory(files, {client, group, ExecutableName()});
  if (directory.status().code() == StatusCode::kInvalidArgument) return directory.status();
  if (!directory.ok()) {
    return directory.status().Annotate(
        StrCat("cannot store offsets in the home directory; set offset_file, or set it to ", kOffsetsInMemory,
               " if a restart may skip messages"));
  }
  const auto lock = LockOffsetDirectory(files, *directory);
  auto file = lock.ok() ? LoadUnused(runtime, log, *directory) : lock.status();
  if (file.ok() && *file == nullptr) file = CreateNumbered(runtime, log, *directory);
  if (!file.ok()) return file.status().Annotate("the default offset_file");
  if (Status started = (*file)->StartWriter(); !started.ok()) return started;
  log.Info("opened the offset file", {{"group", group}, {"path", (*file)->path_}});
  return file;
}

// Nothing tells which of several stopped consumers this one is, or which will start next. So it takes the
// newest file, and all unused files continue from the lowest offsets.
Result<std::shared_ptr<OffsetFile>> OffsetFile::LoadUnused(ClientRuntime& runtime, Logger& log,
                                                           const std::string& directory) {
  FileSystem& files = runtime.env().files();
  const auto paths = ListOffsetFiles(files, directory);
  if (!paths.ok()) return paths.status();
  std::vector<std::shared_ptr<OffsetFile>> unused;
  for (const std::string& path : *paths) {
    auto file = std::make_shared<OffsetFile>(runtime, path);
    const Status loaded = file->Load(log);
    if (loaded.code() == StatusCode::kAlreadyExists) continue;
    if (!loaded.ok()) return loaded;
    unused.push_back(std::move(file));
  }
  if (unused.empty()) return std::shared_ptr<OffsetFile>();
  const auto written = [](const auto& file) { return file->last_modified_.value_or(WallTime()); };
  const std::shared_ptr<OffsetFile> own = *std::ranges::max_element(unused, {}, written);
  const WallTime abandoned_before = written(own) - kAbandonedAfter;
  for (const std::shared_ptr<OffsetFile>& other : unused) {
    if (other == own) continue;
    if (written(other) < abandoned_before) {
      log.Warn("ignoring the old offsets of another instance; delete its files, or name each instance",
               {{"path", other->path_}});
      continue;
    }
    own->RewindTo(*other);
    other->RewindTo(*own);
    if (!other->changed_) continue;
    if (Status saved = WriteFileAtomically(files, other->path_, other->Text()); !saved.ok()) return saved;
  }
  return own;
}

Result<std::shared_ptr<OffsetFile>> OffsetFile::CreateNumbered(ClientRuntime& runtime, Logger& log,
                                                               const std::string& directory) {
  FileSystem& files = runtime.env().files();
  const auto initial = ReadWholeFile(files, StrCat(directory, "/", kInitialOffsetsName), kOffsetFileBytesMax);
  if (!initial.ok() && initial.status().code() != StatusCode::kNotFound) return initial.status();
  for (int number = 1;; ++number) {
    const std::string path = NumberedOffsetFile(directory, number);
    const Status unused = files.Lock(path + ".lock").status();
    if (unused.code() == StatusCode::kAlreadyExists) continue;
    if (!unused.ok()) return unused;
    // Its consumer has stopped since LoadUnused, and may come back.
    if (files.Exists(path) || files.Exists(path + ".bak")) continue;
    auto file = std::make_shared<OffsetFile>(runtime, path);
    Status created = initial.ok() ? WriteFileAtomically(files, path, *initial) : Status();
    if (created.ok()) created = file->Load(log);
    if (!created.ok()) return created;
    if (number == 1 && HasOtherOffsetDirectories(files, directory)) {
      log.Warn("the group has stored offsets only for other programs, instance names or NameServers",
               {{"created", path}});
    }
    return file;
  }
}

void OffsetFile::RewindTo(const OffsetFile& other) {
  std::set<std::string> common_topics;
  for (const auto& [queue, offset] : other.offsets_) {
    if (offsets_.contains(queue)) common_topics.insert(queue.topic);
  }
  std::map<MessageQueue, int64_t> lowest = offsets_;
  lowest.insert(other.offsets_.begin(), other.offsets_.end());
  for (auto& [queue, offset] : lowest) {
    if (offsets_.contains(queue) && other.offsets_.contains(queue)) {
      offset = std::min(offset, other.offsets_.at(queue));
    } else if (common_topics.contains(queue.topic)) {
      offset = 0;  // The queue was added after one of the two consumers had stopped.
    }
  }
  changed_ = changed_ || lowest != offsets_;
  for (const auto& [key, time_ms] : other.read_at_ms_) {
    if (const auto own = read_at_ms_.find(key); own != read_at_ms_.end() && own->second <= time_ms) continue;
    read_at_ms_[key] = time_ms;
    changed_ = true;
  }
  offsets_ = std::move(lowest);
  last_modified_ = std::min(last_modified_, other.last_modified_);
}

Status OffsetFile::StartWriter() {
  auto writer = env_.TryNewExecutor({"orbitmq-file", ExecutorKind::kMayBlock});
  if (!writer.ok()) return writer.status();
  writer_ = *std::move(writer);
  return {};
}

Status OffsetFile::Load(Logger& log) {
  FileSystem& files = env_.files();
  if (Status created = CreateDirectoriesDurably(files, DirectoryOf(path_)); !created.ok()) return created;
  auto lock = files.Lock(path_ + ".lock");
  if (lock.status().code() == StatusCode::kAlreadyExists) {
    return {StatusCode::kAlreadyExists,
            StrCat(path_, " is in use by another consumer; give each consumer its own file")};
  }
  if (!lock.ok()) return lock.status();
  lock_ = *std::move(lock);
  const auto version = LoadFileWithBackup(
      files, log, {.path = path_, .bytes_max = kOffsetFileBytesMax}, [this](std::string_view text) {
        auto body = proto::DecodeBody<proto::OffsetFileBody>(text);
        if (!body.ok()) return Status(StatusCode::kCorrupt, body.status().text());
        // Do not overwrite an unrelated JSON file.
        if (text.find("\"offsetTable\"") == std::string_view::npos)
          return Status(StatusCode::kCorrupt, "missing offsetTable");
        offsets_ = std::move(body->offset_table);
        if (body->orbitmq_read_at) read_at_ms_ = *std::move(body->orbitmq_read_at);
        // The Java client uses a negative offset for "no offset".
        std::erase_if(offsets_, [](const auto& entry) { return entry.second < 0; });
        return Status();
      });
  if (!version.ok()) return version.status();
  if (*version == FileVersion::kNone) return WriteFileAtomically(files, path_, Text());
  const auto written = ModificationTimeOf(files, *version == FileVersion::kCurrent ? path_ : path_ + ".bak");
  if (!written.ok()) return written.status();
  last_modified_ = *written;
  // Test for write access with a temporary file, to preserve the modification time of the real one.
  const Status writable = files.Open(path_ + ".tmp", OpenMode::kCreate).status();
  return writable.ok() ? files.Remove(path_ + ".tmp") : writable;
}

std::string OffsetFile::Text() const {
  return proto::EncodeBody(
      proto::OffsetFileBody{offsets_, read_at_ms_.empty() ? std::nullopt : std::optional(read_at_ms_)});
}

std::optional<WallTime> OffsetFile::ReadAt(const MessageQueue& queue, int64_t offset) const {
  const auto stored = offsets_.find(queue);
  const auto time = read_at_ms_.find(ReadAtKeyOf(queue));
  if (stored == offsets_.end() || stored->second < offset || time == read_at_ms_.end()) return std::nullopt;
  return FromEpochMillis(time->second);
}

void OffsetFile::Commit(const MessageQueue& queue, StoredOffset offset, Completion<Done> done) {
  DCHECK_ON(loop_);
  if (closed_) return done(Status(StatusCode::kFailedPrecondition, "the consumer is shut down"));
  int64_t& stored = offsets_.try_emplace(queue, -1).first->second;
  // An earlier time stays valid for the same offset, so an idle queue causes no writes.
  const std::string key = ReadAtKeyOf(queue);
  if (stored != offset.offset || (offset.read_at && !read_at_ms_.contains(key))) {
    changed_ = true;
    stored = offset.offset;
    read_at_ms_.erase(key);
    if (offset.read_at) read_at_ms_[key] = ToEpochMillis(*offset.read_at);
  }
  if (!changed_ && !writing_) return done(Done{});
  (changed_ ? next_write_waiters_ : current_write_waiters_).push_back(std::move(done));
  if (writing_) return;
  writing_ = true;
  // Post the write so that it covers the commits of all queues.
  loop_.Post([self = shared_from_this()] { self->Write(); });
}

void OffsetFile::RemoveTopic(const std::string& topic) {
  std::erase_if(read_at_ms_,
                [prefix = topic + "@"](const auto& entry) { return entry.first.starts_with(prefix); });
  if (std::erase_if(offsets_, [&topic](const auto& entry) { return entry.first.topic == topic; }) > 0)
    changed_ = true;
}

void OffsetFile::Write() {
  ORBITMQ_DCHECK(writing_ && current_write_waiters_.empty(), "at most one write is in progress");
  changed_ = false;
  current_write_waiters_ = std::exchange(next_write_waiters_, {});
  writer_->Post([this, weak = weak_from_this(), text = Text()] {
    loop_.Post([weak, outcome = WriteFileAtomically(env_.files(), path_, text)] {
      if (const auto self = weak.lock()) self->OnWritten(outcome);
    });
  });
}

void OffsetFile::OnWritten(const Status& outcome) {
  last_write_status_ = outcome;
  changed_ = changed_ || !outcome.ok();
  auto waiters = std::exchange(current_write_waiters_, {});
  writing_ = !next_write_waiters_.empty();
  if (writing_) Write();
  if (closed_) (void)Close();
  for (auto& waiter : waiters) waiter(outcome.ok() ? Result<Done>(Done{}) : outcome);
}

Status OffsetFile::Close() {
  closed_ = true;
  if (writing_)
    return {StatusCode::kIoError,
            StrCat("a write to ", path_, " is still in progress; messages may be redelivered")};
  writer_.reset();
  lock_.reset();
  return last_write_status_;
}

}  // namespace orbitmq::client
