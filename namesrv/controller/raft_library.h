// SPDX-License-Identifier: Apache-2.0
// Converts between OrbitMQ's values and C-Raft's structs, for raft_engine.cc. Memory passed to the library is
// allocated on its heap, and the library frees it.
#pragma once

#include <algorithm>
#include <cstring>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "common/base/check.h"
#include "namesrv/controller/raft_types.h"

// The assertions in the header of 0.22 define types within sizeof, which only C allows.
#ifdef __clang__
#pragma clang diagnostic ignored "-Wkeyword-macro"
#endif
#define static_assert(...) static_assert(true)
extern "C" {
#include <raft.h>
}
#undef static_assert

namespace orbitmq::controller {

using MessageKind = RaftMessage::Kind;

static_assert(static_cast<int>(RaftMember::Role::kStandby) == RAFT_STANDBY &&
              static_cast<int>(RaftMember::Role::kVoter) == RAFT_VOTER &&
              static_cast<int>(RaftMember::Role::kSpare) == RAFT_SPARE);
static_assert(static_cast<int>(RaftEntry::Kind::kCommand) == RAFT_COMMAND &&
              static_cast<int>(RaftEntry::Kind::kBarrier) == RAFT_BARRIER &&
              static_cast<int>(RaftEntry::Kind::kMembers) == RAFT_CHANGE);

template <class T>
T* Allocate(size_t count) {
  void* memory = raft_calloc(std::max<size_t>(count, 1), sizeof(T));
  ORBITMQ_CHECK(memory != nullptr, "out of memory");
  return static_cast<T*>(memory);
}

inline std::string_view ViewOf(const raft_buffer& buffer) {
  return {static_cast<const char*>(buffer.base), buffer.len};
}

inline raft_buffer ToBuffer(std::string_view bytes) {
  char* base = Allocate<char>(bytes.size());
  bytes.copy(base, bytes.size());
  return {base, bytes.size()};
}

// The bytes of all entries share one allocation, each aligned to 8. Returns null if there are no entries.
inline raft_entry* ToEntries(const std::vector<RaftEntry>& entries) {
  if (entries.empty()) return nullptr;
  const auto padded = [](const RaftEntry& entry) { return (entry.bytes.size() + 7) / 8 * 8; };
  size_t total = 0;
  for (const RaftEntry& entry : entries) total += padded(entry);
  char* const batch = Allocate<char>(total);
  auto* const out = Allocate<raft_entry>(entries.size());
  char* at = batch;
  for (size_t i = 0; i < entries.size(); at += padded(entries[i++])) {
    entries[i].bytes.copy(at, entries[i].bytes.size());
    out[i].term = entries[i].term;
    out[i].type = static_cast<decltype(out[i].type)>(entries[i].kind);
    out[i].buf = {at, entries[i].bytes.size()};
    out[i].batch = batch;
  }
  return out;
}

inline void AddEntries(const raft_entry* entries, unsigned count, std::vector<RaftEntry>& to) {
  for (const raft_entry& entry : std::span(entries, count)) {
    RaftEntry& added = to.emplace_back(
        RaftEntry{entry.term, static_cast<RaftEntry::Kind>(entry.type), std::string(ViewOf(entry.buf))});
    // The library leaves these bytes uninitialized.
    if (added.kind == RaftEntry::Kind::kBarrier) std::ranges::fill(added.bytes, '\0');
  }
}

inline raft_configuration ToConfiguration(const std::vector<RaftMember>& members) {
  raft_configuration out;
  raft_configuration_init(&out);
  for (const auto& [id, name, role] : members) {
    const int error = raft_configuration_add(&out, id, name.c_str(), static_cast<int>(role));
    ORBITMQ_CHECK(error == 0, "ids and names of members were checked when they were decoded");
  }
  return out;
}

inline std::vector<RaftMember> MembersOf(const raft_configuration& configuration) {
  std::vector<RaftMember> members;
  for (const raft_server& server : std::span(configuration.servers, configuration.n)) {
    members.push_back({server.id, server.address, static_cast<RaftMember::Role>(server.role)});
  }
  return members;
}

inline raft_snapshot* ToSnapshot(const RaftSnapshot& snapshot) {
  auto* out = Allocate<raft_snapshot>(1);
  out->index = snapshot.index;
  out->term = snapshot.term;
  out->configuration = ToConfiguration(snapshot.members);
  out->configuration_index = snapshot.members_index;
  out->bufs = Allocate<raft_buffer>(1);
  out->bufs[0] = ToBuffer(snapshot.bytes);
  out->n_bufs = 1;
  return out;
}

// A result's pre_vote is a tri-state in 0.15. In 0.22 it is a bool that is read only from message version 2.
template <class VoteResult>
void SetPreVote(VoteResult& result, bool pre_vote) {
  using Flag = decltype(result.pre_vote);
  if constexpr (std::is_same_v<Flag, bool>) {
    result.version = 2;
    result.pre_vote = pre_vote;
  } else {
    result.pre_vote = static_cast<Flag>(pre_vote ? 1 : 2);
  }
}

// 0.22 accepts no entries unless the disk reports free space. Here a full disk shows up as a failed write.
template <class Io>
void SetCapacity(Io& io) {
  if constexpr (requires { io.capacity; }) io.capacity = UINT16_MAX;
}

// The result points into `in`.
inline raft_message ToMessage(const RaftMessage& in) {
  raft_message out;
  std::memset(&out, 0, sizeof(out));
  out.type = static_cast<decltype(out.type)>(in.kind);
  out.server_id = in.from;
  out.server_address = in.from_name.c_str();
  switch (in.kind) {
    case MessageKind::kAppend:
      out.append_entries.term = in.term;
      out.append_entries.prev_log_index = in.log_index;
      out.append_entries.prev_log_term = in.log_term;
      // This member's entries after the ones sent may differ from the leader's.
      out.append_entries.leader_commit =
          std::min<uint64_t>(in.commit_index, in.log_index + in.entries.size());
      out.append_entries.entries = ToEntries(in.entries);
      out.append_entries.n_entries = static_cast<unsigned>(in.entries.size());
      break;
    case MessageKind::kAppendResult:
      out.append_entries_result.term = in.term;
      out.append_entries_result.rejected = in.rejected_index;
      out.append_entries_result.last_log_index = in.log_index;
      break;
    case MessageKind::kVote:
      out.request_vote.term = in.term;
      out.request_vote.candidate_id = in.from;
      out.request_vote.last_log_index = in.log_index;
      out.request_vote.last_log_term = in.log_term;
      out.request_vote.pre_vote = in.pre_vote;
      break;
    case MessageKind::kVoteResult:
      out.request_vote_result.term = in.term;
      out.request_vote_result.vote_granted = in.granted;
      SetPreVote(out.request_vote_result, in.pre_vote);
      break;
    case MessageKind::kSnapshot:
      out.install_snapshot.term = in.term;
      out.install_snapshot.last_index = in.snapshot.index;
      out.install_snapshot.last_term = in.snapshot.term;
      out.install_snapshot.conf = ToConfiguration(in.snapshot.members);
      out.install_snapshot.conf_index = in.snapshot.members_index;
      out.install_snapshot.data = ToBuffer(in.snapshot.bytes);
      break;
  }
  return out;
}

// Omits sender and founder. Leadership is never transferred, so the library sends no other message kind.
inline RaftMessage FromMessage(const raft_message& in) {
  RaftMessage out;
  out.kind = static_cast<MessageKind>(in.type);
  out.to = in.server_id;
  switch (out.kind) {
    case MessageKind::kAppend:
      out.term = in.append_entries.term;
      out.log_index = in.append_entries.prev_log_index;
      out.log_term = in.append_entries.prev_log_term;
      out.commit_index = in.append_entries.leader_commit;
      AddEntries(in.append_entries.entries, in.append_entries.n_entries, out.entries);
      break;
    case MessageKind::kAppendResult:
      out.term = in.append_entries_result.term;
      out.rejected_index = in.append_entries_result.rejected;
      out.log_index = in.append_entries_result.last_log_index;
      break;
    case MessageKind::kVote:
      out.term = in.request_vote.term;
      out.log_index = in.request_vote.last_log_index;
      out.log_term = in.request_vote.last_log_term;
      out.pre_vote = in.request_vote.pre_vote;
      break;
    case MessageKind::kVoteResult:
      out.term = in.request_vote_result.term;
      out.granted = in.request_vote_result.vote_granted;
      out.pre_vote = static_cast<int>(in.request_vote_result.pre_vote) == 1;
      break;
    case MessageKind::kSnapshot: {
      const raft_install_snapshot& sent = in.install_snapshot;
      out.term = sent.term;
      out.snapshot = {sent.last_index, sent.last_term, MembersOf(sent.conf), sent.conf_index,
                      std::string(ViewOf(sent.data))};
      break;
    }
  }
  return out;
}

}  // namespace orbitmq::controller
