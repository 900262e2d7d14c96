// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/env/env.h"
#include "orbitmq/message_queue.h"
#include "remoting/protocol/bodies/cluster/route.h"
#include "remoting/protocol/bodies/groups/heartbeat.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_server.h"

namespace orbitmq::client {

// A minimal combined NameServer and broker that speaks the real wire protocol over any Env. Tests inject
// failures by overriding request handlers with scripts.
//
// Threads: public methods are thread-safe. Scripts run on the server's executor.
class FakeBroker final {
 public:
  FakeBroker(Env& env, const Endpoint& listen, std::string name, std::shared_ptr<net::TlsContext> tls = {});
  ~FakeBroker();

  const Endpoint& address() const { return server_->local_endpoints().front(); }
  const std::string& name() const { return name_; }

  // Sets the route that this NameServer returns for `topic`. Each of `brokers` gets `queue_count` queues.
  void SetRoute(const std::string& topic, const std::vector<FakeBroker*>& brokers, int32_t queue_count);
  void RemoveRoute(const std::string& topic);
  // Lists the topic's brokers as slaves, as during a failover, or as masters again.
  void AdvertiseAsSlaves(const std::string& topic);
  void AdvertiseAsMasters(const std::string& topic);
  void SetPermission(const std::string& topic, int32_t perm);
  void SetSysFlag(const std::string& topic, int32_t sys_flag);

  // Handles requests with this code. A script returns nullopt to fall back to the default handler.
  using Script = std::function<std::optional<net::Response>(const proto::CommandView&)>;
  void Override(int32_t code, Script script);
  // Must be called before the objects that the scripts capture are destroyed.
  void ClearOverrides();
  // Never responds to requests with this code.
  void NeverRespondTo(int32_t code);
  void RestoreDefaultHandler(int32_t code);

  // Appends a message to a queue as if a producer had sent it.
  void Store(const MessageQueue& queue, const std::string& body, const std::string& properties = {},
             int32_t sys_flag = 0);
  // Flips one bit in the body of a stored message, so that it fails to decode.
  void CorruptBody(const MessageQueue& queue, int64_t offset);
  void SetMinOffset(const MessageQueue& queue, int64_t offset);
  // If false, ignores the commit offset in pull requests, as a slave does.
  void SetCommitOffsetOnPull(bool commit);
  void SetCommittedOffset(const std::string& group, const MessageQueue& queue, int64_t offset);

  size_t RequestCount(int32_t code) const;
  std::vector<std::string> StoredBodies(const std::string& topic) const;
  std::vector<proto::SendMessageRequestHeader> sends() const;
  std::vector<proto::ConsumerSendMsgBackRequestHeader> send_backs() const;
  // The END_TRANSACTION requests, in arrival order. Half messages are stored like normal messages.
  std::vector<proto::EndTransactionRequestHeader> end_requests() const;
  // Sends a transaction check for a stored message to the client that made the last request.
  void SendTransactionCheck(const MessageQueue& queue, int64_t offset);
  std::optional<int64_t> CommittedOffset(const std::string& group, const MessageQueue& queue) const;
  // Every offset that was ever committed for the queue, in order.
  std::vector<int64_t> CommitHistory(const MessageQueue& queue) const;
  std::optional<proto::HeartbeatData> last_heartbeat() const;
  std::set<std::string> Members(const std::string& group) const;
  // Simulates another member of every consumer group.
  void AddMember(const std::string& client_id);
  void RemoveMember(const std::string& client_id);
  // Sends a one-way request, or a request with a response, to the client.
  void Notify(proto::Command command);
  void CallClient(proto::Command command, Completion<proto::Command> done);

 private:
  struct Queue {
    std::vector<std::string> records;  // Indexed by offset. Records below `min` count as deleted.
    int64_t min = 0;
    std::vector<int64_t> commits;
    std::map<std::string, int64_t> committed;  // By group.
  };
  using Handler = net::Response (FakeBroker::*)(const proto::CommandView&);

  void Serve(int32_t code, Handler handler);
  void AdvertiseWithId(const std::string& topic, BrokerId id);
  net::Response OnUnknown(const proto::CommandView& request);
  net::Response OnRoute(const proto::CommandView& request);
  net::Response OnSend(const proto::CommandView& request);
  net::Response OnPull(const proto::CommandView& request);
  net::Response OnHeartbeat(const proto::CommandView& request);
  net::Response OnUnregister(const proto::CommandView& request);
  net::Response OnMembers(const proto::CommandView& request);
  net::Response OnQueryOffset(const proto::CommandView& request);
  net::Response OnUpdateOffset(const proto::CommandView& request);
  net::Response OnMaxOffset(const proto::CommandView& request);
  net::Response OnMinOffset(const proto::CommandView& request);
  net::Response OnSearchOffset(const proto::CommandView& request);
  net::Response OnSendBack(const proto::CommandView& request);
  net::Response OnEndTransaction(const proto::CommandView& request);
  struct NewRecord {
    std::string_view topic;
    int32_t queue_id = 0;
    std::string_view body;
    std::string_view properties;
    int32_t sys_flag = 0;
    int32_t reconsume_times = 0;
  };
  int64_t Append(const NewRecord& record);

  Env& env_;
  const std::string name_;
  std::unique_ptr<Executor> io_;
  std::unique_ptr<net::RpcServer> server_;
  mutable std::mutex mutex_;
  bool commit_offset_on_pull_ = true;
  std::map<std::string, proto::TopicRouteData> routes_;
  std::map<int32_t, Script> scripts_;
  std::set<int32_t> ignored_;
  std::map<int32_t, size_t> requests_;
  std::map<std::pair<std::string, int32_t>, Queue> queues_;
  std::vector<std::string> log_;
  std::vector<proto::SendMessageRequestHeader> sends_;
  std::vector<proto::ConsumerSendMsgBackRequestHeader> send_backs_;
  std::vector<proto::EndTransactionRequestHeader> end_requests_;
  std::optional<proto::HeartbeatData> heartbeat_;
  std::map<std::string, std::set<std::string>> groups_;
  std::set<std::string> other_members_;
  std::shared_ptr<net::Peer> peer_;
};

}  // namespace orbitmq::client
