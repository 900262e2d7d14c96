// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/base/completion.h"
#include "common/base/endpoint.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"

namespace orbitmq::net {

// The NameServers that a configured list currently stands for. A host name with several addresses stands for
// one NameServer at each, and is resolved again periodically. Any other entry is used as it is, so that each
// connection resolves it.
//
// Threads: the loop.
// Invariant: every configured entry has at least one endpoint. A failed or slow lookup changes nothing.
class NameserverList final {
 public:
  struct Dependencies {
    Env& env;
    Executor& loop;
    std::function<void(const std::vector<Endpoint>& nameservers)> on_change;
    // Optional. Whether an address that has left DNS stays in the list.
    std::function<bool(const Endpoint& nameserver)> keeps{};
  };
  // Calls neither function.
  NameserverList(Dependencies deps, const std::vector<Endpoint>& configured);

  // Resolves the host names, now and then periodically.
  void Refresh();
  // Like Refresh, with a new list.
  void Configure(const std::vector<Endpoint>& configured);
  // Passes endpoints() once each host name has been looked up, or after `timeout`. Starts the first lookups.
  void WhenResolved(Duration timeout, Completion<std::vector<Endpoint>> done);
  void Stop();

  // Without duplicates.
  const std::vector<Endpoint>& endpoints() const { return endpoints_; }
  // The host name from which `endpoint` was resolved, or else its own host.
  std::string HostNameOf(const Endpoint& endpoint) const;

 private:
  using Hosts = std::vector<std::string>;
  struct Entry {
    Endpoint configured;
    std::vector<Endpoint> addresses{};  // Empty until the host has had several.
    bool resolving = false;
    bool awaited = false;  // Its first lookup has ended, or has delayed a caller long enough.
  };
  void SetEntries(const std::vector<Endpoint>& configured);
  void ChooseFamily(const Endpoint& configured, const Hosts& hosts);
  void OnResolved(const Endpoint& configured, const Hosts& hosts);
  void ReleaseWaiters();
  std::vector<Endpoint> CollectEndpoints() const;
  void ReportChange();

  Dependencies deps_;
  std::vector<Entry> entries_;
  std::vector<Endpoint> endpoints_;
  std::vector<Completion<std::vector<Endpoint>>> waiters_;
  bool started_ = false;
  bool stopped_ = false;
  Timer refresh_;
  Timer wait_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::net
