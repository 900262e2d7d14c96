// SPDX-License-Identifier: Apache-2.0
#include "client/runtime/master_call.h"

#include <utility>

#include "client/runtime/pending_dns.h"
#include "common/base/strings.h"

namespace orbitmq::client {
namespace {

constexpr Duration kMasterCallRetryDelay = std::chrono::milliseconds(100);

struct Pending {
  std::weak_ptr<ClientInstance> instance;
  MasterCall call;
  MonoTime deadline;
  Completion<Done> done;
};
using PendingPtr = std::shared_ptr<Pending>;

bool HadNoEffect(const Status& error) {
  return error.persisted() == Persisted::kNo &&
         (error.code() == StatusCode::kUnavailable || error.code() == StatusCode::kBusy ||
          error.code() == StatusCode::kTimeout);
}

void AttemptCall(const PendingPtr& pending);

void RetryCallLater(ClientInstance& instance, const PendingPtr& pending, const Status& error) {
  const MonoTime retry_at = instance.Now() + kMasterCallRetryDelay;
  if (retry_at >= pending->deadline) return pending->done(error);
  // The usual cause is a stale route that points to a dead broker.
  instance.RefreshRoute({.topic = pending->call.topic, .query_all = true});
  instance.loop().PostAt(retry_at, [pending] { AttemptCall(pending); }).Detach();
}

void AttemptCall(const PendingPtr& pending) {
  const auto instance = pending->instance.lock();
  if (!instance || instance->closed()) {
    return pending->done(
        Status(StatusCode::kCancelled, "the client was shut down before the call completed"));
  }
  const MasterCall& call = pending->call;
  const auto master = instance->routes().Master(call.broker_name);
  if (!master) {
    return RetryCallLater(
        *instance, pending,
        Status(StatusCode::kUnavailable,
               StrCat("no known master for broker '", call.broker_name, "'", PendingDns(*instance)))
            .WithRetriable(true));
  }
  call.send(*master, pending->deadline - instance->Now(), [pending](Result<Done> reply) {
    const auto locked = pending->instance.lock();
    if (reply.ok() || !locked || locked->closed() || !HadNoEffect(reply.status()) ||
        IsThrottled(reply.status())) {
      return pending->done(std::move(reply));
    }
    RetryCallLater(*locked, pending, reply.status());
  });
}

}  // namespace

void CallMaster(const std::shared_ptr<ClientInstance>& instance, MasterCall call, Completion<Done> done) {
  const std::string topic = call.topic;
  const MonoTime deadline = instance->Now() + call.timeout;
  const auto pending =
      std::make_shared<Pending>(Pending{instance, std::move(call), deadline, std::move(done)});
  instance->Lookup({topic}, [pending](Result<RoutePtr> route) {
    if (route.status().code() == StatusCode::kNotFound) return pending->done(route.status());
    AttemptCall(pending);
  });
}

}  // namespace orbitmq::client
