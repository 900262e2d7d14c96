// SPDX-License-Identifier: Apache-2.0
#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "remoting/rpc/client_link.h"

namespace orbitmq::net {
namespace {

constexpr Duration kFlushPollInterval = std::chrono::milliseconds(2);

}  // namespace

ClientCore::ClientCore(Env& environment, RpcClientOptions settings, Executor& executor)
    : env(environment),
      options(std::move(settings)),
      loop(executor),
      random(env.NewRandom("rpc client")),
      budget(options.in_flight_bytes_max),
      deadlines(env, executor, [](DeadlineWheel::Entry& entry) {
        auto& call = static_cast<ClientCall&>(entry);
        call.link->Expire(call);
      }) {}

ClientLink& ClientCore::LinkTo(const Endpoint& endpoint) {
  auto& link = links[endpoint];
  if (link == nullptr) link = std::make_unique<ClientLink>(*this, endpoint);
  return *link;
}

void ClientCore::Submit(std::unique_ptr<ClientCall> call) {
  if (!ticking) ScheduleTick();
  LinkTo(call->to).Submit(std::move(call));
}

void ClientCore::Shutdown() {
  CHECK_ON(loop);
  if (std::exchange(shut_down, true)) return;
  tick.Cancel();
  const Status why(StatusCode::kCancelled, "the client was shut down");
  std::vector<ClientLink*> all;
  for (const auto& [endpoint, link] : links) all.push_back(link.get());
  for (ClientLink* link : all) link->Close(why);
}

void ClientCore::Flush(MonoTime deadline, Completion<Done> done) {
  const bool sent =
      std::all_of(links.begin(), links.end(), [](const auto& link) { return link.second->AllSent(); });
  const MonoTime now = env.clock().Monotonic();
  if (sent || shut_down || now >= deadline) return done(Done{});
  // Polling is sufficient, because a client flushes only once, at shutdown.
  loop.PostAt(std::min(deadline, now + kFlushPollInterval),
              [weak = weak_from_this(), deadline, done = std::move(done)]() mutable {
                if (const auto alive = weak.lock()) alive->Flush(deadline, std::move(done));
              })
      .Detach();
}

void ClientCore::ScheduleTick() {
  ticking = true;
  const Duration period =
      std::max<Duration>(options.idle_timeout / kLinkIdleTicksMax, std::chrono::milliseconds(1));
  tick = loop.PostAt(env.clock().Monotonic() + period, [weak = weak_from_this()] {
    if (const auto alive = weak.lock()) alive->Tick();
  });
}

void ClientCore::Tick() {
  ticking = false;
  if (shut_down) return;
  for (auto it = links.begin(); it != links.end();) it = it->second->Tick() ? std::next(it) : links.erase(it);
  if (!links.empty()) ScheduleTick();
}

}  // namespace orbitmq::net
