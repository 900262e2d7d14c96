// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/strings.h"
#include "common/message/sys_flag.h"
#include "remoting/protocol/bodies/cluster/controller.h"
#include "remoting/protocol/bodies/groups/subscription_group.h"
#include "remoting/protocol/header_codec.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/stubs/stub_call.h"
#include "test/sim/node.h"

namespace orbitmq::broker {

// A replica group of three brokers and one controller, on simulated hosts.
class ControllerModeTest : public testing::Test {
 protected:
  using Code = proto::RequestCode;
  using Node = sim::Node;

  explicit ControllerModeTest(store::FlushMode flush = store::FlushMode::kSync,
                              net::AccessOptions access = {}, net::AccessOptions controller_access = {},
                              const std::function<void(BrokerOptions&)>& adjust = {})
      : flush_(flush), access_(std::move(access)), world_(1, std::move(controller_access)) {
    controller_.EnableController({"g", "n0-10.0.0.1:9878", "n0", "/controller"});
    controller_.Start();
    for (int i = 1; i <= 3; ++i) AddBroker(i, "10.0.0.1:9878", adjust).Start();
    RunSeconds(4);
  }
  ~ControllerModeTest() override {
    KillAll();
    for (const std::string& finding : world_.history.findings.texts()) ADD_FAILURE() << finding;
  }

  sim::BrokerNode& AddBroker(int number, const std::string& controllers,
                             const std::function<void(BrokerOptions&)>& adjust = {}) {
    const sim::NodeSpec spec{StrCat("broker", number), StrCat("10.0.1.", number), {}};
    BrokerOptions options = sim::SmallBrokerOptions("b0", spec.ip, "10.0.0.1:9876");
    options.enable_controller_mode = true;
    options.controller_addr = controllers;
    options.flush_disk_type = flush_;
    options.access = access_;
    if (adjust) adjust(options);
    return *brokers_.emplace_back(
        std::make_unique<sim::BrokerNode>(world_, spec, options, [](sim::BrokerNode&, bool) {}));
  }

  void RunSeconds(int seconds) { world_.scheduler.RunUntil(world_.scheduler.now() + Millis(1000 * seconds)); }
  static void Kill(Node& node) { node.Kill(sim::SimEnv::Loss::kProcess); }
  void KillAll() {
    Kill(controller_);
    for (auto& broker : brokers_) Kill(*broker);
  }
  // Partitions the node from all other servers. Clients still reach it.
  void CutOff(Node& node) {
    std::vector<std::string> others = {controller_.host().ip};
    for (auto& broker : brokers_) {
      if (broker.get() != &node) others.push_back(broker->host().ip);
    }
    for (const std::string& ip : others) {
      world_.network.Block(node.host().ip, ip);
      world_.network.Block(ip, node.host().ip);
    }
  }
  // Kills the node and restores its disk from `backup`. Does not restart it.
  static void RestoreDisk(Node& node, const sim::SimDisk& backup) {
    Kill(node);
    node.host().disk.CloneFrom(backup);
  }

  proto::Command Call(const Endpoint& to, proto::Command request) {
    std::optional<Result<proto::Command>> reply;
    probe_.Call(to, std::move(request),
                [&reply](Result<proto::Command> result) { reply = std::move(result); });
    world_.scheduler.RunUntil(kNever, [&reply] { return reply.has_value(); });
    proto::Command failure;
    failure.code = -1;
    return reply->ok() ? **reply : failure;
  }
  template <class Header>
  int CallForCode(const Endpoint& to, int32_t code, const Header& header) {
    return Call(to, proto::MakeRequest(code, header)).code;
  }

  proto::ReplicasInfo GroupState() {
    const auto reply = Call(at_controller_, net::BareRequest(Code::kControllerGetSyncStateData, "[]"));
    return proto::DecodeBody<proto::BrokerReplicasInfo>(reply.JoinedBody().view())->replicas_info_table["b0"];
  }
  sim::BrokerNode& At(const std::string& address) {
    for (auto& broker : brokers_) {
      if (broker->address().ToString() == address) return *broker;
    }
    ADD_FAILURE() << "no broker is at '" << address << "'";
    return *brokers_.front();
  }
  sim::BrokerNode& Master() { return At(GroupState().master_address.value_or("")); }
  proto::ReplicaIdentity Slave() {
    const proto::ReplicasInfo group = GroupState();
    const bool first_leads = group.in_sync_replicas.front().broker_id == group.master_broker_id;
    return first_leads ? group.in_sync_replicas.back() : group.in_sync_replicas.front();
  }
  static proto::Command ElectMasterRequest(BrokerId id) {
    return proto::MakeRequest(Code::kControllerElectMaster,
                              proto::ElectMasterRequestHeader{"sim", "b0", id, true});
  }
  void AllowUncleanElection() {
    const auto request = net::BareRequest(Code::kUpdateControllerConfig, "enableElectUncleanMaster=true");
    ASSERT_EQ(Call(at_controller_, request).code, 0);
  }

  // Sends `count` messages to queue 0 and returns how many were acknowledged.
  int Send(sim::BrokerNode& to, int count, const std::string& topic = "T", int body_bytes = 100) {
    int acknowledged = 0;
    for (int i = 0; i < count; ++i) {
      sim::SentMessage message;
      message.body_bytes = body_bytes;
      acknowledged += Call(to.address(), sim::NumberedSend(1, topic, message)).code == 0 ? 1 : 0;
    }
    return acknowledged;
  }
  int64_t LogEnd(sim::BrokerNode& replica) {
    const auto reply = Call(replica.address(), net::BareRequest(Code::kGetBrokerEpochCache));
    return proto::DecodeBody<proto::EpochEntryCache>(reply.JoinedBody().view())->max_offset;
  }

  int64_t QueueEnd(sim::BrokerNode& replica) {
    proto::GetMaxOffsetRequestHeader header;
    header.topic = "T";
    const auto reply = Call(replica.address(), proto::MakeRequest(Code::kGetMaxOffset, header));
    return proto::DecodeHeader<proto::GetMaxOffsetResponseHeader>(reply)->offset;
  }
  // Fills several log segments with messages of another topic.
  void FillSegments() { ASSERT_EQ(Send(Master(), 20, "other", 20'000), 20); }
  // Deletes all of the broker's log segments except the last.
  void DeleteOldSegments(sim::BrokerNode& replica) {
    const auto keep_hours = [&](int hours) {
      return Call(replica.address(),
                  net::BareRequest(Code::kUpdateBrokerConfig, StrCat("fileReservedTime=", hours)))
          .code;
    };
    ASSERT_EQ(keep_hours(0), 0);
    RunSeconds(1);
    ASSERT_EQ(Call(replica.address(), net::BareRequest(Code::kDeleteExpiredCommitlog)).code, 0);
    RunSeconds(12);
    ASSERT_EQ(keep_hours(72), 0);
  }

  int UpdateConfig(sim::BrokerNode& at, const std::string& setting) {
    return Call(at.address(), net::BareRequest(Code::kUpdateBrokerConfig, setting)).code;
  }
  proto::Command Pull(sim::BrokerNode& from, int64_t offset) {
    proto::PullMessageRequestHeader header;
    header.consumer_group = "G";
    header.topic = "T";
    header.queue_offset = offset;
    header.max_msg_nums = 32;
    header.sys_flag = pull_flag::kSubscription;
    header.subscription = "*";
    return Call(from.address(), proto::MakeRequest(Code::kPullMessage, header));
  }

  void Commit(int64_t offset) { ASSERT_EQ(TryCommit(offset), 0); }
  int TryCommit(int64_t offset) {
    proto::SubscriptionGroupConfig group;
    group.group_name = "G";
    Call(Master().address(),
         net::BareRequest(Code::kUpdateAndCreateSubscriptiongroup, proto::EncodeBody(group)));
    proto::UpdateConsumerOffsetRequestHeader header;
    header.consumer_group = "G";
    header.topic = "T";
    header.commit_offset = offset;
    return CallForCode(Master().address(), Code::kUpdateConsumerOffset, header);
  }
  int64_t CommittedOffset() {
    proto::QueryConsumerOffsetRequestHeader header;
    header.consumer_group = "G";
    header.topic = "T";
    const auto reply = Call(Master().address(), proto::MakeRequest(Code::kQueryConsumerOffset, header));
    const auto response = proto::DecodeHeader<proto::QueryConsumerOffsetResponseHeader>(reply);
    return response.ok() ? response->offset : -1;
  }

  const store::FlushMode flush_;
  const net::AccessOptions access_;
  sim::World world_;
  sim::Probe probe_{world_};
  const Endpoint at_controller_{"10.0.0.1", 9878};
  sim::NamesrvNode controller_{world_, {"n0", "10.0.0.1", {}}};
  std::vector<std::unique_ptr<sim::BrokerNode>> brokers_;
  sim::SimDisk backup_{0};
};

}  // namespace orbitmq::broker
