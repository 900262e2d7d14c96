// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/strings.h"
#include "common/env/lifetime.h"
#include "remoting/protocol/bodies/cluster/controller.h"
#include "test/sim/node.h"
#include "test/sim/simulation.h"
#include "test/sim/virtual_time.h"

namespace orbitmq::sim {

// Three brokers, and what the controllers last reported about them.
struct ElectedGroup {
  std::string name;
  std::vector<BrokerNode*> replicas;
  proto::ReplicasInfo state;
  MonoTime polled_at;            // When `state` was requested.
  BrokerNode* master = nullptr;  // The last known master, which may be down.

  std::vector<BrokerNode*> Slaves() const;
  // Whether the replica is in sync and the controllers have no reason to prefer another one.
  bool IsEligible(BrokerNode& replica) const;
};

struct GroupClusterSpec {
  uint16_t grpc_port = 0;  // 0 for brokers without a gRPC endpoint.
  net::AccessOptions access{};
  std::function<void(Node&)> install{};  // If set, called before the first start of each server.
  size_t groups = 2;
  bool controllers = true;        // Without them, each group is a single broker.
  bool retention_written = true;  // Otherwise brokers treat their hour like the default time.
  bool default_clients = false;   // Otherwise they poll at short intervals.
};

// Replica groups, three NameServers with embedded controllers, and the workloads' clients.
// Brokers delete a segment only under disk pressure, and only if it is older than an hour.
//
// Threads: the simulator's. Methods that wait advance virtual time, so call them outside simulated tasks.
// They return immediately once there is a finding.
class GroupCluster final {
 public:
  static constexpr char kReaderGroup[] = "auditors";  // ReadNumbers needs this consumer group.

  static constexpr uint16_t kControllerPort = 9878;

  // Starts the NameServers and the replica groups.
  explicit GroupCluster(const SimulationOptions& options, GroupClusterSpec spec = {});
  ~GroupCluster();

  ElectedGroup& StartAnotherGroup();

  template <class Kind, class Options, class... Args>
  Kind& AddClient(const std::string& name, Options options, Args... args) {
    const auto credentials = options.client.credentials_provider;
    options.client = spec_.default_clients ? ClientOptions{.namesrv_addr = namesrv_addr_}
                                           : SmallClientOptions(namesrv_addr_);
    options.client.credentials_provider = credentials;
    Kind& client =
        Add<Kind>({name, StrCat("10.0.3.", nodes_.size()), {}}, std::move(options), std::move(args)...);
    client.Start();
    return client;
  }

  // Waits until all replicas are in sync and working. Reports a finding if they are not within a minute.
  void AwaitHealthy();
  // Waits for a master other than `deposed`. Reports a finding if there is none within a minute.
  void AwaitSuccessor(ElectedGroup& group, BrokerNode& deposed);
  // Waits until a controller other than `absent` responds as the leader. Reports a finding after a minute.
  NamesrvNode& AwaitLeader(const Node* absent = nullptr);
  template <class Condition>
  bool Await(Duration timeout, Condition holds) {
    return world_.scheduler.RunUntil(now() + timeout, [&] { return failed() || holds(); });
  }
  void RunFor(Duration time) {
    Await(time, [] { return false; });
  }
  // Calls begin(completion) and waits for the result.
  template <class T, class Begin>
  Result<T> AwaitResult(Begin begin) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    begin(Completion<T>([result](Result<T> got) { result->emplace(std::move(got)); }));
    Await(std::chrono::minutes(1), [&] { return result->has_value(); });
    return result->value_or(Status(StatusCode::kInternal, "the call did not complete"));
  }
  Result<proto::Command> Call(BrokerNode& broker, const proto::Command& request);
  // These retry until the request succeeds. They report a finding, and return an empty response or 0, if it
  // does not within 15 s.
  proto::Command CallMaster(ElectedGroup& group, const proto::Command& request);
  int64_t QueueStart(BrokerNode& replica, const QueueKey& queue);
  int64_t QueueEnd(ElectedGroup& group, const QueueKey& queue) { return QueueEndAt(group.master, queue); }
  int64_t QueueEnd(BrokerNode& replica, const QueueKey& queue) { return QueueEndAt(&replica, queue); }
  // Reads the master's queue from `offset`, or from its start if that is later, and advances `offset` to its
  // end. Returns the numbers of the messages (MakeBody) by queue offset.
  std::map<int64_t, uint32_t> ReadNumbers(ElectedGroup& group, const QueueKey& queue, int64_t& offset);
  void PutTopic(ElectedGroup& group, const std::string& topic, int32_t queues, std::string attributes = {});
  void PutConsumerGroup(const std::string& name);

  // Moves the wall clocks of all machines, also of future ones, forward, as if `time` had passed.
  void AdvanceAllClocks(Duration time);

  void Report(std::string_view checker, std::string text);
  bool failed() const { return !world_.history.findings.empty(); }
  MonoTime now() const { return world_.scheduler.now(); }
  World& world() { return world_; }
  Random& random() { return random_; }
  VirtualTime& time() { return time_; }
  Probe& probe() { return probe_; }
  std::deque<ElectedGroup>& groups() { return groups_; }
  const std::vector<NamesrvNode*>& namesrvs() const { return namesrvs_; }

 private:
  template <class Kind, class... Args>
  Kind& Add(const NodeSpec& spec, Args&&... args) {
    nodes_.push_back(std::make_unique<Kind>(world_, spec, std::forward<Args>(args)...));
    nodes_.back()->host().skew += clocks_advanced_;
    return static_cast<Kind&>(*nodes_.back());
  }
  void AddNamesrvs();
  ElectedGroup& AddGroup();
  void InstallAndStart(Node& server);
  void PollController(size_t index);
  // These read `broker` again for each attempt.
  int64_t QueueEndAt(BrokerNode* const& broker, const QueueKey& queue);
  proto::Command CallUntilSuccess(BrokerNode* const& broker, const proto::Command& request);

  const GroupClusterSpec spec_;
  World world_;
  Random random_;
  VirtualTime time_;
  Probe probe_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<NamesrvNode*> namesrvs_;
  std::string namesrv_addr_;
  std::string controller_addr_;
  NamesrvNode* leader_ = nullptr;
  std::deque<ElectedGroup> groups_;
  Duration clocks_advanced_{0};
  Lifetime lifetime_;
};

// Durably writes a file to the server's disk.
void InstallFile(Node& server, const std::string& path, const std::string& text);

// Builds a raw send request for queue 0 of the topic.
proto::Command SendToFirstQueue(const std::string& topic, std::string body, std::string properties = {});

}  // namespace orbitmq::sim
