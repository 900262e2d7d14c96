// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <set>
#include <string>
#include <vector>

#include "broker/clients/client_table.h"
#include "broker/clients/draining_queues.h"
#include "broker/clients/parked_requests.h"
#include "broker/config/broker_identity.h"
#include "broker/config/broker_options.h"
#include "broker/elected_durability/ack_gate.h"
#include "broker/elected_durability/topic_commands.h"
#include "broker/metadata/consumer_offsets.h"
#include "broker/metadata/group_table.h"
#include "broker/metadata/topic_table.h"
#include "broker/routing/remote_consumers.h"
#include "broker/stats/broker_stats.h"
#include "remoting/protocol/bodies/topics/topic_consumers.h"
#include "remoting/rpc/rpc_server.h"
#include "store/api/message_store.h"

namespace orbitmq::broker {

// Handles admin requests about topics (17, 18, 21, 202, 215, 300, 305, 316, 351, 900215, 900220, 900229).
// Threads: the admin executor. A change is acknowledged once it is on disk.
class TopicAdmin final {
 public:
  struct Dependencies {
    Env& env;
    const SnapshotCell<BrokerOptions>& options;
    const BrokerIdentity& identity;
    TopicTable& topics;
    ConsumerOffsets& offsets;
    const ClientTable& clients;
    store::MessageStore& store;
    BrokerStats& stats;
    ParkedRequests& parked_requests;
    DrainingQueues& draining_queues;
    // On a slave, starts syncing the tables and queues from the master and returns true. On a master, returns
    // false.
    UniqueFunction<bool()> sync_if_slave;
    const GroupTable& groups;
    Executor& admin;
    RemoteConsumers::Dependencies cluster;
    // Whether the sender has the right to change the options of this broker.
    std::function<bool(const net::ServerRequest&)> may_configure;
    // Both are null without a controller.
    TopicCommands* topic_commands = nullptr;
    AckGate* ack_gate = nullptr;
  };
  explicit TopicAdmin(Dependencies deps) : deps_(std::move(deps)), remote_consumers_(deps_.cluster) {}

  void Update(net::ServerRequest request);
  void UpdateList(net::ServerRequest request);
  void Delete(net::ServerRequest request);
  // Deletes the topics of a deleted group, then responds to `request`. Threads: any.
  void DeleteDerivedTopics(std::vector<std::string> topics, net::ServerRequest request);
  // OrbitMQ extension (900215): deletes a topic's messages but keeps the topic. Transparent to clients.
  void Purge(net::ServerRequest request);
  // Deletes the queues of topics that have no configuration.
  void CleanUnused(net::ServerRequest request);
  void GetAll(net::ServerRequest request);
  // OrbitMQ extension (900220), used by slaves.
  void ExpiredQueues(net::ServerRequest request);
  // OrbitMQ extension (900229): lists the topics that have their own retention time.
  void Retention(net::ServerRequest request);
  void Get(net::ServerRequest request);
  void Stats(net::ServerRequest request);
  void ConsumerGroupsOfTopic(net::ServerRequest request);
  void SystemTopics(net::ServerRequest request);
  // Once all replica groups are back, replaces names::kUnknownGroups with the groups that it stands
  // for. Call it periodically.
  void ResolveUnknownGroups();

 private:
  bool IsSystem(std::string_view topic) const;
  // Changes a topic on behalf of `request`, or responds with an error and returns false.
  bool UpdateOrReply(const proto::TopicConfig& config, std::string_view attribute_changes,
                     net::ServerRequest& request);
  bool IsBroadcasting(std::string_view group, std::string_view topic) const;
  std::set<std::string> ClusteringGroupsOf(const std::string& topic) const;
  bool MayNameConsumer(const OffsetKey& key, Holder sender) const;
  bool HasAmbiguousRetryTopic(const OffsetKey& key) const;
  // Gives the groups that consume the topic here an offset in each queue that `config` adds, and the other
  // `groups` one in every queue.
  // Returns whether there are any such offsets.
  Result<bool> SetStartOffsets(const proto::TopicConfig& config, std::set<std::string> groups,
                               Holder creator);
  // Validates `topics` and sets their start offsets. Passes the request to `update` once a restart or
  // failover can no longer lose these offsets, or else responds with an error.
  void PrepareUpdate(proto::TopicsWithConsumers topics, net::ServerRequest request,
                     net::RequestHandler update);
  // The second half of PrepareUpdate, once `topics` names all consumers.
  void StoreStartOffsets(proto::TopicsWithConsumers topics, net::ServerRequest request,
                         net::RequestHandler update);
  void ReplaceUnknownGroups(const std::set<std::string>& topics, proto::TopicConsumers consumers);
  // Delete or purge the queues of a topic; in controller mode, on all replicas. Threads: any.
  void DeleteQueues(const std::string& topic, Completion<Done> done);
  void PurgeQueues(const std::string& topic, Completion<Done> done);
  // On a slave, responds to a deletion without applying it, and returns true. Threads: any.
  bool ReplyIfSlave(net::ServerRequest& request);
  void ReplyWhenDurable(net::ServerRequest request);
  // Purges `topics` from last to first, then responds. Threads: any.
  void PurgeTopics(std::vector<std::string> topics, net::ServerRequest request);
  // Deletes `topics` from last to first, then responds. Threads: any.
  void DeleteTopics(std::vector<std::string> topics, net::ServerRequest request);
  // Deletes the configuration and offsets of the last topic, after its queues have been deleted. Threads:
  // any.
  void DeleteMetadata(std::vector<std::string> topics, net::ServerRequest request);
  // Notifies consumers of a deleted topic: wakes parked pulls, and resets broadcasting members, which store
  // their own offsets.
  void NotifyConsumers(const proto::TopicConfig& topic);
  void DeleteUnusedQueues(std::vector<std::string> unused, net::ServerRequest request);

  Dependencies deps_;
  RemoteConsumers remote_consumers_;
};

}  // namespace orbitmq::broker
