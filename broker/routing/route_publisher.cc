// SPDX-License-Identifier: Apache-2.0
#include "broker/routing/route_publisher.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <utility>

#include "broker/config/advertised_address.h"
#include "common/base/crc32.h"
#include "common/base/injected_bug.h"
#include "common/base/reason.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/register_broker.h"
#include "remoting/protocol/bodies/security/cluster_list.h"
#include "remoting/protocol/bodies/topics/dedup_window.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/protocol/limits.h"
#include "remoting/stubs/namesrv_stub.h"

namespace orbitmq::broker {
namespace {

// Initial and maximum backoff for registering with an unreachable NameServer. Together with the RpcClient's
// reconnect backoff, this restores a restarted NameServer's routes within about two seconds.
constexpr Duration kRetryMin = std::chrono::milliseconds(100);
constexpr Duration kRetryMax = std::chrono::seconds(1);

constexpr int64_t kTopicsPerPause = 1000;
constexpr Duration kRegistrationPause = std::chrono::milliseconds(50);

// The NameServer did not respond; it may still be starting. kTimeout means that the connection was not
// established in time, as during a partition.
bool IsUnreachable(const Status& status) {
  return status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kUnknown ||
         status.code() == StatusCode::kTimeout;
}

using TopicMap = std::map<std::string, proto::TopicConfig>;

// A conservative estimate of a topic's size in JSON, in bytes.
size_t JsonBytes(const proto::TopicConfig& topic) {
  size_t bytes = 256 + 2 * topic.topic_name.size();
  for (const auto& [key, value] : topic.attributes) bytes += 8 + 2 * (key.size() + value.size());
  return bytes;
}

// Splits the topics into at least one part, each of at most about `bytes_max` bytes.
std::vector<TopicMap> SplitTopics(TopicMap topics, size_t bytes_max) {
  std::vector<TopicMap> parts(1);
  size_t bytes = 0;
  while (!topics.empty()) {
    auto first = topics.extract(topics.begin());
    bytes += JsonBytes(first.mapped());
    if (bytes > bytes_max && !parts.back().empty()) {
      parts.emplace_back();
      bytes = JsonBytes(first.mapped());
    }
    parts.back().insert(parts.back().end(), std::move(first));
  }
  return parts;
}

}  // namespace

RoutePublisher::RoutePublisher(Dependencies deps)
    : deps_(std::move(deps)),
      running_since_ms_(ToEpochMillis(deps_.env.clock().Wall())),
      step_task_(deps_.loop,
                 [this] {
                   RegisterAll();
                   return Progress::kIdle;
                 }),
      topics_changed_task_(deps_.loop, [this] { return RegisterChangedTopics(); }) {
  for (const Endpoint& endpoint : deps_.nameservers) AddTarget(endpoint);
  deps_.rpc.OnConnectionClosed(
      lifetime_.Guard([this](const Endpoint& endpoint) { ConnectionClosed(endpoint); }));
}

void RoutePublisher::Start(Completion<Done> first) {
  CHECK_ON(deps_.loop);
  started_ = true;
  AddRound(std::move(first));
  Tick();
  if (deps_.options.Get()->enable_slave_acting_master) Heartbeat();
}

void RoutePublisher::Tick() {
  if (unregistering_) return;
  RemoveUnlistedTargets();
  for (Target& target : targets_) {
    if (target.registered && !target.last_attempt_failed) target.retry_backoff = Duration(0);
  }
  RegisterAll();
  const Duration period = deps_.options.Get()->register_name_server_period;
  tick_ = deps_.loop.PostAt(deps_.env.clock().Monotonic() + period, [this] { Tick(); });
}

void RoutePublisher::Publish(Completion<Done> done) {
  CHECK_ON(deps_.loop);
  if (unregistering_) return;
  if (!started_) return Start(std::move(done));
  if (AddRound(std::move(done))) RegisterAll();
}

void RoutePublisher::SetNameservers(std::vector<Endpoint> nameservers) {
  CHECK_ON(deps_.loop);
  if (unregistering_) return;
  deps_.nameservers = std::move(nameservers);
  for (const Endpoint& endpoint : deps_.nameservers) AddTarget(endpoint);
  for (size_t i = 0; i < targets_.size(); ++i) {
    if (!targets_[i].registered) RemoveTargetIfUnlisted(i);
  }
  list_lifetime_.Renew();
  if (!started_) return;
  Publish(list_lifetime_.Guard([this](const Result<Done>& published) {
    if (published.ok()) RemoveUnlistedTargets();
  }));
}

// After a typo in namesrvAddr, the former NameServers keep the broker reachable, for clients and for the
// tools that can correct it.
void RoutePublisher::RemoveUnlistedTargets() {
  if (std::ranges::none_of(deps_.nameservers, [this](const Endpoint& at) { return IsRegisteredWith(at); }))
    return;
  for (size_t i = 0; i < targets_.size(); ++i) RemoveTargetIfUnlisted(i);
}

bool RoutePublisher::IsRegisteredWith(const Endpoint& nameserver) const {
  const auto target = std::ranges::find(targets_, nameserver, &Target::endpoint);
  return target != targets_.end() && target->registered && !target->last_attempt_failed;
}

void RoutePublisher::AddTarget(const Endpoint& endpoint) {
  const auto known = std::ranges::find(targets_, endpoint, &Target::endpoint);
  if (known != targets_.end()) {
    known->removed = false;
    return;
  }
  const auto unused = std::ranges::find_if(
      targets_, [](const Target& target) { return target.removed && !target.in_flight; });
  Target& target = unused == targets_.end() ? targets_.emplace_back() : (*unused = Target());
  target.endpoint = endpoint;
}

void RoutePublisher::RemoveTargetIfUnlisted(size_t index) {
  Target& target = targets_[index];
  if (unregistering_ || target.removed || std::ranges::count(deps_.nameservers, target.endpoint) > 0) return;
  target.removed = true;
  target.registered = false;
  // Before Start, the connection has no registration, but may carry the search for another master.
  if (!started_) return;
  deps_.rpc.CloseConnection(target.endpoint);
  // Rounds that wait for this NameServer wait for the others instead.
  auto rounds = std::exchange(target.current_rounds, {});
  for (auto& round : std::exchange(target.next_rounds, {})) rounds.push_back(std::move(round));
  AddRound([rounds](const Result<Done>& ended) {
    if (ended.ok()) EndRounds(rounds);
  });
  // One of the others may be the same NameServer, which drops the broker along with the connection.
  for (size_t i = 0; i < targets_.size(); ++i) RetrySoon(i);
}

// Returns false if there are no NameServers to wait for.
bool RoutePublisher::AddRound(Completion<Done> done) {
  if (targets_.empty()) {
    if (done) done(Done{});
    return false;
  }
  const auto round = std::make_shared<Round>(Round{0, std::move(done)});
  for (Target& target : targets_) {
    if (target.removed) continue;
    ++round->responses_left;
    target.next_rounds.push_back(round);
  }
  return true;
}

void RoutePublisher::Heartbeat() {
  if (unregistering_) return;
  const auto options = deps_.options.Get();
  proto::BrokerHeartbeatRequestHeader header;
  header.cluster_name = deps_.identity.cluster;
  header.broker_addr = OwnAddress();
  header.broker_name = deps_.identity.name;
  header.broker_id = options->broker_id;
  header.heartbeat_timeout_mills = options->broker_not_active_timeout.count();
  for (const Target& target : targets_) {
    if (!target.registered) continue;
    const Status sent =
        deps_.rpc.Oneway(target.endpoint, proto::MakeRequest(proto::RequestCode::kBrokerHeartbeat, header));
    if (!sent.ok()) deps_.env.log().Debug("heartbeat not sent", {{"error", sent.ToString()}});
  }
  heartbeat_ = deps_.loop.PostAt(deps_.env.clock().Monotonic() + options->broker_heartbeat_interval,
                                 [this] { Heartbeat(); });
}

Progress RoutePublisher::RegisterChangedTopics() {
  const MonoTime now = deps_.env.clock().Monotonic();
  if (now < next_topic_registration_) {
    topic_registration_ = deps_.loop.PostAt(next_topic_registration_, [this] { TopicsChanged(); });
    return Progress::kIdle;
  }
  topic_registration_.Cancel();
  next_topic_registration_ =
      now + kRegistrationPause * (static_cast<int64_t>(deps_.topics.size()) / kTopicsPerPause);
  RegisterAll();
  return Progress::kIdle;
}

void RoutePublisher::RegisterAll() {
  if (unregistering_) return;
  for (size_t i = 0; i < targets_.size(); ++i) Register(i);
}

RoutePublisher::Registration RoutePublisher::MakeRegistration(const Target& target) const {
  // Read the topics before the permission. In the opposite order, an old permission could be sent with a new
  // version and would never be corrected.
  auto all = deps_.topics.All();
  const auto options = deps_.options.Get();
  if ((options->broker_permission & perm::kReadWrite) != perm::kReadWrite) {
    for (auto& [name, topic] : all.topic_config_table) topic.perm &= options->broker_permission;
  }
  for (auto& [name, topic] : all.topic_config_table) {
    if (DedupWindowInEffect(topic, *options) > Duration::zero())
      topic.topic_sys_flag |= proto::RouteFlagsOf(proto::DedupWindowOf(topic));
  }
  proto::RegisterBrokerRequestHeader header;
  header.broker_name = deps_.identity.name;
  header.broker_addr = OwnAddress();
  header.cluster_name = deps_.identity.cluster;
  header.ha_server_addr = deps_.identity.ha_address;
  header.broker_id = options->broker_id;
  header.enable_acting_master = options->enable_slave_acting_master;
  if (options->enable_slave_acting_master) {
    header.heartbeat_timeout_millis = options->broker_not_active_timeout.count();
  }
  header.running_since = running_since_ms_;

  const bool version_already_sent =
      target.sent_version && CompareVersions(*target.sent_version, all.data_version) == 0;
  return {.header = std::move(header),
          .version = all.data_version,
          .version_already_sent = version_already_sent,
          .parts = SplitTopics(std::move(all.topic_config_table), limits::kTablePartBytes)};
}

// Encodes one part at a time, because encoding a large table in one go would stall the loop.
proto::Command RoutePublisher::NextRequest(Registration& registration) {
  const size_t part = registration.next++;
  const size_t count = registration.parts.size();
  proto::RegisterBrokerBody body;
  auto& wrapper = body.topic_config_serialize_wrapper;
  wrapper.data_version = registration.version;
  // Give this part a distinct version; real tables never have a negative counter.
  if (!registration.version_already_sent && part + 1 < count) {
    wrapper.data_version.counter = -1 - static_cast<int64_t>(part);
  }
  wrapper.topic_config_table = std::move(registration.parts[part]);
  // OrbitMQ's NameServers reassemble the parts. A NameServer that does not support parts must not mistake one
  // for the complete table.
  registration.header.complete = count == 1;
  if (count > 1) {
    registration.header.topics_part = static_cast<int32_t>(part);
    registration.header.topics_parts = static_cast<int32_t>(count);
  }
  std::string json = proto::EncodeBody(body);
  registration.header.body_crc32 = static_cast<int32_t>(BodyCrc(json));
  proto::Command command = proto::MakeRequest(proto::RequestCode::kRegisterBroker, registration.header);
  command.body.emplace_back(std::move(json));
  return command;
}

void RoutePublisher::Register(size_t index) {
  CHECK_ON(deps_.loop);
  if (!started_) return;  // Clients must not find this broker yet.
  Target& target = targets_[index];
  if (target.removed) return;
  if (target.in_flight) {
    target.register_again = true;
    return;
  }
  if (BugInjected(Bug::kStaleRoute) && target.registered) return;
  target.in_flight = true;
  target.register_again = false;
  target.current_rounds = std::move(target.next_rounds);
  target.next_rounds.clear();
  if (!deps_.may_register) return Send(index);
  deps_.may_register(target.endpoint, lifetime_.Guard([this, index](const Result<Done>& allowed) {
    OnRegistrationCheck(index, allowed);
  }));
}

void RoutePublisher::OnRegistrationCheck(size_t index, const Result<Done>& allowed) {
  if (allowed.ok() && !unregistering_) return Send(index);
  if (allowed.ok() || allowed.status().code() == StatusCode::kFailedPrecondition) {
    targets_[index].registered = false;
    return RegistrationEnded(index);
  }
  OnRegistrationResponse(index, allowed.status());
}

void RoutePublisher::Send(size_t index) {
  ORBITMQ_CHECK(started_ && targets_[index].in_flight,
                "nothing is registered before Start, and one registration is in flight at a time");
  const Target& target = targets_[index];
  if (!target.sent_address.empty() && target.sent_address != OwnAddress()) return ReplaceAddress(index);
  // A slave learns its master's address from the reply to its registration.
  const bool master = deps_.options.Get()->broker_id == kMasterId;
  if (master && target.sent_in_parts && target.sent_version &&
      CompareVersions(*target.sent_version, deps_.topics.version()) == 0) {
    return QueryVersion(index);
  }
  SendNext(index, std::make_shared<Registration>(MakeRegistration(target)));
}

std::string RoutePublisher::OwnAddress() const {
  return PublishedAddress(*deps_.options.Get(), deps_.identity);
}

// Unregisters the previous address, because the NameServer would close the connection when that registration
// expires. It must come first, because Apache's NameServer 4.9 removes whichever broker has the id.
void RoutePublisher::ReplaceAddress(size_t index) {
  Target& target = targets_[index];
  target.sent_version.reset();
  proto::UnRegisterBrokerRequestHeader header;
  header.broker_name = deps_.identity.name;
  header.broker_addr = std::exchange(target.sent_address, {});
  header.cluster_name = deps_.identity.cluster;
  header.broker_id = deps_.options.Get()->broker_id;
  deps_.rpc.Call(target.endpoint, proto::MakeRequest(proto::RequestCode::kUnregisterBroker, header),
                 deps_.options.Get()->register_broker_timeout,
                 lifetime_.Guard([this, index](const Result<proto::Command>&) {
                   unregistering_ ? RegistrationEnded(index) : Send(index);
                 }));
}

// Queries whether the NameServer still has the multi-part table. The request also serves as a keep-alive.
void RoutePublisher::QueryVersion(size_t index) {
  const Target& target = targets_[index];
  proto::QueryDataVersionRequestHeader header;
  header.broker_name = deps_.identity.name;
  header.broker_addr = OwnAddress();
  header.cluster_name = deps_.identity.cluster;
  header.broker_id = deps_.options.Get()->broker_id;
  proto::Command request = proto::MakeRequest(proto::RequestCode::kQueryDataVersion, header);
  request.body.emplace_back(proto::EncodeBody(*target.sent_version));
  deps_.rpc.Call(target.endpoint, std::move(request), deps_.options.Get()->register_broker_timeout,
                 lifetime_.Guard([this, index](Result<proto::Command> reply) {
                   if (!reply.ok()) return OnRegistrationResponse(index, std::move(reply));
                   const auto version_reply =
                       proto::DecodeHeader<proto::QueryDataVersionResponseHeader>(*reply);
                   const bool up_to_date = reply->code == proto::ResponseCode::kSuccess &&
                                           version_reply.ok() && !version_reply->changed;
                   if (up_to_date || unregistering_) return RegistrationEnded(index);
                   SendNext(index, std::make_shared<Registration>(MakeRegistration(targets_[index])));
                 }));
}

void RoutePublisher::SendNext(size_t index, const std::shared_ptr<Registration>& registration) {
  Target& target = targets_[index];
  if (target.removed) return RegistrationEnded(index);
  // The NameServer's version is unknown until all parts have been sent.
  target.sent_version.reset();
  target.sent_address = registration->header.broker_addr;
  const auto options = deps_.options.Get();
  proto::Command request = NextRequest(*registration);
  if (!options->external_address.empty())
    request.ext.Set(proto::kExternalAddressKey, options->external_address);
  if (options->enable_controller_mode && options->access.cluster_key)
    request.ext.Set(proto::kSharedUsersKey, "true");
  deps_.rpc.Call(target.endpoint, std::move(request), options->register_broker_timeout,
                 lifetime_.Guard([this, index, registration](Result<proto::Command> reply) {
                   const bool accepted = reply.ok() && reply->code == proto::ResponseCode::kSuccess;
                   if (accepted && registration->next < registration->parts.size() && !unregistering_) {
                     return SendNext(index, registration);
                   }
                   if (accepted) {
                     targets_[index].sent_version = registration->version;
                     targets_[index].sent_in_parts = registration->parts.size() > 1;
                   }
                   OnRegistrationResponse(index, std::move(reply));
                 }));
}

void RoutePublisher::OnRegistrationResponse(size_t index, Result<proto::Command> reply) {
  CHECK_ON(deps_.loop);
  Target& target = targets_[index];
  if (target.removed) return RegistrationEnded(index);
  const Status status = net::AnnotateNamesrvError(
      target.endpoint, reply.ok() ? proto::StatusFromResponse(*reply) : reply.status());
  if (status.ok()) {
    if (!target.registered || target.last_attempt_failed) {
      deps_.env.log().Info("registered with a NameServer", {{"nameserver", target.endpoint.ToString()}});
    }
    target.registered = true;
    target.last_attempt_failed = target.name_in_use = false;
    ReportMasterAddresses(*reply);
  } else if (status.reason() == Reason::kBrokerNameInUse) {
    target.registered = false;
    target.last_attempt_failed = true;
    if (!std::exchange(target.name_in_use, true)) {
      deps_.env.log().Error(
          "clients cannot find this broker, because a broker of another cluster has its name; change "
          "brokerName or namesrvAddr",
          {{"nameserver", target.endpoint.ToString()}, {"error", status.ToString()}});
    }
  } else if (!target.last_attempt_failed && !unregistering_) {
    target.last_attempt_failed = true;
    deps_.env.log().Warn("registration with a NameServer failed; retrying",
                         {{"nameserver", target.endpoint.ToString()}, {"error", status.ToString()}});
  }
  if (!status.ok() && IsUnreachable(status)) RetrySoon(index);
  RegistrationEnded(index);
}

void RoutePublisher::RegistrationEnded(size_t index) {
  Target& target = targets_[index];
  target.in_flight = false;
  const auto ended = std::move(target.current_rounds);
  target.current_rounds.clear();
  if (target.register_again && !unregistering_) Register(index);
  EndRounds(ended);
}

void RoutePublisher::EndRounds(const std::vector<std::shared_ptr<Round>>& rounds) {
  for (const auto& round : rounds) {
    if (--round->responses_left == 0 && round->done) round->done(Done{});
  }
}

void RoutePublisher::ReportMasterAddresses(const proto::Command& reply) {
  if (!deps_.on_master) return;
  const auto header = proto::DecodeHeader<proto::RegisterBrokerResponseHeader>(reply);
  if (header.ok()) deps_.on_master({.remoting = header->master_addr, .ha = header->ha_server_addr});
}

void RoutePublisher::RetrySoon(size_t index) {
  Target& target = targets_[index];
  // The name's holder should be the first to register with a restarted NameServer.
  if (unregistering_ || target.retry_scheduled || target.name_in_use) return;
  target.retry_scheduled = true;
  // The backoff is reset only by the next period, so that a NameServer that closes every connection sees at
  // most one attempt per second.
  target.retry_backoff = std::clamp<Duration>(target.retry_backoff * 2, kRetryMin, kRetryMax);
  target.retry = deps_.loop.PostAt(deps_.env.clock().Monotonic() + target.retry_backoff, [this, index] {
    targets_[index].retry_scheduled = false;
    if (!unregistering_) Register(index);
  });
}

void RoutePublisher::ConnectionClosed(const Endpoint& endpoint) {
  for (size_t i = 0; i < targets_.size(); ++i) {
    if (targets_[i].endpoint != endpoint) continue;
    targets_[i].sent_version.reset();  // The NameServer may have restarted.
    RetrySoon(i);
  }
}

namespace {

// Calls `done` once: when all `responses_left` responses have arrived or the timer fires.
struct Unregistration {
  size_t responses_left = 0;
  Completion<Done> done;
  Timer timer;
  void Finish() {
    if (done) done(Done{});
  }
};

}  // namespace

void RoutePublisher::Unregister(Duration timeout, Completion<Done> done) {
  CHECK_ON(deps_.loop);
  unregistering_ = true;
  tick_.Cancel();
  heartbeat_.Cancel();
  for (Target& target : targets_) target.retry.Cancel();
  auto state = std::make_shared<Unregistration>();
  state->done = std::move(done);
  if (targets_.empty()) return state->Finish();
  proto::UnRegisterBrokerRequestHeader header;
  header.broker_name = deps_.identity.name;
  header.broker_addr = OwnAddress();
  header.cluster_name = deps_.identity.cluster;
  header.broker_id = deps_.options.Get()->broker_id;
  state->timer = deps_.loop.PostAt(deps_.env.clock().Monotonic() + timeout, [state] { state->Finish(); });
  for (const Target& target : targets_) {
    if (target.removed) continue;
    ++state->responses_left;
    proto::Command command = proto::MakeRequest(proto::RequestCode::kUnregisterBroker, header);
    deps_.rpc.Call(target.endpoint, std::move(command), timeout, [state](Result<proto::Command>) {
      if (--state->responses_left == 0) state->Finish();
    });
  }
}

}  // namespace orbitmq::broker
