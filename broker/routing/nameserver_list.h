// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <string>
#include <vector>

#include "broker/config/broker_options.h"
#include "common/env/env.h"
#include "common/env/lifetime.h"

namespace orbitmq::broker {

// The NameServers that namesrvAddr currently stands for. A host name with several addresses stands for one
// NameServer at each, and is resolved again periodically. Any other entry is used as it is, so that each
// connection resolves it.
//
// Threads: the loop.
// Invariants:
// 1. Every entry of namesrvAddr has at least one endpoint. A failed or slow lookup changes nothing.
// 2. An address that has left DNS stays for as long as its NameServer accepts registrations, because clients
//    may still be connected to it, and because a DNS server may return only some of a name's records.
class NameserverList final {
 public:
  struct Dependencies {
    Env& env;
    Executor& loop;
    const SnapshotCell<BrokerOptions>& options;
    UniqueFunction<bool(const Endpoint& nameserver)> accepts_registrations;
    UniqueFunction<void(const std::vector<Endpoint>& nameservers)> on_change;
  };
  // Calls neither function.
  explicit NameserverList(Dependencies deps);

  // Reads namesrvAddr and resolves its host names, now and then periodically. Call it at startup, and when
  // the option may have changed.
  void Refresh();
  void Stop();

  // Without duplicates.
  const std::vector<Endpoint>& endpoints() const { return endpoints_; }
  // The host name from which `endpoint` was resolved, or else its own host.
  std::string HostNameOf(const Endpoint& endpoint) const;

 private:
  struct Entry {
    Endpoint configured;
    std::vector<Endpoint> addresses{};  // Empty until the host has had several.
    bool resolving = false;
  };
  void ReadOption();
  void OnResolved(const Endpoint& configured, const Result<std::vector<std::string>>& hosts);
  std::vector<Endpoint> CollectEndpoints() const;
  void ReportChange();

  Dependencies deps_;
  std::vector<Entry> entries_;
  std::vector<Endpoint> endpoints_;
  bool stopped_ = false;
  Timer refresh_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
