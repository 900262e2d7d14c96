// SPDX-License-Identifier: Apache-2.0
#include "namesrv/controller/raft_types.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/bytes.h"
#include "common/base/crc32.h"
#include "common/base/limits.h"
#include "common/base/strings.h"

namespace orbitmq::controller {
namespace {

constexpr uint8_t kRaftFormat = 1;
constexpr uint32_t kStateMagic = 0x4F4D5152;  // "OMQR"
// Far above any real term or index, and far enough below the type's maximum that the library cannot overflow.
constexpr uint64_t kRaftNumberMax = uint64_t{1} << 60;

class RaftWriter final {
 public:
  template <class T>
  void Number(T value) {
    ByteWriter(bytes_).Write(value);
  }
  void Text(std::string_view text) {
    Number(static_cast<uint32_t>(text.size()));
    bytes_ += text;
  }
  void Entries(const std::vector<RaftEntry>& entries) {
    Number(static_cast<uint32_t>(entries.size()));
    for (const RaftEntry& entry : entries) {
      Number(entry.term);
      Number(static_cast<uint8_t>(entry.kind));
      Text(entry.bytes);
    }
  }
  void Snapshot(const RaftSnapshot& snapshot) {
    for (const uint64_t number : {snapshot.index, snapshot.term, snapshot.members_index}) Number(number);
    Number(static_cast<uint8_t>(snapshot.members.size()));
    for (const RaftMember& member : snapshot.members) {
      Number(member.id);
      Text(member.name);
      Number(static_cast<uint8_t>(member.role));
    }
    Text(snapshot.bytes);
  }
  std::string& bytes() { return bytes_; }

 private:
  std::string bytes_;
};

// Validates an encoded member list, because the library parses it without bounds checks. The list is a
// version, an 8-byte little-endian count, and for each member an id, a null-terminated name and a role.
bool IsValidMemberList(std::string_view bytes) {
  ByteReader in(bytes);
  const auto version = in.Read<uint8_t>();
  auto left = in.Read<uint8_t>();
  if (version != 1 || left == 0 || in.ReadBytes(7) != std::string(7, '\0')) return false;
  std::set<MemberId> ids{0};
  std::set<std::string> names{""};
  for (; left > 0; --left) {
    const auto id = in.Read<MemberId>();
    std::string name;
    while (const auto letter = in.Read<uint8_t>()) name += static_cast<char>(letter);
    if (in.Read<uint8_t>() > 2 || !ids.insert(id).second || !names.insert(name).second) return false;
  }
  return in.ok();
}

// complete() is false after any truncated or out-of-range value.
class RaftReader final {
 public:
  explicit RaftReader(std::string_view bytes) : in_(bytes) {}
  bool complete() const { return ok() && in_.remaining() == 0; }
  void Expect(bool holds) { valid_ = valid_ && holds; }

  uint8_t Byte(uint8_t low, uint8_t high) {
    const auto value = in_.Read<uint8_t>();
    Expect(value >= low && value <= high);
    return value;
  }
  MemberId Id() { return in_.Read<MemberId>(); }
  uint64_t Number() {
    const auto value = in_.Read<uint64_t>();
    Expect(value < kRaftNumberMax);
    return value;
  }
  std::string Text() { return std::string(in_.ReadBytes(in_.Read<uint32_t>())); }
  // Entry terms must be non-decreasing and within [low, high].
  std::vector<RaftEntry> Entries(uint64_t low, uint64_t high) {
    std::vector<RaftEntry> entries;
    for (auto left = in_.Read<uint32_t>(); left > 0 && ok(); --left) {
      RaftEntry& entry = entries.emplace_back();
      entry.term = Number();
      entry.kind = static_cast<RaftEntry::Kind>(Byte(1, 3));
      entry.bytes = Text();
      Expect(entry.term >= std::exchange(low, entry.term) && entry.term > 0 && entry.term <= high);
      Expect(!entry.bytes.empty() &&
             (entry.kind != RaftEntry::Kind::kMembers || IsValidMemberList(entry.bytes)));
    }
    return entries;
  }
  RaftSnapshot Snapshot() {
    RaftSnapshot snapshot;
    snapshot.index = Number();
    snapshot.term = Number();
    snapshot.members_index = Number();
    std::set<MemberId> ids{0};
    std::set<std::string> names{""};
    for (uint8_t left = Byte(1, UINT8_MAX); left > 0 && ok(); --left) {
      RaftMember& member = snapshot.members.emplace_back();
      member.id = Id();
      member.name = Text();
      member.role = static_cast<RaftMember::Role>(Byte(0, 2));
      Expect(ids.insert(member.id).second && names.emplace(member.name.c_str()).second);
    }
    snapshot.bytes = Text();
    Expect(snapshot.term > 0 && snapshot.members_index > 0 && snapshot.members_index <= snapshot.index);
    return snapshot;
  }

 private:
  bool ok() const { return in_.ok() && valid_; }
  ByteReader in_;
  bool valid_ = true;
};

std::string StatePath(const std::string& directory) { return directory + "/raft_state"; }

std::optional<RaftState> DecodeState(std::string_view bytes) {
  ByteReader head(bytes);
  const auto magic = head.Read<uint32_t>();
  const auto crc = head.Read<uint32_t>();
  const std::string_view rest = bytes.substr(head.position());
  if (!head.ok() || magic != kStateMagic || crc != Crc32(rest)) return std::nullopt;
  RaftReader in(rest);
  RaftState state;
  in.Byte(kRaftFormat, kRaftFormat);
  state.owner = in.Text();
  state.self = in.Id();
  state.founder = in.Id();
  state.term = in.Number();
  state.vote = in.Id();
  if (in.Byte(0, 1) == 1) state.snapshot = in.Snapshot();
  state.first_index = in.Number();
  state.entries = in.Entries(0, state.term);
  return in.complete() ? std::optional(std::move(state)) : std::nullopt;
}

}  // namespace

RaftMessage FitIntoFrame(RaftMessage message) {
  constexpr size_t kAppendBytesMax = size_t{4} << 20;
  size_t bytes = 0;
  for (size_t i = 0; i < message.entries.size(); ++i) {
    bytes += message.entries[i].bytes.size();
    if (i == 0 || bytes <= kAppendBytesMax) continue;
    message.entries.resize(i);
    // The follower may have other entries at the omitted indexes.
    message.commit_index = std::min(message.commit_index, message.log_index + i);
  }
  return message;
}

std::string EncodeRaftMessage(const RaftMessage& message) {
  RaftWriter out;
  out.Number(message.format_level);
  out.Number(static_cast<uint8_t>(message.kind));
  for (const uint64_t number : {message.founder, message.from, message.to, message.term, message.log_index,
                                message.log_term, message.commit_index, message.rejected_index}) {
    out.Number(number);
  }
  out.Number(static_cast<uint8_t>(message.pre_vote));
  out.Number(static_cast<uint8_t>(message.granted));
  out.Text(message.from_name);
  if (message.kind == RaftMessage::Kind::kAppend) out.Entries(message.entries);
  if (message.kind == RaftMessage::Kind::kSnapshot) out.Snapshot(message.snapshot);
  return std::move(out.bytes());
}

Result<RaftMessage> DecodeRaftMessage(std::string_view bytes) {
  RaftReader in(bytes);
  RaftMessage message;
  message.format_level = in.Byte(kBaseFormatLevel, UINT8_MAX);
  message.kind = static_cast<RaftMessage::Kind>(in.Byte(1, 5));
  for (MemberId* id : {&message.founder, &message.from, &message.to}) {
    *id = in.Id();
    in.Expect(*id != 0);
  }
  for (uint64_t* number : {&message.term, &message.log_index, &message.log_term, &message.commit_index,
                           &message.rejected_index}) {
    *number = in.Number();
  }
  message.pre_vote = in.Byte(0, 1) == 1;
  message.granted = in.Byte(0, 1) == 1;
  message.from_name = in.Text();
  if (message.kind == RaftMessage::Kind::kAppend)
    message.entries = in.Entries(message.log_term, message.term);
  if (message.kind == RaftMessage::Kind::kSnapshot) message.snapshot = in.Snapshot();
  in.Expect(message.from != message.to && message.log_term <= message.term);
  in.Expect(message.snapshot.term <= message.term);
  if (!in.complete()) return Status(StatusCode::kCorrupt, "invalid Raft message");
  return message;
}

Result<std::optional<RaftState>> LoadRaftState(FileSystem& files, const std::string& directory) {
  const std::string path = StatePath(directory);
  if (!files.Exists(path)) return std::optional<RaftState>();
  const auto bytes = ReadWholeFile(files, path, limits::kTableFileBytesMax);
  if (!bytes.ok()) return bytes.status();
  auto state = DecodeState(*bytes);
  if (state) return state;
  return Status(
      StatusCode::kCorrupt,
      StrCat(
          path,
          " is corrupt. Do not restore an older copy, which would lack recent votes. "
          "Remove the file: a majority of the other controllers then adds this controller as a new member"));
}

Status SaveRaftState(FileSystem& files, const std::string& directory, const RaftState& state) {
  RaftWriter body;
  body.Number(kRaftFormat);
  body.Text(state.owner);
  for (const uint64_t number : {state.self, state.founder, state.term, state.vote}) body.Number(number);
  body.Number(static_cast<uint8_t>(state.snapshot.has_value()));
  if (state.snapshot) body.Snapshot(*state.snapshot);
  body.Number(state.first_index);
  body.Entries(state.entries);
  RaftWriter head;
  head.Number(kStateMagic);
  head.Number(Crc32(body.bytes()));

  const std::string path = StatePath(directory);
  auto file = files.Open(path + ".tmp", OpenMode::kCreate);
  if (!file.ok()) return file.status();
  const std::string_view pieces[] = {head.bytes(), body.bytes()};
  if (Status s = (*file)->Truncate(0); !s.ok()) return s;
  if (Status s = (*file)->WriteAt(0, pieces); !s.ok()) return s;
  if (Status s = (*file)->Sync(); !s.ok()) return s;
  if (Status s = files.Rename(path + ".tmp", path); !s.ok()) return s;
  return files.SyncDirectory(directory);
}

}  // namespace orbitmq::controller
