// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/pop/pop_client.h"
#include "orbitmq/simple_consumer.h"

namespace orbitmq::client {

// Keeps a consumer's lite topic subscriptions, and copies them to every master of the parent topic. Embedded
// in the owner of the GroupMember.
//
// Threads: owned by the loop. A completion may be called synchronously.
// Invariants:
//   1. A replica group has one request in flight, so that a complete set cannot overtake a later change.
//   2. A master that may have a different set is sent the complete one until it confirms it.
class LiteSubscriber final {
 public:
  LiteSubscriber(GroupMember& member, PopClient& pop_client, std::string parent);

  // See SimpleConsumer::SubscribeLite and UnsubscribeLite.
  void Subscribe(const std::vector<std::string>& names, const LiteStart& start, Completion<Done> done);
  void Unsubscribe(const std::vector<std::string>& names, Completion<Done> done);
  // Sends the complete set to the masters that are new or due. Repeats itself until the member stops.
  void Sync();
  void OnConnectionClosed(const Endpoint& broker);
  void OnRevoked(const std::string& name);
  // Whether the subscription has recently ended. A pop may have been in flight, and Apache's broker still
  // delivers the lite topics that it had already marked as ready.
  bool HasEnded(const std::string& name) const { return ended_.contains(name); }
  // Asks the masters to forget this client. PopClient::Drain waits for them.
  void Close();

 private:
  using Names = std::set<std::string>;
  using Change = proto::LiteSubscriptionChange;
  struct Request {
    Change change;
    Completion<Done> done;  // Empty for a complete set.
  };
  struct ReplicaGroup {
    std::deque<Request> requests{};  // The first is in flight.
    std::optional<Endpoint> synced_master{};
    MonoTime sync_due{};
  };

  std::weak_ptr<LiteSubscriber> Weak() { return member_.SharedPtrTo(this); }
  Change NewChange(std::string_view action, Names names) const;
  // Returns whether the name was subscribed or about to be.
  bool Forget(const std::string& name);
  void InvalidateAll();
  using RouteWork = UniqueFunction<void(const TopicRoute& route, Completion<Done> done)>;
  void WithRoute(Completion<Done> done, RouteWork work);
  void Broadcast(const TopicRoute& route, const Change& change, Completion<Done> done);
  void Enqueue(const std::string& broker, Request request);
  void SendFirst(const std::string& broker);
  void OnResponse(const std::string& broker, const Status& outcome);

  GroupMember& member_;
  PopClient& pop_client_;
  const std::string parent_;
  Names confirmed_;
  std::map<std::string, MonoTime> ended_;       // When each entry expires.
  std::list<Names> pending_;                    // One entry for each Subscribe in progress.
  std::map<std::string, ReplicaGroup> groups_;  // Keyed by broker name.
  Timer timer_;
};

}  // namespace orbitmq::client
