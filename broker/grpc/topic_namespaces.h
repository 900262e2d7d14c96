// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "broker/grpc/cluster_view.h"

// Keeps gRPC clients in different namespaces apart: a topic belongs to the first namespace that uses it
// (decision 0200).
namespace orbitmq::broker::grpc {

class ClientSession;

// Which namespace has a topic at each master, cached for one I/O executor.
//
// Threads: that executor. Destroy the cache after it has stopped.
class TopicNamespaces final {
 public:
  // The topic's attribute, which is empty if it is not set. nullopt: the master does not have the topic.
  using Owner = std::optional<std::string>;

  TopicNamespaces(const GrpcContext& context, Executor& io);

  Async<Owner> Find(TopicMaster master, std::string topic);
  // Makes the next Find ask the master.
  void Refresh(const TopicMaster& master, const std::string& topic);
  // Apache's brokers and those below the format level store no claims. They are asked again now and then.
  void RecordUnsupported(const TopicMaster& master);
  bool IsUnsupported(const TopicMaster& master) const;

 private:
  Async<std::shared_ptr<const Owner>> Fetch(std::string key);

  const GrpcContext& context_;
  RefreshingCache<Owner> owners_;  // By "ADDRESS TOPIC".
  std::map<Endpoint, MonoTime> unsupported_until_;
  Lifetime lifetime_;
};

// A client is about to use a topic at one of its masters.
struct TopicUse {
  std::string topic;
  std::string client_namespace;
  TopicMaster master;
  bool creates = false;  // Whether the client is a producer whose send would create the topic.
};

// Claims the topic if no namespace has it. Always admits a client without a namespace. Errors: FORBIDDEN if
// another namespace has the topic, TOPIC_NOT_EXIST, and those of a request to the master.
Async<Done> AdmitNamespace(ClientSession& session, TopicUse use);

}  // namespace orbitmq::broker::grpc
