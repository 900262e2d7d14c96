// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/grpc/deliveries.h"
#include "remoting/protocol/headers/grpc_endpoint.h"

namespace orbitmq::broker::grpc {

// Keeps the messages of a push consumer invisible until it has processed them, which such consumers never do
// themselves. The masters hold the leases (decision 0154); this class tells them what the client does.
//
// Threads: the session's executor.
class Leases final {
 public:
  Leases(ClientSession& session, std::string client_id)
      : session_(session), client_id_(std::move(client_id)) {}
  const std::string& client_id() const { return client_id_; }
  proto::Command RequestOf(const std::string& group, proto::LeaseAction action) const;

  // Call when the client has received these messages of one pop. Retries through a failover.
  Async<Done> Begin(std::vector<Delivery> deliveries);
  // Records a topic at whose masters the client may hold leases.
  void AddTopic(const std::string& topic);
  // Call for each heartbeat.
  void Extend(const std::string& group);
  // Returns the client's messages to their queues, and ends its subscriptions to lite topics.
  Async<Done> Release(std::string group);

 private:
  Async<Done> UpdateAtAllMasters(std::string group, proto::LeaseAction action);

  ClientSession& session_;
  const std::string client_id_;
  std::set<std::string> topics_;
  MonoTime next_extension_{};
};

// Emulates leases at Apache's brokers, which have none, by changing each message's invisible time. Like
// Apache's proxy, it works only while the client keeps to this endpoint.
//
// Threads: the session's executor.
class Renewals final {
 public:
  explicit Renewals(ClientSession& session) : session_(session) {}
  size_t size() const { return entries_.size(); }
  // Call before the client can acknowledge the message, and Take it if it does not arrive.
  void Add(const Delivery& delivery);
  // Stops renewing. Returns the delivery with its latest handle, or unchanged if it was not being renewed.
  Delivery Take(Delivery delivery);
  std::vector<Delivery> TakeAll();
  // Call every few seconds.
  void RenewDue();

 private:
  struct Entry {
    Delivery latest;
    MonoTime delivered_at{};
    MonoTime renew_at{};
  };
  Async<Done> Renew(std::string key);

  ClientSession& session_;
  std::map<std::string, Entry> entries_;  // By group, topic and the handle that the consumer has.
};

}  // namespace orbitmq::broker::grpc
