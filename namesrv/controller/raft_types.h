// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/release.h"
#include "common/env/file_system.h"
#include "orbitmq/result.h"

// The values that Raft stores and sends, independent of the Raft library's version.
namespace orbitmq::controller {

// Random, and regenerated for an empty disk: a controller that has lost its votes is a different member.
using MemberId = uint64_t;

struct RaftMember {
  // The values match the library's.
  enum class Role : uint8_t { kStandby = 0 /* gets the log */, kVoter = 1, kSpare = 2 /* gets nothing */ };
  MemberId id = 0;
  std::string name;  // As in controllerDLegerPeers.
  Role role = Role::kSpare;
  friend bool operator==(const RaftMember&, const RaftMember&) = default;
};

struct RaftEntry {
  // The values match the library's.
  enum class Kind : uint8_t { kCommand = 1, kBarrier = 2, kMembers = 3 };
  uint64_t term = 0;
  Kind kind = Kind::kCommand;
  std::string bytes;
  friend bool operator==(const RaftEntry&, const RaftEntry&) = default;
};

struct RaftSnapshot {
  uint64_t index = 0;  // The index of the last entry that the snapshot covers.
  uint64_t term = 0;
  std::vector<RaftMember> members;
  uint64_t members_index = 0;
  std::string bytes;
  friend bool operator==(const RaftSnapshot&, const RaftSnapshot&) = default;
};

// A controller's complete persistent state.
struct RaftState {
  std::string owner;  // "group/name", so that no controller uses another controller's directory.
  MemberId self = 0;
  MemberId founder = 0;  // Identifies the Raft group. 0 = this controller has not joined one yet.
  uint64_t term = 0;
  MemberId vote = 0;
  std::optional<RaftSnapshot> snapshot;
  uint64_t first_index = 1;  // The index of entries[0].
  std::vector<RaftEntry> entries;
  friend bool operator==(const RaftState&, const RaftState&) = default;

  uint64_t last_index() const { return first_index + entries.size() - 1; }
  // Null if the log does not have that index.
  const RaftEntry* At(uint64_t index) const {
    return index >= first_index && index <= last_index() ? &entries[index - first_index] : nullptr;
  }
};

struct RaftMessage {
  // The values match the library's.
  enum class Kind : uint8_t { kAppend = 1, kAppendResult, kVote, kVoteResult, kSnapshot };
  Kind kind = Kind::kAppend;
  MemberId founder = 0;
  MemberId from = 0;
  std::string from_name;
  MemberId to = 0;
  uint64_t term = 0;
  // kAppend: the entry before `entries`. kVote, kAppendResult: the sender's last entry.
  uint64_t log_index = 0;
  uint64_t log_term = 0;
  uint64_t commit_index = 0;    // kAppend.
  uint64_t rejected_index = 0;  // kAppendResult; 0 = accepted.
  bool pre_vote = false;        // kVote, kVoteResult.
  bool granted = false;         // kVoteResult.
  std::vector<RaftEntry> entries;
  RaftSnapshot snapshot;                    // kSnapshot.
  uint8_t format_level = kBaseFormatLevel;  // The sender's, which covers the commands in the message.
  friend bool operator==(const RaftMessage&, const RaftMessage&) = default;
};

// Omits the last entries of an append that has several large ones. The leader sends them again.
RaftMessage FitIntoFrame(RaftMessage message);

// Format: docs/internals/wire-format/controller.md "Raft messages". Decoding returns kCorrupt for an invalid
// message.
std::string EncodeRaftMessage(const RaftMessage& message);
Result<RaftMessage> DecodeRaftMessage(std::string_view bytes);

// The state is small, so each change replaces the entire file. There is no backup to fall back to, because an
// older version would lack recent votes. Format: docs/internals/store-format/replication.md "Raft state".
// Both functions block.
//
// LoadRaftState returns nullopt if the file does not exist. A kCorrupt error includes the remedy.
Result<std::optional<RaftState>> LoadRaftState(FileSystem& files, const std::string& directory);
Status SaveRaftState(FileSystem& files, const std::string& directory, const RaftState& state);

}  // namespace orbitmq::controller
