// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/env.h"
#include "namesrv/controller/raft_types.h"

// Null unless the binary is linked with LeakSanitizer.
extern "C" [[gnu::weak]] void __lsan_ignore_object(const void* pointer);

namespace orbitmq::controller {

// C-Raft 0.15 leaks a 16-byte array if it is closed, or the write fails, while it installs a leader's
// snapshot. Freeing the array here would be a double free with a version that does not leak it.
inline void IgnoreSnapshotLeak(const void* buffers) {
  if (__lsan_ignore_object != nullptr) __lsan_ignore_object(buffers);
}

// One member of a Raft group. Wraps the C-Raft library and supplies its clock, disk and network from an Env.
// raft_engine.cc is the only file that depends on the library (decision 0105).
//
// Each mutating method first runs the library, then writes the state to disk, and only then sends the
// library's messages. No peer therefore learns of a vote or an entry that a crash could undo.
//
// Threads: one executor, which may block.
// Invariants:
//   1. After a disk error nothing more is sent and status() remains an error. The owner creates a new engine
//      from the state on disk.
//   2. A leader makes one change at a time, starting only after it has applied everything that earlier
//      leaders committed.
class RaftEngine {
 public:
  static constexpr Duration kTickEvery = std::chrono::milliseconds(50);
  // A member starts an election after one to two times this long without contact from its leader. See
  // AllowForSaves.
  static constexpr Duration kElectionTimeout = std::chrono::milliseconds(400);

  // The replicated state machine. Its methods are called only from within the engine's methods.
  class StateMachine {
   public:
    virtual ~StateMachine() = default;
    // Applies the next committed command.
    virtual void Apply(std::string_view command) = 0;
    virtual std::string Snapshot() const = 0;
    // Replaces the entire state. An empty snapshot is the state before the first command.
    virtual void Restore(std::string_view snapshot) = 0;
  };
  struct Dependencies {
    Env& env;
    Random& random;
    std::string directory;
    std::string name;
    StateMachine& machine;
    // May lose the message. `to` is a member's name.
    UniqueFunction<void(const std::string& to, const RaftMessage& message)> send;
  };
  // Writes `state` first, because the previous write may have failed halfway. If `state` belongs to a founder
  // with an empty log, bootstraps the group with this member as its only voter. Returns disk errors.
  static Result<std::unique_ptr<RaftEngine>> Start(Dependencies deps, RaftState state);
  virtual ~RaftEngine() = default;

  // Must be called every kTickEvery.
  virtual void Tick() = 0;
  // Ignores messages addressed to another member or group.
  virtual void Receive(RaftMessage message) = 0;

  // A member answers only after it has saved its state, so the timeouts must cover the slowest disk. The time
  // that this member spends on its own saves never counts.
  virtual void AllowForSaves(Duration slowest) = 0;
  struct Save {
    Duration took{};
    MonoTime ended{};
  };
  virtual Save last_save() const = 0;

  // Whether this member leads and no change is in flight. The state machine is then up to date.
  virtual bool ready() const = 0;
  // These four changes require ready(). A change is finished when ready() is true again or when this member
  // loses its leadership. In the latter case the change may still be committed later.
  virtual void Propose(std::string_view command) = 0;
  virtual void Add(MemberId id, const std::string& name) = 0;  // Adds the member as a spare.
  virtual void Assign(MemberId id, RaftMember::Role role) = 0;
  virtual void Remove(MemberId id) = 0;

  // Whether this member leads, and has applied everything that earlier leaders committed.
  virtual bool leads() const = 0;
  virtual std::string leader() const = 0;  // The leader's name; empty = unknown.
  virtual std::vector<RaftMember> members() const = 0;
  virtual const RaftState& state() const = 0;
  // kCancelled: no failure occurred, but this engine must be replaced.
  virtual const Status& status() const = 0;
};

}  // namespace orbitmq::controller
