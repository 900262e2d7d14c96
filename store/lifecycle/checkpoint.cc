// SPDX-License-Identifier: Apache-2.0
#include "store/lifecycle/checkpoint.h"

#include <algorithm>
#include <iterator>
#include <unordered_map>

#include "common/base/bytes.h"
#include "common/base/crc32.h"
#include "common/base/strings.h"
#include "common/env/file_with_backup.h"
#include "store/api/store_files.h"

namespace orbitmq::store {
namespace {

constexpr uint64_t kApacheFileBytes = 4096;
constexpr int64_t kApacheSlackMs = 3000;
constexpr Millis kClockSlack = std::chrono::hours(24);

constexpr std::string_view kMagic = "OMQCKPT";
constexpr uint8_t kVersion = 2;  // 1: one frame, without length.
constexpr size_t kFramesAt = 8;
constexpr size_t kFrameOverhead = 8;  // Length and CRC.
// Incremental frames up to this size never trigger a rewrite, however small the first frame is.
constexpr uint64_t kIncrementalBytesMin = uint64_t{256} << 10;
constexpr uint64_t kExactBytesMax = uint64_t{256} << 20;

std::string ApachePath(const std::string& root) { return PathOf(root, StoreFile::kApacheCheckpoint); }
std::string ExactPath(const std::string& root) { return PathOf(root, StoreFile::kExactCheckpoint); }

void WriteText(ByteWriter& writer, std::string_view text) {
  writer.Write<uint16_t>(static_cast<uint16_t>(text.size()));
  writer.WriteBytes(text);
}

std::string_view ReadText(ByteReader& reader) { return reader.ReadBytes(reader.Read<uint16_t>()); }

Status Corrupt() { return {StatusCode::kCorrupt, "the checkpoint is corrupt"}; }

void WriteBounds(ByteWriter& writer, const QueueBounds& bounds) {
  WriteText(writer, bounds.queue.topic);
  writer.Write<int32_t>(bounds.queue.queue_id);
  writer.Write<int64_t>(bounds.min.value);
  writer.Write<int64_t>(bounds.max.value);
  writer.Write<int64_t>(bounds.end_log_offset.value);
}

Result<QueueBounds> ReadBounds(ByteReader& reader) {
  QueueBounds bounds;
  bounds.queue.topic = ReadText(reader);
  bounds.queue.queue_id = reader.Read<int32_t>();
  bounds.min = {reader.Read<int64_t>()};
  bounds.max = {reader.Read<int64_t>()};
  bounds.end_log_offset = {reader.Read<int64_t>()};
  if (!reader.ok() || bounds.min.value < 0 || bounds.max < bounds.min) return Corrupt();
  return bounds;
}

Result<ExactCheckpoint> DecodePayload(std::string_view payload) {
  ByteReader reader(payload);
  ExactCheckpoint out;
  out.log_min = {reader.Read<int64_t>()};
  out.dispatched = {reader.Read<int64_t>()};
  out.last_record = {reader.Read<int64_t>()};
  out.last_store_time_ms = reader.Read<int64_t>();
  out.apache_crcs[0] = reader.Read<uint32_t>();
  out.apache_crcs[1] = reader.Read<uint32_t>();
  out.index.file = ReadText(reader);
  const std::string_view header = reader.ReadBytes(kIndexHeaderBytes);
  if (reader.ok()) out.index.header = IndexHeader::Decode(header);
  const auto removed = reader.Read<uint32_t>();
  for (uint32_t i = 0; i < removed && reader.ok(); ++i) out.removed_topics.emplace_back(ReadText(reader));
  const auto count = reader.Read<uint32_t>();
  for (uint32_t i = 0; i < count && reader.ok(); ++i) {
    auto bounds = ReadBounds(reader);
    if (!bounds.ok()) return bounds.status();
    out.queues.push_back(*std::move(bounds));
  }
  while (reader.ok() && reader.remaining() > 0) out.clock_setbacks.push_back({reader.Read<int64_t>()});
  if (!reader.ok()) return Corrupt();
  return out;
}

// The payload of the first frame; nullopt if it is truncated or corrupt.
std::optional<std::string_view> FirstFrame(std::string_view bytes) {
  if (bytes.size() < kFrameOverhead) return std::nullopt;
  const uint64_t count = LoadBigEndian<uint32_t>(bytes.data());
  if (count > bytes.size() - kFrameOverhead) return std::nullopt;
  const std::string_view covered = bytes.substr(0, 4 + static_cast<size_t>(count));
  if (LoadBigEndian<uint32_t>(bytes.data() + covered.size()) != Crc32(covered)) return std::nullopt;
  return covered.substr(4);
}

// Applies incremental frames to the first frame. Finish returns the queues sorted by key.
class FrameMerger final {
 public:
  explicit FrameMerger(ExactCheckpoint first) : out_(std::move(first)) {}
  void Apply(ExactCheckpoint later) {
    for (std::string& topic : later.removed_topics) removed_below_[std::move(topic)] = out_.queues.size();
    std::ranges::move(later.queues, std::back_inserter(out_.queues));
    later.queues = std::move(out_.queues);
    out_ = std::move(later);
  }
  ExactCheckpoint Finish() {
    std::vector<QueueBounds>& queues = out_.queues;
    std::erase_if(queues, [&](const QueueBounds& bounds) {
      const auto removed = removed_below_.find(bounds.queue.topic);
      return removed != removed_below_.end() && &bounds < queues.data() + removed->second;
    });
    // Keep the last entry of each queue.
    std::stable_sort(queues.begin(), queues.end(),
                     [](const auto& a, const auto& b) { return a.queue < b.queue; });
    const auto same = [](const auto& a, const auto& b) { return a.queue == b.queue; };
    queues.erase(queues.begin(), std::unique(queues.rbegin(), queues.rend(), same).base());
    out_.removed_topics.clear();
    return std::move(out_);
  }

 private:
  ExactCheckpoint out_;
  // By topic: its entries below this index of out_.queues are void.
  std::unordered_map<std::string, size_t> removed_below_;
};

Status DropWithBackup(FileSystem& files, const std::string& path) {
  bool removed = false;
  for (const std::string& version : {path + ".bak", path}) {
    if (!files.Exists(version)) continue;
    if (Status s = files.Remove(version); !s.ok()) return s;
    removed = true;
  }
  return removed ? files.SyncDirectory(DirectoryOf(path)) : Status();
}

}  // namespace

// Apache's broker indexes a record after writing its queue unit, so an index time ahead of the queue time
// must have been written by OrbitMQ and includes kIndexLeadMs.
int64_t ApacheCheckpoint::SafeIndexTimeMs() const {
  return index_time_ms > logics_time_ms ? index_time_ms - kIndexLeadMs : index_time_ms;
}

int64_t ApacheCheckpoint::SafeTimeMs() const {
  return std::max<int64_t>(0, std::min(physic_time_ms, logics_time_ms) - kApacheSlackMs);
}

ApacheCheckpoint ApacheCheckpoint::WithoutQueuesAndIndex() const {
  ApacheCheckpoint out = *this;
  out.logics_time_ms = out.index_time_ms = 0;
  if (logics_log_offset != kQueuesDiscarded) out.logics_log_offset = 0;
  return out;
}

std::string ApacheCheckpoint::Encode() const {
  std::string out;
  ByteWriter writer(out);
  for (const int64_t field : {physic_time_ms, logics_time_ms, index_time_ms, master_flushed_offset,
                              confirm_log_offset, logics_log_offset}) {
    writer.Write<int64_t>(field);
  }
  return out;
}

std::string ApacheCheckpoint::EncodeFile() const {
  std::string content = Encode();
  content.resize(kApacheFileBytes, '\0');
  return content;
}

ApacheCheckpoint ApacheCheckpoint::Decode(std::string_view bytes) {
  ByteReader reader(bytes);
  ApacheCheckpoint out;
  out.physic_time_ms = reader.Read<int64_t>();
  out.logics_time_ms = reader.Read<int64_t>();
  out.index_time_ms = reader.Read<int64_t>();
  out.master_flushed_offset = reader.Read<int64_t>();
  out.confirm_log_offset = reader.Read<int64_t>();
  out.logics_log_offset = reader.Read<int64_t>();
  return out;
}

Result<ApacheCheckpoint> LoadApacheCheckpoint(FileSystem& files, Logger& log, WallTime now,
                                              const std::string& root) {
  ApacheCheckpoint out;
  const FileWithBackup file{
      .path = ApachePath(root), .bytes_max = kApacheFileBytes, .on_corrupt = CorruptFileAction::kLeave};
  const auto version = LoadFileWithBackup(files, log, file, [&out, now](std::string_view bytes) -> Status {
    if (bytes.size() != kApacheFileBytes) {
      return {StatusCode::kCorrupt,
              StrCat("file size is ", bytes.size(), " bytes, expected ", kApacheFileBytes)};
    }
    const ApacheCheckpoint read = ApacheCheckpoint::Decode(bytes);
    const int64_t latest = ToEpochMillis(now + kClockSlack);
    const int64_t index_time_ms = read.index_time_ms > latest ? read.SafeIndexTimeMs() : read.index_time_ms;
    for (const int64_t time : {read.physic_time_ms, read.logics_time_ms, index_time_ms}) {
      if (time < 0 || time > latest) return {StatusCode::kCorrupt, StrCat("invalid timestamp ", time)};
    }
    out = read;
    return {};
  });
  if (version.ok()) return out;
  if (version.status().code() != StatusCode::kCorrupt) return version.status();
  log.Error("all versions of the Apache checkpoint file are corrupt; crash recovery will scan the entire log",
            {{"error", version.status().ToString()}});
  return ApacheCheckpoint{};
}

// Apache's broker maps this file, but never while OrbitMQ runs, so it is safe to replace it.
Status SaveApacheCheckpoint(FileSystem& files, const std::string& root, const ApacheCheckpoint& checkpoint) {
  return WriteFileAtomically(files, ApachePath(root), checkpoint.EncodeFile());
}

uint32_t CheckpointCrc(const ApacheCheckpoint& checkpoint) { return Crc32(checkpoint.Encode()); }

bool ExactCheckpoint::Matches(const ApacheCheckpoint& apache) const {
  const uint32_t crc = CheckpointCrc(apache);
  return crc == apache_crcs[0] || crc == apache_crcs[1];
}

void ExactCheckpoint::AddEncoded(const QueueBounds& bounds) {
  ByteWriter writer(encoded_queues);
  WriteBounds(writer, bounds);
  ++encoded_count;
}

std::string ExactCheckpoint::EncodeFrame() const {
  std::string out(4, '\0');
  ByteWriter writer(out);
  writer.Write<int64_t>(log_min.value);
  writer.Write<int64_t>(dispatched.value);
  writer.Write<int64_t>(last_record.value);
  writer.Write<int64_t>(last_store_time_ms);
  writer.Write<uint32_t>(apache_crcs[0]);
  writer.Write<uint32_t>(apache_crcs[1]);
  WriteText(writer, index.file);
  writer.WriteBytes(index.header.Encode());
  writer.Write<uint32_t>(static_cast<uint32_t>(removed_topics.size()));
  for (const std::string& topic : removed_topics) WriteText(writer, topic);
  writer.Write<uint32_t>(static_cast<uint32_t>(queues.size()) + encoded_count);
  for (const QueueBounds& bounds : queues) WriteBounds(writer, bounds);
  // Includes the space that Encode needs.
  out.reserve(out.size() + encoded_queues.size() + clock_setbacks.size() * sizeof(int64_t) + kFrameOverhead +
              kFramesAt);
  writer.WriteBytes(encoded_queues);
  for (const LogOffset setback : clock_setbacks) writer.Write<int64_t>(setback.value);
  StoreBigEndian<uint32_t>(out.data(), static_cast<uint32_t>(out.size() - 4));
  writer.Write<uint32_t>(Crc32(out));
  return out;
}

std::string ExactCheckpoint::Encode() const {
  std::string out(kMagic);
  out.push_back(static_cast<char>(kVersion));
  return out + EncodeFrame();
}

Result<ExactCheckpoint> ExactCheckpoint::Decode(std::string_view bytes) {
  if (bytes.size() < kFramesAt || !bytes.starts_with(kMagic)) return Corrupt();
  const auto version = static_cast<uint8_t>(bytes[kMagic.size()]);
  if (version > kVersion) {
    return Status(
        StatusCode::kNotSupported,
        StrCat("the store was written by a newer version (checkpoint format ", static_cast<int>(version),
               ", this version supports ", static_cast<int>(kVersion), "); use that version"));
  }
  if (version < kVersion) return Status(StatusCode::kCorrupt, "the checkpoint has an older format");
  std::string_view rest = bytes.substr(kFramesAt);
  std::optional<FrameMerger> merge;
  for (auto payload = FirstFrame(rest); payload; payload = FirstFrame(rest)) {
    auto frame = DecodePayload(*payload);
    if (!frame.ok()) return frame.status();  // The CRC matched, so this is not a torn write.
    rest.remove_prefix(kFrameOverhead + payload->size());
    if (!merge && rest.empty()) return frame;
    if (!merge) {
      merge.emplace(*std::move(frame));
    } else {
      merge->Apply(*std::move(frame));
    }
  }
  if (!merge) return Corrupt();
  return merge->Finish();
}

Status SaveExactCheckpoint(FileSystem& files, const std::string& root, const ExactCheckpoint& checkpoint) {
  if (Status s = CreateDirectoriesDurably(files, PathOf(root, StoreFile::kOrbitmqDirectory)); !s.ok())
    return s;
  return WriteFileAtomically(files, ExactPath(root), checkpoint.Encode());
}

Status DropApacheCheckpoint(FileSystem& files, const std::string& root) {
  return DropWithBackup(files, ApachePath(root));
}

Status DropExactCheckpoint(FileSystem& files, const std::string& root) {
  return DropWithBackup(files, ExactPath(root));
}

bool ExactCheckpointFile::needs_full() const {
  return file_ == nullptr || bytes_ - full_bytes_ > std::max(full_bytes_, kIncrementalBytesMin);
}

Status ExactCheckpointFile::SaveFull(const ExactCheckpoint& checkpoint) {
  file_.reset();
  if (Status s = SaveExactCheckpoint(files_, root_, checkpoint); !s.ok()) return s;
  auto file = files_.Open(ExactPath(root_), OpenMode::kReadWrite);
  if (!file.ok()) return {};  // The checkpoint is saved, but the next one must be full again.
  auto size = (*file)->Size();
  if (!size.ok()) return {};
  full_bytes_ = bytes_ = *size;
  file_ = *std::move(file);
  return {};
}

Status ExactCheckpointFile::Append(const ExactCheckpoint& changes) {
  const std::string frame = changes.EncodeFrame();
  const std::string_view pieces[] = {frame};
  Status s = file_->WriteAt(bytes_, pieces);
  if (s.ok()) s = file_->Sync();
  if (!s.ok()) {
    Invalidate();
    return s.Annotate(ExactPath(root_));
  }
  bytes_ += frame.size();
  return {};
}

Result<ExactCheckpoint> LoadExactCheckpoint(FileSystem& files, Logger& log, const std::string& root) {
  ExactCheckpoint out;
  const FileWithBackup file{
      .path = ExactPath(root), .bytes_max = kExactBytesMax, .on_corrupt = CorruptFileAction::kLeave};
  const auto version = LoadFileWithBackup(files, log, file, [&out](std::string_view bytes) -> Status {
    auto decoded = ExactCheckpoint::Decode(bytes);
    if (!decoded.ok()) return decoded.status();
    out = *std::move(decoded);
    return {};
  });
  if (!version.ok()) return version.status();
  if (*version == FileVersion::kNone)
    return Status(StatusCode::kNotFound, "orbitmq/checkpoint does not exist");
  return out;
}

}  // namespace orbitmq::store
