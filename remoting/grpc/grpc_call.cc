// SPDX-License-Identifier: Apache-2.0
#include "remoting/grpc/grpc_call.h"

#include <algorithm>
#include <utility>

#include "remoting/grpc/http2_session.h"
#include "remoting/grpc/limits.h"
#include "remoting/rpc/server_connection.h"

namespace orbitmq::net {

GrpcCall::GrpcCall(std::shared_ptr<ServerConnection> connection, const std::shared_ptr<Http2Session>& session,
                   int32_t stream_id, Head head)
    : connection_(std::move(connection)),
      session_(session),
      connection_backlog_(session->backlog()),
      stream_id_(stream_id),
      head_(std::move(head)) {}

template <class Step>
void GrpcCall::RunOnSession(Step step) {
  auto run = [connection = connection_, weak = session_, step = std::move(step)]() mutable {
    if (const auto session = weak.lock()) step(*session);
  };
  if (io().Current()) return run();
  (void)io().Post(std::move(run));
}

GrpcCall::~GrpcCall() {
  if (!finished_.load()) Finish(GrpcStatus::kUnavailable, "the broker dropped the call; retry it");
}

std::shared_ptr<Peer> GrpcCall::peer() const { return connection_; }
Executor& GrpcCall::io() const { return connection_->io(); }

void GrpcCall::AssignToClient(std::shared_ptr<ResponseBacklog> backlog) {
  client_backlog_ = std::move(backlog);
  if (const auto session = session_.lock()) session->AssignToClient(stream_id_, client_backlog_);
}

bool GrpcCall::congested() const {
  const size_t of_all = connection_backlog_->blocked.load(std::memory_order_relaxed);
  const size_t of_others =
      of_all - std::min(of_all, client_backlog_->blocked.load(std::memory_order_relaxed));
  return connection_->unsent_bytes() >
         std::min(limits::kGrpcCongestionBytes + of_others, limits::kGrpcConnectionCongestionBytes);
}

std::optional<GrpcCall::Hold> GrpcCall::TryHold(size_t bytes) {
  auto of_client = client_backlog_->held.TryTake(bytes);
  auto of_connection = connection_backlog_->held.TryTake(bytes);
  if (!of_client || !of_connection) return std::nullopt;
  return Hold{*std::move(of_client), *std::move(of_connection)};
}

void GrpcCall::SetAuthenticated(PrincipalRef principal) {
  (void)connection_->SetAuthenticated(std::move(principal));
}

void GrpcCall::WhenReceived(Executor& executor, Completion<Done> done) {
  Completion<Done> forward = [&executor, done = std::move(done)](Result<Done> received) mutable {
    (void)executor.Post(
        [done = std::move(done), received = std::move(received)]() mutable { done(received); });
  };
  RunOnSession([id = stream_id_, forward = std::move(forward)](Http2Session& session) mutable {
    session.WhenReceived(id, std::move(forward));
  });
}

void GrpcCall::Write(std::string message) {
  if (closed()) return;

  RunOnSession([id = stream_id_, message = std::move(message)](Http2Session& session) mutable {
    session.Write(id, message);
  });
}

void GrpcCall::Finish(GrpcStatus status, std::string text) {
  if (finished_.exchange(true) || closed()) return;
  RunOnSession([id = stream_id_, status, text = std::move(text)](Http2Session& session) {
    session.Finish(id, status, text);
  });
}

ProtocolFactory GrpcProtocol(GrpcService service) {
  return [shared = std::make_shared<const GrpcService>(std::move(service))](ServerConnection& connection) {
    return std::make_shared<Http2Session>(connection, shared);
  };
}

}  // namespace orbitmq::net
