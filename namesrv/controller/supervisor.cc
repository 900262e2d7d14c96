// SPDX-License-Identifier: Apache-2.0
#include "namesrv/controller/supervisor.h"

#include <utility>

#include "common/base/strings.h"
#include "namesrv/controller/limits.h"
#include "remoting/access/cluster_access.h"
#include "remoting/protocol/bodies/security/cluster_tables.h"
#include "remoting/rpc/format_levels.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::controller {
namespace {

using proto::IdsText;
using proto::ResponseCode;
using Step = Election::Step;

constexpr size_t kElectionsPerCommand = 16;
// Both are below the 3 s request timeout of Apache's brokers and tools.
constexpr Duration kHandoverMax = std::chrono::seconds(2);
constexpr Duration kElectionRequestTimeout = std::chrono::milliseconds(2700);
// An Apache slave queries a NameServer for its new master once immediately, and then not for another 30 s. It
// is therefore notified only after the master has had time to register there.
constexpr Duration kApacheSlaveNotifyDelay = std::chrono::milliseconds(500);

// When all replicas have the same fault, as with blocked replication ports, handovers only disturb the
// clients. The first two are immediate, so that each of three replicas is tried.
constexpr int kImmediateHandovers = 2;
constexpr Duration kHandoverBackOffMin = std::chrono::seconds(15);
constexpr int kHandoverBackOffDoublingsMax = 3;
// A handover has helped if the master does not have the same fault within this time.
constexpr Duration kHandoverHelpedAfter = std::chrono::seconds(30);

constexpr std::string_view kOperatorElection = "requested by an operator at ";

net::Response RejectionResponse(const Status& rejection) {
  const int32_t code =
      rejection.wire_code() >= 0 ? rejection.wire_code() : ResponseCode::kControllerNotLeader;
  return net::ErrorResponse(code, std::string(rejection.text()));
}

Status UnknownGroup(int32_t code, const std::string& name) {
  return Rejection(code,
                   StrCat("no broker named '", Printable(name), "' has registered with the controllers"));
}

std::string EncodeInSyncSet(const GroupRecord& record) {
  return proto::EncodeBody(proto::SyncStateSet{record.in_sync, record.in_sync_epoch});
}

net::Response ElectionResponse(const GroupRecord& record) {
  proto::BrokerMemberGroup members{.broker_name = record.name, .cluster = record.cluster};
  for (const auto& [id, replica] : record.replicas) members.broker_addrs[id] = replica.address;
  // Apache's mqadmin decodes the body as a different class and cannot skip unquoted keys.
  const proto::ElectMasterResponseBody body{members, record.in_sync};
  return net::HeaderResponse(MasterOf(record), proto::EncodeBody(body, proto::JsonStyle::kStandard));
}

bool HasWorkingMaster(const GroupState& group) {
  const auto master = group.heartbeats.find(group.record.master);
  return master != group.heartbeats.end() && master->second.alive() &&
         !master->second.ResignedFrom(group.record.epoch);
}

// Whether an election is part of normal operation, such as a rolling restart.
bool IsPlannedElection(const GroupState& group, std::string_view reason) {
  if (group.record.epoch == 0 || reason.starts_with(kOperatorElection)) return true;
  // A master may exit before the handover, which changes the reason but not its last heartbeat.
  const auto master = group.heartbeats.find(group.record.master);
  return master != group.heartbeats.end() &&
         master->second.state.ineligible_reason == proto::kIneligibleShuttingDown;
}

}  // namespace

// --- decisions

void Supervisor::Work() {
  const MonoTime now = deps_.env.clock().Monotonic();
  heartbeats_.Advance(now);
  if (!deps_.consensus.leads()) return StepDown();
  for (; !delayed_notifications_.empty() && delayed_notifications_.front().at <= now;
       delayed_notifications_.pop_front()) {
    const DelayedNotification& notice = delayed_notifications_.front();
    if (const GroupRecord* record = deps_.records.Find(notice.name)) Notify(*record, notice.id);
  }
  CompleteElectionRequests();
  if (deps_.consensus.ready() && now >= next_scan_ && !RunElections()) {
    next_scan_ = now + RaftEngine::kTickEvery / 2;
    if (levels_.RaiseIfClusterIsNew()) NotifyAll();
  }
  while (deps_.consensus.ready() && !changes_.empty()) {
    Change change = std::move(changes_.front());
    changes_.pop_front();
    ProposeChange(std::move(change));
  }
}

void Supervisor::StepDown() {
  for (Change& change : std::exchange(changes_, {})) (void)CheckLeaderOrReject(change.request);
  for (ElectionRequest& pending : std::exchange(election_requests_, {}))
    (void)CheckLeaderOrReject(pending.request);
  handovers_.clear();
  slow_disks_.clear();
  delayed_notifications_.clear();
  masterless_reasons_.clear();
}

// Returns true if it proposed any election.
bool Supervisor::RunElections() {
  struct Decided {
    GroupRecord before;
    bool planned = false;
    std::string reason;
  };
  std::vector<GroupRecord> next;
  std::vector<Decided> decided;
  for (const auto& entry : deps_.records.all()) {
    if (next.size() == kElectionsPerCommand) break;
    WithGroupState(entry.second, [&](const GroupState& group) {
      slow_disks_[group.record.name].Update(group, deps_.env.clock().Monotonic());
      Election election = DecideNextStep(group);
      if (election.step != Step::kElect) return;
      auto elected = Elect(group, election.successor);
      if (!elected.ok()) return;
      next.push_back(*std::move(elected));
      decided.push_back({group.record, IsPlannedElection(group, election.reason), election.reason});
    });
  }
  if (next.empty()) return false;
  deps_.consensus.Propose(GroupRecords::Command(next), [this, next, decided](const Result<Done>& committed) {
    for (size_t i = 0; committed.ok() && i < next.size(); ++i) {
      if (!decided[i].planned) ++failover_counts_[next[i].name];
      OnElected(decided[i].before, next[i], decided[i].reason);
    }
  });
  return true;
}

Election Supervisor::DecideNextStep(const GroupState& group) {
  const GroupRecord& record = group.record;
  if (const auto found = handovers_.find(record.name); found != handovers_.end()) {
    const Handover& planned = found->second;
    if (planned.epoch == record.epoch && CheckDesignatedMaster(group, planned.successor).ok()) {
      // An Apache master does not support the request to step down.
      const bool waits = HasWorkingMaster(group) && group.heartbeats.at(record.master).is_orbitmq() &&
                         deps_.env.clock().Monotonic() < planned.until;
      return {waits ? Step::kNone : Step::kElect, planned.successor, planned.reason};
    }
    handovers_.erase(found);
  }
  Election election = DecideElection(group);
  if (election.step == Step::kHandover && !AllowsHandover(record, election.reason))
    election = {.reason =
                    StrCat(election.reason, "; earlier handovers did not help, so the next is delayed")};
  if (election.step == Step::kHandover) BeginHandover(record, election.successor, election.reason);
  if (election.step != Step::kNone || election.reason.empty()) {
    masterless_reasons_.erase(record.name);
  } else if (std::exchange(masterless_reasons_[record.name], election.reason) != election.reason &&
             !group.heartbeats.empty()) {
    deps_.env.log().Warn("replica group has no working master",
                         {{"broker", record.name}, {"reason", election.reason}});
  }
  return election;
}

bool Supervisor::AllowsHandover(const GroupRecord& record, const std::string& reason) {
  if (reason == proto::kIneligibleShuttingDown) return true;
  const MonoTime now = deps_.env.clock().Monotonic();
  HandoverSeries& series = handover_series_[record.name];
  if (series.reason != reason || now - series.last_wanted > kHandoverHelpedAfter) series = {.reason = reason};
  series.last_wanted = now;
  if (series.epoch == record.epoch) return true;
  if (now < series.next_allowed) return false;
  series.epoch = record.epoch;
  if (const int doublings = ++series.count - kImmediateHandovers; doublings >= 0)
    series.next_allowed =
        now + kHandoverBackOffMin * (1 << std::min(doublings, kHandoverBackOffDoublingsMax));
  return true;
}

void Supervisor::BeginHandover(const GroupRecord& record, BrokerId successor, std::string reason) {
  handovers_[record.name] = {record.epoch, successor, deps_.env.clock().Monotonic() + kHandoverMax,
                             std::move(reason)};
  Notify(record, record.master);
}

void Supervisor::OnElected(const GroupRecord& before, const GroupRecord& now, const std::string& reason) {
  ++election_count_;
  const std::initializer_list<LogField> fields = {{"broker", now.name},
                                                  {"epoch", now.epoch},
                                                  {"master", now.master},
                                                  {"address", now.replicas.at(now.master).address},
                                                  {"in_sync", IdsText(now.in_sync)},
                                                  {"reason", reason}};
  if (before.epoch > 0 && (!before.in_sync.contains(now.master) || now.unclean_epoch == now.epoch)) {
    deps_.env.log().Error("elected a master that was not in sync; acknowledged messages may be lost", fields);
  } else {
    deps_.env.log().Info("elected a master", fields);
  }
  const GroupHeartbeats heartbeats = heartbeats_.Of(now);
  // Notify the old master first: once its slaves leave, an Apache master acknowledges sends on its own until
  // it is notified.
  Notify(now, before.master);
  for (const auto& [id, replica] : now.replicas) {
    if (id == before.master) continue;
    if (id == now.master || !heartbeats.contains(id) || heartbeats.at(id).is_orbitmq()) {
      Notify(now, id);
    } else {
      delayed_notifications_.push_back(
          {now.name, id, deps_.env.clock().Monotonic() + kApacheSlaveNotifyDelay});
    }
  }
}

void Supervisor::Notify(const GroupRecord& record, BrokerId id) {
  const auto replica = record.replicas.find(id);
  if (replica == record.replicas.end() || !deps_.options.Get()->notify_broker_role_changed) return;
  const auto at = ParseEndpoint(replica->second.address);
  if (!at.ok()) return;
  proto::Command notice = proto::MakeRequest(proto::RequestCode::kNotifyBrokerRoleChanged, MasterOf(record));
  notice.body.emplace_back(EncodeInSyncSet(record));
  // A broker that misses the notification catches up at its next poll.
  (void)deps_.rpc.Oneway(*at, std::move(notice));
}

void Supervisor::NotifyAll() {
  for (const auto& [name, record] : deps_.records.all()) {
    for (const auto& [id, replica] : record.replicas) Notify(record, id);
  }
}

void Supervisor::EnqueueChange(Change change) {
  if (!CheckLeaderOrReject(change.request)) return;
  if (changes_.size() >= limits::kControllerRequestsMax) {
    return ReplyError(change.request, ResponseCode::kSystemBusy, "too many pending controller changes");
  }
  changes_.push_back(std::move(change));
  Work();
}

void Supervisor::ProposeChange(Change change) {
  const GroupRecord* record = deps_.records.Find(change.name);
  auto next =
      record == nullptr
          ? change.decide(nullptr)
          : WithGroupState(*record, [&change](const GroupState& group) { return change.decide(&group); });
  if (!next.ok()) return change.request.Reply(RejectionResponse(next.status()));
  if (record != nullptr && *next == *record) return change.request.Reply(change.reply(*next));
  deps_.consensus.Propose(GroupRecords::Command({*next}), [this, change = std::move(change), decided = *next](
                                                              const Result<Done>& committed) mutable {
    if (!committed.ok()) return change.request.Reply(RejectionResponse(committed.status()));
    heartbeats_.ForgetUnregistered();
    next_scan_ = {};
    change.request.Reply(change.reply(decided));
  });
}

void Supervisor::CompleteElectionRequests() {
  const MonoTime now = deps_.env.clock().Monotonic();
  for (ElectionRequest& pending : std::exchange(election_requests_, {})) {
    if (auto reply = TryComplete(pending, now >= pending.until)) {
      pending.request.Reply(*std::move(reply));
    } else {
      election_requests_.push_back(std::move(pending));
    }
  }
}

std::optional<net::Response> Supervisor::TryComplete(const ElectionRequest& pending, bool timed_out) const {
  const GroupRecord* record = deps_.records.Find(pending.name);
  if (record == nullptr) {
    return RejectionResponse(UnknownGroup(ResponseCode::kControllerBrokerNeedToBeRegistered, pending.name));
  }
  return WithGroupState(*record, [&](const GroupState& group) -> std::optional<net::Response> {
    const bool designates = pending.designated != kNoBroker;
    if (HasWorkingMaster(group) && (!designates || record->master == pending.designated)) {
      return ElectionResponse(*record);
    }
    if (Status allowed = designates ? CheckDesignatedMaster(group, pending.designated) : Status();
        !allowed.ok()) {
      return RejectionResponse(allowed);
    }
    if (!timed_out) return std::nullopt;
    if (const auto next = Elect(group, pending.designated); !next.ok())
      return RejectionResponse(next.status());
    const std::string reason = designates ? "superseded by another election" : DecideElection(group).reason;
    return net::ErrorResponse(ResponseCode::kControllerElectMasterFailed, StrCat("not elected: ", reason));
  });
}

// --- requests

bool Supervisor::CheckLeaderOrReject(net::ServerRequest& request) {
  if (deps_.consensus.leads()) return true;
  const proto::GetMetaDataResponseHeader known = deps_.consensus.Describe();
  ReplyError(request, ResponseCode::kControllerNotLeader,
             known.controller_leader_address.empty()
                 ? StrCat("the controllers have no leader: ", known.problem)
                 : StrCat("the controller leader is ", known.controller_leader_address));
  return false;
}

void Supervisor::PeerClosed(uint64_t connection) {
  heartbeats_.Advance(deps_.env.clock().Monotonic());
  heartbeats_.Closed(connection);
  levels_.PeerClosed(connection);
}

void Supervisor::Heartbeat(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::BrokerHeartbeatRequestHeader>(request);
  if (!header) return;
  auto state = HeaderOrReply<proto::BrokerStatusHeader>(request);
  if (!state) return;
  if (!header->broker_id) {
    return ReplyError(request, ResponseCode::kControllerInvalidRequest, "a heartbeat requires a brokerId");
  }
  heartbeats_.Advance(deps_.env.clock().Monotonic());
  heartbeats_.Record(*header, *std::move(state), request.peer()->id());
  ReplyOk(request);
  Work();
}

void Supervisor::NextId(net::ServerRequest request) {
  auto header = HeaderOrReply<proto::NextBrokerIdHeader>(request);
  if (!header || !CheckLeaderOrReject(request)) return;
  const GroupRecord* record = deps_.records.Find(header->broker_name);
  header->next_broker_id = record == nullptr ? GroupRecord().next_id : record->next_id;
  ReplyHeader(request, *header);
}

void Supervisor::ApplyId(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::ApplyBrokerIdRequestHeader>(request);
  if (!header) return;
  auto decide = [this, args = *header](const GroupState* group) -> Result<GroupRecord> {
    size_t brokers = 0;
    for (const auto& [name, record] : deps_.records.all()) brokers += record.replicas.size();
    if (brokers >= limits::kControllerBrokersMax) {
      return Rejection(ResponseCode::kControllerInvalidRequest,
                       StrCat("the controllers already track ", brokers,
                              " brokers; remove decommissioned ones with mqadmin cleanBrokerMetadata"));
    }
    return AssignId(group == nullptr ? nullptr : &group->record, args);
  };
  EnqueueChange({std::move(request), header->broker_name, std::move(decide), [](const GroupRecord& record) {
                   return net::HeaderResponse(proto::NextBrokerIdHeader{record.cluster, record.name});
                 }});
}

void Supervisor::RegisterBroker(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::RegisterBrokerToControllerRequestHeader>(request);
  if (!header) return;
  auto decide = [this, args = *header](const GroupState* group) -> Result<GroupRecord> {
    if (group == nullptr) {
      return UnknownGroup(ResponseCode::kControllerBrokerNeedToBeRegistered, args.broker_name);
    }
    auto next = Register(*group, args);
    if (next.ok()) heartbeats_.Forget(args.broker_name, args.broker_id);
    return next;
  };
  auto reply = [this, id = header->broker_id](const GroupRecord& record) {
    deps_.env.log().Info("broker registered",
                         {{"broker", record.name}, {"id", id}, {"address", record.replicas.at(id).address}});
    const bool has_master = WithGroupState(record, HasWorkingMaster);
    net::Response response = net::HeaderResponse(has_master ? MasterOf(record) : proto::ElectedMasterHeader{},
                                                 EncodeInSyncSet(record));
    proto::EncodeHeader(proto::NextBrokerIdHeader{record.cluster, record.name}, response.ext);
    return response;
  };
  EnqueueChange({std::move(request), header->broker_name, std::move(decide), std::move(reply)});
}

void Supervisor::ReplicaInfo(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::GetReplicaInfoRequestHeader>(request);
  if (!header || !CheckLeaderOrReject(request)) return;
  const GroupRecord* record = deps_.records.Find(header->broker_name);
  if (record == nullptr) {
    return request.Reply(RejectionResponse(
        UnknownGroup(ResponseCode::kControllerBrokerMetadataNotExist, header->broker_name)));
  }
  const auto requester = record->replicas.find(header->broker_id.value_or(kNoBroker));
  if (header->broker_id &&
      (requester == record->replicas.end() || requester->second.address != header->broker_address)) {
    return ReplyError(request, ResponseCode::kControllerBrokerNeedToBeRegistered,
                      "no broker has this id and address");
  }
  proto::ElectedMasterHeader reply = MasterOf(*record);
  const auto planned = handovers_.find(record->name);
  reply.hand_over = planned != handovers_.end() && planned->second.epoch == record->epoch;
  reply.unclean_epoch = record->unclean_epoch;
  reply.needs_two_copies = record->needs_two_copies;
  reply.format_level = deps_.format_level.active();
  if (const BrokerId slow = slow_disks_[record->name].slow(); slow != kNoBroker) reply.slow_broker_id = slow;
  if (const GroupHeartbeats heartbeats = heartbeats_.Of(*record); heartbeats.contains(record->master)) {
    reply.master_log_begin = heartbeats.at(record->master).state.log_begin;
    reply.master_archived_end = heartbeats.at(record->master).state.archived_end;
  }
  ReplyHeader(request, reply, EncodeInSyncSet(*record));
}

void Supervisor::SyncStateData(net::ServerRequest request) {
  const auto names =
      request.command().body.empty() ? proto::BrokerNames() : BodyOrReply<proto::BrokerNames>(request);
  if (!names || !CheckLeaderOrReject(request)) return;
  const std::set<std::string> wanted(names->begin(), names->end());
  proto::BrokerReplicasInfo body;
  for (const auto& [name, record] : deps_.records.all()) {
    if ((wanted.empty() || wanted.contains(name)) &&
        net::ClusterAccess::MaySeeCluster(request, record.cluster))
      body.replicas_info_table[name] = WithGroupState(record, ReplicasOf);
  }
  ReplyBody(request, proto::EncodeBody(body));
}

void Supervisor::AlterSet(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::AlterSyncStateSetRequestHeader>(request);
  if (!header) return;
  const auto wanted = BodyOrReply<proto::SyncStateSet>(request);
  if (!wanted) return;
  auto decide = [args = *header, set = *wanted](const GroupState* group) -> Result<GroupRecord> {
    if (group == nullptr) return UnknownGroup(ResponseCode::kControllerInvalidMaster, args.broker_name);
    return AlterInSync(*group, args, set);
  };
  EnqueueChange(
      {std::move(request), header->broker_name, std::move(decide), [this](const GroupRecord& record) {
         deps_.env.log().Info(
             "the in-sync replicas have changed",
             {{"broker", record.name}, {"epoch", record.epoch}, {"in_sync", IdsText(record.in_sync)}});
         return net::HeaderResponse(proto::AlterSyncStateSetResponseHeader{record.in_sync_epoch},
                                    EncodeInSyncSet(record));
       }});
}

void Supervisor::ElectMaster(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::ElectMasterRequestHeader>(request);
  if (!header || !CheckLeaderOrReject(request)) return;
  if (election_requests_.size() >= limits::kControllerRequestsMax) {
    return ReplyError(request, ResponseCode::kSystemBusy, "too many pending election requests");
  }
  const GroupRecord* record = deps_.records.Find(header->broker_name);
  const bool designates = header->designate_elect && header->broker_id != proto::kAnyBroker;
  if (record != nullptr && designates) {
    const BrokerId id = header->broker_id;
    if (Status allowed = WithGroupState(
            *record, [id](const GroupState& group) { return CheckDesignatedMaster(group, id); });
        !allowed.ok()) {
      return request.Reply(RejectionResponse(allowed));
    }
    if (record->master == id && WithGroupState(*record, HasWorkingMaster)) {
      net::Response response = ElectionResponse(*record);
      response.code = ResponseCode::kControllerMasterStillExist;
      response.remark = StrCat("broker ", id, " is already the master");
      return request.Reply(std::move(response));
    }
    BeginHandover(*record, id, StrCat(kOperatorElection, request.peer()->remote().host));
  }
  election_requests_.push_back({std::move(request), header->broker_name,
                                designates ? header->broker_id : kNoBroker,
                                deps_.env.clock().Monotonic() + kElectionRequestTimeout});
  Work();
}

void Supervisor::CleanBrokers(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::CleanControllerBrokerDataRequestHeader>(request);
  if (!header) return;
  auto decide = [args = *header](const GroupState* group) -> Result<GroupRecord> {
    if (group != nullptr) return RemoveBrokers(*group, args);
    return UnknownGroup(ResponseCode::kControllerInvalidCleanBrokerMetadata, args.broker_name);
  };
  EnqueueChange(
      {std::move(request), header->broker_name, std::move(decide), [this](const GroupRecord& record) {
         deps_.env.log().Warn("an operator removed brokers",
                              {{"broker", record.name}, {"remaining", uint64_t{record.replicas.size()}}});
         handovers_.erase(record.name);
         handover_series_.erase(record.name);
         slow_disks_.erase(record.name);
         if (record.replicas.empty()) failover_counts_.erase(record.name);
         masterless_reasons_.erase(record.name);
         return net::Response{};
       }});
}

void Supervisor::RaiseFormatLevel(net::ServerRequest request) {
  const auto header = HeaderOrReply<proto::RaiseFormatLevelRequestHeader>(request);
  if (!header || !CheckLeaderOrReject(request)) return;
  if (header->level <= deps_.format_level.active()) return ReplyOk(request);
  if (const auto obstacles = levels_.ObstaclesTo(header->level); !obstacles.empty()) {
    return ReplyError(request, ResponseCode::kControllerInvalidRequest,
                      StrCat("the format level was not raised: ", Join(obstacles, "; ")));
  }
  const Status raised = deps_.format_level.Raise("the request", header->level);
  if (!raised.ok()) return ReplyBadRequest(request, raised);
  NotifyAll();
  ReplyOk(request);
}

bool Supervisor::MasterLacksTable(const std::string& name, std::string_view table) const {
  const GroupRecord* record = deps_.records.Find(name);
  return record != nullptr && WithGroupState(*record, [table](const GroupState& group) {
           if (!HasWorkingMaster(group)) return false;
           const auto& master = group.heartbeats.at(group.record.master);
           return table == proto::kUsersTable ? !master.state.has_cluster_key : !master.is_orbitmq();
         });
}

void Supervisor::AddMetrics(Exposition& scrape) const {
  using Type = Exposition::Type;
  net::AddActiveLevelMetric(deps_.format_level, scrape);
  const bool leads = deps_.consensus.leads();
  scrape.Family("rocketmq_controller_leader", Type::kGauge,
                "1 if this controller is the leader of the controller group, otherwise 0.");
  scrape.Sample({}, int64_t{leads});
  scrape.Family("rocketmq_controller_elections_total", Type::kCounter,
                "Number of master elections that this controller has completed since it started.");
  scrape.Sample({}, election_count_);
  scrape.Family(
      "rocketmq_controller_failovers_total", Type::kCounter,
      "Number of elections in which this controller replaced a master that had failed or was unfit. "
      "Shutdowns and elections that an operator requested are not counted.");
  for (const auto& [broker, record] : deps_.records.all()) {
    const auto count = failover_counts_.find(broker);
    scrape.Sample({{"cluster", record.cluster}, {"broker_name", broker}},
                  count == failover_counts_.end() ? int64_t{0} : count->second);
  }
  if (!leads) return;
  const auto family = [&](std::string_view name, std::string_view help, auto value) {
    scrape.Family(name, Type::kGauge, help);
    for (const auto& [broker, record] : deps_.records.all()) {
      scrape.Sample({{"cluster", record.cluster}, {"broker_name", broker}},
                    static_cast<int64_t>(value(record)));
    }
  };
  family("rocketmq_controller_master_alive",
         "1 if the replica group has a working master, otherwise 0. Reported only by the leader.",
         [this](const GroupRecord& record) { return WithGroupState(record, HasWorkingMaster); });
  family("rocketmq_controller_master_epoch",
         "Current epoch of the replica group, which increases with each master change. Reported only by the "
         "leader.",
         [](const GroupRecord& record) { return record.epoch; });
  family("rocketmq_controller_replicas",
         "Number of brokers in the replica group. Reported only by the leader.",
         [](const GroupRecord& record) { return record.replicas.size(); });
  family(
      "rocketmq_controller_in_sync_replicas",
      "Number of in-sync replicas in the replica group, including the master. Reported only by the leader.",
      [](const GroupRecord& record) { return record.in_sync.size(); });
}

}  // namespace orbitmq::controller
