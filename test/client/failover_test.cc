// SPDX-License-Identifier: Apache-2.0
// Clients with their default intervals during a failover. Three machines each run a broker and a NameServer
// with a controller.
#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "remoting/protocol/bodies/cluster/controller.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"
#include "test/sim/pop_cluster.h"

namespace orbitmq::sim {
namespace {

class ClientFailoverTest : public testing::Test {
 protected:
  static constexpr char kNamesrvs[] = "10.0.0.1:9876;10.0.0.2:9876;10.0.0.3:9876";
  static constexpr Duration kStep = Millis(100);

  ClientFailoverTest() {
    for (int i = 1; i <= 3; ++i) {
      const std::string ip = StrCat("10.0.0.", i);
      namesrvs_.push_back(std::make_unique<NamesrvNode>(world_, NodeSpec{StrCat("n", i), ip, {}}));
      NamesrvNode& namesrv = *namesrvs_.back();
      namesrv.EnableController(
          {"g", "n1-10.0.0.1:9878;n2-10.0.0.2:9878;n3-10.0.0.3:9878", StrCat("n", i), "/controller"});
      namesrv.Start();
      const NodeSpec spec{StrCat("broker", i), StrCat("10.0.1.", i), {}};
      broker::BrokerOptions options = SmallBrokerOptions("b0", spec.ip, kNamesrvs);
      options.enable_controller_mode = true;
      options.controller_addr = "10.0.0.1:9878;10.0.0.2:9878;10.0.0.3:9878";
      options.min_in_sync_replicas = 2;
      brokers_.push_back(std::make_unique<BrokerNode>(world_, spec, options, [](BrokerNode&, bool) {}));
      brokers_.back()->Start();
    }
    Run(Millis(8000));
    for (const char* topic : {"T", "requests"}) {
      proto::CreateTopicRequestHeader header;
      header.topic = topic;
      header.default_topic = "TBW102";
      header.read_queue_nums = header.write_queue_nums = 1;
      header.perm = 6;
      EXPECT_EQ(CallServer(brokers_[Master()]->address(),
                           proto::MakeRequest(proto::RequestCode::kUpdateAndCreateTopic, header))
                    .code,
                0);
    }
    Run(Millis(1000));
  }
  ~ClientFailoverTest() override {
    for (auto& node : clients_) node->Kill(SimEnv::Loss::kProcess);
    for (auto& node : brokers_) node->Kill(SimEnv::Loss::kProcess);
    for (auto& node : namesrvs_) node->Kill(SimEnv::Loss::kProcess);
  }

  void Run(Duration time) { world_.scheduler.RunUntil(world_.scheduler.now() + time); }
  proto::Command CallServer(const Endpoint& to, proto::Command request) {
    std::optional<Result<proto::Command>> reply;
    probe_.Call(to, std::move(request), [&reply](Result<proto::Command> got) { reply = std::move(got); });
    world_.scheduler.RunUntil(kNever, [&reply] { return reply.has_value(); });
    return reply->value();
  }
  // The index of the master's machine, according to the first NameServer.
  size_t Master() {
    proto::GetRouteInfoRequestHeader header;
    header.topic = "TBW102";
    const proto::Command reply = CallServer(
        namesrvs_[0]->address(), proto::MakeRequest(proto::RequestCode::kGetRouteinfoByTopic, header));
    const auto route = proto::DecodeBody<proto::TopicRouteData>(reply.JoinedBody().view()).value();
    const std::string address = route.broker_datas.at(0).broker_addrs.at(kMasterId);
    const auto has_address = [&address](const auto& node) { return node->address().ToString() == address; };
    return static_cast<size_t>(std::ranges::find_if(brokers_, has_address) - brokers_.begin());
  }
  // Partitions one machine from the other two. Clients can still reach every server.
  void PartitionMachine(size_t index) {
    const auto ips = [this](size_t i) {
      return std::vector<std::string>{brokers_[i]->host().ip, namesrvs_[i]->host().ip};
    };
    for (size_t other = 0; other < brokers_.size(); ++other) {
      for (const std::string& inside : other == index ? std::vector<std::string>() : ips(index)) {
        for (const std::string& outside : ips(other)) {
          world_.network.Block(inside, outside);
          world_.network.Block(outside, inside);
        }
      }
    }
  }

  template <class Kind, class Options, class... Args>
  Kind& AddClient(Options options, const std::string& group, Args... args) {
    options.client.namesrv_addr = kNamesrvs;
    options.group = group;
    const NodeSpec spec{group, StrCat("10.0.9.", clients_.size() + 1), {}};
    auto node = std::make_unique<Kind>(world_, spec, std::move(options), std::move(args)...);
    Kind& added = *node;
    clients_.push_back(std::move(node));
    added.Start();
    return added;
  }
  void AddPushConsumer(PushConsumerOptions options, const std::string& group) {
    options.subscriptions = {{"T"}};
    AddClient<ConsumerNode>(options, group, [this, group](std::span<const ReceivedMessage>, ConsumeContext&) {
      RecordProgress(group);
      return ConsumeResult::kSuccess;
    });
  }
  void AddClients() {
    // Enough producers that every NameServer is preferred by at least one.
    for (int i = 0; i < 8; ++i)
      producers_.push_back(&AddClient<ProducerNode>(ProducerOptions(), StrCat("producer", i)));
    PushConsumerOptions push;
    AddPushConsumer(push, "push");
    push.ordered = true;
    AddPushConsumer(push, "ordered");
    push.ordered = false;
    push.model = MessageModel::kBroadcasting;
    AddPushConsumer(push, "broadcasting");
    SimpleConsumerOptions simple;
    simple.subscriptions = {{"T"}};
    simple_ = &AddClient<SimpleConsumerNode>(simple, "simple");
    requester_ = &AddClient<ProducerNode>(ProducerOptions(), "requester");
    ProducerNode& replier = AddClient<ProducerNode>(ProducerOptions(), "replier");
    PushConsumerOptions responder;
    responder.subscriptions = {{"requests"}};
    AddClient<ConsumerNode>(responder, "responder",
                            [&replier](std::span<const ReceivedMessage> requests, ConsumeContext&) {
                              replier.producer().Reply(requests[0], MessageFor(""), Millis(3000),
                                                       [](const Result<SendResult>&) {});
                              return ConsumeResult::kSuccess;
                            });
  }

  static Message MessageFor(std::string topic) {
    Message message;
    message.topic = std::move(topic);
    message.body = "x";
    return message;
  }
  void RecordProgress(const std::string& client) {
    const MonoTime now = world_.scheduler.now();
    MonoTime& last = last_progress_.try_emplace(client, now).first->second;
    longest_gap_[client] = std::max<Duration>(longest_gap_[client], now - std::exchange(last, now));
  }
  void RunWorkload(Duration time) {
    for (; time > Duration::zero(); time -= kStep) {
      for (ProducerNode* node : producers_) {
        node->producer().SendAsync(MessageFor("T"), {}, [this, node](const Result<SendResult>& sent) {
          if (sent.ok() && sent->status == SendStatus::kOk) RecordProgress(node->name());
        });
      }
      requester_->producer().Request(MessageFor("requests"), {},
                                     [this](const Result<ReceivedMessage>& reply) {
                                       if (reply.ok()) RecordProgress("requester");
                                     });
      if (!std::exchange(receiving_, true)) {
        simple_->consumer().Receive({}, [this](const Result<std::vector<ReceivedMessage>>& messages) {
          receiving_ = false;
          if (messages.ok() && !messages->empty()) RecordProgress("simple");
        });
      }
      Run(kStep);
    }
  }
  // Every client must resume within `bound` of the first successful send to the new master.
  template <class Fault>
  void ExpectClientsResume(Duration bound, Fault fault) {
    AddClients();
    RunWorkload(Millis(4000));
    ASSERT_EQ(last_progress_.size(), producers_.size() + 5);
    longest_gap_.clear();
    fault(Master());
    RunWorkload(Millis(15000));
    Duration election = Duration::max();
    for (const auto& [client, last] : std::map(last_progress_)) RecordProgress(client);
    for (const ProducerNode* node : producers_) election = std::min(election, longest_gap_[node->name()]);
    EXPECT_LT(election, Millis(12000));
    for (const auto& [client, gap] : longest_gap_)
      EXPECT_LT(std::chrono::duration_cast<Millis>(gap - election).count(), bound / Millis(1)) << client;
  }

  std::map<std::string, MonoTime> last_progress_;  // By client.
  std::map<std::string, Duration> longest_gap_;
  bool receiving_ = false;
  World world_{3};
  Probe probe_{world_};
  std::vector<std::unique_ptr<NamesrvNode>> namesrvs_;
  std::vector<std::unique_ptr<BrokerNode>> brokers_;
  std::vector<std::unique_ptr<Node>> clients_;
  std::vector<ProducerNode*> producers_;
  ProducerNode* requester_ = nullptr;
  SimpleConsumerNode* simple_ = nullptr;
};

TEST_F(ClientFailoverTest, MasterHangs_EveryClientResumes) {
  ExpectClientsResume(Millis(2000), [this](size_t master) { brokers_[master]->Pause(Millis(60000)); });
}

TEST_F(ClientFailoverTest, MasterAndItsNameServerHang_EveryClientResumes) {
  ExpectClientsResume(Millis(2000), [this](size_t master) {
    brokers_[master]->Pause(Millis(60000));
    namesrvs_[master]->Pause(Millis(60000));
  });
}

TEST_F(ClientFailoverTest, DeposedMasterAndStaleNameServerStayReachable_EveryClientResumes) {
  ExpectClientsResume(Millis(2000), [this](size_t master) { PartitionMachine(master); });
}

TEST_F(ClientFailoverTest, PlannedElection_EveryClientResumes) {
  ExpectClientsResume(Millis(2000), [this](size_t master) {
    // Only the leading controller accepts the request.
    for (auto& namesrv : namesrvs_) {
      const auto reply = CallServer({namesrv->host().ip, 9878},
                                    net::BareRequest(proto::RequestCode::kControllerGetSyncStateData, "[]"));
      if (reply.code != 0) continue;
      auto groups = proto::DecodeBody<proto::BrokerReplicasInfo>(reply.JoinedBody().view()).value();
      const proto::ReplicasInfo& group = groups.replicas_info_table["b0"];
      const bool first_leads = group.in_sync_replicas.front().broker_id == group.master_broker_id;
      const auto& next = first_leads ? group.in_sync_replicas.back() : group.in_sync_replicas.front();
      probe_.Call({namesrv->host().ip, 9878},
                  proto::MakeRequest(proto::RequestCode::kControllerElectMaster,
                                     proto::ElectMasterRequestHeader{"sim", "b0", next.broker_id, true}),
                  [](const Result<proto::Command>&) {});
    }
    RunWorkload(Millis(1000));
    EXPECT_NE(Master(), master);
  });
}

TEST_F(ClientFailoverTest, Relay_SenderHasDisconnected_DoesNotForwardItsSend) {
  BrokerNode& master = *brokers_[Master()];
  SimHost host("sender", "10.0.9.1", 1, {});
  SimEnv env(world_.scheduler, world_.network, host, world_.log);
  const auto loop = env.NewExecutor({"io", ExecutorKind::kIo});
  auto rpc = net::RpcClient::New(env, {}, *loop);
  // The slaves hold sends until one of them is elected. Pausing the controllers delays the election.
  for (auto& namesrv : namesrvs_) namesrv->Pause(Millis(300));
  master.Kill(SimEnv::Loss::kProcess);
  Run(Millis(50));
  SentMessage message;
  message.body_bytes = 100;
  for (auto& slave : brokers_) {
    if (!slave->up()) continue;
    rpc->Call(slave->address(), NumberedSend(1, "T", message), Millis(3000), [](const auto&) {});
  }
  Run(Millis(100));
  rpc.reset();
  Run(Millis(5000));
  proto::GetMaxOffsetRequestHeader header;
  header.topic = "T";
  const proto::Command reply = CallServer(brokers_[Master()]->address(),
                                          proto::MakeRequest(proto::RequestCode::kGetMaxOffset, header));
  EXPECT_EQ(proto::DecodeHeader<proto::GetMaxOffsetResponseHeader>(reply).value().offset, 0);
}

}  // namespace
}  // namespace orbitmq::sim
