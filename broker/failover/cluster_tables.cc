// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/cluster_tables.h"

#include <algorithm>
#include <utility>

#include "common/base/strings.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {
namespace {

// Below the 3 s request timeout of the tools.
constexpr Duration kTableChangeTimeout = std::chrono::milliseconds(2500);
constexpr Duration kTableChangeRetryDelay = std::chrono::milliseconds(20);
// Longer than a change of the controllers' leader.
constexpr Duration kUnobtainableAfter = std::chrono::seconds(3);

void ReplyChangeError(net::ServerRequest& request, const Status& error) {
  ReplyError(request, error.wire_code() > 0 ? error.wire_code() : proto::ResponseCode::kSystemError,
             std::string(error.text()));
}

void ChangeLocally(SharedTable& table, net::ServerRequest request, const Result<EntryChange>& change) {
  const Status changed = change.ok() && !change->name.empty() ? table.Change(*change) : change.status();
  if (!changed.ok()) return ReplyChangeError(request, changed);
  table.Flush([waiting = std::move(request)](const Result<Done>& saved) mutable {
    if (saved.ok()) return ReplyOk(waiting);
    ReplyError(waiting, proto::ResponseCode::kSystemError,
               StrCat("the change is in effect, but has not been saved yet: ", saved.status().text()));
  });
}

Status NotChanged(std::string_view why) {
  return {StatusCode::kUnavailable, StrCat("nothing was changed, because ", why)};
}

Status MaybeChanged(std::string_view why) {
  return {StatusCode::kUnknown, StrCat("the controllers did not confirm the change, so repeat it: ", why)};
}

Result<proto::Revision> OutcomeOfChange(const Result<proto::Command>& reply) {
  if (reply.status().code() == StatusCode::kUnknown) return MaybeChanged(reply.status().text());
  if (!reply.ok() || reply->code == proto::ResponseCode::kControllerNotLeader)
    return NotChanged("this broker cannot reach the controllers' leader");
  if (reply->code != proto::ResponseCode::kSuccess)
    return Status(StatusCode::kFailedPrecondition, reply->remark);
  const auto header = proto::DecodeHeader<proto::TableStateHeader>(*reply);
  if (!header.ok()) return MaybeChanged(header.status().text());
  if (header->state == proto::copy_state::kCurrent) return header->revision;
  return NotChanged(
      "this broker and the controllers do not have the same table yet; retry, or run mqadmin doctor");
}

Async<Done> SaveTablesAndRemoveMarker(const ClusterTables::Dependencies& deps) {
  const Result<Done> users = co_await Await<Done>([&](auto done) { deps.users.Flush(std::move(done)); });
  if (!users.ok()) co_return users;
  const Result<Done> quotas = co_await Await<Done>([&](auto done) { deps.quotas.Flush(std::move(done)); });
  if (!quotas.ok()) co_return quotas;
  co_return ToResult(deps.env.files().Remove(deps.restored_marker));
}

}  // namespace

ClusterTables::ClusterTables(Dependencies deps)
    : deps_(std::move(deps)), restored_(deps_.env.files().Exists(deps_.restored_marker)) {
  for (SharedTable* table : {&deps_.users, &deps_.quotas}) {
    table->SetRestored(restored_);
    if (!table->local()) Follow(*table);
  }
}

void ClusterTables::Follow(SharedTable& table) {
  Followed& followed = followed_.emplace_back(table);
  auto on_polled = [this, &followed](bool unsupported) { RecordPoll(followed, unsupported); };
  followed.follower = std::make_unique<net::TableFollower>(
      net::TableFollower::Dependencies{deps_.env,
                                       deps_.worker,
                                       deps_.rpc,
                                       table,
                                       {deps_.identity.cluster, std::string(table.name())},
                                       table.key(),
                                       deps_.identity.address,
                                       deps_.identity.name,
                                       on_polled,
                                       restored_});
}

void ClusterTables::RecordPoll(Followed& followed, bool unsupported) {
  const proto::TableCopyStatus status = followed.follower->status();
  const MonoTime now = deps_.env.clock().Monotonic();
  const bool answered = status.problem.empty();
  if (answered)
    followed.table.SetLocal(unsupported ||
                            (status.state == proto::copy_state::kLocal && !followed.table.joined()));
  if (followed.table.local() || status.state == proto::copy_state::kCurrent)
    followed.table.SetRestored(false);
  followed.failing_since = answered ? kNever : std::min(followed.failing_since, now);
  followed.unobtainable.store(!answered && now - followed.failing_since >= kUnobtainableAfter);
  if (answered || followed.unobtainable.load()) followed.polled.store(true);
  RemoveRestoredMarker();
  on_polled_();
}

// The marker must not outlast the restored contents, or later changes of the group would count as outdated.
void ClusterTables::RemoveRestoredMarker() {
  if (!restored_ || deps_.users.restored() || deps_.quotas.restored()) return;
  restored_ = false;
  Spawn(deps_.worker, lifetime_.token(), SaveTablesAndRemoveMarker(deps_),
        lifetime_.GuardOn(deps_.worker, [this](const Result<Done>& removed) { restored_ = !removed.ok(); }));
}

void ClusterTables::SetLeader(const Endpoint& leader) {
  leader_ = leader;
  for (Followed& followed : followed_) followed.follower->SetLeader(leader);
}

void ClusterTables::SetMaster(bool master) {
  for (Followed& followed : followed_) followed.follower->SetMaster(master);
}

void ClusterTables::UseLocalTables() {
  for (Followed& followed : followed_) followed.table.SetLocal(true);
  RemoveRestoredMarker();
  on_polled_();
}

bool ClusterTables::polled() const {
  return std::ranges::all_of(
      followed_, [](const Followed& followed) { return followed.polled.load() || followed.table.local(); });
}

bool ClusterTables::lacks_copy() const {
  return std::ranges::any_of(followed_, [this](const Followed& followed) {
    // A dry run must not stop the traffic, even while some controllers lack the cluster key.
    const bool dispensable = &followed.table == &deps_.users && !deps_.enforces_access;
    return followed.table.lacks_copy() && !(dispensable && followed.unobtainable.load());
  });
}

proto::TableCopies ClusterTables::Describe() const {
  proto::TableCopies tables;
  for (const Followed& followed : followed_) tables.copies.push_back(followed.follower->status());
  return tables;
}

std::optional<std::set<std::string>> ClusterTables::ReplicaGroups() const {
  std::set<std::string> names;
  if (deps_.quotas.local()) return names;
  for (const Followed& followed : followed_) names.merge(followed.follower->replica_groups());
  return names.empty() ? std::nullopt : std::optional(names);
}

void ClusterTables::ServeCopies(net::ServerRequest request) const {
  ReplyBody(request, proto::EncodeBody(Describe()));
}

void ClusterTables::Change(SharedTable& table, net::ServerRequest request, Plan plan) {
  CHECK_ON(deps_.worker);
  if (table.local()) {
    const Result<EntryChange> change = plan(request.command());
    return ChangeLocally(table, std::move(request), change);
  }
  changes_.push_back(
      {table, std::move(request), std::move(plan), deps_.env.clock().Monotonic() + kTableChangeTimeout});
  if (changes_.size() == 1) ProposeNext();
}

void ClusterTables::ProposeNext() {
  Spawn(deps_.worker, lifetime_.token(), Propose(changes_.front()),
        lifetime_.GuardOn(deps_.worker, [this](const Result<Done>& changed) {
          net::ServerRequest& request = changes_.front().request;
          if (changed.ok()) {
            ReplyOk(request);
          } else {
            ReplyChangeError(request, changed.status());
          }
          changes_.pop_front();
          if (!changes_.empty()) ProposeNext();
        }));
}

Async<Done> ClusterTables::Propose(QueuedChange& change) {
  const Clock& clock = deps_.env.clock();
  Result<proto::Revision> committed = NotChanged("too many changes are waiting for the controllers");
  // A sender that has timed out may have made later changes through another broker.
  while (clock.Monotonic() < change.deadline && !change.request.peer()->closed()) {
    Result<proto::Revision> attempt = co_await ProposeOnce(change);
    committed = std::move(attempt);
    if (committed.status().code() != StatusCode::kUnavailable) break;
    (void)co_await SleepUntil(deps_.worker, clock.Monotonic() + kTableChangeRetryDelay);
  }
  if (!committed.ok()) co_return committed.status();
  // Only a change that a broker has survives a reset of the controllers.
  while (!change.table.history().Includes(*committed)) {
    if (clock.Monotonic() >= change.deadline) co_return MaybeChanged("this broker has not received it");
    (void)co_await SleepUntil(deps_.worker, clock.Monotonic() + kTableChangeRetryDelay);
  }
  // A full disk must not prevent a revocation. The file is written later.
  (void)co_await Await<Done>([&](auto done) { change.table.Flush(std::move(done)); });
  co_return Done{};
}

Async<proto::Revision> ClusterTables::ProposeOnce(QueuedChange& change) {
  if (!leader_ || change.table.lacks_copy())
    co_return NotChanged("this broker is waiting for the controllers");
  // The sender may have been authenticated with an outdated copy.
  if (change.request.principal() != nullptr && change.request.principal()->revoked()) {
    co_return Status(StatusCode::kPermissionDenied, "your user has just been changed; retry the request")
        .WithWireCode(proto::ResponseCode::kNoPermission);
  }
  // A rejection is checked with the controllers too, because it may result from an outdated copy.
  const Result<EntryChange> planned = change.plan(change.request.command());
  const proto::ChangeTableRequestHeader header{{deps_.identity.cluster, std::string(change.table.name())},
                                               change.table.history().head,
                                               planned.ok() ? planned->name : ""};
  proto::Command request = proto::MakeRequest(proto::RequestCode::kChangeClusterTable, header);
  if (planned.ok() && !planned->value.empty())
    request.body.emplace_back(net::EncryptEntry(change.table.key(), planned->value));
  const Result<proto::Command> reply = co_await Await<proto::Command>(
      [&](auto done) { deps_.rpc.Call(*leader_, std::move(request), kTableChangeTimeout, std::move(done)); });
  const Result<proto::Revision> outcome = OutcomeOfChange(reply);
  if (outcome.ok() && !planned.ok()) co_return planned.status();
  co_return outcome;
}

}  // namespace orbitmq::broker
