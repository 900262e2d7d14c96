// SPDX-License-Identifier: Apache-2.0
// Builds with C-Raft 0.15 (Debian 12) and 0.22 (Debian 13). Decision 0105 explains the precautions here.
#include "namesrv/controller/raft_engine.h"

#include <algorithm>
#include <cstring>
#include <deque>
#include <optional>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "namesrv/controller/raft_library.h"

namespace orbitmq::controller {
namespace {

// The state is rewritten with every change, so the log is kept short.
constexpr unsigned kSnapshotEvery = 32;
constexpr unsigned kEntriesKept = 16;
constexpr Duration kSnapshotTimeout = std::chrono::seconds(2);
// A disk whose syncs take a second needs two for a save. Longer stalls are left to an election.
constexpr Millis kAllowedSaveMax{2500};
constexpr Millis kAllowedSaveStep{50};  // Faster saves leave the timeouts alone.
// The library does not report when it abandons a membership change.
constexpr Duration kMemberChangeMax = std::chrono::seconds(10);

unsigned WholeMillis(Duration span) { return static_cast<unsigned>(span / Millis(1)); }

class LibraryEngine final : public RaftEngine {
 public:
  LibraryEngine(Dependencies deps, RaftState state) : deps_(std::move(deps)), state_(std::move(state)) {
    SetUpIo();
    SetUpDisk();
    SetUpMachine();
    const int error = raft_init(&raft_, &io_, &fsm_, state_.self, deps_.name.c_str());
    ORBITMQ_CHECK(error == 0, "raft_init rejected the I/O or state machine interface");
  }
  ~LibraryEngine() override { raft_close(&raft_, nullptr); }

  void Begin() {
    raft_set_heartbeat_timeout(&raft_, WholeMillis(kTickEvery));
    raft_set_election_timeout(&raft_, WholeMillis(kElectionTimeout));
    raft_set_install_snapshot_timeout(&raft_, WholeMillis(kSnapshotTimeout));
    raft_set_snapshot_threshold(&raft_, kSnapshotEvery);
    raft_set_snapshot_trailing(&raft_, kEntriesKept);
    // A partitioned member must not depose a working leader when it rejoins.
    raft_set_pre_vote(&raft_, true);
    if (state_.founder == state_.self && state_.last_index() == 0) Bootstrap();
    deps_.machine.Restore({});
    dirty_ = true;
    RecordError(raft_start(&raft_));
    PersistAndSend();
  }

  void Tick() override {
    if (!status_.ok()) return;
    ReturnToPreVoteIfTimedOut();
    tick_(&io_);
    PersistAndSend();
    if (change_ && deps_.env.clock().Monotonic() > change_->until && status_.ok()) {
      status_ = Status(StatusCode::kCancelled, "a membership change timed out");
    }
  }

  void Receive(RaftMessage message) override {
    if (!status_.ok() || !ShouldAccept(message)) return;
    if (message.kind == MessageKind::kAppend) {
      // Every leader has the entries in the snapshot. The library would reject them or corrupt its memory.
      if (state_.snapshot && message.log_index < state_.snapshot->index) {
        message.log_index = state_.snapshot->index;
        message.log_term = state_.snapshot->term;
        message.entries.clear();
      }
      // 0.22 gives a membership change the index of the request's first new entry. The rest is resent.
      for (size_t i = 1; i < message.entries.size(); ++i) {
        if (message.entries[i].kind == RaftEntry::Kind::kMembers) message.entries.resize(i);
      }
      if (RollBackMemberChange(message)) return;
      matched_index_ = message.log_index + message.entries.size();
    }
    if (message.term < state_.term) matched_index_ = 0;  // 0.22 would respond with an uninitialized index.
    Deliver(message);
    if (BugInjected(Bug::kVoteCountsTwice) && message.granted) DeliverFromEveryMember(message);
    matched_index_.reset();
  }

  void AllowForSaves(Duration slowest) override {
    const Duration save = std::min<Duration>(slowest, kAllowedSaveMax) / kAllowedSaveStep * kAllowedSaveStep;
    // A candidate needs a voter's save, and that voter then needs the new leader's.
    const unsigned timeout = WholeMillis(kElectionTimeout + 2 * save);
    if (timeout == raft_.election_timeout) return;
    raft_set_election_timeout(&raft_, timeout);
    raft_set_install_snapshot_timeout(&raft_, WholeMillis(kSnapshotTimeout + 2 * save));
    // 0.15 draws the running timeout again only when the member's role changes.
    const auto drawn = static_cast<unsigned>(deps_.random.Between(timeout, 2 * timeout));
    if (raft_.state == RAFT_FOLLOWER) raft_.follower_state.randomized_election_timeout = drawn;
    if (raft_.state == RAFT_CANDIDATE) raft_.candidate_state.randomized_election_timeout = drawn;
  }
  Save last_save() const override { return last_save_; }

  bool ready() const override { return leads() && !change_ && applied() == state_.last_index(); }

  void Propose(std::string_view command) override {
    const raft_buffer buffer = ToBuffer(command);
    RecordError(raft_apply(&raft_, &apply_request_, &buffer, 1, nullptr));
    PersistAndSend();
  }
  void Add(MemberId id, const std::string& name) override {
    TrackMemberChange(raft_add(&raft_, &change_request_, id, name.c_str(), nullptr));
  }
  void Assign(MemberId id, RaftMember::Role role) override {
    TrackMemberChange(raft_assign(&raft_, &change_request_, id, static_cast<int>(role), nullptr));
  }
  void Remove(MemberId id) override { TrackMemberChange(raft_remove(&raft_, &change_request_, id, nullptr)); }

  bool leads() const override { return status_.ok() && barrier_ && applied() >= barrier_->index; }
  std::string leader() const override {
    raft_id id = 0;
    const char* name = nullptr;
    raft_leader(const_cast<raft*>(&raft_), &id, &name);
    return status_.ok() && name != nullptr ? name : "";
  }
  std::vector<RaftMember> members() const override { return MembersOf(raft_.configuration); }
  const RaftState& state() const override { return state_; }
  const Status& status() const override { return status_; }

 private:
  static LibraryEngine& Of(raft_io* io) { return *static_cast<LibraryEngine*>(io->impl); }
  static LibraryEngine& Of(raft_fsm* fsm) { return *static_cast<LibraryEngine*>(fsm->data); }
  uint64_t applied() const { return raft_.last_applied; }
  bool is_leader() const { return raft_.state == RAFT_LEADER; }

  void RecordError(int error) {
    if (error == 0 || !status_.ok()) return;
    status_ = Status(StatusCode::kInternal, StrCat("Raft: ", raft_strerror(error), " ", raft_errmsg(&raft_)));
  }

  // The library repeats a failed election without a pre-vote. A candidate whose log is too short would keep
  // raising the term, and on slow disks spoil every election of the member that can win.
  void ReturnToPreVoteIfTimedOut() {
    if (raft_.state != RAFT_CANDIDATE) return;
    const raft_time waited = io_.time(&io_) - raft_.election_timer_start;
    if (waited >= raft_.candidate_state.randomized_election_timeout) raft_.candidate_state.in_pre_vote = true;
  }

  void Bootstrap() {
    raft_configuration only = ToConfiguration({{state_.self, deps_.name, RaftMember::Role::kVoter}});
    raft_buffer encoded{};
    RecordError(raft_configuration_encode(&only, &encoded));
    state_.term = 1;
    state_.entries.push_back({1, RaftEntry::Kind::kMembers, std::string(ViewOf(encoded))});
    raft_free(encoded.base);
    raft_configuration_close(&only);
  }

  bool ShouldAccept(const RaftMessage& message) {
    const bool by_leader = message.kind == MessageKind::kAppend || message.kind == MessageKind::kSnapshot;
    // Two leaders in one term: no correct member sends that, and the library would abort the process.
    if (message.to != state_.self || (by_leader && is_leader() && message.term == state_.term)) return false;
    if (state_.founder == 0 && by_leader) {
      state_.founder = message.founder;
      dirty_ = true;
    }
    return message.founder == state_.founder;
  }

  // 0.15 cannot roll back an uncommitted membership change after a restart or a snapshot. Drop such an entry
  // here instead, so that the next engine never sees it.
  bool RollBackMemberChange(const RaftMessage& append) {
    if (append.term < state_.term) return false;
    for (uint64_t i = 0; i < append.entries.size(); ++i) {
      const uint64_t index = append.log_index + 1 + i;
      const RaftEntry* own = state_.At(index);
      if (own == nullptr || own->term == append.entries[i].term) continue;
      if (index <= applied() || !ChangesMembersFrom(index)) return false;
      TruncateFrom(index);
      SaveState();
      if (status_.ok()) status_ = Status(StatusCode::kCancelled, "a membership change was rolled back");
      return true;
    }
    return false;
  }

  bool ChangesMembersFrom(uint64_t index) const {
    for (index = std::max(index, state_.first_index); index <= state_.last_index(); ++index) {
      if (state_.At(index)->kind == RaftEntry::Kind::kMembers) return true;
    }
    return false;
  }

  void TruncateFrom(uint64_t index) {
    if (index > state_.last_index()) return;
    state_.entries.resize(std::max(index, state_.first_index) - state_.first_index);
    dirty_ = true;
  }

  void Deliver(const RaftMessage& message) {
    raft_message converted = ToMessage(message);
    // Only voters get vote requests. After a missed promotion the library would deny them all.
    const std::span all(raft_.configuration.servers, raft_.configuration.n);
    const auto self = std::ranges::find(all, state_.self, &raft_server::id);
    const bool is_vote = message.kind == MessageKind::kVote && self != all.end();
    const int role = is_vote ? std::exchange(self->role, RAFT_VOTER) : 0;
    receive_(&io_, &converted);
    if (is_vote) self->role = role;
    PersistAndSend();
  }

  void DeliverFromEveryMember(RaftMessage message) {
    for (const RaftMember& member : members()) {
      message.from = member.id;
      if (member.id != state_.self && status_.ok()) Deliver(message);
    }
  }

  void TrackMemberChange(int error) {
    RecordError(error);
    change_ = MemberChange{applied(), deps_.env.clock().Monotonic() + kMemberChangeMax};
    PersistAndSend();
  }

  void SaveState() {
    const MonoTime began = deps_.env.clock().Monotonic();
    status_ = SaveRaftState(deps_.env.files(), deps_.directory, state_);
    last_save_.ended = deps_.env.clock().Monotonic();
    last_save_.took = last_save_.ended - began;
    time_saving_ += last_save_.took;
  }

  // Persists changes, then sends messages and runs the library's callbacks, until no work remains.
  void PersistAndSend() {
    while (status_.ok()) {
      TrackLeadership();
      if (raft_.state == RAFT_UNAVAILABLE) RecordError(RAFT_SHUTDOWN);
      if (!status_.ok() || (!dirty_ && deferred_.empty())) return;
      if (std::exchange(dirty_, false)) SaveState();
      if (!status_.ok()) return;
      for (auto& done : std::exchange(deferred_, {})) done(0);
    }
  }

  // 0.15 counts the replicas of the leader's last entry even if that is of an earlier term, which Raft
  // forbids. The barrier is stored before the next message is handled, so the last entry is of this term.
  void TrackLeadership() {
    if (barrier_ && (!is_leader() || barrier_->term != state_.term)) {
      barrier_.reset();
      change_.reset();
    }
    if (is_leader() && !barrier_) {
      RecordError(raft_barrier(&raft_, &barrier_request_, nullptr));
      barrier_ = Barrier{state_.term, state_.last_index()};
    }
    if (change_ && applied() > change_->applied_before) change_.reset();
  }

  void Send(raft_io_send* request, const raft_message& sent, raft_io_send_cb callback) {
    RaftMessage message = FitIntoFrame(FromMessage(sent));
    message.founder = state_.founder;
    message.from = state_.self;
    message.from_name = deps_.name;
    // 0.15 reports the end of its log, although it has compared only what the leader sent.
    if (message.kind == MessageKind::kAppendResult && matched_index_) {
      message.log_index = std::min(message.log_index, *matched_index_);
    }
    // A rejected pre-vote would echo the candidate's term and so hide a higher term from the candidate.
    if (message.kind == MessageKind::kVoteResult) message.term = std::max(message.term, state_.term);
    // 0.22 keeps the term of the snapshot that it requested, even if it received a newer one.
    if (message.kind == MessageKind::kSnapshot) message.snapshot.term = state_.snapshot->term;
    std::string to = sent.server_address == nullptr ? "" : sent.server_address;
    deferred_.emplace_back(
        [this, to = std::move(to), message = std::move(message), request, callback](int error) {
          if (error == 0) deps_.send(to, message);
          callback(request, error);
        });
  }

  void PutSnapshot(const raft_snapshot& snapshot, unsigned trailing) {
    state_.snapshot = {snapshot.index, snapshot.term, MembersOf(snapshot.configuration),
                       snapshot.configuration_index, std::string(ViewOf(snapshot.bufs[0]))};
    // Without trailing entries it is the leader's snapshot, which replaces the whole log.
    if (trailing == 0) {
      state_.entries.clear();
      state_.first_index = snapshot.index + 1;
    } else if (snapshot.index >= state_.first_index + trailing) {
      const uint64_t first = snapshot.index - trailing + 1;
      state_.entries.erase(state_.entries.begin(), state_.entries.begin() + (first - state_.first_index));
      state_.first_index = first;
    }
    dirty_ = true;
  }

  void SetUpIo() {
    io_.version = 1;
    io_.impl = this;
    SetCapacity(io_);
    io_.init = [](raft_io*, raft_id, const char*) { return 0; };
    io_.close = [](raft_io* io, raft_io_close_cb closed) {
      while (!Of(io).deferred_.empty()) {
        for (auto& done : std::exchange(Of(io).deferred_, {})) done(RAFT_CANCELED);
      }
      closed(io);
    };
    io_.start = [](raft_io* io, unsigned, raft_io_tick_cb tick, raft_io_recv_cb receive) {
      Of(io).tick_ = tick;
      Of(io).receive_ = receive;
      return 0;
    };
    io_.send = [](raft_io* io, raft_io_send* request, const raft_message* message, raft_io_send_cb callback) {
      Of(io).Send(request, *message, callback);
      return 0;
    };
    io_.time = [](raft_io* io) {
      const Duration now = Of(io).deps_.env.clock().Monotonic().time_since_epoch() - Of(io).time_saving_;
      return static_cast<raft_time>(std::chrono::duration_cast<Millis>(now).count());
    };
    io_.random = [](raft_io* io, int low, int high) {
      return static_cast<int>(Of(io).deps_.random.Between(low, high));
    };
  }

  // These callbacks modify only state_ and so cannot fail. 0.22 aborts the process if they do.
  void SetUpDisk() {
    io_.load = [](raft_io* io, raft_term* term, raft_id* vote, raft_snapshot** snapshot, raft_index* first,
                  raft_entry** entries, size_t* count) {
      const RaftState& state = Of(io).state_;
      *term = state.term;
      *vote = state.vote;
      *snapshot = state.snapshot ? ToSnapshot(*state.snapshot) : nullptr;
      *first = state.first_index;
      *entries = ToEntries(state.entries);
      *count = state.entries.size();
      return 0;
    };
    io_.set_term = [](raft_io* io, raft_term term) {
      Of(io).state_.term = term;
      return io->set_vote(io, 0);
    };
    io_.set_vote = [](raft_io* io, raft_id vote) {
      Of(io).state_.vote = vote;
      Of(io).dirty_ = true;
      return 0;
    };
    io_.append = [](raft_io* io, raft_io_append* request, const raft_entry* entries, unsigned count,
                    raft_io_append_cb callback) {
      AddEntries(entries, count, Of(io).state_.entries);
      Of(io).dirty_ = true;
      Of(io).deferred_.emplace_back([request, callback](int error) { callback(request, error); });
      return 0;
    };
    io_.truncate = [](raft_io* io, raft_index index) {
      Of(io).TruncateFrom(index);
      return 0;
    };
    io_.snapshot_put = [](raft_io* io, unsigned trailing, raft_io_snapshot_put* request,
                          const raft_snapshot* snapshot, raft_io_snapshot_put_cb callback) {
      if (trailing == 0) IgnoreSnapshotLeak(snapshot->bufs);
      Of(io).PutSnapshot(*snapshot, trailing);
      Of(io).deferred_.emplace_back([request, callback](int error) { callback(request, error); });
      return 0;
    };
    io_.snapshot_get = [](raft_io* io, raft_io_snapshot_get* request, raft_io_snapshot_get_cb callback) {
      // Never pass an error: 0.22 would free uninitialized pointers. The following send is cancelled instead.
      Of(io).deferred_.emplace_back(
          [io, request, callback](int) { callback(request, ToSnapshot(*Of(io).state_.snapshot), 0); });
      return 0;
    };
  }

  void SetUpMachine() {
    fsm_.version = 1;
    fsm_.data = this;
    fsm_.apply = [](raft_fsm* fsm, const raft_buffer* command, void** result) {
      Of(fsm).deps_.machine.Apply(ViewOf(*command));
      *result = nullptr;
      return 0;
    };
    fsm_.snapshot = [](raft_fsm* fsm, raft_buffer** buffers, unsigned* count) {
      // 0.15 would include uncommitted members, and 0.22 outdated ones after two changes in quick succession.
      if (Of(fsm).ChangesMembersFrom(Of(fsm).applied() + 1)) return static_cast<int>(RAFT_BUSY);
      if (Of(fsm).raft_.configuration_uncommitted_index != 0) return static_cast<int>(RAFT_BUSY);
      *buffers = Allocate<raft_buffer>(1);
      **buffers = ToBuffer(Of(fsm).deps_.machine.Snapshot());
      *count = 1;
      return 0;
    };
    fsm_.restore = [](raft_fsm* fsm, raft_buffer* snapshot) {
      Of(fsm).deps_.machine.Restore(ViewOf(*snapshot));
      raft_free(snapshot->base);
      return 0;
    };
  }

  Dependencies deps_;
  RaftState state_;
  bool dirty_ = false;  // state_ has changes that are not on disk yet.
  Status status_;
  Save last_save_;
  Duration time_saving_{};  // The library's clock stands still during a save.
  // Sends and callbacks deferred until state_ is on disk. Each receives 0 or the library's error code.
  std::deque<UniqueFunction<void(int)>> deferred_;
  // While a leader's request is handled: the index up to which this log is known to match the leader's.
  std::optional<uint64_t> matched_index_;
  struct Barrier {
    uint64_t term = 0;
    uint64_t index = 0;
  };
  std::optional<Barrier> barrier_;  // The first entry of this leader.
  struct MemberChange {
    uint64_t applied_before = 0;
    MonoTime until;
  };
  std::optional<MemberChange> change_;

  raft_io io_{};
  raft_fsm fsm_{};
  raft raft_{};
  raft_io_tick_cb tick_ = nullptr;
  raft_io_recv_cb receive_ = nullptr;
  // These requests have no callbacks, because 0.22 invokes them only with its own I/O backend.
  struct raft_apply apply_request_ {};
  struct raft_barrier barrier_request_ {};
  struct raft_change change_request_ {};
};

}  // namespace

Result<std::unique_ptr<RaftEngine>> RaftEngine::Start(Dependencies deps, RaftState state) {
  auto engine = std::make_unique<LibraryEngine>(std::move(deps), std::move(state));
  engine->Begin();
  if (!engine->status().ok()) return engine->status();
  return std::unique_ptr<RaftEngine>(std::move(engine));
}

}  // namespace orbitmq::controller
