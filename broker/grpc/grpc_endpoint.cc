// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/grpc_endpoint.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <functional>
#include <iterator>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

#include "broker/grpc/client_session.h"
#include "broker/grpc/consumer_calls.h"
#include "broker/grpc/grpc_errors.h"
#include "broker/grpc/limits.h"
#include "broker/grpc/lite_calls.h"
#include "broker/grpc/producer_calls.h"
#include "broker/grpc/route_calls.h"
#include "common/base/time_text.h"
#include "common/base/utf8.h"
#include "common/message/limits.h"
#include "remoting/grpc/protobuf.h"
#include "remoting/protocol/codes.h"

namespace orbitmq::broker::grpc {
namespace {

using net::GrpcStatus;
using proto::RequestCode;

// Indexes into GrpcCall::Head::metadata.
enum MetadataKey : size_t { kClientIdKey, kLanguageKey, kVersionKey, kAuthorizationKey, kDateTimeKey };
constexpr std::string_view kMetadataKeys[] = {"x-mq-client-id", "x-mq-language", "x-mq-client-version",
                                              "authorization", "x-mq-date-time"};
constexpr size_t kDescriptionBytesMax = 64;
constexpr Duration kIsolationPollInterval = std::chrono::milliseconds(500);
constexpr Duration kReceiveDrainTimeout = std::chrono::seconds(2);
constexpr Duration kReceiveDrainPollInterval = std::chrono::milliseconds(5);
// Most clients label their local time as UTC, so the zone is ignored. All of them sign each call again.
constexpr Duration kSignatureTimeTolerance = std::chrono::days(2);

enum class CallShape : uint8_t { kUnary, kReceive, kTelemetry };

// Ends a call whose response has not begun, or that of ReceiveMessage after its messages. Errors travel
// inside a response, and all responses have their status in field 1.
void EndCall(net::GrpcCall& call, CallShape shape, const Status& status, const Clock& clock) {
  if (!status.ok()) call.Write(pb::Encode(pb::StatusResponse{ToClientStatus(status)}));
  if (shape == CallShape::kReceive)
    call.Write(
        pb::Encode(pb::ReceiveMessageResponse{.delivery_timestamp = pb::TimestampOf(clock.WallMillis())}));
  if (shape != CallShape::kTelemetry) return call.Finish(GrpcStatus::kOk);
  // Clients ignore a command that has only a status, but they report why a stream has ended.
  const pb::Code code = ToClientStatus(status).code;
  call.Finish(code == pb::Code::kUnauthorized         ? GrpcStatus::kPermissionDenied
              : code == pb::Code::kNotImplemented     ? GrpcStatus::kUnimplemented
              : code < pb::Code::kInternalServerError ? GrpcStatus::kInvalidArgument
                                                      : GrpcStatus::kUnavailable,
              std::string(status.text()));
}

template <class Request, class Response>
using CallHandler = Async<Response> (*)(ClientSession&, net::GrpcRequest&, Request);

// The coroutine owns `rpc`, so the request counts against the budgets until the handler has finished.
template <class Request, class Response>
Async<Done> ServeCall(ClientSession& session, net::GrpcRequest rpc, CallShape shape,
                      CallHandler<Request, Response> handler) {
  Result<Request> request = pb::Decode<Request>(rpc.message);
  if (!request.ok()) {
    const bool too_large = request.status().code() == StatusCode::kResourceExhausted;
    rpc.call->Finish(too_large ? GrpcStatus::kResourceExhausted : GrpcStatus::kInvalidArgument,
                     std::string(request.status().text()));
    co_return Done{};
  }
  rpc.message = {};
  auto handle = handler(session, rpc, *std::move(request));
  const Result<Response> response = co_await handle;
  if constexpr (!std::is_same_v<Response, Done>) {
    if (response.ok()) rpc.call->Write(pb::Encode(*response));
  }
  if (shape != CallShape::kTelemetry || !response.ok())
    EndCall(*rpc.call, shape, response.status(), session.context().env.clock());
  co_return Done{};
}

Async<pb::StatusResponse> Heartbeat(ClientSession& session, net::GrpcRequest&, pb::HeartbeatRequest request) {
  const bool has_group = request.group && !request.group->name.empty();
  const Status allowed =
      session.Check({.code = RequestCode::kHeartBeat, .group = has_group ? &*request.group : nullptr});
  if (!allowed.ok()) co_return allowed;
  if (has_group && request.client_type != pb::ClientType::kSimpleConsumer &&
      request.client_type != pb::ClientType::kLiteSimpleConsumer)
    session.leases().Extend(request.group->name);
  if (request.client_type == pb::ClientType::kProducer) session.telemetry().RecordProducerHeartbeat();
  co_return pb::StatusResponse{ToClientStatus({})};
}

Async<pb::StatusResponse> NotifyClientTermination(ClientSession& session, net::GrpcRequest&,
                                                  pb::NotifyClientTerminationRequest request) {
  const bool has_group = request.group && !request.group->name.empty();
  const Status allowed =
      session.Check({.code = RequestCode::kUnregisterClient, .group = has_group ? &*request.group : nullptr});
  if (!allowed.ok()) co_return allowed;
  auto terminate = session.Terminate(has_group ? request.group->name : std::string());
  (void)co_await terminate;
  co_return pb::StatusResponse{ToClientStatus({})};
}

Async<Done> ServeTelemetry(ClientSession& session, net::GrpcRequest& rpc, pb::TelemetryCommand command) {
  return session.telemetry().OnCommand(rpc.call, std::move(command));
}

struct MethodRow {
  std::string_view path;
  int32_t audit_code;  // The remoting request that stands for the call when authentication fails.
  CallShape shape;
  void (*serve)(ClientSession& session, net::GrpcRequest rpc, CallShape shape);
};

template <auto Handler>
void Serve(ClientSession& session, net::GrpcRequest rpc, CallShape shape) {
  session.Run(ServeCall(session, std::move(rpc), shape, Handler));
}

// PullMessage, UpdateOffset, GetOffset and QueryOffset are absent: Apache's proxy does not implement them.
#define METHOD(name, code, shape, serve) \
  MethodRow { "/apache.rocketmq.v2.MessagingService/" name, RequestCode::code, CallShape::shape, serve }
constexpr std::array kMethodRows = {
    METHOD("SendMessage", kSendMessageV2, kUnary, Serve<SendMessage>),
    METHOD("AckMessage", kAckMessage, kUnary, Serve<AckMessage>),
    METHOD("ReceiveMessage", kPopMessage, kReceive, Serve<ReceiveMessage>),
    METHOD("ChangeInvisibleDuration", kChangeMessageInvisibletime, kUnary, Serve<ChangeInvisibleDuration>),
    METHOD("ForwardMessageToDeadLetterQueue", kConsumerSendMsgBack, kUnary,
           Serve<ForwardMessageToDeadLetterQueue>),
    METHOD("EndTransaction", kEndTransaction, kUnary, Serve<EndTransaction>),
    METHOD("RecallMessage", kRecallMessage, kUnary, Serve<RecallMessage>),
    METHOD("QueryRoute", kGetTopicConfig, kUnary, Serve<QueryRoute>),
    METHOD("QueryAssignment", kQueryAssignment, kUnary, Serve<QueryAssignment>),
    METHOD("Heartbeat", kHeartBeat, kUnary, Serve<Heartbeat>),
    METHOD("NotifyClientTermination", kUnregisterClient, kUnary, Serve<NotifyClientTermination>),
    METHOD("Telemetry", kHeartBeat, kTelemetry, Serve<ServeTelemetry>),
    METHOD("SyncLiteSubscription", kLiteSubscriptionCtl, kUnary, Serve<SyncLiteSubscription>),
};
#undef METHOD

// HTTP/2 forbids a newline in the metadata.
std::string ClientKeyOf(const net::GrpcCall& call, std::string_view user) {
  return StrCat(call.peer()->remote().host, '\n', user, '\n', call.head().metadata[kClientIdKey]);
}

// Returns the value of `name` in "MQv2-HMAC-SHA1 Credential=user, SignedHeaders=..., Signature=hex".
std::string_view AuthorizationField(std::string_view header, std::string_view name) {
  header.remove_prefix(std::min(header.size(), header.find(' ')));
  for (const std::string_view field : Split(header, ',')) {
    if (const std::string_view trimmed = Trim(field); trimmed.starts_with(name))
      return trimmed.substr(name.size());
  }
  return {};
}

// Parses "20260101T000000Z", or RFC 3339 from the Rust client, into epoch milliseconds. It accepts no other
// text, because the signature of an intercepted remoting request would then pass as a gRPC credential.
std::optional<int64_t> ParseSignatureTime(std::string_view text) {
  constexpr size_t kCompactBytes = 16;
  constexpr size_t kSecondsEnd = 19;
  if (text.size() < kCompactBytes || text.size() > 40 ||
      text.find_first_not_of("0123456789TZ:+-.") != text.npos)
    return std::nullopt;
  std::string seconds(text.substr(0, kSecondsEnd));
  if (text.size() == kCompactBytes) {
    // Under a Thai locale, Java counts the years of the Buddhist era.
    const int32_t year = ParseInt<int32_t>(text.substr(0, 4)).value_or(0);
    seconds = StrCat(year > 2500 ? year - 543 : year, "-", text.substr(4, 2), "-", text.substr(6, 5), ":",
                     text.substr(11, 2), ":", text.substr(13, 2));
  }
  const Result<int64_t> ms = ParseTimeText(seconds, DefaultZone::kUtc);
  return ms.ok() ? std::optional(*ms) : std::nullopt;
}

}  // namespace

Result<std::unique_ptr<GrpcEndpoint>> GrpcEndpoint::Start(GrpcContext context,
                                                          const std::vector<Executor*>& io) {
  const auto options = context.options.Get();
  if (options->grpc_server_port == 0) return std::unique_ptr<GrpcEndpoint>();
  auto endpoint = std::make_unique<GrpcEndpoint>(context, io);
  const Status listening = endpoint->Listen();
  if (!listening.ok()) {
    if (options->grpc_server_port != kStandardGrpcPort) return listening.Annotate("grpcServerPort");
    context.env.log().Warn("the gRPC endpoint is not available; choose another port with grpcServerPort",
                           {{"error", listening.text()}});
    return std::unique_ptr<GrpcEndpoint>();
  }
  if (options->enable_controller_mode)
    io.front()->Post([self = endpoint.get(), loop = io.front()] { self->FollowIsolation(*loop); });
  return endpoint;
}

Status GrpcEndpoint::Listen() {
  net::GrpcService service{.methods = Methods(),
                           .metadata_keys = {std::begin(kMetadataKeys), std::end(kMetadataKeys)},
                           .handle = std::bind_front(&GrpcEndpoint::OnRequest, this)};
  auto listener = context_.server.Listen(address_, net::GrpcProtocol(std::move(service)),
                                         context_.options.Get()->access.grpc_proxy_protocol_senders);
  if (!listener.ok()) return listener.status();
  context_.env.log().Info("serving gRPC", {{"address", (*listener)->local().ToString()}});
  const MutexLock lock(mutex_);
  if (!stopping_) listener_ = *std::move(listener);
  return {};
}

void GrpcEndpoint::FollowIsolation(Executor& loop) {
  isolation_timer_ = loop.PostAt(context_.env.clock().Monotonic() + kIsolationPollInterval,
                                 [this, &loop] { FollowIsolation(loop); });
  if (context_.isolated()) return CloseListener();
  {
    const MutexLock lock(mutex_);
    if (listener_ != nullptr || stopping_) return;
  }
  if (const Status s = Listen(); !s.ok() && listen_failure_throttle_.Allows(context_.env.clock()))
    context_.env.log().Error("cannot reopen the gRPC port; retrying", {{"error", s.text()}});
}

GrpcEndpoint::GrpcEndpoint(GrpcContext context, const std::vector<Executor*>& io)
    : context_(std::move(context)),
      address_{context_.options.Get()->bind_address,
               static_cast<uint16_t>(context_.options.Get()->grpc_server_port)} {
  for (Executor* executor : io) shards_[executor] = std::make_unique<SessionShard>(context_, *executor);
}

GrpcEndpoint::~GrpcEndpoint() = default;

std::vector<net::GrpcMethod> GrpcEndpoint::Methods() {
  std::vector<net::GrpcMethod> methods;
  for (const MethodRow& row : kMethodRows) methods.push_back({row.path, row.shape == CallShape::kTelemetry});
  return methods;
}

void GrpcEndpoint::BeginStop() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  for (const auto& [io, shard] : shards_) shard->stopping.store(true);
  CloseListener();
}

Async<Done> GrpcEndpoint::AwaitReceives(Executor& loop, MonoTime deadline) {
  const Clock& clock = context_.env.clock();
  deadline = std::min(deadline, clock.Monotonic() + kReceiveDrainTimeout);
  const auto busy = [](const auto& shard) { return shard.second->unfinished_receives.bytes_in_use() > 0; };
  while (std::ranges::any_of(shards_, busy) && clock.Monotonic() < deadline)
    (void)co_await SleepUntil(loop, clock.Monotonic() + kReceiveDrainPollInterval);
  co_return Done{};
}

void GrpcEndpoint::CloseListener() {
  std::unique_ptr<Listener> listener;
  {
    const MutexLock lock(mutex_);
    listener = std::move(listener_);
  }
  if (listener == nullptr) return;
  listener.reset();  // Sends GOAWAY, so that the clients reconnect on new connections.
  const MutexLock lock(mutex_);
  for (const auto& [key, client] : clients_)
    client.session->io().Post([session = client.session] { session->SendAway(); });
}

void GrpcEndpoint::OnRequest(net::GrpcRequest request) {
  net::GrpcCall& call = *request.call;
  const MethodRow& row = kMethodRows[call.head().method];
  // This also covers the calls that would be forwarded to other brokers on behalf of an outdated user.
  if (context_.isolated())
    return call.Finish(GrpcStatus::kUnavailable, "this broker is isolated; connect to another endpoint");
  if (context_.awaits_users() && context_.options.Get()->access.enforced())
    return call.Finish(GrpcStatus::kUnavailable, "this broker is waiting for the cluster's users; retry");
  Result<net::PrincipalRef> principal = Authenticate(call);
  if (const std::string& id = call.head().metadata[kClientIdKey];
      principal.ok() && (id.empty() || id.size() > limits::kClientIdBytesMax || !IsUtf8(id))) {
    principal = GrpcError(pb::Code::kClientIdRequired, "the metadata x-mq-client-id must have 1 to ",
                          limits::kClientIdBytesMax, " bytes of text");
  }
  if (call.closed()) return;
  if (!principal.ok()) return EndCall(call, row.shape, principal.status(), context_.env.clock());
  Result<std::shared_ptr<ClientSession>> session = SessionOf(call, *principal);
  if (!session.ok()) return EndCall(call, row.shape, session.status(), context_.env.clock());
  if (request.begins_call) call.AssignToClient((*session)->backlog());
  Executor& io = (*session)->io();
  io.Post([&row, client = *std::move(session), caller = *std::move(principal),
           rpc = std::move(request)]() mutable {
    // Also for a cancelled call, because this starts the timer that ends the session.
    client->OnRequest(rpc, std::move(caller));
    if (!rpc.call->closed()) row.serve(*client, std::move(rpc), row.shape);
  });
}

Result<net::PrincipalRef> GrpcEndpoint::Authenticate(net::GrpcCall& call) {
  if (context_.access == nullptr) return net::PrincipalRef();
  const std::vector<std::string>& metadata = call.head().metadata;
  const std::string_view credential = AuthorizationField(metadata[kAuthorizationKey], "Credential=");
  const std::string& time = metadata[kDateTimeKey];
  const std::optional<int64_t> signed_at = ParseSignatureTime(time);
  // A telemetry stream keeps its signature for as long as it is open.
  const Clock& clock = context_.signature_clock;
  const int64_t began_ms = clock.WallMillis() - (clock.Monotonic() - call.head().began) / Millis(1);
  const net::Authenticator::Claim claim{
      .peer = *call.peer(),
      // The Go and C++ clients append a region and a service.
      .access_key = credential.substr(0, credential.find('/')),
      .signed_text = time,
      .hex_signature = signed_at ? AuthorizationField(metadata[kAuthorizationKey], "Signature=") : "",
      .outdated = signed_at && std::abs(began_ms - *signed_at) > kSignatureTimeTolerance / Millis(1)};
  // A client that has authenticated is exempt from the limit on failed logins, until it fails once. Its
  // connection proves nothing, because a load balancer may share it.
  const std::string key =
      ClientKeyOf(call, claim.access_key.empty() ? claim.peer.certificate_name() : claim.access_key);
  Result<net::PrincipalRef> principal = context_.access->AuthenticateCall(
      claim, kMethodRows[call.head().method].audit_code, LastPrincipalOf(key));
  if (principal.ok()) call.SetAuthenticated(*principal);
  if (principal.ok() && *principal != nullptr) return principal;
  const MutexLock lock(mutex_);
  if (const auto found = clients_.find(key); found != clients_.end()) found->second.principal = nullptr;
  return principal;
}

net::PrincipalRef GrpcEndpoint::LastPrincipalOf(const std::string& key) {
  const MutexLock lock(mutex_);
  const auto found = clients_.find(key);
  return found == clients_.end() ? nullptr : found->second.principal;
}

// A session's in-process connection takes a slot. Client ids cost nothing to invent, so a user with many at
// one host must leave room for other users there, and for the sockets of a load balancer.
Status GrpcEndpoint::AdmitClient(Holder holder) {
  constexpr int kFewClients = 64;
  SharedLimit& connections = context_.limits[Limit::kConnections];
  const std::string prefix = StrCat(holder.name, '\n', holder.user, '\n');
  auto client = clients_.lower_bound(prefix);
  for (int count = 0; count < kFewClients; ++count, ++client) {
    if (client == clients_.end() || !client->first.starts_with(prefix))
      return connections.CheckReserve(holder);
  }
  return connections.CheckReserve(holder, 1 + connections.capacity() / 5);
}

// A new session runs on the executor of its first connection.
Result<std::shared_ptr<ClientSession>> GrpcEndpoint::SessionOf(const net::GrpcCall& call,
                                                               const net::PrincipalRef& principal) {
  const std::vector<std::string>& metadata = call.head().metadata;
  const Endpoint& address = call.peer()->remote();
  const std::string_view user = principal ? principal->user() : std::string_view();
  const std::string key = ClientKeyOf(call, user);
  const MutexLock lock(mutex_);
  if (const auto found = clients_.find(key); found != clients_.end()) {
    found->second.principal = principal;
    return found->second.session;
  }
  if (Status admitted = AdmitClient({address.host, user}); !admitted.ok()) return admitted;
  // The constructor takes no lock except that of a task queue.
  ClientSession::Options options{
      .client = {metadata[kClientIdKey], Printable(metadata[kLanguageKey], kDescriptionBytesMax),
                 Printable(metadata[kVersionKey], kDescriptionBytesMax)},
      .address = address,
      .id = ++last_session_id_,
      .principal = principal,
      .on_end = std::bind_front(&GrpcEndpoint::Release, this, key)};
  auto session = std::make_shared<ClientSession>(context_, *shards_.at(&call.io()), std::move(options));
  clients_[key] = {session, principal};
  return session;
}

void GrpcEndpoint::Release(const std::string& key, const ClientSession& session) {
  std::shared_ptr<ClientSession> ended;
  {
    const MutexLock lock(mutex_);
    const auto found = clients_.find(key);
    if (found == clients_.end() || found->second.session.get() != &session) return;
    ended = std::move(found->second.session);
    clients_.erase(found);
  }
  // The session is the caller, so destroy it in a later task.
  ended->io().Post([ended] {});
}

}  // namespace orbitmq::broker::grpc
