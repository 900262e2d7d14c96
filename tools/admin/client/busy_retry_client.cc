// SPDX-License-Identifier: Apache-2.0
#include "tools/admin/client/busy_retry_client.h"

#include <utility>

#include "remoting/protocol/codes.h"

namespace orbitmq::tools {
namespace {

constexpr Duration kRetryInterval = std::chrono::milliseconds(100);

bool IsWorthRepeating(int32_t request, int32_t response) {
  using proto::RequestCode;
  using proto::ResponseCode;
  if (response == ResponseCode::kSystemBusy || response == ResponseCode::kFlowControl) return true;
  return response == ResponseCode::kServiceNotAvailable &&
         (request == RequestCode::kPullMessage || request == RequestCode::kSearchOffsetByTimestamp ||
          request == RequestCode::kViewMessageById);
}

class BusyRetryClient final : public net::RpcClient {
 public:
  BusyRetryClient(Env& env, Executor& loop, std::unique_ptr<net::RpcClient> client, KnownDenials denials)
      : env_(env), loop_(loop), client_(std::move(client)), denials_(denials) {}

  void Call(const Endpoint& to, proto::Command request, Duration timeout,
            Completion<proto::Command> done) override {
    if (denials_.memory != nullptr) {
      std::string key = DenialMemory::KeyOf(to, request);
      if (auto denial = denials_.replay ? denials_.memory->Find(key) : std::nullopt) {
        loop_.Post(
            [then = std::move(done), reply = *std::move(denial)]() mutable { then(std::move(reply)); });
        return;
      }
      done = [this, key = std::move(key), then = std::move(done)](Result<proto::Command> reply) mutable {
        if (reply.ok()) denials_.memory->Record(key, *reply);
        then(std::move(reply));
      };
    }
    Begin(&net::RpcClient::Call, to, std::move(request), timeout, std::move(done));
  }
  void CallEncoded(const Endpoint& to, Encoded request, Duration timeout,
                   Completion<proto::CommandView> done) override {
    Begin(&net::RpcClient::CallEncoded, to, std::move(request), timeout, std::move(done));
  }
  Opaque NextOpaque() override { return client_->NextOpaque(); }
  proto::SerializeType serialize() const override { return client_->serialize(); }
  const net::RequestSigner& signer() const override { return client_->signer(); }
  Status Oneway(const Endpoint& to, proto::Command request, Completion<Done> sent) override {
    return client_->Oneway(to, std::move(request), std::move(sent));
  }
  void HandleIncoming(int32_t code, UniqueFunction<void(Incoming)> handler) override {
    client_->HandleIncoming(code, std::move(handler));
  }
  void OnConnectionClosed(UniqueFunction<void(const Endpoint&)> listener) override {
    client_->OnConnectionClosed(std::move(listener));
  }
  void CloseConnection(const Endpoint& to) override { client_->CloseConnection(to); }
  void Flush(Duration within, Completion<Done> done) override { client_->Flush(within, std::move(done)); }
  void Shutdown() override { client_->Shutdown(); }

 private:
  template <class Request, class Reply>
  struct Job {
    void (net::RpcClient::*call)(const Endpoint&, Request, Duration, Completion<Reply>);
    Endpoint to;
    Request request;
    Duration timeout;   // Of each attempt. With less, the last one would time out and hide the rejection.
    MonoTime deadline;  // No attempt starts later.
    Completion<Reply> done;
    Timer timer{};
  };

  template <class Request, class Reply>
  void Begin(void (net::RpcClient::*call)(const Endpoint&, Request, Duration, Completion<Reply>),
             const Endpoint& to, Request request, Duration timeout, Completion<Reply> done) {
    using Shape = Job<Request, Reply>;
    const MonoTime deadline = env_.clock().Monotonic() + timeout;
    Attempt(std::make_shared<Shape>(Shape{call, to, std::move(request), timeout, deadline, std::move(done)}));
  }
  template <class Shape>
  void Attempt(const std::shared_ptr<Shape>& job) {
    ((*client_).*(job->call))(job->to, job->request, job->timeout, [this, job](auto reply) {
      const MonoTime next = env_.clock().Monotonic() + kRetryInterval;
      const bool busy = reply.ok() && IsWorthRepeating(job->request.code, reply->code);
      if (!busy || next >= job->deadline) return job->done(std::move(reply));
      job->timer = loop_.PostAt(next, [this, job] { Attempt(job); });
    });
  }

  Env& env_;
  Executor& loop_;
  const std::unique_ptr<net::RpcClient> client_;
  const KnownDenials denials_;
};

}  // namespace

std::unique_ptr<net::RpcClient> NewBusyRetryClient(Env& env, Executor& loop,
                                                   std::unique_ptr<net::RpcClient> client,
                                                   KnownDenials denials) {
  return std::make_unique<BusyRetryClient>(env, loop, std::move(client), denials);
}

}  // namespace orbitmq::tools
