// SPDX-License-Identifier: Apache-2.0
#include "namesrv/controller/consensus.h"

#include <algorithm>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::controller {
namespace {

using Role = RaftMember::Role;

constexpr Duration kPeerProbeInterval = std::chrono::seconds(1);
// Used while members are missing, because each step of adding a member waits for a probe.
constexpr Duration kPeerProbeFastInterval = std::chrono::milliseconds(100);
constexpr Duration kPeerProbeTimeout = std::chrono::milliseconds(1500);
constexpr Duration kEngineRestartInterval = std::chrono::seconds(1);
// Shorter problems are normal during startup or an election.
constexpr Duration kProblemLoggedAfter = std::chrono::seconds(3);
// An idle controller saves nothing, so one slow save must not delay every later election.
constexpr Duration kSaveRemembered = std::chrono::seconds(30);
constexpr Duration kSlowSave = std::chrono::milliseconds(250);

Duration IfRecent(const RaftEngine::Save& save, MonoTime now) {
  return now - save.ended < kSaveRemembered ? save.took : Duration::zero();
}

size_t VoterCount(const std::vector<RaftMember>& members) {
  return static_cast<size_t>(std::ranges::count(members, Role::kVoter, &RaftMember::role));
}

}  // namespace

Consensus::Consensus(Dependencies deps) : deps_(std::move(deps)), random_(deps_.env.NewRandom("raft")) {
  for (const auto& [name, endpoint] : deps_.peers) {
    if (name != deps_.name) peers_[name].endpoint = endpoint;
  }
}

Status Consensus::Open() {
  FileSystem& files = deps_.env.files();
  if (Status s = CreateDirectoriesDurably(files, deps_.directory); !s.ok()) return s;
  auto lock = files.Lock(deps_.directory + "/lock");
  if (!lock.ok()) {
    if (lock.status().code() != StatusCode::kAlreadyExists) return lock.status();
    return lock.status().Annotate(StrCat("another controller uses ", deps_.directory,
                                         "; give each controller its own controllerStorePath"));
  }
  lock_ = *std::move(lock);
  if (Status s = deps_.format_level.Load(); !s.ok()) return s;
  auto loaded = LoadRaftState(files, deps_.directory);
  if (!loaded.ok()) return loaded.status();
  const std::string owner = StrCat(deps_.group, "/", deps_.name);
  RaftState state = loaded->value_or(RaftState{});
  if (!loaded->has_value()) {
    state.owner = owner;
    state.self = 1 + random_.Below(INT64_MAX);
    if (BugInjected(Bug::kVoteWithEmptyDisk)) state.self = std::hash<std::string>()(deps_.name) >> 1;
  }
  if (state.owner != owner) {
    return {StatusCode::kInvalidArgument,
            StrCat("controllerStorePath: ", deps_.directory, " belongs to the controller ",
                   Printable(state.owner), ", but controllerDLegerGroup and controllerDLegerSelfId specify ",
                   owner, "; correct them, or choose another directory")};
  }
  return StartEngine(std::move(state));
}

Status Consensus::StartEngine(RaftState state) {
  auto send = [this](const std::string& to, RaftMessage message) {
    const auto peer = peers_.find(to);
    if (peer == peers_.end()) return;
    message.format_level = static_cast<uint8_t>(deps_.format_level.active());
    // Raft retransmits lost messages.
    (void)deps_.rpc.Oneway(peer->second.endpoint,
                           net::BareRequest(proto::RequestCode::kControllerRaft, EncodeRaftMessage(message)));
  };
  auto engine = RaftEngine::Start(
      {deps_.env, random_, deps_.directory, deps_.name, deps_.machine, std::move(send)}, std::move(state));
  if (!engine.ok()) return engine.status();
  engine_ = *std::move(engine);
  return {};
}

void Consensus::Start(Completion<Done> probed) {
  on_first_probes_done_ = std::move(probed);
  healthy_at_ = deps_.env.clock().Monotonic();
  Tick();
  FinishFirstProbeRound();
}

void Consensus::Tick() {
  CHECK_ON(deps_.executor);
  const MonoTime now = deps_.env.clock().Monotonic();
  tick_ = deps_.executor.PostAt(now + RaftEngine::kTickEvery, [this] { Tick(); });
  AdaptToDisks();
  engine_->Tick();
  ProcessEngineState();
  if (!engine_->status().ok() && now >= next_engine_restart_) ReplaceEngine();
  BootstrapIfFirst();
  for (const auto& [name, peer] : peers_) {
    if (!peer.probe_in_flight && now >= peer.next_probe_at) ProbePeer(name);
  }
  const std::string problem = DescribeProblem();
  if (problem.empty()) healthy_at_ = now;
  if (now - healthy_at_ > kProblemLoggedAfter && problem_throttle_.Allows(deps_.env.clock())) {
    deps_.env.log().Warn("this controller is unhealthy", {{"reason", problem}});
  }
}

std::pair<std::string, Duration> Consensus::SlowestSave() const {
  const MonoTime now = deps_.env.clock().Monotonic();
  std::pair slowest{deps_.name, IfRecent(engine_->last_save(), now)};
  for (const auto& [name, peer] : peers_) {
    const Duration took = IfRecent(peer.reported_save, now);
    if (took > slowest.second) slowest = {name, took};
  }
  return slowest;
}

void Consensus::AdaptToDisks() {
  const auto [name, took] = SlowestSave();
  if (engine_->status().ok()) engine_->AllowForSaves(took);
  if (took < kSlowSave || !slow_disk_throttle_.Allows(deps_.env.clock())) return;
  deps_.env.log().Warn("the disk under a controller's controllerStorePath is slow, which delays failovers",
                       {{"controller", name}, {"save_ms", took / Millis(1)}});
}

void Consensus::Receive(RaftMessage message) {
  if (message.to != engine_->state().self) return;
  if (const Status raised = deps_.format_level.Raise("another controller", message.format_level);
      !raised.ok()) {
    if (problem_throttle_.Allows(deps_.env.clock()))
      deps_.env.log().Error("ignoring Raft messages", {{"reason", raised.text()}});
    return;
  }
  engine_->Receive(std::move(message));
  ProcessEngineState();
}

void Consensus::Propose(std::string_view command, Completion<Done> done) {
  on_proposal_done_ = std::move(done);
  engine_->Propose(command);
  // Posted, so that `done` never runs inside this call.
  deps_.executor.Post(lifetime_.Guard([this] { ProcessEngineState(); }));
}

void Consensus::ProcessEngineState() {
  CHECK_ON(deps_.executor);
  if (on_proposal_done_ && !engine_->leads()) {
    on_proposal_done_(
        Status(StatusCode::kUnknown, "this controller lost its majority before the change was committed"));
  } else if (on_proposal_done_ && engine_->ready()) {
    on_proposal_done_(Done{});
  }
  if (const std::string leader = engine_->leader(); leader != last_logged_leader_) {
    last_logged_leader_ = leader;
    deps_.env.log().Info("the controller leader changed",
                         {{"leader", leader.empty() ? "none" : leader}, {"term", engine_->state().term}});
  }
  // Brokers have priority: a master election must not wait for a membership change.
  deps_.on_progress();
  if (engine_->ready() && !on_proposal_done_) ReconcileMembers();
}

// The failed engine stays in place, idle, until its replacement has started.
void Consensus::ReplaceEngine() {
  next_engine_restart_ = deps_.env.clock().Monotonic() + kEngineRestartInterval;
  const auto state = LoadRaftState(deps_.env.files(), deps_.directory);
  if (!state.ok() || !state->has_value()) return;
  const Status reason = engine_->status();
  if (StartEngine(**state).ok()) {
    deps_.env.log().Info("restarted Raft from the state on disk", {{"cause", reason.ToString()}});
  }
}

bool Consensus::HasMajority() const { return 2 * VoterCount(engine_->members()) > deps_.peers.size(); }

bool Consensus::leads() const { return engine_->leads() && HasMajority(); }

// --- peer probes

Hello Consensus::hello() const {
  const RaftState& state = engine_->state();
  return {deps_.group,
          deps_.name,
          PeersText(deps_.peers),
          static_cast<int64_t>(state.self),
          static_cast<int64_t>(state.founder),
          static_cast<int64_t>(state.last_index()),
          deps_.format_level.active(),
          deps_.format_level.release().level_max,
          IfRecent(engine_->last_save(), deps_.env.clock().Monotonic()) / Millis(1)};
}

std::vector<std::string> Consensus::PeersWithout(int32_t level) const {
  std::vector<std::string> found;
  for (const auto& [name, peer] : peers_) {
    if (peer.last_hello && peer.last_hello->format_level_max >= level) continue;
    found.push_back(!peer.conflict.empty() ? peer.conflict
                                           : StrCat("controller ", name,
                                                    peer.last_hello ? " is too old" : " is not responding"));
  }
  return found;
}

void Consensus::ProbePeer(const std::string& name) {
  Peer& peer = peers_[name];
  peer.probe_in_flight = true;
  deps_.rpc.Call(
      peer.endpoint, net::BareRequest(proto::RequestCode::kControllerHello), kPeerProbeTimeout,
      net::ExpectHeader<Hello>(lifetime_.GuardOn(
          deps_.executor, [this, name](const Result<Hello>& hello) { OnProbeResponse(name, hello); })));
}

void Consensus::OnProbeResponse(const std::string& name, const Result<Hello>& hello) {
  CHECK_ON(deps_.executor);
  Peer& peer = peers_[name];
  const bool complete = VoterCount(engine_->members()) == deps_.peers.size();
  peer.next_probe_at =
      deps_.env.clock().Monotonic() + (complete ? kPeerProbeInterval : kPeerProbeFastInterval);
  peer.probe_in_flight = false;
  peer.probed_once = true;
  peer.last_hello.reset();
  peer.conflict = hello.ok() ? FindConflict(name, *hello) : "";
  if (hello.status().code() == StatusCode::kNotSupported) {
    peer.conflict = StrCat("the server at ", peer.endpoint.ToString(),
                           " is not an OrbitMQ controller; check the port of ", name);
  }
  if (hello.status().wire_code() == proto::ResponseCode::kNoPermission) {
    peer.conflict = StrCat("the controller at ", peer.endpoint.ToString(),
                           " denies this controller access; both need the same clusterKeyFile and "
                           "innerClientAuthenticationCredentials");
  }
  if (hello.ok() && peer.conflict.empty()) {
    peer.last_hello = *hello;
    peer.reported_save = {Millis(std::clamp<int64_t>(hello->save_ms, 0, INT32_MAX)),
                          deps_.env.clock().Monotonic()};
  }
  FinishFirstProbeRound();
  BootstrapIfFirst();
  ProcessEngineState();
}

std::string Consensus::FindConflict(const std::string& name, const Hello& hello) const {
  const Hello own = this->hello();
  const std::string who = StrCat("the controller at ", peers_.at(name).endpoint.ToString());
  if (hello.group != own.group) {
    return StrCat(who, " has controllerDLegerGroup=", Printable(hello.group), ", but this controller has ",
                  own.group);
  }
  if (hello.name != name) {
    return StrCat(who, " has controllerDLegerSelfId=", Printable(hello.name), ", but is listed as ", name);
  }
  if (hello.peers != own.peers) {
    return StrCat(who, " has controllerDLegerPeers=", Printable(hello.peers, 1024),
                  ", but this controller has ", own.peers);
  }
  if (hello.format_level > own.format_level_max)
    return std::string(deps_.format_level.release().CheckLevel(who, hello.format_level).text());
  if (hello.format_level_max < own.format_level)
    return StrCat(who, " is too old for format level ", own.format_level, "; upgrade it");
  if (hello.id <= 0 || hello.id == own.id) return StrCat(who, " has an invalid or duplicate member id");
  if (hello.founder != 0 && own.founder != 0 && hello.founder != own.founder) {
    return StrCat(who,
                  " belongs to a different Raft group; empty the controllerStorePath of the controller that "
                  "is in the wrong group");
  }
  return "";
}

// A controller that already belongs to a group tolerates conflicts, because options necessarily differ while
// the peer list is being changed.
void Consensus::FinishFirstProbeRound() {
  if (!on_first_probes_done_) return;
  for (const auto& [name, peer] : peers_) {
    if (!peer.conflict.empty() && engine_->state().founder == 0) {
      return on_first_probes_done_(Status(StatusCode::kInvalidArgument,
                                          StrCat("controllerDLegerPeers: ", peer.conflict,
                                                 ". Make the controllers' options and releases consistent")));
    }
  }
  if (std::ranges::all_of(peers_, [](const auto& peer) { return peer.second.probed_once; }))
    on_first_probes_done_(Done{});
}

// --- membership

void Consensus::BootstrapIfFirst() {
  if (engine_->state().founder != 0 || deps_.name != deps_.peers.begin()->first) return;
  for (const auto& [name, peer] : peers_) {
    if (!peer.last_hello || peer.last_hello->founder != 0) return;
  }
  if (deps_.env.clock().Monotonic() < next_engine_restart_) return;
  RaftState state = engine_->state();
  state.founder = state.self;
  if (Status s = StartEngine(std::move(state)); !s.ok()) {
    next_engine_restart_ = deps_.env.clock().Monotonic() + kEngineRestartInterval;
    return deps_.env.log().Error("cannot bootstrap the controller group", {{"error", s.ToString()}});
  }
  deps_.env.log().Info("bootstrapped a new controller group", {{"peers", PeersText(deps_.peers)}});
}

void Consensus::ReconcileMembers() {
  for (auto& [name, peer] : peers_) {
    if (peer.last_hello && ReconcileMember(name, *peer.last_hello)) return;
  }
  // Unlisted members are removed last, once all remaining controllers are voters and agree on the list.
  const std::vector<RaftMember> members = engine_->members();
  const auto listed = [this](const RaftMember& member) { return deps_.peers.contains(member.name); };
  const auto unlisted = std::ranges::find_if_not(members, listed);
  const auto voters = std::ranges::count_if(
      members, [&listed](const RaftMember& member) { return listed(member) && member.role == Role::kVoter; });
  const bool agreed =
      std::ranges::all_of(peers_, [](const auto& peer) { return peer.second.last_hello.has_value(); });
  if (unlisted == members.end() || !agreed || voters != std::ssize(deps_.peers)) return;
  deps_.env.log().Warn("removing a controller that is no longer listed", {{"name", unlisted->name}});
  engine_->Remove(unlisted->id);
}

// Returns true if it started a membership change.
bool Consensus::ReconcileMember(const std::string& name, const Hello& hello) {
  const auto id = static_cast<MemberId>(hello.id);
  const std::vector<RaftMember> members = engine_->members();
  const auto member = std::ranges::find(members, name, &RaftMember::name);
  if (member == members.end()) {
    if (std::ranges::count(members, id, &RaftMember::id) > 0) return false;
    engine_->Add(id, name);
  } else if (member->id != id) {
    // Removing this voter would leave past decisions on fewer than a majority of the listed controllers.
    if (member->role == Role::kVoter && 2 * (VoterCount(members) - 1) <= deps_.peers.size() &&
        HasMajority()) {
      return false;
    }
    deps_.env.log().Warn("a controller has lost its disk; removing it and adding it again as a new member",
                         {{"name", name}});
    engine_->Remove(member->id);
  } else if (member->role == Role::kSpare) {
    engine_->Assign(id, Role::kStandby);
  } else if (member->role == Role::kStandby &&
             static_cast<uint64_t>(hello.last_index) == engine_->state().last_index()) {
    deps_.env.log().Info("a controller has the complete Raft log; promoting it to voter", {{"name", name}});
    engine_->Assign(id, Role::kVoter);
  } else {
    return false;
  }
  return true;
}

// --- status reporting

std::string Consensus::DescribeProblem() const {
  if (!engine_->status().ok())
    return StrCat("Raft has stopped and is being restarted: ", engine_->status().text());
  std::vector<std::string> unresponsive;
  bool others_in_group = false;
  for (const auto& [name, peer] : peers_) {
    if (!peer.conflict.empty()) return peer.conflict;
    if (!peer.last_hello) unresponsive.push_back(StrCat(name, " (", peer.endpoint.ToString(), ")"));
    others_in_group = others_in_group || (peer.last_hello && peer.last_hello->founder != 0);
  }
  const std::string who = unresponsive.empty() ? "" : StrCat("; no response from ", Join(unresponsive, ", "));
  const std::vector<RaftMember> members = engine_->members();
  const auto self = std::ranges::find(members, engine_->state().self, &RaftMember::id);
  if (engine_->state().founder == 0 && !others_in_group) {
    return StrCat("its disk is empty, and the first startup requires all controllers", who);
  }
  if (self == members.end() || self->role != Role::kVoter) {
    return StrCat(proto::kNonVoterPrefix, " a majority of the other controllers has added it", who);
  }
  if (!engine_->leader().empty() && HasMajority()) return "";
  std::string unlisted;
  for (const RaftMember& member : members) {
    if (deps_.peers.contains(member.name)) continue;
    StrAppend(unlisted, "; ", member.name, " is a member, but is missing from controllerDLegerPeers");
  }
  const auto [slowest, took] = SlowestSave();
  const std::string slow =
      took < kSlowSave ? ""
                       : StrCat("; the disk of ", slowest, " takes ", took / Millis(1), " ms to save a vote");
  return StrCat("the controllers have no majority", slow, who, unlisted);
}

proto::GetMetaDataResponseHeader Consensus::Describe() const {
  proto::GetMetaDataResponseHeader header;
  header.group = deps_.group;
  header.is_leader = leads();
  const auto leader = deps_.peers.find(engine_->leader());
  if (leader != deps_.peers.end() && (leader->first != deps_.name || leads())) {
    header.controller_leader_id = leader->first;
    header.controller_leader_address = leader->second.ToString();
  }
  for (const auto& [name, endpoint] : deps_.peers)
    StrAppend(header.peers, name, ":", endpoint.ToString(), ";");
  header.self_id = deps_.name;
  header.term = static_cast<int64_t>(engine_->state().term);
  std::vector<std::string> voters;
  for (const RaftMember& member : engine_->members()) {
    if (member.role == Role::kVoter) voters.push_back(member.name);
  }
  std::ranges::sort(voters);
  header.voters = Join(voters, ";");
  header.problem = DescribeProblem();
  return header;
}

}  // namespace orbitmq::controller
