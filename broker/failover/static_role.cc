// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/static_role.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/replication/second_copy.h"
#include "broker/standby/pull_redirector.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::broker {

using proto::RequestCode;

namespace {

Status Rejected(std::string_view why, Reason reason) {
  return Status(StatusCode::kFailedPrecondition, why).WithReason(reason);
}

}  // namespace

StaticRole::StaticRole(ReplicaContext& context, PromotionTime& promotion_time)
    : context_(context),
      deps_(context.deps),
      role_(context.role),
      promotion_time_(promotion_time),
      split_brain_({deps_.env, deps_.loop, deps_.identity, *context_.rpc, context_.replicas,
                    role_.role_view(), promotion_time}),
      escape_route_({deps_.options, deps_.identity, *context_.rpc, context.routes}),
      log_check_({deps_.env, deps_.loop, deps_.worker, deps_.options, deps_.identity, *context_.rpc,
                  deps_.store, deps_.ha}),
      slave_table_fetch_({deps_.loop, deps_.worker, *context_.rpc, kPeerRequestTimeout}) {
  service_appender_.SetTarget(deps_.store);
  deps_.services.Attach(deps_.store, service_appender_);
  context_.replicas.OnChange(
      [this](const ReplicaView& before, const ReplicaView& now) { OnReplicaGroupChanged(before, now); });
  split_brain_.OnSuperseded([this](const OtherMaster& other) { StepDown(other); });
  context_.rpc->HandleIncoming(
      RequestCode::kNotifyMinBrokerIdChange,
      lifetime_.Guard([this](const net::RpcClient::Incoming& incoming) {
        // Brokers are also connected, but only NameServers are trusted for group membership.
        if (std::ranges::count(context_.nameservers.endpoints(), incoming.from) == 0) return;
        const auto header =
            proto::DecodeHeader<proto::NotifyMinBrokerIdChangeRequestHeader>(incoming.command);
        if (header.ok()) context_.replicas.MinIdChanged(*header);
      }));
  // A slave that is restarted as the master may not have caught up.
  if (role_.state() != RoleState::kSlave && promotion_time_.since_ms() == 0 && HasReplicated(deps_))
    (void)deps_.boot.MarkLostTail();
  if (role_.state() == RoleState::kMaster) FenceOffsetsIfTailLost();
}

// A full disk must not prevent startup.
void StaticRole::FenceOffsetsIfTailLost() {
  if (deps_.boot.lost_tail()) (void)role_.FenceOffsets();
}

void StaticRole::Start(Task registered) {
  EnterRole([this, registered = std::move(registered)](const Result<Done>& entered) mutable {
    if (!entered.ok()) return;  // The broker is stopping or is being demoted.
    context_.publisher.Start(
        [registered = std::move(registered)](const Result<Done>&) mutable { registered(); });
  });
}

void StaticRole::Stop() {
  stopped_ = true;
  probe_timer_.Cancel();
  slave_table_fetch_.Stop();
}

void StaticRole::MayRegister(const Endpoint& nameserver, Completion<Done> done) {
  if (!deps_.format_level.outdated())
    return split_brain_.CheckBeforeRegistration(nameserver, std::move(done));
  done(Rejected(deps_.format_level.why_outdated(), Reason::kNone));
  // Otherwise the NameServers could choose this broker as the acting master.
  context_.publisher.Unregister(kPeerRequestTimeout, [](const Result<Done>&) {});
}

// --- role changes requested by an operator

void StaticRole::ChangeRole(BrokerRole role, BrokerId id, Completion<Done> done) {
  if (role_.BeginChange()) return Spawn(deps_.loop, lifetime_.token(), RunChange(role, id, std::move(done)));
  deps_.worker.Post([done = std::move(done)]() mutable {
    done(Rejected("a role change is already in progress, or the broker is stopping", Reason::kRoleBusy));
  });
}

Async<Done> StaticRole::RunChange(BrokerRole role, BrokerId id, Completion<Done> done) {
  const Result<Done> changed = co_await PerformChange(role, id);
  if (changed.ok()) deps_.env.log().Info("changed the broker role", {{"id", id}});
  role_.EndChange();
  deps_.worker.Post([done = std::move(done), changed]() mutable { done(changed); });
  co_return changed;
}

Async<Done> StaticRole::PerformChange(BrokerRole role, BrokerId id) {
  if (Status allowed = CheckChange(role); !allowed.ok()) co_return allowed;
  const bool slave = deps_.options.Get()->broker_role == BrokerRole::kSlave;
  const bool to_slave = role == BrokerRole::kSlave;
  if (slave && !to_slave) {
    const Result<Done> down = co_await RequireMasterDown();
    if (!down.ok()) co_return down;
  }
  deps_.env.log().Info("changing the broker role",
                       {{"from_slave", slave}, {"to_slave", to_slave}, {"new_id", id}});
  if (slave && !to_slave) co_return co_await Promote(role);
  if (!slave && to_slave) co_return co_await Demote(id);
  const Result<Done> applied = co_await role_.Reconfigure(role, id);
  if (!applied.ok()) co_return applied;
  co_return co_await RegisterWithNameservers();
}

Status StaticRole::CheckChange(BrokerRole role) const {
  if (deps_.format_level.outdated()) return Rejected(deps_.format_level.why_outdated(), Reason::kNone);
  const bool awaits_operator = role_.role_view().awaits_operator();
  if (!role_entered_ && !awaits_operator)
    return Rejected("the broker is still starting; retry shortly", Reason::kRoleBusy);
  if (role == BrokerRole::kSlave) return {};
  if (awaits_operator) {
    return Rejected(
        "this master is blocked from leading (see the ERROR line in its log) and can only become a slave",
        Reason::kNone);
  }
  if (following() && deps_.ha.status().slave.state == HaSlaveState::kResyncing) {
    return Rejected("this slave is resyncing its log; retry when it is following its master",
                    Reason::kRoleBusy);
  }
  return {};
}

Async<Done> StaticRole::RequireMasterDown() {
  const HaSlaveState state = deps_.ha.status().slave.state;
  if (state != HaSlaveState::kFollowing && state != HaSlaveState::kComparing) co_return Done{};
  const Result<MasterLiveness> liveness = co_await Await<MasterLiveness>(
      [&](auto done) { deps_.ha.ProbeMaster(kMasterProbeTimeout, std::move(done)); });
  if (!liveness.ok()) co_return liveness.status();
  const std::string master = deps_.ha.status().slave.master;
  if (*liveness == MasterLiveness::kAlive) {
    co_return Rejected(
        StrCat("this slave's master is alive (", master,
               "): demote the master first, or use mqadmin switchMaster, which performs both steps"),
        Reason::kMasterAlive);
  }
  deps_.env.log().Warn("the master is unresponsive; promoting this slave", {{"master", master}});
  co_return Done{};
}

Async<bool> StaticRole::HasLogOfDemotedMaster() {
  if (last_master_.port == 0) co_return false;
  const Result<proto::HARuntimeInfo> peer = co_await Await<proto::HARuntimeInfo>([&](auto done) {
    context_.rpc->Call(last_master_, net::BareRequest(RequestCode::kGetBrokerHaStatus), kMasterProbeTimeout,
                       net::ExpectBody<proto::HARuntimeInfo>(std::move(done)));
  });
  co_return peer.ok() && !peer->master &&
      peer->ha_client_runtime_info.max_offset == deps_.store.watermarks().appended.value;
}

// MergeFromSlaves comes too late for these tables, so a planned switch would bring back a user that was
// deleted since this slave's last copy.
void StaticRole::CopyFromDemotedMaster(Completion<Done> done) {
  TableList tables;
  std::ranges::copy_if(deps_.tables, std::back_inserter(tables),
                       [](const TableRow& row) { return row.table.outdates_previous_master(); });
  auto on_fetched = [this, done = std::move(done)](const Status& status, std::string_view table) mutable {
    if (!status.ok()) {
      deps_.env.log().Warn("cannot copy the last changes of the previous master",
                           {{"table", table}, {"error", status.ToString()}});
    }
    done(Done{});
  };
  slave_table_fetch_.Start(
      last_master_, CopySteps(tables, {CopySource::Kind::kSlaveThatMayBeAhead, last_master_, deps_.store}),
      std::move(on_fetched));
}

Async<Done> StaticRole::Promote(BrokerRole role) {
  const BrokerId old_id = deps_.options.Get()->broker_id;
  const Result<Done> left = co_await LeaveRole();
  if (!left.ok()) co_return left;
  const Result<bool> complete = co_await HasLogOfDemotedMaster();
  const RoleMachine::PromotionSteps steps{.may_lack_messages = !complete.ok() || !*complete};
  if (!steps.may_lack_messages)
    (void)co_await Await<Done>([&](auto done) { CopyFromDemotedMaster(std::move(done)); });
  const Result<Done> promoted = co_await role_.Promote(role, steps);
  if (!promoted.ok()) {
    role_.AbortPromotion();
    co_return co_await RevertRole(promoted.status());
  }
  const Result<Done> entered = co_await Await<Done>([&](auto ready) { EnterRole(std::move(ready)); });
  if (entered.ok()) co_return co_await RegisterWithNameservers();
  if (entered.status().code() != StatusCode::kFailedPrecondition) co_return entered;  // Shutting down.
  // Another master appeared. This broker has not accepted any message yet.
  deps_.env.log().Error("failed to change the broker role; reverting to the previous role",
                        {{"status", entered.status().ToString()}});
  const Result<Done> demoted = co_await Demote(old_id);
  co_return demoted.ok() ? entered : demoted;
}

Async<Done> StaticRole::Demote(BrokerId id) {
  role_.BeginDemotion();
  const Result<Done> left = co_await LeaveRole();
  if (!left.ok()) co_return left;
  const Result<Done> demoted = co_await role_.Demote(id, kSlaveDrainTimeout);
  if (!demoted.ok()) co_return co_await RevertRole(demoted.status());
  EnterRole([](const Result<Done>&) {});  // A slave is ready immediately.
  co_return co_await RegisterWithNameservers();
}

Async<Done> StaticRole::RevertRole(Status why) {
  deps_.env.log().Error("failed to change the broker role; keeping the current role",
                        {{"status", why.ToString()}});
  // A blocked master may wait for a long time, so respond to the operator first.
  if (role_.role_view().awaits_operator()) {
    EnterRole([this](const Result<Done>& leads) {
      if (leads.ok()) context_.publisher.Publish({});
    });
    co_return why;
  }
  const Result<Done> entered = co_await Await<Done>([&](auto ready) { EnterRole(std::move(ready)); });
  if (!entered.ok()) co_return entered;
  (void)co_await RegisterWithNameservers();  // The response gives a slave its master's address again.
  co_return why;
}

// An unreachable NameServer does not fail a role change.
Async<Done> StaticRole::RegisterWithNameservers() {
  (void)co_await Await<Done>([&](auto done) { context_.publisher.Publish(std::move(done)); });
  co_return Done{};
}

// --- operating in a role

void StaticRole::EnterRole(Completion<Done> ready) {
  CHECK_ON(deps_.loop);
  if (stopped_) return;
  if (role_.state() != RoleState::kSlave) {
    service_appender_.SetTarget(deps_.store);
    return DiscoverMembers(std::move(ready));
  }
  log_check_.ClearPendingDecision();
  promotion_time_.Clear();
  // If this slave becomes the master, its group has not lost a replica just because of that.
  deps_.worker.Post([&deps = deps_] {
    SetSecondCopy({deps.env, deps.options, deps.store}, SecondCopy::kKnownToBroker);
  });
  // A promotion checks again whether this log is complete, but a restart as the master only if it is a
  // replica's. Neither can find out where the fences belong that were set but not saved.
  if (deps_.boot.may_lack_records()) {
    deps_.disk.Post([&deps = deps_] {
      if (HasReplicated(deps) && !deps.boot.reused_from()) (void)deps.boot.Clear();
    });
  }
  split_brain_.ClearOtherMaster();
  stepped_down_for_.clear();
  service_appender_.SetTarget(escape_route_);
  auto poll = lifetime_.Guard([this] { context_.replicas.PollSoon(); });
  deps_.ha.OnMasterLost([&loop = deps_.loop, poll] { loop.Post(poll); });
  context_.replicas.Start();
  role_entered_ = true;
  ready(Done{});
}

Async<Done> StaticRole::LeaveRole() {
  role_lifetime_.Renew();
  role_entered_ = false;
  probe_timer_.Cancel();
  probing_ = false;
  context_.replicas.Stop();
  slave_table_fetch_.Stop();
  context_.tables.SetMaster({});
  (void)co_await role_.DrainServices();
  // The worker may still be applying the tables of the old master.
  (void)co_await RunOn(deps_.worker, [] { return Status(); });
  if (stopped_) co_return Status(StatusCode::kCancelled, "the broker is stopping");
  co_return Done{};
}

void StaticRole::DiscoverMembers(Completion<Done> ready) {
  CHECK_ON(deps_.loop);
  context_.replicas.Query(
      kPeerRequestTimeout, role_lifetime_.Guard([this, ready = std::move(ready)](
                                                    const Result<proto::BrokerMemberGroup>& group) mutable {
        if (stopped_) return;
        std::vector<Endpoint> slaves;
        std::string other;
        if (group.ok()) {
          for (const auto& [id, address] : group->broker_addrs) {
            if (address == deps_.identity.address) continue;
            if (id == kMasterId) other = address;
            if (auto at = ParseEndpoint(address); at.ok() && id != kMasterId)
              slaves.push_back(*std::move(at));
          }
        }
        // Also query the master that this broker followed until now. It may not have registered as a slave
        // yet, or it may be down.
        if (promoting() && last_master_.port != 0 &&
            std::find(slaves.begin(), slaves.end(), last_master_) == slaves.end()) {
          slaves.push_back(last_master_);
        }
        const bool other_unlisted = other.empty() && (group.ok() || IsErrorResponse(group.status()));
        if (other.empty()) other = stepped_down_for_;
        if (!other.empty())
          return ProbeOtherMaster(other, other_unlisted, std::move(slaves), std::move(ready));
        CompareLogs(std::move(slaves), std::move(ready));
      }));
}

// Either a NameServer lists another address as this group's master, or this broker stepped down for that
// master. The address may be this broker's old one, or that master may be dead, so probe it.
void StaticRole::ProbeOtherMaster(const std::string& other, bool other_unlisted, std::vector<Endpoint> slaves,
                                  Completion<Done> ready) {
  const MonoTime now = deps_.env.clock().Monotonic();
  if (!other_unlisted) other_listed_at_ = now;
  split_brain_.Probe(
      {.address = other, .listed_as_master = now - other_listed_at_ < kMasterListingTtl},
      role_lifetime_.Guard([this, other, other_unlisted, slaves = std::move(slaves),
                            ready = std::move(ready)](const Result<proto::HARuntimeInfo>& status) mutable {
        if (stopped_) return;
        if (!status.ok() && OtherMasterMayBeAlive(other_unlisted)) return ProbeAgain(std::move(ready));
        const auto found = status.ok() ? OtherMasterIn(other, *status, deps_.identity) : std::nullopt;
        if (!found) return CompareLogs(std::move(slaves), std::move(ready));
        if (promoting()) {
          return ready(Status(StatusCode::kFailedPrecondition,
                              StrCat("the master is alive at ", other,
                                     ", although this slave has lost its connection to it")));
        }
        split_brain_.RecordOtherMaster(*found);
        if (!MustStepDownFor(*found, promotion_time_.since_ms(), deps_.identity)) {
          return CompareLogs(std::move(slaves), std::move(ready));
        }
        role_.BlockLeadership(RoleState::kSteppedDown);
        stepped_down_for_ = other;
        other_responded_at_ = deps_.env.clock().Monotonic();
        if (!std::exchange(split_brain_logged_, true)) {
          deps_.env.log().Error(
              "split brain: this replica group has another master; rejecting sends and pulls until it stops. "
              "Stop one of the two, or make this broker a slave: run mqadmin switchMaster --rejoin, or set "
              "brokerRole=SLAVE and a brokerId above 0 in its configuration file",
              {{"broker", deps_.identity.name}, {"other", other}, {"this", deps_.identity.address}});
        }
        ProbeAgain(std::move(ready));
      }));
}

// A broker that is partitioned from the other master cannot know whether that master is down. NameServers
// can, because they remove dead brokers. If this broker led with a newer promotion time while the other
// master was still serving, that master would have to step down and the messages that it had accepted would
// be lost.
bool StaticRole::OtherMasterMayBeAlive(bool other_unlisted) const {
  if (stepped_down_for_.empty()) return false;
  return !other_unlisted || deps_.env.clock().Monotonic() - other_responded_at_ < kOtherMasterGracePeriod;
}

void StaticRole::ProbeAgain(Completion<Done> ready) {
  probe_timer_ =
      deps_.loop.PostAt(deps_.env.clock().Monotonic() + kProbeEvery,
                        [this, ready = std::move(ready)]() mutable { DiscoverMembers(std::move(ready)); });
}

// Happens, for example, at the end of a network partition during which a slave was promoted. From here on
// this broker behaves like a master that finds another master at startup.
void StaticRole::StepDown(const OtherMaster& other) {
  CHECK_ON(deps_.loop);
  if (stopped_ || !role_entered_ || role_.state() != RoleState::kMaster) return;
  role_.BlockLeadership(RoleState::kSteppedDown);
  role_lifetime_.Renew();
  role_entered_ = false;
  const HaStatus status = deps_.ha.status();
  deps_.env.log().Error(
      "split brain: another broker of this replica group was promoted more recently; stepping down, "
      "unregistering and rejecting sends and pulls. Messages stored here since that promotion, or not "
      "replicated before it, exist only in this broker's log and are discarded when it becomes a slave: copy "
      "its store first to recover them. Make this broker a slave: mqadmin switchMaster --rejoin",
      {{"broker", deps_.identity.name},
       {"this", deps_.identity.address},
       {"this_leads_since", promotion_time_.since_ms()},
       {"this_log_end", status.log_end.value},
       {"other", other.address},
       {"other_leads_since", other.SinceText()},
       {"other_log_end", other.log_end}});
  split_brain_logged_ = true;
  stepped_down_for_ = other.address;
  other_responded_at_ = other_listed_at_ = deps_.env.clock().Monotonic();
  context_.publisher.RegisterSoon();
  ProbeAgain([this](const Result<Done>& leads) {
    if (leads.ok()) context_.publisher.RegisterSoon();
  });
}

void StaticRole::CompareLogs(std::vector<Endpoint> slaves, Completion<Done> ready) {
  if (promoting()) return MergeFromSlaves(std::move(slaves), std::move(ready));
  // In this state the broker cannot be demoted (CheckChange), which would interfere with comparing the logs
  // and fetching the tail.
  role_.BlockLeadership(RoleState::kStarting);
  log_check_.Check(slaves, role_lifetime_.Guard([this, slaves, ready = std::move(ready)](
                                                    StartupLogCheck::Outcome outcome) mutable {
    if (stopped_ || deps_.format_level.outdated()) return;
    if (outcome == StartupLogCheck::Outcome::kWaitForOperator) {
      role_.BlockLeadership(RoleState::kUndecided);
      return ProbeAgain(std::move(ready));
    }
    recovered_tail_ = outcome == StartupLogCheck::Outcome::kLeadAfterRecovery;
    if (recovered_tail_) role_.DistrustLog();
    if (!deps_.boot.lost_tail()) return MergeFromSlaves(std::move(slaves), std::move(ready));
    Spawn(deps_.loop, role_lifetime_.token(), FenceAndMerge(std::move(slaves), std::move(ready)));
  }));
}

Async<Done> StaticRole::FenceAndMerge(std::vector<Endpoint> slaves, Completion<Done> ready) {
  (void)co_await RunOn(deps_.disk, [this] {
    FenceOffsetsIfTailLost();
    return Status();
  });
  if (!stopped_) MergeFromSlaves(std::move(slaves), std::move(ready));
  co_return Done{};
}

void StaticRole::MergeFromSlaves(std::vector<Endpoint> slaves, Completion<Done> ready) {
  if (slaves.empty()) return BecomeMaster(std::move(ready));
  const Endpoint slave = std::move(slaves.back());
  slaves.pop_back();
  // The previous master may have changed topics and groups in its final seconds, and this broker may not have
  // those changes yet.
  const CopySource source{
      promoting() || recovered_tail_ ? CopySource::Kind::kSlaveThatMayBeAhead : CopySource::Kind::kSlave,
      slave, deps_.store};
  std::vector<CopyStep> steps = CopySteps(deps_.tables, source);
  for (const ServiceTable& table : deps_.services.tables()) {
    steps.push_back({table.code, table.name, [this, source, table](const proto::Command& reply) {
                       if (deps_.services.MergeFromSlave(table.code, reply) > 0)
                         LogTableCopied(deps_.env.log(), source, table.name);
                       return Status();
                     }});
  }
  auto on_fetched = [this, slave, rest = std::move(slaves), ready = std::move(ready)](
                        const Status& status, std::string_view table) mutable {
    if (status.reason() == Reason::kReleaseTooOld) {
      deps_.format_level.MarkOutdated(proto::RemarkOf(status));
      return ready(Rejected(proto::RemarkOf(status), Reason::kNone));
    }
    if (!status.ok()) {
      deps_.env.log().Warn("cannot recover tables from a slave",
                           {{"slave", slave.ToString()}, {"table", table}, {"error", status.ToString()}});
    }
    MergeFromSlaves(std::move(rest), std::move(ready));
  };
  slave_table_fetch_.Start(slave, std::move(steps), std::move(on_fetched));
}

void StaticRole::BecomeMaster(Completion<Done> ready) {
  CHECK_ON(deps_.loop);
  log_check_.ClearPendingDecision();
  last_master_ = {};
  role_entered_ = true;
  // Keep the old promotion time until this point: a broker that restarts while stepped down must step down
  // again.
  if (!stepped_down_for_.empty()) promotion_time_.Clear();
  promotion_time_.RecordIfUnset();
  role_.BecomeMaster();
  deps_.ha.Lead();
  stepped_down_for_.clear();
  if (std::exchange(split_brain_logged_, false)) {
    split_brain_.ClearOtherMaster();
    deps_.env.log().Info("split brain resolved: this broker is now the only master of its replica group",
                         {{"broker", deps_.identity.name}});
  }
  ready(Done{});
}

void StaticRole::OnReplicaGroupChanged(const ReplicaView& before, const ReplicaView& now) {
  CHECK_ON(deps_.loop);
  if (!following()) return;
  if (!now.master.empty()) {
    if (auto at = ParseEndpoint(now.master); at.ok()) last_master_ = *std::move(at);
  }
  context_.tables.SetMaster(now.master);
  if (now.master_alive()) {
    role_.EndServices();
    if (!before.master_alive()) deps_.parked_requests.RedirectToMaster();
    return;
  }
  if (now.min_id != deps_.options.Get()->broker_id) return role_.EndServices();
  ActAsMasterIfDown();
}

void StaticRole::ActAsMasterIfDown() {
  CHECK_ON(deps_.loop);
  if (stopped_ || !following() || probing_ || deps_.services.active() || deps_.format_level.outdated() ||
      !deps_.options.Get()->enable_slave_acting_master)
    return;
  if (last_master_.port == 0) return role_.ActAsMaster();
  probing_ = true;
  context_.rpc->Call(
      last_master_, net::BareRequest(kAliveProbe), kPeerRequestTimeout,
      lifetime_.Guard([this](const Result<proto::Command>& reply) {
        if (stopped_ || !following()) return;
        probing_ = false;
        const auto group = context_.replicas.Get();
        if (group->min_id != deps_.options.Get()->broker_id) return;
        if (!reply.ok()) {
          deps_.env.log().Warn("the master is down; this slave is the acting master until it returns",
                               {{"master", last_master_.ToString()}});
          return role_.ActAsMaster();
        }
        probe_timer_ =
            deps_.loop.PostAt(deps_.env.clock().Monotonic() + kProbeEvery, [this] { ActAsMasterIfDown(); });
      }));
}

}  // namespace orbitmq::broker
