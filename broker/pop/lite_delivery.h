// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/pop/lite_requests.h"
#include "broker/pop/pop_tracker.h"
#include "common/env/lifetime.h"

namespace orbitmq::broker {

// Decides which client may pop which lite topic (decision 0175). It applies subscription changes, and keeps
// LiteClient::ready complete, so that a pop never visits idle subscriptions. The rest is an ordered pop.
//
// Threads: the pop service's executor.
// Invariants:
//   1. A deliverable lite queue is in `ready` of each client that reads it, unless that client awaits a scan
//      or the event has not been passed to this class yet.
//   2. In an exclusive group, the journal records an eviction before the subscription that causes it.
class LiteDelivery final {
 public:
  struct Dependencies : PopContext {
    PopJournal& journal;
    PopTracker& tracker;
    std::function<void(const LiteClient::Name&)> wake;  // Retries the client's parked pops.
  };
  explicit LiteDelivery(Dependencies deps)
      : deps_(std::move(deps)), table_(deps_.tracker.lite_subscriptions()) {}

  // Fails with kResourceExhausted, possibly after a part of the change has been applied.
  Status Apply(const LiteChange& change, const net::ServerRequest& request);

  // Call before each search. Returns null if the client reads nothing.
  LiteClient* BeginPop(const LiteClient::Name& name, const net::ServerRequest& request);
  // `queues` are ids of PopQueues.
  void Delivered(LiteClient& client, const std::vector<std::pair<uint64_t, OffsetRun>>& queues);

  // Call when a lite queue may have become deliverable to `group`, or to any group if that is empty.
  void MarkReady(const std::string& queue, std::string_view group = {});
  // Call when any committed offset may have changed. It takes effect at each client's next search.
  void ScanAll();
  void RemoveSilentClients();
  void RemoveClientsOf(std::string_view user);

 private:
  void RemoveUnlisted(LiteClient& client, const LiteChange& change);
  Status Unsubscribe(LiteClient& client, const LiteChange& change, Holder sender);
  Status Subscribe(LiteClient& client, const LiteChange& change, Holder sender);
  Status CheckLimits(const LiteClient& client, const LiteChange& change);
  Status Claim(LiteClient& client, const std::string& queue, const LiteChange& change, Holder sender);
  void Confirm(LiteClient& client, const std::string& queue, const proto::LiteGroupSettings& settings);
  // The other subscribers in the client's group.
  std::vector<LiteClient*> RivalsOf(const LiteClient& client, std::string_view queue) const;
  void Evict(LiteClient& client, const std::string& queue);
  void AddIfDeliverable(LiteClient& client, const std::string& queue);
  void ScanParent(LiteClient& wildcard);

  const Dependencies deps_;
  LiteSubscriptions& table_;
  Lifetime lifetime_;
};

}  // namespace orbitmq::broker
