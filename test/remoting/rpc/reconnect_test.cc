// SPDX-License-Identifier: Apache-2.0
// Tests failed and hanging connects and dead connections in virtual time: how long a caller waits, and how
// often the client reconnects.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "remoting/protocol/codes.h"
#include "remoting/rpc/rpc_client.h"
#include "remoting/rpc/rpc_server.h"
#include "remoting/transport/liveness.h"
#include "test/sim/apache4_server.h"
#include "test/sim/sim_env.h"

namespace orbitmq::net {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr int32_t kLongPoll = 2;

class ReconnectTest : public testing::Test {
 protected:
  explicit ReconnectTest(uint64_t seed = 11) { Init(seed); }
  ~ReconnectTest() override { Cleanup(); }

  void Init(uint64_t seed) {
    scheduler_.emplace(seed);
    sim::NetworkFaults faults;
    faults.clog_one_in = 0;
    network_.emplace(*scheduler_, faults);
    host_.emplace("client", "10.0.0.1", seed, Duration{});
    server_host_.emplace("server", "10.0.0.2", seed + 1, Duration{});
    env_ = std::make_unique<sim::SimEnv>(*scheduler_, *network_, *host_, log_);
    server_env_ = std::make_unique<sim::SimEnv>(*scheduler_, *network_, *server_host_, log_);
    loop_ = env_->NewExecutor({"loop", ExecutorKind::kIo});
    io_ = server_env_->NewExecutor({"io", ExecutorKind::kIo});
    client_ = RpcClient::New(*env_, {}, *loop_);
  }
  void Cleanup() {
    loop_->Post([this] { client_->Shutdown(); });
    Run(milliseconds(10));
    client_.reset();
    server_.reset();
    Run(milliseconds(100));  // The server closes the connections of clients that it cannot reach.
    loop_.reset();
    io_.reset();
    env_.reset();
    server_env_.reset();
  }
  void Serve() {
    server_ = RpcServer::New(*server_env_, {.listen = {kServer}, .name = "test"}, {io_.get()});
    server_->Handle({1}, nullptr, [this](ServerRequest request) {
      ++served_;
      request.Reply({});
    });
    server_->Handle({kLongPoll}, nullptr, [](ServerRequest request) { request.Abandon(); });
    ASSERT_TRUE(server_->Start().ok());
  }
  void Run(Duration time) { scheduler_->RunUntil(scheduler_->now() + time); }

  struct Outcome {
    StatusCode code = StatusCode::kOk;
    std::string text;
    Duration elapsed{};
    int32_t response_code = 0;
  };
  Outcome Call(Duration timeout, int32_t code = 1) {
    const MonoTime start = scheduler_->now();
    std::optional<Outcome> outcome;
    proto::Command request;
    request.code = code;
    client_->Call(target_, std::move(request), timeout, [&](Result<proto::Command> reply) {
      outcome = Outcome{reply.status().code(), std::string(reply.status().text()), scheduler_->now() - start,
                        reply.ok() ? reply->code : -1};
    });
    scheduler_->RunUntil(start + timeout + seconds(1), [&] { return outcome.has_value(); });
    EXPECT_TRUE(outcome.has_value());
    return outcome.value_or(Outcome{});
  }
  // Returns the intervals between connection attempts while a caller retries continuously.
  std::vector<Duration> ReconnectIntervals(size_t count) {
    std::vector<Duration> intervals;
    uint64_t seen = network_->counters().connects;
    std::optional<MonoTime> last;
    while (intervals.size() < count) {
      (void)Call(seconds(1));
      if (network_->counters().connects != seen) {
        EXPECT_EQ(network_->counters().connects, seen + 1);
        seen = network_->counters().connects;
        if (last) intervals.push_back(scheduler_->now() - *last);
        last = scheduler_->now();
      }
      Run(milliseconds(1));
    }
    return intervals;
  }

  const Endpoint kServer{"10.0.0.2", 10911};
  Endpoint target_ = kServer;
  int served_ = 0;
  sim::SimLog log_;
  std::optional<sim::Scheduler> scheduler_;
  std::optional<sim::SimNetwork> network_;
  std::optional<sim::SimHost> host_;
  std::optional<sim::SimHost> server_host_;
  std::unique_ptr<sim::SimEnv> env_;
  std::unique_ptr<sim::SimEnv> server_env_;
  std::unique_ptr<Executor> loop_;
  std::unique_ptr<Executor> io_;
  std::unique_ptr<RpcServer> server_;
  std::unique_ptr<RpcClient> client_;
};

TEST_F(ReconnectTest, BlackHole_LongDeadline_FailsAtConnectTimeout) {
  Serve();
  network_->Block("10.0.0.1", "10.0.0.2");
  const Outcome outcome = Call(seconds(10));
  EXPECT_EQ(outcome.code, StatusCode::kUnavailable) << outcome.text;
  EXPECT_NE(outcome.text.find("timed out"), std::string::npos) << outcome.text;
  EXPECT_GE(outcome.elapsed, seconds(3));
  EXPECT_LT(outcome.elapsed, milliseconds(3100));
}

TEST_F(ReconnectTest, BlackHole_ShortDeadline_TimesOutWithoutSending) {
  Serve();
  network_->Block("10.0.0.1", "10.0.0.2");
  const Outcome outcome = Call(milliseconds(500));
  EXPECT_EQ(outcome.code, StatusCode::kTimeout) << outcome.text;
  EXPECT_NE(outcome.text.find("still connecting"), std::string::npos) << outcome.text;
  EXPECT_GE(outcome.elapsed, milliseconds(500));
  EXPECT_LT(outcome.elapsed, milliseconds(600));
  // The connection attempt continues, and its outcome is reported to the next caller.
  EXPECT_EQ(Call(seconds(10)).code, StatusCode::kUnavailable);
  EXPECT_EQ(network_->counters().connects, 1u);
}

TEST_F(ReconnectTest, BlackHole_Removed_ReconnectsQuickly) {
  Serve();
  network_->Block("10.0.0.1", "10.0.0.2");
  EXPECT_EQ(Call(seconds(10)).code, StatusCode::kUnavailable);
  network_->RemoveAllFaults();
  Run(milliseconds(60));
  EXPECT_EQ(Call(seconds(1)).code, StatusCode::kOk);
}

TEST_F(ReconnectTest, BackOff_GrowsToMaximumWith50PercentJitter) {
  const std::vector<Duration> intervals = ReconnectIntervals(14);
  Duration full = milliseconds(50);
  for (size_t i = 0; i < intervals.size(); ++i) {
    // Half of the delay is fixed and the rest is random. The caller retries every few milliseconds.
    EXPECT_GE(intervals[i], full / 2) << i;
    EXPECT_LE(intervals[i], full + milliseconds(10)) << i;
    full = std::min<Duration>(full * 2, seconds(5));
  }
  EXPECT_EQ(full, Duration(seconds(5))) << "the maximum was reached";
}

TEST_F(ReconnectTest, BackOff_TwoClients_UseDifferentDelays) {
  const std::vector<Duration> first = ReconnectIntervals(10);
  Cleanup();
  Init(12);
  const std::vector<Duration> second = ReconnectIntervals(10);
  size_t different = 0;
  for (size_t i = 0; i < first.size(); ++i) {
    if (std::max(first[i], second[i]) - std::min(first[i], second[i]) > milliseconds(5)) ++different;
  }
  EXPECT_GE(different, 5u) << "clients of a restarted server must not reconnect simultaneously";
}

TEST_F(ReconnectTest, BackOff_Active_CallsFailFastWithReason) {
  EXPECT_EQ(Call(seconds(1)).code, StatusCode::kUnavailable);
  const Outcome outcome = Call(seconds(1));
  EXPECT_EQ(outcome.code, StatusCode::kUnavailable);
  EXPECT_NE(outcome.text.find("Connection refused"), std::string::npos) << outcome.text;
  EXPECT_LT(outcome.elapsed, milliseconds(1));
  EXPECT_EQ(network_->counters().connects, 1u);
}

TEST_F(ReconnectTest, BackOff_AfterResponse_Resets) {
  (void)ReconnectIntervals(8);
  Serve();
  Run(seconds(5));
  EXPECT_EQ(Call(seconds(1)).code, StatusCode::kOk);
  server_.reset();
  Run(milliseconds(50));
  const std::vector<Duration> again = ReconnectIntervals(1);
  EXPECT_LE(again[0], milliseconds(60));
}

TEST_F(ReconnectTest, DeadConnection_HostNameMoved_ReconnectsToNewAddress) {
  Serve();
  target_.host = "server";
  ASSERT_EQ(Call(seconds(1)).code, StatusCode::kOk);
  network_->Block("10.0.0.1", "10.0.0.2");
  sim::SimHost moved("server", "10.0.0.3", 5, Duration{});
  sim::SimEnv moved_env(*scheduler_, *network_, moved, log_);
  const auto io = moved_env.NewExecutor({"io", ExecutorKind::kIo});
  auto server =
      RpcServer::New(moved_env, {.listen = {{moved.ip, kServer.port}}, .name = "moved"}, {io.get()});
  ASSERT_TRUE(server->Start().ok());
  const Outcome outcome = Call(seconds(60));
  EXPECT_NE(outcome.text.find("does not acknowledge"), std::string::npos) << outcome.text;
  EXPECT_LT(outcome.elapsed, milliseconds(2500));
  EXPECT_EQ(Call(seconds(1)).code, StatusCode::kOk);
  server->Shutdown([](const Result<Done>&) {});
  Run(seconds(5));
  io->Stop();
}

TEST_F(ReconnectTest, DeadConnection_OnlyOnewayRequests_IsReplaced) {
  Serve();
  ASSERT_EQ(Call(seconds(1)).code, StatusCode::kOk);
  Run(seconds(5));
  network_->Block("10.0.0.1", "10.0.0.2");
  for (int second = 0; second < 4; ++second) {
    ASSERT_TRUE(client_->Oneway(kServer, {}).ok());
    Run(seconds(1));
  }
  EXPECT_EQ(network_->counters().connects, 2u);
}

TEST_F(ReconnectTest, DeadConnection_CallTimesOut_RequestIsNotDeliveredLater) {
  Serve();
  ASSERT_EQ(Call(seconds(1)).code, StatusCode::kOk);
  network_->Block("10.0.0.1", "10.0.0.2");
  EXPECT_EQ(Call(milliseconds(1200)).code, StatusCode::kUnknown);
  network_->RemoveAllFaults();
  Run(seconds(5));
  EXPECT_EQ(served_, 1);
}

TEST_F(ReconnectTest, ShortPartition_KeepsTheConnection) {
  Serve();
  ASSERT_EQ(Call(seconds(1)).code, StatusCode::kOk);
  network_->Block("10.0.0.1", "10.0.0.2");
  loop_->PostAt(scheduler_->now() + seconds(1), [this] { network_->RemoveAllFaults(); }).Detach();
  EXPECT_EQ(Call(seconds(3)).code, StatusCode::kOk);
  EXPECT_EQ(network_->counters().connects, 1u);
}

TEST_F(ReconnectTest, LongPoll_PeerRespondsToPings_KeepsTheConnection) {
  Serve();
  EXPECT_GE(Call(seconds(100), kLongPoll).elapsed, seconds(100));
  EXPECT_EQ(Call(seconds(1)).code, StatusCode::kOk);
  EXPECT_EQ(network_->counters().connects, 1u);
}

TEST_F(ReconnectTest, Apache4_NewerRequest_IsRejectedWithoutWaiting) {
  constexpr int32_t kNewer = proto::RequestCode::kGetBrokerMemberGroup;
  {
    sim::Apache4Server old(*server_env_, kServer, {{proto::RequestCode::kGetRouteinfoByTopic, ""}});
    const Outcome first = Call(seconds(3), kNewer);
    EXPECT_EQ(first.response_code, proto::ResponseCode::kRequestCodeNotSupported) << first.text;
    EXPECT_LT(first.elapsed, seconds(1));
    EXPECT_EQ(Call(milliseconds(10), kNewer).response_code, proto::ResponseCode::kRequestCodeNotSupported);
    EXPECT_EQ(old.received(kNewer), 1);
  }
  // A newer server takes over the address.
  Run(seconds(1));
  Serve();
  ASSERT_EQ(Call(seconds(1)).code, StatusCode::kOk);
  server_env_->Pause(seconds(2));
  EXPECT_EQ(Call(seconds(1), kNewer).code, StatusCode::kUnknown) << "the request must be sent again";
  Run(seconds(2));
}

TEST_F(ReconnectTest, Apache4_LongPollAtBrokerThatIgnoresUnknownCodes_KeepsTheConnection) {
  sim::Apache4Server old(*server_env_, kServer,
                         {{1, ""}, {proto::RequestCode::kGetSystemTopicListFromBroker, ""}});
  ASSERT_EQ(Call(seconds(1)).code, StatusCode::kOk);
  EXPECT_GE(Call(seconds(100), kLongPoll).elapsed, seconds(100));
  EXPECT_EQ(network_->counters().connects, 1u);
}

TEST_F(ReconnectTest, PeerHangs_ConnectionClosesOnlyAfterLongHang) {
  Serve();
  ASSERT_EQ(Call(seconds(1)).code, StatusCode::kOk);
  server_env_->Pause(seconds(12));
  EXPECT_EQ(Call(seconds(60)).code, StatusCode::kOk);
  server_env_->Pause(seconds(20));
  const Outcome outcome = Call(seconds(60));
  EXPECT_NE(outcome.text.find("does not respond to pings"), std::string::npos) << outcome.text;
  EXPECT_LT(outcome.elapsed, seconds(16));
  Run(seconds(10));
}

TEST_F(ReconnectTest, Timeout_HandlerStartsLongerCall_OtherCallsTimeOutOnSchedule) {
  Serve();
  proto::Command poll;
  poll.code = kLongPoll;
  client_->Call(kServer, poll, milliseconds(100), [&](const Result<proto::Command>&) {
    client_->Call(kServer, poll, seconds(8), [](const Result<proto::Command>&) {});
  });
  EXPECT_LT(Call(milliseconds(200), kLongPoll).elapsed, milliseconds(220));
}

TEST(LivenessTest, SlowLink_PingQueuedBehindLargeRequest_IsAliveWhileSending) {
  Liveness liveness;
  Liveness::Sample sample{.calls_pending = true, .written_bytes = 1000};
  for (; sample.sent_bytes < 200; ++sample.sent_bytes)
    ASSERT_NE(liveness.Check(sample), Liveness::Health::kUnresponsive);
  for (int i = 0; i < 30; ++i) (void)liveness.Check(sample);
  EXPECT_EQ(liveness.Check(sample), Liveness::Health::kUnresponsive);
}

TEST(LivenessTest, LossyLink_RetransmitsButProgresses_IsAlive) {
  Liveness liveness;
  for (int i = 0; i < 100; ++i) {
    liveness.OnInput();
    ASSERT_EQ(liveness.Check({.stalled_for = milliseconds(400)}), Liveness::Health::kAlive);
  }
  EXPECT_EQ(liveness.Check({}), Liveness::Health::kIdle);
}

}  // namespace
}  // namespace orbitmq::net
