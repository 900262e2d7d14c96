// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "remoting/protocol/bodies/cluster/admin_bodies.h"
#include "remoting/protocol/bodies/topics/topic_config.h"
#include "test/broker/standby/standby_fixture.h"

namespace orbitmq::broker {

inline constexpr char kConfigFile[] = "/etc/broker.conf";
inline constexpr char kBecomeSlave[] = "brokerRole=SLAVE\nbrokerId=1\n";
// Sets only the role, because Apache's mqadmin updates one key at a time.
inline constexpr char kBecomeMaster[] = "brokerRole=ASYNC_MASTER\n";

// A master and a slave whose roles change at run time.
class RoleChangeTest : public StandbyTest {
 protected:
  // Starts the slave with a configuration file.
  void StartSlaveWithFile(const std::string& text, BrokerOptions options = Slave()) {
    {
      sim::SimEnv writer(scheduler_, network_, slave_host_, log_);
      ASSERT_TRUE(writer.files().CreateDirectories("/etc").ok());
      ASSERT_TRUE(WriteFileAtomically(writer.files(), kConfigFile, text).ok());
    }
    options.config_file = kConfigFile;
    StartSlave(options);
  }
  std::string SlaveConfigFile() { return *ReadWholeFile(slave_env_->files(), kConfigFile, 1000); }
  proto::Command UpdateConfig(const Endpoint& at, const std::string& settings,
                              Duration timeout = seconds(10)) {
    proto::Command request;
    request.code = RequestCode::kUpdateBrokerConfig;
    request.body.emplace_back(settings);
    auto response = caller_->CallAsync(std::move(request), timeout, at);
    scheduler_.RunUntil(scheduler_.now() + timeout, [&] { return response->has_value(); });
    return response->value_or(proto::Command{});
  }
  proto::HARuntimeInfo HaStatusAt(const Endpoint& at) {
    proto::Command request;
    request.code = RequestCode::kGetBrokerHaStatus;
    const auto body =
        proto::DecodeBody<proto::HARuntimeInfo>(caller_->CallAt(at, std::move(request)).JoinedBody().view());
    return body.ok() ? *body : proto::HARuntimeInfo{};
  }
  int32_t SendAt(const Endpoint& at, const SendArguments& arguments = {}) {
    return caller_->CallAt(at, SendRequest(arguments)).code;
  }
  bool IsReplicating(const Endpoint& slave) {
    return HaStatusAt(slave).ha_client_runtime_info.activated.value_or(false);
  }
  static SendArguments Delayed(int32_t level) {
    SendArguments arguments;
    arguments.body = "delayed";
    arguments.properties = StrCat("DELAY\x01", level, "\x02");
    return arguments;
  }
  // Replicates one message for T, delayed by 10 s, to both brokers. The master delivers it while the slave is
  // down, after a backlog that the restarted slave needs many seconds to copy. On return, the slave has
  // already fetched the master's tables once.
  void StartSlaveLaggingBehindDelayedDelivery() {
    BrokerOptions master = Master();
    master.broker_role = BrokerRole::kSyncMaster;
    master.enable_auto_in_sync_replicas = true;
    master.ha_flow_control_enable = true;
    master.max_ha_transfer_byte_in_second = 65'536;
    Start(master);
    ASSERT_EQ(CreateTopic("T", 1).code, ResponseCode::kSuccess);
    StartSlave();
    ASSERT_EQ(SendAt(kMaster, {.topic = "Other"}), ResponseCode::kSuccess);
    ASSERT_TRUE(Eventually([&] { return MaxOffsetAt(kSlave, 0, "Other") == 1; }));
    ASSERT_EQ(SendAt(kMaster, Delayed(3)), ResponseCode::kSuccess);
    StopSlave();
    Run(milliseconds(100));
    const std::string filler(50'000, 'x');
    for (int i = 0; i < 60; ++i) {
      ASSERT_EQ(SendAt(kMaster, {.topic = "Other", .body = filler}), ResponseCode::kSuccess);
    }
    ASSERT_TRUE(Eventually([&] { return DelayOffsetAt(kMaster, 3) == 1; }));
    StartSlave();
    Run(seconds(1));
    ASSERT_TRUE(IsReplicating(kSlave));
    ASSERT_EQ(MaxOffsetAt(kMaster, 0), 1);
    ASSERT_EQ(MaxOffsetAt(kSlave, 0), 0) << "the slave should be behind";
  }
  int64_t DelayOffsetAt(const Endpoint& at, int32_t level) {
    proto::Command request;
    request.code = RequestCode::kGetAllDelayOffset;
    const auto body = proto::DecodeBody<proto::DelayOffsetSerializeWrapper>(
        caller_->CallAt(at, std::move(request)).JoinedBody().view());
    if (!body.ok() || !body->offset_table.contains(level)) return -1;
    return body->offset_table.at(level);
  }
  // Demotes the master, then promotes the slave.
  void SwitchToSlave() {
    ASSERT_TRUE(Eventually([&] { return IsReplicating(kSlave); }));
    const auto demoted = UpdateConfig(kMaster, kBecomeSlave);
    ASSERT_EQ(demoted.code, ResponseCode::kSuccess) << demoted.remark;
    ASSERT_TRUE(PromoteSlave());
  }
  // Retries, because a slave needs a moment to notice that its master no longer leads.
  bool PromoteSlave() {
    return Eventually([&] { return UpdateConfig(kSlave, kBecomeMaster).code == ResponseCode::kSuccess; });
  }
  std::vector<DecodedMessage> MessagesAt(const Endpoint& at, const std::string& topic, int32_t queue_id = 0) {
    PullArguments pull;
    pull.topic = topic;
    pull.queue_id = queue_id;
    return Decode(caller_->CallAt(at, PullRequest(pull)));
  }
  std::vector<std::string> BodiesAt(const Endpoint& at, const std::string& topic) {
    std::vector<std::string> bodies;
    for (const DecodedMessage& message : MessagesAt(at, topic)) bodies.push_back(message.body);
    return bodies;
  }

  proto::Command CallLeader(proto::Command request) { return caller_->CallAt(leader_, std::move(request)); }
  Endpoint leader_ = kMaster;  // The current master, for tests that switch masters.
};

}  // namespace orbitmq::broker
