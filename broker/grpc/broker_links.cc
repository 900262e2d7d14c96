// SPDX-License-Identifier: Apache-2.0
#include "broker/grpc/broker_links.h"

#include <chrono>
#include <utility>

#include "remoting/access/access_options.h"
#include "remoting/protocol/bodies/security/stored_users.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/command_codec.h"

namespace orbitmq::broker::grpc {
namespace {

// A new master must be reachable soon after its election, even at an address that has just failed.
constexpr Duration kReconnectDelayMax = std::chrono::seconds(1);

}  // namespace

BrokerLinks::BrokerLinks(const GrpcContext& context, Executor& io, Options options)
    : context_(context), io_(io), options_(std::move(options)) {
  const auto on_request = [this](proto::Command request) {
    Respond respond;
    if (!request.oneway()) {
      respond = lifetime_.Guard([this, opaque = request.opaque](proto::Command response) {
        local_->Respond(opaque, std::move(response));
      });
    }
    options_.on_request(std::move(request), std::move(respond));
  };
  local_ = context.server.NewLocalClient({.remote = options_.client,
                                          .user = options_.principal ? options_.principal->user() : "",
                                          .name = options_.client_id,
                                          .io = &io,
                                          .on_request = lifetime_.Guard(on_request),
                                          .on_closed = lifetime_.Guard(options_.on_closed)});
}

Status BrokerLinks::Authorize(const net::RequestKind& kind, const proto::Command& request) const {
  return options_.principal ? context_.access->AuthorizeCall(*options_.principal, kind, request) : Status();
}

net::RpcClient& BrokerLinks::Remote() {
  if (remote_ != nullptr) return *remote_;
  // Requests of an anonymous client are not signed, because this broker's signature carries all rights.
  net::RequestSigner sign =
      options_.principal ? net::ServerSignerOf(context_.options.Get()->access) : nullptr;
  remote_ = net::RpcClient::New(context_.env,
                                {.backoff_max = kReconnectDelayMax,
                                 .tls = context_.outgoing_tls,
                                 .serialize = proto::SerializeType::kBinary,
                                 .sign = std::move(sign)},
                                io_);
  for (const int32_t code :
       {proto::RequestCode::kCheckTransactionState, proto::RequestCode::kGetConsumerRunningInfo,
        proto::RequestCode::kConsumeMessageDirectly, proto::RequestCode::kNotifyUnsubscribeLite}) {
    remote_->HandleIncoming(code, lifetime_.Guard([this](net::RpcClient::Incoming incoming) {
      options_.on_request(proto::ToOwned(incoming.command),
                          incoming.command.oneway() ? Respond() : std::move(incoming.reply));
    }));
  }
  return *remote_;
}

void BrokerLinks::Call(const TopicMaster& to, proto::Command request, Duration timeout,
                       Completion<proto::Command> done) {
  if (!to.local) {
    // Apache's brokers ignore the two fields below and would apply this broker's rights.
    if (Status allowed = Authorize(context_.kind_of(request.code), request); !allowed.ok())
      return done(allowed);
    if (options_.principal != nullptr) {
      request.ext.Set(proto::kOnBehalfOfUserKey, options_.principal->user());
      request.ext.Set(proto::kOnBehalfOfAddressKey, options_.principal->host().IpText());
    }
  }
  auto check = [done = std::move(done)](Result<proto::Command> reply) mutable {
    const Status status = reply.ok() ? proto::StatusFromResponse(*reply) : reply.status();
    if (status.ok()) {
      done(std::move(reply));
    } else {
      done(status);
    }
  };
  if (to.local) return local_->Call(std::move(request), timeout, std::move(check));
  Remote().Call(to.address, std::move(request), timeout, std::move(check));
}

}  // namespace orbitmq::broker::grpc
