// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/client_session.h"

#include <algorithm>
#include <set>

#include "broker/grpc/grpc_errors.h"
#include "broker/grpc/limits.h"
#include "remoting/grpc/limits.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/header_codec.h"

namespace orbitmq::broker::grpc {
namespace {

constexpr Duration kSessionTickInterval = std::chrono::seconds(2);
// Clients send a heartbeat every 10 s. Apache's proxy has the same timeout.
constexpr Duration kSilenceTimeout = std::chrono::seconds(120);
// The endpoint with the Telemetry stream may see nothing but the settings, which clients repeat every 5
// minutes.
constexpr Duration kStreamSilenceTimeout = std::chrono::minutes(6);
// Behind a load balancer, an endpoint without the client's Telemetry stream sees only occasional calls.
constexpr Duration kLingerTime = std::chrono::seconds(30);
constexpr Duration kCallTimeoutMax = std::chrono::seconds(30);
// A broker request ends this long before the call's deadline, so that the client learns why it failed, and
// its retry avoids that broker.
constexpr Duration kDeadlineMargin = std::chrono::milliseconds(100);
// A request that fails within a shorter timeout says little about the broker.
constexpr Duration kConclusiveTimeout = std::chrono::milliseconds(500);
constexpr Duration kNamespaceReportInterval = std::chrono::minutes(5);
constexpr Duration kMasterCheckInterval = std::chrono::seconds(1);

// A pop at another broker. A master that hangs does not end it, so it ends as empty once the route names
// another master. A late response is dropped, as if the network had lost it.
struct RemotePop {
  void Finish(Result<proto::Command> reply) {
    if (done) std::exchange(done, {})(std::move(reply));
  }

  std::string topic;
  TopicMaster master;
  Completion<proto::Command> done;
  Timer check{};
};

void WatchMaster(ClientSession& session, const std::shared_ptr<RemotePop>& watched) {
  auto check = [weak_session = session.weak_from_this(), weak_pop = std::weak_ptr(watched)] {
    const auto self = weak_session.lock();
    const auto pop = weak_pop.lock();
    if (self == nullptr || pop == nullptr || !pop->done) return;
    WatchMaster(*self, pop);
    self->Run(
        self->cluster().FindMaster(pop->topic, pop->master.name), [pop](const Result<TopicMaster>& current) {
          if (current.ok() && current->address != pop->master.address)
            pop->Finish(GrpcError(pb::Code::kMessageNotFound, "no new message: the master has changed"));
        });
  };
  watched->check = session.io().PostAt(session.now() + kMasterCheckInterval, std::move(check));
}

}  // namespace

ClientSession::ClientSession(const GrpcContext& context, SessionShard& shard, Options options)
    : context_(context),
      io_(shard.io, shard.queue, options.id),
      shard_(shard),
      holder_name_(StrCat(options.address.ToString(), '/', Printable(options.client.id))),
      user_(options.principal ? options.principal->user() : ""),
      backlog_(std::make_shared<net::ResponseBacklog>(limits::kGrpcHeldResponseBytesMax)),
      on_end_(std::move(options.on_end)),
      links_(context, shard.io,
             {.client = std::move(options.address),
              .client_id = Printable(options.client.id),
              .principal = std::move(options.principal),
              .on_request =
                  [this](proto::Command request, BrokerLinks::Respond respond) {
                    telemetry_.OnBrokerRequest(request, std::move(respond));
                  },
              .on_closed = [this] { on_end_(*this); }}),
      leases_(*this, options.client.id),
      telemetry_(*this, std::move(options.client)) {}

void ClientSession::OnRequest(const net::GrpcRequest& request, net::PrincipalRef principal) {
  CHECK_ON(io_);
  links_.set_principal(std::move(principal));
  last_request_ = now();
  active_ = true;
  if (calls_.size() == calls_.capacity()) {
    ForgetEndedCalls();
    calls_.reserve(2 * calls_.size());
  }
  if (request.begins_call) calls_.push_back(request.call);
  if (std::exchange(started_, true)) return;
  // The first heartbeat tells access control whose connection this is, so that a revocation closes it.
  telemetry_.Register();
  ScheduleTick();
}

void ClientSession::ForgetEndedCalls() {
  std::erase_if(calls_, [](const auto& weak) {
    const auto call = weak.lock();
    return call == nullptr || call->closed();
  });
}

bool ClientSession::silent() const { return now() - last_request_ > kSilenceTimeout; }

void ClientSession::ScheduleTick() {
  tick_ = io_.PostAt(now() + kSessionTickInterval, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->Tick();
  });
}

void ClientSession::Tick() {
  renewals_.RenewDue();
  watches_.Prune();
  ForgetEndedCalls();
  // Calls that have just ended get until the next tick to return their messages.
  const bool idle = !std::exchange(active_, !calls_.empty()) && keep_alives_.bytes_in_use() == 0;
  const bool has_left = telemetry_.has_had_stream() && renewals_.size() == 0;
  const bool gone = idle && (has_left || now() - last_request_ > kLingerTime);
  Duration silence_max =
      telemetry_.HasStream() && renewals_.size() == 0 ? kStreamSilenceTimeout : kSilenceTimeout;
  // A terminating client still waits for the response to that call.
  if (terminated_) silence_max = kSessionTickInterval;
  if (gone || now() - last_request_ > silence_max) return on_end_(*this);
  telemetry_.Tick();
  ScheduleTick();
}

void ClientSession::SendAway() {
  std::set<std::pair<Endpoint, std::string>> told;
  for (const auto& [master, group] : pops_) {
    if (told.emplace(master.address, group).second)
      Run(Tell(master, leases_.RequestOf(group, proto::LeaseAction::kStopPolls)));
  }
  watches_.WakeReceives();
  telemetry_.RequestReconnect();
}

Async<Done> ClientSession::Terminate(std::string group) {
  std::vector<Async<Done>> returns;
  if (!group.empty()) returns.push_back(leases_.Release(std::move(group)));
  for (Delivery& delivery : renewals_.TakeAll())
    returns.push_back(ReturnUnprocessed(*this, std::move(delivery)));
  telemetry_.Unregister();
  // A message that cannot be returned becomes visible when its invisible time ends.
  auto all = RunAll(std::move(returns));
  (void)co_await all;
  terminated_ = true;
  co_return Done{};
}

Async<std::vector<Status>> ClientSession::RunAll(std::vector<Async<Done>> tasks) {
  // The results are complete when the last task has released this object.
  struct Results {
    ~Results() { done(std::move(statuses)); }
    std::vector<Status> statuses;
    Completion<std::vector<Status>> done;
  };
  auto statuses = co_await Await<std::vector<Status>>([&](auto done) {
    const auto results = std::make_shared<Results>();
    results->statuses.resize(tasks.size());
    results->done = std::move(done);
    for (size_t i = 0; i < tasks.size(); ++i)
      Run(std::move(tasks[i]),
          [results, i](const Result<Done>& result) { results->statuses[i] = result.status(); });
  });
  co_return statuses;
}

Status ClientSession::Check(const Access& access) {
  if (access.topic != nullptr) {
    if (Status valid = CheckTopicResource(*access.topic); !valid.ok()) return valid;
    if (!access.topic->resource_namespace.empty()) last_namespace_ = access.topic->resource_namespace;
  }
  if (access.group != nullptr) {
    if (Status valid = CheckGroupResource(*access.group); !valid.ok()) return valid;
  }
  if (context_.access == nullptr) return {};
  proto::Command request;
  request.code = access.code;
  if (access.topic != nullptr) request.ext.Set("topic", access.topic->name);
  if (access.group != nullptr) request.ext.Set("group", access.group->name);
  return links_.Authorize(
      {access.code, access.action, net::InFields(net::TopicIn("topic"), net::GroupIn("group")),
       net::Scope::kNamedSubjectsOnly, access.alternatives},
      request);
}

Async<proto::Command> ClientSession::Call(std::string topic, TopicMaster master, proto::Command request,
                                          Duration timeout,
                                          UniqueFunction<void(const proto::Command&)> on_arrival) {
  Result<proto::Command> reply = co_await Await<proto::Command>([&](auto done) {
    Completion<proto::Command> arrived = [&on_arrival,
                                          done = std::move(done)](Result<proto::Command> response) mutable {
      if (response.ok() && on_arrival) on_arrival(*response);
      done(std::move(response));
    };
    if (!master.local && (request.code == proto::RequestCode::kPopMessage ||
                          request.code == proto::RequestCode::kPopLiteMessage)) {
      const auto pop = std::make_shared<RemotePop>(RemotePop{topic, master, std::move(arrived)});
      WatchMaster(*this, pop);
      arrived = [pop](Result<proto::Command> response) { pop->Finish(std::move(response)); };
    }
    links_.Call(master, std::move(request), timeout, std::move(arrived));
  });
  const StatusCode code = reply.status().code();
  const bool unreachable = code == StatusCode::kUnavailable || code == StatusCode::kTimeout ||
                           (code == StatusCode::kUnknown && reply.status().wire_code() < 0);
  if (unreachable && timeout >= kConclusiveTimeout) cluster().Avoid(master);
  // A former master responds with any of these.
  if (unreachable || code == StatusCode::kBusy || code == StatusCode::kInternal ||
      code == StatusCode::kUnknown)
    cluster().ReportFailure(topic, master);
  if (reply.status().wire_code() == proto::ResponseCode::kTopicNotExist) cluster().ReportMissing(topic);
  co_return reply;
}

Async<proto::Command> ClientSession::CallByName(std::string topic, std::string broker_name,
                                                proto::Command request, Duration timeout) {
  auto lookup = cluster().FindMaster(topic, std::move(broker_name));
  Result<TopicMaster> master = co_await lookup;
  if (!master.ok()) co_return master.status();
  auto call = Call(std::move(topic), *std::move(master), std::move(request), timeout);
  Result<proto::Command> reply = co_await call;
  co_return reply;
}

Async<Done> ClientSession::Tell(TopicMaster master, proto::Command request) {
  const Result<proto::Command> reply = co_await Await<proto::Command>(
      [&](auto done) { links_.Call(master, std::move(request), kBackgroundTimeout, std::move(done)); });
  co_return ToResult(reply.status());
}

void ClientSession::ReportNamespace(const pb::Resource& topic, const std::string& group) {
  if (namespace_reported_at_.size() > limits::kGrpcTopicsPerClientMax) return;
  const auto [entry, added] = namespace_reported_at_.try_emplace(topic.name);
  if (!added && last_request_ - entry->second < kNamespaceReportInterval) return;
  entry->second = last_request_;
  Run(Report({.topic = topic.name, .consumer_group = group, .client_namespace = topic.resource_namespace}));
}

Async<Done> ClientSession::Report(proto::ReportGrpcUseRequestHeader report) {
  auto lookup = cluster().FindTopic(report.topic);
  const Result<TopicLayoutRef> layout = co_await lookup;
  if (layout.ok() && !(*layout)->masters.empty())
    Run(Tell((*layout)->masters.front(), proto::MakeRequest(proto::RequestCode::kReportGrpcUse, report)));
  co_return Done{};
}

void ClientSession::WarnOfUndeliverable(const Delivery& delivery, const Status& why) {
  if (!log_throttle_.Allows(context_.env.clock())) return;
  context_.env.log().Warn(
      "cannot deliver a message to a gRPC consumer; it becomes a dead letter after its last attempt",
      {{"group", delivery.group},
       {"topic", delivery.topic},
       {"broker", delivery.broker_name},
       {"log_offset", delivery.log_offset},
       {"reason", why.text()}});
}

Duration ClientSession::TimeLeft(const net::GrpcCall& call) const {
  const auto& deadline = call.head().deadline;
  const Duration left = deadline ? std::min<Duration>(*deadline - now(), kCallTimeoutMax) : kCallTimeoutMax;
  return std::max<Duration>({left - kDeadlineMargin, left / 2, Millis(1)});
}

}  // namespace orbitmq::broker::grpc
