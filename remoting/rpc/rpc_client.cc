// SPDX-License-Identifier: Apache-2.0
#include "remoting/rpc/rpc_client.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/client_link.h"
#include "remoting/rpc/request_signature.h"

namespace orbitmq::net {
namespace {

// A one-way request is dropped if its connection has not accepted it within this time. Otherwise a peer that
// stops reading would exhaust the budget shared with other peers.
constexpr Duration kOnewayTimeout = std::chrono::seconds(10);

class RemotingClient final : public RpcClient {
 public:
  RemotingClient(Env& env, RpcClientOptions options, Executor& loop)
      : core_(std::make_shared<ClientCore>(env, std::move(options), loop)) {}
  ~RemotingClient() override {
    if (core_->loop.Current()) {
      core_->Shutdown();
    } else {
      (void)core_->loop.Post([core = core_] { core->Shutdown(); });
    }
  }

  void Call(const Endpoint& to, proto::Command request, Duration timeout,
            Completion<proto::Command> done) override {
    auto call = std::make_unique<ClientCall>();
    call->done = std::move(done);
    call->deadline = core_->env.clock().Monotonic() + timeout;
    request.flag &= proto::kFlagInParts | proto::kFlagForwarded;
    Status status = Prepare(to, request, *call);
    (void)Submit(std::move(call), std::move(status));
  }

  void CallEncoded(const Endpoint& to, Encoded request, Duration timeout,
                   Completion<proto::CommandView> done) override {
    auto call = std::make_unique<ClientCall>();
    call->done_with_view = std::move(done);
    call->deadline = core_->env.clock().Monotonic() + timeout;
    call->to = to;
    call->code = request.code;
    call->opaque = request.opaque;
    call->is_signed = core_->options.sign != nullptr;
    Status status = request.head.status();
    if (request.head.ok()) {
      BytesChain frame;
      frame.reserve(1 + request.body.size());
      frame.emplace_back(*std::move(request.head));
      for (Bytes& piece : request.body) frame.push_back(std::move(piece));
      status = SetFrame(std::move(frame), *call);
    }
    (void)Submit(std::move(call), std::move(status));
  }
  Opaque NextOpaque() override {
    return static_cast<Opaque>(next_opaque_.fetch_add(1, std::memory_order_relaxed) & 0x7FFFFFFF);
  }
  proto::SerializeType serialize() const override { return core_->options.serialize; }
  const RequestSigner& signer() const override { return core_->options.sign; }

  Status Oneway(const Endpoint& to, proto::Command request, Completion<Done> sent) override {
    auto call = std::make_unique<ClientCall>();
    call->oneway = true;
    call->sent = std::move(sent);
    call->deadline = core_->env.clock().Monotonic() + kOnewayTimeout;
    request.flag = proto::kFlagOneway | (request.flag & proto::kFlagForwarded);
    const Status prepared = Prepare(to, request, *call);
    const Status submitted = Submit(std::move(call), prepared);
    return prepared.ok() ? submitted : prepared;
  }

  void HandleIncoming(int32_t code, UniqueFunction<void(Incoming)> handler) override {
    core_->incoming[code] = std::move(handler);
  }
  void OnConnectionClosed(UniqueFunction<void(const Endpoint&)> listener) override {
    core_->on_closed = std::move(listener);
  }

  void CloseConnection(const Endpoint& to) override {
    (void)core_->loop.Post([core = core_, to] {
      const auto found = core->links.find(to);
      if (found != core->links.end())
        found->second->Close(Status(StatusCode::kUnavailable, "the connection was closed by this client"));
    });
  }
  void Flush(Duration within, Completion<Done> done) override {
    CHECK_ON(core_->loop);
    core_->Flush(core_->env.clock().Monotonic() + within, std::move(done));
  }
  void Shutdown() override { core_->Shutdown(); }

 private:
  // Encodes the request on the caller's thread. Fails with kBusy or if the request is invalid.
  Status Prepare(const Endpoint& to, proto::Command& request, ClientCall& call) {
    call.to = to;
    call.code = request.code;
    call.opaque = request.opaque = NextOpaque();
    if (core_->options.sign) core_->options.sign(request);
    call.is_signed = core_->options.sign && request.ext.Find(kSignatureField) != nullptr;
    auto frame = proto::EncodeFrame(request, core_->options.serialize);
    return frame.ok() ? SetFrame(*std::move(frame), call) : frame.status();
  }
  Status SetFrame(BytesChain frame, ClientCall& call) {
    call.frame = std::move(frame);
    call.frame_bytes = ChainBytes(call.frame);
    auto reservation = core_->budget.TryTake(call.frame_bytes);
    if (!reservation)
      return {StatusCode::kBusy,
              StrCat("more than ", core_->budget.bytes_max(), " bytes are waiting to be sent")};
    call.reservation = std::move(*reservation);
    return Status::Ok();
  }

  // Continues on the loop, inline if this is already the loop's thread. A failure is always delivered by a
  // separate task.
  Status Submit(std::unique_ptr<ClientCall> call, Status status) {
    bool accepted = true;
    if (!status.ok()) {
      accepted =
          core_->loop.Post([call = std::move(call), status = std::move(status)] { call->Fail(status); });
    } else if (core_->loop.Current()) {
      core_->Submit(std::move(call));
    } else {
      accepted = core_->loop.Post(
          [core = core_, call = std::move(call)]() mutable { core->Submit(std::move(call)); });
    }
    if (accepted) return Status::Ok();
    return {StatusCode::kCancelled, "the client's executor is stopped"};
  }

  const std::shared_ptr<ClientCore> core_;
  std::atomic<uint32_t> next_opaque_{1};
};

}  // namespace

RequestSigner ExceptPublicQueries(RequestSigner sign) {
  if (!sign) return nullptr;
  return [sign = std::move(sign)](proto::Command& request) {
    constexpr int32_t kPublic[] = {proto::RequestCode::kGetRouteinfoByTopic,
                                   proto::RequestCode::kGetBrokerClusterInfo,
                                   proto::RequestCode::kControllerGetMetadataInfo, kPingRequestCode};
    if (std::ranges::count(kPublic, request.code) == 0) sign(request);
  };
}

std::unique_ptr<RpcClient> RpcClient::New(Env& env, RpcClientOptions options, Executor& loop) {
  ORBITMQ_CHECK(loop.kind() == ExecutorKind::kIo, "the client's loop must be an io executor");
  return std::make_unique<RemotingClient>(env, std::move(options), loop);
}

}  // namespace orbitmq::net
