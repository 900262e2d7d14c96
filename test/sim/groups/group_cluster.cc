// SPDX-License-Identifier: Apache-2.0
#include "test/sim/groups/group_cluster.h"

#include <algorithm>

#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::sim {
namespace {

constexpr size_t kReplicasPerGroup = 3;

bool IsWorking(const proto::ReplicaIdentity& replica) {
  return replica.alive && (!replica.reason || replica.reason->starts_with("lacks the messages"));
}

}  // namespace

std::vector<BrokerNode*> ElectedGroup::Slaves() const {
  std::vector<BrokerNode*> slaves = replicas;
  std::erase(slaves, master);
  return slaves;
}

bool ElectedGroup::IsEligible(BrokerNode& replica) const {
  return std::ranges::any_of(state.in_sync_replicas, [&](const proto::ReplicaIdentity& member) {
    return member.broker_address == replica.address().ToString() && member.alive && !member.reason;
  });
}

GroupCluster::GroupCluster(const SimulationOptions& options, GroupClusterSpec spec)
    : spec_(std::move(spec)),
      world_(options.seed, spec_.access),
      random_(options.seed * 32'452'843 + 17),
      time_(world_.scheduler, random_),
      probe_(world_) {
  world_.log.EchoToStderr(options.trace);
  world_.history.seed = options.seed;
  AddNamesrvs();
  while (groups_.size() < spec_.groups) AddGroup();
  for (const auto& node : nodes_) InstallAndStart(*node);
  if (spec_.controllers) PollController(0);
}

GroupCluster::~GroupCluster() {
  for (const auto& node : nodes_) node->Kill(SimEnv::Loss::kProcess);
}

void GroupCluster::AddNamesrvs() {
  std::string peers;
  for (int i = 1; i <= 3; ++i) {
    NamesrvNode& namesrv = Add<NamesrvNode>({StrCat("n", i), StrCat("10.0.0.", i), {}});
    namesrvs_.push_back(&namesrv);
    const std::string controller = Endpoint{namesrv.host().ip, kControllerPort}.ToString();
    StrAppend(peers, namesrv.name(), "-", controller, ";");
    StrAppend(controller_addr_, controller, ";");
    StrAppend(namesrv_addr_, namesrv.address().ToString(), ";");
  }
  if (!spec_.controllers) return;
  for (NamesrvNode* namesrv : namesrvs_)
    namesrv->EnableController({"sim", peers, namesrv->name(), "/controller"});
}

ElectedGroup& GroupCluster::AddGroup() {
  const size_t number = groups_.size();
  ElectedGroup& group = groups_.emplace_back();
  group.name = StrCat("b", number);
  for (size_t i = 1; i <= (spec_.controllers ? kReplicasPerGroup : 1); ++i) {
    const NodeSpec spec{StrCat(group.name, "-", i), StrCat("10.0.", number + 1, ".", i), {}};
    broker::BrokerOptions options = SmallBrokerOptions(group.name, spec.ip, namesrv_addr_);
    if (spec_.controllers) {
      options.enable_controller_mode = true;
      options.controller_addr = controller_addr_;
      options.min_in_sync_replicas = 2;
      options.written.insert("minInSyncReplicas");
    }
    options.grpc_server_port = spec_.grpc_port;
    options.access = spec_.access;
    options.file_reserved_time = 1;
    if (spec_.retention_written) options.written.emplace("fileReservedTime");
    options.delete_when = "";  // The hour would depend on the time zone of the real machine.
    group.replicas.push_back(&Add<BrokerNode>(spec, std::move(options), [](BrokerNode&, bool) {}));
  }
  group.master = group.replicas.front();
  return group;
}

void GroupCluster::InstallAndStart(Node& server) {
  if (spec_.install) spec_.install(server);
  server.Start();
}

ElectedGroup& GroupCluster::StartAnotherGroup() {
  ElectedGroup& group = AddGroup();
  for (BrokerNode* replica : group.replicas) InstallAndStart(*replica);
  return group;
}

// Only the leader responds, so a failure moves on to the next controller.
void GroupCluster::PollController(size_t index) {
  auto on_reply = [this, index, asked_at = now()](const Result<proto::BrokerReplicasInfo>& body) {
    const size_t next = body.ok() ? index : (index + 1) % namesrvs_.size();
    time_.After(Millis(200), lifetime_.Guard([this, next] { PollController(next); }));
    if (!body.ok()) return;
    leader_ = namesrvs_[index];
    for (ElectedGroup& group : groups_) {
      const auto found = body->replicas_info_table.find(group.name);
      if (found == body->replicas_info_table.end() || found->second.master_epoch < group.state.master_epoch)
        continue;
      group.state = found->second;
      group.polled_at = asked_at;
      for (BrokerNode* replica : group.replicas) {
        if (group.state.master_address == replica->address().ToString()) group.master = replica;
      }
    }
  };
  probe_.Call({namesrvs_[index]->host().ip, kControllerPort},
              net::BareRequest(proto::RequestCode::kControllerGetSyncStateData, "[]"),
              net::ExpectBody<proto::BrokerReplicasInfo>(lifetime_.Guard(on_reply)));
}

void GroupCluster::AwaitHealthy() {
  if (!spec_.controllers) return RunFor(std::chrono::seconds(1));
  // The controllers need a heartbeat to learn of a change.
  const MonoTime since = now() + std::chrono::seconds(1);
  const auto healthy = [since](const ElectedGroup& group) {
    return group.polled_at > since && !group.state.reason &&
           std::ranges::count_if(group.state.in_sync_replicas, IsWorking) == kReplicasPerGroup;
  };
  if (Await(std::chrono::minutes(1), [&] { return std::ranges::all_of(groups_, healthy); })) return;
  const ElectedGroup& group = *std::ranges::find_if_not(groups_, healthy);
  Report("liveness", StrCat("the replica group did not recover: ",
                            proto::EncodeBody(proto::BrokerReplicasInfo{{{group.name, group.state}}})));
}

void GroupCluster::AwaitSuccessor(ElectedGroup& group, BrokerNode& deposed) {
  if (Await(std::chrono::minutes(1), [&] { return group.master != &deposed; })) return;
  Report("liveness", StrCat("no replica has replaced ", deposed.name()));
}

NamesrvNode& GroupCluster::AwaitLeader(const Node* absent) {
  leader_ = nullptr;
  Await(std::chrono::minutes(1), [&] { return leader_ != nullptr && leader_ != absent; });
  if (leader_ != nullptr && leader_ != absent) return *leader_;
  Report("liveness", "the controllers have no leader");
  return *namesrvs_.front();
}

Result<proto::Command> GroupCluster::Call(BrokerNode& broker, const proto::Command& request) {
  return AwaitResult<proto::Command>(
      [&](auto done) { probe_.Call(broker.address(), request, std::move(done)); });
}

proto::Command GroupCluster::CallUntilSuccess(BrokerNode* const& broker, const proto::Command& request) {
  Status error;
  for (const MonoTime end = now() + std::chrono::seconds(15); now() < end && !failed(); RunFor(Millis(300))) {
    const Result<proto::Command> reply = Call(*broker, request);
    error = reply.ok() ? proto::StatusFromResponse(*reply) : reply.status();
    if (error.ok()) return *reply;
  }
  Report("liveness", StrCat(broker->name(), " rejects request ", request.code, ": ", error.text()));
  return {};
}

proto::Command GroupCluster::CallMaster(ElectedGroup& group, const proto::Command& request) {
  return CallUntilSuccess(group.master, request);
}

int64_t GroupCluster::QueueStart(BrokerNode& replica, const QueueKey& queue) {
  const proto::GetMinOffsetRequestHeader header{queue.topic, queue.queue_id};
  const auto reply = proto::DecodeHeader<proto::GetMinOffsetResponseHeader>(
      CallUntilSuccess(&replica, proto::MakeRequest(proto::RequestCode::kGetMinOffset, header)));
  return reply.ok() ? reply->offset : 0;
}

int64_t GroupCluster::QueueEndAt(BrokerNode* const& broker, const QueueKey& queue) {
  const proto::GetMaxOffsetRequestHeader header{queue.topic, queue.queue_id};
  const auto reply = proto::DecodeHeader<proto::GetMaxOffsetResponseHeader>(
      CallUntilSuccess(broker, proto::MakeRequest(proto::RequestCode::kGetMaxOffset, header)));
  return reply.ok() ? reply->offset : 0;
}

std::map<int64_t, uint32_t> GroupCluster::ReadNumbers(ElectedGroup& group, const QueueKey& queue,
                                                      int64_t& offset) {
  proto::PullMessageRequestHeader header;
  header.consumer_group = kReaderGroup;
  header.topic = queue.topic;
  header.queue_id = queue.queue_id;
  header.max_msg_nums = 32;
  header.sys_flag = pull_flag::kSubscription;
  header.subscription = "*";
  header.expression_type = "TAG";
  offset = std::max(offset, QueueStart(*group.master, queue));
  const int64_t end = QueueEnd(group, queue);
  std::map<int64_t, uint32_t> numbers;
  while (offset < end && !failed()) {
    header.queue_offset = offset;
    const Bytes body =
        CallMaster(group, proto::MakeRequest(proto::RequestCode::kPullMessage, header)).JoinedBody();
    for (std::string_view rest = body.view(); !rest.empty();) {
      const auto record = DecodeMessage(rest, BodyCheck::kVerifyCrc);
      const auto number = record.ok() ? ReadBody(world().history.seed, record->body) : std::nullopt;
      if (!number) {
        Report("dedup", "a pull returned a corrupt message");
        break;
      }
      numbers[record->queue_offset.value] = *number;
      offset = record->queue_offset.value + 1;
      rest.remove_prefix(static_cast<size_t>(record->total_bytes));
    }
  }
  return numbers;
}

void GroupCluster::PutTopic(ElectedGroup& group, const std::string& topic, int32_t queues,
                            std::string attributes) {
  proto::CreateTopicRequestHeader header{topic, "TBW102", queues, queues, 6};
  header.attributes = std::move(attributes);
  CallMaster(group, proto::MakeRequest(proto::RequestCode::kUpdateAndCreateTopic, header));
}

void GroupCluster::PutConsumerGroup(const std::string& name) {
  proto::SubscriptionGroupConfig config;
  config.group_name = name;
  for (ElectedGroup& group : groups_) {
    CallMaster(group, net::BareRequest(proto::RequestCode::kUpdateAndCreateSubscriptiongroup,
                                       proto::EncodeBody(config)));
  }
}

void GroupCluster::AdvanceAllClocks(Duration time) {
  clocks_advanced_ += time;
  for (const auto& node : nodes_) node->host().skew += time;
}

// Later findings would only be consequences, because nothing waits after the first.
void GroupCluster::Report(std::string_view checker, std::string text) {
  if (!failed()) world_.history.findings.Add(checker, std::move(text));
}

void InstallFile(Node& server, const std::string& path, const std::string& text) {
  const auto view = server.host().disk.NewView([](int64_t) {});
  FileSystem& files = SimDisk::FilesOf(*view);
  ORBITMQ_CHECK(CreateDirectoriesDurably(files, path.substr(0, path.rfind('/'))).ok() &&
                    WriteFileAtomically(files, path, text).ok(),
                "cannot write a file");
}

proto::Command SendToFirstQueue(const std::string& topic, std::string body, std::string properties) {
  proto::SendMessageRequestHeader header;
  header.producer_group = "P";
  header.topic = topic;
  header.default_topic = "none";  // The send must not create the topic.
  header.properties = std::move(properties);
  proto::Command request = proto::MakeRequest(proto::RequestCode::kSendMessage, header);
  request.body.emplace_back(std::move(body));
  return request;
}

}  // namespace orbitmq::sim
