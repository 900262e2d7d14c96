// SPDX-License-Identifier: Apache-2.0
#include "namesrv/controller/table_authority.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/base/injected_bug.h"
#include "common/base/strings.h"
#include "namesrv/controller/limits.h"
#include "remoting/access/table_follower.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::controller {
namespace {

namespace copy_state = proto::copy_state;

// Every running server finds a new leader within this time. Reset controllers wait that long before they
// adopt users, so that they do not spread an older copy first.
constexpr Duration kFollowersSettleTime = std::chrono::seconds(2);
constexpr Duration kFollowerExpiry = std::chrono::seconds(10);
constexpr Duration kPropagationWaitMax = std::chrono::seconds(1);
constexpr Duration kKeyCheckInterval = std::chrono::seconds(1);

void ReplyTableState(net::ServerRequest& request, std::string_view state,
                     const proto::Revision& revision = {}) {
  ReplyHeader(request, proto::TableStateHeader{std::string(state), revision});
}

void ReplyNotLeader(net::ServerRequest& request) {
  ReplyError(request, proto::ResponseCode::kControllerNotLeader, "this controller is not the leader");
}

bool IsNewSlave(const proto::PollTableRequestHeader& poll) {
  return !poll.broker_name.empty() && !poll.master && !poll.joined;
}

// A deposed leader must not give such a server its first table, or confirm one from a backup.
bool NeedsCurrentLeader(const proto::PollTableRequestHeader& poll) { return !poll.joined || poll.restored; }

// Whether the copy is from before its replica group began to share the table. A group that has left the
// controllers again has higher numbers, and its changes may be newer.
bool IsOutdatedBackup(const proto::PollTableRequestHeader& poll, const TableRecord& record) {
  const proto::RevisionHistory& shared = record.contents.history;
  return poll.restored && !poll.joined && poll.revision.number <= 1 && shared.head.number > 0 &&
         shared.groups.contains(poll.broker_name);
}

const std::string& HolderOf(const proto::PollTableRequestHeader& poll) {
  return poll.broker_name.empty() ? poll.server : poll.broker_name;
}

// Only for ordinary changes: a revision that resolves a conflict must keep the branches that it replaces.
proto::RevisionHistory WithoutOldestBranches(proto::RevisionHistory history) {
  auto& branches = history.branches;
  while (branches.size() >= proto::RevisionHistory::kBranchesMax)
    branches.erase(std::ranges::min_element(branches, {}, [](const auto& entry) { return entry.second; }));
  return history;
}

Result<proto::ClusterTable> DecryptTable(const net::ClusterKey* key, Result<proto::ClusterTable> table) {
  if (!table.ok()) return table;
  auto entries = net::DecryptEntries(key, std::move(table->entries));
  if (!entries.ok()) return entries.status();
  table->entries = *std::move(entries);
  return table;
}

}  // namespace

TableAuthority::TableAuthority(Dependencies deps)
    : deps_(std::move(deps)), random_(deps_.env.NewRandom("table branch")) {}

void TableAuthority::Work() {
  if (!deps_.consensus.leads()) return StepDown();
  if (!leading_since_) {
    leading_since_ = deps_.env.clock().Monotonic();
    branch_ = StrCat(random_.Below(INT64_MAX));
  }
  for (auto& [id, followers] : followers_) AnswerPolls(id, followers);
  AnswerCommittedChanges();
  ProposeNext();
  std::erase_if(followers_, [](const auto& entry) { return entry.second.empty(); });
}

void TableAuthority::StepDown() {
  leading_since_.reset();
  for (auto& [id, followers] : std::exchange(followers_, {})) {
    for (auto& [connection, follower] : followers) {
      if (follower.request) ReplyNotLeader(*follower.request);
    }
  }
  for (PendingChange& change : std::exchange(pending_, {})) ReplyNotLeader(change.request);
  AnswerCommittedChanges();
}

bool TableAuthority::Admit(net::ServerRequest& request, const Id& id) {
  if ((id.table != proto::kUsersTable && id.table != proto::kQuotasTable) ||
      id.cluster.size() > limits::kControllerTextBytesMax) {
    ReplyError(request, proto::ResponseCode::kControllerInvalidRequest,
               "the cluster or table name is invalid");
    return false;
  }
  if (!deps_.consensus.leads()) ReplyNotLeader(request);
  return deps_.consensus.leads();
}

// Neither a dry run nor a trusted address gives access to the users.
bool TableAuthority::HasKeyFor(const net::ServerRequest& request, const Id& id) const {
  return id.table != proto::kUsersTable || (deps_.key && deps_.key->HasSigned(request.command()));
}

const net::ClusterKey* TableAuthority::KeyOf(const Id& id) const {
  return id.table == proto::kUsersTable && deps_.key ? &*deps_.key : nullptr;
}

std::string TableAuthority::KeyIdOf(const Id& id) const { return net::EncryptEntry(KeyOf(id), "key"); }

// --- polls

void TableAuthority::Poll(net::ServerRequest request) {
  const auto poll = HeaderOrReply<proto::PollTableRequestHeader>(request);
  if (!poll || !Admit(request, poll->id)) return;
  if (poll->broker_name.size() > limits::kControllerTextBytesMax)
    return ReplyBadRequest(request, {StatusCode::kInvalidArgument, "the broker name is too long"});
  // While access control is being turned on, the brokers may get the key first.
  const bool keyless = !deps_.key && !poll->joined && deps_.records.Find(poll->id) == nullptr &&
                       request.command().body.empty();
  if (!HasKeyFor(request, poll->id) && !keyless) {
    return ReplyError(request, proto::ResponseCode::kNoPermission,
                      "the controller does not have this server's clusterKeyFile");
  }
  std::optional<proto::ClusterTable> offer;
  if (!request.command().body.empty()) {
    auto table = proto::DecodeBody<proto::ClusterTable>(request.command().body);
    // With a record, a copy that does not fit is a conflict, which an operator can resolve.
    if (table.ok() && deps_.records.Find(poll->id) == nullptr) {
      if (Status room = deps_.records.CheckRoomFor({*table, poll->id, {}, true}); !room.ok()) table = room;
    }
    table = DecryptTable(KeyOf(poll->id), std::move(table));
    if (!table.ok()) return ReplyBadRequest(request, table.status());
    if (table->history.head != poll->revision || !table->history.Includes(poll->revision))
      return ReplyBadRequest(request,
                             {StatusCode::kInvalidArgument, "the copy's history lacks its revision"});
    offer = *std::move(table);
  }
  if (!followers_.contains(poll->id) && followers_.size() >= limits::kControllerRequestsMax)
    return ReplyError(request, proto::ResponseCode::kSystemBusy, "too many clusters poll this controller");
  Follower& follower = followers_[poll->id][request.peer()->id()];
  if (follower.peer == nullptr) follower.proposals_before = proposals_;
  if (follower.request) ReplyTableState(*follower.request, copy_state::kWaiting);
  if (offer || follower.poll.revision != poll->revision) {
    follower.offer = std::move(offer);
    follower.offer_compared = false;
  }
  follower.poll = *poll;
  follower.peer = request.peer();
  follower.polled_at = deps_.env.clock().Monotonic();
  request.ReleaseFrame();
  follower.request = std::move(request);
  Work();
}

bool TableAuthority::IsSettled(const Id& id) const {
  return id.table != proto::kUsersTable ||
         deps_.env.clock().Monotonic() - *leading_since_ >= kFollowersSettleTime;
}

std::string_view TableAuthority::StateOf(const Follower& follower, const Followers& all) const {
  const proto::PollTableRequestHeader& poll = follower.poll;
  if (poll.id.table == proto::kUsersTable && !deps_.key) return copy_state::kLocal;
  const TableRecord* record = deps_.records.Find(poll.id);
  // Users are not shared before there is one, or a later initAuthenticationUser would have no effect.
  if (record == nullptr && poll.revision.branch.empty())
    return IsSettled(poll.id) ? copy_state::kLocal : copy_state::kWaiting;
  if (IsNewSlave(poll)) return StateOfNewSlave(follower, all);
  if (record != nullptr && record->contents.history.Includes(poll.revision)) {
    return poll.joined && poll.revision == record->contents.history.head ? copy_state::kCurrent
                                                                         : copy_state::kBehind;
  }
  if (!follower.offer) return copy_state::kUnknown;
  return follower.offer_compared ? copy_state::kConflict : copy_state::kWaiting;
}

// A slave's own table may lag behind its group's, so its master decides for it.
std::string_view TableAuthority::StateOfNewSlave(const Follower& slave, const Followers& all) const {
  const TableRecord* record = deps_.records.Find(slave.poll.id);
  if (record != nullptr && IsOutdatedBackup(slave.poll, *record)) return copy_state::kBehind;
  for (const auto& [connection, other] : all) {
    if (other.poll.broker_name != slave.poll.broker_name || !other.poll.master) continue;
    if (record == nullptr)
      return StateOf(other, all) == copy_state::kLocal ? copy_state::kLocal : copy_state::kWaiting;
    return other.poll.joined && record->contents.history.Includes(other.poll.revision) ? copy_state::kBehind
                                                                                       : copy_state::kWaiting;
  }
  if (!deps_.master_lacks_table(slave.poll.broker_name, slave.poll.id.table)) return copy_state::kWaiting;
  // Without the cluster's users, the slave would accept the original password of the first one.
  return record != nullptr && slave.poll.revision.number == 0 ? copy_state::kBehind : copy_state::kLocal;
}

void TableAuthority::AnswerPolls(const Id& id, Followers& followers) {
  const MonoTime now = deps_.env.clock().Monotonic();
  std::erase_if(followers, [now](const auto& entry) {
    return entry.second.peer->closed() || now - entry.second.polled_at > kFollowerExpiry;
  });
  const TableRecord* record = deps_.records.Find(id);
  for (auto& [connection, follower] : followers) {
    if (IsNewSlave(follower.poll) ||
        (record != nullptr && record->contents.history.Includes(follower.poll.revision)))
      follower.offer.reset();
    if (!follower.request) continue;
    const std::string_view state = StateOf(follower, followers);
    if (NeedsCurrentLeader(follower.poll) && last_committed_proposal_ <= follower.proposals_before) continue;
    const bool urgent =
        state != follower.poll.state || state == copy_state::kBehind || state == copy_state::kUnknown;
    if (!urgent && now - follower.polled_at < net::kTablePollHoldMax) continue;
    net::Response response = net::HeaderResponse(proto::TableStateHeader{
        std::string(state), record == nullptr ? proto::Revision() : record->contents.history.head,
        follower.poll.broker_name.empty() ? "" : Join(ReplicaGroupsOf(id), "\n")});
    if (state == copy_state::kBehind) response.body.push_back(record->encoded);
    std::exchange(follower.request, std::nullopt)->Reply(std::move(response));
  }
}

// A follower that was already behind is not waited for, so an unresponsive one delays only one change.
void TableAuthority::AnswerCommittedChanges() {
  for (CommittedChange& change : std::exchange(committed_, {})) {
    const bool outstanding = std::ranges::any_of(followers_[change.id], [&change](const auto& entry) {
      return std::ranges::count(change.replaced, entry.second.poll.revision) > 0;
    });
    if (outstanding && deps_.env.clock().Monotonic() < change.until) {
      committed_.push_back(std::move(change));
    } else {
      ReplyTableState(change.request, copy_state::kCurrent, change.revision);
    }
  }
}

// --- proposals

void TableAuthority::ProposeNext() {
  const Consensus& consensus = deps_.consensus;
  bool needs_barrier = false;
  for (auto& [id, followers] : followers_) {
    if (consensus.ready()) AdoptOffer(id, followers);
    if (consensus.ready()) SupersedeOffer(id, followers);
    if (consensus.ready()) RecordNewGroups(id, followers);
    for (const auto& [connection, follower] : followers)
      needs_barrier |=
          NeedsCurrentLeader(follower.poll) && last_committed_proposal_ <= follower.proposals_before;
  }
  if (consensus.ready()) EncryptWithCurrentKey();
  while (consensus.ready() && !pending_.empty()) {
    PendingChange change = std::move(pending_.front());
    pending_.pop_front();
    ProposeChange(std::move(change));
  }
  if (consensus.ready() && needs_barrier) ProposeEncoded(GroupRecords::Command({}), {});
}

// Only a master that was elected after the reset counts. Any other replica may have been offline for long.
std::vector<std::string> TableAuthority::AwaitedGroups(const Id& id) {
  if (id.table != proto::kUsersTable || deps_.records.Find(id) != nullptr) return {};
  const Followers& followers = followers_[id];
  std::set<std::string> absent;
  for (const auto& [connection, follower] : followers) {
    if (follower.offer)
      absent.insert(follower.offer->history.groups.begin(), follower.offer->history.groups.end());
  }
  for (const auto& [connection, follower] : followers) {
    const GroupRecord* group = deps_.groups.Find(follower.poll.broker_name);
    if (group == nullptr || group->master == kNoBroker) continue;
    if (follower.poll.master && (follower.offer || follower.poll.revision.number == 0))
      absent.erase(follower.poll.broker_name);
  }
  std::erase_if(absent, [&](const std::string& group) { return deps_.master_lacks_table(group, id.table); });
  return {absent.begin(), absent.end()};
}

std::vector<std::string> TableAuthority::ReplicaGroupsOf(const Id& id) {
  std::vector<std::string> names = AwaitedGroups(id);
  for (const auto& [name, group] : deps_.groups.all()) {
    if (group.cluster == id.cluster) names.push_back(name);
  }
  return names;
}

void TableAuthority::AdoptOffer(const Id& id, Followers& followers) {
  const TableRecord* record = deps_.records.Find(id);
  Follower* newest = nullptr;
  bool has_master = false;
  for (auto& [connection, follower] : followers) {
    has_master |= follower.poll.master;
    if (!follower.offer || follower.offer_compared ||
        (record != nullptr && !follower.offer->history.Includes(record->contents.history.head)))
      continue;
    if (newest == nullptr || follower.poll.revision.number > newest->poll.revision.number) newest = &follower;
  }
  // Without a master, the servers that have polled may all have been offline for long.
  if (newest == nullptr || (record == nullptr && !(has_master && IsSettled(id)))) return;
  if (!AwaitedGroups(id).empty()) return;
  deps_.env.log().Info("adopting a server's copy of a table",
                       {{"cluster", Printable(id.cluster)},
                        {"table", id.table},
                        {"server", Printable(newest->poll.server)},
                        {"revision", Printable(newest->poll.revision.ToString())}});
  Propose({*newest->offer, id, {}, true});
  // If the table does not fit, SupersedeOffer finds a conflict, or else the next offer gets the error.
  if (deps_.consensus.ready() && record == nullptr) newest->offer.reset();
}

// Copies with separate histories do not conflict if they have the same entries.
void TableAuthority::SupersedeOffer(const Id& id, Followers& followers) {
  const TableRecord* record = deps_.records.Find(id);
  for (auto& [connection, follower] : followers) {
    if (record == nullptr || !follower.offer || follower.offer_compared) continue;
    auto table = DecryptTable(KeyOf(id), record->contents);
    follower.offer_compared = !table.ok() || (table->entries != follower.offer->entries &&
                                              !IsOutdatedBackup(follower.poll, *record));
    if (follower.offer_compared) continue;
    table->history.Supersede(follower.offer->history);
    table->history.Advance(branch_);
    return Propose({{.history = table->history}, id});
  }
}

// This takes a revision, because the copies must name the groups if the controllers are reset.
void TableAuthority::RecordNewGroups(const Id& id, const Followers& followers) {
  const TableRecord* record = deps_.records.Find(id);
  if (record == nullptr || !IsSettled(id)) return;
  const proto::RevisionHistory& known = record->contents.history;
  std::set<std::string> added;
  for (const auto& [connection, follower] : followers) {
    const proto::PollTableRequestHeader& poll = follower.poll;
    if (poll.joined && !known.Includes(poll.revision)) return;  // A new revision would conflict with it.
    if (poll.joined && poll.master && !known.groups.contains(poll.broker_name))
      added.insert(poll.broker_name);
  }
  if (added.empty() || known.groups.size() >= limits::kControllerBrokersMax) return;
  proto::RevisionHistory history = WithoutOldestBranches(known);
  history.groups.merge(added);
  if (history.head.number > 0) {
    history.Advance(branch_);
  } else {
    history.head.branch = StrCat(random_.Below(INT64_MAX));  // An unchanged table still yields to any other.
  }
  Propose({{.history = std::move(history)}, id});
}

void TableAuthority::EncryptWithCurrentKey() {
  const MonoTime now = deps_.env.clock().Monotonic();
  if (now < next_key_check_) return;
  next_key_check_ = now + kKeyCheckInterval;
  for (const auto& [id, record] : deps_.records.all()) {
    if (KeyOf(id) == nullptr || record.key_id == KeyIdOf(id)) continue;
    // The followers report a table that they cannot decrypt.
    if (auto table = DecryptTable(KeyOf(id), record.contents); table.ok())
      return Propose({*std::move(table), id, {}, true});
  }
}

void TableAuthority::Propose(TableCommand command, Completion<Done> done) {
  // Read first: if the key changes in between, the entries are encrypted again later.
  command.key_id = KeyIdOf(command.id);
  command.contents.entries = net::EncryptEntries(KeyOf(command.id), std::move(command.contents.entries));
  const Status room = deps_.records.CheckRoomFor(command);
  if (room.ok()) return ProposeEncoded(TableRecords::Command(command), std::move(done));
  if (done) done(room);
}

void TableAuthority::ProposeEncoded(std::string_view command, Completion<Done> done) {
  deps_.consensus.Propose(command, [this, proposal = ++proposals_,
                                    then = std::move(done)](const Result<Done>& committed) mutable {
    if (committed.ok()) last_committed_proposal_ = proposal;
    if (then) then(committed);
  });
}

// --- changes

void TableAuthority::Enqueue(PendingChange change) {
  if (pending_.size() >= limits::kControllerRequestsMax)
    return ReplyError(change.request, proto::ResponseCode::kSystemBusy,
                      "too many pending controller changes");
  pending_.push_back(std::move(change));
  Work();
}

void TableAuthority::ProposeChange(PendingChange change) {
  std::optional<TableCommand> command = change.decide(change.request);
  if (!command) return;
  // Even a change without effect gets a revision, so that a delayed earlier change cannot follow it.
  command->contents.history.Advance(branch_);
  CommittedChange done{std::move(change.request), change.id, {}, command->contents.history.head, {}};
  if (const TableRecord* record = deps_.records.Find(change.id))
    done.replaced.push_back(record->contents.history.head);
  for (const auto& [connection, follower] : followers_[change.id]) {
    if (follower.offer) done.replaced.push_back(follower.poll.revision);
  }
  Propose(*std::move(command), [this, waiting = std::move(done)](const Result<Done>& committed) mutable {
    if (!committed.ok()) return ReplyBadRequest(waiting.request, committed.status());
    waiting.until = deps_.env.clock().Monotonic() + kPropagationWaitMax;
    committed_.push_back(std::move(waiting));
  });
}

void TableAuthority::Change(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::ChangeTableRequestHeader>(request);
  if (!header || !Admit(request, header->id)) return;
  if (!HasKeyFor(request, header->id)) {
    return ReplyError(request, proto::ResponseCode::kNoPermission,
                      "the controller does not have this server's clusterKeyFile");
  }
  Enqueue({std::move(request), header->id,
           [this, args = *header](net::ServerRequest& queued) { return DecideChange(queued, args); }});
}

std::optional<TableCommand> TableAuthority::DecideChange(net::ServerRequest& request,
                                                         const proto::ChangeTableRequestHeader& header) {
  const TableRecord* record = deps_.records.Find(header.id);
  bool current = record != nullptr &&
                 (record->contents.history.head == header.revision || BugInjected(Bug::kChangeOutdatedCopy));
  const Followers& followers = followers_[header.id];
  if (const auto absent = AwaitedGroups(header.id); !absent.empty()) {
    ReplyError(request, proto::ResponseCode::kSystemError,
               StrCat("the controllers were reset, and wait for the users of ", Printable(Join(absent, ", ")),
                      "; elect a master there, or choose another copy with mqadmin reconcileAccess"));
    return std::nullopt;
  }
  for (const auto& [connection, follower] : followers) {
    const std::string_view state = StateOf(follower, followers);
    if (state == copy_state::kUnknown) current = false;  // Its copy may be newer.
    if (state != copy_state::kConflict) continue;
    ReplyError(request, proto::ResponseCode::kSystemError,
               StrCat("the ", header.id.table, " of ", Printable(HolderOf(follower.poll)),
                      " conflict with the cluster's; choose between them with mqadmin reconcileAccess"));
    return std::nullopt;
  }
  if (!current || header.entry.empty()) {
    ReplyTableState(request, current ? copy_state::kCurrent : copy_state::kBehind);
    return std::nullopt;
  }
  auto entries = net::DecryptEntries(KeyOf(header.id), {{header.entry, std::string(request.command().body)}});
  if (entries.ok())
    return TableCommand{{*std::move(entries), WithoutOldestBranches(record->contents.history)}, header.id};
  ReplyBadRequest(request, entries.status());
  return std::nullopt;
}

Result<std::vector<HeldTable>> TableAuthority::VariantsOf(const Id& id) {
  std::vector<HeldTable> variants;
  const TableRecord* record = deps_.records.Find(id);
  if (record == nullptr && AwaitedGroups(id).empty()) return variants;
  auto own = DecryptTable(KeyOf(id), record == nullptr ? proto::ClusterTable() : record->contents);
  if (!own.ok()) return own.status();
  variants.push_back({*std::move(own), {"controllers"}});
  for (const auto& [connection, follower] : followers_[id]) {
    const auto supersedes = [&own_revision = follower.poll.revision](const auto& other) {
      const auto& offer = other.second.offer;
      return offer && offer->history.head.number > own_revision.number &&
             offer->history.Includes(own_revision);
    };
    // A lagging replica's copy must not pass for that of its group.
    if (follower.offer && std::ranges::any_of(followers_[id], supersedes)) continue;
    auto variant = std::ranges::find(variants, follower.poll.revision,
                                     [](const HeldTable& held) { return held.contents.history.head; });
    if (variant == variants.end() && follower.offer)
      variant = variants.insert(variant, {*follower.offer, {}});
    if (variant != variants.end() && (follower.offer || follower.poll.master))
      variant->holders.insert(HolderOf(follower.poll));
  }
  return variants;
}

void TableAuthority::Reconcile(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::ReconcileTableRequestHeader>(request);
  if (!header || !Admit(request, header->id)) return;
  auto decide = [this, choice = *header](net::ServerRequest& queued) -> std::optional<TableCommand> {
    const auto variants = VariantsOf(choice.id);
    if (variants.ok() && choice.keep.empty()) {
      ReplyBody(queued, proto::EncodeBody(DescribeVariants(choice.id.table, *variants)));
      return std::nullopt;
    }
    auto chosen = variants.ok() ? ChooseVariant(*variants, choice) : variants.status();
    if (!chosen.ok()) {
      ReplyBadRequest(queued, chosen.status());
      return std::nullopt;
    }
    // The next reset must not wait for a group that is gone.
    for (const std::string& group : AwaitedGroups(choice.id)) chosen->history.groups.erase(group);
    return TableCommand{*std::move(chosen), choice.id, {}, true};
  };
  Enqueue({std::move(request), header->id, std::move(decide)});
}

}  // namespace orbitmq::controller
