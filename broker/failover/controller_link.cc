// SPDX-License-Identifier: Apache-2.0
#include "broker/failover/controller_link.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/limits.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/format_levels.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::broker {
namespace {

using proto::RequestCode;
using proto::ResponseCode;

constexpr int kHeartbeatsPerTimeout = 10;
// The poll interval while there is no leader or no master. Also the longest interval between two ticks.
constexpr Duration kControllerFastPollInterval = std::chrono::milliseconds(100);
constexpr Duration kControllerRetryDelay = std::chrono::milliseconds(200);
constexpr Duration kControllerRequestTimeout = std::chrono::seconds(2);
constexpr Duration kControllerConnectTimeout = std::chrono::seconds(1);
constexpr Duration kControllerBackOffMax = std::chrono::milliseconds(200);
constexpr Duration kNoLeaderWarningDelay = std::chrono::seconds(3);
constexpr Duration kDiscoverEvery = std::chrono::seconds(2);
// The addresses of removed controllers stay in the list until the broker restarts.
constexpr size_t kKnownControllersMax = 4 * limits::kControllersMax;
// A broker that is still alive under this broker's id after this many heartbeat timeouts is a different
// broker, not this broker's previous process.
constexpr int kTimeoutsBeforeIdConflict = 3;

Status StatusOf(const Result<proto::Command>& reply) {
  return reply.ok() ? proto::StatusFromResponse(*reply) : reply.status();
}

bool MeansUnknownBroker(int code) {
  return code == ResponseCode::kControllerBrokerMetadataNotExist ||
         code == ResponseCode::kControllerBrokerNeedToBeRegistered;
}

}  // namespace

bool MayHaveBeenOutOfSync(const ControllerView& before, const ControllerView& after) {
  if (after.epoch == before.epoch || after.epoch <= 1) return false;
  return !before.in_sync.sync_state_set.contains(after.own_id) ||
         after.in_sync.sync_state_set_epoch > int64_t{before.in_sync.sync_state_set_epoch} + 1;
}

ControllerLink::ControllerLink(Dependencies deps)
    : deps_(std::move(deps)),
      loop_(deps_.env.NewExecutor({"bk-vote", ExecutorKind::kIo})),
      rpc_(net::RpcClient::New(
          deps_.env,
          {.connect_timeout = kControllerConnectTimeout,
           .backoff_max = kControllerBackOffMax,
           .tls = deps_.tls,
           .sign = net::WithSenderLevels(deps_.env.identity().release, &deps_.format_level,
                                         net::ServerSignerOf(deps_.options.Get()->access))},
          *loop_)),
      stage_(deps_.files.loaded_id() == 0 ? Stage::kNeedsId : Stage::kNeedsRegistration),
      id_(deps_.files.loaded_id()),
      check_code_nonce_(StrCat(deps_.env.NewRandom("check code").Below(INT64_MAX))),
      heartbeat_now_(*loop_,
                     [this] {
                       SendHeartbeats();
                       return Progress::kIdle;
                     }),
      poll_now_(*loop_, [this] {
        PollControllers();
        return Progress::kIdle;
      }) {
  // ResolveDefaults has validated the option.
  const auto addresses = ParseEndpoints(deps_.options.Get()->controller_addr);
  for (const Endpoint& endpoint : *addresses) controllers_.emplace_back().endpoint = endpoint;
}

void ControllerLink::Start() {
  loop_->Post([this] {
    running_ = true;
    started_at_ = deps_.env.clock().Monotonic();
    Tick();
  });
}

void ControllerLink::Disconnect() {
  loop_->Post([this] {
    running_ = false;
    leader_.reset();
    tick_.Cancel();
    lifetime_.Renew();
    rpc_->Shutdown();
  });
}

void ControllerLink::Tick() {
  const MonoTime now = deps_.env.clock().Monotonic();
  if (now >= next_heartbeat_) SendHeartbeats();
  if (now >= next_poll_) PollControllers();
  if (now >= next_discovery_ && !apache_controllers_) DiscoverControllers();
  AdvanceRegistration();
  if (!leader_ && now - std::max(started_at_, leader_seen_at()) > kNoLeaderWarningDelay) {
    std::string errors;
    for (const Controller& controller : controllers_)
      StrAppend(errors, controller.endpoint.ToString(), ": ", controller.last_poll_status.text(), "; ");
    WarnThrottled(
        "the controllers have no leader, so roles and in-sync replicas cannot change; check controllerAddr",
        Status(StatusCode::kUnavailable, errors));
  }
  tick_ = loop_->PostAt(std::min({next_heartbeat_, next_poll_, now + kControllerFastPollInterval}),
                        [this] { Tick(); });
}

void ControllerLink::WarnThrottled(std::string_view what, const Status& why) {
  if (warning_throttle_.Allows(deps_.env.clock())) deps_.env.log().Warn(what, {{"error", why.text()}});
}

// --- controller discovery

// Processes the previous round's responses. By then it is known which configured addresses are aliases of the
// same controllers.
void ControllerLink::DiscoverControllers() {
  next_discovery_ = deps_.env.clock().Monotonic() + kDiscoverEvery;
  for (size_t i = 0; i < controllers_.size(); ++i) {
    AddUnlistedControllers(std::exchange(controllers_[i].peers, {}));
    using Header = proto::GetMetaDataResponseHeader;
    rpc_->Call(controllers_[i].endpoint, net::BareRequest(RequestCode::kControllerGetMetadataInfo),
               kControllerRequestTimeout,
               net::ExpectHeader<Header>(lifetime_.Guard([this, i](const Result<Header>& metadata) {
                 Controller& controller = controllers_[i];
                 controller.name = metadata.ok() ? metadata->self_id : "";
                 if (!controller.name.empty()) controller.peers = metadata->peers;
               })));
  }
}

void ControllerLink::AddUnlistedControllers(const std::string& peers) {
  for (const proto::ControllerPeer& peer : proto::ParseControllerPeers(peers)) {
    const auto is_same = [&peer](const Controller& controller) {
      return controller.endpoint == peer.address || controller.name == peer.name;
    };
    if (controllers_.size() >= kKnownControllersMax || std::ranges::any_of(controllers_, is_same)) continue;
    deps_.env.log().Info(
        "discovered a controller that is not listed in controllerAddr; connecting to it as well",
        {{"name", Printable(peer.name)}, {"address", peer.address.ToString()}});
    controllers_.emplace_back().endpoint = peer.address;
  }
}

// --- heartbeats

// Apache's controller replaces a master only if it considers the master dead.
bool ControllerLink::SuppressesHeartbeats(const HeartbeatState& state) const {
  if (!apache_controllers_ || view_.master != id_) return false;
  return state.details.resigned_epoch >= view_.epoch ||
         (!state.details.ineligible_reason.empty() && view_.in_sync.sync_state_set.size() > 1);
}

void ControllerLink::SendHeartbeats() {
  if (!running_) return;
  const auto options = deps_.options.Get();
  next_heartbeat_ = deps_.env.clock().Monotonic() +
                    std::min<Duration>(options->broker_heartbeat_interval,
                                       options->controller_heartbeat_timeout / kHeartbeatsPerTimeout);
  if (stage_ != Stage::kRegistered) return;
  HeartbeatState state = deps_.state();
  // Controllers that were reset must not take the cluster for a new one.
  if (was_forgotten_) state.details.initial_format_level.reset();
  // The election notification may be lost, so poll sooner when the master is unresponsive.
  if (state.details.master_contact_age_millis > options->controller_heartbeat_timeout.count() / 3) {
    next_poll_ = std::min(next_poll_, deps_.env.clock().Monotonic() + kControllerFastPollInterval);
  }
  if (!SuppressesHeartbeats(state)) {
    proto::Command heartbeat = proto::MakeRequest(
        RequestCode::kBrokerHeartbeat,
        proto::BrokerHeartbeatRequestHeader{
            deps_.identity.cluster, deps_.identity.address, deps_.identity.name, id_, state.epoch,
            state.log_end.value, state.confirmed.value, options->controller_heartbeat_timeout.count(),
            options->broker_election_priority});
    proto::EncodeHeader(state.details, heartbeat.ext);
    // Errors are ignored: the controller detects missing heartbeats.
    for (const Controller& controller : controllers_) (void)rpc_->Oneway(controller.endpoint, heartbeat);
  }
  if (apache_controllers_) RequestApacheElection(state);
}

// Apache's controller elects a master for a group without one only at a broker's request.
void ControllerLink::RequestApacheElection(const HeartbeatState& state) {
  const bool resigned = view_.master == id_ && state.details.resigned_epoch >= view_.epoch;
  if (view_.master != 0 && !resigned) return;
  const proto::ElectMasterRequestHeader header{deps_.identity.cluster, deps_.identity.name,
                                               resigned ? proto::kAnyBroker : id_, false};
  CallLeader(proto::MakeRequest(RequestCode::kControllerElectMaster, header),
             [this](const Result<proto::Command>&) {
               next_leader_call_ = deps_.env.clock().Monotonic() + kControllerRetryDelay;
               PollControllers();
             });
}

// --- polling for the master

void ControllerLink::PollControllers() {
  if (!running_) return;
  const bool stable = leader_ && stage_ == Stage::kRegistered && view_.master != 0 && !view_.hand_over;
  next_poll_ =
      deps_.env.clock().Monotonic() +
      (stable ? Duration(deps_.options.Get()->sync_broker_metadata_period) : kControllerFastPollInterval);
  for (size_t i = 0; i < controllers_.size(); ++i) PollController(i);
}

void ControllerLink::PollController(size_t index) {
  Controller& controller = controllers_[index];
  controller.poll_again = std::exchange(controller.poll_in_flight, true);
  if (controller.poll_again) return;
  const proto::GetReplicaInfoRequestHeader header{deps_.identity.name, id_, deps_.identity.address};
  rpc_->Call(controller.endpoint, proto::MakeRequest(RequestCode::kControllerGetReplicaInfo, header),
             kControllerRequestTimeout,
             lifetime_.Guard([this, index, stage_when_sent = stage_](const Result<proto::Command>& reply) {
               // A response from before the registration may still name this broker's previous process as
               // master.
               const bool current = stage_when_sent == Stage::kRegistered && stage_ == Stage::kRegistered;
               OnPollResponse(index, reply);
               if (current && controllers_[index].last_poll_status.ok()) UpdateView(*reply);
               if (current && MeansUnknownBroker(controllers_[index].last_poll_status.wire_code())) {
                 stage_ = Stage::kNeedsRegistration;
                 was_forgotten_ = true;
               }
               AdvanceRegistration();
               if (controllers_[index].poll_again) PollController(index);
             }));
}

void ControllerLink::OnPollResponse(size_t index, const Result<proto::Command>& reply) {
  Controller& controller = controllers_[index];
  controller.poll_in_flight = false;
  controller.last_poll_status = StatusOf(reply);
  if (controller.last_poll_status.reason() == Reason::kReleaseTooOld)
    deps_.format_level.MarkOutdated(proto::RemarkOf(controller.last_poll_status));
  const MonoTime now = deps_.env.clock().Monotonic();
  if (controller.last_poll_status.ok() || MeansUnknownBroker(controller.last_poll_status.wire_code())) {
    if (std::exchange(leader_, index) != index) deps_.on_leader(controller.endpoint);
    leader_seen_at_ = now;
  } else if (leader_ == index) {
    leader_.reset();
    next_poll_ = std::min(next_poll_, now + kControllerFastPollInterval);
  }
}

void ControllerLink::UpdateView(const proto::Command& reply) {
  const auto header = proto::DecodeHeader<proto::ElectedMasterHeader>(reply);
  auto in_sync = proto::DecodeBody<proto::SyncStateSet>(reply.JoinedBody().view());
  if (!header.ok() || !in_sync.ok()) {
    return WarnThrottled("cannot decode the controller's response",
                         header.ok() ? in_sync.status() : header.status());
  }
  FollowFormatLevel(header->format_level.value_or(kBaseFormatLevel));
  apache_controllers_ = !header->hand_over.has_value();
  ControllerView view{id_,
                      header->master_broker_id.value_or(0),
                      header->master_address,
                      header->master_epoch.value_or(0),
                      *std::move(in_sync),
                      header->hand_over.value_or(false),
                      header->unclean_epoch.value_or(INT32_MAX)};
  view.needs_two_copies = header->needs_two_copies.value_or(false) || view.in_sync.sync_state_set.size() > 1;
  view.apache_controllers = apache_controllers_;
  view.slow_replica = header->slow_broker_id.value_or(0);
  view.master_log_begin = {header->master_log_begin.value_or(0)};
  view.master_archived_end = {header->master_archived_end.value_or(0)};
  const auto version_of = [](const ControllerView& of) {
    return std::tuple(of.epoch, of.in_sync.sync_state_set_epoch);
  };
  // Ignore stale views. They come from a deposed leader, which may keep responding briefly, or from
  // controllers that have lost their disks.
  if (view == view_ || (view.own_id == view_.own_id && version_of(view) < version_of(view_))) return;
  view_ = std::move(view);
  deps_.on_view(view_);
}

// After a failure, the next poll tries again.
void ControllerLink::FollowFormatLevel(int32_t level) {
  if (level <= deps_.format_level.active() || std::exchange(saving_level_, true)) return;
  auto on_saved = lifetime_.GuardOn(*loop_, [this](const Status& saved) {
    saving_level_ = false;
    if (!saved.ok()) WarnThrottled("cannot take the format level of the controllers", saved);
  });
  deps_.disk.Post([&own = deps_.format_level, level, on_saved = std::move(on_saved)]() mutable {
    on_saved(own.Follow("the controller", level));
  });
}

void ControllerLink::Propose(int32_t epoch, proto::SyncStateSet proposed,
                             Completion<proto::SyncStateSet> done) {
  loop_->Post([this, epoch, proposed = std::move(proposed), done = std::move(done)]() mutable {
    if (!leader_) return done(Status(StatusCode::kFailedPrecondition, "the controllers have no leader"));
    proto::Command request =
        proto::MakeRequest(RequestCode::kControllerAlterSyncStateSet,
                           proto::AlterSyncStateSetRequestHeader{deps_.identity.name, id_, epoch});
    request.body.emplace_back(proto::EncodeBody(proposed));
    net::Invoke<proto::SyncStateSet>(*rpc_, controllers_[*leader_].endpoint, std::move(request),
                                     kControllerRequestTimeout,
                                     [this, lifetime = lifetime_.watch(),
                                      done = std::move(done)](Result<proto::SyncStateSet> agreed) mutable {
                                       // The leader, the master or the in-sync set may have changed.
                                       if (!agreed.ok() && !lifetime.expired()) PollControllers();
                                       // A second replica raises the default of minInSyncReplicas.
                                       if (agreed.ok() && !lifetime.expired() && !view_.needs_two_copies)
                                         PollControllers();
                                       done(std::move(agreed));
                                     });
  });
}

// --- id and registration

template <class F>
void ControllerLink::CallLeader(proto::Command request, F then) {
  if (leader_call_in_flight_ || !leader_ || deps_.env.clock().Monotonic() < next_leader_call_) return;
  leader_call_in_flight_ = true;
  rpc_->Call(controllers_[*leader_].endpoint, std::move(request), kControllerRequestTimeout,
             lifetime_.Guard([this, then = std::move(then)](const Result<proto::Command>& reply) mutable {
               leader_call_in_flight_ = false;
               const Status status = StatusOf(reply);
               if (status.ok()) return then(reply);
               next_leader_call_ = deps_.env.clock().Monotonic() + kControllerRetryDelay;
               then(status);
             }));
}

void ControllerLink::AdvanceRegistration() {
  if (stage_ == Stage::kRegistered) return;
  if (stage_ == Stage::kNeedsRegistration) return Register();
  // Controllers that have lost their disks no longer know this broker's id. Request the same id again,
  // because the other brokers still use it.
  if (id_ != 0 && request_previous_id_) return RequestId(id_);
  const proto::NextBrokerIdHeader header{deps_.identity.cluster, deps_.identity.name};
  CallLeader(proto::MakeRequest(RequestCode::kControllerGetNextBrokerId, header),
             [this](const Result<proto::Command>& reply) {
               if (!reply.ok())
                 return WarnThrottled("cannot obtain a broker id from the controller", reply.status());
               const auto next = proto::DecodeHeader<proto::NextBrokerIdHeader>(*reply);
               if (next.ok() && next->next_broker_id > 0) RequestId(*next->next_broker_id);
             });
}

void ControllerLink::RequestId(BrokerId id) {
  const proto::ApplyBrokerIdRequestHeader header{deps_.identity.cluster, deps_.identity.name, id,
                                                 StrCat(deps_.identity.address, ";", check_code_nonce_)};
  auto saved = [this, id](const Status& status) {
    leader_call_in_flight_ = false;
    if (!status.ok()) {
      next_leader_call_ = deps_.env.clock().Monotonic() + kControllerRequestTimeout;
      return WarnThrottled("cannot save the broker id", status);
    }
    deps_.env.log().Info("obtained a broker id from the controller", {{"id", id}});
    id_ = id;
    request_previous_id_ = true;
    stage_ = Stage::kNeedsRegistration;
    AdvanceRegistration();
  };
  CallLeader(proto::MakeRequest(RequestCode::kControllerApplyBrokerId, header),
             [this, id, saved](const Result<proto::Command>& reply) {
               // Another broker claimed the id first.
               if (reply.status().wire_code() == ResponseCode::kControllerBrokerIdInvalid) {
                 request_previous_id_ = false;
                 return;
               }
               if (!reply.ok())
                 return WarnThrottled("cannot obtain a broker id from the controller", reply.status());
               leader_call_in_flight_ = true;
               deps_.disk.Post(
                   [&files = deps_.files, id, reply_on_loop = lifetime_.GuardOn(*loop_, saved)]() mutable {
                     reply_on_loop(files.SaveId(id));
                   });
             });
}

void ControllerLink::Register() {
  const proto::RegisterBrokerToControllerRequestHeader header{deps_.identity.cluster, deps_.identity.name,
                                                              id_, deps_.identity.address};
  CallLeader(
      proto::MakeRequest(RequestCode::kControllerRegisterBroker, header),
      [this](const Result<proto::Command>& reply) {
        const int code = reply.status().wire_code();
        const MonoTime now = deps_.env.clock().Monotonic();
        const MonoTime since = std::exchange(id_in_use_since_, std::nullopt).value_or(now);
        if (reply.ok()) {
          stage_ = Stage::kRegistered;
          SendHeartbeats();
          return PollControllers();
        }
        WarnThrottled("cannot register with the controller", reply.status());
        if (MeansUnknownBroker(code)) stage_ = Stage::kNeedsId;
        if (code != ResponseCode::kControllerBrokerIdInvalid) return;
        if (now - since < kTimeoutsBeforeIdConflict * deps_.options.Get()->controller_heartbeat_timeout) {
          id_in_use_since_ = since;
          return;
        }
        deps_.env.log().Warn("the broker id is in use by another broker; joining as a new replica",
                             {{"id", id_}});
        request_previous_id_ = false;
        stage_ = Stage::kNeedsId;
      });
}

}  // namespace orbitmq::broker
