// SPDX-License-Identifier: Apache-2.0
#include "test/sim/pop_cluster.h"

#include <utility>

#include "common/base/strings.h"
#include "remoting/protocol/headers/admin.h"
#include "remoting/stubs/stub_call.h"

namespace orbitmq::sim {

Status SimpleConsumerNode::StartClient(const std::shared_ptr<client::ClientRuntime>& runtime) {
  auto started = client::SimpleConsumerCore::Start(runtime, options_);
  if (started.ok()) consumer_ = *started;
  return started.status();
}

template <class Kind, class... Args>
Kind& PopCluster::Add(Args&&... args) {
  nodes_.push_back(std::make_unique<Kind>(world_, std::forward<Args>(args)...));
  nodes_.back()->Start();
  return static_cast<Kind&>(*nodes_.back());
}

PopCluster::PopCluster(uint64_t seed) : world_(seed), probe_(world_) {
  namesrv_addr_ = Add<NamesrvNode>(NextSpec("ns")).address().ToString();
}

void PopCluster::KillAll() {
  for (const auto& node : nodes_) node->Kill(SimEnv::Loss::kProcess);
}

NodeSpec PopCluster::NextSpec(const std::string& kind) const {
  return {StrCat(kind, "-", nodes_.size() + 1), StrCat("10.0.0.", nodes_.size() + 1), {}};
}

BrokerNode& PopCluster::AddBroker(const std::string& name, broker::BrokerRole role, bool retry_topic_v2) {
  const NodeSpec spec = NextSpec(name);
  broker::BrokerOptions options = PairedBrokerOptions(role, spec.ip, namesrv_addr_);
  options.broker_name = name;
  options.enable_retry_topic_v2 = retry_topic_v2;
  options.enable_lmq = options.enable_multi_dispatch = true;
  return Add<BrokerNode>(spec, std::move(options), [](BrokerNode&, bool) {});
}

SimpleConsumerNode& PopCluster::AddSimpleConsumer(SimpleConsumerOptions options) {
  options.client = SmallClientOptions(namesrv_addr_);
  return Add<SimpleConsumerNode>(NextSpec(options.group), options);
}

ConsumerNode& PopCluster::AddPushConsumer(PushConsumerOptions options, MessageListener listener) {
  ClientOptions own = std::exchange(options.client, SmallClientOptions(namesrv_addr_));
  options.client.consume_hooks = std::move(own.consume_hooks);
  options.client.credentials = std::move(own.credentials);
  options.allow_pop = !options.ordered;
  options.rebalance_interval = Millis(1000);
  return Add<ConsumerNode>(NextSpec(options.group), options, std::move(listener));
}

void PopCluster::CallUntilSuccess(BrokerNode& broker, const proto::Command& request) {
  Status last;
  for (int attempt = 0; attempt < 100; ++attempt) {
    last = Await<Done>([&](Completion<Done> done) {
             probe_.Call(broker.address(), request, net::ExpectSuccess(std::move(done)));
           }).status();
    if (last.ok()) return;
    RunFor(Millis(300));
  }
  world_.history.findings.Add("liveness",
                              StrCat(broker.name(), " rejects request ", request.code, ": ", last.text()));
}

void PopCluster::CreateTopic(BrokerNode& broker, const std::string& topic, int32_t queues) {
  proto::CreateTopicRequestHeader header;
  header.topic = topic;
  header.default_topic = "TBW102";
  header.read_queue_nums = header.write_queue_nums = queues;
  header.perm = 6;
  CallUntilSuccess(broker, proto::MakeRequest(proto::RequestCode::kUpdateAndCreateTopic, header));
}

void PopCluster::SetMode(BrokerNode& broker, const std::string& topic, const std::string& group,
                         proto::MessageRequestMode mode) {
  const proto::SetMessageRequestModeRequestBody body{.consumer_group = group, .mode = mode, .topic = topic};
  CallUntilSuccess(broker,
                   net::BareRequest(proto::RequestCode::kSetMessageRequestMode, proto::EncodeBody(body)));
}

}  // namespace orbitmq::sim
