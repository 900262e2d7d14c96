// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "broker/broker.h"
#include "common/message/message_codec.h"
#include "remoting/protocol/bodies/body_codec.h"
#include "remoting/protocol/codes.h"
#include "remoting/protocol/headers/headers.h"
#include "remoting/rpc/rpc_client.h"
#include "test/sim/sim_env.h"

namespace orbitmq::broker {

inline constexpr char kBrokerIp[] = "10.0.0.1";
inline constexpr uint16_t kBrokerPort = 10911;

// A client or admin tool that runs on its own host and sends real frames over the simulated network.
class Caller final {
 public:
  Caller(sim::Scheduler& scheduler, sim::SimNetwork& network, sim::SimHost& host, sim::SimLog& log,
         net::RpcClientOptions options = {});
  ~Caller();

  // Waits in virtual time. Fails the test if no response arrives within `timeout`.
  proto::Command Call(proto::Command request, Duration timeout = std::chrono::seconds(3));
  template <class H>
  proto::Command Call(int32_t code, const H& header, std::string body = {}) {
    proto::Command request = proto::MakeRequest(code, header);
    if (!body.empty()) request.body.emplace_back(std::move(body));
    return Call(std::move(request));
  }
  // Calls a server other than the default broker.
  proto::Command CallAt(const Endpoint& to, proto::Command request);
  proto::Command CallWithoutHeader(int32_t code, std::string body = {});
  // Asynchronous call. The returned optional is set when the response arrives.
  std::shared_ptr<std::optional<proto::Command>> CallAsync(proto::Command request, Duration timeout,
                                                           const Endpoint& to = {kBrokerIp, kBrokerPort});
  void Oneway(proto::Command request, const Endpoint& to = {kBrokerIp, kBrokerPort});
  // Counts the broker's requests with this code and responds to each with `reply`.
  std::shared_ptr<int> CountRequests(int32_t code, std::optional<proto::Command> reply);
  // Like CountRequests, but records the requests.
  std::shared_ptr<std::vector<proto::Command>> RecordRequests(int32_t code,
                                                              std::optional<proto::Command> reply);
  void Disconnect();

 private:
  sim::Scheduler& scheduler_;
  sim::SimEnv env_;
  std::unique_ptr<Executor> loop_;
  std::unique_ptr<net::RpcClient> client_;
};

struct SendArguments {
  std::string topic = "T";
  std::string body = "hello";
  std::string properties{};
  int32_t queue_id = 0;
  int32_t sys_flag = 0;
  int32_t code = proto::RequestCode::kSendMessageV2;
  bool batch = false;
  int32_t queues = 4;
  std::optional<int32_t> reconsume_times{};
  std::optional<int32_t> max_reconsume_times{};
  std::string default_topic = "TBW102";
};

struct PullArguments {
  std::string group = "G";
  std::string topic = "T";
  int32_t queue_id = 0;
  int64_t offset = 0;
  Duration wait{};  // Long-polling timeout; 0 disables long polling.
  std::string expression = "*";
  std::string expression_type = "TAG";
  int32_t max = 32;
  int32_t extra_flags = 0;
  bool with_subscription = true;
  int32_t code = proto::RequestCode::kPullMessage;
  proto::Language language = proto::Language::kCpp;
};

// The fields of a decoded message that tests inspect.
struct DecodedMessage {
  RecordCrcCheck record_crc = RecordCrcCheck::kAbsent;
  std::string topic;
  int32_t queue_id = 0;
  int64_t queue_offset = 0;
  int64_t log_offset = 0;
  int32_t reconsume_times = 0;
  std::string body;
  std::string properties;
};
std::vector<DecodedMessage> Decode(const proto::Command& reply);

class BrokerFixture : public testing::Test {
 protected:
  BrokerFixture();
  ~BrokerFixture() override;

  static BrokerOptions Options();
  void Start(BrokerOptions options = Options());
  // StartProcess (creates the Env) and TryStart (starts the broker) are the two steps of Start, for tests
  // that prepare files or expect startup to fail.
  void StartProcess();
  Status TryStart(BrokerOptions options = Options());
  bool Logged(std::string_view text) const { return log_.Has(text); }
  // Shuts down gracefully, persisting all state.
  void Stop();
  // Simulates kill -9 or a power loss.
  void Crash(sim::SimEnv::Loss loss = sim::SimEnv::Loss::kProcess);
  void Run(Duration time) { scheduler_.RunUntil(scheduler_.now() + time); }

  static proto::Command SendRequest(const SendArguments& arguments);
  static proto::Command PullRequest(const PullArguments& arguments);
  proto::Command Send(const SendArguments& arguments = {}) { return caller_->Call(SendRequest(arguments)); }
  proto::Command Pull(const PullArguments& arguments = {});
  std::vector<DecodedMessage> PullAll(const std::string& topic, int32_t queue_id = 0);
  proto::Command Heartbeat(Caller& caller, const std::string& client_id, const std::string& group,
                           const std::string& topic, const std::string& expression = "*",
                           int64_t sub_version = 1);
  proto::Command SendBack(int64_t log_offset, int32_t delay_level, std::optional<int32_t> max_times = {});
  std::optional<int64_t> CommittedOffset(const std::string& topic, int32_t queue_id = 0,
                                         const std::string& group = "G");
  proto::Command CommitOffset(const std::string& topic, int64_t offset, const std::string& group = "G");
  proto::Command CreateTopic(const std::string& topic, int32_t queues = 4, int32_t perm = 6,
                             const std::string& attributes = {});
  proto::Command DeleteTopic(const std::string& topic);
  // Decodes the body of a successful response. Fails the test on an error code or an invalid body.
  template <class Body>
  static Body BodyOf(const proto::Command& reply) {
    EXPECT_EQ(reply.code, proto::ResponseCode::kSuccess) << reply.remark;
    auto body = proto::DecodeBody<Body>(reply.JoinedBody().view());
    EXPECT_TRUE(body.ok()) << body.status().ToString();
    return body.ok() ? *std::move(body) : Body{};
  }
  std::unique_ptr<Caller> NewCaller(const std::string& name, const std::string& ip,
                                    net::RpcClientOptions options = {});

  sim::Scheduler scheduler_;
  sim::SimNetwork network_;
  sim::SimLog log_;
  sim::SimHost broker_host_{"b0", kBrokerIp, 1, {}};
  std::vector<std::unique_ptr<sim::SimHost>> hosts_;
  std::unique_ptr<sim::SimEnv> broker_env_;
  std::unique_ptr<Broker> broker_;
  std::unique_ptr<Caller> caller_;
};

}  // namespace orbitmq::broker
