// SPDX-License-Identifier: Apache-2.0
#include "client/admin/admin_rpc.h"

#include <string>

namespace orbitmq::client {

Status AtServer(const Endpoint& server, const Status& error) {
  const std::string address = server.ToString();
  const bool named = error.text().starts_with(address + " ") || error.text().starts_with(address + ":");
  return named ? error : error.Annotate(address);
}

std::vector<Endpoint> AdminRpc::AwaitNameservers(net::NameserverList& list) {
  BlockingWait<std::vector<Endpoint>> wait;
  loop().Post([&list, timeout = timeout(), done = wait.done()]() mutable {
    list.WhenResolved(timeout, std::move(done));
  });
  auto endpoints = wait.Wait();
  return endpoints.ok() ? *std::move(endpoints) : std::vector<Endpoint>();
}

bool AdminRpc::Unreachable(const Status& status) {
  return status.wire_code() < 0 &&
         (status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kTimeout ||
          status.code() == StatusCode::kUnknown);
}

void AdminRpc::Pause(Duration span) {
  BlockingWait<Done> over;
  loop().PostAt(env_.clock().Monotonic() + span, [done = over.done()]() mutable { done(Done{}); }).Detach();
  (void)over.Wait();
}

}  // namespace orbitmq::client
