// SPDX-License-Identifier: Apache-2.0
#include "broker/standby/send_forwarder.h"

#include <utility>

#include "broker/standby/standby_rules.h"
#include "common/base/strings.h"
#include "remoting/protocol/bodies/security/stored_users.h"
#include "remoting/protocol/codes.h"
#include "remoting/rpc/replies.h"

namespace orbitmq::broker {

using proto::ResponseCode;

namespace {

constexpr std::string_view kMixedBatchKey = "orbitmqMixed";

bool IsForwarded(const net::ServerRequest& request) {
  return (request.command().flag & proto::kFlagForwarded) != 0;
}

bool IsProducerSend(const net::ServerRequest& request) {
  const int32_t code = request.command().code;
  return code == proto::RequestCode::kSendMessage || code == proto::RequestCode::kSendMessageV2 ||
         code == proto::RequestCode::kSendBatchMessage;
}

// The RpcClient signs the request as this broker, which is a super user. The master must apply the rights and
// the address of the original sender instead, and must not believe a sender who was never authenticated.
void SetOriginalSender(const net::ServerRequest& request, proto::ExtFields& fields) {
  const net::PrincipalRef& principal = request.principal();
  fields.Set(proto::kOnBehalfOfUserKey, principal != nullptr ? principal->user() : std::string());
  fields.Set(proto::kOnBehalfOfAddressKey,
             (principal != nullptr ? principal->host() : request.peer()->remote_host()).IpText());
}

}  // namespace

void SendForwarder::Handle(net::ServerRequest request, net::RequestHandler serve) {
  if (request.command().oneway()) {
    // The commit may have waited in a socket while this broker was paused, and would then overwrite a newer
    // commit or a reset. Consumers repeat their commits every few seconds.
    if (request.command().code == proto::RequestCode::kUpdateConsumerOffset) return request.Abandon();
  } else if (IsForwarded(request)) {
    return ReplyError(request, ResponseCode::kSystemBusy, std::string(kRejectedBySlave));
  }
  Enqueue(std::move(request), std::move(serve));
}

void SendForwarder::Enqueue(net::ServerRequest request, net::RequestHandler serve) {
  request.Retain();
  auto job = std::make_shared<Job>(
      Job{std::move(request), deps_.env.clock().Monotonic() + kRelayTimeout, std::move(serve), {}});
  deps_.loop.Post(lifetime_.Guard([this, job = std::move(job)] { Forward(job); }));
}

void SendForwarder::Forward(const JobRef& job) {
  CHECK_ON(deps_.loop);
  // The sender has seen this request fail and may have sent newer ones since. Storing it would reorder them.
  if (job->request.peer()->closed() && !job->request.command().oneway()) return job->request.Abandon();
  if (job->serve && deps_.role_view.state() == RoleView::State::kMaster)
    return job->serve(std::move(job->request));
  // A one-way request cannot be rejected, so it waits in case this broker is about to lead.
  if (job->serve && IsForwarded(job->request)) return Retry(job);
  const std::string master = deps_.replicas.Get()->master;
  const auto at = ParseEndpoint(master);
  if (!at.ok() || master == deps_.identity.address) {
    deps_.replicas.PollSoon();
    return Retry(job);
  }
  // The master may be Apache's, which would store compressed and delayed entries as plain ones.
  if (job->request.command().Ext(kMixedBatchKey) && !job->request.command().oneway())
    return ReplyError(job->request, ResponseCode::kSystemBusy, std::string(kRejectedBySlave));
  const Duration left = job->deadline - deps_.env.clock().Monotonic();
  proto::Command command = proto::ToOwned(job->request.command());
  command.flag = (command.flag & proto::kFlagOneway) | (job->serve ? proto::kFlagForwarded : 0);
  if (deps_.rpc.signer()) SetOriginalSender(job->request, command.ext);
  if (command.oneway()) {
    (void)deps_.rpc.Oneway(*at, std::move(command));
    return job->request.Abandon();
  }
  deps_.rpc.Call(*at, std::move(command), left, lifetime_.Guard([this, job](Result<proto::Command> reply) {
    OnResponse(job, std::move(reply));
  }));
}

void SendForwarder::OnResponse(const JobRef& job, Result<proto::Command> reply) {
  if (!reply.ok()) {
    const StatusCode code = reply.status().code();
    const bool never_sent = code == StatusCode::kUnavailable || code == StatusCode::kTimeout;
    if (never_sent) return Retry(job);
    if (IsProducerSend(job->request)) deps_.stats.RecordSendFailure();
    return ReplyError(job->request, ResponseCode::kSystemError,
                      StrCat("forwarded to the new master, which did not respond: ", reply.status().text()));
  }
  // The other broker does not lead yet.
  if (reply->code == ResponseCode::kSystemBusy && reply->remark == kRejectedBySlave) return Retry(job);
  // After a switch of static roles, this broker is the missing replica until it has connected.
  if (!job->serve && proto::ReasonOf(*reply) == Reason::kTooFewReplicas && HasTimeToRetry(*job))
    return Retry(job);
  if (reply->ext.Find(kMixedBatchKey)) reply->ext.Set(kMixedBatchKey, "false");  // It speaks for this broker.
  job->request.Reply({reply->code, std::move(reply->remark), std::move(reply->ext), std::move(reply->body)});
}

bool SendForwarder::HasTimeToRetry(const Job& job) const {
  return deps_.env.clock().Monotonic() + kRetryInterval < job.deadline;
}

void SendForwarder::Retry(const JobRef& job) {
  if (!HasTimeToRetry(*job)) {
    if (IsProducerSend(job->request)) deps_.stats.RecordSendFailure();
    return ReplyError(job->request, ResponseCode::kSystemBusy, std::string(kRejectedBySlave));
  }
  job->timer =
      deps_.loop.PostAt(deps_.env.clock().Monotonic() + kRetryInterval, [this, job] { Forward(job); });
}

}  // namespace orbitmq::broker
