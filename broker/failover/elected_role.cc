// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/elected_role.h"

#include <algorithm>
#include <map>
#include <utility>

#include "broker/replication/second_copy.h"
#include "common/base/strings.h"
#include "common/message/names.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"
#include "store/api/archive.h"

namespace orbitmq::broker {
namespace {

constexpr Duration kRoleChangeRetryDelay = std::chrono::milliseconds(200);
// Sends that were accepted before the role changed reach the log within this time.
constexpr Duration kSendGracePeriod = std::chrono::milliseconds(20);
// Together with the surrounding steps, this is shorter than the controller's handover timeout.
constexpr Duration kHandoverDrainTimeout = std::chrono::seconds(1);
// A new master is polled frequently at first, because its sends are blocked until its slaves connect.
constexpr Duration kMasterQueryFastInterval = std::chrono::milliseconds(10);
constexpr Duration kMasterQueryFastPeriod = std::chrono::seconds(1);
constexpr Duration kMasterQuerySlowInterval = std::chrono::milliseconds(200);
constexpr Duration kMasterQueryTimeout = std::chrono::seconds(1);
constexpr Duration kElectedRoleTickInterval = std::chrono::seconds(1);
// After this time, a replica that has a copy should take over.
constexpr Duration kTableWaitMax = std::chrono::seconds(10);
constexpr Duration kIsolatedAfter = std::chrono::seconds(10);

}  // namespace

ElectedRole::ElectedRole(ReplicaContext& context, ElectionFiles& files, DurableState& durable,
                         GroupTable& groups)
    : context_(context),
      deps_(context.deps),
      role_(context.role),
      files_(files),
      durable_(durable),
      initial_groups_(context, groups, durable.metadata),
      resigned_epoch_(files.history()->last()),
      loop_alive_at_(deps_.env.clock().Monotonic()),
      link_({deps_.env, deps_.disk, deps_.options, deps_.identity, files, deps_.format_level, deps_.tls,
             [this] { return BuildHeartbeatState(); },
             [this](const ControllerView& view) { deps_.loop.Post([this, view] { UpdateView(view); }); },
             [this](const Endpoint& leader) {
               deps_.worker.Post([this, leader] { context_.cluster_tables.SetLeader(leader); });
             }}) {
  context_.cluster_tables.OnPolled([this] { deps_.loop.Post([this] { OnTablesPolled(); }); });
  deps_.services.Attach(deps_.store, deps_.store);
  role_.SetAwaitsControllers(true);
}

void ElectedRole::Start(Task registered) {
  on_registered_ = std::move(registered);
  context_.tables.OnRound([this] { durable_.metadata.SnapshotInstalled(); });
  last_contact_at_ = deps_.env.clock().Monotonic();
  Tick();
  link_.Start();
}

void ElectedRole::Tick() {
  if (deps_.format_level.outdated()) {
    // Controllers elect even an unfit broker if there is no other, so it must appear dead to them.
    LeaveReplicaGroup();
    deps_.parked_requests.RedirectToMaster();
    return Reconcile();
  }
  const MonoTime now = deps_.env.clock().Monotonic();
  loop_alive_at_.store(now);
  CheckIsolation(now);
  repairs_.Update(view_);
  PersistLogState();
  tick_ = deps_.loop.PostAt(now + kElectedRoleTickInterval, [this] { Tick(); });
}

void ElectedRole::CheckIsolation(MonoTime now) {
  const HaStatus ha = deps_.ha.status();
  const MonoTime replica_heard_at =
      ha.master ? ha.in_sync_contact_at : ha.slave.last_heard.value_or(MonoTime{});
  last_contact_at_ = std::max(last_contact_at_, replica_heard_at);
  // A slave learns of deleted users from its master, not from the controllers.
  const bool needs_master = deps_.options.Get()->access.enforced() && view_.master != 0 && !IsElected();
  if (!needs_master) last_contact_at_ = std::max(last_contact_at_, link_.leader_seen_at());
  // The next regular poll may be too late, because its period is configurable.
  if (now - last_contact_at_ >= kIsolatedAfter / 2) link_.PollNow();
  const bool isolated = now - last_contact_at_ >= kIsolatedAfter;
  if (isolated == deps_.role_view.isolated() || role_.stopping()) return;
  role_.SetIsolated(isolated);
  deps_.ha.SetIsolated(isolated);
  if (!isolated) return deps_.env.log().Info("this broker is no longer isolated and serves clients again");
  deps_.env.log().Error(
      "this broker is isolated from its replica group, and rejects clients until it regains contact");
  deps_.parked_requests.RedirectToMaster();
}

void ElectedRole::OnTablesPolled() {
  if (context_.cluster_tables.polled()) role_.SetAwaitsControllers(false);
  // The leader may have changed, and the period of the link's polls is configurable.
  const proto::TableCopies tables = context_.cluster_tables.Describe();
  if (!std::ranges::all_of(tables.copies, [](const auto& copy) { return copy.problem.empty(); }))
    link_.PollNow();
  if (epoch_awaiting_tables_ != 0) OpenToClients(std::exchange(epoch_awaiting_tables_, 0));
}

void ElectedRole::ChangeRole(BrokerRole /*role*/, BrokerId /*id*/, Completion<Done> done) {
  deps_.worker.Post([done = std::move(done)]() mutable {
    done(Status(StatusCode::kFailedPrecondition, "this broker's role is managed by the controllers"));
  });
}

void ElectedRole::LeaveReplicaGroup() {
  deps_.ha.StopReplicating();
  link_.Disconnect();
  PersistLogState();
}

void ElectedRole::PersistLogState() {
  deps_.disk.Post([this, has_master = followed_epoch_ != 0] {
    // A failure leaves the previous value in place, and the next tick retries.
    (void)files_.SaveConfirmed(deps_.store);
    // Fences that this broker has yet to save remain due until another master takes over.
    if (deps_.boot.reused_from() && !has_master) return;
    if (const HaStatus ha = deps_.ha.status(); ha.master ? ha.leads_epoch : ha.slave.reached_master_end)
      (void)deps_.boot.Clear();
  });
}

HeartbeatState ElectedRole::BuildHeartbeatState() {
  const MonoTime now = deps_.env.clock().Monotonic();
  const auto options = deps_.options.Get();
  const auto history = files_.history();
  const store::Watermarks watermarks = deps_.store.watermarks();
  const store::MessageStore::Stats stats = deps_.store.stats();
  const HaStatus ha = deps_.ha.status();
  // True even before the master accepts sends, which never happens if its slaves cannot reach it.
  const bool serves_slaves = leading_epoch_ != 0;
  const LogOffset written = deps_.store.replication().ackable();
  HeartbeatState state{history->empty() ? 0 : history->At(watermarks.appended).epoch.number,
                       watermarks.appended,
                       watermarks.confirmed,
                       {.resigned_epoch = resigned_epoch_.load()}};
  proto::BrokerStatusHeader& details = state.details;
  if (const char* failure = promotion_failure_.exchange(nullptr)) health_.MarkUnfit(failure, now);
  details.ineligible_reason = health_.Evaluate(
      {.time = now,
       .writable = deps_.store.writable(),
       .readable = deps_.store.readable(),
       .written = written,
       .appends_pending = stats.append_queue_bytes > 0 || written < watermarks.appended,
       .appends_rejected = stats.append_rejected,
       .too_few_replicas = serves_slaves && ha.in_sync_count < ToAckPolicy(*options).in_sync_min,
       .save_time = epoch_save_time_.load(),
       .request_threads_alive_at = loop_alive_at_.load(),
       .is_master = ha.master,
       .lacks_unarchived =
           (ha.master || ha.slave.reached_master_end) && deps_.store.archive().LacksUnarchivedSegments(),
       .slow_disk = repairs_.has_slow_disk()});
  if (std::exchange(unfit_logged_, !details.ineligible_reason.empty()) != unfit_logged_ && unfit_logged_ &&
      !role_.stopping()) {
    deps_.env.log().Warn("this broker is unfit to be master", {{"reason", details.ineligible_reason}});
  }
  if (role_.stopping() || deps_.format_level.outdated())
    details.ineligible_reason = proto::kIneligibleShuttingDown;
  if (SetsMinInSyncReplicas(*options)) details.min_in_sync_replicas = options->min_in_sync_replicas;
  details.has_cluster_key = deps_.users.enabled();
  details.initial_format_level = context_.initial_level.settled();
  details.log_begin = watermarks.min.value;
  const store::LogCoverage coverage = deps_.store.coverage();
  details.lacks_below = coverage.lost_below.value;
  details.retained_from = coverage.retained_from.value;
  details.archived_end = coverage.archived_end.value;
  repairs_.AddTo(details);
  if (serves_slaves) details.log_begin_at_election = log_begin_at_election_.load().value;
  if (ha.master) return state;
  // After a truncation the tables refer to removed records until the master's tables have been copied.
  const uint64_t tables_generation =
      std::max(last_led_log_generation_.load(), context_.tables.copied_generation());
  details.possibly_behind =
      !ha.slave.reached_master_end || tables_generation != deps_.store.replication().generation();
  details.lost_power = !ha.slave.reached_master_end && deps_.boot.lost_tail();
  details.master_contact_age_millis =
      ha.slave.last_heard ? std::chrono::duration_cast<Millis>(now - *ha.slave.last_heard).count()
                          : proto::kMasterLost;
  details.activity = ha.slave.activity;
  return state;
}

// --- choosing the role

void ElectedRole::UpdateView(const ControllerView& view) {
  CHECK_ON(deps_.loop);
  if (view.apache_controllers && !view_.apache_controllers)
    deps_.worker.Post([this] { context_.cluster_tables.UseLocalTables(); });
  if (view.epoch != view_.epoch) {
    deps_.env.log().Info("the controllers reported a new epoch",
                         {{"epoch", view.epoch},
                          {"master", view.master == 0 ? "none" : view.master_address},
                          {"own_id", view.own_id}});
  }
  const bool copies_changed = view_.own_id == 0 || view.needs_two_copies != view_.needs_two_copies;
  if (MayHaveBeenOutOfSync(view_, view)) maybe_unclean_epoch_ = view.epoch;
  view_ = view;
  repairs_.Update(view_);
  // An isolated slave that is elected must accept its own slaves before the next tick.
  if (IsElected() && deps_.role_view.isolated()) CheckIsolation(deps_.env.clock().Monotonic());
  ReplicaView group;
  group.min_id = view.master == 0 ? view.own_id : kMasterId;
  group.master = view.master_address;
  context_.replicas.Set(std::move(group));
  if (leading_epoch_ == view.epoch) deps_.ha.UpdateInSyncSet(view.epoch, view.in_sync);
  if (leading_epoch_ != 0 && leading_epoch_ != view.epoch) deps_.ha.StopReplicating();
  if (copies_changed) FollowSecondCopy();
  Reconcile();
}

// A higher minimum would reject sends until the master counts the new replica, so the change queues behind
// the in-sync set. A promotion passes the same two executors, and therefore follows it.
void ElectedRole::FollowSecondCopy() {
  if (view_.apache_controllers && !view_.needs_two_copies) return;
  SecondCopy state = view_.apache_controllers ? SecondCopy::kKnownToBroker : SecondCopy::kKnownToControllers;
  if (!view_.needs_two_copies) state = SecondCopy::kNone;
  deps_.ha.AfterUpdates([&deps = deps_, state] {
    deps.worker.Post([&deps, state] { SetSecondCopy({deps.env, deps.options, deps.store}, state); });
  });
}

bool ElectedRole::IsElected() const {
  return view_.master == view_.own_id && view_.master_address == deps_.identity.address;
}

void ElectedRole::Reconcile() {
  CHECK_ON(deps_.loop);
  if (role_.changing() || role_.stopping() || view_.own_id == 0) return;
  if (deps_.format_level.outdated()) {
    if (leading_epoch_ != 0) StartRoleChange("slave", StepDown());
    return;
  }
  if (leading_epoch_ != 0) {
    if (view_.epoch != leading_epoch_ || view_.own_id != elected_as_id_ || !IsElected() || view_.hand_over) {
      StartRoleChange("slave", StepDown());
    }
    return;
  }
  if (IsElected() && view_.epoch > resigned_epoch_.load()) {
    if (!view_.hand_over && view_.epoch > history()->last()) return StartRoleChange("master", Promote());
    resigned_epoch_.store(view_.epoch);
    link_.HeartbeatNow();
  }
  if (role_.state() != RoleState::kSlave || deps_.options.Get()->broker_id != view_.own_id) {
    return StartRoleChange("slave", Demote());
  }
  FollowMaster();
}

void ElectedRole::StartRoleChange(std::string_view role_name, Async<Done> change) {
  if (role_.BeginChange()) Spawn(deps_.loop, lifetime_.token(), RunChange(role_name, std::move(change)));
}

Async<Done> ElectedRole::RunChange(std::string_view role_name, Async<Done> change) {
  const Result<Done> changed = co_await change;
  if (!changed.ok()) {
    if (failure_throttle_.Allows(deps_.env.clock())) {
      deps_.env.log().Warn("failed to change the broker role; retrying",
                           {{"to", role_name}, {"error", changed.status().ToString()}});
    }
    (void)co_await SleepUntil(deps_.loop, deps_.env.clock().Monotonic() + kRoleChangeRetryDelay);
  }
  role_.EndChange();
  Reconcile();
  co_return changed;
}

void ElectedRole::MayRegister(const Endpoint& /*nameserver*/, Completion<Done> done) {
  if (awaits_consumer_groups())
    return done(Status(StatusCode::kFailedPrecondition, "the consumer groups have not been copied"));
  if (role_.state() == RoleState::kMaster || deps_.options.Get()->broker_id > kMasterId) return done(Done{});
  done(Status(StatusCode::kFailedPrecondition, "a role change is in progress"));
}

void ElectedRole::RegisterWithNameservers() {
  CHECK_ON(deps_.loop);
  const bool has_master = role_.state() == RoleState::kMaster || followed_epoch_ != 0;
  context_.publisher.Publish(lifetime_.Guard([this, has_master](const Result<Done>&) {
    if (has_master && on_registered_) std::exchange(on_registered_, {})();
  }));
}

// --- promotion

Async<Done> ElectedRole::Promote() {
  const ControllerView view = view_;
  followed_epoch_ = 0;
  master_query_lifetime_.Renew();
  context_.tables.SetMaster({});
  RoleMachine::PromotionSteps steps;
  const int32_t unclean_epoch = view.apache_controllers ? maybe_unclean_epoch_ : view.unclean_epoch;
  const bool unclean = unclean_epoch > history()->last() && unclean_epoch <= view.epoch;
  steps.may_lack_messages =
      unclean || (deps_.boot.may_lack_records() && !deps_.ha.status().slave.reached_master_end);
  steps.on_save_failed = [this] { promotion_failure_.store("the offsets cannot be written to the disk"); };
  steps.after_store_promoted = [&](Completion<Done> done) {
    deps_.ha.BeginEpoch(view.epoch, [this, began = deps_.env.clock().Monotonic(),
                                     done = std::move(done)](Result<Done> saved) mutable {
      epoch_save_time_.store(deps_.env.clock().Monotonic() - began);
      done(std::move(saved));
    });
  };
  steps.before_tables_promoted = [&] { return ReplayMetadata(view.epoch); };
  steps.after_tables_promoted = [&] { return ReplayOffsets(); };
  const Result<Done> promoted = co_await role_.Promote(BrokerRole::kSyncMaster, steps);
  if (promoted.ok()) ServeSlaves(view);
  co_return promoted;
}

// Runs on the worker, after the last tables from the old master have been applied. After an error the
// broker resigns, because as master it would undo acknowledged changes, such as the deletion of a user.
Status ElectedRole::ReplayMetadata(int32_t epoch) {
  CHECK_ON(deps_.worker);
  const Result<int64_t> replayed = durable_.metadata.Replay();
  if (!replayed.ok()) {
    promotion_failure_.store("the changes to topics, groups and users cannot be read from the disk");
    return replayed.status();
  }
  // NameServers and slaves use the state version to detect that an older master's tables are stale. Raise it
  // before the tables start recording changes, so that the versions in the log keep increasing.
  const int64_t state_version = std::max<int64_t>(epoch, *replayed);
  // Only the epoch is certain to increase for a table that has no records to take its version from.
  for (const TableRow& row : deps_.tables) row.table.BeginEpoch(row.log_queue ? state_version : epoch);
  return {};
}

// Runs on the worker, after the tables have switched to the leader role.
Status ElectedRole::ReplayOffsets() {
  CHECK_ON(deps_.worker);
  (void)files_.LowerConfirmed(deps_.store);  // Tick retries on failure.
  RestoreTopics();
  // Only the last master that wrote anything can have left an unfinished command. Any successor would have
  // either finished the command or, if it was an Apache broker, kept the topic in use.
  const LogOffset end = deps_.store.watermarks().appended;
  unfinished_topic_command_ = durable_.topic_commands.FindUncommitted(history()->At(end - 1).epoch.start);
  return durable_.journal.Replay();
}

// An Apache master writes no metadata records. If it created a topic just before it failed, the messages were
// replicated but the topic was not, and consumers could not read them.
void ElectedRole::RestoreTopics() {
  const auto unknown = [this](const std::string& topic) {
    return !IsSystemTopic(topic) && !IsLightQueue(topic) && deps_.topics.Find(topic) == nullptr;
  };
  if (std::ranges::none_of(deps_.store.Topics(), [&unknown](const auto& topic) { return unknown(*topic); })) {
    return;
  }
  std::map<std::string, int32_t> queue_counts;
  for (const QueueKey& queue : deps_.store.Queues()) {
    if (unknown(queue.topic)) queue_counts[queue.topic] = queue.queue_id + 1;
  }
  for (const auto& [topic, count] : queue_counts) {
    if (!deps_.topics.CreateWithoutTemplate(topic, count, perm::kReadWrite, 0).ok()) continue;
    deps_.env.log().Warn("re-created a topic of the previous master from its messages; check its settings",
                         {{"topic", topic}, {"queues", count}});
  }
}

void ElectedRole::ServeSlaves(const ControllerView& view) {
  ORBITMQ_CHECK(leading_epoch_ == 0 && view.epoch > resigned_epoch_.load(),
                "a broker leads in an epoch at most once");
  log_begin_at_election_.store(deps_.store.watermarks().min);
  leading_epoch_ = view.epoch;
  leading_since_ = deps_.env.clock().Monotonic();
  elected_as_id_ = view.own_id;
  last_led_log_generation_.store(deps_.store.replication().generation());
  if (view_.epoch == view.epoch) {
    deps_.ha.Lead(
        {.self = view.own_id,
         .in_sync = view_.in_sync,
         .history = history(),
         .propose =
             [this, epoch = view.epoch](proto::SyncStateSet set, Completion<proto::SyncStateSet> done) {
               link_.Propose(epoch, std::move(set), std::move(done));
             },
         .on_ready = lifetime_.GuardOn(deps_.loop, [this, epoch = view.epoch] { OpenToClients(epoch); }),
         .confirmed = files_.Confirmed(deps_.store),
         .apache_controllers = view.apache_controllers,
         .slow_replica = [this] { return repairs_.slow_replica(); }});
  }
}

// Opens the master to clients. This is delayed until the inherited log is confirmed, because the queues
// expose the entire log and consumers must see only what the in-sync replicas have. A master with too few
// replicas opens regardless: it rejects sends and pops, and pulls stop at the confirmed offset.
void ElectedRole::OpenToClients(int32_t epoch) {
  CHECK_ON(deps_.loop);
  if (role_.changing() || leading_epoch_ != epoch || role_.stopping()) return;
  deps_.worker.Post([this] { context_.cluster_tables.SetMaster(true); });
  if (deps_.role_view.awaits_controllers() || context_.cluster_tables.lacks_copy()) {
    epoch_awaiting_tables_ = epoch;
    if (deps_.env.clock().Monotonic() - leading_since_ >= kTableWaitMax)
      promotion_failure_.store("the users or quotas cannot be obtained from the controllers");
    return;
  }
  durable_.topic_commands.Begin(unfinished_topic_command_);
  durable_.metadata.Begin();
  durable_.journal.Begin();
  if (unfinished_topic_command_ &&
      unfinished_topic_command_->action == store::TopicCommand::Action::kDelete) {
    deps_.topics.Delete(unfinished_topic_command_->topic);
    deps_.offsets.RemoveTopic(unfinished_topic_command_->topic, {});
  }
  role_.BecomeMaster();
  deps_.env.log().Info("this broker is now the master",
                       {{"epoch", epoch},
                        {"log_end", deps_.ha.status().log_end.value},
                        {"minInSyncReplicas", ToAckPolicy(*deps_.options.Get()).in_sync_min}});
  initial_groups_.Begin([this] { RegisterWithNameservers(); });
}

// --- demotion

Async<Done> ElectedRole::StepDown() {
  if (view_.hand_over) {
    deps_.env.log().Info("handing over the master role", {{"epoch", leading_epoch_.load()}});
  } else {
    deps_.env.log().Warn("this broker was replaced as master", {{"epoch", leading_epoch_.load()}});
  }
  role_.BeginDemotion();
  (void)co_await SleepUntil(deps_.loop, deps_.env.clock().Monotonic() + kSendGracePeriod);
  (void)co_await role_.DrainServices();
  durable_.EndWriting();
  (void)co_await Await<Done>(
      [&](auto done) { deps_.ha.AwaitSlaves(kHandoverDrainTimeout, std::move(done)); });
  deps_.ha.StopReplicating();
  resigned_epoch_.store(leading_epoch_.exchange(0));
  link_.HeartbeatNow();
  co_return co_await Demote();
}

Async<Done> ElectedRole::Demote() {
  role_.BeginDemotion();
  deps_.worker.Post([this] { context_.cluster_tables.SetMaster(false); });
  const Result<Done> demoted = co_await role_.Demote(view_.own_id, Duration(0));
  if (!demoted.ok()) co_return demoted;
  followed_epoch_ = 0;
  RegisterWithNameservers();
  co_return Done{};
}

void ElectedRole::FollowMaster() {
  CHECK_ON(deps_.loop);
  // An epoch below the log's last epoch comes from controllers that have lost their disks.
  const bool has_master =
      view_.master != 0 && view_.master != view_.own_id && view_.epoch >= history()->last();
  if (std::exchange(followed_epoch_, has_master ? view_.epoch : 0) == followed_epoch_) return;
  master_query_lifetime_.Renew();
  deps_.ha.StopReplicating();
  context_.tables.SetMaster({});
  if (!has_master) return;
  following_since_ = deps_.env.clock().Monotonic();
  deps_.parked_requests.RedirectToMaster();
  QueryMasterAddress();
  RegisterWithNameservers();
}

// Only the master knows its replication address and whether it has started serving slaves.
void ElectedRole::QueryMasterAddress() {
  CHECK_ON(deps_.loop);
  const auto at = ParseEndpoint(view_.master_address);
  if (!at.ok() || view_.epoch != followed_epoch_ || role_.stopping()) return;
  using Header = proto::ExchangeHAInfoResponseHeader;
  auto on_response = [this, address = view_.master_address](const Result<Header>& response) {
    const auto ha =
        response.ok() ? ParseEndpoint(response->master_ha_address) : Result<Endpoint>(response.status());
    const bool leads = ha.ok() && (!response->master_epoch || (*response->master_epoch >= followed_epoch_ &&
                                                               response->broker_name == deps_.identity.name));
    if (leads && !role_.stopping()) {
      deps_.ha.Follow(
          {*ha, response->master_epoch, view_.own_id, view_.unclean_epoch, [this] { link_.HeartbeatNow(); }});
      return context_.tables.SetMaster(address);
    }
    const MonoTime now = deps_.env.clock().Monotonic();
    const bool in_fast_period = now - following_since_ < kMasterQueryFastPeriod;
    if (!in_fast_period && failure_throttle_.Allows(deps_.env.clock())) {
      deps_.env.log().Warn(
          "the elected master is not serving as master; retrying",
          {{"master", address},
           {"error", response.ok() ? "promotion has not finished" : response.status().text()}});
    }
    query_retry_ =
        deps_.loop.PostAt(now + (in_fast_period ? kMasterQueryFastInterval : kMasterQuerySlowInterval),
                          master_query_lifetime_.Guard([this] { QueryMasterAddress(); }));
  };
  context_.rpc->Call(*at, net::BareRequest(proto::RequestCode::kExchangeBrokerHaInfo), kMasterQueryTimeout,
                     net::ExpectHeader<Header>(master_query_lifetime_.Guard(std::move(on_response))));
}

}  // namespace orbitmq::broker
